//! Plans in which every step is chosen: the shortest demonstrations of guarantees that a mode doesn't give, and a
//! defect that needs five events in a row.

use serde_json::{Value as Json, json};
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, OneWay};
use shakedown_simulator::plan::{ClientPlan, Fault, Step};
use shakedown_simulator::search::Scenario;
use shakedown_systems::QuorumCache;
use shakedown_systems::stores::quorum_cache::ring::{Ring, VIRTUAL_NODES};
use shakedown_workloads::{Cart, Registers, Set, Workload};

use crate::defect_search::{at, names};

/// The operations of each client, with the pause before each in milliseconds.
type Script = [Vec<(u64, Json)>; 2];

/// Returns a key that is stored on the last three of five nodes. The clients contact the first two, which coordinate
/// and store no copy of it.
fn key_of_the_last_three() -> u32 {
    let ring = Ring::new(&(0..5).collect(), VIRTUAL_NODES);
    (0..)
        .find(|key| ring.preference(*key)[..3].iter().all(|home| *home >= 2))
        .expect("every node is a home of some key")
}

/// Runs a plan in which every message takes a millisecond and disks take no time, so that only the script determines
/// the result.
fn run(pairing: &dyn Pairing, mode: &str, defect: Option<&str>, faults: &[Fault], script: &Script) -> JudgedRun {
    let scenario = Scenario {
        nodes: Some(5),
        clients: 2,
        stop_ms: 3_000,
        faults: Some(Vec::new()),
        defect: defect.map(str::to_owned),
        ..Scenario::new("quorum-cache", mode)
    };
    let mut plan = pairing.draw(&scenario, 1).expect("the plan is valid");
    (plan.latency_ms, plan.sync_ms) = ([1, 1], [0, 0]);
    plan.faults = faults.to_vec();
    let step = |(after_ms, operation): &(u64, Json)| Step { after_ms: *after_ms, operation: operation.clone() };
    plan.clients = script.iter().map(|steps| ClientPlan { operations: steps.iter().map(step).collect() }).collect();
    pairing.run(plan).expect("the plan is valid")
}

/// Drops all messages from one node to the others during a time range.
fn unheard(id: u32, (from_ms, until_ms): (u64, u64), from: &str, to: &[&str]) -> Fault {
    at(id, from_ms, until_ms - from_ms, FaultKind::OneWay(OneWay { from: names(&[from]), to: names(to) }))
}

/// Separates the replicas from each other, but not from the coordinators, so that they can't exchange missed writes.
fn homes_apart() -> Vec<Fault> {
    let others = [("n3", ["n4", "n5"]), ("n4", ["n3", "n5"]), ("n5", ["n3", "n4"])];
    (0..).zip(others).map(|(id, (from, to))| unheard(id, (0, 3_000), from, &to)).collect()
}

/// A write reaches one of three replicas. A read there returns it, and a later read elsewhere doesn't.
#[test]
fn quorums_alone_do_not_give_monotonic_reads() {
    let key = key_of_the_last_three();
    let registers = Registers::default().with_parameters(&json!({"keys": key + 1})).expect("the parameters are valid");
    let pairing = pair::<QuorumCache, _>(registers);
    let write = |value: i64| json!({"f": "write", "key": key, "value": value});
    let read = || json!({"f": "read", "key": key});
    let breaks = |mode: &str, guarantee: &str, script: &Script, faults: Vec<Fault>| {
        let judged = run(&*pairing, mode, None, &[homes_apart(), faults].concat(), script);
        assert_eq!(judged.record.verdict, VerdictWord::Valid, "{mode} promises no {guarantee}");
        judged.record.anomalies.iter().any(|anomaly| anomaly.breaks == guarantee)
    };
    let half_written = unheard(10, (200, 3_000), "n1", &["n4", "n5"]);
    // The second client reads shortly after the second write, and again later.
    let others_read = [vec![(100, write(1)), (200, write(2))], vec![(700, read()), (200, read())]];
    let first_at_n3 = |others: &[&str]| unheard(11, (600, 800), "n2", others);
    let then_elsewhere = || unheard(12, (800, 3_000), "n2", &["n3"]);
    let faults = |others: &[&str]| vec![half_written.clone(), first_at_n3(others), then_elsewhere()];
    assert!(breaks("r1-w1", "monotonic-reads", &others_read, faults(&["n4", "n5"])));
    assert!(breaks("r2-w2", "monotonic-reads", &others_read, faults(&["n5"])));
    // With read repair, the repair message has to be lost too.
    let lost_repair = |from_ms| unheard(13, (from_ms, 780), "n2", &["n4"]);
    let is_broken = |from_ms| {
        let faults = [faults(&["n5"]), vec![lost_repair(from_ms)]].concat();
        breaks("read-repair-async", "monotonic-reads", &others_read, faults)
    };
    let moment = (701..712).find(|from_ms| is_broken(*from_ms));
    assert!(moment.is_some(), "repaired in time, whenever the message is lost");
    // A client reads from other replicas than those that received its write.
    let reads_itself = [vec![(100, write(1)), (200, write(2)), (500, read())], Vec::new()];
    let itself_elsewhere = unheard(11, (700, 3_000), "n1", &["n3"]);
    let heard_again = unheard(10, (200, 700), "n1", &["n4", "n5"]);
    assert!(breaks("r1-w1", "read-your-writes", &reads_itself, vec![heard_again, itself_elsewhere]));
}

