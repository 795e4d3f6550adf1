//! One whole operation, in the compact form in which all are kept until they are sorted.

use std::ops::Range;

use shakedown_history::EventType;

use crate::formats::batched::Lists;
use crate::formats::names::Name;

#[derive(Clone, Copy)]
pub(super) struct Call {
    pub line: u32,
    pub client: Name,
    pub function: Name,
    pub outcome: EventType,
    pub start: u64,
    pub end: Option<u64>,
    pub values: Values,
}

/// The place of the key, the argument and the result of a call, which follow each other in the values of their timeline.
#[derive(Clone, Copy)]
pub(super) struct Values {
    begin: usize,
    lengths: [u32; 3],
}

impl Values {
    pub(crate) fn new(ranges: [Range<usize>; 3]) -> Values {
        Values { begin: ranges[0].start, lengths: ranges.map(|range| range.len() as u32) }
    }

    #[inline]
    pub(crate) fn packed(self, lists: &Lists) -> [&[u8]; 3] {
        let [key, argument, result] = self.lengths.map(|length| length as usize);
        let (key, rest) = lists.bytes[self.begin..].split_at(key);
        let (argument, rest) = rest.split_at(argument);
        [key, argument, &rest[..result]]
    }
}
