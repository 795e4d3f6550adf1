//! **The ring:** the assignment of keys to nodes by consistent hashing (DeCandia et al., SOSP 2007, §4.2, §4.3 and
//! §6.2).
//!
//! ```text
//!   0 ──n2──n1──n3──●key──n1──n1──n2──n3── 2^64      the preference list of the key is n1 n2 n3: further virtual
//!                                                     nodes of a machine that is already in the list are skipped
//! ```
//!
//! Each machine has many positions on the ring (virtual nodes). A machine that joins or leaves therefore exchanges keys
//! with all others, and little more than `1/n` of the keys move. The membership is a versioned [`View`]. While it
//! changes, an operation needs quorums of both the old and the new ring, so that quorums of consecutive views always
//! intersect.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::consensus::node_set::NodeSet;
pub use crate::runtime::process::NodeId;

/// The number of positions of each machine on the ring.
pub const VIRTUAL_NODES: u32 = 150;

/// The machines and their positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ring {
    /// The sorted positions. They follow from the machines and never change, so clones share them.
    places: Arc<[(u64, NodeId)]>,
    pub(super) machines: BTreeSet<NodeId>,
    /// The zone of each node. Empty if the ring ignores zones.
    zones: Vec<usize>,
}

impl Hash for Ring {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.machines.hash(state);
    }
}

impl Ring {
    /// Creates a ring. The positions depend only on the machines and on `virtual_nodes`.
    pub fn new(members: &BTreeSet<NodeId>, virtual_nodes: u32) -> Ring {
        let mut places = Vec::new();
        for &node in members {
            for nth in 0..virtual_nodes {
                places.push((position_of(node, nth), node));
            }
        }
        places.sort_unstable();

        Ring { places: places.into(), machines: members.clone(), zones: Vec::new() }
    }

    /// Spreads the copies of each key evenly over zones (§4.6). A zone gets a further copy only after each other zone
    /// has as many copies, or has no machine left.
    pub fn over_zones(self, zones: Vec<usize>) -> Ring {
        Ring { zones, ..self }
    }

    /// The preference list of a key: all machines, starting with its replicas, followed by the fallback nodes.
    pub fn preference(&self, key: u32) -> Vec<NodeId> {
        let mut list = Vec::with_capacity(self.machines.len());
        list.extend(self.clockwise(key));
        list
    }

    /// The preference list of a key (its replicas, then the fallback nodes) as an iterator, for callers that need only
    /// its beginning.
    pub(super) fn clockwise(&self, key: u32) -> impl Iterator<Item = NodeId> {
        let mut nodes = self.in_order_of_ring(key);

        // Only one side of the chain has any nodes. With zones, `ranked` drains `nodes` and reorders them. Without
        // zones, they all stay in `nodes`, which is lazy and needs no allocation.
        let ranked = if self.zones.is_empty() { Vec::new() } else { self.rank_within_zones(&mut nodes) };
        ranked.into_iter().map(|ranked| ranked.node).chain(nodes)
    }

    /// Sorts the nodes so that the first node of each zone comes before any second one, and so on.
    fn rank_within_zones(&self, nodes: impl Iterator<Item = NodeId>) -> Vec<RankedNode> {
        let mut ranked: Vec<RankedNode> = Vec::new();
        for node in nodes {
            let zone = self.zone_of(node);
            let rank = ranked.iter().filter(|earlier| self.zone_of(earlier.node) == zone).count();
            ranked.push(RankedNode { node, rank });
        }

        // The sort is stable, so nodes of the same rank stay in the order of the ring.
        ranked.sort_by_key(|ranked| ranked.rank);
        ranked
    }

    fn zone_of(&self, node: NodeId) -> usize {
        self.zones[usize::from(node)]
    }

