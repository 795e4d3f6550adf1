//! The generator of all simulated plans. It takes a scenario, a seed and the profile of the service.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use shakedown_system::tuning::Switch;
use shakedown_system::{ModeInfo, SystemInfo};
use shakedown_workloads::{OpenLoad, Workload};

use super::harsh::{Disturbance, Style};
use super::load::DrawnLoad;
use super::schedule::Turn;
use super::swarm::pick;
use super::{FaultSchedule, Scenario, USUAL_CLIENTS, USUAL_STOP_MS, regions};
use crate::faults::{FaultKind, GracefulStop, Group, Kind, Tag};
use crate::plan::{Details, Fault, LASTING_MS, Onset, Plan, Regions, ServerBuild, SystemPlan, WorkloadPlan};
use crate::simulation::chance::Seed;
use crate::simulation::scheduling::schedules::Schedules;
use crate::simulation::trace::usage::Usage;

/// The distribution of cluster sizes. A system that needs more than three nodes gets exactly its minimum. Nearly all
/// failures need no more than three nodes (Yuan et al., OSDI 2014).
const NODES: [u32; 10] = [3, 3, 3, 3, 3, 3, 5, 5, 5, 4];

/// Runs of `Turn::Rounds` and `Turn::Messages` are this short, because later faults and writes repair damage.
const SHORT_STOPS_MS: [u64; 3] = [2_000, 3_000, 4_500];

/// With the pauses that are added to it, a grace period must not count as a fault that never ends.
pub const LONGEST_GRACE: Duration = Duration::from_millis(LASTING_MS / 2);

/// The deployment and the resources of a service, to which the generator adapts its plans.
#[derive(Clone, Default)]
pub struct Profile {
    pub regions: Option<Regions>,
    /// The stand-ins that are real servers.
    pub servers: BTreeMap<String, ServerBuild>,
    /// The time before the final reads.
    pub idle: Option<Duration>,
    pub recovery: Option<Duration>,
    /// The longest time before the late round of final reads.
    pub reread_after: Option<Duration>,
    /// The time between SIGTERM and SIGKILL, if every plan has a graceful stop.
    pub grace: Option<Duration>,
    pub has_invariants: bool,
    pub has_fixed_addresses: bool,
    pub fails_accepts: bool,
    pub sync_may_lose_name: bool,
    /// See [`EndingPlan::repeats`](crate::plan::EndingPlan::repeats).
    pub repeatable: Vec<String>,
    /// The switches of a built-in system.
    pub switches: &'static [Switch],
    pub schedules: Schedules,
    /// The resources that a run without faults has used in the harsh simulation. `None` selects the mild simulation.
    pub usage: Option<Usage>,
    /// True if the user has asked for the usual number of clients, which simulated programs would replace.
    pub keeps_clients: bool,
}

impl Profile {
    pub fn has_chosen_clients(&self, scenario: &Scenario) -> bool {
        self.keeps_clients || scenario.clients != USUAL_CLIENTS
    }

    /// Puts a plan into the regions, after it was drawn without them.
    pub fn placed(&self, mut plan: Plan) -> Plan {
        if let Some(regions) = &self.regions {
            plan.deployment = regions.place(&plan.nodes);
            regions::cut_off(&mut plan, regions.nodes());
        }
        plan
    }
}

impl Scenario {
    /// Like [`Scenario::plan`], in the typed form.
    pub fn draw<W: Workload>(&self, workload: &W, seed: u64, system: &SystemInfo, profile: &Profile) -> Plan {
        // The caller reports an unknown mode when it checks the plan against the system.
        let mode = system.mode(&self.mode).unwrap_or(&system.modes[0]);
        let mut generator = Generator {
            scenario: self.clone(),
            mode,
            profile,
            has_open_load: workload.open_load().is_some(),
            has_usual_load: self.clients == USUAL_CLIENTS && self.operations.is_none(),
            number: seed,
            seed: Seed(seed),
            nodes: Vec::new(),
        };
        generator.prepare(workload.name());

        Plan { name: self.run_name(workload.name(), seed), ..generator.plan(generator.load(workload)) }
    }
}

/// The inputs of one plan. The other files of this folder add its steps, of which only the load is generic.
pub(super) struct Generator<'a> {
    pub scenario: Scenario,
    pub mode: &'a ModeInfo,
    pub profile: &'a Profile,
    pub has_open_load: bool,
    /// True if the user chose neither the number of clients nor that of operations.
    pub has_usual_load: bool,
    /// The seed that the user gave.
    pub number: u64,
    /// The source of the draws that differ between modes and workloads.
    pub seed: Seed,
    /// Without the stand-ins.
    pub nodes: Vec<String>,
}

