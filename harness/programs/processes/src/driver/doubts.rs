//! Decides whether a real run has tested enough to count as a pass.

use std::collections::BTreeMap;

use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_results::{FaultRecord, visible};
use shakedown_simulator::faults::{Group, Kind};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::Execution;

use super::downtimes::Downtimes;

/// This many successes are enough even if they are less than a tenth, as when most transactions conflict.
const ENOUGH: usize = 50;
/// No downtime excuses fewer successes than these.
const MIN_READS: usize = 5;
const FOR_FEW: &str =
    "Try --faults none: if that passes, give the run more --time, or the client a longer `timeout_ms`";

/// The effect of a power loss on a node with files.
pub(crate) const SET_BACK: &str = "disks set back";

/// The first reason why a run of servers shows too little.
pub(crate) fn first(execution: &Execution, plan: &Plan, downtimes: &Downtimes) -> Option<String> {
    let of_operations = match plan.workload.name.as_str() {
        crate::workloads::served::OWN => few_of_a_type(execution, downtimes),
        // They have their own demands.
        crate::protocol::starts::TESTS => None,
        _ => few_succeeded(execution, downtimes).or_else(|| ineffective(execution)),
    };
    let of_power_losses = || if plan.spares_unsynced() { None } else { nothing_to_lose(execution) };
    of_operations.or_else(|| undisturbed(execution)).or_else(of_power_losses)
}

/// Nothing says which of the user's own operations write, so each type must work. A refusal is an answer, but one
/// operation must have done more.
fn few_of_a_type(execution: &Execution, downtimes: &Downtimes) -> Option<String> {
    let mut by_type: BTreeMap<&str, Vec<Operation<'_>>> = BTreeMap::new();
    for operation in execution.history.operations().filter(|one| one.invoked_at() < Some(execution.phases.healed)) {
        by_type.entry(operation.function()).or_default().push(operation);
    }

    by_type.into_iter().filter(|(_, all)| all.len() >= 10).find_map(|(kind, all)| {
        let ok = all.iter().filter(|operation| operation.outcome() == Outcome::Ok).count();
        let answered = ok + all.iter().filter(|operation| crate::workloads::served::was_refused(operation)).count();
        (ok == 0 || are_few(answered, &all, downtimes))
            .then(|| format!("only {ok} of {} `{}` succeeded{}. {FOR_FEW}", all.len(), visible(kind), last_error(&all)))
    })
}

/// Returns a doubt if too few reads or too few writes succeeded before the faults ended.
fn few_succeeded(execution: &Execution, downtimes: &Downtimes) -> Option<String> {
    // A `cas` also fails on a healthy system, and writes nothing then. An `assign` never writes.
    let is_counted = |operation: &Operation<'_>| {
        operation.invoked_at() < Some(execution.phases.healed) && !matches!(operation.function(), "cas" | "assign")
    };
    let (mut reads, writes): (Vec<_>, Vec<_>) = execution.history.operations().filter(is_counted).partition(only_reads);
    if reads.is_empty() && writes.is_empty() {
        return Some("no read or write was invoked before the faults ended: give the run more --time".to_owned());
    }

    // One outage can cover all of a few reads. `ineffective` still demands that some read finds data.
    let is_in_outage = |read: &Operation<'_>| {
        [read.invoked_at(), read.completed_at()].into_iter().flatten().any(|at| downtimes.contain(at))
    };
    if reads.len() < MIN_READS && !writes.is_empty() && reads.iter().all(is_in_outage) {
        reads.clear();
    }

    [("reads", reads), ("writes", writes)].into_iter().find_map(|(kind, all)| {
        let ok = all.iter().filter(|operation| operation.outcome() == Outcome::Ok).count();
        (ok == 0 && !all.is_empty() || are_few(ok, &all, downtimes))
            .then(|| format!("only {ok} of {} {kind} succeeded{}. {FOR_FEW}", all.len(), last_error(&all)))
    })
}

