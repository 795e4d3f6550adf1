//! Chooses the node to which a node repeats its values in each round.

use super::Bug;

/// The largest cluster in which a node sends to each other node in turn.
const SMALL: usize = 5;

/// The receiver of node `me` in a round, if there is another node.
///
/// Taking turns needs as many rounds as there are nodes. In a larger cluster, the distance to the receiver doubles in each
/// round instead, so log₂(n) rounds bring a value to all nodes that count rounds alike (Hensgen, Finkel & Manber 1988).
/// After restarts they do not, and it takes at most the square of that.
pub(crate) fn receiver(me: usize, nodes: usize, round: usize, bug: Option<Bug>) -> Option<usize> {
    if nodes <= SMALL || bug == Some(Bug::GossipInStep) {
        let peer = round.checked_rem(nodes - 1)?;
        return Some(peer + usize::from(peer >= me));
    }
    let distances = nodes.next_power_of_two().ilog2() as usize;
    Some((me + (1 << (round % distances))) % nodes)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn six_rounds_bring_a_value_to_all_nodes_of_any_cluster() {
        for (nodes, first) in (2..=63).flat_map(|nodes| (0..6).map(move |first| (nodes, first))) {
            let mut informed = BTreeSet::from([nodes / 2]);
            for round in first..first + 6 {
                informed.extend(informed.clone().into_iter().filter_map(|node| receiver(node, nodes, round, None)));
            }
            assert_eq!(informed.len(), nodes);
        }
    }
}
