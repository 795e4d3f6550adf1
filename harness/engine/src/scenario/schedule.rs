//! Chooses the faults of a plan, with their times and durations.
//!
//! Systems seldom fail because of a single fault. Most failures need the same few faults repeatedly, so close together
//! that the system cannot recover in between, on a network or disk that is slightly degraded. Most plans therefore
//! combine two parts:
//!
//! - background faults, which are mild and last for the whole run;
//! - bursts, which repeat one to three kinds of faults, some with a second fault at the same time. Most bursts have one
//!   node or role as their target.
//!
//! In half of these plans, another fault follows the first few occurrences of an event. The remaining plans are calm,
//! with a few independent faults. A quarter of these plans delay messages of one kind at a time, while all others
//! arrive on time.
//!
//! Most plans with the default faults repeat incidents instead: see `incidents.rs`.

mod bursts;

use std::time::Duration;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::{ModeInfo, Recovery};
use shakedown_workloads::OpenLoad;

use super::Scenario;
use super::incidents::{self, Incidents};
use super::kinds::{any, choose_mostly_first, possible};
use crate::chance::Seed;
use crate::faults::{AnyFault, Draw, Focus, Kill, Kind, OneWay, Partition, THERE, Tag, largest_minority, one_of};
use crate::plan::{LASTING_MS, Moment};
use crate::spec::FaultSpec;

/// Faults that separate nodes for a while, or depose the leader.
const SEPARATING: [Kind; 9] = [
    Kind::Partition,
    Kind::Partition,
    Kind::OneWay,
    Kind::Kill,
    Kind::Crash,
    Kind::PowerLoss,
    Kind::PowerLoss,
    Kind::Pause,
    Kind::Transfer,
];

/// The most frequent triggers of metastable failures (Huang et al., OSDI 2022).
const TRIGGERS: [Kind; 5] = [Kind::SlowNode, Kind::Kill, Kind::Partition, Kind::Burst, Kind::EmptyCache];

/// This fault gets dedicated plans, because it would seldom show an effect among many other faults.
const LATE: Kind = Kind::LateMessage;
/// The share of plans that delay messages of one kind.
const LATE_PLANS: f64 = 0.25;
/// The range of durations of such a fault, in milliseconds.
const LATE_MS: (f64, f64) = (150.0, 1_200.0);

/// An upper bound on the occurrences of a frequent event during a run.
const FREQUENT: f64 = 500.0;

/// The schedule of the faults in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultSchedule {
    /// Mostly bursts, each of one to three kinds of faults in turn. This is the default.
    Bursts,
    /// One to eight independent faults with random kinds, times and durations.
    Uniform,
    /// One fault at a time, each for half a second, with pauses of half a second.
    OnAndOff,
}

impl FaultSchedule {
    /// The former name of [`FaultSchedule::Bursts`].
    #[doc(hidden)]
    #[expect(non_upper_case_globals, reason = "it was a variant")]
    pub const Stormy: FaultSchedule = FaultSchedule::Bursts;
}

/// The duration of each fault, and of each pause, in milliseconds.
const ON_MS: u64 = 500;

/// A fault whose targets are not chosen yet.
struct UnaimedFault {
    kind: Kind,
    begins: Moment,
    lasts_ms: u64,
    /// The target, unless it is random.
    focus: Focus,
}

impl UnaimedFault {
    fn at(kind: Kind, at_ms: u64, lasts_ms: u64) -> UnaimedFault {
        UnaimedFault::new(kind, Moment::At { at_ms }, lasts_ms)
    }

    fn new(kind: Kind, begins: Moment, lasts_ms: u64) -> UnaimedFault {
        UnaimedFault { kind, begins, lasts_ms, focus: Focus::Nobody }
    }

    fn aimed(self, focus: &Focus) -> UnaimedFault {
        UnaimedFault { focus: focus.clone(), ..self }
    }
}

