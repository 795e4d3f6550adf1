//! Traces each operation through the system: records the cause of each message, disk sync and `tracing` span.
//!
//! A task is attributed to the message that it received last, until it waits for another one. A response is attributed
//! to its request, even if another node forwarded the request. A `tracing` span that the task has entered takes
//! precedence over both. Clients are attributed to their operation.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use rustc_hash::FxHashMap;
use shakedown_record::spans::{SpanContext, SpanId, SpanKind};
use tokio::task;
use tracing::Metadata;

use super::event::FieldValue;
use crate::simulation::host::{Host, current};

/// Work of a host: a disk sync, or a span that the system emitted.
#[derive(Clone, Debug)]
pub struct Span {
    pub host: Host,
    pub kind: SpanKind,
    pub name: &'static str,
    /// The span itself.
    pub context: SpanContext,
    pub parent: Option<SpanId>,
    /// In simulated nanoseconds.
    pub began: u64,
    pub ended: Option<u64>,
    pub fields: Fields,
}

pub type Fields = Vec<(&'static str, FieldValue)>;

/// A span of `tracing`, which ends when its last handle is dropped.
struct Emitted {
    metadata: &'static Metadata<'static>,
    handles: usize,
}

#[derive(Default)]
struct State {
    /// The hash of the run's plan, a part of all trace identifiers.
    plan_hash: String,
    spans: Vec<Span>,
    /// For each span, its origin in `tracing`.
    emitted: Vec<Option<Emitted>>,
    /// The spans that the current task has entered, innermost last.
    entered: Vec<usize>,
    /// The message that each task handles. The hasher has no random keys: drawing some would change the keys of all
    /// later maps of the service.
    handled: FxHashMap<task::Id, SpanContext>,
}

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
    /// False in a run that attributes nothing.
    pub(crate) static ARE_WANTED: Cell<bool> = const { Cell::new(true) };
}

impl State {
    fn entered(&self) -> Option<usize> {
        // A service may hold a span entered while it waits. Such a span must not affect other hosts.
        let host = current::current();
        self.entered.iter().rev().copied().find(|span| self.spans[*span].host == host)
    }

    fn handled(&self) -> Option<SpanContext> {
        self.handled.get(&task::try_id()?).copied()
    }

    fn add(&mut self, kind: SpanKind, name: &'static str, parent: Option<SpanContext>, fields: Fields) -> &mut Span {
        let id = SpanId::work(self.spans.len());
        self.emitted.push(None);
        self.spans.push(Span {
            host: current::current(),
            kind,
            name,
            context: parent.map_or(SpanContext::root(id), |parent| parent.with(id)),
            parent: parent.map(|parent| parent.span),
            began: current::now(),
            ended: None,
            fields,
        });
        self.spans.last_mut().expect("the span was just added")
    }
}

/// Starts the recording of a run on this thread.
pub fn begin(plan_hash: &str) {
    STATE.set(State { plan_hash: plan_hash.to_owned(), ..State::default() });
}

/// Ends the recording.
pub fn take() -> Vec<Span> {
    STATE.take().spans
}

/// The span to which the current code is attributed, if there is one. If the code sends a response, pass its request as
/// `question`.
pub fn current(question: Option<SpanContext>) -> Option<SpanContext> {
    STATE.with_borrow(|state| {
        let operation = || current::current_operation().map(|index| SpanContext::root(SpanId::operation(index)));
        let entered = state.entered().map(|span| state.spans[span].context);
        // A span around the whole process belongs to no operation, so it is used only if nothing else applies.
        let own = entered.filter(|entered| entered.root.is_operation());
        own.or(question).or_else(operation).or_else(|| state.handled()).or(entered)
    })
}

/// The message that the current task handles.
pub(crate) fn handled() -> Option<SpanContext> {
    STATE.with_borrow(State::handled)
}

/// Sets the message that the current task handles.
pub fn handle(message: Option<SpanContext>) {
    if !ARE_WANTED.get() {
        return;
    }

    let Some(task) = task::try_id() else { return };
    STATE.with_borrow_mut(|state| {
        match message {
            Some(message) => state.handled.insert(task, message),
            None => state.handled.remove(&task),
        };
    });
}

