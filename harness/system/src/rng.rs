//! Seeded random numbers for nodes and clients.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};

use rand::{Rng, TryRng};
use rand_xoshiro::Xoshiro256PlusPlus;

/// A random number generator seeded from the run's seed. Clones share one stream. Works with the `rand` crate.
#[derive(Clone, Debug)]
pub struct SeededRng(Arc<Mutex<Xoshiro256PlusPlus>>);

impl SeededRng {
    /// Wraps a seeded generator.
    pub fn new(generator: Xoshiro256PlusPlus) -> SeededRng {
        SeededRng(Arc::new(Mutex::new(generator)))
    }

    /// Copies the state of the generator. The copy and this stream do not affect each other.
    pub fn detached(&self) -> Xoshiro256PlusPlus {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the next 64 random bits.
    pub fn next_u64(&self) -> u64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).next_u64()
    }
}

impl TryRng for SeededRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((SeededRng::next_u64(self) >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(SeededRng::next_u64(self))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).fill_bytes(bytes);
        Ok(())
    }
}
