//! Random streams, derived from a seed by name.
//!
//! Each source of randomness (one client's operations, one fault, one node) has its own stream. Removing an item from a
//! plan therefore does not change what the others draw.

use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;
use xxhash_rust::xxh3::xxh3_64_with_seed;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seed(pub u64);

impl Seed {
    /// Derives a child seed from this seed and a name.
    pub fn below(self, name: &str) -> Seed {
        Seed(xxh3_64_with_seed(name.as_bytes(), self.0))
    }

    /// Creates the random stream with this name.
    pub fn stream(self, name: &str) -> Xoshiro256PlusPlus {
        Xoshiro256PlusPlus::seed_from_u64(self.below(name).0)
    }
}

/// Hashes a few numbers to 64 random-looking bits, the same on every machine. Uses the finaliser of SplitMix64 (Steele,
/// Lea & Flood 2014).
#[inline]
pub fn mix(numbers: &[u64]) -> u64 {
    numbers.iter().fold(0x9e37_79b9_7f4a_7c15, |state: u64, number| {
        let mut z = (state ^ number).wrapping_add(0x9e37_79b9_7f4a_7c15);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    })
}

/// Converts 64 random bits to a number in [0, 1).
pub(crate) fn fraction(bits: u64) -> f64 {
    (bits >> 11) as f64 / (1u64 << 53) as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::Rng;

    #[test]
    fn streams_are_reproducible_and_differ_by_name() {
        let draw = |name| Seed(4).stream(name).next_u64();
        assert_eq!(draw("node/n1"), draw("node/n1"));
        assert_ne!(draw("node/n1"), draw("node/n2"));
        assert_ne!(Seed(4).below("a"), Seed(5).below("a"));
    }

    #[test]
    fn mixed_numbers_are_uniform() {
        let mean: f64 = (0..10_000).map(|n| fraction(mix(&[1, n]))).sum::<f64>() / 10_000.0;
        assert!((mean - 0.5).abs() < 0.02, "{mean}");
        assert_ne!(mix(&[1, 2]), mix(&[2, 1]));
    }
}
