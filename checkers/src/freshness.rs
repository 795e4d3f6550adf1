//! **Reads that miss acknowledged writes,** in histories that remove nothing and write no value twice. Comparisons use
//! it to measure how stale a mode is, and to show a guarantee that the mode does not claim.
//!
//! Unlike [`invariants::staleness`](crate::invariants::staleness), it covers sets and lists, and judges single reads.

mod reads;
mod writes;

pub use reads::Reads;
pub use writes::Writes;
