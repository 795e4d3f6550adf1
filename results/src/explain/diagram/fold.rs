//! Gives one row to periodic work, to the exact repetitions of a lost message, and to the messages of a broadcast.

use std::collections::HashMap;

use super::items::{Item, Place, Source};
use super::scene::Scene;
use super::values::Carried;
use super::{Delivery, Kind};
use crate::jepsen_quantile;

/// Work is periodic if it recurs at least this often, and at most once in this many nanoseconds.
const RECURRENCES: usize = 4;
const SHORTEST_PERIOD: u64 = 50_000_000;

/// The key of items that may be folded: their name, detail, place, connection and values.
type Series<'a> = (&'a str, &'a str, Place<'a>, Option<u32>, Carried);

/// Returns the items of the story in order of time, each with its rank. A folded item keeps the time and the text of its
/// first part.
pub(crate) fn fold<'a>(mut items: Vec<Item<'a>>, story: &[usize]) -> Vec<(usize, Item<'a>)> {
    for (rank, position) in story.iter().enumerate() {
        items[*position].rank = Some(rank);
    }
    let items = simultaneous(repetitions(items));

    let mut ranks: Vec<usize> = items.iter().filter_map(|item| item.rank).collect();
    ranks.sort_unstable();
    items.into_iter().filter_map(|item| Some((ranks.binary_search(&item.rank?).ok()?, item))).collect()
}

/// Folds the writes, syncs and log lines that a node repeats at even intervals. A fault or an operation of the proof
/// ends a series, so that a cause still stands right before its effect.
pub(crate) fn periodic<'a>(scene: &Scene<'a>, items: Vec<Item<'a>>) -> Vec<Item<'a>> {
    let mut times: HashMap<Work<'a>, Vec<u64>> = HashMap::new();
    for item in &items {
        work(item).into_iter().for_each(|work| times.entry(work).or_default().push(item.at));
    }
    times.retain(|_, times| is_periodic(times));

    let faults = items.iter().filter(|item| item.kind() == Kind::Fault).map(|fault| fault.at);
    let mishaps = Vec::from_iter(faults.chain([scene.end]));
    let may_matter = |at: u64| {
        mishaps.iter().any(|mishap| (at..at + SHORTEST_PERIOD).contains(mishap))
            || scene.proofs.iter().any(|proof| (proof.from..=proof.to.unwrap_or(proof.from)).contains(&at))
    };

    let mut folded: Vec<Item<'a>> = Vec::new();
    let mut open: HashMap<Work<'a>, usize> = HashMap::new();
    for item in items {
        if matches!(item.kind(), Kind::Fault | Kind::Completion) {
            open.clear();
        }
        let series = work(&item).filter(|work| times.contains_key(work) && !may_matter(item.at));
        let first = series.map(|series| *open.entry(series).or_insert(folded.len()));
        match first.and_then(|position| folded.get_mut(position)) {
            Some(first) => first.absorb(&item),
            None => folded.push(Item { is_periodic: first.is_some(), ..item }),
        }
    }
    folded
}

/// The node, the kind and the words of work without a value of the proof.
type Work<'a> = (&'a str, Kind, &'a str);

fn work<'a>(item: &Item<'a>) -> Option<Work<'a>> {
    let words = match item.source {
        _ if item.values.is_any() => return None,
        Source::File(change) if !change.is_loss => &change.words,
        Source::Sync(sync) if !sync.is_faulty && sync.ended.is_some() => sync.file.as_deref()?,
        Source::Event(line) if line.event == "log" && line.fields.len() == 1 => line.text("message")?,
        _ => return None,
    };
    Some((item.node()?, item.kind(), words))
}

/// True if at least half of the intervals are within a tenth of their median.
fn is_periodic(times: &[u64]) -> bool {
    let mut intervals = Vec::from_iter(times.windows(2).map(|pair| pair[1] - pair[0]));
    intervals.sort_unstable();
    let Some(median) = jepsen_quantile(&intervals, 0.5) else { return false };

    let even = intervals.iter().filter(|interval| interval.abs_diff(median) <= median / 10).count();
    median >= SHORTEST_PERIOD && even + 1 >= RECURRENCES && 2 * even >= intervals.len()
}

impl Item<'_> {
    fn absorb(&mut self, other: &Item<'_>) {
        self.count += other.count;
        self.until = self.until.max(other.until);
        self.rank = self.rank.into_iter().chain(other.rank).min();
    }
}

/// Only attempts without an effect are folded, since a cause must stand right before its effect.
fn series<'a>(item: &Item<'a>) -> Option<Series<'a>> {
    let is_in_vain = item.kind() == Kind::Message && item.has(Delivery::Lost);
    let detail = &*item.message()?.label.detail;
    is_in_vain.then(|| (item.name(), detail, item.places[0], connection(item), item.values))
}

fn repetitions<'a>(items: Vec<Item<'a>>) -> Vec<Item<'a>> {
    let mut folded: Vec<Item<'a>> = Vec::new();
    let mut open: HashMap<Series<'a>, usize> = HashMap::new();

    for item in items {
        if item.kind() == Kind::Fault {
            open.clear();
        }
        let first = series(&item).map(|series| *open.entry(series).or_insert(folded.len()));
        match first.and_then(|position| folded.get_mut(position)) {
            Some(first) => first.absorb(&item),
            None => folded.push(item),
        }
    }
    folded
}

fn connection(item: &Item<'_>) -> Option<u32> {
    let Source::Message(message) = item.source else { return None };
    message.session.map(|step| step.connection)
}

fn has_same_text(one: &Item<'_>, other: &Item<'_>) -> bool {
    let [ours, theirs] = [one, other].map(|item| (item.values, item.answer.map(|answer| &answer.label)));
    if ours != theirs {
        return false;
    }

    match (one.source, other.source) {
        (Source::Message(one), Source::Message(other)) => {
            (&one.label.kind, &one.label.detail) == (&other.label.kind, &other.label.detail)
                && one.is_duplicate == other.is_duplicate
        }
        (Source::Event(one), Source::Event(other)) | (Source::Log(one), Source::Log(other)) => {
            one.event == other.event && one.fields == other.fields
        }
        _ => false,
    }
}

/// Joins the messages of a broadcast, and equal events of several nodes at one time.
fn simultaneous(items: Vec<Item<'_>>) -> Vec<Item<'_>> {
    let mut joined: Vec<Item<'_>> = Vec::new();
    let mut open: HashMap<_, usize> = HashMap::new();
    for item in items {
        let sending = match item.source {
            Source::Message(message) => {
                Some((item.places[0].actor, message.sent, message.operation, &message.label.detail, connection(&item)))
            }
            _ => None,
        };
        let key = (item.at, item.until, item.kind(), item.name(), sending);
        // An event must not move above the message that has caused it.
        let is_in_order = |position: &&usize| {
            sending.is_some() || joined[**position + 1..].iter().all(|between| between.rank.is_none())
        };
        match open.get(&key).filter(is_in_order).map(|&position| &mut joined[position]) {
            Some(first) if has_same_text(first, &item) && !first.places.contains(&item.places[0]) => {
                first.absorb(&item);
                first.step = first.step.max(item.step);
                first.places.extend(item.places);
            }
            _ => {
                open.insert(key, joined.len());
                joined.push(item);
            }
        }
    }
    joined
}
