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

use crate::question::{OpenQuestion, Stake, Unjudged};
use crate::renaming::Renaming;
use crate::survey::Functions;

pub(super) use transactions::about_steps;
pub(super) use transfers::account_for_transfers;

/// The questions that the user has not answered.
pub(super) fn questions(history: &History, functions: &Functions, renaming: &Renaming) -> Vec<Unjudged> {
    let mut found = Vec::new();
    for function in &functions.succeeded {
        let id = history.id_of(&Value::text(function));
        let successes =
            history.operations().filter(|one| Some(one.function_id()) == id && one.outcome() == Outcome::Ok);

        found.extend(match (StoreFunction::named(function), &*function.to_ascii_lowercase()) {
            (Some(StoreFunction::Get | StoreFunction::Exists), _)
            | (_, "dequeue" | "deq" | "pop" | "delete-min" | "delete-max") => {
                about_argument(successes).map(Unjudged::from)
            }
            (Some(StoreFunction::Delete), _) if history.values().has_nested() => {
                about_keys(successes).map(Unjudged::from)
            }
            (_, "acquire" | "lock") => locks::about_grants(successes),
            (_, "release" | "unlock") => locks::about_releases(history, function),
            _ => None,
        });
    }

    found.retain(|Unjudged { question, .. }| renaming.new_name(&question.subject) != Some(question.assumed));
    found
}

/// An argument may repeat the key or the result. In all operations, it may be the same placeholder.
fn about_argument<'h>(mut successes: impl Iterator<Item = Operation<'h>> + Clone) -> Option<OpenQuestion> {
    let stray = successes.clone().filter(|one| one.argument_id() != ValueId::NIL).find(|one| {
        one.argument_id() != one.result_id() && Some(one.argument_id()) != one.key_id() && !is_zero(one.argument())
    })?;

    let is_placeholder =
        may_be_placeholder(stray.argument()) && successes.all(|one| one.argument_id() == stray.argument_id());
    let question = OpenQuestion::of_argument(stray, "it may change the answer");
    (!is_placeholder).then(|| question.at_stake(Stake::Open, Stake::Open))
}

/// True for text such as `?`, for -1, and for Jepsen's `[0 nil]`.
fn may_be_placeholder(argument: &Value) -> bool {
    matches!(argument, Value::Text(_) | Value::Int(..0)) || matches!(argument.as_pair(), Some((_, Value::Nil)))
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
