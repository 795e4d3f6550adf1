//! The parameters and durations of faults.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::Script;
use crate::faults::{ClockDrift, Crash, Draw, FaultKind, Focus, Kind, LateMessage, OneWay, Remove, THERE, Tag};
use crate::search::kinds::choose_mostly_first;
use crate::search::schedule::{Bounds, least_ms};
use crate::search::swarm::{pick, spread};

impl Script<'_> {
    /// Adds a fault that mostly affects this node or role.
    pub(crate) fn add_kind(&mut self, kind: Kind, target: &str, plus_ms: u64, lasts_ms: u64) {
        let Bounds { nodes, mode, .. } = *self.bounds;
        let alone = [target.to_owned()];

        let fault = match kind {
            Kind::ClockDrift if mode.properties.drift_bound.is_some() => return self.add_drifts(plus_ms),
            Kind::LateMessage => return self.delay_messages(target, plus_ms, lasts_ms),
            Kind::Remove if let Some(leaver) = &self.bounds.leaver => {
                FaultKind::Remove(Remove { nodes: vec![leaver.clone()] })
            }
            Kind::OneWay => {
                let (from, to) = self.links_of(target);
                FaultKind::OneWay(OneWay { from, to })
            }
            _ if self.chance.random_bool(0.2) => self.draw(kind, nodes, Focus::Nobody),
            // These kinds choose among the nodes without regard to the focus.
            Kind::FailingSync | Kind::DiskFull | Kind::Stall | Kind::Reset => self.draw(kind, &alone, Focus::Nobody),
            _ => self.draw(kind, nodes, Focus::Alone(target.to_owned())),
        };

        // Further rounds of a loop cost much, and find the same files.
        let lasts_ms =
            if let FaultKind::CrashLoop(crashes) = &fault { lasts_ms.min(8 * crashes.every_ms) } else { lasts_ms };

        // A process reads its files when it starts.
        if kind.has(Tag::Damages) && !kind.has(Tag::Kills) {
            self.add(plus_ms + 1, 0, FaultKind::Crash(Crash { nodes: fault.groups().concat() }));
        }
        self.add(plus_ms, lasts_ms, fault);
    }

    /// Adds a fault for most of the run, which is mild enough for the system to make progress.
    pub(crate) fn add_background(&mut self, kind: Kind) {
        let Bounds { nodes, first, stop, .. } = *self.bounds;
        let node = pick(nodes, &mut self.chance);
        let (from, to) = self.links_of(&node);

        let fault = match kind {
            Kind::ClockDrift => return self.add_drifts(first / 2),
            Kind::OneWay => FaultKind::OneWay(OneWay { from: from[..1].to_vec(), to: to[..1].to_vec() }),
            Kind::LateMessage => FaultKind::LateMessage(self.always_late(from, to)),
            _ => {
                let mut fault = self.draw(kind, nodes, Focus::Node(node));
                if let Some(delay_ms) = fault.delay_or_period() {
                    *delay_ms = spread(if kind == Kind::Reorder { 10..=600 } else { 5..=40 }, &mut self.chance);
                }
                fault
            }
        };
        self.add(first / 2, stop - first / 2, fault);
    }

    /// One kind of message is always late, or every message on some links has a late copy. Both bring even the rarest
    /// message into a later process, term or configuration.
    fn always_late(&mut self, from: Vec<String>, to: Vec<String>) -> LateMessage {
        let by_ms = spread(40..=1_500, &mut self.chance);
        let echo = LateMessage { message: None, from, to, nth: 1, count: None, by_ms, copy: true };

        match (self.chance.random_range(0..3), self.bounds.mode.properties.message_kinds.choose(&mut self.chance)) {
            (0, Some(kind)) => {
                LateMessage { message: Some((*kind).to_owned()), from: Vec::new(), to: Vec::new(), copy: false, ..echo }
            }
            (1, _) => LateMessage { from: Vec::new(), to: self.bounds.nodes.to_vec(), ..echo },
            _ => echo,
        }
    }

    /// Sets the clocks as far apart as the system allows. Without a bound all run fast, so that data expires in a short run.
    fn add_drifts(&mut self, plus_ms: u64) {
        // Two drifts of the same clock could exceed the bound.
        if self.faults.iter().any(|fault| fault.kind() == Kind::ClockDrift) {
            return;
        }

        let Bounds { nodes, first, stop, mode, .. } = *self.bounds;
        let mut fast = nodes.to_vec();
        let rate = match mode.properties.drift_bound {
            Some(bound) => {
                let slow = fast.remove(self.chance.random_range(0..fast.len()));
                self.add(
                    plus_ms,
                    stop - first,
                    FaultKind::ClockDrift(ClockDrift { nodes: vec![slow], rate: 1.0 - bound }),
                );
                1.0 + bound
            }
            None if Kind::Stall.is_in(&mode.properties.never_meets) => pick(&[2.0, 3.0, 5.0], &mut self.chance),
            // The timers of tokio follow the clock of a service, and its timeouts must still outlast a retransmission.
            None => 1.1,
        };
        if !fast.is_empty() {
            self.add(plus_ms, stop - first, FaultKind::ClockDrift(ClockDrift { nodes: fast, rate }));
        }
    }

    /// Holds messages back, often until the later faults of the episode are over.
    fn delay_messages(&mut self, target: &str, plus_ms: u64, lasts_ms: u64) {
        let by_ms = spread(15..=1_500, &mut self.chance);
        let copy = self.chance.random_bool(0.3);
        let (from, to) = self.links_of(target);
        let late = LateMessage { message: None, from, to, nth: 1, count: None, by_ms, copy };

        if target == THERE && plus_ms == 0 {
            // These are the messages of the boundary itself, or the answers to it.
            let to = if late.to == [THERE] { Vec::new() } else { late.to };
            let lasts_ms = spread(1..=8, &mut self.chance);
            return self.add(
                0,
                lasts_ms,
                FaultKind::LateMessage(LateMessage { from: vec![THERE.to_owned()], to, ..late }),
            );
        }

        let message = choose_mostly_first(&self.bounds.mode.properties.message_kinds, &mut self.chance);
        let late = match self.chance.random_range(0..3) {
            0 => late,
            1 => LateMessage { message, ..late },
            _ => LateMessage { message, from: Vec::new(), to: Vec::new(), ..late },
        };
        self.add(plus_ms, lasts_ms, FaultKind::LateMessage(late));
    }

    /// The senders and receivers of some links from or to a node.
    pub(crate) fn links_of(&mut self, target: &str) -> (Vec<String>, Vec<String>) {
        let mut others = self.bounds.nodes.to_vec();
        others.retain(|node| node != target);
        others.shuffle(&mut self.chance);
        others.truncate(self.chance.random_range(1..=others.len().max(1)));

        let own = vec![target.to_owned()];
        if self.chance.random_bool(0.6) { (own, others) } else { (others, own) }
    }

    pub(crate) fn duration(&mut self, kind: Kind) -> u64 {
        let Bounds { mode, stop, .. } = *self.bounds;
        let lasts_ms = match mode.properties.timeouts.choose(&mut self.chance) {
            // Messages for the old process reach the new one only after a quick restart.
            _ if kind.has(Tag::Kills) && self.chance.random_bool(0.65) => spread(1..=15, &mut self.chance),
            Some(timeout) if self.chance.random_bool(0.2) => {
                let timeout_ms = (timeout.as_millis() as u64).min(stop / 3).max(2);
                self.chance.random_range(timeout_ms / 2..=2 * timeout_ms)
            }
            _ if self.chance.random_bool(0.04) => spread(700..=3_000, &mut self.chance),
            _ => spread(40..=700, &mut self.chance),
        };
        kind.duration(lasts_ms.max(least_ms(kind, mode)))
    }

    /// Like [`Script::duration`], but a node that stands still mostly does so until the others have given it up.
    pub(crate) fn decisive_duration(&mut self, kind: Kind) -> u64 {
        match (kind, self.bounds.mode.properties.timeouts.first()) {
            (Kind::Pause | Kind::SlowSync, Some(timeout)) if self.chance.random_bool(0.7) => {
                let timeout_ms = (timeout.as_millis() as u64).min(self.bounds.stop / 3).max(1);
                self.chance.random_range(timeout_ms..=2 * timeout_ms)
            }
            _ => self.duration(kind),
        }
    }

    fn draw(&mut self, kind: Kind, nodes: &[String], focus: Focus) -> FaultKind {
        let Bounds { frail, mode, .. } = *self.bounds;
        kind.draw(Draw {
            nodes,
            frail,
            roles: mode.properties.roles,
            drift_bound: mode.properties.drift_bound,
            focus,
            chance: &mut self.chance,
        })
    }
}
