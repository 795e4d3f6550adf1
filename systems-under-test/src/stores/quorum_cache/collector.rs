//! **Tombstone collection:** a tombstone is deleted once no node can bring back the value that it deletes.
//!
//! ```text
//!   grace period ──► all nodes confirm ──► grace period ──► all nodes confirm again ──► all nodes delete it
//! ```
//!
//! A node confirms if it holds the same tombstone, coordinates no operation on the key, and keeps no older hint for it.
//! After the first round all replicas hold the tombstone, so no operation finds an older value. With its second
//! confirmation a node ends its [epoch](super::epoch): messages that it sent before are ignored after the tombstone is
//! deleted, however late they arrive. Correctness does not depend on clocks; the grace period only saves messages.
//! While any node does not respond, all tombstones are kept (scylladb#3560).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::message::Message;
use super::ring::NodeId;
use super::version::Stamp;

/// The delay before each round. It exceeds the lifetime of hints.
pub(crate) const GRACE: Duration = Duration::from_millis(900);

/// The additional delay of each further replica of a key, so that the first replica normally starts the round alone.
const DELAY_PER_REPLICA: Duration = Duration::from_millis(120);

/// The tombstones of a node and the progress of their collection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Collector {
    /// The current round of each key.
    rounds: BTreeMap<u32, Round>,
    /// The id of the last round.
    last_id: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Round {
    id: u64,
    stamp: Stamp,
    /// The time at which the tombstone was found, or the first round ended.
    since: Duration,
    is_second: bool,
    confirmed: BTreeSet<NodeId>,
}

impl Round {
    fn first(id: u64, stamp: Stamp, now: Duration) -> Round {
        Round { id, stamp, since: now, is_second: false, confirmed: BTreeSet::new() }
    }

    fn second(id: u64, stamp: Stamp, now: Duration) -> Round {
        Round { is_second: true, ..Round::first(id, stamp, now) }
    }

    /// The time from which the node at this position among the key's replicas asks for confirmations. The first round
    /// is staggered by position, so that normally only one replica runs the collection.
    fn starts_at(&self, position: u32) -> Duration {
        let delay = if self.is_second { GRACE } else { GRACE + DELAY_PER_REPLICA * position };
        self.since + delay
    }

    /// The nodes that have not confirmed yet.
    fn unconfirmed(&self, nodes: u8) -> Vec<NodeId> {
        (0..nodes).filter(|node| !self.confirmed.contains(node)).collect()
    }
}

/// The next action for a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Ask this node to confirm.
    Confirm(NodeId, Message),
    /// Tell all nodes to delete the tombstone.
    Forget(u32, Stamp),
}

impl Collector {
    /// Creates a collector whose rounds are numbered after `first`.
    pub(crate) fn new(first: u64) -> Collector {
        Collector { rounds: BTreeMap::new(), last_id: first }
    }

    /// Advances the collection of all tombstones, and returns what the node must send. A tombstone is deleted after all
    /// `nodes` have confirmed it in two rounds.
    ///
    /// Each of the `tombstones` is a key, a stamp, and this node's position among the key's replicas, which determines
    /// which replica starts first.
    pub(crate) fn look(&mut self, now: Duration, nodes: u8, tombstones: Vec<(u32, Stamp, u32)>) -> Vec<Need> {
        self.drop_obsolete_rounds(&tombstones);

        let mut needs = Vec::new();
        for (key, stamp, position) in tombstones {
            let round = self.rounds.entry(key).or_insert_with(|| {
                self.last_id += 1;
                Round::first(self.last_id, stamp, now)
            });
            if now < round.starts_at(position) {
                continue;
            }

            let unconfirmed = round.unconfirmed(nodes);
            if !unconfirmed.is_empty() {
                let confirm = Message::Confirm { id: round.id, key, stamp, is_last: round.is_second };
                needs.extend(unconfirmed.into_iter().map(|node| Need::Confirm(node, confirm.clone())));
            } else if round.is_second {
                needs.push(Need::Forget(key, stamp));
            } else {
                // With a new id, late confirmations of the first round do not count for the second.
                self.last_id += 1;
                *round = Round::second(self.last_id, stamp, now);
            }
        }
        needs
    }

    /// Forgets all confirmations. A change of the ring moves older values to nodes that may have confirmed already.
    pub(crate) fn restart_rounds(&mut self) {
        self.rounds.clear();
    }

    /// Drops the rounds of tombstones that have been collected or overwritten.
    fn drop_obsolete_rounds(&mut self, tombstones: &[(u32, Stamp, u32)]) {
        self.rounds.retain(|round_key, round| {
            tombstones.iter().any(|(key, stamp, _)| key == round_key && *stamp == round.stamp)
        });
    }

    /// The tombstones that are older than the grace period.
    pub(crate) fn old(&self, now: Duration) -> Vec<(u32, Stamp)> {
        let old = self.rounds.iter().filter(|(_, round)| now >= round.since + GRACE);
        old.map(|(key, round)| (*key, round.stamp)).collect()
    }

    /// Records a node's confirmation in the round with this number.
    pub(crate) fn confirmed(&mut self, from: NodeId, id: u64) {
        if let Some(round) = self.rounds.values_mut().find(|round| round.id == id) {
            round.confirmed.insert(from);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::version::Actor;
    use super::*;

    #[test]
    fn all_nodes_confirm_twice_a_grace_period_apart_before_a_tombstone_goes() {
        let stamp = Stamp { time: 3, actor: Actor { node: 0, life: 0 }, nth: 0 };
        let mut collector = Collector::new(10);
        let look = |collector: &mut Collector, graces: u32| collector.look(GRACE * graces, 2, vec![(7, stamp, 0)]);
        assert_eq!(look(&mut collector, 0), []);
        for round in 0..2 {
            let id = 11 + u64::from(round);
            assert_eq!(look(&mut collector, 1 + 2 * round).len(), 2);
            collector.confirmed(0, id);
            let confirm = Message::Confirm { id, key: 7, stamp, is_last: round == 1 };
            assert_eq!(look(&mut collector, 1 + 2 * round), [Need::Confirm(1, confirm)]);
            collector.confirmed(1, id - 1);
            assert_eq!(look(&mut collector, 1 + 2 * round).len(), 1, "a response to an earlier round does not count");
            collector.confirmed(1, id);
            let then = look(&mut collector, 1 + 2 * round);
            assert_eq!(then, if round == 0 { vec![] } else { vec![Need::Forget(7, stamp)] });
        }
    }
}
