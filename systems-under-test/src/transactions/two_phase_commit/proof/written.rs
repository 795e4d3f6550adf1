//! The result of a node's records, each with its position. A checkpoint must keep what other nodes still rely on.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use shakedown_workloads::txn::Step;

use super::Judge;
use super::lemmas::PRESUMPTION;
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{PERSISTENT_STATE, Position, require};
use crate::transactions::two_phase_commit::message::{Ending, NodeId, Timestamp, TransactionId};
use crate::transactions::two_phase_commit::output::{Accepted, Outcome, Prepared, Record};

#[derive(Clone, Default)]
pub struct Written {
    pub prepared: BTreeMap<TransactionId, (Prepared, Position)>,
    /// The outcomes at the shard. True is a commit.
    pub ended: FxHashMap<TransactionId, (bool, Position)>,
    /// The timestamp of the last commit of each key.
    pub changed: FxHashMap<u32, Timestamp>,
    /// The keys among these that the node's store has not been compared with.
    pub unchecked: Vec<u32>,
    pub collecting: BTreeMap<TransactionId, Collecting>,
    /// The decisions of the coordinator, including those that it has forgotten.
    pub decided: FxHashMap<TransactionId, (bool, Position)>,
    /// The shards that may still ask for a decision which is not the presumed one.
    pub unacknowledged: BTreeMap<TransactionId, NodeSet>,
    /// A shard can learn an abort before its record: from an earlier process, or from the coordinator's own shard.
    acknowledged_early: BTreeMap<TransactionId, NodeSet>,
    pub accepted: FxHashMap<TransactionId, (Accepted, Position)>,
    pub clock: (Timestamp, Position),
    pub last: Position,
}

#[derive(Clone)]
pub struct Collecting {
    participants: NodeSet,
    pub position: Position,
}

impl Written {
    pub fn of(records: &[Record]) -> Written {
        let mut written = Written::default();
        records.iter().for_each(|record| written.apply(record, 0));
        written
    }

    fn apply(&mut self, record: &Record, position: Position) {
        self.last = position;
        match record {
            Record::Prepared(prepared) => _ = self.prepared.insert(prepared.id, (prepared.clone(), position)),
            Record::PreCommitted(id, at) => {
                if let Some((prepared, latest)) = self.prepared.get_mut(id) {
                    prepared.pre_committed = Some(*at);
                    *latest = position;
                }
            }
            Record::Ended(id, commit) => {
                if let (Some((prepared, _)), Some(at)) = (self.prepared.remove(id), commit) {
                    self.commit(&prepared.writes, *at);
                }
                self.ended.insert(*id, (commit.is_some(), position));
            }
            Record::Alone(id, writes, at) => {
                self.commit(writes, *at);
                self.ended.insert(*id, (true, position));
            }
            Record::Collecting(id, participants) => self.collect(*id, participants, position),
            Record::Outcome(outcome) => self.decide(outcome, position),
            Record::Forget(id) => _ = self.unacknowledged.remove(id),
            Record::Clock(bound) => self.clock = (*bound, position),
            Record::Accepted(id, accepted) => _ = self.accepted.insert(*id, (accepted.clone(), position)),
            Record::Raft(_) => {}
            Record::Shard(shard) => {
                *self = Written::default();
                self.changed.extend(shard.store.keys.iter().filter_map(|(key, it)| Some((*key, it.kept.back()?.0))));
                self.unchecked.extend(self.changed.keys());
                self.prepared.extend(shard.prepared.iter().map(|prepared| (prepared.id, (prepared.clone(), position))));
                let committed = shard.ended.iter().filter(|(_, ending)| matches!(ending, Ending::Committed(_)));
                self.ended.extend(committed.map(|(id, _)| (*id, (true, position))));
            }
            Record::Coordinator(coordinator) => {
                coordinator.collecting.iter().for_each(|(id, participants)| self.collect(*id, participants, position));
                coordinator.outcomes.iter().for_each(|outcome| self.decide(outcome, position));
            }
        }
    }

    fn commit(&mut self, writes: &[Step], at: Timestamp) {
        self.changed.extend(writes.iter().map(|write| (write.key(), at)));
        self.unchecked.extend(writes.iter().map(|write| write.key()));
    }

    pub fn acknowledge(&mut self, id: TransactionId, shard: NodeId) {
        if let Some(waiting) = self.unacknowledged.get_mut(&id) {
            waiting.remove(shard);
        } else if !self.decided.contains_key(&id) {
            self.acknowledged_early.entry(id).or_default().insert(shard);
        }
    }

    fn collect(&mut self, id: TransactionId, participants: &BTreeSet<NodeId>, position: Position) {
        let participants = participants.iter().copied().collect();
        self.collecting.insert(id, Collecting { participants, position });
    }

