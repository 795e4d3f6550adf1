//! Explains a failure: its cause, the operations that prove it, and the messages that led to it. Pages and the terminal
//! show the same explanation.

pub mod cause;
pub(crate) mod client_labels;
pub(crate) mod cycle;
pub mod diagram;
pub(crate) mod events;
pub mod explanation;
pub(crate) mod long_values;
pub(crate) mod nearest;
mod phrases;
pub(crate) mod probing;
pub(crate) mod roles;
pub(crate) mod transactions;
pub(crate) mod verdict;
pub(crate) mod witness;
