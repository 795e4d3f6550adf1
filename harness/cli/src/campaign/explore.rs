//! `shakedown explore`: tries every order of events in a small cluster.

use std::path::PathBuf;

use crate::built_in::explore::scope::Scope;
use crate::built_in::explore::search::{Coverage, Found};
use crate::built_in::explore::{Explorer, explorers, judged, scopes};
use clap::Args;
use comfy_table::{Table, presets};
use serde_json::json;
use shakedown_engine::campaign;
use shakedown_results::store::directory;
use shakedown_system::ModeInfo;

use crate::options::list::unknown;
use crate::options::selection::system_and_mode;
use crate::output::{CliError, Status, print};

#[derive(Args)]
pub(crate) struct ExploreArguments {
    /// The system, alone or with a mode: raft-kv, raft-kv/log
    system: String,
    /// The mode of the system [default: all modes that can be explored]
    #[arg(long)]
    mode: Option<String>,
    /// Plant a defect; a violation is expected
    #[arg(long, value_name = "NAME")]
    defect: Option<String>,
    /// Maximum number of states in each part of the search
    #[arg(long, default_value_t = 2_000_000, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    states: u32,
    /// Directory for the run that shows a violation in the simulated network
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
}

/// Searches the requested modes of a system, and reports the first violation of each.
pub(crate) fn explore(arguments: &ExploreArguments, json: bool) -> Result<Status, CliError> {
    let explorers = explorers();
    let names: Vec<&str> = explorers.iter().map(|explorer| explorer.system().name.as_str()).collect();
    let (name, mode) = system_and_mode(&arguments.system, arguments.mode.as_deref())?;
    let explorer = explorers
        .iter()
        .find(|explorer| explorer.system().name == name)
        .ok_or_else(|| unknown("system to explore", name, &names))?;
    let system = explorer.system();

    let defect_named = |name: &String| {
        let names: Vec<&str> = system.defects.iter().map(|defect| defect.name).collect();
        system.defects.iter().find(|defect| defect.name == name).ok_or_else(|| unknown("defect", name, &names))
    };
    let defect = arguments.defect.as_ref().map(defect_named).transpose()?;

    // Without a requested mode, a defect selects its own.
    let explored = || system.modes.iter().filter(|mode| explorer.explores(mode));
    let asked = mode.or(defect.map(|defect| defect.mode));
    let modes: Vec<_> = explored().filter(|mode| asked.is_none_or(|asked| asked == mode.name)).collect();
    if modes.is_empty() {
        let known: Vec<&str> = explored().map(|mode| mode.name.as_str()).collect();
        return Err(unknown("mode to explore", asked.unwrap_or_default(), &known));
    }

    let mut status = Status::Held;
    for mode in modes {
        if let Some((scope, found)) = search(&**explorer, mode, arguments, json) {
            status = Status::Broken;
            report(&**explorer, mode, arguments, (scope, &found), json)?;
        } else if !json && let Some(defect) = defect {
            print(format_args!("the planted bug {} was not found; --states N searches further", defect.name));
        }
    }
    Ok(status)
}

/// Searches all scopes of a mode until a violation is found, and prints the extent of each search.
fn search(
    explorer: &dyn Explorer,
    mode: &ModeInfo,
    arguments: &ExploreArguments,
    json: bool,
) -> Option<(&'static Scope, Found)> {
    let system = &explorer.system().name;
    if !json {
        let claims = match &judged(&mode.claims)[..] {
            [] => "invariants only, since single steps can break none of its guarantees".to_owned(),
            claims => claims.join(", "),
        };
        print(format_args!("{system} {}, judged by: {claims}", mode.name));
    }

    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["disturbances", "states", "moves", "depth", "searched"]);
    let mut violation = None;
    for scope in scopes(mode) {
        let max_states = arguments.states as usize;
        let Coverage { worlds, moves, depth, is_complete, found } =
            explorer.explore(&mode.name, arguments.defect.as_deref(), scope, max_states);

        if json {
            print(json!({
                "schema": "shakedown/explore/1", "system": system, "mode": mode.name, "defect": arguments.defect,
                "scope": scope.summary, "states": worlds, "moves": moves, "depth": depth, "complete": is_complete,
                "violation": found.as_ref().map(|found| &found.wrong),
                "steps": found.as_ref().map(|found| &found.story),
            }));
        } else {
            let searched = match (&found, is_complete) {
                (Some(_), _) => "violation",
                (None, true) => "completely",
                (None, false) => "in part",
            };
            let [worlds, moves, depth] = [worlds.to_string(), moves.to_string(), depth.to_string()];
            table.add_row([scope.summary.to_owned(), worlds, moves, depth, searched.to_owned()]);
        }

        violation = found.map(|found| (scope, found));
        if violation.is_some() {
            break;
        }
    }

    if !json {
        print(table);
    }
    violation
}

/// Prints a violation, and writes the run that shows it in the simulated network.
fn report(
    explorer: &dyn Explorer,
    mode: &ModeInfo,
    arguments: &ExploreArguments,
    (scope, found): (&Scope, &Found),
    json: bool,
) -> Result<(), CliError> {
    if !json {
        print(format_args!("violation: {}", found.wrong));
        found.story.iter().for_each(|line| print(format_args!("  {line}")));
    }
    match explorer.replay(&mode.name, arguments.defect.as_deref(), scope, found) {
        Some(mut run) => {
            let _root = directory::prepare(&arguments.out)?;
            run.save(&arguments.out, &campaign::replay)?;
            if !json {
                print(format_args!("to replay it in the simulated network: {}", run.record.replay));
            }
        }
        None if !json => print("no plan was found that reproduces it in the simulated network"),
        None => {}
    }
    Ok(())
}
