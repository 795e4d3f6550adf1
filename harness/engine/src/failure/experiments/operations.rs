//! Finds the operations of a failing run in another run, and describes their results.

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_results::explain::cause::wrong_operation;

use crate::catalogue::JudgedRun;
use crate::failure::shrink::Failure;

/// The operations that prove the failure, in the order of completion, except that the wrong one comes last.
pub(crate) fn proof<'a>(failure: &Failure, failing: &'a JudgedRun) -> Vec<Operation<'a>> {
    let Some(anomaly) = failure.harm_in(failing) else { return Vec::new() };
    let operations = failing.execution.history.operations();
    let mut proof: Vec<_> = operations.filter(|operation| anomaly.operations.contains(&operation.index())).collect();
    let wrong = wrong_operation(anomaly, &failing.execution.history).map(|wrong| wrong.index());
    proof.shared_sort_by_key(|operation| (Some(operation.index()) == wrong, operation.completed()));
    proof
}

/// The same request of the same client in the same phase of another run.
pub(crate) fn counterpart<'a>(
    operation: Operation<'_>,
    own: &JudgedRun,
    other: &'a JudgedRun,
) -> Option<Operation<'a>> {
    let wanted = Request::new(operation, own);
    let (here, there) = (operations_for(&wanted, own), operations_for(&wanted, other));
    if here.len() == there.len() {
        return here.iter().position(|known| known.index() == operation.index()).map(|nth| there[nth]);
    }
    let invoked = operation.invoked_at().unwrap_or(0);
    there.into_iter().min_by_key(|other| other.invoked_at().unwrap_or(0).abs_diff(invoked))
}

fn operations_for<'a>(request: &Request<'_>, run: &'a JudgedRun) -> Vec<Operation<'a>> {
    run.execution.history.operations().filter(|operation| Request::new(*operation, run) == *request).collect()
}

/// The parts of an operation that do not depend on timing.
#[derive(PartialEq)]
struct Request<'a> {
    client: usize,
    is_after_faults: bool,
    is_final: bool,
    function: &'a str,
    key: Option<&'a Value>,
    argument: &'a Value,
}

impl<'a> Request<'a> {
    fn new(operation: Operation<'a>, run: &JudgedRun) -> Request<'a> {
        Request {
            client: operation.process() as usize % run.plan.clients.len().max(1),
            is_after_faults: operation.invoked_at() >= Some(run.record.phases.healed),
            is_final: run.execution.quiet.is_some_and(|quiet| operation.invoked() >= quiet),
            function: operation.function(),
            key: operation.key(),
            argument: operation.argument(),
        }
    }
}

/// Examples: `read key 1: nil`, `write key 1 = 5: ok`, `add 7: failed`.
pub(crate) fn words(operation: Operation<'_>) -> String {
    let (argument, result) = (operation.argument(), operation.result());
    let has_result = operation.function() == "read" || (result != argument && *result != Value::Nil);
    let request = request_words(operation);
    match (operation.outcome(), argument, result) {
        // The result of a transaction repeats its steps.
        (Outcome::Ok, Value::List(asked), Value::List(got)) if has_result && asked.len() == got.len() => {
            format!("{}: {result}", operation.function())
        }
        (Outcome::Ok, ..) if has_result => format!("{request}: {result}"),
        (Outcome::Ok, ..) => format!("{request}: ok"),
        (Outcome::Fail, ..) => format!("{request}: failed"),
        (Outcome::Info, ..) => format!("{request}: outcome unknown"),
    }
}

/// Examples: `read key 1`, `write key 1 = 5`, `add 7`.
fn request_words(operation: Operation<'_>) -> String {
    let function = operation.function();
    match (operation.key(), operation.argument()) {
        (None, Value::Nil) => function.to_owned(),
        (None, argument) => format!("{function} {argument}"),
        (Some(key), Value::Nil) if function != "write" => format!("{function} key {key}"),
        (Some(key), argument) => format!("{function} key {key} = {argument}"),
    }
}
