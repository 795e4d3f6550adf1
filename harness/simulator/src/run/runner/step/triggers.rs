//! Fires the triggers of a plan. A *trigger* starts faults right at a call of a node. A *boundary* is a class of such
//! calls, such as sending a message, and a *crossing* is one call.
//!
//! A plan can't know which kinds of messages its run will have. Each trigger therefore ranks all kinds by a hash, and
//! waits for the highest one seen so far. A kind that occurs once gets as many triggers as one that occurs constantly.

use std::collections::{BTreeMap, VecDeque};

use xxhash_rust::xxh3::xxh3_64;

use crate::plan::{Plan, Trigger};
use crate::run::clients::Phase;
use crate::run::nemesis::Nemesis;
use crate::run::runner::Run;
use crate::simulation::chance::mix;
use crate::simulation::disk::{SYNC_NAMES, SYNCED_NAMES};
use crate::simulation::host::Host;
use crate::simulation::network::boundaries::{self, Boundary, Crossing, Detail, hash_of_kind};

/// Further kinds of messages are ignored. In a protocol that seems to have more, most never occur again.
const MAX_KINDS: usize = 32;
/// The busiest node is that with the most of these last sends. They span a few rounds of heartbeats.
const RECENT_SENDS: usize = 32;

pub(crate) struct Triggers {
    /// Sorted by `after_ms`.
    waiting: Vec<Waiting>,
    /// The kinds that have occurred so far.
    seen: Vec<SeenKind>,
    /// The nodes of the last sends, the latest last.
    senders: VecDeque<Host>,
    watches_disks: bool,
    /// True if the syncs of directories count as kinds too.
    watches_names: bool,
    /// The names of the triggers that have fired, each with its node.
    pub fired: BTreeMap<String, Host>,
}

#[derive(PartialEq)]
struct SeenKind {
    boundary: Boundary,
    hash: u64,
}

/// A trigger that has not fired yet.
struct Waiting {
    trigger: Trigger,
    /// The kind that the trigger waits for. `None` until a node has crossed the trigger's boundary.
    kind: Option<u64>,
}

impl Waiting {
    /// Switches to a new kind, unless the present one has a higher rank.
    fn consider(&mut self, new_kind: u64) {
        if self.kind.is_none_or(|kind| self.rank(new_kind) >= self.rank(kind)) {
            self.kind = Some(new_kind);
        }
    }

    fn rank(&self, kind: u64) -> u64 {
        mix(&[self.trigger.seed, kind])
    }
}

impl Triggers {
    /// Creates the triggers of a plan, and starts to record the boundaries that they wait for.
    pub(crate) fn watch(plan: &Plan, own_nodes: usize) -> Triggers {
        let mut watched = Vec::new();
        for trigger in &plan.search.triggers {
            let boundary = if trigger.boundary == Boundary::Busiest { Boundary::Send } else { trigger.boundary };
            if !watched.contains(&boundary) {
                watched.push(boundary);
            }
        }

        boundaries::watch(watched, own_nodes);
        Triggers { watches_names: plan.search.watches_names, ..Triggers::new(&plan.search.triggers) }
    }

    pub(crate) fn new(triggers: &[Trigger]) -> Triggers {
        let mut triggers = triggers.to_vec();
        triggers.sort_by_key(|trigger| trigger.after_ms);

        Triggers {
            waiting: triggers.iter().cloned().map(|trigger| Waiting { trigger, kind: None }).collect(),
            seen: Vec::new(),
            senders: VecDeque::new(),
            watches_disks: triggers.iter().any(|trigger| trigger.boundary == Boundary::Disk),
            watches_names: false,
            fired: BTreeMap::new(),
        }
    }

    /// Records a kind of call or message. If it is new, each trigger of this boundary may choose to wait for it
    /// instead.
    fn learn(&mut self, boundary: Boundary, kind: u64) {
        let seen = SeenKind { boundary, hash: kind };
        if self.seen.contains(&seen) || self.has_reached_kind_limit(boundary) {
            return;
        }

        self.seen.push(seen);
        for waiting in &mut self.waiting {
            if waiting.trigger.boundary == boundary {
                waiting.consider(kind);
            }
        }
    }

    /// True if further kinds at this boundary are ignored. Disks have no such limit.
    fn has_reached_kind_limit(&self, boundary: Boundary) -> bool {
        if boundary == Boundary::Disk {
            return false;
        }
        self.seen.iter().filter(|seen| seen.boundary == boundary).count() == MAX_KINDS
    }

    /// Removes the first trigger whose time has come and that waits for this kind, and returns its name.
    fn take_due(&mut self, boundary: Boundary, kind: u64, now_ms: u64) -> Option<String> {
        debug_assert!(self.waiting.is_sorted_by_key(|waiting| waiting.trigger.after_ms), "triggers are sorted by time");

        let mut armed = self.waiting.iter().take_while(|waiting| waiting.trigger.after_ms <= now_ms);
        let due = armed.position(|waiting| waiting.kind == Some(kind) && waiting.trigger.boundary == boundary)?;
        Some(self.waiting.remove(due).trigger.name)
    }

