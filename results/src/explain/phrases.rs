//! An operation in plain words: `set key 0 from nil to 25`.

use std::fmt;

use shakedown_checkers::{Operation, Outcome, Value};

use super::long_values::LongValues;
use crate::text::operation_words;

/// The number of characters that are kept of a value, and of any other operation.
const LONGEST_VALUE: usize = 60;
const LONGEST: usize = 140;

pub(crate) enum Phrase {
    Read {
        key: String,
        value: String,
    },
    /// An operation whose answer only says that it took effect.
    Change(String),
    Other(String),
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Phrase::Read { key, value } => write!(f, "read key {key}: {value}"),
            Phrase::Change(words) | Phrase::Other(words) => f.write_str(words),
        }
    }
}

/// If a transaction has steps on the `contended` keys, its other steps are left out.
pub(crate) fn phrase(operation: Operation<'_>, contended: &[&Value], values: &LongValues) -> Phrase {
    let is_answered = operation.outcome() == Outcome::Ok;
    let argument = operation.argument();
    let result = operation.result();
    let is_echo = !is_answered || [&Value::Nil, argument].contains(&result);
    let short = |value: &Value| values.fitted(&value.to_string(), LONGEST_VALUE);

    match (operation.function(), operation.key(), argument) {
        ("read" | "get", Some(key), Value::Nil) if is_answered => {
            Phrase::Read { key: short(key), value: short(result) }
        }
        ("write" | "put", Some(key), value) if is_echo => {
            Phrase::Change(format!("set key {} to {}", short(key), short(value)))
        }
        ("cas", Some(key), Value::List(pair)) if is_echo && pair.len() == 2 => {
            Phrase::Change(format!("set key {} from {} to {}", short(key), short(&pair[0]), short(&pair[1])))
        }
        ("txn", ..) if let Some(steps) = steps(if is_answered { result } else { argument }) => {
            let words = values.fitted(&transaction_words(&steps, contended, is_answered), LONGEST);
            if steps.iter().all(Step::is_read) { Phrase::Other(words) } else { Phrase::Change(words) }
        }
        _ if is_echo && *argument != Value::Nil => Phrase::Change(values.fitted(&operation_words(operation), LONGEST)),
        _ => Phrase::Other(values.fitted(&operation_words(operation), LONGEST)),
    }
}

/// The keys that one of the transactions changes and another one uses.
pub(crate) fn contended_keys<'a>(transactions: &[Operation<'a>]) -> Vec<&'a Value> {
    let all = Vec::from_iter(transactions.iter().map(|one| steps(one.argument()).unwrap_or_default()));
    let users = |key: &Value| all.iter().filter(|steps| steps.iter().any(|step| step.key == key)).count();
    all.iter().flatten().filter(|step| !step.is_read() && users(step.key) > 1).map(|step| step.key).collect()
}

struct Step<'a> {
    function: String,
    key: &'a Value,
    value: &'a Value,
}

impl Step<'_> {
    fn is_read(&self) -> bool {
        self.function == "r"
    }

    fn words(&self, is_answered: bool) -> String {
        let Step { function, key, value } = self;
        match &**function {
            "r" if is_answered => format!("read key {key}: {value}"),
            "r" => format!("read key {key}"),
            "w" => format!("set key {key} to {value}"),
            "append" => format!("append {value} to key {key}"),
            _ => format!("{function} key {key}: {value}"),
        }
    }
}

fn steps(transaction: &Value) -> Option<Vec<Step<'_>>> {
    let Value::List(steps) = transaction else { return None };
    steps.iter().map(step).collect()
}

fn step(step: &Value) -> Option<Step<'_>> {
    let Value::List(parts) = step else { return None };
    let [function, key, value] = &parts[..] else { return None };
    Some(Step { function: function.to_string().trim_matches('"').to_owned(), key, value })
}

fn transaction_words(steps: &[Step<'_>], contended: &[&Value], is_answered: bool) -> String {
    let is_contended = |step: &Step<'_>| contended.contains(&step.key);
    let tells_all = !steps.iter().any(is_contended);

    let told = steps.iter().filter(|step| tells_all || is_contended(step));
    let mut words = Vec::from_iter(told.map(|step| step.words(is_answered)));
    if words.len() < steps.len() {
        words.push("…".to_owned());
    }
    words.join(", ")
}
