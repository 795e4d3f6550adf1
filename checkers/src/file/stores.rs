//! Recognises histories that need the model `store`. All others keep the faster models of registers, strings and
//! counters.

use std::collections::HashSet;

use shakedown_history::internal::is_zero;

use super::{CheckOptions, Request, names};
use crate::check::{Question, Subject};
use crate::history::{Account, Mapping, OpenQuestion, Outcome, StoreFunction};
use crate::model::{ModelKind, ModelName};
use crate::{Consistency, History, Level, Operation, Value};

/// True if a history has more than the requested model judges, and the model `store` has a use for it.
pub(super) fn is_needed(history: &History, account: &Account, request: &Request) -> bool {
    use StoreFunction::{Append, Cas, Decrement, Delete, Get, Increment, Put};
    let linearizable = Consistency::Level(Level::Linearizable);
    let asked = request.subject;
    let CheckOptions { consistency, initial, .. } = &request.options;
    let (consistency, initial) = (*consistency, initial.as_ref());
    if asked.and_then(Subject::model_kind) == Some(ModelKind::Store) {
        return false;
    }

    let beyond = account.beyond_plain();
    let functions: Option<Vec<_>> = beyond.functions.iter().map(|name| StoreFunction::named(name)).collect();
    let Some(functions) = functions else { return false };

    let has_only = |plain: &[StoreFunction]| functions.iter().all(|function| plain.contains(function));
    let are_strings = has_only(&[Get, Put, Append]);
    let are_plain = are_strings || has_only(&[Get, Put, Cas, Delete]) || has_only(&[Get, Increment, Decrement]);
    let has_more = beyond.has_fields || beyond.has_parts || !beyond.results.is_empty();
    let is_of_string_kv = beyond.functions.iter().all(|name| ModelName::StringKv.supports(&name.to_lowercase()));
    let needs_empty_text = || {
        !is_of_string_kv
            && reads_empty_text(history)
            && (!are_strings || initial.is_none() && has_only_text_for_nil(history))
    };
    let has = |function| functions.contains(&function);
    let appends_under_other_names = has(Append) && has(Put) && !is_of_string_kv;
    // A register returns to nil when it is deleted, and a key of a store to its initial value.
    let deletes_to_initial = || has(Delete) && initial.is_some_and(|initial| stands_for_nil(initial, history));
    // The other models take a read of nil for one that was not recorded, unless they begin with nil.
    let begins_with_value = has(Increment) || has(Decrement) || initial.is_some_and(|initial| *initial != Value::Nil);
    let declares_missing_keys = request.reader().mapping().is_some_and(|mapping| {
        mapping.missing().is_some() || mapping.has_opaque_values() && begins_with_value && reads_nil(history)
    });
    let has_other_missing_keys = || match request.reader().mapping() {
        // The model of strings takes empty text for nil.
        Some(_) => history.id_of(&Value::text("")).is_some(),
        None => deletes_to_initial() || needs_empty_text(),
    };
    // A register can only be deleted without an argument.
    let deletes_with_padding = || has(Delete) && history.operations().any(is_padded_delete);
    let fits_no_other = asked.is_none()
        && (!are_plain || appends_under_other_names || has_other_missing_keys() || deletes_with_padding());
    if !(has_more || declares_missing_keys || fits_no_other) || consistency.is_some_and(|asked| asked != linearizable) {
        return false;
    }

    let (history, subject) = names::known(history.clone(), asked, consistency);
    let Ok(subject) = subject.map_or_else(|| Subject::guess(&history, consistency), Ok) else {
        return !names::grows_lists(&history);
    };
    match subject.model_kind() {
        Some(ModelKind::Register) => beyond.has_fields || !Question::new(subject, linearizable).has_versions(&history),
        kind => matches!(kind, Some(ModelKind::Strings | ModelKind::Counter)),
    }
}

/// True if nothing but increments and decrements change the keys, so that they begin at 0.
pub(super) fn are_counters(account: &Account) -> bool {
    let mut functions = account.beyond_plain().functions.iter().map(|name| StoreFunction::named(name));
    let is_counting = |function: Option<StoreFunction>| function.is_some_and(StoreFunction::is_counting);
    functions.clone().any(is_counting) && functions.all(|one| is_counting(one) || one == Some(StoreFunction::Get))
}

