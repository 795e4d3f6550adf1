//! The formats of histories. Each parses text into a [`Batch`](batch::Batch) of events.

pub(crate) mod accesses;
pub(crate) mod batch;
pub(crate) mod batched;
pub(crate) mod calls;
pub(crate) mod column;
pub(crate) mod debug_output;
pub(crate) mod decoder;
mod decoding;
pub(crate) mod detail;
pub(crate) mod edn;
pub(crate) mod event_type;
pub(crate) mod events;
pub(crate) mod export;
mod grammar;
pub(crate) mod layout;
pub(crate) mod log;
pub(crate) mod missing_columns;
pub(crate) mod names;
pub(crate) mod notation;
pub(crate) mod predictions;
pub(crate) mod rebalances;
pub(crate) mod sessions;
pub(crate) mod stencil;
pub(crate) mod tools;
mod usual;
pub(crate) mod vocabulary;
