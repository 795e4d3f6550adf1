//! The two versions of the store, and how version 2 keeps its changes from nodes that do not know them.
//!
//! Version 2 logs a compare-and-set as a conditional write, and has another format for snapshots. In version 1, the
//! number of the new operation belongs to a retired one, and the new format is unreadable. So both are used only after
//! an operator has turned on a flag, which needs the agreement of every node:
//!
//! ```text
//!   operator ──flag-on──► leader ──AskToAgree──► every node: marks its disk, so that version 1 refuses to start on it
//!                           ▲                        │
//!                           └─────────Agrees─────────┘     all have agreed ──► log entry Flag(true)
//! ```
//!
//! From that entry on, the cluster is at version 2. If the flag is turned off, nodes stop using the new operation. What
//! they have written stays, so the marks stay, too.
//!
//! A machine that lost its disk has lost the mark, too. Its agreement is void, and the leader admits it only if it agrees
//! again. Version 1 exits instead.

use std::collections::BTreeSet;
use std::fmt;

use super::{Bug, Command, Output, Server, StoreOperation, Told};
use crate::consensus::raft::{Configuration, Entry, Index, Life, NodeId, Payload, Snapshot};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::stores::store::machine::{Applied, Machine};

/// The first bytes of a snapshot in the new format. No snapshot of version 1 can begin with them, because they are no
/// valid number.
const NEW_FORMAT: [u8; 10] = [0xff; 10];

/// The version of a process, and what it knows about the version of the cluster.
#[derive(Clone, Debug, Hash)]
pub(super) struct Release {
    version: u32,
    bug: Option<Bug>,
    /// The number of nodes with which the cluster was created.
    nodes: NodeId,
    /// True if the features of version 2 are turned on. `None` before they were turned on for the first time.
    flag: Option<bool>,
    /// The nodes that have agreed with this process, with their incarnations.
    agreed: BTreeSet<(NodeId, Life)>,
}

impl Release {
    pub fn new(version: u32, nodes: NodeId, bug: Option<Bug>) -> Release {
        Release { version, bug: bug.filter(|_| version > 1), nodes, flag: None, agreed: BTreeSet::new() }
    }

    /// The operation that a leader logs for a client's operation.
    pub fn logged(&self, operation: &StoreOperation) -> StoreOperation {
        // Planted defect: a leader uses the new field as soon as it is upgraded.
        let is_on = self.flag == Some(true) || self.bug == Some(Bug::FieldDropped);
        match operation.clone() {
            StoreOperation::Cas { key, expected, new } if is_on => {
                StoreOperation::ConditionalWrite { key, value: new, expected }
            }
            operation => operation,
        }
    }

    /// Applies a logged command as this version understands it.
    pub fn apply(&mut self, machine: &mut Machine, index: Index, command: &Command, local: u64) -> Applied {
        match self.executed(&command.operation) {
            None => machine.apply(index, command, local),
            Some(operation) => machine.apply(index, &Command { operation, ..command.clone() }, local),
        }
    }

    /// The operation that the state machine executes instead of the logged one; `None` if it executes the logged one.
    fn executed(&mut self, logged: &StoreOperation) -> Option<StoreOperation> {
        match logged {
            // In version 1, this number belongs to a retired tool that overwrote values.
            StoreOperation::ConditionalWrite { key, value, .. } if self.version == 1 => {
                Some(StoreOperation::Write { key: *key, value: value.clone() })
            }
            StoreOperation::ConditionalWrite { key, value, expected } => {
                Some(StoreOperation::Cas { key: *key, expected: expected.clone(), new: value.clone() })
            }
            StoreOperation::Flag(on) if self.version > 1 => {
                self.flag = Some(*on);
                None
            }
            // Planted defect: a new check runs before the flag is on, and fails on a blank field.
            StoreOperation::Cas { expected, .. } if self.bug == Some(Bug::CheckBehindNoFlag) => {
                assert!(expected.is_some(), "the expected value is blank");
                None
            }
            _ => None,
        }
    }

