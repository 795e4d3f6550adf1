//! Finds the steps that a failing and a passing run both take, but with other values.
//!
//! Any change of a plan also moves elections and retries. Such differences say nothing about the bug, so only actions of
//! one node in the same millisecond are compared, and the results of the same request.

use shakedown_checkers::{Operation, Outcome};
use shakedown_results::explain::explanation::{Action, Difference};
use shakedown_results::record::traffic::Traffic;

use super::actions::{self, Act};
use super::operations;
use crate::catalogue::JudgedRun;
use crate::failure::shrink::Failure;

/// The maximum length of an action's words, in characters.
const LONGEST: usize = 200;

type Recorded<'a> = (&'a JudgedRun, &'a Traffic);

/// The first step of a node with another value, and the result that a client got.
pub(crate) fn between(failure: &Failure, failing: Recorded<'_>, passing: Recorded<'_>) -> Vec<Difference> {
    let until = failure.complete_at(failing.0).unwrap_or(u64::MAX);
    let ours = actions::of(failing.0, failing.1);
    let theirs = actions::of(passing.0, passing.1);

    let of_node = |node: &String| {
        let (failing, passing) = first_other_value(ours.get(node)?, theirs.get(node)?)?;
        (failing.at <= until).then(|| difference(node.clone(), action_of(failing), action_of(passing)))
    };
    let step = failing.0.plan.nodes.iter().filter_map(of_node).min_by_key(|difference| difference.failing[0].at);

    let wrong = operations::proof(failure, failing.0).pop();
    let result = wrong.and_then(|wrong| of_results(wrong, operations::counterpart(wrong, failing.0, passing.0)?));
    step.into_iter().chain(result).collect()
}

/// The first actions in which a node differs, if they are the same step.
fn first_other_value<'a>(ours: &'a [Act], theirs: &'a [Act]) -> Option<(&'a Act, &'a Act)> {
    let (one, other) = ours.iter().zip(theirs).find(|(one, other)| one != other)?;
    let is_same_step = (one.at, &one.step, &one.to) == (other.at, &other.step, &other.to);
    is_same_step.then_some((one, other))
}

fn of_results(ours: Operation<'_>, theirs: Operation<'_>) -> Option<Difference> {
    let [failing, passing] = [ours, theirs].map(|one| action(one.completed_at().unwrap_or(0), operations::words(one)));
    let are_answered = ours.outcome() == Outcome::Ok && theirs.outcome() == Outcome::Ok;
    (are_answered && failing.words != passing.words)
        .then(|| difference(format!("client {}", ours.process()), failing, passing))
}

fn difference(node: String, failing: Action, passing: Action) -> Difference {
    Difference { node, failing: vec![failing], passing: vec![passing] }
}

fn action_of(act: &Act) -> Action {
    match &act.to {
        Some(to) => action(act.at, format!("{} to {to}", act.words)),
        None => action(act.at, act.words.clone()),
    }
}

fn action(at: u64, mut words: String) -> Action {
    let end = shakedown_results::prefix(&words, LONGEST).len();
    if end < words.len() {
        words.replace_range(end.., "…");
    }
    Action { at, words }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn act(at: u64, step: &str, value: u32) -> Act {
        Act { at, step: step.to_owned(), words: format!("{step} {value}"), to: None }
    }

    #[test]
    fn only_the_same_step_with_another_value_is_a_difference() {
        let ours = [act(1, "voted", 1), act(5, "recovered", 2)];
        let differs = |second: Act| first_other_value(&ours, &[act(1, "voted", 1), second]).is_some();

        assert!(differs(act(5, "recovered", 3)));
        assert!(!differs(act(5, "recovered", 2)));
        assert!(!differs(act(6, "recovered", 3)));
        assert!(!differs(act(5, "voted", 3)));
    }
}