impl Generator<'_> {
    /// Decides what the scenario leaves open: the length of the load, the source of chance, and the nodes.
    fn prepare(&mut self, workload: &str) {
        if self.has_open_load {
            self.scenario.stop_ms = self.scenario.stop_ms.max(OpenLoad::MIN_MS);
        }
        if matches!(self.style(), Some(Style::Lockstep { .. } | Style::Outages | Style::Splits)) {
            // These styles need all clients, each with its usual number of operations.
            self.scenario.operations = Some(self.scenario.operations_per_client());
        }
        if self.searches() {
            self.seed = self.seed.below(&self.scenario.mode).below(workload);
        }

        let count = self.scenario.nodes.unwrap_or_else(|| self.usual_nodes());
        self.nodes = (1..=count).map(|n| format!("n{n}")).collect();

        // Later faults and writes repair damage, and only an ending looks at everything. Any other time than the default
        // was chosen on purpose.
        if self.is_short() && self.scenario.stop_ms == USUAL_STOP_MS && self.scenario.operations.is_none() {
            self.scenario.stop_ms = pick(&SHORT_STOPS_MS, &mut self.seed.stream("length"));
        }
        if self.lasting_sync_ms().is_some() {
            self.scenario.clients = 2;
        }
    }

    /// True if each plan draws its own configuration. The others serve to measure and to compare.
    pub(crate) fn searches(&self) -> bool {
        let has_faults = self.scenario.kinds().is_none_or(|kinds| !kinds.is_empty());
        self.scenario.weather == FaultSchedule::Bursts && !self.has_open_load && has_faults
    }

    pub(crate) fn is_built_in(&self) -> bool {
        !self.profile.switches.is_empty()
    }

    fn usual_nodes(&self) -> u32 {
        let chance = &mut self.seed.stream("nodes");
        match self.mode.properties.least_nodes {
            // Some code runs only if a node lacks a copy of the key.
            ..=3 if self.searches() && matches!(self.mode.properties.copies, Some(2..=4)) => {
                pick(&[3, 3, 4, 5, 5], chance)
            }
            ..=3 => pick(&NODES, chance),
            least => least as u32,
        }
    }

    fn plan(&self, load: DrawnLoad) -> Plan {
        let mut plan = Plan {
            system: SystemPlan { servers: self.profile.servers.clone(), ..self.scenario.system_plan() },
            workload: WorkloadPlan::new(load.workload, load.parameters),
            clients: load.clients,
            stop_ms: self.scenario.stop_ms,
            recovery_ms: self.profile.recovery.map_or(5_000, |time| time.as_millis().min(LASTING_MS.into()) as u64),
            quiet_ms: self.profile.idle.map_or(800, |time| (time.as_millis() as u64).max(1)),
            ..Plan::new(self.number, [&self.nodes[..], &self.mode.properties.stand_ins].concat())
        };
        self.draw_environment(&mut plan);
        if let Some(regions) = &self.profile.regions {
            plan.deployment = regions.place(&plan.nodes);
        }

        match self.disturbance() {
            Disturbance::Usual => self.add_usual_faults(&mut plan),
            Disturbance::DiskCrashes(kinds) => self.add_disk_crashes(&mut plan, &kinds),
            Disturbance::Sparse(kinds) => self.add_sparse_faults(&mut plan, &kinds),
            Disturbance::None => {}
        }
        self.fill_holds(&mut plan, load.final_reads);

        if let Some(style) = self.style() {
            self.add_harshness(&mut plan, style);
        }
        add_pauses_to_grace(&mut plan.faults);
        plan.set_details(self.details(&plan.faults));
        plan.ending.ends_delays = plan.faults.iter().any(|fault| fault.kind().group() == Group::Network);
        plan
    }

    fn add_usual_faults(&self, plan: &mut Plan) {
        self.add_schedule(plan);
        self.add_twins(plan);
        self.add_faults_of_stand_ins(plan);
        self.add_rollout(plan);
        regions::cut_off(plan, self.nodes.len());
        self.add_graceful_stop(plan);

        if self.profile.usage.is_some() && self.scenario.kinds().is_none() {
            self.fit_to_usage(plan);
        }
    }

    fn add_graceful_stop(&self, plan: &mut Plan) {
        let Some(grace) = self.profile.grace else { return };
        let fault = FaultKind::GracefulStop(GracefulStop { nodes: self.nodes.clone() });
        let seed = Seed(self.number).below("sigterm");

        // The clients are busy then, and an open load admits faults.
        let at_ms = seed.stream("when").random_range(plan.stop_ms / 4..=plan.stop_ms / 3);
        let lasts_ms = grace.as_millis().clamp(1, LONGEST_GRACE.as_millis()) as u64;
        plan.add_faults([Fault::new(0, seed.0, Onset::At { at_ms }, lasts_ms, fault)]);
        plan.ending.patient = true;
    }

    /// Each detail is on in half of the plans whose faults it affects, because it replaces a behaviour that exposes
    /// other bugs.
    fn details(&self, faults: &[Fault]) -> Details {
        let seed = if self.profile.usage.is_some() { Seed(self.number) } else { self.seed };
        let kinds: Vec<Kind> = faults.iter().map(Fault::kind).collect();
        let is_on = |detail: &str| seed.stream(detail).random_bool(0.5);

        Details {
            splits_broadcasts: kinds.iter().any(|kind| kind.has(Tag::Kills))
                && (self.turn() == Turn::Messages || is_on("simulation/broadcasts")),
            keeps_unsynced_names: kinds.contains(&Kind::PowerLoss) && is_on("simulation/names"),
            twins_lie: kinds.contains(&Kind::Twin)
                && Kind::Twin.is_in(&self.mode.properties.endures)
                && is_on("simulation/lies"),
        }
    }
}

