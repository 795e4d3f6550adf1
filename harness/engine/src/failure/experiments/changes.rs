//! Applies a [`Change`] to the plan of a failing run.

use shakedown_results::explain::explanation::Change;
use shakedown_simulator::plan::{Branch, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;

use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::shrink::without_operation;

/// Returns the changed plan, or `None` if the run lacks the part that the change names.
pub fn apply(failing: &JudgedRun, change: &Change) -> Option<Plan> {
    let mut plan = failing.plan.clone();
    let place = |id: &u32| failing.plan.faults.iter().position(|fault| fault.id == *id);
    match change {
        Change::Without { fault } => drop(plan.faults.remove(place(fault)?)),
        Change::Milder { fault, kind } => {
            let fault = &mut plan.faults[place(fault)?];
            *fault = fault.milder().filter(|milder| milder.kind().name() == kind)?;
        }
        Change::Shorter { fault, lasts_ms } => plan.faults[place(fault)?].lasts_ms = *lasts_ms,
        Change::Retimed { seed } => plan.branch = Some(Branch { at_ms: 0, seed: *seed }),
        Change::WithoutOperation { operation } => plan = without_operation(failing, *operation)?,
    }
    Some(Plan { name: format!("{}-changed", failing.record.run), ..plan }.sealed())
}

/// Runs the changed plan. Returns `None` if that is invalid.
///
/// Faults end when the clients finish, and a change may let them finish before another fault is due. A pass would then
/// say nothing about the change, so the plan runs again with a client that waits as long as in the failing run.
pub fn replay(pairing: &dyn Pairing, failing: &JudgedRun, change: &Change) -> Option<JudgedRun> {
    let run = pairing.run(apply(failing, change)?).ok()?;
    if !has_missed_a_fault(&run, failing) {
        return Some(run);
    }

    let mut plan = run.plan.clone();
    if plan.wait_until(failing.record.phases.healed / MILLISECOND) { pairing.run(plan.sealed()).ok() } else { None }
}

/// True if the run ended before the time of a fault that began in the failing run.
fn has_missed_a_fault(run: &JudgedRun, failing: &JudgedRun) -> bool {
    let began = |id: u32| failing.record.applied_faults.iter().any(|fault| fault.id == id && fault.began.is_some());
    let healed_ms = run.record.phases.healed / MILLISECOND;
    let mut faults = run.plan.faults.iter().filter(|fault| began(fault.id));
    faults.any(|fault| matches!(fault.begins, Onset::At { at_ms } if at_ms >= healed_ms))
}