    /// Adds the state of the flag to a snapshot, once nodes can read the new format.
    pub fn encode(&self, state: Vec<u8>) -> Vec<u8> {
        // Planted defect: an upgraded node uses the new format at once.
        if self.flag.is_none() && self.bug != Some(Bug::SnapshotTooNew) {
            return state;
        }
        let flag = self.flag.map_or(0, |on| 1 + u8::from(on));
        [&NEW_FORMAT[..], &[flag], &state].concat()
    }

    /// Reads the state in a snapshot. Returns nothing if this version does not know its format.
    pub fn decode<'a>(&mut self, snapshot: &'a [u8]) -> Option<&'a [u8]> {
        match snapshot.strip_prefix(&NEW_FORMAT) {
            None => Some(snapshot),
            Some([flag, state @ ..]) if self.version > 1 => {
                self.flag = flag.checked_sub(1).map(|on| on == 1);
                Some(state)
            }
            Some(_) => None,
        }
    }

    /// Returns the reason why an upgraded node stops after it has received this snapshot, if there is one.
    pub fn check_members(&self, snapshot: &Snapshot) -> Option<Unfit> {
        // Planted defect: the old format lists promoted members as learners. An upgraded node corrects its own files, but
        // not a snapshot that it receives.
        if self.bug != Some(Bug::OldSnapshotTrusted) || snapshot.state.starts_with(&NEW_FORMAT) {
            return None;
        }
        let Configuration { learners, promoted, .. } = &snapshot.configuration;
        let learners = learners.union(promoted).count();
        (learners > MAX_LEARNERS).then_some(Unfit::Learners(learners))
    }

    /// The nodes of a cluster that have not agreed.
    fn missing<'a>(&'a self, members: &'a Configuration) -> impl Iterator<Item = NodeId> + 'a {
        (0..self.nodes).filter(|node| !self.agreed.contains(&(*node, members.life(*node))))
    }

    fn all_agree(&self, members: &Configuration) -> bool {
        // Planted defect: the leader does not wait for the last node.
        let most = usize::from(self.bug == Some(Bug::FlagReused));
        self.missing(members).count() <= most
    }
}

/// The number of learners that a cluster may have at a time, as in etcd. Only [`Bug::OldSnapshotTrusted`] checks it.
const MAX_LEARNERS: usize = 1;

/// The reason why a version cannot run in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unfit {
    /// The snapshot up to this index has a newer format.
    Snapshot(Index),
    /// The disk is empty, and the cluster uses newer features.
    Cluster,
    /// A snapshot lists this many learners.
    Learners(usize),
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unfit::Snapshot(index) => write!(f, "the snapshot up to entry {index} needs version 2"),
            Unfit::Cluster => f.write_str("the cluster needs version 2"),
            Unfit::Learners(found) => {
                write!(f, "too many learners in the cluster: found {found}, expected at most {MAX_LEARNERS}")
            }
        }
    }
}

impl Server {
    /// Handles a request to turn the flag on or off. The leader asks the nodes that have not agreed yet.
    pub(super) fn turn_flag(&mut self, on: bool, out: &mut Vec<Output>) -> Told {
        decide::here();
        if !self.raft.leads() {
            return Told::Redirect(self.raft.leader().filter(|leader| *leader != self.me));
        }
        if self.release.flag.unwrap_or(false) == on {
            return Told::Done;
        }
        let members = self.raft.configuration();
        if self.release.all_agree(members) {
            let command = Command { session: 0, sequence: 0, operation: StoreOperation::Flag(on), at: 0 };
            self.with_raft(out, |raft, out| _ = raft.propose(command, out));
        } else {
            out.extend(self.release.missing(members).map(Output::AskToAgree));
        }
        Told::NotYet
    }

