//! Export to [Perfetto](https://ui.perfetto.dev): nodes with their roles and events, clients with their operations, and
//! the faults.
//!
//! The format is Chrome's trace JSON, with simulated time in microseconds.

use std::collections::HashMap;

use serde_json::{Value as Json, json};
use shakedown_checkers::{History, Operation};

use crate::explain::roles;
use crate::record::RunRecord;
use crate::record::trace::TraceLine;
use crate::text::{operation_words, outcome_word};

/// The process numbers of the tracks.
const CLIENTS: usize = 1;
const FAULTS: usize = 2;
const FIRST_NODE: usize = 3;

/// Returns the trace as JSON.
pub(crate) fn trace(record: &RunRecord, history: &History, trace: &[TraceLine]) -> String {
    let end = record.phases.ended;
    let mut events = vec![named("process_name", CLIENTS, 0, "clients"), named("process_name", FAULTS, 0, "faults")];

    for (nth, (node, bands)) in roles::bands(record, trace, end).into_iter().enumerate() {
        let process = FIRST_NODE + nth;
        events.push(named("process_name", process, 0, node));
        events.extend(bands.iter().map(|band| {
            let epoch = band.epoch.map(|epoch| format!(" in {epoch}")).unwrap_or_default();
            slice((process, 0), band.from..band.to, format!("{}{epoch}", band.word()), json!({}))
        }));
    }

    // Each line of the trace is an instant event (`i`) on a thread of its node.
    let process_by_node: HashMap<&str, usize> = record.nodes.iter().map(String::as_str).zip(FIRST_NODE..).collect();
    events.extend(trace.iter().filter_map(|line| {
        let process = process_by_node.get(line.node.as_str())?;
        let at = microseconds(line.time);
        let fields = &line.fields;
        Some(json!({"ph": "i", "s": "t", "pid": process, "tid": 1, "ts": at, "name": line.event, "args": fields}))
    }));

    for operation in history.operations() {
        let Some(from) = operation.invoked_at() else { continue };
        let to = operation.completed_at().unwrap_or(end);
        events.push(slice((CLIENTS, operation.process()), from..to, operation_words(operation), answer(operation)));
    }

    for (nth, fault) in record.applied_faults.iter().enumerate() {
        let Some(from) = fault.began else { continue };
        let place = (FAULTS, nth as u32);
        events.push(named("thread_name", FAULTS, place.1, &fault.kind));
        let what = format!("{} {}", fault.kind, fault.description);
        events.push(slice(place, from..fault.ended.unwrap_or(end), what, json!(fault.effects)));
    }

    json!({"displayTimeUnit": "ms", "traceEvents": events}).to_string()
}

fn answer(operation: Operation<'_>) -> Json {
    let error = operation.error().map(ToString::to_string);
    json!({"index": operation.index(), "outcome": outcome_word(operation.outcome()), "error": error})
}

fn named(what: &str, process: usize, thread: u32, name: &str) -> Json {
    json!({"ph": "M", "pid": process, "tid": thread, "name": what, "args": {"name": name}})
}

/// Returns a slice. Perfetto needs a duration of at least 1 µs to show it.
fn slice((process, thread): (usize, u32), span: std::ops::Range<u64>, name: String, arguments: Json) -> Json {
    let lasted = microseconds(span.end.saturating_sub(span.start)).max(1.0);
    json!({
        "ph": "X", "pid": process, "tid": thread, "ts": microseconds(span.start), "dur": lasted, "name": name, "args": arguments,
    })
}

fn microseconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e3
}
