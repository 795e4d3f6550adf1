//! What the reads of the tests show, in a form in which two runs can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value as Json;
use shakedown_engine::failure::capture::is_credential;
use shakedown_results::{plural, prefix};

use super::statements::pattern;
use super::suite::{is_accepted, is_turned_away};

/// The path of the status of an answer. No field has it, since their paths begin with a dot.
const STATUS: &str = "status";
/// The status of an observer that has failed. No answer of HTTP has it.
pub(crate) const FAILED_OBSERVER: u16 = 1000;
const MASKED: &str = "*";
const MAX_SHOWN_VALUES: usize = 3;
const MAX_SHOWN_LENGTH: usize = 60;

/// Times, JSON web tokens, words as long as a hash or a UUID, counts of seconds, and random fractions.
static VOLATILE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"(?-u)(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d[\d:.+Z]*|eyJ[\w.-]+|[\w+=-]{20,}|\d{10,}(\.\d+)?|\d+\.\d{9,}")
});
static ID: LazyLock<Regex> = LazyLock::new(|| pattern(r"(^|_)(?i:id|pk|uuid)s?$|[a-z](Id|ID)s?$"));
/// A correct recovery changes these fields.
static BOOKKEEPING: LazyLock<Regex> =
    LazyLock::new(|| pattern("(?i)token|etag|attempt|retr(y|ies)|^(tries|version|revision)$"));

/// The names of logs and counts of attempts. No experiment can tell them from data: a line that is logged before the work
/// looks like the first row of a torn write, and a repeated delivery like a second charge.
const LOGS: [&str; 7] = ["audit", "auditlog", "log", "logs", "activity", "attempts", "deliveries"];
static WORD: LazyLock<Regex> = LazyLock::new(|| pattern("[A-Z]?[a-z]+|[A-Z]+"));

/// A field in the answer to one read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    /// The position of the read among those of its trial.
    pub reader: usize,
    pub route: String,
    /// The items of a list share their paths.
    path: String,
}

impl Place {
    fn is_of_log(&self) -> bool {
        let mut words = WORD.find_iter(&self.route).chain(WORD.find_iter(&self.path));
        words.any(|word| LOGS.iter().any(|log| word.as_str().eq_ignore_ascii_case(log)))
    }
}

/// The sorted values at each place, so that the order of a list does not count.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct State(BTreeMap<Place, Vec<String>>);

/// The places at which correct runs differ.
#[derive(Clone, Default)]
pub(crate) struct Masks {
    /// For a route and a path: true if even the number of values differs.
    fields: BTreeMap<(String, String), bool>,
    places: BTreeSet<Place>,
    readers: BTreeSet<usize>,
}

impl State {
    /// Adds the answer to a read. `None` stands for no answer.
    pub(crate) fn add(&mut self, reader: usize, route: &str, answer: Option<(u16, &[u8])>) {
        let mut insert = |path: &str, value: String| {
            let place = Place { reader, route: route.to_owned(), path: without_volatile(path) };
            self.0.entry(place).or_default().push(value);
        };

        insert(STATUS, answer.map_or(0, |(status, _)| status).to_string());
        if let Some((_, body)) = answer.filter(|(status, _)| is_accepted(*status)) {
            let lines = || Json::from_iter(String::from_utf8_lossy(body).lines());
            let json = serde_json::from_slice(body).unwrap_or_else(|_| lines());
            leaves(&json).into_iter().for_each(|(path, leaf)| insert(&path, comparable(&path, leaf)));
        }
        self.0.values_mut().for_each(|values| values.sort());
    }

    pub(crate) fn values(&self, place: &Place) -> &[String] {
        self.0.get(place).map_or(&[], Vec::as_slice)
    }

    /// The status of the read to which a place belongs. 0 if it got no answer.
    pub(crate) fn status(&self, place: &Place) -> u16 {
        let status = self.values(&Place { path: STATUS.to_owned(), ..place.clone() }).first();
        status.and_then(|status| status.parse().ok()).unwrap_or(0)
    }

    pub(crate) fn places_of_logs(&self) -> impl Iterator<Item = Place> {
        self.0.keys().filter(|place| place.path != STATUS && place.is_of_log()).cloned()
    }

