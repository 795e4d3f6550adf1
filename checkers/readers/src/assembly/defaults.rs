//! Adds the parts that the answers of some writes leave out. A mapping declares them. Without one, they are proposed:
//! Go's `omitempty` leaves out each zero, but other recorders leave out what they do not know.
//!
//! ```text
//!   cas   {"Swapped":true}
//!   cas   {}                  ── defaults.cas.applied = false ──►   {"Swapped":false}
//! ```

use std::collections::BTreeSet;

use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Operation, Value};

use super::plain::Parts;
use super::store_answers::{has_condition, is_always_conditional, is_answered_write, usual_meaning};
use crate::account::Account;
use crate::formats::detail::{APPLIED, Detail, EXISTED, PREVIOUS, RESULT, map_of, truth_in};
use crate::mapping::{MARK, Mapping, Omitted, Slot, is_packed};
use crate::question::{IGNORED, OK_OR_NIL, OMITTED, OpenQuestion, ZERO};
use crate::renaming::Renaming;

pub(super) fn of_omitted_parts(history: History, account: &mut Account, renaming: &Renaming) -> History {
    if let Some(mapping) = renaming.mapping() {
        account.draft.has_packed_values |= !mapping.defaults.is_empty();
        let defaults = declared(&history, mapping);
        return with_defaults(history, &defaults, account, renaming);
    }
    if !account.draft.has_packed_values {
        return history;
    }

    let mut omitted = zeros(&history, account.draft.has_whole_operations);
    omitted.retain(|zero| history.operations().any(|one| zero.applies_to(one)));
    match renaming.new_name(OMITTED) {
        Some(ZERO) => {
            account.inferred.defaults.clone_from(&omitted);
            return with_defaults(history, &omitted, account, renaming);
        }
        Some("info") => {
            let lacks: Vec<bool> =
                history.operations().map(|one| omitted.iter().any(|zero| zero.applies_to(one))).collect();
            return history.forgetting(|id| lacks[id.row()]);
        }
        Some(_) => {}
        None => {
            let questions = omitted
                .iter()
                .map(|zero| OpenQuestion::for_omitted_part(&zero.function, zero.detail.name(), &zero.value));
            questions.for_each(|question| account.survey.ask(0, question));
        }
    }
    history
}

/// The defaults of a mapping, under the names that the history has for their functions.
fn declared(history: &History, mapping: &Mapping) -> Vec<Omitted> {
    let mut defaults = Vec::new();
    for default in &mapping.defaults {
        let functions: BTreeSet<&str> = history.operations().map(Operation::function).collect();
        let meant = functions.into_iter().filter(|function| mapping.means(&default.function, function));
        defaults.extend(meant.map(|function| Omitted { function: function.to_owned(), ..default.clone() }));
    }
    defaults
}

/// If some deletes answer "not found" and the others only succeed, those others have found their key.
pub(super) fn of_deletes(history: History, account: &mut Account, renaming: &Renaming) -> History {
    if renaming.mapping().is_some() || !account.draft.has_packed_values {
        return history;
    }

    let missed = answered_deletes(&history).find(|delete| existed(*delete) == Some(Value::Bool(false)));
    let Some(missed) = missed else { return history };

    let function = missed.function().to_owned();
    let new = renaming.of_result(&function);
    let has_bare = answered_deletes(&history).any(|delete| existed(delete).is_none());
    let is_stated = answered_deletes(&history).any(says_more_than_success);
    if !has_bare || is_stated || new.is_some_and(|new| new != EXISTED.name()) {
        return history;
    }

    if new.is_none() {
        let finding =
            format!("the success of a {function} was taken to say that its key existed, because others found none");
        account.survey.ask(0, OpenQuestion::for_result(finding, &function, EXISTED.name(), &[IGNORED]));
    }
    let default = Omitted { function, detail: EXISTED, value: Value::Bool(true) };
    account.inferred.defaults.push(default.clone());
    with_defaults(history, &[default], account, renaming)
}

fn answered_deletes(history: &History) -> impl Iterator<Item = Operation<'_>> {
    let writes = history.operations().filter(is_answered_write);
    writes.filter(|write| StoreFunction::named(write.function()) == Some(StoreFunction::Delete))
}

fn existed(delete: Operation<'_>) -> Option<Value> {
    answer_of(delete).get(EXISTED.name()).cloned()
}

fn says_more_than_success(delete: Operation<'_>) -> bool {
    let answer = answer_of(delete);
    answer.get(EXISTED.name()) == Some(&Value::Bool(true))
        || answer.get(RESULT.name()).is_some_and(|result| !is_acknowledgement(result))
}

fn answer_of(operation: Operation<'_>) -> Parts {
    Parts::new(operation.history(), operation.result_id()).unwrap_or_default()
}

