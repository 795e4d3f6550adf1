//! The state of a node that is also on disk: its promise, its votes, and the chosen values.
//!
//! The same function changes the memory during a run and restores it after a restart, so that both are equal.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Ballot, Members, NodeId, Slot, Snapshot, Value, Vote};
use crate::description::state::{ShowState, ShownState};

/// A change of the memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Record<C> {
    /// The node takes part in no ballot below this one.
    Promise(Ballot),
    /// The node accepted a value for a slot, or learned that it was chosen.
    Vote(Slot, Vote<C>),
    /// The votes up to this slot are the chosen values. Losing this record is harmless.
    Learned(Slot),
    /// A snapshot. The votes up to the second slot are deleted.
    Snapshot(Snapshot, Slot),
}

/// The state that survives a restart (PMS §2.5).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Memory<C> {
    /// The highest ballot in which the node takes part.
    pub promised: Ballot,
    /// The latest vote for each slot.
    pub votes: BTreeMap<Slot, Vote<C>>,
    /// The slot up to which the votes are the chosen values.
    pub learned: Slot,
    /// The nodes that decide about the next slots.
    pub members: Members,
    /// The slot up to which votes were deleted.
    pub base: Slot,
    /// The latest snapshot.
    pub snapshot: Option<Snapshot>,
}

impl<C: Clone> Memory<C> {
    /// The memory of a new cluster, whose nodes are all members.
    pub(crate) fn new(nodes: NodeId) -> Memory<C> {
        let members = Members { nodes: (0..nodes).collect(), request: 0 };
        Memory { promised: 0, votes: BTreeMap::new(), learned: 0, members, base: 0, snapshot: None }
    }

    /// Applies a record.
    pub(crate) fn apply(&mut self, record: Record<C>) {
        match record {
            Record::Promise(ballot) => self.promised = self.promised.max(ballot),
            Record::Vote(slot, vote) => _ = self.votes.insert(slot, vote),
            Record::Learned(slot) if slot <= self.learned => {}
            Record::Learned(slot) => {
                for (_, vote) in self.votes.range(self.learned + 1..=slot) {
                    if let Value::Members(members) = &vote.value {
                        self.members = members.clone();
                    }
                }
                self.learned = slot;
            }
            Record::Snapshot(snapshot, base) => {
                self.votes = self.votes.split_off(&(base + 1));
                self.base = self.base.max(base);
                if snapshot.slot > self.learned {
                    (self.learned, self.members) = (snapshot.slot, snapshot.members.clone());
                }
                self.snapshot = Some(snapshot);
            }
        }
    }

    /// Returns records that replace all earlier ones.
    pub(crate) fn records(&self) -> Vec<Record<C>> {
        let snapshot = self.snapshot.clone().map(|snapshot| Record::Snapshot(snapshot, self.base));
        let votes = self.votes.iter().map(|(slot, vote)| Record::Vote(*slot, vote.clone()));
        snapshot
            .into_iter()
            .chain([Record::Promise(self.promised)])
            .chain(votes)
            .chain([Record::Learned(self.learned)])
            .collect()
    }

    /// Returns the votes for all slots after one.
    pub(crate) fn votes_after(&self, slot: Slot) -> impl Iterator<Item = (Slot, Vote<C>)> {
        self.votes.range(slot + 1..).map(|(slot, vote)| (*slot, vote.clone()))
    }
}

impl<C: std::hash::Hash + serde::Serialize> ShowState for Memory<C> {
    fn show_state(&self, state: &mut ShownState) {
        state.field("promised", &self.promised);
        state.table("votes", "index", &self.votes);
        state.field("learned", &self.learned);
        state.field("members", &self.members.nodes);
        state.field("snapshot_index", &self.snapshot.as_ref().map(|snapshot| snapshot.slot));
    }
}
