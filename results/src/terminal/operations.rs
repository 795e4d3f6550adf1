//! The operations of an anomaly as rows, for a failure without a diagram.

use std::collections::HashSet;

use anstyle::Style;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Outcome, Value};

use super::finding::COLUMNS;
use super::{BAD, clipped};
use crate::explain::cause::wrong_operation;
use crate::explain::roles::{Answer, answers};
use crate::explain::witness::is_numbered;
use crate::record::AnomalyRecord;
use crate::record::trace::TraceLine;
use crate::text::{counted, seconds, visible};

/// The anomaly whose wrong operation is marked.
const STALE_READ: &str = "stale-read";
/// The number of operations shown.
const OPERATIONS: usize = 4;

/// One operation.
struct Row {
    when: String,
    /// The process, or the number of the operation.
    process: String,
    what: String,
    outcome: &'static str,
    answer: Option<(String, String)>,
}

/// Returns the operations of an anomaly in the order of their completion.
pub(super) fn rows(anomaly: &AnomalyRecord, history: &History, trace: &[TraceLine]) -> Vec<String> {
    let named: HashSet<u64> = anomaly.operations.iter().copied().collect();
    let mut shown: Vec<Operation<'_>> =
        history.operations().filter(|operation| named.contains(&operation.index())).collect();
    let time = |operation: &Operation<'_>| operation.completed_at().or(operation.invoked_at());
    shown.shared_sort_by_key(time);
    let answers = answers(trace);
    let stale =
        wrong_operation(anomaly, history).filter(|_| anomaly.name == STALE_READ).map(|operation| operation.index());
    let (common, is_numbered) = (common_keys(&shown), is_numbered(anomaly, history));
    let more = shown.len().saturating_sub(OPERATIONS);
    let rows: Vec<Row> = shown
        .iter()
        .take(OPERATIONS)
        .map(|operation| Row {
            when: time(operation).map_or(String::new(), |time| format!("{} s", seconds(time))),
            process: match is_numbered {
                true => format!("#{}", operation.index()),
                false => format!("process {}", operation.process()),
            },
            what: visible(&phrase(*operation, &common)),
            outcome: match operation.outcome() {
                Outcome::Ok if stale == Some(operation.index()) => "STALE",
                Outcome::Ok => "ok",
                Outcome::Fail => "failed",
                Outcome::Info => "unknown",
            },
            answer: answers.get(&operation.index()).map(|answer| (visible(answer.node), role(answer))),
        })
        .collect();
    let mut lines = aligned(&rows);
    if more > 0 {
        lines.push(format!("  and {}", counted(more as u64, "more operation")));
    }
    lines
}

/// Aligns the columns. If a line would be too long, the roles of the nodes are left out first.
fn aligned(rows: &[Row]) -> Vec<String> {
    let widest = |cell: &dyn Fn(&Row) -> usize| rows.iter().map(cell).max().unwrap_or(0);
    let length = |text: &str| text.chars().count();
    let (when, process) = (widest(&|row| length(&row.when)), widest(&|row| length(&row.process)));
    let (what, outcome) = (widest(&|row| length(&row.what)), widest(&|row| row.outcome.len()));
    let node = widest(&|row| row.answer.as_ref().map_or(0, |(node, _)| length(node)));
    let role = widest(&|row| row.answer.as_ref().map_or(0, |(_, role)| length(role)));
    // Two spaces stand before each column.
    let left = COLUMNS.saturating_sub(when + process + outcome + node + 10);
    let has_roles = what + role <= left;
    let what = what.min(left.max(16));
    let line = |row: &Row| {
        let style = if row.outcome == "STALE" { BAD } else { Style::new() };
        let answer = match &row.answer {
            Some((node, role)) if has_roles => format!("{node}{role}"),
            Some((node, _)) => node.clone(),
            None => String::new(),
        };
        let text = clipped(&row.what, what);
        let Row { when: time, process: client, outcome: word, .. } = row;
        let line =
            format!("  {time:<when$}  {client:<process$}  {text:<what$}  {style}{word:<outcome$}{style:#}  {answer}");
        line.trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Returns the role and the term: `, leader, term 2`.
fn role(answer: &Answer<'_>) -> String {
    let role = answer.role.map(|role| format!(", {}", visible(role)));
    let epoch = answer.epoch.map(|epoch| format!(", {epoch}"));
    [role, epoch].into_iter().flatten().collect()
}

/// Returns the keys that at least two of the transactions access.
fn common_keys<'a>(operations: &[Operation<'a>]) -> Vec<&'a Value> {
    let keys = |operation: &Operation<'a>| -> HashSet<&'a Value> {
        steps(operation.argument()).unwrap_or_default().into_iter().map(|[_, key, _]| key).collect()
    };
    let all: Vec<HashSet<&Value>> = operations.iter().map(keys).collect();
    let is_common = |key: &&Value| all.iter().filter(|keys| keys.contains(key)).count() > 1;
    all.iter().flatten().copied().filter(is_common).collect()
}

/// Returns the steps of a transaction: function, key and value.
fn steps(transaction: &Value) -> Option<Vec<[&Value; 3]>> {
    let Value::List(steps) = transaction else { return None };
    steps.iter().map(step).collect()
}

fn step(step: &Value) -> Option<[&Value; 3]> {
    let Value::List(parts) = step else { return None };
    <&[Value; 3]>::try_from(&parts[..]).ok().map(|parts| parts.each_ref())
}

/// Describes an operation: `read key 1: nil`, `cas key 1: nil -> 64`. Of transactions, only the steps on common keys
/// are shown, if there are any.
fn phrase(operation: Operation<'_>, common: &[&Value]) -> String {
    let is_answered = operation.outcome() == Outcome::Ok;
    let is_transaction = operation.function() == "txn";
    let value = match operation.argument() {
        Value::Nil if is_answered => operation.result(),
        _ if is_answered && is_transaction => operation.result(),
        argument => argument,
    };
    if let Some(steps) = steps(value).filter(|_| is_transaction) {
        let is_shown = |[_, key, _]: &&[&Value; 3]| common.is_empty() || common.contains(key);
        let step = |[function, key, value]: &[&Value; 3]| {
            let function = function.to_string();
            let function = match function.trim_matches('"') {
                "r" => "read",
                "w" => "write",
                other => other,
            };
            format!("{function} {key}: {value}")
        };
        return steps.iter().filter(is_shown).map(step).collect::<Vec<_>>().join(", ");
    }
    let value = match (operation.function(), value) {
        ("cas", Value::List(pair)) if pair.len() == 2 => format!("{} -> {}", pair[0], pair[1]),
        ("read" | "get", value) => value.to_string(),
        (_, Value::Nil) => String::new(),
        (_, value) if is_answered && ![value, &Value::Nil].contains(&operation.result()) => {
            format!("{value} -> {}", operation.result())
        }
        (_, value) => value.to_string(),
    };
    match operation.key() {
        Some(key) if value.is_empty() => format!("{} key {key}", operation.function()),
        Some(key) => format!("{} key {key}: {value}", operation.function()),
        None => format!("{} {value}", operation.function()).trim_end().to_owned(),
    }
}
