//! A failure in a few lines of 80 columns: the anomaly, its moments, and the command that repeats it.
//!
//! `run` ends with it. [`failure`](super::failure) prints everything that is known.

use shakedown_checkers::History;

use super::{BAD, DIM, Depth, clipped, faults_around, filled, nearest, story};
use crate::explain::cause::Cause;
use crate::explain::diagram::Outline;
use crate::explain::explanation::Explanation;
use crate::explain::verdict::{FAILED_COMMAND, TESTS_PASS, allowed, failing, is_precaution, no_recovery};
use crate::record::names::is_lost_write;
use crate::record::replay::ReplayCommand;
use crate::record::trace::TraceLine;
use crate::record::{AnomalyRecord, FaultRecord, ONLY_MODE, RunRecord, STUCK_ADMINISTRATION};
use crate::text::{anomaly_words, counted, seconds, visible};

/// The width of short texts, on terminals and elsewhere.
pub(super) const COLUMNS: usize = 80;
/// The width of a label with the space after it.
const LABEL: usize = 8;

/// Returns the failure of a run in a few lines of 80 columns. Only the replay command may be longer, so that it can be
/// copied.
pub fn finding(
    record: &RunRecord,
    events: Option<(&History, &[TraceLine])>,
    explanation: Option<&Explanation>,
    depth: Depth,
    program: &str,
) -> String {
    let mut lines = vec![headline(record)];
    if let Some(anomaly) = failing(record) {
        let explanation = explanation.cloned().unwrap_or_else(|| derived_explanation(record, anomaly, events));
        let outline = explanation.outline(record, events);
        if !outline.as_ref().is_some_and(Outline::states_failure) {
            lines.extend(labelled("", &explanation.cause.symptom, usize::MAX));
        }
        lines.extend(outline.as_ref().map_or(vec![String::new()], |outline| story(outline, &explanation, depth)));

        let why = match &outline {
            Some(outline) if depth == Depth::Moments => explanation.remarks(record, outline),
            _ => explanation.why(record),
        };
        lines.extend(reasons(record, &explanation, &why));
        if outline.is_none() {
            lines.extend(faults(record, anomaly));
        }
        if depth == Depth::Steps {
            lines.extend(experiments(record, &explanation));
        }
        lines.extend(record.planted_bug.iter().flat_map(|bug| labelled("Planted", &bug.wrong, 2)));
        lines.extend(record.mixed_versions.iter().flat_map(|mixed| labelled("Version", &mixed.describe(), 1)));
    }
    if let (Some(needs), Some(shrunk)) = (record.needs(), &record.shrunk) {
        let timings = explanation.and_then(|explanation| explanation.timings);
        let doubt = match timings {
            _ if !shrunk.is_minimal => shrunk.minimality(),
            Some(timings) if !timings.can_show_causes() => ", under this timing",
            _ => "",
        };
        lines.extend(labelled("Needs", &(needs + doubt), 2));
    }
    if let Some(difference) = record.difference() {
        lines.extend(labelled("Differs", &format!("This run does not repeat: {difference}"), 3));
    }
    lines.push(format!("{DIM}Replay{DIM:#}  {}", visible(&ReplayCommand::from_record(record).line(program))));
    lines.extend(record.keep_command(program).map(|keep| format!("{DIM}Keep{DIM:#}    {}", visible(&keep))));
    lines.join("\n")
}

/// Derives an explanation for a failure that was stored without one.
pub(super) fn derived_explanation(
    record: &RunRecord,
    anomaly: &AnomalyRecord,
    events: Option<(&History, &[TraceLine])>,
) -> Explanation {
    let derived = events.and_then(|(history, trace)| Explanation::for_run(record, history, trace));
    let stored =
        || Cause { symptom: anomaly.sentence.clone(), facts: Vec::from_iter(record.cause.clone()), ..Cause::default() };
    derived.unwrap_or_else(|| Explanation::new(stored()))
}

/// The lines on the harm and the reason.
fn reasons(record: &RunRecord, explanation: &Explanation, why: &[String]) -> Vec<String> {
    let mut lines = Vec::from_iter(explanation.harm(record).iter().flat_map(|harm| labelled("Harm", harm, 3)));
    if explanation.seen_harm(record).is_none() {
        lines.extend(explanation.cause.risk.iter().flat_map(|risk| labelled("Risk", risk, 2)));
    }
    if !why.is_empty() {
        lines.extend(labelled("Why", &format!("{}.", why.join(". ")), usize::MAX));
    }
    lines
}

