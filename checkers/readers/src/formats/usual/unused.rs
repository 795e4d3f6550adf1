//! The unused fields of one event in JSON, on their way from the fast parser to the survey.

use crate::formats::batch::{Batch, BatchedEvent};
use crate::formats::extras::Positions;
use crate::proposal::Objects;

#[derive(Default)]
pub(crate) struct Unused<'a> {
    /// The position of each name in [`Batch::extras`], and its content. Consecutive events reuse the list.
    fields: Vec<(usize, &'a str)>,
    positions: Positions,
}

impl<'a> Unused<'a> {
    pub(super) fn clear(&mut self) {
        self.fields.clear();
        self.positions = 0;
    }

    #[inline(always)]
    pub(super) fn push(&mut self, position: u8, content: &'a str) {
        self.fields.push((position.into(), content));
        self.positions |= 1 << position;
    }

    /// Counts all unused fields. Counts none, and returns `None`, if the decoder must see the event.
    pub(super) fn count(&self, event: &BatchedEvent, batch: &mut Batch) -> Option<()> {
        if self.fields.is_empty() {
            return Some(());
        }

        let counters = batch.extras.counters(event.function, event.event_type)?;
        if self.positions & !counters.known != 0 || event.process.is_nemesis(&batch.names) {
            return None;
        }
        if batch.decoder.declared.is_none() {
            let object = event.key.and_then(|key| Objects::of(batch.lists.item(key)));
            for &(position, content) in &self.fields {
                batch.decoder.proposer.survey.count(counters.at[position], content, object);
            }
        }
        Some(())
    }
}
