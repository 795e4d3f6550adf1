//! `shakedown replay --stop-at`: stops simulated programs, and runs the user's command beside one of them.

use std::path::Path;
use std::sync::Arc;

use shakedown_engine::catalogue::Pairing;
use shakedown_processes::{StopAt, Stopped, stop_and_visit};
use shakedown_results::explain::diagram::PlaceOfStep;
use shakedown_results::store::directory;
use shakedown_results::visible;
use shakedown_simulator::plan::Plan;

use super::replay::Stopping;
use crate::options::durations::exact_milliseconds;
use crate::options::list::unknown;
use crate::output::{CliError, Status, warn};

const SHELL: &str = r#"exec "${SHELL:-/bin/sh}""#;

/// `recorded` is the directory of the run whose page numbers the steps.
pub(super) fn stop(
    pairing: &dyn Pairing,
    plan: Plan,
    recorded: Option<&Path>,
    stop_at: &str,
    Stopping { node, exec, .. }: &Stopping,
) -> Result<Status, CliError> {
    if !pairing.is_real() || !pairing.repeats() {
        return Err(CliError("--stop-at is for runs of simulated programs (--simulate)".to_owned()));
    }

    let place = place(stop_at, recorded)?;
    let nodes = plan.nodes.clone();
    let node = match (node.clone().or(place.node), &nodes[..]) {
        (Some(node), _) if nodes.contains(&node) => node,
        (Some(node), _) => return Err(unknown("node", &node, &Vec::from_iter(nodes.iter().map(String::as_str)))),
        (None, [only]) => only.clone(),
        (None, _) => return Err(CliError(format!("name one of the nodes with --node: {}", nodes.join(", ")))),
    };

    let at = place.position.map_or(StopAt::Time(place.at), StopAt::Position);
    let line = exec.clone().unwrap_or_else(|| SHELL.to_owned());
    let visit = move |stopped: &Stopped<'_>| {
        describe(stopped);
        // Ctrl-C is for the command.
        signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::default())?;
        stopped.command(&line).status()
    };

    let visits = stop_and_visit(pairing, plan, at, &[node], visit);
    for status in visits.map_err(|problem| format!("--stop-at {}: {problem}", visible(stop_at)))? {
        let status = status?;
        if !status.success() && exec.is_some() {
            return Err(CliError(format!("the command of --exec failed ({status})")));
        }
    }
    Ok(Status::Held)
}

fn place(stop_at: &str, recorded: Option<&Path>) -> Result<PlaceOfStep, CliError> {
    if let Some(time_ms) = exact_milliseconds(stop_at) {
        return Ok(PlaceOfStep { at: (time_ms.round() as u64).saturating_mul(1_000_000), position: None, node: None });
    }

    let number = stop_at.parse().map_err(|_| {
        format!("--stop-at {stop_at:?}: expected a step of the report, such as 42, or a time, such as 1.25s")
    })?;
    let diagram = recorded.and_then(|folder| directory::read_explanation(folder).ok()??.diagram);
    diagram.and_then(|diagram| diagram.place_of_step(number)).ok_or_else(|| {
        CliError(format!("the story of this run has no step {number}. A time needs its unit, as in {number}ms"))
    })
}

fn describe(stopped: &Stopped<'_>) {
    warn(format_args!(
        "{} is stopped at {:.3} s. The replay ends with the command.",
        stopped.node,
        stopped.time as f64 / 1e9
    ));
    for (nth, process) in stopped.processes().iter().enumerate() {
        let variable = if nth == 0 { "$PID" } else { "    " };
        let thread =
            process.thread.map(|thread| format!(", with its last thread in $TID ({thread})")).unwrap_or_default();
        warn(format_args!("  {variable} {} {}{thread}", process.id, visible(&process.executable.to_string_lossy())));
    }
    if stopped.has_image() {
        warn("  The command has the programs of this machine. The files of the container are below $ROOT.");
    }
    if stopped.processes().is_empty() {
        warn("  It is down, so only its files are left.");
    }
}
