//! Recognises histories that need the model `store`. All others keep the faster models of registers, strings and
//! counters.

use shakedown_checkers::check::{QuestionSpec, SubjectSpec};
use shakedown_checkers::history::{Account, OpenQuestion, Outcome, StoreFunction};
use shakedown_checkers::model::{ModelKind, ModelName};
use shakedown_checkers::{Consistency, History, Level, Operation, Value};

use super::names;

/// True if a history has more than the requested model judges, and the model `store` has a use for it.
pub(super) fn is_needed(
    history: &History,
    account: &Account,
    asked: Option<SubjectSpec>,
    consistency: Option<Consistency>,
    has_initial: bool,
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
            && (!are_strings || !has_initial && has_only_text_for_nil(history))
    };
    let fits_no_other = asked.is_none() && (!are_plain || needs_empty_text());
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

    history.operations().all(|one| match StoreFunction::named(one.function()) {
        Some(StoreFunction::Get) => one.outcome() != Outcome::Ok || *one.result() != Value::Nil,
        _ => *one.argument() != empty && !precedes(one),
    })
}

/// The results of writes that a check of objects has not used.
pub(super) fn unused_results(account: &Account, history: &History, checked: &QuestionSpec) -> Vec<OpenQuestion> {
    let is_used = |are_truths: bool| match checked.subject.model_kind() {
        // The rules of workloads and transactions have notations of their own.
        None | Some(ModelKind::MultiRegister) => true,
        Some(ModelKind::Set) => are_truths,
        Some(_) => checked.has_versions(history),
    };
    account
        .beyond_plain()
        .results
        .iter()
        .filter(|(_, are_truths)| !is_used(*are_truths))
        .map(|(question, _)| question.clone())
        .collect()
}
