//! The conditions and the parts of answers that only the model `store` judges. They travel as the fields of a map.

use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;

use crate::words::{counter_of_store, plain, truth_of};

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
pub(crate) const PREVIOUS: Detail = Detail::Answer("previous");
/// What a write returned, until all its results show what that is.
pub(crate) const RESULT: Detail = Detail::Answer("result");
pub(crate) const RANGE: [&str; 5] = ["from", "to", "through", "prefix", "limit"];

/// True if the result of a write means something even if it equals the argument.
pub(crate) fn returns_data(function: StoreFunction) -> bool {
    function.is_counting()
        || matches!(function, StoreFunction::Swap | StoreFunction::Append | StoreFunction::PutIfAbsent)
}

impl Detail {
    pub(crate) fn named(name: &str) -> Option<Detail> {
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
            "previous" | "prev" | "previousvalue" | "prevvalue" => PREVIOUS,
            "existed" | "exists" | "found" => EXISTED,
            "applied" | "swapped" => APPLIED,
            "etag" => Detail::Answer("etag"),
            _ => Detail::Answer(counter_of_store(name)?),
        })
    }

    pub(crate) fn name(self) -> &'static str {
        let (Detail::Condition(name) | Detail::Range(name) | Detail::Answer(name)) = self;
        name
    }

    pub(crate) fn is_flag(self) -> bool {
        self.is_switch() || matches!(self, EXISTED | APPLIED)
    }

    /// True for a condition whose `false` asks for nothing.
    pub(crate) fn is_switch(self) -> bool {
        matches!(self.name(), "if_absent" | "if_present")
    }

    /// True if it holds the content of a key, which may be nil or empty.
    pub(crate) fn is_value(self) -> bool {
        matches!(self, IF_VALUE | PREVIOUS)
    }

    /// What a request names of a key is a condition.
    pub(crate) fn in_request(self) -> Option<Detail> {
        match self {
            PREVIOUS => Some(IF_VALUE),
            Detail::Answer("etag") => Some(Detail::Condition("if_etag")),
            Detail::Answer("version") => Some(Detail::Condition("if_version")),
            Detail::Answer("revision" | "mod_revision") => Some(Detail::Condition("if_revision")),
            Detail::Answer(_) => None,
            _ => Some(self),
        }
    }

    pub(crate) fn suits(self, function: StoreFunction) -> bool {
        match self {
            Detail::Range(_) => function == StoreFunction::Scan,
            Detail::Answer("revision") => true,
            APPLIED | RESULT => !function.is_read(),
            Detail::Condition(_) | PREVIOUS => !function.is_read() && function.has_one_key(),
            Detail::Answer(_) => function.has_one_key(),
        }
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
