//! Derives a pairing from another one, with other plans or with a review of its runs.

use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::run::runner::Execution;
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_system::{Design, SystemInfo};

use super::{Confirmations, JudgedRun, Pairing, Purpose};
use crate::reproduce::Reproducer;

/// The differences of a pairing from its base. The rest of [`Pairing`] is forwarded.
pub trait Adapter: Send + Sync {
    /// True if each run must keep its trace and its spans in memory.
    const NEEDS_WHOLE_TRACE: bool = false;

    fn base(&self) -> &dyn Pairing;

    fn plan(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        self.base().draft(scenario, seed, profile)
    }

    fn allows_kind(&self, kind: Kind) -> bool {
        self.base().allows(kind)
    }

    fn review(&self, run: JudgedRun) -> JudgedRun {
        run
    }

    fn name_of(&self, scenario: &Scenario, seed: &str) -> String {
        self.base().run_name(scenario, seed)
    }

    fn command_of(&self, scenario: &Scenario, seed: &str) -> String {
        self.base().command(scenario, seed)
    }
}

impl<A: Adapter> Pairing for A {
    fn system(&self) -> &SystemInfo {
        self.base().system()
    }

    fn workload(&self) -> &'static str {
        self.base().workload()
    }

    fn workload_summary(&self) -> &'static str {
        self.base().workload_summary()
    }

    fn design(&self, mode: &str) -> Design {
        self.base().design(mode)
    }

    fn has_open_load(&self) -> bool {
        self.base().has_open_load()
    }

    fn allows(&self, kind: Kind) -> bool {
        self.allows_kind(kind)
    }

    fn sampler(&self) -> Option<&dyn Reproducer> {
        self.base().sampler()
    }

    fn real_options(&self) -> Option<String> {
        self.base().real_options()
    }

    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        self.name_of(scenario, seed)
    }

    fn command(&self, scenario: &Scenario, seed: &str) -> String {
        self.command_of(scenario, seed)
    }

    fn draft(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        self.plan(scenario, seed, profile)
    }

    fn run_for(&self, plan: Plan, purpose: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        let purpose = if A::NEEDS_WHOLE_TRACE { Purpose::Inspection } else { purpose };
        Ok(self.review(self.base().run_for(plan, purpose)?))
    }

    fn probe(&self, first: &mut JudgedRun, scenario: &Scenario, confirmations: &mut dyn Confirmations) {
        self.base().probe(first, scenario, confirmations);
    }

    fn test_the_tests(&self, passed: &mut JudgedRun) {
        self.base().test_the_tests(passed);
    }

    fn judge(&self, plan: Plan, execution: Execution) -> Result<JudgedRun, PlanError> {
        Ok(self.review(self.base().judge(plan, execution)?))
    }
}
