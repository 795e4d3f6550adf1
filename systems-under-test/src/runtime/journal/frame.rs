//! The format of records in a file. The length and checksum before each record distinguish an interrupted write from
//! later corruption.
//!
//! ```text
//!   length  its checksum  checksum of the record  record  end
//! ```
//!
//! A write interrupted by a power failure leaves a prefix followed by nothing or by zeros. Any other damage happened to
//! a complete record.

use serde::{Serialize, de::DeserializeOwned};

use crate::runtime::packet::checksum::checksum;

/// The size in bytes of the header: the length and both checksums.
const HEADER: usize = 12;
/// The final byte of each record. It is not zero, so that trailing zeros are never part of a complete record.
const END: u8 = 0xff;
/// Most records take at most this many bytes.
const USUAL_SIZE: usize = 64;

/// Appends a value with its header and final byte.
pub(crate) fn put(value: &impl Serialize, bytes: &mut Vec<u8>) {
    let begin = bytes.len();
    bytes.extend_from_slice(&[0; HEADER]);
    postcard::to_extend(value, bytes).expect("every record can be encoded");
    let (header, body) = bytes[begin..].split_at_mut(HEADER);
    let length = body.len() as u32;
    let words = [length, checksum(&length.to_le_bytes()), checksum(body)];
    header.copy_from_slice(words.map(u32::to_le_bytes).as_flattened());
    bytes.push(END);
}

/// Encodes consecutive records.
pub(crate) fn encode<R: Serialize>(records: &[R]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_SIZE * records.len());
    records.iter().for_each(|record| put(record, &mut bytes));
    bytes
}

/// Decodes the first value. Returns it with its encoded size, including header and final byte.
pub(crate) fn first<T: DeserializeOwned>(bytes: &[u8]) -> Option<(T, usize)> {
    let length = length(bytes)?;
    let body = bytes.get(HEADER..HEADER + length)?;
    let is_whole = word(bytes, 2) == Some(checksum(body)) && bytes.get(HEADER + length) == Some(&END);
    is_whole.then(|| postcard::from_bytes(body).ok())?.map(|record| (record, HEADER + length + 1))
}

/// The length of the record that starts here, unless it is damaged. A greater one would make the record look torn.
pub(super) fn length(bytes: &[u8]) -> Option<usize> {
    word(bytes, 0)
        .filter(|length| word(bytes, 1) == Some(checksum(&length.to_le_bytes())))
        .map(|length| length as usize)
}

fn word(bytes: &[u8], nth: usize) -> Option<u32> {
    bytes.get(4 * nth..4 * nth + 4)?.try_into().ok().map(u32::from_le_bytes)
}

/// Decodes records up to the first torn or damaged one. Returns them with their encoded size in bytes.
pub(crate) fn decode<R: DeserializeOwned>(bytes: &[u8]) -> (Vec<R>, u64) {
    let mut records = Vec::new();
    let mut at = 0;
    while let Some((record, length)) = first(&bytes[at..]) {
        records.push(record);
        at += length;
    }
    (records, at as u64)
}

/// Returns true if these bytes after the last complete record are an interrupted write.
pub(crate) fn is_torn(end: &[u8]) -> bool {
    let written = written(end).len();
    written < HEADER || length(end).is_some_and(|length| written <= HEADER + length)
}

/// Strips trailing zeros.
pub(crate) fn written(bytes: &[u8]) -> &[u8] {
    &bytes[..bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn records(numbers: &[u64]) -> Vec<(u64, Vec<u8>)> {
        numbers.iter().map(|number| (*number, vec![7; (number % 9) as usize])).collect()
    }

    #[test]
    fn two_flipped_bits_are_not_mistaken_for_a_torn_end() {
        let whole = encode(&records(&[5]));
        for second in 0..8 * whole.len() {
            for first in 0..second {
                let mut bytes = whole.clone();
                [first, second].into_iter().for_each(|bit| bytes[bit / 8] ^= 1 << (bit % 8));
                assert!(!is_torn(&bytes), "bits {first} and {second}");
            }
        }
    }

    proptest! {
        #[test]
        fn a_torn_end_loses_only_the_torn_record(numbers in prop::collection::vec(0..1000u64, 1..20), cut in 0..400usize) {
            let written = records(&numbers);
            let whole = encode(&written);
            let kept = &whole[..whole.len().saturating_sub(cut)];
            let (read, bytes) = decode::<(u64, Vec<u8>)>(kept);
            prop_assert_eq!(&written[..read.len()], &read[..]);
            prop_assert_eq!(bytes, encode(&read).len() as u64);
            prop_assert!(is_torn(&kept[bytes as usize..]));
            let mut with_zeros = kept.to_vec();
            with_zeros.resize(whole.len(), 0);
            prop_assert!(is_torn(&with_zeros[bytes as usize..]));
        }

        #[test]
        fn a_flipped_bit_is_not_mistaken_for_a_torn_end(numbers in prop::collection::vec(0..1000u64, 1..20), at: prop::sample::Index, bit in 0..8) {
            let written = records(&numbers);
            let mut bytes = encode(&written);
            let at = at.index(bytes.len());
            bytes[at] ^= 1u8 << bit;
            let (read, whole) = decode::<(u64, Vec<u8>)>(&bytes);
            prop_assert!(read.len() < written.len());
            prop_assert!(!is_torn(&bytes[whole as usize..]));
        }
    }
}
