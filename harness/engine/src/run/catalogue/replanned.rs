//! Runs a system with custom plans instead of its usual ones.

use std::path::Path;

use shakedown_system::{Design, SystemInfo};

use super::{JudgedRun, Pairing};
use crate::plan::spec::RunSpec;
use crate::plan::{Plan, PlanError};
use crate::run::reproduce::Reproducer;
use crate::search::Scenario;

/// A pairing that differs from another one only in its plans.
#[doc(hidden)]
pub trait Replanned: Send + Sync {
    /// The pairing that runs the plans.
    fn base(&self) -> &dyn Pairing;
    /// Draws the plan of a seed.
    ///
    /// # Errors
    /// If the scenario is invalid for this system.
    fn plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError>;
}

#[doc(hidden)]
impl<R: Replanned> Pairing for R {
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

    fn sampler(&self) -> Option<&dyn Reproducer> {
        self.base().sampler()
    }

    fn real_options(&self) -> Option<String> {
        self.base().real_options()
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let plan = self.plan(scenario, seed)?.sealed();
        RunSpec::of(&plan)?.check_system(self.system())?;
        Ok(plan)
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        self.base().run(plan)
    }

    fn run_drawn(&self, plan: Plan, _: Option<&Path>) -> Result<JudgedRun, PlanError> {
        self.base().run_drawn(plan, None)
    }
}
