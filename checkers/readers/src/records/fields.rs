//! Looks up what the fields of a record mean to a model, and accounts for those that mean nothing.

use std::borrow::Cow;

use rustc_hash::FxHashMap;

use super::cell::Cell;
use super::moment::duration_of;
use super::record::{Named, Record};
use super::tally::{Suspected, Tally};
use crate::problem::Problem;
use crate::words::{is_descriptive, is_same, plain};

/// The meanings that a model gives to fields.
pub(crate) trait Field: Copy + PartialEq + 'static {
    /// The most specific ones first. Histories have a [survey](crate::survey) instead.
    const SUSPICIONS: &'static [Suspicion<Self>] = &[];

    /// A number below 32 that no other field has.
    fn number(self) -> u32;

    fn named(name: &str) -> Option<Meaning<Self>>;
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Meaning<F> {
    pub field: F,
    /// If a record has several names of a field, the one with the lowest rank counts.
    pub rank: usize,
    /// The unit of numbers in nanoseconds, if the name has one.
    pub unit: Option<u64>,
}

/// The signs by which an unknown field may have a meaning that changes the verdict.
pub(crate) struct Suspicion<F: 'static> {
    /// The name to try for the field.
    pub meaning: &'static str,
    /// The record has none of these.
    pub lacks: &'static [F],
    /// Parts of a name that suggest the meaning (`=rc` is a whole name), and the contents that fit such a name.
    pub by_name: (&'static [&'static str], fn(&str) -> bool),
    /// The contents that suggest the meaning under any name.
    pub by_content: Option<fn(&str) -> bool>,
}

/// Endings of names that say the unit.
const UNITS: [(&[&str], u64); 4] = [
    (&["milliseconds", "millis", "ms"], 1_000_000),
    (&["microseconds", "micros", "us", "\u{b5}s", "\u{3bc}s"], 1_000),
    (&["nanoseconds", "nanos", "ns"], 1),
    (&["seconds", "secs", "sec", "s"], 1_000_000_000),
];

/// Finds the field with a name such as `latency_ms`, `startTime` or `request-duration`. Only times have units.
pub(crate) fn named_in<F: Copy>(name: &str, names: &[(F, &[&str])], is_time: fn(F) -> bool) -> Option<Meaning<F>> {
    let known = |plain: &str, unit| {
        let rank = |names: &[&str]| names.iter().position(|name| *name == plain);
        names.iter().find_map(|(field, names)| Some(Meaning { field: *field, rank: rank(names)?, unit }))
    };
    let plain = plain(name);
    let mut endings = UNITS.iter().flat_map(|(endings, unit)| endings.iter().map(move |ending| (ending, *unit)));
    let timed = |(ending, unit)| known(plain.strip_suffix(ending)?, Some(unit)).filter(|known| is_time(known.field));
    known(&plain, None).or_else(|| endings.find_map(timed))
}

#[derive(Clone, Copy)]
struct Entry<F> {
    meaning: Option<Meaning<F>>,
    /// Has a bit for each suspicion that the name suggests, and for each that only contents can raise.
    by_name: u16,
    by_content: u16,
}

/// Remembers the meaning of each name.
pub(crate) struct Lexicon<F> {
    by_name: FxHashMap<Box<str>, Entry<F>>,
    /// The last name at each position of a record. Most records repeat the names of the previous one.
    by_position: Vec<(String, Entry<F>)>,
}

impl<F> Default for Lexicon<F> {
    fn default() -> Self {
        Lexicon { by_name: FxHashMap::default(), by_position: Vec::new() }
    }
}

/// The number of names to remember. Some logs have data in the place of names.
const REMEMBERED: usize = 1_000;

