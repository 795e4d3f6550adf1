//! A decoded record, and its values in a history.
//!
//! An event has one value. If a record has more, such as conditions or an explicit result, they are *packed* into a map
//! until [`notation`](crate::assembly) writes the paired operation for a model.

use std::borrow::Cow;

use shakedown_history::internal::{StoreFunction, is_zero};
use shakedown_history::{Item, Value};

use super::decode::Chosen;
use super::{Mapping, Phase, Slot, Tool};
use crate::formats::column::{has_result, needs_answer};
use crate::formats::detail::{APPLIED, Detail, EXISTED, IF_VALUE, RESULT, map_of, truth_in};
use crate::problem::Problem;
use crate::records::Cell;
use crate::renaming::RAW_CALL;
use crate::words::{Answer, truth_of};

/// The entry that tells a packed map from a document. Its key sorts first, and its number is arbitrary.
pub(crate) const MARK: (Value, Value) = (Value::Nil, Value::Int(PACKED));
const PACKED: i64 = -0x7061_636b_6564_2121;

pub(crate) fn is_packed(value: Item<'_>) -> bool {
    matches!(value, Item::Map(items) if items.iter().take(2).eq([Item::Nil, Item::Int(PACKED)]))
}

/// A field whose content is parsed later.
#[derive(Clone)]
pub(crate) struct Found<'a> {
    pub path: &'a str,
    pub cell: Cell<'a>,
    /// For a time: its unit in nanoseconds, if the mapping has one.
    pub unit: Option<u64>,
}

impl Found<'_> {
    pub(crate) fn wrong(&self, expected: &str) -> Problem {
        format!("found `{:.60}` in `{}`: expected {expected}", self.cell.text(), self.path).into()
    }
}

pub(crate) struct Decoded<'a> {
    pub phase: Phase,
    pub process: Option<Found<'a>>,
    /// As the source writes it. A completion may leave it to its invocation.
    pub word: Option<Cow<'a, str>>,
    /// The function of the word, or nothing.
    pub function: Cow<'a, str>,
    pub key: Option<Value>,
    pub value: Option<Value>,
    pub result: Option<Value>,
    details: Vec<(Detail, Value)>,
    pub error: Option<Value>,
    pub start: Option<Found<'a>>,
    pub end: Option<Found<'a>>,
    pub duration: Option<Found<'a>>,
    pub time: Option<Found<'a>>,
    pub index: Option<Found<'a>>,
    pub node: Option<Found<'a>>,
    pub is_final: bool,
    pub rebalances: Option<Value>,
    pub has_bare_values: bool,
    /// True for the user's own model.
    is_verbatim: bool,
    of_store: Option<StoreFunction>,
    /// True if the function returns something beyond its argument.
    is_read: bool,
}

