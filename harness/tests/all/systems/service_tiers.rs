//! Tests of the service under a constant load: which modes recover from a fault, and the planted defects.

use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{Burst, EmptyCache, FaultKind, Kill, Pause, SlowNode};
use shakedown_simulator::plan::Fault;
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, at, find_pinned, names, serving};

const NAME: &str = "service-tiers";

/// Returns a plan in which the only service node fails for 1.2 of 6 seconds.
fn pinned(mode: &'static str, fault: FaultKind) -> Pinned {
    let scenario = Scenario { nodes: Some(3), ..Scenario::new(NAME, mode) };
    let faults: Vec<Fault> = vec![at(0, 1_500, 1_200, fault)];
    Pinned { pairing: serving(NAME, "requests"), scenario, lost: None, faults }
}

fn pause() -> FaultKind {
    FaultKind::Pause(Pause { nodes: names(&["n2"]) })
}

fn kill() -> FaultKind {
    FaultKind::Kill(Kill { nodes: names(&["n2"]) })
}

/// Retries keep the service overloaded after the fault has ended, also with pauses between them (Bronson et al. 2021).
#[test]
#[ignore = "long"]
fn only_modes_that_limit_retries_or_dead_work_recover() {
    for mode in &serving(NAME, "requests").system().modes {
        let mode: &'static str = mode.name.clone().leak();
        let record = pinned(mode, pause()).run(None, 1).record;
        let is_stuck = record.anomalies.iter().any(|anomaly| anomaly.name == "metastable-failure");
        let (before, after) = (record.figures["goodput-before"], record.figures["goodput-after"]);
        eprintln!("{mode}: {before} answers/s before the fault, {after} after it");
        assert_eq!(record.verdict, VerdictWord::Valid, "{mode}: {:?}", record.anomalies.first());
        assert_eq!(is_stuck, ["retry", "backoff", "backoff-jitter"].contains(&mode), "{mode}: {before} and {after}");
        assert_eq!(is_stuck, after * 2 < before, "{mode}: {before} and {after}");
    }
}

/// All nodes stay up: the additional work alone causes the overload.
#[test]
#[ignore = "long"]
fn a_burst_and_an_emptied_cache_overload_a_healthy_service() {
    let burst = FaultKind::Burst(Burst { times: 4 });
    let empty_cache = FaultKind::EmptyCache(EmptyCache { nodes: names(&["n2"]) });
    for fault in [burst, empty_cache] {
        let metastable = |mode: &'static str| {
            let record = pinned(mode, fault.clone()).run(None, 1).record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{mode} {fault:?}: {:?}", record.anomalies.first());
            record.anomalies.iter().any(|anomaly| anomaly.name == "metastable-failure")
        };
        assert!(metastable("retry") && !metastable("deadlines"), "{fault:?}");
    }
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let slow = || FaultKind::SlowNode(SlowNode { nodes: names(&["n2"]), still_ms: 25 });
    let database = || FaultKind::Pause(Pause { nodes: names(&["n3"]) });
    let rows = vec![
        ("retries-multiply", pinned("retry-budget", database())),
        ("retries-in-step", pinned("backoff-jitter", kill())),
        ("breaker-counts-rejections", pinned("circuit-breaker", pause())),
        ("half-open-floods", pinned("circuit-breaker", pause())),
        ("oldest-first", pinned("load-shedding", pause())),
        ("busy-restarted", pinned("no-retry", slow())),
        ("empty-caches", pinned("no-retry", kill())),
        ("backlog-returns", pinned("deadlines", kill())),
        ("charges-again", pinned("retry", pause())),
    ];
    find_pinned(rows, 3);
}
