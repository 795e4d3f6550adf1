//! The checksum of packets and records.

use crc32fast::Hasher;

/// CRC-32. `crc32fast::hash` would detect the features of the processor in each call, which is slow for a few bytes.
#[inline]
pub(crate) fn checksum(bytes: &[u8]) -> u32 {
    thread_local!(static NEW: Hasher = Hasher::new());
    let mut hasher = NEW.with(Hasher::clone);
    hasher.update(bytes);
    hasher.finalize()
}
