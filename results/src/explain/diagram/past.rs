//! The causal past of a failure: everything from which a chain of messages leads to it (Lamport, 1978).

use std::collections::HashMap;

use super::scene::{Actor, Scene};
use crate::record::traffic::Message;

/// The past of the operations of the proof, or of the event at which the failure was detected.
pub struct Past<'a> {
    /// The last time at which each node or client could still influence the failure.
    horizons: HashMap<Actor<'a>, u64>,
}

impl<'a> Past<'a> {
    pub fn of(scene: &Scene<'a>) -> Past<'a> {
        let mut past = Past { horizons: HashMap::new() };
        for proof in &scene.proofs {
            past.extend(Actor::Client(proof.process), proof.to.unwrap_or(proof.from));
        }
        for line in scene.evidence.iter().filter(|line| line.time <= scene.end) {
            past.extend(Actor::Machine(&line.node), line.time);
        }
        match scene.detected_on {
            _ if scene.wrong.is_some() => {}
            Some(node) if scene.record.nodes.iter().any(|known| known == node) => {
                past.extend(Actor::Machine(node), scene.end);
            }
            _ => scene.record.nodes.iter().for_each(|node| past.extend(Actor::Machine(node), scene.end)),
        }
        // A message can only cause messages that are sent later, so one pass backwards finds every chain.
        for message in scene.traffic.messages.iter().rev() {
            if past.has_received(scene, message) || is_of_proof(scene, message) {
                past.extend(scene.ends(message).0, message.sent);
            }
        }
        past
    }

    fn extend(&mut self, actor: Actor<'a>, time: u64) {
        let horizon = self.horizons.entry(actor).or_default();
        *horizon = time.max(*horizon);
    }

    pub fn contains(&self, actor: Actor<'a>, time: u64) -> bool {
        self.horizons.get(&actor).is_some_and(|&horizon| time <= horizon)
    }

    fn has_received(&self, scene: &Scene<'a>, message: &'a Message) -> bool {
        message.arrived.is_some_and(|arrived| self.contains(scene.ends(message).1, arrived))
    }

    /// Returns true if a message belongs in the diagram. That includes lost and late ones outside the past, because
    /// a missing message is often the cause.
    pub fn includes(&self, scene: &Scene<'a>, message: &'a Message) -> bool {
        let (from, to) = scene.ends(message);
        let is_disturbed = message.arrived.is_none() || message.is_late;
        let is_missed = is_disturbed && (self.contains(to, message.sent) || self.contains(from, message.sent));
        is_missed || self.has_received(scene, message) || is_of_proof(scene, message)
    }
}

fn is_of_proof(scene: &Scene<'_>, message: &Message) -> bool {
    message.sent < scene.end && scene.proof(message.operation).is_some()
}
