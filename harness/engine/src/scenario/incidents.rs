//! Plans that repeat incidents: a few faults in an order in which systems are known to fail.
//!
//! Independent faults rarely occur in the order that a rare failure needs, such as a restart between a request and its
//! response. A plan draws one incident from [`INCIDENTS`], or several that alternate, and repeats it with other times.
//! Some incidents follow events of the system, often while other faults cause these events. In half of the plans, all
//! faults have the same target node.

mod act;
mod list;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::ModeInfo;

use self::act::{Act, Incident, Suits, Target, What};
use self::list::{FAILOVERS, INCIDENTS};
use super::kinds::choose_mostly_first;
use crate::chance::Seed;
use crate::faults::{
    AnyFault, ClockDrift, ClockFreeze, ClockJump, Crash, Delay, Duplicate, FailingSync, Kill, Kind, LateMessage,
    OneWay, Partition, Pause, PowerLoss, Remove, Rot, SlowLink, SlowSync, Snapshot, THERE, Transfer, Way, Wipe,
    largest_minority, one_of,
};
use crate::plan::Moment;
use crate::spec::FaultSpec;

/// The share of plans that consist of incidents.
pub(super) const SHARE: f64 = 0.7;

/// Among the plans whose incident has no background faults, the share that alternates between several incidents.
const MIXED: f64 = 0.75;

/// The number of event occurrences that trigger faults in one plan.
const OCCURRENCES: u32 = 12;

/// Among the plans whose faults follow events, the share that repeats other incidents at the same time.
const PROVOKED: f64 = 0.6;

/// Among the plans that alternate between incidents, the share in which many datagrams arrive twice.
const REPEATED: f64 = 0.2;

/// The faults, nodes and times available to the incidents of a plan.
pub(super) struct Incidents<'a> {
    /// The kinds of faults that may occur.
    pub kinds: &'a [Kind],
    pub nodes: &'a [String],
    /// The nodes that may lose their disks.
    pub frail: &'a [String],
    pub mode: &'a ModeInfo,
    /// The beginning of the first incident, in milliseconds.
    pub first: u64,
    /// The time at which clients stop, in milliseconds.
    pub stop: u64,
}

impl Incidents<'_> {
    /// The faults of a plan.
    pub fn faults(&self, seed: Seed) -> Vec<FaultSpec> {
        let mut drawing = Drawing {
            from: self,
            chance: seed.stream("incidents"),
            target: String::new(),
            others: Vec::new(),
            follows: None,
            faults: Vec::new(),
        };
        drawing.add_all();
        let fault = |(id, (begins, lasts_ms, fault)): (u32, (Moment, u64, AnyFault))| FaultSpec {
            id,
            seed: seed.below(&format!("fault/{id}")).0,
            begins,
            lasts_ms,
            fault,
        };
        (0..).zip(drawing.faults).map(fault).collect()
    }
}

struct Drawing<'a> {
    from: &'a Incidents<'a>,
    chance: Xoshiro256PlusPlus,
    /// The target node of the incident.
    target: String,
    /// All other nodes, in random order.
    others: Vec<String>,
    /// The event that triggers the next faults, and the number of its occurrence.
    follows: Option<(String, u32)>,
    /// The beginning, the duration and the kind of each fault.
    faults: Vec<(Moment, u64, AnyFault)>,
}

