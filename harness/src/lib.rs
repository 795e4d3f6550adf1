//! Shakedown runs a distributed system in a simulated network and injects faults into its network, processes, disks and
//! clocks. It records what every client observed and decides which consistency guarantees held.
//!
//! ```text
//!   seed ──scenario──► Plan ──runner──► Execution ──judge──► RunRecord ──► results/runs/NAME/
//!                       ▲       │
//!            plan.json ─┘       ├── simulation   hosts, network, disks, traces
//!                               ├── nemesis      starts and ends each fault of the plan
//!                               ├── operator     sends the commands of faults, such as membership changes
//!                               └── clients      invoke the planned operations and record the outcomes
//! ```
//!
//! A run is a pure function of its plan: the same plan gives the same history and the same trace, byte for byte.
//!
//! To test your own service, start with [`test`](fn@test), which has an example, and [`prelude`]. To learn how the
//! harness works, read [`plan`], [`runner`], [`nemesis`] and [`simulation`], in that order.

pub mod prelude;

/// Pairs a system with a workload that its clients serve: draws plans for the pair, runs them and judges them.
pub mod catalogue {
    #[cfg(feature = "systems")]
    pub use shakedown_built_in::pairings;
    pub use shakedown_engine::catalogue::*;
}

/// Services that the tested one depends on, such as an object store or a cache. Each runs as a node with faults of its own.
pub mod stand_ins {
    pub use shakedown_engine::stand_ins::StandIn;
    #[cfg(any(feature = "cache", feature = "database", feature = "object-store"))]
    pub use shakedown_stand_ins::*;
}

pub use shakedown_checkers::{self as checkers, Claim, Level, Rule};
#[doc(inline)]
pub use shakedown_engine::{
    ClaimFor, Recovers, Schedules, Summary, Test, TestFailure, faults, fs, net, plan, scenario, test, traceparent,
};
pub use shakedown_machine::Unsimulated;
pub use shakedown_results::{self as results, RunRecord};
/// The name of [`system`] in version 0.1.
#[doc(hidden)]
pub use shakedown_system as door;
pub use shakedown_system::{
    self as system, Client, Defect, Family, Invariant, Mode, Node, Observation, System, Violation,
};
pub use shakedown_workloads::{
    self as workloads, Append, Bank, Cart, Check, Comments, Counter, Invocation, Invoke, Kv, ListAppend, LongFork,
    Look, OpenLoad, Outcome, Registers, RequestOperation, Requests, RwRegister, Saga, Set, Workload, WriteSkew, append,
    bank, cart, comments, counter, kv, long_fork, registers, requests, saga, set, txn, write_skew,
};
pub use {serde_json, tokio, tracing};

// Internals that release 0.2.0 offered without documentation.
#[cfg(feature = "systems")]
#[doc(hidden)]
pub use shakedown_built_in::explore;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub use shakedown_cli::{self as cli, compare, turning};
#[doc(hidden)]
pub use shakedown_engine::{
    campaign, chance, clients, determinism, judge, nemesis, runner, shrink, simulation, untyped,
};
