//! Files that reach their disk through a page cache, in atomic sectors. Real databases rely on that.
//!
//! A sync covers whole pages. After a power loss, each sector has a content that it had at some time since its last sync.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{Change, Content, Inode};
use crate::simulation::disk::file_system::pages::{PAGE, Pages, aligned};

const SECTOR: usize = 512;

impl Inode {
    /// A file with atomic sectors, whose present content is durable.
    pub fn with_sectors(number: u64, bytes: Pages) -> Inode {
        Inode::new(Content { number, has_sectors: true, durable: bytes.clone(), bytes, ..Content::default() })
    }
}

impl Content {
    /// Records a write as one change for each page.
    pub fn write_pages(&mut self, at: usize, bytes: &[u8]) {
        for part in aligned(at..at + bytes.len(), PAGE) {
            // A page whose sync has failed becomes dirty again as a whole.
            let start = part.start - part.start % PAGE;
            let has_failed = self.failed.extract_if(.., |failed| failed.start / PAGE == start / PAGE).count() > 0;
            if has_failed && start < self.bytes.len() {
                let page = self.bytes.page(start).to_vec();
                self.write(start, &page, Duration::ZERO);
            }

            self.write(part.start, &bytes[part.start - at..part.end - at], Duration::ZERO);
        }
    }

    /// The offsets of the pages whose sync has failed.
    pub fn failed_pages(&self) -> impl Iterator<Item = usize> {
        self.failed.iter().map(|failed| failed.start - failed.start % PAGE)
    }

    /// Like [`Content::end_sync`], for the pages that overlap a range.
    pub fn end_sync_of(&mut self, range: Range<usize>, until: u64, succeeded: bool) {
        let pages = range.start / PAGE..range.end.div_ceil(PAGE);
        // Every sync commits the length. An earlier write must not come back after a truncation, so it is covered too.
        let is_resize = |(number, change): &(u64, Change)| *number < until && matches!(change, Change::Length(_));
        let last_resize = self.unsynced.iter().rposition(is_resize);

        for (position, (number, change)) in std::mem::take(&mut self.unsynced).into_iter().enumerate() {
            let is_in_range = matches!(change, Change::Write { at, .. } if pages.contains(&(at / PAGE)));
            let is_covered = number < until && (is_in_range || Some(position) <= last_resize);

            match change {
                _ if !is_covered => self.unsynced.push_back((number, change)),
                Change::Write { at, bytes } if !succeeded => self.failed.push(at..at + bytes.len()),
                _ => change.apply(&mut self.durable),
            }
        }
    }

    /// Applies the unsynced changes that survive. Returns the number of lost bytes.
    pub(super) fn tear_sectors(&mut self, rate: f64, chance: &mut Xoshiro256PlusPlus) -> u64 {
        let mut tear =
            Tear { durable: &mut self.durable, chance, rate, outdated: BTreeSet::new(), may_grow: true, lost: 0 };
        for (_, change) in self.unsynced.drain(..) {
            match change {
                Change::Length(length) => tear.resize(length),
                Change::Write { at, bytes } => tear.write(at, &bytes),
            }
        }
        tear.lost
    }
}

/// Decides, change by change, what reaches the disk before a power loss.
struct Tear<'a> {
    durable: &'a mut Pages,
    chance: &'a mut Xoshiro256PlusPlus,
    /// The probability that a change of the length or of a sector survives.
    rate: f64,
    /// A sector that has missed one write has missed the later ones too.
    outdated: BTreeSet<usize>,
    /// After a lost extension, a write would give the file a length that it never had.
    may_grow: bool,
    /// In bytes.
    lost: u64,
}

