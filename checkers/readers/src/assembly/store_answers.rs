//! Gives the arguments and answers of a store the names that its model has for them. One `put` that returns `a` may
//! repeat its argument or name the previous value, so all operations of a function decide together.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Item, Operation, Outcome, Value};

use crate::account::Account;
use crate::formats::column::has_result;
use crate::formats::detail::{Detail, IF_VALUE, RESULT, map_of, returns_data, truth_in};
use crate::mapping::MARK;
use crate::proposal::Survey;
use crate::question::{IGNORED, OK_OR_NIL, OpenQuestion, Stake};
use crate::renaming::Renaming;
use crate::words::says_ok;

/// The answer of a write: its bare result, and its named parts.
struct Answer<'a> {
    result: Option<&'a Value>,
    /// True if the result stood in a field of its own, and not in the place of the argument.
    is_explicit: bool,
    parts: Vec<(Value, Value)>,
}

pub(super) fn named_for_store(history: &History, account: &mut Account, renaming: &Renaming) -> History {
    let packed = renaming.has_opaque_values().then(|| with_documents_packed(history)).flatten();
    let history = packed.as_ref().unwrap_or(history);

    // The written values that could be mistaken for the parts of an answer, or for no value.
    let is_ambiguous = |value: &&Value| matches!(value, Value::Map(_)) || is_zero(value) && **value != Value::Nil;
    let ambiguous: FxHashSet<&Value> = history.operations().map(written).filter(is_ambiguous).collect();
    let is_answered_write = |one: &Operation<'_>| one.outcome() == Outcome::Ok && !has_result(one.function());
    let is_declared = renaming.mapping().is_some();
    let has_whole_operations = account.draft.has_whole_operations;
    let answer_of_write = |id| {
        let operation = history.operation(id);
        let mut answer = Answer::new(operation, &ambiguous);
        let has_no_result = has_whole_operations && !answer.is_explicit;
        let has_usual_meaning = is_declared && renaming.of_result(operation.function()).is_none();
        answer.result.take_if(|result| {
            has_no_result || has_usual_meaning && says_nothing(operation, result, answer.is_explicit)
        });
        answer
    };

    let mut results: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    let mut refusals_show_value = is_declared;
    let mut first_refusal = None;
    for operation in history.operations().filter(is_answered_write) {
        let answer @ Answer { result, is_explicit, .. } = answer_of_write(operation.id());
        first_refusal = first_refusal.or(answer.previous_of_refusal().map(|_| operation.index()));
        refusals_show_value |= answer.previous_of_refusal().is_some_and(|at| !is_zero(&answer.parts[at].1));
        let is_echo = result.is_some_and(|result| result == written(operation) || result == operation.argument());
        results.entry(operation.function()).or_default().extend(result.map(|value| Returned {
            value,
            is_echo,
            is_explicit,
            is_conditional: is_conditional(&operation),
        }));
    }

    if !refusals_show_value && let Some(index) = first_refusal {
        let finding =
            format!("`previous` of the refused write #{index} was taken as padding, because no refusal shows a value");
        account.survey.ask(0, OpenQuestion::new(finding, "previous", IGNORED, &[]).at_stake(Stake::Noted, Stake::None));
    }

    let mut meanings = BTreeMap::new();
    for (function, results) in &results {
        let meaning = meaning(function, results, history, renaming, &mut account.survey);
        if results.iter().any(|one| !one.is_echo || one.is_explicit) {
            account.inferred.results.push(((*function).to_owned(), meaning.unwrap_or(IGNORED).to_owned()));
        }
        meanings.insert(*function, meaning);
    }

    let silent_writes: BTreeSet<&str> = results
        .iter()
        .filter(|(name, results)| are_plain_writes_silent(name, results))
        .map(|(name, _)| *name)
        .collect();
    let may_be_refused = |one: Operation<'_>| is_conditional(&one) || !silent_writes.contains(one.function());

    history.rewritten(|operation| {
        let result = match StoreFunction::named(operation.function()) {
            Some(function) if is_answered_write(&operation) => {
                let mut answer = answer_of_write(operation.id());
                if !refusals_show_value && let Some(padding) = answer.previous_of_refusal() {
                    answer.parts.remove(padding);
                }
                let meaning =
                    meanings[operation.function()].filter(|one| *one != OK_OR_NIL || may_be_refused(operation));
                let is_value = matches!(meaning, Some("previous" | "value"));
                match (meaning, renaming.mapping()) {
                    (Some(name), Some(mapping)) if is_value && renaming.of_result(operation.function()).is_some() => {
                        answer.with_declared_value(operation, function, name, mapping.missing())
                    }
                    _ => answer.of_write(operation, function, meaning, &ambiguous),
                }
            }
            Some(StoreFunction::Get) => {
                let answer = Answer::new(operation, &ambiguous);
                match answer.result {
                    // The model would take its fields for the parts of the answer.
                    Some(unwritten @ Value::Map(_)) if answer.parts.is_empty() && !ambiguous.contains(unwritten) => {
                        map_of(vec![(Value::text("value"), unwritten.clone())])
                    }
                    _ => answer.of_read(),
                }
            }
            _ if is_marked(operation.result()) => Answer::new(operation, &ambiguous).of_read(),
            _ => operation.result().clone(),
        };
        (operation.key().cloned(), [with_conditions_named(operation), result])
    })
}

