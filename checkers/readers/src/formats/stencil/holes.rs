//! The contents that fit the holes of a stencil: those that have no meaning of their own for the decoder.

use std::ops::Range;

use shakedown_history::internal::pack_int;
use shakedown_history::{Item, Value};

use crate::formats::batched::{BatchedValue, Lists};
use crate::formats::decoder::Decoder;
use crate::formats::grammar::edn::Edn;
use crate::formats::grammar::json::Json;
use crate::formats::grammar::{Cursor, Grammar, LISTS, LONG_LIST};
use crate::integer::integer;
use crate::proposal::Watch;
use crate::records::{Cell, Syntax};

/// The notation of a content.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Class {
    /// Above 0.
    Integer,
    /// A number in JSON with a decimal point.
    Fraction,
    /// A text in JSON or EDN without escapes, and not empty.
    Quoted,
    /// A list, with its length up to [`LONG_LIST`]: the items of a short one may be arguments.
    List(usize, Syntax),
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
    /// The last of them. The holes for lists of all lengths share it.
    last_list: Option<ParsedList>,
}

#[derive(Clone)]
struct ParsedList {
    source: Range<usize>,
    packed: Range<usize>,
    length: usize,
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
    Other(Syntax),
}

impl Class {
    /// `None` if no hole can take the place of this cell.
    pub(crate) fn new(cell: &Cell<'_>, is_time: bool) -> Option<Class> {
        let lists = (1..=LONG_LIST).map(|length| Class::List(length, cell.syntax()));
        let classes = match cell {
            Cell::Json(_) => [Class::Integer, Class::Fraction, Class::Quoted].into_iter().chain(lists).collect(),
            Cell::Bare(_) => vec![Class::Integer, if is_time { Class::Time } else { Class::Word }],
            Cell::Edn(_) => [Class::Integer, Class::Quoted].into_iter().chain(lists).collect(),
        };

        let source = cell.source();
        classes.into_iter().find(|class| Contents::new(source).parse(*class, 0) == Some(source.len()))
    }

    /// A content of this class that stands for the hole at a position.
    pub(crate) fn marker(self, position: usize) -> String {
        let number = format!("{MARK}{position:03}");
        match self {
            Class::Integer => number,
            Class::Fraction => format!("{number}.5"),
            Class::Quoted => format!("\"m{number}\""),
            Class::List(length, _) => format!("[{}]", vec![number; length].join(",")),
            Class::Word | Class::Time => format!("m{number}"),
        }
    }

    pub(crate) fn syntax(self) -> Syntax {
        match self {
            Class::Integer | Class::Fraction | Class::Quoted => Syntax::Json,
            Class::List(_, syntax) => syntax,
            Class::Word | Class::Time => Syntax::Bare,
        }
    }
}

/// The digits that all markers have. They are arbitrary.
pub(super) const MARK: &str = "73400329151";

impl Hole {
    /// True if each content of its class fits.
    pub(crate) fn admits_all(&self, missing: Option<&Value>) -> bool {
        match self.class {
            Class::Integer | Class::List(..) => missing.is_none(),
            Class::Quoted => !self.is_value && matches!(self.watch, None | Some(Watch::Nothing)),
            _ => false,
        }
    }

    /// `source` has the class of the hole.
    #[inline]
    pub(crate) fn admits(&self, source: &str, missing: Option<&Value>, decoder: &Decoder) -> bool {
        self.admits_all(missing) || self.admits_cell(&self.class.syntax().cell(source), missing, decoder)
    }

    #[inline]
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
        let has_meaning = matches!(cell.source().trim_matches('"'), "true" | "True" | "TRUE" | "False" | "FALSE" | "*");
        is_like_marker && !has_meaning && missing.is_none_or(|missing| cell.value().is_ok_and(|own| own != *missing))
    }
}

impl<'t> Contents<'t> {
    pub(crate) fn new(text: &'t str) -> Contents<'t> {
        Contents { text, start: 0, holes: Vec::new(), lists: Lists::default(), last_list: None }
    }

    /// Begins a record at this offset.
    #[inline]
    pub(crate) fn begin(&mut self, at: usize) {
        self.start = at;
        self.holes.clear();
        self.lists.bytes.clear();
        self.last_list = None;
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
                Parsed::Other(Syntax::Json)
            }
            Class::Quoted => Json::name(&mut cursor).filter(|text| !text.is_empty()).map(|_| Parsed::Text)?,
            Class::List(length, Syntax::Edn) => self.parse_list::<Edn>(&mut cursor, length)?,
            Class::List(length, _) => self.parse_list::<Json>(&mut cursor, length)?,
            Class::Word | Class::Time => {
                skip_word(&mut cursor)?;
                if class == Class::Time && matches!(cursor.rest, [b' ', b'0'..=b'9', ..]) {
                    cursor.advance(1);
                    skip_word(&mut cursor)?;
                }
                Parsed::Other(Syntax::Bare)
            }
        };

