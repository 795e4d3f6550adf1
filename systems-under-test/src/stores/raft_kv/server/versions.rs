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

use super::{Bug, Command, Output, Server, StoreOperation};
use crate::consensus::raft::{Configuration, Entry, Index, Life, NodeId, Payload, Snapshot};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::stores::raft_kv::message::Told;
use crate::stores::store::machine::{Applied, Machine};

/// The first bytes of a snapshot in the new format. No snapshot of version 1 can begin with them, because they are no
/// valid number.
const NEW_FORMAT: [u8; 10] = [0xff; 10];

// In the new format, the next byte holds the state of the flag.
const FLAG_NEVER_ON: u8 = 0;
const FLAG_OFF: u8 = 1;
const FLAG_ON: u8 = 2;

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
    pub(crate) fn new(version: u32, nodes: NodeId, bug: Option<Bug>) -> Release {
        // The defects of this module are in the code of version 2.
        let bug = if version > 1 { bug } else { None };
        Release { version, bug, nodes, flag: None, agreed: BTreeSet::new() }
    }

    /// The operation that a leader logs for a client's operation. While the features of version 2 are on, a
    /// compare-and-set is logged as a conditional write.
    pub(crate) fn operation_to_log(&self, operation: &StoreOperation) -> StoreOperation {
        // Planted defect: a leader uses the new field as soon as it is upgraded.
        let uses_new_operation = self.flag == Some(true) || self.bug == Some(Bug::FieldDropped);
        match operation.clone() {
            StoreOperation::Cas { key, expected, new } if uses_new_operation => {
                StoreOperation::ConditionalWrite { key, value: new, expected }
            }
            operation => operation,
        }
    }

    /// Applies a logged command as this version understands it. `wall_millis` is this node's wall-clock time.
    pub(crate) fn apply(
        &mut self,
        machine: &mut Machine,
        index: Index,
        command: &Command,
        wall_millis: u64,
    ) -> Applied {
        match self.interpret(&command.operation) {
            None => machine.apply(index, command, wall_millis),
            Some(operation) => machine.apply(index, &Command { operation, ..command.clone() }, wall_millis),
        }
    }

    /// Interprets a logged operation as this version does. Returns the operation that the state machine executes
    /// instead, or `None` if it executes the logged one. In version 2, a `Flag` entry also updates `self.flag`.
    fn interpret(&mut self, logged: &StoreOperation) -> Option<StoreOperation> {
        match logged {
            // Version 1 takes the code of this operation for that of a retired one, which wrote unconditionally.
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

    /// Encodes the state for a snapshot. Until the features of version 2 are first turned on, that is the state alone,
    /// which version 1 can read. The new format puts a header and the feature flag before the state.
    pub(crate) fn encode(&self, state: Vec<u8>) -> Vec<u8> {
        // Planted defect: an upgraded node uses the new format at once.
        let uses_new_format = self.flag.is_some() || self.bug == Some(Bug::SnapshotTooNew);
        if !uses_new_format {
            return state;
        }

        let flag = match self.flag {
            None => FLAG_NEVER_ON,
            Some(false) => FLAG_OFF,
            Some(true) => FLAG_ON,
        };
        [&NEW_FORMAT[..], &[flag], &state].concat()
    }

    /// Returns the state in a snapshot, and adopts the snapshot's flag. Returns `None` if this version does not know
    /// the format.
    pub(crate) fn decode<'a>(&mut self, snapshot: &'a [u8]) -> Option<&'a [u8]> {
        // The old format is the state alone.
        let Some(body) = snapshot.strip_prefix(&NEW_FORMAT) else { return Some(snapshot) };
        if self.version <= 1 {
            return None;
        }

        let (&flag, state) = body.split_first()?;
        self.flag = match flag {
            FLAG_NEVER_ON => None,
            FLAG_ON => Some(true),
            _ => Some(false),
        };
        Some(state)
    }

    /// Returns the reason to exit if a received snapshot seems to list too many learners. Without the planted defect
    /// [`Bug::OldSnapshotTrusted`], this is always `None`.
    pub(crate) fn check_members(&self, snapshot: &Snapshot) -> Option<Unfit> {
        // Planted defect: the old format lists promoted members as learners. An upgraded node corrects its own files, but
        // not a snapshot that it receives.
        let trusts_old_format = self.bug == Some(Bug::OldSnapshotTrusted) && !snapshot.state.starts_with(&NEW_FORMAT);
        if !trusts_old_format {
            return None;
        }

        let Configuration { learners, promoted, .. } = &snapshot.configuration;
        let listed_learners = learners.union(promoted).count();
        if listed_learners > MAX_LEARNERS { Some(Unfit::Learners(listed_learners)) } else { None }
    }

    /// The nodes whose current incarnation has not agreed to the features of version 2.
    fn yet_to_agree<'a>(&'a self, members: &'a Configuration) -> impl Iterator<Item = NodeId> + 'a {
        (0..self.nodes).filter(|&node| !self.has_agreed(node, members.life(node)))
    }

    fn has_agreed(&self, node: NodeId, life: Life) -> bool {
        self.agreed.contains(&(node, life))
    }

    /// True if every node has agreed to the features of version 2, so that the leader may turn them on.
    fn all_agree(&self, members: &Configuration) -> bool {
        // Planted defect: the leader does not wait for the last node.
        let tolerated = if self.bug == Some(Bug::FlagReused) { 1 } else { 0 };
        self.yet_to_agree(members).count() <= tolerated
    }
}

