//! Decides what the results of writes mean, from all operations of each function. A guess becomes a question for the
//! user.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Operation, Value};

use super::{AnswerReader, is_always_conditional, is_answered_write, is_conditional, usual_meaning, written};
use crate::account::Account;
use crate::formats::detail::{Detail, returns_data};
use crate::proposal::Survey;
use crate::question::{IGNORED, OK_OR_NIL, OpenQuestion, Stake};
use crate::renaming::Renaming;
use crate::words::says_ok;

/// The way in which the writes of one history answer.
pub(super) struct Conventions<'a> {
    meaning_by_function: BTreeMap<&'a str, Option<&'a str>>,
    /// The functions for which [`are_plain_writes_silent`] holds.
    silent_functions: BTreeSet<&'a str>,
    /// False if `previous` is only padding in a refused write.
    pub refusals_show_value: bool,
}

impl<'a> Conventions<'a> {
    pub(super) fn new(history: &'a History, reader: &AnswerReader<'a>, account: &mut Account) -> Conventions<'a> {
        let Writes { results_by_function, refusals_show_value, first_refusal } = Writes::new(history, reader);
        if !refusals_show_value && let Some(index) = first_refusal {
            let finding = format!(
                "`previous` of the refused write #{index} was taken as padding, because no refusal shows a value"
            );
            let question = OpenQuestion::new(finding, "previous", IGNORED, &[]);
            account.survey.ask(0, question.at_stake(Stake::Noted, Stake::None));
        }

        let mut meaning_by_function = BTreeMap::new();
        let mut silent_functions = BTreeSet::new();
        for (function, results) in results_by_function {
            let meaning = meaning(function, &results, history, reader.renaming, &mut account.survey);
            if results.iter().any(|one| !one.is_echo || one.is_explicit) {
                account.inferred.results.push((function.to_owned(), meaning.unwrap_or(IGNORED).to_owned()));
            }
            meaning_by_function.insert(function, meaning);

            if are_plain_writes_silent(function, &results) {
                silent_functions.insert(function);
            }
        }
        Conventions { meaning_by_function, silent_functions, refusals_show_value }
    }

    /// The name for the result of a successful write. `None` if it says nothing.
    pub(super) fn meaning_of_result(&self, write: Operation<'_>) -> Option<&'a str> {
        match self.meaning_by_function[write.function()] {
            Some(OK_OR_NIL) if !is_conditional(&write) && self.silent_functions.contains(write.function()) => None,
            meaning => meaning,
        }
    }
}

/// The answers of all successful writes.
struct Writes<'a> {
    results_by_function: BTreeMap<&'a str, Vec<Returned<'a>>>,
    refusals_show_value: bool,
    /// The index of the first refused write that has the part `previous`.
    first_refusal: Option<u64>,
}

impl<'a> Writes<'a> {
    fn new(history: &'a History, reader: &AnswerReader<'_>) -> Writes<'a> {
        let mut writes = Writes {
            results_by_function: BTreeMap::new(),
            refusals_show_value: reader.renaming.mapping().is_some(),
            first_refusal: None,
        };
        for operation in history.operations().filter(is_answered_write) {
            let answer = reader.answer_of_write(operation);
            if let Some(previous) = answer.previous_of_refusal() {
                writes.first_refusal.get_or_insert(operation.index());
                writes.refusals_show_value |= !is_zero(&answer.parts[previous].1);
            }

            // A function needs its entry even if it has no results, because `meaning_of_result` looks it up.
            let results = writes.results_by_function.entry(operation.function()).or_default();
            results.extend(answer.result.map(|value| Returned {
                value,
                is_echo: value == written(operation) || value == operation.argument(),
                is_conditional: is_conditional(&operation),
                is_explicit: answer.is_explicit,
            }));
        }
        writes
    }
}

struct Returned<'a> {
    value: &'a Value,
    is_echo: bool,
    is_conditional: bool,
    is_explicit: bool,
}

