//! Tests of the details that a plan can switch on: turmoil's network, split broadcasts, and twins that lie.

use std::collections::BTreeSet;

use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, Kill};
use shakedown_simulator::plan::{Details, Plan, Runner};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{names, on, serving};

fn run_with(pairing: &dyn Pairing, mut plan: Plan, change: impl Fn(&mut Details)) -> JudgedRun {
    let mut details = plan.details();
    change(&mut details);
    plan.set_details(details);
    pairing.run(plan).expect("the plan is valid")
}

#[test]
#[ignore = "long"]
fn both_networks_give_the_same_run_of_every_system() {
    let mut systems = pairings();
    systems.dedup_by(|one, other| one.system().name == other.system().name);
    for pairing in systems {
        let system = pairing.system();
        let scenario = Scenario { stop_ms: 1_500, ..Scenario::new(&system.name, &system.modes[0].name) };
        for seed in 0..if pairing.has_open_load() { 1 } else { 4 } {
            let plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
            let details = plan.details();
            let [direct, turmoil] = [Runner::Mild { details }, Runner::Turmoil { details }]
                .map(|runner| pairing.run(Plan { runner, ..plan.clone() }).expect("the plan is valid"));
            assert!(direct.record.messages.sent > 100, "{}", plan.name);
            assert_eq!(direct.record.events_hash, turmoil.record.events_hash, "{}", plan.name);
        }
    }
}

/// The new leader of five nodes dies in the millisecond in which it first writes to the other four.
#[test]
fn a_crash_can_split_a_broadcast_at_any_point() {
    let pairing = serving("raft-kv", "kv");
    let scenario = Scenario {
        nodes: Some(5),
        clients: 1,
        stop_ms: 1_000,
        faults: Some(Vec::new()),
        ..Scenario::new("raft-kv", "log")
    };
    let unsent = |splits, seed| {
        let mut plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
        plan.sync_ms = [0, 0];
        plan.faults = vec![on(0, ("elected", 1, None), 0, 200, FaultKind::Kill(Kill { nodes: names(&["there"]) }))];
        let record = run_with(&*pairing, plan, |details| details.splits_broadcasts = splits).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
        record.applied_faults[0].effects.get("datagrams not sent").copied().unwrap_or(0)
    };
    let counts: BTreeSet<u64> = (0..30).map(|seed| unsent(true, seed)).collect();
    assert!(counts.is_superset(&BTreeSet::from([0, 1, 2, 3, 4])), "{counts:?}");
    assert_eq!(unsent(false, 0), 0);
}

#[test]
#[ignore = "long"]
fn seven_nodes_tolerate_two_liars() {
    let pairing = serving("bft-kv", "kv");
    let faults = Some(vec!["twin"]);
    let scenario = Scenario { nodes: Some(7), stop_ms: 2_000, faults, ..Scenario::new("bft-kv", "ordered") };
    let mut forgeries = 0;
    for seed in 0..4 {
        let plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
        let record = run_with(&*pairing, plan, |details| details.twins_lie = true).record;
        let twins = record.applied_faults.iter().find(|fault| fault.kind == "twin").expect("it was requested");
        assert_eq!((twins.targets.len(), record.verdict), (2, VerdictWord::Valid), "{}", record.run);
        forgeries += record.reach["forgery-refused"];
    }
    assert!(forgeries > 0);
}
