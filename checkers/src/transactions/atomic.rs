//! **Atomic visibility**: a transaction that observes one write of another observes all of them.
//!
//! ```text
//!   T2: w x 1, w y 1        T: r x → 1, r y → 0     T observes T2, but reads y from T1: then T2 came before T1.
//!   T1: w y 0                                       If T1 must also come before T2, T saw half of T2: fractured-read.
//! ```
//!
//! *Method:* if a transaction T reads something from T2, and reads y from T1, and T2 wrote y as well, then T2 comes
//! before T1. If T1 is the initial state, that is impossible. Otherwise the dependencies together with these edges must
//! be acyclic. If a cycle needs only reads that T performed *after* it observed T2, it is a `non-monotonic-read`, which
//! already violates monotonic atomic view. The method is complete as far as the version order is known: any order that
//! respects these edges satisfies read atomic.
//!
//! *Source:* Biswas & Enea (OOPSLA 2019), read committed and read atomic. Session order is left out, following the
//! definition of read atomic by Bailis et al. (VLDB 2014).
//!
//! *Cost:* for each pair of a transaction and one that it read from, the writes of the latter or the reads of the
//! former, whichever are fewer.

use rustc_hash::FxHashSet;

use crate::History;
use crate::levels::weakest_ruled_out;
use crate::verdict::Anomaly;

use super::allowance::{Allowance, Late};
use super::cycles::{self, Cycle};
use super::dependencies::{Dependency, Kind};
use super::explain::Explainer;
use super::list_append::{index, rows_of_writes};
use super::micro::{self, MicroOperations};
use super::{Found, NONE, Workload};

/// The source of a read, if it is another transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Initial,
    /// The transaction of this row.
    Row(u32),
    /// Ambiguous or missing.
    Unknown,
}

/// Finds non-monotonic and fractured reads.
pub(super) fn find(
    history: &History,
    micro: &MicroOperations<'_>,
    dependencies: &[Dependency],
    explainer: &Explainer<'_, '_>,
    allowance: &mut Allowance,
) -> Vec<Anomaly> {
    let weakest = weakest_ruled_out("non-monotonic-read");
    if !allowance.may_begin("the search for fractured reads", 40 * micro.kind.len(), weakest) {
        return Vec::new();
    }

    let mut reads = Reads {
        history,
        micro,
        workload: explainer.workload,
        rows: rows_of_writes(micro),
        is_outer: vec![false; micro.kind.len()],
        read_by: vec![(NONE, 0, Source::Unknown); micro.key_bound()],
        compared_for: vec![NONE; history.len()],
        writes_of_large: FxHashSet::default(),
        found: Found::default(),
        ordered: Vec::new(),
        other: Vec::new(),
    };
    let is_whole = reads.all(allowance).is_ok();
    let mut ordered = std::mem::take(&mut reads.ordered);
    let mut other = std::mem::take(&mut reads.other);
    let mut anomalies = std::mem::take(&mut reads.found.0);
    if !is_whole {
        allowance.skip(weakest, "time ran out in the search for fractured reads".to_owned());
        return anomalies;
    }
    if ordered.is_empty() && other.is_empty() {
        return anomalies;
    }

    // Only ww and wr edges count: not sessions, real time or overwritten reads.
    let is_version = |edge: &&Dependency| matches!(edge.kind, Kind::WriteRead | Kind::WriteWrite);
    let versions: Vec<Dependency> = dependencies.iter().filter(is_version).copied().collect();
    let non_monotonic = cycles::seen("non-monotonic-read", history.len(), &versions, &ordered, allowance);
    let is_monotonic = non_monotonic.is_none();
    let explain = |cycle: Cycle| explainer.cycle_seen(&cycle, |step| reads.reader_of(step));
    anomalies.extend(non_monotonic.map(explain));

    // A non-monotonic read already rules out every level that a fractured read does.
    if is_monotonic && !other.is_empty() {
        ordered.append(&mut other);
        let fractured = cycles::seen("fractured-read", history.len(), &versions, &ordered, allowance);
        anomalies.extend(fractured.map(explain));
    }
    anomalies
}

/// If a transaction reads a key more often, only its last reads are compared. Without the limit, thousands of reads of
/// one key with different results would take quadratic time.
const READS_OF_A_KEY: usize = 16;

/// Transactions with more writes are searched by key instead of being scanned.
const LARGE: usize = 16;

struct Reads<'a, 'h> {
    history: &'h History,
    micro: &'a MicroOperations<'h>,
    workload: Workload,
    rows: Vec<u32>,
    /// For each micro-operation: true if it reads a key that its transaction has not written before.
    is_outer: Vec<bool>,
    /// For each key: the last transaction that read it, its micro-operation, and the source.
    read_by: Vec<(u32, usize, Source)>,
    /// For each row: the last reader with which the transaction was compared.
    compared_for: Vec<u32>,
    /// The row and the key of each final write, for large transactions.
    writes_of_large: FxHashSet<(u32, u32)>,
    found: Found,
    /// Edges that follow from reads after the transaction had observed the other one.
    ordered: Vec<Dependency>,
    /// Edges that follow from all other reads.
    other: Vec<Dependency>,
}

