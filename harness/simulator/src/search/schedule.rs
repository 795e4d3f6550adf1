//! Chooses the faults of a plan, with their times and durations.
//!
//! `turns.rs` lists the default schedules. This file has those of an open load and of the baselines, and the fault
//! of the nodes that are never healed.

mod episodes;
mod members;
mod messages;
mod rounds;
mod script;
mod turns;
mod updates;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::{ModeInfo, Recovery};
use shakedown_workloads::OpenLoad;

use super::kinds::choose_mostly_first;
use super::{Generator, Scenario};
use crate::faults::{Draw, FaultKind, Focus, Kill, Kind, OneWay, Partition, Tag, largest_minority, one_of};
use crate::plan::{Fault, LASTING_MS, Onset, Plan};
use crate::simulation::chance::Seed;
use script::Script;
pub(super) use turns::Turn;

/// The most frequent triggers of metastable failures (Huang et al., OSDI 2022).
const TRIGGERS: [Kind; 5] = [Kind::SlowNode, Kind::Kill, Kind::Partition, Kind::Burst, Kind::EmptyCache];

/// The schedule of the faults in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultSchedule {
    /// The seeds take turns among episodes, rounds and choices about single messages. This is the default.
    Bursts,
    /// One to eight independent faults with random kinds, times and durations.
    Uniform,
    /// One fault at a time, each for half a second, with pauses of half a second.
    OnAndOff,
}

/// The duration of each fault, and of each pause, in milliseconds.
const ON_MS: u64 = 500;

/// A fault whose targets are not chosen yet.
struct UnaimedFault {
    kind: Kind,
    begins: Onset,
    lasts_ms: u64,
    /// The target, unless it is random.
    focus: Focus,
}

impl UnaimedFault {
    fn at(kind: Kind, at_ms: u64, lasts_ms: u64) -> UnaimedFault {
        UnaimedFault { kind, begins: Onset::At { at_ms }, lasts_ms, focus: Focus::Nobody }
    }

    fn aimed(self, focus: &Focus) -> UnaimedFault {
        UnaimedFault { focus: focus.clone(), ..self }
    }
}

