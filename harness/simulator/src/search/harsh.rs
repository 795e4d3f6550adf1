//! The steps of the generator for the harsh simulation. The seeds take turns, so that every range of them has each style.
//!
//! | seed modulo 4 | style |
//! | --- | --- |
//! | 0, 2 | the operations come in waves, which last as long as the faults |
//! | 1 | all clients send each operation in the same millisecond, in every other such seed to the same node |
//! | 3 | outages of up to ten minutes |
//!
//! For a replicated service, five of sixteen seeds have [`splits`] instead. Each other kind of plan keeps a seed.

mod crashes;
mod ending;
mod outages;
mod relevant;
mod sparse;
mod splits;

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::Recovery;

use super::{Generator, OPERATIONS_PER_SECOND, Scenario};
use crate::faults::{CLIENTS, Draw, FaultKind, Focus, Kind, Partition};
use crate::plan::{Harsh, LASTING_MS, Plan, Runner};
use crate::simulation::chance::Seed;
use crate::simulation::network::kernel::LONGEST_TIMEOUT_MS;
use crate::simulation::scheduling::choices::{Chance, ChoiceKind};
use crate::simulation::scheduling::schedules::Schedules;
use crate::simulation::trace::usage::Usage;
use relevant::is_exposed_to;

/// The default time that a service gets for its own timeouts and backoff.
const RECOVERY: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    Waves,
    Lockstep { at_one_node: bool },
    Outages,
    Splits,
}

/// The faults of a plan.
pub(super) enum Disturbance {
    Usual,
    DiskCrashes(Vec<Kind>),
    /// One or two kinds.
    Sparse(Vec<Kind>),
    /// Only without faults, a request that hangs has no excuse. Splits bring their own.
    None,
}

