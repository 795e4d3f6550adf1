//! Pairs the nemesis events of a recorded history into faults with a start and an end.
//!
//! ```text
//!   kill [n3] ────── start [n3]       start-X ────── stop-X, heal-X, end-X
//!   pause [n1] ───── resume [n1]      start ──────── stop                      Jepsen's oldest names
//! ```
//!
//! An event with another name is an instant, unless a `stop-` of that name follows.

use shakedown_checkers::history::{EventPosition, EventType, NEVER, NemesisEvent};
use shakedown_checkers::{History, Value};

use crate::record::FaultRecord;

/// The kinds of faults that leave a node down until it's started.
const DOWN: [&str; 4] = ["kill", "crash", "stop", "power-loss"];
const PAUSE: &str = "pause";
const PARTITION: [&str; 2] = ["partition", "isolate"];
/// The kind of a fault whose events are only called `start` and `stop`.
const UNNAMED: &str = "fault";
/// The words with which Jepsen selects nodes. The completion of the event then names them.
const SELECTORS: [&str; 7] = ["one", "minority", "minority-third", "majority", "majorities-ring", "primaries", "all"];

/// A fault of a recorded history.
pub struct RecordedFault<'a> {
    pub kind: &'a str,
    began: &'a NemesisEvent,
    /// `None` if the fault lasted to the end of the history.
    ended: Option<&'a NemesisEvent>,
    /// The value that describes the fault: that of its first event, or of that event's completion.
    value: &'a Value,
    /// The nodes for which it has not ended yet.
    remaining: Vec<String>,
    /// True if its name implies a duration. Other faults are instants, unless a `stop-` of their name follows.
    lasts: bool,
}

enum Meaning<'a> {
    Begins { kind: &'a str, lasts: bool },
    Ends(Vec<&'a str>),
    EndsAll,
}

/// Returns the faults of a history in the order of their start.
pub fn faults(history: &History) -> Vec<RecordedFault<'_>> {
    let events = history.nemesis();
    let has_kills = events.iter().any(|event| event.function != "stop" && DOWN.contains(&&*event.function));
    let first = events.iter().find(|event| matches!(&*event.function, "start" | "stop"));
    let stops_nodes = first.is_some_and(|event| event.function == "stop" && !nodes(&event.value).is_empty());
    let (mut faults, mut open) = (Vec::<RecordedFault<'_>>::new(), Vec::<usize>::new());
    let mut previous: Option<&NemesisEvent> = None;
    for event in events.iter().filter(|event| event.event_type != EventType::Fail) {
        let invocation = previous.take().filter(|previous| completes(event, previous));
        previous = invocation.is_none().then_some(event);
        if let Some(invocation) = invocation {
            let begun = faults.last_mut().filter(|fault| fault.began.position == invocation.position);
            if let Some(fault) = begun.filter(|fault| fault.remaining.is_empty() && event.value != Value::Nil) {
                (fault.value, fault.remaining) = (&event.value, nodes(&event.value));
            }
            continue;
        }
        match meaning(&event.function, has_kills, stops_nodes) {
            Meaning::Begins { kind, lasts } => {
                let (value, remaining) = (&event.value, nodes(&event.value));
                open.push(faults.len());
                faults.push(RecordedFault { kind, began: event, ended: None, value, remaining, lasts });
            }
            Meaning::Ends(kinds) => end(&mut faults, &mut open, event, |fault| kinds.contains(&fault.kind)),
            Meaning::EndsAll => end(&mut faults, &mut open, event, |fault| fault.lasts && !has_own_end(fault, events)),
        }
    }
    for fault in faults.iter_mut().filter(|fault| !fault.lasts) {
        fault.ended.get_or_insert(fault.began);
    }
    faults
}

/// `start` restarts nodes if the history has kills, or if its first `stop` names nodes and precedes every `start`.
fn meaning(function: &str, has_kills: bool, stops_nodes: bool) -> Meaning<'_> {
    let kind_after = |words: &[&str]| {
        let (first, last) = (function.split_once(['-', '_'])?, function.rsplit_once(['-', '_'])?);
        (words.contains(&first.0).then_some(first.1)).or(words.contains(&last.1).then_some(last.0))
    };
    match function {
        "start" if has_kills || stops_nodes => Meaning::Ends(DOWN.to_vec()),
        "start" => Meaning::Begins { kind: UNNAMED, lasts: true },
        "stop" if !stops_nodes => Meaning::EndsAll,
        "restart" => Meaning::Ends(DOWN.to_vec()),
        "resume" | "unpause" => Meaning::Ends(vec![PAUSE]),
        "heal" | "recover" => Meaning::EndsAll,
        _ => match (kind_after(&["start", "begin"]), kind_after(&["stop", "heal", "end"])) {
            (Some(kind), _) => Meaning::Begins { kind, lasts: true },
            (_, Some(kind)) => Meaning::Ends(vec![kind]),
            _ => {
                let lasts = function == PAUSE || DOWN.contains(&function) || PARTITION.contains(&function);
                Meaning::Begins { kind: function, lasts }
            }
        },
    }
}