impl Generator<'_> {
    /// Draws the faults of the nodes. If only some nodes are healed, one fault lasts for the others. Under an open load, all
    /// faults end long before the load does.
    pub(crate) fn add_schedule(&self, plan: &mut Plan) {
        let Generator { ref scenario, ref nodes, mode, has_open_load, number, seed, .. } = *self;
        let possible = self.possible(nodes.len());
        let mut frail = frail(nodes, mode.properties.recovery, &mut seed.stream("frail"));
        let first = (scenario.stop_ms / 4).min(300);
        let stop = scenario.stop_ms;

        // A damaged disk and a membership change at the same time could leave too few healthy nodes. Most plans have only
        // one of the two.
        let mut chance = seed.stream("faults");
        let is_tour = self.turn() == Turn::Tour;
        let changes_members = if is_tour { number.is_multiple_of(2) } else { chance.random_bool(0.5) };
        let left_out = if changes_members { Tag::Damages } else { Tag::ChangesMembers };
        let mut kinds: Vec<Kind> = possible.iter().copied().filter(|kind| !kind.has(left_out)).collect();
        let leaver = self.leaver_beside_damage(&frail);
        if leaver.is_some() {
            frail.truncate(1);
            kinds = possible.iter().copied().filter(|kind| *kind != Kind::Reconfigure).collect();
        }
        if has_open_load && scenario.weather == FaultSchedule::Bursts {
            // A few late messages can't overload a system.
            kinds.retain(|kind| *kind != Kind::LateMessage);
        }

        let kinds = if kinds.is_empty() { &possible } else { &kinds };
        let bounds = Bounds { kinds, nodes, frail: &frail, leaver, is_built_in: self.is_built_in(), mode, first, stop };
        let aimed = |planned| aim(planned, nodes, &frail, mode, seed);
        plan.faults = match scenario.weather {
            _ if kinds.is_empty() => return,
            _ if has_open_load => aimed(bounds.trigger(&mut chance)),
            FaultSchedule::Bursts => self.draw_turn(&bounds, &mut plan.search),
            FaultSchedule::Uniform => aimed(bounds.uniform(&mut chance)),
            FaultSchedule::OnAndOff => aimed(bounds.on_and_off(&mut chance)),
        };

        if !has_open_load {
            self.add_lasting(plan, &possible);
        }
    }

    /// The only node that leaves the cluster, in a plan that also damages the disk of the first frail node. The others
    /// keep a healthy majority.
    fn leaver_beside_damage(&self, frail: &[String]) -> Option<String> {
        let chance = &mut self.seed.stream("leaver");
        if !self.is_short() || frail.is_empty() || !chance.random_bool(0.25) {
            return None;
        }
        if self.nodes.len() > 3 { self.nodes.choose(chance).cloned() } else { frail.first().cloned() }
    }

    /// A fault for the nodes that are not healed, which lasts until the end of the run. Half of these faults follow an
    /// event, because a system may recover from the same loss a moment earlier or later.
    fn add_lasting(&self, plan: &mut Plan, possible: &[Kind]) {
        let Generator { nodes, mode, seed, .. } = self;
        let Scenario { stop_ms, heal_all, .. } = self.scenario;
        let recovery =
            if heal_all || self.scenario.rollout().is_some() { Recovery::All } else { mode.properties.recovery };
        let healed = healed(nodes, recovery, &mut seed.stream("heal"));

        let others: Vec<String> = nodes.iter().filter(|node| !healed.contains(node)).cloned().collect();
        // Nodes that are faulty already, or outside the cluster, may be needed for the remaining majority.
        let mut kinds = plan.faults.iter().map(Fault::kind);
        let must_heal_all =
            kinds.any(|kind| kind.has(Tag::Damages) || kind.has(Tag::ChangesMembers) || kind == Kind::Twin);
        if others.is_empty() || must_heal_all {
            return;
        }

        let own = seed.below("fault/lasting");
        let mut chance = own.stream("what");
        let begins = if mode.properties.moments.is_empty() || chance.random_bool(0.5) {
            Onset::At { at_ms: chance.random_range(stop_ms / 2..=stop_ms * 3 / 4) }
        } else {
            let on = one_of(mode.properties.moments, &mut chance);
            let nth = chance.random_range(2..=5);
            Onset::On { on, node: None, nth, plus_ms: chance.random_range(0..=20) }
        };

        let fault = match chance.random_range(0..4) {
            0 => FaultKind::Partition(Partition { sides: vec![others, healed.clone()] }),
            1 => FaultKind::OneWay(OneWay { from: others, to: healed.clone() }),
            2 => FaultKind::OneWay(OneWay { from: healed.clone(), to: others }),
            _ => FaultKind::Kill(Kill { nodes: others }),
        };
        // Clients cannot reach unhealed nodes, so an unhealed node without a fault could remain the leader forever.
        if possible.contains(&fault.kind()) {
            plan.add_faults([Fault::new(0, own.0, begins, LASTING_MS, fault)]);
            plan.healed = [healed, mode.properties.stand_ins.clone()].concat();
        }
    }
}

/// Chooses the nodes to heal. A third of the seeds heal only as many as the system needs to recover, because healing
/// all nodes hides livelocks.
fn healed(nodes: &[String], recovery: Recovery, chance: &mut Xoshiro256PlusPlus) -> Vec<String> {
    let mut healed: Vec<usize> = (0..nodes.len()).collect();
    // The largest number of nodes that may stay faulty.
    let most = (0..nodes.len()).rev().find(|spared| recovery.admits(nodes.len(), &healed[*spared..])).unwrap_or(0);
    if most > 0 && nodes.len() > 2 && chance.random_ratio(1, 3) {
        for _ in 0..chance.random_range(1..=most) {
            let without = |at: usize| -> Vec<usize> { healed.iter().copied().filter(|node| *node != at).collect() };
            let spared = healed[chance.random_range(0..healed.len())];
            let rest = without(spared);
            if recovery.admits(nodes.len(), &rest) {
                healed = rest;
            }
        }
    }
    healed.into_iter().map(|node| nodes[node].clone()).collect()
}

