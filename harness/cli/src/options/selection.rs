//! Selects the runs that the command line or a suite file asks for: systems, modes, workloads, faults and seeds.

mod combinations;
mod placement;

use clap::Args;
use clap::builder::{StringValueParser, TypedValueParser};
use shakedown_engine::catalogue::{Deployed, Network, Pairing};
use shakedown_processes::{ComposeName, Definition, Origin};
use shakedown_simulator::faults::{Group, Injector, Kind};
use shakedown_simulator::plan::MAX_NODES;
use shakedown_simulator::search::{Rollout, Scenario, programs};
use shakedown_system::ModeInfo;

use super::real;
use super::regions::regions;
use crate::options::list::unknown;
use crate::output::CliError;
use combinations::combinations;

// The options that describe a run, except for the seeds.
#[derive(Args, Clone)]
pub(crate) struct ScenarioArguments {
    /// The system under test, alone or with a mode: raft-kv, raft-kv/log, or a real server such as etcd
    pub(crate) system: Option<String>,
    /// Test real processes, as this TOML file or Compose file describes them: see `shakedown new`
    #[arg(long = "system", value_name = "FILE")]
    pub(crate) system_file: Option<String>,
    /// For real processes: guarantees to demand beside those of the mode, such as linearizable
    #[arg(long, visible_aliases = ["consistency", "need"], value_delimiter = ',', value_name = "LIST")]
    pub(crate) claim: Vec<String>,
    /// The mode of the system [default: all modes]
    #[arg(long)]
    pub(crate) mode: Option<String>,
    /// The operations that clients invoke [default: all workloads of the system; with --defect the first one; for real processes the first ones that can judge all claims]
    #[arg(long, short)]
    pub(crate) workload: Option<String>,
    /// The kinds of faults to inject: `all`, `none`, or a comma-separated list of names and groups (network, process,
    /// disk, clock, clients, cluster, rollout). For a system file, `all` is its own list, and its commands and
    /// kill:ROLE work too
    #[arg(long, visible_alias = "nemesis", default_value = "all", value_name = "LIST")]
    pub(crate) faults: String,
    /// Number of nodes [default: mostly 3, sometimes more]
    #[arg(long, visible_alias = "node-count", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=MAX_NODES as i64))]
    pub(crate) nodes: Option<u32>,
    /// Regions with their numbers of nodes: eu=2,us=2,asia=1. Each region has clients. The timeouts of a simulated system grow
    /// with the longest round trip, and --time and all faults are stretched alike
    #[arg(long, value_name = "LIST")]
    pub(crate) regions: Option<String>,
    /// The round-trip time of each pair of regions: eu-us=80ms,eu-asia=210ms,us-asia=150ms
    #[arg(long, value_name = "LIST")]
    pub(crate) rtt: Option<String>,
    /// How datagrams travel: `direct` in memory between nodes that share one turmoil host, or through `turmoil`'s UDP
    /// with a host for each node [default: direct; in the default suite, turmoil for the three main systems]
    #[arg(long, value_name = "WAY")]
    pub(crate) network: Option<String>,
    /// Number of clients [default: 10; each seed of simulated programs draws its own]
    #[arg(long, visible_alias = "concurrency", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) clients: Option<u32>,
    /// Number of operations for each client [default: 40 for each second of --time]. Under a constant load, no more
    /// than arrive in that time. Simulated programs get further ones around each fault
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) operations: Option<u32>,
    /// Simulated or real time during which clients invoke operations: 6s, 1500ms. For simulated programs under faults, a
    /// budget of work: their runs last longer
    #[arg(long, visible_aliases = ["duration", "time-limit"], default_value = "6s", value_name = "D")]
    pub(crate) time: String,
    /// Change the version of the nodes while clients use them: all-at-once, rolling, canary, blue-green, flag, or `any`
    /// to draw a strategy for each seed
    #[arg(long, value_name = "STRATEGY")]
    pub(crate) rollout: Option<String>,
    /// Heal all nodes at the end; without it, some seeds heal only as many as the system needs to recover
    #[arg(long)]
    pub(crate) heal_all: bool,
    /// Plant a defect; the run is expected to fail
    #[arg(long, value_name = "NAME", value_parser = StringValueParser::new().map(without_system))]
    pub(crate) defect: Option<String>,
}

/// `list defects` puts the system before each name.
fn without_system(defect: String) -> String {
    defect.split_once(' ').map_or(&*defect, |(_, name)| name).to_owned()
}

/// The workload for each defect that the first workload of its mode does not show.
const WORKLOADS_OF_DEFECTS: [(&str, &str); 10] = [
    ("cas-as-read-then-write", "kv"),
    ("delta-replayed", "counter"),
    ("dependency-ignored", "comments"),
    ("hint-outlives-tombstone", "registers-with-deletes"),
    ("late-store-revives", "registers-with-deletes"),
    ("late-tombstone-wins", "registers-with-deletes"),
    ("lost-session-means-undone", "append"),
    ("one-side-wins", "registers-with-deletes"),
    ("tombstone-reaped-early", "registers-with-deletes"),
    ("tree-blind-to-deletes", "registers-with-deletes"),
];

