//! Tests of the transactional store under faults: every mode satisfies its claims and shows the anomalies that it
//! allows, and the planted defects are found.

use std::collections::BTreeMap;

use serde_json::json;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{
    Delay, DiskFull, FaultKind, Kill, LateMessage, Loss, OneWay, Partition, PowerLoss, SlowSync,
};
use shakedown_simulator::plan::{ClientPlan, Fault, Step};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{
    Pinned, Planted, assert_claims_hold, at, find_all, find_documented, find_pinned, names, on, run, serving,
};

const NAME: &str = "two-phase-commit";

fn scenario(mode: &str) -> Scenario {
    Scenario { stop_ms: 2_500, ..Scenario::new(NAME, mode) }
}

#[test]
fn the_claims_of_every_mode_hold_in_short_runs() {
    assert_claims_hold(NAME, &["list-append"], 0..3);
}

/// No workload draws such transactions.
#[test]
fn a_transaction_reads_its_own_writes_in_every_mode() {
    let pairing = serving(NAME, "list-append");
    for mode in &pairing.system().modes {
        let calm = Scenario { faults: Some(Vec::new()), clients: 1, operations: Some(1), ..scenario(&mode.name) };
        let mut plan = pairing.draw(&calm, 1).expect("the plan is valid");
        let operation = json!({"txn": [{"append": [0, 7]}, {"append": [1, 8]}, {"r": 0}, {"r": 1}]});
        plan.clients = vec![ClientPlan { operations: vec![Step { after_ms: 1_000, operation }] }];

        let judged = pairing.run(plan).expect("the plan is valid");
        let first = judged.execution.history.operations().next().expect("it has run");
        assert_eq!(first.outcome(), shakedown_checkers::Outcome::Ok, "{}", mode.name);
        assert_eq!(judged.record.verdict, VerdictWord::Valid, "{}: {:?}", mode.name, judged.record.anomalies);
    }
}

#[test]
fn a_planted_defect_is_found_and_the_run_without_it_passes() {
    let planted = Planted {
        defect: "prepared-not-durable",
        mode: "presumed-abort",
        workload: "list-append",
        faults: vec!["kill", "crash"],
        nodes: None,
        breaks: "strict-serializable",
        seeds: 0..12,
    };
    find_all(NAME, vec![planted]);
}

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    // Some runs complete few operations, because all links are slow throughout.
    let (mut runs, mut succeeded) = (0, 0);
    for mode in &serving(NAME, "list-append").system().modes {
        for (seed, workload) in (0..).zip(["list-append", "list-append", "bank", "rw-register"]) {
            let pairing = serving(NAME, workload);
            // The bank workload can't check read committed.
            if pairing.system().mode(&mode.name).is_none() {
                continue;
            }
            let record = &run(&*pairing, &scenario(&mode.name), seed..seed + 1, false)[0];
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.recovered && record.operations.ok > 0, "{} {:?}", record.run, record.operations);
            (runs, succeeded) = (runs + 1, succeeded + record.operations.ok);
            assert!(record.figures["commitments"] > 0 && record.figures["forced-writes"] > 0, "{:?}", record.figures);
            record.reach.iter().for_each(|(mark, times)| *reach.entry(mark.clone()).or_default() += times);
        }
    }
    assert!(succeeded > 100 * runs, "{succeeded} in {runs} runs");
    for mark in ["all-voted", "in-doubt", "recovered-prepared", "gave-way", "took-over"] {
        assert!(reach[mark] > 0, "{mark} was never reached: {reach:?}");
    }
}

/// Anomalies that a mode allows appear without any fault, under their names from the literature.
#[test]
#[ignore = "long"]
fn modes_show_the_anomalies_they_allow() {
    let rows = [
        // Two transactions each read what the other writes (Berenson et al. 1995).
        ("mvcc-snapshot", "write-skew", "G2-item"),
        ("late-locks", "write-skew", "G2-item"),
        // A read sees half of a transaction (Bailis et al. 2014).
        ("unlocked-reads", "list-append", "non-monotonic-read"),
        ("unlocked-reads", "write-skew", "lost-update"),
    ];
    for (mode, workload, anomaly) in rows {
        let quiet = Scenario { faults: Some(Vec::new()), ..scenario(mode) };
        let is_seen = |seed| {
            let record = &run(&*serving(NAME, workload), &quiet, seed..seed + 1, false)[0];
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            record.anomalies.iter().any(|seen| seen.name == anomaly && !seen.claimed)
        };
        assert!((0..6).any(is_seen), "{mode} {workload}: no {anomaly} in 6 seeds");
    }
}

