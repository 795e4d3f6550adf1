//! From a history to **reads-from**: the write that each read returned, and the reads that no order can explain.
//!
//! ```text
//!   read, write, cas, txn ──accesses──► writers of each value ──► each read: the initial value, one writer,
//!                                                                 no writer (ThinAirRead),
//!                                                                 a failed writer (aborted-read, G1a),
//!                                                                 an intermediate write of a transaction (G1b),
//!                                                                 several writers: a choice (`choices.rs`)
//! ```
//!
//! `fail` operations did not happen. `info` operations happened if something read their writes (`execution.rs`); the
//! results of their reads are unknown, except that a `cas` which happened saw the value that it expected. A transaction
//! that reads its own writes must see the last one (internal). *Cost:* linear.

use rustc_hash::FxHashMap;

use super::accesses::{Access, Accesses, Kind};
use super::execution::{Choice, Reads, ReadsFrom};
use super::limits::{Exhausted, Limits};
use super::sessions::{NONE, Read};
use super::writers::{WriteRecord, Writers};
use crate::History;
use crate::history::{Operation, OperationId, Outcome, Value};
use crate::model::ModelMismatch;
use crate::verdict::Anomaly;

/// A history in the form that the checks work on.
pub(super) struct Compiled {
    pub reads_from: ReadsFrom,
    /// Reads that no order can explain.
    pub direct: Vec<Anomaly>,
    /// The id of the initial value among the accesses.
    pub initial: u32,
    /// Key names, indexed by [`Sessions::key_name`](super::sessions::Sessions::key_name).
    pub keys: Vec<Option<Value>>,
}

/// Maximum number of reported direct anomalies.
const MAX_REPORTED: usize = 16;

pub(super) fn compile(
    history: &History,
    initial: &Value,
    limits: &Limits,
) -> Result<Result<Compiled, Exhausted>, ModelMismatch> {
    let accesses = match Accesses::new(history, limits)? {
        Ok(accesses) => accesses,
        Err(over) => return Ok(Err(over)),
    };
    let initial = accesses.id_of(history, initial);
    let writers = Writers::new(history, &accesses, initial);
    let matcher = Matcher { history, initial, accesses: &accesses, writers: &writers };
    let read = match matcher.compile(limits) {
        Ok(read) => read,
        Err(over) => return Ok(Err(over)),
    };
    drop(writers);
    let (reads, direct) = read;
    let keys = accesses.keys.clone();
    Ok(Ok(Compiled { reads_from: ReadsFrom::new(history, accesses, reads), direct, initial, keys }))
}

/// The source of one read.
enum Source {
    Row(u32),
    Initial,
    /// One of several writers, or the initial value.
    Several,
    /// No source: the read is not judged, or it is an anomaly by itself.
    Nothing,
}

struct Matcher<'a> {
    history: &'a History,
    initial: u32,
    accesses: &'a Accesses,
    writers: &'a Writers,
}

