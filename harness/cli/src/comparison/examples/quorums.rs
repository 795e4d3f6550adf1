//! The textbook violations of a store with N replicas, which random faults seldom produce in a large cluster.
//!
//! ```text
//!   disjoint quorums   W nodes take a write │ the client joins the other nodes, and reads     needs R + W ≤ N
//!   partial write      one node takes a write │ a quorum with it reads │ one without it reads   needs R < N
//!   lost write         a write │ a later write at a slow clock │ a read
//! ```
//!
//! Client 0 asks `n1` first, and client 1 asks `n2`.

use serde_json::{Value as Json, json};
use shakedown_checkers::Level;
use shakedown_simulator::faults::{CLIENTS, ClockJump, FaultKind, Partition};
use shakedown_simulator::plan::{Details, EndingPlan, Fault, Onset, SearchSetting};
use shakedown_system::Mechanism;

use super::kept::{Clients, Kept};
use super::trial::Trial;
use crate::comparison::guarantees::table::{BOUND_MS, WRITES_KEPT};

/// A pause after which a read that misses a write also breaks the bound on staleness.
const LONG_PAUSE_MS: u64 = BOUND_MS + 50;

/// The length of a break in a partition: enough for a read, and shorter than the interval of anti-entropy.
const BREAK_MS: u64 = 20;

/// The starts of that break, after a write that succeeds at once and after one that times out. They are spread, so that
/// some of the breaks lie between two rounds of anti-entropy.
const BREAKS_AT_MS: [u64; 6] = [250, 270, 290, 50, 70, 90];

/// The plans for a mode with replicas, the plainest first. Each comes with the guarantee that it aims at.
pub(crate) fn plans(trial: &Trial<'_>) -> Vec<(&'static str, Kept)> {
    let Some(copies) = trial.mode.properties.copies else { return Vec::new() };
    let nodes = trial.least_nodes();

    let mut plans = Vec::new();
    // With more nodes than replicas, `n1` stores only some of the keys.
    for key in 0..if copies < nodes as usize { 4 } else { 1 } {
        if let Some(Mechanism::Quorums { write: writers }) = trial.design.mechanism
            && writers < nodes
        {
            // A client tries nodes at random, so it finds a small side only with some seeds.
            let seeds = 0..u64::from(4 * nodes / (nodes - writers));
            let plan = disjoint_quorums(trial, key, writers);
            plans.extend(seeds.map(|seed| (Level::ReadYourWrites.name(), Kept { seed, ..plan.clone() })));
        }
        plans.extend(BREAKS_AT_MS.map(|at_ms| (Level::MonotonicReads.name(), partial_write(trial, key, at_ms))));
    }

    plans.extend([Level::Linearizable.name(), WRITES_KEPT].map(|aim| (aim, lost_write(trial))));
    plans.push((Level::Sequential.name(), lost_write_in_order(trial)));
    plans
}

fn disjoint_quorums(trial: &Trial<'_>, key: u32, writers: u32) -> Kept {
    let stop_ms = 1_200;
    let faults = vec![partition(0, names(1..=writers), 0, 100), with_clients(trial, writers, 100, stop_ms)];
    kept(trial, key + 1, stop_ms, faults, vec![vec![write(10, key, 1), read(LONG_PAUSE_MS, key)]])
}

fn partial_write(trial: &Trial<'_>, key: u32, break_at_ms: u64) -> Kept {
    let stop_ms = 800;
    let before = partition(0, names(1..=1), 0, break_at_ms);
    let after = with_clients(trial, 1, break_at_ms + BREAK_MS, stop_ms);
    kept(trial, key + 1, stop_ms, vec![before, after], vec![vec![write(10, key, 1), read(10, key), read(100, key)]])
}

/// The write of client 1 is lost, since the clock of its node is behind.
fn lost_write(trial: &Trial<'_>) -> Kept {
    let clients = vec![vec![write(10, 0, 1), read(100, 0)], vec![write(50, 0, 2)]];
    kept(trial, 1, 200, vec![slow_clock()], clients)
}

/// Like [`lost_write`], and a second key proves the order of the operations without real time.
fn lost_write_in_order(trial: &Trial<'_>) -> Kept {
    let reader = vec![write(10, 0, 1), read(0, 1), read(130, 1), read(0, 0)];
    let writer = vec![write(60, 1, 2), write(0, 0, 3), write(0, 1, 4)];
    kept(trial, 2, 200, vec![slow_clock()], vec![reader, writer])
}

fn write(after_ms: u64, key: u32, value: i64) -> (u64, Json) {
    (after_ms, json!({"f": "write", "key": key, "value": value}))
}

fn read(after_ms: u64, key: u32) -> (u64, Json) {
    (after_ms, json!({"f": "read", "key": key}))
}

fn slow_clock() -> Fault {
    let fault = FaultKind::ClockJump(ClockJump { nodes: names(2..=2), by_ms: -1_500 });
    Fault { id: 0, seed: 0, begins: Onset::At { at_ms: 0 }, lasts_ms: 150, fault }
}

fn names(numbers: impl Iterator<Item = u32>) -> Vec<String> {
    numbers.map(|number| format!("n{number}")).collect()
}

fn partition(id: u32, side: Vec<String>, at_ms: u64, until_ms: u64) -> Fault {
    let fault = FaultKind::Partition(Partition { sides: vec![side] });
    Fault { id, seed: 0, begins: Onset::At { at_ms }, lasts_ms: until_ms - at_ms, fault }
}

/// Separates the first nodes, which hold the write, from the other nodes and the clients.
fn with_clients(trial: &Trial<'_>, holders: u32, at_ms: u64, until_ms: u64) -> Fault {
    let mut side = names(holders + 1..=trial.least_nodes());
    side.push(CLIENTS.to_owned());
    partition(1, side, at_ms, until_ms)
}

fn kept(trial: &Trial<'_>, keys: u32, stop_ms: u64, faults: Vec<Fault>, clients: Vec<Vec<(u64, Json)>>) -> Kept {
    Kept {
        system: trial.system.to_owned(),
        modes: Vec::new(),
        workload: "registers".to_owned(),
        parameters: json!({"keys": keys}),
        details: Details::default(),
        search: SearchSetting::default(),
        ending: EndingPlan { probes_first: true, ..EndingPlan::default() },
        seed: 0,
        nodes: trial.least_nodes(),
        stop_ms,
        branch: None,
        faults,
        clients: Clients::Listed(clients),
    }
}
