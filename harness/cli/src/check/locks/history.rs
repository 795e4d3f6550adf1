//! Turns a log of locks into a history, which the page of `--report` can draw. A hold with a known end becomes one
//! operation, and any other event an operation without duration.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::history::{Event, EventType, HistoryBuilder, OperationId, Process};
use shakedown_checkers::locks::LockEvent;
use shakedown_checkers::locks::log::LockLog;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Anomaly, History, Value};

pub(super) struct LockHistory {
    pub history: History,
    /// True if each operation has the number of its line.
    pub has_line_numbers: bool,
    /// The operation of each entry of the log.
    operations: Vec<OperationId>,
    /// For each entry, its holder's acquisition of its token, or else its holder's last one.
    acquisitions: Vec<Option<usize>>,
}

/// An event, or the two events of a hold, as positions in the log.
struct Span<'a> {
    lock: Option<&'a str>,
    first: usize,
    last: usize,
}

impl LockHistory {
    pub(crate) fn new(log: &LockLog) -> LockHistory {
        let (mut spans, acquisitions) = spans(log);
        spans.shared_sort_by_key(|span| log.entries[span.first].at);
        let lines = BTreeSet::from_iter(spans.iter().map(|span| log.lines[span.first]));
        let has_line_numbers = lines.len() == spans.len();

        let mut processes = Processes::default();
        let mut operations = vec![OperationId(0); log.entries.len()];
        let mut events = Vec::new();
        for (row, span) in (0..).zip(&spans) {
            operations[span.first] = OperationId(row);
            operations[span.last] = OperationId(row);

            let index = if has_line_numbers { log.lines[span.first] } else { row };
            events.extend(events_of(log, span, processes.assign(log, span), index));
        }
        events.shared_sort_by_key(|event| event.time);

        let mut history = history_from_start(events);
        history.columns_mut().names.extend((0..).zip(processes.names));
        LockHistory { history, has_line_numbers, operations, acquisitions }
    }

    /// Translates the proof of an anomaly. The holds of its holders are its context.
    pub(crate) fn anomaly(&self, anomaly: &Anomaly) -> Anomaly {
        let proof = BTreeSet::from_iter(anomaly.proof.iter().map(|entry| self.operations[entry.row()]));
        let holds = anomaly.proof.iter().filter_map(|entry| self.acquisitions[entry.row()]);
        let sources = BTreeSet::from_iter(holds.map(|entry| self.operations[entry]));

        Anomaly { sources: Vec::from_iter(&sources - &proof), proof: Vec::from_iter(proof), ..anomaly.clone() }
    }
}

/// Pairs each end of a hold with its acquisition. Also returns [`LockHistory::acquisitions`].
fn spans(log: &LockLog) -> (Vec<Span<'_>>, Vec<Option<usize>>) {
    let mut spans: Vec<Span<'_>> = Vec::new();
    let mut acquisitions = vec![None; log.entries.len()];

    for (lock, entries) in log.locks() {
        let mut last_holds: BTreeMap<&str, usize> = BTreeMap::new();
        let mut by_token: BTreeMap<(&str, u64), usize> = BTreeMap::new();
        for entry in entries {
            let event = &log.entries[entry].event;
            let hold = last_holds.get(holder(event)).map(|hold| &mut spans[*hold]);
            acquisitions[entry] = match event {
                LockEvent::Accepted { holder, token } | LockEvent::Began { holder, token: token @ 1.. } => {
                    by_token.get(&(&**holder, *token)).copied()
                }
                _ => hold.as_ref().map(|hold| hold.first),
            };

            match (event, hold) {
                (LockEvent::Lost { .. }, Some(hold)) if hold.last == hold.first => hold.last = entry,
                (LockEvent::Acquired { holder, token, .. }, _) => {
                    by_token.insert((holder, *token), entry);
                    acquisitions[entry] = None;
                    last_holds.insert(holder, spans.len());
                    spans.push(Span { lock, first: entry, last: entry });
                }
                _ => spans.push(Span { lock, first: entry, last: entry }),
            }
        }
    }
    (spans, acquisitions)
}

/// A process has one operation at a time, so a holder that works during a hold needs several of the same name.
#[derive(Default)]
struct Processes<'a> {
    names: Vec<Box<str>>,
    /// The processes of each holder, with the times at which their last operations end.
    by_holder: BTreeMap<&'a str, Vec<(u32, u64)>>,
}

impl<'a> Processes<'a> {
    fn assign(&mut self, log: &'a LockLog, span: &Span<'_>) -> u32 {
        let first = &log.entries[span.first];
        let end = log.entries[span.last].at;
        let own = self.by_holder.entry(holder(&first.event)).or_default();

        if let Some((process, busy_until)) = own.iter_mut().find(|(_, busy_until)| *busy_until <= first.at) {
            *busy_until = end;
            return *process;
        }

        let process = self.names.len() as u32;
        self.names.push(holder(&first.event).into());
        own.push((process, end));
        process
    }
}

pub(super) fn holder(event: &LockEvent) -> &str {
    match event {
        LockEvent::Granted { holder }
        | LockEvent::Acquired { holder, .. }
        | LockEvent::Lost { holder }
        | LockEvent::Fenced { holder }
        | LockEvent::Began { holder, .. }
        | LockEvent::Accepted { holder, .. } => holder,
    }
}

fn events_of(log: &LockLog, span: &Span<'_>, process: u32, index: u32) -> [Event; 2] {
    let (function, token) = match log.entries[span.first].event {
        LockEvent::Granted { .. } => ("grant", 0),
        LockEvent::Acquired { token, .. } if span.last == span.first => ("acquire", token),
        LockEvent::Acquired { token, .. } if log.is_shared(span.first) => ("share", token),
        LockEvent::Acquired { token, .. } => ("hold", token),
        LockEvent::Lost { .. } => ("release", 0),
        LockEvent::Fenced { .. } => ("cut-off", 0),
        LockEvent::Began { .. } if log.is_plain_write(span.first) => ("plain-write", 0),
        LockEvent::Began { token, .. } => ("begin-work", token),
        LockEvent::Accepted { token, .. } => ("access", token),
    };
    let token = match token {
        0 => Value::Nil,
        token => i64::try_from(token).map_or_else(|_| Value::large(&token.to_string()), Value::Int),
    };

    [(EventType::Invoke, span.first, token), (EventType::Ok, span.last, Value::Nil)].map(
        |(event_type, entry, value)| Event {
            index: Some(index.into()),
            time: Some(log.entries[entry].at),
            process: Process::Client(process),
            event_type,
            function: function.to_owned(),
            key: span.lock.map(Value::text),
            value,
            error: None,
        },
    )
}

/// Times count from the first event, as in the terminal.
fn history_from_start(events: Vec<Event>) -> History {
    let start = events.first().and_then(|first| first.time).unwrap_or(0);
    let mut builder = HistoryBuilder::new();

    for event in events {
        let time = event.time.map(|time| time - start);
        builder.push(Event { time, ..event }).expect("the operations of a process follow each other");
    }
    builder.finish()
}
