//! Collects the candidates for the rows of a diagram.

use std::collections::HashMap;

use shakedown_checkers::Outcome;
use shakedown_checkers::sorting::SharedSort;

use super::past::Past;
use super::scene::{Actor, CLIENTS, Scene};
use super::values::{Carried, Values};
use super::{Delivery, Kind, MessageTest};
use crate::explain::roles;
use crate::explain::witness::Proof;
use crate::record::FaultRecord;
use crate::record::trace::TraceLine;
use crate::record::traffic::{COMMITTED, DiskSync, FileChange, Message, Part};

/// A request shares the row of its invocation if it is sent at most this many nanoseconds later.
const REQUEST_DELAY: u64 = 20_000_000;

/// The number of messages without which the plan is run.
const TESTED_MESSAGES: usize = 24;

/// Events that get no row. The completion names the node that answered, a response shows a commit, and a planted
/// defect must not give itself away.
const HIDDEN: [&str; 3] = ["answered", COMMITTED, "defect-bit"];

#[derive(Clone, Copy)]
pub enum Source<'a> {
    Message(&'a Message),
    Sync(&'a DiskSync),
    /// With its position among all changes.
    File(&'a FileChange, usize),
    Event(&'a TraceLine),
    Log(&'a TraceLine),
    Fault(&'a FaultRecord),
    /// With the first request.
    Invocation(&'a Proof, Option<&'a Message>),
    /// With the last response.
    Completion(&'a Proof, Option<&'a Message>),
    Failure,
}

/// The lane of an item, or the two ends of a message.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Place<'a> {
    pub actor: Actor<'a>,
    pub receiver: Option<(Actor<'a>, Delivery)>,
}

/// A candidate for a row. It only borrows its text, because a long run has hundreds of thousands.
pub struct Item<'a> {
    pub source: Source<'a>,
    pub at: u64,
    /// The time of the last repetition.
    pub until: u64,
    pub count: u64,
    pub places: Vec<Place<'a>>,
    /// The operation that the item served. An event or a sync inherits it from a simultaneous message of its node.
    pub operation: Option<u64>,
    pub values: Carried,
    /// The response to a statement, unless it has a row of its own.
    pub answer: Option<&'a Message>,
    /// `None` unless the plan was run without this message.
    pub is_needed: Option<bool>,
    /// True if the repetitions have other texts.
    pub is_mixed: bool,
}

impl<'a> Item<'a> {
    fn new(source: Source<'a>, at: u64, places: Vec<Place<'a>>, operation: Option<u64>) -> Item<'a> {
        Item {
            source,
            at,
            until: at,
            count: 1,
            places,
            operation,
            values: Carried::default(),
            answer: None,
            is_needed: None,
            is_mixed: false,
        }
    }

    pub fn kind(&self) -> Kind {
        match self.source {
            Source::Message(_) => Kind::Message,
            Source::Sync(_) => Kind::Sync,
            Source::File(..) => Kind::File,
            Source::Event(_) => Kind::Event,
            Source::Log(_) => Kind::Log,
            Source::Fault(_) => Kind::Fault,
            Source::Invocation(..) => Kind::Invocation,
            Source::Completion(..) => Kind::Completion,
            Source::Failure => Kind::Failure,
        }
    }

    /// Returns the name that similar items share.
    pub fn name(&self) -> &'a str {
        match self.source {
            Source::Message(message) => &message.label.kind,
            Source::Event(line) => &line.event,
            Source::Log(line) => line.text("source").unwrap_or_default(),
            Source::File(change, _) => change.action,
            Source::Fault(fault) => &fault.kind,
            _ => "",
        }
    }

    /// The order of items with equal times. Syncs and changes of files keep the order of their calls.
    fn order(&self) -> (Kind, usize) {
        match self.source {
            Source::Sync(sync) => (Kind::Sync, 2 * sync.changes_before),
            Source::File(_, position) => (Kind::Sync, 2 * position + 1),
            Source::Completion(proof, _) if proof.from == self.at => (Kind::Invocation, 1),
            _ => (self.kind(), 0),
        }
    }

    fn carried(&self, values: &Values) -> Carried {
        match self.source {
            Source::Message(message) => {
                self.answer.iter().fold(values.in_message(message), |own, answer| own.and(values.in_message(answer)))
            }
            Source::Event(line) | Source::Log(line) => values.in_line(line),
            Source::File(change, _) => values.in_bytes(&change.bytes),
            _ => Carried::default(),
        }
    }

    pub fn has_client(&self) -> bool {
        self.places.iter().any(|place| place.actor.is_client() || place.receiver.is_some_and(|(to, _)| to.is_client()))
    }

    pub fn has(&self, delivery: Delivery) -> bool {
        self.places.iter().any(|place| place.receiver.is_some_and(|(_, own)| own == delivery))
    }
}

/// Returns the items of the past and those with a followed value, in order of time.
pub fn collect<'a>(scene: &'a Scene<'a>, past: &Past<'a>, values: &Values) -> Vec<Item<'a>> {
    let is_followed = |message: &Message| message.sent <= scene.end && values.in_message(message).is_any();
    let messages: Vec<&Message> =
        scene.traffic.messages.iter().filter(|message| past.includes(scene, message) || is_followed(message)).collect();
    let mut items = local(scene, past, values, &served(scene, &messages));
    items.extend(with_answers(exchanges(scene, &messages)));
    items.iter_mut().for_each(|item| item.values = item.carried(values));

    for fault in &scene.record.applied_faults {
        let Some(began) = fault.began.filter(|began| *began <= scene.end) else { continue };
        let nodes = fault.targets.iter().filter(|target| scene.record.nodes.contains(target));
        items.push(Item::new(Source::Fault(fault), began, nodes.map(|node| on(Actor::Machine(node))).collect(), None));
    }
    if scene.wrong.is_none() {
        let places = scene.detected_on.map(|node| on(Actor::Machine(node)));
        items.push(Item::new(Source::Failure, scene.end, places.into_iter().collect(), None));
    }
    items.shared_sort_by_key(|item| (item.at, item.order()));
    items
}

