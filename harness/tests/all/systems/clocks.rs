//! Tests of clocks: the claims of each mode, the planted defects, and what wrong clocks lose.

use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{ClockFreeze, ClockJump, FaultKind, Kill};
use shakedown_simulator::plan::Fault;
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, at, find_pinned, names, run, serving};

const NAME: &str = "clocks";

#[test]
fn every_mode_satisfies_its_claims() {
    let pairing = serving(NAME, "registers");
    for mode in &pairing.system().modes {
        let scenario = Scenario { stop_ms: 2_500, ..Scenario::new(NAME, &mode.name) };
        for record in run(&*pairing, &scenario, 0..8, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.recovered && record.figures["pairs"] > 100, "{}", record.run);
        }
    }
}

fn pinned(mode: &'static str, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(3), clients: 9, stop_ms: 2_000, ..Scenario::new(NAME, mode) };
    Pinned { pairing: serving(NAME, "registers"), scenario, lost: None, faults }
}

fn ahead(by_ms: i64) -> Fault {
    at(0, 0, 2_000, FaultKind::ClockJump(ClockJump { nodes: names(&["n1"]), by_ms }))
}

#[test]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let restarted = at(0, 900, 100, FaultKind::Kill(Kill { nodes: names(&["n1"]) }));
    let rows = vec![
        ("receipts-ignored", pinned("lamport", Vec::new())),
        ("entry-forgotten", pinned("vector", vec![restarted])),
        ("bound-missing", pinned("hybrid", vec![ahead(1_400)])),
    ];
    find_pinned(rows, 5);
}

#[test]
fn near_time_counts_as_held_only_if_a_clock_was_far_behind() {
    let calm = pinned("hybrid", Vec::new()).run(None, 1).record;
    assert_eq!((calm.verdict, calm.unexercised().collect()), (VerdictWord::Valid, vec!["near-time"]));
    let stopped = at(0, 0, 1_800, FaultKind::ClockFreeze(ClockFreeze { nodes: names(&["n1"]) }));
    let mut late = pinned("hybrid", vec![stopped]);
    late.scenario.stop_ms = 3_000;
    let record = late.run(None, 1).record;
    assert!(record.claims.iter().all(|claim| claim.verdict == VerdictWord::Valid), "{:?}", record.claims);
}

/// The clock of one machine is ahead by 200 ms, so its writes beat later ones of the others.
#[test]
fn only_the_wall_clock_orders_effects_before_causes() {
    for mode in ["wall", "lamport", "vector", "hybrid"] {
        let record = pinned(mode, vec![ahead(200)]).run(None, 1).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "{mode}: {:?}", record.anomalies.first());
        let figure = |name: &str| record.figures[name];
        assert_eq!(figure("pairs-effect-first") > 0, mode == "wall", "{mode}: {:?}", record.figures);
        assert!(mode != "vector" || figure("pairs-undecided") > 0 && figure("pairs-later-first") == 0, "{mode}");
        // A vector clock loses writes too, but it shows that they were in conflict.
        let noticed = if mode == "vector" { figure("older-writes-won") } else { 0 };
        assert_eq!(figure("older-writes-won-noticed"), noticed, "{mode}");
    }
}
