//! Decides queues whose values repeat, and explains violations.
//!
//! For FIFO queues, a short part at the end of the history is usually enough to prove that there is no legal order:
//!
//! ```text
//!   puts    [1] [2]  [1]  [3] [2]  │ [1]  [3 [2] ] [3]       the first five puts had completed when others began,
//!   takes   [→1]  [→2] [→1] [→3] [→2] │ [→1] [→2]  [→2]      and so had the first five takes: they form pairs
//! ```
//!
//! The n-th element that is put in is the n-th that is taken, and without the elements before the n-th the queue stays
//! linearizable. Real time bounds the number of each operation. Operations that are certainly before the n-th are
//! removed; those that may be before it become optional.

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId, Outcome};
use crate::linearizability::Finding;
use crate::linearizability::case::Case;
use crate::linearizability::explain::{Suspects, Suspicion};
use crate::linearizability::memoised::Calls;
use crate::linearizability::object::Object;
use crate::linearizability::search::{Found, search};
use crate::model::ModelName;
use crate::verdict::{Anomaly, Budget};

use super::counting;
use super::elements::QUEUE;
use super::fifo_search::{Queue, SearchEnd};
use super::minimize::{Kind, Minimized, Part, kind, minimize};
use super::unordered_search::Bag;
use super::{Decision, phrases};

/// Up to this number of operations, the general search explains a violation in more detail.
const FEW: usize = 48;

/// Configurations that such a search may cost.
const TRIAL: u64 = 50_000;

/// Decides a FIFO queue or an unordered queue, depending on `name`.
pub(super) fn judge(
    history: &History,
    object: &Object,
    name: ModelName,
    calls: &dyn Calls,
    budget: &Budget,
) -> Finding {
    let is_fifo = name == ModelName::FifoQueue;
    let all = &object.operations;
    let decide = |part: &Part<'_>, budget: &Budget| search_part(history, name, part, budget);

    // Counting finds some violations quickly. If there are few distinct values, its proofs are long, so the search is
    // tried as well.
    let mut counted = counting::violation(history, all, &QUEUE);
    let max_proof = if is_fifo { FEW } else { usize::MAX };
    if let Some(decision) = counted.take_if(|decision| has_proof_within(decision, max_proof)) {
        return Finding::new(history, decision);
    }

    // If the violation is known already, the search can only shorten its proof, and so gets a small budget.
    let max_configurations = if counted.is_some() { TRIAL + all.len() as u64 } else { u64::MAX };
    let limited = Budget { configurations: budget.configurations.min(max_configurations), ..*budget };
    let until = match decide(&Part { operations: all, until: NEVER, bound: all }, &limited) {
        SearchEnd::NoOrder { until } => until,
        _ if let Some(decision) = counted.take() => return Finding::new(history, decision),
        SearchEnd::Order => return Finding::Legal,
        SearchEnd::GaveUp { reached, spent } => return Finding::Undecided { deepest: reached, spent },
    };

    let minimized = if is_fifo {
        minimize(history, all, until, &decide, |operations| windows(history, operations, until), budget)
    } else {
        minimize(history, all, until, &decide, |_| Vec::new(), budget)
    };
    match counted {
        Some(decision) if has_proof_within(&decision, minimized.proof.len()) => Finding::new(history, decision),
        _ => Finding::Illegal(vec![explain(history, object, calls, budget, until, &minimized)]),
    }
}

fn search_part(history: &History, name: ModelName, part: &Part<'_>, budget: &Budget) -> SearchEnd {
    assert!(part.bound.is_sorted(), "the bound operations are sorted");

    let is_bound = |id| part.is_bound(id);
    match name {
        ModelName::FifoQueue => Queue::new(history, part.operations, part.until, is_bound).search(budget),
        _ => Bag::new(history, part.operations, part.until, is_bound).search(budget),
    }
}

fn has_proof_within(decision: &Decision, max_operations: usize) -> bool {
    matches!(decision, Decision::Illegal { operations, .. } if operations.len() <= max_operations)
}

/// Number of takes in the smallest window. Each further window has four times as many.
const SMALLEST: usize = 8;

/// Returns windows over the last elements that were taken from a FIFO queue: the operations that may belong to them,
/// and those that certainly do.
fn windows(
    history: &History,
    operations: &[OperationId],
    until: EventPosition,
) -> Vec<(Vec<OperationId>, Vec<OperationId>)> {
    let (puts, mut takes): (Vec<OperationId>, _) =
        operations.iter().partition(|&&id| matches!(kind(history, id), Kind::Put(_)));
    // An empty take that was still open counts as a take of unknown outcome.
    takes.retain(|&id| kind(history, id) != Kind::Empty || history.operation(id).completed() > until);

    let puts = numbers(history, &puts, until);
    let takes = numbers(history, &takes, until);
    let known_takes = takes.iter().filter(|take| take.is_known()).count();

    let mut windows = Vec::new();
    let mut width = SMALLEST;
    while width < known_takes {
        let first = known_takes - width;
        // A put behind the position of the last take was not taken.
        let reached_puts = puts.iter().filter(|put| put.least < takes.len());
        let mut inside: Vec<&Number> = takes.iter().chain(reached_puts).filter(|one| one.most >= first).collect();
        inside.sort_unstable_by_key(|one| one.operation);

        let bound = inside.iter().filter(|one| one.least >= first && one.is_known());
        windows.push((inside.iter().map(|one| one.operation).collect(), bound.map(|one| one.operation).collect()));
        width *= 4;
    }
    windows
}