/// Returns a plan with three nodes, the list-append workload and these faults.
fn pinned(mode: &'static str, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(3), stop_ms: 2_000, ..Scenario::new(NAME, mode) };
    Pinned { pairing: serving(NAME, "list-append"), scenario, lost: None, faults }
}

fn cut_off(node: &str) -> FaultKind {
    FaultKind::Partition(Partition { sides: vec![names(&[node])] })
}

/// A participant that doesn't wait for its coordinator may decide differently (AC1). Heuristic decisions cause this
/// directly, and three-phase commit when an isolated node is taken for dead (Skeen 1981).
#[test]
#[ignore = "long"]
fn participants_that_decide_alone_may_break_atomicity() {
    let cuts = || vec![at(0, 500, 500, cut_off("n3")), at(1, 1_300, 500, cut_off("n2"))];
    for (mode, is_claimed) in [("heuristic", false), ("three-phase", true)] {
        let pinned = pinned(mode, cuts());
        let is_broken = |seed| {
            let anomalies = pinned.run(None, seed).record.anomalies;
            anomalies.iter().any(|anomaly| anomaly.sentence.contains("AC1") && anomaly.claimed == is_claimed)
        };
        assert!((0..20).any(is_broken), "{mode}: AC1 held in 20 seeds");
    }
    let waits = pinned("presumed-abort", cuts());
    assert!((0..6).all(|seed| waits.verdict(None, seed) == VerdictWord::Valid));
}

/// A coordinator with a slow disk is killed after all have voted and before it decides. If it alone decides, the
/// participants hold their locks until it returns. Modes with consensus continue without it.
#[test]
#[ignore = "long"]
fn participants_block_until_their_coordinator_returns() {
    let dies = || {
        vec![
            at(0, 300, 1_600, FaultKind::SlowSync(SlowSync { nodes: names(&["n1"]), by_ms: 20 })),
            on(1, ("all-voted", 20, Some("n1")), 5, 1_000, FaultKind::Kill(Kill { nodes: names(&["n1"]) })),
        ]
    };
    let blocked_ms = |mode| -> u64 {
        let pinned = pinned(mode, dies());
        let longest = |seed| pinned.run(None, seed).record.figures["blocked-longest-ns"] / 1_000_000;
        (0..6).map(longest).max().unwrap_or(0)
    };
    let blocked = ["presumed-abort", "raft-coordinator", "paxos-commit"].map(blocked_ms);
    eprintln!("blocked for {blocked:?} ms");
    assert!(blocked[0] > 800 && blocked[1] < 800 && blocked[2] < 800, "{blocked:?}");
}

/// Defects that need several events at exact times, each with a plan that provides them.
#[test]
fn rare_defects_are_found_by_pinned_plans_and_runs_without_them_pass() {
    let unheard_by = |node| FaultKind::OneWay(OneWay { from: names(&["n1"]), to: names(&[node]) });
    let deaf = |id, at_ms| at(id, at_ms, 260, unheard_by("n2"));
    let dies_deciding = |id, nth| {
        let all_voted = ("all-voted", nth, Some("n1"));
        [
            on(id, all_voted, 0, 20, unheard_by("n3")),
            on(id + 1, all_voted, 1, 150, FaultKind::Kill(Kill { nodes: names(&["n1"]) })),
        ]
    };
    let rows = vec![
        // The request to vote arrives after other participants have been told that this one will never vote yes.
        (
            "resolver-leaves-no-mark",
            pinned("presumed-abort-cooperative", vec![deaf(0, 400), deaf(1, 800), deaf(2, 1_200), deaf(3, 1_600)]),
        ),
        // One participant receives the decision, the other doesn't, and the coordinator crashes.
        ("decision-sent-unlogged", pinned("presumed-abort", [dies_deciding(0, 20), dies_deciding(2, 50)].concat())),
    ];
    find_pinned(rows, 60);
}

