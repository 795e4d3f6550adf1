//! Recovery tells a torn write from corruption. The plans are reduced failures of the search.

use shakedown::catalogue::JudgedRun;
use shakedown::plan::Plan;

use crate::defect_search::serving;

fn run_without_violation(plan: &str) -> JudgedRun {
    let plan: Plan = serde_json::from_str(plan).expect("it is a plan");
    let run = serving(&plan.system, &plan.workload).run(plan).expect("the plan is valid");

    assert!(run.record.anomalies.iter().all(|anomaly| !anomaly.claimed), "{}", run.block("shakedown"));
    run
}

#[test]
fn records_that_were_written_during_a_failed_sync_are_no_corruption() {
    let run = run_without_violation(include_str!("journal/failed-sync.json"));
    assert!(run.trace().iter().any(|line| line.node == "n3" && line.event == "torn-record-found"));
}

#[test]
fn rot_is_found_although_a_note_of_the_synced_length_was_torn() {
    let run = run_without_violation(include_str!("journal/torn-note.json"));
    assert!(run.trace().iter().any(|line| line.node == "n1" && line.event == "corruption-found"));
}
