//! The nodes that answered operations. Reports show them; no checker uses them.

use std::num::NonZeroU16;

use rustc_hash::FxHashMap;

/// The number of a node's name. It has 16 bits so that it fits into the padding of an event.
pub type NodeNumber = NonZeroU16;

/// The node of each operation. Takes no memory if the source names none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Nodes {
    names: Vec<Box<str>>,
    numbers: FxHashMap<Box<str>, NodeNumber>,
    /// Ends with the last row that has a node.
    of_row: Vec<Option<NodeNumber>>,
}

impl Nodes {
    /// Returns `None` for a new name after the first 65,535.
    pub(crate) fn number(&mut self, name: &str) -> Option<NodeNumber> {
        if let Some(&known) = self.numbers.get(name) {
            return Some(known);
        }
        let number = NodeNumber::new(u16::try_from(self.names.len() + 1).ok()?)?;
        self.names.push(name.into());
        self.numbers.insert(name.into(), number);
        Some(number)
    }

    #[inline]
    pub(crate) fn set(&mut self, row: usize, node: Option<NodeNumber>) {
        if node.is_some() {
            self.of_row.resize(self.of_row.len().max(row + 1), None);
            self.of_row[row] = node;
        }
    }

    pub(crate) fn of(&self, row: usize) -> Option<NodeNumber> {
        self.of_row.get(row).copied().flatten()
    }

    pub(crate) fn name(&self, node: NodeNumber) -> &str {
        &self.names[usize::from(node.get()) - 1]
    }

    /// The nodes of these rows, with the same numbers.
    pub(crate) fn with_rows(&self, rows: &[usize]) -> Nodes {
        let of_row = if self.of_row.is_empty() { Vec::new() } else { rows.iter().map(|&row| self.of(row)).collect() };
        Nodes { names: self.names.clone(), numbers: self.numbers.clone(), of_row }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.of_row.len() * size_of::<Option<NodeNumber>>()
    }
}
