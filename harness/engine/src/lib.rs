//! The engine of Shakedown: it runs campaigns in the simulator, and reduces, explains and keeps their failures. Tests use
//! it through the package `shakedown`, which re-exports what is stable.
//!
//! ```text
//!   seed ──simulator──► plan and verdict ──failure──► minimal plan and explanation
//! ```
//!
//! A run is a pure function of its plan: the same plan gives the same history and the same trace, byte for byte.
//!
//! Each folder imports only the folders above it in this table. Plans, faults and the runner come from the package
//! `shakedown-simulator`.
//!
//! | folder | content |
//! | --- | --- |
//! | [`catalogue`] | pairs a system with a workload; every run starts here |
//! | `reproduce` | the interface for replaying and reducing a plan |
//! | `campaign` | runs many plans |
//! | `failure` | reduces, explains and keeps a failing run |
//! | `test` | [`Test`], which does all this for your own system |

#![warn(unreachable_pub)]

pub mod campaign;
pub mod catalogue;
pub mod failure;
pub mod reproduce;
mod test;

pub use test::parse_shard;
pub use test::{ClaimFor, FailureKind, Recovers, Summary, Test, TestFailure, test};
