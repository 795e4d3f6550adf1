//! Tests of shrinking failing plans.

use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_simulator::search::Scenario;

use crate::defect_search::serving;

#[test]
#[ignore = "long"]
fn shrinking_gives_the_same_minimal_plan_with_any_number_of_threads() {
    let kv = serving("raft-kv", "kv");
    let scenario = Scenario {
        defect: Some("read-without-quorum".to_owned()),
        faults: Some(vec!["partition", "kill"]),
        nodes: Some(3),
        stop_ms: 2_500,
        ..Scenario::new("raft-kv", "read-index")
    };
    let failing = |seed| {
        let judged = kv.run(kv.draw(&scenario, seed).expect("the plan is valid")).expect("the plan is valid");
        judged.record.anomalies.iter().any(|anomaly| anomaly.breaks == "linearizable").then_some(judged)
    };
    let seed = (0..100).find(|seed| failing(*seed).is_some()).expect("the defect is found");
    let cut = |threads| {
        let judged = failing(seed).expect("it fails again");
        shrink(&*kv, judged, Effort { runs: 1_000, threads, work: None, interrupted: None }).expect("it fails")
    };
    let (one, two) = (cut(1), cut(2));
    assert!(one.plan == two.plan, "the result depends on the threads");
    let shrunk = one.record.shrunk.as_ref().expect("the plan was shrunk");
    assert!(shrunk.is_minimal && shrunk.operations[1] <= 10 && shrunk.faults[1] <= 3, "{shrunk:?}");
    assert_eq!(one.record.anomalies[0].breaks, "linearizable");
    // Removing any single fault makes the failure disappear.
    for at in 0..one.plan.faults.len() {
        let mut plan = one.plan.clone();
        plan.faults.remove(at);
        let anomalies = kv.run(plan).expect("the plan is valid").record.anomalies;
        assert!(anomalies.iter().all(|anomaly| anomaly.breaks != "linearizable"), "without fault {at}");
    }
}

#[test]
fn a_passing_run_is_not_shrunk() {
    let kv = serving("raft-kv", "kv");
    let scenario = Scenario { stop_ms: 1_000, ..Scenario::new("raft-kv", "log") };
    let judged = kv.run(kv.draw(&scenario, 1).expect("the plan is valid")).expect("the plan is valid");
    assert!(shrink(&*kv, judged, Effort { runs: 10, threads: 2, work: None, interrupted: None }).is_none());
}
