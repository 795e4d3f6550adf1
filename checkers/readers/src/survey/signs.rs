//! Tells fields that may carry meaning from trace ids, levels and host names, by where they occur and what they hold.
//!
//! A name raises a doubt only if the model `store` or a function has it. Other names decide cases that have no structure
//! to go by: a host with an old value looks exactly like a second bucket, and a count of retries like an exit code.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::contents::MOST_CONTENTS;
use super::{Kind, MOST_FIELDS, MOST_SAMPLES, Sample, Standing, Survey, UnusedField, is_set};
use crate::question::{IGNORED, KEY_PART, OpenQuestion, Stake};
use crate::words::{
    Answer, counter_of_store, is_descriptive, is_no_answer, mentions_failure, names_cost, plain, truth_of,
};

/// The functions of a history.
#[derive(Debug, Default)]
pub(crate) struct Functions {
    pub all: BTreeSet<String>,
    pub succeeded: BTreeSet<String>,
    /// False if no function returns anything.
    pub have_answers: bool,
    /// The number of operations that succeeded.
    pub successes: u64,
}

/// A pattern with a lower probability than this is not taken for chance.
const CHANCE: f64 = 0.01;
/// The share of its records in which a field must repeat something.
const MOSTLY: f64 = 0.75;

impl Survey {
    /// The fields that the model `store` knows, and whether each has the structure of a field that matters.
    pub fn of_store(&self, functions: &Functions) -> impl Iterator<Item = (&str, Standing, bool)> {
        let fields = self.fields.iter().filter(|field| field.standing > Standing::InReply);
        fields.map(|field| (&*field.name, field.standing, field.matters_to_store(functions)))
    }

    /// True if a field changes too regularly for the version of a program.
    pub fn changes_with_writes(&self, name: &str) -> bool {
        self.fields
            .iter()
            .any(|field| field.name == name && (field.contents.len() == MOST_CONTENTS || field.follows_values()))
    }

    pub fn ask_about_fields(&mut self, functions: &Functions) {
        let mut questions = self.statuses.questions();
        for (place, field) in self.fields.iter().enumerate().filter(|(_, field)| field.standing != Standing::Dismissed)
        {
            let question = match field.sign(functions, &self.fields) {
                _ if place == MOST_FIELDS => {
                    Some(field.open(&format!("it is one of more than {MOST_FIELDS}, which are too many to tell apart")))
                }
                Some(sign) => Some(field.open(&sign)),
                None if field.standing == Standing::OfJepsen => None,
                None => field
                    .as_outcome()
                    .or_else(|| field.as_message())
                    .or_else(|| field.as_effect())
                    .or_else(|| field.as_error())
                    .or_else(|| field.as_time())
                    .or_else(|| field.as_tag())
                    .or_else(|| field.as_key()),
            };
            let question = field.or_as_counter(field.or_as_answer(question));
            questions.extend(question.map(|question| (field.at, question)));
        }
        questions.into_iter().for_each(|(at, question)| self.ask(at, question));
    }
}

fn is_write(function: &str) -> bool {
    StoreFunction::named(function).is_some_and(|function| !function.is_read())
}

impl Sample {
    fn is_invocation(&self) -> bool {
        self.event_type == EventType::Invoke
    }

    fn is_of_get(&self) -> bool {
        StoreFunction::named(&self.function) == Some(StoreFunction::Get)
    }
}

