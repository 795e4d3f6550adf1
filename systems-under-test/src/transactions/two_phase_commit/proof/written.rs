//! The result of a node's records, each with its position. A checkpoint must keep what other nodes still rely on.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use shakedown_workloads::txn::Step;

use super::lemmas::PRESUMPTION;
use super::{Judge, UnsyncedOutcome};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{PERSISTENT_STATE, Position, require};
use crate::transactions::two_phase_commit::message::{Ending, NodeId, Timestamp, TransactionId};
use crate::transactions::two_phase_commit::output::{Accepted, Outcome, Prepared, Record, ShardState};

#[derive(Clone, Default)]
pub(crate) struct Written {
    pub prepared: BTreeMap<TransactionId, Recorded<Prepared>>,
    /// The outcomes at the shard.
    pub ended: FxHashMap<TransactionId, RecordedOutcome>,
    /// The timestamp of the last commit of each key.
    pub changed: FxHashMap<u32, Timestamp>,
    /// The keys among these that the node's store has not been compared with.
    pub unchecked: Vec<u32>,
    pub collecting: BTreeMap<TransactionId, Collecting>,
    /// The decisions of the coordinator, including those that it has forgotten.
    pub decided: FxHashMap<TransactionId, RecordedOutcome>,
    /// The shards that may still ask for a decision which is not the presumed one.
    pub unacknowledged: BTreeMap<TransactionId, NodeSet>,
    /// A shard can learn an abort before its record: from an earlier process, or from the coordinator's own shard.
    acknowledged_early: BTreeMap<TransactionId, NodeSet>,
    pub accepted: FxHashMap<TransactionId, Recorded<Accepted>>,
    pub clock: Recorded<Timestamp>,
    pub last: Position,
}

/// A value, and the position of the last record that has changed it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Recorded<T> {
    pub value: T,
    pub position: Position,
}

#[derive(Clone, Copy)]
pub(crate) struct RecordedOutcome {
    pub is_commit: bool,
    pub position: Position,
}

/// The record that a coordinator asks these participants for their votes.
#[derive(Clone)]
pub(crate) struct Collecting {
    participants: NodeSet,
    pub position: Position,
}

impl Written {
    pub(crate) fn new(records: &[Record]) -> Written {
        let mut written = Written::default();
        for record in records {
            written.apply(record, 0);
        }
        written
    }

    fn apply(&mut self, record: &Record, position: Position) {
        self.last = position;
        match record {
            // The shard.
            Record::Prepared(prepared) => self.prepare(prepared, position),
            Record::PreCommitted(id, at) => self.pre_commit(*id, *at, position),
            Record::Ended(id, commit) => self.end(*id, *commit, position),
            Record::Alone(id, writes, at) => {
                self.commit(writes, *at);
                self.ended.insert(*id, RecordedOutcome { is_commit: true, position });
            }
            Record::Clock(bound) => self.clock = Recorded { value: *bound, position },
            Record::Shard(shard) => self.restore_shard(shard, position),

            // The coordinator.
            Record::Collecting(id, participants) => self.collect(*id, participants, position),
            Record::Outcome(outcome) => self.decide(outcome, position),
            Record::Forget(id) => {
                self.unacknowledged.remove(id);
            }
            Record::Coordinator(coordinator) => {
                for (id, participants) in &coordinator.collecting {
                    self.collect(*id, participants, position);
                }
                for outcome in &coordinator.outcomes {
                    self.decide(outcome, position);
                }
            }

            // Consensus. Raft's proof follows the records of the log.
            Record::Accepted(id, accepted) => {
                self.accepted.insert(*id, Recorded { value: accepted.clone(), position });
            }
            Record::Raft(_) => {}
        }
    }

    fn prepare(&mut self, prepared: &Prepared, position: Position) {
        self.prepared.insert(prepared.id, Recorded { value: prepared.clone(), position });
    }

    fn pre_commit(&mut self, id: TransactionId, at: Timestamp, position: Position) {
        if let Some(prepared) = self.prepared.get_mut(&id) {
            prepared.value.pre_committed = Some(at);
            prepared.position = position;
        }
    }

    /// Ends a transaction at the shard. `commit` is its timestamp, or `None` for an abort.
    fn end(&mut self, id: TransactionId, commit: Option<Timestamp>, position: Position) {
        let prepared = self.prepared.remove(&id);
        if let Some(prepared) = prepared
            && let Some(at) = commit
        {
            self.commit(&prepared.value.writes, at);
        }
        self.ended.insert(id, RecordedOutcome { is_commit: commit.is_some(), position });
    }

