//! Reader for histories in EDN, as Jepsen writes them: a vector or list of maps, or a sequence of maps.
//!
//! ```text
//!   text ──token──► Token ──value──► Value
//!                         └─event──► event
//! ```
//!
//! Events are built directly from the tokens, without an intermediate tree. The [fast paths](super::grammar) read
//! most events without tokens.

pub(super) mod event;
mod sequence;

pub(crate) use sequence::Edn;

#[cfg(test)]
mod tests;
