//! Sequential specifications: the legal results of an object when operations come one at a time. Checkers look for an
//! order of a history in which every step is legal.
//!
//! ```text
//!   Model: initial() ──► state ──step(call)──► state ──step(call)──► None: not a legal result
//! ```
//!
//! [`ModelName`] lists the built-in models. Implement [`Model`] for an object of your own.

mod counter;
mod etcd;
mod external;
mod fifo_queue;
mod fit;
mod multi_register;
mod mutex;
mod name;
mod numbered_set;
mod owned_mutex;
mod priority_queue;
mod row;
mod semaphore;
pub(crate) mod set;
mod stack;
pub(crate) mod store;
mod string_kv;
mod table;
mod unordered_queue;
mod versioned_register;

use std::fmt::Debug;
use std::hash::Hash;

use thiserror::Error;

use crate::History;
use crate::history::{Operation, Outcome, Value};

pub use counter::Counter;
pub use etcd::Etcd;
pub(crate) use external::{Answers, Limit};
pub use external::{External, ModelError, Oracle, Traits};
pub use fifo_queue::FifoQueue;
pub(crate) use fifo_queue::is_empty_answer;
pub(crate) use fit::NoModel;
pub(crate) use fit::{Fit, fit};
pub use multi_register::MultiRegister;
pub(crate) use multi_register::without_unrecorded;
pub use mutex::Mutex;
pub use name::ModelName;
pub(crate) use numbered_set::NumberedSet;
pub use owned_mutex::OwnedMutex;
pub use priority_queue::PriorityQueue;
pub use row::{Initial, ModelKind};
pub use semaphore::Semaphore;
pub use set::Set;
pub use stack::Stack;
pub use string_kv::StringKv;
pub use unordered_queue::UnorderedQueue;
pub(crate) use versioned_register::{Observed, VersionedRegister};

/// One operation, as a model sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Call<'a> {
    /// The calling process, or 0 if the model does not distinguish processes ([`Model::distinguishes_processes`]).
    pub process: u32,
    /// The name of the function.
    pub function: &'a str,
    /// The argument.
    pub argument: &'a Value,
    /// The result, or `None` if it is unknown (`info`) and any result is possible.
    pub result: Option<&'a Value>,
}

impl<'a> Call<'a> {
    /// Converts an operation of a history for a model.
    pub fn of<M: Model + ?Sized>(operation: Operation<'a>, model: &M) -> Call<'a> {
        let result = (operation.outcome() == Outcome::Ok).then(|| operation.result());
        let process = if model.distinguishes_processes() { operation.process() } else { 0 };
        Call { process, function: operation.function(), argument: operation.argument(), result }
    }
}

/// A sequential specification of one object. Two functions are enough:
///
/// ```
/// use shakedown_checkers::model::{Call, Model};
/// use shakedown_checkers::{Budget, Value, history, linearizability};
///
/// /// A cell that keeps the first value that is put into it.
/// struct WriteOnce;
///
/// impl Model for WriteOnce {
///     type State = Value;
///     fn initial(&self) -> Value {
///         Value::Nil
///     }
///     fn step(&self, state: &Value, call: Call<'_>) -> Option<Value> {
///         match call.function {
///             "put" if *state == Value::Nil => Some(call.argument.clone()),
///             "put" => Some(state.clone()),
///             "get" => call.result.is_none_or(|answer| answer == state).then(|| state.clone()),
///             _ => None,
///         }
///     }
/// }
///
/// let text = r#"
/// {"process":0,"type":"invoke","f":"put","value":1}
/// {"process":1,"type":"invoke","f":"put","value":2}
/// {"process":0,"type":"ok","f":"put","value":1}
/// {"process":1,"type":"ok","f":"put","value":2}
/// {"process":0,"type":"invoke","f":"get","value":null}
/// {"process":0,"type":"ok","f":"get","value":2}
/// {"process":1,"type":"invoke","f":"get","value":null}
/// {"process":1,"type":"ok","f":"get","value":1}
/// "#;
/// let history = history::read("cell.jsonl", text.as_bytes())?;
/// let verdict = linearizability::check_with(&history, &WriteOnce, Budget::default())?;
/// assert_eq!(verdict.word(), "invalid");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// **Unknown results.** An operation with `result: None` may have returned anything. If the next state depends on the
/// result, the single state that `step` returns must represent all possible ones until a later result decides.
/// [`UnorderedQueue`] does so for an element that may have been taken, [`OwnedMutex`] for an unknown token.
pub trait Model {
    /// The state of the object.
    type State: Clone + Eq + Hash + Debug;

