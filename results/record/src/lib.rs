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

#![warn(unreachable_pub)]

mod campaign_coverage;
pub mod coverage;
pub mod evidence;
mod example;
pub mod fault_description;
pub mod kept;
pub mod migrate;
pub mod names;
pub mod nemesis;
pub mod percentile;
pub mod probing;
pub mod programs;
pub mod replay;
mod run;
pub mod saturation;
pub mod severity;
pub mod spans;
pub mod step;
pub mod tally;
pub mod text;
pub mod trace;
pub mod traffic;
pub mod versions;

pub use run::*;