/// Tests the last messages that nodes received from each other during the faults.
pub fn test_messages(scene: &Scene<'_>, items: &mut [Item<'_>], test: MessageTest<'_>) {
    let candidates = items.iter_mut().rev().filter_map(|item| {
        let Source::Message(message) = item.source else { return None };
        let has_arrived = item.has(Delivery::Arrived) || item.has(Delivery::Late);
        let can_be_lost = !message.is_duplicate && message.sent < scene.record.phases.healed;
        (has_arrived && can_be_lost && !item.has_client()).then_some((message, item))
    });

    let (messages, items): (Vec<_>, Vec<_>) = candidates.take(TESTED_MESSAGES).unzip();
    items.into_iter().zip(test(&messages)).for_each(|(item, is_needed)| item.is_needed = is_needed);
}

/// Moves a response into the row of its statement, if the server gave it at once and it arrived in time.
fn with_answers(items: Vec<Item<'_>>) -> Vec<Item<'_>> {
    let mut joined: Vec<Item<'_>> = Vec::new();
    let mut requests = HashMap::new();

    for item in items {
        if let Source::Message(message) = item.source
            && let Some(step) = message.session
        {
            if step.part == Part::Request {
                requests.insert((&message.to, step.connection, Some(step.statement), message.arrived), joined.len());
            } else if !item.has(Delivery::Pending)
                && message.arrived.is_some_and(|at| at <= message.sent + REQUEST_DELAY)
                && let Some(request) =
                    requests.remove(&(&message.from, step.connection, step.answers(), Some(message.sent)))
            {
                joined[request].answer = Some(message);
                continue;
            }
        }
        joined.push(item);
    }
    joined
}

fn on(actor: Actor<'_>) -> Place<'_> {
    Place { actor, receiver: None }
}

fn link<'a>(scene: &Scene<'a>, message: &'a Message) -> Place<'a> {
    let (from, to) = scene.ends(message);
    Place { actor: from, receiver: Some((to, scene.delivery(message))) }
}

/// Returns the operation that a node worked on at each time, judging by its messages. Operations of the proof take
/// precedence.
fn served<'a>(scene: &Scene<'a>, messages: &[&'a Message]) -> HashMap<(&'a str, u64), u64> {
    let mut served = HashMap::new();
    for message in messages {
        let Some(operation) = message.operation else { continue };
        let arrival = message.arrived.map(|arrived| (message.to.as_str(), arrived));
        for moment in arrival.into_iter().chain([(message.from.as_str(), message.sent)]) {
            let known = served.entry(moment).or_insert(operation);
            if scene.proof(message.operation).is_some() {
                *known = operation;
            }
        }
    }
    served
}

/// Returns the events, log lines, syncs and changes of files.
fn local<'a>(
    scene: &Scene<'a>,
    past: &Past<'a>,
    values: &Values,
    served: &HashMap<(&'a str, u64), u64>,
) -> Vec<Item<'a>> {
    let served = |node: &'a str, time: u64| served.get(&(node, time)).copied();
    let events = scene.trace.iter().filter(|line| !HIDDEN.contains(&line.event.as_str()));
    let events = events.map(|line| (line, Source::Event(line)));
    let mut items = Vec::new();
    for (line, source) in events.chain(scene.traffic.logs.iter().map(|line| (line, Source::Log(line)))) {
        let operation = line.number("operation").or_else(|| served(&line.node, line.time));
        let actor = scene.actor(&line.node, operation);
        // Some events matter even outside the causal past: a takeover that the old leader has not heard of, or the
        // events of other nodes that an invariant compares.
        let is_compared = scene.wrong.is_none() && scene.subject.is_named_by(line);
        let always_matters = is_compared
            || scene.evidence.contains(line)
            || values.in_line(line).is_any()
            || is_takeover(scene, line)
            || scene.proof(operation).is_some();
        if past.contains(actor, line.time) || (always_matters && line.time <= scene.end && !actor.is_client()) {
            items.push(Item::new(source, line.time, vec![on(actor)], operation));
        }
    }
    for sync in scene.traffic.syncs.iter().filter(|sync| past.contains(Actor::Machine(&sync.node), sync.began)) {
        let at = sync.ended.filter(|ended| *ended <= scene.end).unwrap_or(sync.began);
        let operation = served(&sync.node, sync.began).or_else(|| served(&sync.node, at));
        items.push(Item::new(Source::Sync(sync), at, vec![on(Actor::Machine(&sync.node))], operation));
    }
    for (position, change) in scene.traffic.files.iter().enumerate() {
        let actor = Actor::Machine(&change.node);
        if past.contains(actor, change.at) {
            items.push(Item::new(
                Source::File(change, position),
                change.at,
                vec![on(actor)],
                served(&change.node, change.at),
            ));
        }
    }
    items
}

/// Returns true if a node took a role that at most one node should have.
pub fn is_takeover(scene: &Scene<'_>, line: &TraceLine) -> bool {
    line.event == "role" && scene.record.roles.iter().any(|role| Some(role.as_str()) == line.text("role"))
}

/// Returns the messages, and the invocations and completions of the proof.
fn exchanges<'a>(scene: &'a Scene<'a>, messages: &[&'a Message]) -> Vec<Item<'a>> {
    let (mut requests, mut responses, mut believed) = (HashMap::new(), HashMap::new(), HashMap::new());
    let answers = roles::answers(scene.trace);
    for (position, message) in messages.iter().enumerate() {
        let is_content = !message.is_overhead && !message.is_duplicate;
        let Some(proof) = scene.proof(message.operation).filter(|_| is_content) else { continue };
        let delay = proof.to.zip(message.arrived).and_then(|(to, arrived)| to.checked_sub(arrived));
        // A client that asks a node again has not taken its earlier response as the result.
        if message.from == CLIENTS && answers.get(&proof.index).is_some_and(|answer| answer.node == message.to) {
            believed.remove(&proof.index);
        }

        if message.from == CLIENTS && !message.is_late && message.sent.saturating_sub(proof.from) <= REQUEST_DELAY {
            requests.entry(proof.index).or_insert(position);
        } else if message.to == CLIENTS && !message.is_late && proof.outcome != Outcome::Info {
            // Of several responses, the client knows which one it believed.
            if delay.is_some() && answers.get(&proof.index).is_some_and(|answer| answer.node == message.from) {
                believed.insert(proof.index, position);
            } else if delay == Some(0) {
                responses.insert(proof.index, position);
            }
        }
    }
    responses.extend(believed);
    let mut remaining: Vec<Option<&Message>> = messages.iter().copied().map(Some).collect();
    let mut items = Vec::new();
    for proof in &scene.proofs {
        let mut take = |positions: &HashMap<u64, usize>| remaining[*positions.get(&proof.index)?].take();
        let (request, response) = (take(&requests), take(&responses));
        let item = |source, at, message: Option<&'a Message>| {
            let place = message.map_or(on(Actor::Client(proof.process)), |message| link(scene, message));
            Item::new(source, at, vec![place], Some(proof.index))
        };
        items.push(item(Source::Invocation(proof, request), proof.from, request));
        items.extend(proof.to.map(|to| item(Source::Completion(proof, response), to, response)));
    }
    // Connections of unknown clients would add a lane for nothing but `connect` and `close`.
    let is_routine = |message: &Message| {
        let (from, to) = scene.ends(message);
        message.is_overhead && message.arrived.is_some() && [from, to].contains(&Actor::Machine(CLIENTS))
    };
    items.extend(remaining.into_iter().flatten().filter(|message| !is_routine(message)).map(|message| {
        // A late message or a duplicate has its effect when it arrives.
        let arrival =
            message.arrived.filter(|arrived| *arrived <= scene.end && (message.is_late || message.is_duplicate));
        let at = arrival.unwrap_or(message.sent);
        Item::new(Source::Message(message), at, vec![link(scene, message)], message.operation)
    }));
    items
}