    fn requests_to_vote(&self) -> impl Iterator<Item = (&TransactionId, NodeSet)> {
        self.collecting.iter().map(|(id, collecting)| (id, collecting.participants))
    }

    fn decide(&mut self, Outcome { id, commit, participants }: &Outcome, position: Position) {
        self.collecting.remove(id);
        let acknowledged = self.acknowledged_early.remove(id).unwrap_or_default();
        self.decided.insert(*id, (commit.is_some(), position));
        if !participants.is_empty() {
            self.unacknowledged.insert(*id, NodeSet::from_iter(participants.iter().copied()).without(acknowledged));
        }
    }
}

impl Judge<'_, '_> {
    pub fn judge_record(&mut self, record: &Record, position: Position) {
        match record {
            Record::Prepared(prepared) => {
                self.judge_preparation(prepared);
                self.cluster.in_doubt.insert((prepared.id, self.step.host.me));
            }
            Record::PreCommitted(id, _) => self.judge_own_pre_commit(*id),
            Record::Ended(id, commit) => {
                self.judge_ending(*id, *commit);
                self.cluster.in_doubt.remove(&(*id, self.step.host.me));
                self.process.unsynced.push_back((position, *id, commit.is_some()));
            }
            Record::Alone(id, writes, at) => self.judge_writes(*id, writes, *at),
            Record::Outcome(outcome) => self.judge_outcome(outcome),
            Record::Forget(id) => self.judge_forgetting(*id, NodeSet::default()),
            Record::Accepted(id, accepted) => self.judge_acceptance(*id, accepted),
            Record::Raft(record) => self.judge_log_record(record, position),
            Record::Collecting(..) | Record::Clock(_) | Record::Shard(_) | Record::Coordinator(_) => {}
        }
        self.process.written.apply(record, position);
    }

    pub fn judge_checkpoint(&mut self, records: &[Record]) {
        self.judge_log_checkpoint(records);

        let kept = Written::of(records);
        for id in Vec::from_iter(self.process.written.unacknowledged.keys().copied()) {
            self.judge_forgetting(id, kept.unacknowledged.get(&id).copied().unwrap_or_default());
        }

        let written = &self.process.written;
        let is_settled = |id| self.cluster.outcomes.contains_key(id) || self.cluster.reported.includes(*id);
        let has_accepted = |id, accepted| kept.accepted.get(id).is_some_and(|(kept, _)| kept == accepted);
        let mut commits = written.ended.iter().filter(|(_, (commit, _))| *commit).map(|(id, _)| id);
        let parts = [
            (
                "prepared transactions",
                kept.prepared.values().map(|it| &it.0).eq(written.prepared.values().map(|it| &it.0)),
            ),
            ("open requests to vote", kept.requests_to_vote().eq(written.requests_to_vote())),
            (
                "promises or accepted votes",
                written.accepted.iter().all(|(id, (it, _))| has_accepted(id, it) || is_settled(id)),
            ),
            ("commits", commits.all(|id| kept.ended.contains_key(id) || self.cluster.reported.includes(*id))),
            ("versions", kept.changed == written.changed),
            ("timestamps", kept.clock.0 >= written.clock.0),
        ];
        for (part, is_kept) in parts {
            require!(self.step, PERSISTENT_STATE, is_kept, "made a checkpoint with other {part} than its records");
        }
        self.process.written.ended.retain(|id, _| self.server.participant.ended.contains_key(id));
        self.process.written.accepted.retain(|id, _| kept.accepted.contains_key(id));
    }

    /// The store must show each recorded commit, also after a restart.
    pub fn judge_store(&mut self) {
        let Written { changed, unchecked, .. } = &mut self.process.written;
        for key in unchecked.drain(..) {
            let latest = self.server.participant.store.keys.get(&key).and_then(|versions| versions.kept.back());
            require!(
                self.step,
                PERSISTENT_STATE,
                latest.map(|(at, _)| at) == changed.get(&key),
                "holds another version of key {key} than the last one that its records commit"
            );
        }
    }

    /// Judges the end of a decision's record, or its replacement by one that lists only these shards.
    fn judge_forgetting(&mut self, id: TransactionId, listed: NodeSet) {
        let waiting = self.process.written.unacknowledged.get(&id).copied().unwrap_or_default();
        if let Some(shard) = waiting.without(listed).iter().next() {
            let name = self.step.host.name(shard);
            self.step
                .breaks(&PRESUMPTION, format_args!("forgot its decision on {id} before {name} had acknowledged it"));
        }
    }

    pub fn judge_recovered_decisions(&mut self) {
        let written = &self.process.written;
        for id in written.unacknowledged.keys().chain(written.collecting.keys()) {
            let is_open = self.server.coordinator.open.contains_key(id);
            require!(self.step, PRESUMPTION, is_open, "restarted without {id}, which its disk lists as unfinished");
        }
    }
}
