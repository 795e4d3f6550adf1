//! The public names of the built-in models. The enum is exhaustive, so it gains no variant: a new model is only a row
//! in `table.rs`.

use crate::History;

use super::{Among, ModelSpec, NoModel};

/// The built-in models. If a history has keys, each key is an object of its own, except for
/// [`MultiRegister`](ModelName::MultiRegister).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ModelName {
    /// A register with `read` and `write`.
    Register,
    /// A register with `read`, `write` and `cas`, whose argument is `[expected new]`.
    CasRegister,
    /// Registers with `read`, `write` and `cas`, one for each key.
    Kv,
    /// Strings with `get`, `put` and `append`, one for each key, initially empty.
    StringKv,
    /// Several registers that `txn` reads and writes together.
    MultiRegister,
    /// A lock with `acquire` and `release`. Any process may release it.
    Mutex,
    /// A lock that only its holder may release.
    OwnerMutex,
    /// An owner mutex that its holder may acquire again. It is free after as many releases.
    ReentrantMutex,
    /// An owner mutex whose `acquire` returns a token that is greater than all earlier ones.
    FencedMutex,
    /// A reentrant mutex with tokens. Acquiring it again returns the same token.
    ReentrantFencedMutex,
    /// Permits with `acquire` and `release`. Any process may release them.
    Semaphore,
    /// A FIFO queue with `enqueue` and `dequeue`.
    FifoQueue,
    /// A queue that returns its elements in any order.
    UnorderedQueue,
    /// A stack with `push` and `pop`.
    Stack,
    /// A priority queue with `insert`, `delete-min` and `delete-max`.
    PriorityQueue,
    /// A set with `add`, `remove`, `contains` and `read`.
    Set,
    /// A counter with `add`, `increment`, `decrement` and `read`.
    Counter,
    /// The store of etcd, with the requests of its robustness tests.
    Etcd,
}

impl ModelName {
    /// All models, in the order of listings.
    pub const ALL: [ModelName; 18] = [
        ModelName::Register,
        ModelName::CasRegister,
        ModelName::Kv,
        ModelName::StringKv,
        ModelName::MultiRegister,
        ModelName::Mutex,
        ModelName::OwnerMutex,
        ModelName::ReentrantMutex,
        ModelName::FencedMutex,
        ModelName::ReentrantFencedMutex,
        ModelName::Semaphore,
        ModelName::FifoQueue,
        ModelName::UnorderedQueue,
        ModelName::Stack,
        ModelName::PriorityQueue,
        ModelName::Set,
        ModelName::Counter,
        ModelName::Etcd,
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.spec().name
    }

    /// A one-line description.
    pub fn summary(self) -> &'static str {
        self.spec().summary
    }

    /// Returns the model with this name. `queue` is short for `fifo-queue`.
    pub fn from_name(name: &str) -> Option<ModelName> {
        ModelSpec::named(name)?.variant
    }

    /// The functions that the model supports.
    pub fn functions(self) -> &'static [&'static str] {
        self.spec().functions
    }

    /// True for models of independent registers with `read`, `write` and `cas`.
    pub fn is_register(self) -> bool {
        self.spec().is_register()
    }

    /// Returns the model that fits the operations of a history. [`fit`](ModelName::fit) also returns the reason if none
    /// does.
    pub fn guess(history: &History) -> Option<ModelName> {
        ModelName::fit(history).ok()
    }

    /// Returns the model that fits the operations of a history, by their functions. If several models support these,
    /// the results decide.
    ///
    /// # Errors
    /// The functions that no model supports, and the nearest model.
    pub fn fit(history: &History) -> Result<ModelName, NoModel> {
        let model = super::fit(history, Among::Variants)?;
        Ok(model.variant.expect("only models with a variant were candidates"))
    }

    /// The row of this model.
    #[doc(hidden)]
    pub fn spec(self) -> &'static ModelSpec {
        ModelSpec::all().find(|model| model.variant == Some(self)).expect("each variant has a row")
    }
}
