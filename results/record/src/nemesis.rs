//! Pairs the nemesis events of a recorded history into faults with a start and an end.
//!
//! ```text
//!   kill [n3] ────── start [n3]       start-X ────── stop-X, heal-X, end-X
//!   pause [n1] ───── resume [n1]      start ──────── stop                      Jepsen's oldest names
//! ```
//!
//! An event with another name is an instant, unless a later event ends it.

use std::collections::HashSet;

use shakedown_checkers::history::{EventPosition, EventType, NEVER, NemesisEvent};
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Value, read_rounds};

use crate::FaultRecord;

/// The kinds of faults that leave a node down until it's started.
const DOWN: [&str; 4] = ["kill", "crash", "stop", "power-loss"];
const PAUSE: [&str; 1] = ["pause"];
const PARTITION: [&str; 2] = ["partition", "isolate"];
const LASTING: [&[&str]; 3] = [&DOWN, &PAUSE, &PARTITION];
const BEGINS: [&str; 2] = ["start", "begin"];
const ENDS: [&str; 3] = ["stop", "heal", "end"];
/// The kind of a fault whose events are only called `start` and `stop`.
const UNNAMED: &str = "fault";
/// The words with which Jepsen selects nodes. The completion of the event then names them.
const SELECTORS: [&str; 7] = ["one", "minority", "minority-third", "majority", "majorities-ring", "primaries", "all"];

/// A fault of a recorded history.
#[derive(Clone)]
pub struct RecordedFault<'a> {
    pub kind: &'a str,
    began: &'a NemesisEvent,
    /// `None` if the fault lasted to the end of the history.
    ended: Option<&'a NemesisEvent>,
    /// The value that describes the fault: that of its first event, or of that event's completion.
    value: &'a Value,
    /// Those of the value's nodes for which the fault ended at `ended`.
    nodes: Vec<String>,
    /// True if its name implies a duration. Other faults are instants, unless an event ends them.
    lasts: bool,
}

/// One action of the nemesis, which may have two events.
struct Action<'a> {
    event: &'a NemesisEvent,
    /// The value of the completion, if there is one and the invocation names no nodes.
    result: Option<&'a Value>,
}

#[derive(Clone, Copy)]
enum Meaning<'a> {
    Begins { kind: &'a str, lasts: bool },
    Restarts,
    Resumes,
    Ends(&'a str),
    EndsAll,
}

/// Returns the faults of a history in the order of their start. A fault whose nodes came back at different times is
/// listed once for each time.
pub fn faults(history: &History) -> Vec<RecordedFault<'_>> {
    let mut tracker = FaultTracker::new(history.nemesis());
    for action in actions(history.nemesis()) {
        match tracker.meaning(action.event) {
            Meaning::Begins { kind, lasts } => tracker.begin(&action, kind, lasts),
            ending => tracker.end(&action, ending),
        }
    }
    let mut faults = [tracker.closed, tracker.open].concat();
    for fault in faults.iter_mut().filter(|fault| !fault.lasts) {
        fault.ended.get_or_insert(fault.began);
    }
    faults.shared_sort_by_key(RecordedFault::events);
    faults
}

fn actions(events: &[NemesisEvent]) -> Vec<Action<'_>> {
    let acts = |event: &&NemesisEvent| event.event_type != EventType::Fail && !read_rounds::is_note(&event.function);
    let mut events = events.iter().filter(acts).peekable();
    let action = || {
        let event = events.next()?;
        let result = events.next_if(|next| completes(next, event)).map(|completion| &completion.value);
        Some(Action { event, result: result.filter(|value| **value != Value::Nil && nodes(&event.value).is_empty()) })
    };
    std::iter::from_fn(action).collect()
}

/// The faults up to some event, and the facts about the whole history that decide what an event means.
#[derive(Default)]
struct FaultTracker<'a> {
    open: Vec<RecordedFault<'a>>,
    closed: Vec<RecordedFault<'a>>,
    functions: HashSet<&'a str>,
    /// The kinds that an event ends by name.
    ended_kinds: HashSet<&'a str>,
    last_stop: Option<EventPosition>,
    has_kills: bool,
}

