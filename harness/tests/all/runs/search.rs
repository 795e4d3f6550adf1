//! The parts of the default search: configurations, boundaries, holds and size limits.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, PowerLoss};
use shakedown_simulator::plan::{Fault, Plan};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{at, names, on, served, serving};

fn plan_with(search: Json, faults: Vec<Fault>) -> Plan {
    let calm = Scenario {
        faults: Some(Vec::new()),
        nodes: Some(3),
        clients: 3,
        stop_ms: 1_500,
        ..Scenario::new("raft-kv", "log")
    };
    let mut plan = serving("raft-kv", "kv").draw(&calm, 1).expect("the plan is valid");
    plan.search = serde_json::from_value(search).expect("it is a search");
    Plan { faults, ..plan }
}

fn run_with(search: Json, faults: Vec<Fault>) -> JudgedRun {
    serving("raft-kv", "kv").run(plan_with(search, faults)).expect("the plan is valid")
}

fn kinds_of(system: &str, mode: &str, workload: &str, seed: u64) -> Vec<&'static str> {
    let plan = serving(system, workload).draw(&Scenario::new(system, mode), seed).expect("the plan is valid");
    plan.faults.iter().map(|fault| fault.kind().name()).collect()
}

#[test]
fn modes_and_workloads_get_different_faults() {
    let runs = [("log", "kv"), ("log", "set"), ("read-index", "kv")];
    let sequences = runs.map(|(mode, workload)| kinds_of("raft-kv", mode, workload, 0));
    assert_eq!(BTreeSet::from(sequences).len(), 3);
}

#[test]
fn the_first_four_seeds_have_every_kind_that_later_ones_have() {
    let kinds = |seeds| (0..seeds).flat_map(|seed| kinds_of("raft-kv", "log", "kv", seed)).collect::<BTreeSet<_>>();
    assert_eq!(kinds(4), kinds(30));
    assert!(kinds(4).is_superset(&["loss", "reorder", "wipe", "reconfigure"].into()));
}

fn tuning_of(plan: &Plan) -> Json {
    json!(plan.search)["tuning"].clone()
}

#[test]
fn some_seeds_draw_the_switches_that_a_system_obeys() {
    let pairing = serving("clocks", "registers");
    let switches = |faults| {
        let scenario = Scenario { faults, operations: Some(1), ..Scenario::new("clocks", "hybrid") };
        let plans = (0..40).map(|seed| pairing.draw(&scenario, seed).expect("the plan is valid"));
        let tunings = plans.filter_map(|plan| tuning_of(&plan).as_array().cloned());
        json!(tunings.flatten().map(|switch| switch.as_str().map(str::to_owned)).collect::<BTreeSet<_>>())
    };

    assert_eq!(switches(None), json!(["equal-clients", "group-commit", "shuffled-nodes"]));
    assert_eq!(switches(Some(Vec::new())), json!([]));
}

#[test]
fn the_tuning_of_a_plan_reaches_its_nodes() {
    let pairing = serving("saga", "saga");
    let calm = Scenario { faults: Some(Vec::new()), stop_ms: 1_000, ..Scenario::new("saga", "backward") };
    let has_failures = |tuning: Json| {
        let mut plan = pairing.draw(&calm, 0).expect("the plan is valid");
        plan.search = serde_json::from_value(json!({"tuning": tuning})).expect("it is a search");
        let run = pairing.run(plan).expect("the plan is valid");
        run.record.reach["compensation-failed"] > 0
    };

    assert!(has_failures(json!(["group-commit"])));
    assert!(!has_failures(json!(["reliable-compensations"])));
}

#[test]
fn zones_and_the_switches_of_clients_change_the_course_of_a_run() {
    let pairing = serving("quorum-cache", "registers");
    let calm =
        Scenario { faults: Some(Vec::new()), nodes: Some(5), stop_ms: 1_000, ..Scenario::new("quorum-cache", "abd") };
    let completions = |tuning: &[&str]| {
        let mut plan = pairing.draw(&calm, 0).expect("the plan is valid");
        plan.search = serde_json::from_value(json!({"tuning": tuning})).expect("it is a search");
        plan.faults = vec![at(0, 300, 500, FaultKind::PowerLoss(PowerLoss { nodes: names(&["n1"]) }))];
        let run = pairing.run(plan).expect("the plan is valid");
        assert_eq!(run.record.verdict, VerdictWord::Valid, "{tuning:?}");
        run.execution.history.operations().map(|call| call.completed_at()).collect::<Vec<_>>()
    };

    let tunings: [&[&str]; 4] = [&[], &["zones"], &["equal-clients"], &["equal-clients", "shuffled-nodes"]];
    assert_eq!(BTreeSet::from(tunings.map(completions)).len(), tunings.len());
}

#[test]
fn a_reduction_turns_off_a_switch_that_the_failure_does_not_need() {
    let (pairing, mut plan) = crate::failure::experiments::plan_of("abort-after-yes");
    plan.search = serde_json::from_value(json!({"tuning": ["large-tables", "zones"]})).expect("it is a search");
    let failing = pairing.run(plan).expect("the plan is valid");

    let shrunk =
        shrink(&*pairing, failing, Effort { runs: 200, threads: 1, work: None, interrupted: None }).expect("it fails");
    assert_eq!(tuning_of(&shrunk.plan), Json::Null);
}

