//! The engine of Shakedown: it draws plans, runs them in a simulated cluster, judges the runs and reduces failures.
//! Tests use it through the package `shakedown`, which re-exports what is stable.
//!
//! ```text
//!   seed ──search──► plan ──run──► verdict ──failure──► minimal plan and explanation
//! ```
//!
//! A run is a pure function of its plan: the same plan gives the same history and the same trace, byte for byte.
//!
//! Each folder imports only the folders above it in this table.
//!
//! | folder | content |
//! | --- | --- |
//! | `simulation` | hosts, network, disks and traces, and the engines that step them |
//! | `faults` | each kind of fault: its parameters and its effect |
//! | `plan` | everything that a run depends on, as data |
//! | `search` | draws a plan from a seed |
//! | `stand_ins` | the services on which a tested one depends |
//! | `run` | executes one plan, and judges it |
//! | `campaign` | runs many plans |
//! | `failure` | reduces, explains and keeps a failing run |
//! | `test` | [`Test`], which does all this for your own system |

mod compat;
pub mod faults;
pub mod plan;
pub mod stand_ins;
mod test;

// For the other packages of Shakedown.
#[doc(hidden)]
pub mod campaign;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod run;
#[doc(hidden)]
pub mod search;
#[doc(hidden)]
pub mod simulation;

pub use compat::*;
#[doc(inline)]
pub use simulation::{scheduling::schedules::Schedules, trace::spans::traceparent};
#[doc(hidden)]
pub use test::parse_shard;
#[doc(inline)]
pub use test::{ClaimFor, FailureKind, Recovers, Summary, Test, TestFailure, test};
