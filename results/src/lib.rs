//! The outputs of a run: its directory, reports, exports and terminal text. The harness passes in what it has measured
//! and judged; this crate only stores and presents it.
//!
//! ```text
//!   harness ──RunRecord, History, TraceLine, plan──► directory      plan.json history.jsonl trace.jsonl …
//!                                                    page           report.html
//!                                                    terminal       the summary of a failure
//!                                                    cause          why it failed, in one sentence
//!                                                    otlp, …        the run for other tools
//!   each RunRecord ────────────────────────────────► journal        runs.jsonl, for resuming a campaign
//!   all RunRecords ──────────────── tally ─────────► index          index.html
//!                                                    terminal       a table
//! ```
//!
//! Start with [`record`], which defines the result of a run.

#![cfg_attr(not(feature = "exports"), allow(dead_code, reason = "only exports use some functions"))]

#[cfg(feature = "exports")]
mod bound;
pub mod cause;
#[cfg(feature = "exports")]
pub mod comparison;
#[doc(hidden)]
pub mod diagram;
pub mod directory;
#[doc(hidden)]
pub mod explanation;
#[cfg(feature = "exports")]
pub mod export;
#[cfg(feature = "exports")]
mod failures;
#[cfg(feature = "exports")]
pub mod index;
#[cfg(feature = "exports")]
pub mod jepsen;
pub mod journal;
#[doc(hidden)]
pub mod kept;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod nemesis;
#[cfg(feature = "exports")]
pub mod openmetrics;
#[cfg(feature = "exports")]
pub mod otlp;
#[doc(hidden)]
pub mod owned;
pub mod page;
mod percentile;
#[cfg(feature = "exports")]
pub mod perfetto;
#[doc(hidden)]
pub mod real;
pub mod record;
#[doc(hidden)]
pub mod replay;
pub mod saturation;
#[cfg(feature = "exports")]
pub mod shiviz;
pub mod spans;
pub mod tally;
pub mod terminal;
pub mod trace;
#[doc(hidden)]
pub mod traffic;
mod transactions;
mod versions;
#[doc(hidden)]
pub mod worth;

#[doc(hidden)]
pub use page::happened::{describe_events, event_words};
#[doc(hidden)]
pub use page::text::plural;
pub use page::text::visible;
#[doc(hidden)]
pub use page::totals::EXPECTED_TOTAL;
pub use page::witness::letter;
#[doc(hidden)]
pub use percentile::percentile;
pub use record::{
    AnomalyRecord, ClaimRecord, EdgeRecord, ExplanationRecord, FaultRecord, Fork, Messages, OrderRecord, Outcomes,
    Phases, Place, PlantedBug, RUN_SCHEMA, RefusalRecord, RuledOut, RunRecord, ShrunkRecord, TurningPoint, VerdictWord,
    ZoneRecord,
};
pub use tally::Tally;
pub use trace::TraceLine;
pub use versions::MixedVersions;

/// The level for traces and pages. With the default of 6, compression is the largest part of writing a run.
const COMPRESSION: flate2::Compression = flate2::Compression::new(2);
