//! Selects the modes of a comparison, each with its workload and its failures.

use crate::built_in::QUORUM_FORMS;
use crate::comparison::SamePlans;
use crate::comparison::contestant::Contestant;
use crate::comparison::defaults::{self, Row};
use crate::comparison::failure::{Failure, Target};
use crate::comparison::load::Requests;
use crate::comparison::plans::node_names;
use shakedown_engine::catalogue::Pairing;
use shakedown_processes::ComposeName;
use shakedown_simulator::plan::offered;
use shakedown_simulator::search::{Rollout, Scenario};
use shakedown_system::paths::Placement;
use shakedown_system::{Design, ModeInfo};

use super::options::Options;
use super::question::{NODES, Question};
use crate::options::list::unknown;
use crate::options::selection::{rollout_named, split_name};
use crate::options::{limits, real};
use crate::output::CliError;

/// Stands for all strategies that a mode supports.
const ALL: &str = "all";
/// The default duration of rollouts, and of workloads with a load of their own.
const TIME_MS: u64 = 6_000;

/// A mode with the first pairing that has it.
type Mode<'a> = (&'a dyn Pairing, &'a ModeInfo);

#[derive(Clone, Copy)]
struct ModeWithWorkload<'a> {
    mode: Mode<'a>,
    /// `None` if the mode runs under the load of its own workload.
    requests: Option<Requests>,
}

/// Returns the pairings that the options may name. For real systems, it replaces paths by names, and lowers the default
/// numbers of nodes and seeds, because their runs take real time. A mode with many copies raises the number of nodes.
pub(super) fn load(options: &mut Options) -> Result<Vec<Box<dyn Pairing>>, CliError> {
    if let Some(name) = options.compare.iter().find(|name| ComposeName::parse(name).is_some()) {
        return Err(CliError(format!(
            "{name}: a comparison measures real servers in real time, and Compose projects run only in simulated time"
        )));
    }

    let origins: Vec<_> = options.compare.iter().filter_map(|name| real::origin(name, &[])).collect();
    for name in &mut options.compare {
        let hint = |CliError(error)| CliError(format!("{error}. If it holds options, use --scenario {name}"));
        *name = real::system_name(name).map_err(hint)?;
    }
    if !origins.is_empty() {
        if options.sync.is_some() {
            return Err("--sync: the disks of real servers are not simulated".into());
        }
        options.has_real_servers = true;
        options.seeds.get_or_insert_with(|| "3".to_owned());
        options.nodes = options.nodes.take().or_else(|| options.regions.is_none().then(|| "3".to_owned()));
    }
    let pairings = real::pairings(&named_modes(options), &origins)?;

    let named = named_modes(options);
    let modes = pairings.iter().flat_map(|pairing| &pairing.system().modes).filter(|mode| named.contains(&&*mode.name));
    let least_nodes = modes.map(|mode| mode.properties.least_nodes).max().unwrap_or(0);
    if least_nodes > NODES && options.nodes.is_none() && options.regions.is_none() {
        options.nodes = Some(least_nodes.to_string());
    }
    Ok(pairings)
}

/// The names of all modes that the user typed.
fn named_modes(options: &Options) -> Vec<&str> {
    let of_systems = options.compare.iter().filter_map(|name| split_name(name).1);
    of_systems.chain(options.modes.iter().map(|name| split_name(name).1.unwrap_or(name))).collect()
}

/// Returns the requested modes, ordered by table.
pub(super) fn contestants<'a>(
    options: &Options,
    question: &'a Question,
    pairings: &'a [Box<dyn Pairing>],
) -> Result<Vec<Contestant<'a>>, CliError> {
    let modes = with_workloads(&modes(options, pairings)?, options, question, pairings)?;

    let mut contestants = Vec::new();
    for mode in &modes {
        contestants.extend(contestants_of(*mode, &modes, options, question)?);
    }
    contestants.iter().try_for_each(Contestant::check)?;

    if !contestants.is_empty() {
        Ok(contestants)
    } else if options.rollout.is_empty() {
        Err("nothing to compare: none of these systems has any of these modes".into())
    } else {
        Err("nothing to compare: none of these modes has several versions and supports --rollout".into())
    }
}