/// Draws the faults of a plan. If only some nodes are healed, one fault lasts for the others. Under an open load, all
/// faults end long before the load does.
pub(super) fn faults(
    scenario: &Scenario,
    nodes: &[String],
    healed: &[String],
    mode: &ModeInfo,
    has_open_load: bool,
    seed: Seed,
) -> Vec<FaultSpec> {
    let possible = possible(scenario, nodes, mode, has_open_load);
    let frail = frail(nodes, mode.recovery, &mut seed.stream("frail"));
    let first = (scenario.stop_ms / 4).min(300);
    let stop = scenario.stop_ms;

    // A damaged disk and a membership change at the same time could leave too few healthy nodes. Each plan has at most
    // one of the two.
    let mut chance = seed.stream("faults");
    let left_out = if chance.random_bool(0.5) { Tag::Damages } else { Tag::ChangesMembers };
    let mut kinds: Vec<Kind> = possible.iter().copied().filter(|kind| !kind.has(left_out)).collect();

    // An incident combines several kinds of faults, so it needs all of them.
    let mut faults = Vec::new();
    let may_have_incidents = scenario.kinds().is_none() && scenario.weather == FaultSchedule::Bursts && !has_open_load;
    if may_have_incidents && seed.stream("incidents/share").random_bool(incidents::SHARE) {
        faults = Incidents { kinds: &kinds, nodes, frail: &frail, mode, first, stop }.faults(seed);
    }

    // This includes the modes that exclude every fault of an incident.
    if faults.is_empty() {
        if scenario.weather == FaultSchedule::Bursts {
            kinds.retain(|kind| *kind != LATE);
        }
        let kinds = if kinds.is_empty() { &possible } else { &kinds };
        let builder = ScheduleBuilder { kinds, nodes, mode, first, stop };

        let has_late_plans = possible.contains(&LATE) && possible.len() > 1 && !mode.message_kinds.is_empty();
        let mut late = seed.stream("faults/late-message");
        let planned = match scenario.weather {
            _ if has_open_load => builder.trigger(&mut chance),
            FaultSchedule::Bursts if has_late_plans && late.random_bool(LATE_PLANS) => builder.late_messages(&mut late),
            FaultSchedule::Bursts if chance.random_ratio(7, 8) => builder.bursts(&mut chance),
            FaultSchedule::Bursts => builder.calm(&mut chance),
            FaultSchedule::Uniform => builder.uniform(&mut chance),
            FaultSchedule::OnAndOff => builder.on_and_off(&mut chance),
        };
        faults = aim(planned, nodes, &frail, mode, seed);
    }

    if !has_open_load {
        faults.extend(lasting(&faults, nodes, healed, &possible, mode, stop, seed));
    }
    faults
}

/// Draws the targets and sizes of the faults.
fn aim(planned: Vec<UnaimedFault>, nodes: &[String], frail: &[String], mode: &ModeInfo, seed: Seed) -> Vec<FaultSpec> {
    // A fault that follows an event mostly targets the node of that event.
    let with_there = [mode.roles, &[THERE, THERE]].concat();

    let mut faults: Vec<FaultSpec> = Vec::new();
    for (id, UnaimedFault { kind, begins, lasts_ms, focus }) in (0..).zip(planned) {
        // Two drifts of the same clock could exceed the bound.
        if kind == Kind::ClockDrift && mode.drift_bound.is_some() && faults.iter().any(|fault| fault.kind() == kind) {
            continue;
        }

        let fault_seed = seed.below(&format!("fault/{id}"));
        let roles = if matches!(begins, Moment::On { .. }) { &with_there } else { mode.roles };
        let chance = &mut fault_seed.stream("what");
        let mut fault = kind.draw(Draw { nodes, frail, roles, drift_bound: mode.drift_bound, focus, chance });
        if let AnyFault::LateMessage(late) = &mut fault {
            late.message = choose_mostly_first(&mode.message_kinds, &mut fault_seed.stream("message"));
        }

        faults.push(FaultSpec::new(id, fault_seed.0, begins, lasts_ms.max(least_ms(kind, mode)), fault));
    }
    faults
}

