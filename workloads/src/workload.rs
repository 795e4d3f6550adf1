//! The traits of workloads and their clients.

use std::future::Future;

use rand::Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shakedown_checkers::{History, Rule, Value};

use crate::{Check, Era, Reader};

/// The outcome of an operation as its client knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<T> {
    /// The operation succeeded with this result.
    Ok(T),
    /// The operation did not take effect and never will.
    Fail(String),
    /// The operation may have taken effect, or may still do so.
    Info(String),
}

/// The invocation of an operation as recorded in the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    /// The name of the operation.
    pub function: &'static str,
    /// The key of the object.
    pub key: Option<Value>,
    /// The argument.
    pub value: Value,
}

/// A final read, and the node at which it is performed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinalRead<P> {
    /// The operation.
    pub operation: P,
    /// The node; `None` lets the client choose.
    pub at: Option<String>,
}

/// The least number of times that a client tries a final read. A failed read observes nothing.
pub const FINAL_READ_ATTEMPTS: usize = 3;

/// An open load: operations arrive at planned times, like the requests of many users, and do not wait for the answers
/// to earlier ones. It can overload a system. Clients that wait for each answer cannot, as they slow down with the
/// system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenLoad {
    /// Number of operations per simulated second, over all clients: from 1 to [`OpenLoad::MAX_RATE`].
    pub rate: u32,
}

impl OpenLoad {
    /// The highest supported rate.
    pub const MAX_RATE: u32 = 2_000;

    /// The least duration of the load, in simulated milliseconds. A shorter one would end before the system can
    /// recover.
    pub const MIN_MS: u64 = 6_000;

    /// Faults occur between these two fractions of the load's duration. The time before shows the normal state, the
    /// time after shows whether the system recovers while the load continues.
    pub const TRIGGER: [f64; 2] = [0.25, 0.45];
}

