//! The records of runs, as plain data: verdicts, traces, spans and messages. The simulator writes them, and
//! `shakedown-results` stores and shows them.
//!
//! | module | content |
//! | --- | --- |
//! | `run` | [`RunRecord`], the result of one run. Start here |
//! | `trace`, `spans`, `traffic`, `step` | what happened in a run |
//! | `tally` | the totals of a campaign |
//! | `text` | formats times, numbers and untrusted text |
//!
//! Each other module reads one kind of fact from a record, such as how hard its faults struck.

#![doc(hidden)]

mod example;
#[doc(hidden)]
pub mod exercise;
#[doc(hidden)]
pub mod kept;
pub mod migrate;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod nemesis;
#[doc(hidden)]
pub mod percentile;
#[doc(hidden)]
pub mod programs;
#[doc(hidden)]
pub mod replay;
#[doc(hidden)]
pub mod rigour;
mod run;
pub mod saturation;
pub mod spans;
#[doc(hidden)]
pub mod step;
mod sufficiency;
pub mod tally;
#[doc(hidden)]
pub mod text;
pub mod trace;
#[doc(hidden)]
pub mod traffic;
#[doc(hidden)]
pub mod versions;
#[doc(hidden)]
pub mod worth;

pub use run::*;
