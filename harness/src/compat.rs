//! Released paths that the documentation does not show.

// Short paths of items that the documentation shows in a module.
#[doc(hidden)]
pub use shakedown_checkers::{Claim, Level, Rule};
#[doc(hidden)]
pub use shakedown_engine::plan::Regions;
#[doc(hidden)]
pub use shakedown_engine::{Recovers, Schedules};
#[doc(hidden)]
pub use shakedown_results::RunRecord;
#[doc(hidden)]
pub use shakedown_system::{
    Client, Defect, FaultName, Glossary, Invariant, Meaning, Mode, Node, Observation, System, SystemWithModes,
    Violation, limit,
};
#[doc(hidden)]
pub use shakedown_workloads::{
    Append, Bank, Cart, Check, Comments, Counter, FinalRead, Invocation, Invoke, Kv, ListAppend, LongFork, OpenLoad,
    Operations, Outcome, Registers, RequestOperation, Requests, RwRegister, Saga, Set, Workload, WriteSkew, append,
    bank, cart, comments, counter, kv, long_fork, operations, registers, requests, saga, set, txn, write_skew,
};
#[doc(hidden)]
pub use {serde_json, tokio, tracing};

#[doc(hidden)]
pub use crate::engine::{ClaimFor, Unsimulated, catalogue, faults, fs, net, plan, scenario, traceparent};

// Earlier names.
#[doc(hidden)]
pub use shakedown_system::{self as door, Family};
#[doc(hidden)]
pub use shakedown_workloads::Look;

// Internals that release 0.2.0 offered without documentation.
#[cfg(feature = "systems")]
#[doc(hidden)]
pub use shakedown_built_in::explore;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub use shakedown_cli::{self as cli, compat::compare, compat::turning};
#[doc(hidden)]
pub use shakedown_engine::{
    campaign, capture, chance, clients, determinism, experiments, explain, judge, nemesis, runner, shrink, untyped,
};

#[doc(hidden)]
pub mod simulation {
    pub use shakedown_simulator::simulation::disk::{self, file_system};
    pub use shakedown_simulator::simulation::engines as engine;
    pub use shakedown_simulator::simulation::host::{
        self, self as ground, current, host_context, host_context as stage, machine, process, real_resources,
        second_process, shared, time,
    };
    pub use shakedown_simulator::simulation::network::{fabric, mailboxes, sockets, streams};
    pub use shakedown_simulator::simulation::scheduling::schedules;
    pub use shakedown_simulator::simulation::trace::{event, spans, tap};
}