/// Each defect with the faults that it needs, the guarantee that it breaks, and the number of seeds within which it
/// must be found.
#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let rows: [(&str, &str, &[&'static str], &str, u64); 12] = [
        ("abort-after-yes", "presumed-abort", &["partition", "one-way"], "atomic-commitment", 40),
        ("locks-freed-at-vote", "presumed-abort", &[], "strict-serializable", 6),
        ("blind-auto-retry", "presumed-abort", &[], "strict-serializable", 6),
        ("prepared-not-durable", "presumed-abort", &["kill", "crash"], "strict-serializable", 12),
        ("error-taken-as-ack", "presumed-abort", &["kill", "crash", "partition"], "atomic-commitment", 40),
        ("prepared-reaped", "presumed-abort", &["partition", "kill"], "atomic-commitment", 40),
        ("late-prepare-locks", "presumed-abort", &["delay", "reorder", "duplicate"], "no-recovery", 12),
        ("locks-lost-in-recovery", "presumed-abort", &["kill", "crash"], "locks-kept", 20),
        ("forgets-before-all-acks", "presumed-abort", &["partition", "loss", "one-way"], "atomic-commitment", 20),
        ("collecting-not-forced", "presumed-commit", &["kill", "crash"], "strict-serializable", 60),
        ("resolver-races-commit", "raft-coordinator", &["pause"], "atomic-commitment", 40),
        ("committed-reprepared", "presumed-abort", &["kill", "crash"], "atomic-commitment", 40),
    ];
    let planted = rows.into_iter().map(|(defect, mode, faults, breaks, within)| Planted {
        defect,
        mode,
        workload: "list-append",
        faults: faults.to_vec(),
        nodes: None,
        breaks,
        seeds: 0..within,
    });
    find_all(NAME, planted.collect());
}

/// The results of n1 reach the coordinator n2 after n1 has restarted and another transaction has changed what they show.
#[test]
fn results_from_before_a_restart_are_not_used() {
    let late = LateMessage {
        message: Some("executed".to_owned()),
        from: names(&["n1"]),
        to: names(&["n2"]),
        nth: 1,
        count: None,
        by_ms: 75,
        copy: false,
    };
    let faults = vec![
        at(0, 290, 130, FaultKind::LateMessage(late)),
        at(1, 310, 2, FaultKind::Kill(Kill { nodes: names(&["n1"]) })),
    ];
    // Key 3 is on n1 and key 4 on n2. The second and the third client each use the node of the same number.
    let step = |after_ms, operation| Step { after_ms, operation };
    let clients = || {
        let reads = step(300, json!({"txn": [{"r": 3}, {"append": [3, 1]}, {"append": [4, 1]}]}));
        let writes = step(325, json!({"txn": [{"append": [3, 2]}]}));
        [vec![], vec![reads], vec![writes]].map(|operations| ClientPlan { operations }).to_vec()
    };
    let pinned = pinned("presumed-abort", faults);
    let verdict = |defect: Option<&str>| {
        let scenario = Scenario {
            defect: defect.map(str::to_owned),
            clients: 3,
            faults: Some(Vec::new()),
            ..pinned.scenario.clone()
        };
        let mut plan = pinned.pairing.draw(&scenario, 1).expect("the plan is valid");
        (plan.latency_ms, plan.sync_ms) = ([1, 1], [0, 0]);
        plan.faults.clone_from(&pinned.faults);
        plan.clients = clients();
        pinned.pairing.run(plan).expect("the plan is valid").record.verdict
    };
    assert_eq!(verdict(Some("steps-outlive-restart")), VerdictWord::Invalid, "the defect is not found");
    assert_eq!(verdict(None), VerdictWord::Valid, "without the defect");
}

/// The coordinator restarts after its vote, and a ballot takes longer than its first time limit.
#[test]
fn ballots_end_their_duel() {
    find_documented("duelling-ballots", "no-recovery");
}

#[test]
fn consensus_modes_need_three_nodes() {
    let alone = |mode| Scenario { nodes: Some(2), ..scenario(mode) };
    let pairing = serving(NAME, "list-append");
    let problem = pairing.draw(&alone("paxos-commit"), 0).expect_err("the plan is invalid").to_string();
    assert!(problem.contains("found 2, expected at least 3 for two-phase-commit paxos-commit"), "{problem}");
    assert!(pairing.draw(&alone("presumed-abort"), 0).is_ok());
}