impl<F: Field> Lexicon<F> {
    /// The meaning of a name, and the suspicions that it may raise.
    fn entry(&mut self, name: &str) -> Entry<F> {
        if let Some(entry) = self.by_name.get(name) {
            return *entry;
        }

        let plain = plain(name);
        // A part with `=` in front must be the whole name.
        let is_in = |part: &&str| plain.contains(part) || part.strip_prefix('=') == Some(&plain);
        let has_any = |parts: &[&str]| plain != "ignored" && parts.iter().any(is_in);

        // The first suspicion gets the lowest bit.
        let bits = |is_set: &dyn Fn(&Suspicion<F>) -> bool| {
            F::SUSPICIONS.iter().rev().fold(0, |bits, suspicion| bits << 1 | u16::from(is_set(suspicion)))
        };
        let is_harmless = plain == "ignored" || is_descriptive(name);
        let by_content = bits(&|suspicion| !is_harmless && suspicion.by_content.is_some());
        let entry =
            Entry { meaning: F::named(name), by_name: bits(&|suspicion| has_any(suspicion.by_name.0)), by_content };

        if self.by_name.len() < REMEMBERED {
            self.by_name.insert(name.into(), entry);
        }
        entry
    }

    fn entry_at(&mut self, position: usize, name: &str) -> Entry<F> {
        if let Some((last, entry)) = self.by_position.get(position)
            && is_same(last, name)
        {
            return *entry;
        }

        let entry = self.entry(name);
        match self.by_position.get_mut(position) {
            Some((last, known)) => {
                name.clone_into(last);
                *known = entry;
            }
            None => self.by_position.push((name.to_owned(), entry)),
        }
        entry
    }

    pub(crate) fn fields<'r>(&mut self, record: &'r Record<'r>) -> Fields<'r, F> {
        let known = Vec::with_capacity(record.fields.len());
        let mut fields =
            Fields { known, unknown: Vec::new(), inner: Vec::new(), places: [0; 32], repeated: 0, at: record.at };
        for (position, named) in record.fields.iter().enumerate() {
            let Entry { meaning, by_name, by_content } = self.entry_at(position, &named.name);
            if let Some(Meaning { field, rank, unit }) = meaning {
                let rank = if named.old.is_some() { 0 } else { rank + 1 };
                fields.known.push(Found { field, rank, unit, text: named.cell.text(), named, by_content });
                continue;
            }
            fields.unknown.push((named, by_name, by_content));
            let is_open = record.preset.is_none() && named.old.is_none() && !F::SUSPICIONS.is_empty();
            for inner in is_open.then(|| named.cell.fields()).flatten().into_iter().flatten() {
                let by_name = self.entry(&inner.name).by_name;
                let path = || format!("{}.{}", named.name, inner.name);
                fields.inner.extend((by_name != 0).then(|| (Named::new(path(), inner.cell.clone()), by_name)));
            }
        }
        fields.index();
        fields
    }
}

/// The fields of a record, by their meaning.
pub(crate) struct Fields<'r, F> {
    pub known: Vec<Found<'r, F>>,
    unknown: Vec<(&'r Named<'r>, u16, u16)>,
    /// The fields of unknown objects whose names suggest a meaning.
    inner: Vec<(Named<'r>, u16)>,
    /// For each field, 0 if the record lacks it, or 1 more than its first place in `known`.
    places: [u32; 32],
    /// Has a bit for each field that occurs several times.
    repeated: u32,
    at: usize,
}

impl<'r, F: Field> Fields<'r, F> {
    fn index(&mut self) {
        (self.places, self.repeated) = ([0; 32], 0);
        for (place, found) in self.known.iter().enumerate().rev() {
            let later = std::mem::replace(&mut self.places[found.field.number() as usize], place as u32 + 1);
            self.repeated |= u32::from(later > 0) << found.field.number();
        }
    }

    /// True if the record has the field, even without a value.
    pub(crate) fn has(&self, field: F) -> bool {
        self.places[field.number() as usize] > 0
    }

    pub(crate) fn is_all_known(&self) -> bool {
        self.unknown.is_empty()
    }

