//! Gives the arguments and answers of a store the names that its model has for them. One `put` that returns `a` may
//! repeat its argument or name the previous value, so all operations of a function decide together.

mod conventions;

use rustc_hash::FxHashSet;
use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Item, Operation, Outcome, Value};

use crate::account::Account;
use crate::formats::column::has_result;
use crate::formats::detail::{Detail, IF_VALUE, RESULT, map_of, returns_data, truth_in};
use crate::mapping::MARK;
use crate::question::OK_OR_NIL;
use crate::renaming::Renaming;
use conventions::Conventions;

/// The answer of a write: its bare result, and its named parts.
struct Answer<'a> {
    result: Option<&'a Value>,
    /// True if the result stood in a field of its own, and not in the place of the argument.
    is_explicit: bool,
    parts: Vec<(Value, Value)>,
}

pub(super) fn named_for_store(history: &History, account: &mut Account, renaming: &Renaming) -> History {
    let packed = if renaming.has_opaque_values() { with_documents_packed(history) } else { None };
    let history = packed.as_ref().unwrap_or(history);

    let ambiguous = history.operations().map(written).filter(|value| is_ambiguous(value)).collect();
    let reader = AnswerReader { renaming, ambiguous, has_whole_operations: account.draft.has_whole_operations };
    let conventions = Conventions::new(history, &reader, account);

    history.rewritten(|operation| {
        let result = match StoreFunction::named(operation.function()) {
            Some(function) if is_answered_write(&operation) => reader.named_write(operation, function, &conventions),
            Some(StoreFunction::Get) => reader.named_get(operation),
            _ if is_marked(operation.result()) => Answer::new(operation, &reader.ambiguous).of_read(),
            _ => operation.result().clone(),
        };
        (operation.key().cloned(), [with_conditions_named(operation), result])
    })
}

/// Takes the results of one history apart.
struct AnswerReader<'a> {
    renaming: &'a Renaming,
    /// The written values for which [`is_ambiguous`] holds.
    ambiguous: FxHashSet<&'a Value>,
    has_whole_operations: bool,
}

impl AnswerReader<'_> {
    /// The answer of a write, without a bare result that says nothing.
    fn answer_of_write<'h>(&self, operation: Operation<'h>) -> Answer<'h> {
        let mut answer = Answer::new(operation, &self.ambiguous);
        let has_no_result = self.has_whole_operations && !answer.is_explicit;
        let has_usual_meaning =
            self.renaming.mapping().is_some() && self.renaming.of_result(operation.function()).is_none();
        answer.result.take_if(|result| {
            has_no_result || has_usual_meaning && says_nothing(operation, result, answer.is_explicit)
        });
        answer
    }

    fn named_write(&self, operation: Operation<'_>, function: StoreFunction, conventions: &Conventions<'_>) -> Value {
        let mut answer = self.answer_of_write(operation);
        if !conventions.refusals_show_value
            && let Some(padding) = answer.previous_of_refusal()
        {
            answer.parts.remove(padding);
        }

        let meaning = conventions.meaning_of_result(operation);
        if let Some(name @ ("previous" | "value")) = meaning
            && let Some(mapping) = self.renaming.mapping()
            && self.renaming.of_result(operation.function()).is_some()
        {
            return answer.with_declared_value(operation, function, name, mapping.missing());
        }
        answer.of_write(operation, function, meaning, &self.ambiguous)
    }

    fn named_get(&self, operation: Operation<'_>) -> Value {
        let answer = Answer::new(operation, &self.ambiguous);
        match answer.result {
            // The model would take its fields for the parts of the answer.
            Some(unwritten @ Value::Map(_)) if answer.parts.is_empty() && !self.ambiguous.contains(unwritten) => {
                map_of(vec![(Value::text("value"), unwritten.clone())])
            }
            _ => answer.of_read(),
        }
    }
}