/// After a power loss, all nodes start with full disks and exit. Once there is space again, their data must be intact.
#[test]
#[ignore = "long"]
fn a_full_disk_at_startup_loses_no_data() {
    let all = || names(&["n1", "n2", "n3"]);
    let faults = || {
        vec![
            at(0, 600, 83, FaultKind::PowerLoss(PowerLoss { nodes: all() })),
            at(1, 660, 45, FaultKind::DiskFull(DiskFull { nodes: all() })),
        ]
    };
    for mode in ["presumed-abort", "raft-coordinator"] {
        for seed in 0..4 {
            let record = pinned(mode, faults()).run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} seed {seed}: {:?}", record.anomalies.first());
            assert!(record.applied_faults.iter().all(|fault| fault.was_felt()));
        }
    }
}

/// Sagas complete all of their steps or compensate them, and a step that was compensated before it arrived is never
/// done.
#[test]
#[ignore = "long"]
fn sagas_complete_or_compensate_and_their_defects_are_found() {
    for mode in &serving("saga", "saga").system().modes {
        let records = run(&*serving("saga", "saga"), &Scenario::new("saga", &mode.name), 0..4, false);
        for record in &records {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
        }
        let ended = |how| records.iter().map(|record| record.figures[how]).sum::<u64>();
        let (completed, compensated) = (ended("sagas-completed"), ended("sagas-compensated"));
        assert!(completed > 80 && compensated > 20, "{}: {completed} and {compensated}", mode.name);
    }
    // Most commands are lost, and some arrive after their compensation.
    let faults = vec![
        at(0, 0, 2_000, FaultKind::Delay(Delay { at_most_ms: 200 })),
        at(1, 0, 2_000, FaultKind::Loss(Loss { probability: 0.6 })),
    ];
    let scenario = Scenario { nodes: Some(3), clients: 24, stop_ms: 2_000, ..Scenario::new("saga", "backward") };
    let pinned = Pinned { pairing: serving("saga", "saga"), scenario, lost: None, faults };
    find_pinned(vec![("compensates-empty", pinned)], 40);
    let scenario = Scenario::new("saga", "backward");
    let quiet = Pinned { pairing: serving("saga", "saga"), scenario, lost: None, faults: Vec::new() };
    find_pinned(vec![("failed-compensation-counts", quiet)], 6);
}

/// A delayed answer to a client's first read of an order must not be taken for the answer to its last read.
#[test]
fn a_late_answer_is_not_taken_for_one_to_a_later_question() {
    let faults = vec![
        at(0, 20, 640, FaultKind::Partition(Partition { sides: vec![names(&["n3"])] })),
        at(1, 150, 1_175, FaultKind::Delay(Delay { at_most_ms: 300 })),
    ];
    let scenario = Scenario { nodes: Some(3), stop_ms: 1_325, ..Scenario::new("saga", "backward") };
    let pinned = Pinned { pairing: serving("saga", "saga"), scenario, lost: None, faults };
    for seed in 0..12 {
        let record = pinned.run(None, seed).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "seed {seed}: {:?}", record.anomalies.first());
    }
}

/// Fast clocks repeat proposals often, and this seed replicates few entries at a time.
#[test]
#[ignore = "long"]
fn repeated_proposals_do_not_flood_the_replicated_log() {
    let record = &run(&*serving(NAME, "saga"), &Scenario::new(NAME, "raft-coordinator"), 170..171, false)[0];
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}

#[test]
#[ignore = "long"]
fn a_lost_heuristic_abort_and_an_early_acknowledgement_break_no_lemma() {
    for (mode, workload, seed) in [("heuristic", "rw-register", 344), ("presumed-nothing-cooperative", "saga", 367)] {
        let record = &run(&*serving(NAME, workload), &Scenario::new(NAME, mode), seed..seed + 1, false)[0];
        assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
    }
}

/// After many failed ballots, a node of this seed waits until the final reads have ended.
#[test]
#[ignore = "long"]
fn a_long_backoff_is_no_missing_decision() {
    let record = &run(&*serving(NAME, "saga"), &Scenario::new(NAME, "paxos-commit"), 411..412, false)[0];
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}