        self.holes.push(Content { source: at..cursor.at(), parsed });
        Some(cursor.at())
    }

    fn parse_list<G: Grammar>(&mut self, cursor: &mut Cursor<'t>, length: usize) -> Option<Parsed> {
        let list = match &self.last_list {
            Some(list) if list.source.start == cursor.at() => list.clone(),
            _ => self.pack_list::<G>(*cursor)?,
        };

        cursor.advance(list.source.len());
        self.last_list = Some(list.clone());
        (list.length.min(LONG_LIST) == length).then_some(Parsed::List(list.packed))
    }

    fn pack_list<G: Grammar>(&mut self, cursor: Cursor<'t>) -> Option<ParsedList> {
        let begin = self.lists.bytes.len();
        cursor.rest.starts_with(b"[").then_some(())?;
        let end = G::list(cursor, LISTS - 1, &mut self.lists)?;

        let Item::List(items) = Item::from_packed(&self.lists.bytes[begin..]) else { return None };
        Some(ParsedList { source: cursor.at()..end.at(), packed: begin..self.lists.bytes.len(), length: items.len() })
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.holes.len()
    }

    /// Takes back all contents after the first ones.
    #[inline]
    pub(crate) fn truncate(&mut self, length: usize) {
        self.holes.truncate(length);
    }

    /// The text of a content without its quotes.
    #[inline]
    pub(crate) fn unquoted(&self, hole: usize) -> &'t str {
        let source = self.text_of(hole);
        if matches!(self.holes[hole].parsed, Parsed::Text) { &source[1..source.len() - 1] } else { source }
    }

    #[inline]
    pub(crate) fn text_of(&self, hole: usize) -> &'t str {
        &self.text[self.holes[hole].source.clone()]
    }

    #[inline]
    pub(crate) fn integer(&self, hole: usize) -> Option<i64> {
        if let Parsed::Integer(number) = self.holes[hole].parsed { Some(number) } else { None }
    }

    /// The offset behind this many holes, or that of the record.
    #[inline]
    pub(crate) fn end_of_holes(&self, holes: usize) -> usize {
        holes.checked_sub(1).map_or(self.start, |last| self.holes[last].source.end)
    }

    /// Stores a content among the values of a batch.
    #[inline]
    pub(crate) fn store(&self, hole: usize, lists: &mut Lists) -> BatchedValue {
        match &self.holes[hole].parsed {
            Parsed::Integer(number) => BatchedValue::Int(*number),
            Parsed::Text => lists.take(Value::text(self.unquoted(hole))),
            Parsed::List(_) => {
                let begin = lists.bytes.len();
                self.pack(hole, lists);
                lists.packed_since(begin)
            }
            Parsed::Other(syntax) => lists.take(self.value(hole, *syntax)),
        }
    }

    fn value(&self, hole: usize, syntax: Syntax) -> Value {
        syntax.cell(self.text_of(hole)).value().expect("the hole has admitted its content")
    }

    #[inline]
    pub(crate) fn pack(&self, hole: usize, lists: &mut Lists) {
        match &self.holes[hole].parsed {
            Parsed::Integer(number) => pack_int(*number, &mut lists.bytes),
            Parsed::Text => lists.append_text(self.unquoted(hole)),
            Parsed::List(packed) => {
                lists.may_spell_numbers |= self.lists.may_spell_numbers;
                lists.bytes.extend_from_slice(&self.lists.bytes[packed.clone()]);
            }
            Parsed::Other(syntax) => _ = lists.append(&self.value(hole, *syntax)),
        }
    }
}

#[inline]
fn skip_word(cursor: &mut Cursor<'_>) -> Option<()> {
    let is_inside = |byte: u8| byte > b' ' && !matches!(byte, b'"' | b',' | b';' | b'|');
    cursor.rest.first()?.is_ascii_alphanumeric().then(|| cursor.skip_all(is_inside))
}
