//! Counts what clients saw of orders, which sagas and transactions carry out differently.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use shakedown_checkers::{History, Operation, Outcome, Value};
use shakedown_results::comparison::OrderCounts;
use shakedown_simulator::run::runner::{Execution, MILLISECOND};
use shakedown_workloads::saga::{COMPENSATED, ORDER_ACCEPTED, shows_compensation, shows_half_done};

use crate::comparison::sample::answered;

pub(crate) fn is_order(operation: Operation<'_>) -> bool {
    operation.function() == "place"
}

/// True for an order that a step refuses. It ends early, and also while the shards of its later steps are down.
pub(crate) fn is_declined(operation: Operation<'_>) -> bool {
    is_order(operation) && *operation.argument() != Value::Nil
}

/// True for an order that a saga compensated although no step refused it. A transaction would have failed.
pub(crate) fn was_given_up(operation: Operation<'_>) -> bool {
    is_order(operation) && !is_declined(operation) && *operation.result() == Value::text(COMPENSATED)
}

/// The time at which a client first learnt that its order was accepted, by the index of the operation.
pub(crate) fn acceptances(execution: &Execution) -> BTreeMap<u64, u64> {
    let mut times = BTreeMap::new();
    for event in execution.trace.iter().filter(|event| event.event == ORDER_ACCEPTED) {
        if let Some(operation) = event.number("operation") {
            times.entry(operation).or_insert(event.time);
        }
    }
    times
}

/// Adds the operations that began in these steps. The final reads show which of the orders were compensated.
pub(crate) fn count(counts: &mut OrderCounts, history: &History, steps: &Range<u64>) {
    let compensated: BTreeSet<_> =
        history.operations().filter(|look| shows_compensation(*look)).map(|look| look.key()).collect();
    let measured =
        history.operations().filter(|one| one.invoked_at().is_some_and(|at| steps.contains(&(at / MILLISECOND))));

    for operation in measured {
        if is_order(operation) {
            counts.orders += 1;
            counts.compensated += u64::from(compensated.contains(&operation.key()));
            if !is_declined(operation) {
                counts.payable += 1;
                counts.not_done += u64::from(answered(&operation).is_none());
            }
        } else if operation.outcome() == Outcome::Ok {
            counts.reads += 1;
            counts.half_done += u64::from(shows_half_done(operation));
        }
    }
}