/// The range of positions that an operation can have among those of its kind, counted from 0. `most` is `usize::MAX` if
/// its outcome is unknown.
struct Number {
    operation: OperationId,
    least: usize,
    most: usize,
}

impl Number {
    fn is_known(&self) -> bool {
        self.most < usize::MAX
    }
}

/// Numbers operations of one kind.
fn numbers(history: &History, operations: &[OperationId], until: EventPosition) -> Vec<Number> {
    let is_known =
        |id: OperationId| history.operation(id).outcome() == Outcome::Ok && history.operation(id).completed() <= until;
    let known = operations.iter().copied().filter(|&id| is_known(id));
    let mut completions: Vec<EventPosition> = known.map(|id| history.operation(id).completed()).collect();
    completions.sort_unstable();
    let invocations: Vec<EventPosition> = operations.iter().map(|&id| history.operation(id).invoked()).collect();
    let number = |&id: &OperationId| {
        let operation = history.operation(id);
        let least = completions.partition_point(|&completed| completed < operation.invoked());
        let begun = invocations.partition_point(|&invoked| invoked < operation.completed());
        Number { operation: id, least, most: if is_known(id) { begun - 1 } else { usize::MAX } }
    };
    operations.iter().map(number).collect()
}

/// Describes a minimized violation: by the general search if it is small, otherwise by naming its values.
fn explain(
    history: &History,
    object: &Object,
    calls: &dyn Calls,
    budget: &Budget,
    until: EventPosition,
    minimized: &Minimized,
) -> Anomaly {
    let Minimized { operations, proof, is_reduced } = minimized;
    if operations.len() <= FEW
        && let Some(anomaly) = explain_by_search(history, object, calls, budget, until, minimized)
    {
        return anomaly;
    }

    let last_operation = proof.iter().map(|&id| history.operation(id)).find(|operation| operation.completed() == until);
    let up_to =
        last_operation.map(|last| format!(" up to client {}'s {} {}", last.client(), last.function(), last.ended()));

    let mut kinds: Vec<_> = proof.iter().map(|&id| kind(history, id)).collect();
    kinds.sort_unstable_by_key(|kind| match kind {
        Kind::Put(value) | Kind::Take(value) => value.0,
        Kind::Empty | Kind::Unknown => 0,
    });
    let mut names: Vec<String> = Vec::new();
    for kind in kinds {
        if let Kind::Put(value) | Kind::Take(value) = kind {
            names.push(history.value(value).to_string());
        }
    }
    names.dedup();

    let sentence = format!(
        "no order of the {} operations on {}{} is legal; just before that, one was",
        proof.len(),
        if names.is_empty() { "the queue".to_owned() } else { phrases::list(&names) },
        up_to.unwrap_or_default(),
    );
    let why = phrases::why(history, proof);
    Anomaly {
        name: "nonlinearizable",
        proof: proof.clone(),
        sentence,
        why,
        impossible_by: Some(until),
        unreduced: !is_reduced,
        ..Anomaly::default()
    }
}

/// Explains the violation by the general search, if that finishes.
fn explain_by_search(
    history: &History,
    object: &Object,
    calls: &dyn Calls,
    budget: &Budget,
    until: EventPosition,
    minimized: &Minimized,
) -> Option<Anomaly> {
    let Minimized { operations, proof, .. } = minimized;
    let all = calls.calls_of(history, object);
    let is_among = |id: OperationId| operations.binary_search(&id).is_ok();
    let mut among: Vec<_> = all.iter().filter(|call| is_among(call.operation)).copied().collect();
    among.iter_mut().for_each(|call| call.must &= proof.binary_search(&call.operation).is_ok());
    let mut automaton = calls.automaton();
    let trial = Budget { configurations: TRIAL, ..*budget };
    let from = [automaton.initial()];
    if !matches!(search(&among, &from, &mut *automaton, &trial).found, Found::NoOrder { .. }) {
        return None;
    }
    let writers = |_| Vec::new();
    let case = Case { history, key: object.key, calls: &among, automaton: &mut *automaton, writers: &writers, budget };
    let suspicions = vec![Suspicion { suspects: proof.clone(), among: operations.clone(), certain: true }];
    Some(case.explain_part_of(&all, Suspects::These { suspicions, until }))
}
