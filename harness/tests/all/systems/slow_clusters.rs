//! Links and disks that stay slower than a protocol's first time limit cause no livelock.

use shakedown_engine::catalogue::JudgedRun;
use shakedown_simulator::faults::{FaultKind, Remove};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{at, names, serving};

const STOP_MS: u64 = 10_000;

#[derive(Clone, Copy, Debug)]
enum Slow {
    Links { latency_ms: u64 },
    Disks { sync_ms: u64 },
}

fn run(system: &str, mode: &str, workload: &str, slow: Slow, fault: Option<FaultKind>) -> JudgedRun {
    let pairing = serving(system, workload);
    let scenario = Scenario {
        nodes: Some(3),
        clients: 1,
        operations: Some(12),
        stop_ms: STOP_MS,
        faults: Some(Vec::new()),
        heal_all: true,
        ..Scenario::new(system, mode)
    };

    let mut plan = pairing.draw(&scenario, 1).expect("the plan is valid");
    plan.faults.extend(fault.map(|fault| at(0, 100, STOP_MS, fault)));
    match slow {
        Slow::Links { latency_ms } => plan.latency_ms = [latency_ms; 2],
        Slow::Disks { sync_ms } => plan.sync_ms = [sync_ms; 2],
    }
    pairing.run(plan).expect("the plan is valid")
}

fn count(run: &JudgedRun, event: &str) -> usize {
    run.trace().iter().filter(|line| line.event == event).count()
}

#[test]
fn a_leader_is_elected_and_commits() {
    for (system, mode, slow) in [
        ("raft-kv", "log", Slow::Links { latency_ms: 170 }),
        ("raft-kv", "log", Slow::Disks { sync_ms: 170 }),
        ("paxos-kv", "multi-paxos", Slow::Links { latency_ms: 330 }),
        ("paxos-kv", "multi-paxos", Slow::Disks { sync_ms: 330 }),
    ] {
        assert!(count(&run(system, mode, "kv", slow, None), "applied") > 0, "{system} {slow:?}");
    }
}

#[test]
fn a_lock_is_acquired_and_its_clients_are_served() {
    for mode in ["lease-fenced", "quorum-lock", "stonith"] {
        for slow in [Slow::Links { latency_ms: 30 }, Slow::Links { latency_ms: 55 }, Slow::Disks { sync_ms: 110 }] {
            let record = run("lock-service", mode, "set", slow, None).record;
            assert!(record.recovered, "{mode} {slow:?}: {:?}", record.anomalies.first());
        }
    }
}

#[test]
fn an_operator_changes_the_ring() {
    let remove = FaultKind::Remove(Remove { nodes: names(&["n2"]) });
    let run = run("quorum-cache", "abd", "registers", Slow::Links { latency_ms: 20 }, Some(remove));
    assert!(count(&run, "view-changed") >= 6, "each node installs the joint view and the final one");
}
