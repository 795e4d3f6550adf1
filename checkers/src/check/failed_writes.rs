//! Adds to a proof the failed write that was read. Checkers leave failed operations out, so their proofs lack it.
//!
//! *Method:* the same for every model. A failed operation belongs to the proof if the anomaly disappears once its outcome
//! is unknown. *Cost:* a few more checks, and in a long history only if the wrong answer shows a failed argument.

use crate::history::StoreFunction;
use crate::{Anomaly, Budget, Consistency, History, Level, Operation, OperationId, Outcome, Value, Verdict};

use super::{Question, check, refused};

/// The number of failed operations that are tried, of those whose argument the answer shows, and of the others.
const TRIED: usize = 4;

/// The longest history in which the others are tried, such as the increments of a counter.
const SHORT: usize = 10_000;

pub(super) fn add(anomaly: &mut Anomaly, wrong: Operation<'_>, question: &Question, budget: &Budget) {
    let history = wrong.history();
    if wrong.outcome() != Outcome::Ok
        || anomaly.operations().iter().any(|id| history.operation(*id).outcome() == Outcome::Fail)
    {
        return;
    }

    for id in observed_by(wrong, anomaly, question, budget) {
        let write = history.operation(id);
        anomaly.sources.push(id);
        anomaly.why.push(format!(
            "the {} #{} of client {} would explain #{}, but it failed",
            write.function(),
            write.index(),
            write.client(),
            wrong.index()
        ));
    }
    anomaly.sources.sort_unstable();
    anomaly.sources.dedup();
}

fn observed_by(wrong: Operation<'_>, anomaly: &Anomaly, question: &Question, budget: &Budget) -> Vec<OperationId> {
    let history = wrong.history();
    let earlier = history.operations().take_while(|one| one.invoked() < wrong.completed());
    let failed = earlier.filter(|one| {
        has_failed(*one)
            && one.id() != wrong.id()
            && one.key_id().zip(wrong.key_id()).is_none_or(|(key, other)| key == other)
            && !StoreFunction::named(one.function()).is_some_and(StoreFunction::is_read)
    });
    let (shown, mut others): (Vec<_>, Vec<_>) = failed.partition(|one| shows(wrong, one.argument()));
    // A refusal is an answer too, and forgetting it may remove an anomaly in which nobody read its write.
    others.retain(|one| one.outcome() == Outcome::Fail);
    let [shown, mut others] =
        [shown, others].map(|all| Vec::from_iter(all.iter().rev().take(TRIED).map(|one| one.id())));

    // A user's model need not expect an operation without an output.
    if question.external.is_some() {
        return shown;
    }
    if history.len() > SHORT {
        others.clear();
    }

    let explain = |writes: &[OperationId]| match with_unknown_outcomes(history, writes, anomaly, question, budget) {
        Some(Verdict::Valid) => true,
        Some(Verdict::Invalid(rest)) => rest.iter().all(|other| !other.proof.contains(&wrong.id())),
        Some(Verdict::Unknown(_)) | None => writes.iter().all(|write| shown.contains(write)),
    };
    let together = (shown.len() > 1).then_some(&shown[..]);
    let mut trials = shown.chunks(1).chain(together).chain(others.chunks(1));
    trials.find(|writes| explain(writes)).unwrap_or_default().to_vec()
}

/// A store also has writes that were answered as not applied.
fn has_failed(operation: Operation<'_>) -> bool {
    let is_refusal = |(name, flag): &(Value, Value)| *flag == Value::Bool(false) && *name == Value::text("applied");
    match operation.outcome() {
        Outcome::Fail => true,
        Outcome::Ok => {
            refused::is_refused(operation)
                || matches!(operation.result(), Value::Map(parts) if parts.iter().any(is_refusal))
        }
        Outcome::Info => false,
    }
}

fn with_unknown_outcomes(
    history: &History,
    writes: &[OperationId],
    anomaly: &Anomaly,
    question: &Question,
    budget: &Budget,
) -> Option<Verdict> {
    let known = match question.consistency {
        Consistency::Level(Level::Linearizable) => history.until(anomaly.end(history).saturating_add(1)),
        _ => history.clone(),
    };
    let short = Budget { configurations: budget.configurations.min(10_000 + 4 * known.len() as u64), ..*budget };
    Some(check(&known.forgetting(|id| writes.contains(&id)), question, &short).ok()?.verdict)
}

/// True if the answer has a part of a value, and does not only repeat it from its request.
fn shows(answered: Operation<'_>, value: &Value) -> bool {
    has_leaf(value, &|written| {
        let is_in = |whole| has_leaf(whole, &|leaf| leaf == written);
        is_in(answered.result()) && !is_in(answered.argument())
    })
}

fn has_leaf(value: &Value, is_wanted: &dyn Fn(&Value) -> bool) -> bool {
    match value {
        Value::Nil => false,
        Value::List(items) => items.iter().any(|item| has_leaf(item, is_wanted)),
        Value::Map(fields) => fields.iter().any(|(_, content)| has_leaf(content, is_wanted)),
        leaf => is_wanted(leaf),
    }
}