/// The defects that have no effect in a small cluster, each with the least number of nodes.
const NODES_OF_DEFECTS: [(&str, u32); 4] = [
    // Taking turns must need longer than the idle time before the final reads.
    ("gossip-in-step", 24),
    // The coordinator of the write must not hold a replica itself, and each key has three replicas.
    ("ack-of-lost-disk", 5),
    // The primary and one replica must not be a majority of the nodes with data.
    ("progress-kept-after-rollback", 5),
    // The key must keep its five replicas while one zone loses a node.
    ("zone-shrinks-unfilled", 6),
];

fn workload_for_defect(defect: &str) -> Option<&'static str> {
    WORKLOADS_OF_DEFECTS.iter().find(|(name, _)| *name == defect).map(|(_, workload)| *workload)
}

/// The least number of nodes with which a defect has an effect, if the usual number may be too small.
pub(crate) fn nodes_for_defect(defect: &str) -> Option<u32> {
    NODES_OF_DEFECTS.iter().find(|(name, _)| *name == defect).map(|(_, nodes)| *nodes)
}

/// A system with a workload in the regions that the user asked for, and the settings of its runs.
pub(crate) type Selected<'a> = (Deployed<'a>, Scenario);

/// Splits `raft-kv/log` into the system and the mode. The system may be the path of a file.
pub(crate) fn split_name(name: &str) -> (&str, Option<&str>) {
    match name.rsplit_once('/') {
        Some((system, mode)) if !is_file(name) => (system, Some(mode)),
        _ => (name, None),
    }
}

/// True for the name of a system file or a Compose file.
pub(crate) fn is_file(name: &str) -> bool {
    name.ends_with(".toml") || ComposeName::parse(name).is_some()
}

/// Like [`split_name`], and checks that `--mode` agrees. `mode` is its value.
pub(crate) fn system_and_mode<'a>(
    name: &'a str,
    mode: Option<&'a str>,
) -> Result<(&'a str, Option<&'a str>), CliError> {
    match (split_name(name), mode) {
        ((_, Some(named)), Some(mode)) if named != mode => {
            Err(CliError(format!("--mode {mode}: {name} already names the mode {named}; leave out one of them")))
        }
        ((system, named), _) => Ok((system, named.or(mode))),
    }
}

impl ScenarioArguments {
    /// The mode that the user named, alone or after the system.
    pub(crate) fn named_mode(&self) -> Option<&str> {
        self.mode.as_deref().or_else(|| split_name(self.system.as_deref()?).1)
    }

    /// The modes that the request may need: the named one, and those of planted defects.
    pub(crate) fn modes(&self) -> Vec<&str> {
        let mut modes = Vec::from_iter(self.named_mode());
        if self.defect.is_some() {
            modes.extend(crate::built_in::modes_of_defects());
        }
        modes
    }

    /// The real system that the user named.
    pub(crate) fn origin(&self) -> Option<Origin> {
        let of_file =
            self.system_file.as_deref().map(|name| Origin { claims: self.claim.clone(), ..Origin::named(name) });
        of_file.or_else(|| real::origin(self.system.as_deref()?, &self.claim))
    }

    /// The same arguments, with the mode of a name such as `raft-kv/log` moved to `mode`, and a system file
    /// replaced by the name of its system.
    fn with_mode_apart(&self) -> Result<ScenarioArguments, CliError> {
        let real_name = self.origin().map(Definition::read).transpose()?.map(|definition| definition.name);
        match &real_name {
            None if !self.claim.is_empty() => return Err("--claim is for real processes".into()),
            Some(name) if self.network.is_some() => return Err(format!("--network: {name} is not simulated").into()),
            _ => {}
        }
        let Some(name) = self.system.as_ref().or(real_name.as_ref()) else { return Ok(self.clone()) };
        let (typed, mode) = system_and_mode(name, self.mode.as_deref())?;
        let system = real_name.as_deref().unwrap_or(typed);
        if self.system_file.is_some() && typed != system {
            return Err(CliError(format!("--system: the file describes {system}, not {typed}")));
        }
        Ok(ScenarioArguments { system: Some(system.to_owned()), mode: mode.map(str::to_owned), ..self.clone() })
    }
}

