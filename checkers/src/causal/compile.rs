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
    let Matches { reads, direct, .. } = match matcher.compile(limits) {
        Ok(matches) => matches,
        Err(over) => return Ok(Err(over)),
    };
    drop(writers);
    let keys = accesses.keys.clone();
    Ok(Ok(Compiled { reads_from: ReadsFrom::new(history, accesses, reads), direct, initial, keys }))
}

/// The source of one read.
enum Source {
    Row(u32),
    Initial,
    /// One of several writers, or the initial value.
    Several,
    /// The result of the read was not recorded, so it is not judged.
    Unrecorded,
    Flawed(Flaw),
}

/// The reason why no order can explain a read.
enum Flaw {
    NeverWritten,
    /// With the row of the writer.
    FailedWrite(u32),
    /// With the row of the writer.
    IntermediateWrite(u32),
    /// Only a `cas` that cannot have happened would have written the value.
    ImpossibleWrite,
    OwnLaterWrite,
    MissedOwnWrite,
}

/// The reads that have been matched so far.
#[derive(Default)]
struct Matches {
    reads: Reads,
    /// Reads that no order can explain.
    direct: Vec<Anomaly>,
    /// For each key and value with several writers: their index in [`Reads::lists`].
    list_by_version: FxHashMap<(u32, u32), u32>,
}

struct Matcher<'a> {
    history: &'a History,
    initial: u32,
    accesses: &'a Accesses,
    writers: &'a Writers,
}

