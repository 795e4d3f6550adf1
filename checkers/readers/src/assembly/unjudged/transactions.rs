//! Finds a transaction whose answer lacks a step of its request. The checkers look only at the answer.

use shakedown_history::{History, Item, List, Outcome, Value};

use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::Renaming;

pub(crate) fn about_steps(history: &History, renaming: &Renaming) -> Option<OpenQuestion> {
    let function = history.id_of(&Value::text("txn"))?;
    let mut changed = history.operations().filter(|one| {
        one.function_id() == function && one.outcome() == Outcome::Ok && one.argument_id() != one.result_id()
    });

    let incomplete = changed.find(|one| match (history.item(one.argument_id()), history.item(one.result_id())) {
        (Item::List(asked), Item::List(answered)) => !has_all(asked, answered),
        _ => false,
    })?;
    let question = OpenQuestion::of_argument(incomplete, "its answer does not repeat each step of it");
    (renaming.new_name(&question.subject) != Some(IGNORED)).then(|| question.at_stake(Stake::Open, Stake::None))
}

/// The answer may have further steps between those of the request.
fn has_all(asked: List<'_>, answered: List<'_>) -> bool {
    let mut answered = answered.iter();
    asked.iter().all(|step| answered.any(|other| step == other || is_answered_by(step, other)))
}

/// A request may leave a key or a value open as nil, and only a write knows its value.
fn is_answered_by(step: Item<'_>, other: Item<'_>) -> bool {
    let (Item::List(step), Item::List(other)) = (step, other) else { return true };
    let compared = match step.iter().next() {
        Some(Item::Text("w" | "write" | "append")) => 3,
        Some(Item::Text("r" | "read")) => 2,
        _ => 0,
    };
    step.iter().zip(other).take(compared).all(|(asked, got)| asked == got || asked == Item::Nil)
}
