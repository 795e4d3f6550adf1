//! Lists the actions of the nodes of a run: events, log lines and sent messages.

use std::collections::BTreeMap;

use shakedown_checkers::sorting::SharedSort;
use shakedown_results::record::traffic::{CHOICES, Message, Traffic};
use shakedown_results::{TraceLine, event_words};

use crate::catalogue::JudgedRun;

/// Events that the plan or a client causes.
const NOT_ACTIONS: [&str; 11] = [
    "answered",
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
];

/// An action of a node.
#[derive(Debug, PartialEq)]
pub(crate) struct Act {
    pub at: u64,
    /// The action without its values: the name of the event, or the kind of message.
    pub step: String,
    pub words: String,
    /// The receiver of a message.
    pub to: Option<String>,
}

/// The actions of each node, in order.
pub(crate) fn of(run: &JudgedRun, traffic: &Traffic) -> BTreeMap<String, Vec<Act>> {
    let trace = run.described_trace();
    let is_action = |event: &str| !NOT_ACTIONS.contains(&event) && !CHOICES.contains(&event);
    let lines = trace.iter().filter(|line| is_action(&line.event)).chain(&traffic.logs);
    let events = lines.map(|line| (&line.node, event(line)));
    let messages = traffic.messages.iter().filter(|one| !one.is_duplicate && !one.is_overhead);

    let mut nodes: BTreeMap<String, Vec<Act>> = BTreeMap::new();
    for (node, act) in events.chain(messages.map(|one| (&one.from, message(one)))) {
        nodes.entry(node.clone()).or_default().push(act);
    }
    nodes.values_mut().for_each(|acts| acts.shared_sort_by_key(|act| act.at));
    nodes
}

fn event(line: &TraceLine) -> Act {
    let mut line = line.clone();
    // The index of an operation counts the lines of faults too, so it differs between the runs.
    line.fields.shift_remove("operation");

    let words = event_words(&line);
    // All log lines have the event name `log`, so their text without numbers names the step.
    let step = if line.event == "log" { words.replace(|c: char| c.is_ascii_digit(), "") } else { line.event };
    Act { at: line.time, step, words, to: None }
}

fn message(message: &Message) -> Act {
    let Message { sent, label, to, .. } = message;
    Act { at: *sent, step: label.kind.clone(), words: format!("sent {label}"), to: Some(to.clone()) }
}
