//! The unused fields of one event in JSON, on their way from the fast parser to the survey.

use crate::formats::batch::{Batch, BatchedEvent};
use crate::formats::extras::Positions;
use crate::records::Cell;
use crate::survey::{Context, Texts};

#[derive(Default)]
pub struct Unused<'a> {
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

    /// Passes all unused fields to the survey. Passes none, and returns `None`, if the full parser must see the event.
    /// `end` is the offset after the event in `text`.
    pub(super) fn survey(&self, text: &str, end: usize, event: &BatchedEvent, batch: &mut Batch) -> Option<()> {
        if self.fields.is_empty() {
            return Some(());
        }

        let at = event.at as usize;
        let function = batch.names.get(event.function);
        let context = Context {
            at,
            function: batch.renaming.function(function).unwrap_or(function),
            event_type: event.event_type,
            texts: &|| texts_in(&text[at..end]),
            states_outcome: true,
            lacks_time: event.time.is_none() && event.index.is_none(),
        };

        let slots = batch.extras.slots(event.function, event.event_type)?;
        let are_unused = slots.always_have(self.positions)
            || self.fields.iter().all(|&(position, content)| slots.get(position, content).is_some());
        if !are_unused || event.process.is_nemesis(&batch.names) {
            return None;
        }

        for &(position, content) in &self.fields {
            batch.survey.add_at(slots.at(position), content, &context);
        }
        Some(())
    }
}

fn texts_in(json: &str) -> Texts {
    let fields = Cell::Json(json).fields().unwrap_or_default();
    let text = |name: &str| {
        let field = fields.iter().find(|field| field.name == name);
        field.map(|field| field.cell.text().into_owned()).unwrap_or_default()
    };
    Texts { process: text("process"), key: text("key"), value: text("value") }
}
