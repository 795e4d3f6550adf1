//! Lists the meanings that an ignored field could have, by its values alone. A violation must survive each of them.
//!
//! ```text
//!   "service": "a", "b", "a"     values that repeat           a part of the key
//!   "confirmed": true, false     truth values                 the outcome
//!   "seen": 2                    values of the history        the answer
//!   "meta": {"shard": 1}         an object                    any of these, for each field in it
//! ```

use shakedown_history::History;

use super::doubts::Totals;
use super::survey::{Standing, Survey, UnusedField};
use crate::question::{ANSWERED, IGNORED, KEY_PART, OpenQuestion};

/// A flag may be true for a success, for a missing answer, or for any answer.
const AS_OUTCOME: [&str; 3] = ["success", "unknown", ANSWERED];
const AS_ANSWER: &str = "result";
/// For each ignored object, the number of inner fields to try.
const MAX_INNER: usize = 8;

impl Survey {
    pub(super) fn list_alternatives(&mut self, history: &History, totals: &Totals) {
        let as_key = if totals.have_keys { KEY_PART } else { "key" };
        // Only fields with several contents are tried.
        let varying = self.fields.iter().filter(|field| field.standing != Standing::Remark && field.varies());
        self.alternatives = varying.flat_map(|field| field.alternatives(history, as_key)).collect();
    }
}

impl UnusedField {
    /// A question with the meanings to try, or for an object one about each field in it.
    fn alternatives(&self, history: &History, as_key: &'static str) -> Vec<OpenQuestion> {
        let question = |path: &str, meanings: &[&'static str]| {
            let finding = format!("the field `{path}` was ignored");
            OpenQuestion::new(finding, path, IGNORED, meanings).in_line(self.at).only_for(self.objects.clone())
        };

        if !self.inner.is_empty() {
            let of_inner = |(path, is_truth): &(String, bool)| {
                let meanings: &[_] = if *is_truth { &AS_OUTCOME } else { &[as_key, AS_ANSWER] };
                question(&format!("{}.{path}", self.path), meanings)
            };
            return self.inner.iter().map(of_inner).collect();
        }

        let mut meanings = Vec::new();
        if self.has_truths() || self.contents().all(|content| matches!(content, "0" | "1")) {
            meanings.extend(AS_OUTCOME);
        }
        if self.has_repeats && !self.has_truths() {
            meanings.push(as_key);
        }
        if self.has_value_in_read(history) {
            meanings.push(AS_ANSWER);
        }
        vec![question(&self.path, &meanings)]
    }
}

/// The paths of the first fields in an object, at any depth, each with true if it holds a truth value.
pub(super) fn inner_fields(content: &str) -> Vec<(String, bool)> {
    fn collect(path: &str, value: &serde_json::Value, found: &mut Vec<(String, bool)>) {
        match value.as_object() {
            Some(fields) => fields.iter().for_each(|(name, inner)| collect(&format!("{path}.{name}"), inner, found)),
            // Each path begins with a dot.
            None if found.len() < MAX_INNER => found.push((path[1..].to_owned(), value.is_boolean())),
            None => {}
        }
    }

    let mut found = Vec::new();
    if content.starts_with('{')
        && let Ok(object) = serde_json::from_str(content)
    {
        collect("", &object, &mut found);
    }
    found
}
