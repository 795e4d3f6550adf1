//! Speeds up postcard's encoding of small numbers in packets and records. The bytes are the same.

pub mod integers;

use postcard::ser_flavors::{ExtendFlavor, Flavor, Slice};
use serde::Serialize;

/// Values up to this size need no allocation.
pub const USUAL_SIZE: usize = 512;

/// Encodes a value into a temporary buffer, and calls `take` with the bytes.
pub fn with_encoded<R>(value: &impl Serialize, take: impl FnOnce(&mut [u8]) -> R) -> R {
    let mut short = [0; USUAL_SIZE];
    let mut long;
    take(match encode(value, Slice::new(&mut short)) {
        Ok(bytes) => bytes,
        Err(_) => {
            long = encode(value, ExtendFlavor::new(Vec::with_capacity(8 * USUAL_SIZE)))
                .expect("every value can be encoded");
            &mut long
        }
    })
}

/// Encodes a value into one of postcard's outputs.
pub fn encode<F: Flavor>(value: &impl Serialize, output: F) -> postcard::Result<F::Output> {
    postcard::serialize_with_flavor(value, Bytewise(output))
}

/// Writes small numbers byte by byte. postcard would call `memcpy` for each.
struct Bytewise<F>(F);

impl<F: Flavor> Flavor for Bytewise<F> {
    type Output = F::Output;

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.try_push(byte)
    }

    #[inline(always)]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        match *bytes {
            [only] => self.0.try_push(only),
            [first, second] => self.0.try_push(first).and_then(|()| self.0.try_push(second)),
            _ => self.0.try_extend(bytes),
        }
    }

    fn finalize(self) -> postcard::Result<F::Output> {
        self.0.finalize()
    }
}

#[cfg(test)]
mod tests {
    use postcard::ser_flavors::StdVec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_bytes_are_those_of_postcard(value: (u8, u32, Vec<i64>, u128, String)) {
            prop_assert_eq!(encode(&value, StdVec::new()), postcard::to_stdvec(&value));
        }
    }
}
