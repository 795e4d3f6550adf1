//! The contents that fit the holes of a stencil: those that have no meaning of their own for the decoder.

use std::ops::Range;

use shakedown_history::internal::pack_int;
use shakedown_history::{Item, Value};

use super::cell_of;
use crate::formats::batch::Lists;
use crate::formats::decoder::Decoder;
use crate::formats::usual::json::Json;
use crate::formats::usual::{Cursor, Grammar, LISTS, LONG_LIST};
use crate::integer::integer;
use crate::proposal::Watch;
use crate::records::Cell;

/// The notation of a content.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Class {
    /// Above 0.
    Integer,
    /// A number in JSON with a decimal point.
    Fraction,
    /// A text in JSON without escapes.
    Quoted,
    /// A list in JSON, with its length up to [`LONG_LIST`]: the items of a short one may be arguments.
    List(usize),
    /// A cell of a table that needs no quotes, whatever the separator is.
    Word,
    /// Like a word, but a blank may stand between a date and its time.
    Time,
}

pub(super) struct Hole {
    pub class: Class,
    /// A test that the content must pass, because some words would change the guessed mapping.
    pub watch: Option<Watch>,
    /// True if the content becomes a part of a key or of a value.
    pub is_value: bool,
}

/// The contents of the holes of one record. Consecutive records reuse the buffers.
pub(super) struct Contents<'t> {
    pub text: &'t str,
    /// The offset of the record.
    start: usize,
    holes: Vec<Content>,
    /// The lists among the contents.
    lists: Lists,
}

struct Content {
    source: Range<usize>,
    parsed: Parsed,
}

enum Parsed {
    Integer(i64),
    Text,
    /// The range of its bytes in [`Contents::lists`].
    List(Range<usize>),
    /// True for a cell of a table.
    Other(bool),
}

impl Class {
    /// `None` if no hole can take the place of this cell.
    pub(crate) fn of(cell: &Cell<'_>, is_time: bool) -> Option<Class> {
        let classes = match cell {
            Cell::Json(_) => [Class::Integer, Class::Fraction, Class::Quoted]
                .into_iter()
                .chain((1..=LONG_LIST).map(Class::List))
                .collect(),
            Cell::Bare(_) => vec![Class::Integer, if is_time { Class::Time } else { Class::Word }],
            Cell::Edn(_) => Vec::new(),
        };

        let source = cell.source();
        classes.into_iter().find(|class| Contents::of(source).parse(*class, 0) == Some(source.len()))
    }

    /// A content of this class that stands for the hole at a position.
    pub(crate) fn marker(self, position: usize) -> String {
        let number = format!("{MARK}{position:03}");
        match self {
            Class::Integer => number,
            Class::Fraction => format!("{number}.5"),
            Class::Quoted => format!("\"m{number}\""),
            Class::List(length) => format!("[{}]", vec![number; length].join(",")),
            Class::Word | Class::Time => format!("m{number}"),
        }
    }

    pub(crate) fn is_bare(self) -> bool {
        matches!(self, Class::Word | Class::Time)
    }
}

/// The digits that all markers have. They are arbitrary.
pub(super) const MARK: &str = "73400329151";

impl Hole {
    /// `source` returns the text of a content that has the class of the hole.
    #[inline]
    pub(crate) fn admits<'t>(&self, source: impl Fn() -> &'t str, missing: Option<&Value>, decoder: &Decoder) -> bool {
        let is_usual = matches!(self.class, Class::Integer | Class::List(_)) && missing.is_none();
        is_usual || self.admits_cell(&cell_of(source(), self.class.is_bare()), missing, decoder)
    }

    fn admits_cell(&self, cell: &Cell<'_>, missing: Option<&Value>, decoder: &Decoder) -> bool {
        if cell.is_zero() || self.watch.as_ref().is_some_and(|watch| !decoder.proposer.accepts(watch, cell)) {
            return false;
        }
        if !self.is_value {
            return true;
        }

        // A number such as `1e3` or `7.0` may be a value of another type than its marker.
        let is_like_marker = match self.class {
            Class::Fraction => matches!(cell.value(), Ok(Value::Decimal(_))),
            Class::Word | Class::Time => {
                cell.source().starts_with(char::is_alphabetic) || matches!(cell.value(), Ok(Value::Text(_)))
            }
            _ => true,
        };
        let has_meaning = matches!(&*cell.text(), "true" | "True" | "TRUE" | "False" | "FALSE" | "*");
        is_like_marker && !has_meaning && missing.is_none_or(|missing| cell.value().is_ok_and(|own| own != *missing))
    }
}

