//! `shakedown compare`: runs several modes and systems under the same plans.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use clap::Args;
use shakedown_built_in::pairings;
use shakedown_checkers::parallel;
use shakedown_engine::campaign::{self, Campaign, Job};
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::plan::MOST_NODES;
use shakedown_engine::scenario::{Rollout, Scenario};
use shakedown_results::comparison::{COMPARISON_SCHEMA, Comparison, ModeRecord};
use shakedown_results::directory;
use shakedown_system::ModeInfo;

use crate::compare::{LosesLeaders, Measured, SamePlans};

use super::durations::simulated_time;
use super::progress::Progress;
use super::selection::{Wanted, rollout_named};
use super::{CliError, Status, command, limits, print, print_line, unknown, warn};

#[derive(Args)]
pub(super) struct CompareArguments {
    /// The systems to compare [default: raft-kv, paxos-kv, bft-kv, quorum-cache, multi-primary, two-phase-commit and
    /// saga]
    #[arg(value_name = "SYSTEM")]
    systems: Vec<String>,
    /// Compare only these modes, comma-separated
    #[arg(long = "modes", value_delimiter = ',', value_name = "LIST")]
    modes: Vec<String>,
    /// Compare strategies for changing the version instead of modes: all, or a list: see --rollout of `run`. The
    /// systems are then those with several versions, each in one mode
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    rollout: Vec<String>,
    /// Number of plans for each mode
    #[arg(long, default_value_t = 4, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    seeds: u32,
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = clap::value_parser!(u32).range(3..=MOST_NODES as i64))]
    nodes: u32,
    /// Number of clients
    #[arg(long, default_value_t = 10, value_name = "N", value_parser = clap::value_parser!(u32).range(2..=1000))]
    clients: u32,
    /// Simulated time during which clients invoke operations: 6s, 1500ms
    #[arg(long, default_value = "6s", value_name = "D")]
    time: String,
    /// Directory for the page and the runs that it links to
    #[arg(long, default_value = "results/compare", value_name = "DIR")]
    out: PathBuf,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,
    /// Print a row for each mode, with all measurements
    #[arg(long, short)]
    verbose: bool,
}

pub(super) fn compare(arguments: &CompareArguments, json: bool) -> Result<Status, CliError> {
    let pairings = pairings();
    let same: Vec<SamePlans<'_>> = pairings.iter().map(|pairing| SamePlans(&**pairing)).collect();
    let wanted = wanted(arguments, &same)?;
    let losing: Vec<LosesLeaders<'_>> = wanted.iter().map(|(pairing, _)| LosesLeaders(*pairing)).collect();
    let wanted: Vec<Wanted<'_>> = if is_about_leaders(&wanted) {
        losing.iter().zip(wanted).map(|(losing, (_, scenario))| (losing as &dyn Pairing, scenario)).collect()
    } else {
        wanted
    };
    let _root = directory::prepare(&arguments.out)?;
    let campaign = Campaign {
        out: None,
        threads: arguments.jobs.map_or_else(parallel::cores, |jobs| jobs as usize),
        verify_determinism: false,
        stop_after: None,
        replay: &campaign::replay,
        interrupted: &AtomicBool::new(false),
    };
    let mut modes = measure(&campaign, &wanted, arguments.seeds, json);
    let examples = choose_examples(&mut modes, &wanted, &arguments.out)?;
    let unwritten = write_examples(&Campaign { out: Some(&arguments.out), ..campaign }, &examples, json);
    let comparison = Comparison {
        schema: COMPARISON_SCHEMA.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        command: command(),
        seeds: arguments.seeds as usize,
        nodes: arguments.nodes,
        modes,
    };
    let page = directory::write_beside(&arguments.out, "compare.html", &comparison.page())?;
    if json {
        print(serde_json::to_string(&comparison)?);
    } else {
        print(if arguments.verbose { comparison.text() + "\n" } else { comparison.summary() });
        print_line(format_args!("Report  {}", page.display()));
    }
    Ok(match comparison.modes.iter().any(|mode| mode.failed > 0) {
        true => Status::Broken,
        false if unwritten > 0 => Status::Bad,
        false => Status::Held,
    })
}

/// Runs all modes under the same plans.
fn measure(campaign: &Campaign<'_>, wanted: &[Wanted<'_>], seeds: u32, json: bool) -> Vec<ModeRecord> {
    let jobs: Vec<Job<'_>> = (0..u64::from(seeds))
        .flat_map(|seed| {
            wanted.iter().map(move |(pairing, scenario)| Job { pairing: *pairing, scenario, seed, keep: false })
        })
        .collect();
    let mut measured: Vec<Measured> = wanted
        .iter()
        .map(|(pairing, scenario)| Measured::new(*pairing, &scenario.mode).during(scenario.rollout()))
        .collect();
    let mut progress = Progress::new(jobs.len(), json);
    let mut done = 0;
    campaign.run(&jobs, |judged, _| {
        progress.finished(&judged.record);
        measured[done % wanted.len()].add(judged);
        done += 1;
    });
    progress.end();
    measured.into_iter().map(Measured::finish).collect()
}

/// Chooses an example run for each violation, for the page to link to. Returns these runs, which must be repeated
/// because the campaign kept no files.
fn choose_examples<'a>(
    modes: &mut [ModeRecord],
    wanted: &'a [Wanted<'a>],
    out: &Path,
) -> Result<Vec<Job<'a>>, CliError> {
    let mut shown: Vec<Job<'_>> = Vec::new();
    for (mode, (pairing, scenario)) in modes.iter_mut().zip(wanted) {
        for example in mode.guarantees.iter_mut().filter_map(|guarantee| guarantee.example.as_mut()) {
            let folder = directory::place(out, &pairing.draw(scenario, example.seed)?.name);
            example.run = folder.file_name().map(|name| name.to_string_lossy().into_owned());
            let is_known = |job: &Job<'_>| job.seed == example.seed && std::ptr::eq(job.scenario, scenario);
            if !shown.iter().any(is_known) {
                shown.push(Job { pairing: *pairing, scenario, seed: example.seed, keep: true });
            }
        }
    }
    Ok(shown)
}

