//! Tests of lock-service: the guarantees of each mode when a holder is paused for longer than its lease, and the
//! planted defects.

use std::collections::BTreeSet;

use shakedown_cli::built_in::LOCK_SERVER;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{Bridge, ClockDrift, ClockJump, FaultKind, Kill, LateMessage, Partition, Pause};
use shakedown_simulator::plan::{Fault, Plan};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, Planted, at, find_all, find_pinned, names, on, served, serving};

const NAME: &str = "lock-service";

fn pinned(mode: &'static str, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(3), stop_ms: 2_500, ..Scenario::new(NAME, mode) };
    Pinned { pairing: serving(NAME, "set"), scenario, lost: None, faults }
}

/// Pauses the holder for longer than its lease, several times, while it works.
fn pauses() -> Vec<Fault> {
    let pause = || FaultKind::Pause(Pause { nodes: names(&["holder"]) });
    (0..4).map(|id| on(id, ("work-began", 20 + 30 * id, None), 6, 450, pause())).collect()
}

/// Returns the guarantees that were broken with any seed, including those that the mode does not claim.
fn broken(pinned: &Pinned, seeds: u64) -> BTreeSet<String> {
    let anomalies = (0..seeds).flat_map(|seed| pinned.run(None, seed).record.anomalies);
    anomalies.map(|anomaly| anomaly.breaks).collect()
}

/// Kleppmann 2016: after a pause, a former holder writes content that it prepared before its successor took over.
#[test]
#[ignore = "long"]
fn only_some_modes_stop_a_holder_that_wakes_up_after_its_lease() {
    for mode in &serving(NAME, "set").system().modes {
        let mode: &'static str = mode.name.clone().leak();
        let pinned = pinned(mode, pauses());
        let records: Vec<_> = (0..4).map(|seed| pinned.run(None, seed).record).collect();
        assert!(records.iter().all(|record| record.verdict == VerdictWord::Valid), "{mode} keeps its claims");
        // The fencing device takes longer than most of these pauses.
        let overlaps = records.iter().any(|record| record.figures["holders-overlapped"] > 0);
        assert!(overlaps || mode == "stonith", "one holder at a time in {mode}");
        let lost = records.iter().any(|record| record.figures["lost"] > 0);
        // Redlock does not stop a former holder either, but fewer of these pauses interrupt its work.
        assert!(lost == (mode == "lease") || mode == "redlock", "{mode}");
    }
}

/// After a partition, the side with two of the three votes soon has a holder.
#[test]
#[ignore = "long"]
fn one_side_lives_after_a_partition() {
    for mode in ["quorum-lock", "witness", "arbiter", "redlock"] {
        // One of the two holds the lock.
        for node in ["n1", "n2"] {
            let alone = FaultKind::Partition(Partition { sides: vec![names(&[node])] });
            let pinned = pinned(mode, vec![at(0, 500, 1_500, alone)]);
            for seed in 0..2 {
                let record = pinned.run(None, seed).record;
                let gap = record.figures["no-holder-longest-ns"] / 1_000_000;
                assert!(gap < 600 && record.operations.ok > 0, "{mode}: {gap} ms without a holder at seed {seed}");
            }
        }
    }
}

/// With their clocks set ahead, two of three voters consider the lease expired.
#[test]
fn redlock_needs_clocks_that_nobody_sets() {
    let ahead = || ClockJump { nodes: names(&["n2", "n3"]), by_ms: 5_000 };
    let faults = |id| at(id, 600 + 500 * u64::from(id), 250, FaultKind::ClockJump(ahead()));
    let faults = || (0..4).map(faults).collect();
    assert!(broken(&pinned("redlock", faults()), 3).contains("successor-waits"));
    assert!(!broken(&pinned("lease", faults()), 3).contains("successor-waits"));
}

fn kill(nodes: &[&str]) -> FaultKind {
    FaultKind::Kill(Kill { nodes: names(nodes) })
}

/// Only `n1` and the last node know the latest token. Then `n1` dies, and `n2` returns.
#[test]
fn only_an_arbiter_forgets_tokens() {
    let faults =
        || vec![at(0, 500, 1_450, kill(&["n2"])), at(1, 600, 700, kill(&["n3"])), at(2, 1_900, 500, kill(&["n1"]))];
    assert!(broken(&pinned("arbiter", faults()), 6).contains("tokens-grow"));
    assert!(!broken(&pinned("quorum-lock", faults()), 6).contains("tokens-grow"));
}

/// `n1` holds the lock while `n2` is down, and is paused while it works. `n2` returns and can get the same token, because
/// the arbiter does not know it. Then the resource cannot tell the two apart.
#[test]
#[ignore = "long"]
fn two_holders_with_the_same_token_overwrite_each_other() {
    let longer = |mode| {
        let paused = FaultKind::Pause(Pause { nodes: names(&["n1"]) });
        let paused = on(2, ("work-began", 50, Some("n1")), 6, 1_200, paused);
        let pinned = pinned(mode, vec![at(0, 0, 1_300, kill(&["n2"])), at(1, 400, 100, kill(&["n1"])), paused]);
        Pinned { scenario: Scenario { stop_ms: 3_000, ..pinned.scenario }, ..pinned }
    };
    assert!(broken(&longer("arbiter"), 6).contains("linearizable"));
    assert!(!broken(&longer("quorum-lock"), 6).contains("linearizable"));
}

