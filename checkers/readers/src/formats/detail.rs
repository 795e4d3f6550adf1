//! The conditions and the parts of answers that only the model `store` judges. They travel as the fields of a map.

use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;

use crate::renaming::Renaming;
use crate::survey::Standing;
use crate::words::{Answer, counter_of_store, plain, truth_of};

/// Holds the name that the model has for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Condition(&'static str),
    Range(&'static str),
    Answer(&'static str),
}

pub(crate) const IF_VALUE: Detail = Detail::Condition("if_value");
pub(crate) const EXISTED: Detail = Detail::Answer("existed");
pub(crate) const APPLIED: Detail = Detail::Answer("applied");
/// What a write returned, until all its results show what that is.
pub(crate) const RESULT: Detail = Detail::Answer("result");
/// The argument itself, under a name that only its function has for it.
pub(crate) const ARGUMENT: Detail = Detail::Condition("value");

/// True if the result of a write means something even if it equals the argument.
pub(crate) fn returns_data(function: StoreFunction) -> bool {
    function.is_counting()
        || matches!(function, StoreFunction::Swap | StoreFunction::Append | StoreFunction::PutIfAbsent)
}

pub(crate) fn is_empty_or_false(content: &str) -> bool {
    content.is_empty() || truth_of(content) == Some(false)
}

pub(crate) fn names_argument(name: &str, function: StoreFunction) -> bool {
    match &*plain(name) {
        "delta" | "amount" => function.is_counting(),
        "keys" => function == StoreFunction::GetMany,
        _ => false,
    }
}

impl Detail {
    pub fn named(name: &str) -> Option<Detail> {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_lowercase());
        let name = if is_plain { name } else { &plain(name) };
        Some(match name {
            "ifvalue" | "expected" | "expect" | "expectedvalue" => IF_VALUE,
            "ifabsent" | "ifnotexists" | "ifnonematch" | "nx" => Detail::Condition("if_absent"),
            "ifpresent" | "ifexists" | "xx" => Detail::Condition("if_present"),
            "ifetag" | "ifmatch" | "expectedetag" => Detail::Condition("if_etag"),
            "ifversion" | "expectedversion" => Detail::Condition("if_version"),
            "ifrevision" | "expectedrevision" => Detail::Condition("if_revision"),
            "from" => Detail::Range("from"),
            "to" => Detail::Range("to"),
            "through" => Detail::Range("through"),
            "prefix" => Detail::Range("prefix"),
            "limit" => Detail::Range("limit"),
            "previous" | "prev" | "previousvalue" | "prevvalue" => Detail::Answer("previous"),
            "existed" | "exists" | "found" => EXISTED,
            "applied" | "swapped" => APPLIED,
            "etag" => Detail::Answer("etag"),
            _ => Detail::Answer(counter_of_store(name)?),
        })
    }

    pub fn name(self) -> &'static str {
        let (Detail::Condition(name) | Detail::Range(name) | Detail::Answer(name)) = self;
        name
    }

    fn is_flag(self) -> bool {
        matches!(self.name(), "if_absent" | "if_present" | "existed" | "applied")
    }

    /// What a request names of a key is a condition.
    pub fn in_request(self) -> Option<Detail> {
        match self {
            Detail::Answer("previous") => Some(IF_VALUE),
            Detail::Answer("etag") => Some(Detail::Condition("if_etag")),
            Detail::Answer("version") => Some(Detail::Condition("if_version")),
            Detail::Answer("revision" | "mod_revision") => Some(Detail::Condition("if_revision")),
            Detail::Answer(_) => None,
            _ => Some(self),
        }
    }

    pub fn suits(self, function: StoreFunction) -> bool {
        match self {
            Detail::Range(_) => function == StoreFunction::Scan,
            ARGUMENT | Detail::Answer("revision") => true,
            APPLIED | RESULT => !function.is_read(),
            Detail::Condition(_) | Detail::Answer("previous") => !function.is_read() && function.has_one_key(),
            Detail::Answer(_) => function.has_one_key(),
        }
    }

    /// Its standing in a history that is not read as a store. Programs have versions and revisions too.
    pub fn standing(self, place: Standing, is_renamed: bool) -> Standing {
        match self {
            Detail::Answer(name @ ("version" | "revision")) if !is_renamed => {
                Standing::MaybeOfStore { name, is_in_reply: place == Standing::InReply }
            }
            _ => Standing::OfStore,
        }
    }
}

