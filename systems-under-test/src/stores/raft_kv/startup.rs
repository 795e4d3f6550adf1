//! The start of a node from the state on its disk.

use crate::consensus::raft::{self, HardState, NodeId, Start};

use super::defects::Bug;
use super::message::Command;
use super::{Reads, Settings};
use crate::stores::store::storage::Found;

/// The number of low bits in a numbered incarnation that stay random. The bits above them hold the number of the start.
const RANDOM_BITS: u32 = 32;

/// The start parameters that do not come from the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Process {
    /// The index of the node in the cluster.
    pub me: NodeId,
    /// The number of nodes with which the cluster was created.
    pub nodes: NodeId,
    /// True if the operator declares that the disk replaces a lost one.
    pub is_replacement: bool,
}

/// The initial state of a process.
#[derive(Clone, Debug)]
pub struct Startup {
    /// The initial state of the consensus module.
    pub start: Start<Command>,
    /// True for a new disk. The driver must write the hard state before the node participates, so that a later loss of
    /// data is not mistaken for a new disk.
    pub is_new: bool,
    /// True if a planted defect changed the start.
    pub defect_triggered: bool,
}

impl Startup {
    /// Derives the initial state. A node that has lost its disk may have voted and acknowledged entries before. It does
    /// not participate until a leader admits it under a new incarnation, for which the old votes and acknowledgements
    /// do not count.
    pub fn new(
        found: Found,
        process: Process,
        settings: Settings,
        bug: Option<Bug>,
        mut chance: impl FnMut() -> u64,
    ) -> Startup {
        let Process { me, nodes, is_replacement } = process;
        let has_lost_its_disk = found.state.is_none() && (is_replacement || found.has_given_up);
        let is_founder = Startup::is_founder(&found, is_replacement, bug);
        let is_joining = has_lost_its_disk && !is_founder;

        // The founders of a cluster have incarnation 0, so a joining machine needs another one.
        let life = if is_joining { chance().max(1) } else { 0 };
        let start = Start {
            me,
            nodes,
            state: found.state.unwrap_or(HardState { life, ..HardState::default() }),
            snapshot: found.snapshot,
            log: found.log,
            is_joining,
            lease: settings.reads == Reads::Lease,
            bug: bug_in_raft(bug, settings.version),
            seed: chance(),
        };

        // Only a planted defect lets a node that has lost its disk start as a founder.
        let defect_triggered = has_lost_its_disk && !is_joining;
        Startup { start, is_new: is_founder, defect_triggered }
    }

    /// True if the node starts on a new disk as one of the cluster's first members. `is_replacement` is true if the
    /// operator has declared that the disk replaces a lost one. See [`Startup::is_new`].
    pub(super) fn is_founder(found: &Found, is_replacement: bool, bug: Option<Bug>) -> bool {
        if found.state.is_some() {
            return false;
        }

        // The storage gives up when it finds damaged data, and discards that data.
        let had_data = is_replacement || found.has_given_up;
        // Planted defect: a node that has lost its data takes part as if it had never voted.
        !had_data || bug == Some(Bug::AmnesiacVotes)
    }

    /// Makes the incarnation (`life`) of a joining node greater than its earlier ones, by putting `start`, the number
    /// of this start of the node, into the high bits. A leader needs that order to tell a late request for admission
    /// from a new one, and an empty disk cannot provide it.
    pub(crate) fn numbered(mut self, start: u32) -> Startup {
        if self.start.is_joining {
            let random = self.start.state.life >> (u64::BITS - RANDOM_BITS);
            self.start.state.life = (u64::from(start) << RANDOM_BITS) | random;
        }
        self
    }
}

/// The planted defect, if it belongs to the consensus module and exists in this version of the store.
fn bug_in_raft(bug: Option<Bug>, version: u32) -> Option<raft::Bug> {
    match bug? {
        // This defect is in the code of version 2, so version 1 does not have it.
        Bug::PromotionsForgotten if version <= 1 => None,
        bug => bug.in_raft(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(state: Option<HardState>, is_replacement: bool, bug: Option<Bug>) -> Startup {
        let process = Process { me: 1, nodes: 3, is_replacement };
        let found = Found { state, ..Found::default() };
        Startup::new(found, process, Settings::reading(Reads::Log), bug, || 77)
    }

    #[test]
    fn a_node_that_lost_its_disk_must_be_admitted_first() {
        let kept = HardState { term: 4, vote: Some(2), life: 0 };
        for (state, is_replacement, bug, is_joining, life, is_new) in [
            (None, false, None, false, 0, true),
            (None, true, None, true, 77, false),
            (None, true, Some(Bug::AmnesiacVotes), false, 0, true),
            (Some(kept), true, None, false, 0, false),
        ] {
            let Startup { start, is_new: new, defect_triggered } = begin(state, is_replacement, bug);
            assert_eq!(
                (start.is_joining, start.state.life, new, defect_triggered),
                (is_joining, life, is_new, bug.is_some())
            );
            assert_eq!((start.state.term, start.state.vote), state.map_or((0, None), |kept| (kept.term, kept.vote)));
        }
    }
}