/// Operations that did not succeed count only if all nodes were ready for them.
fn are_few(answered: usize, all: &[Operation<'_>], downtimes: &Downtimes) -> bool {
    let counts = |one: &&Operation<'_>| {
        one.outcome() == Outcome::Ok || !one.invoked_at().is_some_and(|at| downtimes.contain(at))
    };
    let expected = all.iter().filter(counts).count().max(all.len().min(10 * MIN_READS));
    answered < ENOUGH && 10 * answered < expected
}

/// Weak claims also hold for a store that keeps nothing, and all claims for one that refuses every `cas`.
fn ineffective(execution: &Execution) -> Option<String> {
    let is_ok = |operation: &Operation<'_>| operation.outcome() == Outcome::Ok;
    let swaps: Vec<_> = execution.history.operations().filter(|operation| operation.function() == "cas").collect();
    if swaps.len() >= ENOUGH && !swaps.iter().any(is_ok) {
        return Some(format!("no cas succeeded, so use the workload `registers`{}", last_error(&swaps)));
    }

    // `echo`, `unique-ids` and `lock` store nothing.
    let is_stateless =
        execution.history.operations().any(|operation| matches!(operation.function(), "echo" | "generate" | "hold"));
    let mut reads = execution.history.operations().filter(only_reads);
    if is_stateless || reads.any(|read| is_ok(&read) && has_found(&read)) {
        return None;
    }
    Some("no read returned anything that was written: check the client's reads with --faults none".to_owned())
}

fn has_found(read: &Operation<'_>) -> bool {
    match (read.function(), read.result()) {
        ("txn" | "poll", Value::List(steps)) => {
            steps.iter().any(|step| matches!(step, Value::List(step) if step.last().is_some_and(is_something)))
        }
        (_, value) => is_something(value),
    }
}

fn is_something(value: &Value) -> bool {
    match value {
        Value::Nil => false,
        Value::List(items) => !items.is_empty(),
        Value::Map(entries) => !entries.is_empty(),
        _ => true,
    }
}

fn only_reads(operation: &Operation<'_>) -> bool {
    let is_read = |step: &Value| matches!(step, Value::List(step) if step.first() == Some(&Value::text("r")));
    match (operation.function(), operation.argument()) {
        ("txn", Value::List(steps)) => steps.iter().all(is_read),
        (function, _) => matches!(function, "read" | "poll" | "dequeue"),
    }
}

fn last_error(operations: &[Operation<'_>]) -> String {
    let error = operations.iter().rev().find_map(|operation| operation.error());
    error.map(|error| visible(&format!("; the last error was: {error}"))).unwrap_or_default()
}

fn undisturbed(execution: &Execution) -> Option<String> {
    let first = execution.faults.first().filter(|_| execution.faults.iter().all(|fault| fault.effects.is_empty()))?;
    let reason = match first.began {
        None => {
            "never began, for example because its links carried no message, its call did not come, or no node was found to lead: check the command `leader`"
        }
        Some(_) if moves_clock(&first.kind) => {
            "was not seen: the server does not read the date through libfaketime, so choose other --faults"
        }
        Some(_) => "changed nothing: choose other --faults, or more --time",
    };
    Some(format!("no fault took effect: {} {} {reason}", first.kind, first.description))
}

fn nothing_to_lose(execution: &Execution) -> Option<String> {
    let is_power_loss = |fault: &&FaultRecord| fault.kind == Kind::PowerLoss.name() && fault.took_effect();
    let mut losses = execution.faults.iter().filter(is_power_loss).peekable();
    let first = losses.peek()?.targets.join(", ");

    losses.all(|loss| !loss.effects.contains_key(SET_BACK)).then(|| {
        format!("the load changed no file in {{dir}} of {first} before its first power loss: keep the data there or in a volume, or use power-loss:ROLE")
    })
}

pub(crate) fn moves_clock(kind: &str) -> bool {
    Kind::named(kind).is_some_and(|kind| kind.group() == Group::Clock)
}
