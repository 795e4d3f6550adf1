//! The `tracing` subscriber of all runs: records the events and spans of the hosts.

mod task_spans;

use std::cell::RefCell;
use std::fmt::{self, Write};
use std::path::Path;

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_core::span::Current;

use super::{
    CURRENT, FOLLOWS_TASKS, FieldValue, KEEPS_LOGS, STEPPED, TraceEvent, count_activity, current, file_name, now,
    record,
};
use crate::simulation::host::{Host, NOBODY};
use crate::simulation::trace::chronicle::{self, Act, STATE};
use crate::simulation::trace::spans::{self, Parent};
use crate::simulation::trace::tasks;

/// A subscriber for events with a field `event` and for spans, both at level `INFO` and above. Of other events, which
/// libraries may emit in large numbers, it records warnings and errors only. It also follows the spans in which turmoil
/// runs its hosts. On request, it keeps the service's other log lines apart from the trace.
pub(super) struct Listener;

/// The id of spans that are not recorded.
const OTHER: u64 = 1;
/// The offset between hosts and the ids of turmoil's spans.
const FIRST_HOST: u64 = 2;
/// The offset between the numbers and the ids of recorded spans.
const FIRST_RECORDED: u64 = 1 << 32;

/// The number of a recorded span.
fn recorded(span: &Id) -> Option<usize> {
    span.into_u64().checked_sub(FIRST_RECORDED).map(|number| number as usize)
}

/// The maximum number of log lines that a run keeps.
const MAX_LOGS: usize = 200_000;
/// The maximum number of bytes in a field of a log line.
const MAX_LOG_FIELD: usize = 400;

/// True for the events and spans that every run records.
fn is_traced(metadata: &Metadata<'_>) -> bool {
    match metadata.target().starts_with("turmoil") {
        true => metadata.is_span() && metadata.name() == "node",
        false if metadata.target() == STATE => false,
        false if metadata.is_span() || metadata.fields().field("event").is_some() => *metadata.level() <= Level::INFO,
        false => *metadata.level() <= Level::WARN,
    }
}

/// True for states, for events at `INFO`, and for those at `DEBUG` unless a library emits them. Cargo compiles the files of the
/// workspace with relative paths, and those of dependencies with absolute ones.
fn is_log(metadata: &Metadata<'_>) -> bool {
    let is_own = metadata.file().is_some_and(|file| Path::new(file).is_relative());
    let most_verbose = if is_own { Level::DEBUG } else { Level::INFO };
    metadata.target() == STATE
        || metadata.is_event() && *metadata.level() <= most_verbose && !metadata.target().starts_with("turmoil")
}

/// Example: `main.rs:12`. The built-in systems have files of equal names, so theirs come with their folders.
fn source_of(metadata: &Metadata<'_>) -> Option<String> {
    let package = metadata.module_path()?.split("::").next()?;
    let file = match package {
        "shakedown_stand_ins" | "shakedown_engine" | "shakedown_simulator" => return None,
        "shakedown_systems" => metadata.module_path()?.replacen(package, "src", 1).replace("::", "/") + ".rs",
        _ => file_name(metadata.file()?).to_owned(),
    };
    Some(format!("{file}:{}", metadata.line()?))
}

/// Records a log line. Unlike an event of the trace, it does not count as activity, which could change the run.
fn keep_log(event: &Event<'_>, host: Host, operation: Option<u64>) {
    let mut fields = Fields::default();
    event.record(&mut fields);
    let Fields { event: name, mut fields } = fields;
    if event.metadata().target() == STATE {
        return chronicle::note_state(host, fields);
    }

    if let Some(name) = name.filter(|_| fields.iter().all(|(field, _)| *field != "message")) {
        fields.insert(0, ("message", FieldValue::Text(name.to_owned())));
    }
    fields.iter_mut().for_each(|(_, value)| value.shorten(MAX_LOG_FIELD));
    fields.extend(operation.map(|operation| ("operation", FieldValue::Number(operation))));
    if let Some(source) = source_of(event.metadata()) {
        event.metadata().file().into_iter().for_each(chronicle::note_source_file);
        fields.iter_mut().filter(|(field, _)| *field == "source").for_each(|(field, _)| *field = "source_");
        fields.push(("source", FieldValue::Text(source)));
    }
    record(|recorder| {
        if host != NOBODY && recorder.logs.len() < MAX_LOGS {
            chronicle::note(host, || Act::Log);
            recorder.logs.push(TraceEvent { time: now(), host, event: "log", fields });
        }
    });
}

