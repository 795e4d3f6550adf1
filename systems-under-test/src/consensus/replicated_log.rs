//! A replicated log as a part of another system: [`raft`](crate::consensus::raft) with its records on the system's own disk.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::consensus::raft::{
    Command, Entry, HardState, Index, Log, Message, NodeId, Output, Place, Raft, RaftEvent, Snapshot, Start, Term, Time,
};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::tuning::Tuning;

/// A durable record of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record<C> {
    /// Raft's hard state: term, vote and incarnation.
    State(u64, Option<NodeId>, u64),
    /// An entry appended to the log.
    Entry(Entry<C>),
    /// Removes all entries from this index on.
    Truncate(Index),
    /// A snapshot. The log then starts after the given index, or after the snapshot if there is none.
    Snapshot(Box<Snapshot>, Option<Index>),
    /// The log starts after this position, given by its index, term and digest.
    Begin(Index, u64, u32),
}

/// The state recovered from the disk.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Kept<C> {
    state: HardState,
    snapshot: Option<Snapshot>,
    log: Log<C>,
}

impl<C> Default for Kept<C> {
    fn default() -> Kept<C> {
        Kept { state: HardState::default(), snapshot: None, log: Log::default() }
    }
}

impl<C: Command> Kept<C> {
    /// Applies a record. Records must come in order.
    pub(crate) fn replay(&mut self, record: &Record<C>) {
        match record {
            Record::State(term, vote, life) => self.state = HardState { term: *term, vote: *vote, life: *life },
            Record::Entry(entry) => _ = self.log.push(entry.clone()),
            Record::Truncate(from) => _ = self.log.truncate_from(*from),
            Record::Snapshot(snapshot, base) => {
                match base {
                    Some(base) => self.log.compact(*base),
                    None => {
                        let Snapshot { index, term, chain, .. } = **snapshot;
                        self.log = Log::behind(Place { index, term, chain });
                    }
                }
                self.snapshot = Some(Snapshot::clone(snapshot));
            }
            Record::Begin(index, term, chain) => {
                self.log = Log::behind(Place { index: *index, term: *term, chain: *chain });
            }
        }
    }
}

/// An effect of a step. Records must be durable before any later message is sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Effect<C> {
    /// Write a record.
    Write(Record<C>),
    /// Send a message to another node.
    Send(NodeId, Message<C>),
    /// Report an event and the term in which it occurred.
    Tell(Term, RaftEvent),
}

/// A node's replica of the log.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ReplicatedLog<C> {
    raft: Raft<C>,
    state: HardState,
}

impl<C: Command> ReplicatedLog<C> {
    /// Creates a replica from the state recovered from its disk. `seed` determines its election timeouts.
    pub(crate) fn new((me, nodes): (NodeId, NodeId), kept: Kept<C>, seed: u64, now: Duration) -> ReplicatedLog<C> {
        let Kept { state, snapshot, log } = kept;
        let start = Start { me, nodes, state, snapshot, log, is_joining: false, lease: false, bug: None, seed };
        ReplicatedLog { raft: Raft::new(start, time(now)), state }
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.raft.tuning = tuning;
    }

    /// The consensus module.
    pub(crate) fn raft(&self) -> &Raft<C> {
        &self.raft
    }

    /// Returns records that replace all earlier ones.
    pub(crate) fn records(&self) -> Vec<Record<C>> {
        let (log, HardState { term, vote, life }) = (self.raft.log(), self.state);
        let Place { index, term: last, chain } = log.base();
        let entries = (index + 1..=log.last_index()).filter_map(|at| log.get(at)).cloned().map(Record::Entry);
        let snapshot = self.raft.snapshot().map(|snapshot| Record::Snapshot(snapshot.clone().into(), Some(index)));
        [Record::State(term, vote, life), Record::Begin(index, last, chain)]
            .into_iter()
            .chain(snapshot)
            .chain(entries)
            .collect()
    }

    /// Handles a message from another node.
    pub(crate) fn receive(&mut self, from: NodeId, message: Message<C>, now: Duration) -> Vec<Effect<C>> {
        self.step(|raft, out| raft.receive(from, message, time(now), out))
    }

    /// Handles expired timers.
    pub(crate) fn tick(&mut self, now: Duration) -> Vec<Effect<C>> {
        if now >= self.raft.deadline() { self.step(|raft, out| raft.tick(time(now), out)) } else { Vec::new() }
    }

    pub(crate) fn end(&self) -> Index {
        self.raft.log().last_index()
    }

    /// Like [`ReplicatedLog::synced`], while later entries are not durable yet.
    pub(crate) fn synced_up_to(&mut self, end: Index) -> Vec<Effect<C>> {
        self.step(|raft, out| raft.synced(end, out))
    }

    /// Runs another step of the consensus module.
    pub(crate) fn step(&mut self, step: impl FnOnce(&mut Raft<C>, &mut Vec<Output<C>>)) -> Vec<Effect<C>> {
        let mut out = Vec::new();
        step(&mut self.raft, &mut out);
        let effect = |output| match output {
            Output::WriteState(state) => {
                self.state = state;
                Effect::Write(Record::State(state.term, state.vote, state.life))
            }
            Output::WriteTruncation(from) => Effect::Write(Record::Truncate(from)),
            Output::WriteEntry(_, _, entry) => Effect::Write(Record::Entry(entry)),
            Output::WriteSnapshot(snapshot, base) => Effect::Write(Record::Snapshot(snapshot, base)),
            Output::Send(to, message) => Effect::Send(to, message),
            Output::Tell(term, event) => Effect::Tell(term, event),
        };
        out.into_iter().map(effect).collect()
    }
}

fn time(now: Duration) -> Time {
    Time { now, wall: now }
}

impl<C: Command + std::hash::Hash> ShowState for ReplicatedLog<C> {
    fn show_state(&self, state: &mut ShownState) {
        self.raft.show_state(state);
    }
}
