//! Tests of quorum-cache under faults: every mode satisfies its claims and shows the anomalies that it allows, and the
//! planted defects are found.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use shakedown_engine::catalogue::{Pairing, pair};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{
    ClockJump, Crash, Delay, FaultKind, Kill, OneWay, Partition, PowerLoss, Reconfigure, Remove, SlowLink, Way, Wipe,
};
use shakedown_simulator::plan::{ClientPlan, Fault, Step};
use shakedown_simulator::search::Scenario;
use shakedown_systems::QuorumCache;
use shakedown_workloads::{Counter, Registers, Set, Workload};

use crate::defect_search::{
    Pinned, Planted, assert_claims_hold, at, find_all, find_documented, find_pinned, names, run, serving,
};

const NAME: &str = "quorum-cache";

#[test]
fn the_claims_of_every_mode_hold_in_short_runs() {
    assert_claims_hold(NAME, &["registers", "set", "cart"], 0..3);
}

#[test]
fn a_planted_defect_is_found_and_the_run_without_it_passes() {
    let planted = Planted {
        defect: "stamp-from-clock",
        mode: "abd",
        workload: "registers",
        faults: vec!["clock-jump"],
        nodes: None,
        breaks: "linearizable",
        seeds: 0..12,
    };
    find_all(NAME, vec![planted]);
}

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    for (workload, seeds) in
        [("registers", 3), ("registers-with-deletes", 3), ("cart", 2), ("counter", 2), ("comments", 1), ("set", 1)]
    {
        let pairing = serving(NAME, workload);
        for mode in &pairing.system().modes {
            let scenario = Scenario { stop_ms: 4_000, ..Scenario::new(NAME, &mode.name) };
            for record in run(&*pairing, &scenario, 0..seeds, false) {
                assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
                assert!(record.recovered);
                record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
            }
        }
    }
    let marks = [
        "write-missed-replica",
        "replica-repaired",
        "replica-caught-up",
        "hint-stored",
        "hint-replayed",
        "siblings",
        "cache-hit",
        "fill-lost",
        "client-switched-nodes",
        "recovered-from-disk",
    ];
    for mark in marks {
        assert!(reach.get(mark).is_some_and(|times| *times > 0), "{mark} was never reached: {reach:?}");
    }
}

/// Each defect with the faults that it needs, the guarantee that it breaks, and the number of seeds within which it
/// must be found.
#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    type Row = (&'static str, &'static str, &'static str, &'static [&'static str], &'static str, u64);
    let rows: [Row; 9] = [
        ("cas-as-read-then-write", "abd", "kv", &["delay"], "linearizable", 12),
        ("stamp-from-clock", "abd", "registers", &["clock-jump"], "linearizable", 12),
        ("repair-with-first-answer", "abd", "registers", &["delay", "loss"], "linearizable", 40),
        ("late-tombstone-wins", "abd", "registers-with-deletes", &["delay", "loss"], "linearizable", 60),
        ("ring-views-disjoint", "abd", "registers", &["remove", "reconfigure"], "linearizable", 20),
        ("hints-count-in-strict", "hints-extra", "registers", &["partition"], "stable-answers", 100),
        ("tie-keeps-local", "lww", "registers", &[], "eventual", 20),
        ("actor-ids-collide", "dvv-siblings", "set", &["crash"], "writes-kept", 12),
        ("actor-counter-reused", "dvv-siblings", "set", &["wipe"], "writes-kept", 12),
    ];
    let planted = rows.into_iter().map(|(defect, mode, workload, faults, breaks, within)| Planted {
        defect,
        mode,
        workload,
        faults: faults.to_vec(),
        nodes: None,
        breaks,
        seeds: 0..within,
    });
    find_all(NAME, planted.collect());
}

fn pinned(pairing: Box<dyn Pairing>, mode: &str, nodes: u32, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(nodes), stop_ms: 3_000, ..Scenario::new(NAME, mode) };
    Pinned { pairing, scenario, lost: None, faults }
}

/// With more keys, each value stays unchanged for longer.
fn on_keys(workload: Registers, keys: u32) -> Box<dyn Pairing> {
    pair::<QuorumCache, _>(workload.with_parameters(&json!({ "keys": keys })).expect("the parameters are valid"))
}