    /// Records that a node knows the features of version 2, and will not be rolled back.
    pub fn agrees(&mut self, node: NodeId, life: Life) {
        self.release.agreed.insert((node, life));
    }

    /// Returns true if the leader may admit a node with an empty disk. While the flag is being turned on for the first
    /// time, the node must ask again later.
    pub(super) fn may_join(&self, node: NodeId, life: Life, out: &mut Vec<Output>) -> bool {
        if !self.raft.leads() || self.release.agreed.contains(&(node, life)) {
            return true;
        }
        if self.release.flag.is_some() {
            out.push(Output::RequireAgreement(node));
            return false;
        }
        let log = self.raft.log();
        let is_flag = |entry: &Entry<Command>| {
            matches!(&entry.payload, Payload::Command(Command { operation: StoreOperation::Flag(_), .. }))
        };
        !(self.applied + 1..=log.last_index()).any(|index| log.get(index).is_some_and(is_flag))
    }
}

impl ShowState for Release {
    fn show_state(&self, state: &mut ShownState) {
        state.field("version", &self.version);
        state.field("flag", &self.flag);
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::message::Value;
    use super::*;

    fn cas() -> StoreOperation {
        StoreOperation::Cas { key: 1, expected: Some(Value::Int(2)), new: Value::Int(3) }
    }

    #[test]
    fn the_new_operation_and_the_new_format_wait_for_the_flag() {
        let mut new = Release::new(2, 3, None);
        assert_eq!((new.logged(&cas()), new.encode(vec![7])), (cas(), vec![7]));
        new.executed(&StoreOperation::Flag(true));
        let logged = new.logged(&cas());
        assert_eq!(new.executed(&logged), Some(cas()));
        let snapshot = new.encode(vec![7]);
        let mut other = Release::new(2, 3, None);
        assert_eq!((other.decode(&snapshot), other.logged(&cas())), (Some(&[7][..]), logged));
    }

    #[test]
    fn version_1_overwrites_instead_of_comparing_and_cannot_read_the_new_format() {
        let mut old = Release::new(1, 3, None);
        let logged = StoreOperation::ConditionalWrite { key: 1, value: Value::Int(3), expected: Some(Value::Int(2)) };
        assert_eq!(old.executed(&logged), Some(StoreOperation::Write { key: 1, value: Value::Int(3) }));
        let mut new = Release::new(2, 3, None);
        new.executed(&StoreOperation::Flag(false));
        assert_eq!(old.decode(&new.encode(vec![7])), None);
        assert_eq!(old.decode(&[7]), Some(&[7][..]));
    }

    #[test]
    fn every_node_must_agree() {
        for (bug, needed) in [(None, 3), (Some(Bug::FlagReused), 2)] {
            let mut release = Release::new(2, 3, bug);
            let members = Configuration::of(3);
            let mut agrees = |node| {
                release.agreed.insert((node, 0));
                release.all_agree(&members)
            };
            assert_eq!([0, 1, 2].map(&mut agrees).iter().position(|all| *all), Some(needed - 1));
            let replaced = Configuration { lives: [(0, 77), (1, 78)].into(), ..members.clone() };
            assert!(!release.all_agree(&replaced), "a new machine must agree again");
        }
    }

    #[test]
    fn the_old_format_lists_promoted_members_as_learners() {
        let configuration = Configuration { promoted: [1, 2].into(), ..Configuration::of(3) };
        let old = Snapshot { index: 9, term: 1, chain: 0, configuration, state: vec![7] };
        let new = Snapshot { state: NEW_FORMAT.to_vec(), ..old.clone() };
        let trusting = Release::new(2, 3, Some(Bug::OldSnapshotTrusted));
        assert_eq!((trusting.check_members(&old), trusting.check_members(&new)), (Some(Unfit::Learners(2)), None));
        assert_eq!(Release::new(2, 3, None).check_members(&old), None);
    }
}
