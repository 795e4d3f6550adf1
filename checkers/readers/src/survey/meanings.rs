//! The meanings that an unused field may have, such as an outcome, a time or a part of the key. Each gives a question.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::contents::MOST_CONTENTS;
use super::signs::Functions;
use super::structure::is_write;
use super::{Kind, MOST_SAMPLES, Sample, Standing, UnusedField, is_set};
use crate::question::{IGNORED, KEY_PART, OpenQuestion, Stake};
use crate::words::{
    Answer, counter_of_store, is_descriptive, is_no_answer, mentions_failure, names_cost, plain, truth_of,
};

impl UnusedField {
    pub(super) fn question(&self, sign: &str, others: &[&'static str]) -> OpenQuestion {
        let name = &self.name;
        let finding = match &self.new_name {
            Some(new) => format!("the field `{name}` is unused even under the name `{new}`, but {sign}"),
            None => format!("the field `{name}` was ignored, but {sign}"),
        };
        OpenQuestion::new(finding, name, IGNORED, others)
    }

    /// Adds the meaning `result` to the question about a field that may hold the answers of reads.
    pub(super) fn or_as_answer(&self, question: Option<OpenQuestion>) -> Option<OpenQuestion> {
        if !self.may_answer_reads() || self.standing == Standing::OfJepsen || self.is_descriptive() {
            return question;
        }

        let mut question =
            question.or_else(|| self.varies().then(|| self.question("the reads have no other answer", &[])))?;
        question.others.insert(0, "result");
        Some(question)
    }

    /// Does the same for a counter of the store inside an unknown object, such as etcd's `header.revision`.
    pub(super) fn or_as_counter(&self, question: Option<OpenQuestion>) -> Option<OpenQuestion> {
        let Some(name) = self.nested_counter() else { return question };
        let counter = self.question("it may count the writes", &[name]).at_stake(Stake::Open, Stake::None);
        let Some(mut question) = question else { return Some(counter) };

        question.others.insert(0, name);
        if question.for_valid < Stake::Open {
            question.finding = counter.finding;
            question.for_valid = Stake::Open;
        }
        Some(question)
    }

    fn nested_counter(&self) -> Option<&'static str> {
        let (outer, inner) = self.name.rsplit_once('.')?;
        let name = counter_of_store(&plain(inner))?;
        let is_of_answer = matches!(self.standing, Standing::Beside | Standing::InReply) && !is_descriptive(outer);

        // A program has two versions during an upgrade.
        let counts =
            self.contents.len() > 2 && self.differs_among_writes() || plain(&self.name).ends_with("headerrevision");
        (is_of_answer && self.is_counter() && counts).then_some(name)
    }

    pub(super) fn as_written_value(&self, functions: &Functions) -> Option<OpenQuestion> {
        let is_in_put = |kind: &Kind| kind.set > 0 && StoreFunction::named(&kind.function) == Some(StoreFunction::Put);
        let fits = functions.lack_written_values && self.kinds.iter().any(is_in_put) && !self.is_descriptive();
        fits.then(|| self.question("the writes have no other value", &["value"]).at_stake(Stake::Open, Stake::Open))
    }

    pub(super) fn as_outcome(&self) -> Option<OpenQuestion> {
        let contents = || self.contents.iter();
        let words = || contents().filter(|word| truth_of(word).is_none() && word.starts_with(char::is_alphabetic));
        let says = |answer| words().any(|word| Answer::named(word) == Some(answer));
        let is_code = |content: &str| content.len() == 3 && Answer::named(content).is_some();
        let zeros: u64 = self.kinds.iter().map(|kind| kind.filled - kind.set).sum();
        let all: u64 = self.kinds.iter().map(|kind| kind.filled).sum();

        // Reads that returned a value count as successes. If one of them says `miss`, that word is about a cache.
        let successes =
            || self.samples.iter().filter(|one| one.is_of_get() && is_set(&one.value)).map(|one| &*one.content);
        let is_of_cache = |word: &str| plain(word) == "miss" && successes().any(|success| success == word);
        let has_absence = words().any(|word| Answer::named(word) == Some(Answer::NotFound) && !is_of_cache(word));
        let has_negation =
            words().any(|word| words().any(|other| plain(word).strip_prefix("not") == Some(&plain(other))));
        let has_words = has_negation || says(Answer::Failed) || has_absence || says(Answer::Ok) && self.varies();
        let has_codes = contents().all(is_code) && contents().any(|code| code.starts_with("20")) || 2 * zeros >= all;
        let is_few = (2..MOST_CONTENTS).contains(&self.contents.len());

        let varies_among_successes = BTreeSet::from_iter(successes()).len() > 1;
        let is_label = varies_among_successes || self.is_descriptive() || self.depends_on(|one| &one.key);

        let fits = has_words || is_few && (has_codes || self.has_truths()) && !is_label;
        let question = self.question("it looks like an outcome", &["status", "success", "error"]);
        let is_clear = has_negation || fits && !is_label && self.contradicts_successes();
        let for_invalid = if is_clear { Stake::Open } else { Stake::Tried };
        (self.may_be_outcome && fits || is_clear).then(|| question.at_stake(Stake::Open, for_invalid))
    }

