//! The default schedule of faults: a series of random episodes, which knows nothing of any protocol.
//!
//! ```text
//!                   a time, or the next boundary of one kind
//!                   ▼
//!   faults          [ 1 ] [  2  ]
//!                      [ 3 ]
//!   exposure   [ others lag ]    [ the affected node decides ]
//!   clients    ──── write ──────────── only read ────────────── write ──
//! ```
//!
//! The faults of an episode follow each other closely, and most affect one node, its *subject*. Episodes may overlap.

use rand::RngExt;
use rand::seq::SliceRandom;

use super::{Bounds, Script};
use crate::faults::{Kind, THERE, Tag, one_of};
use crate::plan::{Fault, Hold, Onset, SearchSetting};
use crate::search::swarm::{Swarm, pick, spread};
use crate::simulation::chance::Seed;

/// The faults for which the exact instant matters. An episode at a boundary begins with one.
const INTERRUPTIONS: [Kind; 7] =
    [Kind::Kill, Kind::PowerLoss, Kind::Pause, Kind::Partition, Kind::OneWay, Kind::LateMessage, Kind::Reset];

/// Draws the faults of a run, and adds their triggers and holds to `search`.
pub(super) fn draw(bounds: &Bounds, has_rollout: bool, seed: Seed, search: &mut SearchSetting) -> Vec<Fault> {
    let mut swarm = Swarm::draw(bounds.kinds, bounds.mode, &mut seed.stream("swarm"));
    if seed.stream("calm").random_bool(if has_rollout { 0.7 } else { 0.08 }) {
        swarm = swarm.calmed();
    }
    // In these systems, boundaries and short holds find no more bugs than plain episodes do.
    if bounds.is_built_in {
        swarm = Swarm { at_boundaries: 0.0, held: 0.0, ..swarm };
    }

    let mut script = Script::new(bounds, seed, search);
    for kind in &swarm.background {
        script.add_background(*kind);
    }
    if script.chance.random_bool(0.2) {
        script.add_long_hold();
    }

    let mut subject = script.any_subject();
    let mut at_ms = bounds.first + script.chance.random_range(0..=bounds.first);
    loop {
        let busy_ms = script.add_episode(&swarm, at_ms, &subject);
        if script.chance.random_bool(swarm.at_boundaries) {
            let later_ms = script.chance.random_range(0..=swarm.period_ms);
            script.add_episode(&swarm, at_ms + later_ms, THERE);
        }

        at_ms += busy_ms + script.chance.random_range(swarm.period_ms / 2..=swarm.period_ms * 3 / 2);
        if at_ms >= bounds.stop * 19 / 20 {
            return script.faults;
        }
        if !swarm.is_focused {
            subject = script.any_subject();
        }
    }
}

/// Draws one fault of every kind, one after the other.
pub(super) fn tour(bounds: &Bounds, seed: Seed, search: &mut SearchSetting) -> Vec<Fault> {
    let mut script = Script::new(bounds, seed, search);
    let mut kinds = bounds.kinds.to_vec();
    kinds.shuffle(&mut script.chance);

    let each_ms = (bounds.last() - bounds.first) / kinds.len() as u64;
    for (nth, kind) in (0..).zip(kinds) {
        let node = pick(bounds.nodes, &mut script.chance);
        script.add_kind(kind, &node, bounds.first + nth * each_ms, each_ms.max(1));
    }
    script.faults
}

impl Script<'_> {
    /// Returns the time that the next episode has to wait in addition. With the subject [`THERE`], the episode waits for
    /// a boundary.
    fn add_episode(&mut self, swarm: &Swarm, at_ms: u64, subject: &str) -> u64 {
        let count = self.chance.random_range(1..=swarm.most_faults);
        let mut kinds: Vec<Kind> = (0..count).map(|_| pick(&swarm.kinds, &mut self.chance)).collect();

        let waits = subject == THERE;
        if waits && !INTERRUPTIONS.contains(&kinds[0]) {
            kinds.insert(0, pick(&INTERRUPTIONS, &mut self.chance));
        }

        let subject = match self.bounds.frail {
            _ if waits => THERE.to_owned(),
            frail @ [_, ..] if kinds[0].has(Tag::Damages) => pick(frail, &mut self.chance),
            _ => subject.to_owned(),
        };

        self.origin = if waits { self.next_boundary(swarm, at_ms) } else { Onset::At { at_ms } };
        let last_ms = self.add_faults(&kinds, &subject);
        if !self.chance.random_bool(swarm.exposed) {
            return 0;
        }

        let exposed_ms = self.expose(&subject, last_ms);
        if self.chance.random_bool(swarm.held) {
            self.hold_writes(last_ms, exposed_ms);
        }
        exposed_ms
    }

    /// Returns the time by which the damage is done.
    fn add_faults(&mut self, kinds: &[Kind], subject: &str) -> u64 {
        let mut begins_ms = if self.chance.random_bool(0.5) { 0 } else { spread(1..=20, &mut self.chance) };
        let mut lasts_ms = self.duration(kinds[0]);
        self.add_kind(kinds[0], subject, begins_ms, lasts_ms);

        for &kind in &kinds[1..] {
            begins_ms += match self.chance.random_range(0..3) {
                0 => spread(1..=60, &mut self.chance),
                1 => self.chance.random_range(0..=lasts_ms),
                _ => lasts_ms + spread(0..=60, &mut self.chance),
            };
            lasts_ms = self.duration(kind);

            let target = if self.chance.random_bool(0.5) { subject.to_owned() } else { self.any_subject() };
            self.add_kind(kind, &target, begins_ms, lasts_ms);
        }

        let ends_with_restart = kinds.last().is_some_and(|kind| kind.has(Tag::Kills));
        if ends_with_restart || self.chance.random_bool(0.35) { begins_ms + lasts_ms } else { begins_ms }
    }

    /// A new trigger, or one of the events that the system recommends.
    fn next_boundary(&mut self, swarm: &Swarm, after_ms: u64) -> Onset {
        let mode = self.bounds.mode;
        for (events, most, share) in
            [(mode.properties.moments, 12, 0.15), (mode.properties.frequent_moments, 500, 0.05)]
        {
            if !events.is_empty() && self.chance.random_bool(share) {
                let on = one_of(events, &mut self.chance);
                return Onset::On { on, node: None, nth: spread(1..=most, &mut self.chance) as u32, plus_ms: 0 };
            }
        }

        let boundary = pick(&swarm.boundaries, &mut self.chance);
        let seed = self.chance.random::<u32>().into();
        self.add_trigger(after_ms, boundary, seed)
    }

    /// A phase in which data can expire, and no later message reveals a lost one.
    fn add_long_hold(&mut self) {
        let Bounds { first, stop, .. } = *self.bounds;
        let after_ms = self.chance.random_range(first..=stop);
        let lasts_ms = self.chance.random_range(stop / 8..=stop / 2);
        self.hold_writes(after_ms, lasts_ms);
    }

    fn hold_writes(&mut self, plus_ms: u64, lasts_ms: u64) {
        let (on, after_ms) = match self.moment(plus_ms) {
            Onset::At { at_ms } => (None, at_ms),
            Onset::On { on, plus_ms, .. } if self.search.triggers.last().is_some_and(|last| last.name == on) => {
                (Some(on), plus_ms)
            }
            Onset::On { .. } => return,
        };
        let is_idle = self.chance.random_bool(0.25);
        self.search.holds.push(Hold { on, after_ms, lasts_ms, is_idle, clients: None });
    }
}
