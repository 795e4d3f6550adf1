//! Clients enqueue and dequeue numbers. In the end, one of them drains the queue at every node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{self as checkers, History, Rule, Undecided, Value, Verdict, read_rounds};
use shakedown_simulator::run::clients::{Attempt, ClientRun};
use shakedown_simulator::run::untyped::Planned;
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::{Check, FinalRead, Invocation, Outcome, Reader, Workload, unique, unique_for_probe};

use crate::protocol::bodies;
use crate::protocol::session::{Served, Session};

pub(crate) const EXACTLY_ONCE: Rule =
    Rule { name: "exactly-once", summary: "every enqueued element is dequeued exactly once" };

/// A queue that returns each element this often at each node may never become empty.
const MAX_COPIES: usize = 10;

#[derive(Clone, Default)]
pub(crate) struct Queue {
    /// The answer to the latest dequeue.
    was_empty: Arc<AtomicBool>,
    /// The number of elements that the current round may still take.
    allowance: Arc<AtomicUsize>,
}

/// An operation, in plans and as a request.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Operation {
    Enqueue { element: i64 },
    Dequeue,
}

impl Workload for Queue {
    type Planned = Operation;
    type Operation = Operation;
    type Value = Option<i64>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "queue"
    }

    fn summary(&self) -> &'static str {
        "enqueue and dequeue in any order, and drain the queue at the end"
    }

    /// The queue grows, so that a fault has something to lose.
    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Operation> {
        let draw = |nth| match chance.random_bool(0.7) {
            true => Operation::Enqueue { element: unique(client, clients, nth) },
            false => Operation::Dequeue,
        };
        (0..operations).map(draw).collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Operation> {
        vec![Operation::Enqueue { element: unique_for_probe(client, attempt) }]
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Operation>> {
        if reader.client > 0 {
            return Vec::new();
        }

        let enqueues = reader.history.operations().filter(|operation| operation.function() == "enqueue").count();
        self.allowance.store(1 + MAX_COPIES * enqueues * reader.nodes.len(), Ordering::Relaxed);
        reader.nodes.iter().map(|node| FinalRead { operation: Operation::Dequeue, at: Some(node.clone()) }).collect()
    }

    fn resolve(planned: &Operation, (): &()) -> Operation {
        *planned
    }

    fn invocation(operation: &Operation) -> Invocation {
        match *operation {
            Operation::Enqueue { element } => Invocation { function: "enqueue", key: None, value: element.into() },
            Operation::Dequeue => Invocation { function: "dequeue", key: None, value: Value::Nil },
        }
    }

    fn completion(_: &Operation, element: &Option<i64>) -> Value {
        element.map_or(Value::Nil, Value::Int)
    }

    fn checks(&self) -> Vec<Check> {
        let of_rule = |(rule, duplicates)| {
            let options = Options { duplicates, ..Options::default() };
            [Check::invariant(rule, Invariant::Queue, options), Check::claim(rule, |history, _| drained(history))]
        };
        [(WRITES_KEPT, true), (EXACTLY_ONCE, false)].map(of_rule).concat()
    }
}

/// An element counts as lost only once the queue is empty.
fn drained(history: &History) -> Verdict {
    let last = history.operations().last().zip(read_rounds::last(history));
    let is_drained = last.is_some_and(|(last, round)| {
        round.contains(&last.invoked()) && last.outcome() == checkers::Outcome::Ok && *last.result() == Value::Nil
    });
    if is_drained {
        Verdict::Valid
    } else {
        Verdict::Unknown(Undecided { reason: "the queue was not drained".to_owned() })
    }
}

impl Served for Queue {
    async fn perform(&self, session: &Session, node: Option<&str>, operation: &Operation) -> Outcome<Option<i64>> {
        let request = json!(operation);
        let element = |reply: &Json| match *operation {
            Operation::Enqueue { element } => Ok(Some(element)),
            Operation::Dequeue => bodies::field(reply, "value"),
        };

        let outcome = session.call(node, &request, &|reply| bodies::outcome_with(&request, reply, element)).await;
        self.was_empty.store(outcome == Outcome::Ok(None), Ordering::Relaxed);
        outcome
    }

    async fn read(&self, client: &mut ClientRun, reads: &[Planned], node: Option<&str>) -> Attempt {
        // The last dequeue has returned an element, so `drained` leaves the run undecided.
        if self.allowance.load(Ordering::Relaxed) == 0 {
            return Attempt::Answered(1);
        }

        match Attempt::single(client, reads, node).await {
            Attempt::Answered(_) if !self.was_empty.load(Ordering::Relaxed) => {
                self.allowance.fetch_sub(1, Ordering::Relaxed);
                Attempt::Answered(0)
            }
            attempt => attempt,
        }
    }

    fn in_mode(&self, _: &str) -> Queue {
        Queue::default()
    }
}
