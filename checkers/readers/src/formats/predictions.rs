//! Predicts the text between the values of an event, and the name of its function, from earlier events.
//!
//! ```text
//!   {"index":7,"time":134364,"f":"read"}
//!   └───────┘ └──────┘      └───┘      ┴      four gaps
//! ```
//!
//! A program writes all its events with the same fields, order and spaces. One comparison of 16 bytes then replaces the
//! parsing of a comma, a name, a colon and spaces. Mison (Li et al., VLDB 2017) speculates on the order in a similar way.

use super::names::Name;

/// The fields of an event of the usual shape, each at most once.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Node,
}

/// The most gaps in an event of the usual shape: one before each field, and one at its end.
pub(crate) const GAPS: usize = Field::Node as usize + 2;

impl Field {
    pub(crate) fn named(name: &str) -> Option<Field> {
        Some(match name {
            "index" => Field::Index,
            "time" => Field::Time,
            "process" => Field::Process,
            "type" => Field::Type,
            "f" => Field::F,
            "key" => Field::Key,
            "value" => Field::Value,
            "node" => Field::Node,
            _ => return None,
        })
    }
}

/// The part of an event after an opening brace or a value.
#[derive(Clone, Copy)]
pub(crate) enum Next {
    Field(Field),
    End,
}

/// The number of bytes that must be left for a prediction: a power of two above the length of any pattern.
const WINDOW: usize = 32;
/// The maximum number of predicted functions.
const FUNCTIONS: usize = 8;

/// One text may have events in both notations.
#[derive(Default)]
pub(crate) struct ByNotation {
    pub json: Predictions,
    pub edn: Predictions,
}

/// The texts that are expected in an event.
pub(crate) struct Predictions {
    /// The gaps of the previous event, by position.
    gaps: [Pattern<Next>; GAPS],
    /// The first functions of the batch, each with the byte after it, so that it does not match a longer keyword.
    functions: Vec<Pattern<Name>>,
}

/// A text of at most 16 bytes, and its meaning.
#[derive(Clone, Copy)]
struct Pattern<T> {
    bytes: [u64; 2],
    /// Selects the first `length` bytes.
    mask: [u64; 2],
    length: u8,
    meaning: T,
}

impl<T> Pattern<T> {
    /// Returns `None` if the text is too long.
    fn new(text: &[u8], meaning: T) -> Option<Pattern<T>> {
        let (mut bytes, mut mask) = ([0; WINDOW], [0; WINDOW]);
        bytes[..16].get_mut(..text.len())?.copy_from_slice(text);
        mask[..text.len()].fill(u8::MAX);
        Some(Pattern { bytes: words(&bytes), mask: words(&mask), length: text.len() as u8, meaning })
    }

    /// The length of the pattern, if the window starts with it.
    #[inline(always)]
    fn length_in(&self, window: &[u8; WINDOW]) -> Option<usize> {
        let [low, high] = words(window);
        let differences = (low & self.mask[0] ^ self.bytes[0]) | (high & self.mask[1] ^ self.bytes[1]);
        // `% WINDOW` never changes the length. It lets the compiler omit the bounds checks.
        (differences == 0).then_some(usize::from(self.length) % WINDOW)
    }
}

#[inline(always)]
fn words(window: &[u8; WINDOW]) -> [u64; 2] {
    let words = window.as_chunks().0;
    [u64::from_le_bytes(words[0]), u64::from_le_bytes(words[1])]
}

impl Default for Predictions {
    fn default() -> Predictions {
        let matches_nothing = Pattern { bytes: [1; 2], mask: [0; 2], length: 0, meaning: Next::End };
        Predictions { gaps: [matches_nothing; GAPS], functions: Vec::new() }
    }
}

impl Predictions {
    /// If the text starts with the gap that is known for this position, returns the rest and the field that starts there.
    #[inline(always)]
    pub(crate) fn gap<'a>(&self, position: usize, text: &'a [u8]) -> Option<(&'a [u8], Next)> {
        let (gap, window) = (&self.gaps[position], text.first_chunk()?);
        let length = gap.length_in(window)?;
        // With more spaces than last time, the known gap is only the beginning of this one.
        (window[length] != b' ' || matches!(gap.meaning, Next::End)).then(|| (&text[length..], gap.meaning))
    }

    /// Remembers a gap, unless it is too long.
    pub(crate) fn learn_gap(&mut self, position: usize, text: &[u8], next: Next) {
        self.gaps[position] = Pattern::new(text, next).unwrap_or(self.gaps[position]);
    }

    /// If the text starts with a known function, returns the rest and the function.
    #[inline(always)]
    pub(crate) fn function<'a>(&self, text: &'a [u8]) -> Option<(&'a [u8], Name)> {
        let window = text.first_chunk()?;
        self.functions.iter().find_map(|known| Some((&text[known.length_in(window)? - 1..], known.meaning)))
    }

    /// Remembers the function in the first `length` bytes of a text, unless it is too long or there are too many.
    pub(crate) fn learn_function(&mut self, text: &[u8], length: usize, name: Name) {
        if self.functions.len() < FUNCTIONS {
            self.functions.extend(text.get(..=length).and_then(|text| Pattern::new(text, name)));
        }
    }
}
