//! Checks that a scenario or a plan fits a system and a workload. Nothing here is generic, so it is compiled only once.

use shakedown_results::PlantedBug;
use shakedown_simulator::faults::{Kind, Need};
use shakedown_simulator::plan::{Plan, PlanError, invalid_at};
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemInfo;

use super::Pairing;

/// Refuses a scenario whose only fault would have no effect. Among other faults, such a fault is left out.
pub(crate) fn check_scenario(scenario: &Scenario, pairing: &dyn Pairing) -> Result<(), PlanError> {
    let Some(&[only]) = scenario.fault_kinds().as_deref() else { return Ok(()) };

    if only.needs(Need::OpenLoad) && !pairing.has_open_load() {
        return Err(invalid_at("faults", needs_open_load(only, pairing.workload())));
    }

    let is_of_rollouts =
        pairing.has_open_load() && pairing.system().modes.iter().any(|mode| mode.properties.versions > 1);
    if is_of_rollouts && only == Kind::Reconfigure && scenario.rollout().is_none() {
        let problem = format!("{} changes its members only with --rollout blue-green", pairing.system().name);
        return Err(invalid_at("faults", problem));
    }
    Ok(())
}

/// Checks that the faults and arrivals of a plan suit the kind of its load.
pub(crate) fn check_load(plan: &Plan, is_open: bool) -> Result<(), PlanError> {
    if is_open {
        plan.check_trigger()?;
        return plan.check_arrivals();
    }

    match plan.faults.iter().position(|fault| fault.kind().needs(Need::OpenLoad)) {
        Some(at) => {
            Err(invalid_at(format!("faults[{at}]"), needs_open_load(plan.faults[at].kind(), &plan.workload.name)))
        }
        None => Ok(()),
    }
}

/// Rules out signals for a built-in system. It has no handlers, so a signal would interrupt Shakedown itself.
pub(crate) fn without_signals(mut system: SystemInfo) -> SystemInfo {
    for mode in &mut system.modes {
        mode.properties
            .never_meets
            .extend(Kind::ALL.iter().filter(|kind| kind.needs(Need::Signals)).map(|kind| kind.fault_name()));
    }
    system
}

/// Describes the defect of a plan.
pub(crate) fn planted_bug(plan: &Plan, system: &SystemInfo) -> Option<PlantedBug> {
    let defect = system.defects.iter().find(|known| Some(known.name) == plan.system.defect.as_deref())?;
    Some(PlantedBug { wrong: defect.wrong.to_owned(), source: defect.source.to_owned() })
}

fn needs_open_load(kind: Kind, workload: &str) -> String {
    format!("{kind} has no effect on {workload}, whose clients wait for each answer; use the workload requests")
}
