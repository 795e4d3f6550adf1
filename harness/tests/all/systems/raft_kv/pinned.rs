//! Plans written by hand, for what drawn plans seldom show.

use super::NAME;
use crate::defect_search::{Pinned, at, documented, find_pinned, names, on, run, serving};
use serde_json::json;
use shakedown_engine::catalogue::pair;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{
    ClockDrift, ClockFreeze, ClockJump, Crash, Delay, Duplicate, FailingSync, FaultKind, Kill, OneWay, Partition,
    Pause, PowerLoss, Remove, Rot, SlowLink, SlowSync, Snapshot, Transfer, Way, Wipe,
};
use shakedown_simulator::plan::{ClientPlan, Fault, LASTING_MS, Step};
use shakedown_simulator::search::Scenario;
use shakedown_systems::RaftKv;
use shakedown_workloads::{Kv, Set};

/// Returns a plan with three nodes, twelve clients and these faults.
fn pinned(mode: &'static str, faults: Vec<Fault>) -> Pinned {
    let pairing = match mode {
        // In a set, a lost element stays missing.
        "follower-local" => pair::<RaftKv, _>(Set),
        // With only two keys, most stale reads are noticed.
        _ => pair::<RaftKv, _>(Kv::default().with_keys(2)),
    };
    let scenario = Scenario { nodes: Some(3), clients: 12, stop_ms: 2_000, ..Scenario::new(NAME, mode) };
    Pinned { pairing, scenario, lost: None, faults }
}

fn leader() -> Vec<String> {
    names(&["leader"])
}

/// Isolates the leader from the other nodes, but not from clients.
fn isolated() -> FaultKind {
    FaultKind::Partition(Partition { sides: vec![leader()] })
}

/// A lease is only safe if clock rates are nearly equal. A leader whose clock runs at a third of the normal rate serves
/// stale reads (thesis §6.4.1).
#[test]
#[ignore = "long"]
fn a_lease_depends_on_clock_rates() {
    let drift = |rate| {
        let slow = FaultKind::ClockDrift(ClockDrift { nodes: leader(), rate });
        pinned("lease", vec![at(0, 600, 900, slow), at(1, 620, 900, isolated())])
    };
    assert!((0..20).all(|seed| drift(0.9).verdict(None, seed) == VerdictWord::Valid));
    assert!((0..20).any(|seed| drift(0.33).verdict(None, seed) == VerdictWord::Invalid));
}

/// A node that lost its disk has forgotten its votes. If it crashes again before it has rejoined, it must still not
/// vote.
#[test]
#[ignore = "long"]
fn a_wiped_node_that_crashes_while_rejoining_asks_again() {
    let faults = vec![
        at(0, 600, 100, FaultKind::Wipe(Wipe { nodes: names(&["n1"]) })),
        // The old member has been removed, and the new one not added yet.
        on(1, ("configuration-changed", 1, None), 20, 0, FaultKind::Crash(Crash { nodes: names(&["n1"]) })),
    ];
    let pinned = pinned("follower-local", faults);
    for seed in 0..12 {
        assert_eq!(pinned.verdict(None, seed), VerdictWord::Valid, "seed {seed}");
    }
}

/// If all nodes crash before anything was written, the cluster starts again from scratch.
#[test]
fn a_cluster_recovers_when_all_nodes_crash_at_their_first_start() {
    let kill = |at_ms: u64| at(at_ms as u32, at_ms, 5, FaultKind::Kill(Kill { nodes: names(&["n1", "n2", "n3"]) }));
    for at_ms in 0..4 {
        assert_eq!(pinned("log", vec![kill(at_ms)]).verdict(None, 1), VerdictWord::Valid, "after {at_ms} ms");
    }
}

/// A cluster of two has no majority without either node, so the plans must not wipe a disk.
#[test]
#[ignore = "long"]
fn a_cluster_of_two_recovers_from_all_planned_faults() {
    let scenario = Scenario { nodes: Some(2), stop_ms: 2_000, ..Scenario::new(NAME, "log") };
    for record in run(&*serving(NAME, "kv"), &scenario, 0..30, false) {
        assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
    }
}

