//! The fast parser for the usual shape of an event: Jepsen's fields or those of a [`Dialect`], and known
//! [extras](super::extras), with integers, simple text and short lists. JSON and EDN each provide a [`Grammar`].
//!
//! It rejects everything else without an error. The full parser of the notation then decides if the event is valid.
//! Property tests check that both parsers agree.

mod dialect;
pub(crate) mod json;
mod learning;
mod unused;

use shakedown_history::{EventType, Item};

use super::batch::{Batch, BatchedEvent, BatchedValue, Lists, ParsedProcess, function_of, node_of};
use super::column::has_result;
use super::names::{Name, Names};
use super::predictions::{Field, GAPS, Next, Predictions};
use crate::mapping::{Found, Slot};
use crate::proposal::may_be_outcome;
use crate::records::Cell;
use dialect::Wording;

pub(crate) use dialect::Dialect;
pub(crate) use unused::Unused;

/// The maximum nesting of lists in a value.
pub(crate) const LISTS: usize = 4;
/// No function has this many arguments.
pub(crate) const LONG_LIST: usize = 4;

/// A position in a text.
#[derive(Clone, Copy)]
pub(crate) struct Cursor<'a> {
    text: &'a str,
    pub rest: &'a [u8],
}

impl<'a> Cursor<'a> {
    #[inline(always)]
    pub(crate) fn new(text: &'a str, at: usize) -> Cursor<'a> {
        Cursor { text, rest: &text.as_bytes()[at..] }
    }

    /// The offset in the text.
    #[inline(always)]
    pub(crate) fn at(&self) -> usize {
        self.text.len() - self.rest.len()
    }

    #[inline(always)]
    pub(crate) fn advance(&mut self, length: usize) {
        self.rest = &self.rest[length..];
    }

    /// Skips a word if it comes next. Inlined, so that a constant word is compared without a call.
    #[inline(always)]
    pub(crate) fn skip(&mut self, word: &str) -> bool {
        self.rest.strip_prefix(word.as_bytes()).map(|rest| self.rest = rest).is_some()
    }

    #[inline(always)]
    pub(crate) fn skip_all(&mut self, is_blank: impl Fn(u8) -> bool) {
        while let [byte, rest @ ..] = self.rest
            && is_blank(*byte)
        {
            self.rest = rest;
        }
    }

    /// Returns the next bytes, which must end with a whole character.
    #[inline(always)]
    pub(crate) fn take(&mut self, length: usize) -> &'a str {
        let begin = self.at();
        self.advance(length);
        &self.text[begin..begin + length]
    }
}

/// The parts of an event in one notation. Each function parses one at the cursor, or returns `None`.
pub(crate) trait Grammar {
    /// Returns the batch's predictions for this notation.
    fn predictions(batch: &mut Batch) -> &mut Predictions;

    /// Parses everything up to the next value, or to the end of the event. The first gap has the opening brace.
    fn gap(cursor: &mut Cursor<'_>, is_first: bool, batch: &Batch) -> Option<Next>;

    /// Parses an integer that is not negative.
    fn unsigned(cursor: &mut Cursor<'_>) -> Option<u64>;

    /// Parses a string or keyword.
    fn name<'a>(cursor: &mut Cursor<'a>) -> Option<&'a str>;

    fn event_type(cursor: &mut Cursor<'_>) -> Option<EventType>;

    fn process(cursor: &mut Cursor<'_>, names: &mut Names) -> Option<ParsedProcess>;

    /// Parses a value that is not a list. Sets the flag for a text that begins like a number.
    fn scalar<'a>(cursor: &mut Cursor<'a>, may_spell_numbers: &mut bool) -> Option<Item<'a>>;

    /// Packs a list, which may contain lists up to `depth` levels. Returns the cursor after it: a cursor that is passed by
    /// value stays in registers.
    fn list<'a>(cursor: Cursor<'a>, depth: usize, lists: &mut Lists) -> Option<Cursor<'a>>;
}

/// Parses the event at the cursor. Returns it with the cursor after it, or `None` if it does not have the usual shape.
/// Without `LEARNED`, it accepts only Jepsen's fields, and the compiler drops all work for others.
#[inline(always)]
pub(crate) fn event<'a, G: Grammar, const LEARNED: bool>(
    cursor: Cursor<'a>,
    unused: &mut Unused<'a>,
    batch: &mut Batch,
) -> Option<(BatchedEvent, Cursor<'a>)> {
    let known = batch.lists.bytes.len();
    let event = fields::<G, LEARNED>(cursor, unused, batch);
    if event.is_none() {
        batch.lists.bytes.truncate(known);
    }
    event
}

