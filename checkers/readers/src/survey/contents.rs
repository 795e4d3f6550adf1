//! The first distinct contents of a field. Ids and sizes make room for words, because a rare word may be an outcome.
//! Other words make room for those that are known as outcomes.

use crate::words::{Answer, is_same, mentions_failure};

pub(super) const MOST_CONTENTS: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    words: Vec<String>,
    others: Vec<String>,
    has_late_failure: bool,
}

impl Contents {
    /// Returns true if the content is new, and deserves a sample.
    #[inline(always)]
    pub fn insert(&mut self, content: &str, may_be_outcome: bool) -> bool {
        // Most levels and messages repeat the first one.
        if self.words.first().is_some_and(|first| is_same(first, content)) {
            return false;
        }

        let is_word = !has_digit(content);
        let taken = if is_word { self.words.len() } else { self.len() };
        let list = if is_word { &mut self.words } else { &mut self.others };
        if taken == MOST_CONTENTS {
            return may_be_outcome && (is_word && self.insert_outcome(content) || self.is_first_failure(content));
        }
        if list.iter().any(|known| is_same(known, content)) {
            return false;
        }

        list.push(content.to_owned());
        self.others.truncate(MOST_CONTENTS - self.words.len());
        true
    }

    fn insert_outcome(&mut self, word: &str) -> bool {
        if self.words.iter().any(|known| is_same(known, word)) || Answer::named(word).is_none() {
            return false;
        }

        let Some(other) = self.words.iter_mut().find(|known| Answer::named(known).is_none()) else { return false };
        word.clone_into(other);
        true
    }

    /// Messages with numbers in them soon fill the list.
    fn is_first_failure(&mut self, content: &str) -> bool {
        let is_first = !self.has_late_failure && mentions_failure(content);
        self.has_late_failure |= is_first;
        is_first
    }

    pub fn len(&self) -> usize {
        self.words.len() + self.others.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.words.iter().chain(&self.others).map(String::as_str)
    }

    /// True if no content has a digit.
    pub fn are_words(&self) -> bool {
        self.others.is_empty()
    }
}

/// Names such as `node-3` have their digits at the end. In ids their place is random, so that a test of each byte would
/// mispredict its branch.
#[inline(always)]
fn has_digit(content: &str) -> bool {
    let (first, groups) = content.as_bytes().as_rchunks::<4>();
    let in_group = |group: &[u8; 4]| group.iter().fold(false, |found, byte| found | byte.is_ascii_digit());
    groups.iter().rev().any(in_group) || first.iter().any(u8::is_ascii_digit)
}
