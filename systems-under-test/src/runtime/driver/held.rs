//! The outputs that wait for a sync. Writes to the journal are numbered, and `durable` is the number of the last one
//! that is synced.

use std::collections::BTreeMap;

use crate::runtime::Needs;

pub(crate) struct Held<T> {
    /// By the write that they wait for.
    outputs: BTreeMap<u64, Vec<T>>,
    /// The last write of each key, until it is durable. `None` stands for the records without a key.
    unsynced: BTreeMap<Option<u64>, u64>,
    /// The keys of the next forced write.
    keys: Vec<Option<u64>>,
    /// The last forced write.
    forced: u64,
}

impl<T> Default for Held<T> {
    fn default() -> Held<T> {
        Held { outputs: BTreeMap::new(), unsynced: BTreeMap::new(), keys: Vec::new(), forced: 0 }
    }
}

impl<T> Held<T> {
    pub(crate) fn add_key(&mut self, key: Option<u64>) {
        self.keys.push(key);
    }

    /// Lets later outputs wait for a write, which has the keys added since the last one.
    pub(crate) fn force(&mut self, write: u64) {
        self.forced = write;
        self.unsynced.extend(self.keys.drain(..).map(|key| (key, write)));
    }

    /// Returns an output that may leave, and holds any other.
    pub(crate) fn pass(&mut self, needs: Needs, output: T, durable: u64) -> Option<T> {
        let awaited = match needs {
            Needs::Nothing | Needs::Written => None,
            Needs::Keyless => self.unsynced.get(&None),
            Needs::Key(key) => self.unsynced.get(&Some(key)).max(self.unsynced.get(&None)),
            Needs::KeysUpTo(key) => self.unsynced.range(..=Some(key)).map(|(_, write)| write).max(),
            Needs::Everything => Some(&self.forced),
        };

        match awaited {
            Some(write) if *write > durable => {
                self.outputs.entry(*write).or_default().push(output);
                None
            }
            _ => Some(output),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.outputs.is_empty()
    }

    pub(crate) fn has_due(&self, durable: u64) -> bool {
        self.outputs.first_key_value().is_some_and(|(write, _)| *write <= durable)
    }

    pub(crate) fn take_due(&mut self, durable: u64) -> Vec<T> {
        let mut due = Vec::new();
        while let Some(first) = self.outputs.first_entry().filter(|first| *first.key() <= durable) {
            due.extend(first.remove());
        }

        // Old keys do no harm, so they are dropped once for a sync and not for each batch.
        if !due.is_empty() {
            self.unsynced.retain(|_, write| *write > durable);
        }
        due
    }

    /// Drops all outputs, as the network might.
    pub(crate) fn clear(&mut self) {
        self.outputs.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::Needs::{Everything, Key, Keyless, KeysUpTo, Nothing};
    use super::*;

    #[test]
    fn an_output_waits_only_for_the_records_that_it_needs() {
        let mut held = Held::default();
        for (write, key) in [(1, None), (2, Some(7)), (3, Some(9))] {
            held.add_key(key);
            held.force(write);
        }

        let passed =
            [Everything, KeysUpTo(8), Key(7), Key(8), Keyless, Nothing].map(|needs| held.pass(needs, needs, 0));
        assert_eq!(passed, [None, None, None, None, None, Some(Nothing)]);

        let released = [0, 1, 2, 3].map(|durable| held.take_due(durable));
        assert_eq!(released, [vec![], vec![Key(8), Keyless], vec![KeysUpTo(8), Key(7)], vec![Everything]]);
    }
}
