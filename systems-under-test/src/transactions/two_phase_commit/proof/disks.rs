//! The records about transactions that each node would find after a power loss.

use std::collections::VecDeque;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::Position;
use crate::transactions::two_phase_commit::message::{Ending, NodeId, TransactionId, Vote};
use crate::transactions::two_phase_commit::output::{Outcome, Prepared, Record};

#[derive(Clone)]
pub(crate) struct Disks {
    pub synced: Vec<Disk>,
    /// For each node, the records that a power loss would remove, oldest first.
    unsynced: Vec<VecDeque<(Position, Update)>>,
    /// The shards whose disks have the writes of a transaction. They stay there when a checkpoint omits its outcome.
    committed: FxHashMap<TransactionId, NodeSet>,
}

#[derive(Clone, Default)]
pub(crate) struct Disk {
    pub prepared: FxHashMap<TransactionId, InDoubt>,
    /// The commits that the shard can still tell others.
    pub commits: FxHashSet<TransactionId>,
    /// The decisions that a restarted coordinator would resume. True is a commit.
    pub decisions: FxHashMap<TransactionId, bool>,
    /// The participants whose latest vote at this acceptor is a yes.
    pub yes_votes: FxHashMap<TransactionId, NodeSet>,
}

#[derive(Clone, Copy)]
pub(crate) struct InDoubt {
    pub participants: NodeSet,
    pub is_pre_committed: bool,
}

#[derive(Clone)]
enum Update {
    Transaction(TransactionId, Fact),
    Checkpoint(Box<Disk>),
}

/// The content of a record about one transaction.
#[derive(Clone, Copy)]
enum Fact {
    Prepared(InDoubt),
    PreCommitted,
    Committed,
    Aborted,
    Decided { is_commit: bool },
    Forgotten,
    YesVotes(NodeSet),
}

impl Fact {
    /// Returns `None` for a record that is not about one transaction.
    fn in_record(record: &Record) -> Option<(TransactionId, Fact)> {
        Some(match *record {
            Record::Prepared(ref prepared) => (prepared.id, Fact::in_prepared(prepared)),
            Record::PreCommitted(id, _) => (id, Fact::PreCommitted),
            Record::Ended(id, Some(_)) | Record::Alone(id, ..) => (id, Fact::Committed),
            Record::Ended(id, None) => (id, Fact::Aborted),
            // A coordinator that restarts while it collects votes aborts.
            Record::Collecting(id, _) => (id, Fact::Decided { is_commit: false }),
            Record::Outcome(ref outcome) => (outcome.id, Fact::in_outcome(outcome)),
            Record::Forget(id) => (id, Fact::Forgotten),
            Record::Accepted(id, ref accepted) => {
                let yes_votes = accepted.votes.iter().filter(|(_, (_, vote))| matches!(vote, Vote::Yes(_)));
                (id, Fact::YesVotes(yes_votes.map(|(participant, _)| *participant).collect()))
            }
            Record::Clock(_) | Record::Raft(_) | Record::Shard(_) | Record::Coordinator(_) => return None,
        })
    }

    fn in_prepared(prepared: &Prepared) -> Fact {
        let participants = prepared.participants.iter().copied().collect();
        Fact::Prepared(InDoubt { participants, is_pre_committed: prepared.pre_committed.is_some() })
    }

    /// A decision that awaits no acknowledgement is forgotten at once.
    fn in_outcome(outcome: &Outcome) -> Fact {
        if outcome.participants.is_empty() {
            Fact::Forgotten
        } else {
            Fact::Decided { is_commit: outcome.commit.is_some() }
        }
    }
}

