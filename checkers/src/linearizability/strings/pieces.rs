//! Splits returned strings into the texts that were put and appended.
//!
//! ```text
//!   put "ab"   append "c"   append "cd"   append "d"
//!
//!   get → "abcd"   =  ab·c·d  or  ab·cd: ambiguous
//!   get → "abc"    =  ab·c
//!   get → "bc"     =  impossible: the beginning is missing
//! ```
//!
//! A string is split from left to right. At each position that pieces reach, the next piece is a text with which the
//! rest of the string begins. To find these, a binary search in the sorted texts returns the last one that is not
//! greater than the rest. From there, each text links to the longest other text that is a prefix of it, and all texts
//! that fit are on this path. If no text is a prefix of another, there is at most one way to split a string.
//!
//! *Cost:* O(log n) comparisons for each piece, and one more step for each text that is a prefix of another.

use std::collections::BTreeMap;

use super::Change;

/// The distinct texts of an object.
pub(super) struct Pieces<'a> {
    texts: Vec<Text<'a>>,
    /// True if the empty string may have been put. An initial put is then indistinguishable from none.
    puts_nothing: bool,
    /// True if no text is a prefix of another, so that each piece is determined by the first one that fits.
    is_prefix_free: bool,
}

/// A text, and the changes that may have put or appended it.
pub(super) struct Text<'a> {
    text: &'a str,
    /// The longest other text that is a prefix of this one.
    prefix: Option<u32>,
    pub puts: Writers,
    pub appends: Writers,
}

/// The changes that put, or that append, one text.
#[derive(Clone, Copy, Default)]
pub(super) struct Writers {
    count: u32,
    last: u32,
}

impl Writers {
    fn add(&mut self, change: u32) {
        self.count += 1;
        self.last = change;
    }

    /// Returns the change if it is the only one.
    pub(crate) fn only(self) -> Option<u32> {
        (self.count == 1).then_some(self.last)
    }
}

/// A piece of a string: a text that was put as the first piece, or appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Piece {
    pub text: u32,
    pub is_put: bool,
}

/// The ways to split a string into pieces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Parse {
    /// One way: the pieces with their end positions.
    Unique(Vec<(Piece, usize)>),
    /// Several ways.
    Ambiguous,
    /// No way.
    Impossible,
}

/// A position in a string that pieces reach.
struct Reached {
    ways: u32,
    piece: Piece,
    from: usize,
}