impl<'a> Decoded<'a> {
    pub(super) fn new(chosen: &Chosen<'a, '_, '_>, mapping: &'a Mapping) -> Result<Decoded<'a>, Problem> {
        let is_verbatim = chosen.slots().any(|slot| matches!(slot, Slot::Input | Slot::Output));
        let [asked, answered] = if is_verbatim { [Slot::Input, Slot::Output] } else { [Slot::Value, Slot::Result] };
        let word = if is_verbatim { Some(RAW_CALL.into()) } else { word_of(chosen)? };
        let function: Cow<'_, str> = match &word {
            Some(Cow::Borrowed(word)) => mapping.function(word).into(),
            Some(Cow::Owned(word)) => mapping.function(word).to_owned().into(),
            None => "".into(),
        };

        let is_blank = |slot| chosen.field(slot).is_some_and(|found| found.cell.is_bare() && found.cell.is_empty());
        let of_store = StoreFunction::named(&function);
        let is_read = of_store.map_or_else(|| !function.is_empty() && has_result(&function), StoreFunction::is_read);
        let phase = phase_of(chosen, mapping)?;

        let mut decoded = Decoded {
            of_store,
            is_read,
            phase,
            process: chosen.filled(Slot::Process),
            word,
            function,
            key: chosen.value(Slot::Key)?.filter(|key| *key != Value::Nil || !chosen.has_bare_values()),
            value: chosen.value(asked)?,
            result: chosen.value(answered)?,
            details: Vec::new(),
            error: if is_blank(Slot::Error) { None } else { chosen.value(Slot::Error)? },
            start: chosen.filled(Slot::Start),
            end: chosen.filled(Slot::End),
            duration: chosen.filled(Slot::Duration),
            time: chosen.filled(Slot::Time),
            index: chosen.filled(Slot::Index),
            node: chosen.filled(Slot::Node),
            is_final: chosen.filled(Slot::Final).is_some_and(|found| truth_of(&found.cell.text()) == Some(true)),
            rebalances: chosen.value(Slot::Rebalances)?,
            has_bare_values: chosen.has_bare_values(),
            is_verbatim,
        };

        for slot in chosen.slots() {
            if let (Slot::Detail(detail), Some(found)) = (slot, chosen.field(slot)) {
                decoded.add_detail(detail, chosen.value(slot)?.unwrap_or_default(), found)?;
            }
        }
        if is_verbatim {
            decoded.refuse_beside_input(chosen)?;
        } else {
            if mapping.is_declared && !chosen.is_tested(Slot::Result) {
                decoded.refuse_contradiction(mapping)?;
            }
            decoded.settle_expected_value(mapping)?;
            decoded.settle_answer(mapping)?;
        }
        Ok(decoded)
    }

    fn refuse_beside_input(&self, chosen: &Chosen<'_, '_, '_>) -> Result<(), Problem> {
        let is_lost =
            |slot: &Slot| matches!(slot, Slot::Function | Slot::Key | Slot::Value | Slot::Result | Slot::Detail(_));
        match chosen.slots().find(is_lost).map(Slot::name) {
            Some(name) => {
                Err(format!("found `{name}` beside `input` or `output`: expected it as `input.{name}`").into())
            }
            None => Ok(()),
        }
    }

    /// Otherwise, one of the two statements would be dropped.
    fn refuse_contradiction(&self, mapping: &Mapping) -> Result<(), Problem> {
        let states = |detail, truth| self.details.contains(&(detail, Value::Bool(truth)));
        let has_content =
            || self.result.as_ref().is_some_and(|result| !is_zero(result) && mapping.missing() != Some(result));
        let is_conditional = matches!(self.of_store, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent));
        let says = |truth| {
            is_conditional
                && matches!(mapping.result_of(&self.function), None | Some("applied"))
                && self.result == Some(Value::Bool(truth))
        };

        let found = match self.phase {
            Phase::Ended(Answer::NotFound) if has_content() || states(EXISTED, true) => "not-found beside a content",
            Phase::Ended(Answer::NotApplied) if says(true) || states(APPLIED, true) => "not-applied beside a success",
            _ if says(true) && states(APPLIED, false) || says(false) && states(APPLIED, true) => {
                "`applied` beside the opposite result"
            }
            _ => return Ok(()),
        };
        Err(format!("found {found}: expected a rule that ignores one of them").into())
    }

    fn is_answered(&self) -> bool {
        matches!(self.phase, Phase::Ended(Answer::Ok | Answer::NotFound | Answer::NotApplied))
    }

    /// Keeps a condition or a part of the answer, unless it states nothing.
    fn add_detail(&mut self, detail: Detail, value: Value, found: &Found<'_>) -> Result<(), Problem> {
        let is_answer = matches!(detail, Detail::Answer(_));
        if is_answer && !self.is_answered() || found.cell.is_empty() && !detail.is_value() {
            return Ok(());
        }
        if self.of_store.is_some_and(|function| !detail.suits(function)) {
            let is_unset = is_zero(&value) || detail.is_flag() && truth_in(&value) == Some(false);
            let expected = format!("no `{}` in a {}", detail.name(), self.function);
            return if is_unset { Ok(()) } else { Err(found.wrong(&expected)) };
        }

        let entry = match (detail.name(), &value) {
            // HTTP asks with a star whether a resource exists.
            ("if_absent", Value::Text(star)) if **star == *"*" => (detail, Value::Bool(true)),
            ("if_etag", Value::Text(star)) if **star == *"*" => (Detail::Condition("if_present"), Value::Bool(true)),
            _ if detail.is_flag() => match truth_in(&value).ok_or_else(|| found.wrong("true or false"))? {
                false if !is_answer => return Ok(()),
                truth => (detail, Value::Bool(truth)),
            },
            _ => (detail, value),
        };
        self.details.push(entry);
        Ok(())
    }

    fn take(&mut self, detail: Detail) -> Option<Value> {
        let at = self.details.iter().position(|(known, _)| *known == detail)?;
        Some(self.details.remove(at).1)
    }

    fn set(&mut self, detail: Detail, truth: bool) {
        self.take(detail);
        self.details.push((detail, Value::Bool(truth)));
    }

    /// A cas has its expected value in a pair. In other writes, only the mapping can say what a null means.
    fn settle_expected_value(&mut self, mapping: &Mapping) -> Result<(), Problem> {
        let Some(expected) = self.take(IF_VALUE) else { return Ok(()) };
        let has_conditions = self.details.iter().any(|(detail, _)| matches!(detail, Detail::Condition(_)));
        let is_cas = self.of_store == Some(StoreFunction::Cas);
        let is_pair = self.value.as_ref().is_some_and(|value| value.as_pair().is_some());

        let is_empty = expected == Value::Nil || is_cas && expected == Value::text("");
        if is_empty && (has_conditions || is_cas && is_pair) {
            return Ok(());
        }
        if expected == Value::Nil && !is_cas {
            let path = mapping.path_of(Slot::Detail(IF_VALUE)).unwrap_or_default();
            let problem =
                format!("found nothing in `{path}`: expected a rule that ignores it there, or sets `if_absent`");
            return if self.is_mere_completion() { Ok(()) } else { Err(problem.into()) };
        }

        match self.value.take() {
            Some(new) if is_cas => self.value = Some(Value::pair(expected, new)),
            value => {
                self.value = value;
                self.details.push((IF_VALUE, expected));
            }
        }
        Ok(())
    }

    fn is_mere_completion(&self) -> bool {
        self.phase != Phase::Invoked && self.start.is_none() && self.end.is_none()
    }

    /// Finds the answer of a read, and adds what the outcome says about the key.
    fn settle_answer(&mut self, mapping: &Mapping) -> Result<(), Problem> {
        let Phase::Ended(answer) = self.phase else { return Ok(()) };
        let is_read = self.is_read;
        if is_read {
            self.find_result();
        }

        match answer {
            Answer::Ok if self.result.is_none() && needs_answer(&self.function) && !self.has_missed() => {
                let function = &self.function;
                let advice = if mapping.is_declared { "" } else { "; --propose prints a mapping to correct" };
                let problem = format!(
                    "found a {function} without an answer: expected a `result`, or the outcome not-found{advice}"
                );
                return Err(problem.into());
            }
            Answer::NotFound if self.function == "txn" => {
                return Err("found not-found for a transaction: expected ok, fail or info".to_owned().into());
            }
            Answer::NotFound => {
                self.result = None;
                self.set(EXISTED, false);
                if !is_read && self.of_store != Some(StoreFunction::Delete) {
                    self.set(APPLIED, false);
                }
            }
            Answer::NotApplied => self.set(APPLIED, false),
            _ => {}
        }

        self.read_truth(mapping);
        if is_read {
            self.settle_existence(mapping);
        }
        Ok(())
    }

    /// Reads Python's `True` and a spreadsheet's `TRUE` in the result of a function that answers yes or no.
    fn read_truth(&mut self, mapping: &Mapping) {
        use StoreFunction::{Cas, Delete, Exists, PutIfAbsent};
        let Some(Value::Text(word)) = &self.result else { return };
        let truth = match &**word {
            "True" | "TRUE" => true,
            "False" | "FALSE" => false,
            _ => return,
        };

        let is_value = matches!(mapping.result_of(&self.function), Some("previous" | "value"));
        let answers_truth = matches!(self.of_store, Some(Exists | Cas | PutIfAbsent | Delete))
            || matches!(&*self.function, "add" | "contains" | "acquire" | "lock" | "release" | "unlock");
        if answers_truth && !is_value {
            self.result = Some(Value::Bool(truth));
        }
    }

    /// A read without a result of its own has it in its value. The steps of a transaction are also its argument.
    fn find_result(&mut self) {
        let is_transaction = self.function == "txn";
        let is_nil = self.result == Some(Value::Nil);
        if is_transaction && (is_nil || self.result.is_none()) {
            self.result.clone_from(&self.value);
        } else if self.result.is_none() || is_nil && self.is_mere_completion() {
            self.result = self.value.take().or(self.result.take());
        } else if self.of_store == Some(StoreFunction::Get) {
            self.value.take_if(|value| is_zero(value) || Some(&*value) == self.result.as_ref());
        }
    }

    fn has_missed(&self) -> bool {
        self.details.contains(&(EXISTED, Value::Bool(false)))
    }

    /// Drops an `existed` that only repeats what the result says.
    fn settle_existence(&mut self, mapping: &Mapping) {
        let is_empty = self.result.as_ref().is_none_or(|result| is_zero(result) || mapping.missing() == Some(result));
        let is_truth = matches!(&*self.function, "acquire" | "lock" | "contains" | "exists");
        if self.has_missed() && is_empty {
            self.result = Some(if is_truth { Value::Bool(false) } else { Value::Nil });
        }
        if self.has_missed() == is_empty && (is_empty || !is_truth) {
            self.take(EXISTED);
        }
    }

    /// True for a get that keeps its value only because that differs from its result.
    pub(crate) fn may_repeat_result(&self) -> bool {
        self.of_store == Some(StoreFunction::Get) && self.phase != Phase::Invoked && self.value.is_some()
    }

    /// The value of the invocation.
    pub(crate) fn argument(&self) -> Value {
        let conditions = self.details.iter().filter(|(detail, _)| !matches!(detail, Detail::Answer(_)));
        match conditions.clone().next() {
            Some(_) => packed(conditions, self.value.clone().filter(|value| *value != Value::Nil)),
            None => self.value.clone().unwrap_or_default(),
        }
    }

    /// The value of the completion. That of a write repeats its argument.
    pub(crate) fn completion(mut self) -> Value {
        let is_read = self.is_verbatim || self.is_read;
        let keeps_conditions = self.is_mere_completion() && !is_read;
        self.details.retain(|(detail, _)| matches!(detail, Detail::Answer(_)) || keeps_conditions);

        let value = if is_read {
            self.result.take()
        } else {
            if let Some(result) = self.result.take()
                && self.is_answered()
            {
                self.details.push((RESULT, result));
            }
            let value = self.value.take();
            if self.details.is_empty() || self.is_mere_completion() { value } else { None }
        };
        if self.details.is_empty() { value.unwrap_or_default() } else { packed(self.details.iter(), value) }
    }
}

