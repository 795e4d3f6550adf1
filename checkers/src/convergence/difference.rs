//! Compares the final reads of a key, and decides whether operations of unknown outcome explain their differences.
//!
//! ```text
//!   add 1 → ok    add 2 → info      n1: read → {1}   n2: read → {1, 2}     2 may have reached only n2: undecided
//!                                   n1: read → {}    n2: read → {1, 2}     n1 lacks 1: not converged
//! ```
//!
//! An operation of unknown outcome may take effect at any time, and at one replica before another. Replicas may differ
//! by the effects of such operations, and by nothing else:
//!
//! | object | required agreement between two results |
//! | --- | --- |
//! | register | none if one of them is the value of an uncertain write; otherwise they must be equal |
//! | set | every element that no uncertain operation added or removed |
//! | counter | the value without the uncertain amounts, of which each result may include any selection |
//! | string | the texts of successful appends, in one order; uncertain texts have one order where both results show them |
//!
//! Nothing is known about other objects, so a single uncertain operation explains any difference.
//!
//! *Cost:* linear in the size of the results. For strings, multiplied by the number of different text lengths. For a
//! counter with many different uncertain amounts, only the range of their sums is checked.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::{Operation, Outcome, Value};
use crate::model::set::elements;

/// The changes of one object, which determine how its replicas may differ.
#[derive(Default)]
pub(super) struct Changes<'a> {
    /// The distinct functions that changed the object.
    functions: Vec<&'a str>,
    uncertain: Vec<Operation<'a>>,
    /// Texts that may have been appended.
    texts: FxHashSet<&'a str>,
}

pub(super) enum Difference<'a> {
    /// The results are equal in meaning, such as a set with its elements in a different order.
    Nothing,
    /// Operations of unknown outcome explain the difference.
    Uncertain,
    /// They do not explain it, as these reads prove.
    Proven(Vec<Operation<'a>>),
}

/// The type of an object, inferred from its changes and results.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Register,
    Set,
    Counter,
    Text,
    Other,
}

impl<'a> Changes<'a> {
    /// Records an operation that changed the object, or may have.
    pub(crate) fn record(&mut self, change: Operation<'a>) {
        if !self.functions.contains(&change.function()) {
            self.functions.push(change.function());
        }
        if change.outcome() == Outcome::Info {
            self.uncertain.push(change);
        }
        if let ("append", Value::Text(text)) = (change.function(), change.argument()) {
            self.texts.insert(text);
        }
    }

    /// True if no other functions changed the object.
    pub(crate) fn are_limited_to(&self, functions: &[&str]) -> bool {
        self.functions.iter().all(|function| functions.contains(function))
    }