    /// Each machine once, in the order in which a walk around the ring from the key meets them.
    fn in_order_of_ring(&self, key: u32) -> impl Iterator<Item = NodeId> {
        let token = token(key);
        let start = self.places.partition_point(|(place, _)| *place < token);
        let (before, after) = self.places.split_at(start);
        let walk = after.iter().chain(before).map(|(_, node)| *node);

        // Only the first virtual node of each machine counts. The walk ends once it has met all machines.
        let mut met = NodeSet::default();
        walk.filter(move |node| met.insert(*node)).take(self.machines.len())
    }

    /// The number of machines.
    pub(super) fn size(&self) -> usize {
        self.machines.len()
    }
}

/// A node in a preference list.
struct RankedNode {
    node: NodeId,
    /// The number of nodes of the same zone that come before this one on the ring.
    rank: usize,
}

/// The position of a key on the ring.
pub fn token(key: u32) -> u64 {
    /// An arbitrary constant: "key" in ASCII. Changing it would move every key.
    const SALT: u64 = 0x6b65_7900_0000_0000;

    mix(u64::from(key) ^ SALT)
}

/// The position of a machine's `nth` virtual node on the ring.
fn position_of(node: NodeId, nth: u32) -> u64 {
    let machine_hash = mix(u64::from(node) + 1);
    mix(machine_hash ^ u64::from(nth))
}

/// Spreads numbers evenly over 64 bits (the finalizer of splitmix64, Steele et al. 2014).
fn mix(number: u64) -> u64 {
    let mut z = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// A node's view of the membership.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct View {
    /// The number of this view in the operator's sequence, from 1.
    pub version: u64,
    /// The machines on the ring.
    pub members: BTreeSet<NodeId>,
    /// The machines of the next view while data is moved to them.
    pub next: Option<BTreeSet<NodeId>>,
}

impl View {
    /// The initial view, which includes all nodes.
    pub fn first(nodes: u8) -> View {
        View { version: 1, members: (0..nodes).collect(), next: None }
    }

    /// The members, and then the next members if there are any.
    pub(crate) fn rings(&self) -> impl Iterator<Item = &BTreeSet<NodeId>> {
        std::iter::once(&self.members).chain(&self.next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: u32 = 4_000;

    /// The fraction of keys whose first replica changes when the last of `machines` machines joins.
    fn moved(machines: u8, virtual_nodes: u32) -> f64 {
        let before = Ring::new(&(0..machines - 1).collect(), virtual_nodes);
        let after = Ring::new(&(0..machines).collect(), virtual_nodes);
        let moves = |key: &u32| before.preference(*key)[0] != after.preference(*key)[0];
        (0..KEYS).filter(moves).count() as f64 / f64::from(KEYS)
    }

    #[test]
    fn a_preference_list_names_distinct_machines() {
        let ring = Ring::new(&(0..5).collect(), VIRTUAL_NODES);
        for key in 0..100 {
            let list = ring.preference(key);
            assert_eq!(list.iter().collect::<BTreeSet<_>>().len(), 5);
        }
    }

    #[test]
    fn a_joining_machine_moves_keys_only_to_itself() {
        let (before, after) = (Ring::new(&(0..4).collect(), 150), Ring::new(&(0..5).collect(), 150));
        for key in 0..KEYS {
            let (old, new) = (before.preference(key)[0], after.preference(key)[0]);
            assert!(old == new || new == 4, "key {key} moves from {old} to {new}");
        }
    }

    /// Compares the fraction of moved keys with the ideal `1/n`. With one position per machine it varies widely; with
    /// 150 it is close.
    #[test]
    fn more_virtual_nodes_move_closer_to_the_ideal_share_of_keys() {
        let error = |virtual_nodes| {
            let off = |machines: u8| (moved(machines, virtual_nodes) * f64::from(machines) - 1.0).abs();
            (3..=12).map(off).sum::<f64>() / 10.0
        };
        let errors: Vec<f64> = [1, 10, 150, 1_000].into_iter().map(error).collect();
        println!("how far the moved keys are from 1/n, with 1, 10, 150 and 1,000 places: {errors:.3?}");
        assert!(errors[0] > errors[1] && errors[1] > errors[2], "{errors:?}");
        assert!(errors[2] < 0.15, "{errors:?}");
    }
}
