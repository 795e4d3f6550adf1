//! Properties of an unused field: what it holds, and how that follows the keys, values and clients of its records.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::{MOST_SAMPLES, Sample, Standing, UnusedField, is_set};
use crate::words::{is_descriptive, names_route, truth_of};

/// The share of its records in which a field must repeat something.
const MOSTLY: f64 = 0.75;

pub(super) fn is_write(function: &str) -> bool {
    StoreFunction::named(function).is_some_and(|function| !function.is_read())
}

impl Sample {
    pub(super) fn is_invocation(&self) -> bool {
        self.event_type == EventType::Invoke
    }

    /// The names in the query, if the content is a URL or a path.
    fn parameters(&self) -> impl Iterator<Item = &str> {
        let query = self.content.split_once('?').filter(|(path, _)| path.contains('/')).map_or("", |(_, query)| query);
        query.split('&').filter_map(|parameter| Some(parameter.split_once('=')?.0))
    }

    pub(super) fn is_of_get(&self) -> bool {
        StoreFunction::named(&self.function) == Some(StoreFunction::Get)
    }
}

impl UnusedField {
    /// True if it has a usual name for what describes an operation. A request has no logger, so a `stream`, a `level`
    /// or a `region` in it is an argument.
    pub(super) fn is_descriptive(&self) -> bool {
        if self.standing == Standing::InRequest { names_route(&self.name) } else { is_descriptive(&self.name) }
    }

    /// True if it occurs in reads, and those seem to have no answer.
    pub(super) fn may_answer_reads(&self) -> bool {
        let mut reads = self.samples.iter().filter(|one| one.is_of_get() && one.event_type == EventType::Ok).peekable();
        reads.peek().is_some() && reads.all(|one| one.value.is_empty())
    }

    pub(super) fn varies(&self) -> bool {
        self.contents.len() > 1
    }

    pub(super) fn has_numbers(&self) -> bool {
        self.contents.iter().all(|content| content.parse::<f64>().is_ok())
    }

    pub(super) fn is_counter(&self) -> bool {
        self.contents.iter().all(|content| content.parse::<u64>().is_ok())
    }

    pub(super) fn may_be_permits(&self) -> bool {
        self.is_counter() && self.contents.iter().any(|content| !matches!(content, "0" | "1"))
    }

