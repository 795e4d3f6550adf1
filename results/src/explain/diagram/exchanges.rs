//! Makes items of messages and operations. A request shares the item of its invocation, and a response that of its
//! completion or its statement.

use std::collections::{HashMap, HashSet};

use shakedown_checkers::Outcome;

use super::Delivery;
use super::items::{Item, Place, Source, on};
use super::scene::{Actor, CLIENTS, Scene};
use crate::explain::witness::Proof;
use crate::record::traffic::{Instant, Message, Part};

/// A request shares the row of its invocation if it is sent at most this many nanoseconds later.
const REQUEST_DELAY: u64 = 20_000_000;

/// Returns the messages, and the invocations and completions of the proof.
pub(crate) fn collect<'a>(scene: &'a Scene<'a>) -> Vec<Item<'a>> {
    let shared =
        if scene.traffic.steps.is_empty() { SharedRows::from_times(scene) } else { SharedRows::from_steps(scene) };

    // A message that shares the row of an operation is taken out, so that it gets no row of its own.
    let mut remaining: Vec<Option<&Message>> = scene.traffic.messages.iter().map(Some).collect();
    let mut items = Vec::new();
    for proof in scene.proofs.iter().chain(&scene.harm) {
        let request = shared.requests.get(&proof.index).and_then(|position| remaining[*position].take());
        let response = shared.responses.get(&proof.index).and_then(|position| remaining[*position].take());

        let first_message =
            request.or_else(|| scene.traffic.messages.iter().find(|message| message.operation == Some(proof.index)));
        let invoked = within(proof.from, first_message.map(sending));
        let place = operation_place(scene, proof, request);
        items.push(Item::new(Source::Invocation(proof, request), invoked, vec![place], Some(proof.index)));

        if let Some(to) = proof.to {
            let completed = within(to, response.and_then(|response| response.read)).max(invoked);
            let place = operation_place(scene, proof, response);
            items.push(Item::new(Source::Completion(proof, response), completed, vec![place], Some(proof.index)));
        }
    }

    items.extend(remaining.into_iter().flatten().map(|message| message_item(scene, message)));
    items
}

/// The positions of the messages that share the row of an invocation or a completion, by the index of the operation.
#[derive(Default)]
struct SharedRows {
    requests: HashMap<u64, usize>,
    responses: HashMap<u64, usize>,
}

impl SharedRows {
    fn from_times(scene: &Scene<'_>) -> SharedRows {
        let mut shared = SharedRows::default();
        let mut believed = HashMap::new();
        let mut senders: HashMap<u64, HashSet<&str>> = HashMap::new();
        for (position, message) in scene.traffic.messages.iter().enumerate() {
            if message.is_overhead || message.is_duplicate || message.is_late {
                continue;
            }
            let Some(proof) = scene.proof(message.operation) else { continue };

            if message.from == CLIENTS && message.sent.saturating_sub(proof.from) <= REQUEST_DELAY {
                shared.requests.entry(proof.index).or_insert(position);
                continue;
            }
            if message.to != CLIENTS || proof.outcome == Outcome::Info {
                continue;
            }

            let Some((arrived, completed)) = message.arrived.zip(proof.to) else { continue };
            if arrived > completed {
                continue;
            }

            senders.entry(proof.index).or_default().insert(message.from.as_str());
            if scene.answers.get(&proof.index).is_some_and(|answer| answer.node == message.from) {
                believed.insert(proof.index, position);
            } else if arrived == completed {
                shared.responses.insert(proof.index, position);
            }
        }

        // Of the responses of several nodes, only the client knows which one it believed.
        shared.responses.retain(|operation, _| senders[operation].len() == 1);
        shared.responses.extend(believed);
        shared
    }

    /// Only responses share a row, because a request has the row of the step that reads it.
    fn from_steps(scene: &Scene<'_>) -> SharedRows {
        let mut shared = SharedRows::default();
        for proof in scene.proofs.iter().filter(|proof| proof.outcome != Outcome::Info) {
            if let Some(&last) = scene.traffic.replies.get(&proof.index).and_then(|replies| replies.last())
                && scene.traffic.messages[last].read.map(|read| read.at) == proof.to
            {
                shared.responses.insert(proof.index, last);
            }
        }
        shared
    }
}

fn operation_place<'a>(scene: &Scene<'a>, proof: &Proof, message: Option<&'a Message>) -> Place<'a> {
    message.map_or(on(Actor::Client(proof.process)), |message| link(scene, message))
}

fn message_item<'a>(scene: &Scene<'a>, message: &'a Message) -> Item<'a> {
    // A late message or a duplicate has its effect when it arrives. Beside steps, a reply stands where it is read.
    let is_late = message.is_late || message.is_duplicate || message.to == CLIENTS && !scene.traffic.steps.is_empty();
    let instant = match reading(message) {
        Some(read) if is_late && read.at <= scene.end => read,
        _ => sending(message),
    };
    Item::new(Source::Message(message), instant, vec![link(scene, message)], message.operation)
}

/// Steps show all messages but those that clients read. A wrong result may rest on several of these.
pub(crate) fn keep_last_replies(scene: &Scene<'_>, items: &mut Vec<Item<'_>>) {
    let replies = scene.wrong.and_then(|wrong| scene.traffic.replies.get(&wrong).cloned()).unwrap_or_default();
    let is_reply = |message: &Message| replies.iter().any(|reply| scene.traffic.messages[*reply] == *message);
    items.retain(|item| !matches!(item.source, Source::Message(message) if !is_reply(message)));
}

/// The instant of a message if it lies in this millisecond, or else the end of the millisecond.
fn within(at: u64, message: Option<Instant>) -> Instant {
    message.filter(|instant| instant.at == at).unwrap_or(Instant { at, order: u64::MAX })
}

/// The network takes messages at the end of a millisecond.
pub(crate) fn sending(message: &Message) -> Instant {
    Instant { at: message.sent, order: message.order.unwrap_or(u64::MAX) }
}

/// The network delivers messages at the start of a millisecond.
pub(crate) fn reading(message: &Message) -> Option<Instant> {
    message.read.or(Some(Instant { at: message.arrived?, order: 0 }))
}

fn link<'a>(scene: &Scene<'a>, message: &'a Message) -> Place<'a> {
    let (from, to) = scene.ends(message);
    Place { actor: from, receiver: Some((to, scene.delivery(message))) }
}

/// Moves a response into the row of its statement, if the server gave it at once and it arrived in time.
pub(crate) fn with_answers(items: Vec<Item<'_>>) -> Vec<Item<'_>> {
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
                joined[request].values = joined[request].values.and(item.values);
                continue;
            }
        }
        joined.push(item);
    }
    joined
}