/// The clock of `n1` runs at a quarter of its speed, and its renewals are late. So it still begins to work when the lease
/// has ended for everybody else.
fn slow_holder() -> Vec<Fault> {
    let slow = ClockDrift { nodes: names(&["n1"]), rate: 0.25 };
    let (message, from) = (Some("claim".to_owned()), names(&["n1"]));
    let late = LateMessage { message, from, to: Vec::new(), nth: 1, count: None, by_ms: 1_500, copy: false };
    vec![
        at(0, 0, 500, kill(&["n2"])),
        at(1, 100, 2_300, FaultKind::ClockDrift(slow)),
        at(2, 900, 1_400, FaultKind::LateMessage(late)),
    ]
}

/// The rules that a mode does not claim. No plan breaks `one-side-lives` without a fencing device.
#[test]
fn modes_show_the_anomalies_they_allow() {
    let rows: [(&str, Vec<Fault>, &[&str]); 5] = [
        ("lease-fenced", slow_holder(), &["successor-waits"]),
        ("quorum-lock", slow_holder(), &["successor-waits"]),
        ("witness", slow_holder(), &["successor-waits"]),
        ("lease", pauses(), &["linearizable", "fenced"]),
        ("redlock", pauses(), &["linearizable", "fenced", "tokens-grow"]),
    ];
    for (mode, faults, expected) in rows {
        let pinned = pinned(mode, faults);
        let mut missing = expected.to_vec();
        for seed in 0..8 {
            let record = pinned.run(None, seed).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} at seed {seed}: {:?}", record.anomalies.first());
            missing.retain(|rule| record.anomalies.iter().all(|anomaly| anomaly.breaks != *rule));
            if missing.is_empty() {
                break;
            }
        }
        assert!(missing.is_empty(), "{mode} never broke {missing:?}");
    }
}

/// Draws a plan for five nodes, of which the fourth is the lock server.
fn with_lock_server(scenario: Scenario, seed: u64) -> Plan {
    let scenario = Scenario { nodes: Some(5), stop_ms: 2_500, ..scenario };
    let plan = serving(NAME, "set").draw(&scenario, seed).expect("the plan is valid");
    let text = serde_json::to_string(&plan).expect("the plan is valid").replace("\"n4\"", &format!("{LOCK_SERVER:?}"));
    serde_json::from_str(&text).expect("the plan is valid")
}

#[test]
fn only_a_quorum_survives_the_lock_server() {
    for (mode, survives) in [("lease-fenced", false), ("quorum-lock", true)] {
        let plan = with_lock_server(Scenario { faults: Some(Vec::new()), ..Scenario::new(NAME, mode) }, 0);
        let faults = vec![at(0, 600, 1_800, kill(&[LOCK_SERVER]))];
        let run = serving(NAME, "set").run(Plan { faults, ..plan }).unwrap();
        assert_eq!(run.record.verdict, VerdictWord::Valid, "{mode}");
        assert!(served(&run, "add", 600..900) > 0, "{mode} serves until the lease ends");
        assert_eq!(served(&run, "add", 900..2_400) > 0, survives, "{mode}");
    }
}

#[test]
#[ignore = "long"]
fn every_mode_keeps_its_claims_with_a_lock_server_of_its_own() {
    let pairing = serving(NAME, "set");
    for mode in &pairing.system().modes {
        let plan = |seed| with_lock_server(Scenario::new(NAME, &mode.name), seed);
        let paused = Plan { faults: pauses(), ..plan(0) };
        for (nth, plan) in [paused].into_iter().chain((0..6).map(plan)).enumerate() {
            let record = pairing.run(plan).unwrap().record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            if mode.name == "stonith" && nth == 0 {
                assert!(record.reach["fenced"] > 0, "the lock server cuts off a paused holder at the resource");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let between = Bridge { bridge: names(&["n3"]), sides: [names(&["n1"]), names(&["n2"])] };
    let alone = Partition { sides: vec![names(&["holder"])] };
    let repeated = |fault: FaultKind| (0..3).map(|id| at(id, 500 + 600 * u64::from(id), 450, fault.clone())).collect();
    let all_restart = vec![at(0, 900, 400, kill(&["holder"])), at(1, 1_800, 60, kill(&["n1", "n2", "n3"]))];
    let rows = vec![
        ("token-restarts", pinned("lease-fenced", all_restart)),
        ("fence-timeout-is-success", pinned("stonith", pauses())),
        ("fence-lies", pinned("stonith", pauses())),
        ("both-shoot", pinned("stonith", pauses())),
        ("deposed-revokes", pinned("redlock", repeated(FaultKind::Bridge(between)))),
        ("minority-keeps-lock", pinned("redlock", repeated(FaultKind::Partition(alone)))),
    ];
    find_pinned(rows, 12);
    // This defect needs a process that is paused between its claim and the answer until another one holds the lock.
    let lapse = Planted {
        defect: "lock-after-lapse",
        mode: "lease",
        workload: "set",
        faults: vec!["slow-link", "kill", "pause"],
        nodes: Some(3),
        breaks: "successor-waits",
        seeds: 240..400,
    };
    find_all(NAME, vec![lapse]);
}
