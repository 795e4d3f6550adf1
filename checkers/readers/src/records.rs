//! The one way from text to records with named fields. Histories, logs of requests and logs of locks share it.
//!
//! ```text
//!   text ──► lines   JSON, `name=value`, patterns ──┐
//!        └─► table   CSV, Markdown, aligned ────────┴─► Record ──presets, renaming──► Model
//!                │                                                                      │
//!                └────────────────► Tally: used, noise or not understood ◄──────────────┘
//! ```
//!
//! A [`Model`] only maps records to its events. It cannot skip a line: whatever it rejects is counted, and only lines
//! without any field of a record count as noise.

mod cell;
pub(crate) mod date_order;
pub(crate) mod dates;
mod fields;
mod first_object;
mod json_error;
mod lines;
pub(crate) mod moment;
pub(crate) mod outcome;
mod pattern;
mod presets;
mod record;
mod remains;
mod scan;
mod table;
mod tally;
mod times;

pub(crate) use crate::words::plain;
pub(crate) use cell::{Cell, Syntax};
pub(crate) use fields::{Field, Fields, Found, Lexicon, Meaning, Suspicion, named_in};
pub(crate) use first_object::{FirstObject, name_before};
pub(crate) use lines::{OF_LATER_LISTS, OUTER};
pub use pattern::Pattern;
pub(crate) use presets::{OF_LOCKS, OF_REQUESTS, Preset};
pub(crate) use record::{Named, Record};
pub(crate) use remains::CUT_OFF;
pub(crate) use scan::{Model, Rejection, Scan, Scanner, State, Vocabulary};
pub(crate) use table::Table;
pub(crate) use tally::{Ignored, Tally};
pub(crate) use times::{SECOND, Times, Timestamp, unit_name};