impl Matcher<'_> {
    fn compile(&self, limits: &Limits) -> Result<Matches, Exhausted> {
        let mut matches = Matches::default();
        matches.reads.starts.push(0);

        let mut progress = limits.start_phase("matching reads with writes", self.history.len());
        for operation in self.history.operations() {
            progress.step()?;
            if self.has_known_reads(operation) {
                for &access in self.accesses.row(operation.id().0) {
                    self.match_access(operation, access, &mut matches);
                }
            }
            matches.reads.starts.push(matches.reads.all.len() as u32);
        }
        Ok(matches)
    }

    fn has_known_reads(&self, operation: Operation<'_>) -> bool {
        match operation.outcome() {
            Outcome::Ok => true,
            // If a `cas` happened, it saw the value that it expected.
            Outcome::Info => operation.function() == "cas" && !self.writers.is_impossible(operation.id().0),
            Outcome::Fail => false,
        }
    }

    fn match_access(&self, operation: Operation<'_>, access: Access, matches: &mut Matches) {
        let source = match access.kind {
            Kind::Read => self.source_of(operation, access),
            Kind::Own { value } if value != access.value => Source::Flawed(Flaw::MissedOwnWrite),
            Kind::Own { .. } | Kind::Write | Kind::Momentary => return,
        };

        let source = match source {
            Source::Row(writer) => writer,
            Source::Initial => NONE,
            Source::Several => self.add_choice(operation.id().0, access, matches),
            Source::Unrecorded => return,
            Source::Flawed(flaw) => {
                if matches.direct.len() < MAX_REPORTED {
                    matches.direct.push(self.anomaly(operation, access, flaw));
                }
                return;
            }
        };
        matches.reads.all.push(Read { key: access.key, source });
    }

    /// Records that the next read has several possible sources, and returns the likeliest one.
    fn add_choice(&self, row: u32, access: Access, Matches { reads, list_by_version, .. }: &mut Matches) -> u32 {
        let list = *list_by_version.entry((access.key, access.value)).or_insert_with(|| {
            reads.lists.push(self.candidates(access));
            reads.lists.len() as u32 - 1
        });

        let read_at = Writers::moment(self.history, row);
        let writers = &reads.lists[list as usize];
        let nearest = writers.partition_point(|&writer| Writers::moment(self.history, writer) < read_at) as u32;
        let or_initial = access.value == self.initial;
        let choice = Choice { read: reads.all.len() as u32, row, list, nearest, or_initial };
        reads.choices.push(choice);

        choice.candidates(&reads.lists).next().unwrap_or(NONE)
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

    fn source_of(&self, operation: Operation<'_>, access: Access) -> Source {
        let may_be_initial = access.value == self.initial;
        let written = match self.writers.of_value(access.key, access.value) {
            Some(written) if may_be_initial && (written.failed || written.momentary) => return Source::Initial,
            Some(written) if written.failed => return Source::Flawed(Flaw::FailedWrite(written.row)),
            Some(written) => written,
            None if may_be_initial => return Source::Initial,
            // The registers started with another value, and nobody wrote nil.
            None if access.value == self.accesses.nil => return Source::Unrecorded,
            None => return Source::Flawed(Flaw::NeverWritten),
        };

        let (other_writers, writer) = self.count(written, operation, access);
        match other_writers {
            0 if may_be_initial => Source::Initial,
            0 if written.repeated || self.writers.is_impossible(written.row) => Source::Flawed(Flaw::ImpossibleWrite),
            0 => Source::Flawed(Flaw::OwnLaterWrite),
            1 if may_be_initial => Source::Several,
            1 if written.momentary => Source::Flawed(Flaw::IntermediateWrite(written.row)),
            1 => Source::Row(writer),
            _ => Source::Several,
        }
    }

    fn anomaly(&self, operation: Operation<'_>, access: Access, flaw: Flaw) -> Anomaly {
        let (name, what) = match flaw {
            Flaw::ImpossibleWrite => return self.ruled_out(operation, access),
            Flaw::NeverWritten => ("ThinAirRead", "which nobody wrote".to_owned()),
            Flaw::FailedWrite(writer) if self.accesses.transactions => ("G1a", self.only_failed(writer)),
            Flaw::FailedWrite(writer) => ("aborted-read", self.only_failed(writer)),
            Flaw::IntermediateWrite(writer) => {
                ("G1b", format!("an intermediate value, which operation {} overwrote itself", self.index(writer)))
            }
            Flaw::OwnLaterWrite => ("internal", "which only it wrote, and only later".to_owned()),
            Flaw::MissedOwnWrite => ("internal", "which differs from its own last write".to_owned()),
        };
        let sources = match flaw {
            Flaw::FailedWrite(writer) | Flaw::IntermediateWrite(writer) => vec![OperationId(writer)],
            _ => Vec::new(),
        };

        let sentence = format!("{}, {what}", self.describe(operation, access));
        Anomaly { name, proof: vec![operation.id()], sources, sentence, ..Anomaly::default() }
    }

    /// Explains a value that only a `cas` of unknown outcome can have written, if none of them can have seen the value
    /// that it expected.
    fn ruled_out(&self, operation: Operation<'_>, access: Access) -> Anomaly {
        let mut proof = vec![operation.id()];
        let mut why = Vec::new();

        // The value that such a `cas` expected may in turn have only such writers.
        let mut open = vec![(access.key, access.value)];
        let mut known = open.clone();
        while let Some((key, value)) = open.pop() {
            for row in self.impossible_writers(key, value) {
                proof.push(OperationId(row));
                let Some(&expected) = self.accesses.row(row).iter().find(|access| access.kind == Kind::Read) else {
                    continue;
                };
                why.push(self.why_impossible(row, expected, value));

                let version = (expected.key, expected.value);
                if !known.contains(&version) {
                    known.push(version);
                    open.push(version);
                }
            }
        }

        proof.sort_unstable();
        proof.dedup();
        let read = self.describe(operation, access);
        let first_reason = why.first().map_or("", String::as_str);
        let sentence = format!("{read}, which no operation can have written: {first_reason}");
        Anomaly { name: "ThinAirRead", proof, sentence, why, ..Anomaly::default() }
    }

    /// Returns each `cas` that would have written the value, but cannot have happened.
    fn impossible_writers(&self, key: u32, value: u32) -> Vec<u32> {
        let mut rows = self.writers.all_of(key, value).to_vec();
        if rows.is_empty() {
            rows.extend(self.writers.of_value(key, value).map(|written| written.row));
        }
        rows.retain(|&row| self.writers.is_impossible(row));
        rows
    }

    fn why_impossible(&self, cas: u32, expected: Access, value: u32) -> String {
        let how = match self.writers.of_value(expected.key, expected.value) {
            None => "which nobody wrote".to_owned(),
            Some(by) if by.failed => self.only_failed(by.row),
            Some(by) => format!("which can only come from such an operation, like operation {}", self.index(by.row)),
        };

        let index = self.index(cas);
        let expected = self.accesses.value(self.history, expected.value);
        let wrote = self.accesses.value(self.history, value);
        format!(
            "operation {index}, whose outcome is unknown, can have written {wrote} only after reading {expected}, {how}"
        )
    }

    fn only_failed(&self, writer: u32) -> String {
        format!("which only operation {} tried to write, and it failed", self.index(writer))
    }

    fn describe(&self, operation: Operation<'_>, access: Access) -> String {
        let value = self.accesses.value(self.history, access.value);
        let place = self.accesses.keys[access.key as usize].as_ref().map(|key| format!(" from key {key}"));
        let place = place.unwrap_or_default();
        format!("client {} read {value}{place} in operation {}", operation.client(), operation.index())
    }

    fn index(&self, row: u32) -> u64 {
        self.history.operation(OperationId(row)).index()
    }
}