impl UnusedField {
    fn question(&self, sign: &str, others: &[&'static str]) -> OpenQuestion {
        OpenQuestion::new(format!("the field `{}` was ignored, but {sign}", self.name), &self.name, IGNORED, others)
    }

    fn open(&self, sign: &str) -> OpenQuestion {
        // A failure that was only a timeout may have taken effect.
        if is_descriptive(&self.name) && self.with_failures().is_some() && self.contents.iter().any(is_no_answer) {
            return self.question(sign, &["error"]).at_stake(Stake::Open, Stake::Tried);
        }

        if is_descriptive(&self.name) && self.standing != Standing::OfJepsen && self.may_answer_reads() {
            let for_invalid = if self.repeats_values() { Stake::Open } else { Stake::Tried };
            return self.question(sign, &["result"]).at_stake(Stake::Open, for_invalid);
        }

        // Nothing that an operation without an answer has can explain a violation.
        let may_explain = self.kinds.iter().any(|kind| kind.filled > 0 && kind.event_type != EventType::Info);
        // Nor can a flag beside a value that was read, unless that may stand for a missing key.
        let is_remark = self.has_truths()
            && !self.has_numbers()
            && self.samples.iter().all(|one| one.is_of_get() && one.value != "0");
        let for_invalid =
            if may_explain && !is_remark && self.standing != Standing::OfJepsen && !is_descriptive(&self.name) {
                Stake::Open
            } else {
                Stake::None
            };
        let others = self.as_key().map(|question| question.others).unwrap_or_default();
        self.question(sign, &others).at_stake(Stake::Open, for_invalid)
    }

    /// Adds the meaning `result` to the question about a field that may hold the answers of reads.
    fn or_as_answer(&self, question: Option<OpenQuestion>) -> Option<OpenQuestion> {
        if !self.may_answer_reads() || self.standing == Standing::OfJepsen || is_descriptive(&self.name) {
            return question;
        }

        let mut question =
            question.or_else(|| self.varies().then(|| self.question("the reads have no other answer", &[])))?;
        question.others.insert(0, "result");
        Some(question)
    }

    /// Does the same for a counter of the store inside an unknown object, such as etcd's `header.revision`.
    fn or_as_counter(&self, question: Option<OpenQuestion>) -> Option<OpenQuestion> {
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
        let counts = self.contents.len() > 2 && !self.is_derived() || plain(&self.name).ends_with("headerrevision");
        (is_of_answer && self.is_counter() && counts).then_some(name)
    }

    /// True if it occurs in reads, and those seem to have no answer.
    fn may_answer_reads(&self) -> bool {
        let mut reads = self.samples.iter().filter(|one| one.is_of_get() && one.event_type == EventType::Ok).peekable();
        reads.peek().is_some() && reads.all(|one| one.value.is_empty())
    }

    fn varies(&self) -> bool {
        self.contents.len() > 1
    }

    fn has_numbers(&self) -> bool {
        self.contents.iter().all(|content| content.parse::<f64>().is_ok())
    }

    fn is_counter(&self) -> bool {
        self.contents.iter().all(|content| content.parse::<u64>().is_ok())
    }

    fn has_truths(&self) -> bool {
        self.contents.iter().all(|content| truth_of(content).is_some())
    }

    /// Compares each completion with the earliest one whose pair has the same first part. Returns the share that also has
    /// the same second part, or 0 without any comparison.
    fn agreement<'a, A: Ord, B: PartialEq + Copy>(&'a self, pair: impl Fn(&'a Sample) -> Option<(A, B)>) -> f64 {
        let mut known = BTreeMap::new();
        let mut compared = 0;
        let mut agreed = 0;

        for (first, second) in self.samples.iter().filter(|sample| !sample.is_invocation()).filter_map(pair) {
            if let Some(earliest) = known.get(&first) {
                compared += 1;
                agreed += u32::from(*earliest == second);
            } else {
                known.insert(first, second);
            }
        }
        f64::from(agreed) / f64::from(compared.max(1))
    }

    /// True if the first part of each pair decides the second, and some first part occurs twice.
    fn decides<'a, A: Ord, B: PartialEq + Copy>(&'a self, pair: impl Fn(&'a Sample) -> Option<(A, B)>) -> bool {
        self.agreement(pair) >= 1.0
    }

    /// True if a part of the records decides the content. One sample cannot show that for a content that came late.
    fn depends_on<'a, A: Ord>(&'a self, part: impl Fn(&'a Sample) -> A) -> bool {
        self.samples.len() <= MOST_SAMPLES && self.decides(|one| Some((part(one), &one.content)))
    }

    /// True if it only describes the key or the client, as a shard does.
    fn is_derived(&self) -> bool {
        self.decides(|one| Some((&one.key, &one.content))) || self.decides(|one| Some((&one.process, &one.content)))
    }

    /// True if the values of a key have contents of their own, as they have etags. An exception may be a violation.
    fn follows_values(&self) -> bool {
        let by_value = self.agreement(|one| is_set(&one.value).then_some(((&one.key, &one.value), &one.content)));
        let by_content = self.agreement(|one| is_set(&one.value).then_some(((&one.key, &one.content), &one.value)));
        let by_key = self.agreement(|one| is_set(&one.value).then_some((&one.key, &one.content)));

        // A field that rarely changes agrees with most values by chance.
        let least = if by_key < MOSTLY && !self.changes_slowly() { MOSTLY } else { 1.0 };
        by_value >= least && by_content >= least && by_key < 1.0 && !self.is_derived()
    }

    /// True if most writes have a new content, and most reads of a value repeat an earlier one. Unlike
    /// [`Self::follows_values`], this also holds if every read has the wrong one.
    fn tags_writes(&self) -> bool {
        let mut tags = BTreeSet::new();
        let mut writes = 0;
        let mut reads = 0;
        let mut repeated = 0;

        for one in self.samples.iter().filter(|one| one.event_type == EventType::Ok && is_set(&one.value)) {
            let tag = (&one.key, &one.content);
            if one.is_of_get() {
                reads += 1;
                repeated += u32::from(tags.contains(&tag));
            } else if is_write(&one.function) {
                writes += 1;
                tags.insert(tag);
            }
        }

        let keys = BTreeSet::from_iter(tags.iter().map(|(key, _)| key));
        let contents = BTreeSet::from_iter(tags.iter().map(|(_, content)| content));
        tags.len() > keys.len()
            && contents.len() as f64 > MOSTLY * f64::from(writes)
            && f64::from(repeated) > MOSTLY * f64::from(reads)
    }

    /// True if most completions have the content of the previous one, as with a time in seconds.
    fn changes_slowly(&self) -> bool {
        let completions: Vec<_> = self.samples.iter().filter(|sample| !sample.is_invocation()).collect();
        let unchanged = completions.windows(2).filter(|pair| pair[0].content == pair[1].content).count();
        unchanged as f64 >= MOSTLY * completions.len() as f64
    }

    /// True if each function has a few contents of its own, as it has codes.
    fn has_codes_by_function(&self, functions: &Functions) -> bool {
        let is_few = (functions.all.len() + 1..MOST_CONTENTS).contains(&self.contents.len());
        is_few
            && functions.all.len() > 1
            && self.samples.len() >= 3 * self.contents.len()
            && self.decides(|one| Some((&one.content, &one.function)))
            && !self.depends_on(|one| (&one.function, &one.key))
            && !self.is_derived()
    }

    fn matters_to_store(&self, functions: &Functions) -> bool {
        let is_counter = self.is_counter();
        // A logger writes its own version at the top of a record.
        let is_of_answer =
            self.name.contains('.') || matches!(self.standing, Standing::MaybeOfStore { name: "revision", .. });
        self.standing == Standing::OfStore
            || is_counter && is_of_answer && self.kinds.iter().any(|kind| kind.set > 0)
            || is_counter && (self.varies() || self.with_some_functions(functions).is_some())
    }

    /// The reason why the field may carry meaning, whatever that is.
    fn sign(&self, functions: &Functions, others: &[UnusedField]) -> Option<String> {
        if self.standing > Standing::InReply && self.matters_to_store(functions) {
            return Some("it is a condition or a result, which `--model store` judges".to_owned());
        }
        if self.is_length() {
            return None;
        }

        (self.with_some_functions(functions))
            .or_else(|| self.with_failures())
            .or_else(|| self.repeats_values().then(|| "it repeats values of the history".to_owned()))
            .or_else(|| {
                others.iter().find(|other| self.repeats(other)).map(|other| format!("it repeats `{}`", other.name))
            })
            .or_else(|| self.as_argument(functions))
    }

    fn with_some_functions(&self, functions: &Functions) -> Option<String> {
        if self.standing <= Standing::Beside && self.has_numbers() && names_cost(&self.name) {
            return None;
        }

        let sides = [(EventType::Invoke, &functions.all), (EventType::Ok, &functions.succeeded)];
        sides.into_iter().find_map(|(event_type, all)| {
            let kinds =
                || self.kinds.iter().filter(|kind| kind.event_type == event_type && all.contains(&kind.function));
            let only = |has: fn(&Kind) -> bool| {
                let some: Vec<&str> = kinds().filter(|kind| has(kind)).map(|kind| &*kind.function).collect();
                (1..all.len()).contains(&some.len()).then(|| some.join(", "))
            };
            if let Some(some) = only(|_| true).or_else(|| only(|kind| kind.filled > 0)) {
                return Some(format!("it occurs only with {some}"));
            }

            let some = only(|kind| kind.set > 0)?;
            let filled =
                |is_set: bool| kinds().filter(|kind| (kind.set > 0) == is_set).map(|kind| kind.filled).sum::<u64>();
            let rate = kinds().map(|kind| kind.set).sum::<u64>() as f64 / filled(true) as f64;
            let is_chance = self.standing <= Standing::Beside && (1.0 - rate).powf(filled(false) as f64) > CHANCE;
            (!is_chance && !self.is_serial() || self.is_flag_of_writes()).then(|| format!("it is set only for {some}"))
        })
    }

    /// True for a truth value that only writes set. However rare, it may be their condition or their refusal.
    fn is_flag_of_writes(&self) -> bool {
        self.has_truths()
            && !self.has_numbers()
            && !is_descriptive(&self.name)
            && self.kinds.iter().filter(|kind| kind.set > 0).all(|kind| is_write(&kind.function))
    }

    /// In a history of only puts and deletes, a condition occurs with all functions, but not with all operations.
    fn is_of_some_writes(&self, functions: &Functions) -> bool {
        let filled = |event_type| -> u64 {
            self.kinds.iter().filter(|kind| kind.event_type == event_type).map(|kind| kind.filled).sum()
        };
        functions
            .all
            .iter()
            .all(|name| matches!(StoreFunction::named(name), Some(StoreFunction::Put | StoreFunction::Delete)))
            && (1..functions.successes).contains(&filled(EventType::Invoke).max(filled(EventType::Ok)))
    }

    /// True if it numbers the operations from 0.
    fn is_serial(&self) -> bool {
        let completions = || self.samples.iter().filter(|sample| !sample.is_invocation());
        self.standing <= Standing::Beside
            && completions().count() > 2
            && (0_u32..).zip(completions()).all(|(nth, sample)| sample.content.parse() == Ok(nth))
    }

    /// True if it is the length of the value. Like the value, it is 0 for some functions.
    fn is_length(&self) -> bool {
        let mut completions = self.samples.iter().filter(|sample| !sample.is_invocation());
        self.standing <= Standing::Beside
            && !self.has_truths()
            && completions.clone().count() > 8
            && completions.all(|sample| sample.content.parse() == Ok(sample.value.len()))
    }

    fn with_failures(&self) -> Option<String> {
        let mut filled = self.kinds.iter().filter(|kind| kind.filled > 0).map(|kind| kind.event_type);
        let is_timeout =
            filled.clone().all(|outcome| outcome == EventType::Info) && self.contents.iter().all(is_no_answer);
        let is_of_failures = filled.all(|outcome| matches!(outcome, EventType::Fail | EventType::Info));
        (is_of_failures && !is_timeout).then(|| "it occurs only with operations that did not succeed".to_owned())
    }

    /// True if the contents are recent values of their keys. Small numbers and truth values are that by chance.
    fn repeats_values(&self) -> bool {
        let distinct = self.contents.iter().filter(|content| is_set(content) && *content != "true").count();
        let least = if self.has_numbers() { 3 } else { 1 };
        distinct >= least && self.mostly_repeats(|nth| &self.samples[nth].value, true)
    }

    /// True if the contents are recent ones of another field. A few names of hosts are that by chance.
    fn repeats(&self, other: &UnusedField) -> bool {
        let distinct = BTreeSet::from_iter(self.samples.iter().map(|sample| &sample.content)).len();
        let is_comparable = other.name != self.name && other.samples.len() == self.samples.len();
        let is_label = self.has_numbers() || is_descriptive(&self.name) || 4 * distinct < self.samples.len();
        is_comparable && distinct >= 3 && !is_label && self.mostly_repeats(|nth| &other.samples[nth].content, false)
    }

    fn mostly_repeats<'a>(&'a self, source: impl Fn(usize) -> &'a str, counts_own: bool) -> bool {
        let mut recent: BTreeMap<&str, [&str; 2]> = BTreeMap::new();
        let mut compared = 0;
        let mut repeated = 0;

        for (nth, Sample { content, key, .. }) in self.samples.iter().enumerate() {
            let last = recent.entry(key).or_default();
            if is_set(content) && !last[0].is_empty() {
                compared += 1;
                repeated += u32::from(if source(nth) == content { counts_own } else { last.contains(&&**content) });
            }
            if !source(nth).is_empty() && source(nth) != last[0] {
                *last = [source(nth), last[0]];
            }
        }
        repeated > 0 && f64::from(repeated) >= MOSTLY * f64::from(compared)
    }

