//! Tests of rollouts: the claims hold in every mixture of versions, and the defects of upgrades are found.

use std::collections::BTreeMap;

use shakedown_cli::comparison::{Measured, SamePlans};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, Flag, Rollback, Upgrade, Wipe};
use shakedown_simulator::run::runner::TraceEvent;
use shakedown_simulator::search::{Rollout, Scenario};

use crate::defect_search::{ALL, Pinned, Planted, at, find_all, names, run, serving};

#[test]
#[ignore = "long"]
fn raft_kv_keeps_its_claims_in_every_mixture_of_versions() {
    let kv = serving("raft-kv", "kv");
    let mut effects: BTreeMap<String, u64> = BTreeMap::new();
    for (_, rollout) in Rollout::ALL {
        for mode in ["log", "follower-local"] {
            let scenario = Scenario { stop_ms: 3_000, ..Scenario::new("raft-kv", mode) }.with_rollout(Some(rollout));
            for record in run(&*kv, &scenario, 0..12, false) {
                assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
                let effects_of_faults = record.applied_faults.into_iter().flat_map(|fault| fault.effects);
                for (effect, times) in effects_of_faults.chain(record.reach) {
                    *effects.entry(effect).or_default() += times;
                }
            }
        }
    }
    for effect in ["versions changed", "rollbacks refused", "commands done", "feature-used"] {
        assert!(effects.get(effect).is_some_and(|times| *times > 0), "{effect}: {effects:?}");
    }
}

#[test]
#[ignore = "long"]
fn the_old_version_starts_on_damaged_files_of_the_new_one_or_refuses_them() {
    let kv = serving("raft-kv", "kv");
    for kind in ["wipe", "rot", "lost-entry", "misread"] {
        let scenario = Scenario { faults: Some(vec![kind]), ..Scenario::new("raft-kv", "log") }
            .with_rollout(Some(Rollout::Rolling));
        for record in run(&*kv, &scenario, 0..6, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.applied_faults.iter().any(|fault| fault.kind == kind), "{}", record.run);
        }
    }
}

#[test]
fn a_replaced_machine_with_the_old_version_is_not_admitted_once_new_features_are_used() {
    let nodes = || names(&["n1", "n2", "n3"]);
    let lost = || names(&["n3"]);
    let pinned = Pinned {
        pairing: serving("raft-kv", "kv"),
        scenario: Scenario { nodes: Some(3), stop_ms: 3_000, ..Scenario::new("raft-kv", "log") },
        lost: None,
        faults: vec![
            at(0, 200, 20, FaultKind::Upgrade(Upgrade { nodes: nodes() })),
            at(1, 700, 0, FaultKind::Flag(Flag { on: true })),
            at(2, 1_500, 60, FaultKind::Wipe(Wipe { nodes: lost() })),
            at(3, 1_500, 40, FaultKind::Rollback(Rollback { nodes: lost() })),
        ],
    };
    for seed in 0..3 {
        let judged = pinned.run(None, seed);
        assert_eq!(judged.record.verdict, VerdictWord::Valid, "seed {seed} {:?}", judged.record.anomalies.first());
        let is_refusal = |event: &TraceEvent| event.text("message") == Some("the cluster needs version 2");
        assert_eq!(judged.execution.trace.iter().filter(|event| is_refusal(event)).count(), 1, "seed {seed}");
        assert_eq!(judged.record.applied_faults[3].effects["rollbacks refused"], 1);
    }
}

#[test]
#[ignore = "long"]
fn the_gateway_withdraws_a_bad_canary() {
    let requests = serving("service-tiers", "requests");
    let scenario = Scenario { nodes: Some(5), faults: Some(Vec::new()), ..Scenario::new("service-tiers", "no-retry") }
        .with_rollout(Some(Rollout::Canary));
    for seed in 0..3 {
        let judged = requests.run(requests.draw(&scenario, seed).expect("the plan is valid")).expect("it is valid");
        let record = &judged.record;
        assert_eq!(record.verdict, VerdictWord::Valid, "seed {seed} {:?}", record.anomalies.first());
        let times = |name| judged.execution.trace.iter().filter(|event| event.event == name).count();
        assert_eq!([times("canary-began"), times("canary-withdrawn"), times("canary-ended")], [1; 3], "seed {seed}");
    }
}

#[test]
#[ignore = "long"]
fn a_bad_version_stays_longest_where_nothing_withdraws_it() {
    let requests = serving("service-tiers", "requests");
    let same = SamePlans(&*requests);
    let stays = |rollout| {
        let scenario =
            Scenario { nodes: Some(5), ..Scenario::new("service-tiers", "layered") }.with_rollout(Some(rollout));
        let mut measured = Measured::new(&same, "layered").during(Some(rollout));
        for seed in 0..3 {
            let judged = same.run(same.draw(&scenario, seed).expect("the plan is valid")).expect("it is valid");
            let record = &judged.record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            measured.add(&judged);
        }
        measured.finish().rollout.and_then(|rollout| rollout.bad_for_ms).expect("the version is bad")
    };
    let slowest = stays(Rollout::AllAtOnce);
    for rollout in [Rollout::Canary, Rollout::BlueGreen, Rollout::Flag] {
        let time = stays(rollout);
        assert!(time < slowest * 0.9, "{rollout:?}: {time} ms instead of {slowest}");
    }
}

#[test]
#[ignore = "long"]
fn defects_of_upgrades_are_found_and_runs_without_them_pass() {
    let rows = [
        ("raft-kv", "flag-reused", "log", "kv", "features-known", 0..60),
        ("raft-kv", "field-dropped", "log", "kv", "writes-kept", 0..20),
        ("raft-kv", "snapshot-too-new", "log", "kv", "failure", 0..80),
        ("raft-kv", "check-behind-no-flag", "log", "kv", "panic", 0..20),
        ("raft-kv", "rollback-not-refused", "log", "kv", "writes-kept", 0..60),
        ("raft-kv", "promotions-forgotten", "log", "kv", "writes-kept", 0..80),
        ("raft-kv", "old-snapshot-trusted", "log", "kv", "failure", 0..80),
        ("service-tiers", "file-over-limit", "no-retry", "requests", "panic", 0..3),
        ("service-tiers", "canary-averaged", "no-retry", "requests", "canary-withdrawn", 0..20),
    ];
    for (system, defect, mode, workload, breaks, seeds) in rows {
        let faults = ALL.to_vec();
        // A canary needs a second service node beside it.
        let nodes = (defect == "canary-averaged").then_some(5);
        find_all(system, vec![Planted { defect, mode, workload, faults, nodes, breaks, seeds }]);
    }
}
