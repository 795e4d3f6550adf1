//! Makes items of messages and operations. A request shares the item of its invocation, and a response that of its
//! completion or its statement.

use std::collections::HashMap;

use shakedown_checkers::Outcome;

use super::Delivery;
use super::items::{Item, Place, Source, on};
use super::scene::{Actor, CLIENTS, Scene};
use crate::record::traffic::{Instant, Message, Part};

/// A request shares the row of its invocation if it is sent at most this many nanoseconds later.
const REQUEST_DELAY: u64 = 20_000_000;

/// Returns the messages, and the invocations and completions of the proof.
pub(crate) fn collect<'a>(scene: &'a Scene<'a>) -> Vec<Item<'a>> {
    let messages = &scene.traffic.messages;
    let mut requests = HashMap::new();
    let mut responses = HashMap::new();
    let mut believed = HashMap::new();
    for (position, message) in messages.iter().enumerate() {
        if message.is_overhead || message.is_duplicate {
            continue;
        }
        let Some(proof) = scene.proof(message.operation) else { continue };
        let delay = proof.to.zip(message.arrived).and_then(|(to, arrived)| to.checked_sub(arrived));

        if message.from == CLIENTS && !message.is_late && message.sent.saturating_sub(proof.from) <= REQUEST_DELAY {
            requests.entry(proof.index).or_insert(position);
        } else if message.to == CLIENTS && !message.is_late && proof.outcome != Outcome::Info {
            // Of several responses, the client knows which one it believed.
            if delay.is_some() && scene.answers.get(&proof.index).is_some_and(|answer| answer.node == message.from) {
                believed.insert(proof.index, position);
            } else if delay == Some(0) {
                responses.insert(proof.index, position);
            }
        }
    }
    responses.extend(believed);
    if !scene.traffic.steps.is_empty() {
        // A request has the row of the step that reads it.
        requests.clear();
        responses.clear();
        for proof in scene.proofs.iter().filter(|proof| proof.outcome != Outcome::Info) {
            let last = scene.traffic.replies.get(&proof.index).and_then(|replies| replies.last().copied());
            let last = last.filter(|last| messages[*last].read.map(|read| read.at) == proof.to);
            responses.extend(last.map(|last| (proof.index, last)));
        }
    }

    let mut remaining: Vec<Option<&Message>> = messages.iter().map(Some).collect();
    let mut items = Vec::new();
    for proof in scene.proofs.iter().chain(&scene.harm) {
        let mut take = |positions: &HashMap<u64, usize>| remaining[*positions.get(&proof.index)?].take();
        let request = take(&requests);
        let response = take(&responses);
        let item = |source, instant, message: Option<&'a Message>| {
            let place = message.map_or(on(Actor::Client(proof.process)), |message| link(scene, message));
            Item::new(source, instant, vec![place], Some(proof.index))
        };

        let first = || messages.iter().find(|message| message.operation == Some(proof.index));
        let invoked = within(proof.from, request.or_else(first).map(sending));
        items.push(item(Source::Invocation(proof, request), invoked, request));
        if let Some(to) = proof.to {
            let completed = within(to, response.and_then(|response| response.read)).max(invoked);
            items.push(item(Source::Completion(proof, response), completed, response));
        }
    }

    for message in remaining.into_iter().flatten() {
        // A late message or a duplicate has its effect when it arrives. Beside steps, a reply stands where it is read.
        let is_late =
            message.is_late || message.is_duplicate || message.to == CLIENTS && !scene.traffic.steps.is_empty();
        let instant = reading(message).filter(|read| is_late && read.at <= scene.end).unwrap_or(sending(message));
        items.push(Item::new(Source::Message(message), instant, vec![link(scene, message)], message.operation));
    }
    items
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
