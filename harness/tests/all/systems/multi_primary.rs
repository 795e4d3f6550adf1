//! Tests of multi-primary under faults: every mode satisfies its claims and shows the anomalies that it allows, and the
//! planted defects are found.

use std::collections::BTreeMap;

use serde_json::json;
use shakedown_checkers::{Outcome, Value};
use shakedown_engine::catalogue::{Pairing, pair};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{ClockJump, CrashLoop, Delay, FaultKind, Partition};
use shakedown_simulator::plan::{ClientPlan, Fault, Step};
use shakedown_simulator::search::Scenario;
use shakedown_systems::MultiPrimary;
use shakedown_workloads::{Registers, Workload};

use crate::defect_search::{ALL, Pinned, Planted, at, find_all, find_pinned, names, run, serving};

const NAME: &str = "multi-primary";

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    for (workload, seeds) in [
        ("set", 2),
        ("counter", 2),
        ("cart", 2),
        ("registers", 3),
        ("registers-with-deletes", 2),
        ("comments", 2),
        ("kv", 2),
    ] {
        let pairing = serving(NAME, workload);
        for mode in &pairing.system().modes {
            let scenario = Scenario { stop_ms: 3_000, ..Scenario::new(NAME, &mode.name) };
            for record in run(&*pairing, &scenario, 0..seeds, false) {
                assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
                assert!(record.recovered);
                record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
            }
        }
    }
    for mark in ["conflict", "held-back", "client-switched-nodes", "recovered-from-disk"] {
        assert!(reach[mark] > 0, "{mark} was never reached: {reach:?}");
    }
}

fn pinned(pairing: Box<dyn Pairing>, mode: &'static str, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(3), clients: 12, stop_ms: 2_000, ..Scenario::new(NAME, mode) };
    Pinned { pairing, scenario, lost: None, faults }
}

/// Delays messages, so that writes of several primaries arrive in different orders.
fn delay() -> Vec<Fault> {
    vec![at(0, 200, 1_700, FaultKind::Delay(Delay { at_most_ms: 60 }))]
}

/// Each of these plans shows an anomaly that its mode permits. None of them needs a fault.
#[test]
#[ignore = "long"]
fn modes_show_the_anomalies_they_allow() {
    let rows = [
        ("lww", "set", "writes-kept"),
        ("crdt", "set", "linearizable"),
        ("causal", "set", "linearizable"),
        ("certify", "registers", "linearizable"),
    ];
    for (mode, workload, breaks) in rows {
        let pinned = pinned(serving(NAME, workload), mode, Vec::new());
        let is_seen = |seed| {
            let record = pinned.run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} at seed {seed}: {:?}", record.anomalies.first());
            record.figures["conflicts"] > 0 && record.anomalies.iter().any(|anomaly| anomaly.breaks == breaks)
        };
        assert!((0..20).any(is_seen), "{mode}: {breaks} was not broken in 20 seeds");
    }
}

/// Merging keeps every change, but no rule about their sum: two clients each see one item left and take it.
#[test]
fn merged_counters_sell_the_last_item_twice() {
    let pinned = pinned(serving(NAME, "counter"), "crdt", Vec::new());
    let scenario = Scenario { clients: 3, ..pinned.scenario };
    let mut plan = pinned.pairing.draw(&scenario, 1).expect("the plan is valid");
    // The probes after the faults change the other counters.
    let step = |after_ms, operation| Step { after_ms, operation };
    let add = |amount: i64, at: &str| json!({"f": "add", "key": 3, "amount": amount, "at": at});
    let take = |at: &str| vec![step(500, json!({"f": "read", "key": 3, "at": at})), step(0, add(-1, at))];
    plan.clients =
        [vec![step(100, add(1, "n1"))], take("n2"), take("n3")].map(|operations| ClientPlan { operations }).to_vec();
    plan.faults = vec![at(0, 400, 400, FaultKind::Delay(Delay { at_most_ms: 60 }))];
    let judged = pinned.pairing.run(plan).expect("the plan is valid");
    assert_eq!(judged.record.verdict, VerdictWord::Valid, "crdt does not claim to limit a sum");
    let reads = judged.execution.history.operations().filter(|operation| {
        operation.function() == "read" && operation.key() == Some(&Value::Int(3)) && operation.outcome() == Outcome::Ok
    });
    let seen: Vec<&Value> = reads.map(|read| read.result()).collect();
    assert_eq!(seen[..2], [&Value::Int(1), &Value::Int(1)]);
    assert!(seen.len() > 2 && seen[2..].iter().all(|value| **value == Value::Int(-1)), "{seen:?}");
}

