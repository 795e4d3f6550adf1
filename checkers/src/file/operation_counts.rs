//! Rejects a pass that tested nothing, by counting the operations whose answers could have been wrong.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use crate::check::Subject;
use crate::history::ValueId;
use crate::model::ModelKind;
use crate::{History, Operation, OperationId, Outcome, Value};

/// The outcomes of the operations, for each function.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OperationCounts(BTreeMap<String, Outcomes>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    pub ok: usize,
    pub fail: usize,
    pub info: usize,
    /// The operations among `ok` whose answers were not recorded.
    pub unrecorded: usize,
}

/// The counts of no operations.
pub(super) static NONE: OperationCounts = OperationCounts(BTreeMap::new());

impl OperationCounts {
    /// Counts the wanted operations of a history.
    pub(super) fn new(history: &History, subject: Subject, is_wanted: impl Fn(OperationId) -> bool) -> OperationCounts {
        // These objects never return nil, so nil means that the answer is missing.
        let is_filled = matches!(subject.model_kind(), Some(ModelKind::Set | ModelKind::Counter));

        let mut functions: FxHashMap<ValueId, (&str, Outcomes)> = FxHashMap::default();
        for operation in history.operations().filter(|operation| is_wanted(operation.id())) {
            let entry = functions.entry(operation.function_id());
            let (function, outcomes) = entry.or_insert_with(|| (operation.function(), Outcomes::default()));
            match operation.outcome() {
                Outcome::Ok if is_filled && *function == "read" && operation.result_id() == ValueId::NIL => {
                    outcomes.ok += 1;
                    outcomes.unrecorded += 1;
                }
                Outcome::Ok => outcomes.ok += 1,
                Outcome::Fail => outcomes.fail += 1,
                Outcome::Info => outcomes.info += 1,
            }
        }

        OperationCounts(functions.into_values().map(|(name, outcomes)| (name.to_owned(), outcomes)).collect())
    }

    pub(super) fn and(mut self, others: &OperationCounts) -> OperationCounts {
        for (name, of) in &others.0 {
            let all = self.0.entry(name.clone()).or_default();
            all.ok += of.ok;
            all.fail += of.fail;
            all.info += of.info;
            all.unrecorded += of.unrecorded;
        }
        self
    }

    /// The name of each function, with its outcomes.
    pub fn functions(&self) -> impl Iterator<Item = (&str, Outcomes)> {
        self.0.iter().map(|(name, outcomes)| (name.as_str(), *outcomes))
    }

    /// The number of all operations.
    pub fn operations(&self) -> usize {
        self.0.values().map(|of| of.ok + of.fail + of.info).sum()
    }

    /// Explains why a valid verdict would mean little. Returns `None` if enough operations were observed.
    pub(super) fn missing(&self, at_least: usize) -> Option<String> {
        let all = self.operations();
        let ok: usize = self.0.values().map(|of| of.ok).sum();
        let unanswered = self.0.iter().find(|(name, of)| observes(name) && of.ok == of.unrecorded);
        let was_answered = self.0.iter().any(|(name, of)| observes(name) && of.ok > of.unrecorded);

        match unanswered {
            _ if all == 0 => Some("the history has no operations: nothing was checked".to_owned()),
            _ if ok == 0 && all == 1 => Some("the only operation did not succeed: nothing was checked".to_owned()),
            _ if ok == 0 => Some(format!("none of {all} operations succeeded: nothing was checked")),
            _ if at_least == 0 => None,
            _ if ok < at_least => {
                let operations = if all == 1 { "operation" } else { "operations" };
                Some(format!("only {ok} of {all} {operations} succeeded, and --at-least requires {at_least}"))
            }
            Some((name, _)) if !was_answered => {
                Some(format!("no {name} succeeded with a recorded answer: nothing was observed that could be wrong"))
            }
            _ => None,
        }
    }

    /// True if there are reads, and none of them has an answer.
    pub(super) fn has_only_unanswered_reads(&self) -> bool {
        let mut reads = self.0.iter().filter(|(name, _)| matches!(name.as_str(), "read" | "r" | "get")).peekable();
        reads.peek().is_some() && reads.all(|(_, of)| of.ok == of.unrecorded)
    }

    /// Formats the counts, such as `read 1180 of 1203 ok, write …`. Returns nothing without operations.
    pub fn sentence(&self) -> Option<String> {
        let format_one =
            |(name, of): (&String, &Outcomes)| format!("{name} {} of {} ok", of.ok, of.ok + of.fail + of.info);
        let all: Vec<String> = self.0.iter().map(format_one).collect();
        (!all.is_empty()).then(|| all.join(", "))
    }
}

/// Explains why no verdict is possible if no write has a value, as when the recording keeps it in an unknown field.
pub(super) fn without_written_values(history: &History) -> Option<String> {
    let mut writes = history.operations().filter(|one| {
        one.outcome() == Outcome::Ok && matches!(one.function(), "write" | "put" | "enqueue" | "push" | "insert")
    });
    let first = writes.next()?;
    let says_nothing = |one: &Operation<'_>| *one.argument() == Value::Nil;
    (says_nothing(&first) && writes.all(|one| says_nothing(&one))).then(|| {
        let function = first.function();
        format!("no {function} says what it wrote: expected the field `value` in the event that invokes it")
    })
}

/// True if the answer to such an operation can be wrong. The answer to a blind write cannot.
fn observes(function: &str) -> bool {
    matches!(
        function,
        "read"
            | "r"
            | "get"
            | "scan"
            | "poll"
            | "txn"
            | "cas"
            | "dequeue"
            | "pop"
            | "drain"
            | "contains"
            | "acquire"
            | "generate"
    )
}
