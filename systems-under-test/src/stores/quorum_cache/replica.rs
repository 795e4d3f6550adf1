//! **The data of a node**, and its comparison with other nodes (anti-entropy, DeCandia et al., SOSP 2007, §4.7).
//!
//! ```text
//!   a ── Compare [all: digest] ──► b      b answers with the digests of the parts, if they differ
//!   a ◄─ Compare [part: digest] ── b      … down to the leaves of the tree
//!   a ── Keys [key: digest] ─────► b      b sends the cells that a lacks, and requests those that b lacks
//!   a ◄─ Cells, Want ───────────── b
//! ```
//!
//! A comparison has no state: each message is answered from the node's data at that time.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::OnceLock;

use super::cell::{Cell, Digest};
use super::defects::Bug;
use super::merkle::Range;
use super::message::Message;
use super::ring::token;
use super::version::Joined;
use crate::runtime::decide;

/// The digest of a key without a cell. No cell has this digest.
pub(super) const NO_DIGEST: Digest = 0;

/// The cells of a node by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Replica {
    cells: BTreeMap<u32, Held>,
    bug: Option<Bug>,
}

/// A cell with its cached digest. Equality and hashing ignore the cache.
#[derive(Clone, Debug)]
struct Held {
    cell: Cell,
    /// The digest of the cell, computed when it is first needed. Most cells are compared far more often than they
    /// change, but a large set may change many times in between.
    digest: OnceLock<Digest>,
}

impl Held {
    fn new(cell: Cell) -> Held {
        Held { cell, digest: OnceLock::new() }
    }

    fn digest(&self) -> Digest {
        *self.digest.get_or_init(|| self.cell.digest())
    }
}

impl PartialEq for Held {
    fn eq(&self, other: &Held) -> bool {
        self.cell == other.cell
    }
}

impl Eq for Held {}

impl Hash for Held {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.cell.hash(state);
    }
}

impl Replica {
    /// Creates a replica with these cells.
    pub(crate) fn new(cells: BTreeMap<u32, Cell>, bug: Option<Bug>) -> Replica {
        let cells = cells.into_iter().map(|(key, cell)| (key, Held::new(cell))).collect();
        Replica { cells, bug }
    }

    /// The cell of a key.
    pub(crate) fn get(&self, key: u32) -> Option<&Cell> {
        self.cells.get(&key).map(|held| &held.cell)
    }

    /// The digest of a key's cell; 0 if there is none.
    pub(crate) fn digest(&self, key: u32) -> Digest {
        self.cells.get(&key).map_or(NO_DIGEST, Held::digest)
    }

    /// All cells.
    pub(crate) fn cells(&self) -> impl Iterator<Item = (u32, &Cell)> {
        self.cells.iter().map(|(key, held)| (*key, &held.cell))
    }

    /// Merges a cell into the value of a key. `is_repair` is true for read repair, anti-entropy and the recovery of a
    /// lost disk. It matters only to a planted defect.
    pub(crate) fn join(&mut self, key: u32, cell: Cell, is_repair: bool) -> Joined {
        decide::here();
        let Some(held) = self.cells.get_mut(&key) else {
            self.cells.insert(key, Held::new(cell));
            return Joined { changed: true, defect_triggered: false };
        };

        if self.bug == Some(Bug::LateTombstoneWins)
            && is_repair
            && let Cell::Register(tombstone_stamp, None) = cell
            && let Cell::Register(value_stamp, Some(_)) = held.cell
            && tombstone_stamp < value_stamp
        {
            // Planted defect: a tombstone wins even if it is older.
            *held = Held::new(Cell::Register(value_stamp, None));
            return Joined { changed: true, defect_triggered: true };
        }

        let planted_merge_defect = self.bug.and_then(Bug::flaw);
        let joined = held.cell.join(cell, planted_merge_defect);
        if joined.changed {
            // The cached digest belongs to the old cell.
            held.digest = OnceLock::new();
        }
        joined
    }

    /// Removes the cell of a key.
    pub(crate) fn forget(&mut self, key: u32) {
        self.cells.remove(&key);
    }

    /// Returns the first message of anti-entropy: the root digest of the Merkle tree over the keys that both nodes
    /// replicate (`is_shared`).
    pub(crate) fn compare(&self, is_shared: &dyn Fn(u32) -> bool) -> Message {
        let mine = self.key_digests(&[Range::ALL], is_shared);
        let root = digest_of(Range::ALL, &mine);
        Message::Compare(vec![(Range::ALL, root)])
    }

    /// Answers another node's digests of Merkle tree ranges, by descending one level into each range that differs. Only
    /// the keys that both nodes replicate (`is_shared`) count.
    pub(crate) fn compared(&self, theirs: Vec<(Range, Digest)>, is_shared: &dyn Fn(u32) -> bool) -> Vec<Message> {
        let ranges: Vec<Range> = theirs.iter().map(|(range, _)| *range).collect();
        let mine = self.key_digests(&ranges, is_shared);

        let mut answers = Vec::new();
        let mut next_level = Vec::new();
        for (range, their_digest) in theirs {
            if digest_of(range, &mine) == their_digest {
                continue;
            }

            let parts = range.parts();
            if parts.is_empty() {
                // The range is a leaf, so its keys are compared one by one.
                answers.push(Message::Keys(range, keys_in(range, &mine)));
            } else {
                next_level.extend(parts.into_iter().map(|part| (part, digest_of(part, &mine))));
            }
        }

        if !next_level.is_empty() {
            answers.push(Message::Compare(next_level));
        }
        answers
    }