/// The value besides nil that the model `store` lets a missing key read as, if the history has it.
pub(super) fn blank(history: &History) -> Option<Value> {
    let counts = |one: Operation<'_>| StoreFunction::named(one.function()).is_some_and(StoreFunction::is_counting);
    if history.operations().any(counts) {
        return Some(Value::Int(0));
    }

    let empty = Value::text("");
    let is_written = history.operations().any(|one| *one.argument() == empty && !is_get(&one));
    let is_shown = |one: Operation<'_>| match one.result() {
        Value::Map(parts) => parts.iter().any(|(_, part)| *part == empty),
        Value::List(items) => items.contains(&empty),
        result => *result == empty,
    };
    let is_expected = |one: Operation<'_>| one.argument().as_pair().is_some_and(|(expected, _)| *expected == empty);
    let is_used = history.operations().any(|one| is_shown(one) || is_expected(one));
    (is_used && !is_written).then_some(empty)
}

/// Go returns empty text for a missing key, which a register would take for a value that nobody wrote.
fn reads_empty_text(history: &History) -> bool {
    let Some(empty) = history.id_of(&Value::text("")) else { return false };
    history.operations().any(|one| one.result_id() == empty && one.argument_id() != empty)
        && !history.operations().any(|one| matches!(one.argument(), Value::Int(_)))
}

/// True if nobody writes empty text, no read returns nil, and the first read of empty text may precede all writes.
fn has_only_text_for_nil(history: &History) -> bool {
    let empty = Value::text("");
    let Some(first) = history.operations().find(|one| *one.result() == empty) else { return false };
    let precedes = |one: Operation<'_>| {
        one.key_id() == first.key_id() && one.outcome() == Outcome::Ok && one.completed() < first.invoked()
    };

    let mut writes = history.operations().filter(|one| !is_get(one));
    !reads_nil(history) && writes.all(|one| *one.argument() != empty && !precedes(one))
}

/// True for a number such as 0 or -1 that nobody writes, if a deleted key reads as it, and none as nil.
fn stands_for_nil(value: &Value, history: &History) -> bool {
    let writes =
        |one: Operation<'_>| !is_get(&one) && one.argument().as_pair().map_or(one.argument(), |(_, new)| new) == value;
    matches!(value, Value::Int(..=0))
        && !history.operations().any(writes)
        && !reads_nil(history)
        && follows_delete(value, history)
}

fn follows_delete(result: &Value, history: &History) -> bool {
    let mut deleted = HashSet::new();
    history.operations().any(|one| {
        if StoreFunction::named(one.function()) == Some(StoreFunction::Delete) {
            deleted.insert(one.key_id());
        }
        is_get(&one) && one.result() == result && deleted.contains(&one.key_id())
    })
}

fn is_padded_delete(operation: Operation<'_>) -> bool {
    let is_delete =
        operation.function() != "remove" && StoreFunction::named(operation.function()) == Some(StoreFunction::Delete);
    is_delete && *operation.argument() != Value::Nil && is_zero(operation.argument())
}

fn reads_nil(history: &History) -> bool {
    history.operations().any(|one| is_read_of_nil(&one))
}

fn is_read_of_nil(operation: &Operation<'_>) -> bool {
    is_get(operation) && operation.outcome() == Outcome::Ok && *operation.result() == Value::Nil
}

fn is_get(operation: &Operation<'_>) -> bool {
    StoreFunction::named(operation.function()) == Some(StoreFunction::Get)
}

/// The first read that found nothing, if the model takes that for an answer that was not recorded, as Jepsen does.
pub(super) fn empty_read(mapping: &Mapping, history: &History, checked: &Question) -> Option<OpenQuestion> {
    if !mapping.has_opaque_values() || !matches!(checked.subject.model_kind()?, ModelKind::Set | ModelKind::Counter) {
        return None;
    }
    history.operations().find(is_read_of_nil).map(OpenQuestion::for_empty_read)
}

/// The arguments and results that a check of objects has not used.
pub(super) fn unused_parts(account: &Account, history: &History, checked: &Question) -> Vec<OpenQuestion> {
    let kind = match checked.subject.model_kind() {
        // The rules of workloads and transactions have notations of their own.
        None | Some(ModelKind::MultiRegister) => return Vec::new(),
        Some(kind) => kind,
    };

    let beyond = account.beyond_plain();
    let is_used = |are_truths: bool| if kind == ModelKind::Set { are_truths } else { checked.has_versions(history) };
    let results = beyond.results.iter().filter(|(_, are_truths)| !is_used(*are_truths)).map(|(question, _)| question);

    // Reads of registers with versions have their key in the argument: `[key [nil nil]]`.
    let is_key = |question: &OpenQuestion| question.is_about_argument() && checked.has_versions(history);
    let others = beyond.unjudged.iter();
    let others = others.filter(|one| !one.used_by.contains(&checked.subject.name()) && !is_key(&one.question));
    results.chain(others.map(|one| &one.question)).cloned().collect()
}
