//! The fast path for whole operations and for the rows of tables. A stencil is the text of a decoded record, with holes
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

use super::batch::Lists;
use super::decoder::Decoder;
use crate::mapping::Found;
use crate::proposal::{Counter, Objects};
use crate::records::Cell;
use holes::{Contents, Hole};
use template::Template;
use trie::Trie;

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
    holes: Vec<Hole>,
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
    /// As the source writes it, and under the name that the mapping gives it.
    pub word: Box<str>,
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
}

/// The place of a cell in any record that fits a stencil.
struct Span {
    start: Anchor,
    end: Anchor,
    is_bare: bool,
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
        let mut contents = Contents::of(text);

        while let Some((position, end)) = self.trie.find(run.end, &mut contents) {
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
        let mut holes = self.holes.iter().enumerate();
        holes.all(|(nth, hole)| hole.admits(|| contents.text_of(nth), self.missing.as_ref(), decoder))
    }

    #[inline]
    fn count_unused(&self, contents: &Contents<'_>, decoder: &mut Decoder) {
        if self.counted.is_empty() {
            return;
        }

        let object = self.counted_key.as_ref().map(|key| Objects::of_text(&key.cell(contents).text()));
        for (counter, span) in &self.counted {
            decoder.proposer.survey.count(*counter, &span.cell(contents).text(), object);
        }
    }
}

impl Match<'_, '_> {
    #[inline]
    pub(crate) fn found<'f>(&'f self, field: &'f Option<Field>) -> Option<Found<'f>> {
        let Field { path, unit, span } = field.as_ref()?;
        Some(Found { path, cell: span.cell(self.contents), unit: *unit })
    }

    /// The number in a field that is one hole for integers, if the name of the field has no unit.
    #[inline]
    pub(crate) fn integer(&self, field: &Field) -> Option<u64> {
        let Span { start, end, .. } = field.span;
        let is_one_hole = end.holes == start.holes + 1
            && end.offset == 0
            && self.contents.end_of_holes(start.holes) + start.offset == self.contents.start_of(start.holes);
        if is_one_hole && field.unit.is_none() {
            self.contents.integer(start.holes).map(i64::cast_unsigned)
        } else {
            None
        }
    }

    /// The number in a template that is one hole for integers.
    #[inline]
    pub(crate) fn integer_in(&self, template: &Template) -> Option<i64> {
        self.contents.integer(template.as_hole()?)
    }

    /// Appends a packed value, and returns the range of its bytes.
    #[inline]
    pub(crate) fn pack(&self, template: &Template, lists: &mut Lists) -> Range<usize> {
        let begin = lists.bytes.len();
        template.pack(self.contents, lists);
        begin..lists.bytes.len()
    }
}

impl Span {
    #[inline]
    fn cell<'t>(&self, contents: &Contents<'t>) -> Cell<'t> {
        let [start, end] = [self.start, self.end].map(|anchor| contents.end_of_holes(anchor.holes) + anchor.offset);
        cell_of(&contents.text[start..end], self.is_bare)
    }
}

#[inline]
fn cell_of(source: &str, is_bare: bool) -> Cell<'_> {
    if is_bare { Cell::bare(source) } else { Cell::Json(source) }
}

#[cfg(test)]
thread_local! {
    /// The records that have fitted a stencil on this thread.
    static MATCHES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

#[cfg(test)]
mod tests;
