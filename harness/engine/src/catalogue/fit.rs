//! Checks that a scenario or a plan fits a system and a workload. Nothing here is generic, so it is compiled only once.

use shakedown_results::PlantedBug;
use shakedown_system::{ModeInfo, SystemInfo};

use super::Pairing;
use crate::plan::{Plan, PlanError, invalid_at};
use crate::scenario::Scenario;

/// Refuses a scenario whose only fault would have no effect.
pub fn check_scenario(scenario: &Scenario, pairing: &dyn Pairing) -> Result<(), PlanError> {
    // A burst has no effect without an open load. It is left out if there are other faults; alone, it would leave
    // the run without any fault.
    if !pairing.has_open_load() && matches!(scenario.kinds().as_deref(), Some(["burst"])) {
        return Err(invalid_at("faults", needs_open_load(pairing.workload())));
    }
    let is_of_rollouts = pairing.has_open_load() && pairing.system().modes.iter().any(|mode| mode.versions > 1);
    if is_of_rollouts && matches!(scenario.kinds().as_deref(), Some(["reconfigure"])) && scenario.rollout().is_none() {
        let problem = format!("{} changes its members only with --rollout blue-green", pairing.system().name);
        return Err(invalid_at("faults", problem));
    }
    Ok(())
}

/// Finds the mode of a valid plan for this system and workload.
pub fn mode_of<'a>(plan: &Plan, system: &'a SystemInfo, workload: &str) -> Result<&'a ModeInfo, PlanError> {
    plan.validate()?;
    for (place, found, expected) in [("system", &plan.system, &*system.name), ("workload", &plan.workload, workload)] {
        if found != expected {
            return Err(invalid_at(place, format!("found {found:?}, expected {expected:?}")));
        }
    }
    plan.check_system(system)
}

/// Checks that the faults and arrivals of a plan suit the kind of its load.
pub fn check_load(plan: &Plan, workload: &str, is_open: bool) -> Result<(), PlanError> {
    if is_open {
        plan.check_trigger()?;
        plan.check_arrivals()?;
    } else if let Some(at) = plan.faults.iter().position(|fault| fault.fault.name() == "burst") {
        return Err(invalid_at(format!("faults[{at}]"), needs_open_load(workload)));
    }
    Ok(())
}

/// Describes the defect of a plan.
pub fn planted_bug(plan: &Plan, system: &SystemInfo) -> Option<PlantedBug> {
    let defect = system.defects.iter().find(|known| Some(known.name) == plan.defect.as_deref())?;
    Some(PlantedBug { wrong: defect.wrong.to_owned(), source: defect.source.to_owned() })
}

fn needs_open_load(workload: &str) -> String {
    format!("burst has no effect on {workload}, whose clients wait for each answer; use the workload requests")
}
