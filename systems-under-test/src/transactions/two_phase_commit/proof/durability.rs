//! The theorem about disks: if all nodes lost power now, each transaction would end as its client was told.
//!
//! It reads only synced records, and replies that have left their node.

use rustc_hash::FxHashMap;

use super::Judge;
use super::disks::{Disk, Disks, InDoubt};
use super::lemmas::DURABLE_OUTCOMES;
use crate::consensus::node_set::NodeSet;
use crate::runtime::Host;
use crate::runtime::proof::require;
use crate::system::FaultName;
use crate::transactions::two_phase_commit::Protocol;
use crate::transactions::two_phase_commit::message::{NodeId, Reply, TransactionAnswer, TransactionId};
use crate::transactions::two_phase_commit::output::Record;

#[derive(Clone)]
pub(crate) struct Durability {
    pub disks: Disks,
    acknowledged: FxHashMap<TransactionId, Acknowledged>,
    /// The transactions whose facts have changed since they were judged.
    affected: Vec<TransactionId>,
    /// True once a fault may have taken synced records, or if twins have two disks under one name.
    is_excused: bool,
}

/// The outcome that a client was told.
#[derive(Clone, Copy)]
enum Acknowledged {
    Commit { writers: NodeSet },
    Abort,
}

impl Durability {
    pub(crate) fn new(host: &Host) -> Durability {
        Durability {
            disks: Disks::new(host.nodes()),
            acknowledged: FxHashMap::default(),
            affected: Vec::new(),
            is_excused: host.terms.faults.contains(&FaultName::Twin),
        }
    }

    pub(crate) fn start(&mut self, host: &Host, found: &[Record]) {
        // A shard has one copy of its data, and tolerates no damage.
        let may_have_lost_records = host.start > 1 && (host.damages() > 0 || host.may_lose_synced_records());
        self.is_excused |= host.has_new_disk || may_have_lost_records;
        self.disks.restart(host.me, found, &mut self.affected);
    }
}

impl Judge<'_, '_> {
    /// Notes a reply that leaves the node.
    pub(crate) fn note_acknowledgement(&mut self, reply: &Reply) {
        let Some(id) = reply.transaction else { return };
        let acknowledged = match reply.answer {
            TransactionAnswer::Committed => Acknowledged::Commit { writers: self.writers_of(id) },
            TransactionAnswer::Aborted(_) => Acknowledged::Abort,
            TransactionAnswer::Found(_) | TransactionAnswer::Over(_) => return,
        };

        let durability = &mut self.cluster.durability;
        durability.acknowledged.insert(id, acknowledged);
        durability.affected.push(id);
    }

    /// Follows the syncs of this node's disk, and judges the acknowledged transactions whose facts have changed.
    pub(crate) fn judge_disks(&mut self) {
        let Durability { disks, affected, is_excused, .. } = &mut self.cluster.durability;
        disks.sync(self.step.host.me, self.step.synced, affected);
        if *is_excused {
            affected.clear();
        }

        while let Some(id) = self.cluster.durability.affected.pop() {
            match self.cluster.durability.acknowledged.get(&id) {
                Some(&Acknowledged::Commit { writers }) => self.judge_acknowledged_commit(id, writers),
                Some(Acknowledged::Abort) => self.judge_acknowledged_abort(id),
                None => {}
            }
        }
    }

    /// Each shard with writes has committed, or is prepared and would learn of the commit.
    fn judge_acknowledged_commit(&mut self, id: TransactionId, writers: NodeSet) {
        for shard in writers.without(self.cluster.durability.disks.committed(id)).iter() {
            if self.cluster.settings.is_heuristic && self.cluster.gave_up.contains(&(id, shard)) {
                continue;
            }

            let name = self.step.host.name(shard);
            match self.disk(shard).prepared.get(&id) {
                Some(&in_doubt) => require!(
                    self.step,
                    DURABLE_OUTCOMES,
                    self.would_learn_commit(id, in_doubt),
                    "left the acknowledged commit of {id} in doubt at {name}, and the disks do not yield that decision"
                ),
                None => {
                    let fact =
                        format_args!("left the acknowledged commit of {id} without its writes on the disk of {name}");
                    self.step.breaks(&DURABLE_OUTCOMES, fact);
                }
            }
        }
    }

    /// No shard has committed, and none would learn of a commit from its coordinator.
    fn judge_acknowledged_abort(&mut self, id: TransactionId) {
        let host = self.step.host;
        if let Some(shard) = self.cluster.durability.disks.committed(id).iter().next() {
            let fact = format_args!(
                "left {id} committed on the disk of {}, although its abort was acknowledged",
                host.name(shard)
            );
            self.step.breaks(&DURABLE_OUTCOMES, fact);
        }

        if self.is_two_phase() && self.would_coordinator_answer_commit(id) {
            for shard in 0..host.nodes() {
                require!(
                    self.step,
                    DURABLE_OUTCOMES,
                    !self.disk(shard).prepared.contains_key(&id),
                    "left the acknowledged abort of {id} in doubt at {}, and the disks yield a commit",
                    host.name(shard)
                );
            }
        }
    }

    /// True if the disks have what a restarted shard in doubt needs to commit.
    fn would_learn_commit(&self, id: TransactionId, in_doubt: InDoubt) -> bool {
        match self.cluster.settings.protocol {
            Protocol::TwoPhase(_) => self.would_coordinator_answer_commit(id),
            Protocol::ThreePhase => in_doubt.participants.iter().map(|node| self.disk(node)).any(|disk| {
                disk.commits.contains(&id) || disk.prepared.get(&id).is_some_and(|other| other.is_pre_committed)
            }),
            // `durable-commits` judges the disks of the log.
            Protocol::ReplicatedLog => self.is_chosen(id, true),
            Protocol::PaxosCommit => in_doubt.participants.iter().all(|voter| self.has_yes_on_majority(id, voter)),
        }
    }

    fn would_coordinator_answer_commit(&self, id: TransactionId) -> bool {
        self.disk(id.coordinator).decisions.get(&id).copied().unwrap_or(self.presumes_commit())
    }

    fn has_yes_on_majority(&self, id: TransactionId, voter: NodeId) -> bool {
        let votes = self.cluster.durability.disks.synced.iter().filter_map(|disk| disk.yes_votes.get(&id));
        self.is_majority(votes.filter(|yes_votes| yes_votes.contains(voter)).count())
    }

    pub(crate) fn disk(&self, node: NodeId) -> &Disk {
        &self.cluster.durability.disks.synced[usize::from(node)]
    }
}
