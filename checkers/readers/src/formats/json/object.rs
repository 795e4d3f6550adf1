//! Reads a JSON object that is an event and may span lines.

use serde::de::{DeserializeSeed, IgnoredAny};

use super::super::batch::{Batch, BatchedEvent};
use super::super::notation::Stop;
use super::event::AnEvent;
use super::{plain, problem};

/// Reads the event at a byte offset of a text. Returns the offset of its end, too.
pub(crate) fn event_at(text: &str, at: usize, batch: &mut Batch) -> Result<(BatchedEvent, usize), Stop> {
    if let Some(parsed) = plain::event(text, at, batch) {
        return Ok(parsed);
    }
    let rest = &text[at..];
    let mut json = serde_json::Deserializer::from_str(rest);
    match (AnEvent { batch, at: at as u32 }).deserialize(&mut json) {
        Ok(event) => Ok((event, at + json.into_iter::<IgnoredAny>().byte_offset())),
        Err(error) => {
            let within = offset_of(rest, error.line(), error.column());
            let problem = problem(&error, rest, within, "the end of the text").shifted(at);
            let seen = if error.is_eof() { text.len() } else { problem.at };
            Err(Stop { problem, seen })
        }
    }
}

/// Converts a line and a column, both from 1, to a byte offset.
fn offset_of(text: &str, line: usize, column: usize) -> usize {
    let start: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum();
    (start + column.saturating_sub(1)).min(text.len())
}
