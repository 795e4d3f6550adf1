//! The events of one piece of text, before they are added to a history.

use super::batched::{BatchedEvent, Lists};
use super::decoder::Decoder;
use super::names::Names;
use super::predictions::ByNotation;
use super::stencil::Stencils;
use crate::records::Tally;
use crate::records::date_order::{DateOrder, Dates};
use crate::renaming::Renaming;

/// The events of a piece of text, in order.
#[derive(Default)]
pub(crate) struct Batch {
    pub events: Vec<BatchedEvent>,
    pub names: Names,
    pub nodes: Names,
    pub lists: Lists,
    pub tally: Tally,
    pub decoder: Decoder,
    /// True if some value is packed with its details.
    pub has_packed_values: bool,
    /// The order of the whole text, if it is known.
    pub date_order: Option<DateOrder>,
    pub dates: Dates,
    /// True if some time has no date.
    pub has_times_of_day: bool,
    /// True if some value was text without a type, as in a table.
    pub has_bare_values: bool,
    /// The first time as the source writes it, if it has a format of its own.
    pub time: Option<Box<str>>,
    /// New names for fields and functions.
    pub renaming: Renaming,
    pub stencils: Stencils,
    pub predictions: ByNotation,
}

impl Batch {
    pub(crate) fn new(renaming: &Renaming, decoder: &Decoder) -> Batch {
        Batch { renaming: renaming.clone(), decoder: decoder.clone(), ..Batch::default() }
    }

    pub(crate) fn clear(&mut self) {
        self.events.clear();
        self.names.clear();
        self.nodes.clear();
        self.predictions = ByNotation::default();
        self.lists.bytes.clear();
        self.lists.plain.clear();
        self.lists.may_spell_numbers = false;
        self.tally = Tally::default();
        self.decoder.proposer.take_survey();
        self.stencils = Stencils::default();
        self.time = None;
        self.dates = Dates::default();
    }
}