/// The name for the results of a function. `None` if they say nothing.
fn meaning<'a>(
    name: &str,
    results: &[Returned<'_>],
    history: &History,
    renaming: &'a Renaming,
    survey: &mut Survey,
) -> Option<&'a str> {
    use StoreFunction::{Append, Batch, Cas, Decrement, Delete, Increment, PutIfAbsent, Swap};
    if let Some(new) = renaming.of_result(name) {
        return (new != IGNORED).then(|| Detail::named(new).map_or(new, |detail| detail.name()));
    }

    let function = StoreFunction::named(name)?;
    if renaming.mapping().is_some() {
        return Some(usual_meaning(function));
    }

    let all = |holds: &dyn Fn(&Returned<'_>) -> bool| results.iter().all(holds);
    let is_echo = |one: &Returned<'_>| one.is_echo && !(one.is_explicit && returns_data(function));
    let are_empty = all(&|one| {
        is_echo(one) || is_acknowledgement(one.value) || says_ok(one.value) || *one.value == Value::Bool(false)
    });
    let are_truths = all(&|one| {
        one.is_echo && !one.is_explicit || matches!(one.value, Value::Nil | Value::Bool(_) | Value::Int(0 | 1))
    });
    let has_nil = results.iter().any(|one| one.is_explicit && is_zero(one.value) && is_acknowledgement(one.value));
    let has_ok = results.iter().any(|one| !one.is_echo && says_ok(one.value));

    let (assumed, others): (_, &[_]) = match function {
        Swap => return (!all(&is_echo)).then_some("previous"),
        // If all deletes answer alike, they may only say that they succeeded.
        Delete if are_truths && !all(&|one| one.value == results[0].value) => return Some("existed"),
        Delete if are_truths && !all(&|one| *one.value == Value::Nil) => ("existed", &[IGNORED]),
        Increment | Decrement if !are_empty && all(&|one| is_zero(one.value)) => ("value", &["previous", IGNORED]),
        _ if are_empty && has_ok && has_nil => (OK_OR_NIL, &[IGNORED]),
        _ if are_empty => return None,
        Batch => return Some("value"),
        Increment | Decrement => ("value", &["previous"]),
        Cas | PutIfAbsent if are_truths && !has_nil => ("applied", &["previous"]),
        // Redis answers with the new length.
        Append if all(&|one| is_echo(one) || matches!(one.value, Value::Int(_) | Value::Nil)) => {
            let finding = format!("the result of {name} was ignored, but it is a number");
            survey.ask(0, OpenQuestion::for_result(finding, name, IGNORED, &[]).at_stake(Stake::Open, Stake::None));
            return None;
        }
        Append => ("value", &["previous", IGNORED]),
        _ => ("previous", &["value", IGNORED]),
    };

    let finding = format!("the result of {name} was taken as `{assumed}`");
    let mut question = OpenQuestion::for_result(finding, name, assumed, others);
    if assumed == "previous" && are_unwritten_words(results, history) {
        question.finding += ", but its words may be outcomes, to be renamed to ok or fail";
        question.for_invalid = Stake::Open;
    }

    // Taking a plain write as refused would hide its loss.
    let has_plain_without_ok = !is_always_conditional(name) && !all(&|one| one.is_conditional || says_ok(one.value));
    if assumed == OK_OR_NIL && has_plain_without_ok && !are_plain_writes_silent(name, results) {
        question.for_valid = Stake::Tried;
        // Nil may refuse only the conditional ones, which no other name can try.
        if results.iter().any(|one| one.is_conditional) {
            question.for_invalid = Stake::Open;
        }
    }
    survey.ask(0, question);
    Some(assumed)
}

/// True if only writes with a condition answer OK. The empty result of the others is then no refusal.
fn are_plain_writes_silent(name: &str, results: &[Returned<'_>]) -> bool {
    !is_always_conditional(name)
        && results.iter().any(|one| one.is_conditional)
        && results.iter().all(|one| one.is_conditional || one.is_echo || !says_ok(one.value))
}

/// True for results such as `STORED` and `NOT_STORED`, which are more likely outcomes than values.
fn are_unwritten_words(results: &[Returned<'_>], history: &History) -> bool {
    let stated = results.iter().filter(|one| (one.is_explicit || !one.is_echo) && !is_zero(one.value));
    if !stated.clone().all(|one| matches!(one.value, Value::Text(_))) {
        return false;
    }

    let words: FxHashSet<&Value> = stated.map(|one| one.value).collect();
    words.len() > 1 && !history.operations().any(|one| words.contains(written(one)))
}
