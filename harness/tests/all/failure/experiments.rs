//! Tests of the experiments that explain a failure, with a reduced plan for every planted defect.

mod first_screen;
mod kept;

use shakedown_checkers::transactions::{self, NO_DEPENDENCY, Options, Workload};
use shakedown_checkers::{Budget, Level, parallel};
use shakedown_cli::built_in::{modes_of_defects, pairings, pairings_with};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::failure::shrink::{Effort, Failure, shrink};
use shakedown_engine::failure::{experiments, explain};
use shakedown_results::VerdictWord;
use shakedown_results::explain::explanation::{Change, Experiment, Explanation, Trial};
use shakedown_simulator::plan::{Plan, Step};

use crate::defect_search::{at, names, serving};
use kept::Kept;

pub fn investigated(pairing: &dyn Pairing, plan: Plan, threads: usize) -> (JudgedRun, Explanation) {
    let mut run = pairing.run(plan).expect("the plan is valid");
    explain::investigate(pairing, &mut run, threads);
    let explanation = run.explanation().expect("the run is explained").clone();
    (run, explanation)
}

/// The kept plan of a defect, with its pairing.
pub fn plan_of(defect: &str) -> (Box<dyn Pairing>, Plan) {
    let all = pairings();
    let kept = kept::read().into_iter().find(|kept| kept.defect == defect).expect("the defect has a plan");
    let plan = kept.plan(&all).1;
    (serving(&plan.system.name, &plan.workload.name), plan)
}

/// Returns the first way in which the explanation of a kept plan is wrong, or else whether it shows the defect.
fn check(kept: &Kept, all: &[Box<dyn Pairing>]) -> Result<Option<bool>, String> {
    let (pairing, plan) = kept.plan(all);
    let verdict = |plan: Plan| pairing.run(plan).expect("the plan is valid").record.verdict;
    if verdict(plan.clone().without_defect()) != VerdictWord::Valid {
        return Err("the plan does not pass without the defect".to_owned());
    }
    if verdict(plan.clone()) != VerdictWord::Invalid {
        return Err("the plan does not fail".to_owned());
    }
    let (failing, explanation) = investigated(pairing, plan, 1);
    let failure = Failure::with_harm(&failing).ok_or("the plan does not fail")?;
    let exact = |one: &Experiment| Experiment { fails_retimed: false, ..one.clone() };
    if !explanation.experiments.iter().map(exact).eq(kept.experiments.iter().map(exact)) {
        return Err(format!("the experiments are now {:?}", explanation.experiments));
    }

    // A fault that is needed only for the timing gives no nearest run.
    let nearest = explanation.nearest.as_ref().map(|nearest| &nearest.change);
    if nearest != kept.nearest.as_ref() && explanation.experiments.iter().all(|one| !one.fails_retimed) {
        return Err(format!("the nearest run is now {nearest:?}"));
    }
    for Experiment { change, result, .. } in &explanation.experiments {
        let run = experiments::replay(pairing, &failing, change);
        let found = match run.map(|run| (run.record.verdict, failure.is_in(&run))) {
            Some((VerdictWord::Valid, _)) => Trial::Passed,
            Some((VerdictWord::Invalid, true)) => Trial::Failed,
            Some((VerdictWord::Invalid, false)) => Trial::FailedOtherwise,
            Some((VerdictWord::Unknown, _)) | None => Trial::Undecided,
        };
        if found != *result {
            return Err(format!("{change:?} gives {found:?}, not {result:?}"));
        }
    }

    let is_shown = first_screen::shows_the_defect(&failing);
    let Some(nearest) = explanation.nearest else { return Ok(is_shown) };
    let passing = serde_json::from_str(&nearest.plan.expect("the plan is kept")).expect("it is a plan");
    (verdict(passing) == VerdictWord::Valid).then_some(is_shown).ok_or("the nearest run does not pass".to_owned())
}

#[test]
#[ignore = "long"]
fn the_experiments_of_every_planted_defect_replay() {
    let all = pairings_with(&modes_of_defects()).expect("the modes are valid");
    if let Ok(wanted) = std::env::var("SHAKEDOWN_RENEW") {
        kept::renew(&wanted, &all);
    }
    let kept = kept::read();
    let mut listed: Vec<&str> = kept.iter().map(|kept| kept.defect.as_str()).collect();
    listed.sort_unstable();
    assert_eq!(listed, kept::defects(&all), "add a plan with SHAKEDOWN_RENEW=DEFECT");
    let checked = |kept: &Kept| check(kept, &all).map_err(|problem| format!("{}: {problem}", kept.defect));
    let results = parallel::map_until(2, &kept, checked, |_| false);
    let problems: Vec<String> = results.iter().cloned().filter_map(Result::err).collect();
    assert!(problems.is_empty(), "if the change is intended, use SHAKEDOWN_RENEW=DEFECT:\n{}", problems.join("\n"));

    let marked: Vec<bool> = results.into_iter().flatten().flatten().collect();
    let shown = marked.iter().filter(|is_shown| **is_shown).count();
    eprintln!("the first screen shows the wrong step of {shown} of {} marked defects", marked.len());
    assert!(100 * shown >= 80 * marked.len());
}

