//! The theorem about disks: if all nodes lost power now, no node could win an election without the committed entries.
//!
//! It reads only synced records. A machine that has lost its disk returns as another incarnation, whose vote does not
//! count, so the theorem needs no exception for that fault.

use std::collections::VecDeque;

use super::lemmas::DURABLE_COMMITS;
use super::members::{has_majority, life_of};
use super::{Change, Judge, LogEnd, RaftProof};
use crate::consensus::raft::{Command, Configuration, Index, Life, Log, NodeId, Place, Term};
use crate::runtime::proof::Position;
use crate::system::FaultName;

/// The state that a node would find after a power loss.
#[derive(Clone)]
pub(super) struct Disk {
    /// `None` until the machine has recorded its incarnation.
    life: Option<Life>,
    /// The entries up to this index are known only from a snapshot.
    base: Index,
    /// The last entry of each term from the base on. It is never empty.
    terms: Vec<LogEnd>,
    /// The records that a power loss would remove, oldest first.
    unsynced: VecDeque<(Position, Update)>,
}

#[derive(Clone, Copy)]
enum Update {
    Life(Life),
    Entry(Term),
    Truncation(Index),
    /// A snapshot replaces the log.
    Replacement(LogEnd),
}

impl Disk {
    pub(crate) fn new<C: Command>(life: Option<Life>, log: &Log<C>) -> Disk {
        let Place { index: base, term, .. } = log.base();
        let mut disk = Disk { life, base, terms: vec![LogEnd { term, index: base }], unsynced: VecDeque::new() };

        for entry in (base + 1..=log.last_index()).filter_map(|index| log.get(index)) {
            disk.apply(Update::Entry(entry.term));
        }
        disk
    }

    pub(crate) fn write(&mut self, change: &Change, position: Position) {
        let update = match *change {
            Change::State(state) => Update::Life(state.life),
            Change::Entry(term) => Update::Entry(term),
            Change::Truncation(from) => Update::Truncation(from),
            Change::Snapshot(snapshot, None) => {
                Update::Replacement(LogEnd { term: snapshot.term, index: snapshot.index })
            }
            // A compaction keeps the result of the entries that it removes.
            Change::Snapshot(_, Some(_)) => return,
        };
        self.unsynced.push_back((position, update));
    }

    /// Applies the records up to a position. Returns true if there were any.
    fn sync(&mut self, synced: Position) -> bool {
        let before = self.unsynced.len();
        while let Some((_, update)) = self.unsynced.pop_front_if(|(position, _)| *position <= synced) {
            self.apply(update);
        }
        self.unsynced.len() < before
    }

    fn apply(&mut self, update: Update) {
        match update {
            Update::Life(life) => self.life = Some(life),
            Update::Entry(term) => {
                let index = self.end().index + 1;
                self.terms.pop_if(|last| last.term == term);
                self.terms.push(LogEnd { term, index });
            }
            Update::Truncation(from) => {
                let index = from.saturating_sub(1);
                if let Some(term) = self.term_at(index) {
                    self.terms.retain(|last| last.index < index);
                    self.terms.push(LogEnd { term, index });
                }
            }
            Update::Replacement(end) => {
                self.base = end.index;
                self.terms = vec![end];
            }
        }
    }

    fn end(&self) -> LogEnd {
        *self.terms.last().expect("a log has at least its base")
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        let position = self.terms.partition_point(|last| last.index < index);
        Some(self.terms.get(position)?.term)
    }

    /// `state-machine-safety` checks that a snapshot has the committed entries.
    fn holds_committed(&self, entry: LogEnd) -> bool {
        entry.index <= self.base || self.term_at(entry.index) == Some(entry.term)
    }
}

impl<C: Command> RaftProof<C> {
    /// The latest configuration in the log on a disk.
    fn configuration_on(&self, disk: &Disk) -> &Configuration {
        let latest = self.configurations.iter().rfind(|appended| {
            let Place { index, term, chain } = appended.place;
            if index <= disk.base { self.committed_at(index) == Some(chain) } else { disk.term_at(index) == Some(term) }
        });
        &latest.unwrap_or(&self.configurations[0]).members
    }

    /// True if a machine could vote for a candidate with this log and these members (§5.4.1).
    fn could_vote(&self, voter: NodeId, candidate: &Disk, members: &Configuration) -> bool {
        let disk = &self.disks[usize::from(voter)];
        disk.end() <= candidate.end() && disk.life == Some(life_of(voter, members))
    }

    fn could_win(&self, candidate: NodeId) -> bool {
        let disk = &self.disks[usize::from(candidate)];
        let members = self.configuration_on(disk);

        has_majority(members, |voter| self.could_vote(voter, disk, members))
            && (members.voters.contains(&candidate) || members.outgoing.contains(&candidate))
            && self.could_vote(candidate, disk, members)
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Follows the syncs of this node's disk, and judges the theorem if that disk or the committed log has changed.
    pub(crate) fn judge_disks(&mut self) {
        let host = self.step.host;
        let has_synced = self.cluster.disks[usize::from(host.me)].sync(self.step.synced);
        let has_changed = std::mem::take(&mut self.cluster.has_unjudged_disks) || has_synced;

        // Twins have two disks under one name.
        let cluster = &*self.cluster;
        if !has_changed
            || !cluster.promises.syncs_entries
            || cluster.has_diverged
            || host.terms.faults.contains(&FaultName::Twin)
        {
            return;
        }

        // A log with the last committed entry has all earlier ones.
        for (node, disk) in (0..).zip(&cluster.disks) {
            if !disk.holds_committed(cluster.last_committed) && cluster.could_win(node) {
                let fact = format_args!(
                    "left the committed entry at index {} on too few disks: {} could win an election without it",
                    cluster.last_committed.index,
                    host.name(node)
                );
                self.step.breaks(&DURABLE_COMMITS, fact);
                return;
            }
        }
    }
}