/// Packs the documents whose fields have the names of conditions or of the parts of answers.
fn with_documents_packed(history: &History) -> Option<History> {
    let is_document = |value: &Value| matches!(value, Value::Map(fields) if !is_marked(value) && fields.iter().any(|(name, _)| detail_named(name).is_some()));
    let has_documents = |one: Operation<'_>| {
        StoreFunction::named(one.function()).is_some_and(StoreFunction::has_one_key)
            && (is_document(one.argument()) || is_document(one.result()))
    };

    history.operations().any(has_documents).then(|| {
        history.rewritten(|one| {
            let [mut argument, mut result] = [one.argument(), one.result()].map(Value::clone);
            let packed = |document: Value| vec![MARK, (Value::text("value"), document)];
            if has_documents(one)
                && matches!(&argument, Value::Map(fields) if is_document(&argument) && has_conditions(fields))
            {
                // The model sees the parts of an argument only beside a condition.
                argument = map_of([packed(argument), vec![(Value::text("if_absent"), Value::Bool(false))]].concat());
            }
            if has_documents(one) && is_document(&result) {
                result = map_of(packed(result));
            }
            (one.key().cloned(), [argument, result])
        })
    })
}

/// Under a mapping: true for a result that only repeats the argument or acknowledges the write.
fn says_nothing(operation: Operation<'_>, result: &Value, is_explicit: bool) -> bool {
    let is_echo = result == written(operation) || result == operation.argument();
    match StoreFunction::named(operation.function()) {
        Some(StoreFunction::Swap) => is_echo && !is_explicit,
        Some(StoreFunction::Delete) if *result == Value::Bool(true) => false,
        function => is_acknowledgement(result) || is_echo && !(is_explicit && function.is_some_and(returns_data)),
    }
}

fn is_marked(value: &Value) -> bool {
    matches!(value, Value::Map(fields) if fields.first() == Some(&MARK))
}

pub(super) fn is_always_conditional(function: &str) -> bool {
    matches!(StoreFunction::named(function), Some(StoreFunction::Cas | StoreFunction::PutIfAbsent))
}

