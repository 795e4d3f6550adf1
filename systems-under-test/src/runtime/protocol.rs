//! The interface between a node's state machine and whatever drives it.

use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};

use super::Context;
use super::proof::Proof;
use super::storage::Storage;
use crate::description::state::ShowState;
use crate::system::{Address, SeededRng};

/// The delay of a [lazy](Durability::Lazy) sync.
pub(crate) const LAZY_SYNC: Duration = Duration::from_millis(250);

pub(crate) type Record<P> = <<P as Protocol>::Storage as Storage>::Record;
pub(crate) type Save<P> = <<P as Protocol>::Storage as Storage>::Save;
pub(crate) type Found<P> = <<P as Protocol>::Storage as Storage>::Found;

/// One process of a node. It gives records and outputs to its [`Context`], and each output says what it [`Needs`].
///
/// ```text
///   recover ─► handle each packet ─► tick if due ─► settle ─► write, sync, emit ─► resume ─► wait
///                      ▲                                              ▲──────────────┘         │
///                      └───────────────────────────────────────────────────────────────────────┘
/// ```
pub(crate) trait Protocol: ShowState + Sized + 'static {
    /// The mode and the planted defect.
    type Config;
    type Packet: Clone + Serialize + DeserializeOwned;
    /// A message or an event.
    type Output;
    type Storage: Storage;
    /// The lemmas by which its steps are judged, or `()`.
    type Proof: Proof<Self>;

    /// The shortest wait for a deadline.
    const MIN_WAIT: Duration = Duration::ZERO;

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> Self;

    fn handle(&mut self, from: Address, packet: Self::Packet, cx: &mut Context<Self>);

    /// The monotonic time at which the process must wake.
    fn deadline(&self) -> Duration;

    /// Called once the deadline has passed.
    fn tick(&mut self, _cx: &mut Context<Self>) {}

    /// Completes a batch of packets and ticks.
    fn settle(&mut self, _cx: &mut Context<Self>) {}

    /// Sends or reports an output whose needs are met. It must not ask for further effects.
    fn emit(&mut self, output: Self::Output, cx: &mut Context<Self>);

    /// Called after a round of writes and outputs, with the greatest [tracked](Context::track) position that has just
    /// become durable.
    fn resume(&mut self, _durable: Option<u64>, _cx: &mut Context<Self>) {}

    /// The key of a record that concerns only one, for [`Needs::Key`].
    fn key_of(_record: &Record<Self>) -> Option<u64> {
        None
    }

    /// The integers that clients wrote to registers, and of which a record is a copy.
    fn values_in(_record: &Record<Self>) -> Vec<i64> {
        Vec::new()
    }

    /// True if this many records since the last checkpoint are worth a new one.
    fn wants_checkpoint(_records: usize) -> bool {
        false
    }

    /// Returns what replaces all earlier records.
    fn checkpoint(&mut self) -> Option<Save<Self>> {
        None
    }
}

/// What a process starts from.
pub(crate) struct Boot<P: Protocol> {
    pub config: P::Config,
    /// The content of its disk.
    pub found: Found<P>,
    pub chance: SeededRng,
}

/// What must be on the disk before an output leaves. It covers the output's own batch and all earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// The output leaves at once.
    Nothing,
    /// The records are written, but not synced.
    Written,
    /// The records without a key are durable.
    Keyless,
    /// The records of this key are durable, and so are those without a key.
    Key(u64),
    /// Like [`Needs::Key`], for all keys up to this one.
    KeysUpTo(u64),
    /// All forced records are durable.
    Everything,
}

/// When a record is synced. The strictest record of a batch decides for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Durability {
    /// With the next sync. The protocol tolerates its loss, so no output waits for it.
    Unforced,
    /// Within [`LAZY_SYNC`]. No output waits for it.
    Lazy,
    /// Lazily, because of a planted defect.
    LazyByDefect,
    /// Before the outputs that need it.
    Forced,
    /// Before the node handles another packet, even with group commit.
    Barrier,
}
