//! Draws short plans in which anomalies are likely: few keys, many reads, and long faults.

use rand::RngExt;
use serde_json::json;
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::chance::Seed;
use shakedown_engine::faults::{ClockJump, EmptyCache, FaultKind, HALVES, Partition, Pause};
use shakedown_engine::plan::{Fault, Moment, Plan};
use shakedown_engine::scenario::Scenario;
use shakedown_system::{ComparedUnder, ModeInfo};

use super::trial::{REGISTERS, Trial};

/// Draws a plan with these kinds of faults. The seed also chooses the workload and the size of the cluster.
pub fn draw(trial: &Trial<'_>, faults: &[&'static str], seed: u64) -> Option<Plan> {
    let pairings = plainest(trial);
    let (pairing, round) = (*pairings.get(seed as usize % pairings.len())?, seed / pairings.len() as u64);
    let is_open = pairing.has_open_load();
    // Runs of an open load are long, and differ little between seeds.
    if is_open && round >= 2 {
        return None;
    }
    let scenario = Scenario {
        nodes: Some(trial.least_nodes() + if is_open || round % 5 >= 3 { 2 } else { 0 }),
        clients: 6,
        operations: (!is_open).then_some(40),
        stop_ms: 1_500,
        faults: Some(faults.to_vec()),
        heal_all: true,
        ..Scenario::new(trial.system, &trial.mode.name)
    };
    let mut plan = pairing.draw(&scenario, seed).ok().filter(|plan| plan.faults.is_empty() == faults.is_empty())?;
    if let (Some(fault), 0) = (aimed_fault(trial.mode, &plan, faults), round % 2) {
        plan.faults = vec![fault];
    }
    if !is_open {
        concentrate(&mut plan, [1, 2, 8][round as usize % 3]);
    }
    Some(plan)
}

/// The workloads that decide the most guarantees, and whose runs are the easiest to read.
fn plainest<'a>(trial: &Trial<'a>) -> Vec<&'a dyn Pairing> {
    let first = REGISTERS.iter().chain(&["list-append"]).find_map(|name| trial.pairing(name));
    let plainest: Vec<&dyn Pairing> = first.into_iter().chain(trial.pairing("set")).collect();
    if plainest.is_empty() { trial.pairings().collect() } else { plainest }
}

/// The textbook case of a kind of fault, which random schedules seldom hold for long enough.
fn aimed_fault(mode: &ModeInfo, plan: &Plan, faults: &[&str]) -> Option<Fault> {
    let (at, first) = (|at_ms| Moment::At { at_ms }, &plan.nodes[0]);
    let (begins, lasts_ms, fault) = match (faults, mode.compared_under) {
        (["partition"], under) => {
            let isolated = match under {
                ComparedUnder::Failovers { role } | ComparedUnder::Pauses { role, .. } => role,
                _ => mode.roles.iter().copied().find(|role| *role == "leader").unwrap_or(first),
            };
            let sides = vec![vec![isolated.to_owned(), HALVES[1].to_owned()]];
            (at(plan.stop_ms / 4), plan.stop_ms * 2 / 3, FaultKind::Partition(Partition { sides }))
        }
        (["clock-jump"], _) => {
            (at(0), plan.stop_ms, FaultKind::ClockJump(ClockJump { nodes: vec![first.clone()], by_ms: -1_500 }))
        }
        (["pause"], ComparedUnder::Pauses { role, after }) => {
            let begins = Moment::On { on: after.to_owned(), node: None, nth: 2, plus_ms: plan.seed % 8 };
            (begins, 450, FaultKind::Pause(Pause { nodes: vec![role.to_owned()] }))
        }
        (["empty-cache"], _) => {
            (at(plan.stop_ms / 4), plan.stop_ms / 5, FaultKind::EmptyCache(EmptyCache { nodes: plan.nodes.clone() }))
        }
        _ => return None,
    };
    Some(Fault { id: 0, seed: plan.seed, begins, lasts_ms, fault })
}

/// Puts the operations on a few registers, or makes half of them reads of the set.
fn concentrate(plan: &mut Plan, keys: u64) {
    let mut chance = Seed(plan.seed).stream("reads");
    let has_keys = REGISTERS.contains(&&*plan.workload);
    if has_keys {
        plan.parameters["keys"] = keys.into();
    }
    // Longer pauses keep the clients busy until the faults end.
    let stretch = if plan.faults.is_empty() { 1 } else { 3 };
    for step in plan.clients.iter_mut().flat_map(|client| &mut client.operations) {
        step.after_ms *= stretch;
        if has_keys {
            step.operation["key"] = chance.random_range(0..keys).into();
        } else if plan.workload == "set" && chance.random_bool(0.5) {
            step.operation = json!({"f": "read"});
        }
    }
}

/// Names a node for each operation. A client that draws its nodes draws others once an operation is removed, which
/// stops the reduction early.
pub fn pinned(plan: &Plan, seed: u64) -> Plan {
    let (mut pinned, mut chance) = (plan.clone(), Seed(seed).stream("nodes"));
    for step in pinned.clients.iter_mut().flat_map(|client| &mut client.operations) {
        step.operation["at"] = plan.nodes[chance.random_range(0..plan.nodes.len())].clone().into();
    }
    pinned
}
