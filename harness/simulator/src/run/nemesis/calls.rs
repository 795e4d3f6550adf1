//! Learns which calls each node makes, and recognises the one that a window waits for.

use std::collections::BTreeMap;

use super::changes::Changes;
use crate::plan::change::Change;
use crate::plan::{Aim, Until};
use crate::simulation::host::Host;
use crate::simulation::network::boundaries::Boundary;

/// The guess for the changes of files in a start, until one has been counted.
const USUAL_START: u32 = 16;
/// The guess for the calls of a node during a command, until those have been counted.
const USUAL_COMMAND: u64 = 24;
/// In a protocol that seems to have more kinds, most never occur again.
const MAX_KINDS: usize = 32;

/// The class of a call, and the hash of its kind.
pub(super) type Call = (Boundary, u64);

#[derive(Default)]
pub(super) struct Calls(BTreeMap<Host, OfNode>);

#[derive(Default)]
struct OfNode {
    /// The kinds while the system served, in the order of their first calls.
    usual: Vec<Call>,
    /// The calls of other kinds in the open window.
    rare: u32,
    /// All calls in the open window, and in the last [`Until::Write`].
    in_window: Count,
    in_service: Count,
    /// The changes of files so far, while the node starts.
    starting: Option<u32>,
    /// Their number in its last whole start.
    whole_start: Option<u32>,
    changes: Changes,
}

#[derive(Clone, Copy, Default)]
struct Count {
    all: u64,
    changes: u64,
}

impl Count {
    fn add(&mut self, is_change: bool) {
        self.all += 1;
        self.changes += u64::from(is_change);
    }
}

impl Calls {
    pub(crate) fn open_window(&mut self, until: &Until) {
        for node in self.0.values_mut() {
            node.changes.open_window();
            node.rare = 0;
            node.in_window = Count::default();
            if *until == Until::Write {
                node.usual.clear();
                node.in_service = Count::default();
            }
        }
    }

    /// `missed` has the nodes for whose next rare change the window has waited in vain.
    pub(crate) fn close_window(&mut self, until: &Until, missed: &[Host]) {
        for (host, node) in &mut self.0 {
            node.changes.close_window(until, missed.contains(host));
        }
    }

    /// `None` for a node that has made no call.
    pub(crate) fn changes_of(&self, node: Host) -> Option<&Changes> {
        self.0.get(&node).map(|node| &node.changes)
    }

    /// Returns true if a window with this aim waits for the change.
    pub(crate) fn observe_change(&mut self, node: Host, change: &Change, aim: Option<Aim>) -> bool {
        let node = self.0.entry(node).or_default();
        node.starting.is_none() && node.changes.observe(change, aim)
    }

    pub(crate) fn observe_start(&mut self, node: Host, is_starting: bool) {
        self.0.entry(node).or_default().starting = is_starting.then_some(0);
    }

    pub(crate) fn observe_ready(&mut self, node: Host) {
        let node = self.0.entry(node).or_default();
        node.whole_start = node.starting.take().or(node.whole_start);
    }

    pub(crate) fn is_starting(&self, node: Host) -> bool {
        self.0.get(&node).is_some_and(|node| node.starting.is_some())
    }

    /// Observes a call in the window `until`. Returns true if that waits for it, provided that it is about this node.
    pub(crate) fn observe(&mut self, node: Host, call: Call, until: Option<&Until>) -> bool {
        let node = self.0.entry(node).or_default();
        let is_change = call.0 == Boundary::Disk;
        node.starting = node.starting.map(|changes| changes + u32::from(is_change));

        node.in_window.add(is_change);
        if until == Some(&Until::Write) {
            node.in_service.add(is_change);
        }

        let is_usual = node.usual.contains(&call);
        match until {
            Some(Until::Write | Until::Answers) if !is_usual && node.usual.len() < MAX_KINDS => {
                node.usual.push(call);
                false
            }
            Some(Until::Call { percent, .. }) => {
                node.usual.get(node.usual.len() * usize::from(*percent) / 100).is_none_or(|chosen| *chosen == call)
            }
            Some(Until::RareCall { nth, .. }) => {
                node.rare += u32::from(!is_usual);
                node.rare >= *nth
            }
            Some(Until::Share { percent, of_files, .. }) => {
                let (so_far, expected) = match node.in_service {
                    Count { all: 0, .. } => (node.in_window.all, USUAL_COMMAND),
                    Count { changes: changes @ 1.., .. } if *of_files => (node.in_window.changes, changes),
                    Count { all, .. } => (node.in_window.all, all),
                };
                so_far > expected * u64::from(*percent) / 100
            }
            Some(Until::Recovery { percent, .. }) => {
                let earlier = node.whole_start.unwrap_or(USUAL_START) * u32::from(*percent) / 100;
                is_change && node.starting.is_some_and(|changes| changes > earlier)
            }
            _ => false,
        }
    }
}