impl<'t> Contents<'t> {
    pub(crate) fn of(text: &'t str) -> Contents<'t> {
        Contents { text, start: 0, holes: Vec::new(), lists: Lists::default() }
    }

    /// Begins a record at this offset.
    #[inline]
    pub(crate) fn begin(&mut self, at: usize) {
        self.start = at;
        self.holes.clear();
        self.lists.bytes.clear();
    }

    /// Adds the content at an offset, if it has this class. Returns its end.
    #[inline(always)]
    pub(crate) fn parse(&mut self, class: Class, at: usize) -> Option<usize> {
        let mut cursor = Cursor::new(self.text, at);
        let parsed = match class {
            Class::Integer => {
                let (number, length) = integer(cursor.rest).filter(|(number, _)| *number > 0)?;
                cursor.advance(length);
                Parsed::Integer(number as i64)
            }
            Class::Fraction => {
                Json::unsigned(&mut cursor)?;
                matches!(cursor.rest, [b'.', b'0'..=b'9', ..]).then(|| cursor.advance(1))?;
                cursor.skip_all(|byte| byte.is_ascii_digit());
                Parsed::Other(false)
            }
            Class::Quoted => Json::name(&mut cursor).map(|_| Parsed::Text)?,
            Class::List(length) => self.parse_list(&mut cursor, length)?,
            Class::Word | Class::Time => {
                skip_word(&mut cursor)?;
                if class == Class::Time && matches!(cursor.rest, [b' ', b'0'..=b'9', ..]) {
                    cursor.advance(1);
                    skip_word(&mut cursor)?;
                }
                Parsed::Other(true)
            }
        };

        self.holes.push(Content { source: at..cursor.at(), parsed });
        Some(cursor.at())
    }

    fn parse_list(&mut self, cursor: &mut Cursor<'t>, length: usize) -> Option<Parsed> {
        let begin = self.lists.bytes.len();
        cursor.rest.starts_with(b"[").then_some(())?;
        *cursor = Json::list(*cursor, LISTS - 1, &mut self.lists)?;

        let Item::List(items) = Item::of_packed(&self.lists.bytes[begin..]) else { return None };
        (items.len().min(LONG_LIST) == length).then_some(Parsed::List(begin..self.lists.bytes.len()))
    }

    /// Takes back the last content.
    #[inline]
    pub(crate) fn pop(&mut self) {
        self.holes.pop();
    }

    #[inline]
    pub(crate) fn text_of(&self, hole: usize) -> &'t str {
        &self.text[self.holes[hole].source.clone()]
    }

    #[inline]
    pub(crate) fn integer(&self, hole: usize) -> Option<i64> {
        if let Parsed::Integer(number) = self.holes[hole].parsed { Some(number) } else { None }
    }

    #[inline]
    pub(crate) fn start_of(&self, hole: usize) -> usize {
        self.holes[hole].source.start
    }

    /// The offset behind this many holes, or that of the record.
    #[inline]
    pub(crate) fn end_of_holes(&self, holes: usize) -> usize {
        holes.checked_sub(1).map_or(self.start, |last| self.holes[last].source.end)
    }

    #[inline]
    pub(crate) fn pack(&self, hole: usize, lists: &mut Lists) {
        match &self.holes[hole].parsed {
            Parsed::Integer(number) => pack_int(*number, &mut lists.bytes),
            Parsed::Text => {
                let quoted = self.text_of(hole);
                lists.append_text(&quoted[1..quoted.len() - 1]);
            }
            Parsed::List(packed) => {
                lists.may_spell_numbers |= self.lists.may_spell_numbers;
                lists.bytes.extend_from_slice(&self.lists.bytes[packed.clone()]);
            }
            Parsed::Other(is_bare) => {
                let value = cell_of(self.text_of(hole), *is_bare).value().expect("the hole has admitted its content");
                lists.append(&value);
            }
        }
    }
}

#[inline]
fn skip_word(cursor: &mut Cursor<'_>) -> Option<()> {
    let is_inside = |byte: u8| byte > b' ' && !matches!(byte, b'"' | b',' | b';' | b'|');
    cursor.rest.first()?.is_ascii_alphanumeric().then(|| cursor.skip_all(is_inside))
}
