//! The outputs of the state machines, their durable records, and their trace events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use shakedown_workloads::txn::Step;

use crate::consensus::{raft, replicated_log};
use crate::runtime::decide;
use crate::runtime::tuning::{Retries, Tuning};
use crate::system::Address;

use super::locks::Mode;
use super::message::{
    Age, Ballot, Body, Decision, Ending, Horizons, Message, NodeId, Reason, Reply, Timestamp, TransactionId, Vote,
};
use super::store::Store;

/// An action for the driver. Actions are carried out in order.
#[derive(Clone, Debug, PartialEq, Hash)]
pub enum Output {
    /// Write a record. It becomes durable with the next forced one.
    Write(Record),
    /// Write a record, and send nothing before it is durable.
    Force(Record),
    /// Send a message to another node.
    Send(NodeId, Message),
    /// Send a message of the replicated log.
    SendRaft(NodeId, raft::Message<Decision>),
    /// Reply to a client.
    Reply(Address, Reply),
    /// Report an event to the trace.
    Tell(TransactionEvent),
    /// Exit, because the snapshot of the replicated log up to this index cannot be decoded.
    ExitAtSnapshot(raft::Index),
}

/// A prepared transaction, with everything that the shard needs to commit or abort it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Prepared {
    /// The transaction.
    pub id: TransactionId,
    /// Its age.
    pub age: Age,
    /// The locks that it holds.
    pub locks: Vec<(u32, Mode)>,
    /// Its writes at this shard.
    pub writes: Vec<Step>,
    /// All participants.
    pub participants: BTreeSet<NodeId>,
    /// The earliest commit timestamp.
    pub at: Timestamp,
    /// The commit timestamp, once the shard knows that all voted yes (Skeen 1981).
    pub pre_committed: Option<Timestamp>,
}

/// A decision that some participants may not know yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Outcome {
    /// The transaction.
    pub id: TransactionId,
    /// The commit timestamp; `None` for an abort.
    pub commit: Option<Timestamp>,
    /// The participants that must acknowledge it.
    pub participants: BTreeSet<NodeId>,
}

/// An acceptor's state for one transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Accepted {
    /// The acceptor ignores ballots below this one.
    pub promised: Ballot,
    /// The newest accepted vote of each participant.
    pub votes: BTreeMap<NodeId, (Ballot, Vote)>,
}

/// A durable record, replayed after a restart.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub enum Record {
    /// This shard voted yes.
    Prepared(Prepared),
    /// This shard knows that all voted yes, and the commit timestamp.
    PreCommitted(TransactionId, Timestamp),
    /// The outcome of a transaction that was prepared at this shard.
    Ended(TransactionId, Option<Timestamp>),
    /// A transaction committed in one phase, with this shard as the only participant.
    Alone(TransactionId, Vec<Step>, Timestamp),
    /// This coordinator is about to ask for votes.
    Collecting(TransactionId, BTreeSet<NodeId>),
    /// This coordinator has decided.
    Outcome(Outcome),
    /// All participants have acknowledged the decision, so this coordinator may forget it.
    Forget(TransactionId),
    /// An upper bound of all timestamps issued so far.
    Clock(Timestamp),
    /// The acceptor's state for a transaction.
    Accepted(TransactionId, Accepted),
    /// A record of the replicated log.
    Raft(replicated_log::Record<Decision>),
    /// A checkpoint of the shard, which replaces all earlier records.
    Shard(ShardState),
    /// A checkpoint of the coordinator.
    Coordinator(CoordinatorState),
}

/// The state of a shard in a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Hash, Serialize, Deserialize)]
pub struct ShardState {
    /// The committed values.
    pub store: Store,
    /// The transactions in doubt.
    pub prepared: Vec<Prepared>,
    /// The outcomes that other nodes may still ask for.
    pub ended: BTreeMap<TransactionId, Ending>,
    /// The transactions that no node will ask about any more.
    pub horizons: Horizons,
}

/// The state of a coordinator in a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CoordinatorState {
    /// The transactions that are being voted on, with their participants.
    pub collecting: BTreeMap<TransactionId, BTreeSet<NodeId>>,
    /// The decisions that some participants haven't acknowledged.
    pub outcomes: Vec<Outcome>,
    /// The most recent commits.
    pub committed: Commits,
}

/// The number of commits remembered for clients that missed the answer.
const COMMITS: usize = 256;

/// The most recent transactions that a coordinator committed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Commits {
    last: BTreeSet<TransactionId>,
    /// Commits up to this transaction may have been forgotten.
    forgotten: Option<TransactionId>,
}

impl Commits {
    /// Adds a commit, and drops the oldest one if there are too many.
    pub fn add(&mut self, id: TransactionId) {
        self.last.insert(id);
        if self.last.len() > COMMITS {
            self.forgotten = self.forgotten.max(self.last.pop_first());
        }
    }

    /// Returns whether the transaction is among the commits, or `None` if it is too old to tell.
    pub fn tell(&self, id: TransactionId) -> Option<bool> {
        if self.last.contains(&id) {
            return Some(true);
        }

        let may_be_forgotten = self.forgotten.is_some_and(|forgotten| id <= forgotten);
        if may_be_forgotten { None } else { Some(false) }
    }
}

