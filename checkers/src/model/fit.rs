//! Chooses the model that fits the operations of a history.

use rustc_hash::FxHashMap;
use thiserror::Error;

use crate::History;
use crate::history::{Operation, Outcome, Value, ValueId};

use super::ModelName;

/// No built-in model fits a history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NoModel {
    /// The history is empty.
    #[error("there is no operation to guess a model from")]
    Empty,
    /// No model supports all functions.
    #[error(
        "no model supports the function{} {} together with the others; nearest: {} supports {}",
        if .unknown.len() == 1 { "" } else { "s" },
        listed(.unknown),
        .nearest.name(),
        .nearest.functions().join(", ")
    )]
    Unknown {
        /// The functions that the nearest model does not support, sorted.
        unknown: Vec<String>,
        /// The model that supports the most operations.
        nearest: ModelName,
    },
    /// The history could be one of a set or of a counter: some reads return lists, others numbers.
    #[error("some reads returned lists, like those of a set, others numbers, like those of a counter: name a model")]
    Both,
}

/// Formats names. Of more than eight, it lists six.
fn listed(names: &[String]) -> String {
    let quoted = |name: &String| format!("`{}`", name.escape_debug());
    match names.len() {
        0..=8 => names.iter().map(quoted).collect::<Vec<_>>().join(", "),
        many => format!("{} and {} more", names[..6].iter().map(quoted).collect::<Vec<_>>().join(", "), many - 6),
    }
}

