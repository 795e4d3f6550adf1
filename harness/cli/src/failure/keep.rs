//! `shakedown keep`: turns a failing run into a file that later campaigns run first.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use shakedown_checkers::parallel;
use shakedown_engine::campaign::Job;
use shakedown_engine::failure::kept::{FOLDER, Keeper};
use shakedown_processes::Programs;
use shakedown_simulator::search::Scenario;

use super::kept;
use super::replay::{Found, find};
use crate::options::real;
use crate::output::{CliError, Status, print, print_line, warn};

/// The seeds that show with which other anomalies an accepted one occurs.
const SEEDS: u64 = 40;

#[derive(Args)]
pub(crate) struct KeepArguments {
    /// `latest`, the directory of a failing run, its name under --out, or a plan.json. With --accept, also a kept failure
    run: PathBuf,
    /// Accept the failure for this reason: runs with only its anomalies no longer fail a campaign
    #[arg(long, value_name = "REASON")]
    accept: Option<String>,
    /// Directory of the kept failures
    #[arg(long, default_value = FOLDER, value_name = "DIR")]
    regressions: PathBuf,
    /// Directory of the runs
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    programs: Programs,
}

pub(crate) fn keep(arguments: &KeepArguments, json: bool) -> Result<Status, CliError> {
    let Found { file, plan, pairing } = find(&arguments.run, &arguments.out, &arguments.programs)?;

    let mut workloads = real::pairings(&[&plan.system.mode], &[]).unwrap_or_default();
    workloads
        .retain(|other| other.system().name == plan.system.name && other.system().mode(&plan.system.mode).is_some());
    let scenario =
        &Scenario { defect: plan.system.defect.clone(), ..Scenario::new(&plan.system.name, &plan.system.mode) };
    let mut ordinary = Vec::new();
    for pairing in &workloads {
        ordinary.extend((0..SEEDS).map(|seed| Job {
            pairing: &**pairing,
            scenario,
            seed,
            keep: false,
            is_probed: false,
        }));
    }

    if arguments.accept.is_some() && !pairing.is_real() {
        warn(format_args!("running {} seeds, to see in which other ways this failure shows", ordinary.len()));
    }

    let keeper = Keeper { pairing: &*pairing, ordinary: &ordinary, effort: kept::effort(parallel::cores()) };
    let kept = keeper.keep(&file, &arguments.regressions, arguments.accept.as_deref())?;
    if json {
        let file = kept.path.display().to_string();
        print(json!({"schema": "shakedown/keep/1", "file": file, "accepted": kept.failure.accepted}));
    } else {
        kept.receipt().into_iter().for_each(print_line);
    }
    Ok(Status::Held)
}