    /// True if several operations share a content, as they do with a key, and unlike with an id.
    fn forms_groups(&self) -> bool {
        let mut seen = BTreeSet::new();
        self.varies() && !self.samples.iter().all(|sample| seen.insert((&sample.content, sample.is_invocation())))
    }

    fn as_argument(&self, functions: &Functions) -> Option<String> {
        let is_data = self.forms_groups()
            || self.has_truths()
            || (self.has_numbers() || self.contents.are_words()) && self.standing != Standing::InRequest;
        let sign = match self.standing {
            _ if is_descriptive(&self.name) => return None,
            _ if !functions.have_answers && self.samples.first().is_some_and(|first| !first.is_invocation()) => {
                "nothing else could make this history wrong"
            }
            Standing::InRequest if self.varies() && is_data => "it is a part of the request",
            Standing::InReply if self.varies() && is_data => "it is a part of the answer",
            Standing::OfJepsen => return None,
            _ if self.follows_values() => "it changes with the value of its key, as a version does",
            _ if self.is_of_some_writes(functions) => "only some writes have it",
            _ if self.has_codes_by_function(functions) => "each function has contents of its own in it",
            _ => return None,
        };
        Some(sign.to_owned())
    }

    fn as_outcome(&self) -> Option<OpenQuestion> {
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
        let is_label = varies_among_successes || is_descriptive(&self.name) || self.depends_on(|one| &one.key);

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
            && saying(Answer::Failed).any(|one| is_write(&one.function))
    }

