//! Datagrams that wait for an event at their receiver, so that they arrive in a later context than they were sent in. A
//! random delay seldom hits the few milliseconds in which that does harm.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::plan::{Cue, MessageRelease};
use crate::simulation::chance::{fraction, mix};
use crate::simulation::host::{Host, Ticket};

/// After this pause, a kind of message begins a new round. A fault also keeps only one copy for a link in this time.
const ROUND_MS: u64 = 80;
/// The copies that a fault keeps for a link. Those of a rare kind thus get old, and those of a frequent one cost little.
const MAX_COPIES: usize = 3;

#[derive(Default)]
pub(super) struct HeldMessages {
    releases: Vec<MessageRelease>,
    /// The oldest first.
    waiting: Vec<(Ticket, Held)>,
    tickets: usize,
    released: Vec<(Ticket, u64)>,
    /// No wait ends before this time, except by an event.
    first_deadline: Option<u64>,
    /// The last time at which each host sent or was sent each kind.
    seen: FxHashMap<(Host, u64), u64>,
    /// The nodes that have not started since they lost their disks.
    wiped: BTreeSet<Host>,
    round_ms: u64,
}

pub(super) struct Held {
    pub release: MessageRelease,
    pub from: Host,
    pub to: Host,
    pub since: u64,
    pub deadline: u64,
    pub seed: u64,
}

impl Held {
    /// Short delays are the most likely.
    fn delay(&self, chance: u64) -> u64 {
        (fraction(chance).powi(2) * self.release.within_ms as f64) as u64
    }
}

impl Cue {
    /// Begins the description of a `late-message`.
    pub(super) fn words(self) -> &'static str {
        match self {
            Cue::Restart => "when its receiver restarts",
            Cue::LostDisk => "when its receiver starts with an empty disk",
            Cue::NewRound => "when its receiver begins a round",
        }
    }
}

impl HeldMessages {
    pub(crate) fn new(releases: &[MessageRelease], timeout_factor: u32) -> HeldMessages {
        let round_ms = ROUND_MS * u64::from(timeout_factor);
        HeldMessages { releases: releases.to_vec(), round_ms, ..HeldMessages::default() }
    }

    pub(crate) fn release_of(&self, fault: u32) -> Option<MessageRelease> {
        self.releases.iter().find(|release| release.fault == fault).copied()
    }

    pub(crate) fn watches_rounds(&self) -> bool {
        self.releases.iter().any(|release| release.on == Cue::NewRound)
    }

    /// Returns `None` for a copy that is not kept.
    pub(crate) fn hold(&mut self, held: Held, is_copy: bool) -> Option<Ticket> {
        if is_copy && !self.make_room(&held) {
            return None;
        }

        let ticket = Ticket { number: self.tickets, is_copy };
        self.tickets += 1;
        self.first_deadline = self.first_deadline.into_iter().chain([held.deadline]).min();
        self.waiting.push((ticket, held));
        Some(ticket)
    }

    /// Returns false if the link's latest copy is too recent.
    fn make_room(&mut self, new: &Held) -> bool {
        let link = |held: &Held| (held.release.fault, held.from, held.to);
        let mut alike = self.waiting.iter().enumerate().rev().filter(|(_, (_, held))| link(held) == link(new));

        if alike.next().is_some_and(|(_, (_, latest))| new.since < latest.since + self.round_ms) {
            return false;
        }
        if let Some((oldest, _)) = alike.nth(MAX_COPIES - 2) {
            self.waiting.remove(oldest);
        }
        true
    }

    pub(crate) fn observe_event(&mut self, host: Host, event: &str, now: u64) {
        match event {
            "wiped" => _ = self.wiped.insert(host),
            "started" => {
                self.release(host, Cue::Restart, now);
                if self.wiped.remove(&host) {
                    self.release(host, Cue::LostDisk, now);
                }
            }
            _ => {}
        }
    }

    /// Notes that a host sends or is sent a kind of message.
    pub(crate) fn observe_message(&mut self, host: Host, kind: u64, now: u64) {
        if self.seen.insert((host, kind), now).is_none_or(|last| now >= last + self.round_ms) {
            self.release(host, Cue::NewRound, now);
        }
    }

    /// A copy arrives after half of the events, because one old message can make its receiver ignore another.
    fn release(&mut self, host: Host, cue: Cue, now: u64) {
        self.waiting.retain(|(ticket, held)| {
            if held.to != host || held.release.on != cue {
                return true;
            }

            let chance = mix(&[held.seed, now]);
            if !ticket.is_copy || chance.is_multiple_of(2) {
                self.released.push((*ticket, held.delay(chance)));
            }
            ticket.is_copy
        });
    }

    /// Ends the waits up to this deadline. All that waited arrives then.
    pub(crate) fn expire(&mut self, deadline: u64) {
        if self.first_deadline.is_none_or(|first| first > deadline) {
            return;
        }

        let expired = self.waiting.extract_if(.., |(_, held)| held.deadline <= deadline);
        self.released.extend(expired.map(|(ticket, held)| (ticket, held.delay(held.seed))));
        self.first_deadline = self.waiting.iter().map(|(_, held)| held.deadline).min();
    }

    pub(crate) fn take_released(&mut self, now: u64) -> Vec<(Ticket, u64)> {
        self.expire(now);
        std::mem::take(&mut self.released)
    }

    /// The first time at which [`HeldMessages::take_released`] has work without an event.
    pub(crate) fn next_action(&self) -> u64 {
        if self.released.is_empty() { self.first_deadline.unwrap_or(u64::MAX) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(on: Cue, since: u64) -> Held {
        let release = MessageRelease { fault: 0, on, within_ms: 0 };
        Held { release, from: 0, to: 1, since, deadline: since + 1_000, seed: since }
    }

    fn released(messages: &mut HeldMessages, now: u64) -> Vec<usize> {
        messages.take_released(now).iter().map(|(ticket, _)| ticket.number).collect()
    }

    #[test]
    fn a_datagram_arrives_once_at_its_event_or_at_its_deadline() {
        let messages = &mut HeldMessages::new(&[], 1);
        messages.observe_message(1, 7, 0);
        for on in [Cue::Restart, Cue::LostDisk, Cue::NewRound] {
            messages.hold(held(on, 0), false);
        }

        messages.observe_event(0, "started", 1);
        messages.observe_message(1, 7, ROUND_MS - 1);
        assert!(released(messages, 100).is_empty());
        messages.observe_event(1, "started", 100);
        assert_eq!(released(messages, 100), [0]);
        messages.observe_message(1, 7, 200);
        assert_eq!(released(messages, 200), [2]);
        assert_eq!(released(messages, 1_000), [1]);
    }

    #[test]
    fn the_latest_copies_of_a_link_arrive_again_and_again() {
        let messages = &mut HeldMessages::new(&[], 1);
        let kept = (0..5 * ROUND_MS).filter_map(|now| messages.hold(held(Cue::LostDisk, now), true));
        assert_eq!(kept.count(), 5);

        for now in 500..520 {
            messages.observe_event(1, "wiped", now);
            messages.observe_event(1, "started", now);
        }
        let copies = released(messages, 520);
        assert!(copies.len() > 15);
        assert_eq!(BTreeSet::from_iter(copies), [2, 3, 4].into());
        assert_eq!(released(messages, 5_000), [2, 3, 4]);
    }
}
