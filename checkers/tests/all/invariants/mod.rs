//! Compares every invariant with its definition on many small histories.
//!
//! `SHAKEDOWN_HISTORIES` sets the number of histories per test. A failure prints the seed and the history. Each
//! definition implements the first sentence of the checker's documentation directly, without regard to cost, and
//! returns the names of the expected anomalies.

mod atomic_commitment;
mod bank;
mod comments;
mod convergence;
mod counter;
mod definition;
mod freshness;
mod histories;
mod kafka;
mod keyed;
mod long_fork;
mod monotonic;
mod planted;
mod queue;
mod saga;
mod sets;
mod sound;
mod staleness;
mod stream;
mod unique_ids;
mod workloads;
