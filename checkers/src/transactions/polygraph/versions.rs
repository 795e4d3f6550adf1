//! The writers of each key, and the possible sources of each read: everything that a level has to order.
//!
//! ```text
//!   key x   writers   T1 T4 T7        (a list: T1 T4 in the order that reads reveal, T7 unread after them)
//!   reads   T5 of x   T4              one source: always the case if all written values differ
//!           T6 of x   T1, T7          repeated values: one of them is the source
//! ```
//!
//! Only final writes of transactions and reads from outside count. Transactions of unknown outcome are included if a
//! read may have returned their writes. The others can be ignored: they could come last in any order, where no read
//! observes them.

use crate::History;
use crate::transactions::list_append::rows_of_writes;
use crate::transactions::micro::{self, MicroOperations};
use crate::transactions::{NONE, Workload};

/// The version before the first write.
pub(in crate::transactions) const INITIAL: u32 = NONE;

/// The versions of all keys, and the reads of all transactions.
#[derive(Clone, Debug, Default)]
pub(in crate::transactions) struct Versions {
    /// The number of transactions.
    pub rows: u32,
    pub keys: Vec<Key>,
    reads: Vec<Read>,
    first_read: Vec<u32>,
    candidates: Vec<u32>,
    writes: Vec<u32>,
    first_write: Vec<u32>,
}

/// The writers of one key.
#[derive(Clone, Debug, Default)]
pub(in crate::transactions) struct Key {
    /// Rows, ascending.
    pub writers: Vec<u32>,
    /// The position of each writer in the known order. Writers that come after all of these in an unknown order have
    /// [`NONE`]. Empty if no order is known.
    pub ranks: Vec<u32>,
}

/// A read of a key that its transaction has not written before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) struct Read {
    pub row: u32,
    pub key: u32,
    /// True if the value was written several times. There is then no known dependency, even if only one source is
    /// possible.
    pub is_repeated: bool,
    begin: u32,
    end: u32,
}

/// The writers of a list in the order that reads reveal. A transaction has the position of its last append.
pub(in crate::transactions) type KnownOrder = Vec<u32>;

impl Key {
    /// Sets the positions of the writers of a list. A transaction with several appends has the position of the last one.
    fn rank(&mut self, known: &KnownOrder) {
        let mut ranks = vec![NONE; self.writers.len()];
        for (rank, row) in (0..).zip(known) {
            if let Ok(place) = self.writers.binary_search(row) {
                ranks[place] = rank;
            }
        }
        self.ranks = ranks;
    }

    /// Returns the index of a row among the writers.
    pub(crate) fn place(&self, row: u32) -> Option<usize> {
        self.writers.binary_search(&row).ok()
    }

    /// Returns true if one writer is known to come before another, and `None` if their order is open.
    pub(crate) fn before(&self, one: usize, other: usize) -> Option<bool> {
        match (self.ranks.get(one)?, self.ranks.get(other)?) {
            (&NONE, &NONE) => None,
            (one, other) => Some(one < other),
        }
    }

    /// Returns the writers whose relative order is open.
    pub(crate) fn open(&self) -> Vec<u32> {
        (0..self.writers.len() as u32)
            .filter(|&at| self.ranks.get(at as usize).is_none_or(|rank| *rank == NONE))
            .collect()
    }
}

impl Versions {
    /// Collects the versions. They mean something only if every read from outside returned a committed, final write.
    pub(crate) fn new(
        history: &History,
        micro: &MicroOperations<'_>,
        workload: Workload,
        took_effect: &[bool],
        known: &[KnownOrder],
    ) -> Versions {
        let rows_of = rows_of_writes(micro);
        let rows = history.len() as u32;
        let mut all = Versions { rows, keys: vec![Key::default(); micro.key_bound()], ..Versions::default() };
        for row in 0..rows {
            all.first_read.push(all.reads.len() as u32);
            all.first_write.push(all.writes.len() as u32);
            if !took_effect[row as usize] {
                continue;
            }
            for at in micro.of(row) {
                let key = micro.key[at];
                if micro.kind[at] == micro::Kind::Write {
                    if micro.is_final(at as u32) {
                        all.keys[key as usize].writers.push(row);
                        all.writes.push(key);
                    }
                    continue;
                }
                if micro.previous[at] != NONE && !(micro.repeats() && is_read_again(micro, at)) {
                    continue;
                }
                let begin = all.candidates.len() as u32;
                let is_repeated = match workload {
                    Workload::RwRegister => all.add_writers(micro, at, row, &rows_of, took_effect),
                    Workload::ListAppend => {
                        let write = micro.source[at];
                        all.candidates.push(if write == NONE { INITIAL } else { rows_of[write as usize] });
                        false
                    }
                };
                all.reads.push(Read { row, key, is_repeated, begin, end: all.candidates.len() as u32 });
            }
            let first = all.first_write[row as usize] as usize;
            all.writes[first..].sort_unstable();
        }
        all.first_read.push(all.reads.len() as u32);
        all.first_write.push(all.writes.len() as u32);
        all.keys.iter_mut().zip(known).for_each(|(key, known)| key.rank(known));
        all
    }

    /// Adds the possible sources of a read of a register. Returns true if its value was written several times.
    fn add_writers(
        &mut self,
        micro: &MicroOperations<'_>,
        at: usize,
        row: u32,
        rows_of: &[u32],
        took_effect: &[bool],
    ) -> bool {
        let sources = micro.writers_of_repeated(micro.key[at], micro.value[at]);
        let unique = Some(micro.source[at]).filter(|write| *write != NONE);
        let writes = sources.unwrap_or(unique.as_slice()).iter().filter(|&&write| micro.is_final(write));
        let others = writes.map(|&write| rows_of[write as usize]);
        let others = others.filter(|&other| other != row && took_effect[other as usize]);
        self.candidates.extend(others.chain((micro.value[at] == NIL).then_some(INITIAL)));
        sources.is_some() || micro.value[at] == NIL && unique.is_some()
    }

