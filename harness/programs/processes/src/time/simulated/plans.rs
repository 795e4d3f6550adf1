//! Describes a system file to the engine's search, which draws the plans of simulated programs.

use rand::seq::SliceRandom;
use shakedown_checkers::{Claim, Level};
use shakedown_simulator::plan::{DiskSpec, Plan};
use shakedown_simulator::search::programs::{Candidate, Command, Programs};
use shakedown_simulator::simulation::chance::Seed;

use crate::definition::{Choice, Definition, Role};
use crate::pairing::plans::{USUAL_FAILOVER_MS, stated_faults};
use crate::protocol::values::KEY_VALUE_WORKLOADS;
use crate::time::Draft;
use crate::workloads::served::OWN;

/// The last of this many seeds has zeros after a power loss. They are rare on real disks, and a server that refuses them shows
/// nothing else, so a default campaign ends before. The number is prime, so that these seeds meet all themes and templates.
const SEEDS_PER_ZEROS: u64 = 7;
/// The idle time after which the user's rules are judged again. Most leases of jobs have expired then.
const LATE_MS: u64 = 120_000;

pub(crate) fn draw(plan: &mut Plan, draft: &Draft<'_>) {
    if plan.workload.name == OWN {
        plan.ending.late_ms = draft.definition.converge_ms.unwrap_or(LATE_MS);
    }
    plan.workload.values.prefers_syncfs = draft.definition.has_included_server();
    for (name, values) in &draft.definition.varied {
        let drawn = value_in_turn(name, values, plan.seed);
        plan.workload.values.variables.extend(drawn.map(|value| (name.clone(), value)));
    }
    draft.workload.fill_by_search(&describe(draft, plan), plan, draft.scenario);

    let definition = draft.definition;
    let has_zeros = plan.without_zeros().is_some();
    if has_zeros && definition.zeros_after_power_loss.is_none() {
        let dependencies = definition.roles.iter().filter(|role| definition.is_dependency(role));
        let nodes = Vec::from_iter(dependencies.flat_map(|role| plan.nodes[role.among(plan.nodes.len())].to_vec()));
        plan.edit_machines(|machines| machines.nodes_without_zeros = nodes);
    }
}

/// A campaign has few seeds, so the values take turns. Each round has its own order, so that they meet all themes and the
/// values of other variables.
fn value_in_turn(name: &str, values: &[String], seed: u64) -> Option<String> {
    let count = values.len() as u64;
    let round = seed.checked_div(count)?;

    let mut order = values.to_vec();
    order.shuffle(&mut Seed(round).stream(&format!("varied/{name}")));
    order.into_iter().nth((seed % count) as usize)
}

fn describe(draft: &Draft<'_>, plan: &Plan) -> Programs {
    let Draft { definition, scenario, choices, starts, .. } = *draft;
    let nodes = &plan.nodes;
    let failover_ms = definition.failover_ms.unwrap_or(USUAL_FAILOVER_MS);
    let are_listed = stated_faults(definition, scenario).is_some();
    let is_turn_of_zeros = plan.seed % SEEDS_PER_ZEROS == SEEDS_PER_ZEROS - 1;

    Programs {
        faults: choices.iter().map(|choice| candidate(choice, definition, nodes)).collect(),
        are_listed,
        spares_unsynced: !are_listed,
        with_data: members(definition.own_servers().into_iter().filter(|role| role.has_named_volume()), nodes),
        stock: members(definition.roles.iter().filter(|role| role.is_stock() && !are_listed), nodes),
        has_sizes: KEY_VALUE_WORKLOADS.contains(&plan.workload.name.as_str()),
        // The checkers of weaker levels must know which write a read has seen, and all deletes look alike.
        may_delete: draft.mode.claims.iter().any(|claim| claim.covers(Claim::Level(Level::Linearizable))),
        serving: members([definition.serving_role()], nodes),
        leader_ms: definition.has_leader().then_some(if failover_ms > 0 { failover_ms } else { USUAL_FAILOVER_MS }),
        has_failover: failover_ms > 0 && nodes.len() > 1,
        // Our own files state it only for the sake of real time.
        fault_ms: if definition.is_included() { None } else { definition.fault_ms },
        overlap: definition.overlaps(&scenario.mode),
        timeout_ms: starts.timeout_ms().unwrap_or(definition.client.timeout_ms),
        load: starts.load(),
        clients: starts.clients,
        disk: DiskSpec {
            sync_keeps_name: definition.sync_keeps_name.unwrap_or(true),
            leaves_zeros: definition.zeros_after_power_loss.unwrap_or(is_turn_of_zeros),
        },
    }
}

fn candidate(choice: &Choice<'_>, definition: &Definition, nodes: &[String]) -> Candidate {
    let role = match choice.role {
        Some(role) => Some(members([role], nodes)),
        None => definition.usual_targets(choice.kind).map(|roles| members(roles, nodes)),
    };
    let command = choice.command.map(|(name, command)| Command {
        name: name.clone(),
        stops: command.stops(),
        is_maintenance: !command.stops() && command.undo.is_none(),
        overlaps: command.overlap,
    });
    Candidate { kind: choice.kind, role, command }
}

fn members<'a>(roles: impl IntoIterator<Item = &'a Role>, nodes: &[String]) -> Vec<String> {
    roles.into_iter().flat_map(|role| &nodes[role.among(nodes.len())]).cloned().collect()
}
