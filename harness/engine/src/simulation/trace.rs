//! The recording of a run: events, their causes, the content of messages, and the parts of the simulation that it used.

pub mod event;
pub mod spans;
pub mod tap;
pub(crate) mod usage;
