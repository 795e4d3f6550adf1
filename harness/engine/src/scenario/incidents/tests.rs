use std::collections::BTreeSet;

use shakedown_system::SystemInfo;
use shakedown_systems::{QuorumCache, RaftKv};

use super::*;
use crate::plan::FaultKind;
use crate::plan::Plan;
use crate::scenario::Scenario;

fn draw(system: &SystemInfo, mode: &str, seed: u64) -> Plan {
    let scenario = Scenario { operations: Some(1), nodes: Some(3), ..Scenario::new(&system.name, mode) };
    scenario.plan(&shakedown_workloads::Kv::default(), seed, system)
}

fn is_of_incidents(seed: u64) -> bool {
    Seed(seed).stream("incidents/share").random_bool(SHARE)
}

#[test]
fn incidents_make_sense_in_every_mode_and_are_the_same_for_a_seed() {
    for system in [SystemInfo::of_family::<RaftKv>(), SystemInfo::of_family::<QuorumCache>()] {
        for mode in &system.modes {
            let mut kinds = BTreeSet::new();
            for seed in (0..60).filter(|seed| is_of_incidents(*seed)) {
                let plan = draw(&system, &mode.name, seed);
                assert!(!plan.faults.is_empty(), "{} {seed}", mode.name);
                assert!(plan.validate().is_ok() && plan.check_system(&system).is_ok(), "{} {seed}", mode.name);
                assert_eq!(plan, draw(&system, &mode.name, seed));
                kinds.extend(plan.faults.iter().map(|fault| fault.fault.name()));
            }
            assert!(kinds.len() > 5, "{}: {kinds:?}", mode.name);
        }
    }
}

#[test]
fn clocks_stay_within_the_bound_that_a_mode_relies_on() {
    let system = SystemInfo::of_family::<RaftKv>();
    let bound = system.mode("lease").and_then(|mode| mode.drift_bound).expect("it has one");
    let mut drifting = 0;
    for seed in (0..150).filter(|seed| is_of_incidents(*seed)) {
        let mut touched = BTreeSet::new();
        for fault in draw(&system, "lease", seed).faults {
            if let FaultKind::ClockDrift(ClockDrift { nodes, rate }) = fault.fault {
                assert!((rate - 1.0).abs() < bound + 1e-9, "{rate}");
                assert!(nodes.into_iter().all(|node| touched.insert(node)), "two on one clock, seed {seed}");
                drifting += 1;
            }
        }
    }
    assert!(drifting > 10, "{drifting}");
}

#[test]
fn isolated_leaders_have_wrong_clocks_and_new_data_arrives_late() {
    let count = |system: &SystemInfo, mode: &str, is: fn(&FaultKind) -> bool| {
        let plans = (0..200).filter(|seed| is_of_incidents(*seed)).map(|seed| draw(system, mode, seed));
        plans.filter(|plan| plan.faults.iter().any(|fault| is(&fault.fault))).count()
    };
    let (raft, cache) = (SystemInfo::of_family::<RaftKv>(), SystemInfo::of_family::<QuorumCache>());
    let set_back = count(&raft, "lease", |fault| matches!(fault, FaultKind::ClockJump(jump) if jump.by_ms < 0));
    let stopped = count(&raft, "log", |fault| matches!(fault, FaultKind::ClockFreeze(_)));
    let is_late =
        |fault: &FaultKind| matches!(fault, FaultKind::LateMessage(late) if late.message.as_deref() == Some("store"));
    let late = count(&cache, "abd", is_late);
    assert!([set_back, stopped, late].iter().all(|plans| *plans > 5), "{set_back}, {stopped}, {late}");
}

#[test]
fn only_one_node_of_three_loses_what_was_on_its_disk() {
    let system = SystemInfo::of_family::<RaftKv>();
    let mut wiped = 0;
    for seed in (0..200).filter(|seed| is_of_incidents(*seed)) {
        let mut damaged = BTreeSet::new();
        for fault in draw(&system, "log", seed).faults {
            if let FaultKind::Wipe(Wipe { nodes }) | FaultKind::Rot(Rot { nodes, .. }) = fault.fault {
                damaged.extend(nodes);
            }
        }
        assert!(damaged.len() <= 1, "seed {seed}: {damaged:?}");
        wiped += damaged.len();
    }
    assert!(wiped > 5, "{wiped}");
}
