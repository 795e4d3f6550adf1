//! Turns a drawn plan into one of the harsh simulation. The seeds take turns, so that every range of them has each style.
//!
//! | seed modulo 4 | style |
//! | --- | --- |
//! | 0, 2 | the operations come in waves, which last as long as the faults |
//! | 1 | all clients send each operation in the same millisecond, in every other such seed to the same node |
//! | 3 | outages of up to two minutes |

mod crashes;
mod outages;
mod relevant;

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::{ModeInfo, Recovery};

use super::{OPERATIONS_PER_SECOND, Scenario, details, kinds};
use crate::faults::{AnyFault, CLIENTS, Draw, Focus, Kind, Need, Partition};
use crate::plan::spec::FaultSpec;
use crate::plan::{Harsh, LASTING_MS, Plan, PlanError};
use crate::simulation::chance::Seed;
use crate::simulation::network::kernel::LONGEST_TIMEOUT_MS;
use crate::simulation::scheduling::choices::{Chance, ChoiceKind};
use crate::simulation::scheduling::schedules::Schedules;
use crate::simulation::trace::usage::Usage;

/// The default time that a service gets for its own timeouts and backoff.
const RECOVERY: Duration = Duration::from_secs(120);

/// What a test knows about its service.
#[derive(Clone)]
pub struct ServiceProfile<'a> {
    pub scenario: &'a Scenario,
    pub mode: &'a ModeInfo,
    /// The stand-ins that are real servers.
    pub servers: Vec<&'a String>,
    pub has_open_load: bool,
    pub has_invariants: bool,
    pub usage: Usage,
    pub schedules: Schedules,
    pub recovery: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq)]
enum Style {
    Waves,
    Lockstep { at_one_node: bool },
    Outages,
}

