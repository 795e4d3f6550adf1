//! A register with a version that each change raises by one.

use crate::History;
use crate::history::{Item, Operation, Outcome, Value};

use super::{Call, Model};

/// A register with a version. Before the first change, the version is 0.
///
/// | notation | `read` returns | changes |
/// | --- | --- | --- |
/// | [`Pairs`](Notation::Pairs) | `[version value]` | `write [nil value]` and `cas [nil [expected new]]`; the answer has the new version in place of nil |
/// | [`Conditions`](Notation::Conditions) | `{version value}` | `write {if-version value}`; the answer is `false` if the version is another, `no-key` if it is 0 instead |
#[derive(Clone, Debug)]
pub(crate) struct VersionedRegister {
    notation: Notation,
    initial: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notation {
    /// As in Jepsen's test of etcd.
    Pairs,
    /// As in the key-value labs of MIT's 6.5840.
    Conditions,
}

const IF_VERSION: [&str; 3] = ["if-version", "if_version", "ifVersion"];

/// The number of operations at the start of a history among which one must be characteristic of a notation.
const SAMPLE: usize = 1000;

impl VersionedRegister {
    /// Returns the model if the operations of a history have versions.
    pub(crate) fn new(history: &History, initial: Option<&Value>) -> Option<VersionedRegister> {
        let sample = || history.operations().take(SAMPLE);
        let has_condition = |one: Operation<'_>| {
            let Item::Map(fields) = history.item(one.argument_id()) else { return false };
            one.function() == "write" && fields.iter().step_by(2).any(|name| IF_VERSION.map(Item::Text).contains(&name))
        };
        let notation = if sample().all(may_be_pair) && sample().any(shows_pair) {
            Notation::Pairs
        } else if sample().any(has_condition) {
            Notation::Conditions
        } else {
            return None;
        };
        Some(VersionedRegister { notation, initial: initial.cloned().unwrap_or_default() })
    }

    /// The history with keys of their own, if its values are `[key [version value]]`.
    pub(crate) fn with_keys(&self, history: &History) -> Option<History> {
        let is_keyed = |one: Operation<'_>| key_and_rest(history.item(one.argument_id())).is_some();
        (self.notation == Notation::Pairs && history.operations().take(SAMPLE).any(is_keyed)).then(|| {
            history.rewritten(|one| {
                let values = [one.argument_id(), one.result_id()].map(|id| history.item(id));
                let key = key_and_rest(values[0]).map(|(key, _)| key.to_value()).or_else(|| one.key().cloned());
                (key, values.map(|value| without_key(value).to_value()))
            })
        })
    }

    /// The version and the value that a successful call read or left, if it shows the version.
    pub(crate) fn observed<'a>(&self, call: Call<'a>) -> Option<Observed<'a>> {
        match self.access(call)? {
            Access::Read(version, value) => Some(Observed { version: version?, value, is_change: false }),
            Access::Change { before, new, .. } => {
                Some(Observed { version: before?.saturating_add(1), value: new, is_change: true })
            }
            _ => None,
        }
    }

    /// Translates a call. Returns `None` if it does not have the notation.
    fn access<'a>(&self, call: Call<'a>) -> Option<Access<'a>> {
        let number = |version: &Value| match version {
            Value::Nil => Some(None),
            Value::Int(version) => Some(Some(*version)),
            _ => None,
        };
        let is_refused = call.result == Some(&Value::Bool(false));
        match (self.notation, call.function, call.result) {
            (_, "read", None) => Some(Access::Nothing),
            (_, "read", Some(Value::Nil)) => Some(Access::Read(None, &Value::Nil)),
            (Notation::Pairs, "read", Some(result)) => {
                let (version, value) = result.as_pair()?;
                // A key that was never written has neither a version nor a value.
                Some(Access::Read(number(version)?.or((*value == Value::Nil).then_some(0)), value))
            }
            (Notation::Pairs, "write" | "cas", result) => {
                let (_, value) = call.argument.as_pair()?;
                let version = result.and_then(Value::as_pair).map_or(Some(None), |(version, _)| number(version))?;
                let before = version.map(|version| version.saturating_sub(1));
                if call.function == "write" {
                    return Some(Access::Change { before, expected: None, new: value });
                }
                let (expected, new) = value.as_pair()?;
                let change = Access::Change { before, expected: Some(expected), new };
                Some(if is_refused { Access::OtherValue(expected) } else { change })
            }
            (Notation::Conditions, "read", Some(result)) => match field(result, "version") {
                Some(version) => Some(Access::Read(number(version)?, field(result, "value")?)),
                None => Some(Access::Read(None, result)),
            },
            (Notation::Conditions, "write", result) => {
                let Some(version) = IF_VERSION.into_iter().find_map(|name| field(call.argument, name)) else {
                    return Some(Access::Change { before: None, expected: None, new: call.argument });
                };
                let (version, new) = (number(version)??, field(call.argument, "value")?);
                Some(match result {
                    Some(Value::Text(answer)) if **answer == *"no-key" => Access::NoKey(version),
                    _ if is_refused => Access::OtherVersion(version),
                    _ => Access::Change { before: Some(version), expected: None, new },
                })
            }
            _ => None,
        }
    }
}

