//! Runs any [`Model`] as an [`Automaton`]: states are interned as they occur, and each step is computed once.

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::History;
use crate::history::OperationId;
use crate::model::{Call as ModelCall, Model, ModelMismatch};

use super::automaton::{Automaton, Call, Class, State, table_bytes};
use super::object::Object;

/// The operations of a history as calls of a model. The trait hides the type of the model, so that the checker is
/// compiled once and not once for each model.
pub(super) trait Calls: Sync {
    /// Returns the calls that need a place in the order: all that completed, and those of unknown outcome that could
    /// have been observed.
    fn calls_of(&self, history: &History, object: &Object) -> Vec<Call>;

    /// Returns an automaton for one object.
    fn automaton(&self) -> Box<dyn Automaton + '_>;
}

pub(super) struct Modelled<'a, M: Model> {
    model: &'a M,
    history: &'a History,
    classes: Vec<Class>,
    calls: Vec<ModelCall<'a>>,
}

impl<'a, M: Model> Modelled<'a, M> {
    /// Interns the calls, so that equal ones share a class.
    ///
    /// # Errors
    /// The first operation that the model refuses, or a history without real-time order.
    pub(crate) fn compile(history: &'a History, model: &'a M) -> Result<Modelled<'a, M>, ModelMismatch> {
        let problem = ModelMismatch::without_real_time(history).or_else(|| ModelMismatch::first(history, model));
        if let Some(problem) = problem {
            return Err(problem);
        }
        let mut calls: IndexSet<ModelCall<'a>, FxBuildHasher> = IndexSet::default();
        let class = |operation| calls.insert_full(ModelCall::of(operation, model)).0 as Class;
        let classes = history.operations().map(class).collect();
        Ok(Modelled { model, history, classes, calls: calls.into_iter().collect() })
    }

    /// Lets another call stand for one operation.
    pub(crate) fn replace(&mut self, operation: OperationId, call: ModelCall<'a>) {
        self.classes[operation.row()] = self.calls.len() as Class;
        self.calls.push(call);
    }

    /// Relies on the model alone: a custom model may not declare any observers.
    fn observes(&self, class: Class) -> bool {
        self.model.observes(self.calls[class as usize])
    }

    fn memoised(&self) -> Memoised<'_, M> {
        let states = IndexSet::from_iter([self.model.initial()]);
        Memoised { modelled: self, states, steps: FxHashMap::default(), heap: 0 }
    }
}

impl<M: Model + Sync> Calls for Modelled<'_, M> {
    fn calls_of(&self, history: &History, object: &Object) -> Vec<Call> {
        object.calls(history, &self.classes, |class| self.observes(class))
    }

    fn automaton(&self) -> Box<dyn Automaton + '_> {
        Box::new(self.memoised())
    }
}

struct Memoised<'a, M: Model> {
    modelled: &'a Modelled<'a, M>,
    states: IndexSet<M::State, FxBuildHasher>,
    steps: FxHashMap<(State, Class), Option<State>>,
    /// Heap memory of the states, in bytes.
    heap: u64,
}

impl<M: Model> Automaton for Memoised<'_, M> {
    fn initial(&self) -> State {
        0
    }

    fn step(&mut self, state: State, class: Class) -> Option<State> {
        if let Some(&next) = self.steps.get(&(state, class)) {
            return next;
        }
        let next = self.modelled.model.step(&self.states[state as usize], self.modelled.calls[class as usize]);
        let next = next.map(|next| {
            let (at, is_new) = self.states.insert_full(next);
            if is_new {
                self.heap += (self.modelled.model.heap_bytes(&self.states[at]) + ALLOCATION) as u64;
            }
            at as State
        });
        self.steps.insert((state, class), next);
        next
    }

    fn observes(&self, class: Class) -> bool {
        self.modelled.observes(class)
    }

    /// An optional observer has no effect, so it can be left out.
    fn without_unobserved(&self, mut calls: Vec<Call>) -> Vec<Call> {
        calls.retain(|call| call.must || !self.observes(call.class));
        calls
    }

    fn forget(&mut self) {
        *self = self.modelled.memoised();
    }

    fn bytes(&self) -> u64 {
        // An index set is a list of entries with their hashes, and a table of indices into it.
        let states = table_bytes(self.states.len(), self.states.capacity(), size_of::<M::State>() + 16);
        let step = size_of::<((State, Class), Option<State>)>();
        self.heap + states + table_bytes(self.steps.len(), self.steps.capacity(), step)
    }

    fn describe(&self, state: State) -> String {
        self.modelled.model.describe_in(&self.states[state as usize], self.modelled.history)
    }
}

/// Overhead of the allocator for each state with heap memory, in bytes.
const ALLOCATION: usize = 16;
