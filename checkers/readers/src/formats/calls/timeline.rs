//! Turns operations into events, in the order of their times.

use shakedown_history::{EventType, Item, ReadError};

use super::call::Call;
use super::sessions::Sessions;
use crate::formats::batch::Batch;
use crate::formats::batched::{BatchedEvent, BatchedValue, Lists, ParsedProcess};
use crate::formats::names::Names;
use crate::formats::tools;
use crate::mapping::is_packed;

/// The number of events in a batch.
const BATCH: usize = 1_024;

#[derive(Default)]
pub(crate) struct Timeline {
    pub(super) calls: Vec<Call>,
    pub(super) functions: Names,
    pub(super) clients: Names,
    /// The packed values of all calls.
    pub(super) values: Lists,
    /// False for formats that have only an order.
    pub(super) has_times: bool,
}

impl Timeline {
    /// Passes the events to `add`, which clears the batch. They have the lines of their records in the place of offsets.
    /// If the sessions have ties, that order is stricter than the times, and the history must be ordered by time again.
    pub(crate) fn in_batches(
        mut self,
        add: &mut dyn FnMut(&mut Batch) -> Result<(), ReadError>,
    ) -> Result<Sessions, ReadError> {
        let sessions = Sessions::new(&mut self.calls, &self.functions, &mut self.clients);

        let mut moments = in_order(&self.calls, &sessions.ties_before).peekable();

        let mut batch = Batch::default();
        let mut chunk = Vec::with_capacity(BATCH);
        while moments.peek().is_some() {
            // A loop that only copies the calls waits for many of them at once.
            chunk.extend(moments.by_ref().take(BATCH).map(|moment| (moment, self.calls[moment.call as usize])));

            batch.lists.may_spell_numbers = self.values.may_spell_numbers;
            for (moment, call) in chunk.drain(..) {
                let event = self.event(&call, moment.rank % 2 == 1, &mut batch);
                batch.has_packed_values |= is_packed(batch.lists.item(event.value));
                batch.events.push(BatchedEvent { time: self.has_times.then_some(moment.time), ..event });
            }
            add(&mut batch)?;
        }
        Ok(sessions)
    }

    #[inline]
    fn event(&self, call: &Call, is_return: bool, Batch { names, lists, .. }: &mut Batch) -> BatchedEvent {
        let function = self.functions.get(call.function);
        let [key, argument, result] = call.values.packed(&self.values);
        let key = Some(lists.take_packed(key)).filter(|key| !matches!(key, BatchedValue::Nil));
        let value = match function {
            _ if is_return => lists.take_packed(result),
            "txn" | "send" if let Some(steps) = tools::without_offsets(Item::from_packed(argument)) => {
                lists.take(steps)
            }
            _ => lists.take_packed(argument),
        };

        // A negative number is no process.
        let client = self.clients.get(call.client);
        let process = ParsedProcess::named(client, names);
        BatchedEvent {
            at: call.line,
            event_type: if is_return { call.outcome } else { EventType::Invoke },
            process: process.unwrap_or_else(|| ParsedProcess::Named(names.id_of(&format!("client {client}")))),
            function: names.id_of(function),
            index: None,
            time: None,
            in_seconds: false,
            key,
            value,
            error: None,
            is_final: false,
            node: None,
        }
    }
}

/// The start or the end of a call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CallEnd {
    time: u64,
    /// Within a tick, starts have even ranks and ends odd ones, so that operations overlap if they touch.
    rank: u32,
    call: u32,
}

/// Sorts the starts and the ends apart, because the lines of most files are in the order of one of them.
fn in_order(calls: &[Call], ties_before: &[u32]) -> impl Iterator<Item = CallEnd> + use<> {
    let mut starts = Vec::with_capacity(calls.len());
    let mut ends = Vec::with_capacity(calls.len());
    for ((call, Call { start, end, .. }), ties) in (0..).zip(calls).zip(ties_before) {
        let rank = 2 * ties;
        starts.push(CallEnd { time: *start, rank, call });
        ends.extend(end.map(|time| CallEnd { time, rank: if time == *start { rank + 1 } else { 1 }, call }));
    }
    starts.sort_unstable();
    ends.sort_unstable();

    let mut starts = starts.into_iter().peekable();
    let mut ends = ends.into_iter().peekable();
    std::iter::from_fn(move || {
        starts.next_if(|start| ends.peek().is_none_or(|end| start < end)).or_else(|| ends.next())
    })
}