#[inline(always)]
fn fields<'a, G: Grammar, const LEARNED: bool>(
    mut cursor: Cursor<'a>,
    unused: &mut Unused<'a>,
    batch: &mut Batch,
) -> Option<(BatchedEvent, Cursor<'a>)> {
    let at = cursor.at() as u32;
    let (mut index, mut time, mut process, mut event_type) = (None, None, ParsedProcess::Missing, None);
    let (mut function, mut key, mut value, mut node) = (None, None, BatchedValue::Nil, None);
    let mut in_seconds = false;
    let mut seen = 0_u32;
    let mut wording = Wording::default();
    unused.clear();
    for position in 0..GAPS {
        let (field, learned) = match gap::<G>(&mut cursor, position, batch)? {
            Next::End => break,
            _ if position + 1 == GAPS => return None,
            Next::Field(field) => (field, None),
            Next::Learned(..) | Next::Extra(_) if !LEARNED => return None,
            Next::Learned(field, position) => {
                wording.names |= 1 << position;
                (field, Some(position))
            }
            Next::Extra(extra) => {
                let begin = cursor.at();
                let content = match G::scalar(&mut cursor, &mut false)? {
                    Item::Nil => "",
                    Item::Text(text) => text,
                    _ => &cursor.text[begin..cursor.at()],
                };
                unused.push(extra, content);
                continue;
            }
        };
        if seen & 1 << field as u32 != 0 {
            return None;
        }
        seen |= 1 << field as u32;
        match field {
            Field::Time if let Some(position) = learned => {
                let (moment, is_fractional) = learned_time::<G>(&mut cursor, position, batch)?;
                time = Some(moment);
                in_seconds = is_fractional;
            }
            Field::Type if learned.is_some() => {
                let (position, its_type) = batch.dialect.as_ref()?.event_type(G::name(&mut cursor)?)?;
                wording.event_type = position;
                event_type = Some(its_type);
            }
            Field::F if learned.is_some() && cursor.rest.starts_with(b"\":") => return None,
            Field::Value if let Some(position) = learned => value = learned_value::<G>(&mut cursor, position, batch)?,
            Field::Index => index = Some(G::unsigned(&mut cursor)?),
            Field::Time => time = Some(G::unsigned(&mut cursor)?),
            Field::Process => process = G::process(&mut cursor, &mut batch.names)?,
            Field::Type => event_type = Some(G::event_type(&mut cursor)?),
            Field::F => function = Some(function_at::<G>(&mut cursor, batch)?),
            Field::Key => key = Some(value_at::<G>(&mut cursor, &mut batch.lists)?),
            Field::Value => value = value_at::<G>(&mut cursor, &mut batch.lists)?,
            Field::Node => match G::scalar(&mut cursor, &mut false)? {
                Item::Nil => {}
                name => node = Some(node_of(name, &mut batch.nodes)?),
            },
        }
    }

    let function = match function {
        Some(function) => function,
        None => batch.names.id_of(function_of(batch.lists.item(value))?),
    };
    let lacks_value = seen & 1 << Field::Value as u32 == 0;
    let is_read = || {
        let word = batch.names.get(function);
        has_result(batch.renaming.function(word).unwrap_or(word))
    };
    // Only the decoder knows what a missing answer means.
    if lacks_value && event_type? == EventType::Ok && is_read() {
        return None;
    }

    let event = BatchedEvent {
        at,
        event_type: event_type?,
        process,
        function,
        index,
        time,
        in_seconds,
        key,
        value,
        error: None,
        is_final: false,
        node,
    };
    if LEARNED {
        if batch.dialect.as_ref().is_some_and(|dialect| !dialect.knows(&event, wording, &batch.lists)) {
            return None;
        }
        unused.count(&event, batch)?;
    }
    Some((event, cursor))
}

