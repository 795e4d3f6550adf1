//! Recovery tells a torn write from corruption. The plan is a reduced failure of the search.

use shakedown_simulator::plan::Plan;

use crate::defect_search::serving;

#[test]
fn records_that_were_written_during_a_failed_sync_are_no_corruption() {
    let plan = Plan::from_json(serde_json::from_str(include_str!("journal/failed-sync.json")).expect("it is JSON"))
        .expect("it is a plan");
    let run = serving(&plan.system.name, &plan.workload.name).run(plan).expect("the plan is valid");

    assert!(run.record.anomalies.iter().all(|anomaly| !anomaly.claimed), "{}", run.block("shakedown"));
    assert!(run.trace().iter().any(|line| line.node == "n3" && line.event == "torn-record-found"));
}
