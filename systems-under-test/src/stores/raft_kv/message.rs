//! The messages between nodes, clients and operators. Each datagram holds one [`Packet`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::consensus::raft::{self, Life, NodeId};
use crate::description::summary::FieldNames;
use crate::stores::store::client::StorePacket;

pub(crate) use crate::stores::store::message::StoreOperation;
pub use crate::stores::store::message::{Command, Entry, Reply, Request, StoreAnswer, Value};

/// A message between nodes.
pub type Message = raft::Message<Command>;

/// An administrative request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Ask {
    /// Transfer leadership to a node.
    Transfer(NodeId),
    /// Take a snapshot on the receiving node.
    Snapshot,
    /// Make a node a voter.
    Add(NodeId),
    /// Remove a node from the cluster.
    Remove(NodeId),
    /// Make these nodes the voters.
    Voters(BTreeSet<NodeId>),
    /// Turn the features of version 2 on or off. Version 1 does not know this request.
    Flag(bool),
}

/// The response to an administrative request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Told {
    /// The request has been carried out.
    Done,
    /// The request is not complete yet and must be repeated.
    NotYet,
    /// Another node must be asked, if possible the given one.
    Redirect(Option<NodeId>),
    /// The request was rejected, because it is invalid or a newer command came first.
    Refused,
}

/// The content of a datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Packet {
    /// A message between nodes.
    Node(Message),
    /// A request from a client.
    Request(Request),
    /// A reply to a client.
    Reply(Reply),
    /// An administrative request. Command numbers increase over time.
    Ask(u64, Ask),
    /// The response to the administrative request with this number.
    Told(u64, Told),
    /// A leader asks a node to agree to the features of version 2. Version 1 does not know this message.
    AskToAgree,
    /// The agreement to [`Packet::AskToAgree`] by this incarnation of a node.
    Agrees(Life),
    /// A leader admits a node with an empty disk only if it agrees to the features of version 2, which are in use. Unlike
    /// the messages above, version 1 knows this one, so that it can exit.
    RequireAgreement,
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[("Ask", "_"), ("Told", "_"), ("Agrees", "_")];

impl Packet {
    /// The kind of the datagram, as used by faults that select messages.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Packet::Node(message) => Some((&message.body).into()),
            Packet::Request(_) => Some("request"),
            Packet::Reply(_) => Some("reply"),
            Packet::Ask(..) | Packet::Told(..) => None,
            Packet::AskToAgree | Packet::Agrees(_) | Packet::RequireAgreement => None,
        }
    }
}

impl StorePacket for Packet {
    const ROLES: [&'static str; 2] = ["leader", "follower"];

    fn request(request: Request) -> Packet {
        Packet::Request(request)
    }

    fn into_reply(self) -> Option<Reply> {
        if let Packet::Reply(reply) = self { Some(reply) } else { None }
    }
}
