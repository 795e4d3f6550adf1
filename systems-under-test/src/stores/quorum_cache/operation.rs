//! **An operation** from the coordinator's point of view (DeCandia et al., SOSP 2007, §4.5; Attiya, Bar-Noy & Dolev,
//! JACM 1995).
//!
//! ```text
//!   read    query all replicas of the key, until R agree ──► answer ──► repair those that differ
//!                                                    └──► or first store the newest value on W replicas, then answer
//!   write   [query the newest stamp] ──► store on all replicas, until W have it ──► answer ──► leave hints
//! ```
//!
//! One replica is asked for the value and the others for digests. If the digests differ, those replicas are asked for
//! their values too. Unanswered requests are repeated. While the ring changes, there are two groups of replicas, and a
//! quorum of each is needed.
//!
//! This file starts an operation, sends its requests and handles its timer. The first phase is in `reading`, the second
//! in `writing`, and the treatment of silent replicas in `fallbacks`.

mod fallbacks;
mod reading;
mod writing;

use std::time::Duration;

use litemap::LiteMap;

use crate::consensus::node_set::NodeSet;
use crate::runtime::decide;
use crate::runtime::tuning::{Switch, Tuning};

use super::cell::Cell;
use super::defects::Bug;
use super::levels::ZonedLevels;
use super::message::{By, CellAnswer, Change, How, Message};
use super::mint::Mint;
use super::replicas::Responses;
use super::ring::NodeId;
use super::{Holds, Settings, Stamps, call};

/// The interval after which unanswered requests are repeated.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(15);
/// The time without a response after which fallback nodes are used or hints are left.
pub(crate) const FALLBACK_AFTER: Duration = Duration::from_millis(24);
/// The time limit of an operation.
pub(crate) const PATIENCE: Duration = call::ATTEMPT.saturating_sub(REPLY_MARGIN);
/// An operation ends this long before its client stops waiting, so that the reply can still arrive.
const REPLY_MARGIN: Duration = Duration::from_millis(40);

/// The lower bits of an id count within a process. The upper bits identify the process.
const COUNTER_BITS: u32 = 32;

pub(crate) use super::replicas::Replicas;

/// An action for the coordinating node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send a message to a node, which can be the coordinator itself.
    Send(NodeId, Message),
    /// Answer the client.
    Answer(CellAnswer),
    /// Store a hint for a replica.
    Hint(NodeId, Cell),
    /// Report that a write was acknowledged but is missing on some replica.
    Missed,
    /// Report that a planted defect changed the behaviour.
    DefectTriggered,
}

/// A client's operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CoordinatedOperation {
    id: u64,
    key: u32,
    replicas: Replicas,
    settings: Settings,
    bug: Option<Bug>,
    /// `None` for a read.
    pub(super) change: Option<Change>,
    /// The time of the latest stamp that the client has seen.
    client_seen: u64,
    pub(super) phase: Phase,
    is_answered: bool,
    began: Duration,
    phase_began: Duration,
    /// The time of the latest requests to replicas.
    last_asked: Duration,
    /// True once this phase has had its first turn to ask fallback nodes or to leave hints.
    has_used_fallbacks: bool,
    tuning: Tuning,
    /// Replaces R and W of the settings.
    zoned: Option<ZonedLevels>,
}

/// The inputs of a new operation. The fields mean the same as in [`CoordinatedOperation`].
pub(super) struct NewOperation {
    pub id: u64,
    pub key: u32,
    pub replicas: Replicas,
    pub change: Option<Change>,
    pub client_seen: u64,
    pub settings: Settings,
    pub bug: Option<Bug>,
    pub tuning: Tuning,
    pub zoned: Option<ZonedLevels>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// The coordinator reads the copies of the replicas.
    Look(Responses),
    /// The coordinator stores a new cell, or the cell that a read has found.
    Store {
        cell: Cell,
        by: By,
        /// The replicas that have the cell, or whose fallback node has it.
        holders: NodeSet,
        /// The replica that each fallback node represents. A node represents only one, since otherwise a single copy
        /// would count as two.
        stand_ins: LiteMap<NodeId, NodeId>,
        /// The answer that the client gets once there are enough holders.
        answer: CellAnswer,
    },
}