/// Parses a number, also with a fraction, or a date.
fn learned_time<G: Grammar>(cursor: &mut Cursor<'_>, position: u8, batch: &mut Batch) -> Option<(u64, bool)> {
    let begin = cursor.at();
    if cursor.rest.first() == Some(&b'"') {
        G::name(cursor)?;
    } else {
        G::unsigned(cursor)?;
        if let [b'.', b'0'..=b'9', ..] = cursor.rest {
            cursor.advance(1);
            cursor.skip_all(|byte| byte.is_ascii_digit());
        }
    }

    let unit = batch.dialect.as_ref()?.meaning(position).unit;
    batch.time_in(&Found { path: "", cell: Cell::Json(&cursor.text[begin..cursor.at()]), unit }).ok()
}

/// Leaves a result to the decoder if it may be a word for an outcome or a truth.
fn learned_value<G: Grammar>(cursor: &mut Cursor<'_>, position: u8, batch: &mut Batch) -> Option<BatchedValue> {
    let value = value_at::<G>(cursor, &mut batch.lists)?;
    let is_result = batch.dialect.as_ref()?.meaning(position).slot == Slot::Result;
    match batch.lists.item(value) {
        Item::Text("True" | "TRUE" | "False" | "FALSE") => None,
        Item::Text(word) if is_result && may_be_outcome(word, &batch.renaming) => None,
        _ => Some(value),
    }
}

impl Batch {
    /// The meaning of a name for the fast parser.
    pub(super) fn field_named(&self, name: &str) -> Option<Next> {
        let extra = || self.extras.position(name).map(|position| Next::Extra(position as u8));
        match &self.dialect {
            Some(dialect) => dialect.field(name).map(|(position, field)| Next::Learned(field, position)).or_else(extra),
            None => extra().or_else(|| Field::named(name).map(Next::Field)),
        }
    }
}

#[inline(always)]
fn gap<G: Grammar>(cursor: &mut Cursor<'_>, position: usize, batch: &mut Batch) -> Option<Next> {
    let next;
    (cursor.rest, next) = match G::predictions(batch).gap(position, cursor.rest) {
        Some(known) => known,
        None => learn_gap::<G>(*cursor, position, batch)?,
    };
    Some(next)
}

#[cold]
fn learn_gap<'a, G: Grammar>(begin: Cursor<'a>, position: usize, batch: &mut Batch) -> Option<(&'a [u8], Next)> {
    let mut end = begin;
    let next = G::gap(&mut end, position == 0, batch)?;
    G::predictions(batch).learn_gap(position, &begin.rest[..end.at() - begin.at()], next);
    Some((end.rest, next))
}

#[inline(always)]
fn function_at<G: Grammar>(cursor: &mut Cursor<'_>, batch: &mut Batch) -> Option<Name> {
    let name;
    (cursor.rest, name) = match G::predictions(batch).function(cursor.rest) {
        Some(known) => known,
        None => learn_function::<G>(*cursor, batch)?,
    };
    Some(name)
}

#[cold]
fn learn_function<'a, G: Grammar>(begin: Cursor<'a>, batch: &mut Batch) -> Option<(&'a [u8], Name)> {
    let mut end = begin;
    let name = batch.names.id_of(G::name(&mut end)?.trim_start_matches(':'));
    G::predictions(batch).learn_function(begin.rest, end.at() - begin.at(), name);
    Some((end.rest, name))
}

/// Parses a key or a value.
#[inline(always)]
fn value_at<G: Grammar>(cursor: &mut Cursor<'_>, lists: &mut Lists) -> Option<BatchedValue> {
    if cursor.rest.first() == Some(&b'[') {
        let begin = lists.bytes.len();
        *cursor = G::list(*cursor, LISTS - 1, lists)?;
        return Some(lists.packed_since(begin));
    }
    Some(match G::scalar(cursor, &mut lists.may_spell_numbers)? {
        Item::Nil => BatchedValue::Nil,
        Item::Int(number) => BatchedValue::Int(number),
        other => lists.take(other.to_value()),
    })
}
