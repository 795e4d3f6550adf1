//! Recognises histories that need the model `store`. All others keep the faster models of registers, strings and
//! counters.

use std::collections::HashSet;
use std::path::Path;

use super::{Request, names};
use crate::check::{QuestionSpec, SubjectSpec};
use crate::history::{Account, OpenQuestion, Outcome, ReadOptions, StoreFunction};
use crate::model::{ModelKind, ModelName};
use crate::{Consistency, History, Level, Operation, Value};

/// The number of bytes in which a long file may show that it is a store.
const BEGINNING: u64 = 8 << 10;

/// True if a history has more than the requested model judges, and the model `store` has a use for it.
pub(super) fn is_needed(
    history: &History,
    account: &Account,
    asked: Option<SubjectSpec>,
    consistency: Option<Consistency>,
    initial: Option<&Value>,
) -> bool {
    use StoreFunction::{Append, Cas, Decrement, Delete, Get, Increment, Put};
    let linearizable = Consistency::Level(Level::Linearizable);
    let beyond = account.beyond_plain();
    let functions: Option<Vec<_>> = beyond.functions.iter().map(|name| StoreFunction::named(name)).collect();
    let Some(functions) = functions else { return false };

    let has_only = |plain: &[StoreFunction]| functions.iter().all(|function| plain.contains(function));
    let are_strings = has_only(&[Get, Put, Append]);
    let are_plain = are_strings || has_only(&[Get, Put, Cas, Delete]) || has_only(&[Get, Increment, Decrement]);
    let has_more = beyond.has_fields || beyond.has_parts || !beyond.results.is_empty();
    let is_of_string_kv = beyond.functions.iter().all(|name| ModelName::StringKv.spec().supports(&name.to_lowercase()));
    let needs_empty_text = || {
        !is_of_string_kv
            && reads_empty_text(history)
            && (!are_strings || initial.is_none() && has_only_text_for_nil(history))
    };
    let has = |function| functions.contains(&function);
    let appends_under_other_names = has(Append) && has(Put) && !is_of_string_kv;
    // A register returns to nil when it is deleted, and a key of a store to its initial value.
    let deletes_to_initial = || has(Delete) && initial.is_some_and(|initial| stands_for_nil(initial, history));
    let fits_no_other =
        asked.is_none() && (!are_plain || appends_under_other_names || deletes_to_initial() || needs_empty_text());
    if !(has_more || fits_no_other) || consistency.is_some_and(|asked| asked != linearizable) {
        return false;
    }

    let (history, subject) = names::known(history.clone(), asked, consistency);
    let Ok(subject) = subject.map_or_else(|| SubjectSpec::guess(&history, consistency), Ok) else {
        return !names::grows_lists(&history);
    };
    match subject.model_kind() {
        Some(ModelKind::Register) => {
            beyond.has_fields || !QuestionSpec::new(subject, linearizable).has_versions(&history)
        }
        kind => matches!(kind, Some(ModelKind::Strings | ModelKind::Counter)),
    }
}

/// Reads a long file as a store at once if its beginning needs that, which saves reading it twice. Returns `None` if the
/// rest could lead to another decision; that rare file is read once more than usual.
pub(super) fn read_at_once(
    request: &Request,
    file: &Path,
    options: &ReadOptions,
) -> Option<(Request, (History, Account))> {
    let is_long = file.metadata().is_ok_and(|about| about.is_file() && about.len() > 16 * BEGINNING);
    if !is_long {
        return None;
    }

    let (beginning, account) = request.reader().beginning(file, BEGINNING, options).ok()?;
    let beyond = account.beyond_plain();
    let has_more = beyond.has_fields || !beyond.results.is_empty();
    if !has_more || !beyond.assumptions.is_empty() || !beyond.namesakes.is_empty() {
        return None;
    }

    let request = request.for_store(&beginning, &account)?;
    let (history, account) = request.reader().history(file, options).ok()?;
    let has_only_store_functions =
        account.beyond_plain().functions.iter().all(|name| StoreFunction::named(name).is_some());
    let is_certain =
        account.unreadable == 0 && has_only_store_functions && !names::grows_lists(&history) && !has_counters(&history);
    is_certain.then_some((request, (history, account)))
}

/// A `version` or a `revision` may be that of a program, which only the plain reading finds out.
fn has_counters(history: &History) -> bool {
    let counters = ["version", "revision"].map(Value::text);
    history
        .operations()
        .any(|one| matches!(one.result(), Value::Map(parts) if parts.iter().any(|(name, _)| counters.contains(name))))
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

fn reads_nil(history: &History) -> bool {
    history.operations().any(|one| is_get(&one) && one.outcome() == Outcome::Ok && *one.result() == Value::Nil)
}

fn is_get(operation: &Operation<'_>) -> bool {
    StoreFunction::named(operation.function()) == Some(StoreFunction::Get)
}

/// The arguments and results that a check of objects has not used.
pub(super) fn unused_parts(account: &Account, history: &History, checked: &QuestionSpec) -> Vec<OpenQuestion> {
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
