//! Chooses the faults of stand-ins, the simulated dependencies of the service under test.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_record::traffic::COMMITTED;
use shakedown_workloads::OpenLoad;

use super::{Generator, kinds};
use crate::faults::{Draw, FaultKind, Focus, Injector, Kind};
use crate::plan::{Fault, Onset, Plan};
use crate::simulation::chance::Seed;

/// The outages that the real services have too. None of them destroys acknowledged data.
const KINDS: [Kind; 5] = [Kind::Partition, Kind::Kill, Kind::PowerLoss, Kind::Pause, Kind::SlowNode];
/// The faults that lose the answer to a commit.
const AFTER_COMMITS: [Kind; 3] = [Kind::Reset, Kind::Crash, Kind::Kill];
/// The largest number of faults of one stand-in.
const MAX_FAULTS: u32 = 4;

type DrawKind<'a> = dyn Fn(&mut Xoshiro256PlusPlus) -> Option<Kind> + 'a;

impl Generator<'_> {
    /// Draws up to [`MAX_FAULTS`] faults for each stand-in. Under an open load, each stand-in gets one fault, which ends
    /// together with the system's faults.
    pub(crate) fn add_faults_of_stand_ins(&self, plan: &mut Plan) {
        let Generator { mode, profile, .. } = self;
        for planned in &mut plan.faults {
            // A ring has all nodes.
            if let FaultKind::Ring(ring) = &mut planned.fault {
                ring.order.extend_from_slice(&mode.properties.stand_ins);
            }
        }

        let mut kinds = KINDS.to_vec();
        kinds.retain(|kind| !kind.is_in(&mode.properties.excludes) && !kind.is_in(&mode.properties.never_meets));
        if let Some(wanted) = self.scenario.fault_kinds() {
            kinds.retain(|kind| wanted.contains(kind));
        }

        for name in &mode.properties.stand_ins {
            if profile.servers.contains_key(name) {
                self.add_faults_of_server(plan, name);
            } else {
                plan.add_faults(self.outages_of(plan, name, "stand-in", &|chance| kinds.choose(chance).copied()));
            }
        }
    }

    fn add_faults_of_server(&self, plan: &mut Plan, name: &String) {
        let mut kinds = self.possible(plan.nodes.len());
        kinds.retain(|kind| kind.runs_in(Injector::ServerInStep));
        plan.add_faults(self.outages_of(plan, name, "server", &|chance| kinds::any(&kinds, self.mode, chance)));

        // Under an open load, all faults must end at the same time.
        if let Some(kind) = AFTER_COMMITS.into_iter().find(|kind| kinds.contains(kind) && !self.has_open_load) {
            let mut chance = Seed(plan.seed).stream(&format!("commits/{name}"));
            for fault in self.outages_of(plan, name, "after-commit", &|_| Some(kind)) {
                // Services commit at very different rates. The bound assumes one commit in 10 ms.
                let nth = chance.random_range(0.0..(plan.stop_ms.max(20) as f64 / 10.0).ln()).exp() as u32;
                let begins = Onset::On { on: COMMITTED.to_owned(), node: Some(name.clone()), nth, plus_ms: 0 };
                plan.add_faults([Fault { begins, lasts_ms: fault.lasts_ms.min(50), ..fault }]);
            }
        }
    }

    /// Draws faults of one node at fixed times, without their numbers.
    fn outages_of(&self, plan: &Plan, name: &String, stream: &str, kind: &DrawKind) -> Vec<Fault> {
        let stop_ms = plan.stop_ms;
        let mut chance = Seed(plan.seed).stream(&format!("{stream}/{name}"));
        let count = if self.has_open_load { 1 } else { chance.random_range(0..=MAX_FAULTS) };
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
            let nodes =
                if matches!(kind, Kind::Stall | Kind::Reset) { std::slice::from_ref(name) } else { &plan.nodes };
            let fault_seed = Seed(plan.seed).below(&format!("{stream}/{name}/{nth}"));
            let focus = Focus::Alone(name.clone());
            let chance = &mut fault_seed.stream("what");
            let draw =
                Draw { nodes, frail: &[], roles: &[], drift_bound: self.mode.properties.drift_bound, focus, chance };
            faults.push(Fault::new(0, fault_seed.0, Onset::At { at_ms }, lasts_ms, kind.draw(draw)));
        }
        faults
    }
}