impl<'a> Pieces<'a> {
    pub(crate) fn from_changes(changes: &[Change<'a>]) -> Pieces<'a> {
        let mut sorted: Vec<(&'a str, u32)> = Vec::with_capacity(changes.len());
        sorted.extend(changes.iter().enumerate().map(|(at, change)| (change.text, at as u32)));
        sorted.sort_unstable();
        let mut pieces = Pieces { texts: Vec::new(), puts_nothing: false, is_prefix_free: true };
        for (text, at) in sorted {
            if text.is_empty() {
                pieces.puts_nothing = true;
                continue;
            }
            if pieces.texts.last().is_none_or(|last| last.text != text) {
                let prefix = pieces.longest_prefix_of(text, pieces.texts.len().checked_sub(1));
                pieces.is_prefix_free &= prefix.is_none();
                pieces.texts.push(Text { text, prefix, puts: Writers::default(), appends: Writers::default() });
            }
            let last = pieces.texts.last_mut().expect("one was just pushed, if there was none");
            if changes[at as usize].is_put { last.puts.add(at) } else { last.appends.add(at) }
        }
        pieces
    }

    pub(crate) fn text(&self, piece: Piece) -> &Text<'a> {
        &self.texts[piece.text as usize]
    }

    /// Returns the change behind a piece, if there is only one candidate.
    pub(crate) fn only(&self, piece: Piece) -> Option<u32> {
        let text = self.text(piece);
        if piece.is_put { text.puts.only() } else { text.appends.only() }
    }

    /// True if there is at most one way to split any string, or the rest of a string after some pieces.
    pub(crate) fn is_prefix_free(&self) -> bool {
        self.is_prefix_free && !self.puts_nothing
    }

    /// Returns the longest text that is a prefix of `rest`, out of `text` and its own prefixes.
    fn longest_prefix_of(&self, rest: &str, mut text: Option<usize>) -> Option<u32> {
        while let Some(at) = text {
            if rest.as_bytes().starts_with(self.texts[at].text.as_bytes()) {
                return Some(at as u32);
            }
            text = self.texts[at].prefix.map(|at| at as usize);
        }
        None
    }

    /// Iterates over the pieces that `rest` may begin with.
    fn at(&self, rest: &str, is_first: bool) -> impl Iterator<Item = Piece> {
        let after = self.texts.partition_point(|text| text.text <= rest);
        let longest = self.longest_prefix_of(rest, after.checked_sub(1));
        let all = std::iter::successors(longest, |&text| self.texts[text as usize].prefix);
        all.flat_map(move |text| {
            let Text { puts, appends, .. } = &self.texts[text as usize];
            let put = (is_first && puts.count > 0).then_some(Piece { text, is_put: true });
            let append = (appends.count > 0).then_some(Piece { text, is_put: false });
            put.into_iter().chain(append)
        })
    }

    fn length(&self, piece: Piece) -> usize {
        self.text(piece).text.len()
    }

    /// Returns the first piece of a string, if no text is a prefix of another.
    pub(crate) fn first_piece(&self, shown: &str) -> Option<Piece> {
        self.at(shown, true).next()
    }

    /// Splits a string from the position `from`, which earlier pieces reach.
    pub(crate) fn parse(&self, shown: &str, from: usize) -> Parse {
        // The ways to reach the empty string: no change at all, or a put of it.
        let empty_ways = if self.puts_nothing { 2 } else { 1 };
        if from == shown.len() {
            return if from == 0 && empty_ways > 1 { Parse::Ambiguous } else { Parse::Unique(Vec::new()) };
        }

        // Positions are visited from left to right. Their ways are counted only up to two, which means ambiguous.
        let mut next: BTreeMap<usize, Reached> = BTreeMap::new();
        let mut visited: Vec<(usize, Reached)> = Vec::new();
        let mut place = from;
        let mut ways = if from == 0 { empty_ways } else { 1 };
        loop {
            for piece in self.at(&shown[place..], place == 0) {
                // A put overwrites the string, so the ways to reach `place` do not matter.
                let ways = if piece.is_put { 1 } else { ways };
                let reached = next.entry(place + self.length(piece)).or_insert(Reached { ways: 0, piece, from: place });
                reached.ways = (reached.ways + ways).min(2);
            }

            let Some((next_place, reached)) = next.pop_first() else { return Parse::Impossible };
            place = next_place;
            ways = reached.ways;
            visited.push((place, reached));
            if place == shown.len() {
                break;
            }
        }
        if ways > 1 {
            return Parse::Ambiguous;
        }

        // Follow the only way back from the end.
        let mut pieces = Vec::new();
        let mut back = shown.len();
        for (place, reached) in visited.iter().rev() {
            if *place == back {
                pieces.push((reached.piece, *place));
                back = reached.from;
            }
        }
        pieces.reverse();
        Parse::Unique(pieces)
    }

    /// Returns the number of bytes at the beginning of a string that can be split into pieces.
    pub(crate) fn known(&self, shown: &str) -> usize {
        let mut reached = std::collections::BTreeSet::from([0]);
        let mut furthest = 0;
        while let Some(place) = reached.pop_first() {
            furthest = place;
            reached.extend(self.at(&shown[place..], place == 0).map(|piece| place + self.length(piece)));
        }
        furthest
    }

    /// Looks for a text that lost its beginning at the start of a string, followed by complete pieces. Returns the text
    /// and the number of missing bytes.
    pub(crate) fn cut_off(&self, shown: &str) -> Option<(&'a str, usize)> {
        let lost = |text: &Text<'a>| {
            let bytes = text.text.as_bytes();
            let ends_here = |&cut: &usize| {
                text.text.is_char_boundary(cut)
                    && shown.as_bytes().starts_with(&bytes[cut..])
                    && matches!(self.parse(shown, bytes.len() - cut), Parse::Unique(_) | Parse::Ambiguous)
            };
            (1..bytes.len()).find(ends_here).map(|cut| (text.text, cut))
        };
        self.texts.iter().find_map(lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::OperationId;

    fn pieces<'a>(puts: &[&'a str], appends: &[&'a str]) -> Pieces<'a> {
        let change = |(text, is_put): (&'a str, bool)| Change {
            operation: OperationId(0),
            text,
            is_put,
            invoked: 0,
            completed: 1,
            must: true,
        };
        let puts = puts.iter().map(|text| (*text, true));
        let changes: Vec<Change<'a>> = puts.chain(appends.iter().map(|text| (*text, false))).map(change).collect();
        Pieces::from_changes(&changes)
    }

    fn split(pieces: &Pieces<'_>, shown: &str) -> String {
        match pieces.parse(shown, 0) {
            Parse::Unique(all) => {
                let texts: Vec<&str> = all.iter().map(|(piece, _)| pieces.text(*piece).text).collect();
                texts.join("·")
            }
            Parse::Ambiguous => "ambiguous".to_owned(),
            Parse::Impossible => "impossible".to_owned(),
        }
    }

    #[test]
    fn strings_are_split_into_known_pieces() {
        let all = pieces(&["ab"], &["c", "cd", "d"]);
        let cases = [
            ("abc", "ab·c"),
            ("abcd", "ambiguous"),
            ("bc", "impossible"),
            ("", ""),
            ("cab", "impossible"),
            ("ddc", "d·d·c"),
        ];
        for (shown, expected) in cases {
            assert_eq!(split(&all, shown), expected, "{shown:?}");
        }
        assert_eq!(split(&pieces(&["a"], &["a"]), "a"), "ambiguous");
        assert_eq!(split(&pieces(&["", "b"], &["a"]), "a"), "ambiguous");
        assert_eq!(split(&pieces(&["", "b"], &["a"]), "ba"), "b·a");
        assert_eq!(split(&pieces(&[""], &[]), ""), "ambiguous");
    }

    #[test]
    fn a_missing_beginning_is_found() {
        let all = pieces(&[], &["first.", "second."]);
        assert_eq!(all.cut_off("st.second."), Some(("first.", 3)));
        assert_eq!(all.cut_off("x.second."), None);
    }
}