/// The third node is cut off from the others during the whole load. Its links are so slow afterwards that it cannot
/// catch up within `recovery_ms`.
#[test]
fn a_node_that_is_still_catching_up_has_lost_no_write() {
    let pairing = serving(NAME, "counter");
    let scenario = Scenario { nodes: Some(3), faults: Some(Vec::new()), ..Scenario::new(NAME, "crdt") };
    let mut plan = pairing.draw(&scenario, 1).expect("the plan is valid");
    let add = Step { after_ms: 0, operation: json!({"f": "add", "key": 0, "amount": 1, "at": "n1"}) };
    plan.clients = vec![ClientPlan { operations: vec![add; 100] }; 40];
    plan.faults =
        vec![at(0, 0, 6_000, FaultKind::Partition(Partition { sides: vec![names(&["n1", "n2"]), names(&["n3"])] }))];
    plan.latency_ms = [30, 30];
    plan.quiet_ms = 100;
    plan.recovery_ms = 500;

    let record = pairing.run(plan).expect("the plan is valid").record;
    let verdict = |name: &str| record.claims.iter().find(|claim| claim.claim == name).map(|claim| claim.verdict);
    assert_eq!(verdict("eventual"), Some(VerdictWord::Invalid), "{:?}", record.claims);
    assert_eq!(verdict("strong-convergence"), Some(VerdictWord::Invalid), "{:?}", record.claims);
    assert_eq!(verdict("writes-kept"), Some(VerdictWord::Unknown), "{:?}", record.claims);
    assert!(record.anomalies.iter().all(|anomaly| anomaly.breaks != "writes-kept"));
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    // With many keys, the last conflict of some key is between a write and a delete.
    let deletes = Registers::with_deletes().with_parameters(&json!({ "keys": 32 })).expect("the parameters are valid");
    let set_back = ClockJump { nodes: names(&["n1"]), by_ms: -1_000 };
    let alone = Partition { sides: vec![names(&["n1"]), names(&["n2", "n3"])] };
    // The other nodes lack the latest increments, so the node still has them in its log whenever it restarts.
    let restarted_alone = vec![
        at(0, 300, 2_500, FaultKind::Partition(alone)),
        at(1, 600, 2_100, FaultKind::CrashLoop(CrashLoop { nodes: names(&["n1"]), every_ms: 80 })),
    ];
    let mut replayed = pinned(serving(NAME, "counter"), "crdt", restarted_alone);
    replayed.scenario.stop_ms = 3_000;
    // Most writes come from every third client. With four nodes, each node has one of them.
    let mut deleted = pinned(pair::<MultiPrimary, _>(deletes), "lww", delay());
    deleted.scenario.nodes = Some(4);
    let rows = vec![
        ("one-side-wins", deleted),
        (
            "stamp-ignores-seen",
            pinned(serving(NAME, "registers"), "lww", vec![at(0, 1_100, 500, FaultKind::ClockJump(set_back))]),
        ),
        ("delta-replayed", replayed),
        ("reads-not-certified", pinned(serving(NAME, "set"), "certify", Vec::new())),
    ];
    find_pinned(rows, 20);
    // This one needs a long series of events, so its plans are drawn.
    let ignored = Planted {
        defect: "dependency-ignored",
        mode: "causal",
        workload: "comments",
        faults: ALL.to_vec(),
        nodes: None,
        breaks: "causal-convergence",
        seeds: 100..140,
    };
    find_all(NAME, vec![ignored]);
}