/// The clock readings of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time {
    /// The monotonic time.
    pub now: Duration,
    /// The wall-clock time.
    pub wall: Duration,
}

/// The resources that an operation needs from its node.
pub struct OperationContext<'a> {
    /// The monotonic time.
    pub now: Duration,
    /// The wall-clock time in microseconds.
    pub wall: u64,
    /// The time of the latest stamp among collected tombstones.
    pub collected: u64,
    /// The generator of identifiers for writes.
    pub mint: &'a mut Mint,
}

impl<'a> OperationContext<'a> {
    /// Creates the context for a step at this time.
    pub fn new(time: Time, collected: u64, mint: &'a mut Mint) -> OperationContext<'a> {
        OperationContext { now: time.now, wall: time.wall.as_micros() as u64, collected, mint }
    }
}

impl CoordinatedOperation {
    /// Starts an operation: refuses a compare-and-set, queries the replicas if the operation needs their copies, and
    /// otherwise writes at once.
    pub(super) fn start(new: NewOperation, mut cx: OperationContext<'_>, out: &mut Vec<Step>) -> CoordinatedOperation {
        let mut operation = CoordinatedOperation {
            id: new.id,
            key: new.key,
            replicas: new.replicas,
            settings: new.settings,
            bug: new.bug,
            change: new.change,
            client_seen: new.client_seen,
            phase: Phase::Look(Responses::default()),
            is_answered: false,
            began: cx.now,
            phase_began: cx.now,
            last_asked: cx.now,
            has_used_fallbacks: false,
            tuning: new.tuning,
            zoned: new.zoned,
        };

        let is_cas = matches!(operation.change, Some(Change::Cas(..)));
        let defect_accepts_cas = operation.bug == Some(Bug::CasAsReadThenWrite);
        if is_cas && !defect_accepts_cas {
            // An atomic compare-and-set needs consensus, which quorums alone do not provide.
            operation.answer(CellAnswer::Refused, out);
        } else if operation.part_to_read().is_some() {
            operation.send_requests(out);
        } else {
            operation.write(&mut cx, out);
        }
        operation
    }

    /// The part of the cells that the operation must read first, or `None` if it needs no read.
    fn part_to_read(&self) -> Option<How> {
        let Some(change) = &self.change else {
            // A client's read. Digests save bandwidth, but can cost a further round trip. `shakedown compare` does not
            // limit bandwidth, so it turns on `FullReads`.
            return Some(if self.tuning.has(Switch::FullReads) { How::Cell } else { How::Digest });
        };

        match change {
            Change::Put(..) if self.takes_stamp_from_quorum() => Some(How::Stamp),
            Change::Put(..) | Change::Add(_) | Change::Count(_) => None,
            // These changes depend on the current value.
            Change::Cas(..) | Change::Remove(_) => Some(How::Cell),
        }
    }

    fn takes_stamp_from_quorum(&self) -> bool {
        self.settings.holds == Holds::Register
            && self.settings.stamps == Stamps::Quorum
            && self.bug != Some(Bug::StampFromClock)
    }

    /// Sends the request of the current phase to every replica whose response is still needed.
    fn send_requests(&self, out: &mut Vec<Step>) {
        match &self.phase {
            Phase::Look(responses) => self.send_read_requests(responses, out),
            Phase::Store { cell, by, holders, .. } => self.send_stores(cell, *by, *holders, out),
        }
    }

    /// Sends a read request to each replica whose value is not known yet.
    fn send_read_requests(&self, responses: &Responses, out: &mut Vec<Step>) {
        let part = self.part_to_read().unwrap_or(How::Cell);
        let is_retry = self.last_asked > self.began;

        for node in self.replicas.nodes().iter() {
            if responses.has_value_of(node) {
                continue;
            }

            // Digests alone cannot answer a read. At first the nearest replica is asked for its value. That replica may
            // be down, so a retry asks all of them.
            let needs_value = part == How::Digest && (is_retry || node == self.replicas.nearest);
            let how = if needs_value { How::Cell } else { part };
            decide::here();
            out.push(Step::Send(node, Message::Look { id: self.id, key: self.key, how }));
        }
    }

