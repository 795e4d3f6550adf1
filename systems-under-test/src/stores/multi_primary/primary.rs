//! The interface between a primary, which is a pure state machine, and the [node](super::node) that gives it input.

use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};

use crate::consensus::raft::{NodeId, RaftEvent, Term, Time};
use crate::runtime::tuning::Tuning;
use crate::stores::cells::message::{Reply, Request};
use crate::system::Address;

use super::message::{Message, WriteId};
use super::{Bug, Policy};

/// The identity and the settings of a process.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Start {
    /// The node.
    pub me: NodeId,
    /// The number of nodes.
    pub nodes: NodeId,
    /// The number of this start of the node.
    pub process: u32,
    /// The mode.
    pub policy: Policy,
    /// The planted defect.
    pub bug: Option<Bug>,
    /// The seed of random timeouts.
    pub seed: u64,
}

/// An action for the driver. All records of a step must be durable before its messages and replies are sent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Output<R> {
    /// Write a record.
    Write(R),
    /// Send a message to another primary.
    Send(NodeId, Message),
    /// Reply to a client.
    Reply(Address, Reply),
    /// Report an event.
    Tell(Event),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A write of this key is visible to clients of this node.
    Applied(u32, WriteId),
    /// A write was applied again after a restart, although the data already included it.
    AppliedAgain(u32, WriteId),
    /// A client read this key.
    Read(u32),
    /// A write was accepted with a stamp of this time. The stamp of the value that it replaces has the second one.
    Stamped(u32, u64, u64),
    /// Two concurrent writes of this key. Unless they were merged, the first one is lost or refused.
    Conflict(u32, WriteId, WriteId),
    /// A write waits for another one that it depends on.
    HeldBack(WriteId),
    /// Digests of the applied writes and of the data.
    Holds(u64, u64),
    /// An event of the replicated log, with its term.
    Log(Term, RaftEvent),
    /// A planted defect changed the behaviour.
    DefectTriggered,
}

/// A primary.
pub(crate) trait Primary: Sized {
    /// A durable record.
    type Record: Serialize + DeserializeOwned;

    /// Creates a primary from the records on its disk.
    fn new(start: Start, records: Vec<Self::Record>, time: Time, out: &mut Vec<Output<Self::Record>>) -> Self;

    /// Applies the tuning of a run, before the first step.
    fn tune(&mut self, _tuning: Tuning) {}

    /// Handles a client's request.
    fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Vec<Output<Self::Record>>);

    /// Handles a message from another primary.
    fn receive(&mut self, from: NodeId, message: Message, time: Time, out: &mut Vec<Output<Self::Record>>);

    /// Processes the input so far and expired timers. Produces no output if called again at the same time.
    fn settle(&mut self, time: Time, out: &mut Vec<Output<Self::Record>>);

    /// The last index of the replicated log, if there is one. Replies then show only committed entries.
    fn end_of_log(&self) -> Option<u64> {
        None
    }

    /// Like [`Primary::synced`], while the entries after `end` are not durable yet.
    fn synced_up_to(&mut self, _end: u64, _out: &mut Vec<Output<Self::Record>>) {}

    /// The key of a record that concerns only one.
    fn key_of(_record: &Self::Record) -> Option<u32> {
        None
    }

    /// The integer that a client wrote to a register, if the record is a copy of it.
    fn value_in(_record: &Self::Record) -> Option<i64> {
        None
    }

    /// The latest time at which [`Primary::settle`] must be called next.
    fn deadline(&self) -> Duration;

    /// Returns records that replace all earlier ones.
    fn checkpoint(&self) -> Vec<Self::Record>;
}