/// A workload: generates the operations of clients, and names the checks for the resulting history.
///
/// ```
/// use rand::Rng;
/// use serde::{Deserialize, Serialize};
/// use shakedown_checkers::{ModelName, Subject, Value};
/// use shakedown_workloads::{Check, Invocation, FinalRead, Outcome, Workload};
///
/// /// Clients take tickets, and no ticket may be issued twice.
/// #[derive(Clone)]
/// struct Tickets;
///
/// #[derive(Clone, Serialize, Deserialize)]
/// struct Take;
///
/// impl Workload for Tickets {
///     type Planned = Take;
///     type Operation = Take;
///     type Value = i64;
///     type Memory = ();
///
///     fn name(&self) -> &'static str {
///         "tickets"
///     }
///     fn plan(&self, _: u32, _: u32, operations: usize, _: &mut impl Rng) -> Vec<Take> {
///         vec![Take; operations]
///     }
///     fn probe(&self, _: u32, _: u32) -> Vec<Take> {
///         vec![Take]
///     }
///     fn resolve(planned: &Take, (): &()) -> Take {
///         planned.clone()
///     }
///     fn invocation(_: &Take) -> Invocation {
///         Invocation { function: "generate", key: None, value: Value::Nil }
///     }
///     fn completion(_: &Take, ticket: &i64) -> Value {
///         Value::Int(*ticket)
///     }
///     fn checks(&self) -> Vec<Check> {
///         use shakedown_checkers::{Rule, invariants::{Invariant, Options}};
///         const UNIQUE: Rule = Rule { name: "unique-tickets", summary: "no ticket is given twice" };
///         vec![Check::invariant(UNIQUE, Invariant::UniqueIds, Options::default())]
///     }
/// }
/// ```
pub trait Workload: Clone + Send + Sync + 'static {
    /// An operation in a plan. It may depend on values that are known only during the run, such as the last value read;
    /// [`Workload::resolve`] fills them in.
    type Planned: Clone + Serialize + DeserializeOwned + 'static;
    /// An operation as a client invokes it.
    type Operation: Clone + 'static;
    /// The result of an operation.
    type Value: 'static;
    /// The state that a client keeps between operations for [`Workload::resolve`].
    type Memory: Default + 'static;

    /// The name on the command line.
    fn name(&self) -> &'static str;

    /// A one-line description.
    fn summary(&self) -> &'static str {
        ""
    }

    /// The parameters as stored in a plan; null if there are none.
    fn parameters(&self) -> serde_json::Value {
        serde_json::Value::Null
    }

    /// Chooses the parameters that the user did not set, so that runs with different seeds differ in them. With few
    /// keys, operations conflict often. With many keys, most writes are still visible in the final reads.
    #[must_use]
    fn varied(&self, chance: &mut impl Rng) -> Self {
        _ = chance;
        self.clone()
    }

    /// Returns the workload with the parameters of a plan.
    ///
    /// # Errors
    /// If the parameters are invalid.
    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Self, String> {
        if parameters.is_null() { Ok(self.clone()) } else { Err(format!("{} has no parameters", self.name())) }
    }

    /// The rate at which operations arrive, if they do not wait for each other. By default, each client waits for an
    /// answer before its next operation.
    fn open_load(&self) -> Option<OpenLoad> {
        None
    }

    /// Operations that client 0 performs before all others start and before any fault. Each is retried until it
    /// succeeds.
    fn setup(&self) -> Vec<Self::Planned> {
        Vec::new()
    }

    /// Generates the operations of one client. All random choices use `chance`.
    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Self::Planned>;

    /// Moves an operation of [`Workload::plan`] to the fresh objects of an era, if the workload has many objects.
    #[doc(hidden)]
    fn in_era(&self, planned: Self::Planned, era: Era) -> Self::Planned {
        _ = era;
        planned
    }

    /// Operations that show whether the system has recovered: after all faults are healed and everything has been
    /// read, each client retries them until all succeed. At least one must write. Use a different value in each attempt
    /// if a checker could confuse equal ones.
    fn probe(&self, client: u32, attempt: u32) -> Vec<Self::Planned>;

    /// A write of this value to the key of an operation. It shows whether that key has recovered.
    fn overwrite(&self, _planned: &Self::Planned, _value: i64) -> Option<Self::Planned> {
        None
    }

    /// The final reads of one client, which must not change the state. The clients together should read every object
    /// at every node. They do so when all faults are healed, and again after the [probes](Workload::probe).
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Self::Planned>> {
        let _ = (client, clients, nodes);
        Vec::new()
    }

    /// Replaces [`Workload::last_look`], except in plans whose probes come first.
    #[doc(hidden)]
    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Self::Planned>> {
        self.last_look(reader.client, reader.clients, reader.nodes)
    }

    /// False if a rule is not about the final state, so that waiting can't satisfy it.
    #[doc(hidden)]
    fn may_converge_to(&self, rule: Rule) -> bool {
        let _ = rule;
        true
    }

    /// The checks that a simulated run makes only if they are claimed, and no invariant of the system makes them.
    #[doc(hidden)]
    fn checks_on_request(&self) -> Vec<Check> {
        Vec::new()
    }

    /// True if the ending may repeat an operation that got no answer, provided that the workload itself sends equal ones.
    #[doc(hidden)]
    fn may_repeat_operations(&self) -> bool {
        false
    }

    /// Turns a planned operation into a concrete one.
    fn resolve(planned: &Self::Planned, memory: &Self::Memory) -> Self::Operation;

    /// Updates the client's memory with a result.
    fn remember(memory: &mut Self::Memory, operation: &Self::Operation, outcome: &Outcome<Self::Value>) {
        let _ = (memory, operation, outcome);
    }

    /// Returns the invocation to record in the history.
    fn invocation(operation: &Self::Operation) -> Invocation;

    /// Returns the value of the `ok` completion to record in the history.
    fn completion(operation: &Self::Operation, value: &Self::Value) -> Value;

    /// Sees the operation with this index in the history: when it is invoked, and again with its outcome.
    #[doc(hidden)]
    fn witness(&self, index: u64, operation: &Self::Operation, outcome: Option<Outcome<Self::Value>>) {
        let _ = (index, operation, outcome);
    }

    /// The rules among the [checks](Workload::checks) that count without a claim.
    #[doc(hidden)]
    fn rules(&self) -> Vec<Rule> {
        Vec::new()
    }

    /// The `sometimes` rules. A run that reaches one reports the time as the [figure](Workload::figures) `NAME-ns`.
    #[doc(hidden)]
    fn goals(&self) -> Vec<Rule> {
        Vec::new()
    }

    /// The checks for histories of this workload.
    fn checks(&self) -> Vec<Check>;

    /// The checks for stores that may execute a retried operation more than once. The claims are those of
    /// [`Workload::checks`].
    fn checks_with_repeats(&self) -> Vec<Check> {
        self.checks()
    }

    /// Statistics of a run in addition to the verdicts, by name, such as the number of unread messages.
    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        let _ = history;
        Vec::new()
    }
}

