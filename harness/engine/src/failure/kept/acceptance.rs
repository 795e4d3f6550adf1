//! Known failures that do not fail a campaign or a test.

use std::path::Path;

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::VerdictWord;
use shakedown_system::{Design, SystemInfo};

use super::KeptFile;
use crate::failure::shrink::Symptom;
use crate::plan::{Plan, PlanError};
use crate::run::catalogue::{JudgedRun, Pairing};
use crate::run::reproduce::Reproducer;
use crate::search::Scenario;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    pub reason: String,
    /// A run is accepted only if it has no other anomaly.
    pub(super) anomalies: Vec<Symptom>,
}

/// A pairing that marks the runs whose failures are all accepted. Other failing runs lead with what is new in them.
pub struct Accepting<'a> {
    base: &'a dyn Pairing,
    files: &'a [KeptFile],
}

impl<'a> Accepting<'a> {
    pub fn new(base: &'a dyn Pairing, files: &'a [KeptFile]) -> Accepting<'a> {
        Accepting { base, files }
    }

    fn accepts(&self, symptom: &Symptom, plan: &Plan) -> bool {
        self.files.iter().any(|KeptFile { failure, .. }| {
            let Plan { system, mode, defect, .. } = &failure.plan;
            (system, mode, defect) == (&plan.system, &plan.mode, &plan.defect)
                && failure.accepted.as_ref().is_some_and(|accepted| accepted.anomalies.contains(symptom))
        })
    }

    fn review(&self, mut run: JudgedRun) -> JudgedRun {
        let known: Vec<bool> = Symptom::all_of(&run).map(|symptom| self.accepts(&symptom, &run.plan)).collect();
        if run.record.verdict != VerdictWord::Invalid || !known.contains(&true) {
            return run;
        }

        if known.contains(&false) {
            let mut anomalies = run.record.anomalies.clone();
            anomalies.shared_sort_by_key(|one| (!one.claimed, self.accepts(&Symptom::exact(one, &run), &run.plan)));
            run.record.anomalies = anomalies;
        } else {
            run.record.set_accepted(true);
        }
        run
    }
}

impl Pairing for Accepting<'_> {
    fn system(&self) -> &SystemInfo {
        self.base.system()
    }

    fn workload(&self) -> &'static str {
        self.base.workload()
    }

    fn workload_summary(&self) -> &'static str {
        self.base.workload_summary()
    }

    fn has_open_load(&self) -> bool {
        self.base.has_open_load()
    }

    fn real_options(&self) -> Option<String> {
        self.base.real_options()
    }

    fn sampler(&self) -> Option<&dyn Reproducer> {
        self.base.sampler()
    }

    fn design(&self, mode: &str) -> Design {
        self.base.design(mode)
    }

    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        self.base.run_name(scenario, seed)
    }

    fn command(&self, scenario: &Scenario, seed: &str) -> String {
        self.base.command(scenario, seed)
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        self.base.draw(scenario, seed)
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        self.base.run(plan).map(|run| self.review(run))
    }

    fn run_drawn(&self, plan: Plan, traces: Option<&Path>) -> Result<JudgedRun, PlanError> {
        self.base.run_drawn(plan, traces).map(|run| self.review(run))
    }

    fn run_unkept(&self, plan: Plan, traces: Option<&Path>) -> Result<JudgedRun, PlanError> {
        self.base.run_unkept(plan, traces).map(|run| self.review(run))
    }
}
