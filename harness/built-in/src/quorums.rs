//! Pairs quorum-cache with `registers` in a mode that is named by its numbers, such as `n5-r2-w4`.
//!
//! The other pairings find their modes in a constant list, which cannot hold these.

use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::judge;
use shakedown_engine::plan::{Plan, PlanError};
use shakedown_engine::runner::{self, Execution};
use shakedown_engine::scenario::Scenario;
use shakedown_engine::simulation::{machine, schedules::Schedules};
use shakedown_system::{ModeInfo, System, SystemInfo, SystemWithModes};
use shakedown_systems::QuorumCache;
use shakedown_systems::quorum_cache::quorums::Quorums;
use shakedown_workloads::{Registers, Workload};

pub(crate) struct QuorumPairing {
    quorums: Quorums,
    /// It has one mode and no defects: each defect belongs to a listed mode.
    info: SystemInfo,
}

impl QuorumPairing {
    pub fn new(name: &str, quorums: Quorums) -> QuorumPairing {
        let mut info = SystemInfo::of_system(&quorums.system(), quorums.claims());
        info.summary = QuorumCache::SUMMARY.to_owned();
        (info.modes[0].name, info.modes[0].summary) = (name.to_owned(), quorums.summary());
        QuorumPairing { quorums, info }
    }

    /// Checks a plan, and returns its workload.
    fn workload_of(&self, plan: &Plan) -> Result<Registers, PlanError> {
        plan.validate()?;
        let names = [("system", &plan.system, QuorumCache::NAME), ("workload", &plan.workload, self.workload())];
        if let Some((place, found, expected)) = names.into_iter().find(|(_, found, expected)| found != expected) {
            return Err(invalid(place, format!("found {found:?}, expected {expected:?}")));
        }
        plan.check_system(&self.info)?;
        refuse_burst(plan.faults.iter().any(|fault| fault.fault.name() == "burst"))?;
        Registers::default().with_parameters(&plan.workload_parameters()).map_err(|why| invalid("parameters", why))
    }

    fn judged(&self, plan: Plan, workload: &Registers, execution: Execution) -> JudgedRun {
        // A claimed level implies rules of the workload, which are judged too.
        let claims = judge::judged_claims(self.quorums.claims(), &workload.checks(), &[]);
        let record = judge::judge(&plan, &ModeInfo { claims, ..self.info.modes[0].clone() }, workload, &execution);
        JudgedRun { plan, record, execution }
    }
}

impl Pairing for QuorumPairing {
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn workload(&self) -> &'static str {
        Registers::default().name()
    }

    fn workload_summary(&self) -> &'static str {
        Registers::default().summary()
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        refuse_burst(scenario.faults.as_deref() == Some(&["burst"]))?;
        let plan = scenario.plan(&Registers::default(), seed, &self.info);
        self.workload_of(&plan)?;
        Ok(plan)
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        let (workload, system) = (self.workload_of(&plan)?, self.quorums.system());
        let execution = machine::run_apart(plan.seed, Schedules::Fair, || runner::run(&plan, &workload, system))?;
        Ok(self.judged(plan, &workload, execution))
    }

    fn judge(&self, plan: Plan, mut execution: Execution) -> Result<JudgedRun, PlanError> {
        let workload = self.workload_of(&plan)?;
        execution.observe_again(&plan, self.quorums.system().invariants());
        Ok(self.judged(plan, &workload, execution))
    }
}

fn refuse_burst(has_burst: bool) -> Result<(), PlanError> {
    let problem = "burst has no effect on registers, whose clients wait for each answer; use the workload requests";
    if has_burst { Err(invalid("faults", problem.to_owned())) } else { Ok(()) }
}

fn invalid(place: &str, problem: String) -> PlanError {
    PlanError::Nonsense { place: place.to_owned(), problem }
}