    /// The state before the first operation.
    fn initial(&self) -> Self::State;

    /// Returns the state after the call, or `None` if the object could not return this result.
    fn step(&self, state: &Self::State, call: Call<'_>) -> Option<Self::State>;

    /// Returns the reason if the model does not support this operation.
    fn refuses(&self, call: Call<'_>) -> Option<String> {
        let _ = call;
        None
    }

    /// Returns true if the call never changes a state in which it is legal. Optional; it makes the search faster.
    fn observes(&self, call: Call<'_>) -> bool {
        let _ = call;
        false
    }

    /// Formats a state for explanations.
    fn describe(&self, state: &Self::State) -> String {
        format!("{state:?}")
    }

    /// Like [`describe`](Model::describe), for a state that names processes. The history has their names.
    fn describe_in(&self, state: &Self::State, history: &History) -> String {
        let _ = history;
        self.describe(state)
    }

    /// Returns the heap memory of a state in bytes, which counts towards the memory limit of a search.
    fn heap_bytes(&self, state: &Self::State) -> usize {
        let _ = state;
        0
    }

    /// Returns true if the result of a call depends on the calling process.
    fn distinguishes_processes(&self) -> bool {
        false
    }
}

/// A model with a different initial state.
pub(crate) struct StartingAt<M: Model> {
    pub model: M,
    pub state: M::State,
}

impl<M: Model> Model for StartingAt<M> {
    type State = M::State;

    fn initial(&self) -> M::State {
        self.state.clone()
    }

    fn step(&self, state: &M::State, call: Call<'_>) -> Option<M::State> {
        self.model.step(state, call)
    }

    fn refuses(&self, call: Call<'_>) -> Option<String> {
        self.model.refuses(call)
    }

    fn observes(&self, call: Call<'_>) -> bool {
        self.model.observes(call)
    }

    fn describe(&self, state: &M::State) -> String {
        self.model.describe(state)
    }

    fn heap_bytes(&self, state: &M::State) -> usize {
        self.model.heap_bytes(state)
    }

    fn distinguishes_processes(&self) -> bool {
        self.model.distinguishes_processes()
    }
}

/// A history with an operation that the model does not support.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("operation #{index} ({}) does not fit the model {model}: {problem}", .function.escape_debug())]
pub struct ModelMismatch {
    /// The index of the operation.
    pub index: u64,
    /// Its function.
    pub function: String,
    /// The model.
    pub model: String,
    /// The found and the expected operation, as a sentence.
    pub problem: String,
}

/// The name of a model as users know it: `fifo-queue` for `Keyed<FifoQueue>`.
fn name_of<M>() -> String {
    let name = std::any::type_name::<M>().rsplit("::").next().unwrap_or_default();
    let name = name.split(['<', '>']).next().unwrap_or(name);
    let mut words = String::new();
    for char in name.chars() {
        if char.is_ascii_uppercase() && !words.is_empty() {
            words.push('-');
        }
        words.push(char.to_ascii_lowercase());
    }
    words
}

impl ModelMismatch {
    /// Returns an error if the history has no real-time order, which linearizability requires.
    pub(crate) fn without_real_time(history: &History) -> Option<ModelMismatch> {
        let first = history.operations().next().filter(|_| !history.has_real_time())?;
        Some(ModelMismatch {
            index: first.index(),
            function: first.function().to_owned(),
            model: "linearizable".to_owned(),
            problem: "the history has completions without invocations, so it has no real-time order".to_owned(),
        })
    }

    /// Returns an error for the first operation that a model refuses.
    pub(crate) fn first<M: Model>(history: &History, model: &M) -> Option<ModelMismatch> {
        history.operations().find_map(|operation| {
            let problem = model.refuses(Call::of(operation, model))?;
            Some(ModelMismatch {
                index: operation.index(),
                function: operation.function().to_owned(),
                model: name_of::<M>(),
                problem,
            })
        })
    }
}