/// Returns every requested combination of system, mode and workload, in its regions. Unless a system is named, those
/// that cannot run in the regions are left out.
pub(crate) fn wanted<'a>(
    arguments: &ScenarioArguments,
    pairings: &'a [Box<dyn Pairing>],
) -> Result<Vec<Selected<'a>>, CliError> {
    let arguments = &arguments.with_mode_apart()?;
    let regions = regions(arguments.regions.as_deref(), arguments.rtt.as_deref(), arguments.nodes)?;
    let network = arguments.network.as_deref().map(network_named).transpose()?;

    let mut selected = Vec::new();
    let mut refusals = Vec::new();
    for (pairing, mut scenario) in combinations(arguments, pairings)? {
        if let Some((regions, mode)) = regions.as_ref().zip(pairing.system().mode(&scenario.mode)) {
            if let Some(problem) = placement::refusal(regions, pairing, mode, scenario.defect.as_deref()) {
                refusals.push(problem);
                continue;
            }
            // The regions state the number of nodes, in the name and the command of a run too.
            scenario.nodes = None;
        }

        let pairing = Deployed::new(pairing, regions.clone())
            .with_longer_timeouts()
            .with_network(network.unwrap_or_default())
            .with_clients(arguments.clients);
        // A plan with one operation is enough to check that the system supports the other settings.
        pairing.draw(&Scenario { clients: 1, operations: Some(1), ..scenario.clone() }, 0)?;
        selected.push((pairing, scenario));
    }

    match refusals.into_iter().next() {
        Some(problem) if selected.is_empty() || arguments.system.is_some() => Err(CliError(problem)),
        _ => Ok(selected),
    }
}

fn network_named(name: &str) -> Result<Network, CliError> {
    let known = Network::ALL.iter().find(|(known, _)| *known == name);
    known.map(|(_, network)| *network).ok_or_else(|| unknown("network", name, &Network::ALL.map(|(known, _)| known)))
}

/// Finds a strategy by name.
pub(crate) fn rollout_named(name: &str) -> Result<Rollout, CliError> {
    let known = Rollout::ALL.iter().find(|(known, _)| *known == name);
    known.map(|(_, rollout)| *rollout).ok_or_else(|| unknown("rollout", name, &Rollout::ALL.map(|(known, _)| known)))
}

/// True if the user selected nothing: then the default suite runs, for about half a minute.
pub(crate) fn is_default_suite(arguments: &ScenarioArguments) -> bool {
    [&arguments.system, &arguments.system_file, &arguments.mode, &arguments.workload, &arguments.defect] == [&None; 5]
}

/// The reaction to a named fault that a mode does not support.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refused {
    /// Reports an error.
    Error,
    /// Ignores the fault.
    Ignored,
}

fn is_in_groups_of_programs(kind: Kind, pairing: &dyn Pairing) -> bool {
    let is_possible = if pairing.repeats() { programs::is_simulated(kind) } else { kind.runs_in(Injector::Processes) };
    // Few real servers promise anything about damaged files.
    is_possible && ![Kind::Rot, Kind::Truncate].contains(&kind)
}

/// The kinds of faults in a list, for a mode. Of a group, only the kinds that the mode supports.
pub(crate) fn faults(
    list: &str,
    pairing: &dyn Pairing,
    mode: &ModeInfo,
    refused: Refused,
) -> Result<Option<Vec<&'static str>>, CliError> {
    match list {
        "all" => return Ok(None),
        "none" => return Ok(Some(Vec::new())),
        _ => {}
    }

    let system = pairing.system();
    let mut kinds: Vec<Kind> = Vec::new();
    let mut of_system_file = Vec::new();
    let has_system_file = Kind::Truncate.is_in(&mode.properties.endures);
    for name in list.split(',').map(str::trim) {
        // The system file checks its roles and its commands.
        if has_system_file && (name.contains(':') || mode.properties.operator.contains(&name)) {
            of_system_file.push(shakedown_workloads::interned(name));
            continue;
        }

        if let Some((_, group)) = Group::ALL.iter().find(|(known, _)| *known == name) {
            let supported =
                Kind::ALL.iter().filter(|kind| kind.group() == *group && kind.refusal(system, mode).is_none());
            let supported = supported.filter(|kind| !has_system_file || is_in_groups_of_programs(**kind, pairing));
            // A group includes `twin` only for Byzantine systems. Other systems need `--faults twin`.
            kinds.extend(supported.filter(|kind| **kind != Kind::Twin || kind.is_in(&mode.properties.endures)));
            continue;
        }

        let kind = Kind::named(name).ok_or_else(|| unknown("fault", name, &Kind::names(Kind::ALL)))?;
        match kind.refusal(system, mode) {
            None => kinds.push(kind),
            Some(problem) if refused == Refused::Error => {
                return Err(CliError(format!("--faults {name}: {problem}")));
            }
            Some(_) => {}
        }
    }

    // Removes duplicates, and sorts as `shakedown list` does.
    Ok(Some(
        Kind::ALL.iter().filter(|kind| kinds.contains(kind)).map(|kind| kind.name()).chain(of_system_file).collect(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::built_in::pairings;

    #[test]
    fn the_workloads_of_defects_judge_their_modes() {
        for (name, workload) in WORKLOADS_OF_DEFECTS {
            let shows = |pairing: &dyn Pairing| {
                let system = pairing.system();
                let defect = system.defects.iter().find(|defect| defect.name == name);
                pairing.workload() == workload && defect.is_some_and(|defect| system.mode(defect.mode).is_some())
            };
            assert!(pairings().iter().any(|pairing| shows(&**pairing)), "{name} in {workload}");
        }
    }
}