    /// True if a success has a code or a word for that, but a write that is recorded as one has that of a failure.
    fn contradicts_successes(&self) -> bool {
        let saying = |answer| {
            self.samples.iter().filter(move |one| {
                one.event_type == EventType::Ok
                    && truth_of(&one.content).is_none()
                    && Answer::named(&one.content) == Some(answer)
            })
        };
        !self.may_be_outcome
            && saying(Answer::Ok).next().is_some()
            && saying(Answer::Failed).any(|one| is_write(&one.function) || one.function == "txn")
    }

    /// Where nothing states the outcome, a sentence that no successful read has may do so.
    pub(super) fn as_message(&self) -> Option<OpenQuestion> {
        if !self.may_be_outcome || !self.varies() {
            return None;
        }

        let successes = || self.samples.iter().filter(|one| one.event_type == EventType::Ok);
        let first_with = |sign: fn(&str) -> bool| {
            let mut marked = successes().filter(|one| one.content.contains(' ') && sign(&one.content));
            let is_of_answer = marked.clone().any(|one| one.is_of_get() && is_set(&one.value));
            if is_of_answer { None } else { marked.next() }
        };

        let (sample, for_valid) = match first_with(mentions_failure) {
            Some(failure) => (failure, Stake::Open),
            // A history that is valid with a success is also valid with a timeout in its place.
            None => (first_with(is_no_answer)?, Stake::None),
        };
        let sign = format!(
            "its `{}` may be an outcome (then name each text by six or more of its letters: {}=error,PART=fail,PART=ok)",
            sample.content, self.name
        );
        Some(self.question(&sign, &[]).at_stake(for_valid, Stake::Open))
    }

    /// A flag that is named after a function of the history, as `deleted` is, may be wrong even if it never changes.
    pub(super) fn as_effect(&self) -> Option<OpenQuestion> {
        let path = &self.name;
        let name = plain(path.rsplit('.').next()?);
        let mut writes = self.kinds.iter().filter(|kind| kind.filled > 0 && is_write(&kind.function));
        let Kind { function, .. } =
            writes.find(|kind| name.starts_with(&format!("{}ed", kind.function.trim_end_matches('e'))))?;

        let meaning = if StoreFunction::named(function) == Some(StoreFunction::Delete) { "existed" } else { "applied" };
        let sign = format!("it may be the result of {function} (then: {function}:{path}={meaning},{path}={IGNORED})");
        self.has_truths().then(|| self.question(&sign, &[]).at_stake(Stake::Open, Stake::None))
    }

    /// A flag such as `committed` or `aborted` may contradict the type of its event.
    pub(super) fn as_named_outcome(&self) -> Option<OpenQuestion> {
        let mut successes = self.kinds.iter().filter(|kind| kind.event_type == EventType::Ok);
        let contradicts = match Answer::named(self.name.rsplit('.').next()?)? {
            Answer::Ok => self.varies() && successes.any(|kind| kind.set < kind.filled),
            // A `timeout` of 1 in all records is a limit.
            _ => (self.varies() || !self.has_numbers()) && successes.any(|kind| kind.set > 0),
        };
        let question = self.question("it may say that an operation did not succeed", &[]);
        (contradicts && self.has_truths()).then(|| question.at_stake(Stake::Open, Stake::Open))
    }

    /// The class of an SQLSTATE is its first two characters. Those from 03 on are errors (ISO 9075-2, section 24.1).
    pub(super) fn as_sql_state(&self) -> Option<OpenQuestion> {
        let is_state = |code: &str| code.len() == 5 && code.starts_with(|first: char| first.is_ascii_alphanumeric());
        let is_error = |one: &&Sample| one.event_type == EventType::Ok && *one.content >= *"03";
        let has_states = self.contents.len() < MOST_CONTENTS
            && self.contents.iter().all(is_state)
            && self.contents.iter().any(|code| code == "00000");
        if !has_states {
            return None;
        }

        let sign = format!("its `{}` may be the SQLSTATE of an error", self.samples.iter().find(is_error)?.content);
        Some(self.question(&sign, &[]).at_stake(Stake::Open, Stake::Open))
    }

