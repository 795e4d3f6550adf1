//! Treats one guarantee as the only promise of a mode, so that shrinking and experiments work on an allowed anomaly as
//! on a failure.

use shakedown_engine::catalogue::{JudgedRun, Pairing, Purpose};
use shakedown_results::AnomalyRecord;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_system::SystemInfo;

use super::lessons;
use super::trial::{Grade, Trial};
use crate::comparison::guarantees::breach;

/// A pairing whose runs have only the anomaly that breaks one guarantee.
pub(crate) struct Aimed<'a> {
    pub trial: &'a Trial<'a>,
    pub base: &'a dyn Pairing,
    pub guarantee: [String; 1],
    pub counts: Counts,
}

/// The anomalies that count.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Counts {
    Any,
    /// Those whose writes are in the plan, in runs with at least this grade.
    Planned(Grade),
}

impl Aimed<'_> {
    pub(crate) fn anomaly(&self, run: &JudgedRun) -> Option<AnomalyRecord> {
        let [name] = &self.guarantee;
        let found = match lessons::shown_by(run, name) {
            Some(shown) => shown.anomaly.clone(),
            None => breach(&run.record, name)?,
        };
        let counts = match self.counts {
            Counts::Any => true,
            Counts::Planned(least) => is_planned(run, &found) && self.trial.grade(run, name) >= Some(least),
        };
        counts.then(|| AnomalyRecord { breaks: name.clone(), claimed: true, ..found })
    }
}

impl Pairing for Aimed<'_> {
    fn system(&self) -> &SystemInfo {
        self.base.system()
    }

    fn workload(&self) -> &'static str {
        self.base.workload()
    }

    fn workload_summary(&self) -> &'static str {
        self.base.workload_summary()
    }

    fn draft(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        self.base.draft(scenario, seed, profile)
    }

    fn run_for(&self, plan: Plan, _: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        // A kept plan stores only the number of its nodes.
        let is_numbered = plan.nodes.iter().zip(1..).all(|(node, number)| *node == format!("n{number}"));
        let suits = self.counts == Counts::Any || is_numbered && plan.nodes.len() >= self.trial.least_nodes() as usize;
        let refused = || PlanError::Nonsense { place: "plan".to_owned(), problem: "it is no example".to_owned() };
        let mut run = suits.then(|| self.trial.run(plan, &self.guarantee)).flatten().ok_or_else(refused)?;

        run.record.anomalies = Vec::from_iter(self.anomaly(&run));
        Ok(run)
    }
}

/// True if the plan has the writes of an anomaly. After the faults, clients write to see whether the cluster has
/// recovered, and an example that consists of these writes would have an empty plan.
fn is_planned(run: &JudgedRun, anomaly: &AnomalyRecord) -> bool {
    let mut late =
        run.execution.history.operations().filter(|late| late.invoked_at() >= Some(run.record.phases.healed));
    run.plan.operations() > 0
        && late.all(|late| late.function() == "read" || !anomaly.operations.contains(&late.index()))
}
