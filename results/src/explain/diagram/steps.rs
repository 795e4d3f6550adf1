//! All steps of a run, for the list of the page and for stepping through the states of the nodes. `steps.js` reads them.

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;

use super::exchanges::{reading, sending};
use super::items::{Item, Source, position_of};
use super::scene::{Actor, CLIENTS, Scene};
use super::{Kind, rows};
use crate::packed::{packed, unpacked};
use crate::record::trace::MessageLine;
use crate::record::traffic::{Instant, Message, Origin, Subject};
use crate::text::{counted, seconds, visible};

/// The number of steps that a page has. Of a longer run, it has those up to shortly after the failure.
const MAX_STEPS: usize = 20_000;
const AFTER_FAILURE: usize = 1_000;

#[derive(Default, Serialize)]
struct Steps {
    steps: Vec<Step>,
    /// The number of steps in the whole run.
    total: usize,
    /// Each change with the step after which it holds, its node, and its fields.
    states: Vec<(usize, String, Vec<[String; 3]>)>,
}

#[derive(Default, Serialize)]
struct Step {
    at: u64,
    kind: Kind,
    /// A node, or the two ends of a message.
    route: String,
    text: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    whole: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    source: String,
    /// Only simulated programs can be stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    place: Option<PlaceOfStep>,
}

/// The place at which a replay of programs stops for a step.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PlaceOfStep {
    pub at: u64,
    /// Names the very system call, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}

pub(super) fn place(steps: &str, number: usize) -> Option<PlaceOfStep> {
    let all: serde_json::Value = serde_json::from_str(&unpacked(steps)?).ok()?;
    PlaceOfStep::deserialize(&all["steps"][number]["place"]).ok()
}

impl Steps {
    fn packed(&self) -> String {
        packed(&serde_json::to_string(self).expect("steps are plain data"))
    }
}

