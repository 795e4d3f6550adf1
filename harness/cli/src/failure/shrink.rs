//! `shakedown shrink`: reduces a failing run to a minimal reproduction.

use std::cell::LazyCell;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use serde_json::json;
use shakedown_engine::campaign;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::reproduce::{Effort, Reduction, Repetitions};
use shakedown_processes::Programs;
use shakedown_results::store::directory;
use shakedown_results::{RunRecord, VerdictWord};

use super::replay::{Found, find, report_error};
use crate::options::real;
use crate::output::help::HelpLayout;
use crate::output::interrupts::{STATUS_OF_INTERRUPT, on_interrupt};
use crate::output::progress::Activity;
use crate::output::{CliError, Status, print, print_line, warn, warn_if_unlinked};

const SCHEMA: &str = "shakedown/shrink/1";

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

#[derive(Args)]
#[command(
    section("Real processes", &["times", "system", "bin"])
)]
pub(crate) struct ShrinkArguments {
    /// `latest`, the directory of a failing run, its name under --out, or a plan.json
    run: PathBuf,
    /// Directory of the runs, where the smaller run is written too
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
    /// Number of smaller plans to try; the smallest one found is kept. Servers get at most 20, Maelstrom's nodes 50, and simulated programs a tenth
    #[arg(long, default_value_t = 1_000, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Number of parallel runs [default: the number of cores; 5 for Maelstrom's nodes]. A simulated result does not depend on it
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,
    /// For real processes: the number of runs that measure how often a plan fails
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    times: u32,
    #[command(flatten)]
    programs: Programs,
}

pub(crate) fn run(arguments: &ShrinkArguments, json: bool) -> Result<Status, CliError> {
    let Found { file, plan, pairing } = find(&arguments.run, &arguments.out, &arguments.programs)?;
    on_interrupt(|| {
        if INTERRUPTED.swap(true, Ordering::SeqCst) {
            std::process::exit(STATUS_OF_INTERRUPT);
        }
        warn("interrupted: keeping the smallest plan so far");
    });

    let threads = arguments.jobs.map_or_else(|| pairing.reproducer().usual_jobs(), |jobs| jobs as usize);
    let effort = Effort { runs: arguments.runs as usize, threads, work: None, interrupted: Some(&INTERRUPTED) };
    let repetitions = Repetitions::new(arguments.times as usize, &real::print_progress);

    let activity = LazyCell::new(|| Activity::reducing(&plan));
    let reduction = pairing.reduce(plan.clone(), effort, repetitions, &|operations| activity.left(operations));
    drop(activity);

    let status = match reduction {
        Ok(Reduction::Reduced { mut run, original }) => {
            let original = folder_of(&original, &file, &arguments.out);
            keep(&mut run, original.as_deref(), &arguments.out, json)?;
            Ok(Status::Broken)
        }
        Ok(Reduction::NoFailure(record)) if pairing.is_real() && has_failed_before(&record, &file) => {
            let causes = "its programs or their environment have changed, or it does not repeat";
            print_no_run(&format!("the recorded run failed, but this one did not: {causes}. Try `replay`"), json);
            Ok(Status::Undecided)
        }
        Ok(Reduction::NoFailure(record)) => {
            print_no_run(&format!("{}  {}: there is nothing to shrink", record.verdict.heading(), record.run), json);
            Ok(if record.verdict == VerdictWord::Valid { Status::Held } else { Status::Undecided })
        }
        Ok(Reduction::NotReproduced) => {
            let times = arguments.times;
            let reason = format!("the plan failed 0 of {times} times, so there is nothing to shrink; try more --times");
            print_no_run(&reason, json);
            Ok(Status::Undecided)
        }
        Err(error) => report_error(error, &file),
    }?;

    if INTERRUPTED.load(Ordering::SeqCst) {
        std::process::exit(STATUS_OF_INTERRUPT);
    }
    Ok(status)
}

fn has_failed_before(run: &RunRecord, file: &Path) -> bool {
    let recorded = file.parent().and_then(|folder| directory::read_record(folder).ok());
    recorded.is_some_and(|recorded| recorded.run == run.run && recorded.verdict == VerdictWord::Invalid)
}

/// The directory that holds this very run. The plan's `file` may be a copy, or may have been edited since its run.
fn folder_of(run: &RunRecord, file: &Path, out: &Path) -> Option<PathBuf> {
    let is_same = |kept: &RunRecord| kept.run == run.run && kept.events_hash == run.events_hash;

    let beside = Path::new(".").join(file.parent()?);
    if directory::read_record(&beside).is_ok_and(|kept| is_same(&kept)) {
        return Some(beside);
    }
    directory::find(out, &run.run, is_same)?.directory.map(PathBuf::from)
}

/// Saves and prints a reduced run.
fn keep(run: &mut JudgedRun, original: Option<&Path>, out: &Path, json: bool) -> Result<(), CliError> {
    let _root = directory::prepare(out)?;
    let folder = run.save(out, &campaign::replay)?;
    if let Some(original) = original {
        warn_if_unlinked(directory::link_reduction(original, &folder));
    }

    if json {
        print(json!({"schema": SCHEMA, "run": serde_json::to_value(&run.record)?}));
        return Ok(());
    }

    print(run.finding(crate::output::program()));
    print_line(format_args!("Report  {}/report.html", folder.display()));
    if let Some(repetitions) = run.record.repetitions() {
        print(format_args!("the shrunk plan {repetitions}"));
    }
    Ok(())
}

fn print_no_run(reason: &str, json: bool) {
    if json {
        print(json!({"schema": SCHEMA, "run": null}));
    } else {
        print(reason);
    }
}
