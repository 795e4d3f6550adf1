//! The calls of a run with their typed operations and results, as rules see them.

use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{History, Operation, OperationId};

use crate::Outcome;

/// The typed operations and outcomes of one run.
pub(super) struct Log<O, R> {
    /// Each operation with its outcome, by its index in the history.
    pub calls: BTreeMap<u64, (O, Outcome<R>)>,
    /// The number of clients, once the final reads have begun.
    pub clients: u32,
    /// The number of final reads of all rules together.
    pub reads_per_node: usize,
}

impl<O, R> Default for Log<O, R> {
    fn default() -> Self {
        Log { calls: BTreeMap::new(), clients: 0, reads_per_node: 0 }
    }
}

/// An operation that a client invoked, with its outcome.
#[derive(Debug)]
pub struct Call<'a, O, R> {
    /// The operation.
    pub operation: &'a O,
    /// The outcome. After `Info`, the operation may or may not have taken effect.
    pub outcome: &'a Outcome<R>,
    /// The process in the history. A client continues as a new process after each `Info`.
    pub process: u32,
    /// The true time of the invocation, since the start of the run.
    pub invoked: Duration,
    /// The true time of the outcome, unless the run ended first.
    pub completed: Option<Duration>,
    pub(super) id: OperationId,
    pub(super) events: (EventPosition, EventPosition),
}

impl<O, R> Clone for Call<'_, O, R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<O, R> Copy for Call<'_, O, R> {}

impl<'a, O, R> Call<'a, O, R> {
    /// The result, if the call succeeded.
    pub fn result(&self) -> Option<&'a R> {
        if let Outcome::Ok(result) = self.outcome { Some(result) } else { None }
    }

    /// True if this call had a certain outcome before the other one began. Unlike times, this order has no ties.
    pub fn precedes(&self, other: &Call<'_, O, R>) -> bool {
        !matches!(self.outcome, Outcome::Info(_)) && self.events.1 < other.events.0
    }
}

/// Calls of a run, in the order of their invocations.
#[derive(Debug)]
pub struct Calls<'a, O, R> {
    pub(super) all: Vec<Call<'a, O, R>>,
    /// See [`Log::clients`].
    pub(super) clients: u32,
    pub(super) reads_per_node: usize,
}

impl<'a, O, R> Calls<'a, O, R> {
    /// Returns `None` if the log is not that of the history.
    pub(super) fn new(history: &History, log: &'a Log<O, R>) -> Option<Self> {
        let call = |recorded: Operation<'_>| {
            let (operation, outcome) = log.calls.get(&recorded.index())?;
            Some(Call {
                operation,
                outcome,
                process: recorded.process(),
                invoked: Duration::from_nanos(recorded.invoked_at()?),
                completed: recorded.completed_at().map(Duration::from_nanos),
                id: recorded.id(),
                events: (recorded.invoked(), recorded.completed()),
            })
        };
        let all = history.operations().map(call).collect::<Option<_>>()?;
        Some(Calls { all, clients: log.clients, reads_per_node: log.reads_per_node })
    }

    /// Other calls of the same run.
    pub(super) fn with(&self, all: Vec<Call<'a, O, R>>) -> Self {
        Calls { all, ..*self }
    }

    /// All calls.
    pub fn iter(&self) -> impl Iterator<Item = Call<'a, O, R>> + Clone {
        self.all.iter().copied()
    }

    /// The operations that certainly took effect, each with its result.
    pub fn ok(&self) -> impl Iterator<Item = (&'a O, &'a R)> + Clone {
        self.iter().filter_map(|call| Some((call.operation, call.result()?)))
    }

    /// The operations that may or may not have taken effect. A rule must hold in both cases.
    pub fn uncertain(&self) -> impl Iterator<Item = &'a O> + Clone {
        self.iter().filter(|call| matches!(call.outcome, Outcome::Info(_))).map(|call| call.operation)
    }
}