/// Records a disk sync.
pub(crate) fn record_sync(lasts: Duration) {
    if !ARE_WANTED.get() {
        return;
    }

    let parent = current(None);
    STATE.with_borrow_mut(|state| {
        let span = state.add(SpanKind::Sync, "sync", parent, Vec::new());
        span.ended = Some(span.began + lasts.as_nanos() as u64);
    });
}

/// Ends the syncs that were to last longer than `usual`.
pub(crate) fn end_slow_syncs(now: u64, usual: Duration) {
    STATE.with_borrow_mut(|state| {
        for span in state.spans.iter_mut().filter(|span| span.kind == SpanKind::Sync) {
            if span.ended > Some(now.max(span.began + usual.as_nanos() as u64)) {
                span.ended = Some(now);
            }
        }
    });
}

/// The trace context of the current code, as the value of the header `traceparent` of W3C Trace Context.
///
/// Shakedown follows datagrams and connections by itself. Send this header where it can't, such as over a pool of
/// connections, and give the span that handles the request a field `traceparent` with the value of the header:
///
/// ```
/// # let header = shakedown_simulator::simulation::trace::spans::traceparent().unwrap_or_default();
/// let span = tracing::info_span!("handle", traceparent = header);
/// ```
///
/// `None` for code that works for no operation, or that runs outside a simulation.
pub fn traceparent() -> Option<String> {
    current(None).map(|context| STATE.with_borrow(|state| context.traceparent(&state.plan_hash)))
}

/// The parent that `tracing` names for a new span.
pub enum Parent {
    /// None: the span begins a trace.
    Root,
    /// The span of the current code.
    Current,
    /// Another span, by its number.
    Span(usize),
}

/// Starts a span of `tracing`. Returns its number.
pub fn start(metadata: &'static Metadata<'static>, parent: &Parent, mut fields: Fields) -> usize {
    let current = current(None);
    STATE.with_borrow_mut(|state| {
        let received = fields.iter().position(|(name, _)| *name == "traceparent").and_then(|at| match &fields[at].1 {
            FieldValue::Text(text) => SpanContext::parse(text, &state.plan_hash).map(|context| (at, context)),
            _ => None,
        });
        let parent = match (received, parent) {
            (Some((at, context)), _) => {
                fields.remove(at);
                Some(context)
            }
            (None, Parent::Root) => None,
            (None, Parent::Current) => current,
            (None, Parent::Span(span)) => state.spans.get(*span).map(|span| span.context),
        };
        state.add(SpanKind::Span, metadata.name(), parent, fields);
        let number = state.spans.len() - 1;
        state.emitted[number] = Some(Emitted { metadata, handles: 1 });
        number
    })
}

/// Sets fields of a span.
pub fn record(span: usize, fields: Fields) {
    STATE.with_borrow_mut(|state| {
        let Some(span) = state.spans.get_mut(span) else { return };
        for (name, value) in fields {
            span.fields.retain(|(known, _)| *known != name);
            span.fields.push((name, value));
        }
    });
}

pub fn enter(span: usize) {
    STATE.with_borrow_mut(|state| {
        if span < state.spans.len() {
            state.entered.push(span);
        }
    });
}

pub fn exit(span: usize) {
    STATE.with_borrow_mut(|state| {
        if let Some(at) = state.entered.iter().rposition(|entered| *entered == span) {
            state.entered.remove(at);
        }
    });
}

/// The span that the current task has entered, for `Span::current`.
pub(crate) fn entered() -> Option<(usize, &'static Metadata<'static>)> {
    STATE.with_borrow(|state| {
        let span = state.entered()?;
        Some((span, state.emitted[span].as_ref()?.metadata))
    })
}

/// Counts another handle of a span.
pub fn share(span: usize) {
    STATE.with_borrow_mut(|state| {
        if let Some(Some(emitted)) = state.emitted.get_mut(span) {
            emitted.handles += 1;
        }
    });
}

/// Counts a dropped handle of a span. Returns true if it was the last one, which ends the span.
pub fn release(span: usize) -> bool {
    // A handle may outlive the thread's state.
    let released = STATE.try_with(|state| {
        let state = &mut *state.borrow_mut();
        let Some(Some(emitted)) = state.emitted.get_mut(span) else { return false };
        emitted.handles -= 1;
        // The last handle may be dropped on another thread, which has no access to this state.
        state.spans[span].ended = Some(current::now());
        emitted.handles == 0
    });
    released.unwrap_or(false)
}