/// True if `heal` must not end this kill or pause, because the history has `start` or `resume` events for that.
fn has_own_end(fault: &RecordedFault<'_>, events: &[NemesisEvent]) -> bool {
    let ends: &[&str] = match fault.kind {
        PAUSE => &["resume", "unpause"],
        kind if DOWN.contains(&kind) => &["start", "restart"],
        _ => return false,
    };
    events.iter().any(|event| ends.contains(&&*event.function))
}

/// True if an event completes the one before it. Jepsen logs each action twice, and both events have the type `info`.
fn completes(event: &NemesisEvent, previous: &NemesisEvent) -> bool {
    let is_result = matches!(event.value, Value::Map(_)) && !matches!(previous.value, Value::Map(_));
    let is_request = match &previous.value {
        Value::Nil => true,
        Value::Text(word) => SELECTORS.contains(&&**word),
        _ => previous.event_type == EventType::Invoke,
    };
    event.function == previous.function && (is_request || is_result || event.value == previous.value)
}

/// Ends the open faults that `is_meant` selects. If the event names nodes, it ends them only on those nodes.
fn end<'a>(
    faults: &mut [RecordedFault<'a>],
    open: &mut Vec<usize>,
    event: &'a NemesisEvent,
    is_meant: impl Fn(&RecordedFault<'a>) -> bool,
) {
    // Overlapping faults of one kind are told apart by their values.
    let same = open
        .iter()
        .copied()
        .find(|&at| event.value != Value::Nil && is_meant(&faults[at]) && faults[at].began.value == event.value);
    let named = nodes(&event.value);
    // A word such as `healed` looks like a node, but no fault has it.
    let names_nodes = open.iter().any(|&at| faults[at].remaining.iter().any(|node| named.contains(node)));
    let is_for_all = !names_nodes && !matches!(event.value, Value::List(_)) || named.is_empty();
    open.retain(|&at| {
        let fault = &mut faults[at];
        if !is_meant(fault) || same.is_some_and(|same| same != at) {
            return true;
        }
        fault.remaining.retain(|node| !is_for_all && !named.contains(node));
        fault.ended = fault.remaining.is_empty().then_some(event);
        fault.ended.is_none()
    });
}

/// Returns the nodes that a value names: `"n1"`, `["n1", "n2"]`, or the keys of `{"n1": "killed"}`.
fn nodes(value: &Value) -> Vec<String> {
    let name = |value: &Value| match value {
        Value::Text(name) if !name.contains(' ') && !SELECTORS.contains(&&**name) => Some(name.to_string()),
        Value::Int(number) => Some(number.to_string()),
        _ => None,
    };
    let names: Option<Vec<String>> = match value {
        Value::List(items) => items.iter().map(name).collect(),
        Value::Map(entries) => entries.iter().map(|(node, _)| name(node)).collect(),
        one => name(one).map(|name| vec![name]),
    };
    names.unwrap_or_default()
}

impl RecordedFault<'_> {
    /// Returns the affected nodes, or else the value of the event.
    pub fn description(&self) -> String {
        match (self.value, nodes(self.value)) {
            (Value::Nil, _) => String::new(),
            (Value::Text(text), _) => text.to_string(),
            (Value::List(_), nodes) if !nodes.is_empty() => nodes.join(" "),
            (value, _) => value.to_string(),
        }
    }

    /// Returns the positions of the first and the last event.
    pub fn events(&self) -> (EventPosition, EventPosition) {
        (self.began.position, self.ended.map_or(NEVER, |event| event.position))
    }

    /// Example: `partition n3, from 2.077 s to 5.577 s`.
    pub fn words(&self, history: &History) -> String {
        let moment = |event: &NemesisEvent| history.moment(event.time, event.position);
        let when = match self.ended {
            Some(ended) if ended.position == self.began.position => format!("at {}", moment(ended)),
            Some(ended) => format!("from {} to {}", moment(self.began), moment(ended)),
            None => format!("from {} to the end", moment(self.began)),
        };
        format!("{}, {when}", format!("{} {}", self.kind, self.description()).trim_end())
    }
}