impl<'a> FaultTracker<'a> {
    fn new(events: &'a [NemesisEvent]) -> FaultTracker<'a> {
        let functions: HashSet<&str> = events.iter().map(|event| &*event.function).collect();
        FaultTracker {
            ended_kinds: functions.iter().filter_map(|function| kind_beside(function, &ENDS)).collect(),
            last_stop: events.iter().rfind(|event| event.function == "stop").map(|event| event.position),
            has_kills: functions.iter().any(|function| *function != "stop" && is_of(function, &DOWN)),
            functions,
            ..FaultTracker::default()
        }
    }

    /// `start` and `stop` mean either a fault or a node, so the open faults decide.
    fn meaning(&self, event: &'a NemesisEvent) -> Meaning<'a> {
        let is_open = |kinds: &[&str]| self.open.iter().any(|fault| is_of(fault.kind, kinds));
        let names_nodes = !nodes(&event.value).is_empty();
        match &*event.function {
            "start" if is_open(&DOWN) => Meaning::Restarts,
            "start" if self.last_stop > Some(event.position) || !(self.has_kills || names_nodes) => {
                Meaning::Begins { kind: UNNAMED, lasts: true }
            }
            "start" | "restart" => Meaning::Restarts,
            "stop" if !names_nodes || is_open(&[UNNAMED]) => Meaning::EndsAll,
            "resume" | "unpause" => Meaning::Resumes,
            "heal" | "recover" => Meaning::EndsAll,
            function => match (kind_beside(function, &BEGINS), kind_beside(function, &ENDS)) {
                (Some(kind), _) => Meaning::Begins { kind, lasts: true },
                (_, Some(kind)) => Meaning::Ends(kind),
                _ => Meaning::Begins { kind: function, lasts: LASTING.iter().any(|kinds| kinds.contains(&function)) },
            },
        }
    }

    fn begin(&mut self, action: &Action<'a>, kind: &'a str, lasts: bool) {
        let value = action.result.unwrap_or(&action.event.value);
        let fault = RecordedFault { kind, began: action.event, ended: None, value, nodes: nodes(value), lasts };
        match lasts || may_last(kind) || self.ended_kinds.contains(kind) {
            true => self.open.push(fault),
            false => self.closed.push(fault),
        }
    }

    /// True if an event with this meaning ends the fault. `heal` ends no kill or pause in a history that has `start` or
    /// `resume` for them.
    fn is_ended_by(&self, fault: &RecordedFault<'a>, meaning: Meaning<'a>) -> bool {
        let has_any = |functions: [&str; 2]| functions.iter().any(|function| self.functions.contains(function));
        match meaning {
            Meaning::Begins { .. } => false,
            Meaning::Restarts => is_of(fault.kind, &DOWN),
            Meaning::Resumes => is_of(fault.kind, &PAUSE),
            Meaning::Ends(kind) => fault.kind == kind,
            Meaning::EndsAll if is_of(fault.kind, &DOWN) => !has_any(["start", "restart"]),
            Meaning::EndsAll if is_of(fault.kind, &PAUSE) => !has_any(["resume", "unpause"]),
            Meaning::EndsAll => fault.lasts || may_last(fault.kind),
        }
    }

    /// Ends the open faults that the action means. If it names nodes, it ends them only on those nodes.
    fn end(&mut self, action: &Action<'a>, meaning: Meaning<'a>) {
        let is_per_node = matches!(meaning, Meaning::Restarts | Meaning::Resumes);
        // A word such as `one` selects nodes without naming them. The completion names them.
        let is_selection = matches!(&action.event.value, Value::Text(word) if &**word != "all");
        let value = action.result.filter(|_| is_per_node && is_selection).unwrap_or(&action.event.value);
        let named = nodes(value);

        // If several faults of this kind are open, the event ends the one that began with the same value.
        let is_same = |fault: &RecordedFault<'a>| {
            !is_per_node && *value != Value::Nil && self.is_ended_by(fault, meaning) && fault.began.value == *value
        };
        let same = self.open.iter().position(is_same);
        // A word such as `healed` looks like a node, but no fault has it.
        let is_known = self.open.iter().any(|fault| fault.nodes.iter().any(|node| named.contains(node)));
        let is_for_all = named.is_empty() || !(is_per_node || is_known || matches!(value, Value::List(_)));

        for (at, fault) in std::mem::take(&mut self.open).into_iter().enumerate() {
            if !self.is_ended_by(&fault, meaning) || same.is_some_and(|same| same != at) {
                self.open.push(fault);
                continue;
            }
            let (freed, affected): (Vec<String>, Vec<String>) =
                fault.nodes.iter().cloned().partition(|node| is_for_all || named.contains(node));
            if !freed.is_empty() || affected.is_empty() {
                self.closed.push(RecordedFault { ended: Some(action.event), nodes: freed, ..fault.clone() });
            }
            if !affected.is_empty() {
                self.open.push(RecordedFault { nodes: affected, ..fault });
            }
        }
    }
}

/// True if a word of the kind is one of these: `kill-leader` is a `kill`.
fn is_of(kind: &str, kinds: &[&str]) -> bool {
    kinds.contains(&kind) || kind.split(['-', '_']).any(|word| word != "stop" && kinds.contains(&word))
}

fn may_last(kind: &str) -> bool {
    LASTING.iter().any(|kinds| is_of(kind, kinds))
}

/// Returns the rest of a function that begins or ends with one of the words: `partition` for `start-partition`.
fn kind_beside<'a>(function: &'a str, words: &[&str]) -> Option<&'a str> {
    let (first, last) = (function.split_once(['-', '_'])?, function.rsplit_once(['-', '_'])?);
    (words.contains(&first.0).then_some(first.1)).or(words.contains(&last.1).then_some(last.0))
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
        let is_part = self.nodes.len() < nodes(self.value).len();
        match self.value {
            Value::Nil => String::new(),
            Value::Text(text) => text.to_string(),
            value if is_part || matches!(value, Value::List(_)) && !self.nodes.is_empty() => self.nodes.join(" "),
            value => value.to_string(),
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
    if history.nemesis().is_empty() {
        return Vec::new();
    }

    let timed = history.operations().filter_map(|operation| Some((operation.invoked(), operation.invoked_at()?)));
    let timed: Vec<(EventPosition, u64)> = timed.collect();
    // An event without a time takes that of the invocation before it.
    let time = |event: &NemesisEvent| match timed.partition_point(|(position, _)| *position < event.position) {
        _ if timed.is_empty() => u64::from(event.position) * 1_000_000,
        before => event.time.unwrap_or(timed[before.saturating_sub(1)].1),
    };

    let (invoked, mut completed): (Vec<_>, Vec<_>) =
        history.operations().map(|operation| (operation.invoked(), operation.completed())).unzip();
    completed.sort_unstable();

    let record = |(fault, id): (RecordedFault<'_>, u32)| {
        let (from, to) = fault.events();
        FaultRecord {
            id,
            kind: fault.kind.to_owned(),
            description: fault.description(),
            targets: fault.nodes.clone(),
            began: Some(time(fault.began)),
            ended: fault.ended.map(|ended| time(ended).max(time(fault.began))),
            effects: Default::default(),
            // Those invoked before the fault ended, without those completed before it began.
            operations: (invoked.partition_point(|at| *at < to) - completed.partition_point(|at| *at <= from)) as u64,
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
    fn a_fault_ends_for_each_node_when_it_is_back() {
        let events = [r#"kill ["a","b"]"#, r#"kill ["c"]"#, r#"start ["a"]"#, r#"start ["c"]"#, r#"start ["b"]"#];
        assert_eq!(paired(&events), ["kill a, from 0 to 2", "kill b, from 0 to 4", "kill c, from 1 to 3"]);
        assert_eq!(paired(&[r#"kill "a""#, r#"start "b""#, r#"start "a""#]), ["kill a, from 0 to 2"]);
        let events = [r#"kill ["a"]"#, r#"kill ["a","b"]"#, r#"start ["a","b"]"#];
        assert_eq!(paired(&events), ["kill a, from 0 to 2", "kill a b, from 1 to 2"]);
        let events = [r#"kill ["a"]"#, r#"kill ["b"]"#, r#"start "one""#, r#"start {"a":"started"}"#];
        assert_eq!(paired(&events), ["kill a, from 0 to 2", "kill b, from 1 to the end"]);
    }

    #[test]
    fn start_and_stop_mean_a_node_or_a_fault() {
        let events = [r#"kill ["a"]"#, r#"start ["a"]"#, r#"stop ["b"]"#, r#"start ["b"]"#];
        assert_eq!(paired(&events), ["kill a, from 0 to 1", "stop b, from 2 to 3"]);
        let events = ["start", "stop", r#"kill "a""#, r#"start "a""#];
        assert_eq!(paired(&events), ["fault, from 0 to 1", "kill a, from 2 to 3"]);
        assert!(paired(&[r#"start ["a"]"#, r#"start ["b"]"#]).is_empty());
    }

    #[test]
    fn a_name_with_a_known_word_lasts_if_an_event_ends_it() {
        let events = [r#"partition-leader "a""#, "heal", r#"kill-primary "b""#];
        assert_eq!(paired(&events), ["partition-leader a, from 0 to 1", "kill-primary b, at 2"]);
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
