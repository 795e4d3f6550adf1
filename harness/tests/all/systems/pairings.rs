//! Tests of the list of built-in systems and workloads.

use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::plan_text;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::Scenario;

#[test]
#[ignore = "long"]
fn formatting_keeps_the_plan() {
    for pairing in pairings() {
        let system = pairing.system();
        let scenario = Scenario::new(&system.name, &system.modes[0].name);
        let drawn = pairing.draw(&scenario, 3).expect("it is valid");
        let text = plan_text(&drawn);
        let plan: Plan = serde_json::from_str(&text).expect("it is valid");
        assert!(plan == drawn && !plan.is_edited());
        assert!(plan_text(&plan) == text, "the text differs");
        assert!(text.lines().count() > plan.operations());
    }
}

#[test]
fn pairings_have_unique_names() {
    let mut names: Vec<String> = Vec::new();
    for pairing in pairings() {
        names.push(format!("{}/{}", pairing.system().name, pairing.workload()));
    }
    let before = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), before);
}
