//! A failure in a few lines of 80 columns: the anomaly, its operations, the reason and the command that repeats it.
//!
//! `run` ends with it. [`failure`](super::failure) prints everything that is known.

use std::collections::HashSet;

use anstyle::Style;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Outcome, Value};

use super::{BAD, DIM, clipped, faults_around, filled};
use crate::cause::without_harm;
use crate::page::roles::{Answer, answers};
use crate::page::text::{anomaly_words, counted, seconds, visible, without_rule};
use crate::page::verdict::{failing, is_precaution};
use crate::record::{AnomalyRecord, FaultRecord, ONLY_MODE, RunRecord, VerdictWord};
use crate::trace::TraceLine;

/// The width of short texts, on terminals and elsewhere.
pub(super) const COLUMNS: usize = 80;
/// The anomaly whose last operation is marked.
const STALE_READ: &str = "stale-read";
/// The number of operations shown.
const OPERATIONS: usize = 4;

/// The number of lines for the cause.
const CAUSE: usize = 5;

/// Returns the failure of a run in at most 19 lines of 80 columns. Only the replay command may be longer, so that it
/// can be copied.
pub fn finding(record: &RunRecord, history: Option<(&History, &[TraceLine])>, program: &str) -> String {
    let mut lines = vec![headline(record), String::new()];
    if let Some(anomaly) = failing(record) {
        let of_clients = record.anomalies.iter().find(|other| other.claimed && !other.operations.is_empty());
        let seen = if anomaly.operations.is_empty() { of_clients } else { Some(anomaly) };
        // Sentences on transactions name them by their numbers.
        let is_numbered = record.cause.as_ref().is_some_and(|cause| cause.contains('#'));
        let rows = seen
            .zip(history)
            .map_or(Vec::new(), |(seen, (history, trace))| rows(record, seen, history, trace, is_numbered));
        // The operations already show what the first sentence says.
        let is_shown = anomaly.name == STALE_READ && !rows.is_empty();
        if !rows.is_empty() {
            lines.extend(rows);
            lines.push(String::new());
        }
        lines.extend(labelled("Why", reason(record, anomaly, is_shown), CAUSE));
        if let Some(bug) = &record.planted_bug {
            lines.extend(labelled("Planted", &bug.wrong, 2));
        }
        if let Some(mixed) = &record.mixed_versions {
            lines.extend(labelled("Version", &mixed.describe(), 1));
        }
        let (during, before) = faults_around(record, anomaly, history.map(|(history, _)| history));
        // The cause of a reduced failure names all of its faults.
        let is_told = record.is_reduced() && record.cause.is_some();
        let faults = if record.is_reduced() { [before, during].concat() } else { during };
        if !faults.is_empty() && !is_told {
            lines.extend(labelled("Faults", &faults.into_iter().map(described).collect::<Vec<_>>().join("; "), 2));
        }
    }
    if let Some(shrunk) = &record.shrunk {
        let needs = shrunk.describe();
        let needs = needs.split(';').next().unwrap_or_default();
        lines.extend(labelled("Needs", &needs.replacen(" and ", ", ", 1), 1));
    }
    lines.push(format!("{DIM}Replay{DIM:#}  {}", visible(&record.replay.replacen("shakedown", program, 1))));
    lines.join("\n")
}

/// Returns the anomaly and the broken claim in one sentence: `FOUND  stale read: raft-kv/log is not linearizable`.
pub fn headline(record: &RunRecord) -> String {
    let word = if record.verdict == VerdictWord::Unknown { "UNDECIDED" } else { "FOUND" };
    let begins = format!("{BAD}{word}{BAD:#} ");
    filled(&what_failed(record), &begins, word.len() + 2, COLUMNS)
}

/// Returns the headline without its first word.
pub fn what_failed(record: &RunRecord) -> String {
    let subject = match &*record.mode {
        ONLY_MODE => visible(&record.system),
        mode => visible(&format!("{}/{mode}", record.system)),
    };
    let planted = if record.defect.is_some() { " (planted bug)" } else { "" };
    let Some(anomaly) = failing(record) else {
        return format!("{subject}{planted}: {}", visible(record.undecided.as_deref().unwrap_or("no reason recorded")));
    };
    let words = anomaly_words(&anomaly.name);
    let is_claim = record.claims.iter().any(|claim| claim.claim == anomaly.name);
    match &*anomaly.name {
        "panic" => format!("panic: a node of {subject} panicked{planted}"),
        "no-recovery" => format!("no recovery: {subject} did not answer after the faults had ended{planted}"),
        _ if is_claim => format!("{subject} {}{planted}", broken(&anomaly.name)),
        _ if anomaly.breaks == anomaly.name || is_precaution(record, anomaly) => {
            format!("{words}: {subject} violates this invariant{planted}")
        }
        // Codes of the literature, such as `G-single`, say little to most readers, so they come last.
        code if code.starts_with(|first: char| first.is_ascii_uppercase()) => {
            format!("{subject} {} ({words}){planted}", broken(&anomaly.breaks))
        }
        _ => format!("{words}: {subject} {}{planted}", broken(&anomaly.breaks)),
    }
}

/// Names of guarantees are adjectives (`linearizable`) or nouns (`monotonic-reads`).
fn broken(guarantee: &str) -> String {
    let is_adjective = guarantee.ends_with("able") || matches!(guarantee, "sequential" | "causal");
    format!("{} {}", if is_adjective { "is not" } else { "breaks" }, visible(guarantee))
}