fn packed<'d>(details: impl Iterator<Item = &'d (Detail, Value)>, value: Option<Value>) -> Value {
    let named = details.map(|(detail, content)| (Value::text(detail.name()), content.clone()));
    map_of([MARK].into_iter().chain(named).chain(value.map(|value| (Value::text("value"), value))).collect())
}

fn word_of<'a>(chosen: &Chosen<'a, '_, '_>) -> Result<Option<Cow<'a, str>>, Problem> {
    let Some(found) = chosen.filled(Slot::Function) else { return Ok(None) };
    Ok(Some(match found.cell.text().as_bytes()[0] {
        b'{' if found.cell.is_nested() => return Err(found.wrong("the name of a function")),
        // Composed nemeses have a list as their function, such as `["storage", "start"]`.
        b'[' if found.cell.is_nested() => found.cell.value()?.to_string().into(),
        _ => found.cell.into_word(),
    }))
}

/// A mapping that never speaks of outcomes describes operations that succeed, or have no end.
fn phase_of(chosen: &Chosen<'_, '_, '_>, mapping: &Mapping) -> Result<Phase, Problem> {
    let has = |slot| chosen.field(slot).is_some_and(|found| !found.cell.is_empty());
    let is_open = has(Slot::Start) && !has(Slot::End) && !has(Slot::Duration);
    let has_answer =
        || [Slot::Result, Slot::Output].iter().any(|slot| chosen.field(*slot).is_some_and(|one| !one.cell.is_zero()));

    let phase = match chosen.filled(Slot::Outcome) {
        Some(found) => {
            let word = found.cell.clone().into_word();
            let declared = mapping.outcomes.iter().find(|(known, _)| *known == word).map(|(_, phase)| *phase);
            let expected = "invoke, ok, fail, info, not-found, not-applied, or a word in `outcomes` of the mapping";
            declared.or_else(|| Phase::named(&word)).ok_or_else(|| found.wrong(expected))?
        }
        None if is_open && !has_answer() => return Ok(Phase::Ended(Answer::Unknown)),
        None if mapping.tool == Some(Tool::Etcd) => Phase::Ended(Answer::Ok),
        None if has(Slot::Error) || mapping.fills(Slot::Outcome) || !mapping.has_operations() => {
            return Err("found a record to which the mapping gives no outcome: expected a rule for it"
                .to_owned()
                .into());
        }
        None => Phase::Ended(Answer::Ok),
    };

    match phase {
        Phase::Invoked if has(Slot::Start) || has(Slot::End) => {
            Err("found `invoke` in a record with a start or an end: expected `time` for events".to_owned().into())
        }
        Phase::Ended(answer) if is_open && answer.event_type() == shakedown_history::EventType::Ok => {
            Err("found an operation with an answer, but without an end: expected `end`, or the outcome info"
                .to_owned()
                .into())
        }
        _ => Ok(phase),
    }
}
