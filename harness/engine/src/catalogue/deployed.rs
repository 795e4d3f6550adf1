//! Draws the plans of a pairing for a cluster that spans regions, or uses another network.

use shakedown_simulator::plan::{LASTING_MS, Plan, PlanError, Regions, Runner, invalid_at};
use shakedown_simulator::search::{Profile, Scenario, USUAL_CLIENTS};
use xxhash_rust::xxh3::xxh3_64;

use super::{Adapter, Pairing};

/// The way in which datagrams travel. Both ways give the same run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Network {
    /// From port to port in memory, which is fastest.
    #[default]
    Direct,
    /// Through turmoil's UDP, between a turmoil host for each node.
    Turmoil,
}

impl Network {
    /// All ways, with their names on the command line.
    pub const ALL: [(&'static str, Network); 2] = [("direct", Network::Direct), ("turmoil", Network::Turmoil)];
}

/// A pairing whose plans place the nodes in regions, or name a network. Otherwise, it draws the plans of its base.
#[derive(Clone)]
pub struct Deployed<'a> {
    base: &'a dyn Pairing,
    regions: Option<Regions>,
    timeout_factor: u32,
    network: Network,
    /// See [`Profile::keeps_clients`].
    keeps_clients: bool,
}

impl<'a> Deployed<'a> {
    /// Keeps the timeouts of the system. The regions must be [valid](Regions::check), and override [`Scenario::nodes`].
    pub fn new(base: &'a dyn Pairing, regions: Option<Regions>) -> Deployed<'a> {
        Deployed { base, regions, timeout_factor: 1, network: Network::Direct, keeps_clients: false }
    }

    #[must_use]
    pub fn with_network(self, network: Network) -> Deployed<'a> {
        Deployed { network, ..self }
    }

    /// Takes the number of clients that the user has typed, if any. A scenario can't tell the usual one from none.
    #[must_use]
    pub fn with_clients(self, typed: Option<u32>) -> Deployed<'a> {
        Deployed { keeps_clients: typed == Some(USUAL_CLIENTS) && self.is_real(), ..self }
    }

    /// Lengthens the timeouts to suit the round trips. Plans are stretched alike, so that as much happens in a run.
    #[must_use]
    pub fn with_longer_timeouts(self) -> Deployed<'a> {
        let timeout_factor = match &self.regions {
            // The clocks of real processes can't be slowed down.
            Some(regions) if !self.is_real() => regions.timeout_factor(0),
            _ => 1,
        };
        Deployed { timeout_factor, ..self }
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
        let clients = if self.keeps_clients { format!(" --clients {USUAL_CLIENTS}") } else { String::new() };
        clients
            + &self.real_options().unwrap_or_default()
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

    /// See [`Pairing::notes`].
    pub fn notes(&self, scenario: &Scenario) -> Vec<String> {
        self.base.notes(&self.sized(scenario))
    }

    fn sized(&self, scenario: &Scenario) -> Scenario {
        let nodes = self.regions.as_ref().map(|regions| regions.nodes() as u32).or(scenario.nodes);
        Scenario { nodes, ..scenario.clone() }
    }

    fn stretch(&self, plan: &mut Plan) -> Result<(), PlanError> {
        let factor = u64::from(self.timeout_factor);
        if plan.stop_ms.saturating_mul(factor) > LASTING_MS {
            let most = LASTING_MS / factor / 1_000;
            let problem = format!(
                "these regions make a run {factor} times as long, which exceeds an hour; expected at most {most}s"
            );
            return Err(invalid_at("time", problem));
        }

        plan.stretch(self.timeout_factor);
        Ok(())
    }
}

impl Adapter for Deployed<'_> {
    fn base(&self) -> &dyn Pairing {
        self.base
    }

    fn name_of(&self, scenario: &Scenario, seed: &str) -> String {
        let mut name =
            self.base.run_name(scenario, seed) + if self.network == Network::Turmoil { "-turmoil" } else { "" };
        if self.keeps_clients {
            name += &format!("-c{USUAL_CLIENTS}");
        }

        match self.regions {
            // All regions and round trips would be too long for the name of a directory.
            Some(_) => format!("{name}-regions-{:08x}", xxh3_64(self.region_arguments().as_bytes()) as u32),
            None => name,
        }
    }

    fn command_of(&self, scenario: &Scenario, seed: &str) -> String {
        scenario.command_with(self.workload(), &self.arguments(), seed)
    }

    fn plan(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        let profile = Profile { regions: self.regions.clone(), keeps_clients: self.keeps_clients, ..profile.clone() };
        let mut plan = self.base.draft(&self.sized(scenario), seed, &profile)?;
        plan.name = self.run_name(scenario, &seed.to_string());
        if self.timeout_factor > 1 {
            self.stretch(&mut plan)?;
        }
        if let (Network::Turmoil, Runner::Mild { details }) = (self.network, &plan.runner) {
            plan.runner = Runner::Turmoil { details: *details };
        }
        Ok(plan)
    }
}
