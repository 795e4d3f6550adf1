//! **Monotonic counters**: the value of a key never decreases.
//!
//! ```text
//!   p0  ├─ read → 2 ─┤
//!   p0                  ├─ read → 1 ─┤      forbidden: the value decreased
//!   p1                  ├─ read → 1 ─┤      also forbidden with the option `linearizable`
//! ```
//!
//! *When to use it:* for clocks, sequences and counters that only grow, without any information about who changed them.
//! Gaps are allowed; to check the sum as well, use [counter](super::Invariant::Counter).
//!
//! *Method:* compares each result with the greatest one returned before the operation began, to the same process or to
//! any process. The result of an increment without an argument counts as a read. *Source:* Jepsen's `monotonic`
//! workloads, and "monotonic-key" of Elle, where the values of a key are its versions. *Cost:* linear within processes,
//! O(n log n) across them.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, Outcome, Value};

use super::objects::{Object, anomaly, objects, others};
use super::{Findings, Options};

pub(super) fn judge(history: &History, options: &Options) -> Findings {
    let mut findings = Findings::default();
    for object in objects(history) {
        let answers: Vec<(Operation<'_>, i64)> =
            object.operations.iter().filter_map(|operation| Some((*operation, answer(*operation)?))).collect();
        findings.judged += answers.len();
        findings.count("answers", answers.len());
        report(&object, "non-monotonic-session", &within_processes(&answers), &mut findings);
        if options.linearizable {
            report(&object, "non-monotonic", &across_processes(&answers), &mut findings);
        }
    }
    findings
}

/// A result, and an earlier one that is greater.
type Decrease<'a> = ((Operation<'a>, i64), (Operation<'a>, i64));

fn within_processes<'a>(answers: &[(Operation<'a>, i64)]) -> Vec<Decrease<'a>> {
    let mut greatest: FxHashMap<u32, (Operation<'a>, i64)> = FxHashMap::default();
    let mut decreases = Vec::new();
    for &(operation, value) in answers {
        let known = greatest.entry(operation.process()).or_insert((operation, value));
        if known.1 > value {
            decreases.push(((operation, value), *known));
        } else {
            *known = (operation, value);
        }
    }
    decreases
}

fn across_processes<'a>(answers: &[(Operation<'a>, i64)]) -> Vec<Decrease<'a>> {
    let mut ends: Vec<(Operation<'a>, i64)> = answers.to_vec();
    ends.sort_unstable_by_key(|(answered, _)| answered.completed());
    let mut greatest = Greatest::default();
    let prefixes: Vec<Greatest<'a>> = ends.iter().map(|answer| *greatest.with(*answer)).collect();
    let before = |now: Operation<'a>| {
        let count = ends.partition_point(|(answered, _)| answered.completed() < now.invoked());
        prefixes[..count].last()?.of_another(now.process())
    };
    let judged = answers.iter().filter_map(|answer| Some((*answer, before(answer.0)?)));
    judged.filter(|(now, then)| then.1 > now.1).collect()
}

/// The greatest result so far, and the greatest one returned to another process.
#[derive(Clone, Copy, Default)]
struct Greatest<'a> {
    first: Option<(Operation<'a>, i64)>,
    other: Option<(Operation<'a>, i64)>,
}

impl<'a> Greatest<'a> {
    fn with(&mut self, answer: (Operation<'a>, i64)) -> &Greatest<'a> {
        let exceeds = |known: Option<(Operation<'a>, i64)>| known.is_none_or(|known| answer.1 > known.1);
        let same = self.first.is_some_and(|(first, _)| first.process() == answer.0.process());
        if exceeds(self.first) {
            if !same {
                self.other = self.first;
            }
            self.first = Some(answer);
        } else if !same && exceeds(self.other) {
            self.other = Some(answer);
        }
        self
    }

    fn of_another(&self, process: u32) -> Option<(Operation<'a>, i64)> {
        self.first.filter(|(first, _)| first.process() != process).or(self.other)
    }
}

fn report(object: &Object<'_>, name: &'static str, decreases: &[Decrease<'_>], findings: &mut Findings) {
    findings.count(name, decreases.len());
    if let Some(((now, value), (then, greater))) = decreases.first() {
        let sentence = format!(
            "client {} received {value}{} {}, although client {} had received {greater} {}{}",
            now.client(),
            object.name(),
            now.began(),
            then.client(),
            then.ended(),
            others(decreases.len(), "answer"),
        );
        findings.anomalies.push(anomaly(name, [*then, *now], sentence));
    }
}

/// Returns the value that an operation observed.
fn answer(operation: Operation<'_>) -> Option<i64> {
    let observes = match operation.function() {
        "read" => true,
        "inc" | "increment" => *operation.argument() == Value::Nil,
        _ => false,
    };
    match operation.result() {
        Value::Int(value) if observes && operation.outcome() == Outcome::Ok => Some(*value),
        _ => None,
    }
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    let judged = operation.function() == "read" && operation.outcome() == Outcome::Ok;
    (judged && !matches!(operation.result(), Value::Int(_) | Value::Nil))
        .then(|| format!("expected a whole number as its result, found {}", operation.result()))
}