    /// A place of each read that says nothing about the data.
    pub(crate) fn refusals(&self) -> impl Iterator<Item = &Place> {
        let is_refusal = |status| is_turned_away(status) || status == FAILED_OBSERVER;
        self.0.keys().filter(move |place| place.path == STATUS && is_refusal(self.status(place)))
    }

    pub(crate) fn differences(&self, other: &State, masks: &Masks) -> Vec<Place> {
        let places = BTreeSet::from_iter(self.0.keys().chain(other.0.keys()));
        let differs = |place: &&Place| masks.counts_as_different(place, self.values(place), other.values(place));
        let mut different = Vec::from_iter(places.into_iter().filter(differs).cloned());

        // A sentence names the first one, and a masked value tells least.
        let is_masked = |value: &String| value.contains(MASKED);
        different.sort_by_key(|place| self.values(place).iter().chain(other.values(place)).any(is_masked));
        different
    }

    /// The value at a place, if that is one number.
    pub(crate) fn number(&self, place: &Place) -> Option<f64> {
        let [value] = self.values(place) else { return None };
        if place.path == STATUS { None } else { value.trim_matches('"').parse().ok() }
    }

    /// True if the values at a place have only grown in number, or differ only in digits that may come from a sequence.
    pub(crate) fn is_repetition_of(&self, place: &Place, other: &State) -> bool {
        let [own, others] = [self, other].map(|state| state.values(place));
        let without_digits = |values: &[String]| {
            BTreeSet::from_iter(values.iter().map(|value| value.replace(|letter: char| letter.is_ascii_digit(), "")))
        };

        let has_new_zero = own.iter().any(|value| value == "0" && !others.contains(value));
        own.len() > others.len()
            || own.len() == others.len() && without_digits(own) == without_digits(others) && !has_new_zero
    }

    /// The words for a place, such as `credit = 15`. Of a long list, they have only values that `other` lacks.
    pub(crate) fn describe(&self, place: &Place, other: &State) -> String {
        let status = self.status(place);
        if place.path == STATUS || status != other.status(place) {
            return if status == 0 { "no answer".to_owned() } else { format!("status {status}") };
        }

        let field = place.path.rsplit('.').next().filter(|name| !name.is_empty()).unwrap_or("value");
        let values = self.values(place);
        let shown = |value: &String| prefix(value, MAX_SHOWN_LENGTH).to_owned();
        match values.len() {
            0 => format!("no `{field}`"),
            1..=MAX_SHOWN_VALUES => format!("{field} = {}", Vec::from_iter(values.iter().map(shown)).join(", ")),
            count => {
                let own = values.iter().find(|value| !other.values(place).contains(value));
                let example = own.map(|value| format!(", among them {}", shown(value))).unwrap_or_default();
                format!("{field} {}{example}", plural(count, "time"))
            }
        }
    }
}

impl Masks {
    /// Masks the fields in which two correct runs differ. If their tests chose other numbers, only texts prove that a field
    /// is volatile.
    pub(crate) fn learn(&mut self, one: &State, other: &State, have_same_numbers: bool) {
        for place in one.differences(other, &Masks::default()) {
            let [own, others] = [one, other].map(|state| state.values(&place));
            let is_text = own.iter().chain(others).all(|value| value.starts_with('"'));

            if have_same_numbers || is_text && own.len() == others.len() {
                *self.fields.entry((place.route, place.path)).or_default() |= own.len() != others.len();
            }
        }
    }

    pub(crate) fn extend(&mut self, other: Masks) {
        self.fields.extend(other.fields);
    }

    pub(crate) fn with_readers(&self, readers: impl IntoIterator<Item = usize>) -> Masks {
        let mut masks = self.clone();
        masks.readers.extend(readers);
        masks
    }

    pub(crate) fn with_places(&self, places: impl IntoIterator<Item = Place>) -> Masks {
        let mut masks = self.clone();
        masks.places.extend(places);
        masks
    }

