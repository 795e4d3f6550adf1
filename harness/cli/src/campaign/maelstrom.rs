//! `shakedown maelstrom test`: tests a node that was written for Maelstrom, with Maelstrom's flags and exit statuses.

use std::fs;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::SystemTime;

use clap::{Args, Subcommand};
use serde_json::Value as Json;
use shakedown_checkers::parallel;
use shakedown_history::internal::quoted;
use shakedown_processes::maelstrom::{Maelstrom, Options, Tested, link_latest};
use shakedown_results::record::evidence::Evidence;
use shakedown_results::{Outcomes, RunRecord, VerdictWord, plural};

use crate::options::{real, seeds};
use crate::output::help::HelpLayout;
use crate::output::{CliError, print, print_line, program, warn};

/// Maelstrom's statuses for wrong arguments, and for a test that could not be run.
pub(crate) const USAGE: u8 = 254;
const CRASHED: u8 = 255;

#[derive(Subcommand)]
pub(crate) enum MaelstromCommand {
    /// Run the nodes under a workload, and check what the clients saw
    #[command(args_override_self = true)]
    Test(Box<TestArguments>),
    /// List the reports of the stored tests. They open without a server
    Serve(ServeArguments),
}

#[derive(Args)]
pub(crate) struct ServeArguments {
    /// Directory of the results
    #[arg(long, default_value = "store", value_name = "DIR")]
    out: PathBuf,
}

#[derive(Args)]
#[command(
    brief("node_count", "Number of nodes"),
    brief("time_limit", "Length of the test"),
    brief("rate", "Requests a second"),
    brief("nemesis", "Faults"),
    brief("workload", "The challenge"),
    section("Cluster", &["nodes", "topology", "latency", "latency_dist", "nemesis_interval"]),
    section("Load", &["concurrency", "key_count", "max_txn_length", "max_writes_per_key"]),
    section("Checks", &["availability", "consistency_models", "full_recovery"]),
    section("Runs", &["seed", "seeds", "simulate", "jobs"]),
    section("Output", &["out", "log_stderr", "log_net_send", "log_net_recv"]),
    index_of_aliases()
)]
pub(crate) struct TestArguments {
    #[command(flatten)]
    options: Options,
    /// The seed of the operations and the faults [default: another one each time]
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u32>,
    /// Run the first N seeds, or those from A up to but not including B
    #[arg(long, visible_alias = "test-count", value_name = "N|A..B")]
    seeds: Option<String>,
    /// Run the nodes in simulated time, so that a seed repeats
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL")]
    simulate: Option<bool>,
    /// Number of tests at a time [default: twice the number of cores]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,
    /// Directory for the results
    #[arg(long, default_value = "store", value_name = "DIR")]
    out: PathBuf,
}

pub(crate) fn maelstrom(command: &MaelstromCommand, json: bool) -> ExitCode {
    match command {
        MaelstromCommand::Test(arguments) => test(arguments, json),
        MaelstromCommand::Serve(arguments) => list_pages(&arguments.out),
    }
}

fn list_pages(store: &Path) -> ExitCode {
    let mut tests: Vec<PathBuf> = folders_in(store).flat_map(|workload| folders_in(&workload)).collect();
    tests.sort_unstable_by(|one, other| one.file_name().cmp(&other.file_name()));

    let pages: Vec<PathBuf> = tests.iter().flat_map(|test| test.join("report.html").canonicalize()).collect();
    if pages.is_empty() {
        real::print_error(format!("{} has no report of a test: run `maelstrom test` first", store.display()));
        return ExitCode::from(CRASHED);
    }

    print("The reports need no server. Open one in a browser; the newest is last:");
    pages.iter().for_each(|page| print_line(format_args!("file://{}", page.display())));
    ExitCode::SUCCESS
}

/// Leaves out links such as `latest`.
fn folders_in(parent: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path())
}

/// Runs a test, and returns the exit status that Maelstrom would.
fn test(arguments: &TestArguments, json: bool) -> ExitCode {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let seed = arguments.seed.unwrap_or(now.subsec_micros()).into();
    let seeds = arguments.seeds.as_deref().map_or(Ok(seed..seed + 1), seeds::range);
    let time = chrono::DateTime::from_timestamp_nanos(now.as_nanos() as i64).format("%Y%m%dT%H%M%S%.3fZ").to_string();

    let status =
        match seeds.and_then(|seeds| Ok((Maelstrom::new(arguments.options.clone().with_values_of_run())?, seeds))) {
            Ok((test, seeds)) => {
                let test = test.simulated(arguments.simulate == Some(true));
                test.note_consent();
                run(&test, seeds, &time, arguments, json).map_err(|error| (CRASHED, error))
            }
            Err(error) => Err((USAGE, error)),
        };

    ExitCode::from(match status {
        Ok(VerdictWord::Valid) => 0,
        Ok(VerdictWord::Invalid) => 1,
        Ok(VerdictWord::Unknown) => 2,
        Err((status, CliError(error))) => {
            real::print_error(error);
            status
        }
    })
}

