//! Finds the arguments and results that the models of objects have no use for.
//!
//! ```text
//!   read     {at 3}                    an argument of a function that takes none
//!   delete   key [x y]                 several keys in the place of one
//!   acquire  → {ok true, token 5}      a result that is neither a truth value nor a token
//!   release  4, after acquire → 5      another token than its client got
//! ```

mod locks;
mod transactions;
mod transfers;

use shakedown_history::internal::{StoreFunction, is_zero};
use shakedown_history::{History, Item, Operation, Outcome, Value, ValueId};

use crate::proposal::Totals;
use crate::question::{OF_RESULT, OpenQuestion, Stake, Unjudged};
use crate::renaming::{Renaming, Target};

pub(super) use transactions::about_steps;
pub(super) use transfers::account_for_transfers;

/// The questions that the user has not answered.
pub(super) fn questions(history: &History, totals: &Totals, renaming: &Renaming) -> Vec<Unjudged> {
    let mut found = Vec::new();
    for (function, _) in totals.functions.iter().filter(|(_, [_, successes])| *successes > 0) {
        let id = history.id_of(&Value::text(function));
        let successes =
            history.operations().filter(|one| Some(one.function_id()) == id && one.outcome() == Outcome::Ok);

        found.extend(match (StoreFunction::named(function), &*function.to_ascii_lowercase()) {
            (Some(StoreFunction::Get | StoreFunction::Exists), _)
            | (_, "dequeue" | "deq" | "pop" | "delete-min" | "delete-max") => {
                about_argument(successes).map(Unjudged::from)
            }
            (_, "remove") if totals.functions.contains_key("add") => about_elements(successes).map(Unjudged::from),
            (Some(StoreFunction::Delete), _) if history.values().has_nested() && renaming.mapping().is_none() => {
                about_keys(successes).map(Unjudged::from)
            }
            (_, "acquire" | "lock") => locks::about_grants(successes),
            (_, "release" | "unlock") => locks::about_releases(history, function),
            _ => None,
        });
    }

    let has_puts = totals.functions.keys().any(|name| StoreFunction::named(name) == Some(StoreFunction::Put));
    if has_puts && renaming.target == Target::Plain && renaming.mapping().is_none() {
        found.extend(about_wrapped_answers(history).map(|one| Unjudged { is_of_plain_models: true, ..one.into() }));
    }

    found.retain(|Unjudged { question, .. }| {
        let of_result = question.subject.strip_suffix(OF_RESULT).and_then(|function| renaming.of_result(function));
        of_result.or_else(|| renaming.new_name(&question.subject)) != Some(question.assumed)
    });
    found
}

/// An argument may repeat the key or the result. In all operations, it may be the same placeholder.
fn about_argument<'h>(mut successes: impl Iterator<Item = Operation<'h>> + Clone) -> Option<OpenQuestion> {
    let stray = successes.clone().filter(|one| one.argument_id() != ValueId::NIL).find(|one| {
        one.argument_id() != one.result_id() && Some(one.argument_id()) != one.key_id() && !asks_nothing(one.argument())
    })?;

    let is_placeholder =
        may_be_placeholder(stray.argument()) && successes.all(|one| one.argument_id() == stray.argument_id());
    let question = OpenQuestion::for_argument(stray, "it may change the answer");
    (!is_placeholder).then(|| question.at_stake(Stake::Open, Stake::Open))
}

/// True for a zero, for the mark of Jepsen's final reads, and for `{:x nil}`, which leaves room for the answer.
fn asks_nothing(argument: &Value) -> bool {
    match argument {
        Value::Text(word) if **word == *"final" => true,
        Value::Map(fields) => fields.iter().all(|(_, value)| *value == Value::Nil),
        other => is_zero(other),
    }
}

/// True for text such as `?`, for -1, and for Jepsen's `[0 nil]`.
fn may_be_placeholder(argument: &Value) -> bool {
    matches!(argument, Value::Text(_) | Value::Int(..0)) || matches!(argument.as_pair(), Some((_, Value::Nil)))
}

/// The `remove` of a Java queue takes no element.
fn about_elements<'h>(mut removes: impl Iterator<Item = Operation<'h>>) -> Option<OpenQuestion> {
    let remove = removes.find(|one| one.argument_id() == ValueId::NIL && one.key_id().is_none())?;
    let doubt = "a set needs an element (for a queue: add=enqueue,remove=dequeue)";
    Some(OpenQuestion::for_argument(remove, doubt).at_stake(Stake::Open, Stake::Open))
}

/// If all reads return objects and no write has one, those may only wrap the values, as `{"Ok":7}` does.
fn about_wrapped_answers(history: &History) -> Option<OpenQuestion> {
    if !history.values().has_nested() {
        return None;
    }

    let is_object = |id| matches!(history.item(id), Item::Map(_));
    let of = |function| history.operations().filter(move |one| StoreFunction::named(one.function()) == Some(function));
    let mut answers =
        of(StoreFunction::Get).filter(|one| one.outcome() == Outcome::Ok && one.result_id() != ValueId::NIL);
    let read = answers.next().filter(|first| is_object(first.result_id()))?;

    let fits = answers.all(|one| is_object(one.result_id()))
        && !of(StoreFunction::Put).any(|one| is_object(one.argument_id()));
    let finding = format!(
        "the answer {:.40} of the {} #{} was taken as a value, but nobody writes objects (name its parts, as in result.Ok=result)",
        read.result().to_string(),
        read.function(),
        read.index()
    );
    fits.then(|| OpenQuestion::new(finding, "answers", "values", &[]).at_stake(Stake::None, Stake::Open))
}

/// A list may be one key with several parts, but then some other function has such keys too.
fn about_keys<'h>(mut deletes: impl Iterator<Item = Operation<'h>>) -> Option<OpenQuestion> {
    let delete = deletes.find(has_list_as_key)?;
    let function = delete.function();
    if delete.history().operations().any(|one| one.function() != function && has_list_as_key(&one)) {
        return None;
    }

    let finding = format!(
        "the list in the {function} #{} was taken as one key, but no other function has such keys (record several as a `batch`)",
        delete.index()
    );
    Some(OpenQuestion::new(finding, &format!("{function}:key"), "key", &[]).at_stake(Stake::Open, Stake::Open))
}

fn has_list_as_key(operation: &Operation<'_>) -> bool {
    operation.key_id().is_some_and(|key| matches!(operation.history().item(key), Item::List(_)))
}
