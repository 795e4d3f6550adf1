//! The simple parts of JSON and EDN: integers, text without escapes, and short lists. Both fast paths parse with them:
//! [Jepsen's usual events](super::usual), and the holes of [stencils](super::stencil).

pub(crate) mod edn;
pub(crate) mod json;

use shakedown_history::{EventType, Item};

use super::batched::{Lists, ParsedProcess};
use super::names::Names;
use super::predictions::{ByNotation, Next, Predictions};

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
    fn predictions(all: &mut ByNotation) -> &mut Predictions;

    /// Parses everything up to the next value, or to the end of the event. The first gap has the opening brace.
    fn gap(cursor: &mut Cursor<'_>, is_first: bool) -> Option<Next>;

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