/// Defects that need several faults at exact times, each with a plan that provides them.
#[test]
#[ignore = "long"]
fn rare_defects_are_found_by_pinned_plans_and_runs_without_them_pass() {
    let n = |name| names(&[name]);
    let pause = |lasts_ms| at(0, 600, lasts_ms, FaultKind::Pause(Pause { nodes: leader() }));
    let transfer = |id, at_ms, to: &str| at(id, at_ms, 0, FaultKind::Transfer(Transfer { node: to.to_owned() }));
    let slow_link = |id, at_ms, lasts_ms| {
        at(id, at_ms, lasts_ms, FaultKind::SlowLink(SlowLink { nodes: leader(), by_ms: 100, way: Way::Both }))
    };
    let crash = |id, moment, plus_ms, nodes| on(id, moment, plus_ms, 0, FaultKind::Crash(Crash { nodes }));
    let snapshot = |id, node: &str| at(id, 920, 0, FaultKind::Snapshot(Snapshot { node: node.to_owned() }));
    let with_clients = |clients, pinned: Pinned| Pinned { scenario: Scenario { clients, ..pinned.scenario }, ..pinned };
    let rows = vec![
        (
            "lease-on-wall-clock",
            pinned(
                "lease",
                vec![
                    at(0, 600, 900, isolated()),
                    at(1, 605, 900, FaultKind::ClockJump(ClockJump { nodes: leader(), by_ms: -500 })),
                ],
            ),
        ),
        // The process is killed between writing the snapshot's record and its state.
        (
            "applied-index-apart",
            pinned(
                "follower-local",
                vec![
                    at(0, 300, 1_600, FaultKind::SlowSync(SlowSync { nodes: n("n1"), by_ms: 20 })),
                    on(1, ("snapshot-taken", 2, Some("n1")), 6, 200, FaultKind::Kill(Kill { nodes: n("n1") })),
                ],
            ),
        ),
        (
            "session-expiry-local",
            pinned(
                "follower-local",
                vec![at(0, 700, 600, FaultKind::ClockJump(ClockJump { nodes: n("n1"), by_ms: 5_000 }))],
            ),
        ),
        // n3 misses some entries. Then one of the two nodes that have them suffers bit rot, and the other is killed.
        (
            "rot-cut-as-torn",
            pinned(
                "log",
                vec![
                    at(0, 600, 400, FaultKind::Partition(Partition { sides: vec![n("n3")] })),
                    at(1, 800, 0, FaultKind::Rot(Rot { nodes: n("n1"), bits: 1 })),
                    at(2, 805, 0, FaultKind::Crash(Crash { nodes: n("n1") })),
                    at(3, 815, 900, FaultKind::Kill(Kill { nodes: n("n2") })),
                ],
            ),
        ),
        ("lease-counts-ticks", pinned("lease", vec![pause(280), at(1, 603, 900, isolated())])),
        (
            "lease-survives-transfer",
            pinned(
                "lease",
                vec![
                    transfer(0, 600, "n1"),
                    transfer(1, 620, "n2"),
                    on(2, ("leadership-handed-over", 1, None), 1, 700, isolated()),
                ],
            ),
        ),
        // The last acknowledgements arrive after their senders have become free to vote again.
        (
            "lease-from-ack",
            pinned(
                "lease",
                vec![
                    slow_link(0, 500, 605),
                    slow_link(1, 700, 405),
                    at(2, 900, 900, FaultKind::OneWay(OneWay { from: leader(), to: names(&["n1", "n2", "n3"]) })),
                    at(3, 1_104, 700, isolated()),
                ],
            ),
        ),
        // A new leader receives a membership change while messages are slow.
        (
            "change-before-noop",
            pinned(
                "log",
                vec![
                    at(0, 500, 1_200, FaultKind::Delay(Delay { at_most_ms: 60 })),
                    at(1, 600, 0, FaultKind::Crash(Crash { nodes: leader() })),
                    on(2, ("elected", 2, None), 0, 300, FaultKind::Remove(Remove { nodes: n("n3") })),
                ],
            ),
        ),
        // An isolated leader accepts a membership change, which is truncated when it returns. Later it leads again.
        (
            "config-survives-truncation",
            pinned(
                "log",
                vec![
                    at(0, 600, 300, isolated()),
                    at(1, 605, 900, FaultKind::Remove(Remove { nodes: n("n1") })),
                    on(2, ("configuration-truncated", 1, None), 1, 500, FaultKind::Kill(Kill { nodes: leader() })),
                ],
            ),
        ),
        // There are two candidates in one term, and a node restarts between their requests and forgets its vote.
        (
            "vote-not-persisted",
            pinned(
                "log",
                vec![
                    at(0, 0, 400, FaultKind::Delay(Delay { at_most_ms: 60 })),
                    crash(1, ("candidate", 1, None), 30, n("n3")),
                    crash(2, ("candidate", 1, None), 60, n("n3")),
                ],
            ),
        ),
        // An isolated leader appends more entries than the others commit before their next snapshot, which it then
        // receives.
        (
            "snapshot-keeps-conflict",
            with_clients(
                40,
                pinned(
                    "log",
                    vec![at(0, 600, 330, isolated()), snapshot(1, "n1"), snapshot(2, "n2"), snapshot(3, "n3")],
                ),
            ),
        ),
        // Sessions expire between two copies of a request. A list shows duplicated appends.
        (
            "lost-session-means-undone",
            Pinned {
                pairing: serving(NAME, "append"),
                ..pinned(
                    "log",
                    [
                        at(0, 500, 1_500, FaultKind::Duplicate(Duplicate { probability: 1.0 })),
                        at(1, 500, 1_500, FaultKind::Delay(Delay { at_most_ms: 40 })),
                    ]
                    .into_iter()
                    .chain((1..5).map(|nth| {
                        let jump = ClockJump { nodes: names(&["n1", "n2", "n3"]), by_ms: 5_000 };
                        at(1 + nth, 400 + 300 * u64::from(nth), 1_600, FaultKind::ClockJump(jump))
                    }))
                    .collect(),
                )
            },
        ),
        // A node loses the entries that it failed to sync when its power fails, and the other node that has them is
        // killed.
        (
            "sync-error-retried",
            pinned(
                "log",
                vec![
                    at(0, 600, 400, FaultKind::Partition(Partition { sides: vec![n("n3")] })),
                    at(1, 600, 300, FaultKind::FailingSync(FailingSync { nodes: n("n1"), probability: 0.9 })),
                    at(2, 850, 0, FaultKind::PowerLoss(PowerLoss { nodes: n("n1") })),
                    at(3, 855, 900, FaultKind::Kill(Kill { nodes: n("n2") })),
                ],
            ),
        ),
        // A leader whose timer is frozen doesn't start a new round itself.
        (
            "stale-round-confirms",
            pinned(
                "read-index",
                vec![
                    at(0, 600, 900, FaultKind::ClockFreeze(ClockFreeze { nodes: leader() })),
                    at(1, 620, 900, isolated()),
                ],
            ),
        ),
        // The old leader has the longest log and a lower term. The node with the newer term has lost the peer that
        // raised it.
        (
            "prevote-term-stuck",
            Pinned {
                lost: Some("n3"),
                ..pinned(
                    "log",
                    vec![
                        at(0, 600, 700, isolated()),
                        on(1, ("candidate", 1, Some("n2")), 0, LASTING_MS, FaultKind::Kill(Kill { nodes: n("n3") })),
                    ],
                )
            },
        ),
        // The promoted learner doesn't know about its promotion when the leader fails.
        (
            "learner-refuses-vote",
            Pinned {
                lost: Some("n1"),
                ..pinned(
                    "log",
                    vec![
                        at(0, 500, 300, FaultKind::Remove(Remove { nodes: n("n3") })),
                        on(
                            1,
                            ("learner-promoted", 1, None),
                            0,
                            60,
                            FaultKind::OneWay(OneWay { from: n("n1"), to: n("n3") }),
                        ),
                        on(2, ("learner-promoted", 1, None), 5, LASTING_MS, FaultKind::Kill(Kill { nodes: n("n1") })),
                    ],
                )
            },
        ),
    ];
    find_pinned(rows, 80);
}

