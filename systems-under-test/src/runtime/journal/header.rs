//! The first bytes of a segment: the number of records with which it was created, and a check byte.
//!
//! If the disk loses the file of the current segment while the process runs, the next append creates it again without a
//! header, which reveals the loss.

use super::frame;

/// The length in bytes.
pub(crate) const LENGTH: usize = 4;

/// The header of a segment that begins with this many records. A run has fewer operations than three bytes can count.
pub(crate) fn of(records: usize) -> [u8; LENGTH] {
    let [low, middle, high, ..] = records.to_le_bytes();
    [low, middle, high, !(low ^ middle ^ high)]
}

/// Returns the number of first records, and the rest of the segment. `None` if the header is incomplete or damaged.
pub(crate) fn split(segment: &[u8]) -> Option<(usize, &[u8])> {
    let (header, body) = segment.split_first_chunk::<LENGTH>()?;
    let records = u32::from_le_bytes([header[0], header[1], header[2], 0]) as usize;
    // A record's length can look like a header, but is followed by its checksum.
    let is_record = frame::length(segment).is_some();
    (*header == of(records) && !is_record).then_some((records, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flipped_bits_zeros_and_records_are_no_headers() {
        for records in [0, 1, 255, 70_000] {
            assert_eq!(split(&of(records)), Some((records, &[][..])));
            for bit in 0..8 * LENGTH {
                let mut header = of(records);
                header[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(split(&header), None);
            }
        }
        assert_eq!(split(&[0; 20]), None);
        assert!((0..600).all(|length| split(&frame::encode(&[vec![7_u8; length]])).is_none()));
    }
}