#[test]
fn a_fault_begins_at_a_boundary_of_the_disk() {
    let mut lost_bytes = 0;
    for seed in 0..8 {
        let search = json!({"triggers": [{"name": "t", "after_ms": 500, "boundary": "disk", "seed": seed}]});
        let fault = on(0, ("t", 1, None), 0, 5, FaultKind::PowerLoss(PowerLoss { nodes: names(&["there"]) }));
        let plan = Plan { sync_ms: [1, 1], ..plan_with(search, vec![fault]) };
        let run = serving("raft-kv", "kv").run(plan).expect("the plan is valid");

        let applied = &run.record.applied_faults[0];
        assert!(applied.began.is_none_or(|began| began >= 500_000_000));
        lost_bytes += applied.effects.get("bytes lost").unwrap_or(&0);
    }
    assert!(lost_bytes > 0, "no power loss met a sync");
}

#[test]
fn a_hold_has_only_reads_or_no_operations() {
    let held = |is_idle| {
        let hold = json!({"after_ms": 500, "lasts_ms": 200, "is_idle": is_idle});
        let run = run_with(json!({"holds": [hold], "reads": [{"f": "read", "key": 0}]}), Vec::new());
        assert!(served(&run, "write", 700..900) > 0);
        ["read", "write"].map(|function| served(&run, function, 500..700) > 0)
    };
    assert_eq!(held(false), [true, false]);
    assert_eq!(held(true), [false, false]);
}

#[test]
fn a_hold_may_spare_half_of_the_clients() {
    let hold = json!({"after_ms": 500, "lasts_ms": 200, "is_idle": true, "clients": "clients-1"});
    let run = run_with(json!({"holds": [hold]}), Vec::new());

    let during = run
        .execution
        .history
        .operations()
        .filter(|operation| operation.invoked_at().is_some_and(|time| (501_000_000..700_000_000).contains(&time)));
    assert_eq!(BTreeSet::from_iter(during.map(|operation| operation.process() % 3)), [1].into());
}

#[test]
fn the_busiest_node_is_the_leader() {
    let trigger = json!({"name": "busiest", "after_ms": 800, "boundary": "busiest", "seed": 0});
    let run = run_with(json!({"triggers": [trigger]}), Vec::new());

    let mut elections = run.execution.trace.iter().filter(|event| event.text("role") == Some("leader"));
    assert_eq!(run.execution.fired["busiest"], elections.next().expect("a node leads").host);
}

#[test]
fn a_small_limit_makes_rare_work_frequent() {
    let snapshots = |search| run_with(search, Vec::new()).record.reach["snapshot-taken"];
    assert!(snapshots(json!({"limits": {"snapshot": 4}})) > 2 * snapshots(json!({})));
}

#[test]
fn a_malformed_setting_is_refused() {
    let hold = json!({"on": "t", "after_ms": 0, "lasts_ms": 1, "is_idle": true});
    for (search, place) in [
        (json!({"holds": [hold]}), "holds[0]"),
        (json!({"holds": [{"after_ms": 0, "lasts_ms": 1, "is_idle": true, "clients": "n1"}]}), "holds[0]"),
        (json!({"limits": {"batch": 0}}), "limits"),
        (json!({"reads": [7]}), "reads"),
    ] {
        let error = serving("raft-kv", "kv").run(plan_with(search, Vec::new())).err().expect("it is refused");
        assert!(error.to_string().contains(&format!("search.{place}")), "{error}");
    }
}

/// Each of these plans failed without a planted defect.
#[test]
fn the_bugs_that_the_search_found_stay_fixed() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/fixed");
    for file in std::fs::read_dir(folder).expect("the folder exists") {
        let plan = Plan::read(&file.expect("it can be listed").path()).expect("it is a plan");
        let record = serving(&plan.system.name, &plan.workload.name).run(plan).expect("the plan is valid").record;
        assert_eq!(record.verdict, VerdictWord::Valid, "{}: {:?}", record.run, record.anomalies.first());
    }
}

#[test]
fn some_seeds_crash_inside_the_sync_of_a_directory() {
    let raft_kv = serving("raft-kv", "kv");
    let scenario = Scenario { faults: Some(vec!["power-loss"]), stop_ms: 1_500, ..Scenario::new("raft-kv", "log") };
    let mut plans = (0..40).map(|seed| raft_kv.draw(&scenario, seed).expect("the plan is valid"));
    let plan = plans.find(|plan| plan.search.watches_names).expect("none does");

    let mut without_names = plan.clone();
    without_names.search.watches_names = false;

    let [with, without] = [plan, without_names].map(|plan| raft_kv.run(plan).expect("the plan is valid").record);
    assert_eq!(with.verdict, VerdictWord::Valid);
    assert_ne!(with.applied_faults, without.applied_faults);
}