    /// All names of the field.
    pub(crate) fn even_empty(&self, field: F) -> impl Iterator<Item = &Found<'r, F>> + Clone {
        let place = self.places[field.number() as usize] as usize;
        let end = if self.repeated >> field.number() & 1 == 1 { self.known.len() } else { place };
        self.known[place.saturating_sub(1)..end].iter().filter(move |found| found.field.number() == field.number())
    }

    /// All names of the field that have a value.
    pub(crate) fn all(&self, field: F) -> impl Iterator<Item = &Found<'r, F>> + Clone {
        self.even_empty(field).filter(|found| !found.text.is_empty())
    }

    /// The name of the field that counts, among those with a value.
    pub(crate) fn get(&self, field: F) -> Option<&Found<'r, F>> {
        self.all(field).min_by_key(|found| found.rank)
    }

    /// Stops using the fields that `is_foreign` selects: their names are known, but mean something else here.
    pub(crate) fn ignore(&mut self, is_foreign: impl Fn(&Found<'r, F>) -> bool) {
        if self.known.iter().any(&is_foreign) {
            self.unknown.extend(
                self.known.extract_if(.., |found| is_foreign(found)).map(|found| (found.named, 0, found.by_content)),
            );
            self.index();
        }
    }

    /// Refuses a name that occurs twice, as when two lines were joined.
    pub(crate) fn are_distinct(&self) -> Result<(), Problem> {
        let repeats = |(at, found): &(usize, &Found<'r, F>)| {
            self.known[..*at].iter().any(|one| one.field == found.field && one.name() == found.name())
        };
        match self.known.iter().enumerate().take_while(|_| self.repeated != 0).find(repeats) {
            Some((_, found)) => Err(format!("found the field `{}` twice: expected it once", found.name()).into()),
            None => Ok(()),
        }
    }

    /// Lists the unknown fields of a record that was used.
    pub(crate) fn account(&self, tally: &mut Tally) {
        for &(named, by_name, by_content) in &self.unknown {
            tally.ignore(named, self.at, self.suspected(named, by_name, by_content));
        }
        for (named, by_name) in &self.inner {
            if let Some(suspected) = self.suspected(named, *by_name, 0) {
                tally.ignore(named, self.at, Some(suspected));
            }
        }
    }

    fn suspected(&self, named: &Named<'_>, by_name: u16, by_content: u16) -> Option<Suspected> {
        let text = (by_name | by_content != 0 && !named.cell.is_nested()).then(|| named.cell.text())?;
        F::SUSPICIONS.iter().enumerate().find_map(|(rank, suspicion)| {
            if text.is_empty() || suspicion.lacks.iter().any(|field| self.has(*field)) {
                return None;
            }
            let is_likely = by_name >> rank & 1 == 1 && suspicion.by_name.1(&text);
            let is_possible = || by_content >> rank & 1 == 1 && suspicion.by_content.is_some_and(|fits| fits(&text));
            (is_likely || is_possible()).then_some((!is_likely, rank, suspicion.meaning))
        })
    }
}

/// A field with a meaning.
pub(crate) struct Found<'r, F> {
    pub field: F,
    /// 0 if the field was renamed, 1 for the first name of its meaning.
    pub rank: usize,
    pub unit: Option<u64>,
    /// See [`Cell::text`].
    pub text: Cow<'r, str>,
    pub named: &'r Named<'r>,
    by_content: u16,
}

impl<'r, F> Found<'r, F> {
    /// The name in the source.
    pub(crate) fn name(&self) -> &'r str {
        self.named.written()
    }

    pub(crate) fn cell(&self) -> &'r Cell<'r> {
        &self.named.cell
    }

    pub(crate) fn wrong(&self, expected: &str) -> Problem {
        let text: String = self.text.chars().take(60).collect();
        format!("found `{text}` in `{}`: expected {expected}", self.name()).into()
    }

    /// A whole number from 0. Data frames write `7.0` in columns that also have empty cells.
    pub(crate) fn count(&self) -> Option<u64> {
        self.text.strip_suffix(".0").unwrap_or(&self.text).parse().ok()
    }

    /// A duration in nanoseconds, with the unit in the cell or in the name.
    pub(crate) fn duration(&self) -> Result<u64, Problem> {
        duration_of(&self.text, self.unit).ok_or_else(|| match (self.unit, self.text.parse::<f64>()) {
            (None, Ok(_)) => {
                let problem =
                    format!("`{}` has no unit: expected a value like 12ms, or a name with the unit", self.name());
                let with = |unit| [(self.name(), format!("{}_{unit}", self.named.name))];
                Problem::from(problem).or_rename(with("ms")).or_rename(with("s"))
            }
            _ => self.wrong("a duration"),
        })
    }
}