impl Subscriber for Listener {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        match is_traced(metadata) {
            true => Interest::always(),
            false if is_log(metadata) || task_spans::is_wanted(metadata) => Interest::sometimes(),
            false => Interest::never(),
        }
    }

    /// May be called while another thread registers the callsite. It must give the same answer as the registration, or
    /// the first events of a run would depend on other threads.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_traced(metadata)
            || KEEPS_LOGS.get() && is_log(metadata)
            || FOLLOWS_TASKS.get() && task_spans::is_wanted(metadata)
    }

    fn max_level_hint(&self) -> Option<tracing::level_filters::LevelFilter> {
        Some(tracing::level_filters::LevelFilter::TRACE)
    }

    fn event(&self, event: &Event<'_>) {
        if task_spans::is_wanted(event.metadata()) {
            return task_spans::observe(event);
        }

        let (host, operation) = match CURRENT.get() {
            (NOBODY, operation) => (STEPPED.get(), operation),
            current => current,
        };
        if KEEPS_LOGS.get() && !is_traced(event.metadata()) {
            return keep_log(event, host, operation);
        }
        record(|recorder| {
            // One of the fields is usually the name of the event, which is stored apart.
            let count = event.metadata().fields().len().saturating_sub(1) + usize::from(operation.is_some());
            let mut fields = Fields { event: None, fields: Vec::with_capacity(count) };
            event.record(&mut fields);
            if let Some(operation) = operation {
                fields.fields.push(("operation", FieldValue::Number(operation)));
            }

            let traced = TraceEvent { time: now(), host, event: fields.event.unwrap_or("log"), fields: fields.fields };
            event.metadata().file().into_iter().for_each(chronicle::note_source_file);
            chronicle::note(host, || Act::Event(traced.event, source_of(event.metadata())));
            recorder.events.push(traced);
        });
        count_activity();
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        if task_spans::is_wanted(attributes.metadata()) {
            return task_spans::spawn(attributes);
        }

        // The id of one of turmoil's spans encodes the host that the span names.
        if attributes.metadata().target().starts_with("turmoil") {
            let mut host = HostOfSpan(NOBODY);
            attributes.record(&mut host);
            return Id::from_u64(if host.0 == NOBODY { OTHER } else { host.0 as u64 + FIRST_HOST });
        }
        if current() == NOBODY {
            return Id::from_u64(OTHER);
        }

        count_activity();
        let parent = match attributes.parent() {
            Some(parent) => recorded(parent).map_or(Parent::Current, Parent::Span),
            None if attributes.is_root() => Parent::Root,
            None => Parent::Current,
        };
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        Id::from_u64(FIRST_RECORDED + spans::start(attributes.metadata(), &parent, fields.fields) as u64)
    }

    fn enter(&self, span: &Id) {
        if let Some(task) = task_spans::task(span) {
            tasks::enter(task);
        } else if let Some(span) = recorded(span) {
            spans::enter(span);
        } else if let Some(host) = span.into_u64().checked_sub(FIRST_HOST) {
            STEPPED.set(host as Host);
        }
    }

    fn exit(&self, span: &Id) {
        if task_spans::task(span).is_some() {
            return tasks::exit();
        }
        if let Some(span) = recorded(span) {
            spans::exit(span);
            return;
        }
        if span.into_u64() >= FIRST_HOST {
            shakedown_machine::run_threads();
        }
        STEPPED.set(NOBODY);
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        if let Some(span) = recorded(span) {
            let mut fields = Fields::default();
            values.record(&mut fields);
            spans::record(span, fields.fields);
        }
    }

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn clone_span(&self, span: &Id) -> Id {
        if let Some(span) = recorded(span) {
            spans::share(span);
        }
        span.clone()
    }

    fn try_close(&self, span: Id) -> bool {
        if let Some(task) = task_spans::task(&span) {
            tasks::end(task);
            return true;
        }
        recorded(&span).is_some_and(spans::release)
    }

    fn current_span(&self) -> Current {
        spans::entered().map_or_else(Current::none, |(span, metadata)| {
            Current::new(Id::from_u64(FIRST_RECORDED + span as u64), metadata)
        })
    }
}

/// The host named in a span.
struct HostOfSpan(Host);

impl Visit for HostOfSpan {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "name" {
            let host = record(|recorder| recorder.hosts.iter().position(|host| **host == *value)).flatten();
            self.0 = host.unwrap_or(NOBODY);
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

#[derive(Default)]
struct Fields {
    /// The value of the field `event`.
    event: Option<&'static str>,
    fields: Vec<(&'static str, FieldValue)>,
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.fields.push((field.name(), FieldValue::Number(value)));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        let datum = u64::try_from(value).map_or(FieldValue::Negative(value), FieldValue::Number);
        self.fields.push((field.name(), datum));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.fields.push((field.name(), FieldValue::Truth(value)));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "event" {
            self.event = Some(name(value));
        } else {
            self.fields.push((field.name(), FieldValue::Text(value.to_owned())));
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let mut text = String::new();
        let _ = write!(text, "{value:?}");
        self.fields.push((field.name(), FieldValue::Text(without_instants(text))));
    }
}

/// Removes real timestamps from `Debug` output, because they differ from run to run.
fn without_instants(text: String) -> String {
    const BEGIN: &str = "Instant { tv_sec: ";
    if !text.contains(BEGIN) {
        return text;
    }
    let mut parts = text.split(BEGIN);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        out.push_str("Instant {");
        out.push_str(part.find('}').map_or("", |end| &part[end..]));
    }
    out
}

/// Interns the name of an event. There are few names, so they are never freed. Each thread caches those it has seen.
fn name(event: &str) -> &'static str {
    thread_local! {
        static MET: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
    }
    MET.with_borrow_mut(|names| match names.iter().find(|known| **known == event) {
        Some(known) => known,
        None => {
            // Another run may hold the lock. Waiting for it must not change the order in which this run's threads run.
            let known = shakedown_machine::unsimulated(|| shakedown_workloads::interned(event));
            names.push(known);
            known
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::host::host_context::Recording;

    #[test]
    fn an_event_is_recorded_although_another_thread_reached_it_first() {
        fn reach() {
            tracing::info!(event = "reached");
        }

        let recording = Recording::begin(Vec::new());
        std::thread::spawn(reach).join().unwrap();
        reach();

        let mut trace = Vec::new();
        recording.move_events(&mut trace);
        assert_eq!(trace.len(), 1);
    }

    #[test]
    fn times_of_the_machine_are_removed() {
        let text = "a Instant { tv_sec: 7097, tv_nsec: 75 }, b Instant { tv_sec: 1, tv_nsec: 2 } c".to_owned();
        assert_eq!(without_instants(text), "a Instant {}, b Instant {} c");
        assert_eq!(without_instants("nothing".to_owned()), "nothing");
    }
}
