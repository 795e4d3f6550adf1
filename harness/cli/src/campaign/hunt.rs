//! `shakedown hunt`: measures the testing power of Shakedown. It searches for each planted defect in random seeds and
//! prints the cost as one line.
//!
//! Other testers can write the same JSON Lines, and `--score` prints the same table for them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use crate::built_in::{modes_of_defects, pairings_with};
use clap::Args;
use comfy_table::{CellAlignment, Table, presets};
use cpu_time::ProcessTime;
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use shakedown_checkers::parallel;
use shakedown_checkers::sorting::SharedSort;
use shakedown_engine::campaign::{self, Campaign, Job};
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::failure::shrink::shrink;
use shakedown_engine::reproduce::Effort;
use shakedown_results::{RunRecord, VerdictWord, visible};
use shakedown_simulator::search::{FaultSchedule, Rollout, Scenario};
use shakedown_system::DefectInfo;

use crate::options::durations::simulated_time;
use crate::options::list::unknown;
use crate::options::selection::{Refused, faults, nodes_for_defect, system_and_mode};
use crate::output::help::HelpLayout;
use crate::output::{CliError, Status, print};

#[derive(Args)]
#[command(
    section("Plans", &["faults", "time"]),
    section("Other testers", &["baselines", "score"])
)]
pub(crate) struct HuntArguments {
    /// The system whose defects are planted, alone or with a mode: raft-kv, raft-kv/log [default: all systems]
    system: Option<String>,
    /// Plant only these defects, comma-separated
    #[arg(long, visible_alias = "defect", value_delimiter = ',', value_name = "LIST")]
    defects: Vec<String>,
    /// The kinds of faults to inject, as for `run`; repeat the option to compare several lists
    #[arg(long, visible_alias = "nemesis", default_values_t = ["all".to_owned()], value_name = "LIST")]
    faults: Vec<String>,
    /// CPU seconds to search for each defect
    #[arg(long, default_value_t = 20, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    budget: u32,
    /// Simulated time during which clients invoke operations
    #[arg(long, visible_aliases = ["duration", "time-limit"], default_value = "6s", value_name = "D")]
    time: String,
    /// The first seed
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed: u64,
    /// Compare with baseline testers: `no-faults`, `links-alone`, `uniform` (all kinds at random times) and
    /// `on-and-off` (a few faults switched on and off). Without a list: all four
    #[arg(long, value_delimiter = ',', value_name = "LIST", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "no-faults,links-alone,uniform,on-and-off", value_parser = BASELINES.map(|tester| tester.name))]
    baselines: Vec<String>,
    /// Number of searches for each defect, each with other seeds
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeats: u32,
    /// Shrink each failure found, and report its size
    #[arg(long)]
    shrink: bool,
    /// Print the table for measurements of other testers: JSON Lines in the format of this command
    #[arg(long, value_name = "FILE", conflicts_with_all = ["system", "defects"])]
    score: Vec<PathBuf>,
}

/// The schema of [`Hunted`].
const HUNT_SCHEMA: &str = "shakedown/hunt/1";

struct Tester<'a> {
    name: &'a str,
    /// In the format of `--faults`.
    faults: &'a str,
    schedule: FaultSchedule,
}

const BASELINES: [Tester<'static>; 4] = [
    Tester { name: "no-faults", faults: "none", schedule: FaultSchedule::Bursts },
    Tester { name: "links-alone", faults: "partition,one-way,loss,delay", schedule: FaultSchedule::Uniform },
    Tester { name: "uniform", faults: "all", schedule: FaultSchedule::Uniform },
    Tester { name: "on-and-off", faults: "partition,kill,pause,clock-jump", schedule: FaultSchedule::OnAndOff },
];

/// The cost of finding one defect.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Hunted {
    schema: String,
    /// The name of the tester, or the list of faults that it used.
    tester: String,
    system: String,
    defect: String,
    /// The difficulty of the defect, from 1 to 5.
    difficulty: u8,
    /// True if a run failed and the same run without the defect passed.
    found: bool,
    /// Number of runs until the first failure, or all runs if none failed.
    runs: usize,
    /// Number of runs in which the defect took effect.
    bit: usize,
    cpu_seconds: f64,
    #[serde(default)]
    seed: Option<u64>,
    #[serde(default)]
    workload: Option<String>,
    /// The name of the anomaly in the literature.
    #[serde(default)]
    anomaly: Option<String>,
    /// The numbers of operations and faults in the smallest plan with the same failure.
    #[serde(default)]
    needs: Option<[usize; 2]>,
    /// The cost of shrinking the plan to that size.
    #[serde(default)]
    shrink_cpu_seconds: Option<f64>,
    /// The kinds of the faults in the smallest plan.
    #[serde(default)]
    kinds: Vec<String>,
}