impl Reads<'_, '_> {
    fn all(&mut self, allowance: &Allowance) -> Result<(), Late> {
        let micro = self.micro;
        for row in (0..micro.rows()).filter(|&row| micro.of(row).len() > LARGE) {
            let last = micro.of(row).filter(|&at| micro.is_final(at as u32));
            self.writes_of_large.extend(last.map(|at| (row, micro.key[at])));
        }

        let mut outer: Vec<usize> = Vec::new();
        for row in 0..micro.rows() {
            allowance.check_time(row as usize)?;
            self.find_outer_reads(row, &mut outer);
            // It takes one read to observe a transaction, and another one to miss it.
            if outer.len() >= 2 {
                self.compare_with_sources(row, &outer);
            }
        }
        Ok(())
    }

    /// Replaces `outer` by the reads of keys that the transaction has not written before.
    fn find_outer_reads(&mut self, row: u32, outer: &mut Vec<usize>) {
        let micro = self.micro;
        outer.clear();
        for at in micro.of(row).filter(|&at| micro.kind[at] == micro::Kind::Read) {
            let before = micro.previous[at];
            self.is_outer[at] = before == NONE || self.is_outer[before as usize];
            if self.is_outer[at] {
                outer.push(at);
            }
        }
    }

    /// Compares the `outer` reads of a transaction with each transaction that it observed, once.
    fn compare_with_sources(&mut self, row: u32, outer: &[usize]) {
        for &at in outer {
            self.read_by[self.micro.key[at] as usize] = (row, at, self.source(at));
        }

        for &seen in outer {
            let Source::Row(writer) = self.source(seen) else { continue };
            if writer != row && self.compared_for[writer as usize] != row {
                self.compared_for[writer as usize] = row;
                self.compare_common_keys(row, seen, writer, outer);
            }
        }
    }

    /// Finds the keys that `writer` wrote and `row` read, by scanning the smaller of the two, and compares their reads.
    fn compare_common_keys(&mut self, row: u32, seen: usize, writer: u32, outer: &[usize]) {
        let micro = self.micro;
        if micro.of(writer).len() <= LARGE.max(outer.len()) {
            for write in micro.of(writer).filter(|&at| micro.is_final(at as u32)) {
                self.compare(row, seen, writer, micro.key[write]);
            }
            return;
        }

        for &read in outer {
            if self.writes_of_large.contains(&(writer, micro.key[read])) {
                self.compare(row, seen, writer, micro.key[read]);
            }
        }
    }

    /// Returns the transaction that observed `step.from` and read the key from `step.to`.
    fn reader_of(&self, step: &Dependency) -> u32 {
        if step.kind != Kind::Seen {
            return NONE;
        }
        let shows = |at: usize, writer: u32| self.is_outer[at] && self.source(at) == Source::Row(writer);
        let is_it = |&row: &u32| {
            let reads = || self.micro.of(row);
            reads().any(|at| self.micro.key[at] == step.key && shows(at, step.to))
                && reads().any(|at| shows(at, step.from))
        };
        (0..self.micro.rows()).find(is_it).unwrap_or(NONE)
    }

    fn source(&self, at: usize) -> Source {
        let (micro, value) = (self.micro, self.micro.value[at]);
        let is_register = self.workload == Workload::RwRegister;
        if is_register && micro.is_repeated(micro.key[at], value) {
            return Source::Unknown;
        }
        let is_initial = if is_register { value == 0 } else { micro.lists[value as usize].is_empty() };
        match (is_initial, micro.source[at]) {
            (true, NONE) => Source::Initial,
            (true, _) | (_, NONE) => Source::Unknown,
            (false, write) => Source::Row(self.rows[write as usize]),
        }
    }

    /// Compares the reads of a transaction that observed `writer`, for a key that `writer` wrote as well.
    fn compare(&mut self, row: u32, seen: usize, writer: u32, key: u32) {
        let (reader, mut at, mut from) = self.read_by[key as usize];
        if reader != row {
            return;
        }
        // Each read of the same key may return a different value.
        for _ in 0..READS_OF_A_KEY {
            self.compare_read(row, seen, writer, at, from);
            let before = self.micro.previous[at];
            if before == NONE || !self.is_outer[before as usize] {
                return;
            }
            at = before as usize;
            from = self.source(at);
        }
    }

    fn compare_read(&mut self, row: u32, seen: usize, writer: u32, at: usize, from: Source) {
        let key = self.micro.key[at];
        match from {
            Source::Unknown => {}
            Source::Initial => {
                let name = if at > seen { "non-monotonic-read" } else { "fractured-read" };
                self.found.add(name, &[row, writer], || {
                    let (one, two) = (index(self.history, row), index(self.history, writer));
                    let key = self.micro.key_value(key);
                    format!("transaction #{one} saw a write of #{two}, but read the initial value of key {key}, which #{two} wrote too")
                });
            }
            Source::Row(from) if from == writer || from == row => {}
            Source::Row(from) => {
                let edge = Dependency { from: writer, to: from, kind: Kind::Seen, key };
                if at > seen { self.ordered.push(edge) } else { self.other.push(edge) }
            }
        }
    }
}