    /// Beside the operations of a lock, a constant number may be the permits, and a word of each client its mode.
    pub(super) fn as_part_of_lock(&self, functions: &Functions) -> Option<OpenQuestion> {
        if !functions.are_of_locks() || self.is_descriptive() || names_cost(&self.name) {
            return None;
        }

        if self.varies() {
            let question = self.question("it may be the mode of a lock", &self.names_as_key());
            return (self.forms_groups() && self.contents.are_words())
                .then(|| question.at_stake(Stake::None, Stake::Open));
        }
        let question = self.question("it may be the number of permits", &["arguments"]);
        self.may_be_permits().then(|| question.at_stake(Stake::Tried, Stake::None))
    }

    /// JSON has a place for such a counter beside the value, but EDN has none.
    pub(super) fn as_counter_of_writes(&self) -> Option<OpenQuestion> {
        counter_of_store(&plain(&self.name))?;
        let is_of_writes = self.kinds.iter().any(|kind| kind.set > 0 && is_write(&kind.function));
        let fits = is_of_writes && self.is_counter() && self.varies() && self.differs_among_writes();

        let question = self.question("it may count the writes (in EDN, record it inside `:value`)", &[]);
        fits.then(|| question.at_stake(Stake::Open, Stake::None))
    }

    /// Programs and documents have a `ver` too, so the store does not take it without a renaming.
    pub(super) fn as_version(&self) -> Option<OpenQuestion> {
        let fits = plain(&self.name) == "ver" && self.is_counter() && self.varies();
        fits.then(|| {
            self.question("it may be the version of its key", &["version"]).at_stake(Stake::Tried, Stake::None)
        })
    }

    /// A text that every record has may still show that a failure was only a timeout.
    pub(super) fn as_error(&self) -> Option<OpenQuestion> {
        let is_of_answer =
            |text: &str| self.samples.iter().any(|one| one.event_type == EventType::Ok && one.content == text);
        let mut failures = self.samples.iter().filter(|one| one.event_type == EventType::Fail);
        let fits = failures.any(|one| !is_of_answer(&one.content) && is_no_answer(&one.content));
        fits.then(|| self.question("it says that a failed operation got no answer", &["error"]))
    }

    /// The times of one process never decrease.
    pub(super) fn as_time(&self) -> Option<OpenQuestion> {
        let mut last: BTreeMap<&str, (Option<f64>, &str)> = BTreeMap::new();
        let grows = self.samples.iter().all(|Sample { content, process, .. }| {
            let time = (content.parse().ok(), &**content);
            let is_date = content.starts_with(|first: char| first.is_ascii_digit()) && content.matches(':').count() > 1;
            (time.0.is_some() || is_date) && last.insert(process, time).is_none_or(|before| before <= time)
        });

        let distinct = BTreeSet::from_iter(self.samples.iter().map(|sample| &sample.content)).len();
        let fits = self.may_be_time && grows && 2 * distinct > self.samples.len() + 1 && !self.is_descriptive();
        let name = if self.samples.iter().any(|sample| sample.is_invocation()) { "time" } else { "end" };
        fits.then(|| self.question("it looks like a time", &[name]).at_stake(Stake::Tried, Stake::Noted))
    }

    pub(super) fn as_tag(&self) -> Option<OpenQuestion> {
        let fits = self.tags_writes() && !self.is_descriptive() && !self.contents.are_words() && !self.is_derived();
        let question =
            self.question("reads repeat it from the writes of their key, as with an etag", &["etag", KEY_PART]);
        fits.then(|| question.at_stake(Stake::Open, Stake::Tried))
    }

    /// The new names under which it would tell objects apart, if it can.
    pub(super) fn names_as_key(&self) -> Vec<&'static str> {
        self.as_key().map(|question| question.others).unwrap_or_default()
    }

    pub(super) fn as_key(&self) -> Option<OpenQuestion> {
        let has_keys = self.samples.iter().any(|sample| !sample.key.is_empty());
        let has_truths = self.contents.iter().all(|content| content == "true" || content == "false");
        let is_label = self.is_descriptive() || has_truths;
        let is_short = self.samples.len() < MOST_SAMPLES;
        // A store that ignores a part of its keys looks like one with a random label. A short file can afford the trial.
        let for_valid = match (is_label, has_keys) {
            (false, false) => Stake::Tried,
            (false, true) if is_short && self.forms_groups() => Stake::Noted,
            _ => Stake::None,
        };
        let for_invalid = if is_label { Stake::Noted } else { Stake::Tried };

        // Two operations form no groups.
        let fits = self.forms_groups() || self.varies() && self.samples.len() <= 4 && !is_label;
        let question = self.question("it may tell objects apart", &[if has_keys { KEY_PART } else { "key" }]);
        fits.then(|| question.at_stake(for_valid, for_invalid))
    }
}
