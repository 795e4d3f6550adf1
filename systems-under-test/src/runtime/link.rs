//! Packets of any size over datagrams. A UDP datagram carries at most 65,507 bytes; longer packets, such as the data
//! restored to a replica, are sent in parts.
//!
//! If one part is lost, the whole packet is. Parts from a node's earlier process can have the same numbers as later
//! ones; the packet's checksum reveals a mixture.

use std::collections::{BTreeMap, VecDeque};
use std::marker::PhantomData;

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::system::{Address, Socket};

use super::packet;

/// The maximum size of a UDP payload in bytes.
pub(crate) const MAX_DATAGRAM: usize = 65_507;
/// The number of packet bytes per part, which leaves space for the part's header.
const PART_SIZE: usize = MAX_DATAGRAM - 64;
/// The maximum number of incomplete packets kept.
const MAX_INCOMPLETE: usize = 32;

/// A part of a packet that is too long for one datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Part {
    /// The sender's number of the packet.
    pub id: u32,
    /// The position of the part, counted from 0.
    pub nth: u16,
    /// The number of parts.
    pub of: u16,
    /// The bytes of the part.
    pub bytes: Vec<u8>,
}

/// A packet that can be sent in parts.
pub trait Parted: Serialize + DeserializeOwned {
    /// Wraps a part.
    fn from_part(part: Part) -> Self;

    /// Unwraps a part.
    ///
    /// # Errors
    /// Returns the packet itself if it is not a part.
    fn into_part(self) -> Result<Part, Self>;
}

/// A socket for packets.
pub(crate) struct Link<P> {
    pub(super) socket: Socket,
    /// The number of the last packet sent in parts.
    last: u32,
    incomplete: Incomplete,
    packets: PhantomData<fn(P)>,
}

impl<P: Parted> Link<P> {
    /// Wraps a socket.
    pub(crate) fn new(socket: Socket) -> Link<P> {
        Link { socket, last: 0, incomplete: Incomplete::default(), packets: PhantomData }
    }

    /// Sends a packet, in parts if necessary.
    pub(crate) fn send(&mut self, to: &Address, packet: &P) {
        packet::with_encoded(packet, |bytes| {
            if bytes.len() <= MAX_DATAGRAM {
                return self.socket.send(to, bytes);
            }
            self.last = self.last.wrapping_add(1);
            for part in split(bytes, self.last) {
                packet::send(&self.socket, to, &P::from_part(part));
            }
        });
    }

    /// Waits until a datagram can be received.
    pub(crate) async fn readable(&self) {
        self.socket.readable().await;
    }

    /// Returns the next complete packet if one has arrived.
    pub(crate) fn try_receive(&mut self) -> Option<(Address, P)> {
        while let Some((from, bytes)) = self.socket.try_receive() {
            let packet = match packet::decode(&bytes).map(P::into_part) {
                Some(Ok(part)) => self.incomplete.add(&from, part),
                Some(Err(packet)) => Some(packet),
                None => None,
            };
            if let Some(packet) = packet {
                return Some((from, packet));
            }
        }
        None
    }

    /// Waits for the next packet.
    pub(crate) async fn receive(&mut self) -> (Address, P) {
        loop {
            if let Some(received) = self.try_receive() {
                return received;
            }
            self.readable().await;
        }
    }
}

fn split(bytes: &[u8], id: u32) -> Vec<Part> {
    let of = bytes.len().div_ceil(PART_SIZE) as u16;
    (0..).zip(bytes.chunks(PART_SIZE)).map(|(nth, bytes)| Part { id, nth, of, bytes: bytes.to_vec() }).collect()
}

/// The incomplete packets, oldest first.
#[derive(Debug, Default)]
struct Incomplete(VecDeque<(Address, BTreeMap<u16, Part>)>);

impl Incomplete {
    /// Adds a part. Returns the packet once it is complete.
    fn add<P: Parted>(&mut self, from: &Address, part: Part) -> Option<P> {
        let is_other_part = |(sender, parts): &(Address, BTreeMap<u16, Part>)| {
            sender == from && parts.values().all(|other| (other.id, other.of) == (part.id, part.of))
        };
        let at = self.0.iter().position(is_other_part).unwrap_or_else(|| {
            if self.0.len() == MAX_INCOMPLETE {
                // The oldest packet has lost a part.
                self.0.pop_front();
            }
            self.0.push_back((from.clone(), BTreeMap::new()));
            self.0.len() - 1
        });
        let (parts, of) = (&mut self.0[at].1, usize::from(part.of));
        parts.insert(part.nth, part);
        if parts.len() < of {
            return None;
        }
        let (_, parts) = self.0.remove(at)?;
        packet::decode(&parts.into_values().flat_map(|part| part.bytes).collect::<Vec<u8>>())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Packet {
        Keys(Vec<u32>),
        Part(Part),
    }

    impl Parted for Packet {
        fn from_part(part: Part) -> Packet {
            Packet::Part(part)
        }

        fn into_part(self) -> Result<Part, Packet> {
            if let Packet::Part(part) = self { Ok(part) } else { Err(self) }
        }
    }

    #[test]
    fn a_long_packet_is_reassembled_from_parts_in_any_order() {
        let packet = Packet::Keys((0..80_000).collect());
        let from = Address { host: Arc::from("n1"), port: 7000 };
        let mut parts = split(&packet::encode(&packet), 5);
        assert!(parts.len() > 2);
        assert!(parts.iter().all(|part| packet::encode(&Packet::Part(part.clone())).len() <= MAX_DATAGRAM));
        parts.reverse();
        let last = parts.pop().expect("the packet has parts");
        let mut incomplete = Incomplete::default();
        for part in parts.iter().chain(&parts) {
            assert_eq!(incomplete.add::<Packet>(&from, part.clone()), None, "a part is missing");
        }
        assert_eq!(incomplete.add(&from, last), Some(packet));
        assert!(incomplete.0.is_empty());
    }
}