/// The operations of a client, with the pause before each in milliseconds.
type Steps = Vec<(u64, serde_json::Value)>;

/// Searches for a defect under a plan with chosen faults and operations, over several seeds. The same plan must pass
/// without the defect.
fn find_with_clients(defect: &str, Pinned { pairing, scenario, faults, .. }: &Pinned, clients: &[Steps]) {
    let verdict = |defect: Option<&str>, seed| {
        let scenario = Scenario { defect: defect.map(str::to_owned), faults: Some(Vec::new()), ..scenario.clone() };
        let mut plan = pairing.draw(&scenario, seed).expect("the plan is valid");
        (plan.latency_ms, plan.sync_ms) = ([1, 1], [0, 0]);
        plan.faults.clone_from(faults);
        let planned = |steps: &Steps| {
            let steps = steps.iter().cloned().map(|(after_ms, operation)| Step { after_ms, operation });
            ClientPlan { operations: steps.collect() }
        };
        plan.clients = clients.iter().map(planned).collect();
        pairing.run(plan).expect("the plan is valid").record.verdict
    };
    let seed = (0..80).find(|seed| verdict(Some(defect), *seed) == VerdictWord::Invalid);
    eprintln!("{defect} is found at seed {seed:?}");
    let seed = seed.expect("it is found");
    assert_eq!(verdict(None, seed), VerdictWord::Valid, "without {defect} at seed {seed}");
}