/// A process can't react to SIGTERM while it is paused. Killing it then would test only the kill.
fn add_pauses_to_grace(faults: &mut [Fault]) {
    let Some(stop) = faults.iter().position(|fault| fault.kind() == Kind::GracefulStop) else { return };
    let Fault { begins: Onset::At { at_ms: signal_ms }, lasts_ms: grace_ms, .. } = faults[stop] else { return };

    let may_overlap = |pause: &&Fault| match pause.begins {
        Onset::At { at_ms } => at_ms < signal_ms + grace_ms && signal_ms < at_ms + pause.lasts_ms,
        Onset::On { .. } => true,
    };
    let pauses = faults.iter().filter(|fault| fault.kind() == Kind::Pause).filter(may_overlap);
    faults[stop].lasts_ms = (grace_ms + pauses.map(|pause| pause.lasts_ms).sum::<u64>()).min(LASTING_MS - 1);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Need;

    #[test]
    fn only_a_replicated_service_is_split_and_only_by_allowed_faults() {
        let splits = |peers, nodes, faults| {
            let profile = Profile { usage: Some(Usage { peers, ..Usage::default() }), ..Profile::default() };
            let scenario = Scenario { nodes: Some(nodes), faults, ..Scenario::new("raft-kv", "log") };
            let draw =
                |seed| scenario.draw(&shakedown_workloads::Kv::default(), seed, &crate::plan::tests::info(), &profile);

            let is_split = |plan: &Plan| plan.search.holds.iter().any(|hold| hold.clients.is_some());
            Vec::from_iter((0..16).map(draw).filter(is_split))
        };

        assert_eq!(splits(true, 5, None).len(), 5);
        for plan in splits(true, 3, Some(vec!["partition"])).into_iter().chain(splits(true, 4, None)) {
            plan.validate().unwrap();
            assert_eq!(Plan::from_json(serde_json::json!(plan)).unwrap(), plan);
            assert!(plan.nodes.len() == 4 || plan.faults.iter().all(|fault| fault.kind() == Kind::Partition));
        }

        assert!(splits(false, 3, None).is_empty());
        assert!(splits(true, 2, None).is_empty());
        assert!(splits(true, 3, Some(vec!["kill"])).is_empty());
    }

    #[test]
    fn the_plans_of_a_service_follow_its_profile_and_survive_their_files() {
        let mut system = crate::plan::tests::info();
        system.modes[0].properties.stand_ins = vec!["db".to_owned()];
        let servers = [("db".to_owned(), ServerBuild { version: String::new(), template: String::new() })].into();
        let profile = Profile { servers, usage: Some(Usage { disk: true, ..Usage::default() }), ..Profile::default() };
        let scenario = Scenario { clients: 1, ..Scenario::new("raft-kv", "log") };

        for seed in 0..32 {
            let plan = scenario.draw(&shakedown_workloads::Kv::default(), seed, &system, &profile);
            plan.validate().unwrap();
            assert_eq!(Plan::from_json(serde_json::json!(plan)).unwrap(), plan);
            assert_eq!(plan.faults.is_empty() && plan.search.triggers.is_empty(), seed % 16 == 9);

            let of_disks = plan.faults.iter().filter(|fault| fault.kind().needs(Need::SimulatedDisk));
            assert!(of_disks.flat_map(Fault::names).all(|name| name != "db"), "seed {seed}");
        }
    }
}
