//! `shakedown doctor`: checks that runs are deterministic, and the same in both networks.

use std::path::Path;
use std::process::Command;

use clap::Args;
use serde_json::json;
use shakedown_engine::campaign::determinism::{self, Diagnosis, Recorded};
use shakedown_engine::catalogue::{Deployed, JudgedRun, Network, Pairing};
use shakedown_simulator::search::Scenario;

use crate::options::selection::{ScenarioArguments, wanted};
use crate::output::help::HelpLayout;
use crate::output::{CliError, Status, print};

#[derive(Args)]
#[command(
    mut_arg("system", |system| system.help("A built-in system, alone or with a mode: raft-kv, raft-kv/log")),
    mut_arg("workload", |workload| workload.help("The operations that clients invoke [default: as for `run`]")),
    mut_arg("faults", |faults| faults.help("The kinds of faults to inject, as for `run`")),
    section("Cluster", &["nodes", "regions", "rtt", "network"]),
    section("Load and faults", &["clients", "operations", "time", "rollout", "heal_all"]),
    section("Only for `run`", &["system_file", "claim"])
)]
pub(crate) struct DoctorArguments {
    #[command(flatten)]
    what: ScenarioArguments,
    /// The seed of the plan
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed: u64,
}

pub(crate) fn doctor(arguments: &DoctorArguments, json: bool) -> Result<Status, CliError> {
    let pairings = crate::options::real::pairings(&arguments.what.modes(), arguments.what.origin().as_slice())?;
    pairings.iter().try_for_each(|pairing| crate::options::real::refuse(&**pairing, "doctor"))?;
    let mut status = Status::Held;
    for (pairing, scenario) in wanted(&arguments.what, &pairings)? {
        let plan = pairing.draw(&scenario, arguments.seed)?;
        let Diagnosis { judged, differs } = determinism::diagnose(&pairing, plan, elsewhere)?;
        let differs = match differs {
            None => in_other_network(&pairing, &scenario, &judged)?,
            differs => differs,
        };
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
            "the same in two runs here, in another process, and in the other network ({} events)",
            judged.execution.trace.len()
        );
        print(format_args!("{}: {}", record.run, differs.unwrap_or(same)));
    }
    Ok(status)
}

/// Repeats a run in the other network, and describes the first difference.
fn in_other_network(pairing: &Deployed<'_>, scenario: &Scenario, run: &JudgedRun) -> Result<Option<String>, CliError> {
    let (name, other) = Network::ALL.into_iter().find(|(_, other)| *other != pairing.network()).unwrap_or_default();
    let pairing = pairing.clone().with_network(other);
    let again = pairing.run(pairing.draw(scenario, run.plan.seed)?)?;
    let differs = Recorded::new(run).differs_from(&Recorded::new(&again));
    Ok(differs.map(|difference| format!("with --network {name}, {difference}")))
}

/// The command that runs a plan in another process.
fn elsewhere(plan: &Path, out: &Path) -> std::io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("replay").arg(plan).arg("--out").arg(out);
    Ok(command)
}