/// The number of learners that a cluster may have at a time, as in etcd. Only [`Bug::OldSnapshotTrusted`] checks it.
const MAX_LEARNERS: usize = 1;

/// The reason why a process cannot run in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unfit {
    /// The snapshot up to this index has a newer format.
    Snapshot(Index),
    /// The state in the snapshot up to this index cannot be decoded.
    Undecodable(Index),
    /// The disk is empty, and the cluster uses newer features.
    Cluster,
    /// A snapshot lists this many learners.
    Learners(usize),
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unfit::Snapshot(index) => write!(f, "the snapshot up to entry {index} needs version 2"),
            Unfit::Undecodable(index) => write!(f, "the snapshot up to entry {index} cannot be decoded"),
            Unfit::Cluster => f.write_str("the cluster needs version 2"),
            Unfit::Learners(found) => {
                write!(f, "too many learners in the cluster: found {found}, expected at most {MAX_LEARNERS}")
            }
        }
    }
}

impl Server {
    /// Handles an operator's request to turn the features of version 2 on or off. The leader first asks every node to
    /// agree to those features, and then logs the change. The operator repeats the request until the change is applied.
    pub(super) fn turn_flag(&mut self, on: bool, out: &mut Vec<Output>) -> Told {
        decide::here();
        if !self.raft.leads() {
            return Told::Redirect(self.other_leader());
        }

        let is_on = self.release.flag == Some(true);
        if is_on == on {
            return Told::Done;
        }

        let members = self.raft.configuration();
        if self.release.all_agree(members) {
            // The flag goes through the log, so that all nodes turn it at the same index. If the proposal fails, the
            // operator's next attempt repeats it.
            let command = Command { session: 0, sequence: 0, operation: StoreOperation::Flag(on), at: 0 };
            self.with_raft(out, |raft, out| raft.propose(command, out));
        } else {
            out.extend(self.release.yet_to_agree(members).map(Output::AskToAgree));
        }
        Told::NotYet
    }

    /// Records that a node knows the features of version 2, and will not be rolled back.
    pub(crate) fn agrees(&mut self, node: NodeId, life: Life) {
        self.release.agreed.insert((node, life));
    }

    /// True if a request to join, from a node with an empty disk, may go to the consensus module. Once the cluster has
    /// turned on the features of version 2, the node must first agree to them, and this function asks it to.
    pub(super) fn may_join(&self, node: NodeId, life: Life, out: &mut Vec<Output>) -> bool {
        // Only a leader admits nodes, so other nodes have nothing to forbid.
        if !self.raft.leads() || self.release.has_agreed(node, life) {
            return true;
        }

        let is_cluster_at_version_2 = self.release.flag.is_some();
        if is_cluster_at_version_2 {
            out.push(Output::RequireAgreement(node));
            return false;
        }

        // An unapplied `Flag` entry may be about to move the cluster to version 2. The node must then ask again later.
        !self.has_unapplied_flag()
    }

    /// True if the log has an entry that turns the flag and is not applied yet.
    fn has_unapplied_flag(&self) -> bool {
        let log = self.raft.log();
        let unapplied = self.applied + 1..=log.last_index();
        unapplied.filter_map(|index| log.get(index)).any(turns_flag)
    }
}

fn turns_flag(entry: &Entry<Command>) -> bool {
    matches!(&entry.payload, Payload::Command(Command { operation: StoreOperation::Flag(_), .. }))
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
        assert_eq!((new.operation_to_log(&cas()), new.encode(vec![7])), (cas(), vec![7]));
        new.interpret(&StoreOperation::Flag(true));
        let logged = new.operation_to_log(&cas());
        assert_eq!(new.interpret(&logged), Some(cas()));
        let snapshot = new.encode(vec![7]);
        let mut other = Release::new(2, 3, None);
        assert_eq!((other.decode(&snapshot), other.operation_to_log(&cas())), (Some(&[7][..]), logged));
    }

    #[test]
    fn version_1_overwrites_instead_of_comparing_and_cannot_read_the_new_format() {
        let mut old = Release::new(1, 3, None);
        let logged = StoreOperation::ConditionalWrite { key: 1, value: Value::Int(3), expected: Some(Value::Int(2)) };
        assert_eq!(old.interpret(&logged), Some(StoreOperation::Write { key: 1, value: Value::Int(3) }));
        let mut new = Release::new(2, 3, None);
        new.interpret(&StoreOperation::Flag(false));
        assert_eq!(old.decode(&new.encode(vec![7])), None);
        assert_eq!(old.decode(&[7]), Some(&[7][..]));
    }

    #[test]
    fn every_node_must_agree() {
        for (bug, needed) in [(None, 3), (Some(Bug::FlagReused), 2)] {
            let mut release = Release::new(2, 3, bug);
            let members = Configuration::new(3);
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
        let configuration = Configuration { promoted: [1, 2].into(), ..Configuration::new(3) };
        let old = Snapshot { index: 9, term: 1, chain: 0, configuration, state: vec![7] };
        let new = Snapshot { state: NEW_FORMAT.to_vec(), ..old.clone() };
        let trusting = Release::new(2, 3, Some(Bug::OldSnapshotTrusted));
        assert_eq!((trusting.check_members(&old), trusting.check_members(&new)), (Some(Unfit::Learners(2)), None));
        assert_eq!(Release::new(2, 3, None).check_members(&old), None);
    }
}
