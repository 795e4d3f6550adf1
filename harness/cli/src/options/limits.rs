//! The limits of a run's size, for options, suites and plans. `docs/reference/campaigns.md` states them.

use shakedown_simulator::plan::{MAX_NODES, Plan};

use crate::output::CliError;

const MAX_CLIENTS: u64 = 1_000;
const MAX_OPERATIONS_OF_CLIENT: u64 = 1_000_000;
const MAX_OPERATIONS: u64 = 10_000_000;
/// A drawn plan of an hour has about 8,000.
const MAX_FAULTS: u64 = 100_000;
const HOUR_MS: u64 = 3_600_000;
/// The parameters of workloads that count objects. The final reads visit every object.
const OBJECTS: [&str; 6] = ["keys", "carts", "threads", "orders", "pairs", "group"];
const MAX_OBJECTS: u64 = 1_000_000;

/// Checks options before a plan is drawn. Clap has checked some of them, but not those of a suite file.
pub(crate) fn check_options(nodes: Option<u32>, clients: u32, operations_of_client: u64) -> Result<(), CliError> {
    let numbers = [
        ("nodes", nodes.map_or(1, u64::from), MAX_NODES as u64),
        ("clients", u64::from(clients), MAX_CLIENTS),
        ("operations", operations_of_client, MAX_OPERATIONS_OF_CLIENT),
    ];
    if let Some((name, number, most)) = numbers.into_iter().find(|(_, number, most)| !(1..=*most).contains(number)) {
        return Err(CliError(format!("{name} = {number}: expected 1 to {most}")));
    }
    at_most("operations of all clients together", u64::from(clients) * operations_of_client, MAX_OPERATIONS)
}

/// Checks a plan from a file. [`Plan::validate`] checks the nodes, the phases and each fault.
pub(crate) fn check_plan(plan: &Plan) -> Result<(), CliError> {
    at_most("clients", plan.clients.len() as u64, MAX_CLIENTS)?;
    at_most("operations of all clients together", plan.operations() as u64, MAX_OPERATIONS)?;
    at_most("faults", plan.faults.len() as u64, MAX_FAULTS)?;
    at_most("branch.at_ms", plan.branch.map_or(0, |branch| branch.at_ms), HOUR_MS)?;

    // A plan of programs reserves long times, which its run skips.
    let longest_pause_ms = HOUR_MS.max(plan.stop_ms);
    for (number, client) in plan.clients.iter().enumerate() {
        let steps = &client.operations;
        at_most(&format!("clients[{number}].operations"), steps.len() as u64, MAX_OPERATIONS_OF_CLIENT)?;
        if let Some((nth, step)) = steps.iter().enumerate().max_by_key(|(_, step)| step.after_ms) {
            at_most(&format!("clients[{number}].operations[{nth}].after_ms"), step.after_ms, longest_pause_ms)?;
        }
    }
    let objects = |name: &str| plan.workload.parameters[name].as_u64().unwrap_or(0);
    OBJECTS.into_iter().try_for_each(|name| at_most(&format!("workload.parameters.{name}"), objects(name), MAX_OBJECTS))
}

fn at_most(what: &str, found: u64, most: u64) -> Result<(), CliError> {
    if found > most { Err(CliError(format!("{what}: found {found}, expected at most {most}"))) } else { Ok(()) }
}