/// Chooses the workload of each mode, and sorts the modes by it. The first workload is that of the main table.
fn with_workloads<'a>(
    modes: &[Mode<'a>],
    options: &Options,
    question: &Question,
    pairings: &'a [Box<dyn Pairing>],
) -> Result<Vec<ModeWithWorkload<'a>>, CliError> {
    let choose =
        |preferred| -> Vec<_> { modes.iter().map(|mode| workload(*mode, options, preferred, pairings)).collect() };
    let mut chosen = choose(question.workload);
    // Sagas serve only orders, so transactions beside them do the same.
    if question.workload.is_none() && chosen.iter().any(|mode| mode.requests == Some(Requests::Orders)) {
        chosen = choose(Some(Requests::Orders));
    }
    chosen.sort_by_key(|mode| (mode.requests.is_none(), mode.requests != question.workload, mode.requests));

    if let Some(wanted) = question.workload
        && let Some(main) = chosen.first().and_then(|mode| mode.requests)
        && wanted != main
    {
        let (wanted, main) = (wanted.name(), main.name());
        return Err(CliError(format!("--workload {wanted}: none of these modes serves it; use --workload {main}")));
    }
    Ok(chosen)
}

/// A mode is one contestant in a load test, or one for each strategy of a rollout.
fn contestants_of<'a>(
    ModeWithWorkload { mode: (pairing, mode), requests }: ModeWithWorkload<'a>,
    all: &[ModeWithWorkload<'a>],
    options: &Options,
    question: &'a Question,
) -> Result<Vec<Contestant<'a>>, CliError> {
    check_nodes((pairing, mode), question)?;
    let system = &pairing.system().name;
    let setting = &question.setting;
    let scenario = Scenario { nodes: Some(setting.nodes as u32), ..Scenario::new(system, &mode.name) };

    if let Some(requests) = requests {
        let is_main = all[0].requests == Some(requests);
        let load = Some(question.load(requests, is_main)?);
        let table = all.iter().filter(|other| other.requests == Some(requests)).map(|other| row(other.mode));
        let failures = failures(pairing.design(&mode.name), &Vec::from_iter(table), question)?;
        return Ok(vec![Contestant { pairing, mode, scenario, setting, load, failures }]);
    }

    if pairing.is_real() {
        let name = &mode.name;
        return Err(CliError(format!(
            "{system}/{name} needs the workload registers, list-append or set, and no --rollout"
        )));
    }
    let scenarios = under_own_load((pairing, mode), scenario, options, question)?.into_iter();
    Ok(scenarios
        .map(|scenario| Contestant { pairing, mode, scenario, setting, load: None, failures: Vec::new() })
        .collect())
}

/// Each requested mode once, in the order of the names.
fn modes<'a>(options: &Options, pairings: &'a [Box<dyn Pairing>]) -> Result<Vec<Mode<'a>>, CliError> {
    let mut all: Vec<Mode<'_>> = Vec::new();
    for pairing in pairings {
        pairing.system().modes.iter().for_each(|mode| add_once(&mut all, (&**pairing, mode)));
    }
    let is_listed = |(pairing, mode): &Mode<'_>, name: &String| match split_name(name) {
        (system, Some(name)) => pairing.system().name == system && mode.name == name,
        (name, None) => mode.name == name,
    };
    if let Some(missing) = options.modes.iter().find(|name| !all.iter().any(|mode| is_listed(mode, name))) {
        let mut names: Vec<&str> = all.iter().map(|(_, mode)| mode.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        return Err(unknown("mode", missing, &names));
    }
    // Filters the modes of a system that was named without a mode.
    let is_wanted = |candidate: &Mode<'_>| {
        let (pairing, mode) = *candidate;
        match options.modes.is_empty() {
            true => options.rollout.is_empty() || rollout_mode(pairing) == Some(mode),
            false => options.modes.iter().any(|name| is_listed(candidate, name)),
        }
    };
    if options.compare.is_empty() {
        // Systems with faults of their own are not comparable with the others, so they must be named.
        let takes_all = !options.modes.is_empty() || !options.rollout.is_empty();
        all.retain(|mode| is_wanted(mode) && (takes_all || !SamePlans(mode.0).has_own_faults()));
        return Ok(all);
    }
    let mut modes = Vec::new();
    let mut filtered = Vec::new();
    for name in &options.compare {
        let mut named = named(name, &all)?;
        if split_name(name).1.is_none() {
            named.retain(is_wanted);
            filtered.extend(named.iter().copied());
        }
        named.into_iter().for_each(|mode| add_once(&mut modes, mode));
    }

    match options.modes.iter().find(|name| !filtered.iter().any(|mode| is_listed(mode, name))) {
        Some(name) => Err(CliError(format!(
            "--modes {name} has no effect: --modes selects only among systems that are named without a mode"
        ))),
        None => Ok(modes),
    }
}

