//! Shortens long keys and values around the places where they differ from each other.
//!
//! ```text
//!   {body "Lorem…amet.", rev 1}
//!   {body "Lorem…amet.", rev 2}
//! ```
//!
//! A text that is merely cut off loses its end, and shows two such values as equal.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Value};
use unicode_width::UnicodeWidthStr;

use crate::record::{AnomalyRecord, RunRecord};
use crate::text::{clipped, grapheme_start};

/// A value of an operation with at most this many bytes always stays whole.
const SHORT: usize = 24;
/// Where there is room, so does a value with this many. It still fits on a line of a terminal.
const READABLE: usize = 88;
/// The bytes that stay on each side of a difference, if there is room.
pub(crate) const CONTEXT: usize = 12;
/// A shorter gap saves too little to be worth an ellipsis.
const MIN_GAP: usize = 4;
/// Numbers and characters of up to this many bytes are never split.
const LONGEST_NUMBER: usize = 12;
const LONGEST_CHARACTER: usize = 32;
/// The number of differences that a value shows, and of the most similar values on each side in which they are sought.
const DIFFERENCES: usize = 3;
const NEIGHBOURS: usize = 16;
/// No output shows more operations of a proof. These limits keep the search for values in a text quick.
const MAX_OPERATIONS: usize = 40;
const MAX_STRINGS: usize = 64;
const MAX_ELEMENTS: usize = 64;

pub(crate) struct LongValue {
    pub text: String,
    /// The offsets of the first bytes that differ from similar values, in ascending order.
    differences: Vec<usize>,
}

impl LongValue {
    /// Compares the texts with each other. Returns the distinct ones in sorted order.
    pub(crate) fn all(mut texts: Vec<String>) -> Vec<LongValue> {
        texts.shared_sort_by(Ord::cmp);
        texts.dedup();

        // Two sorted texts share the shortest of the prefixes that the neighbours between them share.
        let shared = Vec::from_iter(texts.windows(2).map(|pair| shared_prefix(&pair[0], &pair[1])));
        let value = |(nth, text): (usize, String)| {
            let (earlier, later) = shared.split_at(nth);
            let offsets = BTreeSet::from_iter(running_minima(earlier.iter().rev()).chain(running_minima(later.iter())));
            let skipped = offsets.len().saturating_sub(DIFFERENCES);
            LongValue { text, differences: offsets.into_iter().skip(skipped).collect() }
        };
        let values = Vec::from_iter(texts.into_iter().enumerate().map(value));

        with_differences_of_elements(values)
    }

    /// Returns the longest form that takes at most `columns`. Most characters of East Asian scripts take two.
    pub(crate) fn within(&self, columns: usize) -> String {
        let mut forms = (1..=CONTEXT).rev().map(|context| self.abbreviated(context));
        if self.text.width() <= columns {
            return self.text.clone();
        }
        if let Some(form) = forms.find(|form| form.width() <= columns) {
            return form;
        }

        let shortest = self.abbreviated(1);
        let mut cut = (1..=columns).rev().map(|limit| clipped(&shortest, limit).replace("……", "…"));
        cut.find(|form| form.width() <= columns).unwrap_or_default()
    }

    /// Keeps the start, the end, and about `context` bytes on each side of a difference.
    pub(crate) fn abbreviated(&self, context: usize) -> String {
        let end = self.text.len();
        let differences = self.differences.iter().map(|at| at.saturating_sub(context)..at + context);
        let mut parts = Vec::from_iter(differences.chain([0..context, end.saturating_sub(context / 2)..end]));
        parts.shared_sort_by_key(|part| part.start);

        let mut short = String::new();
        let mut written = 0;
        for part in parts.into_iter().map(|part| self.widened(part)) {
            if part.start >= written + MIN_GAP {
                short.push('…');
                written = part.start;
            }
            if part.end > written {
                short.push_str(&self.text[written..part.end]);
                written = part.end;
            }
        }
        short
    }

