//! A wrong step fails its run at once, by the lemma that forbids it.

use shakedown_results::VerdictWord;
use shakedown_simulator::search::Scenario;

use crate::defect_search::{documented, run, serving};

/// Each row has a defect, its mode and the lemma. That must break in one of the first five runs with the wrong step.
fn assert_judged(system: &str, workload: &str, rows: &[[&str; 3]]) {
    let pairing = serving(system, workload);
    for [defect, mode, lemma] in rows {
        let scenario = Scenario { defect: Some(defect.to_string()), ..Scenario::new(system, mode) };
        let records = (0..100).flat_map(|seed| run(&*pairing, &scenario, seed..seed + 1, false));
        let with_wrong_step = records.filter(|record| record.reach["defect-bit"] > 0).take(5);

        let mut anomalies = with_wrong_step.flat_map(|record| record.anomalies);
        assert!(anomalies.any(|anomaly| anomaly.claimed && anomaly.name == *lemma), "{defect} does not break {lemma}");
    }
}

#[test]
fn wrong_steps_of_raft_break_their_lemmas() {
    let rows = [
        ["prevote-term-stuck", "log", "terms"],
        ["last-index-only", "log", "votes"],
        ["vote-not-persisted", "log", "persistent-state"],
        ["append-after-torn", "log", "persistent-state"],
        ["match-from-heartbeat", "log", "log-matching"],
        ["commit-past-verified", "log", "commitment"],
        ["config-survives-truncation", "log", "membership"],
        ["ack-before-sync", "log", "durable-commits"],
        ["sessions-not-in-snapshot", "log", "state-machine-safety"],
        ["maybe-reported-as-fail", "log", "replies"],
        ["stale-round-confirms", "read-index", "current-reads"],
        ["lease-from-ack", "lease", "current-reads"],
    ];
    assert_judged("raft-kv", "kv", &rows);
}

#[test]
fn wrong_steps_of_the_quorum_cache_break_their_lemmas() {
    let rows = [
        ["tie-keeps-local", "lww", "merges"],
        ["stamp-from-clock", "abd", "versions"],
        ["answer-of-old-ring", "abd", "current-answers"],
        ["no-write-back", "abd", "stable-answers"],
        ["ring-views-disjoint", "abd", "transfers"],
        ["late-fill", "near-cache-invalidate", "cache-coherence"],
    ];
    assert_judged("quorum-cache", "registers", &rows);
    assert_judged("quorum-cache", "registers-with-deletes", &[["tombstone-reaped-early", "abd", "deletions-kept"]]);
}

#[test]
fn wrong_steps_of_two_phase_commit_break_their_lemmas() {
    let rows = [
        ["locks-lost-in-recovery", "presumed-abort", "locks-kept"],
        ["blind-auto-retry", "presumed-abort", "epochs"],
        ["prepared-reaped", "presumed-abort", "binding-votes"],
        ["committed-reprepared", "presumed-abort", "persistent-state"],
        ["forgets-before-all-acks", "presumed-abort", "presumption"],
        ["prepared-not-durable", "presumed-abort", "durable-outcomes"],
        ["decision-sent-unlogged", "presumed-abort", "durable-outcomes"],
        ["resolver-races-commit", "raft-coordinator", "decisions"],
        ["terminates-at-once", "three-phase", "non-blocking"],
    ];
    assert_judged("two-phase-commit", "bank", &rows);
}

#[test]
fn a_read_waits_for_a_majority_of_a_ring_that_grows_from_one_node() {
    let record = documented("write-back-in-growing-ring").record;
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}