/// The mode in which the rollouts of a system are compared.
fn rollout_mode(pairing: &dyn Pairing) -> Option<&ModeInfo> {
    let modes = &pairing.system().modes;
    modes.iter().find(|mode| pairing.design(&mode.name).suits_rollouts).or(modes.first())
}

fn add_once<'a>(modes: &mut Vec<Mode<'a>>, (pairing, mode): Mode<'a>) {
    if !modes.iter().any(|(known, of)| known.system().name == pairing.system().name && of.name == mode.name) {
        modes.push((pairing, mode));
    }
}

/// The modes that a name such as `raft-kv` or `raft-kv/log` stands for.
fn named<'a>(name: &str, all: &[Mode<'a>]) -> Result<Vec<Mode<'a>>, CliError> {
    let (system, mode) = split_name(name);
    let mut modes: Vec<Mode<'a>> = all.iter().copied().filter(|(pairing, _)| pairing.system().name == system).collect();
    if modes.is_empty() {
        let mut systems: Vec<&str> = all.iter().map(|(pairing, _)| pairing.system().name.as_str()).collect();
        systems.dedup();
        // The user may have written `log` for `raft-kv/log`.
        let mode_of_that_name = all.iter().find(|(_, mode)| mode.name == system);
        return Err(match mode_of_that_name {
            Some((pairing, _)) => CliError(format!("{system} is a mode: write {}/{system}", pairing.system().name)),
            None => unknown("system", system, &systems),
        });
    }

    let names: Vec<&str> = modes.iter().map(|(_, mode)| mode.name.as_str()).collect();
    match mode {
        Some(mode) if !names.contains(&mode) => {
            let forms =
                if system == "quorum-cache" { format!("; or name one as {QUORUM_FORMS}") } else { String::new() };
            return Err(CliError(format!("{system} has no mode {mode:?}; {}{forms}", offered(mode, &names))));
        }
        Some(mode) => modes.retain(|(_, known)| known.name == mode),
        None => {}
    }
    Ok(modes)
}

/// Chooses the workload of a mode. Without one, the mode keeps its first workload and that workload's own load.
fn workload<'a>(
    first: Mode<'a>,
    options: &Options,
    preferred: Option<Requests>,
    pairings: &'a [Box<dyn Pairing>],
) -> ModeWithWorkload<'a> {
    let serving = |requests: Requests| {
        let of_system = pairings.iter().filter(|pairing| pairing.system().name == first.0.system().name);
        let mut with_workload = of_system.filter(|pairing| pairing.workload() == requests.name());
        let mode = with_workload.find_map(|pairing| Some((&**pairing, pairing.system().mode(&first.1.name)?)))?;
        Some(ModeWithWorkload { mode, requests: Some(requests) })
    };
    let mut candidates = preferred.into_iter().chain(Requests::ALL).filter(|_| options.rollout.is_empty());
    candidates.find_map(serving).unwrap_or(ModeWithWorkload { mode: first, requests: None })
}