    /// A part of a number would read as another number, and a part of a character as another character.
    fn widened(&self, part: Range<usize>) -> Range<usize> {
        let start = self.number_around(part.start).map_or(part.start, |number| number.start);
        let end = self.number_around(part.end).map_or(part.end, |number| number.end);

        let boundary = (end..end + LONGEST_CHARACTER).find(|at| grapheme_start(&self.text, *at) == *at);
        grapheme_start(&self.text, start)..boundary.unwrap_or_else(|| self.text.ceil_char_boundary(end))
    }

    /// The number that a cut at this offset would split. Longer runs of digits are identifiers.
    fn number_around(&self, offset: usize) -> Option<Range<usize>> {
        let (before, after) = self.text.as_bytes().split_at_checked(offset)?;
        let is_digit = |byte: &&u8| byte.is_ascii_digit();
        let leading = before.iter().rev().take(LONGEST_NUMBER).take_while(is_digit).count();
        let trailing = after.iter().take(LONGEST_NUMBER).take_while(is_digit).count();

        let is_split = leading > 0 && trailing > 0 && leading + trailing <= LONGEST_NUMBER;
        is_split.then(|| offset - leading..offset + trailing)
    }
}

/// A list differs from a single value at its bracket, which says nothing. So its elements are compared with that value.
fn with_differences_of_elements(mut values: Vec<LongValue>) -> Vec<LongValue> {
    let is_list = |value: &LongValue| value.text.starts_with('[');
    let singles = Vec::from_iter(values.iter().filter(|value| !is_list(value)));
    if singles.is_empty() {
        return values;
    }
    let lists = values.iter().filter(|value| is_list(value));
    let differences = Vec::from_iter(lists.map(|list| differences_in_list(list, &singles)));

    for (list, differences) in values.iter_mut().filter(|value| is_list(value)).zip(differences) {
        list.differences = differences;
    }
    values
}

/// The differences from other lists come first. Those of the first elements take the remaining places.
fn differences_in_list(list: &LongValue, singles: &[&LongValue]) -> Vec<usize> {
    let mut offsets = BTreeSet::from_iter(list.differences.iter().copied().filter(|at| *at > 0));

    for start in list.text.match_indices(['[', ' ']).take(MAX_ELEMENTS).map(|(at, _)| at + 1) {
        if offsets.len() >= DIFFERENCES {
            break;
        }
        offsets.extend(difference_from_nearest(&list.text[start..], singles).map(|at| start + at));
    }
    offsets.into_iter().collect()
}

/// Where the element at the start of `rest` differs from the most similar other one of the sorted values.
fn difference_from_nearest(rest: &str, sorted: &[&LongValue]) -> Option<usize> {
    let place = sorted.partition_point(|value| value.text.as_str() <= rest);
    let neighbours = sorted.iter().take(place + 1).skip(place.saturating_sub(1));

    let offsets = neighbours.filter_map(|value| match shared_prefix(rest, &value.text) {
        shared if shared == value.text.len() => value.differences.last().copied(),
        shared => Some(shared),
    });
    // The start of an element is too common to show that it resembles a value.
    offsets.max().filter(|at| *at >= MIN_GAP)
}

fn shared_prefix(one: &str, other: &str) -> usize {
    // Blocks are compared much faster than single bytes.
    const BLOCK: usize = 64;
    let blocks = one.as_bytes().as_chunks::<BLOCK>().0.iter().zip(other.as_bytes().as_chunks::<BLOCK>().0);
    let equal = BLOCK * blocks.take_while(|(one, other)| one == other).count();

    let rest = one.as_bytes()[equal..].iter().zip(&other.as_bytes()[equal..]);
    equal + rest.take_while(|(one, other)| one == other).count()
}

fn running_minima<'a>(numbers: impl Iterator<Item = &'a usize>) -> impl Iterator<Item = usize> {
    numbers.take(NEIGHBOURS).scan(usize::MAX, |least, number| {
        *least = (*least).min(*number);
        Some(*least)
    })
}

/// The long values that the texts about one anomaly may contain.
#[derive(Default)]
pub(crate) struct LongValues {
    /// The longest one first, since it may contain others.
    values: Vec<LongValue>,
}

