//! Puts a recorded step into words: what the node received, what changed, and what it wrote and sent.

use super::scene::Scene;
use super::{Arrow, Delivery, Row};
use crate::record::step::{Change, Input, Step, Write};
use crate::record::traffic::Message;
use crate::text::{clipped, seconds};

/// The number of changes of one table that a row lists. Its details have all of them.
const LISTED: usize = 2;

pub(crate) fn row(scene: &Scene<'_>, step: &Step) -> Row {
    let titled = |title: &str| Row { title: title.to_owned(), ..Row::default() };
    let mut row = match step.input {
        Input::Message(message) => Row::from_message(&scene.traffic.messages[message]),
        Input::UnknownMessage => titled("reads a message that was not captured"),
        Input::Start => titled("start"),
        Input::Timer => titled("timer"),
        Input::Sync => titled("sync ends"),
        Input::Batch => titled("continues"),
    };
    row.since = scene.traffic.input(step).filter(|input| input.is_late || row.has_waited()).map(|input| input.sent);

    let sent = Vec::from_iter(step.sent.iter().map(|sent| &scene.traffic.messages[*sent]));
    let broadcasts =
        sent.chunk_by(|one, next| one.sent == next.sent && one.label.to_string() == next.label.to_string());
    let writes = step.writes.chunk_by(|one, next| one.kind == next.kind && one.synced == next.synced).map(write_words);
    let outputs = Vec::from_iter(broadcasts.map(|messages| send_words(scene, step, messages)).chain(writes));
    let changes = step.changes.chunk_by(|one, next| one.field == next.field).flat_map(table_words);

    let whole = [row.whole].into_iter().chain(step.changes.iter().map(change_words)).chain(outputs.clone());
    let lost = sent.iter().filter(|message| message.arrived.is_none()).map(|message| scene.ends(message));
    Row {
        changes: changes.collect(),
        outputs,
        lost: lost.map(|(from, to)| Arrow { from: from.name(), to: to.name(), delivery: Delivery::Lost }).collect(),
        whole: Vec::from_iter(whole).join("\n").trim_start().to_owned(),
        source: step.sources.join("\n"),
        is_twin: step.is_twin,
        is_unrelated: step.is_unrelated,
        read: None,
        ..row
    }
}

/// Example: `data[7]: 88 → nil`.
fn change_words(change: &Change) -> String {
    let [before, after] = [&change.before, &change.after].map(|value| value.as_deref().unwrap_or("nil"));
    format!("{}: {before} → {after}", change.variable())
}

fn table_words(changes: &[Change]) -> Vec<String> {
    match changes.iter().max_by_key(|change| change.is_on_topic) {
        Some(one) if changes.len() > LISTED => vec![format!("{} (1 of {})", change_words(one), changes.len())],
        _ => changes.iter().map(change_words).collect(),
    }
}

/// Example: `sent to n2, n3 (lost) at 0.048: Vote granted`.
fn send_words(scene: &Scene<'_>, step: &Step, messages: &[&Message]) -> String {
    let name = |one: &&Message| scene.ends(one).1.name() + if one.arrived.is_none() { " (lost)" } else { "" };
    let names = Vec::from_iter(messages.iter().map(name));
    let receivers = names.chunk_by(PartialEq::eq).map(|same| repeated(&same[0], same.len()));
    let Message { sent, label, .. } = messages[0];
    let time = if *sent > step.instant.at { format!(" at {}", seconds(*sent)) } else { String::new() };
    format!("sent to {}{time}: {label}", Vec::from_iter(receivers).join(", "))
}

/// Examples: `wrote Entry ×2, synced at 0.048` and `wrote State term=1 vote=nil, unsynced`.
fn write_words(writes: &[Write]) -> String {
    let Write { kind, content, synced } = &writes[0];
    let records = if writes.len() > 1 { repeated(kind, writes.len()) } else { format!("{kind} {content}") };
    let sync = synced.map_or("unsynced".to_owned(), |at| format!("synced at {}", seconds(at)));
    format!("wrote {}, {sync}", clipped(records.trim_end(), 100))
}

fn repeated(words: &str, times: usize) -> String {
    if times > 1 { format!("{words} ×{times}") } else { words.to_owned() }
}