/// A step that has no words yet. Items are known by their positions.
#[derive(Clone, Copy)]
enum Part<'a> {
    Item(usize),
    Sending(usize, &'a Message),
    Reading(usize, &'a Message),
    SyncStart(&'a str),
    Await(u64, &'a Origin),
}

/// Returns the compressed steps, and the step of each item.
pub(super) fn of(scene: &Scene<'_>, items: &[Item<'_>]) -> (String, Vec<Option<usize>>) {
    let all = parts(scene, items);
    let failure = all.partition_point(|(instant, _)| instant.at <= scene.end);
    let end = all.len().min(MAX_STEPS.max(failure + AFTER_FAILURE));
    let parts = &all[end.saturating_sub(MAX_STEPS)..end];

    let shown = |text: &str| Vec::from_iter(scene.names.apply(text).lines().map(visible)).join("\n");
    let mut steps = Steps { total: all.len(), ..Steps::default() };
    let mut positions = vec![None; items.len()];

    for (instant, part) in parts {
        if let Part::Item(item) | Part::Sending(item, _) | Part::Reading(item, _) = *part
            && (matches!(part, Part::Item(_)) || items[item].instant() == *instant)
        {
            positions[item] = Some(steps.steps.len());
        }

        let step = words(scene, items, *part);
        let [route, text, whole, source] = [&step.route, &step.text, &step.whole, &step.source].map(|text| shown(text));
        let whole = if text.contains(&whole) { String::new() } else { whole };
        let place = scene.record.environment().map(|_| place_of(items, instant.at, *part));
        steps.steps.push(Step { at: instant.at, route, text, whole, source, place, ..step });
    }

    for change in &scene.traffic.states {
        let instant = Instant { at: change.at, order: change.order };
        if all.get(end).is_none_or(|(next, _)| instant < *next) {
            let fields = change.fields.iter().map(|parts| parts.each_ref().map(|part| shown(part))).collect();
            let step = step_of_change(scene, items, parts, instant, &change.node);
            steps.states.push((step, visible(&change.node), fields));
        }
    }
    (steps.packed(), positions)
}

fn place_of(items: &[Item<'_>], mut at: u64, part: Part<'_>) -> PlaceOfStep {
    let mut position = None;
    let hosts = match part {
        Part::Item(item) => {
            position = match items[item].source {
                Source::File(change) if !change.is_loss && change.order > 0 => Some(change.order),
                Source::Event(line) => position_of(line),
                _ => None,
            };
            if items[item].kind() == Kind::Fault {
                // It strikes at the end of its millisecond.
                at += 1_000_000;
            }
            items[item].actors().collect()
        }
        Part::Sending(_, message) => vec![Actor::Machine(&message.from), Actor::Machine(&message.to)],
        Part::Reading(_, message) => vec![Actor::Machine(&message.to), Actor::Machine(&message.from)],
        Part::SyncStart(node) => vec![Actor::Machine(node)],
        Part::Await(..) => vec![Actor::Machine(CLIENTS)],
    };
    PlaceOfStep { at, position, node: hosts.into_iter().find(|host| !host.is_client()).map(Actor::name) }
}

/// A change belongs to the step before it, if its node took that step just now. Otherwise a timer has caused it, and it
/// shows with the next step.
fn step_of_change(
    scene: &Scene<'_>,
    items: &[Item<'_>],
    parts: &[(Instant, Part<'_>)],
    instant: Instant,
    node: &str,
) -> usize {
    let next = parts.partition_point(|(other, _)| *other < instant);
    let is_own = parts[..next].last().is_some_and(|(before, part)| {
        before.at == instant.at
            && match *part {
                Part::Item(item) if items[item].kind() == Kind::Step => before.order + 1 == instant.order,
                Part::Item(item) => items[item].places.iter().any(|place| place.actor == scene.actor(node, None)),
                Part::Sending(_, message) => message.from == node,
                Part::Reading(_, message) => message.to == node,
                Part::SyncStart(owner) => owner == node,
                Part::Await(_, origin) => origin.node == node,
            }
    });
    next - usize::from(is_own)
}

fn parts<'a>(scene: &Scene<'a>, items: &[Item<'a>]) -> Vec<(Instant, Part<'a>)> {
    let mut parts = Vec::new();
    for (position, item) in items.iter().enumerate() {
        let own = (item.instant(), Part::Item(position));
        if item.kind() == Kind::Invocation {
            parts.push(own);
        }
        if let Some(message) = item.message() {
            parts.extend((!message.is_duplicate).then_some((sending(message), Part::Sending(position, message))));
            let is_step = |read: &Instant| scene.traffic.steps.binary_search_by_key(read, |step| step.instant).is_ok();
            let read = reading(message).filter(|read| !is_step(read));
            parts.extend(read.map(|read| (read.max(sending(message)), Part::Reading(position, message))));
        }
        if let Source::Sync(sync) = item.source
            && sync.began < item.at
        {
            parts.push((Instant { at: sync.began, order: sync.order }, Part::SyncStart(&sync.node)));
        }
        if !matches!(item.kind(), Kind::Invocation | Kind::Message) {
            parts.push(own);
        }
    }

    for origin in scene.traffic.origins.iter().filter(|origin| origin.source.is_some()) {
        if let Subject::Await { task } = origin.subject {
            parts.push((Instant { at: origin.at, order: origin.order }, Part::Await(task, origin)));
        }
    }
    parts.shared_sort_by_key(|(instant, part)| match part {
        // The traffic has its messages in the order of the wire.
        Part::Sending(_, sent) | Part::Reading(_, sent) => (*instant, scene.traffic.messages.element_offset(sent)),
        Part::Item(item) if matches!(items[*item].kind(), Kind::Completion | Kind::Failure) => {
            (*instant, Some(usize::MAX))
        }
        _ => (*instant, None),
    });
    parts
}

fn words(scene: &Scene<'_>, items: &[Item<'_>], part: Part<'_>) -> Step {
    let of_message = |message: &Message, text: String| {
        let (from, to) = scene.ends(message);
        let route = format!("{} -> {}", from.name(), to.name());
        Step { kind: Kind::Message, route, text, whole: message.label.content().to_owned(), ..Step::default() }
    };

    match part {
        Part::Item(item) => {
            let row = rows::row(scene, &items[item]);
            let head = match row.kind {
                Kind::Failure => format!("FAILED: {}", row.text),
                Kind::Invocation | Kind::Completion => format!("{} {}", row.letter, row.title),
                _ => format!("{} {} {}", row.letter, row.title, row.text),
            };
            let route = row.route();
            let text = [vec![head.trim().to_owned()], row.changes, row.outputs].concat().join(" | ");
            Step { kind: row.kind, route, text, whole: row.whole, source: row.source, ..Step::default() }
        }
        Part::Sending(_, message) => {
            let verb = if message.arrived.is_some() { "sent" } else { "lost" };
            let source = message.source.clone().unwrap_or_default();
            Step { source, ..of_message(message, format!("{verb} {}", message.label)) }
        }
        Part::Reading(_, message) => {
            let verb = if message.read.is_some() { "received" } else { "delivered" };
            let copy = if message.is_duplicate { "duplicate, " } else { "" };
            of_message(message, format!("{verb} {} ({copy}from {} s)", message.label, seconds(message.sent)))
        }
        Part::SyncStart(node) => {
            Step { kind: Kind::Sync, route: node.to_owned(), text: "began a sync".to_owned(), ..Step::default() }
        }
        Part::Await(task, Origin { node, source, .. }) => {
            let source = source.clone().unwrap_or_default();
            Step { route: node.clone(), text: format!("task {task} waits at {source}"), source, ..Step::default() }
        }
    }
}

/// The steps of a run whose messages are known only by their sizes. Of a long run, these are the last ones up to `until`.
pub(crate) fn of_lines(messages: &[MessageLine], until: u64) -> String {
    let end = messages.partition_point(|message| message.sent <= until).max(MAX_STEPS).min(messages.len());
    let steps =
        messages[end.saturating_sub(MAX_STEPS)..end].iter().map(|MessageLine { sent, from, to, arrived, bytes }| {
            let fate = arrived.map_or("did not arrive".to_owned(), |at| format!("arrived at {} s", seconds(at)));
            let text = format!("{}, {fate}", counted(*bytes, "byte"));
            Step { at: *sent, kind: Kind::Message, route: visible(&format!("{from} -> {to}")), text, ..Step::default() }
        });
    Steps { steps: steps.collect(), total: messages.len(), states: Vec::new() }.packed()
}