    fn kind(&self, reads: &[Operation<'a>]) -> Kind {
        let all_are = |kind: fn(&Value) -> bool| reads.iter().all(|read| kind(read.result()));
        if self.are_limited_to(&["write", "cas"]) {
            Kind::Register
        } else if self.are_limited_to(&["add", "remove"])
            && all_are(|value| *value == Value::Nil || elements(value).is_some())
        {
            Kind::Set
        } else if self.are_limited_to(&["add", "increment", "decrement"])
            && all_are(|value| matches!(value, Value::Int(_) | Value::Nil))
        {
            Kind::Counter
        } else if self.are_limited_to(&["append"]) && all_are(|value| matches!(value, Value::Text(_) | Value::Nil)) {
            Kind::Text
        } else {
            Kind::Other
        }
    }

    /// Compares reads with pairwise different results.
    pub(crate) fn compare(&self, reads: &[Operation<'a>]) -> Difference<'a> {
        let kind = self.kind(reads);
        if kind == Kind::Set && reads.iter().all(|read| elements_read(read) == elements_read(&reads[0])) {
            return Difference::Nothing;
        }

        let is_explained = |reads: &[Operation<'a>]| match kind {
            _ if self.uncertain.is_empty() => false,
            Kind::Register => self.explains_registers(reads),
            Kind::Set => self.explains_sets(reads),
            Kind::Counter => self.explains_counters(reads),
            Kind::Text => self.explains_texts(reads),
            Kind::Other => true,
        };
        if is_explained(reads) {
            return Difference::Uncertain;
        }

        // Two reads are the shortest proof, but it may take all of them.
        let mut pairs =
            (0..reads.len()).flat_map(|one| (one + 1..reads.len()).map(move |other| [reads[one], reads[other]]));
        Difference::Proven(pairs.find(|pair| !is_explained(pair)).map_or_else(|| reads.to_vec(), Vec::from))
    }

    fn explains_registers(&self, reads: &[Operation<'a>]) -> bool {
        let written = |write: &Operation<'a>| match (write.function(), write.argument().as_pair()) {
            ("cas", Some((_, new))) => new.clone(),
            _ => write.argument().clone(),
        };
        let uncertain: FxHashSet<Value> = self.uncertain.iter().map(written).collect();
        reads.iter().filter(|read| !uncertain.contains(read.result())).count() <= 1
    }

    fn explains_sets(&self, reads: &[Operation<'a>]) -> bool {
        let uncertain: FxHashSet<&Value> = self.uncertain.iter().map(|change| change.argument()).collect();
        let certain = |read: &Operation<'a>| -> FxHashSet<&'a Value> {
            elements_read(read).into_iter().filter(|element| !uncertain.contains(element)).collect()
        };
        // If the server chooses the elements, an add of unknown outcome may have added any element.
        uncertain.contains(&Value::Nil) || reads[1..].iter().all(|read| certain(read) == certain(&reads[0]))
    }

    /// True if all results differ only by which of the uncertain amounts they include.
    fn explains_counters(&self, reads: &[Operation<'a>]) -> bool {
        let value = |read: &Operation<'a>| match read.result() {
            Value::Int(value) => i128::from(*value),
            _ => 0,
        };
        let amount = |change: &Operation<'a>| match (change.function(), change.argument()) {
            ("decrement", Value::Int(amount)) => Some(-i128::from(*amount)),
            (_, Value::Int(amount)) => Some(i128::from(*amount)),
            ("decrement", Value::Nil) => Some(-1),
            ("increment", Value::Nil) => Some(1),
            _ => None,
        };

        let Some(amounts) = self.uncertain.iter().map(amount).collect::<Option<Vec<i128>>>() else { return true };
        let values: Vec<i128> = reads.iter().map(value).collect();
        let least = values.iter().copied().min().unwrap_or(0);
        let most = values.iter().copied().max().unwrap_or(0);
        let range: i128 = amounts.iter().map(|amount| amount.abs()).sum();

        // The smallest result is the certain part plus some sum of uncertain amounts. Given that sum, the other results
        // determine theirs.
        let has_sums = |sums: BTreeSet<i128>| {
            sums.iter().any(|sum| values.iter().all(|value| sums.contains(&(sum + value - least))))
        };
        most - least <= range && sums(&amounts).is_none_or(has_sums)
    }

    fn explains_texts(&self, reads: &[Operation<'a>]) -> bool {
        let uncertain: FxHashSet<&str> = self.uncertain.iter().filter_map(|change| text(change.argument())).collect();
        let lengths: BTreeSet<usize> = self.texts.iter().map(|text| text.len()).filter(|length| *length > 0).collect();
        let parts = |read: &Operation<'a>| self.parts(text(read.result()).unwrap_or(""), &lengths);
        let Some(all) = reads.iter().map(parts).collect::<Option<Vec<Vec<&str>>>>() else { return true };
        let certain = |parts: &[&'a str]| -> Vec<&'a str> {
            parts.iter().copied().filter(|part| !uncertain.contains(part)).collect()
        };
        all[1..].iter().all(|parts| certain(parts) == certain(&all[0])) && have_one_order(&all)
    }

    /// Splits a string into appended texts. Returns `None` if there is no way to do so, or more than one.
    fn parts(&self, string: &'a str, lengths: &BTreeSet<usize>) -> Option<Vec<&'a str>> {
        // For each position: the number of ways to build the string up to it, and the length of the last part.
        let mut splits = vec![(0_u32, 0); string.len() + 1];
        splits[0].0 = 1;
        for from in 0..string.len() {
            let ways = splits[from].0;
            for length in lengths.iter().filter(|_| ways > 0) {
                if string.get(from..from + length).is_some_and(|part| self.texts.contains(part)) {
                    let to = &mut splits[from + length];
                    *to = (to.0.saturating_add(ways), *length);
                }
            }
        }

        let mut end = string.len();
        if splits[end].0 != 1 {
            return None;
        }

        let mut parts = Vec::new();
        while end > 0 {
            let from = end - splits[end].1;
            parts.push(&string[from..end]);
            end = from;
        }
        parts.reverse();
        Some(parts)
    }
}

/// True if one order is compatible with all of these lists. Only the first occurrence of a repeated member counts.
fn have_one_order(lists: &[Vec<&str>]) -> bool {
    let mut followers: FxHashMap<&str, Vec<&str>> = FxHashMap::default();
    let mut predecessors: FxHashMap<&str, usize> = FxHashMap::default();
    for list in lists {
        let mut seen = FxHashSet::default();
        let firsts: Vec<&str> = list.iter().copied().filter(|member| seen.insert(*member)).collect();
        for member in &firsts {
            predecessors.entry(member).or_default();
        }
        for pair in firsts.windows(2) {
            followers.entry(pair[0]).or_default().push(pair[1]);
            *predecessors.entry(pair[1]).or_default() += 1;
        }
    }

    // A topological sort places every member unless the orders form a cycle.
    let mut ready: Vec<&str> =
        predecessors.iter().filter(|(_, count)| **count == 0).map(|(member, _)| *member).collect();
    let mut placed = 0;
    while let Some(member) = ready.pop() {
        placed += 1;
        for follower in followers.get(member).into_iter().flatten() {
            let left = predecessors.get_mut(follower).expect("every member was counted");
            *left -= 1;
            if *left == 0 {
                ready.push(follower);
            }
        }
    }
    placed == predecessors.len()
}

/// The maximum number of distinct sums of uncertain amounts to enumerate.
const MAX_SUMS: usize = 4_096;

/// All sums of subsets of these amounts, or `None` if there are too many.
fn sums(amounts: &[i128]) -> Option<BTreeSet<i128>> {
    let mut sums = BTreeSet::from([0]);
    for amount in amounts {
        let more: Vec<i128> = sums.iter().map(|sum| sum + amount).collect();
        sums.extend(more);
        if sums.len() > MAX_SUMS {
            return None;
        }
    }
    Some(sums)
}

/// The elements of the set that a read returned.
fn elements_read<'a>(read: &Operation<'a>) -> FxHashSet<&'a Value> {
    elements(read.result()).into_iter().flatten().collect()
}

fn text(value: &Value) -> Option<&str> {
    if let Value::Text(text) = value { Some(text) } else { None }
}

/// One read for each distinct result, in order.
pub(super) fn different<'a>(reads: &[Operation<'a>]) -> Vec<Operation<'a>> {
    let mut first: FxHashMap<_, usize> = FxHashMap::default();
    let is_new = |(at, read): &(usize, &Operation<'a>)| *first.entry(read.result_id()).or_insert(*at) == *at;
    reads.iter().enumerate().filter(is_new).map(|(_, read)| *read).collect()
}