fn check_nodes((pairing, mode): Mode<'_>, question: &Question) -> Result<(), CliError> {
    let nodes = question.setting.nodes;
    // A smaller ring would lower the quorums, and the figures would not be those of the mode.
    let copies = match pairing.design(&mode.name).paths.map(|paths| paths.placement) {
        Some(Placement::Ring { copies, .. }) => copies,
        _ => 1,
    };
    let possible = nodes.clamp(mode.properties.least_nodes.max(copies), mode.properties.most_nodes);
    if possible == nodes {
        return Ok(());
    }
    let bound = if possible > nodes { "at least" } else { "at most" };
    let needs = format!("{}/{} needs {bound} {possible} nodes", pairing.system().name, mode.name);
    Err(CliError(match question.setting.regions {
        Some(_) => format!("--regions: {needs}, and these have {nodes}; give them {possible} in all"),
        None => format!("{needs}, not {nodes}; use --nodes {possible}"),
    }))
}

/// Normal operation, and then the requested failures or those in which the modes differ most.
fn failures(design: Design, table: &[Row<'_>], question: &Question) -> Result<Vec<Failure>, CliError> {
    let is_possible = |failure: &Failure| failure.least_nodes() <= question.fewest_nodes;
    let wanted = match &question.failures {
        Some(requested) => requested.clone(),
        None => defaults::failures(design, table, &question.setting).into_iter().filter(is_possible).collect(),
    };
    let nodes = node_names(design, question.setting.nodes);

    let mut failures = vec![Failure::None];
    for failure in wanted {
        check_target(&failure, &nodes)?;
        if !is_possible(&failure) {
            return Err(CliError(format!("--lose {failure}: it needs at least {} nodes", failure.least_nodes())));
        }

        let by_role = defaults::by_role(&failure, table);
        for failure in [failure].into_iter().chain(by_role).filter(is_possible) {
            if !failures.contains(&failure) {
                failures.push(failure);
            }
        }
    }

    failures.extend(defaults::blocking(design));
    Ok(failures)
}

fn check_target(failure: &Failure, nodes: &[String]) -> Result<(), CliError> {
    match failure.target() {
        Some(Target::Named(node)) if !nodes.contains(node) => {
            let offered = offered(node, &nodes.iter().map(String::as_str).collect::<Vec<_>>());
            Err(CliError(format!("--lose {failure}: there is no such node; {offered}")))
        }
        _ => Ok(()),
    }
}

fn row((pairing, mode): Mode<'_>) -> Row<'_> {
    Row { system: &pairing.system().name, mode, design: pairing.design(&mode.name) }
}

/// The scenarios of a mode in each rollout, or under the load of its own workload.
fn under_own_load(
    (pairing, mode): Mode<'_>,
    scenario: Scenario,
    options: &Options,
    question: &Question,
) -> Result<Vec<Scenario>, CliError> {
    let system = &pairing.system().name;
    if let Some(flag) = options.first_of_load_test() {
        let cause = if options.rollout.is_empty() { system } else { "--rollout" };
        return Err(CliError(format!("{flag}: {cause} has its own load and faults; leave out {flag}")));
    }
    let stop_ms = question.time_ms.unwrap_or(TIME_MS);
    let usual = Scenario { clients: question.clients, stop_ms, ..scenario };
    limits::check_options(usual.nodes, usual.clients, usual.operations_per_client() as u64)?;
    let strategies = strategies(options, system, mode)?;
    Ok(strategies.into_iter().map(|rollout| usual.clone().with_rollout(rollout)).collect())
}

/// The requested strategies for changing the version, or none to compare modes.
fn strategies(options: &Options, system: &str, mode: &ModeInfo) -> Result<Vec<Option<Rollout>>, CliError> {
    match &options.rollout[..] {
        [] => return Ok(vec![None]),
        [all] if all == ALL => return Ok(Rollout::possible(mode).into_iter().map(Some).collect()),
        _ => {}
    }
    let mut strategies = Vec::new();
    for name in &options.rollout {
        let names = || Rollout::ALL.iter().map(|(known, _)| *known).chain([ALL]).collect::<Vec<_>>();
        let rollout = rollout_named(name).map_err(|_| unknown("rollout", name, &names()))?;
        match rollout.refusal(system, mode) {
            Some(problem) if !options.compare.is_empty() => return Err(CliError(format!("--rollout: {problem}"))),
            Some(_) => {}
            None => strategies.push(Some(rollout)),
        }
    }
    Ok(strategies)
}
