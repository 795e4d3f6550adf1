//! Tests of raft-kv under faults: every mode satisfies its claims and shows the anomalies that it allows, and the
//! planted defects are found.

mod pinned;

use crate::defect_search::{ALL, Planted, assert_claims_hold, find_all, run, serving};
use shakedown_results::VerdictWord;
use shakedown_simulator::search::Scenario;
use std::collections::BTreeMap;
use std::ops::Range;

const NAME: &str = "raft-kv";

#[test]
fn the_claims_of_every_mode_hold_in_short_runs() {
    assert_claims_hold(NAME, &["kv", "append", "set"], 0..3);
}

#[test]
fn a_planted_defect_is_found_and_the_run_without_it_passes() {
    let planted = Planted {
        defect: "ack-before-sync",
        mode: "log",
        workload: "kv",
        faults: vec!["power-loss"],
        nodes: None,
        breaks: "writes-kept",
        seeds: 0..20,
    };
    find_all(NAME, vec![planted]);
}

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    let kv = serving(NAME, "kv");
    let mut ok = 0;
    for mode in &kv.system().modes {
        for record in run(&*kv, &Scenario::new(NAME, &mode.name), 0..8, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.recovered);
            ok += record.operations.ok;
            record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
        }
    }
    assert!(ok > 30_000, "only {ok} operations were done");
    for mark in
        ["elected", "log-truncated", "recovered-from-disk", "retry-answered-from-session", "leader-stepped-down"]
    {
        assert!(reach[mark] > 0, "{mark} was never reached: {reach:?}");
    }
}

/// Anomalies that a mode allows appear with ordinary seeds, or under faults for which it makes no claims.
#[test]
#[ignore = "long"]
fn modes_show_the_anomalies_they_allow() {
    let ordinary = || None;
    type Row = (&'static str, &'static str, Option<Vec<&'static str>>, &'static str, bool, u64);
    let rows: [Row; 8] = [
        ("leader-local", "kv", ordinary(), "linearizable", false, 30),
        ("follower-local", "kv", ordinary(), "read-your-writes", false, 4),
        ("follower-local", "kv", ordinary(), "monotonic-reads", false, 12),
        ("leader-local-session", "kv", Some(vec!["partition", "one-way"]), "linearizable", false, 60),
        ("follower-local-session", "kv", ordinary(), "linearizable", false, 4),
        ("at-least-once", "append", ordinary(), "linearizable", false, 12),
        // The mode makes no claims under power loss.
        ("lazy-sync", "kv", Some(vec!["power-loss"]), "writes-kept", false, 12),
        ("lazy-sync", "kv", Some(vec!["power-loss"]), "linearizable", true, 12),
    ];
    for (mode, workload, faults, breaks, claimed, within) in rows {
        let pairing = serving(NAME, workload);
        let scenario = Scenario { faults, ..Scenario::new(NAME, mode) };
        let is_seen = |seed| {
            let record = &run(&*pairing, &scenario, seed..seed + 1, false)[0];
            record.anomalies.iter().any(|anomaly| anomaly.breaks == breaks && anomaly.claimed == claimed)
        };
        assert!((0..within).any(is_seen), "{mode} {workload}: {breaks} was not broken in {within} seeds");
    }
}

/// Each defect with the faults that it needs, the guarantee that it breaks, and the seeds that must find it. For
/// defects that few seeds find, the range starts just before the first.
#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    type Row = (&'static str, &'static str, &'static [&'static str], &'static str, Range<u64>);
    let rows: [Row; 20] = [
        ("no-client-sessions", "log", ALL, "linearizable", 0..40),
        ("maybe-reported-as-fail", "log", ALL, "linearizable", 0..60),
        ("ack-before-sync", "log", &["power-loss"], "writes-kept", 0..20),
        ("read-without-quorum", "read-index", &["partition", "bridge"], "current-reads", 0..40),
        ("vote-ignores-log", "log", &["partition", "one-way", "crash"], "votes", 0..20),
        ("amnesiac-votes", "log", &["wipe", "partition", "kill"], "votes", 0..40),
        ("votes-counted-twice", "log", &["delay", "duplicate", "crash"], "votes", 0..100),
        ("read-before-own-commit", "read-index", &["kill", "crash"], "current-reads", 0..40),
        ("commit-past-verified", "log", &["partition", "one-way", "loss", "crash"], "writes-kept", 0..40),
        ("no-directory-sync", "log", &["power-loss"], "writes-kept", 0..20),
        ("append-after-torn", "log", &["power-loss"], "writes-kept", 0..100),
        ("append-truncates-always", "log", ALL, "writes-kept", 0..20),
        ("last-index-only", "log", &["partition", "one-way", "crash", "kill"], "votes", 0..20),
        ("match-from-heartbeat", "log", &["partition", "one-way", "crash", "kill"], "writes-kept", 0..40),
        ("snapshot-cuts-tail", "log", &["duplicate", "reorder", "delay", "kill", "partition"], "writes-kept", 0..40),
        ("sessions-not-in-snapshot", "log", &["kill", "partition", "crash"], "writes-kept", 0..20),
        ("success-on-term-change", "log", &["partition", "one-way"], "linearizable", 0..20),
        ("vote-cleared-on-step-down", "log", &["delay", "crash"], "votes", 0..40),
        ("removed-leader-counts-itself", "log", ALL, "writes-kept", 120..240),
        ("commit-older-term", "log", ALL, "writes-kept", 0..20),
    ];
    // Two candidates in the same term are more likely with five nodes.
    let needs_five = ["votes-counted-twice", "vote-cleared-on-step-down"];
    let planted = rows.into_iter().map(|(defect, mode, faults, breaks, seeds)| Planted {
        defect,
        mode,
        workload: "kv",
        faults: faults.to_vec(),
        nodes: needs_five.contains(&defect).then_some(5),
        breaks,
        seeds,
    });
    find_all(NAME, planted.collect());
}