/// The details of one operation or event.
#[derive(Default)]
pub(crate) struct Details(Vec<(Detail, Value)>);

impl Details {
    /// Returns false if there is such a detail already.
    pub fn add(&mut self, detail: Detail, value: Value) -> bool {
        let (detail, value) = match (detail.name(), &value) {
            // HTTP asks with a star whether a resource exists.
            ("if_absent", Value::Text(star)) if **star == *"*" => (detail, Value::Bool(true)),
            ("if_etag", Value::Text(star)) if **star == *"*" => (Detail::Condition("if_present"), Value::Bool(true)),
            _ if detail.is_flag() => (detail, truth_in(&value).map_or(value, Value::Bool)),
            _ => (detail, value),
        };

        let is_new = self.0.iter().all(|(known, _)| *known != detail);
        self.0.extend(is_new.then_some((detail, value)));
        is_new
    }

    /// Like [`Details::add`], but a flag may be a word that the user has renamed: `NX=true`.
    pub fn add_renamed(&mut self, detail: Detail, value: Value, renaming: &Renaming) -> bool {
        let truth = match &value {
            Value::Text(word) if detail.is_flag() => renaming.new_name(word).and_then(truth_of),
            _ => None,
        };
        self.add(detail, truth.map_or(value, Value::Bool))
    }

    /// Adds what the outcome of a write says.
    pub fn add_outcome(&mut self, answer: Answer, function: StoreFunction) {
        if answer == Answer::NotFound {
            self.add(EXISTED, Value::Bool(false));
        }
        if answer == Answer::NotApplied || answer == Answer::NotFound && function != StoreFunction::Delete {
            self.add(APPLIED, Value::Bool(false));
        }
    }

    /// The argument together with the conditions.
    pub fn argument(&mut self, value: Value) -> Value {
        let value = self.0.extract_if(.., |(detail, _)| *detail == ARGUMENT).next().map_or(value, |(_, named)| named);
        let mut parts = self.take(false);
        if parts.is_empty() {
            return value;
        }

        parts.extend((value != Value::Nil).then(|| (Value::text("value"), value)));
        map_of(parts)
    }

    /// All parts of the answer, with the value of a read. `None` if it has no details.
    pub fn answer(&mut self, read: Option<&Value>) -> Option<Value> {
        let mut parts = self.take(true);
        parts.first()?;
        parts.extend(read.map(|value| (Value::text("value"), value.clone())));
        Some(map_of(parts))
    }

    /// The value of a completion with all its details. It may be the only event that has the conditions.
    pub fn of_completion(mut self, value: Value) -> Value {
        self.0.retain(|(detail, _)| !matches!(detail, Detail::Range(_) | &ARGUMENT));
        if self.0.is_empty() {
            return value;
        }

        let has_result = self.0.iter().any(|(detail, _)| *detail == RESULT);
        let mut parts = [self.take(true), self.take(false)].concat();
        parts.extend((!has_result).then(|| (Value::text("value"), value)));
        map_of(parts)
    }

    fn take(&mut self, of_answer: bool) -> Vec<(Value, Value)> {
        let taken = self.0.extract_if(.., |(detail, _)| matches!(detail, Detail::Answer(_)) == of_answer);
        taken.map(|(detail, value)| (Value::text(detail.name()), value)).collect()
    }
}

/// Of two fields with one name, the first stays.
pub(crate) fn map_of(mut fields: Vec<(Value, Value)>) -> Value {
    fields.sort_by(|one, other| one.0.cmp(&other.0));
    fields.dedup_by(|one, other| one.0 == other.0);
    Value::Map(fields.into())
}

pub(crate) fn truth_in(value: &Value) -> Option<bool> {
    match value {
        Value::Bool(truth) => Some(*truth),
        Value::Int(number @ (0 | 1)) => Some(*number == 1),
        Value::Text(word) => truth_of(word),
        _ => None,
    }
}