/// With sloppy quorums, reads and writes may use different nodes. A client that only reaches the substitutes misses
/// what it has read before.
#[test]
fn sloppy_quorums_can_miss_earlier_reads() {
    let ring = Ring::new(&(0..5).collect(), VIRTUAL_NODES);
    // A set is a single key. The client contacts n1, which doesn't store it.
    let homes: Vec<String> = ring.preference(0)[..3].iter().map(|home| format!("n{}", home + 1)).collect();
    let homes: Vec<&str> = homes.iter().map(String::as_str).collect();
    assert!(!homes.contains(&"n1"));
    let (add, read) = (json!({"f": "add", "element": 7}), || json!({"f": "read"}));
    let script = [vec![(100, add), (200, read()), (300, read())], Vec::new()];
    let faults = [unheard(10, (450, 3_000), "n1", &homes)];
    let judged = run(&*pair::<QuorumCache, _>(Set), "sloppy", None, &faults, &script);
    assert_eq!(judged.record.verdict, VerdictWord::Valid, "it promises no more than to keep what it acknowledged");
    let reads = judged.execution.history.operations().filter(|one| one.process() == 0 && one.function() == "read");
    let seen: Vec<String> = reads.take(2).map(|read| read.result().to_string()).collect();
    assert_eq!(seen, ["[7]", "[]"]);
    let is_broken = judged.record.anomalies.iter().any(|anomaly| anomaly.breaks == "linearizable");
    assert!(is_broken, "{:?}", judged.record.anomalies);
}

/// An item is added and removed three times. Each time, another replica misses the removal, so that each replica still
/// has the item and has seen the other two remove it.
#[test]
fn an_item_whose_removal_every_replica_has_seen_stays_removed() {
    let cart = key_of_the_last_three();
    let carts = Cart::default().with_parameters(&json!({"carts": cart + 1})).expect("the parameters are valid");
    let pairing = pair::<QuorumCache, _>(carts);
    let add = || json!({"f": "add", "cart": cart, "item": 7});
    let read = || json!({"f": "read", "cart": cart});
    let remove = || json!({"f": "remove-seen", "cart": cart});
    let round = || [(300, add()), (300, read()), (10, remove())];
    let script = [[round(), round(), round()].concat(), Vec::new()];
    let missed = [(10, (400, 900), "n3"), (11, (1_050, 1_500), "n4"), (12, (1_650, 2_200), "n5")];
    let missed = missed.map(|(id, between, home)| unheard(id, between, "n1", &[home]));
    let faults = [homes_apart(), missed.to_vec()].concat();
    let planted = run(&*pairing, "crdt", Some("orset-keeps-removed"), &faults, &script);
    assert_eq!(planted.record.verdict, VerdictWord::Invalid, "the defect is not found");
    assert_eq!(planted.record.anomalies[0].name, "merges");
    assert!(planted.record.anomalies.iter().any(|anomaly| anomaly.name == "resurrected-element"));
    let without_defect = run(&*pairing, "crdt", None, &faults, &script);
    assert_eq!(without_defect.record.verdict, VerdictWord::Valid, "{:?}", without_defect.record.anomalies.first());
}