/// The shortest useful duration of a fault. In a mode without clock jumps, only a long freeze sets clocks further apart
/// than the mode's timeouts.
fn least_ms(kind: Kind, mode: &ModeInfo) -> u64 {
    if kind != Kind::ClockFreeze || !Kind::ClockJump.is_in(&mode.excludes) {
        return 0;
    }
    mode.timeouts.iter().max().map_or(0, |longest| 2 * longest.as_millis() as u64)
}

/// A fault for the nodes that are not healed, which lasts until the end of the run. Half of these faults follow an
/// event, because a system may recover from the same loss a moment earlier or later.
fn lasting(
    faults: &[FaultSpec],
    nodes: &[String],
    healed: &[String],
    possible: &[Kind],
    mode: &ModeInfo,
    stop_ms: u64,
    seed: Seed,
) -> Option<FaultSpec> {
    let others: Vec<String> = nodes.iter().filter(|node| !healed.contains(node)).cloned().collect();
    // Nodes that are faulty already, or outside the cluster, may be needed for the remaining majority.
    let mut kinds = faults.iter().map(FaultSpec::kind);
    let must_heal_all = kinds.any(|kind| kind.has(Tag::Damages) || kind.has(Tag::ChangesMembers) || kind == Kind::Twin);
    if others.is_empty() || must_heal_all {
        return None;
    }

    let own = seed.below("fault/lasting");
    let mut chance = own.stream("what");
    let begins = if mode.moments.is_empty() || chance.random_bool(0.5) {
        Moment::At { at_ms: chance.random_range(stop_ms / 2..=stop_ms * 3 / 4) }
    } else {
        let (on, nth) = (one_of(mode.moments, &mut chance), chance.random_range(2..=5));
        Moment::On { on, node: None, nth, plus_ms: chance.random_range(0..=20) }
    };

    let id = super::next_id(faults);
    let fault = match chance.random_range(0..4) {
        0 => AnyFault::Partition(Partition { sides: vec![others, healed.to_vec()] }),
        1 => AnyFault::OneWay(OneWay { from: others, to: healed.to_vec() }),
        2 => AnyFault::OneWay(OneWay { from: healed.to_vec(), to: others }),
        _ => AnyFault::Kill(Kill { nodes: others }),
    };
    possible.contains(&fault.kind()).then_some(FaultSpec { id, seed: own.0, begins, lasts_ms: LASTING_MS, fault })
}

/// The possible faults and their times.
struct ScheduleBuilder<'a> {
    kinds: &'a [Kind],
    nodes: &'a [String],
    mode: &'a ModeInfo,
    /// The earliest start of a fault, in milliseconds.
    first: u64,
    /// The time at which clients stop, in milliseconds.
    stop: u64,
}

