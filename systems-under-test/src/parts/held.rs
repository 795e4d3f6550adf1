//! The outputs of a node that wait for a sync in the background, while the node handles further packets.
//!
//! If the journal syncs in the foreground, everything is durable after a commit, and nothing is ever held.

use std::collections::BTreeMap;

use super::journal::Commits;

/// The records that must be durable before an output leaves the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    Nothing,
    /// Those of this key, and those without a key.
    Key(u64),
    /// Like [`Needs::Key`], for all keys up to this one.
    KeysUpTo(u64),
    Everything,
}

pub struct Held<T> {
    /// By the number of the commit that they wait for.
    outputs: BTreeMap<u64, Vec<T>>,
    /// The last commit of each key, until it is durable. `None` stands for the records without a key.
    unsynced: BTreeMap<Option<u64>, u64>,
}

impl<T> Default for Held<T> {
    fn default() -> Held<T> {
        Held { outputs: BTreeMap::new(), unsynced: BTreeMap::new() }
    }
}

impl<T> Held<T> {
    /// Notes the keys of the records in the last commit.
    pub fn wrote(&mut self, commits: Commits, keys: impl Iterator<Item = Option<u64>>) {
        if !commits.are_durable() {
            self.unsynced.extend(keys.map(|key| (key, commits.requested)));
        }
    }

    /// Holds the outputs that must wait, and puts the released ones first in `out`.
    pub fn exchange(&mut self, commits: Commits, out: &mut Vec<T>, needs: impl Fn(&T) -> Needs) {
        if commits.are_durable() && self.outputs.is_empty() {
            return;
        }

        let new = std::mem::take(out);
        while let Some(due) = self.outputs.first_entry().filter(|first| *first.key() <= commits.durable) {
            out.extend(due.remove());
        }
        // Old keys do no harm, so they are dropped once for a sync and not for each packet.
        if !out.is_empty() {
            self.unsynced.retain(|_, commit| *commit > commits.durable);
        }

        for output in new {
            match self.awaited(needs(&output), commits) {
                Some(commit) if commit > commits.durable => self.outputs.entry(commit).or_default().push(output),
                _ => out.push(output),
            }
        }
    }

    /// Like [`Held::exchange`], for a position in a log: returns the latest one that has just become durable.
    pub fn latest(&mut self, commits: Commits, written: Option<T>) -> Option<T> {
        if commits.are_durable() && self.outputs.is_empty() {
            return written;
        }

        let mut positions = Vec::from_iter(written);
        self.exchange(commits, &mut positions, |_| Needs::Everything);
        positions.pop()
    }

    /// Drops all outputs, as the network might.
    pub fn clear(&mut self) {
        self.outputs.clear();
    }

    fn awaited(&self, needs: Needs, commits: Commits) -> Option<u64> {
        match needs {
            Needs::Nothing => None,
            Needs::Key(key) => self.unsynced.get(&Some(key)).max(self.unsynced.get(&None)).copied(),
            Needs::KeysUpTo(key) => self.unsynced.range(..=Some(key)).map(|(_, commit)| *commit).max(),
            Needs::Everything => Some(commits.requested),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Needs::{Everything, Key, KeysUpTo, Nothing};
    use super::*;

    #[test]
    fn an_output_waits_only_for_the_records_that_it_needs() {
        let mut held = Held::default();
        for (requested, key) in [(1, None), (2, Some(7)), (3, Some(9))] {
            held.wrote(Commits { requested, durable: 0 }, [key].into_iter());
        }

        let mut out = vec![Everything, KeysUpTo(8), Key(7), Key(8), Nothing];
        let released = [0, 1, 2, 3].map(|durable| {
            held.exchange(Commits { requested: 3, durable }, &mut out, |needs| *needs);
            std::mem::take(&mut out)
        });
        assert_eq!(released, [vec![Nothing], vec![Key(8)], vec![KeysUpTo(8), Key(7)], vec![Everything]]);
    }
}
