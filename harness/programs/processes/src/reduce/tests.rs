use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use rand::RngExt;
use serde_json::json;
use shakedown_checkers::history::HistoryBuilder;
use shakedown_engine::catalogue::Purpose;
use shakedown_results::{FaultRecord, Phases};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{ClientPlan, Onset, Plan, PlanError, Step};
use shakedown_simulator::run::clients::InvokedStep;
use shakedown_simulator::run::judge::judge_by;
use shakedown_simulator::run::nemesis::Nemesis;
use shakedown_simulator::run::runner::{Execution, MILLISECOND};
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::{ModeInfo, Properties, SystemInfo};
use shakedown_workloads::Set;

use shakedown_simulator::search::Profile;

use super::*;

/// A system that fails by chance.
struct Flaky {
    info: SystemInfo,
    seed: u64,
    /// The probability of a failure with the first fault.
    with_cause: f64,
    without_cause: f64,
    runs: AtomicUsize,
}

fn has_cause(plan: &Plan) -> bool {
    plan.faults.iter().any(|fault| fault.id == 0)
}

/// The records of faults that began and ended as planned.
fn punctual_faults(plan: &Plan) -> Vec<FaultRecord> {
    let mut records = Nemesis::from_plan(plan).records();
    for (record, fault) in records.iter_mut().zip(&plan.faults) {
        let Onset::At { at_ms } = fault.begins else { continue };
        record.began = Some(at_ms * MILLISECOND);
        record.ended = Some((at_ms + fault.lasts_ms) * MILLISECOND);
    }
    records
}

impl Flaky {
    fn new(seed: u64, with_cause: f64, without_cause: f64) -> Flaky {
        let modes = vec![ModeInfo::new(Properties::default(), "default", "", &[])];
        let info = SystemInfo { name: "flaky".to_owned(), summary: String::new(), modes, defects: Vec::new() };
        Flaky { info, seed, with_cause, without_cause, runs: AtomicUsize::new(0) }
    }

    fn plan(&self) -> Plan {
        let scenario =
            Scenario { clients: 1, operations: Some(4), faults: Some(Vec::new()), ..Scenario::new("flaky", "default") };
        self.draw(&scenario, self.seed).unwrap()
    }

    fn reduced(&self, threads: usize, report: &dyn Fn(&RunRecord)) -> Option<Plan> {
        let plan = self.plan();
        assert!(plan.faults.len() > 2);

        let effort = Effort { runs: 1_000, threads, work: None, interrupted: None };
        match reduce(self, &plan, &Sampling::MAELSTROM, effort, Repetitions::new(5, report)).unwrap() {
            Reduction::Reduced { run, .. } => Some(run.plan),
            _ => None,
        }
    }
}

impl Pairing for Flaky {
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn workload(&self) -> &'static str {
        "set"
    }

    fn workload_summary(&self) -> &'static str {
        ""
    }

    fn draft(&self, scenario: &Scenario, seed: u64, _: &Profile) -> Result<Plan, PlanError> {
        let plan = scenario.plan(&Set, seed, &self.info);
        let faults = crate::time::real::timetable::faults(&plan, &[], 1_000, |_, _| Some(Kind::Kill));
        Ok(Plan { faults, ..plan }.sealed())
    }

    fn run_for(&self, plan: Plan, _: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        let mut execution = Execution::new(HistoryBuilder::new().finish(), Vec::new(), Phases::default());
        execution.faults = punctual_faults(&plan);
        execution.programs.stop_ms = plan.stop_ms;
        let mut record = judge_by(&plan, plan.content_hash(), &self.info.modes[0], &[], &execution);

        let mut chance = Seed(self.seed).stream(&self.runs.fetch_add(1, SeqCst).to_string());
        if chance.random_bool(if has_cause(&plan) { self.with_cause } else { self.without_cause }) {
            let loss = json!({"name": "loss", "breaks": "writes-kept", "claimed": true, "operations": [], "sentence": "", "why": []});
            record.anomalies.push(serde_json::from_value(loss).unwrap());
        }
        Ok(JudgedRun::new(plan, record, execution))
    }
}

#[test]
fn lucky_failures_do_not_remove_the_cause() {
    for seed in 0..50 {
        let plan = Flaky::new(seed, 1.0, 0.4).reduced(1, &|_| {}).unwrap();
        assert!(has_cause(&plan) && plan.faults.len() == 1, "seed {seed}: {:?}", plan.faults);
    }
}

#[test]
fn a_plan_that_fails_only_often_is_reduced_too() {
    let plans: Vec<Plan> = (0..50).filter_map(|seed| Flaky::new(seed, 0.7, 0.05).reduced(1, &|_| {})).collect();
    assert!(plans.iter().all(has_cause));

    let minimal = plans.iter().filter(|plan| plan.faults.len() == 1).count();
    assert!(minimal > plans.len() / 2, "{minimal} of 50");
}

#[test]
fn no_more_runs_are_open_than_jobs() {
    for jobs in [1, 2] {
        let flaky = Flaky::new(0, 1.0, 0.0);
        let reported = AtomicUsize::new(0);
        flaky.reduced(jobs, &|_| assert!(flaky.runs.load(SeqCst) - reported.fetch_add(1, SeqCst) <= jobs)).unwrap();
    }
}

/// A failing run without faults, whose only client was busy with an operation during each of these times.
fn failing_run(busy_ms: &[Range<u64>]) -> JudgedRun {
    let flaky = Flaky::new(0, 1.0, 1.0);
    let operations = (0..busy_ms.len()).map(|number| Step { after_ms: 10, operation: number.into() }).collect();
    let clients = vec![ClientPlan { operations }];
    let plan = Plan { clients, faults: Vec::new(), stop_ms: 9_000, ..flaky.plan() };

    let mut run = flaky.run(plan.sealed()).unwrap();
    for (position, busy) in busy_ms.iter().enumerate() {
        let mut step = InvokedStep::default();
        step.index = position as u64;
        step.position = position;
        step.due_ms = busy.start;
        step.resumed_ms = busy.end;
        run.execution.invoked_steps.push(step);
    }
    run
}

#[test]
fn a_pause_makes_up_for_a_removed_operation_that_was_slow() {
    let run = failing_run(&[10..15, 25..525, 535..540]);
    let smaller = Order::new(&run, false).candidates().without_operations(&[1]);

    assert_eq!(
        smaller.clients[0].operations,
        [Step { after_ms: 10, operation: 0.into() }, Step { after_ms: 520, operation: 2.into() }]
    );
}

#[test]
fn only_long_gaps_shrink() {
    let run = failing_run(&[300..300, 5_000..5_000]);
    let order = Order::new(&run, false);
    let candidates = order.candidates();
    let shorter = candidates.only(&candidates.everything());

    assert_eq!(Vec::from_iter(shorter.arrivals()), [300, 1_300]);
    assert_eq!(shorter.stop_ms, 2_300);
}
