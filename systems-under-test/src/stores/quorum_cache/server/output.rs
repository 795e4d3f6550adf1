//! The actions and events that a node returns to its driver.

use crate::stores::quorum_cache::epoch::Epochs;
use crate::stores::quorum_cache::message::{Envelope, Reply};
use crate::stores::quorum_cache::record::Record;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Dot;
use crate::system::Address;

/// An action for the driver. `node.rs` says for which records each message waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Write a record to the journal.
    Write(Record),
    /// Send a message to another node.
    Send(NodeId, Envelope),
    /// Send a reply to a client.
    Reply(Address, Reply),
    /// Answer an operator. [`Packet::Told`](crate::stores::quorum_cache::message::Packet::Told) describes the fields.
    Told(Address, u64, bool, Epochs),
    /// Report an event.
    Tell(CacheEvent),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CacheEvent {
    /// Read repair changed this node's copy of a key.
    Repaired(u32),
    /// Anti-entropy changed this node's copy of a key.
    CaughtUp(u32),
    /// A replica has this version of a key.
    Stored(u32, u64),
    /// A write of a key got this identifier.
    Identified(u32, Dot),
    /// A hint was stored for another node.
    HintStored(NodeId, u32),
    /// A hint was delivered.
    HintReplayed(NodeId, u32),
    /// A hint expired.
    HintExpired(NodeId, u32),
    /// A write was acknowledged but is missing on some replica.
    WriteMissedReplica(u32),
    /// An operation got too few responses in time.
    QuorumMissed(u32),
    /// A key has this many concurrent values.
    Siblings(u32, usize),
    /// The tombstone of a key was collected: its version.
    TombstoneCollected(u32, u64),
    /// A read was answered from the cache.
    CacheHit {
        /// The key.
        key: u32,
        /// The version of the value.
        version: u64,
        /// The read that found the value.
        read: u64,
    },
    /// A newer version was announced while a value was being read for the cache.
    InvalidatedDuringRead {
        /// The read.
        read: u64,
        /// The newer version.
        version: u64,
    },
    /// A read was not in the cache.
    CacheMiss,
    /// A key was evicted from the cache.
    CacheEvicted,
    /// A value was not cached because it was invalidated during the read.
    FillLost,
    /// The cache was emptied because an invalidation from this node was lost.
    CacheEmptied(NodeId),
    /// The view of the ring changed: its number, and the number of members.
    View(u64, usize),
    /// A key was handed over to a new replica.
    HandedOver(NodeId, u32),
    /// A node that had lost its disk has all its data again.
    Refilled,
    /// A planted defect changed the behaviour.
    DefectTriggered,
}
