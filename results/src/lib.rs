//! The outputs of a run: its directory, reports, exports and terminal text. The harness passes in what it has measured
//! and judged; this crate only stores and presents it.
//!
//! Each module imports only those above it.
//!
//! | module | content |
//! | --- | --- |
//! | `packed` | compresses the data of pages |
//! | [`record`] | the result of a run, its trace and its spans; the tally of a campaign |
//! | [`explain`] | the cause of a failure, its proof and its message diagram |
//! | [`terminal`] | the summary of a failure, and the table of a campaign |
//! | [`page`] | `report.html` of a run, and `index.html` of a campaign |
//! | [`store`] | the directory of a run, and the journal of a campaign |
//! | `export` | the formats of CI systems and of other tools |
//! | `kept_junit` | the report on the kept failures of a Rust test |
//! | `comparison` | the results of `compare`, as data, text and a page |
//!
//! Start with [`record`], which defines the result of a run.

#![warn(unreachable_pub)]
#![cfg_attr(not(feature = "exports"), allow(dead_code, reason = "only exports use some functions"))]

#[cfg(feature = "exports")]
pub mod comparison;
pub mod explain;
#[cfg(feature = "exports")]
pub mod export;
mod kept_junit;
mod packed;
pub mod page;
pub mod record;
pub mod store;
pub mod terminal;

use shakedown_record::text;

pub use explain::events::{describe_events, event_words};
pub use explain::probing::lines as probe_lines;
pub use explain::verdict::{ATOMIC_WRITES, DURABLE_WRITES, SERIAL_WRITES, TESTS_PASS};
pub use kept_junit::kept_junit;
pub use page::totals::EXPECTED_TOTAL;
pub use record::percentile::{jepsen_quantile, percentile};
#[doc(no_inline)]
pub use record::tally::Tally;
#[doc(no_inline)]
pub use record::trace::TraceLine;
pub use record::versions::MixedVersions;
#[doc(no_inline)]
pub use record::{
    AnomalyRecord, ClaimRecord, EdgeRecord, ExplanationRecord, FaultRecord, Fork, Marks, Messages, OrderRecord,
    Outcomes, Phases, Place, PlantedBug, RUN_SCHEMA, RefusalRecord, RuledOut, RunRecord, ShrunkRecord, TurningPoint,
    VerdictWord, ZoneRecord,
};
pub use text::nouns::fault_noun;
pub use text::visible;
pub use text::{plural, prefix};

/// The level for traces and pages. With the default of 6, compression is the largest part of writing a run.
const COMPRESSION: flate2::Compression = flate2::Compression::new(2);