/// Runs all seeds, and reports the first test with the worst verdict.
fn run(
    test: &Maelstrom,
    seeds: Range<u64>,
    time: &str,
    arguments: &TestArguments,
    json: bool,
) -> Result<VerdictWord, CliError> {
    let count = (seeds.end - seeds.start) as usize;
    let first = seeds.start;
    let threads = arguments.jobs.map_or(2 * parallel::cores(), |jobs| jobs as usize).min(count);
    let run_seed = |seed| -> Result<SavedTest, CliError> {
        let mut tested = test.test(test.plan(format!("{time}-{seed}"), seed))?;
        tested.run.verify_repetition(test, seed == first);
        Ok(SavedTest { folder: tested.save(&arguments.out)?, tested })
    };

    let mut worst = None;
    let mut passed = 0;
    let mut evidence = Evidence::default();
    parallel::for_each(threads, seeds, run_seed, |result| {
        let severity = Severity::new(&result);
        passed += usize::from(severity.verdict == VerdictWord::Valid);
        if let Ok(SavedTest { tested, .. }) = &result {
            evidence.add(&tested.run.record);
            print_progress(&tested.run.record, count, json);
        }

        if worst.as_ref().is_none_or(|worst| Severity::new(worst) < severity) {
            worst = Some(result);
        }
        if severity.is_aborted { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });

    let SavedTest { tested, folder } = worst.ok_or("there are no seeds")??;
    link_latest(&folder)?;

    let mistake = tested.run.record.abort_reason();
    if json || mistake.is_some() {
        tested.warnings().iter().for_each(|warning| warn(format_args!("warning: {warning}")));
    }
    if let Some(mistake) = mistake {
        let log = tested.log_of_culprit().map(|log| format!("\nIts log is {}", folder.join(log).display()));
        return Err(format!("{mistake}{}", log.unwrap_or_default()).into());
    }

    if !json {
        if count > 1 {
            print(format_args!("{passed} of {count} seeds passed\n"));
        }
        report(&tested, &evidence, &arguments.out.join("latest"));
    }
    Ok(tested.run.record.verdict)
}

struct SavedTest {
    tested: Tested,
    folder: PathBuf,
}

/// The order of the fields makes an aborted test worse than any verdict.
#[derive(PartialEq, PartialOrd)]
struct Severity {
    is_aborted: bool,
    verdict: VerdictWord,
}

impl Severity {
    fn new(result: &Result<SavedTest, CliError>) -> Severity {
        match result.as_ref().map(|saved| &saved.tested.run.record) {
            Ok(record) => Severity { is_aborted: record.abort_reason().is_some(), verdict: record.verdict },
            Err(_) => Severity { is_aborted: true, verdict: VerdictWord::Invalid },
        }
    }
}

fn print_progress(record: &RunRecord, seed_count: usize, json: bool) {
    if json {
        print(serde_json::json!(record));
    } else if seed_count > 1 {
        let result = if record.abort_reason().is_some() { "error" } else { record.verdict.heading() };
        print(format_args!("seed {}: {result}", record.seed));
    }
}

/// The outcomes and the faults of a test that did not pass.
fn counts(record: &RunRecord) -> String {
    let Outcomes { ok, fail, info } = record.operations;
    let effective = record.applied_faults.iter().filter(|fault| fault.took_effect()).count();
    let faults = match record.applied_faults.len() {
        0 => "no faults".to_owned(),
        all => format!("{effective} of {} took effect", plural(all, "fault")),
    };
    format!("{ok} ok, {fail} fail, {info} info; {faults}")
}

/// `worth` is that of all seeds.
fn report(tested: &Tested, evidence: &Evidence, latest: &Path) {
    let RunRecord { system, workload, seed, verdict, claims, .. } = &tested.run.record;
    match verdict {
        VerdictWord::Valid => {
            let claims: Vec<&str> = claims.iter().map(|claim| claim.claim.as_str()).collect();
            print_line(format_args!("PASSED  {system} under {workload}: {}", claims.join(", ")));
            evidence.lines().into_iter().for_each(print);
        }
        _ => print(tested.run.finding(program())),
    }
    if *verdict == VerdictWord::Invalid {
        print_line(format_args!("Shrink  {} shrink {}", program(), quoted(&latest.display().to_string())));
    }
    match verdict {
        VerdictWord::Valid => print(format_args!("\nSeed {seed}")),
        _ => print(format_args!("\nSeed {seed}: {}", counts(&tested.run.record))),
    }

    real::repetition([&tested.run.record].into_iter()).into_iter().for_each(print);

    let results = tested.results();
    print(format_args!(
        "Messages between servers per operation: {:.2}",
        results["net"]["servers"]["msgs-per-op"].as_f64().unwrap_or(0.0)
    ));
    if let [Json::Number(median), Json::Number(most)] =
        ["0.5", "1"].map(|quantile| &results["workload"]["stable-latencies"][quantile])
    {
        print(format_args!("Stable latency: median {median} ms, maximum {most} ms"));
    }
    print_line(format_args!("Report  {}/report.html, beside results.edn and node-logs", latest.display()));
    tested.warnings().iter().for_each(|warning| print_line(format_args!("Warning: {warning}")));
    print(tested.last_words());
}
