//! Reader for JSON Lines: one object per line.

use serde::de::DeserializeSeed;

use super::super::batch::{Batch, BatchedEvent};
use super::super::lines;
use super::super::notation::{Notation, Problem, Progress, each_line_with_fast_path};
use super::event::AnEvent;
use super::plain;

/// One JSON object per line. Blank lines are ignored.
pub(crate) struct JsonLines;

impl Notation for JsonLines {
    type State = ();

    const UNIT: &'static str = "a line";

    fn beginning(&self) {}

    fn read(&self, text: &str, (): (), more: bool, batch: &mut Batch) -> Progress<()> {
        each_line_with_fast_path(text, more, batch, plain::lines, |line, at, batch| {
            let event = event(line, at, batch).map(Some).or_else(|refused| lines::search(line, at, refused, batch))?;
            batch.events.extend(event);
            Ok(())
        })
    }
}

fn event(line: &str, at: usize, batch: &mut Batch) -> Result<BatchedEvent, Problem> {
    let blank = line.len() - line.trim_ascii_start().len();
    let begin = (at + blank) as u32;
    let mut json = serde_json::Deserializer::from_str(line);
    let event = AnEvent { batch, at: begin }.deserialize(&mut json).map_err(|error| problem(&error, line))?;
    json.end().map_err(|error| {
        let problem = problem(&error, line);
        let read = line.get(..problem.at).unwrap_or_default();
        if read.trim_end_matches([' ', '\t', '\r']).len() < read.len() && read.contains('\r') {
            let sentence = "found a second event after a carriage return (CR): expected each event on its own line, \
                            and line feeds (LF) or CR LF between lines";
            return Problem::new(problem.at, sentence);
        }
        problem
    })?;
    Ok(event)
}

fn problem(error: &serde_json::Error, line: &str) -> Problem {
    super::problem(error, line, error.column().saturating_sub(1), "the end of the line")
}
