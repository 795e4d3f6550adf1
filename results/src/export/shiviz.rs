//! Export to [ShiViz](https://bestchai.bitbucket.io/shiviz/): the events and messages of nodes, with vector clocks.
//!
//! The first line of the file is the regular expression that ShiViz asks for, and the second is empty. ShiViz can
//! display a few hundred events, so the export ends at the anomaly, or covers the beginning of a run without one.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use litemap::LiteMap;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Outcome};

use crate::record::RunRecord;
use crate::record::trace::{MessageLine, TraceLine};
use crate::text::{fields, seconds, visible};

/// The maximum number of events.
const MAX_EVENTS: usize = 400;

/// The expression that parses an event: a line of text, then a line with the host and its clock.
const EXPRESSION: &str = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// Declared in this order so that, at equal times, received messages sort first and sent ones last.
    Came,
    Said,
    Sent,
}

struct ShivizEvent<'a> {
    time: u64,
    kind: Kind,
    /// The index in the trace or among the messages.
    at: usize,
    host: &'a str,
}

/// Returns the log for ShiViz.
pub fn log(record: &RunRecord, history: &History, trace: &[TraceLine], messages: &[MessageLine]) -> String {
    let is_node = |name: &str| record.nodes.iter().any(|node| node == name);
    let reported = trace.iter().enumerate().filter(|(_, line)| is_node(&line.node));
    let mut events: Vec<ShivizEvent<'_>> =
        reported.map(|(at, line)| ShivizEvent { time: line.time, kind: Kind::Said, at, host: &line.node }).collect();
    for (at, message) in messages.iter().enumerate().filter(|(_, one)| is_node(&one.from) && is_node(&one.to)) {
        events.push(ShivizEvent { time: message.sent, kind: Kind::Sent, at, host: &message.from });
        events.extend(message.arrived.map(|time| ShivizEvent { time, kind: Kind::Came, at, host: &message.to }));
    }
    events.shared_sort_by_key(|event| (event.time, event.kind, event.at));
    let wrong = record.anomalies.iter().find(|anomaly| anomaly.claimed).and_then(|anomaly| {
        let is_meant = |operation: &Operation<'_>| {
            operation.outcome() == Outcome::Ok && anomaly.operations.contains(&operation.index())
        };
        let ended = history.operations().filter(is_meant);
        ended.filter_map(|operation| operation.completed_at()).max().or(anomaly.at)
    });
    let last = wrong.map_or(MAX_EVENTS, |at| events.partition_point(|event| event.time <= at)).min(events.len());
    let shown = &events[last.saturating_sub(MAX_EVENTS)..last];

    let mut clocks: LiteMap<&str, BTreeMap<&str, u64>> = LiteMap::new();
    let mut under_way: HashMap<usize, BTreeMap<&str, u64>> = HashMap::new();
    let mut text = format!("{EXPRESSION}\n\n");
    for ShivizEvent { time, kind, at, host } in shown {
        let clock = clocks.entry(host).or_default();
        // Messages sent before the first exported event have no recorded clock.
        for (other, count) in under_way.get(at).filter(|_| *kind == Kind::Came).into_iter().flatten() {
            let known = clock.entry(other).or_default();
            *known = (*known).max(*count);
        }
        *clock.entry(host).or_default() += 1;
        if *kind == Kind::Sent {
            under_way.insert(*at, clock.clone());
        }
        let words = match kind {
            Kind::Said => format!("{} {}", visible(&trace[*at].event), visible(&fields(&trace[*at].fields))),
            Kind::Sent => format!("sends to {}, {} bytes", messages[*at].to, messages[*at].bytes),
            Kind::Came => format!("receives from {}", messages[*at].from),
        };
        let clock = serde_json::to_string(clock).expect("names and numbers are JSON");
        let _ = writeln!(text, "{} {}\n{host} {clock}", seconds(*time), words.trim_end());
    }
    text
}