/// When detection chooses a model that supports all functions of a history.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fit {
    /// The user must name the model, or another row's [`Fit::ByResults`] chooses it.
    Never,
    Always,
    WithKeys,
    WithoutKeys,
    /// Other models have these functions too, and the results decide between them.
    ByResults(fn(&History, &Usage<'_>) -> Result<ModelName, NoModel>),
}

/// The functions that a history uses.
pub(crate) struct Usage<'a> {
    /// The number of operations of each function.
    counts: Vec<(&'a str, usize)>,
    has_keys: bool,
}

impl<'a> Usage<'a> {
    fn new(history: &'a History) -> Usage<'a> {
        // Functions are counted by their interned ids first: a history has few functions, but may have millions of
        // operations.
        let mut counts: FxHashMap<ValueId, usize> = FxHashMap::default();
        let mut has_keys = false;
        for operation in history.operations() {
            has_keys |= operation.key_id().is_some();
            *counts.entry(operation.function_id()).or_default() += 1;
        }

        let counts = counts.into_iter().map(|(id, count)| match history.value(id) {
            Value::Text(name) => (&**name, count),
            _ => ("", count),
        });
        Usage { counts: counts.collect(), has_keys }
    }

    fn is_candidate(&self, model: ModelName) -> bool {
        match model.row().fit {
            Fit::Never => false,
            Fit::Always | Fit::ByResults(_) => true,
            Fit::WithKeys => self.has_keys,
            Fit::WithoutKeys => !self.has_keys,
        }
    }

    fn is_supported_by(&self, model: ModelName) -> bool {
        self.counts.iter().all(|(function, _)| model.supports(function))
    }

    fn supported_operations(&self, model: ModelName) -> usize {
        self.counts.iter().filter(|(function, _)| model.supports(function)).map(|(_, count)| count).sum()
    }

    /// The error for a history that no model supports.
    fn unsupported(&self) -> NoModel {
        let candidates = ModelName::all().filter(|model| self.is_candidate(*model));
        // Reversed, because `max_by_key` returns the last of equal items.
        let nearest = candidates.rev().max_by_key(|model| self.supported_operations(*model));
        let nearest = nearest.unwrap_or(ModelName::Register);

        let functions = self.counts.iter().map(|(function, _)| *function);
        let mut unknown: Vec<String> =
            functions.filter(|function| !nearest.supports(function)).map(str::to_owned).collect();
        unknown.sort_unstable();
        NoModel::Unknown { unknown, nearest }
    }
}

pub(crate) fn fit(history: &History) -> Result<ModelName, NoModel> {
    if history.is_empty() {
        return Err(NoModel::Empty);
    }

    let usage = Usage::new(history);
    let mut candidates = ModelName::all().filter(|model| usage.is_candidate(*model));
    let first = candidates.find(|model| usage.is_supported_by(*model)).ok_or_else(|| usage.unsupported())?;

    match first.row().fit {
        Fit::ByResults(choose) => choose(history, &usage),
        _ => Ok(first),
    }
}

pub(super) fn mutex_or_fenced(history: &History, _: &Usage<'_>) -> Result<ModelName, NoModel> {
    let has_tokens = answers(history, "acquire").any(|token| matches!(token, Value::Int(_)));
    Ok(if has_tokens { ModelName::FencedMutex } else { ModelName::Mutex })
}

/// Both models have `add` and `read`.
pub(super) fn set_or_counter(history: &History, usage: &Usage<'_>) -> Result<ModelName, NoModel> {
    let counter = ModelName::Counter;
    if !usage.is_supported_by(counter) || !answers(history, "read").any(|answer| matches!(answer, Value::Int(_))) {
        return Ok(ModelName::Set);
    }

    let has_lists = answers(history, "read").any(|answer| matches!(answer, Value::List(_) | Value::Map(_)));
    if has_lists { Err(NoModel::Both) } else { Ok(counter) }
}

fn answers<'a>(history: &'a History, function: &'a str) -> impl Iterator<Item = &'a Value> {
    let answered =
        move |operation: &Operation<'_>| operation.outcome() == Outcome::Ok && operation.function() == function;
    history.operations().filter(answered).map(Operation::result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    fn fitted(operations: &[(&str, &str)]) -> Result<ModelName, NoModel> {
        let line = |(function, value): &(&str, &str)| {
            ["invoke", "ok"]
                .map(|kind| format!(r#"{{"process":0,"type":"{kind}","f":"{function}","value":{value}}}"#))
                .join("\n")
        };
        let text: Vec<String> = operations.iter().map(line).collect();
        fit(&read("test", text.join("\n").as_bytes()).expect("it is a history"))
    }

    #[test]
    fn functions_determine_the_model() {
        assert_eq!(fitted(&[("enqueue", "1"), ("dequeue", "1")]), Ok(ModelName::FifoQueue));
        assert_eq!(fitted(&[("push", "1"), ("pop", "null")]), Ok(ModelName::Stack));
        assert_eq!(fitted(&[("insert", "3"), ("delete-min", "3")]), Ok(ModelName::PriorityQueue));
        assert_eq!(fitted(&[("acquire", "null"), ("release", "null")]), Ok(ModelName::Mutex));
        assert_eq!(fitted(&[("increment", "null"), ("read", "1")]), Ok(ModelName::Counter));
        assert_eq!(fitted(&[("remove", "1"), ("contains", "true")]), Ok(ModelName::Set));
        assert_eq!(fitted(&[("read", "null")]), Ok(ModelName::Register));
    }

    #[test]
    fn results_decide_between_models_with_equal_functions() {
        assert_eq!(fitted(&[("add", "1"), ("read", "[1]")]), Ok(ModelName::Set));
        assert_eq!(fitted(&[("add", "1"), ("read", "1")]), Ok(ModelName::Counter));
        assert_eq!(fitted(&[("add", "1"), ("read", "1"), ("read", "[1]")]), Err(NoModel::Both));
        assert_eq!(fitted(&[("acquire", "7"), ("release", "null")]), Ok(ModelName::FencedMutex));
    }

    #[test]
    fn unknown_functions_are_reported_with_the_nearest_model() {
        let missing = fitted(&[("read", "1"), ("write", "1"), ("foo", "1")]).expect_err("nobody knows foo");
        assert_eq!(
            missing.to_string(),
            "no model supports the function `foo` together with the others; nearest: register supports read, write"
        );
        assert_eq!(fit(&History::default()), Err(NoModel::Empty));
    }
}
