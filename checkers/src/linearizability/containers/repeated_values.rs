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
use super::minimize::{Decide, Kind, Minimized, Part, kind, minimize};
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
    let decide = |part: &Part<'_>, budget: &Budget| {
        let is_bound = |id| part.is_bound(id);
        match is_fifo {
            true => Queue::new(history, part.operations, part.until, is_bound).search(budget),
            false => Bag::new(history, part.operations, part.until, is_bound).search(budget),
        }
    };
    let all = &object.operations;
    // Counting finds some violations quickly. If there are few distinct values, its proofs are long, so the search is
    // tried as well.
    let counted = counting::violation(history, all, &QUEUE);
    let proves_with = |counted: &Option<Decision>, fewer: usize| match counted {
        Some(Decision::Illegal { operations, .. }) => operations.len() <= fewer,
        _ => false,
    };
    let illegal = |decision| Finding::new(history, decision);
    if proves_with(&counted, if is_fifo { FEW } else { usize::MAX }) {
        return counted.map_or(Finding::Legal, illegal);
    }
    let most = if counted.is_some() { TRIAL + all.len() as u64 } else { u64::MAX };
    let limited = Budget { configurations: budget.configurations.min(most), ..*budget };
    match (decide(&Part { operations: all, until: NEVER, bound: all }, &limited), counted) {
        (SearchEnd::NoOrder { until }, counted) => {
            let windows = |operations: &[OperationId]| match is_fifo {
                true => windows(history, operations, until),
                false => Vec::new(),
            };
            let minimized = minimize(history, all, until, &decide as &Decide<'_>, windows, budget);
            if proves_with(&counted, minimized.proof.len()) {
                return counted.map_or(Finding::Legal, illegal);
            }
            Finding::Illegal(vec![explain(history, object, calls, budget, until, &minimized)])
        }
        (_, Some(counted)) => illegal(counted),
        (SearchEnd::Order, None) => Finding::Legal,
        (SearchEnd::GaveUp { reached, spent }, None) => Finding::Undecided { deepest: reached, spent },
    }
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
    let of = |is_put: bool| -> Vec<OperationId> {
        let is_meant = |&id: &OperationId| match kind(history, id) {
            Kind::Put(_) => is_put,
            Kind::Take(_) | Kind::Unknown => !is_put,
            Kind::Empty => !is_put && history.operation(id).completed() > until,
        };
        operations.iter().copied().filter(is_meant).collect()
    };
    let (puts, takes) = (numbers(history, &of(true), until), numbers(history, &of(false), until));
    let known = takes.iter().filter(|take| take.most < usize::MAX).count();
    let mut windows = Vec::new();
    let mut width = SMALLEST;
    while width < known {
        let first = known - width;
        let begins = |number: &&Number| number.most >= first;
        let mut kept: Vec<&Number> = takes.iter().filter(begins).collect();
        kept.extend(puts.iter().filter(begins).filter(|put| put.least < takes.len()));
        kept.sort_unstable_by_key(|number| number.operation);
        let bound = kept.iter().filter(|number| number.least >= first && number.most < usize::MAX);
        windows.push((kept.iter().map(|number| number.operation).collect(), bound.map(|n| n.operation).collect()));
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
    let last = proof.iter().map(|&id| history.operation(id)).find(|operation| operation.completed() == until);
    let last = last.map(|last| format!(" up to process {}'s {} {}", last.client(), last.function(), last.ended()));
    let mut values: Vec<_> = proof.iter().map(|&id| kind(history, id)).collect();
    values.sort_unstable_by_key(|kind| match kind {
        Kind::Put(value) | Kind::Take(value) => value.0,
        Kind::Empty | Kind::Unknown => 0,
    });
    let mut names: Vec<String> = Vec::new();
    for kind in values {
        if let Kind::Put(value) | Kind::Take(value) = kind {
            names.push(history.value(value).to_string());
        }
    }
    names.dedup();
    let sentence = format!(
        "no order of the {} operations on {}{} is legal; just before that, one was",
        proof.len(),
        if names.is_empty() { "the queue".to_owned() } else { phrases::list(&names) },
        last.unwrap_or_default(),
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