    fn counts_as_different(&self, place: &Place, one: &[String], other: &[String]) -> bool {
        if one == other || self.places.contains(place) || self.readers.contains(&place.reader) {
            return false;
        }
        match self.fields.get(&(place.route.clone(), place.path.clone())) {
            Some(true) => false,
            Some(false) => one.len() != other.len(),
            None => true,
        }
    }
}

/// The scalars of a document, each with a path such as `.items.price`.
pub(crate) fn leaves(json: &Json) -> Vec<(String, &Json)> {
    let mut found = Vec::new();
    let mut open = vec![(String::new(), json)];

    while let Some((path, value)) = open.pop() {
        match value {
            Json::Object(fields) => {
                open.extend(fields.iter().rev().map(|(name, field)| (format!("{path}.{name}"), field)))
            }
            Json::Array(items) => open.extend(items.iter().rev().map(|item| (path.clone(), item))),
            scalar => found.push((path, scalar)),
        }
    }
    found
}

pub(crate) fn is_id(path: &str) -> bool {
    ID.is_match(path.rsplit('.').next().unwrap_or(path))
}

/// A sequence skips the numbers of transactions that were rolled back, so ids never count.
fn comparable(path: &str, leaf: &Json) -> String {
    let field = path.rsplit('.').next().unwrap_or(path);
    if !leaf.is_null() && (is_id(field) || is_credential(field) || BOOKKEEPING.is_match(field)) {
        MASKED.to_owned()
    } else {
        without_volatile(&leaf.to_string())
    }
}

pub(crate) fn without_volatile(text: &str) -> String {
    let masked = VOLATILE.replace_all(text, |found: &Captures<'_>| {
        let is_plain_word = !found[0].contains(|letter: char| letter.is_ascii_digit()) && !found[0].starts_with("eyJ");
        if is_plain_word { found[0].to_owned() } else { MASKED.to_owned() }
    });
    masked.into_owned()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn state(bodies: &[&str]) -> State {
        let mut state = State::default();
        for (reader, body) in bodies.iter().enumerate() {
            let status = body.parse().ok().filter(|status| *status >= 400).unwrap_or(200);
            state.add(reader, "GET /", Some((status, body.as_bytes())));
        }
        state
    }

    fn differ(one: &str, other: &str, masks: &Masks) -> bool {
        !state(&[one]).differences(&state(&[other]), masks).is_empty()
    }

    #[test]
    fn ids_times_and_orders_do_not_count() {
        let one = r#"[{"id": 1, "n": 5, "at": "2027-01-08T10:00:00Z"}, {"id": 2, "n": 6, "at": 1799999999}]"#;
        let other = r#"[{"id": 4, "n": 6, "at": 1799999000}, {"id": 3, "n": 5, "at": "2027-01-09T11:00:07.5Z"}]"#;

        assert!(!differ(one, other, &Masks::default()));
        assert!(differ(one, &other.replace("\"n\": 6", "\"n\": 7"), &Masks::default()));
        assert!(differ(r#"[{"id": 1}]"#, r#"[{"id": 1}, {"id": 2}]"#, &Masks::default()));
    }

    #[test]
    fn logs_are_known_by_whole_words() {
        let is_log = |route: &str, path: &str| Place { reader: 0, route: route.into(), path: path.into() }.is_of_log();

        assert!(
            is_log("GET /audit-trail", ".user")
                && is_log("GET /request_log", "")
                && is_log("GET /", ".recentActivity.at")
        );
        assert!(!is_log("GET /catalog", ".login") && !is_log("GET /auditions/*", ".logo"));
    }

    #[test]
    fn a_field_that_differs_between_controls_keeps_only_its_count() {
        let mut masks = Masks::default();
        masks.learn(&state(&[r#"{"code": ["ab"], "sum": 1}"#]), &state(&[r#"{"code": ["cd"], "sum": 2}"#]), false);

        assert!(!differ(r#"{"code": ["x"]}"#, r#"{"code": ["y"]}"#, &masks));
        assert!(differ(r#"{"code": ["x"]}"#, r#"{"code": ["x", "y"]}"#, &masks));
        assert!(differ(r#"{"sum": 1}"#, r#"{"sum": 2}"#, &masks), "the tests may have chosen these numbers");
    }
}