/// Drops all messages from one node to the others.
fn one_way(id: u32, at_ms: u64, lasts_ms: u64, from: &str, to: &[&str]) -> Fault {
    at(id, at_ms, lasts_ms, FaultKind::OneWay(OneWay { from: names(&[from]), to: names(to) }))
}

/// At intervals, writes of one node reach only one replica. A read there returns the write, and the next one elsewhere
/// doesn't.
fn one_home() -> Vec<Fault> {
    (0..20).map(|id| one_way(id, 500 + 120 * u64::from(id), 60, "n4", &["n2", "n3", "n5"])).collect()
}

/// Defects that need faults at exact times, each with a plan that provides them.
#[test]
#[ignore = "long"]
fn rare_defects_are_found_by_pinned_plans_and_runs_without_them_pass() {
    let n3_dies = |at_ms| vec![at(0, at_ms, 2_000, FaultKind::Kill(Kill { nodes: names(&["n3"]) }))];
    let with_deletes = |keys| on_keys(Registers::with_deletes(), keys);
    // The replicas of the workload's only set, and the nodes that replace them.
    let (homes, others) = (names(&["n2", "n4", "n5"]), names(&["n1", "n3"]));
    let rows = vec![
        ("no-write-back", pinned(serving(NAME, "registers"), "abd", 5, one_home())),
        // The nodes that only hold hints for a write crash before the replicas return.
        (
            "hints-in-memory",
            pinned(
                serving(NAME, "set"),
                "sloppy",
                5,
                vec![
                    at(0, 600, 900, FaultKind::Partition(Partition { sides: vec![homes, others.clone()] })),
                    at(1, 1_300, 0, FaultKind::Crash(Crash { nodes: others })),
                ],
            ),
        ),
        // One node misses deletions, for longer than tombstones are kept or until Merkle trees are compared.
        ("tombstone-reaped-early", pinned(with_deletes(64), "abd", 3, n3_dies(500))),
        ("tree-blind-to-deletes", pinned(with_deletes(64), "r1-w1", 3, n3_dies(300))),
        // A hint is delivered only after the value has been deleted and its tombstone removed.
        ("hint-outlives-tombstone", {
            let mut pinned = pinned(with_deletes(256), "abd", 3, vec![one_way(0, 300, 4_000, "n1", &["n3"])]);
            (pinned.scenario.stop_ms, pinned.scenario.clients) = (5_000, 8);
            pinned
        }),
    ];
    find_pinned(rows, 40);
}

#[test]
fn a_late_cache_fill_is_found() {
    let scenario = |defect: Option<&str>| Scenario {
        defect: defect.map(str::to_owned),
        nodes: Some(5),
        clients: 12,
        stop_ms: 3_000,
        faults: Some(vec!["reorder"]),
        ..Scenario::new(NAME, "near-cache-invalidate")
    };
    let registers = serving(NAME, "registers");
    let verdict = |defect| run(&*registers, &scenario(defect), 5..6, false)[0].verdict;
    assert_eq!((verdict(Some("late-fill")), verdict(None)), (VerdictWord::Invalid, VerdictWord::Valid));
}

