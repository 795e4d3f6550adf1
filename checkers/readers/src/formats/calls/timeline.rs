//! Turns operations into events, in the order of their times.

use std::mem::take;

use shakedown_history::{EventType, ReadError, Value};

use super::sessions::Sessions;
use crate::formats::batch::{Batch, BatchedEvent, ParsedProcess};
use crate::mapping::is_packed;

/// The number of events in a batch.
const BATCH: usize = 1_024;

#[derive(Default)]
pub(crate) struct Timeline {
    pub(super) calls: Vec<Call>,
    pub(super) functions: Vec<String>,
    /// False for formats that have only an order.
    pub(super) has_times: bool,
}

pub(super) struct Call {
    pub line: u32,
    pub client: Box<str>,
    pub start: u64,
    pub end: Option<u64>,
    /// The position in [`Timeline::functions`].
    pub function: usize,
    pub operation: Operation,
}

pub(super) struct Operation {
    pub key: Option<Value>,
    pub argument: Value,
    pub result: Value,
    pub outcome: EventType,
}

impl Timeline {
    /// Passes the events to `add`, which clears the batch. They have the lines of their records in the place of offsets.
    /// If the sessions have ties, that order is stricter than the times, and the history must be ordered by time again.
    pub fn in_batches(
        mut self,
        add: &mut dyn FnMut(&mut Batch) -> Result<(), ReadError>,
    ) -> Result<Sessions, ReadError> {
        let sessions = Sessions::of(&mut self.calls, &self.functions);

        // Within a tick, calls have even ranks and returns odd ones, so that operations overlap if they touch.
        let mut moments: Vec<(u64, u32, u32)> = Vec::with_capacity(2 * self.calls.len());
        for (at, call) in (0..).zip(&self.calls) {
            let rank = 2 * sessions.ties_before[at as usize];
            moments.push((call.start, rank, at));
            moments.extend(call.end.map(|end| (end, if end == call.start { rank + 1 } else { 1 }, at)));
        }
        moments.sort_unstable();

        let mut batch = Batch::default();
        for chunk in moments.chunks(BATCH) {
            for &(time, rank, at) in chunk {
                let call = &mut self.calls[at as usize];
                let is_return = rank % 2 == 1;
                let event = call.event(is_return, &self.functions[call.function], &mut batch);
                batch.has_packed_values |= is_packed(batch.lists.item(event.value));
                batch.events.push(BatchedEvent { time: self.has_times.then_some(time), ..event });
            }
            add(&mut batch)?;
        }
        Ok(sessions)
    }
}

impl Call {
    fn event(&mut self, is_return: bool, function: &str, Batch { names, lists, .. }: &mut Batch) -> BatchedEvent {
        let Operation { key, argument, result, outcome, .. } = &mut self.operation;
        let (event_type, key, value) = if is_return {
            (*outcome, key.take(), take(result))
        } else {
            (EventType::Invoke, key.clone(), take(argument))
        };

        // A negative number is no process.
        let process = ParsedProcess::named(&self.client, names);
        BatchedEvent {
            at: self.line,
            event_type,
            process: process.unwrap_or_else(|| ParsedProcess::Named(names.id_of(&format!("client {}", self.client)))),
            function: names.id_of(function),
            index: None,
            time: None,
            in_seconds: false,
            key: key.map(|key| lists.take(key)),
            value: lists.take(value),
            error: None,
            is_final: false,
            node: None,
        }
    }
}