impl ScheduleBuilder<'_> {
    /// The latest start of a fault.
    fn last(&self) -> u64 {
        (self.stop * 3 / 4).max(self.first)
    }

    /// With probability `share` a fault that separates nodes, otherwise any of `kinds`.
    fn mostly_separating(&self, share: f64, kinds: &[Kind], chance: &mut Xoshiro256PlusPlus) -> Option<Kind> {
        let separating = self.possible_of(&SEPARATING);
        let is_separating = !separating.is_empty() && chance.random_bool(share);
        if is_separating { separating.choose(chance).copied() } else { any(kinds, self.mode, chance) }
    }

    /// Chooses the target of a burst. Most bursts have one.
    fn choose_target(&self, chance: &mut Xoshiro256PlusPlus) -> Focus {
        match chance.random_range(0..5) {
            0 | 1 if !self.mode.roles.is_empty() => Focus::Role,
            0..=3 => self.nodes.choose(chance).cloned().map_or(Focus::Nobody, Focus::Node),
            _ => Focus::Nobody,
        }
    }

    /// The possible kinds among `wanted`, with repetitions.
    fn possible_of(&self, wanted: &[Kind]) -> Vec<Kind> {
        wanted.iter().filter(|kind| self.kinds.contains(kind)).copied().collect()
    }

    /// Delays one or two kinds of messages for a while, then others. Half of these periods include another fault.
    fn late_messages(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let (mut planned, mut at) = (Vec::new(), self.first);
        while at <= self.last() {
            let lasts = chance.random_range(LATE_MS.0.ln()..LATE_MS.1.ln()).exp();
            for _ in 0..if chance.random_ratio(1, 3) { 2 } else { 1 } {
                planned.push(UnaimedFault::at(LATE, at, lasts as u64));
            }
            if chance.random_bool(0.5)
                && let Some(kind) = self.mostly_separating(0.75, self.kinds, chance)
            {
                let begins = at + (lasts * chance.random_range(0.1..1.0)) as u64;
                let focus = self.choose_target(chance);
                planned.push(UnaimedFault::at(kind, begins, duration(self.mode.timeouts, chance)).aimed(&focus));
            }
            at += lasts as u64 + chance.random_range(0..200);
        }
        planned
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
            Some(UnaimedFault::at(kind, chance.random_range(self.first..=self.last()), duration(&[], chance)))
        };
        (0..count).filter_map(one).collect()
    }

    fn on_and_off(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let begins = (self.first..=self.last()).step_by(2 * ON_MS as usize);
        begins.filter_map(|at_ms| Some(UnaimedFault::at(*self.kinds.choose(chance)?, at_ms, ON_MS))).collect()
    }

    /// Draws a few independent faults, usually one to four. Their kinds are a random subset, because faults can
    /// suppress each other (swarm testing, Groce et al. 2012).
    fn calm(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let some: Vec<Kind> = self.kinds.iter().copied().filter(|_| chance.random_bool(0.5)).collect();
        let kinds = if some.is_empty() { self.kinds } else { &some };
        // Times at which several faults occur together. A system may survive each one alone, but not their combination.
        let incidents: Vec<u64> =
            (0..chance.random_range(1..=3)).map(|_| chance.random_range(self.first..=self.last())).collect();
        let count = if chance.random_ratio(1, 8) { chance.random_range(5..=8) } else { chance.random_range(1..=4) };
        (0..count)
            .filter_map(|_| {
                let kind = any(kinds, self.mode, chance)?;
                let begins = self.moment(&incidents, chance);
                Some(UnaimedFault::new(kind, begins, duration(self.mode.timeouts, chance)))
            })
            .collect()
    }

    /// A random time. It is often close to other faults, and sometimes relative to an event of the system.
    fn moment(&self, incidents: &[u64], chance: &mut Xoshiro256PlusPlus) -> Moment {
        let mode = self.mode;
        if !mode.moments.is_empty() && chance.random_bool(0.25) {
            if !mode.frequent_moments.is_empty() && chance.random_bool(0.25) {
                let nth = chance.random_range(0.0..FREQUENT.ln()).exp() as u32;
                let on = one_of(mode.frequent_moments, chance);
                return Moment::On { on, node: None, nth, plus_ms: chance.random_range(0..=1) };
            }
            let nth = chance.random_range(1..=3);
            let on = one_of(mode.moments, chance);
            let plus_ms = if chance.random_bool(0.25) { 0 } else { chance.random_range(0..=60) };
            return Moment::On { on, node: None, nth, plus_ms };
        }

        let at_ms = match incidents.choose(chance) {
            Some(incident) if chance.random_bool(0.5) => (incident + chance.random_range(0..=200)).min(self.last()),
            _ => chance.random_range(self.first..=self.last()),
        };
        Moment::At { at_ms }
    }
}

/// A random duration: half to twice a timeout of the system, or 80 ms to 2 s with more short ones.
fn duration(timeouts: &[Duration], chance: &mut Xoshiro256PlusPlus) -> u64 {
    if let (Some(timeout), true) = (timeouts.choose(chance), chance.random_bool(0.5)) {
        let milliseconds = (timeout.as_millis() as u64).max(2);
        return chance.random_range(milliseconds / 2..=2 * milliseconds);
    }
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
