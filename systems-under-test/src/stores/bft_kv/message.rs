//! The messages between nodes and clients. Each datagram holds one [`Packet`], or a part of one.

use serde::{Deserialize, Serialize};

use crate::consensus::pbft;
use crate::description::summary::FieldNames;
use crate::runtime::link::{Part, Parted};
use crate::stores::store::client::StorePacket;
use crate::stores::store::message::{Reply, Request};

/// A request with the address of its client, so that every replica can answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ClientRequest {
    /// The client's host. It stands for the signature: a node that invents a request can only name itself.
    pub host: String,
    /// The client's port.
    pub port: u16,
    /// The request.
    pub request: Request,
}

/// The content of a datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Packet {
    /// A message between nodes.
    Node(pbft::Message<ClientRequest>),
    /// A request from a client.
    Request(Request),
    /// The reply to a request that was executed in order.
    Reply(Reply),
    /// A read that a node answers from its own state.
    Query(Request),
    /// The answer to a [`Packet::Query`].
    QueryReply(Reply),
    /// A part of a long packet.
    Part(Part),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames =
    &[("ClientRequest", "_ _"), ("Batch", "_"), ("Reply", "_ _ name view"), ("State", ". _")];

impl Packet {
    /// The kinds of datagrams that come from clients or go to them.
    pub(crate) const OF_CLIENTS: &'static [&'static str] = &["request", "reply", "query", "query-reply"];

    /// The kind of the datagram, as used by faults that select messages.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Packet::Node(message) => Some(message.into()),
            Packet::Request(_) => Some("request"),
            Packet::Reply(_) => Some("reply"),
            Packet::Query(_) => Some("query"),
            Packet::QueryReply(_) => Some("query-reply"),
            Packet::Part(_) => None,
        }
    }
}

impl Parted for Packet {
    fn from_part(part: Part) -> Packet {
        Packet::Part(part)
    }

    fn into_part(self) -> Result<Part, Packet> {
        if let Packet::Part(part) = self { Ok(part) } else { Err(self) }
    }
}

impl StorePacket for Packet {
    const ROLES: [&'static str; 2] = ["primary", "backup"];
    const TERM_NAME: Option<&'static str> = Some("view");

    fn request(request: Request) -> Packet {
        Packet::Request(request)
    }

    fn into_reply(self) -> Option<Reply> {
        if let Packet::Reply(reply) | Packet::QueryReply(reply) = self { Some(reply) } else { None }
    }
}