/// Returns the cause of the failure without the name of the anomaly, which is in the headline, and without what clients
/// saw if that is shown.
pub(super) fn reason<'a>(record: &'a RunRecord, anomaly: &'a AnomalyRecord, is_shown: bool) -> &'a str {
    let Some(cause) = &record.cause else { return without_rule(&anomaly.sentence) };
    let (title, rest) = cause.split_once(": ").unwrap_or(("", cause));
    let mistake = without_harm(record, anomaly, rest);
    let is_said = mistake.len() < rest.len() || title.eq_ignore_ascii_case(&anomaly_words(&anomaly.name));
    let reason = if is_said { mistake } else { cause };
    match reason.split_once(". ") {
        Some((_, why)) if is_shown => why,
        _ => reason,
    }
}

/// Wraps a text behind its label. If it takes more than `most` lines, it is cut, if possible at the end of a clause.
fn labelled(name: &str, text: &str, most: usize) -> Vec<String> {
    let text = visible(text);
    let wrapped = |text: &str| -> Vec<String> {
        filled(text, &format!("{DIM}{name:<7}{DIM:#}"), 8, COLUMNS).lines().map(str::to_owned).collect()
    };
    let whole = wrapped(&text);
    if whole.len() <= most {
        return whole;
    }
    let clauses = text.match_indices([';', '.']).filter(|(at, _)| text[at + 1..].starts_with(' ')).rev();
    let cut = clauses.map(|(at, _)| wrapped(&format!("{} …", &text[..=at]))).find(|lines| lines.len() <= most);
    cut.filter(|lines| lines.len() == most).unwrap_or_else(|| {
        let mut lines = whole;
        lines.truncate(most);
        lines.last_mut().expect("there are lines").push_str(" …");
        lines
    })
}

fn described(fault: &FaultRecord) -> String {
    let time = |time: Option<u64>| time.map_or("end".to_owned(), seconds);
    format!("{} {}, {}..{} s", fault.kind, fault.description, time(fault.began), time(fault.ended))
}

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
fn rows(
    record: &RunRecord,
    anomaly: &AnomalyRecord,
    history: &History,
    trace: &[TraceLine],
    is_numbered: bool,
) -> Vec<String> {
    let named: HashSet<u64> = anomaly.operations.iter().copied().collect();
    let mut shown: Vec<Operation<'_>> =
        history.operations().filter(|operation| named.contains(&operation.index())).collect();
    let time = |operation: &Operation<'_>| operation.completed_at().or(operation.invoked_at());
    shown.shared_sort_by_key(time);
    let answers = answers(trace);
    // Two reads can contradict each other. Then the wrong one is that of a node that had been replaced.
    let is_wrong = |operation: &&Operation<'_>| {
        let is_read = matches!(operation.function(), "read" | "get");
        let until = time(operation).unwrap_or(u64::MAX);
        is_read && answers.get(&operation.index()).is_some_and(|answer| is_replaced(record, answer, trace, until))
    };
    let stale = shown.iter().rfind(is_wrong).or(shown.last()).filter(|_| anomaly.name == STALE_READ);
    let stale = stale.map(|operation| operation.index());
    let common = common_keys(&shown);
    let more = shown.len().saturating_sub(OPERATIONS);
    let rows: Vec<Row> = shown
        .iter()
        .take(OPERATIONS)
        .map(|operation| Row {
            when: time(operation).map_or(String::new(), |time| format!("{} s", seconds(time))),
            process: match is_numbered {
                true => format!("#{}", operation.index()),
                false => format!("p{}", operation.process()),
            },
            what: visible(&phrase(*operation, &common)),
            outcome: match operation.outcome() {
                Outcome::Ok if stale == Some(operation.index()) => "STALE",
                Outcome::Ok => "ok",
                Outcome::Fail => "failed",
                Outcome::Info => "unknown",
            },
            answer: answers.get(&operation.index()).map(|answer| {
                let until = time(operation).unwrap_or(u64::MAX);
                (visible(answer.node), role(answer, is_replaced(record, answer, trace, until)))
            }),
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
fn role(answer: &Answer<'_>, is_replaced: bool) -> String {
    let role = answer.role.map(|role| format!(", {}{}", if is_replaced { "old " } else { "" }, visible(role)));
    let epoch = answer.epoch.map(|epoch| format!(", {epoch}"));
    [role, epoch].into_iter().flatten().collect()
}

/// True if another node had taken over an exclusive role, such as leader, in a later term.
fn is_replaced(record: &RunRecord, answer: &Answer<'_>, trace: &[TraceLine], until: u64) -> bool {
    let (Some(role), Some(epoch)) = (answer.role, answer.epoch) else { return false };
    let has_role = |line: &&TraceLine| line.event == "role" && line.fields.get("role").is_some_and(|is| is == role);
    let number = |line: &TraceLine| line.fields.get(epoch.name).and_then(serde_json::Value::as_u64);
    record.roles.iter().any(|exclusive| exclusive == role)
        && trace
            .iter()
            .take_while(|line| line.time <= until)
            .filter(has_role)
            .any(|line| number(line) > Some(epoch.number))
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
        (_, value) => value.to_string(),
    };
    match operation.key() {
        Some(key) if value.is_empty() => format!("{} key {key}", operation.function()),
        Some(key) => format!("{} key {key}: {value}", operation.function()),
        None => format!("{} {value}", operation.function()).trim_end().to_owned(),
    }
}
