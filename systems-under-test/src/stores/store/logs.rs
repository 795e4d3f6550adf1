//! The logs of all nodes, reconstructed from their events.

use rustc_hash::FxHashMap;

use crate::system::Observation;

/// A log entry as reported by a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    /// The term; unknown for the last entry of a snapshot.
    pub term: Option<u64>,
    /// The digest of the log up to this entry. Equal digests mean equal logs.
    pub chain: u64,
}

/// For each node, the first known index of its log and the entries from there on. The entries of a machine that lost
/// its disk stay, since it was correct to count its copies when it held them.
#[derive(Default)]
pub struct Logs(FxHashMap<String, (u64, Vec<Held>)>);

impl Logs {
    /// Applies an event that changes a node's log.
    pub fn observe(&mut self, seen: &dyn Observation) {
        let node = seen.node();
        let position = || seen.number("index").zip(seen.number("chain"));
        match seen.event() {
            "appended" if let Some((index, chain)) = position() => {
                let held = Held { term: seen.number("term"), chain };
                // An entry that does not continue the known log starts a new one.
                match self.0.get_mut(node) {
                    Some((first, log)) if (*first..=*first + log.len() as u64).contains(&index) => {
                        log.truncate((index - *first) as usize);
                        log.push(held);
                    }
                    Some(log) => *log = (index, vec![held]),
                    None => _ = self.0.insert(node.to_owned(), (index, vec![held])),
                }
            }
            // A snapshot replaces the log, unless the node reports that it keeps the entries that follow it.
            "snapshot-installed"
                if let Some((index, chain)) = position()
                    && (seen.number("follows").is_none()
                        || self.at(node, index).is_none_or(|held| held.chain != chain)) =>
            {
                self.0.insert(node.to_owned(), (index, vec![Held { term: None, chain }]));
            }
            "log-truncated" => self.truncate(node, seen.number("from").unwrap_or(1) - 1),
            // Reported entries may never have become durable.
            "recovered-from-disk" => {
                let (end, chain) = (seen.number("entries").unwrap_or(0), seen.number("chain"));
                self.truncate(node, end);
                if let Some(chain) = chain.filter(|chain| self.at(node, end).is_none_or(|held| held.chain != *chain)) {
                    self.0.insert(node.to_owned(), (end, vec![Held { term: None, chain }]));
                }
            }
            _ => {}
        }
    }

    /// The entry of a node's log at an index, if known.
    pub fn at(&self, node: &str, index: u64) -> Option<Held> {
        let (first, log) = self.0.get(node)?;
        log.get(index.checked_sub(*first)? as usize).copied()
    }

    /// The last index of a node's log.
    pub fn end(&self, node: &str) -> Option<u64> {
        self.0.get(node).map(|(first, log)| *first + log.len() as u64 - 1)
    }

    /// Removes all entries after `end`.
    fn truncate(&mut self, node: &str, end: u64) {
        let Some((first, log)) = self.0.get_mut(node) else { return };
        log.truncate((end + 1).saturating_sub(*first) as usize);
        if log.is_empty() {
            self.0.remove(node);
        }
    }
}
