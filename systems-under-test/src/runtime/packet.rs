//! Datagrams with a checksum. A corrupted datagram is dropped, like a lost one.

pub(crate) mod bytewise;
pub(crate) mod checksum;

use std::sync::Arc;

use serde::{Serialize, de::DeserializeOwned};

use crate::system::{Address, Socket};

use checksum::checksum;

const CHECKSUM: usize = 4;

/// Encodes a packet and sends it as one datagram.
pub(crate) fn send(socket: &Socket, to: &Address, packet: &impl Serialize) {
    with_encoded(packet, |bytes| socket.send(to, bytes));
}

/// Encodes a packet, preceded by its checksum.
pub(crate) fn encode(packet: &impl Serialize) -> Vec<u8> {
    with_encoded(packet, <[u8]>::to_vec)
}

/// Like [`encode`], but only lends the bytes.
pub(crate) fn with_encoded<R>(packet: &impl Serialize, take: impl FnOnce(&[u8]) -> R) -> R {
    bytewise::with_encoded(&([0_u8; CHECKSUM], packet), |bytes| {
        let (head, body) = bytes.split_at_mut(CHECKSUM);
        head.copy_from_slice(&checksum(body).to_le_bytes());
        take(bytes)
    })
}

/// Decodes a packet. Returns `None` if the bytes are corrupted or malformed.
pub(crate) fn decode<P: DeserializeOwned>(bytes: &[u8]) -> Option<P> {
    let (head, body) = bytes.split_at_checked(CHECKSUM)?;
    if checksum(body).to_le_bytes() != head {
        return None;
    }
    postcard::from_bytes(body).ok()
}

/// The position of the first peer on the host of a sender.
pub(crate) fn sender_among(peers: &[Address], from: &Address) -> Option<usize> {
    // The runner shares one `Arc` for each name, which saves comparing the text.
    let same = peers.iter().position(|peer| Arc::ptr_eq(&peer.host, &from.host));
    same.or_else(|| peers.iter().position(|peer| peer.host == from.host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_of_every_length_are_decoded() {
        for length in 0..2 * bytewise::USUAL_SIZE {
            let packet = "x".repeat(length);
            assert_eq!(decode(&encode(&packet)), Some(packet));
        }
    }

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