pub(crate) fn hunt(arguments: &HuntArguments, json: bool) -> Result<Status, CliError> {
    if !arguments.score.is_empty() {
        let by_file: Vec<Vec<Hunted>> = arguments.score.iter().map(|file| read(file)).collect::<Result<_, _>>()?;
        print(table(&by_file.concat()));
        return Ok(Status::Held);
    }

    let pairings = pairings_with(&modes_of_defects())?;
    let wanted = defects(arguments, &pairings)?;
    let stop_ms = simulated_time(&arguments.time)?;

    let mut all = Vec::new();
    for tester in testers(arguments) {
        for (system, defect) in &wanted {
            let serving = pairings_of_mode(&pairings, system, defect.mode);
            let Some(first) = serving.first() else { continue };
            let scenario = scenario(*first, defect, &tester, stop_ms)?;

            for nth in 0..u64::from(arguments.repeats) {
                let first_seed = arguments.seed + nth * MAX_RUNS;
                let hunted = look_for(&serving, &scenario, *defect, tester.name, first_seed, arguments);
                if json {
                    print(serde_json::to_string(&hunted)?);
                }
                all.push(hunted);
            }
        }
    }

    if !json {
        print(table(&all));
    }
    Ok(Status::Held)
}

/// Shakedown with each list of faults, and then the requested baselines.
fn testers(arguments: &HuntArguments) -> impl Iterator<Item = Tester<'_>> {
    let ours = arguments.faults.iter().map(|faults| Tester { name: faults, faults, schedule: FaultSchedule::Bursts });
    ours.chain(BASELINES.into_iter().filter(|baseline| arguments.baselines.iter().any(|name| name == baseline.name)))
}

fn pairings_of_mode<'a>(pairings: &'a [Box<dyn Pairing>], system: &str, mode: &str) -> Vec<&'a dyn Pairing> {
    let all = pairings.iter().map(|pairing| &**pairing);
    all.filter(|pairing| pairing.system().name == system && pairing.system().mode(mode).is_some()).collect()
}

fn scenario(
    pairing: &dyn Pairing,
    defect: &DefectInfo,
    tester: &Tester<'_>,
    stop_ms: u64,
) -> Result<Scenario, CliError> {
    let system = pairing.system();
    let mode = system.mode(defect.mode).expect("the pairing was chosen for this mode");

    let scenario = Scenario {
        defect: Some(defect.name.to_owned()),
        nodes: nodes_for_defect(defect.name),
        stop_ms,
        faults: faults(tester.faults, pairing, mode, Refused::Ignored)?,
        weather: tester.schedule,
        ..Scenario::new(&system.name, defect.mode)
    };
    Ok(scenario.with_rollout(Rollout::needed_for(defect.name, system)))
}

/// The requested defects, each with its system.
fn defects(arguments: &HuntArguments, pairings: &[Box<dyn Pairing>]) -> Result<Vec<(String, DefectInfo)>, CliError> {
    let mut systems: Vec<&str> = pairings.iter().map(|pairing| pairing.system().name.as_str()).collect();
    systems.dedup();
    let (wanted, mode) = arguments.system.as_deref().map(|name| system_and_mode(name, None)).transpose()?.unzip();
    if let Some(system) = wanted.filter(|system| !systems.contains(system)) {
        return Err(unknown("system", system, &systems));
    }

    // A system occurs in several pairings, one for each workload.
    let mut all: Vec<(String, DefectInfo)> = Vec::new();
    for system in pairings.iter().map(|pairing| pairing.system()) {
        if wanted.is_none_or(|wanted| wanted == system.name) {
            let is_new = |defect: &&DefectInfo| all.iter().all(|(_, known)| known.name != defect.name);
            let new: Vec<DefectInfo> = system.defects.iter().filter(is_new).copied().collect();
            all.extend(new.into_iter().map(|defect| (system.name.clone(), defect)));
        }
    }

    if let Some(mode) = mode.flatten() {
        let modes: Vec<&str> = all.iter().map(|(_, defect)| defect.mode).collect::<BTreeSet<_>>().into_iter().collect();
        if !modes.contains(&mode) {
            return Err(unknown("mode with defects", mode, &modes));
        }
        all.retain(|(_, defect)| defect.mode == mode);
    }

    let names: Vec<&str> = all.iter().map(|(_, defect)| defect.name).collect();
    if let Some(defect) = arguments.defects.iter().find(|defect| !names.contains(&defect.as_str())) {
        return Err(unknown("defect", defect, &names));
    }
    all.retain(|(_, defect)| arguments.defects.is_empty() || arguments.defects.iter().any(|name| name == defect.name));
    Ok(all)
}

