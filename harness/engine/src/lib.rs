//! The engine of Shakedown: it draws plans, runs them in a simulated cluster, judges the runs and reduces failures.
//! Tests use it through the package `shakedown`, which re-exports what is stable.
//!
//! ```text
//!   seed ──scenario──► Plan ──runner──► Execution ──judge──► RunRecord ──► results/runs/NAME/
//!                       ▲       │
//!            plan.json ─┘       ├── simulation   hosts, network, disks, traces
//!                               ├── nemesis      starts and ends each fault of the plan
//!                               ├── operator     sends the commands of faults, such as membership changes
//!                               ├── ending       reads everything after the faults, then writes
//!                               └── clients      invoke the planned operations and record the outcomes
//! ```
//!
//! A run is a pure function of its plan: the same plan gives the same history and the same trace, byte for byte.
//!
//! To learn how it works, read `plan.rs`, `spec.rs`, `runner.rs`, `nemesis.rs` and `simulation.rs`, in that order.

pub mod catalogue;
pub mod faults;
pub mod fs;
pub mod net;
mod operator;
pub mod plan;
pub mod scenario;
pub mod stand_ins;
mod test;
mod variants;

// For the other packages of Shakedown.
#[doc(hidden)]
pub mod campaign;
#[doc(hidden)]
pub mod capture;
#[doc(hidden)]
pub mod chance;
#[doc(hidden)]
pub mod clients;
#[doc(hidden)]
pub mod determinism;
#[doc(hidden)]
pub mod ending;
#[doc(hidden)]
pub mod experiments;
#[doc(hidden)]
pub mod explain;
#[cfg(unix)]
#[doc(hidden)]
pub mod installed;
#[doc(hidden)]
pub mod judge;
#[doc(hidden)]
pub mod kept;
#[doc(hidden)]
pub mod migrations;
#[doc(hidden)]
pub mod nemesis;
#[doc(hidden)]
pub mod reproduce;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod shell;
#[doc(hidden)]
pub mod shrink;
#[doc(hidden)]
pub mod simulation;
#[doc(hidden)]
pub mod spec;
#[doc(hidden)]
pub mod untyped;

#[doc(inline)]
pub use simulation::{schedules::Schedules, spans::traceparent};
#[doc(hidden)]
pub use test::parse_shard;
#[doc(inline)]
pub use test::{ClaimFor, Recovers, Summary, Test, TestFailure, test};