/// Returns the number of runs whose files could not be written.
fn write_examples(campaign: &Campaign<'_>, examples: &[Job<'_>], json: bool) -> usize {
    let mut unwritten = 0;
    let mut progress = Progress::new(examples.len(), json).counting("examples for the page");
    campaign.run(examples, |judged, error| {
        progress.finished(&judged.record);
        if let Some(error) = error {
            unwritten += 1;
            progress.aside(|| warn(format_args!("error: {} was not saved: {error}", judged.record.run)));
        }
    });
    progress.end();
    unwritten
}

/// Returns true if several systems are compared, all with a leader and without a rollout. They differ most when the
/// leader is lost.
fn is_about_leaders(wanted: &[Wanted<'_>]) -> bool {
    let has_leader = |(pairing, scenario): &Wanted<'_>| {
        let mode = pairing.system().mode(&scenario.mode);
        scenario.rollout().is_none() && mode.is_some_and(LosesLeaders::suits)
    };
    let systems = wanted.iter().map(|(pairing, _)| &pairing.system().name);
    systems.collect::<BTreeSet<_>>().len() > 1 && wanted.iter().all(has_leader)
}

/// Stands for all strategies that a mode supports.
const ALL: &str = "all";

/// The requested strategies for changing the version, or none to compare modes.
fn strategies(arguments: &CompareArguments, system: &str, mode: &ModeInfo) -> Result<Vec<Option<Rollout>>, CliError> {
    match &arguments.rollout[..] {
        [] => return Ok(vec![None]),
        [all] if all == ALL => return Ok(Rollout::possible(mode).into_iter().map(Some).collect()),
        _ => {}
    }
    let mut strategies = Vec::new();
    for name in &arguments.rollout {
        let names = || Rollout::ALL.iter().map(|(known, _)| *known).chain([ALL]).collect::<Vec<_>>();
        let rollout = rollout_named(name).map_err(|_| unknown("rollout", name, &names()))?;
        match rollout.refusal(system, mode) {
            Some(problem) if !arguments.systems.is_empty() => return Err(CliError(format!("--rollout: {problem}"))),
            Some(_) => {}
            None => strategies.push(Some(rollout)),
        }
    }
    Ok(strategies)
}

/// Each requested mode once, with the first workload that judges it.
fn wanted<'a>(arguments: &CompareArguments, pairings: &'a [SamePlans<'a>]) -> Result<Vec<Wanted<'a>>, CliError> {
    let mut systems: Vec<&str> = pairings.iter().map(|pairing| pairing.system().name.as_str()).collect();
    systems.dedup();
    if let Some(missing) = arguments.systems.iter().find(|system| !systems.contains(&system.as_str())) {
        return Err(unknown("system", missing, &systems));
    }
    let all_modes = || pairings.iter().flat_map(|pairing| &pairing.system().modes);
    if let Some(missing) = arguments.modes.iter().find(|mode| all_modes().all(|known| known.name != **mode)) {
        let mut names: Vec<&str> = all_modes().map(|mode| mode.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        return Err(unknown("mode", missing, &names));
    }
    let stop_ms = simulated_time(&arguments.time)?;
    let operations = (stop_ms / 12).max(1);
    limits::check_options(Some(arguments.nodes), arguments.clients, operations)?;
    let mut wanted: Vec<Wanted<'_>> = Vec::new();
    for pairing in pairings {
        let system = pairing.system();
        // Systems with faults of their own are not comparable with the others, so they must be named.
        let is_asked = match arguments.systems.is_empty() && arguments.modes.is_empty() {
            true if !arguments.rollout.is_empty() => system.modes.iter().any(|mode| mode.versions > 1),
            true => !pairing.has_own_faults(),
            false => arguments.systems.is_empty() || arguments.systems.contains(&system.name),
        };
        for mode in system.modes.iter().filter(|_| is_asked) {
            let is_known =
                wanted.iter().any(|(known, scenario)| known.system().name == system.name && scenario.mode == mode.name);
            if is_known || !arguments.modes.is_empty() && !arguments.modes.contains(&mode.name) {
                continue;
            }
            let scenario = Scenario {
                nodes: Some(arguments.nodes),
                clients: arguments.clients,
                stop_ms,
                // Even the fastest clients are busy until the last fault has ended.
                operations: (!pairing.has_open_load()).then_some(operations as usize),
                ..Scenario::new(&system.name, &mode.name)
            };
            let strategies = strategies(arguments, &system.name, mode)?;
            // Under a constant load, only the last mode has all the policies that a service needs during a rollout.
            let usual = if pairing.has_open_load() { system.modes.last() } else { system.modes.first() };
            if !arguments.rollout.is_empty() && arguments.modes.is_empty() && Some(mode) != usual {
                continue;
            }
            for rollout in strategies {
                let scenario = scenario.clone().with_rollout(rollout);
                pairing.draw(&scenario, 0)?;
                wanted.push((pairing, scenario));
            }
        }
    }
    match wanted.is_empty() {
        true if !arguments.rollout.is_empty() => Err(CliError(
            "nothing to compare: none of these modes has several versions and supports --rollout".to_owned(),
        )),
        true => Err(CliError("nothing to compare: none of these systems has any of these modes".to_owned())),
        false => Ok(wanted),
    }
}