impl Matcher<'_> {
    fn compile(&self, limits: &Limits) -> Result<(Reads, Vec<Anomaly>), Exhausted> {
        let (history, accesses) = (self.history, self.accesses);
        let mut direct = Vec::new();
        let mut reads = Reads { starts: vec![0], ..Reads::default() };
        let mut list_of: FxHashMap<(u32, u32), u32> = FxHashMap::default();
        let mut progress = limits.start_phase("matching reads with writes", history.len());
        for operation in history.operations() {
            progress.step()?;
            let row = operation.id().0;
            let is_known = match operation.outcome() {
                Outcome::Ok => true,
                Outcome::Info => operation.function() == "cas" && !self.writers.is_impossible(row),
                Outcome::Fail => false,
            };
            for access in accesses.row(row).iter().filter(|_| is_known) {
                match access.kind {
                    Kind::Write | Kind::Momentary => continue,
                    Kind::Own { value } => {
                        if value != access.value && direct.len() < MAX_REPORTED {
                            let what = "which differs from its own last write";
                            direct.push(self.internal(operation, *access, what));
                        }
                        continue;
                    }
                    Kind::Read => {}
                }
                let source = match self.source_of(operation, *access, &mut direct) {
                    Source::Row(source) => source,
                    Source::Initial => NONE,
                    Source::Nothing => continue,
                    Source::Several => {
                        let list = *list_of.entry((access.key, access.value)).or_insert_with(|| {
                            reads.lists.push(self.candidates(*access));
                            reads.lists.len() as u32 - 1
                        });
                        let own = Writers::moment(history, row);
                        let below = |&writer: &u32| Writers::moment(history, writer) < own;
                        let choice = Choice {
                            read: reads.all.len() as u32,
                            row,
                            list,
                            nearest: reads.lists[list as usize].partition_point(below) as u32,
                            or_initial: access.value == self.initial,
                        };
                        let first = choice.candidates(&reads.lists).next().unwrap_or(NONE);
                        reads.choices.push(choice);
                        first
                    }
                };
                reads.all.push(Read { key: access.key, source });
            }
            reads.starts.push(reads.all.len() as u32);
        }
        Ok((reads, direct))
    }

    /// Lists the rows that may have left the value of a read in its key, in order of time.
    fn candidates(&self, access: Access) -> Vec<u32> {
        let mut rows: Vec<u32> = match self.writers.of_value(access.key, access.value) {
            Some(written) if written.repeated => self.writers.all_of(access.key, access.value).to_vec(),
            written => written.map(|written| written.row).into_iter().collect(),
        };
        rows.retain(|&row| !self.writers.is_impossible(row));
        rows.sort_by_key(|&row| Writers::moment(self.history, row));
        rows
    }

    /// Counts the other operations that may have left the value in the key (2 stands for "several"), and returns one of
    /// them.
    fn count(&self, written: WriteRecord, operation: Operation<'_>, access: Access) -> (usize, u32) {
        let counts = |row: u32| row != operation.id().0 && !self.writers.is_impossible(row);
        if !written.repeated {
            return (usize::from(counts(written.row)), written.row);
        }
        let mut all = self.writers.all_of(access.key, access.value).iter().copied().filter(|&row| counts(row));
        match all.next() {
            None => (0, written.row),
            Some(one) => (1 + usize::from(all.next().is_some()), one),
        }
    }

    fn source_of(&self, operation: Operation<'_>, access: Access, direct: &mut Vec<Anomaly>) -> Source {
        let written = self.writers.of_value(access.key, access.value);
        let index = |row: u32| self.history.operation(OperationId(row)).index();
        let describe = || self.describe(operation, access);
        let mut report = |name, writers: &[u32], what: &str| {
            if direct.len() < MAX_REPORTED {
                let sources = writers.iter().copied().map(OperationId).collect();
                let sentence = format!("{}, {what}", describe());
                direct.push(Anomaly { name, proof: vec![operation.id()], sources, sentence, ..Anomaly::default() });
            }
            Source::Nothing
        };
        let aborted = if self.accesses.transactions { "G1a" } else { "aborted-read" };
        let may_be_initial = access.value == self.initial;
        let Some(written) = written.filter(|written| !may_be_initial || !(written.failed || written.momentary)) else {
            if may_be_initial {
                return Source::Initial;
            }
            if access.value == self.accesses.nil {
                // The registers started with another value and nobody wrote nil, so the result of this read was not
                // recorded.
                return Source::Nothing;
            }
            return report("ThinAirRead", &[], "which nobody wrote");
        };
        if written.failed {
            let what = format!("which only operation {} tried to write, and it failed", index(written.row));
            return report(aborted, &[written.row], &what);
        }
        let (count, one) = self.count(written, operation, access);
        if count > 1 || count == 1 && may_be_initial {
            return Source::Several;
        }
        if may_be_initial {
            return Source::Initial;
        }
        if count == 0 && (written.repeated || self.writers.is_impossible(written.row)) {
            return self.ruled_out(operation, access, direct);
        }
        if count == 0 {
            if direct.len() < MAX_REPORTED {
                direct.push(self.internal(operation, access, "which only it wrote, and only later"));
            }
            return Source::Nothing;
        }
        if written.momentary {
            let what = format!("an intermediate value, which operation {} overwrote itself", index(written.row));
            return report("G1b", &[written.row], &what);
        }
        Source::Row(one)
    }

    /// Reports a value that only a `cas` of unknown outcome can have written, if none of them can have seen the value
    /// that it expected.
    fn ruled_out(&self, operation: Operation<'_>, access: Access, direct: &mut Vec<Anomaly>) -> Source {
        if direct.len() >= MAX_REPORTED {
            return Source::Nothing;
        }
        let index = |row: u32| self.history.operation(OperationId(row)).index();
        let (mut proof, mut why) = (vec![operation.id()], Vec::new());
        let mut open = vec![(access.key, access.value)];
        let mut known = open.clone();
        while let Some((key, value)) = open.pop() {
            let all = self.writers.all_of(key, value);
            let one = self.writers.of_value(key, value).map(|written| written.row);
            let rows: Vec<u32> = if all.is_empty() { one.into_iter().collect() } else { all.to_vec() };
            for row in rows.into_iter().filter(|&row| self.writers.is_impossible(row)) {
                proof.push(OperationId(row));
                let Some(read) = self.accesses.row(row).iter().find(|access| access.kind == Kind::Read) else {
                    continue;
                };
                let expected = self.accesses.value(self.history, read.value);
                let wrote = self.accesses.value(self.history, value);
                let how = match self.writers.of_value(read.key, read.value) {
                    None => "which nobody wrote".to_owned(),
                    Some(by) if by.failed => {
                        format!("which only operation {} tried to write, and it failed", index(by.row))
                    }
                    Some(by) => format!("which can only come from such an operation, like operation {}", index(by.row)),
                };
                why.push(format!(
                    "operation {}, whose outcome is unknown, can have written {wrote} only after reading {expected}, {how}",
                    index(row)
                ));
                if !known.contains(&(read.key, read.value)) {
                    known.push((read.key, read.value));
                    open.push((read.key, read.value));
                }
            }
        }
        proof.sort_unstable();
        proof.dedup();
        let sentence = format!(
            "{}, which no operation can have written: {}",
            self.describe(operation, access),
            why.first().map_or("", |why| why)
        );
        direct.push(Anomaly { name: "ThinAirRead", proof, sentence, why, ..Anomaly::default() });
        Source::Nothing
    }

    fn describe(&self, operation: Operation<'_>, access: Access) -> String {
        let value = self.accesses.value(self.history, access.value);
        let place = self.accesses.keys[access.key as usize].as_ref().map(|key| format!(" from key {key}"));
        let place = place.unwrap_or_default();
        format!("process {} read {value}{place} in operation {}", operation.client(), operation.index())
    }

    fn internal(&self, operation: Operation<'_>, access: Access, what: &str) -> Anomaly {
        let sentence = format!("{}, {what}", self.describe(operation, access));
        Anomaly { name: "internal", proof: vec![operation.id()], sentence, ..Anomaly::default() }
    }
}
