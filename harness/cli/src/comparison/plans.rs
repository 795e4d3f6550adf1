//! The plans of a comparison. They depend on the seed, the load and the failure, and not on the mode.

use std::ops::Range;

use shakedown_engine::catalogue::{Adapter, Pairing};
use shakedown_simulator::faults::{ClockDrift, ClockJump, EmptyCache, FaultKind};
use shakedown_simulator::plan::{Fault, Onset, Plan, PlanError, WorkloadPlan};
use shakedown_simulator::search::{Profile, Scenario, rollouts};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::paths::Paths;
use shakedown_system::{ComparedUnder, Design, Mechanism, ModeInfo};
use shakedown_workloads::OpenLoad;

use super::failure::{Failure, Timed};
use super::load::{Load, Timing};
use super::setting::Setting;

/// A pairing whose plans apply a load and a failure.
#[derive(Clone, Copy)]
pub(crate) struct LoadTest<'a> {
    pub pairing: &'a dyn Pairing,
    pub mode: &'a ModeInfo,
    pub design: Design,
    pub setting: &'a Setting,
    pub load: &'a Load,
    pub failure: &'a Failure,
}

impl LoadTest<'_> {
    /// The time in which requests arrive.
    pub(crate) fn loaded(&self) -> Range<u64> {
        let LoadTest { setting, failure, .. } = self;
        match failure {
            Failure::None => setting.load_begins()..setting.calm().end,
            _ if failure.follows_requests(self.mode) => setting.failure().start..setting.after_failure(),
            _ => setting.load_begins()..setting.after_failure(),
        }
    }

    /// The arrivals that count.
    pub(crate) fn measured(&self) -> Range<u64> {
        if *self.failure == Failure::None { self.setting.calm() } else { self.setting.during_failure() }
    }

    /// The paths of the requests, if the mode declares them for this test.
    pub(crate) fn paths(&self) -> Option<Paths> {
        self.design.paths.filter(|paths| *self.failure == Failure::None && paths.workload == self.load.requests.name())
    }

    /// The faults that prepare the cluster: they make the first node lead, or set clocks wrong.
    fn preparation(&self, nodes: &[String], turn: usize) -> Vec<Timed> {
        let node = |nth: usize| vec![nodes[nth % nodes.len()].clone()];
        let from_start = |lasts_ms, fault| (Onset::At { at_ms: 0 }, lasts_ms, fault);
        if self.mode.properties.compared_under == ComparedUnder::WrongClocks {
            let ahead =
                FaultKind::ClockJump(ClockJump { nodes: node(turn), by_ms: self.setting.steps(200).cast_signed() });
            let slow = FaultKind::ClockDrift(ClockDrift { nodes: node(turn + 1), rate: 0.95 });
            return [ahead, slow].map(|fault| from_start(self.setting.steps(self.loaded().end), fault)).into();
        }
        if self.design.elected_role.is_none() {
            return Vec::new();
        }

        // With a fast clock, the node's election timeout ends first. The clock is right again before the load begins.
        let hurried = FaultKind::ClockDrift(ClockDrift { nodes: node(0), rate: 4.0 });
        vec![from_start(self.setting.steps(self.setting.load_begins() / 3), hurried)]
    }
}

/// The names of the nodes. Those that the design names come last.
pub(crate) fn node_names(design: Design, count: usize) -> Vec<String> {
    let named = match design.mechanism {
        Some(Mechanism::Lock { server, resource }) => vec![server.to_owned(), resource.to_owned()],
        _ => Vec::new(),
    };

    (1..=count - named.len()).map(|node| format!("n{node}")).chain(named).collect()
}

