//! Draws short plans in which anomalies are likely: few keys, many reads, and long faults.
//!
//! No operation names its node: some systems answer such a read locally, without the quorum of their mode.

use rand::RngExt;
use serde_json::json;
use shakedown_engine::catalogue::Pairing;
use shakedown_simulator::faults::{ClockDrift, ClockJump, FaultKind, HALVES, Partition, Pause};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::ComparedUnder;

use super::trial::{REGISTERS, Trial};

const CLIENTS: u32 = 6;

/// Draws a plan with these kinds of faults. The seed also chooses the workload and the size of the cluster.
pub(crate) fn draw(trial: &Trial<'_>, faults: &[&'static str], seed: u64) -> Option<Plan> {
    let pairings = plainest(trial);
    let (pairing, round) = (*pairings.get(seed as usize % pairings.len())?, seed / pairings.len() as u64);
    if pairing.has_open_load() {
        return of_open_load(trial, pairing, faults, seed);
    }
    let nodes = trial.least_nodes() + if round % 5 >= 3 { 2 } else { 0 };
    let scenario = Scenario { operations: Some(70), stop_ms: 1_500, ..trial.scenario(nodes, CLIENTS, faults) };
    let mut plan = pairing
        .draft(&scenario, seed, &Profile::default())
        .ok()
        .filter(|plan| plan.faults.is_empty() == faults.is_empty())?;
    // A kept example does not store the speeds that a seed draws.
    plan.latency_ms = [1, 3];
    plan.sync_ms = [0, 1];

    let aimed = faults.iter().zip(0..).map(|(kind, id)| aimed_fault(trial, &plan, kind, id));
    if let Some(aimed) = aimed.collect::<Option<Vec<Fault>>>().filter(|aimed| !aimed.is_empty() && round % 2 == 0) {
        plan.faults = aimed;
        // Longer pauses keep the clients busy until the faults end.
        plan.steps_mut().for_each(|step| step.after_ms *= 3);
    }
    concentrate(&mut plan, [1, 2, 8][round as usize % 3]);
    Some(plan)
}

/// Draws a plan with one fault. An overload needs the whole load, but a lost node shows the retries of a few requests.
fn of_open_load(trial: &Trial<'_>, pairing: &dyn Pairing, faults: &[&'static str], seed: u64) -> Option<Plan> {
    // These runs are long, and differ little between seeds.
    if seed >= 3 {
        return None;
    }
    if let ["empty-cache" | "burst"] = faults {
        let mut plan =
            pairing.draft(&trial.scenario(trial.least_nodes() + 2, CLIENTS, faults), seed, &Profile::default()).ok()?;
        plan.faults.truncate(1);
        return Some(plan);
    }
    let scenario = Scenario { operations: Some(40), ..trial.scenario(trial.least_nodes(), CLIENTS, &[]) };
    let plan = pairing.draft(&scenario, seed, &Profile::default()).ok()?;
    let nodes = vec![plan.nodes.iter().rev().nth(seed as usize)?.clone()];
    let fault = match faults {
        ["partition"] => FaultKind::Partition(Partition { sides: vec![nodes] }),
        ["pause"] => FaultKind::Pause(Pause { nodes }),
        _ => return None,
    };
    let faults = vec![Fault { id: 0, seed, begins: Onset::At { at_ms: 20 }, lasts_ms: 900, fault }];
    Some(Plan { faults, stop_ms: 1_000, ..plan })
}

/// The workloads that decide the most guarantees, and whose runs are the easiest to read.
fn plainest<'a>(trial: &Trial<'a>) -> Vec<&'a dyn Pairing> {
    let first = REGISTERS.iter().chain(&["list-append"]).find_map(|name| trial.pairing(name));
    let plainest: Vec<&dyn Pairing> = first.into_iter().chain(trial.pairing("set")).collect();
    if plainest.is_empty() { trial.pairings().collect() } else { plainest }
}

/// The textbook case of a kind of fault, which random schedules seldom hold for long enough.
fn aimed_fault(trial: &Trial<'_>, plan: &Plan, kind: &str, id: u32) -> Option<Fault> {
    let mode = trial.mode;
    let first = &plan.nodes[0];
    let leader = match mode.properties.compared_under {
        ComparedUnder::Failovers { role } | ComparedUnder::Pauses { role, .. } => role.to_owned(),
        _ => trial.design.elected_role.unwrap_or(first).to_owned(),
    };

    let soon = Onset::At { at_ms: plan.stop_ms / 4 };
    let long = plan.stop_ms * 2 / 3;
    let (begins, lasts_ms, fault) = match (kind, mode.properties.compared_under) {
        ("partition", _) => {
            (soon, long, FaultKind::Partition(Partition { sides: vec![vec![leader, HALVES[1].to_owned()]] }))
        }
        ("clock-drift", _) if mode.properties.drift_bound.is_none() => {
            (soon, long, FaultKind::ClockDrift(ClockDrift { nodes: vec![leader], rate: 0.2 }))
        }
        ("clock-jump", _) => (
            Onset::At { at_ms: 0 },
            plan.stop_ms,
            FaultKind::ClockJump(ClockJump { nodes: vec![first.clone()], by_ms: -1_500 }),
        ),
        ("pause", ComparedUnder::Pauses { after, .. }) => {
            let begins = Onset::On { on: after.to_owned(), node: None, nth: 2 + plan.seed as u32, plus_ms: 6 };
            (begins, 450, FaultKind::Pause(Pause { nodes: vec![leader] }))
        }
        _ => return None,
    };
    Some(Fault { id, seed: plan.seed, begins, lasts_ms, fault })
}

/// Puts the operations on a few registers, or makes half of them reads of the set.
fn concentrate(plan: &mut Plan, keys: u64) {
    let mut chance = Seed(plan.seed).stream("reads");
    let has_keys = REGISTERS.contains(&&*plan.workload.name);
    if has_keys {
        plan.workload.parameters["keys"] = keys.into();
    }
    for step in plan.clients.iter_mut().flat_map(|client| &mut client.operations) {
        if has_keys {
            step.operation["key"] = chance.random_range(0..keys).into();
        } else if plan.workload.name == "set" && chance.random_bool(0.5) {
            step.operation = json!({"f": "read"});
        }
    }
}