impl Drawing<'_> {
    fn add_all(&mut self) {
        let relies_on_clocks = self.from.mode.drift_bound.is_some();
        let has_roles = !self.from.mode.roles.is_empty();
        let has_primary = self.from.mode.roles.contains(&"primary");
        let fits = |incident: &&Incident| {
            let suits = match incident.suits {
                Suits::All => true,
                Suits::Leaders => has_roles && !relies_on_clocks,
                Suits::Primaries => has_primary,
                Suits::PrimariesOfMany => has_primary && self.from.nodes.len() > 4,
                Suits::Clocks => relies_on_clocks,
                Suits::Leaderless => !has_roles && !relies_on_clocks,
            };
            let has_kinds =
                self.from.kinds.contains(&Kind::Remove) || incident.acts.iter().all(|act| act.what != What::Remove);
            suits && !(incident.follows_event && self.from.mode.moments.is_empty()) && has_kinds
        };
        let fitting = INCIDENTS.iter().chain(FAILOVERS).filter(fits);
        let listed: Vec<&Incident> = fitting.flat_map(|one| std::iter::repeat_n(one, one.weight)).collect();
        let Some(mut incident) = listed.choose(&mut self.chance).copied() else { return };
        let Incidents { first, stop, .. } = *self.from;
        self.choose_nodes();
        let changes_nodes = !relies_on_clocks && self.chance.random_bool(0.5);
        for act in incident.background {
            if self.chance.random_bool(act.share) {
                self.add_act(act, first / 2, stop - first / 2);
            }
        }
        let is_mixable = |incident: &&&Incident| incident.background.is_empty() && !incident.follows_event;
        let mut others: Vec<&Incident> = listed.iter().filter(is_mixable).copied().collect();
        others.shuffle(&mut self.chance);
        let mut others = others.into_iter().cycle();
        let mut is_mixed = incident.background.is_empty() && self.chance.random_bool(MIXED);
        if incident.follows_event {
            self.after_events(incident, changes_nodes);
            // Many events occur only because of other faults.
            let Some(other) = others.next().filter(|_| self.chance.random_bool(PROVOKED)) else { return };
            (incident, is_mixed) = (other, true);
        }
        if is_mixed && self.chance.random_bool(REPEATED) {
            let copies = self.draw_number((30, 100)) as f64 / 100.0;
            self.add(first / 2, stop - first / 2, AnyFault::Duplicate(Duplicate { probability: copies }));
        }
        let mut begins = first + self.draw_number((1, 200));
        while begins <= stop * 9 / 10 {
            begins = self.add_repetition(incident, begins) + 1 + self.draw_number(incident.pause_ms);
            if changes_nodes {
                self.choose_nodes();
            }
            if is_mixed {
                incident = others.next().unwrap_or(incident);
            }
        }
    }

    /// Repeats the incident after consecutive occurrences of one to three events.
    fn after_events(&mut self, incident: &Incident, changes_nodes: bool) {
        let count = self.chance.random_range(1..=3);
        for _ in 0..count {
            let Some(event) = choose_mostly_first(self.from.mode.moments, &mut self.chance) else { break };
            let first = 1 + self.draw_number((0, 8)) as u32;
            for nth in first..first + OCCURRENCES / count {
                self.follows = Some((event.clone(), nth));
                self.add_repetition(incident, 0);
                if changes_nodes {
                    self.choose_nodes();
                }
            }
        }
        self.follows = None;
    }

    /// Adds the faults of one repetition, and returns the time at which the last one ends.
    fn add_repetition(&mut self, incident: &Incident, begins: u64) -> u64 {
        let (mut at, mut ends, mut over) = (begins, begins, begins);
        for act in incident.acts {
            if !self.chance.random_bool(act.share) {
                continue;
            }
            for _ in 0..self.draw_number(act.times) {
                at = if act.is_beside { at } else { ends } + self.draw_number(act.after_ms);
                let lasts = self.draw_number(act.lasts_ms);
                self.add_act(act, at, lasts);
                ends = at + lasts;
                over = over.max(ends);
            }
        }
        over
    }

    /// Draws the target node, and the order of the others. Prefers nodes that may lose their disks, because only they
    /// can show the effects of lost data.
    fn choose_nodes(&mut self) {
        self.others = self.from.nodes.to_vec();
        self.others.shuffle(&mut self.chance);
        self.target = self.others.pop().unwrap_or_default();
        let Some(frail) = self.from.frail.choose(&mut self.chance) else { return };
        if let Some(at) = self.others.iter().position(|other| other == frail) {
            match self.chance.random_range(0..5) {
                0 | 1 => self.others.swap(0, at),
                2 | 3 => std::mem::swap(&mut self.others[at], &mut self.target),
                _ => {}
            }
        }
    }

    /// Draws a number from a range, small numbers more often.
    fn draw_number(&mut self, (least, most): (u64, u64)) -> u64 {
        if least >= most {
            return least;
        }
        let number = self.chance.random_range((least as f64 + 1.0).ln()..(most as f64 + 2.0).ln()).exp();
        (number as u64).saturating_sub(1).clamp(least, most)
    }

    fn targets(&mut self, who: Target) -> Vec<String> {
        let few = largest_minority(self.from.nodes).min(self.others.len());
        match who {
            Target::Main => vec![self.target.clone()],
            Target::Random => self.from.nodes.choose(&mut self.chance).cloned().into_iter().collect(),
            Target::Second => self.others.first().cloned().into_iter().collect(),
            Target::Frail => {
                let nodes = self.others.iter().chain([&self.target]);
                nodes.clone().find(|node| self.from.frail.contains(node)).cloned().into_iter().collect()
            }
            Target::Minority => self.others[..few].to_vec(),
            Target::Remaining => self.others[few..].to_vec(),
            Target::All => self.from.nodes.to_vec(),
            Target::EventNode => vec![THERE.to_owned()],
            Target::RoleHolder if self.from.mode.roles.is_empty() => vec![self.target.clone()],
            Target::RoleHolder => vec![one_of(self.from.mode.roles, &mut self.chance)],
            Target::Last => self.from.nodes.last().cloned().into_iter().collect(),
            Target::RoleHolderAnd(other) => [self.targets(Target::RoleHolder), self.targets(*other)].concat(),
        }
    }

    fn add_act(&mut self, act: &Act, at: u64, lasts: u64) {
        let nodes = self.targets(act.on);
        if nodes.is_empty() {
            return;
        }
        let size = self.draw_number(act.size);
        let fault = match act.what {
            What::Restart => self.restart(&nodes, at),
            What::Rot if !self.may_lose_disk(&nodes) => return,
            What::Rot => {
                self.add(at, 0, AnyFault::Rot(Rot { nodes: nodes.clone(), bits: 1 }));
                AnyFault::Crash(Crash { nodes })
            }
            What::Wipe if self.may_lose_disk(&nodes) => AnyFault::Wipe(Wipe { nodes }),
            What::Wipe => {
                let Some(frail) = self.from.frail.choose(&mut self.chance) else { return };
                AnyFault::Wipe(Wipe { nodes: vec![frail.clone()] })
            }
            What::PowerLoss => AnyFault::PowerLoss(PowerLoss { nodes }),
            What::Pause => AnyFault::Pause(Pause { nodes }),
            What::SlowSync => AnyFault::SlowSync(SlowSync { nodes, by_ms: size }),
            What::Kill => AnyFault::Kill(Kill { nodes }),
            What::Away if self.chance.random_bool(0.5) => AnyFault::Kill(Kill { nodes }),
            What::Away | What::Isolate => AnyFault::Partition(Partition { sides: vec![nodes] }),
            What::OneWay => {
                let Some(from) = self.unheard(&nodes) else { return };
                AnyFault::OneWay(OneWay { from, to: nodes })
            }
            What::ReachesOne | What::LateKind | What::LateMainKind | What::ReachesFrail => {
                return self.delay_messages(act, &nodes, at, lasts);
            }
            What::OldMessages | What::OldMainMessages => self.old_messages(act.what, nodes, size),
            What::SlowTo => AnyFault::SlowLink(SlowLink { nodes, by_ms: size, way: Way::To }),
            What::SlowFrom => AnyFault::SlowLink(SlowLink { nodes, by_ms: size, way: Way::From }),
            What::Delay => AnyFault::Delay(Delay { at_most_ms: size }),
            What::Duplicate => AnyFault::Duplicate(Duplicate { probability: size as f64 / 100.0 }),
            What::ClockRate => AnyFault::ClockDrift(ClockDrift { nodes, rate: size as f64 / 100.0 }),
            What::ClockJump => AnyFault::ClockJump(ClockJump { nodes, by_ms: size as i64 }),
            What::ClockBack => AnyFault::ClockJump(ClockJump { nodes, by_ms: -(size as i64) }),
            What::ClockFreeze => AnyFault::ClockFreeze(ClockFreeze { nodes }),
            What::ClocksApart => {
                let Some(bound) = self.from.mode.drift_bound.filter(|_| !self.others.is_empty()) else { return };
                self.add(at, lasts, AnyFault::ClockDrift(ClockDrift { nodes, rate: 1.0 - bound }));
                AnyFault::ClockDrift(ClockDrift { nodes: self.others.clone(), rate: 1.0 + bound })
            }
            What::Remove => AnyFault::Remove(Remove { nodes }),
            What::FailingSync => AnyFault::FailingSync(FailingSync { nodes, probability: size as f64 / 100.0 }),
            What::Transfer => AnyFault::Transfer(Transfer { node: nodes[0].clone() }),
            What::Snapshot => {
                for node in nodes {
                    self.add(at, 0, AnyFault::Snapshot(Snapshot { node }));
                }
                return;
            }
        };
        self.add(at, lasts, fault);
    }

    /// Draws the nodes whose messages do not reach `nodes`. Returns `None` if there are no others.
    fn unheard(&mut self, nodes: &[String]) -> Option<Vec<String>> {
        let other = if nodes == self.targets(Target::Second) { Target::Main } else { Target::Second };
        let is_role = !self.from.mode.roles.is_empty() && self.chance.random_bool(0.5);
        let from = self.targets(if is_role { Target::RoleHolder } else { other });
        (!from.is_empty() && from != nodes).then_some(from)
    }

    /// Delays several messages from `nodes`, to them, or between any nodes.
    fn old_messages(&mut self, what: What, nodes: Vec<String>, by_ms: u64) -> AnyFault {
        let (message, count) = (self.message_kind(what), Some(self.draw_number((1, 8)) as u32));
        let (from, to) = match self.chance.random_range(0..3) {
            0 => (nodes, Vec::new()),
            1 => (Vec::new(), nodes),
            _ => (Vec::new(), Vec::new()),
        };
        let copy = self.chance.random_bool(0.5);
        AnyFault::LateMessage(LateMessage { message, from, to, nth: 1, count, by_ms, copy })
    }

    /// Adds a fault if its kind may occur.
    fn add(&mut self, at_ms: u64, lasts_ms: u64, fault: AnyFault) {
        if self.from.kinds.contains(&fault.kind()) {
            let lasts_ms = fault.kind().duration(lasts_ms);
            let begins = match self.follows.clone() {
                None => Moment::At { at_ms },
                Some((on, nth)) => Moment::On { on, node: None, nth, plus_ms: at_ms },
            };
            self.faults.push((begins, lasts_ms, fault));
        }
    }

    fn may_lose_disk(&self, nodes: &[String]) -> bool {
        nodes.iter().all(|node| self.from.frail.contains(node))
    }

    fn restart(&mut self, nodes: &[String], at: u64) -> AnyFault {
        let nodes = nodes.to_vec();
        let may_lose_disk = self.may_lose_disk(&nodes);
        let can = |kind| may_lose_disk && self.from.kinds.contains(&kind);
        match self.chance.random_range(0..6) {
            0 => AnyFault::Crash(Crash { nodes }),
            1 => AnyFault::Kill(Kill { nodes }),
            2 | 3 if can(Kind::Wipe) => AnyFault::Wipe(Wipe { nodes }),
            4 if can(Kind::Rot) => {
                self.add(at, 0, AnyFault::Rot(Rot { nodes: nodes.clone(), bits: 1 }));
                AnyFault::Crash(Crash { nodes })
            }
            _ => AnyFault::PowerLoss(PowerLoss { nodes }),
        }
    }

    /// The kind of message to delay.
    fn message_kind(&mut self, what: What) -> Option<String> {
        let kinds = &self.from.mode.message_kinds;
        match what {
            What::LateMainKind | What::ReachesFrail | What::OldMainMessages => {
                kinds.first().map(|kind| (*kind).to_owned())
            }
            _ => choose_mostly_first(kinds, &mut self.chance),
        }
    }

    fn delay_messages(&mut self, act: &Act, from: &[String], at: u64, lasts: u64) {
        let message = self.message_kind(act.what);
        // A leader needs one follower that receives its messages in time. In a leaderless system, delaying the message
        // to all nodes keeps them out of date for longest.
        let in_time = match act.what {
            What::ReachesFrail => self.targets(Target::Frail),
            What::ReachesOne => self.targets(Target::Second),
            _ if self.from.mode.roles.is_empty() => Vec::new(),
            _ => self.targets(Target::Second),
        };
        // If the target itself may lose its disk, another node sends.
        let from = if in_time == from { self.targets(Target::Second) } else { from.to_vec() };
        let late = |other: &String| !in_time.contains(other) && !from.contains(other);
        for other in self.others.clone().into_iter().filter(late) {
            let (from, to, by_ms) = (from.clone(), vec![other], self.draw_number(act.size));
            if act.what == What::ReachesOne || message.is_none() {
                self.add(at, by_ms, AnyFault::OneWay(OneWay { from, to }));
            } else {
                let (message, nth, count, copy) = (message.clone(), 1, None, false);
                self.add(at, lasts, AnyFault::LateMessage(LateMessage { message, from, to, nth, count, by_ms, copy }));
            }
        }
    }
}

#[cfg(test)]
mod tests;
