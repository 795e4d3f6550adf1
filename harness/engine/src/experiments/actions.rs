//! Lists the actions of the nodes of a run: events, log lines, syncs and sent messages.

use std::collections::{BTreeMap, HashMap};

use shakedown_checkers::Outcome;
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::traffic::{DiskSync, Message, TASK_YIELDED, THREAD_PREEMPTED, Traffic, WRITE_SPLIT};
use shakedown_results::{TraceLine, event_words};

use super::operations;
use crate::catalogue::JudgedRun;
use crate::runner::MILLISECOND;

/// Events that the plan causes directly, and the mark of a planted defect, which no real service has.
const NOT_ACTIONS: [&str; 14] = [
    TASK_YIELDED,
    THREAD_PREEMPTED,
    WRITE_SPLIT,
    "stopped",
    "terminated",
    "started",
    "lost-power",
    "wiped",
    "paused",
    "resumed",
    "installed",
    "twinned",
    "twin-ended",
    "defect-bit",
];

/// An action of a node.
#[derive(Clone, Debug, Default)]
pub struct Act {
    pub at: u64,
    /// The action without its time and receiver. Two runs did the same if the words are equal.
    pub words: String,
    /// The receiver of a message.
    pub to: Option<String>,
    /// Groups actions that may be periodic: the name of the event, or the kind of message. `None` for work on a
    /// client's operation.
    pub series: Option<String>,
    /// True if the action only continues a series, as a heartbeat does.
    pub is_repeat: bool,
}

/// The actions of each node, in order.
pub fn of(run: &JudgedRun, traffic: &Traffic) -> BTreeMap<String, Vec<Act>> {
    let trace = run.described_trace();
    let operations: HashMap<u64, _> = run.execution.history.operations().map(|one| (one.index(), one)).collect();
    let answer = |line: &TraceLine| {
        let operation = operations.get(&answered(line)?)?;
        // After a redirection or a timeout, the result is not this node's answer.
        let is_last = operation.completed_at().is_some_and(|completed| completed <= line.time + 2 * MILLISECOND);
        let words = match is_last && operation.outcome() != Outcome::Info {
            true => operations::words(*operation),
            false => operations::request_words(*operation),
        };
        Some(Act { at: line.time, words: format!("answered {words}"), ..Act::default() })
    };
    let lines = trace.iter().filter(|line| is_action(line)).chain(&traffic.logs);
    let events = lines.map(|line| (&line.node, answer(line).unwrap_or_else(|| event(line))));
    let syncs = traffic.syncs.iter().map(|one| (&one.node, sync(one)));
    let messages = traffic.messages.iter().map(|one| (&one.from, message(one)));
    let mut nodes: BTreeMap<String, Vec<Act>> = BTreeMap::new();
    for (node, act) in events.chain(syncs).chain(messages) {
        nodes.entry(node.clone()).or_default().push(act);
    }
    for acts in nodes.values_mut() {
        acts.shared_sort_by_key(|act| act.at);
        mark_repeats(acts);
    }
    nodes
}

/// The operation that an `answered` event completed.
pub fn answered(line: &TraceLine) -> Option<u64> {
    line.fields.get("operation").filter(|_| line.event == "answered")?.as_u64()
}

pub fn is_action(line: &TraceLine) -> bool {
    // A process that stops with a message has panicked or exited.
    !NOT_ACTIONS.contains(&line.event.as_str()) || line.fields.contains_key("message")
}

fn event(line: &TraceLine) -> Act {
    let mut line = line.clone();
    // The index of an operation counts the lines of faults too, so it differs between the runs.
    let is_for_operation = line.fields.shift_remove("operation").is_some();
    let words = event_words(&line);
    // All log lines have the event name `log`, so their text without numbers names the series.
    let series = if line.event == "log" { words.replace(|c: char| c.is_ascii_digit(), "") } else { line.event };
    Act { at: line.time, words, series: (!is_for_operation).then_some(series), ..Act::default() }
}

fn sync(sync: &DiskSync) -> Act {
    let file = sync.file.as_deref().unwrap_or("its disk");
    let words = match sync.ended {
        Some(_) => format!("synced {file}"),
        None => format!("began to sync {file}, but did not finish"),
    };
    Act { at: sync.ended.unwrap_or(sync.began), words, series: Some(format!("sync {file}")), ..Act::default() }
}

fn message(message: &Message) -> Act {
    let words = format!("sent {} {}", message.label.kind, message.label.detail).trim_end().to_owned();
    let series = message.operation.is_none().then(|| message.label.kind.clone());
    Act { at: message.sent, words, to: Some(message.to.clone()), series, is_repeat: false }
}

/// Marks each message that equals the previous one of its series, and each action that keeps the rhythm of its series.
/// The second rule covers heartbeats with a counter or a time.
fn mark_repeats(acts: &mut [Act]) {
    // The position of the latest action of each series, and the pause before it.
    let mut latest: HashMap<(String, Option<String>), (usize, u64)> = HashMap::new();
    for at in 0..acts.len() {
        let Some(series) = acts[at].series.clone() else { continue };
        let (previous, rhythm) = latest.entry((series, acts[at].to.clone())).or_insert((at, 0));
        let pause = acts[at].at - acts[*previous].at;
        let is_equal = *previous != at && acts[at].to.is_some() && acts[*previous].words == acts[at].words;
        let is_in_rhythm = pause >= SHORTEST_PERIOD && pause.abs_diff(*rhythm) <= pause / 4;
        acts[at].is_repeat = is_equal || is_in_rhythm;
        (*previous, *rhythm) = (at, pause);
    }
}

/// Shorter pauses are equal by chance, since latencies are a few whole milliseconds.
const SHORTEST_PERIOD: u64 = 8 * MILLISECOND;

#[cfg(test)]
mod tests {
    use super::*;

    fn repeats(sent: &[(u64, &str)]) -> Vec<bool> {
        let act = |(at_ms, words): &(u64, &str)| Act {
            at: at_ms * MILLISECOND,
            words: (*words).to_owned(),
            to: Some("n2".to_owned()),
            series: Some("Ping".to_owned()),
            is_repeat: false,
        };
        let mut acts: Vec<Act> = sent.iter().map(act).collect();
        mark_repeats(&mut acts);
        acts.iter().map(|act| act.is_repeat).collect()
    }

    #[test]
    fn a_heartbeat_is_a_repeat_even_with_a_counter() {
        assert_eq!(repeats(&[(0, "1"), (50, "2"), (102, "3"), (110, "4")]), [false, false, true, false]);
        assert_eq!(repeats(&[(0, "1"), (3, "1"), (6, "2")]), [false, true, false]);
    }
}