/// True if only writes with a condition answer OK. The empty result of the others is then no refusal.
fn are_plain_writes_silent(name: &str, results: &[Returned<'_>]) -> bool {
    !is_always_conditional(name)
        && results.iter().any(|one| one.is_conditional)
        && results.iter().all(|one| one.is_conditional || one.is_echo || !says_ok(one.value))
}

pub(super) fn has_condition(operation: &Operation<'_>) -> bool {
    is_always_conditional(operation.function()) || is_conditional(operation)
}

fn detail_named(name: &Value) -> Option<Detail> {
    let Value::Text(name) = name else { return None };
    match &**name {
        "result" | "value" | "Value" => Some(RESULT),
        name => Detail::named(name),
    }
}

/// A document may have a field such as `expected` too, so that name needs a value beside it.
fn has_conditions(fields: &[(Value, Value)]) -> bool {
    let names =
        || fields.iter().filter_map(|(name, _)| if let Value::Text(name) = name { Some(&**name) } else { None });
    let has_value = names().any(|name| matches!(name, "value" | "Value" | "new"));
    names()
        .any(|name| (has_value || name.starts_with("if")) && matches!(Detail::named(name), Some(Detail::Condition(_))))
}

fn is_conditional(operation: &Operation<'_>) -> bool {
    matches!(operation.argument(), Value::Map(fields) if has_conditions(fields))
}

/// True if a write has conditions in its argument, or a read has parts in its answer although no document is written.
pub(super) fn has_parts(history: &History) -> bool {
    if !history.values().has_nested() {
        return false;
    }

    let is_map = |id| matches!(history.item(id), Item::Map(_));
    let mut writes_maps = false;
    let mut reads_parts = false;

    for operation in history.operations().filter(|one| is_map(one.argument_id()) || is_map(one.result_id())) {
        let Some(function) = StoreFunction::named(operation.function()).filter(|one| *one != StoreFunction::Cas) else {
            continue;
        };
        let item = history.item(if function.is_read() { operation.result_id() } else { operation.argument_id() });
        let Some(Value::Map(fields)) = matches!(item, Item::Map(_)).then(|| item.to_value()) else { continue };

        if function.is_read() {
            reads_parts |= fields.iter().any(|(name, _)| detail_named(name) == Some(RESULT));
        } else if has_conditions(&fields) {
            return true;
        } else {
            writes_maps = true;
        }
    }
    reads_parts && !writes_maps
}

fn with_conditions_named(operation: Operation<'_>) -> Value {
    match operation.argument() {
        packed @ Value::Map(fields) if is_marked(packed) => Value::Map(fields[1..].into()),
        Value::Map(fields)
            if has_conditions(fields)
                && StoreFunction::named(operation.function()).is_some_and(StoreFunction::has_one_key) =>
        {
            map_of(
                fields
                    .iter()
                    .map(|(name, value)| match detail_named(name) {
                        Some(Detail::Condition(name)) => (Value::text(name), value.clone()),
                        _ if *name == Value::text("new") => (Value::text("value"), value.clone()),
                        _ => (name.clone(), value.clone()),
                    })
                    .collect(),
            )
        }
        other => other.clone(),
    }
}

fn expected_value(argument: &Value) -> Option<&Value> {
    match argument {
        Value::Map(fields) => {
            fields.iter().find(|(name, _)| detail_named(name) == Some(IF_VALUE)).map(|(_, value)| value)
        }
        other => other.as_pair().map(|(expected, _)| expected),
    }
}

fn written(operation: Operation<'_>) -> &Value {
    match operation.argument() {
        Value::Map(fields) if has_conditions(fields) => {
            fields.iter().find(|(name, _)| detail_named(name) == Some(RESULT)).map_or(&Value::Nil, |(_, value)| value)
        }
        other => other,
    }
}

fn new_value(cas: Operation<'_>) -> &Value {
    cas.argument().as_pair().map_or(written(cas), |(_, new)| new)
}

impl<'a> Answer<'a> {
    fn new(operation: Operation<'a>, ambiguous: &FxHashSet<&Value>) -> Answer<'a> {
        let whole = operation.result();
        let bare = Answer { result: Some(whole), is_explicit: false, parts: Vec::new() };
        let Value::Map(fields) = whole else { return bare };
        let is_packed = is_marked(whole);
        if !is_packed && (whole == operation.argument() || ambiguous.contains(whole)) {
            return bare;
        }

        let mut answer = Answer { result: None, ..bare };
        for (name, value) in &fields[usize::from(is_packed)..] {
            match detail_named(name) {
                Some(RESULT) if answer.result.is_none() => {
                    answer.result = Some(value);
                    answer.is_explicit = matches!(name, Value::Text(name) if **name == *RESULT.name());
                }
                // The argument that a completion repeats beside its result.
                Some(RESULT) if is_packed => {}
                Some(Detail::Answer(name)) => answer.parts.push((Value::text(name), value.clone())),
                // A completion may repeat the conditions of its invocation. The model refuses any other.
                Some(Detail::Condition(_)) if matches!(operation.argument(), Value::Map(asked) if asked.iter().any(|(_, asked)| asked == value)) =>
                    {}
                _ => answer.parts.push((name.clone(), value.clone())),
            }
        }
        answer
    }

    /// The position of the part `previous`, if the write was not applied.
    fn previous_of_refusal(&self) -> Option<usize> {
        let position = |wanted: &str| {
            self.parts.iter().position(|(name, _)| matches!(name, Value::Text(name) if **name == *wanted))
        };
        if self.parts[position("applied")?].1 == Value::Bool(false) { position("previous") } else { None }
    }

    fn of_read(mut self) -> Value {
        // A completion without a function does not know that "not found" is an answer.
        if self.parts.contains(&(Value::text("existed"), Value::Bool(false))) {
            self.result = self.result.or(Some(&Value::Nil));
            self.parts.retain(|(name, _)| *name != Value::text("applied"));
        }
        if self.parts.is_empty() {
            return self.result.cloned().unwrap_or_default();
        }
        self.parts.extend(self.result.map(|value| (Value::text("value"), value.clone())));
        map_of(self.parts)
    }

    /// The answer of a write whose result a mapping declares as its `previous` or its new `value`, whatever it holds.
    fn with_declared_value(
        mut self,
        operation: Operation<'_>,
        function: StoreFunction,
        name: &str,
        missing: Option<&Value>,
    ) -> Value {
        if let Some(result) = self.result
            && (name == "previous" || *result != Value::Nil)
        {
            let applied = match (name, function) {
                _ if self.parts.iter().any(|(part, _)| *part == Value::text("applied")) => None,
                ("previous", StoreFunction::PutIfAbsent) => Some(*result == Value::Nil || Some(result) == missing),
                ("previous", StoreFunction::Cas) => expected_value(operation.argument()).map(|value| value == result),
                (_, StoreFunction::PutIfAbsent) if result != written(operation) => Some(false),
                (_, StoreFunction::Cas) if result != new_value(operation) => Some(false),
                _ => None,
            };
            self.parts.extend(applied.map(|applied| (Value::text("applied"), Value::Bool(applied))));
            self.parts.push((Value::text(name), result.clone()));
        }
        if self.parts.is_empty() { Value::Nil } else { map_of(self.parts) }
    }

    fn of_write(
        mut self,
        operation: Operation<'_>,
        function: StoreFunction,
        meaning: Option<&str>,
        ambiguous: &FxHashSet<&Value>,
    ) -> Value {
        let is_missing = |value: &Value| is_zero(value) && !ambiguous.contains(value);
        let is_refused = self.parts.contains(&(Value::text("applied"), Value::Bool(false)));
        let is_stated = |result: &Value| self.is_explicit || result != operation.argument();
        let mut add = |name: &str, value: Value| self.parts.push((Value::text(name), value));
        match (meaning, self.result) {
            (Some(name @ ("applied" | "existed")), Some(result)) => match truth_in(result) {
                Some(truth) => add(name, Value::Bool(truth)),
                None if is_acknowledgement(result) || !is_stated(result) => {}
                // The model refuses it.
                None => add(name, result.clone()),
            },
            (Some(OK_OR_NIL), Some(result)) => add("applied", Value::Bool(is_stated(result) && !is_zero(result))),
            (_, Some(result)) if is_refused && is_missing(result) => {}
            (_, Some(result @ Value::Bool(false)))
                if is_missing(result) && !matches!(function, StoreFunction::Delete | StoreFunction::Swap) =>
            {
                add("applied", Value::Bool(false))
            }
            (Some("value"), Some(Value::Nil)) => {}
            (Some(name), Some(result)) => {
                // A conditional write that returns the value which it found has applied if that is the expected one.
                match (name, function, expected_value(operation.argument())) {
                    ("previous", StoreFunction::PutIfAbsent, _) => add("applied", Value::Bool(is_missing(result))),
                    ("previous", StoreFunction::Cas, Some(expected)) => add("applied", Value::Bool(expected == result)),
                    ("value", StoreFunction::Cas, _) if !is_refused && result != new_value(operation) => {
                        add("applied", Value::Bool(false))
                    }
                    _ => {}
                }
                add(name, result.clone());
            }
            _ => {}
        }
        if self.parts.is_empty() { Value::Nil } else { map_of(self.parts) }
    }
}

struct Returned<'a> {
    value: &'a Value,
    is_echo: bool,
    is_conditional: bool,
    is_explicit: bool,
}

/// The meaning of a result for which a mapping declares none.
pub(super) fn usual_meaning(function: StoreFunction) -> &'static str {
    use StoreFunction::{Append, Batch, Cas, Decrement, Delete, Increment, PutIfAbsent, Swap};
    match function {
        Swap => "previous",
        Cas | PutIfAbsent => "applied",
        Delete => "existed",
        Increment | Decrement | Append | Batch => "value",
        // The model refuses it.
        _ => RESULT.name(),
    }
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

/// True for results such as `STORED` and `NOT_STORED`, which are more likely outcomes than values.
fn are_unwritten_words(results: &[Returned<'_>], history: &History) -> bool {
    let stated = results.iter().filter(|one| (one.is_explicit || !one.is_echo) && !is_zero(one.value));
    if !stated.clone().all(|one| matches!(one.value, Value::Text(_))) {
        return false;
    }

    let words: FxHashSet<&Value> = stated.map(|one| one.value).collect();
    words.len() > 1 && !history.operations().any(|one| words.contains(written(one)))
}
