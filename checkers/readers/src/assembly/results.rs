//! Finds the writes that returned something, which the plain models would not judge.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use shakedown_history::internal::{StoreFunction, is_acknowledgement};
use shakedown_history::{History, Item, Operation, Outcome, ValueId};

use crate::formats::column::has_result;
use crate::proposal::Totals;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::Renaming;

/// What the successful operations of one function returned.
#[derive(Default)]
struct Returns {
    is_blind: bool,
    all: u64,
    successes: u64,
    has_value: bool,
    has_argument: bool,
    has_key: bool,
    /// The first operation that returned more than its argument or an acknowledgement, apart from truth values.
    first_result: Option<u64>,
    first_truth: Option<u64>,
    /// True if it ever answered false, and if it ever answered true.
    truths: [bool; 2],
}

impl Returns {
    fn new(function: &str) -> Returns {
        Returns { is_blind: !has_result(function), ..Returns::default() }
    }

    fn add(&mut self, operation: Operation<'_>, function: &str) {
        self.all += 1;
        self.has_argument |= operation.argument_id() != ValueId::NIL;
        if operation.outcome() != Outcome::Ok {
            return;
        }

        self.successes += 1;
        self.has_key |= operation.key_id().is_some();
        self.has_value |= operation.result_id() != ValueId::NIL;
        if !self.is_blind || operation.result_id() == operation.argument_id() || self.first_result.is_some() {
            return;
        }

        let result = operation.history().item(operation.result_id());
        if let Item::Bool(truth) = result {
            self.truths[usize::from(truth)] = true;
        }
        if is_telling_truth(result, function) {
            self.first_truth.get_or_insert(operation.index());
        } else if !is_acknowledgement(&result.to_value()) {
            self.first_result = Some(operation.index());
        }
    }
}

/// True for a truth value that may say more than that the write succeeded.
fn is_telling_truth(result: Item<'_>, function: &str) -> bool {
    match result {
        Item::Bool(truth) => !truth || StoreFunction::named(function) == Some(StoreFunction::Delete),
        // Sets may answer `[element true]`.
        _ => matches!(result.as_pair(), Some((_, Item::Bool(_)))) && function != "cas",
    }
}

/// The functions of a history, and what they returned.
pub(crate) struct Results(BTreeMap<String, Returns>);

impl Results {
    pub(crate) fn new(history: &History) -> Results {
        let mut all: FxHashMap<ValueId, (&str, Returns)> = FxHashMap::default();
        for operation in history.operations() {
            let id = operation.function_id();
            let (function, returns) = match all.get_mut(&id) {
                Some(known) => known,
                None => all.entry(id).or_insert((operation.function(), Returns::new(operation.function()))),
            };
            returns.add(operation, function);
        }
        Results(all.into_values().map(|(name, returns)| (name.to_owned(), returns)).collect())
    }

    pub(crate) fn totals(&self) -> Totals {
        let has_answer = |(name, returns): (&String, &Returns)| {
            !returns.is_blind
                || returns.first_result.is_some()
                || StoreFunction::named(name) == Some(StoreFunction::Cas)
        };
        Totals {
            functions: self.0.iter().map(|(name, returns)| (name.clone(), [returns.all, returns.successes])).collect(),
            have_answers: self.0.iter().any(has_answer),
            have_read_value: self.0.values().any(|returns| !returns.is_blind && returns.has_value),
            have_arguments: self.0.values().any(|returns| returns.has_argument),
            have_keys: self.0.values().any(|returns| returns.has_key),
        }
    }

    /// An `add` or a `remove` that always answers alike may say nothing about its set.
    pub(crate) fn of_sets(&self, renaming: &Renaming) -> impl Iterator<Item = OpenQuestion> {
        let is_doubtful = |function: &&str| {
            self.0.get(*function).is_some_and(|one| one.truths[0] != one.truths[1])
                && renaming.of_result(function).is_none()
        };
        ["add", "remove"].into_iter().filter(is_doubtful).map(|function| {
            let finding =
                format!("the result of {function} was taken to say whether the set changed, but it never varies");
            OpenQuestion::for_result(finding, function, "applied", &[IGNORED])
        })
    }

    /// A question for each write with results. The flag is true if those are all truth values.
    pub(crate) fn of_writes(&self, renaming: &Renaming) -> Vec<(OpenQuestion, bool)> {
        let question = |(function, returns): (&String, &Returns)| {
            let is_refusal = StoreFunction::named(function) == Some(StoreFunction::Cas)
                || ["release", "unlock"].contains(&&**function);
            let index = returns.first_result.or(returns.first_truth.filter(|_| !is_refusal))?;
            let question = OpenQuestion::for_unused_result(function, index);
            let for_invalid = if returns.first_truth.is_some() { Stake::Open } else { Stake::None };
            Some((question.at_stake(Stake::Open, for_invalid), returns.first_result.is_none()))
        };
        self.0
            .iter()
            .filter(|(function, _)| renaming.of_result(function) != Some(IGNORED))
            .filter_map(question)
            .collect()
    }
}