/// True for a value that could be mistaken for the parts of an answer, or for no value.
fn is_ambiguous(value: &Value) -> bool {
    matches!(value, Value::Map(_)) || is_zero(value) && *value != Value::Nil
}

pub(super) fn is_answered_write(operation: &Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok && !has_result(operation.function())
}

/// Packs the documents whose fields have the names of conditions or of the parts of answers.
fn with_documents_packed(history: &History) -> Option<History> {
    if !history.operations().any(has_documents) {
        return None;
    }

    Some(history.rewritten(|operation| {
        let values = [operation.argument().clone(), operation.result().clone()];
        (operation.key().cloned(), if has_documents(operation) { pack_documents(values) } else { values })
    }))
}

fn pack_documents([mut argument, mut result]: [Value; 2]) -> [Value; 2] {
    if is_document(&argument) && matches!(&argument, Value::Map(fields) if has_conditions(fields)) {
        // The model sees the parts of an argument only beside a condition.
        let condition = (Value::text("if_absent"), Value::Bool(false));
        argument = map_of(vec![MARK, (Value::text("value"), argument), condition]);
    }
    if is_document(&result) {
        result = map_of(vec![MARK, (Value::text("value"), result)]);
    }
    [argument, result]
}

fn has_documents(operation: Operation<'_>) -> bool {
    StoreFunction::named(operation.function()).is_some_and(StoreFunction::has_one_key)
        && (is_document(operation.argument()) || is_document(operation.result()))
}

fn is_document(value: &Value) -> bool {
    let Value::Map(fields) = value else { return false };
    !is_marked(value) && fields.iter().any(|(name, _)| detail_named(name).is_some())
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
            self.add(name, result.clone());
        }
        self.into_parts()
    }

    fn of_write(
        mut self,
        operation: Operation<'_>,
        function: StoreFunction,
        meaning: Option<&str>,
        ambiguous: &FxHashSet<&Value>,
    ) -> Value {
        use StoreFunction::{Cas, Delete, PutIfAbsent, Swap};
        let Some(result) = self.result else { return self.into_parts() };
        let is_refused = self.parts.contains(&(Value::text("applied"), Value::Bool(false)));
        let is_missing = || is_zero(result) && !ambiguous.contains(result);

        match meaning {
            Some(name @ ("applied" | "existed")) => match truth_in(result) {
                Some(truth) => self.add(name, Value::Bool(truth)),
                None if is_acknowledgement(result) || !self.is_stated(operation) => {}
                // The model refuses it.
                None => self.add(name, result.clone()),
            },
            Some(OK_OR_NIL) => self.add("applied", Value::Bool(self.is_stated(operation) && !is_zero(result))),
            _ if is_refused && is_missing() => {}
            _ if *result == Value::Bool(false) && is_missing() && !matches!(function, Delete | Swap) => {
                self.add("applied", Value::Bool(false));
            }
            Some("value") if *result == Value::Nil => {}
            Some(name) => {
                // A conditional write that returns the value which it found has applied if that is the expected one.
                let applied = match (name, function) {
                    ("previous", PutIfAbsent) => Some(is_missing()),
                    ("previous", Cas) => expected_value(operation.argument()).map(|expected| expected == result),
                    ("value", Cas) if !is_refused && result != new_value(operation) => Some(false),
                    _ => None,
                };
                if let Some(applied) = applied {
                    self.add("applied", Value::Bool(applied));
                }
                self.add(name, result.clone());
            }
            None => {}
        }
        self.into_parts()
    }

    /// False if the result may only repeat the argument.
    fn is_stated(&self, operation: Operation<'_>) -> bool {
        self.is_explicit || self.result != Some(operation.argument())
    }

    fn add(&mut self, name: &str, value: Value) {
        self.parts.push((Value::text(name), value));
    }

    /// The named parts as a map, or nil if there are none.
    fn into_parts(self) -> Value {
        if self.parts.is_empty() { Value::Nil } else { map_of(self.parts) }
    }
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