impl Adapter for LoadTest<'_> {
    const NEEDS_WHOLE_TRACE: bool = true;

    fn base(&self) -> &dyn Pairing {
        self.pairing
    }

    fn plan(&self, scenario: &Scenario, seed: u64, _: &Profile) -> Result<Plan, PlanError> {
        let LoadTest { pairing, mode, design, setting, load, failure } = *self;
        let usual = draw_calm(pairing, &Scenario { clients: 1, operations: Some(1), ..scenario.clone() }, seed)?;
        let nodes = node_names(design, setting.nodes);
        let turn = (seed % nodes.len() as u64) as usize;
        let deployment = failure.deployment(setting, &nodes, turn);
        let faults = failure.faults(setting, mode, &deployment, &nodes, turn);
        // The writes that a failure loses are those around its start.
        let watched_from = setting.steps(setting.failure().start - setting.scaled(20));
        // Read-only transactions prepare nothing, so they would not block.
        let drawn = if failure.hits_coordinator() { load.without_reads() } else { load.clone() };
        let time = setting.range_of_steps(self.loaded());
        let timing = Timing { time, watched_from, exchange_steps: setting.exchange_steps() };
        let (parameters, clients) =
            drawn.per_step(setting.steps_per_ms).draw(seed, setting.nodes, setting.clients(&load.record), timing);
        let failure = failure.to_string().replace(':', "-");

        let mut plan = Plan {
            name: format!(
                "{}-{}-{}-{seed}-lose-{failure}-compared",
                usual.system.name, usual.system.mode, usual.workload.name
            ),
            workload: WorkloadPlan { parameters, ..usual.workload.clone() },
            deployment,
            latency_ms: setting.latency_steps(),
            sync_ms: setting.sync_steps,
            stop_ms: setting.steps(self.loaded().end),
            recovery_ms: setting.steps(setting.scaled(usual.recovery_ms) + setting.policy.patience_ms()),
            quiet_ms: setting.steps(setting.scaled(usual.quiet_ms)),
            faults: numbered(faults.into_iter().chain(self.preparation(&nodes, turn)), seed),
            healed: nodes.clone(),
            nodes,
            clients,
            ..usual
        };
        setting.terms(design).apply_to(&mut plan);
        Ok(plan)
    }
}

/// A pairing with the plans of a rollout, or of a workload that has a load of its own.
pub struct SamePlans<'a>(pub &'a dyn Pairing);

impl SamePlans<'_> {
    /// True if the system has faults of its own, because the common ones do not show how its modes differ.
    pub(crate) fn has_own_faults(&self) -> bool {
        let is_own = |mode: &ModeInfo| mode.properties.compared_under != ComparedUnder::CommonFaults;
        self.0.has_open_load() || self.0.system().modes.iter().any(is_own)
    }
}

impl Adapter for SamePlans<'_> {
    const NEEDS_WHOLE_TRACE: bool = true;

    fn base(&self) -> &dyn Pairing {
        self.0
    }

    fn plan(&self, scenario: &Scenario, seed: u64, _: &Profile) -> Result<Plan, PlanError> {
        let mut plan = draw_calm(self.0, scenario, seed)?;
        let mode = self.system().mode(&plan.system.mode);
        let has_open_load = self.0.has_open_load();
        let stop_ms = plan.stop_ms;
        match scenario.rollout().zip(mode) {
            Some((rollout, mode)) => {
                let nodes = &plan.nodes;
                let setting =
                    rollouts::Setting { nodes, mode, stop_ms, has_open_load, has_damage: false, is_plain: true };
                plan.faults = rollouts::faults(rollout, &setting, 0, Seed(seed));
            }
            None => plan.faults = numbered(has_open_load.then(|| empty_caches(&plan.nodes, stop_ms)), seed),
        }

        let rollout = scenario.rollout().map(|rollout| format!("-{}", rollout.name())).unwrap_or_default();
        plan.name =
            format!("{}-{}-{}-{seed}{rollout}-compared", plan.system.name, plan.system.mode, plan.workload.name);
        if has_open_load {
            return Ok(plan);
        }

        // Clients that wait for their answers would send few requests during an outage, and so hide it.
        for client in &mut plan.clients {
            let interval_ms = stop_ms / client.operations.len().max(1) as u64;
            client.operations.iter_mut().skip(1).for_each(|step| step.after_ms = interval_ms);
        }
        plan.deployment.open_load = true;
        Ok(plan)
    }
}

fn draw_calm(pairing: &dyn Pairing, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
    let calm = Scenario { faults: Some(Vec::new()), heal_all: true, ..scenario.clone() };
    pairing.draft(&calm, seed, &Profile::default())
}

/// The fault of a service under its own load: all nodes but the first and the last, which have special roles, lose their
/// caches. They still answer some requests, so that modes differ during the fault, too.
fn empty_caches(nodes: &[String], stop_ms: u64) -> Timed {
    let [begins, ends] = OpenLoad::TRIGGER.map(|part| (stop_ms as f64 * part) as u64);
    let inner = if nodes.len() > 2 { &nodes[1..nodes.len() - 1] } else { nodes };
    (Onset::At { at_ms: begins }, ends - begins, FaultKind::EmptyCache(EmptyCache { nodes: inner.to_vec() }))
}

fn numbered(faults: impl IntoIterator<Item = Timed>, seed: u64) -> Vec<Fault> {
    let fault = |((begins, lasts_ms, fault), id): (Timed, u32)| Fault {
        id,
        seed: Seed(seed).below("compare").0.wrapping_add(id.into()),
        begins,
        lasts_ms,
        fault,
    };
    faults.into_iter().zip(0..).map(fault).collect()
}
