//! Says in a sentence where a value went, and where it stopped.

use std::collections::{BTreeMap, BTreeSet};

use super::scene::{CLIENTS, Scene};
use super::values::{Values, is_written_once};
use crate::record::traffic::{Message, Part};
use crate::text::{counted, listed, seconds};

/// The number of values that get a sentence.
const MOST: usize = 2;

/// Only values with which something went wrong get a sentence: one that was lost on its way, sent to a server again, or
/// lost from a disk.
pub fn of(scene: &Scene<'_>, values: &Values) -> Vec<String> {
    let sentences = values.followed.iter().enumerate().filter_map(|(nth, value)| {
        let messages =
            scene.traffic.messages.iter().filter(|message| message.sent <= scene.end && message.to != CLIENTS);
        let messages: Vec<&Message> = messages.filter(|message| values.in_message(message).has(nth)).collect();

        let losses = scene.traffic.files.iter().filter(|change| change.is_loss && change.at <= scene.end);
        let loss = losses.rev().find(|change| values.in_bytes(&change.bytes).has(nth));
        let loss = loss
            .map(|loss| format!("was in a file of {0}, but at {1} s {0} {2}", loss.node, seconds(loss.at), loss.words));

        let repetition = if is_written_once(scene, value) { repeated(&messages, scene.end) } else { None };
        let trail = loss.or(repetition).or_else(|| stopped(&messages, scene.end))?;
        Some(format!("{value} {trail}"))
    });
    sentences.take(MOST).collect()
}

fn arrival(message: &Message, end: u64) -> Option<u64> {
    message.arrived.filter(|at| *at <= end)
}

/// A statement with the value that a server received more than once.
fn repeated(messages: &[&Message], end: u64) -> Option<String> {
    let mut arrivals: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for message in messages.iter().filter(|message| message.session.is_some_and(|step| step.part == Part::Request)) {
        let statement = (&message.to, &message.label.kind, message.label.content());
        arrivals.entry(statement).or_default().extend(arrival(message, end));
    }

    let ((server, kind, _), times) = arrivals.into_iter().find(|(_, times)| times.len() > 1)?;
    let [first, last] = [times.iter().min()?, times.iter().max()?].map(|time| seconds(*time));
    Some(format!("reached {server} {} times in the same {kind}, first at {first} s and last at {last} s", times.len()))
}

/// The nodes to which the value was sent in vain.
fn stopped(messages: &[&Message], end: u64) -> Option<String> {
    let arrived = messages.iter().filter(|message| arrival(message, end).is_some());
    let reached: BTreeSet<&str> = arrived.map(|message| &*message.to).collect();
    let has_it = |node: &str| reached.contains(node) || messages.iter().any(|message| message.from == node);

    let in_vain: Vec<&&Message> = messages.iter().filter(|message| !has_it(&message.to)).collect();
    let missed: BTreeSet<&str> = in_vain.iter().map(|message| &*message.to).collect();
    let last = seconds(in_vain.last()?.sent);
    let fate = if in_vain.iter().all(|message| message.arrived.is_none()) { "lost" } else { "lost or late" };

    reached.first()?;
    let [reached, missed] = [reached, missed].map(|nodes| listed(&Vec::from_iter(nodes)));
    let attempts = counted(in_vain.len() as u64, &format!("{fate} message"));
    Some(format!("reached {reached}. On its way to {missed}, it appears only in {attempts}, up to {last} s"))
}