fn read_at(node: &str) -> serde_json::Value {
    json!({"f": "read", "key": 0, "at": node})
}

/// A follower restarts while its read-index request is being answered. The old answer arrives before the one to its new
/// request, and doesn't cover the last write (thesis §6.4).
#[test]
fn a_restarted_follower_ignores_answers_to_earlier_read_requests() {
    let n3 = || names(&["n3"]);
    let faults = vec![
        at(0, 350, 0, FaultKind::Transfer(Transfer { node: "n1".to_owned() })),
        // The request has been sent, but not yet the answer.
        at(1, 499, 12, FaultKind::SlowLink(SlowLink { nodes: n3(), by_ms: 100, way: Way::To })),
        at(2, 512, 5, FaultKind::Kill(Kill { nodes: n3() })),
        at(3, 550, 70, FaultKind::OneWay(OneWay { from: leader(), to: n3() })),
    ];
    let write = |value| json!({"f": "write", "key": 0, "value": value});
    let clients = [vec![(450, write(1)), (90, write(2))], vec![(498, read_at("n3"))], vec![(575, read_at("n3"))]];
    find_with_clients("read-ids-reused", &pinned("read-index", faults), &clients);
}

/// Clock rates differ by as much as the lease allows. An isolated leader has received nothing since its last heartbeat,
/// and another one is elected as early as possible (thesis §6.4.1).
#[test]
fn a_lease_must_be_valid_at_the_time_of_the_read() {
    let drift =
        |id, nodes: &[&str], rate| at(id, 500, 1_000, FaultKind::ClockDrift(ClockDrift { nodes: names(nodes), rate }));
    let sides = vec![names(&["n3"]), names(&["n1", "n2"])];
    let faults = vec![
        at(0, 400, 0, FaultKind::Transfer(Transfer { node: "n3".to_owned() })),
        drift(1, &["n3"], 0.9),
        drift(2, &["n1", "n2"], 1.1),
        at(3, 700, 400, FaultKind::Partition(Partition { sides })),
    ];
    // The first writes open sessions. The second ones arrive when another node may have become leader.
    let writer = |number: u64| {
        let write = |value, node| json!({"f": "write", "key": 0, "value": value, "at": node});
        let node = if number.is_multiple_of(2) { "n1" } else { "n2" };
        vec![(550, write(2 * number, "n3")), (270 + number, write(2 * number + 1, node))]
    };
    let reader = |_| [(815, read_at("n3"))].into_iter().chain((0..20).map(|_| (0, read_at("n3")))).collect();
    let clients: Vec<Steps> = (1..=36).map(writer).chain((0..3).map(reader)).collect();
    find_with_clients("lease-on-old-time", &pinned("lease", faults), &clients);
}

