//! Counts what became of the lines of one piece of text. An [`Account`](crate::Account) adds up the pieces.

use crate::problem::Problem;

#[derive(Default)]
pub(crate) struct Tally {
    /// The number of records that were used.
    pub used: u64,
    /// Lines without any field of a record, and the first of them with its offset.
    pub noise: u64,
    pub first_noise: Option<(usize, String)>,
    /// Lines that were not understood, and the problem of the first.
    pub unreadable: u64,
    pub first_unreadable: Option<Problem>,
    pub ignored: Vec<Ignored>,
    /// True if a record says that it succeeded, and the offset of the first one with an empty outcome.
    pub has_stated: bool,
    pub first_unstated: Option<usize>,
}

/// The number of characters of a line to show.
const SHOWN: usize = 60;
/// The number of ignored fields to list, and of distinct contents to keep for each.
const KEPT: usize = 64;

impl Tally {
    pub fn add_noise(&mut self, at: usize, line: &str) {
        self.noise += 1;
        self.first_noise.get_or_insert_with(|| (at, line.trim().chars().take(SHOWN).collect()));
    }

    pub fn add_unreadable(&mut self, problem: Problem) {
        self.unreadable += 1;
        self.first_unreadable.get_or_insert(problem);
    }

    /// Lists a field as ignored, unless the list is full.
    pub fn ignore(&mut self, name: &str, at: usize) -> Option<&mut Ignored> {
        Ignored::among(&mut self.ignored, name, at)
    }
}

/// A field that was not used.
#[derive(Clone, Debug)]
pub(crate) struct Ignored {
    pub name: String,
    /// The offset of the first record with the field. In an account, its line.
    pub at: usize,
    /// The meaning that it may have: true if only contents suggest that, the rank of the suspicion, and the name to try.
    pub suspected: Option<(bool, usize, &'static str)>,
    /// The first distinct contents that raised a suspicion, with their counts.
    pub contents: Vec<(String, u64)>,
}

impl Ignored {
    /// Finds or adds the field with this name.
    pub fn among<'l>(list: &'l mut Vec<Ignored>, name: &str, at: usize) -> Option<&'l mut Ignored> {
        let place = list.iter().position(|known| known.name == name).unwrap_or(list.len());
        if place == list.len() && place < KEPT {
            list.push(Ignored { name: name.to_owned(), at, suspected: None, contents: Vec::new() });
        }
        list.get_mut(place)
    }

    pub fn suspect(&mut self, suspected: (bool, usize, &'static str), content: &str) {
        self.suspected = self.suspected.into_iter().chain([suspected]).min();
        self.count(content, 1);
    }

    /// Adds what another piece showed of the same field.
    pub fn merge(&mut self, other: &Ignored) {
        self.suspected = self.suspected.into_iter().chain(other.suspected).min();
        other.contents.iter().for_each(|(content, count)| self.count(content, *count));
    }

    fn count(&mut self, content: &str, count: u64) {
        match self.contents.iter().position(|(known, _)| known == content) {
            Some(place) => self.contents[place].1 += count,
            None if self.contents.len() < KEPT => self.contents.push((content.to_owned(), count)),
            None => {}
        }
    }
}
