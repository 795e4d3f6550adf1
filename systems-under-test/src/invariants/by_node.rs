//! State that an invariant keeps for each node. Use it where most events look a node up.

use rustc_hash::FxHashMap;

/// A value for each name of a node. It has no iterator, so that nothing depends on the order of the table.
#[derive(Default)]
pub(crate) struct ByNode<T> {
    places: FxHashMap<String, usize>,
    values: Vec<T>,
}

impl<T: Default> ByNode<T> {
    /// The value of a node, which starts as the default.
    pub(crate) fn of(&mut self, node: &str) -> &mut T {
        let place = self.places.get(node).copied().unwrap_or_else(|| {
            self.places.insert(node.to_owned(), self.values.len());
            self.values.push(T::default());
            self.values.len() - 1
        });
        &mut self.values[place]
    }
}
