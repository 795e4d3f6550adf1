//! Recognises histories that need the model `store`. All others keep the faster models of registers, strings and
//! counters.

use std::collections::HashSet;

use shakedown_history::internal::is_zero;

use super::{Request, names};
use crate::check::{Question, Subject};
use crate::history::StoreFunction::{Append, Cas, Decrement, Delete, Get, Increment, Put};
use crate::history::{Account, Mapping, OpenQuestion, Outcome, StoreFunction};
use crate::model::{ModelKind, ModelName};
use crate::{Consistency, History, Level, Operation, Value};

const LINEARIZABLE: Consistency = Consistency::Level(Level::Linearizable);

/// True if a history has more than the requested model judges, and the model `store` has a use for it.
pub(super) fn is_needed(history: &History, account: &Account, request: &Request) -> bool {
    if request.subject.and_then(Subject::model_kind) == Some(ModelKind::Store) {
        return false;
    }

    let beyond = account.beyond_plain();
    let Some(functions) = Functions::new(&beyond.functions) else { return false };
    let has_more = beyond.has_fields || beyond.has_parts || !beyond.results.is_empty();
    let declares_missing_keys = declares_missing_keys(history, &functions, request);
    let fits_no_other = request.subject.is_none() && fits_no_other(history, &functions, request);
    if !(has_more || declares_missing_keys || fits_no_other) {
        return false;
    }

    request.options.consistency.is_none_or(|asked| asked == LINEARIZABLE)
        && can_replace_model(history, request, beyond.has_fields)
}

/// The functions of a history, all of which a store has.
struct Functions {
    all: Vec<StoreFunction>,
    /// True if the model of strings knows all their names.
    are_of_string_kv: bool,
}

impl Functions {
    fn new(names: &[String]) -> Option<Functions> {
        Some(Functions {
            all: names.iter().map(|name| StoreFunction::named(name)).collect::<Option<_>>()?,
            are_of_string_kv: names.iter().all(|name| ModelName::StringKv.supports(&name.to_lowercase())),
        })
    }

    fn has(&self, function: StoreFunction) -> bool {
        self.all.contains(&function)
    }

    fn has_only(&self, allowed: &[StoreFunction]) -> bool {
        self.all.iter().all(|function| allowed.contains(function))
    }

    fn are_strings(&self) -> bool {
        self.has_only(&[Get, Put, Append])
    }

    /// True for the functions of strings, of registers or of counters.
    fn are_plain(&self) -> bool {
        self.are_strings() || self.has_only(&[Get, Put, Cas, Delete]) || self.has_only(&[Get, Increment, Decrement])
    }
}

fn declares_missing_keys(history: &History, functions: &Functions, request: &Request) -> bool {
    let Some(mapping) = request.reader().mapping() else { return false };

    // The other models take a read of nil for one that was not recorded, unless they begin with nil.
    let has_initial = request.options.initial.as_ref().is_some_and(|initial| *initial != Value::Nil);
    let begins_with_value = has_initial || functions.has(Increment) || functions.has(Decrement);
    mapping.missing().is_some() || mapping.has_opaque_values() && begins_with_value && reads_nil(history)
}

fn fits_no_other(history: &History, functions: &Functions, request: &Request) -> bool {
    let appends_under_other_names = functions.has(Append) && functions.has(Put) && !functions.are_of_string_kv;
    if !functions.are_plain() || appends_under_other_names || has_other_missing_keys(history, functions, request) {
        return true;
    }

    // A register can only be deleted without an argument.
    functions.has(Delete) && history.operations().any(is_padded_delete)
}

/// True if missing keys read as a value that the other models would misunderstand.
fn has_other_missing_keys(history: &History, functions: &Functions, request: &Request) -> bool {
    // The model of strings takes empty text for nil.
    if request.reader().mapping().is_some() {
        return history.id_of(&Value::text("")).is_some();
    }

    // A register returns to nil when it is deleted, and a key of a store to its initial value.
    let initial = request.options.initial.as_ref();
    if functions.has(Delete) && initial.is_some_and(|initial| stands_for_nil(initial, history)) {
        return true;
    }

    !functions.are_of_string_kv
        && reads_empty_text(history)
        && (!functions.are_strings() || initial.is_none() && has_only_text_for_nil(history))
}

/// True if the model `store` covers the model that would otherwise judge the history.
fn can_replace_model(history: &History, request: &Request, has_fields: bool) -> bool {
    let consistency = request.options.consistency;
    let (history, subject) = names::known(history.clone(), request.subject, consistency);
    let Some(subject) = subject.or_else(|| Subject::guess(&history, consistency).ok()) else {
        return !names::grows_lists(&history);
    };

    match subject.model_kind() {
        Some(ModelKind::Register) => has_fields || !Question::new(subject, LINEARIZABLE).has_versions(&history),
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
