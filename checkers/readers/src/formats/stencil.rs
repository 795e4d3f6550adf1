//! The fast path for records of any form, in JSON, EDN and tables. A stencil is the text of a decoded record, with holes
//! for the contents that the decoder has only copied. A later record with the same text around the holes means the same.
//!
//! ```text
//!   {"client":3,"op":"cas","args":[4,"b"],"ok":true,"start":10,"end":25}      a record
//!   {"client":_,"op":"cas","args":[_,___],"ok":true,"start":__,"end":__}      its stencil
//! ```
//!
//! Zeros, nulls and whatever a rule compares stay in the text, so records that differ in them have other stencils. All
//! other records are left to the decoder, without an error. A property test checks that both agree.

mod holes;
mod learning;
mod template;
mod trie;

use std::ops::Range;

use shakedown_history::{EventType, Value};

use super::batched::{BatchedValue, Lists};
use super::decoder::Decoder;
use crate::mapping::Found;
use crate::proposal::{Counter, Objects};
use crate::records::{Cell, Syntax};
use holes::{Contents, Hole};
use template::Template;
use trie::{Fit, Trie};

/// The stencils of one text. They refer to the counters of one survey, and must be dropped with it.
#[derive(Default)]
pub(crate) struct Stencils {
    trie: Trie,
    stencils: Vec<Stencil>,
    /// The number of records that have matched, and of those from which a stencil was to be made.
    matches: usize,
    attempts: usize,
}

pub(crate) struct Stencil {
    /// The holes that do not admit all contents of their class, each with its position.
    choosy_holes: Vec<(usize, Hole)>,
    /// The value that a missing key reads as. It fits no hole.
    missing: Option<Value>,
    /// The unused fields, and the key under which the survey counts them.
    counted: Vec<(Counter, Span)>,
    counted_key: Option<Span>,
    /// The number of line breaks in the text.
    lines: u32,
    pub meaning: Meaning,
}

/// The result of the decoder, with places in the text instead of their contents.
pub(crate) struct Meaning {
    /// As the source writes it, and under the name that the mapping gives it. A transaction may have no word.
    pub word: Option<Box<str>>,
    pub function: Box<str>,
    pub event_type: EventType,
    pub key: Option<Template>,
    pub argument: Template,
    pub completion: Template,
    pub process: Option<Field>,
    pub start: Option<Field>,
    pub end: Option<Field>,
    pub duration: Option<Field>,
    pub time: Option<Field>,
    pub index: Option<Field>,
    pub node: Option<Field>,
}

/// A [`Found`] without its content.
pub(crate) struct Field {
    path: Box<str>,
    unit: Option<u64>,
    span: Span,
    /// Set if the stencil itself has a zero here.
    is_zero: bool,
}

/// The place of a cell in any record that fits a stencil.
struct Span {
    start: Anchor,
    end: Anchor,
    syntax: Syntax,
    /// Set if the cell is just one hole, for an integer or a quoted text.
    hole: Option<usize>,
}

/// The position that lies `offset` bytes behind the first `holes` holes.
#[derive(Clone, Copy)]
struct Anchor {
    holes: usize,
    offset: usize,
}

/// A record that fits a stencil.
pub(crate) struct Match<'m, 't> {
    pub meaning: &'m Meaning,
    /// The offset of the record, and the number of line breaks since the first one that matched.
    pub at: usize,
    pub lines_before: u32,
    contents: &'m Contents<'t>,
}

/// The records that were added in a row.
pub(crate) struct Run {
    pub records: u64,
    /// The offset of the next record.
    pub end: usize,
}