/// Returns the faults of a history as its page shows them. In a history without times, events are a millisecond apart.
pub fn records(history: &History) -> Vec<FaultRecord> {
    let timed = history.operations().filter_map(|operation| Some((operation.invoked(), operation.invoked_at()?)));
    let timed: Vec<(EventPosition, u64)> = timed.take_while(|_| !history.nemesis().is_empty()).collect();
    let time = |event: &NemesisEvent| match timed.partition_point(|(position, _)| *position < event.position) {
        _ if timed.is_empty() => u64::from(event.position) * 1_000_000,
        before => event.time.unwrap_or(timed[before.saturating_sub(1)].1),
    };
    let record = |(fault, id): (RecordedFault<'_>, u32)| {
        let (from, to) = fault.events();
        let begun = history.operations().take_while(|operation| operation.invoked() < to);
        FaultRecord {
            id,
            kind: fault.kind.to_owned(),
            description: fault.description(),
            targets: nodes(fault.value),
            began: Some(time(fault.began)),
            ended: fault.ended.map(|ended| time(ended).max(time(fault.began))),
            effects: Default::default(),
            operations: begun.filter(|operation| operation.completed() > from).count() as u64,
        }
    };
    faults(history).into_iter().zip(1..).map(record).collect()
}

#[cfg(test)]
mod tests {
    use shakedown_checkers::history::read;

    use super::*;

    /// Describes the faults of nemesis events `function value`.
    fn paired(events: &[&str]) -> Vec<String> {
        let line = |event: &&str| {
            let (function, value) = event.split_once(' ').unwrap_or((event, "null"));
            format!("{{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"{function}\",\"value\":{value}}}\n")
        };
        let history = read("test", events.iter().map(line).collect::<String>().as_bytes()).expect("a history");
        faults(&history).iter().map(|fault| fault.words(&history).replace("event ", "")).collect()
    }

    #[test]
    fn a_fault_ends_when_all_of_its_nodes_are_back() {
        let events = [r#"kill ["a","b"]"#, r#"kill ["c"]"#, r#"start ["a"]"#, r#"start ["c"]"#, r#"start ["b"]"#];
        assert_eq!(paired(&events), ["kill a b, from 0 to 4", "kill c, from 1 to 3"]);
    }

    #[test]
    fn each_kind_has_its_own_end() {
        let events = [r#"pause "a""#, r#"start-partition ["b"]"#, "compact", "heal", r#"resume "a""#, r#"kill "a""#];
        let expected =
            ["pause a, from 0 to 4", "partition b, from 1 to 3", "compact, at 2", "kill a, from 5 to the end"];
        assert_eq!(paired(&events), expected);
        assert_eq!(paired(&[r#"stop "a""#, r#"start "a""#]), ["stop a, from 0 to 1"]);
    }

    #[test]
    fn the_two_events_of_a_jepsen_action_are_one() {
        let events = ["start", r#"start "Cut off n1""#, "stop", r#"stop "fully connected""#];
        assert_eq!(paired(&events), ["fault Cut off n1, from 0 to 2"]);
        let events = [r#"kill "one""#, r#"kill {"n2":"killed"}"#, r#"start "all""#, r#"start {"n2":"started"}"#];
        assert_eq!(paired(&events), ["kill {n2 killed}, from 0 to 2"]);
    }
}
