//! Tests a distributed system under faults, in a simulated network, and checks what its clients saw. This test finds a
//! store that does not replicate:
//!
//! ```
//! use std::collections::BTreeMap;
//! use shakedown::prelude::*;
//! use shakedown::kv::KvOperation;
//!
//! /// Each node keeps its own values: nothing is replicated.
//! struct LocalStores;
//!
//! impl System for LocalStores {
//!     type Client = LocalClient;
//!
//!     fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
//!         async move {
//!             let (socket, mut values) = (node.bind(7000)?, BTreeMap::new());
//!             loop {
//!                 let (from, bytes) = socket.receive().await;
//!                 let operation: KvOperation = serde_json::from_slice(&bytes)?;
//!                 let answer: Option<i64> = match operation {
//!                     KvOperation::Read { key } => values.get(&key).copied(),
//!                     KvOperation::Write { key, value } => values.insert(key, value),
//!                     KvOperation::Cas { key, new, .. } => values.insert(key, new),
//!                 };
//!                 socket.send(&from, &serde_json::to_vec(&answer)?);
//!             }
//!         }
//!     }
//!
//!     fn client(&self, client: Client) -> LocalClient {
//!         LocalClient(client)
//!     }
//! }
//!
//! struct LocalClient(Client);
//!
//! impl Invoke<Kv> for LocalClient {
//!     async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
//!         let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
//!         let home = Address { host: self.0.home().clone(), port: 7000 };
//!         socket.send(&home, &serde_json::to_vec(operation).expect("an operation has a JSON form"));
//!         let answer = tokio::time::timeout(Duration::from_millis(200), socket.receive()).await;
//!         match answer.map(|(_, bytes)| serde_json::from_slice(&bytes)) {
//!             Ok(Ok(value)) => Outcome::Ok(value),
//!             _ => Outcome::Info("no answer".to_owned()),
//!         }
//!     }
//! }
//!
//! # let out = tempfile::tempdir().expect("a temporary directory");
//! let failure = shakedown::test(LocalStores)
//!     .nodes(2)
//!     .workload(Kv::default())
//!     .claim(Linearizable)
//!     .inject([FaultName::Partition, FaultName::Kill])
//!     .seeds(0..5)
//! #   .out(out.path())
//!     .check()
//!     .expect_err("the nodes do not replicate");
//! assert!(failure.to_string().contains("linearizable is broken"));
//! ```
//!
//! A test of a correct service ends with [`run`](Test::run), which panics at the first seed that breaks a claim. The
//! message has a minimal reproduction, and the command that replays it byte for byte.
//!
//! | to | see |
//! | --- | --- |
//! | describe your service | [`System`], [`Node`], [`Invoke`]; [`prelude`] imports them |
//! | choose operations, claims and faults | [`Test`], [`Operations`], [`workloads`], [`Level`], [`FaultName`] |
//! | add a database, a cache or an object store | [`stand_ins`] |
//! | read or edit the plan of a run | [`plan`], [`faults`] |
//! | check a history that was recorded elsewhere | [`checkers`] |
//!
//! # Features
//!
//! All are on by default. A test of your own service compiles fastest with `default-features = false`.
//!
//! | feature | adds |
//! | --- | --- |
//! | `cache`, `database`, `object-store` | these [`stand_ins`] |
//! | `postgres`, `redis` | the installed servers, also in [`stand_ins`] |
//! | `systems` | the built-in systems, as `catalogue::pairings` |
//! | `command-line` | the `shakedown` binary |

mod compat;
pub mod prelude;

/// Pairs a system with a workload that its clients serve: draws plans for the pair, runs them and judges them.
pub mod catalogue {
    #[cfg(feature = "systems")]
    pub use shakedown_built_in::pairings;
    pub use shakedown_engine::catalogue::*;
}

/// Services that the tested one depends on, such as an object store or a cache. Each runs as a node with faults of its own.
pub mod stand_ins {
    pub use shakedown_engine::stand_ins::{StandIn, unsupported};
    #[cfg(any(
        feature = "cache",
        feature = "database",
        feature = "object-store",
        feature = "postgres",
        feature = "redis"
    ))]
    pub use shakedown_stand_ins::*;
}

pub use shakedown_checkers::{self as checkers, Claim, Level, Rule};
#[doc(inline)]
pub use shakedown_engine::plan::Regions;
#[doc(inline)]
pub use shakedown_engine::{
    ClaimFor, Recovers, Schedules, Summary, Test, TestFailure, faults, fs, net, plan, scenario, test, traceparent,
};
pub use shakedown_machine::Unsimulated;
pub use shakedown_results::{self as results, RunRecord};
pub use shakedown_system::{
    self as system, Client, Defect, FaultName, Glossary, Invariant, Meaning, Mode, Node, Observation, System,
    SystemWithModes, Violation, limit,
};
pub use shakedown_workloads::{
    self as workloads, Append, Bank, Cart, Check, Comments, Counter, FinalRead, Invocation, Invoke, Kv, ListAppend,
    LongFork, OpenLoad, Operations, Outcome, Registers, RequestOperation, Requests, RwRegister, Saga, Set, Workload,
    WriteSkew, append, bank, cart, comments, counter, kv, long_fork, operations, registers, requests, saga, set, txn,
    write_skew,
};
pub use {serde_json, tokio, tracing};

#[doc(hidden)]
pub use compat::*;
