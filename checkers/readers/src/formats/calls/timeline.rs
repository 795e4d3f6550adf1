//! Turns operations into events, in the order of their times.

use std::mem::take;

use rustc_hash::FxHashSet;
use shakedown_history::{EventType, ReadError, Value};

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
    pub fn in_batches(mut self, add: &mut dyn FnMut(&mut Batch) -> Result<(), ReadError>) -> Result<(), ReadError> {
        // An operation that is called at the moment another returns overlaps with it.
        let mut moments: Vec<(u64, bool, u32)> = Vec::with_capacity(2 * self.calls.len());
        for (at, call) in (0..).zip(&self.calls) {
            moments.push((call.start, false, at));
            moments.extend(call.end.map(|end| (end, true, at)));
        }
        moments.sort_unstable();

        let mut busy = FxHashSet::default();
        let mut splits = 1;
        let mut batch = Batch::default();
        for chunk in moments.chunks(BATCH) {
            for &(time, is_return, at) in chunk {
                let call = &mut self.calls[at as usize];
                if is_return {
                    busy.remove(&call.client);
                } else if !busy.insert(call.client.clone()) {
                    // A client with several open operations is split into several processes.
                    splits += 1;
                    call.client = format!("{}/{splits}", call.client).into();
                }

                let event = call.event(is_return, &self.functions[call.function], &mut batch);
                batch.has_packed_values |= is_packed(batch.lists.item(event.value));
                batch.events.push(BatchedEvent { time: self.has_times.then_some(time), ..event });
            }
            add(&mut batch)?;
        }
        Ok(())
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
