//! Tells the failures of a server from those that libfaketime causes. Some programs break under that library alone.

use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::faults::Group;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::run::ending::NO_RECOVERY;

use crate::time::RunOnce;
use crate::verdict::EXIT;

/// If a plan with faults of the clock fails, it also runs without them, with the library and without.
pub(crate) fn run_with_controls(plan: Plan, run_once: RunOnce<'_>) -> Result<JudgedRun, PlanError> {
    let mut control = plan.clone();
    control.faults.retain(|fault| fault.kind().group() != Group::Clock);
    if control.faults.len() == plan.faults.len() {
        return run_once(plan, false);
    }

    let mut judged = run_once(plan, true)?;
    if broke_down(&judged) && broke_down(&run_once(control.clone(), true)?) && !broke_down(&run_once(control, false)?) {
        blame_faketime(&mut judged.record);
    }
    Ok(judged)
}

/// True if the servers did not start, exited or stopped serving, and gave no wrong answer.
fn broke_down(JudgedRun { record, .. }: &JudgedRun) -> bool {
    let mut failures = record.anomalies.iter().filter(|anomaly| anomaly.claimed);
    (record.verdict == VerdictWord::Invalid || record.abort_reason().is_some())
        && failures.all(|anomaly| [EXIT, NO_RECOVERY].contains(&anomaly.name.as_str()))
}

fn blame_faketime(record: &mut RunRecord) {
    let symptom = record.anomalies.drain(..).next().map(|anomaly| anomaly.sentence).or(record.undecided.take());
    record.undecided = Some(format!(
        "libfaketime breaks this server: it also failed while no clock moved, but not without the library: {}",
        symptom.unwrap_or_default()
    ));
    record.verdict = VerdictWord::Unknown;
    record.claims.iter_mut().for_each(|claim| claim.verdict = VerdictWord::Unknown);
    record.ruled_out_by.clear();
    record.fingerprint.clear();
}