/// Sessions are numbered by log index, and clients without a session use numbers of their own. A late answer to a read
/// outside a session must not be taken for one inside it.
#[test]
fn a_late_answer_is_not_taken_for_one_to_another_request() {
    let faults = json!([
        {"id": 0, "seed": 6_101_051_210_623_389_210_u64, "begins": {"at_ms": 150}, "lasts_ms": 1350, "fault": {"kind": "delay", "at_most_ms": 300}},
        {"id": 2, "seed": 585_609_572_085_044_657_u64, "begins": {"at_ms": 300}, "lasts_ms": 502,
         "fault": {"kind": "partition", "sides": [["n3"], ["n1", "n2"]]}},
        {"id": 3, "seed": 18_369_536_380_701_502_688_u64, "begins": {"at_ms": 901}, "lasts_ms": 441,
         "fault": {"kind": "partition", "sides": [["n2", "clients-1"], ["n1", "n3", "clients-2"]]}},
    ]);
    let pinned = Pinned {
        pairing: serving(NAME, "kv"),
        scenario: Scenario { nodes: Some(3), stop_ms: 1_500, ..Scenario::new(NAME, "read-index") },
        lost: None,
        faults: serde_json::from_value(faults).expect("the faults are valid"),
    };
    for seed in 30..36 {
        let record = pinned.run(None, seed).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "seed {seed}: {:?}", record.anomalies.first());
    }
}

/// A node with an empty disk is added by a leader whose membership change is truncated. The next leader doesn't know
/// about it, so the node has to ask again.
#[test]
fn a_node_whose_addition_was_truncated_asks_again() {
    let faults = json!([
        {"id": 0, "seed": 17_944_959_618_122_174_246_u64, "begins": {"at_ms": 0}, "lasts_ms": 10, "fault": {"kind": "wipe", "nodes": ["n3"]}},
        {"id": 5, "seed": 11_440_323_169_535_073_486_u64, "begins": {"at_ms": 387}, "lasts_ms": 229,
         "fault": {"kind": "partition", "sides": [["n3", "n4"], ["n1", "n2", "n5"]]}},
    ]);
    let pinned = Pinned {
        pairing: serving(NAME, "kv"),
        scenario: Scenario { nodes: Some(5), stop_ms: 1_500, ..Scenario::new(NAME, "follower-local") },
        lost: None,
        faults: serde_json::from_value(faults).expect("the faults are valid"),
    };
    for seed in [5, 17, 18, 24] {
        let record = pinned.run(None, seed).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "seed {seed}: {:?}", record.anomalies.first());
    }
}

/// Removes n2 for 300 ms besides these faults. Returns, for each attempt of the operator to add it again, true if it
/// succeeded. A removed node answers from its old log, so the run is valid only if n2 is a member in the end.
fn attempts_to_add(mut faults: Vec<Fault>, seed: u64) -> Vec<bool> {
    faults.push(at(9, 300, 300, FaultKind::Remove(Remove { nodes: names(&["n2"]) })));
    let mut pinned = pinned("follower-local", faults);
    pinned.scenario.stop_ms = 4_000;
    let judged = pinned.run(None, seed);
    assert_eq!(judged.record.verdict, VerdictWord::Valid, "seed {seed}");
    let attempts = judged.execution.trace.iter().filter(|event| event.text("command") == Some("add"));
    attempts.map(|event| event.text("error").is_none()).collect()
}

#[test]
fn a_node_that_could_not_be_added_without_a_majority_is_added_after_the_healing() {
    let crash = at(0, 550, 2_500, FaultKind::Crash(Crash { nodes: names(&["n1"]) }));
    assert!((0..4).any(|seed| attempts_to_add(vec![crash.clone()], seed) == [false, true]));
}

/// The isolated leader answers "not yet" until it steps down. Copies of these answers must not keep the operator from
/// asking its successor.
#[test]
#[ignore = "long"]
fn duplicated_answers_do_not_mislead_the_operator() {
    let duplicate = at(0, 0, 4_000, FaultKind::Duplicate(Duplicate { probability: 0.95 }));
    for seed in 0..4 {
        assert_eq!(attempts_to_add(vec![duplicate.clone(), at(1, 590, 900, isolated())], seed), [true], "seed {seed}");
    }
}

#[test]
fn a_node_that_has_discarded_its_log_is_no_founder_even_if_the_marker_is_lost() {
    let record = documented("marker-lost-while-discarding").record;
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}