/// The limit on runs for each search. Every budget ends before this limit is reached.
const MAX_RUNS: u64 = 100_000;

/// Runs all workloads in turn, each with a new seed, until a run fails or the budget is spent.
fn look_for(
    serving: &[&dyn Pairing],
    scenario: &Scenario,
    defect: DefectInfo,
    tester: &str,
    first: u64,
    arguments: &HuntArguments,
) -> Hunted {
    let jobs: Vec<Job<'_>> = (first..first + MAX_RUNS)
        .zip(serving.iter().cycle())
        .map(|(seed, pairing)| Job { pairing: *pairing, scenario, seed, keep: false, is_probed: false })
        .collect();
    let is_spent = AtomicBool::new(false);
    let threads = parallel::cores();
    let campaign = Campaign {
        reduces_failures: false,
        out: None,
        threads,
        verify_determinism: false,
        stop_after: Some(1),
        replay: &campaign::replay,
        interrupted: &is_spent,
    };

    let mut cpu_seconds = 0.0;
    let mut triggered_runs = 0;
    let records = campaign.run(&jobs, |judged, _| {
        cpu_seconds += judged.record.seconds;
        triggered_runs += usize::from(judged.record.reach.get("defect-bit").is_some_and(|times| *times > 0));
        is_spent.store(cpu_seconds >= f64::from(arguments.budget), Ordering::Relaxed);
    });

    // A failure counts only if the same seed passes without the defect.
    let failing = records.iter().find(|record| record.verdict == VerdictWord::Invalid);
    let pairing_of = |record: &RunRecord| serving.iter().find(|pairing| pairing.workload() == record.workload).copied();
    let verdict_without_defect = failing
        .and_then(|record| verdict(pairing_of(record)?, &Scenario { defect: None, ..scenario.clone() }, record.seed));

    let shrinking_began = ProcessTime::now();
    let to_shrink = if arguments.shrink { failing } else { None };
    let shrunk_plan = to_shrink.and_then(|record| {
        let pairing = pairing_of(record)?;
        let judged = pairing.run(pairing.draw(scenario, record.seed).ok()?).ok()?;
        let shrunk = shrink(pairing, judged, Effort { runs: 1_500, threads, work: None, interrupted: None })?;
        Some(shrunk.plan)
    });

    Hunted {
        schema: HUNT_SCHEMA.to_owned(),
        tester: tester.to_owned(),
        system: scenario.system.clone(),
        defect: defect.name.to_owned(),
        difficulty: defect.difficulty,
        found: verdict_without_defect == Some(VerdictWord::Valid),
        runs: records.len(),
        bit: triggered_runs,
        cpu_seconds,
        seed: failing.map(|record| record.seed),
        workload: failing.map(|record| record.workload.clone()),
        anomaly: failing.and_then(|record| record.anomalies.first()).map(|anomaly| anomaly.name.clone()),
        shrink_cpu_seconds: shrunk_plan.as_ref().map(|_| shrinking_began.elapsed().as_secs_f64()),
        needs: shrunk_plan.as_ref().map(|plan| [plan.operations(), plan.faults.len()]),
        kinds: shrunk_plan
            .into_iter()
            .flat_map(|plan| plan.faults)
            .map(|fault| fault.kind().name().to_owned())
            .collect(),
    }
}

/// Runs a seed and returns its verdict. Returns `None` if it cannot run.
fn verdict(pairing: &dyn Pairing, scenario: &Scenario, seed: u64) -> Option<VerdictWord> {
    let judged = pairing.run(pairing.draw(scenario, seed).ok()?).ok()?;
    Some(judged.record.verdict)
}

