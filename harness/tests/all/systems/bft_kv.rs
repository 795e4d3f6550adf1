//! Tests of bft-kv under faults: its claims hold, and the planted defects are found.

use std::collections::BTreeMap;

use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{Crash, FaultKind, LateMessage, Partition, Twin};
use shakedown_simulator::plan::Fault;
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, at, documented, find_pinned, names, run, serving};

const NAME: &str = "bft-kv";

/// Twins nodes for most of a run. The other lists hold the nodes that reach only the first or the second processes.
fn twin(nodes: &[&str], first: &[&str], second: &[&str]) -> Fault {
    at(0, 300, 2_000, FaultKind::Twin(Twin { nodes: names(nodes), first: names(first), second: names(second) }))
}

fn pinned(system: &'static str, mode: &str, nodes: u32, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(nodes), stop_ms: 2_500, ..Scenario::new(system, mode) };
    Pinned { pairing: serving(system, "kv"), scenario, lost: None, faults }
}

#[test]
fn a_message_of_a_twin_to_the_other_side_counts_as_lost() {
    let lost = |fault| pinned(NAME, "ordered", 4, vec![fault]).run(None, 0).record.messages.lost;

    assert_eq!(lost(twin(&["n1"], &[], &[])), 0);
    assert!(lost(twin(&["n1"], &["n3"], &["n4"])) > 0);
}

/// Two nodes of four can give each side of a split cluster a quorum. So can one node of three, if a majority is enough.
#[test]
#[ignore = "long"]
fn agreement_survives_f_twins_and_breaks_with_one_more() {
    let one_of_four = || vec![twin(&["n1"], &["n3"], &["n4"])];
    for mode in ["ordered", "direct-reads"] {
        let pinned = pinned(NAME, mode, 4, one_of_four());
        for seed in 0..6 {
            let record = pinned.run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} seed {seed}: {:?}", record.anomalies.first());
            assert!(record.applied_faults[0].effects["messages of the second process"] > 100);
        }
    }
    let two_of_four = pinned(NAME, "ordered", 4, vec![twin(&["n1", "n2"], &["n3"], &["n4"])]);
    assert!((0..3).all(|seed| two_of_four.verdict(None, seed) == VerdictWord::Invalid));
    let one_of_three = pinned("raft-kv", "log", 3, vec![twin(&["n1"], &["n2"], &["n3"])]);
    let harms_clients = |seed| {
        let anomalies = one_of_three.run(None, seed).record.anomalies;
        anomalies.iter().any(|anomaly| anomaly.breaks == "linearizable")
    };
    assert!((0..6).any(harms_clients));
}

#[test]
fn documented_plans_show_how_many_twins_break_a_system() {
    let rows =
        [("pbft-one-twin", None), ("pbft-two-twins", Some("agreement")), ("raft-one-twin", Some("linearizable"))];
    for (name, broken) in rows {
        let record = documented(name).record;
        let found: Vec<&str> = record.anomalies.iter().flat_map(|one| [&*one.breaks, &*one.name]).collect();
        assert_eq!(record.verdict == VerdictWord::Valid, broken.is_none(), "{name}: {found:?}");
        assert!(broken.is_none_or(|broken| found.contains(&broken)), "{name}: {found:?}");
    }
}

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    for (workload, seeds) in [("kv", 0..20), ("append", 20..24), ("bank", 24..28)] {
        let pairing = serving(NAME, workload);
        for mode in &pairing.system().modes {
            let scenario = Scenario { stop_ms: 3_000, ..Scenario::new(NAME, &mode.name) };
            for record in run(&*pairing, &scenario, seeds.clone(), false) {
                assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
                assert!(record.recovered);
                record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
            }
        }
    }
    for mark in ["view-entered", "checkpoint-stable", "state-fetched", "recovered-from-disk"] {
        assert!(reach.get(mark).is_some_and(|times| *times > 0), "{mark} was never reached: {reach:?}");
    }
}

/// Delays votes to some nodes, so that only the others know that a batch is committed.
fn late_commits(id: u32, at_ms: u64, lasts_ms: u64, to: &[&str], by_ms: u64) -> Fault {
    let (message, from, to) = (Some("commit".to_owned()), Vec::new(), names(to));
    at(
        id,
        at_ms,
        lasts_ms,
        FaultKind::LateMessage(LateMessage { message, from, to, nth: 1, count: None, by_ms, copy: false }),
    )
}

/// Separates these nodes from all others. Clients reach both sides.
fn apart(id: u32, at_ms: u64, nodes: &[&str]) -> Fault {
    at(id, at_ms, 900, FaultKind::Partition(Partition { sides: vec![names(nodes)] }))
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let ordered = |faults| pinned(NAME, "ordered", 4, faults);
    let direct = |faults| pinned(NAME, "direct-reads", 4, faults);
    // The primary alone executes a batch, and is cut off.
    let known_to_one = || vec![late_commits(0, 600, 300, &["n2", "n3", "n4"], 1_000), apart(1, 640, &["n1"])];
    let restart = at(2, 645, 0, FaultKind::Crash(Crash { nodes: names(&["n2", "n3", "n4"]) }));
    let rows = vec![
        ("small-quorum", ordered(vec![apart(0, 500, &["n1", "n2"])])),
        ("prepared-not-carried", ordered(known_to_one())),
        ("votes-in-memory", ordered([known_to_one(), vec![restart]].concat())),
        ("digest-ignored", ordered(vec![twin(&["n1"], &[], &[])])),
        ("first-answer-believed", direct(vec![apart(0, 500, &["n4"])])),
        ("few-answers-to-reads", direct(vec![late_commits(0, 300, 1_500, &["n3", "n4"], 60)])),
        // One process of n4 executes a write early, and the other one late.
        (
            "few-answers-to-writes",
            direct(vec![twin(&["n4"], &["n1"], &[]), late_commits(1, 300, 1_800, &["n2", "n3"], 60)]),
        ),
    ];
    find_pinned(rows, 12);
}
