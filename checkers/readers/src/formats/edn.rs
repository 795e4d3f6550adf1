//! Reader for histories in EDN, as Jepsen writes them: a vector or list of maps, or a sequence of maps.
//!
//! ```text
//!   text ──token──► Token ──value──► Value
//!                         └─event──► event
//! ```
//!
//! Events are built directly from the tokens, without an intermediate tree. A second parser (`plain.rs`) reads events
//! of the usual shape without tokens.

mod event;
mod number;
mod plain;
mod sequence;
mod text;
mod token;
mod value;

use super::batch::{Batch, BatchedEvent};
use value::Depth;

pub(crate) use sequence::Edn;
pub(crate) use value::Forms;

/// Reads the event at a byte offset of a text. Returns the offset of its end, too.
pub(crate) fn event_at(text: &str, at: usize, batch: &mut Batch) -> Option<(BatchedEvent, usize)> {
    let mut forms = Forms::new(&text[at..]);
    let (begin, token) = forms.first_token(Depth::TOP).ok()?;
    let event = forms.event(begin, token, batch).ok()?;
    Some((event, at + forms.at()))
}

#[cfg(test)]
mod tests;