/// Returns a number that no other client uses: the `nth` one of this client, starting from 1.
pub fn unique(client: u32, clients: u32, nth: usize) -> i64 {
    nth as i64 * i64::from(clients) + i64::from(client) + 1
}

/// Returns a number for a probe that no other client, attempt or plan uses.
pub fn unique_for_probe(client: u32, attempt: u32) -> i64 {
    (i64::from(attempt) + 1) * 1_000_000_000 + i64::from(client)
}

/// Returns the key that a client writes in a probe. Most keys keep the value that they had when the faults ended, so
/// that the final reads can show a lost write or a stale copy.
pub(crate) fn probed_key(client: u32, keys: u32) -> u32 {
    client % keys.div_ceil(4)
}

/// Returns the nodes at which one client performs the final reads. The clients together cover all nodes.
pub fn nodes_read_last(client: u32, clients: u32, nodes: &[String]) -> impl Iterator<Item = &String> {
    let readers = (clients as usize).min(nodes.len()).max(1);
    nodes.iter().skip(client as usize % readers).step_by(readers)
}

/// Returns the final reads of one client: pairs of a node and an object. The clients together read each object once at
/// every node.
pub(crate) fn final_reads_at_each(
    client: u32,
    clients: u32,
    nodes: &[String],
    objects: u32,
) -> impl Iterator<Item = (&String, u32)> {
    let all = nodes.iter().flat_map(move |node| (0..objects).map(move |object| (node, object)));
    all.skip(client as usize).step_by(clients.max(1) as usize)
}

/// Assigns numbered objects to clients and spreads their creation over the run, so that other clients can read the
/// newest ones. Each client creates one object per round.
#[derive(Clone, Copy)]
pub(crate) struct Rounds {
    all: u32,
    clients: u32,
    /// Number of operations of a client in one round.
    length: usize,
}

impl Rounds {
    /// Creates the assignment for `all` objects and `clients` clients with `operations` operations each. A round has at
    /// least two operations, because clients would otherwise only create objects and never read them.
    pub(crate) fn new(all: u32, clients: u32, operations: usize) -> Rounds {
        Rounds { all, clients, length: (operations * clients as usize / all as usize).max(2) }
    }

    /// Returns the object that this client creates in the round of its `nth` operation, if any are left.
    pub(crate) fn own(self, client: u32, nth: usize) -> Option<u32> {
        let object = (nth / self.length) as u32 * self.clients + client;
        (object < self.all).then_some(object)
    }

    /// Returns the object that another client creates in the current round, or the last object.
    pub(crate) fn current(self, other: u32, nth: usize) -> u32 {
        self.own(other, nth).unwrap_or(self.all - 1)
    }
}

/// A client that supports a workload. This is all that a system must implement for it.
///
/// ```
/// use std::collections::BTreeMap;
/// use shakedown_workloads::{Invoke, Kv, Outcome, kv::KvOperation};
///
/// /// A store for one client.
/// struct Alone(BTreeMap<u32, i64>);
///
/// impl Invoke<Kv> for Alone {
///     async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
///         match *operation {
///             KvOperation::Read { key } => Outcome::Ok(self.0.get(&key).copied()),
///             KvOperation::Cas { key, expected, .. } if self.0.get(&key).copied() != expected => {
///                 Outcome::Fail("it holds another value".to_owned())
///             }
///             KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. } => {
///                 self.0.insert(key, value);
///                 Outcome::Ok(None)
///             }
///         }
///     }
/// }
/// ```
pub trait Invoke<W: Workload> {
    /// Performs one operation. The client is responsible for retries, redirects and timeouts. If it does not know the
    /// outcome for certain, it must return [`Outcome::Info`].
    fn invoke(&mut self, operation: &W::Operation) -> impl Future<Output = Outcome<W::Value>>;

    /// Performs one operation, starting with the given node.
    fn invoke_at(&mut self, node: &str, operation: &W::Operation) -> impl Future<Output = Outcome<W::Value>> {
        let _ = node;
        self.invoke(operation)
    }

    /// Performs one of the reads at the end, which ask each replica for its state. Implement it if a replica can show
    /// its own copy without asking the others.
    fn read_replica(&mut self, node: &str, read: &W::Operation) -> impl Future<Output = Outcome<W::Value>> {
        self.invoke_at(node, read)
    }
}

/// Parses the parameters that a plan has for a workload.
pub(crate) fn parameters_as<P: serde::de::DeserializeOwned>(parameters: &serde_json::Value) -> Result<P, String> {
    P::deserialize(parameters).map_err(|error| error.to_string())
}