/// The zero of each part that some answer has. The completion of an event may lack any but `applied`.
fn zeros(history: &History, has_whole_operations: bool) -> Vec<Omitted> {
    let details = if has_whole_operations { &[APPLIED, EXISTED, PREVIOUS, RESULT][..] } else { &[APPLIED] };
    let packed = history.operations().filter(|one| is_packed(history.item(one.result_id())));

    let mut zeros: Vec<Omitted> = Vec::new();
    for operation in packed.filter(is_answered_write) {
        let function = StoreFunction::named(operation.function());
        let parts = answer_of(operation);

        for &detail in details {
            let value = match (parts.get(detail.name()).filter(|content| !is_zero(content)), function) {
                (Some(Value::Bool(_)), _) => Value::Bool(false),
                (None, _) | (_, None) => continue,
                (Some(Value::Int(_)), Some(one)) if one.is_counting() || one == StoreFunction::Delete => Value::Int(0),
                _ => Value::Nil,
            };
            if zeros.iter().all(|known| known.detail != detail || known.function != operation.function())
                && let zero = (Omitted { function: operation.function().to_owned(), detail, value })
                && (detail == APPLIED || zero.suits(operation))
            {
                zeros.push(zero);
            }
        }
    }
    zeros
}

impl Omitted {
    /// Only a write with a condition can be refused, and it may show a value only then.
    fn suits(&self, operation: Operation<'_>) -> bool {
        let is_put = StoreFunction::named(&self.function) == Some(StoreFunction::Put);
        match (self.detail, &self.value) {
            (APPLIED, _) => has_condition(&operation),
            (RESULT, Value::Bool(_)) => !is_put || has_condition(&operation),
            (EXISTED, _) => true,
            _ => !has_condition(&operation),
        }
    }

    fn applies_to(&self, operation: Operation<'_>) -> bool {
        let lacks =
            |parts: Parts| parts.get(self.detail.name()).is_none() && parts.get("applied") != Some(&Value::Bool(false));
        is_answered_write(&operation)
            && operation.function() == self.function
            && (is_always_conditional(&self.function) || self.suits(operation))
            && lacks(answer_of(operation))
    }
}

/// True if an answer already states a part under another name, given what its result means.
fn is_recorded(detail: Detail, operation: Operation<'_>, mapping: &Mapping, account: &Account) -> bool {
    let function = operation.function();
    let usual = StoreFunction::named(function).map(usual_meaning).filter(|usual| *usual != RESULT.name());
    let declared = mapping.result_of(function);
    let meaning = declared.or(usual).unwrap_or(APPLIED.name());

    let Some(result) = recorded_result(operation, account) else {
        let part = if meaning == OK_OR_NIL { APPLIED.name() } else { meaning };
        return detail == RESULT && part != "value" && answer_of(operation).get(part).is_some();
    };
    let is_blank = is_zero(&result) && is_acknowledgement(&result);
    match (meaning, detail) {
        (_, RESULT) | ("previous", PREVIOUS) | (OK_OR_NIL, APPLIED) => true,
        ("applied", APPLIED) | ("existed", EXISTED) if truth_in(&result).is_some() => true,
        (_, APPLIED) if declared.is_none() && result == Value::Bool(true) => true,
        // A refused write has no further parts.
        ("applied", _) if truth_in(&result) == Some(false) => true,
        (OK_OR_NIL, _) => is_zero(&result),
        // These results imply the flag, unless it has a field of its own that was left out.
        ("applied" | "previous", APPLIED) | ("existed" | "previous", EXISTED) => {
            !mapping.fills(Slot::Detail(detail)) && (!is_blank || meaning == "previous")
        }
        _ => false,
    }
}

/// The result of a write. The completion of an event may have it in the place of the argument.
fn recorded_result(operation: Operation<'_>, account: &Account) -> Option<Value> {
    if let Some(parts) = Parts::new(operation.history(), operation.result_id()) {
        return parts.get(RESULT.name()).cloned();
    }

    let result = operation.result();
    let asked = Parts::new(operation.history(), operation.argument_id()).unwrap_or_default();
    let is_echo = account.draft.has_whole_operations || result == asked.get("value").unwrap_or(operation.argument());
    (!is_echo && *result != Value::Nil).then(|| result.clone())
}

fn with_defaults(history: History, defaults: &[Omitted], account: &Account, renaming: &Renaming) -> History {
    if defaults.is_empty() {
        return history;
    }

    history.rewritten(|operation| {
        let lacking = defaults.iter().filter(|default| default.applies_to(operation));
        let lacking = lacking.filter(|default| {
            renaming.mapping().is_none_or(|mapping| !is_recorded(default.detail, operation, mapping, account))
        });
        let mut parts: Vec<_> = lacking.map(|one| (Value::text(one.detail.name()), one.value.clone())).collect();

        let result = match operation.result() {
            result if parts.is_empty() => result.clone(),
            Value::Map(known) if is_packed(history.item(operation.result_id())) => {
                map_of([&known[..], &parts].concat())
            }
            echo => {
                parts.extend((!account.draft.has_whole_operations).then(|| (Value::text("value"), echo.clone())));
                map_of([&[MARK], &parts[..]].concat())
            }
        };
        (operation.key().cloned(), [operation.argument().clone(), result])
    })
}
