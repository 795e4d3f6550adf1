//! Reads the spans and events with which tokio reports its tasks and their wakers.

use tracing::span::{Attributes, Id};
use tracing::{Event, Level, Metadata};

use super::{Fields, TraceEvent, file_name};
use crate::simulation::trace::{stack, tasks};

/// The offset between the numbers of tasks and the ids of their spans. Task 0 is not followed.
const FIRST_TASK: u64 = 1 << 48;

pub(crate) fn is_wanted(metadata: &Metadata<'_>) -> bool {
    *metadata.level() == Level::TRACE && matches!(metadata.target(), "tokio::task" | "tokio::task::waker")
}

pub(crate) fn task(span: &Id) -> Option<u64> {
    span.into_u64().checked_sub(FIRST_TASK)
}

fn fields(record: impl FnOnce(&mut Fields)) -> TraceEvent {
    let mut fields = Fields::default();
    record(&mut fields);
    TraceEvent { time: 0, host: 0, event: "", fields: fields.fields }
}

pub(crate) fn spawn(attributes: &Attributes<'_>) -> Id {
    let span = fields(|fields| attributes.record(fields));
    let file = span.text("loc.file").filter(|file| stack::is_own(file));
    let place = file.zip(span.number("loc.line")).map(|(file, line)| format!("{}:{line}", file_name(file)));

    // The simulation steps each runtime through `block_on`.
    let number = if span.text("kind") == Some("block_on") { None } else { tasks::spawn(place) };
    Id::from_u64(FIRST_TASK + number.unwrap_or(0))
}

pub(crate) fn observe(event: &Event<'_>) {
    let event = fields(|fields| event.record(fields));
    if event.text("op") == Some("waker.clone")
        && let Some(task) = event.number("task.id").and_then(|id| id.checked_sub(FIRST_TASK))
    {
        tasks::clone_waker(task);
    }
}
