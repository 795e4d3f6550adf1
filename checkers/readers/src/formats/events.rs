//! Reads a text whose records are events, with the lines of Jepsen's logs between them.

use super::batch::Batch;
use super::batched::BatchedEvent;
use super::edn::event::event_in;
use super::grammar::json::Json;
use super::log;
use super::notation::Notation;
use crate::mapping::Tool;
use crate::problem::Problem;
use crate::records::{Cell, Model, Record, Rejection, Scan, Scanner, State, Tally};
use crate::source::progress::Progress;

/// Records, each of them an event.
impl Notation for Scanner<'_> {
    type State = State;

    const UNIT: &'static str = "an event";

    fn beginning(&self) -> State {
        Scanner::beginning(self)
    }

    fn read(&self, text: &str, state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        batch.scan(self, text, 0, |scan| scan.read(state, more))
    }
}

impl Model for Batch {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let event = self.decoded_event(record)?;
        self.events.push(event);
        Ok(())
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        if self.renaming.mapping().is_some_and(|mapping| mapping.tool != Some(Tool::Jepsen)) {
            return self.add(&place.with(Cell::edn_fields_in(line).ok_or(Rejection::Noise)?), tally);
        }

        let event = match log::event_on(line, place.at, self) {
            Some(event) => event?,
            None if log::is_damaged_event(line) => return Err(Rejection::Partial(Problem::new(0, log::NO_EVENT))),
            None => event_in(line, self).ok_or(Rejection::Noise)?,
        };
        self.events.push(BatchedEvent { at: place.at as u32, ..event });
        Ok(())
    }

    fn add_usual(&mut self, text: &str, place: &Record<'_>, _: &mut Tally) -> usize {
        self.add_fast::<Json>(text, place.at)
    }
}

impl Batch {
    /// Lets `work` scan a text for events, from this offset on.
    pub(crate) fn scan<T>(
        &mut self,
        scanner: &Scanner<'_>,
        text: &str,
        at: usize,
        work: impl FnOnce(Scan<'_>) -> T,
    ) -> T {
        let mut tally = std::mem::take(&mut self.tally);
        self.date_order = scanner.date_order;
        let done = work(scanner.scan(text, 0, self, &mut tally).from(at));
        self.tally = tally;
        done
    }
}

#[cfg(test)]
mod tests;