/// Reads the measurements in a file.
fn read(file: &Path) -> Result<Vec<Hunted>, CliError> {
    let name = file.display();
    let text = std::fs::read_to_string(file).map_err(|error| CliError(format!("{name}: {error}")))?;
    let line = |(text, nth): (&str, usize)| {
        serde_json::from_str(text).map_err(|error| CliError(format!("{name}:{nth}: {error}")))
    };
    text.lines().zip(1..).filter(|(text, _)| !text.trim().is_empty()).map(line).collect()
}

/// A row for each defect and tester, and a sentence for each tester.
fn table(all: &[Hunted]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["defect", "of", "difficulty", "found by", "runs", "CPU s", "as", "needs", "shrunk in"]);
    let mut testers: IndexMap<&str, Vec<&Hunted>> = IndexMap::new();
    let mut rows: IndexMap<(&str, &str, &str), Vec<&Hunted>> = IndexMap::new();
    for hunted in all {
        testers.entry(&hunted.tester).or_default().push(hunted);
        rows.entry((&hunted.tester, &hunted.system, &hunted.defect)).or_default().push(hunted);
    }

    for ((tester, system, defect), hunts) in &rows {
        let shown = hunts.iter().find(|hunted| hunted.found).unwrap_or(&hunts[0]);
        let times =
            |count: usize| if hunts.len() > 1 { format!(" ({count} of {} times)", hunts.len()) } else { String::new() };
        let triggered_runs: usize = hunts.iter().map(|hunted| hunted.bit).sum();
        let found = match (shown.found, shown.seed) {
            (true, Some(seed)) => format!("{} seed {seed}", shown.workload.as_deref().unwrap_or_default()),
            (true, None) => "yes".to_owned(),
            (false, Some(_)) => "fails without the defect too".to_owned(),
            (false, None) if triggered_runs == 0 => "– had no effect".to_owned(),
            (false, None) => format!("– took effect in {triggered_runs}, not detected"),
        };
        let tester_prefix = if testers.len() > 1 { format!("{tester}: ") } else { String::new() };

        let cells = [
            (*defect).to_owned(),
            (*system).to_owned(),
            shown.difficulty.to_string(),
            tester_prefix + &found + &times(hunts.iter().filter(|hunted| hunted.found).count()),
            spread(hunts, |hunted| hunted.runs as f64, 0),
            spread(hunts, |hunted| hunted.cpu_seconds, 1),
            shown.anomaly.clone().unwrap_or_default(),
            shown.needs.map(|[operations, faults]| format!("{operations} op, {faults} f")).unwrap_or_default(),
            shown.shrink_cpu_seconds.map(|seconds| format!("{seconds:.1} CPU s")).unwrap_or_default(),
        ];
        table.add_row(cells.map(|cell| visible(&cell)));
    }

    // These columns hold numbers.
    for column in [2, 4, 5, 8] {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }

    let sentences: Vec<String> = testers.iter().map(|(tester, hunted)| visible(&sentence(tester, hunted))).collect();
    format!("{table}\n\n{}", sentences.join("\n"))
}

/// The median, and the range if there are several values.
fn spread(hunts: &[&Hunted], of: impl Fn(&Hunted) -> f64, decimals: usize) -> String {
    let mut values: Vec<f64> = hunts.iter().map(|hunted| of(hunted)).collect();
    values.shared_sort_by(f64::total_cmp);
    let median = values[values.len() / 2];
    match &*values {
        [least, .., most] => format!("{median:.decimals$} ({least:.decimals$} to {most:.decimals$})"),
        _ => format!("{median:.decimals$}"),
    }
}

fn sentence(tester: &str, hunted: &[&Hunted]) -> String {
    let mut times: Vec<f64> = hunted.iter().filter(|one| one.found).map(|one| one.cpu_seconds).collect();
    times.shared_sort_by(f64::total_cmp);
    let soon = times.iter().filter(|time| **time <= 10.0).count();
    let median =
        times.get(times.len() / 2).map_or(String::new(), |median| format!(", the median in {median:.1} CPU s"));
    let spent: f64 = hunted.iter().map(|one| one.cpu_seconds).sum();
    format!(
        "{tester}: {} of {} found, {soon} within 10 CPU s{median}; {spent:.0} CPU s in all",
        times.len(),
        hunted.len()
    )
}