    pub(super) fn has_truths(&self) -> bool {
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
    pub(super) fn decides<'a, A: Ord, B: PartialEq + Copy>(
        &'a self,
        pair: impl Fn(&'a Sample) -> Option<(A, B)>,
    ) -> bool {
        self.agreement(pair) >= 1.0
    }

    /// True if a part of the records decides the content. One sample cannot show that for a content that came late.
    pub(super) fn depends_on<'a, A: Ord>(&'a self, part: impl Fn(&'a Sample) -> A) -> bool {
        self.samples.len() <= MOST_SAMPLES && self.decides(|one| Some((part(one), &one.content)))
    }

    /// True if it only describes the key or the client, as a shard does.
    pub(super) fn is_derived(&self) -> bool {
        self.decides(|one| Some((&one.key, &one.content))) || self.is_of_client()
    }

    pub(super) fn is_of_client(&self) -> bool {
        self.decides(|one| Some((&one.process, &one.content)))
    }

    /// True if the values of a key have contents of their own, as they have etags. An exception may be a violation.
    pub(super) fn follows_values(&self) -> bool {
        let by_value = self.agreement(|one| is_set(&one.value).then_some(((&one.key, &one.value), &one.content)));
        let by_content = self.agreement(|one| is_set(&one.value).then_some(((&one.key, &one.content), &one.value)));
        let by_key = self.agreement(|one| is_set(&one.value).then_some((&one.key, &one.content)));

        // A field that rarely changes agrees with most values by chance.
        let least = if by_key < MOSTLY && !self.changes_slowly() { MOSTLY } else { 1.0 };
        by_value >= least && by_content >= least && by_key < 1.0 && !self.is_derived()
    }

    /// True if most operations with the same value have the same content.
    pub(super) fn stays_with_values(&self) -> bool {
        self.agreement(|one| is_set(&one.value).then_some((&one.value, &one.content))) >= MOSTLY
    }

    /// True if most writes have a new content, and most reads of a value repeat an earlier one. Unlike
    /// [`Self::follows_values`], this also holds if every read has the wrong one.
    pub(super) fn tags_writes(&self) -> bool {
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

    /// True if most successful writes have a content that no other write of their key has.
    pub(super) fn differs_among_writes(&self) -> bool {
        let writes = || self.samples.iter().filter(|one| one.event_type == EventType::Ok && is_write(&one.function));
        let distinct = BTreeSet::from_iter(writes().map(|one| (&one.key, &one.content)));
        distinct.len() as f64 >= MOSTLY * writes().count() as f64 && !self.is_derived()
    }

    /// True if most completions have the content of the previous one, as with a time in seconds.
    fn changes_slowly(&self) -> bool {
        let completions: Vec<_> = self.samples.iter().filter(|sample| !sample.is_invocation()).collect();
        let unchanged = completions.windows(2).filter(|pair| pair[0].content == pair[1].content).count();
        unchanged as f64 >= MOSTLY * completions.len() as f64
    }

    /// True for a truth value that only writes set. However rare, it may be their condition or their refusal.
    pub(super) fn is_flag_of_writes(&self) -> bool {
        self.has_truths()
            && !self.has_numbers()
            && !self.is_descriptive()
            && self.kinds.iter().filter(|kind| kind.set > 0).all(|kind| is_write(&kind.function))
    }

    /// True for a URL in which a write has a parameter that no read has: `/kv/x?cas=7`.
    pub(super) fn has_parameter_of_writes(&self) -> bool {
        let (writes, reads): (Vec<_>, Vec<_>) = self.samples.iter().partition(|one| is_write(&one.function));
        let of_reads = BTreeSet::from_iter(reads.into_iter().flat_map(Sample::parameters));
        writes.into_iter().flat_map(Sample::parameters).any(|name| !of_reads.contains(name))
    }

    /// True if it numbers the operations from 0.
    pub(super) fn is_serial(&self) -> bool {
        let completions = || self.samples.iter().filter(|sample| !sample.is_invocation());
        self.standing <= Standing::Beside
            && completions().count() > 2
            && (0_u32..).zip(completions()).all(|(nth, sample)| sample.content.parse() == Ok(nth))
    }

    /// True if it is the length of the value. Like the value, it is 0 for some functions.
    pub(super) fn is_length(&self) -> bool {
        let mut completions = self.samples.iter().filter(|sample| !sample.is_invocation());
        self.standing <= Standing::Beside
            && !self.has_truths()
            && completions.clone().count() > 8
            && completions.all(|sample| sample.content.parse() == Ok(sample.value.len()))
    }

    /// True if the contents are recent values of their keys. Small numbers and truth values are that by chance.
    pub(super) fn repeats_values(&self) -> bool {
        let distinct = self.contents.iter().filter(|content| is_set(content) && *content != "true").count();
        let least = if self.has_numbers() { 3 } else { 1 };
        distinct >= least && self.mostly_repeats(|nth| &self.samples[nth].value, true)
    }

    /// True if the contents are recent ones of another field. A few names of hosts are that by chance.
    pub(super) fn repeats(&self, other: &UnusedField) -> bool {
        let distinct = BTreeSet::from_iter(self.samples.iter().map(|sample| &sample.content)).len();
        let is_comparable = other.name != self.name && other.samples.len() == self.samples.len();
        let is_label = self.has_numbers() || self.is_descriptive() || 4 * distinct < self.samples.len();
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
    pub(super) fn forms_groups(&self) -> bool {
        let mut seen = BTreeSet::new();
        self.varies() && !self.samples.iter().all(|sample| seen.insert((&sample.content, sample.is_invocation())))
    }
}
