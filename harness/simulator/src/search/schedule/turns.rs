//! The seeds take turns among independent schedules, because each finds bugs that the others miss.

use rand::RngExt;

use super::{Bounds, Script, episodes, members, messages, rounds, updates};
use crate::faults::{Kind, Tag};
use crate::plan::{Fault, SearchSetting};
use crate::search::Generator;

/// Two of this many seeds have one fault of every kind, so that the default suite leaves out none.
const TOUR_PERIOD: u64 = 256;

/// The share of the runs of built-in systems that also crash inside durable updates.
const INTERRUPTED_UPDATES: f64 = 0.15;

/// The share of the runs with chains of commands, among those of built-in systems that may change the members freely.
const CHAINS_OF_COMMANDS: f64 = 0.25;

/// The length is a prime, so that workloads which also take turns meet every schedule.
const TURNS: [Turn; 11] = {
    use Turn::{Episodes as E, Messages as M, Rounds as R};
    [E, E, M, M, E, E, M, E, R, M, R]
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    Tour,
    Episodes,
    Rounds,
    Messages,
}

impl Generator<'_> {
    pub(crate) fn turn(&self) -> Turn {
        if !self.searches() {
            return Turn::Episodes;
        }
        if self.scenario.kinds().is_none() && matches!(self.number % TOUR_PERIOD, 2 | 3) {
            return Turn::Tour;
        }
        // The harsh simulation has turns of its own, and a rollout needs the calm runs of the episodes.
        if self.style().is_some() || self.scenario.rollout().is_some() || self.nodes.len() < 2 {
            return Turn::Episodes;
        }

        match TURNS[(self.number % TURNS.len() as u64) as usize] {
            Turn::Messages if self.mode.properties.message_kinds.is_empty() => Turn::Rounds,
            turn => turn,
        }
    }

    /// True if the run is short and light, and may have disks that stay slow. That needs knowledge of what a system
    /// tolerates, so it is only for the built-in ones.
    pub(crate) fn is_short(&self) -> bool {
        matches!(self.turn(), Turn::Rounds | Turn::Messages) && self.is_built_in()
    }

    pub(super) fn draw_turn(&self, bounds: &Bounds, search: &mut SearchSetting) -> Vec<Fault> {
        let faults = self.draw_schedule(bounds, search);

        let seed = self.seed.below("updates");
        let is_plain = self.turn() != Turn::Tour && self.scenario.rollout().is_none();
        if !(self.is_built_in() && is_plain && seed.stream("chosen").random_bool(INTERRUPTED_UPDATES)) {
            return faults;
        }

        let mut script = Script::new(bounds, seed, search);
        script.faults = faults;
        updates::draw(&mut script);
        script.faults
    }

    fn has_chains_of_commands(&self, bounds: &Bounds) -> bool {
        let may_change_members = bounds.kinds.iter().any(|kind| kind.has(Tag::ChangesMembers));
        // Beside a damaged disk, only one node may leave. A rollout has its own commands.
        let is_free = bounds.leaver.is_none() && self.scenario.rollout().is_none();

        self.is_built_in()
            && may_change_members
            && is_free
            && self.seed.stream("chains").random_bool(CHAINS_OF_COMMANDS)
    }

    fn draw_schedule(&self, bounds: &Bounds, search: &mut SearchSetting) -> Vec<Fault> {
        let draw = match self.turn() {
            Turn::Tour => return episodes::tour(bounds, self.seed, search),
            _ if self.has_chains_of_commands(bounds) => members::draw,
            Turn::Episodes => return episodes::draw(bounds, self.scenario.rollout().is_some(), self.seed, search),
            Turn::Rounds => rounds::draw,
            Turn::Messages => messages::draw,
        };

        let mut script = Script::new(bounds, self.seed, search);
        // A system that states a bound has to work at that bound. Other clocks run fast, so that long timers expire.
        if script.chance.random_bool(if self.mode.properties.drift_bound.is_some() { 0.7 } else { 0.1 }) {
            script.add_background(Kind::ClockDrift);
        }
        draw(&mut script);

        // A few rounds may all stay empty.
        if script.faults.is_empty() {
            return episodes::draw(bounds, false, self.seed, search);
        }
        script.faults
    }
}