#[test]
fn the_explanation_does_not_depend_on_the_number_of_threads() {
    for defect in ["abort-after-yes", "cas-as-read-then-write"] {
        let (pairing, plan) = plan_of(defect);
        let [one, three] = [1, 3].map(|threads| investigated(&*pairing, plan.clone(), threads).1);
        assert!(one.nearest.is_some() && one.timings.is_some(), "{defect}");
        assert_eq!(one, three);
    }
}

#[test]
fn an_empty_dependency_graph_is_not_an_anomaly() {
    let plan =
        Plan::from_json(serde_json::from_str(include_str!("experiments/no-dependencies.json")).expect("it is JSON"))
            .expect("it is a plan");
    let run = serving(&plan.system.name, &plan.workload.name).run(plan).expect("the plan is valid");

    let history = &run.execution.history;
    let verdict = transactions::check(
        history,
        Workload::RwRegister,
        Level::Serializable,
        &Options::default(),
        &Budget::default(),
    )
    .expect("it has transactions");
    assert!(verdict.anomalies().iter().any(|anomaly| anomaly.name == NO_DEPENDENCY), "the plan is stale: {verdict:?}");

    assert_eq!(run.record.verdict, VerdictWord::Invalid);
    assert!(run.record.anomalies.iter().all(|anomaly| anomaly.name != NO_DEPENDENCY));
}

#[test]
fn a_power_loss_is_blamed_only_if_a_kill_passes() {
    let (pairing, plan) = plan_of("ack-before-sync");
    let nearest = investigated(&*pairing, plan, 1).1.experiments;
    let is_kill = |change: &Change| matches!(change, Change::Milder { kind, .. } if kind == "kill");
    assert!(nearest.iter().any(|one| is_kill(&one.change) && one.ends_harm), "{nearest:?}");

    let (pairing, mut plan) = plan_of("token-restarts");
    let mut kills = plan.faults.iter_mut().filter(|fault| fault.kind().name() == "kill");
    let fault = kills.next().expect("the plan has a kill");
    let nodes = fault.fault.groups().concat();
    fault.fault = shakedown_simulator::faults::FaultKind::PowerLoss(shakedown_simulator::faults::PowerLoss { nodes });
    let (failing, explanation) = investigated(&*pairing, plan, 1);
    assert!(explanation.experiments.iter().any(|one| is_kill(&one.change) && one.result == Trial::Failed));
    let shrunk =
        shrink(&*pairing, failing, Effort { runs: 200, threads: 2, work: None, interrupted: None }).expect("it fails");
    assert!(shrunk.plan.faults.iter().all(|fault| fault.kind().name() != "power-loss"), "{:?}", shrunk.plan.faults);
}

#[test]
fn a_later_fault_begins_although_the_change_lets_the_clients_finish_sooner() {
    use shakedown_simulator::faults::{FaultKind, Pause};

    let pairing = serving("raft-kv", "kv");
    let plan = shakedown_simulator::search::Scenario::new("raft-kv", "log");
    let mut plan = pairing.draw(&plan, 0).expect("the plan is valid");
    let pause = |nodes: &[String]| FaultKind::Pause(Pause { nodes: nodes.to_vec() });
    plan.faults = vec![at(0, 590, 300, pause(&plan.nodes)), at(1, 800, 10, pause(&names(&["n1"])))];
    plan.clients.truncate(1);
    plan.clients[0].operations = vec![Step { after_ms: 600, operation: serde_json::json!({"f": "read", "key": 0}) }];
    let run = pairing.run(plan).expect("the plan is valid");
    let change = Change::Without { fault: 0 };
    let plain = pairing.run(experiments::apply(&run, &change).expect("the fault exists")).expect("the plan is valid");
    let held = experiments::replay(&*pairing, &run, &change).expect("the plan is valid");
    assert_eq!([&plain, &held].map(|run| run.record.applied_faults[0].began), [None, Some(800_000_000)]);
    assert_eq!(held.record.operations, plain.record.operations);
}

#[test]
fn reduction_keeps_the_harm_that_clients_saw() {
    let (pairing, plan) = plan_of("locks-freed-at-vote");
    let failing = pairing.run(plan).expect("the plan is valid");
    let shrunk =
        shrink(&*pairing, failing, Effort { runs: 60, threads: 2, work: None, interrupted: None }).expect("it fails");
    let claimed = shrunk.record.anomalies.iter().filter(|anomaly| anomaly.claimed);
    let has_operations: Vec<bool> = claimed.map(|anomaly| !anomaly.operations.is_empty()).collect();
    assert!(has_operations.contains(&true) && has_operations.contains(&false), "{:?}", shrunk.record.anomalies);
}