/// Draws the targets and sizes of the faults.
fn aim(planned: Vec<UnaimedFault>, nodes: &[String], frail: &[String], mode: &ModeInfo, seed: Seed) -> Vec<Fault> {
    let mut faults: Vec<Fault> = Vec::new();
    for (id, UnaimedFault { kind, begins, lasts_ms, focus }) in (0..).zip(planned) {
        // Two drifts of the same clock could exceed the bound.
        if kind == Kind::ClockDrift
            && mode.properties.drift_bound.is_some()
            && faults.iter().any(|fault| fault.kind() == kind)
        {
            continue;
        }

        let fault_seed = seed.below(&format!("fault/{id}"));
        let chance = &mut fault_seed.stream("what");
        let mut fault = kind.draw(Draw {
            nodes,
            frail,
            roles: mode.properties.roles,
            drift_bound: mode.properties.drift_bound,
            focus,
            chance,
        });
        if let FaultKind::LateMessage(late) = &mut fault {
            late.message = choose_mostly_first(&mode.properties.message_kinds, &mut fault_seed.stream("message"));
        }

        faults.push(Fault::new(id, fault_seed.0, begins, lasts_ms.max(least_ms(kind, mode)), fault));
    }
    faults
}

/// The shortest useful duration of a fault. In a mode without clock jumps, only a long freeze sets clocks further apart
/// than the mode's timeouts.
pub(super) fn least_ms(kind: Kind, mode: &ModeInfo) -> u64 {
    if kind != Kind::ClockFreeze || !Kind::ClockJump.is_in(&mode.properties.excludes) {
        return 0;
    }
    mode.properties.timeouts.iter().max().map_or(0, |longest| 2 * longest.as_millis() as u64)
}

/// The possible faults and their times.
pub(super) struct Bounds<'a> {
    pub kinds: &'a [Kind],
    pub nodes: &'a [String],
    /// The nodes whose disks may be damaged.
    pub frail: &'a [String],
    /// The only node that may be removed, if that is limited.
    pub leaver: Option<String>,
    pub is_built_in: bool,
    pub mode: &'a ModeInfo,
    /// The earliest start of a fault, in milliseconds.
    pub first: u64,
    /// The time at which clients stop, in milliseconds.
    pub stop: u64,
}

impl Bounds<'_> {
    /// A time at which the clients are still busy.
    pub(crate) fn last(&self) -> u64 {
        (self.stop * 3 / 4).max(self.first)
    }

    /// One or two faults at the same node that begin together and last for the planned part of an open load. At least
    /// half of them are [`TRIGGERS`].
    fn trigger(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let [begins, ends] = OpenLoad::TRIGGER.map(|part| (self.stop as f64 * part) as u64);
        let target = self.nodes.choose(chance).cloned().map_or(Focus::Nobody, Focus::Node);
        let count = if chance.random_ratio(1, 4) { 2 } else { 1 };
        let frequent: Vec<Kind> = self.kinds.iter().copied().filter(|kind| TRIGGERS.contains(kind)).collect();
        let mut fault = |_| {
            let is_frequent = !frequent.is_empty() && chance.random_bool(0.5);
            let kind = if is_frequent { frequent.choose(chance)? } else { self.kinds.choose(chance)? };
            Some(UnaimedFault::at(*kind, begins, ends - begins).aimed(&target))
        };
        (0..count).filter_map(&mut fault).collect()
    }

    fn uniform(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let count = chance.random_range(1..=8);
        let one = |_| {
            let kind = *self.kinds.choose(chance)?;
            Some(UnaimedFault::at(kind, chance.random_range(self.first..=self.last()), duration(chance)))
        };
        (0..count).filter_map(one).collect()
    }

    fn on_and_off(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let begins = (self.first..=self.last()).step_by(2 * ON_MS as usize);
        begins.filter_map(|at_ms| Some(UnaimedFault::at(*self.kinds.choose(chance)?, at_ms, ON_MS))).collect()
    }
}

/// A random duration of 80 ms to 2 s, with more short ones.
fn duration(chance: &mut Xoshiro256PlusPlus) -> u64 {
    let exponent = chance.random_range((80f64).ln()..(2_000f64).ln());
    exponent.exp() as u64
}

/// The nodes whose disks may be damaged: fewer than half, and no more than the system can lose.
pub(super) fn frail(nodes: &[String], recovery: Recovery, chance: &mut Xoshiro256PlusPlus) -> Vec<String> {
    let mut frail = nodes.to_vec();
    frail.shuffle(chance);
    let most = match recovery {
        Recovery::AllBut(missing) => missing,
        // With two nodes, the remaining one has no majority and cannot restore the other.
        Recovery::Majority => nodes.len().saturating_sub(1) / 2,
        _ => nodes.len(),
    };
    frail.truncate(largest_minority(nodes).min(most));
    frail
}
