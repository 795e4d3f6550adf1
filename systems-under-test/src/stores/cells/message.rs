//! The requests and replies of the store's clients.

use serde::{Deserialize, Serialize};

use crate::consensus::raft::NodeId;

use super::cell::Value;
use super::version::{Context, Stamp};

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The client.
    pub client: u32,
    /// The request's number. The upper half is the client's session, and the lower half increases.
    pub number: u64,
    /// The key.
    pub key: u32,
    /// The requested action.
    pub ask: Ask,
    /// The time of the latest stamp that the client has seen. Its writes get a later one.
    pub seen: u64,
}

impl Request {
    /// The client and its session. Under a load test, many sessions of one client run at the same time.
    pub(crate) fn sender(&self) -> (u32, u32) {
        (self.client, (self.number >> 32) as u32)
    }
}

/// The action that a client requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Ask {
    /// Identify the node's process. A client must know it before it requests a change.
    Greeting,
    /// Read the value of the key.
    Read {
        /// If true, read only the node's own copy, provided that it is a replica of the key.
        local: bool,
    },
    /// Apply a change. Only the process with this number may do so: an earlier process may have applied it already,
    /// since datagrams can be duplicated.
    Change(Change, u32),
}

/// A change to a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// Replace the values that the client has seen, or delete them.
    Put(Option<Value>, Context),
    /// Replace the expected value (compare-and-set).
    Cas(Option<Value>, Value),
    /// Add an element to a set.
    Add(i64),
    /// Remove an element from a set.
    Remove(i64),
    /// Add to a counter.
    Count(i64),
}

/// A reply to a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reply {
    /// The number of the request.
    pub number: u64,
    /// The replying node.
    pub node: NodeId,
    /// The node's process.
    pub life: u32,
    /// The answer.
    pub answer: CellAnswer,
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CellAnswer {
    /// The result of a read.
    Found {
        /// Several siblings, one value, or none.
        values: Vec<Value>,
        /// The context for a write that replaces the values.
        context: Context,
        /// The stamp of a register.
        stamp: Option<Stamp>,
        /// The time of the latest stamp among collected tombstones. A missing value may have been deleted as late as
        /// that.
        collected: u64,
    },
    /// The change was applied, with this stamp.
    Done(Option<Stamp>),
    /// Too few replicas responded in time. A change may have been applied or may still be.
    Missed,
    /// The request was rejected and has no effect.
    Refused,
    /// Another write of the key came first, and the change has no effect. It can be made again, based on the new value.
    Conflict,
    /// The node identifies its process: in response to a greeting, or because a change was addressed to another
    /// process.
    Greeting,
}