    /// A checkpoint begins with the state of the shard, which replaces all earlier records.
    fn restore_shard(&mut self, shard: &ShardState, position: Position) {
        *self = Written::default();

        // The last version that is kept of a key is that of its last commit.
        for (key, versions) in &shard.store.keys {
            if let Some((at, _)) = versions.kept.back() {
                self.changed.insert(*key, *at);
            }
        }
        self.unchecked.extend(self.changed.keys());

        for prepared in &shard.prepared {
            self.prepare(prepared, position);
        }
        for (id, ending) in &shard.ended {
            if matches!(ending, Ending::Committed(_)) {
                self.ended.insert(*id, RecordedOutcome { is_commit: true, position });
            }
        }
    }

    /// Notes the commit timestamp of the written keys, and queues the keys for `judge_store`.
    fn commit(&mut self, writes: &[Step], at: Timestamp) {
        self.changed.extend(writes.iter().map(|write| (write.key(), at)));
        self.unchecked.extend(writes.iter().map(|write| write.key()));
    }

    /// Notes that a shard has acknowledged the decision on a transaction.
    pub(crate) fn acknowledge(&mut self, id: TransactionId, shard: NodeId) {
        if let Some(waiting) = self.unacknowledged.get_mut(&id) {
            waiting.remove(shard);
        } else if !self.decided.contains_key(&id) {
            // The decision has no record yet. `decide` takes this acknowledgement into account when it gets one.
            self.acknowledged_early.entry(id).or_default().insert(shard);
        }
    }

    /// Notes that the coordinator is collecting the votes of these participants.
    fn collect(&mut self, id: TransactionId, participants: &BTreeSet<NodeId>, position: Position) {
        let participants = participants.iter().copied().collect();
        self.collecting.insert(id, Collecting { participants, position });
    }

    fn prepared_transactions(&self) -> impl Iterator<Item = &Prepared> {
        self.prepared.values().map(|prepared| &prepared.value)
    }

    fn requests_to_vote(&self) -> impl Iterator<Item = (&TransactionId, NodeSet)> {
        self.collecting.iter().map(|(id, collecting)| (id, collecting.participants))
    }

    /// Notes the coordinator's decision, and the participants that have yet to acknowledge it.
    fn decide(&mut self, Outcome { id, commit, participants }: &Outcome, position: Position) {
        self.collecting.remove(id);
        self.decided.insert(*id, RecordedOutcome { is_commit: commit.is_some(), position });

        let acknowledged = self.acknowledged_early.remove(id).unwrap_or_default();
        if !participants.is_empty() {
            let listed: NodeSet = participants.iter().copied().collect();
            self.unacknowledged.insert(*id, listed.without(acknowledged));
        }
    }
}

impl Judge<'_, '_> {
    /// Judges a record against the earlier ones, and then adds it to them.
    pub(crate) fn judge_record(&mut self, record: &Record, position: Position) {
        match record {
            Record::Prepared(prepared) => {
                self.judge_preparation(prepared);
                self.cluster.in_doubt.insert((prepared.id, self.step.host.me));
            }
            Record::PreCommitted(id, _) => self.judge_pre_commit_record(*id),
            Record::Ended(id, commit) => {
                self.judge_ending(*id, *commit);
                self.cluster.in_doubt.remove(&(*id, self.step.host.me));
                self.process.unsynced.push_back(UnsyncedOutcome { id: *id, is_commit: commit.is_some(), position });
            }
            Record::Alone(id, writes, at) => self.judge_writes(*id, writes, *at),
            Record::Outcome(outcome) => self.judge_outcome(outcome),
            Record::Forget(id) => self.judge_forgetting(*id, NodeSet::default()),
            Record::Accepted(id, accepted) => self.judge_acceptor_record(*id, accepted),
            Record::Raft(record) => self.judge_log_record(record, position),
            Record::Collecting(..) | Record::Clock(_) | Record::Shard(_) | Record::Coordinator(_) => {}
        }
        self.process.written.apply(record, position);
        self.cluster.durability.disks.write(self.step.host.me, record, position);
    }

