//! Checks typed calls for linearizability, under a model that is a state and a closure.

use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;
use shakedown_checkers::model::{Call, Model};
use shakedown_checkers::{Budget, History, OperationId, Value, Verdict, linearizability};

use super::{Calls, unknown};
use crate::check::with_original_ids;

type Step<'a, S, O, R> = &'a (dyn Fn(&mut S, &O) -> R + Sync);

/// The checker works on the text of the history. This finds the typed values for that text.
struct Typed<'a, S, O, R> {
    initial: &'a S,
    step: Step<'a, S, O, R>,
    operations: HashMap<(&'a str, &'a Value), &'a O>,
    results: HashMap<&'a Value, &'a R>,
}

impl<S: Clone + Eq + Hash + Debug, O, R: PartialEq> Model for Typed<'_, S, O, R> {
    type State = S;

    fn initial(&self) -> S {
        self.initial.clone()
    }

    fn step(&self, state: &S, call: Call<'_>) -> Option<S> {
        let mut state = state.clone();
        let expected = (self.step)(&mut state, self.operations.get(&(call.function, call.argument))?);
        call.result.is_none_or(|result| self.results.get(result) == Some(&&expected)).then_some(state)
    }
}

/// Judges the calls of each object apart.
pub(crate) fn judge<S, O, R>(
    history: &History,
    calls: &Calls<'_, O, R>,
    objects: impl Iterator<Item = Vec<OperationId>>,
    (initial, step): (&S, Step<'_, S, O, R>),
    budget: &Budget,
) -> Verdict
where
    S: Clone + Eq + Hash + Debug + Sync,
    O: Serialize + Sync,
    R: PartialEq + Sync,
{
    let mut model = Typed { initial, step, operations: HashMap::new(), results: HashMap::new() };
    for call in calls.iter() {
        let (text, json) = (history.operation(call.id), |operation| serde_json::to_value(operation).ok());
        let same_operation = model.operations.insert((text.function(), text.argument()), call.operation);
        let same_result = call.result().and_then(|result| model.results.insert(text.result(), result));
        if same_operation.is_some_and(|other| json(other) != json(call.operation))
            || same_result.is_some_and(|other| Some(other) != call.result())
        {
            let name = text.function();
            return unknown(format!(
                "different operations or results of {name} print alike: a model needs all fields in `Debug`"
            ));
        }
    }
    let mut verdict = Verdict::Valid;
    for kept in objects {
        let of_object = history.restricted_to(|id| kept.binary_search(&id).is_ok());
        match linearizability::check_with(&of_object, &model, *budget)
            .unwrap_or_else(|error| unknown(error.to_string()))
        {
            Verdict::Valid => {}
            invalid @ Verdict::Invalid(_) => return with_original_ids(invalid, &kept),
            undecided @ Verdict::Unknown(_) => verdict = undecided,
        }
    }
    verdict
}
