//! Reduces a violation of a string to few operations that contradict each other, whatever the others did.

use crate::history::OperationId;
use crate::linearizability::containers::{self, Decision, reduce};
use crate::verdict::Anomaly;

use super::blocks::{Blocks, Judgement, Violation};
use super::pieces::Pieces;
use super::{GrowingString, words};

/// Reduces a violation until no operation can be removed, and describes it.
pub(super) fn explain(
    string: &GrowingString<'_>,
    pieces: &Pieces<'_>,
    blocks: &Blocks,
    violation: Violation,
) -> Anomaly {
    let find = |bound: &[OperationId]| match Blocks::judge(string, pieces, Some(bound)) {
        Judgement::Illegal(blocks, violation) => Some(units(blocks.witnesses(string, &violation))),
        Judgement::Legal | Judgement::Undecided => None,
    };
    let mut suspects = blocks.witnesses(string, &violation);
    suspects.sort_unstable();
    let first = find(&suspects).unwrap_or_else(|| units(everything(string)));
    let Decision::Illegal { operations, .. } = reduce(first, &[], find) else {
        unreachable!("a reduced violation is still a violation");
    };
    match Blocks::judge(string, pieces, Some(&operations)) {
        Judgement::Illegal(_, violation) => words::describe(string, pieces, &violation, operations),
        Judgement::Legal | Judgement::Undecided => words::describe(string, pieces, &violation, operations),
    }
}

fn units(operations: Vec<OperationId>) -> containers::Violation {
    let units = operations.into_iter().map(|id| vec![id]).collect();
    containers::Violation { units, name: "", sentence: String::new() }
}

fn everything(string: &GrowingString<'_>) -> Vec<OperationId> {
    let changes = string.changes.iter().filter(|change| change.must).map(|change| change.operation);
    let mut all: Vec<OperationId> = changes.chain(string.gets.iter().map(|get| get.operation)).collect();
    all.sort_unstable();
    all
}
