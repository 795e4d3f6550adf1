//! Applies the active network faults to each message. The fabric calls these rules.

use std::cell::LazyCell;

use super::held::Held;
use super::hits::{Hits, Sent};
use super::{Nemesis, count};
use crate::faults::LinkRule;
use crate::simulation::chance::mix;
use crate::simulation::host::{Delivery, Extra, Host, Instance, LinkRules, Ticket};
use crate::simulation::network::boundaries::hash_of_kind;

#[derive(Clone, Debug)]
pub(super) struct ActiveRule {
    pub fault: u32,
    pub seed: u64,
    pub began: u64,
    pub rule: LinkRule,
}

impl ActiveRule {
    fn stalls(&self, from: Host, to: Host) -> bool {
        matches!(&self.rule, LinkRule::Stall(hosts) if hosts.contains(from) || hosts.contains(to))
    }

    fn cuts(&self, from: Host, to: Host, now: u64) -> bool {
        match &self.rule {
            LinkRule::Cut(rows) => rows[from].contains(to),
            LinkRule::Flap { rows, each_ms } => {
                rows[from].contains(to) && (now.saturating_sub(self.began) / each_ms).is_multiple_of(2)
            }
            _ => false,
        }
    }

    /// If this rule drops the message, returns the name under which that is counted.
    fn drops(&self, sent: Sent, now: u64, hits: &mut Hits) -> Option<&'static str> {
        match self.rule {
            LinkRule::Loss(probability) => hits.draw(self, probability, sent).map(|_| "messages lost"),
            _ => self.cuts(sent.from, sent.to, now).then_some("messages cut off"),
        }
    }

    fn delay_ms(&self, sent: Sent, hits: &mut Hits) -> u64 {
        match &self.rule {
            LinkRule::Delay(at_most) => hits.draw(self, 1.0, sent).map_or(0, |draw| draw % (at_most + 1)),
            LinkRule::Reorder { probability, at_most_ms } => {
                hits.draw(self, *probability, sent).map_or(0, |draw| 1 + mix(&[draw, 1]) % at_most_ms)
            }
            LinkRule::Slow { from, to, by_ms } if from.contains(sent.from) || to.contains(sent.to) => *by_ms,
            _ => 0,
        }
    }
}

impl LinkRules for Nemesis {
    fn delivery(&mut self, from: Host, to: Host, number: u64, datagram: Option<&[u8]>) -> Delivery {
        if self.is_healed(from, to) {
            return Delivery::Late(0);
        }

        let sent = Sent { from, to, number, kind: self.kind_for_hits(datagram) };
        let mut late_ms = 0;
        for active in &self.rules {
            if let Some(effect) = active.drops(sent, self.now, &mut self.hits) {
                count(&mut self.faults, active.fault, effect, 1);
                return Delivery::Lost(active.fault);
            }

            let delay_ms = active.delay_ms(sent, &mut self.hits);
            if delay_ms > 0 {
                count(&mut self.faults, active.fault, "messages delayed", 1);
                late_ms += delay_ms;
            }
        }
        Delivery::Late(late_ms)
    }

    fn extra(&mut self, from: Host, to: Host, number: u64, datagram: &[u8]) -> Extra {
        let mut extra = Extra::default();
        if self.is_healed(from, to) {
            return extra;
        }

        let kind = LazyCell::new(|| (self.kind_of)(datagram));
        if self.held.watches_rounds() {
            let kind = hash_of_kind(*kind, datagram);
            self.held.observe_message(from, kind, self.now);
            self.held.observe_message(to, kind, self.now);
        }

        let sent = Sent { from, to, number, kind: self.kind_for_hits(Some(datagram)) };
        let mut waits = Vec::new();
        for active in &mut self.rules {
            match &mut active.rule {
                &mut LinkRule::Duplicate(probability) => {
                    let Some(draw) = self.hits.draw(active, probability, sent) else { continue };
                    count(&mut self.faults, active.fault, "messages duplicated", 1);
                    extra.copies_after.push(1 + mix(&[draw, 1]) % 50);
                }
                &mut LinkRule::Corrupt(probability) => {
                    let Some(draw) = self.hits.draw(active, probability, sent) else { continue };
                    count(&mut self.faults, active.fault, "messages altered", 1);
                    extra.altered_by = Some(mix(&[draw, 2]));
                }
                LinkRule::Late { message, from: senders, to: receivers, passed, nth, count: many, by_ms, copy }
                    if many.is_none_or(|many| *passed < nth.saturating_add(many - 1))
                        && senders.contains(from)
                        && receivers.contains(to)
                        && (message.is_none() || message.as_deref() == *kind) =>
                {
                    *passed += 1;
                    if passed < nth {
                        continue;
                    }
                    if let Some(release) = self.held.release_of(active.fault) {
                        let seed = mix(&[active.seed, number]);
                        let held = Held { release, from, to, since: self.now, deadline: self.now + *by_ms, seed };
                        waits.push((*copy, held));
                        continue;
                    }

                    count(&mut self.faults, active.fault, "messages late", 1);
                    if *copy {
                        extra.copies_after.push(*by_ms);
                    } else {
                        extra.late_by += *by_ms;
                    }
                }
                _ => {}
            }
        }

        // Only one fault gets the datagram. Those that hold the original come first.
        waits.sort_by_key(|(is_copy, _)| *is_copy);
        extra.held = waits.into_iter().find_map(|(is_copy, held)| {
            let fault = held.release.fault;
            self.held.hold(held, is_copy).inspect(|_| count(&mut self.faults, fault, "messages held", 1))
        });
        extra
    }

    fn take_released(&mut self) -> Vec<(Ticket, u64)> {
        self.held.take_released(self.now)
    }

    fn holds(&mut self, from: Host, to: Host) -> bool {
        if [from, to].iter().any(|host| self.suspended.get(*host).is_some_and(|suspended| *suspended > 0)) {
            return true;
        }
        if self.is_healed(from, to) {
            return false;
        }
        for active in &self.rules {
            let stalls = active.stalls(from, to);
            if stalls {
                count(&mut self.faults, active.fault, "milliseconds of parts held", 1);
            }
            if stalls || active.cuts(from, to, self.now) {
                return true;
            }
        }
        false
    }

    fn stalls(&mut self, from: Host, to: Host) -> bool {
        let stall = self.rules.iter().find(|active| active.stalls(from, to));
        let Some(stall) = stall else { return false };
        if self.is_healed(from, to) {
            return false;
        }

        count(&mut self.faults, stall.fault, "messages delayed", 1);
        true
    }

    fn are_linked(&mut self, from: Instance, to: Instance) -> bool {
        self.twins.is_empty() || self.reaches(from, to)
    }

    fn is_down(&self, host: Host) -> bool {
        self.down.get(host).is_some_and(|down| *down > 0 && !self.in_grace.contains_key(&host))
    }
}

impl Nemesis {
    fn kind_for_hits(&self, datagram: Option<&[u8]>) -> Option<&'static str> {
        if self.hits.are_counted() { (self.kind_of)(datagram?) } else { None }
    }

    /// True if no fault affects messages between these hosts any more.
    fn is_healed(&self, from: Host, to: Host) -> bool {
        // Clients are always healed.
        let is_healed = |healed: &[bool], host: Host| healed.get(host).copied().unwrap_or(true);
        self.healed.as_ref().is_some_and(|healed| is_healed(healed, from) && is_healed(healed, to))
    }
}