    /// Records a send. If no node has sent more of late, removes a due trigger of the busiest node and returns its name.
    fn take_at_busiest(&mut self, sender: Host, now_ms: u64) -> Option<String> {
        if self.senders.len() == RECENT_SENDS {
            self.senders.pop_front();
        }
        self.senders.push_back(sender);

        let mut armed = self.waiting.iter().take_while(|waiting| waiting.trigger.after_ms <= now_ms);
        let due = armed.position(|waiting| waiting.trigger.boundary == Boundary::Busiest)?;
        let is_busiest = self.senders.iter().all(|other| self.recent_sends(*other) <= self.recent_sends(sender));
        is_busiest.then(|| self.waiting.remove(due).trigger.name)
    }

    fn recent_sends(&self, node: Host) -> usize {
        self.senders.iter().filter(|sender| **sender == node).count()
    }

    /// Records the kind of a node's call. If a trigger is due at that call, removes the trigger and returns its name.
    pub(crate) fn take_at(&mut self, crossing: &Crossing, nemesis: &Nemesis, now_ms: u64) -> Option<String> {
        let kind = kind_of(&crossing.detail, nemesis);
        self.learn(crossing.boundary, kind);
        self.take_due(crossing.boundary, kind, now_ms)
    }

    /// Removes the first trigger whose time has come, whatever its kind, and returns its name.
    pub(crate) fn take_armed(&mut self, now_ms: u64) -> Option<String> {
        let first = self.waiting.first()?;
        if first.trigger.after_ms > now_ms {
            return None;
        }
        Some(self.waiting.remove(0).trigger.name)
    }
}

impl Run {
    /// Fires a trigger that waits for one of the calls that nodes made in this step. At most one fires, so that a
    /// single broadcast does not use up all triggers that wait for its kind of message.
    pub(super) fn fire_trigger(&mut self) {
        let mut may_fire = self.shared.phase.get() == Phase::Faults;

        for Crossing { host, boundary, detail } in self.take_crossings() {
            // Kinds are learned from every crossing, even while no trigger may fire.
            let kind = kind_of(&detail, &self.nemesis);
            self.triggers.learn(boundary, kind);

            if !may_fire {
                continue;
            }

            let mut due = self.triggers.take_due(boundary, kind, self.step);
            if due.is_none() && boundary == Boundary::Send {
                due = self.triggers.take_at_busiest(host, self.step);
            }
            if let Some(name) = due {
                // The faults and the holds of the plan name the trigger that they follow.
                self.nemesis.observe(host, &name, None, None, self.step);
                self.shared.holds.schedule(Some(&name), self.step);
                self.triggers.fired.insert(name, host);
                may_fire = false;
            }
        }
    }

    /// Takes the recorded calls of the nodes at which a trigger could fire.
    fn take_crossings(&self) -> Vec<Crossing> {
        if self.triggers.watches_disks {
            self.add_crossings_of_disks();
        }
        boundaries::take()
    }

    /// Moves the calls that the disks have recorded to the common record in `boundaries`. Each disk keeps its own
    /// record, because the other threads of its node use the disk too.
    fn add_crossings_of_disks(&self) {
        for (node, machine) in self.machines.iter().enumerate() {
            for kind in machine.disk.take_boundaries() {
                let is_directory_sync = kind == SYNC_NAMES || kind == SYNCED_NAMES;
                if self.triggers.watches_names || !is_directory_sync {
                    boundaries::cross(node, Boundary::Disk, || Detail::Named(kind));
                }
            }
        }
    }
}

/// The hash that identifies the kind of a call or a message.
pub(crate) fn kind_of(detail: &Detail, nemesis: &Nemesis) -> u64 {
    match detail {
        Detail::Named(name) => xxh3_64(name.as_bytes()),
        Detail::OfFile(name, position, _) => mix(&[xxh3_64(name.as_bytes()), *position]),
        Detail::Datagram(bytes) => hash_of_kind(nemesis.message_kind(bytes), bytes),
        Detail::Stream(bytes) => hash_of_kind(None, bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trigger_waits_for_the_node_that_has_sent_the_most_of_late() {
        let name = "busiest".to_owned();
        let mut triggers =
            Triggers::new(&[Trigger { name, after_ms: 10, boundary: Boundary::Busiest, seed: 0, call: None }]);

        // Node 0 has led for long, and then node 2.
        for sender in [[0, 1, 0, 2].repeat(100), [2, 0, 2, 1].repeat(8)].concat() {
            assert_eq!(triggers.take_at_busiest(sender, 9), None);
        }
        assert_eq!(
            [0, 1, 2, 2].map(|sender| triggers.take_at_busiest(sender, 10).is_some()),
            [false, false, true, false]
        );
    }

    #[test]
    fn a_rare_kind_gets_as_many_triggers_as_a_frequent_one() {
        let trigger = |seed| Trigger { name: String::new(), after_ms: 10, boundary: Boundary::Send, seed, call: None };
        let mut triggers = Triggers::new(&(0..400).map(trigger).collect::<Vec<_>>());
        for kind in [1; 1_000].into_iter().chain([2]) {
            triggers.learn(Boundary::Send, kind);
        }

        assert_eq!(triggers.take_due(Boundary::Send, 2, 9), None);
        assert_eq!(triggers.take_due(Boundary::Receive, 2, 10), None);
        let of_rare = std::iter::from_fn(|| triggers.take_due(Boundary::Send, 2, 10)).count();
        assert!((170..230).contains(&of_rare), "{of_rare} of 400");
    }
}
