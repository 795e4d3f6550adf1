//! Counts what became of the lines of one piece of text. An [`Account`](crate::Account) adds up the pieces.

use super::record::Named;
use crate::problem::Problem;

#[derive(Default)]
pub(crate) struct Tally {
    /// The number of records that were used.
    pub used: u64,
    /// The field inside which the first record was found, if it had an object around it.
    pub envelope: Option<String>,
    /// Lines without any field of a record, and the first of them with its offset.
    pub noise: u64,
    pub first_noise: Option<(usize, String)>,
    /// Lines that were not understood, and the problem of the first.
    pub unreadable: u64,
    pub first_unreadable: Option<Problem>,
    /// The unused fields of a log of locks or requests.
    pub ignored: Vec<Ignored>,
}

/// The number of characters of a line to show.
const SHOWN: usize = 60;
/// The number of ignored fields to list, and of distinct contents to keep for each.
const KEPT: usize = 64;

impl Tally {
    pub(crate) fn add_noise(&mut self, at: usize, line: &str) {
        self.noise += 1;
        self.first_noise.get_or_insert_with(|| (at, line.trim().chars().take(SHOWN).collect()));
    }

    pub(crate) fn add_unreadable(&mut self, problem: Problem) {
        self.unreadable += 1;
        self.first_unreadable.get_or_insert(problem);
    }

    /// Lists a field as ignored, unless the list is full.
    pub(crate) fn ignore(&mut self, named: &Named<'_>, at: usize, suspected: Option<Suspected>) {
        let ignored = Ignored::among(&mut self.ignored, named.written(), at, suspected);
        if let Some(ignored) = ignored.filter(|_| suspected.is_some()) {
            ignored.count(&named.cell.text(), 1);
        }
    }
}

/// The meaning that a field may have: true if only contents suggest that, the rank of the suspicion, and its remedy.
pub(crate) type Suspected = (bool, usize, &'static str);

/// A field that was not used.
#[derive(Clone, Debug)]
pub(crate) struct Ignored {
    pub name: String,
    /// The offset of the first record with the field. In an account, its line.
    pub at: usize,
    pub suspected: Option<Suspected>,
    /// The first distinct contents that raised a suspicion, with their counts.
    pub contents: Vec<(String, u64)>,
}

impl Ignored {
    /// Finds or adds the field with this name. A full list still takes suspected fields.
    pub(crate) fn among<'l>(
        list: &'l mut Vec<Ignored>,
        name: &str,
        at: usize,
        suspected: Option<Suspected>,
    ) -> Option<&'l mut Ignored> {
        let place = list.iter().position(|known| known.name == name).unwrap_or(list.len());
        if place == list.len() && place < if suspected.is_some() { 4 * KEPT } else { KEPT } {
            list.push(Ignored { name: name.to_owned(), at, suspected, contents: Vec::new() });
        }
        let ignored = list.get_mut(place)?;
        ignored.suspected = ignored.suspected.into_iter().chain(suspected).min();
        Some(ignored)
    }

    pub(crate) fn count(&mut self, content: &str, count: u64) {
        match self.contents.iter().position(|(known, _)| known == content) {
            Some(place) => self.contents[place].1 += count,
            None if self.contents.len() < KEPT => self.contents.push((content.to_owned(), count)),
            None => {}
        }
    }
}
