//! Decides whether a check **fits its budget before it begins**. Searches and the analysis of transactions count their
//! own memory. The linear passes of all other checks do not, so their memory is estimated here.

use std::time::Instant;

use crate::History;
use crate::advice::Advice;
use crate::invariants::Invariant;
use crate::model::ModelKind;
use crate::verdict::Budget;

use super::{Question, Subject};

/// Returns the reason if the budget does not allow the check.
pub(super) fn refusal(history: &History, question: &Question, budget: &Budget) -> Option<String> {
    // Bytes for each operation, and the size of the tables of elements relative to the values. Both are rounded from
    // measurements of the peak memory.
    let (each, tables) = match question.subject {
        Subject::Transactions(_) => return None,
        Subject::Objects(model) if model.kind() == ModelKind::Mutex => (0, 0),
        Subject::Objects(model) if model.is_register() && !question.has_versions(history) => (0, 0),
        Subject::Invariant(Invariant::Bank) if !question.invariants.linearizable => (32, 0),
        Subject::Invariant(Invariant::Counter | Invariant::Monotonic | Invariant::Staleness) => (96, 0),
        Subject::Invariant(Invariant::Kafka) => (128, 1),
        Subject::Objects(model) if model.kind() == ModelKind::Store => (1_024, 1),
        Subject::Objects(_) | Subject::Invariant(_) => (288, 0),
    };
    let is_late = budget.deadline.is_some_and(|deadline| Instant::now() > deadline);
    if is_late && matches!(question.subject, Subject::Invariant(_)) {
        let flag = question.advice.time_flag();
        return Some(format!("the time limit was reached before the check began: allow more time{flag}"));
    }
    exceeds(history, history.len() * each, 1 + tables, budget, question.advice)
}

/// Returns the reason if the lists and maps of a history exceed the budget once they are unpacked. Everything that
/// looks at the values of operations unpacks them, except for the checks of transactions.
pub(crate) fn values_exceed(history: &History, budget: &Budget, advice: Advice) -> Option<String> {
    exceeds(history, 0, 1, budget, advice)
}

fn exceeds(history: &History, fixed: usize, times: usize, budget: &Budget, advice: Advice) -> Option<String> {
    let most = budget.bytes?;
    let needed = |values: usize| (fixed + times * values) as u64;
    // The exact size takes a pass over all values.
    if needed(history.values().most_unpacked_bytes()) <= most {
        return None;
    }
    let needed = needed(history.values().unpacked_bytes());
    (needed > most).then(|| {
        format!(
            "the check needs about {} MiB of memory in addition to the history, but only {} MiB are left: allow \
             more{}, or record a shorter history",
            needed.div_ceil(1 << 20),
            most >> 20,
            advice.memory_flag()
        )
    })
}