impl Tear<'_> {
    fn resize(&mut self, length: usize) {
        if self.chance.random_bool(self.rate) {
            self.durable.resize(length);
        } else if length < self.durable.len() {
            // The writes after a truncation go to new blocks, so they are lost with it.
            self.rate = 0.0;
        } else {
            self.may_grow = false;
        }
    }

    fn write(&mut self, at: usize, bytes: &[u8]) {
        for part in aligned(at..at + bytes.len(), SECTOR) {
            let sector = part.start / SECTOR;
            // A file grows only by data that has reached the disk.
            let needed_length = if self.may_grow { part.start } else { part.end };
            let may_survive = needed_length <= self.durable.len() && !self.outdated.contains(&sector);

            if may_survive && self.chance.random_bool(self.rate) {
                self.durable.write(part.start, &bytes[part.start - at..part.end - at]);
            } else {
                self.outdated.insert(sector);
                self.lost += part.len() as u64;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::chance::Seed;
    use crate::simulation::disk::file_system::Appends;

    /// The contents that power losses leave of a file of ones.
    fn outcomes(length: usize, change: impl Fn(&mut Content)) -> BTreeSet<Vec<u8>> {
        outcomes_with(Appends::Ordered, length, change)
    }

    fn outcomes_with(appends: Appends, length: usize, change: impl Fn(&mut Content)) -> BTreeSet<Vec<u8>> {
        let outcome = |seed| {
            let inode = Inode::with_sectors(1, Pages::from(&vec![1; length][..]));
            let mut content = inode.content();
            change(&mut content);
            content.lose_power(appends, &mut Seed(seed).stream("loss"));
            content.bytes.to_vec()
        };
        (0..200).map(outcome).collect()
    }

    #[test]
    fn a_write_tears_only_between_sectors() {
        let expected = [[1, 1], [1, 2], [2, 1], [2, 2]].map(|sectors| sectors.map(|byte| [byte; SECTOR]).concat());
        assert_eq!(outcomes(2 * SECTOR, |file| file.write_pages(0, &[2; 2 * SECTOR])), expected.into());
    }

    #[test]
    fn a_sector_keeps_the_order_of_its_writes() {
        let found = outcomes(2, |file| {
            file.write_pages(1, &[2]);
            file.write_pages(0, &[3]);
        });
        assert_eq!(found, [vec![1, 1], vec![1, 2], vec![3, 2]].into());
    }

    #[test]
    fn a_rewritten_file_never_mixes_with_the_old_one() {
        let found = outcomes(2, |file| {
            file.set_length(0, Duration::ZERO);
            file.write_pages(0, &[2]);
        });
        assert_eq!(found, [vec![1, 1], vec![], vec![2]].into());
    }

    #[test]
    fn an_extended_file_has_its_old_length_or_its_new_one() {
        let found = outcomes(0, |file| {
            file.set_length(2, Duration::ZERO);
            file.write_pages(0, &[2]);
        });
        assert_eq!(found, [vec![], vec![0, 0], vec![2, 0]].into());
    }

    #[test]
    fn an_append_may_leave_zeros_except_on_the_disk_of_a_stored_plan() {
        let append = |file: &mut Content| file.write_pages(1, &[2]);
        assert_eq!(outcomes(1, append), [vec![1], vec![1, 2]].into());
        assert_eq!(outcomes_with(Appends::MayLeaveZeros, 1, append), [vec![1], vec![1, 0], vec![1, 2]].into());
    }

    #[test]
    fn a_write_back_covers_the_changes_before_the_previous_one() {
        let found = outcomes(2, |file| {
            file.write_pages(0, &[2]);
            file.write_back();
            file.write_pages(1, &[3]);
            file.write_back();
        });
        assert_eq!(found, [vec![2, 1], vec![2, 3]].into());
    }

    #[test]
    fn a_sync_of_a_range_covers_only_its_pages() {
        let found = outcomes(2 * PAGE, |file| {
            file.write_pages(PAGE - 1, &[2, 2]);
            file.end_sync_of(0..1, file.changes(), true);
        });
        assert_eq!(Vec::from_iter(found.iter().map(|bytes| &bytes[PAGE - 1..=PAGE])), [[2, 1], [2, 2]]);
    }

    #[test]
    fn a_failed_page_is_lost_unless_it_is_written_again() {
        let found = outcomes(2 * PAGE, |file| {
            file.write_pages(PAGE - 1, &[2, 2]);
            file.end_sync_of(0..2 * PAGE, file.changes(), false);
            file.write_pages(0, &[3]);
            file.end_sync_of(0..2 * PAGE, file.changes(), true);
        });
        assert_eq!(Vec::from_iter(found.iter().map(|bytes| &bytes[PAGE - 1..=PAGE])), [[2, 1]]);
    }
}