    /// Sends the cell to each replica that is not among its `holders` yet.
    fn send_stores(&self, cell: &Cell, by: By, holders: NodeSet, out: &mut Vec<Step>) {
        for node in self.replicas.nodes().without(holders).iter() {
            let store = Message::Store { id: self.id, key: self.key, cell: cell.clone(), home: None, by };
            decide::here();
            out.push(Step::Send(node, store));
        }
    }

    /// Once per retry interval: gives up after the time limit, works around silent replicas, and repeats unanswered
    /// requests. Returns true if the operation is over and can be dropped.
    pub fn tick(&mut self, now: Duration, out: &mut Vec<Step>) -> bool {
        if now < self.due() {
            return false;
        }
        self.last_asked = now;

        let is_timed_out = now >= self.began + PATIENCE;
        if is_timed_out && !self.is_answered {
            self.give_up(out);
        }

        let are_responses_overdue = now >= self.phase_began + FALLBACK_AFTER;
        if are_responses_overdue {
            // After the time limit no hints are left: no client relies on the write, and the key may have been deleted
            // since.
            if !is_timed_out && !self.is_complete() {
                self.handle_silent_replicas(out);
            }
            self.has_used_fallbacks = true;
        }

        if !self.is_answered {
            self.send_requests(out);
        }
        is_timed_out || self.is_complete()
    }

    /// An operation stays open after its answer, until it has had its turn to leave hints for silent replicas.
    fn is_complete(&self) -> bool {
        self.is_answered && self.has_used_fallbacks
    }

    /// Answers the client although no quorum has responded.
    fn give_up(&mut self, out: &mut Vec<Step>) {
        // A write that is still in its read phase has reached no replica, so it has definitely failed (`Refused`).
        // `Missed` says only that the quorum was missed: a write may still take effect.
        let is_unsent_change = self.is_write() && matches!(self.phase, Phase::Look(_));
        let answer = if is_unsent_change { CellAnswer::Refused } else { CellAnswer::Missed };
        self.answer(answer, out);
    }

    #[track_caller]
    fn answer(&mut self, answer: CellAnswer, out: &mut Vec<Step>) {
        decide::here();
        self.is_answered = true;
        out.push(Step::Answer(answer));
    }

    /// Adopts the replicas of a changed ring. An operation without an answer now needs a quorum of these.
    pub fn moved(&mut self, replicas: Replicas) {
        self.replicas = replicas;
    }

    /// Discards all responses after a change of the ring or the loss of a disk, so that the next retry asks all replicas
    /// again. A new replica may have responded before it received the key, and an acknowledged copy may be gone.
    pub(super) fn discard_responses(&mut self) {
        match &mut self.phase {
            Phase::Look(responses) => *responses = Responses::default(),
            Phase::Store { holders, stand_ins, .. } => {
                *holders = NodeSet::default();
                stand_ins.clear();
            }
        }
    }

    pub(super) fn is_answered(&self) -> bool {
        self.is_answered
    }

    /// The key.
    pub fn key(&self) -> u32 {
        self.key
    }

    /// Returns true for operations that change the key.
    pub(crate) fn is_write(&self) -> bool {
        self.change.is_some()
    }

    /// The time of the next retry.
    pub(crate) fn due(&self) -> Duration {
        self.last_asked + RETRY_INTERVAL
    }

    /// The current phase and the nodes that have responded in it, for the page of a failure.
    pub(super) fn shown(&self) -> Progress {
        match &self.phase {
            Phase::Look(responses) => {
                Progress::Look { key: self.key, seen: responses.answers.keys().copied().collect() }
            }
            Phase::Store { holders, .. } => Progress::Store { key: self.key, stored: holders.iter().collect() },
        }
    }
}

/// The progress of an operation, for the page of a failure.
#[derive(Hash, serde::Serialize)]
pub(super) enum Progress {
    Look { key: u32, seen: Vec<NodeId> },
    Store { key: u32, stored: Vec<NodeId> },
}

/// The number after which the ids of the process `life` start. Each process of a node has its own range of ids, so that
/// a late response to an earlier process matches no request.
pub(super) fn id_base(life: u32) -> u64 {
    u64::from(life) << COUNTER_BITS
}

/// An id without the part that identifies the process, for the page of a failure.
pub(super) fn short_id(id: u64) -> u64 {
    id % (1 << COUNTER_BITS)
}
