//! The set model with numbers for elements. The search copies, hashes and compares a state in each step, so it uses
//! this model in place of [`Set`].

use rustc_hash::FxHashMap;

use super::set::{elements, truth};
use super::{Call, Model, Set};
use crate::History;
use crate::history::Value;

/// Behaves as [`Set`] for the operations of one history.
pub(crate) struct NumberedSet<'a> {
    /// All elements that an operation may have added, sorted.
    added: Vec<&'a Value>,
    /// The index of each element in `added`.
    numbers: FxHashMap<&'a Value, u32>,
}

impl NumberedSet<'_> {
    pub(crate) fn new(history: &History) -> NumberedSet<'_> {
        let calls = history.operations().map(|operation| Call::of(operation, &Set));
        let mut added: Vec<&Value> = calls.filter(|call| call.function == "add").map(|call| call.argument).collect();
        added.sort_unstable();
        added.dedup();
        NumberedSet { numbers: added.iter().copied().zip(0..).collect(), added }
    }

    /// True if the result of a read has each element of the state once, and no other.
    fn shows(&self, answer: &Value, state: &[u32]) -> bool {
        let Some(answer) = elements(answer).filter(|answer| answer.len() == state.len()) else { return false };
        let held = |element| self.numbers.get(element).copied().filter(|number| state.binary_search(number).is_ok());
        answer.into_iter().map(held).collect::<Option<Vec<u32>>>().is_some_and(|mut shown| {
            shown.sort_unstable();
            shown == state
        })
    }
}

impl Model for NumberedSet<'_> {
    /// The numbers of the elements, sorted.
    type State = Box<[u32]>;

    fn initial(&self) -> Self::State {
        Box::default()
    }

    fn step(&self, state: &Self::State, call: Call<'_>) -> Option<Self::State> {
        if call.function == "read" {
            let is_legal = call.result.is_none_or(|answer| *answer == Value::Nil || self.shows(answer, state));
            return is_legal.then(|| state.clone());
        }
        let found = self.numbers.get(call.argument).map(|number| (*number, state.binary_search(number)));
        let is_there = matches!(found, Some((_, Ok(_))));
        if truth(call).is_some_and(|answer| answer != (is_there != (call.function == "add"))) {
            return None;
        }
        Some(match (call.function, found) {
            ("add", Some((number, Err(at)))) => [&state[..at], &[number], &state[at..]].concat().into(),
            ("remove", Some((_, Ok(at)))) => [&state[..at], &state[at + 1..]].concat().into(),
            _ => state.clone(),
        })
    }

    fn describe(&self, state: &Self::State) -> String {
        Set.describe(&state.iter().map(|number| self.added[*number as usize].clone()).collect())
    }

    fn heap_bytes(&self, state: &Self::State) -> usize {
        size_of_val(&**state)
    }

    fn refuses(&self, call: Call<'_>) -> Option<String> {
        Set.refuses(call)
    }

    fn observes(&self, call: Call<'_>) -> bool {
        Set.observes(call)
    }
}
