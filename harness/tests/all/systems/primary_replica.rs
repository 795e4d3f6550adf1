//! Tests of primary-replica under faults: every mode satisfies its claims and shows the anomalies that it allows, and the
//! planted defects are found.

use std::collections::BTreeMap;

use shakedown_engine::catalogue::pair;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, HALVES, Kill, Partition, PowerLoss};
use shakedown_simulator::plan::Fault;
use shakedown_simulator::search::Scenario;
use shakedown_systems::PrimaryReplica;
use shakedown_workloads::{Kv, Set};

use crate::defect_search::{Pinned, at, find_pinned, names, on, run, serving};

const NAME: &str = "primary-replica";

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    let kv = serving(NAME, "kv");
    for mode in &kv.system().modes {
        for record in run(&*kv, &Scenario::new(NAME, &mode.name), 0..6, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.recovered);
            record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
        }
    }
    let marks =
        ["promoted", "deposed", "log-truncated", "snapshot-installed", "lease-ended", "fell-back", "replica-caught-up"];
    for mark in marks {
        assert!(reach[mark] > 0, "{mark} was never reached: {reach:?}");
    }
}

/// Returns a plan with these faults. `n1` is the first primary, and the last node the witness.
fn pinned(mode: &'static str, nodes: u32, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(nodes), clients: 12, stop_ms: 2_000, ..Scenario::new(NAME, mode) };
    let pairing = match mode {
        // In a set, a lost element stays missing.
        "sync" | "quorum-epoch" => pair::<PrimaryReplica, _>(Set),
        // With only two keys, most stale reads are detected.
        _ => pair::<PrimaryReplica, _>(Kv::default().with_keys(2)),
    };
    Pinned { pairing, scenario, lost: None, faults }
}

/// Separates these nodes from all others. Clients reach both sides.
fn apart(nodes: &[&str]) -> FaultKind {
    FaultKind::Partition(Partition { sides: vec![names(nodes)] })
}

fn kill(nodes: &[&str]) -> FaultKind {
    FaultKind::Kill(Kill { nodes: names(nodes) })
}

/// The primary loses its replicas but not the witness, and then dies.
fn dies_alone() -> Vec<Fault> {
    vec![at(0, 600, 600, apart(&["n1", "n4"])), at(1, 1_190, 700, kill(&["n1"]))]
}

/// The primary acknowledges writes until its lease ends, and its successor does not have them.
fn cut_off() -> Vec<Fault> {
    vec![at(0, 600, 900, apart(&["n1"]))]
}

/// Each of these plans shows an anomaly that its mode permits.
#[test]
fn modes_show_the_anomalies_they_allow() {
    let rows = [
        ("async", cut_off(), "linearizable"),
        ("semi-sync-after-sync", cut_off(), "linearizable"),
        (
            "semi-sync-after-commit",
            vec![at(0, 600, 800, apart(&["n1", "n4"])), at(1, 750, 1_100, kill(&["n1"]))],
            "shown-writes-kept",
        ),
        ("replica-reads", Vec::new(), "read-your-writes"),
        ("position-token", Vec::new(), "linearizable"),
    ];
    for (mode, faults, breaks) in rows {
        let pinned = pinned(mode, 4, faults);
        let is_seen = |seed| {
            let record = pinned.run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} at seed {seed}: {:?}", record.anomalies.first());
            record.anomalies.iter().any(|anomaly| anomaly.breaks == breaks)
        };
        assert!((0..20).any(is_seen), "{mode}: {breaks} was not broken in 20 seeds");
    }
}

/// A primary with a lease answers alone, so clients notice asynchronous replication only after a failover.
#[test]
fn async_is_linearizable_until_a_failover() {
    let pinned = pinned("async", 4, vec![at(0, 500, 900, kill(&["n2"])), at(1, 700, 500, apart(&["n3"]))]);
    for seed in 0..4 {
        let record = pinned.run(None, seed).record;
        assert_eq!(record.figures["failovers"], 0, "seed {seed}");
        assert!(record.anomalies.is_empty(), "seed {seed}: {:?}", record.anomalies.first());
    }
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    // Half of the clients reach only the primary, which is deposed while they still wait.
    let sides = vec![names(&["n1", HALVES[0]]), names(&["n2", "n3", "n4", HALVES[1]])];
    let isolated = FaultKind::Partition(Partition { sides });
    let power_loss = FaultKind::PowerLoss(PowerLoss { nodes: names(&["n1"]) });
    let rows = vec![
        ("old-primary-unfenced", pinned("async", 4, cut_off())),
        ("lag-unlimited", pinned("async", 4, dies_alone())),
        ("cancelled-wait-is-ok", pinned("sync", 4, vec![at(0, 600, 700, isolated)])),
        ("applies-out-of-order", pinned("replica-reads", 4, Vec::new())),
        (
            "last-replica-unclean",
            pinned("sync", 4, vec![at(0, 600, 900, kill(&["n2", "n3"])), at(1, 610, 5, power_loss)]),
        ),
        ("arbiter-counts-as-copy", pinned("quorum-epoch", 4, vec![at(0, 300, 900, apart(&["n1"]))])),
        ("progress-kept-after-rollback", rolled_back_twice()),
    ];
    find_pinned(rows, 12);
}

/// `n1` and `n2` write entries that no majority has, and remove them later. Then `n1` leads again, and can only reach
/// `n4`. It must not count the entries that `n2` once had.
fn rolled_back_twice() -> Pinned {
    let with_clients = |nodes: &[&str]| [names(nodes), names(&HALVES)].concat();
    let sides =
        |one: &[&str], other: &[&str]| FaultKind::Partition(Partition { sides: vec![with_clients(one), names(other)] });
    let faults = vec![
        at(0, 600, 700, sides(&["n1", "n2"], &["n3", "n4", "n5", "n6"])),
        on(1, ("log-truncated", 1, Some("n1")), 5, 400, kill(&["primary"])),
        on(2, ("promoted", 2, Some("n1")), 0, 800, sides(&["n1", "n4"], &["n2", "n3", "n5", "n6"])),
    ];
    let pinned = pinned("quorum-epoch", 6, faults);
    Pinned { scenario: Scenario { stop_ms: 3_500, ..pinned.scenario }, ..pinned }
}

/// In this seed, a restarted primary takes a replica for empty, before it has applied its own log.
#[test]
fn an_early_snapshot_does_not_replace_acknowledged_entries() {
    let record = &run(&*serving(NAME, "append"), &Scenario::new(NAME, "semi-sync-after-sync"), 207..208, false)[0];
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}
