//! The names of the built-in models. `table.rs` has a row for each.

use super::row::Row;
use super::table::MODELS;
use super::{Initial, ModelKind};

/// The built-in models. If a history has keys, each key is an object of its own, except for
/// [`MultiRegister`](ModelName::MultiRegister).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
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
    /// Keys with conditions, results of writes, etags and revisions.
    Store,
    /// The model that another program computes.
    #[doc(hidden)]
    External,
}

impl ModelName {
    /// All built-in models, in the order of listings.
    pub fn all() -> impl DoubleEndedIterator<Item = ModelName> + Clone {
        MODELS.iter().map(|row| row.model).filter(|model| *model != ModelName::External)
    }

    /// Returns the model with this name. `queue` is short for `fifo-queue`.
    pub fn from_name(name: &str) -> Option<ModelName> {
        let name = if name == "queue" { "fifo-queue" } else { name };
        ModelName::all().find(|model| model.name() == name)
    }

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// A one-line description.
    pub fn summary(self) -> &'static str {
        self.row().summary
    }

    /// The functions that the model supports.
    pub fn functions(self) -> &'static [&'static str] {
        self.row().functions
    }

    /// True for models of independent registers with `read`, `write` and `cas`.
    pub fn is_register(self) -> bool {
        self.kind() == ModelKind::Register
    }

    /// Selects further analyses.
    #[doc(hidden)]
    pub fn kind(self) -> ModelKind {
        self.row().kind
    }

    pub(crate) fn initial(self) -> Initial {
        self.row().initial
    }

    pub(crate) fn supports(self, function: &str) -> bool {
        self.functions().contains(&function)
    }

    pub(crate) fn row(self) -> &'static Row {
        &MODELS[self as usize]
    }
}
