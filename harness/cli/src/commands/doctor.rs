//! `shakedown doctor`: checks that runs are deterministic.

use std::path::Path;
use std::process::Command;

use clap::Args;
use serde_json::json;
use shakedown_built_in::pairings_with;
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::determinism::{self, Diagnosis};

use super::selection::{ScenarioArguments, wanted};
use super::{CliError, Status, print};

#[derive(Args)]
pub(super) struct DoctorArguments {
    #[command(flatten)]
    what: ScenarioArguments,
    /// The seed of the plan
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed: u64,
}

pub(super) fn doctor(arguments: &DoctorArguments, json: bool) -> Result<Status, CliError> {
    let pairings = pairings_with(arguments.what.named_mode().as_slice())?;
    let mut status = Status::Held;
    for (pairing, scenario) in wanted(&arguments.what, &pairings)? {
        let plan = pairing.draw(&scenario, arguments.seed)?;
        let Diagnosis { judged, differs } = determinism::diagnose(&pairing, plan, elsewhere)?;
        let record = &judged.record;
        if differs.is_some() {
            status = Status::Differs;
        }
        if json {
            print(
                json!({"schema": "shakedown/doctor/1", "run": record.run, "events_hash": record.events_hash, "differs": differs}),
            );
            continue;
        }
        let same = format!(
            "the same in two runs here and in one in another process ({} events)",
            judged.execution.trace.len()
        );
        print(format_args!("{}: {}", record.run, differs.unwrap_or(same)));
    }
    Ok(status)
}

/// The command that runs a plan in another process.
fn elsewhere(plan: &Path, out: &Path) -> std::io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("replay").arg(plan).arg("--out").arg(out);
    Ok(command)
}
