//! A sorted map whose copies share their memory. A search keeps many states that differ in a few keys.
//!
//! It is a treap whose priorities are the hashes of the keys (Seidel & Aragon 1996), so equal maps have equal shapes.
//! Hashing takes constant time, and a comparison skips shared subtrees. A change copies O(log n) nodes.

use std::cmp::Ordering;
use std::hash::{BuildHasher, DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use super::Word;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Tree<V: Eq>(Option<Arc<Node<V>>>);

#[derive(Debug, PartialEq, Eq)]
struct Node<V: Eq> {
    /// Covers the whole subtree.
    hash: u64,
    len: usize,
    item: Arc<Item<V>>,
    left: Tree<V>,
    right: Tree<V>,
}

#[derive(Debug, PartialEq, Eq)]
struct Item<V> {
    hash: u64,
    priority: u64,
    key: Word,
    value: V,
}

impl<V: Eq + Hash> Tree<V> {
    pub(crate) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |node| node.len)
    }

    /// The memory that one change is expected to add.
    pub(crate) fn bytes_of_change(&self) -> usize {
        const OVERHEAD: usize = 32;
        let depth = 2 * (self.len() + 1).ilog2() as usize;
        size_of::<Item<V>>() + OVERHEAD + depth * (size_of::<Node<V>>() + OVERHEAD)
    }

    pub(crate) fn get(&self, key: &Word) -> Option<&V> {
        let node = self.0.as_ref()?;
        match key.cmp(&node.item.key) {
            Ordering::Less => node.left.get(key),
            Ordering::Equal => Some(&node.item.value),
            Ordering::Greater => node.right.get(key),
        }
    }

    /// The entries in order, from `first` on.
    pub(crate) fn iter<'a>(&'a self, first: Option<&'a Word>) -> impl Iterator<Item = (&'a Word, &'a V)> {
        let mut path: Vec<&Node<V>> = Vec::new();
        let mut next = self;
        std::iter::from_fn(move || {
            while let Some(node) = &next.0 {
                if Some(&node.item.key) < first {
                    next = &node.right;
                } else {
                    path.push(node);
                    next = &node.left;
                }
            }

            let node = path.pop()?;
            next = &node.right;
            Some((&node.item.key, &node.item.value))
        })
    }

    pub(crate) fn insert(&mut self, key: &Word, value: V) {
        // The hashes of words are too regular to keep the tree flat.
        let mut priority = DefaultHasher::new();
        key.hash(&mut priority);

        let hash = FxBuildHasher.hash_one((key, &value));
        *self = self.with(&Arc::new(Item { hash, priority: priority.finish(), key: key.clone(), value }));
    }

    pub(crate) fn remove(&mut self, key: &Word) {
        let (less, greater) = self.split(key);
        *self = less.join(&greater);
    }

    fn node(left: Tree<V>, item: &Arc<Item<V>>, right: Tree<V>) -> Tree<V> {
        let hash = FxBuildHasher.hash_one((&left, item.hash, &right));
        Tree(Some(Arc::new(Node { hash, len: left.len() + 1 + right.len(), item: item.clone(), left, right })))
    }

    fn with(&self, item: &Arc<Item<V>>) -> Tree<V> {
        match self.0.as_ref().filter(|node| node.item.is_above(item)) {
            Some(node) if item.key < node.item.key => Tree::node(node.left.with(item), &node.item, node.right.clone()),
            Some(node) => Tree::node(node.left.clone(), &node.item, node.right.with(item)),
            None => {
                let (less, greater) = self.split(&item.key);
                Tree::node(less, item, greater)
            }
        }
    }

    /// The entries before and after a key.
    fn split(&self, key: &Word) -> (Tree<V>, Tree<V>) {
        let Some(node) = &self.0 else { return Default::default() };
        match key.cmp(&node.item.key) {
            Ordering::Equal => (node.left.clone(), node.right.clone()),
            Ordering::Less => {
                let (less, greater) = node.left.split(key);
                (less, Tree::node(greater, &node.item, node.right.clone()))
            }
            Ordering::Greater => {
                let (less, greater) = node.right.split(key);
                (Tree::node(node.left.clone(), &node.item, less), greater)
            }
        }
    }

    fn join(&self, greater: &Tree<V>) -> Tree<V> {
        match (&self.0, &greater.0) {
            (None, _) => greater.clone(),
            (_, None) => self.clone(),
            (Some(left), Some(right)) if left.item.is_above(&right.item) => {
                Tree::node(left.left.clone(), &left.item, left.right.join(greater))
            }
            (_, Some(right)) => Tree::node(self.join(&right.left), &right.item, right.right.clone()),
        }
    }
}

impl<V> Item<V> {
    fn is_above(&self, other: &Item<V>) -> bool {
        (self.priority, &self.key) > (other.priority, &other.key)
    }
}

impl<V: Eq> Clone for Tree<V> {
    fn clone(&self) -> Self {
        Tree(self.0.clone())
    }
}

impl<V: Eq> Default for Tree<V> {
    fn default() -> Self {
        Tree(None)
    }
}

impl<V: Eq> Hash for Tree<V> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.0.as_ref().map_or(0, |node| node.hash));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn equal_contents_give_equal_trees_in_any_order() {
        let mut tree = Tree::default();
        let mut map = BTreeMap::new();
        for step in 0..300 {
            let key = Word::from(step * step % 41);
            if step % 3 == 0 {
                tree.remove(&key);
                map.remove(&key);
            } else {
                tree.insert(&key, step);
                map.insert(key.clone(), step);
            }

            let mut rebuilt = Tree::default();
            map.iter().for_each(|(key, value)| rebuilt.insert(key, *value));
            assert_eq!(tree, rebuilt);
            assert!(tree.iter(Some(&key)).eq(map.range(&key..)));
        }
    }
}
