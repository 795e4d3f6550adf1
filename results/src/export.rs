//! Runs and campaigns in the formats of other tools: reports for CI systems, traces, metrics and Jepsen's store.

mod ci;
mod drawing;
pub mod jepsen;
pub mod openmetrics;
pub mod otlp;
pub(crate) mod perfetto;
pub mod shiviz;

pub use ci::{Reports, code_quality, in_markdown, sarif};
pub use ci::{annotations_of_evidence, annotations_of_kept};
pub use drawing::{Drawing, draw, draw_final_metrics, trace_of};
