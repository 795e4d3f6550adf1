//! Strongly connected components, which contain all cycles (Tarjan 1972). The algorithm is iterative, so that deep
//! graphs do not overflow the call stack.

/// Marks a node without a number, and in `lowest` one whose component is complete.
const NONE: u32 = u32::MAX;

/// Calls `found` with each component of a graph of the nodes `0..nodes`, after all components that it reaches. Members
/// are in the order of their discovery.
///
/// `first_edge` returns a cursor over the edges of a node. `next_target` advances the cursor by one edge.
pub(crate) fn for_each_component<Cursor>(
    nodes: usize,
    first_edge: impl Fn(u32) -> Cursor,
    next_target: impl Fn(u32, &mut Cursor) -> Option<u32>,
    mut found: impl FnMut(&[u32]),
) {
    // The number of each node in order of discovery, and the lowest number that the node is known to reach.
    let mut number = vec![NONE; nodes];
    let mut lowest = vec![0_u32; nodes];
    // `open` holds the nodes whose component is not known yet. `path` is the path from the root, with the next edge of
    // each node.
    let mut open = Vec::new();
    let mut path = Vec::new();
    let mut next_number = 0;

    for root in 0..nodes as u32 {
        if number[root as usize] != NONE {
            continue;
        }
        path.push((root, first_edge(root)));
        (number[root as usize], lowest[root as usize]) = (next_number, next_number);
        next_number += 1;
        open.push(root);

        while let Some((node, edge)) = path.last_mut() {
            let node = *node;
            let at = node as usize;
            if let Some(to) = next_target(node, edge) {
                if number[to as usize] == NONE {
                    (number[to as usize], lowest[to as usize]) = (next_number, next_number);
                    next_number += 1;
                    open.push(to);
                    path.push((to, first_edge(to)));
                } else if lowest[to as usize] != NONE {
                    lowest[at] = lowest[at].min(number[to as usize]);
                }
                continue;
            }

            // All edges of the node are done.
            path.pop();
            if let Some((parent, _)) = path.last() {
                let parent = *parent as usize;
                lowest[parent] = lowest[parent].min(lowest[at]);
            }
            if lowest[at] == number[at] {
                let begin = open.iter().rposition(|&other| other == node).expect("the root of a component is open");
                for &done in &open[begin..] {
                    lowest[done as usize] = NONE;
                }
                found(&open[begin..]);
                open.truncate(begin);
            }
        }
        assert!(open.is_empty(), "each node that a root reaches has its component");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_follows_those_that_it_reaches() {
        let targets: [&[u32]; 6] = [&[1], &[2, 3], &[0], &[4], &[3], &[4, 5]];
        let mut found = Vec::new();
        let edges = |node: u32| targets[node as usize].iter().copied();
        for_each_component(targets.len(), edges, |_, edges| edges.next(), |members| found.push(members.to_vec()));
        assert_eq!(found, [vec![3, 4], vec![0, 1, 2], vec![5]]);
    }
}