    /// All reads, by row.
    pub(crate) fn reads(&self) -> &[Read] {
        &self.reads
    }

    /// The reads of a transaction.
    pub(crate) fn reads_of(&self, row: u32) -> &[Read] {
        &self.reads[self.first_read[row as usize] as usize..self.first_read[row as usize + 1] as usize]
    }

    /// The keys that a transaction writes, ascending.
    pub(crate) fn writes_of(&self, row: u32) -> &[u32] {
        &self.writes[self.slots_of(row)]
    }

    /// The indices of the versions that a transaction writes, among all written versions.
    pub(crate) fn slots_of(&self, row: u32) -> std::ops::Range<usize> {
        self.first_write[row as usize] as usize..self.first_write[row as usize + 1] as usize
    }

    /// The index of the version that a transaction writes to a key.
    pub(crate) fn slot(&self, row: u32, key: u32) -> Option<usize> {
        let place = self.writes_of(row).binary_search(&key).ok()?;
        Some(self.first_write[row as usize] as usize + place)
    }

    /// The number of written versions.
    pub(crate) fn slots(&self) -> usize {
        self.writes.len()
    }

    /// The index of the first read of a transaction.
    pub(crate) fn first_read_of(&self, row: u32) -> usize {
        self.first_read[row as usize] as usize
    }

    /// The possible sources of a read. [`INITIAL`] stands for the initial version.
    pub(crate) fn candidates(&self, read: &Read) -> &[u32] {
        &self.candidates[read.begin as usize..read.end as usize]
    }

    /// The source of a read, if there is only one candidate.
    pub(crate) fn source(&self, read: &Read) -> Option<u32> {
        match self.candidates(read) {
            [only] => Some(*only),
            _ => None,
        }
    }

    /// Returns the same versions with a fixed source for each read, by its index.
    pub(crate) fn with_sources(&self, source: impl Fn(usize) -> u32) -> Versions {
        let candidates = (0..self.reads.len()).map(source).collect();
        let reads =
            (0..).zip(&self.reads).map(|(at, read)| Read { is_repeated: false, begin: at, end: at + 1, ..*read });
        Versions { candidates, reads: reads.collect(), ..self.clone() }
    }

    /// Restricts the versions to some transactions. Reads from others are removed.
    pub(crate) fn restricted_to(&self, keeps: impl Fn(u32) -> bool) -> Versions {
        let mut less = Versions { rows: self.rows, keys: Vec::with_capacity(self.keys.len()), ..Versions::default() };
        for key in &self.keys {
            let kept: Vec<usize> = (0..key.writers.len()).filter(|&at| keeps(key.writers[at])).collect();
            let ranks = if key.ranks.is_empty() { Vec::new() } else { kept.iter().map(|&at| key.ranks[at]).collect() };
            less.keys.push(Key { writers: kept.iter().map(|&at| key.writers[at]).collect(), ranks });
        }
        for row in 0..self.rows {
            less.first_read.push(less.reads.len() as u32);
            less.first_write.push(less.writes.len() as u32);
            if !keeps(row) {
                continue;
            }
            less.writes.extend(self.writes_of(row));
            for read in self.reads_of(row) {
                let candidates = self.candidates(read);
                if candidates.iter().all(|&row| row == INITIAL || keeps(row)) {
                    let begin = less.candidates.len() as u32;
                    less.candidates.extend(candidates);
                    less.reads.push(Read { begin, end: less.candidates.len() as u32, ..*read });
                }
            }
        }
        less.first_read.push(less.reads.len() as u32);
        less.first_write.push(less.writes.len() as u32);
        less
    }
}

impl Versions {
    /// Renumbers the transactions by their index in `rows`.
    pub(crate) fn renumbered(&self, rows: &[u32]) -> Versions {
        assert!(rows.is_sorted(), "the rows are sorted");

        let place = |row: u32| rows.binary_search(&row).map_or(INITIAL, |place| place as u32);
        let mut all = Versions { rows: rows.len() as u32, ..Versions::default() };
        for key in &self.keys {
            let writers: Vec<u32> = key.writers.iter().map(|&row| place(row)).collect();
            assert!(!writers.contains(&INITIAL), "the rows include every writer");
            all.keys.push(Key { writers, ranks: key.ranks.clone() });
        }
        for &row in rows {
            all.first_read.push(all.reads.len() as u32);
            all.first_write.push(all.writes.len() as u32);
            all.writes.extend(self.writes_of(row));
            for read in self.reads_of(row) {
                let begin = all.candidates.len() as u32;
                all.candidates.extend(self.candidates(read).iter().map(|&source| place(source)));
                all.reads.push(Read { row: place(row), begin, end: all.candidates.len() as u32, ..*read });
            }
        }
        all.first_read.push(all.reads.len() as u32);
        all.first_write.push(all.writes.len() as u32);
        all
    }
}

/// True if a transaction had read the same value from outside before. If values repeat, it may have a different source.
fn is_read_again(micro: &MicroOperations<'_>, at: usize) -> bool {
    let (mut before, value) = (micro.previous[at], micro.value[at]);
    while before != NONE {
        if micro.kind[before as usize] == micro::Kind::Write || micro.value[before as usize] != value {
            return false;
        }
        before = micro.previous[before as usize];
    }
    true
}

/// The element of nil.
const NIL: u32 = 0;
