//! Finds a transaction whose answer lacks a step of its request. The checkers look only at the answer.

use shakedown_history::{History, Item, List, Outcome, Value};

use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::Renaming;

pub(crate) fn about_steps(history: &History, renaming: &Renaming) -> Option<OpenQuestion> {
    let function = history.id_of(&Value::text("txn"))?;
    let mut changed = history.operations().filter(|one| {
        one.function_id() == function && one.outcome() == Outcome::Ok && one.argument_id() != one.result_id()
    });

    let (incomplete, step) =
        changed.find_map(|one| match (history.item(one.argument_id()), history.item(one.result_id())) {
            (Item::List(asked), Item::List(answered)) => Some((one, first_missing(asked, answered)?)),
            _ => None,
        })?;

    // A write that the answer lacks may be the source of what others read.
    let is_read = matches!(step, Item::List(parts) if matches!(parts.iter().next(), Some(Item::Text("r" | "read"))));
    let for_invalid = if is_read { Stake::None } else { Stake::Open };
    let question = OpenQuestion::for_argument(incomplete, "its answer does not repeat its steps in their order");
    (renaming.new_name(&question.subject) != Some(IGNORED)).then(|| question.at_stake(Stake::Open, for_invalid))
}

/// The answer may have further steps between those of the request.
fn first_missing<'h>(asked: List<'h>, answered: List<'h>) -> Option<Item<'h>> {
    let mut answered = answered.iter();
    asked.iter().find(|step| !answered.any(|other| *step == other || is_answered_by(*step, other)))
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
