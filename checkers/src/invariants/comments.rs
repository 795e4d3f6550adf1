//! **Comments**: a read that shows a comment also shows all comments written before that one began.
//!
//! ```text
//!   p0  ├─ write 1 ─┤
//!   p1                ├─ write 2 ─┤
//!   p2                       ├─ read → {2} ─┤      forbidden: write 1 had completed before write 2 began
//! ```
//!
//! *When to use it:* for serializable stores that may order transactions against real time, for instance because of
//! clock skew: a later transaction then counts as earlier (a *causal reverse*). Strict serializability and linearizable
//! sets also forbid this.
//!
//! *Method:* of the comments in a read, takes the one whose write began last, and requires all comments whose write had
//! completed by then. *Source:* Jepsen's `comments` workload (CockroachDB, 2017), which compares a read with the writes
//! completed before each comment. *Cost:* linear, except for sorting the writes.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, Operation, Outcome, Value};
use crate::model::set::elements;

use super::Findings;
use super::objects::{Object, anomaly, objects, others};

pub(super) fn judge(history: &History) -> Findings {
    let mut findings = Findings::default();
    objects(history).iter().for_each(|object| judge_object(object, &mut findings));
    findings
}

/// The relevant writes of one comment.
struct Written<'a> {
    /// The first write to begin that may have happened.
    first: Operation<'a>,
    /// The first acknowledged write to complete.
    ended: Option<Operation<'a>>,
}

fn written<'a>(object: &Object<'a>) -> FxHashMap<&'a Value, Written<'a>> {
    let mut all: FxHashMap<&Value, Written<'a>> = FxHashMap::default();
    let writes = object.operations.iter().copied().filter(|o| o.function() == "write" && o.outcome() != Outcome::Fail);
    for write in writes {
        let known = all.entry(write.argument()).or_insert(Written { first: write, ended: None });
        if write.outcome() == Outcome::Ok && known.ended.is_none_or(|ended| write.completed() < ended.completed()) {
            known.ended = Some(write);
        }
    }
    all
}

fn judge_object(object: &Object<'_>, findings: &mut Findings) {
    let written = written(object);
    let mut acknowledged: Vec<(EventPosition, &Value)> =
        written.iter().filter_map(|(comment, known)| Some((known.ended?.completed(), *comment))).collect();
    acknowledged.sort_unstable();

    let mut reversed = Vec::new();
    for read in object.completed("read") {
        let Some(shown) = elements(read.result()) else { continue };
        findings.judged += 1;
        let shown: FxHashSet<&Value> = shown.into_iter().collect();
        let known = shown.iter().filter_map(|comment| written.get(comment));
        let Some(last) = known.map(|known| known.first).max_by_key(|write| write.invoked()) else { continue };

        // The read must show each comment that was acknowledged before `last` began. Counting them avoids a scan of all
        // comments.
        let is_required = |end: EventPosition| end < last.invoked();
        let expected = acknowledged.partition_point(|(end, _)| is_required(*end));
        let write_of = |comment: &&&Value| written.get(**comment).and_then(|known| known.ended);
        let seen = shown
            .iter()
            .filter(|comment| write_of(comment).is_some_and(|write| is_required(write.completed())))
            .count();
        if seen < expected {
            let missing = acknowledged[..expected].iter().find(|(_, comment)| !shown.contains(comment));
            reversed.extend(missing.and_then(|(_, comment)| Some((written.get(comment)?.ended?, last, read))));
        }
    }

    findings.count("causal-reverse", reversed.len());
    if let Some((missing, last, read)) = reversed.first() {
        let sentence = format!(
            "client {} saw {}{} {} but not {}, which client {} had written {}, before the write of {} began{}",
            read.client(),
            last.argument(),
            object.name(),
            read.ended(),
            missing.argument(),
            missing.client(),
            missing.began(),
            last.argument(),
            others(reversed.len(), "read"),
        );
        findings.anomalies.push(anomaly("causal-reverse", [*missing, *last, *read], sentence));
    }
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    let judged = operation.function() == "read" && operation.outcome() == Outcome::Ok;
    let result = operation.result();
    (judged && *result != Value::Nil && elements(result).is_none())
        .then(|| format!("expected a list or a set as its result, found {}", result.kind()))
}

/// Returns true for a non-empty set.
pub(super) fn is_set(answer: &Value) -> bool {
    matches!(answer, Value::Map(entries) if !entries.is_empty() && entries.iter().all(|(key, value)| key == value))
}
