//! The **writers of each value**, and so the possible sources of a read.
//!
//! ```text
//!   x := 1 (ok)   x := 1 (ok)   x → 1         two candidates
//!   x := 1 (fail)               x → 1         no valid writer: aborted-read
//!   cas x [0 2] (info)          x → 2         the cas, if some operation may have written 0; otherwise none
//! ```
//!
//! A failed operation wrote nothing. One of unknown outcome may have written, but a `cas` only if its expected value
//! may have been there. If nobody can have written that value, the `cas` did not happen, and values that only it would
//! have written were never written.
//!
//! *Cost:* linear.

use rustc_hash::{FxHashMap, FxHashSet};

use super::accesses::{Accesses, Kind};
use super::sessions::NONE;
use crate::History;
use crate::history::{OperationId, Outcome};

/// A write of a value to a key.
#[derive(Clone, Copy)]
pub(super) struct WriteRecord {
    pub row: u32,
    pub failed: bool,
    /// True if the same operation overwrote the value.
    pub momentary: bool,
    /// True if other operations may have written the same value; [`Writers::all_of`] lists them all.
    pub repeated: bool,
}

/// The writers of each value. Most values are written to only one key, and for those the value id is enough.
pub(super) struct Writers {
    first: Vec<(u32, WriteRecord)>,
    others: FxHashMap<(u32, u32), WriteRecord>,
    /// For each key and value that several operations may have written: the rows of these operations.
    repeated: FxHashMap<(u32, u32), Vec<u32>>,
    /// Each `cas` of unknown outcome that cannot have happened.
    impossible: FxHashSet<u32>,
}

impl Writers {
    pub(crate) fn new(history: &History, accesses: &Accesses, initial: u32) -> Writers {
        let nobody = (NONE, WriteRecord { row: NONE, failed: true, momentary: false, repeated: false });
        let mut writers = Writers {
            first: vec![nobody; accesses.values],
            others: FxHashMap::default(),
            repeated: FxHashMap::default(),
            impossible: FxHashSet::default(),
        };

        let mut uncertain_cas = Vec::new();
        for operation in history.operations() {
            let row = operation.id().0;
            let failed = operation.outcome() == Outcome::Fail;
            if operation.outcome() == Outcome::Info && operation.function() == "cas" {
                uncertain_cas.push(row);
            }
            for access in accesses.row(row) {
                let momentary = match access.kind {
                    Kind::Write => false,
                    Kind::Momentary => true,
                    Kind::Read | Kind::Own { .. } => continue,
                };
                let fresh = WriteRecord { row, failed, momentary, repeated: false };
                writers.record((access.key, access.value), fresh);
            }
        }

        if !uncertain_cas.is_empty() {
            writers.rule_out(accesses, &uncertain_cas, initial);
        }
        writers
    }

    /// Adds a write of a value to a key, and merges it with the known writes of that value.
    fn record(&mut self, (key, value): (u32, u32), fresh: WriteRecord) {
        let (first_key, first_write) = &mut self.first[value as usize];
        if *first_key == NONE {
            *first_key = key;
            *first_write = fresh;
            return;
        }

        let known = if *first_key == key { first_write } else { self.others.entry((key, value)).or_insert(fresh) };
        if known.row == fresh.row {
            known.momentary &= fresh.momentary;
            return;
        }

        // A write that remains in the key takes precedence over an intermediate one, and any write over a failed one.
        let rank = |written: &WriteRecord| (written.failed, written.momentary);
        match (rank(known), rank(&fresh)) {
            ((false, false), (false, false)) => {
                let all = self.repeated.entry((key, value)).or_insert_with(|| vec![known.row]);
                if all.last() != Some(&fresh.row) {
                    all.push(fresh.row);
                }
                known.repeated = true;
            }
            (old, new) if new < old => *known = fresh,
            _ => {}
        }
    }

    /// Finds each `cas` of unknown outcome that cannot have seen its expected value.
    fn rule_out(&mut self, accesses: &Accesses, uncertain: &[u32], initial: u32) {
        let expected = |row: u32| accesses.row(row).iter().find(|access| access.kind == Kind::Read);
        let mut rows_expecting: FxHashMap<(u32, u32), Vec<u32>> = FxHashMap::default();
        let mut open: Vec<u32> = Vec::new();
        for &row in uncertain {
            let Some(read) = expected(row) else { continue };
            rows_expecting.entry((read.key, read.value)).or_default().push(row);
            open.push(row);
        }

        while let Some(row) = open.pop() {
            let Some(read) = expected(row) else { continue };
            let place = (read.key, read.value);
            if read.value == initial || self.impossible.contains(&row) || self.is_possible(place, row) {
                continue;
            }

            // Each `cas` that expects the value which this one would have written is checked again.
            self.impossible.insert(row);
            let written = accesses.row(row).iter().filter(|access| access.kind == Kind::Write);
            open.extend(written.filter_map(|write| rows_expecting.get(&(write.key, write.value))).flatten());
        }
    }

    /// True if an operation other than `but` may have left the value in the key.
    fn is_possible(&self, (key, value): (u32, u32), but: u32) -> bool {
        let counts = |row: u32| row != but && !self.impossible.contains(&row);
        match self.of_value(key, value) {
            Some(written) if written.repeated => self.all_of(key, value).iter().any(|&row| counts(row)),
            Some(written) => !written.failed && !written.momentary && counts(written.row),
            None => false,
        }
    }

    /// Returns the first writer of a value with the highest precedence: remaining, intermediate, failed.
    pub(crate) fn of_value(&self, key: u32, value: u32) -> Option<WriteRecord> {
        let (first, written) = self.first[value as usize];
        let found = if first == key { Some(written) } else { self.others.get(&(key, value)).copied() };
        found.filter(|written| written.row != NONE)
    }

    /// Returns all rows that may have left the value in the key, in order of invocation; empty unless the value is
    /// [repeated](WriteRecord::repeated).
    pub(crate) fn all_of(&self, key: u32, value: u32) -> &[u32] {
        self.repeated.get(&(key, value)).map_or(&[], |rows| rows)
    }

    pub(crate) fn is_impossible(&self, row: u32) -> bool {
        !self.impossible.is_empty() && self.impossible.contains(&row)
    }

    /// Returns a row's position in time, to guess which writer a read saw: its completion, or its invocation if it did
    /// not end `ok`.
    pub(crate) fn moment(history: &History, row: u32) -> u32 {
        let operation = history.operation(OperationId(row));
        if operation.outcome() == Outcome::Ok { operation.completed() } else { operation.invoked() }
    }
}
