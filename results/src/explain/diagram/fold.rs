//! Folds repetitions, such as heartbeats and retries, and broadcasts into one item each.

use std::collections::HashMap;

use super::items::{Item, Place, Source};
use super::scene::Scene;
use super::values::Carried;
use super::{Delivery, Kind};

/// The number of messages from which a series can count as periodic.
const PERIODIC: usize = 6;
/// The shortest period, in nanoseconds. Messages that follow each other sooner are steps of one exchange.
const PERIOD: u64 = 10_000_000;

/// Up to this many attempts to send a followed value have a row each.
const ATTEMPTS: usize = 3;

/// The key of items that may be folded: their kind, name, place, operation, connection and values.
type Series<'a> = (Kind, &'a str, Place<'a>, Option<u64>, Option<u32>, Carried);

/// `items` are in order of time, and so is the result. A folded item keeps the time and the text of its first part.
pub fn fold<'a>(scene: &Scene<'a>, items: Vec<Item<'a>>) -> Vec<Item<'a>> {
    simultaneous(repetitions(scene, items))
}

fn series<'a>(scene: &Scene<'a>, item: &Item<'a>) -> Option<Series<'a>> {
    let operation = match item.source {
        Source::Message(message) if message.is_duplicate || item.is_needed == Some(true) => return None,
        // Each statement may take effect.
        Source::Message(message)
            if message.session.is_some() && item.values.is_any() && item.at < scene.record.phases.healed =>
        {
            return None;
        }
        // A sync belongs to the changes before it.
        Source::Sync(_) if !scene.traffic.files.is_empty() => return None,
        Source::Message(_) => item.operation,
        Source::Sync(sync) if sync.ended.is_none() || sync.is_faulty => return None,
        Source::Sync(_) | Source::Log(_) => item.operation.filter(|_| scene.proof(item.operation).is_some()),
        // Later rows are misread if a restart or a change of role is folded away.
        Source::Event(line) if matches!(line.event.as_str(), "started" | "stopped" | "role") => return None,
        Source::Event(_) => item.operation.filter(|_| scene.proof(item.operation).is_some()),
        _ => return None,
    };
    Some((item.kind(), item.name(), *item.places.first()?, operation, connection(item), item.values))
}

fn connection(item: &Item<'_>) -> Option<u32> {
    let Source::Message(message) = item.source else { return None };
    message.session.map(|step| step.connection)
}

fn has_same_text(one: &Item<'_>, other: &Item<'_>) -> bool {
    let [ours, theirs] =
        [one, other].map(|item| (item.values, item.is_needed == Some(true), item.answer.map(|answer| &answer.label)));
    if ours != theirs {
        return false;
    }

    match (one.source, other.source) {
        (Source::Message(one), Source::Message(other)) => {
            (&one.label.kind, &one.label.detail) == (&other.label.kind, &other.label.detail)
                && one.is_duplicate == other.is_duplicate
        }
        (Source::Sync(one), Source::Sync(other)) => {
            one.node == other.node && one.file == other.file && !one.is_faulty && !other.is_faulty
        }
        (Source::Event(one), Source::Event(other)) | (Source::Log(one), Source::Log(other)) => {
            one.event == other.event && one.fields == other.fields
        }
        _ => false,
    }
}

/// Finds the series that serve no operation and whose text changes most of the time, like heartbeats with a counter.
fn periodic<'a>(scene: &Scene<'a>, items: &[Item<'a>]) -> HashMap<Series<'a>, bool> {
    let mut seen: HashMap<Series<'a>, (&Item<'a>, usize, usize)> = HashMap::new();
    for item in items.iter().filter(|item| item.kind() == Kind::Message && item.operation.is_none()) {
        // Statements with other values are no repetitions.
        let Some(series) = series(scene, item).filter(|_| connection(item).is_none()) else { continue };
        let (last, count, changes) = seen.entry(series).or_insert((item, 0, 0));
        *count += 1;
        *changes += usize::from(!has_same_text(last, item));
        *last = item;
    }
    seen.into_iter().map(|(series, (_, count, changes))| (series, count >= PERIODIC && 2 * changes > count)).collect()
}

fn repetitions<'a>(scene: &Scene<'a>, items: Vec<Item<'a>>) -> Vec<Item<'a>> {
    let periodic = periodic(scene, &items);
    let mut attempts: HashMap<Series<'a>, usize> = HashMap::new();
    for series in items.iter().filter(|item| item.values.is_any()).filter_map(|item| series(scene, item)) {
        *attempts.entry(series).or_default() += 1;
    }

    let mut folded: Vec<Item<'a>> = Vec::new();
    let mut open: HashMap<Series<'a>, usize> = HashMap::new();
    // Positions in `folded`. A fault ends every series. An operation of the proof ends those whose text changes.
    let (mut last_fault, mut last_operation) = (0, 0);
    for item in items {
        let Some(series) = series(scene, &item).filter(|series| attempts.get(series).is_none_or(|all| *all > ATTEMPTS))
        else {
            match item.kind() {
                Kind::Fault => last_fault = folded.len(),
                Kind::Invocation | Kind::Completion => last_operation = folded.len(),
                _ => {}
            }
            folded.push(item);
            continue;
        };
        let continues = |&position: &usize| {
            let is_spaced = item.at >= folded[position].until + PERIOD;
            let is_similar = is_spaced && position >= last_operation && periodic.get(&series) == Some(&true);
            position >= last_fault
                && (is_similar || item.has(Delivery::Lost) || has_same_text(&folded[position], &item))
        };
        if let Some(position) = open.get(&series).copied().filter(continues) {
            folded[position].is_mixed |= !has_same_text(&folded[position], &item);
            folded[position].count += 1;
            folded[position].until = item.at;
        } else {
            open.insert(series, folded.len());
            folded.push(item);
        }
    }
    folded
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
        let key = (item.at, item.kind(), item.name(), sending);
        match open.get(&key).map(|&position| &mut joined[position]) {
            Some(first) if has_same_text(first, &item) && !first.places.contains(&item.places[0]) => {
                first.is_mixed |= item.is_mixed;
                first.count += item.count;
                first.until = first.until.max(item.until);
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
