//! Histories that Shakedown records: the start and the end of a request are two lines.
//!
//! ```text
//!   {"time":5000000,"process":3,"type":"invoke","f":"request","value":{"class":"batch","deadline_ms":1600,…}}
//!   {"time":1500000000,"process":"nemesis","type":"info","f":"start-pause","value":"n2"}
//! ```
//!
//! The trigger lasts from the first fault to the end of the last one. Requests after `heal` only show that the system
//! answers again, so they are left out.

use std::borrow::Cow;

use serde::Deserialize;
use shakedown_history::requests::AttemptOutcome;

use super::cell::Cell;
use super::record::Records;
use super::row_error::RowError;

/// True for an event of a history.
pub(super) fn is_event(line: &str) -> bool {
    ["\"type\":", "\"f\":", "\"process\":"].iter().all(|field| line.contains(field))
}

/// Reads an event.
pub(super) fn event(line: &str, number: u32, records: &mut Records<'_>) -> Result<(), RowError> {
    #[derive(Deserialize)]
    struct Event<'a> {
        time: u64,
        #[serde(borrow)]
        process: Cell<'a>,
        #[serde(rename = "type")]
        kind: &'a str,
        #[serde(rename = "f")]
        function: &'a str,
        #[serde(borrow, default)]
        value: Cell<'a>,
    }
    let event = serde_json::from_str(line).map_err(|error| RowError::Other(error.to_string()))?;
    let Event { time, process, kind, function, value } = event;
    let Cell::Whole(process) = process else {
        records.in_progress.has_healed |= function == "heal";
        let begins = function.starts_with("start-");
        if (begins || function.starts_with("stop-")) && !records.in_progress.has_healed {
            records.add_trigger(begins, time);
        }
        return Ok(());
    };
    if kind != "invoke" {
        if let Some(record) = records.in_progress.records.remove(&process) {
            let outcome = match kind {
                "ok" => AttemptOutcome::Ok,
                "fail" => AttemptOutcome::Refused,
                _ => AttemptOutcome::TimedOut,
            };
            records.end(record, time, outcome);
        }
        return Ok(());
    }
    if records.in_progress.has_healed {
        return Ok(());
    }
    if function != "request" {
        return Err(RowError::Other(format!("`{function}` is an operation of another workload")));
    }
    let Cell::Object(asked) = value else { return Err(RowError::Other("its `value` is not an object".to_owned())) };
    let fields = [("start_ns", Cell::Whole(time)), ("outcome", Cell::Text("timed-out".into()))];
    let fields = fields.into_iter().map(|(name, value)| (Cow::Borrowed(name), value));
    let asked = asked.into_iter().filter(|(name, _)| matches!(&**name, "class" | "deadline_ms"));
    let record = records.len();
    records.add_row(fields.chain(asked).collect(), number)?;
    records.in_progress.records.insert(process, record);
    Ok(())
}
