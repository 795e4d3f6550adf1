//! Checks typed calls for linearizability, under a model that is a state and a closure.

use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;
use shakedown_checkers::linearizability::{self, Allowed, AllowedResult};
use shakedown_checkers::model::{Call, Model, ModelMismatch};
use shakedown_checkers::{Anomaly, Budget, History, OperationId, Value, Verdict};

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

impl<S, O, R> Typed<'_, S, O, R>
where
    S: Clone + Eq + Hash + Debug + Sync,
    O: Debug + Sync,
    R: Debug + PartialEq + Sync,
{
    /// Judges the history of one object. `calls` has the typed call of each of its operations.
    fn check(&self, history: &History, calls: &Calls<'_, O, R>, budget: &Budget) -> Result<Verdict, ModelMismatch> {
        let mut verdict = linearizability::check_with(history, self, *budget)?;
        if let Verdict::Invalid(anomalies) = &mut verdict {
            for anomaly in anomalies {
                anomaly.sentence = self.sentence(anomaly, history, calls, budget)?;
                // The checker's reasons name operations by numbers that the story does not show.
                anomaly.why.clear();
            }
        }
        Ok(verdict)
    }

    /// `client 3 got 0 for Get at 1.602 s, but the model gives 1 after Put(1)`.
    fn sentence(
        &self,
        anomaly: &Anomaly,
        history: &History,
        calls: &Calls<'_, O, R>,
        budget: &Budget,
    ) -> Result<String, ModelMismatch> {
        let proof = anomaly.proof.iter().map(|id| history.operation(*id));
        let wrong = proof.max_by_key(|operation| operation.completed()).expect("a proof has operations");
        let call = calls.all[wrong.id().row()];
        let operation = call.operation;
        let result = call.result().expect("the operations of a proof have results");

        let result_in = |state: &S| (self.step)(&mut state.clone(), operation);
        let allowed = linearizability::allowed_results(wrong, self, result_in, *budget)?;
        let objection = objection(&allowed, calls);

        let needs_later_answer = anomaly.impossible_by > Some(wrong.completed());
        let doubt = if needs_later_answer { ", unless the later answer to an overlapping call is wrong" } else { "" };
        Ok(format!("client {} got {result:?} for {operation:?} {}, {objection}{doubt}", wrong.client(), wrong.ended()))
    }
}

/// Says what the model allows, and whether that is all.
fn objection<O: Debug, R: Debug>(allowed: &Allowed<R>, calls: &Calls<'_, O, R>) -> String {
    let words = |AllowedResult { result, after }: &AllowedResult<R>| match after {
        Some(change) => format!("{result:?} after {:?}", calls.all[change.row()].operation),
        None => format!("{result:?} in its first state"),
    };
    let results = Vec::from_iter(allowed.results.iter().map(words)).join(", or ");

    match (allowed.results.len(), allowed.is_complete) {
        (0, _) => "which no order of the calls explains".to_owned(),
        (1, true) => format!("but the model gives {results}"),
        (_, true) => format!("but depending on the order of the calls, the model gives {results}"),
        (_, false) => format!("which no order of the calls explains: the model gives, for example, {results}"),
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
    O: Debug + Serialize + Sync,
    R: Debug + PartialEq + Sync,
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
        let its_calls = calls.with(kept.iter().map(|id| calls.all[id.row()]).collect());
        match model.check(&of_object, &its_calls, budget).unwrap_or_else(|error| unknown(error.to_string())) {
            Verdict::Valid => {}
            invalid @ Verdict::Invalid(_) => return with_original_ids(invalid, &kept),
            undecided @ Verdict::Unknown(_) => verdict = undecided,
        }
    }
    verdict
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};

    use super::*;
    use crate::{Check, Operations, Outcome, Workload};

    /// Each has a key. Both answer with its value.
    #[derive(Clone, Debug, Serialize, Deserialize)]
    enum Ask {
        Put(u8, i64),
        Get(u8),
    }

    type Store = Operations<Ask, i64>;

    /// The sentence for rounds of calls with their results. The calls of one round overlap, and end in their order.
    fn sentence(rounds: &[&[(Ask, i64)]]) -> String {
        let key = |(Ask::Put(key, _) | Ask::Get(key)): &Ask| *key;
        let store = Store::new(|_| Ask::Get(0)).model_of_each("one store", key, 0, |value: &mut i64, ask: &Ask| {
            if let Ask::Put(_, new) = ask {
                *value = *new;
            }
            *value
        });

        let mut builder = HistoryBuilder::new();
        let mut position: u64 = 0;
        for round in rounds {
            for event_type in [EventType::Invoke, EventType::Ok] {
                for (client, (ask, result)) in (0..).zip(round.iter()) {
                    let invocation = Store::invocation(ask);
                    let value = if event_type == EventType::Invoke {
                        store.witness(position, ask, Some(Outcome::Ok(*result)));
                        invocation.value
                    } else {
                        Store::completion(ask, result)
                    };
                    let event = Event {
                        index: None,
                        time: Some(position * 1_000_000),
                        process: Process::Client(client),
                        event_type,
                        function: invocation.function.to_owned(),
                        key: None,
                        value,
                        error: None,
                    };
                    builder.push(event).unwrap();
                    position += 1;
                }
            }
        }

        let Check::Claim { judge, .. } = store.checks().remove(0) else { panic!("a rule is a claim") };
        judge(&builder.finish(), &Budget::default()).anomalies()[0].sentence.clone()
    }

    fn put(key: u8, value: i64) -> (Ask, i64) {
        (Ask::Put(key, value), value)
    }

    #[test]
    fn a_violation_says_what_the_model_gives() {
        let get = |value: i64| [(Ask::Get(3), value)];
        let stale = sentence(&[&[put(1, 5)], &get(0), &[put(3, 7)], &get(7), &get(0)]);
        assert!(stale.starts_with("client 0 got 0 for Get(3) at "), "{stale}");
        assert!(stale.ends_with(", but the model gives 7 after Put(3, 7)"), "{stale}");

        let invented = sentence(&[&get(9)]);
        assert!(invented.ends_with(", but the model gives 0 in its first state"), "{invented}");
    }

    #[test]
    fn several_results_are_called_all_only_if_they_are() {
        let after_puts = |count: i64| {
            let puts = Vec::from_iter((1..=count).map(|value| put(3, value)));
            sentence(&[&puts, &[(Ask::Get(3), 0)]])
        };

        let two = after_puts(2);
        for part in ["depending on the order", "1 after Put(3, 1)", "2 after Put(3, 2)"] {
            assert!(two.contains(part), "{two}");
        }
        let four = after_puts(4);
        assert!(four.contains("for example") && four.matches(" after Put").count() == 3, "{four}");
    }
}
