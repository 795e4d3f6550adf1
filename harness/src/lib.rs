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

pub mod catalogue;
#[cfg(feature = "systems")]
#[doc(hidden)]
pub mod explore;
pub mod faults;
pub mod fs;
mod operator;
pub mod plan;
pub mod prelude;
pub mod scenario;
mod shell;
pub mod stand_ins;
mod test;

#[doc(hidden)]
pub mod campaign;
#[doc(hidden)]
pub mod chance;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub mod cli;
#[doc(hidden)]
pub mod clients;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub mod compare;
#[doc(hidden)]
pub mod determinism;
#[doc(hidden)]
pub mod judge;
#[doc(hidden)]
pub mod nemesis;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod shrink;
#[doc(hidden)]
pub mod simulation;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub mod turning;
#[doc(hidden)]
pub mod untyped;

pub use shakedown_checkers::{self as checkers, Claim, Level, Rule};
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
pub use simulation::machine::Schedules;
pub use simulation::spans::traceparent;
pub use test::{ClaimFor, Recovers, Summary, Test, TestFailure, test};
/// Simulated TCP and UDP: use these in a service in place of `tokio::net`.
pub mod net {
    pub use crate::simulation::streams::{OwnedReadHalf, OwnedWriteHalf, TcpListener, TcpStream};
    pub use turmoil::net::{UdpSocket, lookup_host};
}
pub use {serde_json, tokio, tracing};