/// A trace event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TransactionEvent {
    /// A coordinator asks these participants for their votes.
    Collects(TransactionId, BTreeSet<NodeId>),
    /// This shard has voted.
    Voted(TransactionId, Vote),
    /// All voted yes, and the coordinator hasn't decided yet.
    AllVoted(TransactionId),
    /// This shard applied the decision: true for a commit.
    Ended(TransactionId, bool),
    /// A transaction committed in one phase, with this shard as the only participant.
    Alone(TransactionId),
    /// This coordinator decided: true for a commit.
    Decided(TransactionId, bool),
    /// A coordinator's phase timed out.
    TimedOut(TransactionId),
    /// A transaction was aborted for this reason.
    Aborted(Reason),
    /// A shard has been in doubt long enough to ask for the decision.
    InDoubt(TransactionId),
    /// A shard learnt a decision from another participant.
    LearntFromPeer(TransactionId, NodeId),
    /// A shard restarted with a transaction in doubt.
    RecoveredPrepared(TransactionId),
    /// A coordinator restarted with this number of unacknowledged decisions.
    RecoveredOutcomes(usize),
    /// Steps arrived for a transaction that had ended.
    CameLate,
    /// A participant took locks for a transaction that had ended.
    BeganAgain(TransactionId),
    /// A transaction was aborted because of a conflict with an older one.
    Victim,
    /// A shard aborted a transaction that received no further requests.
    Abandoned,
    /// A shard stopped waiting for the decision and aborted.
    Heuristic(TransactionId),
    /// A shard had aborted on its own a transaction that committed elsewhere.
    HeuristicDamage(TransactionId),
    /// A shard granted the lock of a key that a prepared transaction is going to write.
    LockBroken(TransactionId, u32),
    /// The participants ended a transaction without their coordinator.
    Terminated(TransactionId),
    /// Another node started a Paxos ballot.
    TookOver(TransactionId),
    /// A planted defect took effect.
    DefectTriggered,
    /// An event of the replicated log, with its term.
    Raft(u64, raft::RaftEvent),
}

impl TransactionEvent {
    /// Returns true if the event must not be reported before the records forced ahead of it are durable.
    pub(crate) fn is_durable(&self) -> bool {
        matches!(
            self,
            TransactionEvent::Voted(..)
                | TransactionEvent::Ended(..)
                | TransactionEvent::Alone(_)
                | TransactionEvent::Decided(..)
        )
    }
}

/// The context of a step: the time, the highest timestamp seen, and the outputs.
#[derive(Clone, Debug, Default, Hash)]
pub struct Context {
    /// The monotonic time.
    pub now: Duration,
    /// The outputs so far.
    pub out: Vec<Output>,
    clock: Timestamp,
    /// The highest timestamp allowed by the durable clock record. `None` without snapshots, which don't need one.
    bound: Option<Timestamp>,
    pub(super) tuning: Tuning,
    pub(super) retries: Retries,
}

/// The distance between a timestamp and the bound recorded for it, in microseconds.
const AHEAD: Timestamp = 500_000;

impl Context {
    /// Creates the context of a new process. `bound` is the upper bound of the clock that earlier processes recorded,
    /// or `None` in modes where timestamps may go back.
    pub fn new(now: Duration, bound: Option<Timestamp>) -> Context {
        Context {
            now,
            out: Vec::new(),
            clock: bound.unwrap_or(0),
            bound,
            tuning: Tuning::default(),
            retries: Retries::default(),
        }
    }

    /// Sets the time: `now` is monotonic, `wall` is the time of day.
    pub fn advance(&mut self, now: Duration, wall: Duration) {
        self.now = now;
        self.hear(wall.as_micros() as Timestamp);
    }

    /// Raises the logical clock to a timestamp seen elsewhere.
    pub(crate) fn hear(&mut self, timestamp: Timestamp) {
        self.clock = self.clock.max(timestamp);

        // With snapshots, the clock must not go back over a restart. So the disk holds an upper bound, from which the
        // next process continues. Recording the bound well ahead saves a forced write for each timestamp.
        if self.bound.is_some_and(|bound| self.clock > bound) {
            self.bound = Some(self.clock + AHEAD);
            self.out.push(Output::Force(decide::write(Record::Clock(self.clock + AHEAD))));
        }
    }

    /// Returns the upper bound of the clock, as a record for a checkpoint.
    pub(crate) fn clock_record(&self) -> Record {
        Record::Clock(self.bound.unwrap_or(0))
    }

    /// Returns the highest timestamp seen. A snapshot at this time contains every earlier commit that this node knows
    /// of.
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// Returns a timestamp higher than all seen so far.
    pub(crate) fn next_timestamp(&mut self) -> Timestamp {
        self.hear(self.clock + 1);
        self.clock
    }

    /// Sends a message about a transaction.
    #[track_caller]
    pub fn send(&mut self, to: NodeId, id: TransactionId, body: Body) {
        self.out.push(Output::Send(to, decide::send(Message { id, clock: self.clock, body })));
    }

    /// Writes a record, and forces it if `force` is set.
    #[track_caller]
    pub fn write(&mut self, record: Record, force: bool) {
        let record = decide::write(record);
        self.out.push(if force { Output::Force(record) } else { Output::Write(record) });
    }

    /// Writes a record that must be durable before the messages that rely on it leave.
    #[track_caller]
    #[inline]
    pub(super) fn write_forced(&mut self, record: Record) {
        self.write(record, true);
    }

    /// Writes a record that becomes durable with the next forced one.
    #[track_caller]
    #[inline]
    pub(super) fn write_unforced(&mut self, record: Record) {
        self.write(record, false);
    }

    /// Reports a trace event.
    pub fn tell(&mut self, event: TransactionEvent) {
        self.out.push(Output::Tell(event));
    }
}
