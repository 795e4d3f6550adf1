//! Datagrams between simulated hosts.

use std::sync::Arc;

use super::Sent;

/// The address of a datagram's sender or receiver.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// The name of a node, or of the clients' host.
    pub host: Arc<str>,
    /// The port.
    pub port: u16,
}

/// A datagram socket. Datagrams can be lost, duplicated and reordered. Only the fault `corrupt` alters their content.
pub struct Socket(Box<dyn Datagrams>);

impl Socket {
    /// Wraps a backend.
    pub fn new(datagrams: Box<dyn Datagrams>) -> Socket {
        Socket(datagrams)
    }

    /// The address at which others reach this socket.
    pub fn address(&self) -> Address {
        self.0.address()
    }

    /// Sends a datagram. Returns at once and does not report whether it arrives.
    pub fn send(&self, to: &Address, bytes: &[u8]) {
        self.0.send(to, bytes);
    }

    /// Waits until a datagram can be received.
    pub async fn readable(&self) {
        self.0.readable().await;
    }

    /// Returns the next datagram if one has arrived.
    pub fn try_receive(&self) -> Option<(Address, Vec<u8>)> {
        self.0.try_receive()
    }

    /// Waits for the next datagram.
    pub async fn receive(&self) -> (Address, Vec<u8>) {
        loop {
            if let Some(received) = self.try_receive() {
                return received;
            }
            self.readable().await;
        }
    }
}

/// The backend of a [`Socket`].
pub trait Datagrams: Send + Sync {
    /// See [`Socket::address`]. The default suits backends without names.
    fn address(&self) -> Address {
        Address { host: Arc::from(""), port: 0 }
    }
    /// See [`Socket::send`].
    fn send(&self, to: &Address, bytes: &[u8]);
    /// See [`Socket::readable`].
    fn readable(&self) -> Sent<'_, ()>;
    /// See [`Socket::try_receive`].
    fn try_receive(&self) -> Option<(Address, Vec<u8>)>;
}

/// A short description of a datagram. See [`System::describe_message`](crate::System::describe_message).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MessageSummary {
    /// The type of message, such as `Append`.
    pub kind: String,
    /// The main fields, such as `term=2 entries=1`. The diagram shows about 60 characters.
    pub detail: String,
}

impl MessageSummary {
    /// Creates a summary. The detail may be empty.
    pub fn new(kind: impl Into<String>, detail: impl Into<String>) -> MessageSummary {
        MessageSummary { kind: kind.into(), detail: detail.into() }
    }
}

/// A summary with the whole content of its datagram.
#[derive(Clone, Debug)]
pub struct WholeMessage {
    pub summary: MessageSummary,
    pub content: String,
}
