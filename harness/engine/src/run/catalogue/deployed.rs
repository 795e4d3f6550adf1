//! Draws the plans of a pairing for a cluster that spans regions, or uses another network.

use std::path::Path;

use rand::RngExt;
use rand::seq::IndexedRandom;
use shakedown_system::{Design, SystemInfo};
use xxhash_rust::xxh3::xxh3_64;

use super::{JudgedRun, Pairing};
use crate::faults::is_of_clients;
use crate::plan::spec::RunSpec;
use crate::plan::{Deployment, FaultKind, LASTING_MS, Network, Plan, PlanError, Region, Regions, Simulation};
use crate::run::reproduce::Reproducer;
use crate::run::runner::Execution;
use crate::search::Scenario;
use crate::simulation::chance::Seed;

/// A pairing whose plans place the nodes in regions, or name a network. Otherwise, it draws the plans of its base.
#[doc(hidden)]
#[derive(Clone)]
pub struct Deployed<'a> {
    base: &'a dyn Pairing,
    regions: Option<Regions>,
    timeout_factor: u32,
    network: Network,
}

impl<'a> Deployed<'a> {
    /// Keeps the timeouts of the system. The regions must be [valid](Regions::check), and override [`Scenario::nodes`].
    pub fn new(base: &'a dyn Pairing, regions: Option<Regions>) -> Deployed<'a> {
        Deployed { base, regions, timeout_factor: 1, network: Network::Direct }
    }

    #[must_use]
    pub fn with_network(self, network: Network) -> Deployed<'a> {
        Deployed { network, ..self }
    }

    /// Lengthens the timeouts to suit the round trips. Plans are stretched alike, so that as much happens in a run.
    #[must_use]
    pub fn with_longer_timeouts(self) -> Deployed<'a> {
        // The clocks of real processes can't be slowed down.
        let regions = self.regions.as_ref().filter(|_| !self.is_real());
        Deployed { timeout_factor: regions.map_or(1, |regions| regions.timeout_factor(0)), ..self }
    }

    pub fn regions(&self) -> Option<&Regions> {
        self.regions.as_ref()
    }

    pub fn timeout_factor(&self) -> u32 {
        self.timeout_factor
    }

    pub fn network(&self) -> Network {
        self.network
    }

    /// The command-line options for a real system, the regions and the network.
    pub fn arguments(&self) -> String {
        self.real_options().unwrap_or_default()
            + &self.region_arguments()
            + if self.network == Network::Turmoil { " --network turmoil" } else { "" }
    }

    /// The command-line options for the regions, such as ` --regions eu=2,us=1 --rtt eu-us=80ms`.
    pub fn region_arguments(&self) -> String {
        let Some(regions) = &self.regions else { return String::new() };
        let sizes: Vec<String> = regions.sizes().iter().map(|(name, nodes)| format!("{name}={nodes}")).collect();
        let pairs: Vec<String> = regions.round_trips().iter().map(|(a, b, rtt)| format!("{a}-{b}={rtt}ms")).collect();
        let rtt = if pairs.is_empty() { String::new() } else { format!(" --rtt {}", pairs.join(",")) };
        format!(" --regions {}{rtt}", sizes.join(","))
    }

    /// Draws a plan, and places its nodes in the regions.
    fn placed(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let Some(regions) = &self.regions else { return self.base.draw(scenario, seed) };
        let sized = Scenario { nodes: Some(regions.nodes() as u32), ..scenario.clone() };
        let mut plan = self.base.draw(&sized, seed)?.stretched(self.timeout_factor)?;
        let deployment = Deployment { timeout_factor: self.timeout_factor, ..regions.place(&plan.nodes) };
        cut_off_regions(&mut plan, &deployment.regions, regions.nodes());
        plan.name = self.run_name(scenario, &seed.to_string());
        let plan = plan.with_deployment(&deployment)?.sealed();
        RunSpec::of(&plan)?.check_system(self.system())?;
        Ok(plan)
    }
}

impl Pairing for Deployed<'_> {
    fn system(&self) -> &SystemInfo {
        self.base.system()
    }

    fn workload(&self) -> &'static str {
        self.base.workload()
    }

    fn workload_summary(&self) -> &'static str {
        self.base.workload_summary()
    }

    fn design(&self, mode: &str) -> Design {
        self.base.design(mode)
    }

    fn has_open_load(&self) -> bool {
        self.base.has_open_load()
    }

    fn sampler(&self) -> Option<&dyn Reproducer> {
        self.base.sampler()
    }

    fn real_options(&self) -> Option<String> {
        self.base.real_options()
    }

    fn notes(&self, scenario: &Scenario) -> Vec<String> {
        let nodes = self.regions.as_ref().map(|regions| regions.nodes() as u32).or(scenario.nodes);
        self.base.notes(&Scenario { nodes, ..scenario.clone() })
    }

    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        let name = self.base.run_name(scenario, seed) + if self.network == Network::Turmoil { "-turmoil" } else { "" };
        match self.regions {
            // All regions and round trips would be too long for the name of a directory.
            Some(_) => format!("{name}-regions-{:08x}", xxh3_64(self.region_arguments().as_bytes()) as u32),
            None => name,
        }
    }

    fn command(&self, scenario: &Scenario, seed: &str) -> String {
        scenario.command_with(self.workload(), &self.arguments(), seed)
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let mut plan = self.placed(scenario, seed)?;
        if self.network == Network::Direct {
            return Ok(plan);
        }
        plan.store_simulation(Simulation { network: self.network, ..plan.simulation() });
        Ok(Plan { name: self.run_name(scenario, &seed.to_string()), ..plan }.sealed())
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        self.base.run(plan)
    }

    fn run_drawn(&self, plan: Plan, traces: Option<&Path>) -> Result<JudgedRun, PlanError> {
        self.base.run_drawn(plan, traces)
    }

    fn run_unkept(&self, plan: Plan, traces: Option<&Path>) -> Result<JudgedRun, PlanError> {
        self.base.run_unkept(plan, traces)
    }

    fn judge(&self, plan: Plan, execution: Execution) -> Result<JudgedRun, PlanError> {
        self.base.judge(plan, execution)
    }
}

/// Makes half of the partitions between nodes cut off one region with its clients. The first `own` nodes are those of
/// the system itself.
///
/// Partitions of a role or a stand-in keep their target. So do lasting ones, which must match [`Plan::healed`].
fn cut_off_regions(plan: &mut Plan, regions: &[Region], own: usize) {
    let populated: Vec<&Region> = regions.iter().filter(|region| !region.nodes.is_empty()).collect();
    if populated.len() < 2 {
        return;
    }
    let hosts = |region: &Region| [&region.nodes[..], &[region.clients()]].concat();
    let is_plain = |name: &String| plan.nodes[..own].contains(name) || is_of_clients(name);
    for fault in plan.faults.iter_mut().filter(|fault| fault.lasts_ms < LASTING_MS) {
        let FaultKind::Partition(partition) = &mut fault.fault else { continue };
        let mut chance = Seed(fault.seed).stream("region");
        if partition.sides.iter().flatten().all(is_plain) && chance.random_bool(0.5) {
            let lost = *populated.choose(&mut chance).expect("there are two regions");
            partition.sides =
                vec![hosts(lost), regions.iter().filter(|other| *other != lost).flat_map(hosts).collect()];
        }
    }
}
