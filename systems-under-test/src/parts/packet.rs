//! Datagrams with a checksum. A corrupted datagram is dropped, like a lost one.

use serde::{Serialize, de::DeserializeOwned};

const CHECKSUM: usize = 4;
/// Most packets have at most this many bytes.
const USUAL_SIZE: usize = 128;

/// Encodes a packet, preceded by its checksum.
pub fn encode(packet: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_SIZE);
    bytes.extend_from_slice(&[0; CHECKSUM]);
    let mut bytes = postcard::to_extend(packet, bytes).expect("every packet can be encoded");
    let checksum = crc32fast::hash(&bytes[CHECKSUM..]);
    bytes[..CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Decodes a packet. Returns `None` if the bytes are corrupted or malformed.
pub fn decode<P: DeserializeOwned>(bytes: &[u8]) -> Option<P> {
    let (checksum, body) = bytes.split_at_checked(CHECKSUM)?;
    if crc32fast::hash(body).to_le_bytes() != checksum {
        return None;
    }
    postcard::from_bytes(body).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn altered_or_truncated_packets_are_rejected() {
        let packet = (7u32, "seven".to_owned());
        let bytes = encode(&packet);
        assert_eq!(decode(&bytes), Some(packet));
        for at in 0..bytes.len() {
            let mut altered = bytes.clone();
            altered[at] ^= 1;
            assert_eq!(decode::<(u32, String)>(&altered), None, "byte {at}");
            assert_eq!(decode::<(u32, String)>(&bytes[..at]), None, "{at} bytes");
        }
    }
}
