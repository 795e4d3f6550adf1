//! Chooses the faults of stand-ins, the simulated dependencies of the service under test.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_results::record::traffic::COMMITTED;
use shakedown_system::ModeInfo;
use shakedown_workloads::OpenLoad;

use super::{Scenario, kinds, next_id};
use crate::faults::{AnyFault, Draw, Focus, Kind, Runner};
use crate::plan::Moment;
use crate::plan::spec::{FaultSpec, RunSpec};
use crate::simulation::chance::Seed;

/// The outages that the real services have too. None of them destroys acknowledged data.
const KINDS: [Kind; 5] = [Kind::Partition, Kind::Kill, Kind::PowerLoss, Kind::Pause, Kind::SlowNode];
/// The faults that lose the answer to a commit.
const AFTER_COMMITS: [Kind; 3] = [Kind::Reset, Kind::Crash, Kind::Kill];
/// The largest number of faults of one stand-in.
const MOST: u32 = 4;

/// Draws up to [`MOST`] faults for each stand-in. Under an open load, each stand-in gets one fault, which ends together
/// with the system's faults.
pub(super) fn faults(
    scenario: &Scenario,
    nodes: &[String],
    mode: &ModeInfo,
    first_id: u32,
    has_open_load: bool,
    seed: Seed,
) -> Vec<FaultSpec> {
    let mut kinds = KINDS.to_vec();
    kinds.retain(|kind| !kind.is_in(&mode.excludes) && !kind.is_in(&mode.never_meets));
    if let Some(wanted) = scenario.fault_kinds() {
        kinds.retain(|kind| wanted.contains(kind));
    }

    let mut faults = Vec::new();
    for name in &mode.stand_ins {
        let target = Target { name, nodes, mode, stop_ms: scenario.stop_ms, has_open_load, seed };
        faults.extend(target.outages("stand-in", |chance| kinds.choose(chance).copied()));
    }
    (first_id..).zip(faults).map(|(id, fault)| FaultSpec { id, ..fault }).collect()
}

/// Adds the stand-ins to the rings of the system's own nodes, because a ring has all nodes.
pub(super) fn join_rings(mode: &ModeInfo, faults: &mut [FaultSpec]) {
    for planned in faults {
        if let AnyFault::Ring(ring) = &mut planned.fault {
            ring.order.extend_from_slice(&mode.stand_ins);
        }
    }
}

/// Replaces the faults that a node has got as a stand-in with those of a real server.
pub fn redraw_for_server(spec: &mut RunSpec, name: &String, scenario: &Scenario, mode: &ModeInfo, has_open_load: bool) {
    let seed = Seed(spec.seed);
    let target = Target { name, nodes: spec.nodes, mode, stop_ms: spec.stop_ms, has_open_load, seed };
    spec.faults.retain(|fault| (0..MOST).all(|nth| fault.seed != target.seed_of("stand-in", nth).0));

    let mut kinds = kinds::possible(scenario, spec.nodes, mode, has_open_load);
    kinds.retain(|kind| kind.runs_in(Runner::ServerInStep));
    let mut faults = target.outages("server", |chance| kinds::any(&kinds, mode, chance));

    // Under an open load, all faults must end at the same time.
    if let Some(kind) = AFTER_COMMITS.into_iter().find(|kind| kinds.contains(kind) && !has_open_load) {
        let mut chance = seed.stream(&format!("commits/{name}"));
        for fault in target.outages("after-commit", |_| Some(kind)) {
            // Services commit at very different rates. The bound assumes one commit in 10 ms.
            let nth = chance.random_range(0.0..(spec.stop_ms.max(20) as f64 / 10.0).ln()).exp() as u32;
            let begins = Moment::On { on: COMMITTED.to_owned(), node: Some(name.clone()), nth, plus_ms: 0 };
            faults.push(FaultSpec { begins, lasts_ms: fault.lasts_ms.min(50), ..fault });
        }
    }
    spec.faults.extend((next_id(&spec.faults)..).zip(faults).map(|(id, fault)| FaultSpec { id, ..fault }));
}

/// A node whose faults are drawn.
struct Target<'a> {
    name: &'a String,
    nodes: &'a [String],
    mode: &'a ModeInfo,
    stop_ms: u64,
    has_open_load: bool,
    seed: Seed,
}

impl Target<'_> {
    fn seed_of(&self, stream: &str, nth: u32) -> Seed {
        self.seed.below(&format!("{stream}/{}/{nth}", self.name))
    }

    /// Draws faults at fixed times, without their numbers.
    fn outages(&self, stream: &str, kind: impl Fn(&mut Xoshiro256PlusPlus) -> Option<Kind>) -> Vec<FaultSpec> {
        let Target { name, stop_ms, .. } = *self;
        let mut chance = self.seed.stream(&format!("{stream}/{name}"));
        let count = if self.has_open_load { 1 } else { chance.random_range(0..=MOST) };
        let mut faults = Vec::new();
        for nth in 0..count {
            let Some(kind) = kind(&mut chance) else { break };
            let (at_ms, lasts_ms) = if self.has_open_load {
                let [begins, ends] = OpenLoad::TRIGGER.map(|part| (stop_ms as f64 * part) as u64);
                (begins, ends - begins)
            } else {
                let exponent = chance.random_range(50f64.ln()..1_500f64.ln());
                (chance.random_range(stop_ms / 10..=stop_ms * 3 / 4), exponent.exp() as u64)
            };

            // These two kinds choose among the nodes without regard to the focus.
            let nodes = if matches!(kind, Kind::Stall | Kind::Reset) { std::slice::from_ref(name) } else { self.nodes };
            let fault_seed = self.seed_of(stream, nth);
            let focus = Focus::Alone(name.clone());
            let chance = &mut fault_seed.stream("what");
            let draw = Draw { nodes, frail: &[], roles: &[], drift_bound: self.mode.drift_bound, focus, chance };
            faults.push(FaultSpec::new(0, fault_seed.0, Moment::At { at_ms }, lasts_ms, kind.draw(draw)));
        }
        faults
    }
}
