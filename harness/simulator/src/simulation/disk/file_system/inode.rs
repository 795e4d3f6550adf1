//! The content of a file, now and after a power loss.

mod sectors;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::pages::Pages;

/// A file, which its names and its open handles share.
#[derive(Clone, Debug)]
pub struct Inode(Arc<Mutex<Content>>);

/// The content of a file, now and after a power loss.
#[derive(Debug, Default)]
pub struct Content {
    pub bytes: Pages,
    /// Tells it from the other files of its disk, as `st_ino` does.
    pub number: u64,
    /// True for the name of a Unix socket.
    pub is_socket: bool,
    /// True if a power loss tears writes only between sectors, and otherwise at any byte.
    pub(super) has_sectors: bool,
    /// The content as of the last successful sync.
    durable: Pages,
    /// The changes since that sync, each with its number.
    unsynced: VecDeque<(u64, Change)>,
    /// Parts whose sync failed.
    failed: Vec<Range<usize>>,
    /// Number of changes so far.
    changes: u64,
    /// That number at the last write-back.
    old_changes: u64,
    /// Simulated times.
    pub created: Duration,
    pub modified: Duration,
}

/// The fate of unsynced appends in a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Appends {
    /// A file grows only by data that has reached the disk.
    Ordered,
    /// The length of some files reaches the disk before their data.
    MayLeaveZeros,
}

#[derive(Debug)]
enum Change {
    Write { at: usize, bytes: Vec<u8> },
    Length(usize),
}

impl Inode {
    /// An empty file.
    pub fn created(number: u64, now: Duration) -> Inode {
        Inode::new(Content { number, created: now, modified: now, ..Content::default() })
    }

    /// A file whose content survives a power loss.
    pub fn durable(number: u64, bytes: Vec<u8>) -> Inode {
        let bytes = Pages::from(&bytes[..]);
        Inode::new(Content { number, durable: bytes.clone(), bytes, ..Content::default() })
    }

    fn new(content: Content) -> Inode {
        Inode(Arc::new(Mutex::new(content)))
    }

    pub fn is(&self, other: &Inode) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// True if it has another handle, such as a name that a power loss may bring back.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    pub fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Content {
    /// Writes at a position. A gap after the previous end is filled with zeros.
    pub fn write(&mut self, at: usize, bytes: &[u8], now: Duration) {
        self.record(Change::Write { at, bytes: bytes.to_vec() }, now);
    }

    /// Truncates or extends the file.
    pub fn set_length(&mut self, length: usize, now: Duration) {
        self.record(Change::Length(length), now);
    }

    fn record(&mut self, change: Change, now: Duration) {
        change.apply(&mut self.bytes);
        self.unsynced.push_back((self.changes, change));
        self.changes += 1;
        self.modified = now;
    }

    /// The changes that a sync covers if it starts now.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Ends a sync that covers the changes before `until`. A failed sync discards them: later syncs succeed without
    /// writing them, and they can be read until the power fails (PostgreSQL's fsyncgate).
    pub fn end_sync(&mut self, until: u64, succeeded: bool) {
        while let Some((_, change)) = self.unsynced.pop_front_if(|(number, _)| *number < until) {
            match change {
                change if succeeded => change.apply(&mut self.durable),
                Change::Write { at, bytes } => self.failed.push(at..at + bytes.len()),
                Change::Length(_) => {}
            }
        }
        if succeeded && self.unsynced.is_empty() {
            self.durable.resize(self.bytes.len());
        }
    }

    /// Makes the changes durable that were made before the last call.
    pub(super) fn write_back(&mut self) {
        while let Some((_, change)) = self.unsynced.pop_front_if(|(number, _)| *number < self.old_changes) {
            change.apply(&mut self.durable);
        }
        self.old_changes = self.changes;
    }

    /// Reverts the file to its durable content. Some unsynced changes may survive, the last ones in part. Returns the
    /// number of lost bytes.
    pub(super) fn lose_power(&mut self, appends: Appends, chance: &mut Xoshiro256PlusPlus) -> u64 {
        // Each power loss has its own rate, so that sometimes nearly everything survives and sometimes nothing.
        let mut rate = if self.unsynced.is_empty() { 0.0 } else { chance.random_range(0.0..1.0) };
        // Half of all cases are the classic one, a tail of nothing but zeros. A rate alone would make that rare.
        let is_length_first = appends == Appends::MayLeaveZeros && chance.random_ratio(3, 4);
        if is_length_first && self.grow_before_data(chance) && chance.random_ratio(2, 3) {
            rate = 0.0;
        }

        let mut lost = if self.has_sectors { self.tear_sectors(rate, chance) } else { self.tear_bytes(rate, chance) };

        // The process may have written a part again after its sync failed.
        let is_lost = |at: &usize| self.bytes.get(*at).is_some_and(|byte| self.durable.get(*at) != Some(byte));
        lost += self.failed.drain(..).flatten().filter(is_lost).count() as u64;
        self.bytes.clone_from(&self.durable);
        lost
    }

    /// Gives the durable file the length that it had after one of its appends. Those after a change of the length are
    /// left to the fate of that change. Returns false if there is no such append.
    fn grow_before_data(&mut self, chance: &mut Xoshiro256PlusPlus) -> bool {
        let ends = self.unsynced.iter().map_while(|(_, change)| match change {
            Change::Write { at, bytes } => Some(at + bytes.len()),
            Change::Length(_) => None,
        });
        let lengths: Vec<usize> = ends.filter(|end| *end > self.durable.len()).collect();

        let Some(length) = lengths.choose(chance) else { return false };
        self.durable.resize(*length);
        true
    }

    fn tear_bytes(&mut self, rate: f64, chance: &mut Xoshiro256PlusPlus) -> u64 {
        let mut lost = 0;
        for (_, change) in self.unsynced.drain(..) {
            let survives = chance.random_bool(rate);
            match change {
                Change::Write { at, mut bytes } => {
                    // The disk writes in any order, but a file grows only by data that reached the disk.
                    let whole = bytes.len();
                    bytes.truncate(match (at > self.durable.len(), survives) {
                        (true, _) => 0,
                        (false, true) => whole,
                        (false, false) => chance.random_range(0..=whole),
                    });
                    lost += (whole - bytes.len()) as u64;
                    if !bytes.is_empty() {
                        Change::Write { at, bytes }.apply(&mut self.durable);
                    }
                }
                length if survives => length.apply(&mut self.durable),
                Change::Length(_) => {}
            }
        }
        lost
    }

    /// The number of bytes that can rot.
    pub(crate) fn durable_length(&self) -> usize {
        self.durable.len()
    }

    /// Flips a bit, on the disk and in what the process reads.
    pub(crate) fn flip(&mut self, at: usize, bit: u8) {
        for bytes in [&mut self.durable, &mut self.bytes] {
            if let Some(byte) = bytes.get(at) {
                bytes.write(at, &[byte ^ 1 << bit]);
            }
        }
    }
}

impl Change {
    fn apply(&self, to: &mut Pages) {
        match self {
            Change::Write { at, bytes } => to.write(*at, bytes),
            Change::Length(length) => to.resize(*length),
        }
    }
}