/// Plans with chosen operations, for defects that need a few messages in one exact order.
#[test]
fn late_messages_are_ignored() {
    let write = |value: i64| json!({"f": "write", "key": 7, "value": value});
    let (read, delete) = (json!({"f": "read", "key": 7}), json!({"f": "delete", "key": 7}));
    // Only n3 has the second write, and it loses its disk before the others receive it.
    let lost_disk = vec![
        one_way(0, 429, 100, "n1", &["n4"]),
        one_way(1, 429, 80, "n1", &["n2"]),
        one_way(2, 415, 200, "n2", &["n5"]),
        at(3, 433, 2, FaultKind::Wipe(Wipe { nodes: names(&["n3"]) })),
    ];
    let writes = vec![(125, write(1)), (294, write(2))];
    let then_n5_reads = vec![writes, vec![], vec![], vec![], vec![(525, read.clone())]];
    // Messages that store values at n3 arrive three seconds late.
    let late_store =
        vec![at(0, 302, 8, FaultKind::SlowLink(SlowLink { nodes: names(&["n3"]), by_ms: 3_000, way: Way::To }))];
    let reads = std::iter::repeat_n((5, read.clone()), 60);
    let deletes = [(300, write(1)), (100, delete), (2_700, read)].into_iter().chain(reads).collect();
    let rows = [
        ("ack-of-lost-disk", Registers::default(), lost_disk, then_n5_reads),
        ("late-store-revives", Registers::with_deletes(), late_store, vec![deletes, vec![], vec![]]),
    ];
    for (defect, workload, faults, clients) in rows {
        let nodes = clients.len() as u32;
        let mut pinned = pinned(on_keys(workload, 32), "abd", nodes, faults);
        (pinned.scenario.clients, pinned.scenario.stop_ms) = (nodes, 4_000);
        let verdict = |defect| {
            let scenario = Scenario { defect, faults: Some(Vec::new()), ..pinned.scenario.clone() };
            let mut plan = pinned.pairing.draw(&scenario, 1).expect("the plan is valid");
            (plan.latency_ms, plan.sync_ms) = ([1, 1], [0, 0]);
            plan.faults.clone_from(&pinned.faults);
            let step = |(after_ms, operation): &(u64, Json)| Step { after_ms: *after_ms, operation: operation.clone() };
            let chosen = clients.iter().map(|steps| ClientPlan { operations: steps.iter().map(step).collect() });
            plan.clients = chosen.collect();
            pinned.pairing.run(plan).expect("the plan is valid").record.verdict
        };
        assert_eq!(verdict(Some(defect.to_owned())), VerdictWord::Invalid, "{defect} is not found");
        assert_eq!(verdict(None), VerdictWord::Valid, "without {defect}");
    }
}

#[test]
fn the_first_write_of_a_run_needs_its_quorum_too() {
    let pairing = serving(NAME, "registers");
    let defect = Some("hints-count-in-strict".to_owned());
    let scenario = Scenario { defect, nodes: Some(3), ..Scenario::new(NAME, "hints-extra") };
    let mut plan = pairing.draw(&scenario, 0).expect("the plan is valid");

    let sides = vec![names(&["n1"]), names(&["n2"]), names(&["n3"])];
    plan.faults = vec![at(0, 0, 1_000, FaultKind::Partition(Partition { sides }))];
    let write = Step { after_ms: 5, operation: json!({"f": "write", "key": 0, "value": 1}) };
    plan.clients = vec![ClientPlan { operations: vec![write] }];

    let anomalies = pairing.run(plan).expect("the plan is valid").record.anomalies;
    assert!(anomalies.iter().any(|anomaly| anomaly.sentence.contains("for 1 of 3 replicas")), "{anomalies:?}");
}

/// A write asks the next replica for its stamp before the handover, and gets too old a stamp if that answer counts later.
#[test]
fn an_answer_counts_only_in_its_own_ring() {
    find_documented("answer-of-old-ring", "linearizable");
}

/// Two nodes acknowledge writes that the third misses, and then the third is the only one left.
#[test]
#[ignore = "long"]
fn the_last_remaining_node_has_all_acknowledged_writes() {
    let unheard = OneWay { from: names(&["n1", "n3"]), to: names(&["n2"]) };
    let alone = Reconfigure { members: names(&["n2"]) };
    let faults = vec![at(0, 300, 1_100, FaultKind::OneWay(unheard)), at(1, 900, 900, FaultKind::Reconfigure(alone))];
    for (mode, workload) in [("abd", "registers"), ("dvv-siblings", "set")] {
        let pinned = pinned(serving(NAME, workload), mode, 3, faults.clone());
        for seed in 0..6 {
            let record = pinned.run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode}, seed {seed}: {:?}", record.anomalies.first());
        }
    }
}

/// All nodes lose power before they have stored anything. They are still new then, and have no data to recover.
#[test]
fn a_cluster_that_fails_at_its_first_start_works_later() {
    for at_ms in [1, 2, 4] {
        let faults = vec![at(0, at_ms, 5, FaultKind::PowerLoss(PowerLoss { nodes: names(&["n1", "n2", "n3"]) }))];
        let record = pinned(serving(NAME, "registers"), "abd", 3, faults).run(None, at_ms).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "{at_ms} ms: {:?}", record.anomalies.first());
        assert!(record.operations.ok > 100, "{at_ms} ms: {:?}", record.operations);
    }
}