impl Disk {
    fn from_records(records: &[Record]) -> Disk {
        let mut disk = Disk::default();
        for record in records {
            match record {
                // A checkpoint begins with this record, and replaces all earlier ones.
                Record::Shard(shard) => {
                    let commits = shard.ended.iter().filter(|(_, ending)| matches!(ending, Ending::Committed(_)));
                    disk = Disk { commits: commits.map(|(id, _)| *id).collect(), ..Disk::default() };
                    for prepared in &shard.prepared {
                        disk.apply(prepared.id, Fact::in_prepared(prepared));
                    }
                }
                Record::Coordinator(coordinator) => {
                    disk.decisions = coordinator.collecting.keys().map(|id| (*id, false)).collect();
                    for outcome in &coordinator.outcomes {
                        disk.apply(outcome.id, Fact::in_outcome(outcome));
                    }
                }
                _ if let Some((id, fact)) = Fact::in_record(record) => disk.apply(id, fact),
                _ => {}
            }
        }
        disk
    }

    fn apply(&mut self, id: TransactionId, fact: Fact) {
        match fact {
            Fact::Prepared(in_doubt) => _ = self.prepared.insert(id, in_doubt),
            Fact::PreCommitted => _ = self.prepared.entry(id).and_modify(|in_doubt| in_doubt.is_pre_committed = true),
            Fact::Committed => {
                self.prepared.remove(&id);
                self.commits.insert(id);
            }
            Fact::Aborted => _ = self.prepared.remove(&id),
            Fact::Decided { is_commit } => _ = self.decisions.insert(id, is_commit),
            Fact::Forgotten => _ = self.decisions.remove(&id),
            Fact::YesVotes(participants) => _ = self.yes_votes.insert(id, participants),
        }
    }
}

impl Disks {
    pub(crate) fn new(nodes: NodeId) -> Disks {
        Disks {
            synced: vec![Disk::default(); nodes.into()],
            unsynced: vec![VecDeque::new(); nodes.into()],
            committed: FxHashMap::default(),
        }
    }

    pub(crate) fn committed(&self, id: TransactionId) -> NodeSet {
        self.committed.get(&id).copied().unwrap_or_default()
    }

    pub(crate) fn write(&mut self, node: NodeId, record: &Record, position: Position) {
        if let Some((id, fact)) = Fact::in_record(record) {
            self.unsynced[usize::from(node)].push_back((position, Update::Transaction(id, fact)));
        }
    }

    pub(crate) fn checkpoint(&mut self, node: NodeId, records: &[Record], position: Position) {
        let disk = Box::new(Disk::from_records(records));
        self.unsynced[usize::from(node)].push_back((position, Update::Checkpoint(disk)));
    }

    /// Applies a node's records up to a position. Adds the transactions that they may affect to `affected`.
    pub(crate) fn sync(&mut self, node: NodeId, synced: Position, affected: &mut Vec<TransactionId>) {
        let index = usize::from(node);
        while let Some((_, update)) = self.unsynced[index].pop_front_if(|(position, _)| *position <= synced) {
            match update {
                Update::Transaction(id, fact) => {
                    if matches!(fact, Fact::Committed) {
                        self.committed.entry(id).or_default().insert(node);
                    }
                    self.synced[index].apply(id, fact);
                    affected.push(id);
                }
                Update::Checkpoint(disk) => self.replace(node, *disk, affected),
            }
        }
    }

    /// Adopts the records that a new process has found.
    pub(crate) fn restart(&mut self, node: NodeId, found: &[Record], affected: &mut Vec<TransactionId>) {
        let index = usize::from(node);
        let found = Disk::from_records(found);

        // An unsynced commit may have survived the crash, even inside a checkpoint that no longer lists it.
        for (_, update) in std::mem::take(&mut self.unsynced[index]) {
            let Update::Transaction(id, Fact::Committed) = update else { continue };
            let has_left_doubt = self.synced[index].prepared.contains_key(&id) && !found.prepared.contains_key(&id);
            if has_left_doubt || found.commits.contains(&id) {
                self.committed.entry(id).or_default().insert(node);
                affected.push(id);
            }
        }
        self.replace(node, found, affected);
    }

    /// Only a transaction that was in doubt somewhere can depend on what the new content omits.
    fn replace(&mut self, node: NodeId, disk: Disk, affected: &mut Vec<TransactionId>) {
        affected.extend(self.synced.iter().chain([&disk]).flat_map(|disk| disk.prepared.keys()));
        self.synced[usize::from(node)] = disk;
    }
}