/// The lines on the nearest run that passes, and on other timings.
fn experiments(record: &RunRecord, explanation: &Explanation) -> Vec<String> {
    let mut lines = Vec::new();
    for (at, line) in nearest(record, explanation).iter().enumerate() {
        let label = if at == 0 { "Nearest" } else { "" };
        lines.push(format!("{DIM}{label:<LABEL$}{DIM:#}{}", clipped(line, COLUMNS - LABEL)));
    }
    lines.extend(explanation.steadiness().iter().flat_map(|words| labelled("Timing", words, 1)));
    lines
}

/// Lists faults that were not tested: all of a reduced run, or else those at the time.
fn faults(record: &RunRecord, anomaly: &AnomalyRecord) -> Vec<String> {
    let (during, before) = faults_around(record, anomaly, None);
    let (listed, earlier) = if record.is_reduced() { ([before, during].concat(), 0) } else { (during, before.len()) };
    let earlier = (earlier > 0).then(|| format!("{} had ended before the failure", counted(earlier as u64, "fault")));
    let parts: Vec<String> = listed.into_iter().map(described).chain(earlier).collect();
    if parts.is_empty() { Vec::new() } else { labelled("Faults", &parts.join("; "), 2) }
}

/// Returns the anomaly and the broken claim in one sentence: `FAILED  stale read: raft-kv/log is not linearizable`.
pub fn headline(record: &RunRecord) -> String {
    let word = record.heading();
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
        // The record stores the reason as one text, with the quoted lines of a program. The headline joins its lines.
        let reason =
            record.undecided.as_deref().unwrap_or("no reason recorded").replace("\n  |", " |").replace('\n', ". ");
        return format!("{subject}{planted}: {}", visible(&reason));
    };
    if record.example().is_some() {
        return allowed(record, anomaly, &subject);
    }
    failure_words(record, anomaly, &subject, planted) + &record.exclusion()
}

fn failure_words(record: &RunRecord, anomaly: &AnomalyRecord, subject: &str, planted: &str) -> String {
    let words = anomaly_words(&anomaly.name);
    let is_claim = record.claims.iter().any(|claim| claim.claim == anomaly.name);
    match &*anomaly.name {
        "panic" => format!("panic: a node of {subject} panicked{planted}"),
        "failure" if record.has_programs() => format!("exit: a server of {subject} exited unexpectedly"),
        "failure" => format!("exit: a node of {subject} exited unexpectedly{planted}"),
        "no-recovery" => format!("no recovery: {subject} {}{planted}", no_recovery(record)),
        STUCK_ADMINISTRATION => format!("{words}: {subject} {FAILED_COMMAND}{planted}"),
        _ if anomaly.breaks == TESTS_PASS.name || record.marks.is_probe => {
            format!("{}, against {subject}", visible(&anomaly.name))
        }
        _ if is_claim => format!("{subject} {}{planted}", broken(&anomaly.name)),
        _ if anomaly.breaks == anomaly.name || is_precaution(record, anomaly) => {
            format!("{subject} violates its invariant “{words}”{planted}")
        }
        _ if is_lost_write(record, anomaly) => format!("lost write: {subject} {}{planted}", broken(&anomaly.breaks)),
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

/// Wraps a text after its label, and cuts it after `most` lines.
fn labelled(name: &str, text: &str, most: usize) -> Vec<String> {
    let (begins, text) = (format!("{DIM}{name:<7}{DIM:#}"), &visible(text));
    let wrapped =
        |columns| -> Vec<String> { filled(text, &begins, LABEL, columns).lines().map(str::to_owned).collect() };
    let whole = wrapped(COLUMNS);
    if whole.len() <= most {
        return whole;
    }
    let mut lines = wrapped(COLUMNS - 2);
    lines.truncate(most);
    lines.last_mut().expect("there are lines").push_str(" …");
    lines
}

pub(super) fn described(fault: &FaultRecord) -> String {
    let time = |time: Option<u64>| time.map_or("end".to_owned(), seconds);
    format!("{} {}, {}..{} s", fault.kind, fault.description, time(fault.began), time(fault.ended))
}
