//! A model that another program computes. Each question is slow, so it is asked once, together with others.
//!
//! A step may have several next states. The search then continues with the set of them.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap};
use thiserror::Error;

use crate::History;
use crate::history::{Operation, Value};
use crate::verdict::Budget;

/// The other program. States and operations are text in its notation.
pub trait Oracle: Send {
    /// Equal texts stand for equal operations.
    fn encode(&self, operation: Operation<'_>) -> String;

    /// The states before the first operation.
    fn initial(&mut self) -> Result<Vec<String>, ModelError>;

    /// What the program knows about each operation by itself.
    fn classify(&mut self, operations: &[&str]) -> Result<Vec<Traits>, ModelError>;

    /// For each pair of a state and an operation, the states that may follow.
    fn steps(&mut self, steps: &[(&str, &str)]) -> Result<Vec<Vec<String>>, ModelError>;

    /// A state in words.
    fn describe(&mut self, state: &str) -> Result<String, ModelError>;
}

/// A mistake of the other program. No verdict counts after one.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ModelError {
    #[error("the model {problem}\n  - the step: {question:.2000}")]
    NoValidAnswer { problem: String, question: String },
    #[error("the model has no initial state")]
    NoInitialState,
    #[error("the model names a partition for #{with}, but none for #{without}: expected one for all or for none")]
    MissingPartition { with: u64, without: u64 },
    #[error(
        "the model contradicts itself: for {operation:.300} in the state {state:.300} it answered {answer}, but {problem}"
    )]
    ContradictoryStep { operation: String, state: String, answer: String, problem: String },
    #[error(
        "the model contradicts itself: for {operation:.300} it answered with another partition or `read_only` than before"
    )]
    ContradictoryTraits { operation: String },
}

/// The properties of an operation that do not depend on a state.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Traits {
    /// Operations of different partitions do not affect each other.
    pub partition: Option<Value>,
    /// True if the operation never changes a state.
    pub is_read_only: bool,
}

/// The number of recent steps that are asked a second time. A sample of older steps has at most the same size.
const REPEATED: usize = 256;
const TIME_TO_REPEAT: Duration = Duration::from_secs(1);
/// The number of steps in one question grows up to this, as long as the answer takes less than [`QUICK`].
const MAX_AT_ONCE: usize = 1024;
const QUICK: Duration = Duration::from_millis(100);
/// The memory of a table's entry apart from its text, in bytes. It includes the room into which the table grows.
const ENTRY: usize = 128;

/// A state, a set of states or an operation, by its place in a table.
type Id = u32;
type Table<T> = IndexSet<T, FxBuildHasher>;

/// An [`Oracle`] with all its answers so far.
pub struct External(Mutex<Answers>);

#[derive(Clone, Copy)]
pub(crate) enum Limit {
    Bytes(u64),
    Time,
}

pub(crate) struct Answers {
    oracle: Box<dyn Oracle>,
    states: Table<String>,
    /// The first set is the initial one.
    sets: Table<Vec<Id>>,
    operations: Table<String>,
    traits: Vec<Traits>,
    /// From a single state and an operation to a set.
    steps: indexmap::IndexMap<(Id, Id), Id, FxBuildHasher>,
    descriptions: FxHashMap<Id, String>,
    /// True once a set had several states. A read can then rule some out.
    pub has_choices: bool,
    pub bytes: usize,
    /// The limits of the current search. Once one is reached, no further step is asked, and none is legal.
    budget: Option<Budget>,
    pub exhausted: Option<Limit>,
    at_once: usize,
    /// The steps to add to the next question.
    announced: Vec<(Id, Id)>,
    /// The first error. No step is legal afterwards, which ends a search.
    error: Option<ModelError>,
}

impl External {
    /// Asks for the initial states.
    pub fn new(mut oracle: Box<dyn Oracle>) -> Result<External, ModelError> {
        let initial = oracle.initial()?;
        if initial.is_empty() {
            return Err(ModelError::NoInitialState);
        }

        let mut answers = Answers {
            oracle,
            states: Table::default(),
            sets: Table::default(),
            operations: Table::default(),
            traits: Vec::new(),
            steps: Default::default(),
            descriptions: FxHashMap::default(),
            has_choices: false,
            bytes: 0,
            budget: None,
            exhausted: None,
            at_once: 1,
            announced: Vec::new(),
            error: None,
        };
        answers.set_of_texts(initial);
        Ok(External(Mutex::new(answers)))
    }

