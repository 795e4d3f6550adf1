//! The simulator of Shakedown: it draws a plan from a seed, runs it in a simulated cluster, and judges the run. It knows
//! nothing of pages or saved runs. Use it through the package `shakedown`, which re-exports what is stable.
//!
//! ```text
//!   seed ──search──► plan ──runner──► execution ──judge──► record
//! ```
//!
//! A run is a pure function of its plan: the same plan gives the same history and the same trace, byte for byte.
//! Start at [`run::runner`], which has the loop of a run.
//!
//! Each folder imports only the folders above it in this table.
//!
//! | folder | content |
//! | --- | --- |
//! | [`simulation`] | hosts, network, disks and traces, and the engines that step them |
//! | [`faults`] | each kind of fault: its parameters and its effect |
//! | [`plan`] | everything that a run depends on, as data |
//! | [`search`] | draws a plan from a seed |
//! | [`stand_ins`] | the services on which a tested one depends |
//! | [`run`] | executes one plan, and judges it |

#![warn(unreachable_pub)]

pub mod faults;
pub mod plan;
pub mod run;
pub mod search;
pub mod simulation;
pub mod stand_ins;

/// False if this package was compiled without optimisation, which makes runs many times slower.
pub fn is_optimised() -> bool {
    env!("SHAKEDOWN_OPT_LEVEL") != "0"
}
