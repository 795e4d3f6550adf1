//! The topic of a failure: its key, entry or transaction, and the values and operations of its proof. The walk along the
//! causes keeps to it.

use std::collections::HashSet;

use super::items::{Item, Source};
use super::scene::Scene;
use super::values::words;
use crate::record::trace::TraceLine;

/// A number with this many digits is an identifier, which messages may have under any name.
const IDENTIFIER: usize = 8;
/// A reduced run with at most this many planned operations needs each of them.
const FEW_OPERATIONS: usize = 6;

/// Names of fields with their values, such as `key` and `7`.
type Subjects<'a> = HashSet<(&'a str, String)>;

/// Sets [`Item::is_on_topic`] and [`Item::is_elsewhere`].
pub(crate) fn mark<'a>(scene: &Scene<'a>, items: &mut [Item<'a>]) {
    let mut subjects: Subjects<'a> = scene.evidence.iter().chain(scene.trigger).filter_map(subject).collect();
    let key = scene.wrong.and_then(|wrong| scene.operations.get(&wrong)?.key());
    let key = key.map(ToString::to_string);
    subjects.extend(key.clone().map(|key| ("key", key)));

    let operations = operations(scene);
    let is_known = |item: &Item<'a>| match item.operation {
        // A node may serve several operations in one millisecond.
        _ if key.is_some() && item.line().and_then(key_of).is_some_and(|own| Some(own) != key) => false,
        Some(operation) if operations.contains(&operation) => true,
        // Every later read returns the value again.
        _ => item.values.is_any() && !item.has_client(),
    };

    // The first event about an entry or a transaction tells which operation or value it stands for.
    let mut seen = Subjects::new();
    for item in items.iter() {
        if let Some(subject) = item.line().and_then(subject)
            && seen.insert(subject.clone())
            && is_known(item)
        {
            subjects.insert(subject);
        }
    }

    for item in items {
        item.is_on_topic = match item.source {
            Source::Message(message) if message.is_overhead => false,
            _ if is_known(item) => true,
            Source::Message(message) => !item.has_client() && is_named(&subjects, message.label.content()),
            Source::Event(line) | Source::Log(line) => is_about(&subjects, line),
            _ => false,
        };

        let own = item.line().and_then(subject);
        item.is_elsewhere =
            !item.is_on_topic && own.is_some_and(|(name, _)| subjects.iter().any(|(known, _)| *known == name));
    }
}

/// The operations of the proof, and those that a reduction could not remove. A broken invariant names its own topic.
fn operations(scene: &Scene<'_>) -> HashSet<u64> {
    let planned: Vec<_> = scene.operations.values().filter(|operation| scene.is_planned(**operation)).collect();
    let are_needed = scene.record.is_reduced() && planned.len() <= FEW_OPERATIONS;

    let mut operations: HashSet<u64> = scene.proofs.iter().map(|proof| proof.index).collect();
    if are_needed && scene.trigger.is_none() {
        operations.extend(planned.iter().map(|operation| operation.index()));
    }
    operations
}

/// Events name their subject first.
fn subject(line: &TraceLine) -> Option<(&str, String)> {
    let (name, value) = line.fields.iter().find(|(_, value)| value.is_number())?;
    Some((name, value.to_string()))
}

fn key_of(line: &TraceLine) -> Option<String> {
    line.number("key").map(|key| key.to_string())
}

fn is_about(subjects: &Subjects<'_>, line: &TraceLine) -> bool {
    let key = key_of(line).map(|key| ("key", key));
    subject(line).into_iter().chain(key).any(|own| subjects.contains(&own))
}

/// Other small numbers, such as a term, are in every heartbeat.
fn is_named(subjects: &Subjects<'_>, content: &str) -> bool {
    let mut candidates = words(content).filter(|word| word.field == "key" || word.text.len() >= IDENTIFIER);
    candidates.any(|word| {
        subjects.iter().any(|(name, value)| word.text == value && (word.field == "key") == (*name == "key"))
    })
}