    /// The same history with its partitions as keys.
    pub fn partitioned(&self, history: History) -> Result<History, ModelError> {
        let mut answers = self.answers();
        let classes = answers.classes(history.operations());
        answers.error.clone().map_or(Ok(()), Err)?;

        let partition = |one: Operation<'_>| answers.traits[classes[one.id().row()] as usize].partition.clone();
        let Some(with) = history.operations().find(|one| partition(*one).is_some()) else { return Ok(history) };
        if let Some(without) = history.operations().find(|one| partition(*one).is_none()) {
            return Err(ModelError::MissingPartition { with: with.index(), without: without.index() });
        }
        let keys = history.operations().map(partition).collect();
        Ok(history.with_keys(keys))
    }

    /// Fails if the program has failed, or gives another answer to some question. No verdict counts without this.
    pub fn confirm(&self) -> Result<(), ModelError> {
        let mut answers = self.answers();
        answers.error.clone().map_or(Ok(()), Err)?;

        // The last steps decide a violation.
        let all = answers.steps.keys().rev().copied();
        let sample = all.clone().take(REPEATED).chain(all.skip(REPEATED).step_by(answers.steps.len() / REPEATED + 1));
        let sample: Vec<(Id, Id)> = sample.collect();

        let begun = Instant::now();
        for steps in sample.chunks(answers.at_once.min(REPEATED / 16)).take_while(|_| begun.elapsed() < TIME_TO_REPEAT)
        {
            answers.ask(steps)?;
        }
        answers.confirm_traits()
    }

    pub(crate) fn answers(&self) -> MutexGuard<'_, Answers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for External {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("External")
    }
}