enum Piece<'a> {
    Plain(&'a str),
    Value(&'a LongValue),
}

impl LongValues {
    pub(crate) fn new(texts: Vec<String>) -> LongValues {
        let mut values = LongValue::all(texts);
        values.shared_sort_by_key(|value| Reverse(value.text.len()));
        LongValues { values }
    }

    /// The keys and values of some operations. A long key is also told apart from the other keys of the history.
    pub(crate) fn in_operations<'a>(
        history: &'a History,
        operations: impl IntoIterator<Item = Operation<'a>>,
    ) -> LongValues {
        let mut texts = Vec::new();
        let mut keys = Vec::new();
        for operation in operations.into_iter().take(MAX_OPERATIONS) {
            // The steps of a transaction and the pair of a `cas` contain values, but are none.
            let nesting = match operation.function() {
                "txn" => 2,
                "cas" => 1,
                _ => 0,
            };
            add_values(operation.argument(), nesting, &mut texts);
            add_values(operation.result(), nesting, &mut texts);
            keys.extend(operation.key().map(Value::to_string).filter(|key| key.len() > SHORT));
        }
        texts.retain(|text| text.len() > SHORT);

        let mut values = LongValue::all(texts);
        if !keys.is_empty() {
            let ids = HashSet::<_>::from_iter(history.operations().filter_map(Operation::key_id));
            let all = LongValue::all(ids.into_iter().map(|id| history.value(id).to_string()).collect());
            values.extend(all.into_iter().filter(|key| keys.contains(&key.text)));
        }
        values.shared_sort_by_key(|value| Reverse(value.text.len()));
        LongValues { values }
    }

    pub(crate) fn in_anomaly(history: &History, anomaly: &AnomalyRecord) -> LongValues {
        let wanted = HashSet::<&u64>::from_iter(&anomaly.operations);
        LongValues::in_operations(history, history.operations().filter(|one| wanted.contains(&one.index())))
    }

    /// Shortens the values in a sentence that are too long to read.
    pub(crate) fn apply(&self, text: &str) -> String {
        joined(&self.pieces(text), READABLE, CONTEXT)
    }

    /// Like [`clipped`], but takes the room from the values first.
    pub(crate) fn fitted(&self, text: &str, limit: usize) -> String {
        let pieces = self.pieces(text);
        let mut short = joined(&pieces, READABLE, CONTEXT);

        for context in (2..=CONTEXT).rev() {
            if short.chars().nth(limit).is_none() {
                break;
            }
            short = joined(&pieces, 0, context);
        }
        clipped(&short, limit)
    }

    fn pieces<'a>(&'a self, text: &'a str) -> Vec<Piece<'a>> {
        let mut pieces = vec![Piece::Plain(text)];
        for value in &self.values {
            for piece in std::mem::take(&mut pieces) {
                match piece {
                    Piece::Plain(plain) if plain.len() >= value.text.len() => {
                        let parts = plain.split(&value.text).flat_map(|part| [Piece::Value(value), Piece::Plain(part)]);
                        pieces.extend(parts.skip(1));
                    }
                    piece => pieces.push(piece),
                }
            }
        }
        pieces
    }
}

/// Values of up to `whole` bytes are not shortened.
fn joined(pieces: &[Piece<'_>], whole: usize, context: usize) -> String {
    let text = |piece: &Piece<'_>| match piece {
        Piece::Plain(text) => (*text).to_owned(),
        Piece::Value(value) if value.text.len() <= whole => value.text.clone(),
        Piece::Value(value) => value.abbreviated(context),
    };
    pieces.iter().map(text).collect()
}

/// Adds what lies `nesting` lists deep, and the strings in it, which a sentence may name alone.
fn add_values(value: &Value, nesting: usize, texts: &mut Vec<String>) {
    match value {
        Value::List(items) if nesting > 0 => items.iter().for_each(|item| add_values(item, nesting - 1, texts)),
        _ => {
            texts.push(value.to_string());
            add_maps_of_list(value, texts);
            add_strings(value, texts.len() + MAX_STRINGS, texts);
        }
    }
}

/// A map that was added to a set is told apart from those that a read returned.
fn add_maps_of_list(value: &Value, texts: &mut Vec<String>) {
    if let Value::List(items) = value {
        let maps = items.iter().take(MAX_ELEMENTS).filter(|item| matches!(item, Value::Map(_)));
        texts.extend(maps.map(Value::to_string));
    }
}

