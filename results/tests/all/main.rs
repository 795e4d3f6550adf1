//! Tests of the pages and files that users see. They form a single binary to save link time.

#![allow(clippy::unwrap_used, reason = "what is missing from a page fails its test")]

mod campaigns;
mod cause;
mod comparison;
mod diagram;
mod edges;
mod exports;
#[path = "../fixtures/mod.rs"]
mod fixtures;
mod journal;
mod outline;
mod owned;
mod page;
mod schema;
mod tally;
mod terminal;