/// An operator removes a dead machine from the ring, and the remaining nodes restore three copies of everything.
#[test]
fn an_operator_removes_a_dead_node() {
    let dies = at(0, 300, 3_000, FaultKind::Kill(Kill { nodes: names(&["n2"]) }));
    let removed = at(1, 600, 2_000, FaultKind::Remove(Remove { nodes: names(&["n2"]) }));
    let pinned = pinned(serving(NAME, "registers-with-deletes"), "abd", 4, vec![dies, removed]);
    for seed in 0..4 {
        let judged = pinned.run(None, seed);
        assert_eq!(judged.record.verdict, VerdictWord::Valid, "{seed}: {:?}", judged.record.anomalies.first());
        let is_done = judged.trace().into_iter().any(|line| {
            let is = |field: &str, value: &str| line.fields.get(field).and_then(Json::as_str) == Some(value);
            line.event == "operated" && is("command", "remove") && !line.fields.contains_key("error")
        });
        assert!(is_done, "seed {seed}: n2 is still a member");
    }
}

/// Each mode under faults that break a guarantee it doesn't give. The checker must report the anomaly, and the run must
/// pass.
#[test]
#[ignore = "long"]
fn modes_show_the_anomalies_they_allow() {
    let delay = || vec![at(0, 200, 2_700, FaultKind::Delay(Delay { at_most_ms: 60 }))];
    let skew = || vec![at(0, 200, 2_700, FaultKind::ClockJump(ClockJump { nodes: names(&["n1"]), by_ms: -1_000 }))];
    let cut =
        || vec![at(0, 600, 900, FaultKind::Partition(Partition { sides: vec![names(&["n1"]), names(&["n2", "n3"])] }))];
    type Row = (&'static str, fn() -> Box<dyn Pairing>, Vec<Fault>, &'static str);
    let rows: [Row; 10] = [
        ("r1-w1", || serving(NAME, "registers"), one_home(), "linearizable"),
        ("r2-w2", || serving(NAME, "registers"), one_home(), "linearizable"),
        // A node with a slow clock writes after an acknowledged write, but with an older timestamp.
        ("read-repair-blocking", || serving(NAME, "registers"), skew(), "linearizable"),
        ("lww", || serving(NAME, "registers"), skew(), "read-your-writes"),
        // Two concurrent read-then-write increments lose one.
        ("abd", || pair::<QuorumCache, _>(Counter::default()), Vec::new(), "linearizable"),
        ("lww", || pair::<QuorumCache, _>(Set), Vec::new(), "writes-kept"),
        ("sloppy", || pair::<QuorumCache, _>(Registers::default()), cut(), "read-your-writes"),
        ("dvv-siblings", || pair::<QuorumCache, _>(Registers::default()), delay(), "linearizable"),
        ("near-cache-ttl", || serving(NAME, "registers"), Vec::new(), "read-your-writes"),
        ("near-cache-invalidate", || serving(NAME, "registers"), cut(), "linearizable"),
    ];
    let mut missing = Vec::new();
    for (mode, pairing, faults, breaks) in rows {
        let nodes = if faults.len() > 1 { 5 } else { 3 };
        let pinned = pinned(pairing(), mode, nodes, faults);
        let seed = (0..40)
            .find(|seed| pinned.run(None, *seed).record.anomalies.iter().any(|anomaly| anomaly.breaks == breaks));
        eprintln!("{mode}: {breaks} is broken at seed {seed:?}");
        missing.extend(seed.is_none().then_some((mode, breaks)));
    }
    assert!(missing.is_empty(), "not broken in 40 seeds: {missing:?}");
}

#[test]
fn a_single_node_keeps_its_only_disk() {
    let pairing = serving(NAME, "registers");
    let damages = |nodes| {
        let scenario = Scenario { nodes: Some(nodes), operations: Some(1), ..Scenario::new(NAME, "abd") };
        let mut faults = (0..60).flat_map(|seed| pairing.draw(&scenario, seed).unwrap().faults);
        faults.any(|fault| shakedown_simulator::search::is_damaging(fault.kind().name()))
    };
    assert_eq!([1, 3].map(damages), [false, true]);
}