    /// Answers another node's key digests for a leaf range that differs: sends the cells that the other node lacks, and
    /// requests those that this node lacks.
    pub(crate) fn exchange(
        &self,
        range: Range,
        theirs: &[(u32, Digest)],
        is_shared: &dyn Fn(u32) -> bool,
    ) -> Vec<Message> {
        let mine = self.key_digests(&[range], is_shared);

        // Digests do not tell which cell is newer. A key that both nodes have in different versions travels both ways.
        let to_send = unmatched_keys(&mine, theirs);
        let to_request = unmatched_keys(theirs, &mine);

        let mut answers = Vec::new();
        if !to_send.is_empty() {
            answers.push(self.send(&to_send));
        }
        if !to_request.is_empty() {
            answers.push(Message::Want(to_request));
        }
        answers
    }

    /// Returns the cells of these keys in a message.
    pub(crate) fn send(&self, keys: &[u32]) -> Message {
        let mut cells = Vec::new();
        for &key in keys {
            if let Some(cell) = self.get(key) {
                cells.push((key, cell.clone()));
            }
        }
        Message::Cells(cells)
    }

    /// The keys in these ranges that this node shares with another one, and their digests.
    fn key_digests(&self, ranges: &[Range], is_shared: &dyn Fn(u32) -> bool) -> Vec<(u32, Digest)> {
        let mut digests = Vec::new();
        for (&key, held) in &self.cells {
            if self.bug == Some(Bug::TreeBlindToDeletes) && held.cell.is_tombstone() {
                // Planted defect: the tree omits tombstones, so a comparison never offers one to the other node.
                continue;
            }

            let is_in_ranges = ranges.iter().any(|range| range.has(token(key)));
            if is_in_ranges && is_shared(key) {
                digests.push((key, held.digest()));
            }
        }
        digests
    }
}

/// The digest of those keys that are in a range.
fn digest_of(range: Range, keys: &[(u32, Digest)]) -> Digest {
    range.digest(keys.iter().map(|(key, digest)| (token(*key), *digest)))
}

fn keys_in(range: Range, keys: &[(u32, Digest)]) -> Vec<(u32, Digest)> {
    keys.iter().copied().filter(|(key, _)| range.has(token(*key))).collect()
}

/// Those `keys` that `others` lacks, or has with another digest.
fn unmatched_keys(keys: &[(u32, Digest)], others: &[(u32, Digest)]) -> Vec<u32> {
    let unmatched = keys.iter().filter(|entry| !others.contains(entry));
    unmatched.map(|(key, _)| *key).collect()
}

#[cfg(test)]
mod tests {
    use super::super::cell::Value;
    use super::super::version::{Actor, Stamp};
    use super::*;

    fn cell(time: u64, value: Option<i64>) -> Cell {
        Cell::Register(Stamp { time, actor: Actor { node: 0, life: 0 }, nth: 0 }, value.map(Value::Int))
    }

    /// Exchanges messages between two replicas until there are none left. Returns the number of cells sent.
    fn converge(replicas: &mut [Replica; 2]) -> usize {
        let all = |_: u32| true;
        let mut messages = vec![(1, replicas[0].compare(&all))];
        let mut sent = 0;
        while let Some((to, message)) = messages.pop() {
            let replica = &mut replicas[to];
            let answers = match message {
                Message::Compare(ranges) => replica.compared(ranges, &all),
                Message::Keys(range, keys) => replica.exchange(range, &keys, &all),
                Message::Want(keys) => vec![replica.send(&keys)],
                Message::Cells(cells) => {
                    sent += cells.len();
                    cells.into_iter().for_each(|(key, cell)| _ = replica.join(key, cell, true));
                    Vec::new()
                }
                other => panic!("{other:?} is not part of a comparison"),
            };
            messages.extend(answers.into_iter().map(|answer| (1 - to, answer)));
        }
        sent
    }

    fn two(bug: Option<Bug>) -> [Replica; 2] {
        let full: BTreeMap<u32, Cell> = (0..200).map(|key| (key, cell(1, Some(1)))).collect();
        [Replica::new(full.clone(), bug), Replica::new(full, bug)]
    }

    #[test]
    fn anti_entropy_sends_only_differences_and_converges() {
        let mut replicas = two(None);
        assert_eq!(converge(&mut replicas), 0);
        replicas[0].join(7, cell(2, Some(2)), false);
        replicas[1].join(9, cell(3, None), false);
        replicas[1].forget(11);
        let sent = converge(&mut replicas);
        assert!((3..=6).contains(&sent), "{sent} cells were sent");
        assert!(replicas[0].cells().eq(replicas[1].cells()));
        assert!(replicas[0].get(9).is_some_and(Cell::is_tombstone));
    }

    #[test]
    fn a_tree_without_tombstones_can_miss_a_delete() {
        let mut replicas =
            [None, None].map(|_: Option<()>| Replica::new(BTreeMap::new(), Some(Bug::TreeBlindToDeletes)));
        replicas[0].join(7, cell(2, None), false);
        assert_eq!(converge(&mut replicas), 0, "the tombstone is not sent");
    }
}