    /// Where nothing states the outcome, a sentence that no successful read has may do so.
    fn as_message(&self) -> Option<OpenQuestion> {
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
    fn as_effect(&self) -> Option<OpenQuestion> {
        let path = &self.name;
        let name = plain(path.rsplit('.').next()?);
        let mut writes = self.kinds.iter().filter(|kind| kind.filled > 0 && is_write(&kind.function));
        let Kind { function, .. } =
            writes.find(|kind| name.starts_with(&format!("{}ed", kind.function.trim_end_matches('e'))))?;

        let meaning = if StoreFunction::named(function) == Some(StoreFunction::Delete) { "existed" } else { "applied" };
        let sign = format!("it may be the result of {function} (then: {function}:{path}={meaning},{path}={IGNORED})");
        self.has_truths().then(|| self.question(&sign, &[]).at_stake(Stake::Open, Stake::None))
    }

    /// A text that every record has may still show that a failure was only a timeout.
    fn as_error(&self) -> Option<OpenQuestion> {
        let is_of_answer =
            |text: &str| self.samples.iter().any(|one| one.event_type == EventType::Ok && one.content == text);
        let mut failures = self.samples.iter().filter(|one| one.event_type == EventType::Fail);
        let fits = failures.any(|one| !is_of_answer(&one.content) && is_no_answer(&one.content));
        fits.then(|| self.question("it says that a failed operation got no answer", &["error"]))
    }

    /// The times of one process never decrease.
    fn as_time(&self) -> Option<OpenQuestion> {
        let mut last: BTreeMap<&str, (Option<f64>, &str)> = BTreeMap::new();
        let grows = self.samples.iter().all(|Sample { content, process, .. }| {
            let time = (content.parse().ok(), &**content);
            let is_date = content.starts_with(|first: char| first.is_ascii_digit()) && content.matches(':').count() > 1;
            (time.0.is_some() || is_date) && last.insert(process, time).is_none_or(|before| before <= time)
        });

        let distinct = BTreeSet::from_iter(self.samples.iter().map(|sample| &sample.content)).len();
        let fits = self.may_be_time && grows && 2 * distinct > self.samples.len() + 1 && !is_descriptive(&self.name);
        let name = if self.samples.iter().any(|sample| sample.is_invocation()) { "time" } else { "end" };
        fits.then(|| self.question("it looks like a time", &[name]).at_stake(Stake::Tried, Stake::Noted))
    }

    fn as_tag(&self) -> Option<OpenQuestion> {
        let fits =
            self.tags_writes() && !is_descriptive(&self.name) && !self.contents.are_words() && !self.is_derived();
        let question =
            self.question("reads repeat it from the writes of their key, as with an etag", &["etag", KEY_PART]);
        fits.then(|| question.at_stake(Stake::Open, Stake::Tried))
    }

    fn as_key(&self) -> Option<OpenQuestion> {
        let has_keys = self.samples.iter().any(|sample| !sample.key.is_empty());
        let has_truths = self.contents.iter().all(|content| content == "true" || content == "false");
        let is_label = is_descriptive(&self.name) || has_truths;
        let for_valid = if has_keys || is_label { Stake::None } else { Stake::Tried };
        let for_invalid = if is_label { Stake::Noted } else { Stake::Tried };

        // Two operations form no groups.
        let fits = self.forms_groups() || self.varies() && self.samples.len() <= 4 && !is_label;
        let question = self.question("it may tell objects apart", &[if has_keys { KEY_PART } else { "key" }]);
        fits.then(|| question.at_stake(for_valid, for_invalid))
    }
}
