//! The ways in which packets become datagrams: a [`Socket`] sends each as one, and a [`Link`] splits long ones.

use serde::{Serialize, de::DeserializeOwned};

use crate::runtime::link::{Link, MAX_DATAGRAM, Parted};
use crate::runtime::packet;
use crate::system::{Address, Socket};

pub(crate) trait Transport<P: Serialize + DeserializeOwned> {
    fn socket(&self) -> &Socket;

    fn send(&mut self, to: &Address, packet: &P) {
        packet::send(self.socket(), to, packet);
    }

    /// Returns the next intact packet if one has arrived.
    fn try_receive(&mut self) -> Option<(Address, P)> {
        loop {
            let (from, bytes) = self.socket().try_receive()?;
            if let Some(packet) = packet::decode(&bytes) {
                return Some((from, packet));
            }
        }
    }
}

impl<P: Serialize + DeserializeOwned> Transport<P> for Socket {
    fn socket(&self) -> &Socket {
        self
    }
}

impl<P: Parted> Transport<P> for Link<P> {
    fn socket(&self) -> &Socket {
        &self.socket
    }

    fn send(&mut self, to: &Address, packet: &P) {
        Link::send(self, to, packet);
    }

    fn try_receive(&mut self) -> Option<(Address, P)> {
        Link::try_receive(self)
    }
}

/// A socket that drops packets above the size of a UDP datagram, for a protocol that splits its own messages.
pub(crate) struct Bounded(pub Socket);

impl<P: Serialize + DeserializeOwned> Transport<P> for Bounded {
    fn socket(&self) -> &Socket {
        &self.0
    }

    fn send(&mut self, to: &Address, packet: &P) {
        packet::with_encoded(packet, |bytes| {
            if bytes.len() <= MAX_DATAGRAM {
                self.0.send(to, bytes);
            } else {
                tracing::warn!(event = "datagram-too-long", bytes = bytes.len());
            }
        });
    }
}