impl Generator<'_> {
    /// `None` in the mild simulation.
    pub(crate) fn style(&self) -> Option<Style> {
        self.profile.usage.map(|_| match self.number % 8 {
            _ if self.has_open_load => Style::Waves,
            _ if matches!(self.number % 16, 0 | 4 | 5 | 6 | 10) && self.may_split() => Style::Splits,
            1 => Style::Lockstep { at_one_node: true },
            5 => Style::Lockstep { at_one_node: false },
            3 | 7 if self.scenario.rollout().is_none() => Style::Outages,
            _ => Style::Waves,
        })
    }

    /// True if the nodes talk to each other, have a minority, and may be partitioned. A rollout or a signal needs the
    /// usual faults around it.
    fn may_split(&self) -> bool {
        let is_replicated = self.usage().peers && self.scenario.nodes.is_some_and(|nodes| nodes >= 3);
        let is_plain = self.scenario.rollout().is_none() && self.profile.grace.is_none();
        let has_time = self.scenario.stop_ms <= LASTING_MS / 4;
        is_replicated && is_plain && has_time && self.possible(3).contains(&Kind::Partition)
    }

    pub(crate) fn disturbance(&self) -> Disturbance {
        if self.style() == Some(Style::Splits) {
            return Disturbance::None;
        }

        let asks_for_faults =
            self.scenario.kinds().is_some() || self.scenario.rollout().is_some() || self.profile.grace.is_some();
        if self.profile.usage.is_none() || asks_for_faults || self.has_open_load {
            return Disturbance::Usual;
        }

        let crashes = self.felt(&crashes::KINDS);
        match self.number % 16 {
            9 => Disturbance::None,
            0 | 4 | 8 | 12 if self.usage().disk && !crashes.is_empty() => Disturbance::DiskCrashes(crashes),
            8 => Disturbance::Sparse(self.few_of(&sparse::CRASHES)),
            14 => Disturbance::Sparse(self.few_of(&Generator::kinds_without_restart())),
            7 | 15 => Disturbance::Sparse(self.few_of(&sparse::SURVIVED_OUTAGES)),
            _ => Disturbance::Usual,
        }
    }

    /// Selects the harsh engine, with its choices and the pace of the clients.
    pub(crate) fn add_harshness(&self, plan: &mut Plan, style: Style) {
        let seed = Seed(plan.seed).below("harsh");
        let mut harsh = Harsh::default();
        harsh.machines.chances = self.chances(style, &mut seed.stream("chances"));
        harsh.machines.chances.extend(self.chances_of_results(plan, &mut seed.stream("results")));
        harsh.machines.disk.sync_keeps_name = !self.profile.sync_may_lose_name;
        if !self.has_open_load {
            harsh.not_before_ms = waves(plan, &self.scenario, style, &mut seed.stream("waves"));
        }

        match style {
            Style::Waves => {}
            Style::Lockstep { at_one_node } => {
                plan.latency_ms[1] = plan.latency_ms[0];
                plan.steps_mut().for_each(|step| step.after_ms = 0);
                if at_one_node && plan.deployment.regions.is_empty() {
                    let own_healed = &plan.healed[..plan.healed.len() - self.mode.properties.stand_ins.len()];
                    harsh.home = own_healed.choose(&mut seed.stream("home")).cloned();
                }
            }
            Style::Outages => outages::insert(self, plan, &mut harsh.not_before_ms),
            Style::Splits => splits::insert(self, plan, &mut harsh.not_before_ms),
        }

        plan.recovery_ms = self.recovery_ms(plan);
        plan.runner = Runner::Harsh(harsh);
        self.complete_ending(plan);
    }

    /// Some plans lack each kind, because choices can also hide a bug.
    fn chances(&self, style: Style, random: &mut Xoshiro256PlusPlus) -> Vec<Chance> {
        let always_races = matches!(style, Style::Lockstep { .. }) || self.profile.schedules == Schedules::Random;
        // A wait is a short pause of one thread. It would also lower the capacity that an open load measures.
        let may_wait = !self.felt(&[Kind::Pause]).is_empty() && !self.has_open_load;

        let mut chances = Vec::new();
        for kind in ChoiceKind::OF_TIMING {
            let percent = [3, 10, 30][random.random_range(0..3)];
            let longest_ms = if may_wait { [0, 4, 4, 16][random.random_range(0..4)] } else { 0 };
            let wait_ms = if kind == ChoiceKind::Split { [1, 1 + longest_ms] } else { [0, longest_ms] };

            if random.random_ratio(3, 4) || always_races && kind != ChoiceKind::Split {
                chances.push(Chance { kind, percent, after: None, wait_ms });
            }
        }
        chances
    }

    /// The choices among the results of calls, each in a share of the plans in which it can occur.
    fn chances_of_results(&self, plan: &Plan, random: &mut Xoshiro256PlusPlus) -> Vec<Chance> {
        let has_faults = !plan.faults.is_empty() && !self.has_open_load;
        let fills_disk = plan.faults.iter().any(|fault| fault.kind() == Kind::DiskFull);
        let may_cut_clients = has_faults && !self.felt(&[Kind::Partition]).is_empty();
        // Peers know each other by the addresses of their datagrams.
        let may_move = has_faults && !self.usage().datagrams && !self.profile.has_fixed_addresses;

        let mut chances = Vec::new();
        for (kind, is_possible, share, percent) in [
            (ChoiceKind::Listing, true, 0.75, 100),
            (ChoiceKind::PartialWrite, fills_disk, 0.75, 75),
            (ChoiceKind::AcceptError, self.profile.fails_accepts, 0.5, 10),
            (ChoiceKind::Vanish, may_cut_clients, 0.25, 1),
            // A deployment keeps all addresses, or none.
            (ChoiceKind::NewAddress, may_move, 0.5, 100),
        ] {
            if random.random_bool(share) && is_possible {
                chances.push(Chance { kind, percent, after: None, wait_ms: [0, 0] });
            }
        }
        chances
    }

    /// After an outage, TCP may wait for as long again before it retransmits. The service's own time begins then.
    fn recovery_ms(&self, plan: &Plan) -> u64 {
        let own = match self.profile.recovery {
            Some(own) => own,
            // Such a system may use up the whole time in every run, so it gets more only after long outages.
            None if self.mode.properties.recovery == Recovery::Never && plan.stop_ms == self.scenario.stop_ms => {
                return plan.recovery_ms;
            }
            None => {
                let timeouts = self.mode.properties.timeouts.iter().map(|timeout| timeout.saturating_mul(4));
                // The service's own backoff may have grown as long as an outage.
                let has_longest_outage = plan.faults.iter().any(|fault| fault.lasts_ms == outages::VERY_LONG_MS);
                let least = if has_longest_outage { Duration::from_millis(outages::VERY_LONG_MS) } else { RECOVERY };
                timeouts.fold(least, Duration::max)
            }
        };

        let backoff_ms = if self.usage().streams { plan.stop_ms.min(LONGEST_TIMEOUT_MS) } else { 0 };
        (own.as_millis() + u128::from(backoff_ms)).min(LASTING_MS.into()) as u64
    }

    fn usage(&self) -> Usage {
        self.profile.usage.unwrap_or_default()
    }

    /// The kinds among these that the test allows, and that the service is exposed to.
    fn felt(&self, kinds: &[Kind]) -> Vec<Kind> {
        // The clients count as a host, since a partition can cut them off.
        let possible = self.possible(self.nodes.len() + self.mode.properties.stand_ins.len() + 1);
        kinds.iter().copied().filter(|kind| possible.contains(kind) && is_exposed_to(self.usage(), *kind)).collect()
    }

    /// Draws a fault of one node. A partition separates it from hosts with which it talks.
    fn fault_of(&self, node: &String, kind: Kind, chance: &mut Xoshiro256PlusPlus) -> FaultKind {
        let has_partners = self.usage().peers || !self.mode.properties.stand_ins.is_empty();
        let has_clients = !self.mode.properties.stand_ins.contains(node);
        if kind == Kind::Partition && has_clients && (!has_partners || chance.random_ratio(1, 5)) {
            return FaultKind::Partition(Partition { sides: vec![vec![node.clone()], vec![CLIENTS.to_owned()]] });
        }

        let nodes = std::slice::from_ref(node);
        let focus = Focus::Alone(node.clone());
        kind.draw(Draw { nodes, frail: &[], roles: &[], drift_bound: self.mode.properties.drift_bound, focus, chance })
    }
}

/// The earliest times of the operations. Within a wave they follow each other closely, so that they overlap.
fn waves(plan: &Plan, scenario: &Scenario, style: Style, chance: &mut Xoshiro256PlusPlus) -> Vec<u64> {
    let operations = plan.clients.iter().map(|client| client.operations.len() as u64).max().unwrap_or(0);
    let all_ms = plan.stop_ms.min(scenario.operations_per_client() as u64 * 1_000 / OPERATIONS_PER_SECOND);
    let size = if matches!(style, Style::Lockstep { .. }) { 1 } else { chance.random_range(2..=8) };

    (0..operations).map(|position| (position - position % size) * all_ms / operations).collect()
}
