//! The unused fields of one event in JSON, on their way from the fast parser to the survey.

use crate::formats::batch::{Batch, BatchedEvent};
use crate::records::Cell;
use crate::survey::{Context, Texts};

/// For each field, the position of its name in [`Batch::extras`], and its content. Consecutive events reuse the list.
#[derive(Default)]
pub struct Unused<'a>(Vec<(usize, &'a str)>);

impl<'a> Unused<'a> {
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    #[inline(always)]
    pub(super) fn push(&mut self, position: u8, content: &'a str) {
        self.0.push((position.into(), content));
    }

    /// Passes all unused fields to the survey. Passes none, and returns `None`, if the full parser must see the event.
    pub(super) fn survey(&self, json: &str, event: &BatchedEvent, batch: &mut Batch) -> Option<()> {
        if self.0.is_empty() {
            return Some(());
        }

        let function = batch.names.get(event.function);
        let context = Context {
            at: event.at as usize,
            function: batch.renaming.function(function).unwrap_or(function),
            event_type: event.event_type,
            texts: &|| texts_in(json),
            states_outcome: true,
            lacks_time: event.time.is_none() && event.index.is_none(),
        };

        let slots = batch.extras.slots(event.function, event.event_type)?;
        if event.process.is_nemesis(&batch.names)
            || self.0.iter().any(|&(position, content)| slots.get(position, content).is_none())
        {
            return None;
        }

        for &(position, content) in &self.0 {
            batch.survey.add_at(slots.get(position, content)?, content, &context);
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
