//! Histories that Shakedown records: the start and the end of a request are two lines.
//!
//! ```text
//!   {"time":5000000,"process":3,"type":"invoke","f":"request","value":{"class":"batch","deadline_ms":1600,…}}
//!   {"time":1500000000,"process":"nemesis","type":"info","f":"start-pause","value":"n2"}
//! ```
//!
//! The trigger lasts from the first fault to the end of the last one. Requests after `heal` only show that the system
//! answers again, so they are left out.

use rustc_hash::FxHashMap;
use shakedown_history::requests::AttemptOutcome;

use super::record::Requests;
use crate::problem::Problem;
use crate::records::{Cell, Named, Record, Rejection, Tally, Timestamp};

/// The requests in progress.
#[derive(Default)]
pub(super) struct InProgress {
    /// The index of the open request of each process.
    open: FxHashMap<u64, usize>,
    has_healed: bool,
}

/// True for an event of a history.
pub(super) fn is_event(record: &Record<'_>) -> bool {
    ["f", "type", "process"].iter().all(|name| record.fields.iter().any(|field| field.name == *name))
}

/// Adds an event.
pub(super) fn add(event: &Record<'_>, requests: &mut Requests, tally: &mut Tally) -> Result<(), Rejection> {
    let kind = event.text("type");
    let function = event.text("f");
    let progress = &mut requests.in_progress;
    let time = event
        .text("time")
        .parse()
        .map(Timestamp::Exact)
        .map_err(|_| Problem::new(0, "found no `time` in nanoseconds"))?;

    // A process without a number is the nemesis, whose faults are the trigger.
    let Ok(process) = event.text("process").parse() else {
        progress.has_healed |= function == "heal";
        let begins = function.starts_with("start-");
        if (begins || function.starts_with("stop-")) && !progress.has_healed {
            requests.trigger.push((begins, time));
        }
        return Ok(());
    };

    if let Some(open) = progress.open.remove(&process).filter(|_| kind != "invoke") {
        let outcome = match &*kind {
            "ok" => AttemptOutcome::Ok,
            "fail" => AttemptOutcome::Refused,
            _ => AttemptOutcome::TimedOut,
        };
        requests.all[open].end = Some(time);
        requests.all[open].outcome = Some(outcome);
    }
    if kind != "invoke" || progress.has_healed {
        return Ok(());
    }

    let argument = event
        .fields
        .iter()
        .find(|field| field.name == "value" && function == "request")
        .and_then(|field| field.cell.fields());
    let argument =
        argument.ok_or_else(|| Problem::new(0, format_args!("`{function}` is an operation of another workload")))?;

    // A request counts as timed out until its completion says otherwise.
    let mut fields =
        vec![Named::new("start_ns", Cell::bare(event.text("time"))), Named::new("outcome", Cell::bare("timed-out"))];
    fields.extend(argument.into_iter().filter(|field| matches!(&*field.name, "class" | "deadline_ms")));
    requests.add_request(&event.with(fields), tally)?;
    requests.in_progress.open.insert(process, requests.all.len() - 1);
    Ok(())
}