/// The state of a register after a call.
#[derive(Clone, Copy)]
pub(crate) struct Observed<'a> {
    pub version: i64,
    pub value: &'a Value,
    /// True if the call led to this state.
    pub is_change: bool,
}

/// What a call observed and changed. A version of `None` is unknown.
enum Access<'a> {
    Nothing,
    Read(Option<i64>, &'a Value),
    Change {
        before: Option<i64>,
        expected: Option<&'a Value>,
        new: &'a Value,
    },
    /// Changes that were refused, with their conditions.
    OtherValue(&'a Value),
    OtherVersion(i64),
    NoKey(i64),
}

impl Model for VersionedRegister {
    /// The version and the value.
    type State = (i64, Value);

    fn initial(&self) -> Self::State {
        match self.initial.as_pair() {
            Some((Value::Int(version), value)) => (*version, value.clone()),
            _ => (0, self.initial.clone()),
        }
    }

    fn step(&self, state: &Self::State, call: Call<'_>) -> Option<Self::State> {
        let (version, value) = state;
        let is_current = |other: Option<i64>| other.is_none_or(|other| other == *version);
        let is_legal = match self.access(call)? {
            Access::Change { before, expected, new } => {
                let is_legal = is_current(before) && expected.is_none_or(|expected| expected == value);
                return is_legal.then(|| (version.saturating_add(1), new.clone()));
            }
            Access::Nothing => true,
            Access::Read(seen, read) => is_current(seen) && read == value,
            Access::OtherValue(expected) => expected != value,
            Access::OtherVersion(asked) => asked != *version,
            Access::NoKey(asked) => *version == 0 && asked != 0,
        };
        is_legal.then(|| state.clone())
    }

    fn refuses(&self, call: Call<'_>) -> Option<String> {
        let expected = match self.notation {
            Notation::Pairs => "expected read or write of [version value], or cas of [version [expected new]]",
            Notation::Conditions => "expected read of {version value}, or write of {if-version value}",
        };
        self.access(call).is_none().then(|| expected.to_owned())
    }

    fn observes(&self, call: Call<'_>) -> bool {
        !matches!(self.access(call), Some(Access::Change { .. }))
    }

    fn describe(&self, (version, value): &Self::State) -> String {
        format!("{value} at version {version}")
    }

    fn heap_bytes(&self, (_, value): &Self::State) -> usize {
        value.heap_bytes()
    }
}

fn field<'a>(map: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = map else { return None };
    fields.iter().find(|(key, _)| matches!(key, Value::Text(key) if **key == *name)).map(|(_, value)| value)
}

/// Splits `[key [version value]]`. A value without a key is `[version value]`, and the version of an argument is nil.
fn key_and_rest(value: Item<'_>) -> Option<(Item<'_>, Item<'_>)> {
    value.as_pair().filter(|(key, rest)| *key != Item::Nil && rest.as_pair().is_some())
}

fn without_key(value: Item<'_>) -> Item<'_> {
    key_and_rest(value).map_or(value, |(_, rest)| rest)
}

/// The argument and the result of an operation, without the key that they may begin with.
fn values_of(operation: Operation<'_>) -> [Item<'_>; 2] {
    let values = [operation.argument_id(), operation.result_id()].map(|id| operation.history().item(id));
    if key_and_rest(values[0]).is_some() { values.map(without_key) } else { values }
}

/// True if the argument of an operation leaves room for a version.
fn may_be_pair(operation: Operation<'_>) -> bool {
    match (operation.function(), values_of(operation)[0].as_pair()) {
        ("read", _) | ("write", Some((Item::Nil, _))) => true,
        ("cas", Some((Item::Nil, values))) => values.as_pair().is_some(),
        _ => false,
    }
}

/// True if an operation has a form that a plain register with pairs as its values does not have.
fn shows_pair(operation: Operation<'_>) -> bool {
    let [argument, result] = values_of(operation).map(Item::as_pair);
    match operation.function() {
        "read" => argument == Some((Item::Nil, Item::Nil)),
        _ => operation.outcome() == Outcome::Ok && matches!(result, Some((Item::Int(_), _))),
    }
}