    /// Judges records that replace all earlier ones.
    pub(crate) fn judge_checkpoint(&mut self, records: &[Record], position: Position) {
        self.cluster.durability.disks.checkpoint(self.step.host.me, records, position);
        self.judge_log_checkpoint(records);

        let kept = Written::new(records);

        // The checkpoint must still list each shard that has yet to acknowledge a decision.
        for id in Vec::from_iter(self.process.written.unacknowledged.keys().copied()) {
            let listed = kept.unacknowledged.get(&id).copied().unwrap_or_default();
            self.judge_forgetting(id, listed);
        }
        self.judge_kept_parts(&kept);

        // Later steps are not held to the records that the checkpoint may omit.
        for (id, _) in self.process.written.ended.extract_if(|id, _| !lists_outcome(records, *id)) {
            let may_forget = self.cluster.ended_everywhere.includes(id);
            require!(self.step, PERSISTENT_STATE, may_forget, "made a checkpoint without the outcome of {id}");
        }
        self.process.written.accepted.retain(|id, _| kept.accepted.contains_key(id));
    }

    /// A checkpoint must keep what the records that it replaces have. `kept` is the result of the checkpoint alone.
    fn judge_kept_parts(&mut self, kept: &Written) {
        let written = &self.process.written;
        let parts = [
            ("prepared transactions", kept.prepared_transactions().eq(written.prepared_transactions())),
            ("open requests to vote", kept.requests_to_vote().eq(written.requests_to_vote())),
            ("promises or accepted votes", self.keeps_acceptor_states(kept)),
            ("commits", self.keeps_commits(kept)),
            ("versions", kept.changed == written.changed),
            ("timestamps", kept.clock.value >= written.clock.value),
        ];
        for (part, is_kept) in parts {
            require!(self.step, PERSISTENT_STATE, is_kept, "made a checkpoint with other {part} than its records");
        }
    }

    /// An acceptor may forget a transaction only once it has ended everywhere.
    fn keeps_acceptor_states(&self, kept: &Written) -> bool {
        self.process.written.accepted.iter().all(|(id, recorded)| {
            let is_kept = kept.accepted.get(id).is_some_and(|kept| kept.value == recorded.value);
            is_kept || self.cluster.ended_everywhere.includes(*id)
        })
    }

    /// A shard may forget a commit only once the transaction has ended everywhere.
    fn keeps_commits(&self, kept: &Written) -> bool {
        let mut commits = self.process.written.ended.iter().filter(|(_, ended)| ended.is_commit);
        commits.all(|(id, _)| kept.ended.contains_key(id) || self.cluster.ended_everywhere.includes(*id))
    }

    /// The store must show each recorded commit, also after a restart.
    pub(crate) fn judge_store(&mut self) {
        let Written { changed, unchecked, .. } = &mut self.process.written;
        for key in unchecked.drain(..) {
            let versions = self.server.participant.store.keys.get(&key);
            let latest = versions.and_then(|versions| versions.kept.back());
            let changed_at = latest.map(|(at, _)| at);
            require!(
                self.step,
                PERSISTENT_STATE,
                changed_at == changed.get(&key),
                "holds another version of key {key} than the last one that its records commit"
            );
        }
    }

    /// A coordinator must remember a decision for each shard that has not acknowledged it. `still_listed` are the
    /// shards for which the decision stays on record: none if the record is removed.
    fn judge_forgetting(&mut self, id: TransactionId, still_listed: NodeSet) {
        let waiting = self.process.written.unacknowledged.get(&id).copied().unwrap_or_default();
        if let Some(shard) = waiting.without(still_listed).iter().next() {
            let name = self.step.host.name(shard);
            let fact = format_args!("forgot its decision on {id} before {name} had acknowledged it");
            self.step.breaks(&PRESUMPTION, fact);
        }
    }

    /// A restarted coordinator must resume each transaction that its records leave unfinished.
    pub(crate) fn judge_recovered_decisions(&mut self) {
        let written = &self.process.written;
        for id in written.unacknowledged.keys().chain(written.collecting.keys()) {
            let is_open = self.server.coordinator.open.contains_key(id);
            require!(self.step, PRESUMPTION, is_open, "restarted without {id}, which its disk lists as unfinished");
        }
    }
}

fn lists_outcome(checkpoint: &[Record], id: TransactionId) -> bool {
    matches!(checkpoint.first(), Some(Record::Shard(shard)) if shard.ended.contains_key(&id))
}
