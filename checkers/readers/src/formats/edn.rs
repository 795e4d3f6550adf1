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
mod plain;
mod sequence;

use super::batch::{Batch, BatchedEvent};
use crate::edn::value::{Depth, Forms};

pub(crate) use sequence::Edn;

/// Reads an event that ends a line of a log, after any prefix.
pub(crate) fn event_in(line: &str, batch: &mut Batch) -> Option<BatchedEvent> {
    let begin = line.find("{:")?;
    let mut forms = Forms::new(&line[begin..]);
    let (at, token) = forms.first_token(Depth::TOP).ok()?;
    let known = batch.lists.bytes.len();
    // The rest of the line may hold another event, which would be lost.
    let closes = |rest: &str| rest.chars().all(|char| char.is_whitespace() || "}])\"',".contains(char));
    if let Ok(Some(event)) = forms.event(at, token, batch)
        && closes(&line[begin + forms.at()..])
    {
        return Some(event);
    }

    batch.lists.bytes.truncate(known);
    None
}

#[cfg(test)]
mod tests;
