//! A set of nodes that needs no allocation. Use it for the votes and responses that each operation collects.

use std::fmt;

use crate::runtime::process::NodeId;

/// A set of nodes, with one bit for each.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct NodeSet([u64; (1 << NodeId::BITS) / 64]);

/// The index of a node's word, and its bit in that word.
fn place(node: NodeId) -> (usize, u64) {
    (usize::from(node / 64), 1 << (node % 64))
}

impl NodeSet {
    pub(crate) fn contains(&self, node: NodeId) -> bool {
        let (word, bit) = place(node);
        self.0[word] & bit != 0
    }

    /// Returns true if the node was not in the set.
    pub(crate) fn insert(&mut self, node: NodeId) -> bool {
        let ((word, bit), is_new) = (place(node), !self.contains(node));
        self.0[word] |= bit;
        is_new
    }

    pub(crate) fn remove(&mut self, node: NodeId) {
        let (word, bit) = place(node);
        self.0[word] &= !bit;
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == NodeSet::default()
    }

    /// The nodes that are not in `other`.
    pub(crate) fn without(self, other: NodeSet) -> NodeSet {
        NodeSet(std::array::from_fn(|word| self.0[word] & !other.0[word]))
    }

    /// The nodes that are also in `other`.
    pub(crate) fn among(self, other: NodeSet) -> NodeSet {
        NodeSet(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }

    /// The nodes in ascending order.
    pub(crate) fn iter(mut self) -> impl Iterator<Item = NodeId> {
        std::iter::from_fn(move || {
            let word = self.0.iter().position(|word| *word != 0)?;
            let node = (64 * word as u32 + self.0[word].trailing_zeros()) as NodeId;
            self.remove(node);
            Some(node)
        })
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> NodeSet {
        let mut set = NodeSet::default();
        nodes.into_iter().for_each(|node| _ = set.insert(node));
        set
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_behaves_like_an_ordered_set(changes: Vec<(NodeId, bool)>, others: BTreeSet<NodeId>) {
            let (mut set, mut model) = (NodeSet::default(), BTreeSet::new());
            for (node, inserts) in changes {
                if inserts {
                    prop_assert_eq!(set.insert(node), model.insert(node));
                } else {
                    set.remove(node);
                    model.remove(&node);
                }
                prop_assert_eq!(set.contains(node), inserts);
                prop_assert_eq!((set.len(), set.is_empty()), (model.len(), model.is_empty()));
            }
            prop_assert!(set.iter().eq(model.iter().copied()));
            prop_assert!(set.without(others.iter().copied().collect()).iter().eq(model.difference(&others).copied()));
        }
    }
}
