//! Predicts the text between the values of an event from the previous event.
//!
//! ```text
//!   {"index":7,"time":134364,"type":"ok"}
//!   └───────┘ └──────┘      └──────┘    ┴      four gaps
//! ```
//!
//! A program writes all its events with the same fields, order and spaces. One comparison of 16 bytes then replaces the
//! parsing of a comma, a name, a colon and spaces. Mison (Li et al., VLDB 2017) speculates on the order in a similar way.

use super::{FIELDS, Next};

/// The number of bytes that must be left for a prediction: a power of two above the length of any gap.
const WINDOW: usize = 32;

/// The gaps of the previous event, by position. Each notation needs its own.
#[derive(Default)]
pub struct Gaps([Gap; FIELDS + 1]);

#[derive(Clone, Copy)]
struct Gap {
    bytes: u128,
    /// Selects the first `length` bytes.
    mask: u128,
    length: u8,
    next: Next,
}

impl Default for Gap {
    /// A gap that matches no text.
    fn default() -> Gap {
        Gap { bytes: 1, mask: 0, length: 0, next: Next::End }
    }
}

impl Gaps {
    /// If the text starts with the gap that is known for this position, returns the rest and the field that starts there.
    #[inline(always)]
    pub fn find<'a>(&self, position: usize, text: &'a [u8]) -> Option<(&'a [u8], Next)> {
        let gap = self.0.get(position)?;
        // `% WINDOW` never changes the length. It lets the compiler omit the bounds checks.
        let (window, length) = (text.first_chunk::<WINDOW>()?, usize::from(gap.length) % WINDOW);
        let is_known = u128::from_le_bytes(*window.first_chunk()?) & gap.mask == gap.bytes;
        // With more spaces than last time, the known gap is only the beginning of this one.
        (is_known && (window[length] != b' ' || matches!(gap.next, Next::End))).then(|| (&text[length..], gap.next))
    }

    /// Remembers a gap, unless it is too long.
    pub fn learn(&mut self, position: usize, text: &[u8], next: Next) {
        let (mut bytes, mut mask, length) = ([0; 16], [0; 16], text.len());
        if let (Some(gap), 1..=16) = (self.0.get_mut(position), length) {
            bytes[..length].copy_from_slice(text);
            mask[..length].fill(u8::MAX);
            *gap =
                Gap { bytes: u128::from_le_bytes(bytes), mask: u128::from_le_bytes(mask), length: length as u8, next };
        }
    }
}