impl Stencils {
    /// Passes the records from this offset on to `add`, until one fits no stencil, or `add` leaves it to the decoder.
    #[inline]
    pub(crate) fn read<M: AsMut<Decoder>>(
        &mut self,
        text: &str,
        at: usize,
        model: &mut M,
        mut add: impl FnMut(&mut M, &Match<'_, '_>) -> Option<()>,
    ) -> Run {
        let mut run = Run { records: 0, end: at };
        let mut lines_before = 0;
        let mut contents = Contents::new(text);

        while let Some(Fit { stencil: position, end }) = self.trie.find(run.end, &mut contents) {
            let stencil = &self.stencils[position];
            let record = Match { meaning: &stencil.meaning, at: run.end, lines_before, contents: &contents };
            if !stencil.admits(&contents, model.as_mut()) || add(model, &record).is_none() {
                break;
            }
            stencil.count_unused(&contents, model.as_mut());

            // A row ends with its line, and an object may be an item of an array.
            let is_row = !text[..end].ends_with('}');
            let is_gap = |byte: &&u8| matches!(byte, b'\n' | b'\r') || !is_row && matches!(byte, b' ' | b',');
            let gap = &text.as_bytes()[end..][..text.as_bytes()[end..].iter().take_while(is_gap).count()];
            lines_before += stencil.lines + gap.iter().map(|byte| u32::from(*byte == b'\n')).sum::<u32>();
            run = Run { records: run.records + 1, end: end + gap.len() };
        }

        self.matches += run.records as usize;
        #[cfg(test)]
        MATCHES.set(MATCHES.get() + run.records as usize);
        run
    }
}

impl Stencil {
    #[inline]
    fn admits(&self, contents: &Contents<'_>, decoder: &Decoder) -> bool {
        let missing = self.missing.as_ref();
        self.choosy_holes.iter().all(|(position, hole)| hole.admits(contents.text_of(*position), missing, decoder))
    }

    #[inline]
    fn count_unused(&self, contents: &Contents<'_>, decoder: &mut Decoder) {
        if self.counted.is_empty() {
            return;
        }

        let object = self.counted_key.as_ref().map(|key| key.object(contents));
        for (counter, span) in &self.counted {
            span.with_text(contents, |text| decoder.proposer.survey.count(*counter, text, object));
        }
    }
}

impl Match<'_, '_> {
    #[inline]
    pub(crate) fn found<'f>(&'f self, field: &'f Option<Field>) -> Option<Found<'f>> {
        let Field { path, unit, span, .. } = field.as_ref()?;
        Some(Found { path, cell: span.cell(self.contents), unit: *unit })
    }

    /// The number in a field, if it is a whole one. A time is in nanoseconds.
    #[inline]
    pub(crate) fn integer(&self, field: &Field) -> Option<u64> {
        if field.is_zero {
            return Some(0);
        }
        self.contents.integer(field.span.hole?)?.cast_unsigned().checked_mul(field.unit.unwrap_or(1))
    }

    #[inline]
    pub(crate) fn store(&self, template: &Template, lists: &mut Lists) -> BatchedValue {
        template.store(self.contents, lists)
    }

    /// Appends a packed value, and returns the range of its bytes.
    #[inline]
    pub(crate) fn pack(&self, template: &Template, lists: &mut Lists) -> Range<usize> {
        let begin = lists.bytes.len();
        template.pack(self.contents, lists);
        begin..lists.bytes.len()
    }
}

impl Field {
    pub(crate) fn is_bare(&self) -> bool {
        self.span.syntax == Syntax::Bare
    }
}

impl Span {
    #[inline]
    fn with_text<T>(&self, contents: &Contents<'_>, use_text: impl FnOnce(&str) -> T) -> T {
        match self.hole {
            Some(hole) => use_text(contents.unquoted(hole)),
            None => use_text(&self.cell(contents).text()),
        }
    }

    /// The hash of the cell as a key.
    #[inline]
    fn object(&self, contents: &Contents<'_>) -> u64 {
        match self.hole.and_then(|hole| contents.integer(hole)) {
            Some(number) => Objects::hash_of_number(number),
            None => self.with_text(contents, Objects::hash_of_text),
        }
    }

    #[inline]
    fn cell<'t>(&self, contents: &Contents<'t>) -> Cell<'t> {
        let [start, end] = [self.start, self.end].map(|anchor| contents.end_of_holes(anchor.holes) + anchor.offset);
        self.syntax.cell(&contents.text[start..end])
    }
}

#[cfg(test)]
thread_local! {
    /// The records that have fitted a stencil on this thread.
    static MATCHES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

#[cfg(test)]
mod tests;
