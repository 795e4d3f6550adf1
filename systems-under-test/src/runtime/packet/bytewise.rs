//! Speeds up postcard's encoding of packets and records: short values need no allocation, and lists of integers
//! fewer calls. The bytes are the same.

pub(crate) mod integers;

use postcard::ser_flavors::{ExtendFlavor, Slice};
use serde::Serialize;

/// Values up to this size need no allocation.
pub(crate) const USUAL_SIZE: usize = 512;

/// Encodes a value into a temporary buffer, and calls `take` with the bytes.
pub(crate) fn with_encoded<R>(value: &impl Serialize, take: impl FnOnce(&mut [u8]) -> R) -> R {
    let mut short = [0; USUAL_SIZE];
    let mut long;
    take(match postcard::serialize_with_flavor(value, Slice::new(&mut short)) {
        Ok(bytes) => bytes,
        Err(_) => {
            long = postcard::serialize_with_flavor(value, ExtendFlavor::new(Vec::with_capacity(8 * USUAL_SIZE)))
                .expect("every value can be encoded");
            &mut long
        }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_bytes_are_those_of_postcard(value: (u8, u32, Vec<i64>, u128, String)) {
            prop_assert_eq!(Ok(with_encoded(&value, |bytes| bytes.to_vec())), postcard::to_vec(&value));
        }
    }
}
