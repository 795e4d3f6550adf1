//! Statuses whose meaning depends on the other records.
//!
//! ```text
//!   status=0      gRPC's success, but among codes of HTTP no response
//!   ok=false      a failure, but in Go's `value, ok := Get(key)` a missing key
//! ```

use crate::question::{OpenQuestion, Stake};
use crate::words::truth_of;

/// The operation that a flag such as `ok` or `success` stands in.
#[derive(Clone, Copy)]
pub(crate) enum Flagged {
    Lookup { has_value: bool },
    Delete,
    Other,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Statuses {
    first_zero: Option<usize>,
    /// True if some status is a success of HTTP.
    pub has_http: bool,
    /// The first lookup or delete that says false without an error, with its word.
    first_miss: Option<(usize, String)>,
    /// True if some record shows that the flag does not say whether something was found.
    is_flag_outcome: bool,
    /// True if a record says that it succeeded, and the first one whose outcome is empty.
    pub has_stated: bool,
    pub first_unstated: Option<usize>,
}

impl Statuses {
    /// Notes a status of 0, or a success of HTTP such as `204` or `200 OK`.
    pub(crate) fn add_code(&mut self, code: &str, at: usize) {
        match code.as_bytes() {
            b"0" => _ = self.first_zero.get_or_insert(at),
            [b'2', b'0', _] | [b'2', b'0', _, b' ', ..] => self.has_http = true,
            _ => {}
        }
    }

    /// Notes whether a flag of success may mean "found". `name` is that of its field.
    pub(crate) fn add_flag(&mut self, name: &str, word: &str, operation: Flagged, at: usize) {
        match (operation, truth_of(word)) {
            (Flagged::Lookup { .. } | Flagged::Delete, Some(false)) => {
                _ = self.first_miss.get_or_insert_with(|| (at, word.to_owned()))
            }
            // `get ok=true` without a value has found nothing.
            (Flagged::Lookup { has_value }, Some(true)) => self.is_flag_outcome |= !has_value,
            // A put has nothing to find. Only an `ok` that is always true may just be shared with the lookups.
            (Flagged::Other, Some(truth)) => self.is_flag_outcome |= !truth || !name.eq_ignore_ascii_case("ok"),
            (Flagged::Delete, Some(true)) | (_, None) => {}
        }
    }

    pub(super) fn merge(&mut self, next: Statuses, line: &dyn Fn(usize) -> usize) {
        self.first_zero = self.first_zero.or_else(|| next.first_zero.map(line));
        self.first_miss = self.first_miss.take().or_else(|| next.first_miss.map(|(at, word)| (line(at), word)));
        self.first_unstated = self.first_unstated.or_else(|| next.first_unstated.map(line));
        self.has_stated |= next.has_stated;
        self.has_http |= next.has_http;
        self.is_flag_outcome |= next.is_flag_outcome;
    }

    /// Each question comes with its line.
    pub(super) fn questions(&self) -> Vec<(usize, OpenQuestion)> {
        let mut questions = Vec::new();
        if let Some(line) = self.first_zero
            && self.has_http
        {
            let finding = "the status 0 was taken as a success, but among codes of HTTP it may mean no response";
            let question = OpenQuestion::new(finding.to_owned(), "0", "ok", &["info"]);
            questions.push((line, question));
        }

        if let Some((line, word)) = &self.first_miss
            && !self.is_flag_outcome
        {
            let finding = format!("`{word}` was taken to say that an operation failed, but it may have found nothing");
            let question = OpenQuestion::new(finding, word, "fail", &["not-found"]);
            questions.push((*line, question.at_stake(Stake::Tried, Stake::None)));
        }
        questions
    }
}