impl Answers {
    pub(crate) fn classes<'a>(&mut self, operations: impl Iterator<Item = Operation<'a>>) -> Vec<Id> {
        let classes = operations.map(|one| self.operations.insert_full(self.oracle.encode(one)).0 as Id).collect();

        let new: Vec<&str> = self.operations[self.traits.len()..].iter().map(String::as_str).collect();
        self.bytes += new.iter().map(|text| ENTRY + text.len()).sum::<usize>();
        if self.error.is_none() {
            match self.oracle.classify(&new) {
                Ok(traits) => self.traits.extend(traits),
                Err(error) => self.error = Some(error),
            }
        }
        self.traits.resize(self.operations.len(), Traits::default());
        classes
    }

    pub(crate) fn is_read_only(&self, operation: Id) -> bool {
        self.traits[operation as usize].is_read_only
    }

    /// False after an error, and once a limit is reached.
    pub(crate) fn may_ask(&self) -> bool {
        self.error.is_none() && self.exhausted.is_none()
    }

    /// Adds these steps to the next question, in place of earlier ones. They cause no question by themselves.
    pub(crate) fn announce(&mut self, steps: &[(Id, Id)]) {
        self.announced.clear();
        self.announced.extend_from_slice(steps);
    }

    /// Asks at once for all of these steps of sets that are not known.
    pub(crate) fn prepare(&mut self, steps: &[(Id, Id)]) {
        let mut unknown = Vec::new();
        for (set, operation) in steps {
            let steps = self.sets[*set as usize].iter().map(|state| (*state, *operation));
            unknown.extend(steps.filter(|step| !self.steps.contains_key(step)));
        }

        unknown.sort_unstable();
        unknown.dedup();

        let mut rest = &unknown[..];
        while !rest.is_empty() && self.may_ask() {
            let begun = Instant::now();
            let steps = rest.split_off(..self.at_once.min(rest.len())).unwrap_or_default();
            self.error = self.ask(steps).err();

            let now = Instant::now();
            self.at_once =
                if now - begun < QUICK { MAX_AT_ONCE.min(2 * self.at_once) } else { steps.len().div_ceil(2) };
            self.exhausted = self.reached_limit(now);
        }
    }

    pub(crate) fn limit_to(&mut self, budget: Option<Budget>) {
        self.budget = budget;
        self.exhausted = self.reached_limit(Instant::now());
    }

    fn reached_limit(&self, now: Instant) -> Option<Limit> {
        let budget = self.budget?;
        match budget.bytes {
            Some(limit) if self.bytes as u64 > limit => Some(Limit::Bytes(limit)),
            _ => budget.deadline.is_some_and(|deadline| now >= deadline).then_some(Limit::Time),
        }
    }

    pub(crate) fn step(&mut self, set: Id, operation: Id) -> Option<Id> {
        if self.sets[set as usize].iter().any(|state| !self.steps.contains_key(&(*state, operation))) {
            let mut steps = std::mem::take(&mut self.announced);
            steps.push((set, operation));
            self.prepare(&steps);
        }
        if !self.may_ask() {
            return None;
        }

        let next = match &self.sets[set as usize][..] {
            [state] => self.steps[&(*state, operation)],
            states => {
                let sets = states.iter().map(|state| self.steps[&(*state, operation)]);
                self.set_of(sets.flat_map(|set| &self.sets[set as usize]).copied().collect())
            }
        };
        (!self.sets[next as usize].is_empty()).then_some(next)
    }

    pub(crate) fn describe(&mut self, set: Id) -> String {
        const SHOWN: usize = 4;
        let states = &self.sets[set as usize];
        let mut texts = Vec::new();
        for state in states.iter().take(SHOWN) {
            let raw = &self.states[*state as usize];
            if self.error.is_none() && !self.descriptions.contains_key(state) {
                self.error = self.oracle.describe(raw).map(|text| self.descriptions.insert(*state, text)).err();
            }
            texts.push(self.descriptions.get(state).unwrap_or(raw).clone());
        }

        texts.extend((states.len() > SHOWN).then(|| format!("{} more", states.len() - SHOWN)));
        texts.join(" or ")
    }

    fn ask(&mut self, steps: &[(Id, Id)]) -> Result<(), ModelError> {
        let texts = steps
            .iter()
            .map(|(state, operation)| (&*self.states[*state as usize], &*self.operations[*operation as usize]));
        let answers = self.oracle.steps(&texts.collect::<Vec<_>>())?;

        for (&(state, operation), answer) in steps.iter().zip(answers) {
            let set = self.set_of_texts(answer);
            let earlier = self.steps.insert((state, operation), set);
            self.bytes += ENTRY;

            let problem = match earlier {
                Some(earlier) if earlier != set => format!("it had answered {} before", self.text_of(earlier)),
                _ if self.is_read_only(operation) && self.sets[set as usize].iter().any(|next| *next != state) => {
                    "it has called the operation read-only".to_owned()
                }
                _ => continue,
            };
            return Err(ModelError::ContradictoryStep {
                operation: self.operations[operation as usize].clone(),
                state: self.states[state as usize].clone(),
                answer: self.text_of(set),
                problem,
            });
        }
        Ok(())
    }

    /// A partition that varies would split the operations of one object.
    fn confirm_traits(&mut self) -> Result<(), ModelError> {
        const AT_ONCE: usize = 4;
        let sample = Vec::from_iter((0..self.traits.len()).step_by(self.traits.len() / (REPEATED / 4) + 1));

        let begun = Instant::now();
        for places in sample.chunks(AT_ONCE).take_while(|_| begun.elapsed() < TIME_TO_REPEAT) {
            let again = self.oracle.classify(&Vec::from_iter(places.iter().map(|at| &*self.operations[*at])))?;
            if let Some((at, _)) = places.iter().zip(again).find(|(at, again)| self.traits[**at] != *again) {
                return Err(ModelError::ContradictoryTraits { operation: self.operations[*at].clone() });
            }
        }
        Ok(())
    }

    fn text_of(&self, set: Id) -> String {
        let states: Vec<&str> = self.sets[set as usize].iter().map(|state| &*self.states[*state as usize]).collect();
        format!("[{:.300}]", states.join(","))
    }

    fn set_of_texts(&mut self, texts: Vec<String>) -> Id {
        let known = self.states.len();
        let states = texts.into_iter().map(|text| self.states.insert_full(text).0 as Id).collect();
        self.bytes += self.states[known..].iter().map(|text| ENTRY + text.len()).sum::<usize>();
        self.set_of(states)
    }

    fn set_of(&mut self, mut states: Vec<Id>) -> Id {
        states.sort_unstable();
        states.dedup();
        self.has_choices |= states.len() > 1;

        let bytes = ENTRY + size_of_val(&*states);
        let (set, is_new) = self.sets.insert_full(states);
        self.bytes += usize::from(is_new) * bytes;
        set as Id
    }
}