impl ServiceProfile<'_> {
    pub fn harsh_plan(&self, mut plan: Plan) -> Result<Plan, PlanError> {
        let seed = Seed(plan.seed).below("harsh");
        let style = self.style(plan.seed);
        let mut faults = plan.fault_specs()?;
        if self.scenario.kinds().is_none() {
            relevant::adapt(self, &plan, &mut faults);
        }
        if self.may_replace(&faults) {
            if plan.seed % 16 == 9 {
                // Only without faults, a request that hangs has no excuse.
                faults.clear();
                plan.healed = plan.nodes.clone();
            } else if plan.seed.is_multiple_of(4) && self.usage.disk {
                crashes::replace(self, &mut plan, &mut faults);
            }
        }

        let mut harsh = Harsh { chances: self.chances(&plan, style, &mut seed.stream("chances")), ..Harsh::default() };
        if !self.has_open_load {
            harsh.not_before_ms = waves(&plan, self.scenario, style, &mut seed.stream("waves"));
        }

        match style {
            Style::Waves => {}
            Style::Lockstep { at_one_node } => {
                plan.latency_ms[1] = plan.latency_ms[0];
                plan.clients.iter_mut().flat_map(|client| &mut client.operations).for_each(|step| step.after_ms = 0);
                if at_one_node && plan.deployment().regions.is_empty() {
                    harsh.home = self.own_nodes(&plan.healed).choose(&mut seed.stream("home")).cloned();
                }
            }
            Style::Outages => outages::insert(self, &mut plan, &mut faults, &mut harsh.not_before_ms),
        }

        plan.recovery_ms = self.recovery_ms(&plan);
        plan.store_harsh(&harsh);
        plan.store_simulation(details::draw(&faults, self.mode, Seed(plan.seed)));
        Ok(plan.with_faults(&faults))
    }

    /// Lockstep and outages need all clients, each with its usual number of operations.
    pub fn scenario_of(&self, seed: u64) -> Scenario {
        let mut scenario = self.scenario.clone();
        if self.style(seed) != Style::Waves {
            scenario.operations = Some(scenario.operations_per_client());
        }
        scenario
    }

    fn style(&self, seed: u64) -> Style {
        if self.has_open_load {
            return Style::Waves;
        }

        match seed % 8 {
            1 => Style::Lockstep { at_one_node: true },
            5 => Style::Lockstep { at_one_node: false },
            3 | 7 if self.scenario.rollout().is_none() => Style::Outages,
            _ => Style::Waves,
        }
    }

    /// True if the test has asked for none of these faults.
    fn may_replace(&self, faults: &[FaultSpec]) -> bool {
        let has_signal = faults.iter().any(|fault| fault.kind().needs(Need::Signals));
        self.scenario.kinds().is_none() && self.scenario.rollout().is_none() && !self.has_open_load && !has_signal
    }

    /// Some plans lack each kind, because choices can also hide a bug.
    fn chances(&self, plan: &Plan, style: Style, random: &mut Xoshiro256PlusPlus) -> Vec<Chance> {
        let always_races = matches!(style, Style::Lockstep { .. }) || self.schedules == Schedules::Random;
        // A wait is a short pause of one thread. It would also lower the capacity that an open load measures.
        let may_wait = self.possible(plan).contains(&Kind::Pause) && !self.has_open_load;

        let mut chances = Vec::new();
        for kind in ChoiceKind::ALL {
            let percent = [3, 10, 30][random.random_range(0..3)];
            let longest_ms = if may_wait { [0, 4, 4, 16][random.random_range(0..4)] } else { 0 };
            let wait_ms = if kind == ChoiceKind::Split { [1, 1 + longest_ms] } else { [0, longest_ms] };

            if random.random_ratio(3, 4) || always_races && kind != ChoiceKind::Split {
                chances.push(Chance { kind, percent, after: None, wait_ms });
            }
        }
        chances
    }

    /// After an outage, TCP may wait for as long again before it retransmits. The service's own time begins then.
    fn recovery_ms(&self, plan: &Plan) -> u64 {
        let own = match self.recovery {
            Some(own) => own,
            // Such a system may use up the whole time in every run, so it gets more only after long outages.
            None if self.mode.recovery == Recovery::Never && plan.stop_ms == self.scenario.stop_ms => {
                return plan.recovery_ms;
            }
            None => self.mode.timeouts.iter().map(|timeout| timeout.saturating_mul(4)).fold(RECOVERY, Duration::max),
        };

        let backoff_ms = if self.usage.streams { plan.stop_ms.min(LONGEST_TIMEOUT_MS) } else { 0 };
        (own.as_millis() + u128::from(backoff_ms)).min(LASTING_MS.into()) as u64
    }

    fn own_nodes<'n>(&self, nodes: &'n [String]) -> &'n [String] {
        &nodes[..nodes.len() - self.mode.stand_ins.len()]
    }

    /// The kinds of faults that the test allows. The clients count as a node, since a partition can cut them off.
    fn possible(&self, plan: &Plan) -> Vec<Kind> {
        let hosts = [&plan.nodes[..], &[CLIENTS.to_owned()]].concat();
        kinds::possible(self.scenario, &hosts, self.mode, self.has_open_load)
    }

    /// Draws a fault of one node. A partition separates it from hosts with which it talks.
    fn fault_of(&self, node: &String, kind: Kind, chance: &mut Xoshiro256PlusPlus) -> AnyFault {
        let has_partners = self.usage.peers || !self.mode.stand_ins.is_empty();
        let has_clients = !self.mode.stand_ins.contains(node);
        if kind == Kind::Partition && has_clients && (!has_partners || chance.random_ratio(1, 5)) {
            return AnyFault::Partition(Partition { sides: vec![vec![node.clone()], vec![CLIENTS.to_owned()]] });
        }

        let nodes = std::slice::from_ref(node);
        let focus = Focus::Alone(node.clone());
        kind.draw(Draw { nodes, frail: &[], roles: &[], drift_bound: self.mode.drift_bound, focus, chance })
    }
}

/// The earliest times of the operations. Within a wave they follow each other closely, so that they overlap.
fn waves(plan: &Plan, scenario: &Scenario, style: Style, chance: &mut Xoshiro256PlusPlus) -> Vec<u64> {
    let operations = plan.clients.iter().map(|client| client.operations.len() as u64).max().unwrap_or(0);
    let all_ms = plan.stop_ms.min(scenario.operations_per_client() as u64 * 1_000 / OPERATIONS_PER_SECOND);
    let size = if matches!(style, Style::Lockstep { .. }) { 1 } else { chance.random_range(2..=8) };

    (0..operations).map(|position| (position - position % size) * all_ms / operations).collect()
}