fn add_strings(value: &Value, limit: usize, texts: &mut Vec<String>) {
    match value {
        Value::Text(text) if text.len() > SHORT && texts.len() < limit => texts.push(value.to_string()),
        Value::List(items) => items.iter().for_each(|item| add_strings(item, limit, texts)),
        Value::Map(entries) => entries.iter().for_each(|(_, item)| add_strings(item, limit, texts)),
        _ => {}
    }
}

/// Returns a copy of a record whose anomalies have readable values in all their sentences.
pub(crate) fn with_readable_sentences(record: &RunRecord, history: &History) -> RunRecord {
    let mut record = record.clone();
    let of_anomalies = record.anomalies.iter().flat_map(|anomaly| &anomaly.operations);
    let wanted =
        HashSet::<&u64>::from_iter(of_anomalies.chain(record.ruled_out_by.iter().flat_map(|out| &out.operations)));

    let found = history.operations().filter(|operation| wanted.contains(&operation.index()));
    let by_index = HashMap::<_, _>::from_iter(found.map(|operation| (operation.index(), operation)));
    let long_values_of = |indices: &[u64]| {
        LongValues::in_operations(history, indices.iter().filter_map(|index| by_index.get(index).copied()))
    };

    for anomaly in &mut record.anomalies {
        let values = long_values_of(&anomaly.operations);
        sentences(anomaly).for_each(|sentence| *sentence = values.apply(sentence));
    }
    for out in &mut record.ruled_out_by {
        out.sentence = long_values_of(&out.operations).apply(&out.sentence);
    }
    record
}

fn sentences(anomaly: &mut AnomalyRecord) -> impl Iterator<Item = &mut String> {
    let explanation = &mut anomaly.explanation;
    let edges = explanation.edges.iter_mut().map(|edge| &mut edge.reason);
    let zones = explanation.zones.iter_mut().map(|zone| &mut zone.sentence);
    let refusals = explanation.orders.iter_mut().flat_map(|order| &mut order.refused).map(|refusal| &mut refusal.why);

    [&mut anomaly.sentence].into_iter().chain(&mut anomaly.why).chain(edges).chain(zones).chain(refusals)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted<const N: usize>(texts: [String; N], limit: usize) -> [String; N] {
        let values = LongValues::new(texts.to_vec());
        texts.map(|text| values.fitted(&text, limit))
    }

    #[test]
    fn values_stay_distinct_wherever_they_differ() {
        let text =
            |marks: [usize; 2]| String::from_iter((0..400).map(|at| if marks.contains(&at) { 'X' } else { 'a' }));

        for first in [0, 1, 13, 63, 64, 200, 390] {
            let texts = [[first, 399], [first, 395], [399, 399], [395, 395]].map(text);
            for limit in [20, 48, 160] {
                let short = fitted(texts.clone(), limit);

                assert_eq!(BTreeSet::from_iter(&short).len(), 4, "{short:?}");
                assert!(short.iter().all(|text| text.chars().count() <= limit), "{short:?}");
            }
        }
    }

    #[test]
    fn a_missing_element_is_shown_between_whole_numbers() {
        let list = |missing| format!("{:?}", Vec::from_iter((1_000..1_500).filter(|number| *number != missing)));

        let [whole, lacking] = fitted([list(0), list(1_250)], 60);

        assert_eq!(whole, "[1000, 1001,…1248, 1249, 1250, 1251, 1252… 1499]");
        assert_eq!(lacking, "[1000, 1001,…1248, 1249, 1251, 1252, 1253… 1499]");
    }

    #[test]
    fn a_character_of_several_code_points_stays_whole() {
        let flags = |last: &str| "🇩🇪".repeat(50) + last + &"🇩🇪".repeat(50);

        for (short, flag) in fitted([flags("🇩🇰"), flags("🇩🇿")], 16).iter().zip(["🇩🇰", "🇩🇿"]) {
            assert_eq!(short.replace("🇩🇪", ""), format!("…{flag}…"));
        }
    }
}
