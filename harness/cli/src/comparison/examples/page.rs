//! Gives an allowed anomaly the page of a failure: its story, its proof, and the faults that it needs.

use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::failure::explain::{investigate, tell_story};
use shakedown_results::record::reduced_name;
use shakedown_results::{AnomalyRecord, RunRecord, VerdictWord};
use shakedown_simulator::plan::Plan;

use super::aimed::{Aimed, Counts};
use super::lessons;
use super::search::MAX_OPERATIONS;
use super::trial::Trial;
use crate::comparison::guarantees::breach;

/// The work that goes into a page.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Depth {
    /// One further run records the steps.
    Story,
    /// Dozens of further runs also test the causes.
    Experiments,
}

/// The name of the run that shows how a plan's mode breaks a guarantee.
pub(crate) fn name(plan: &Plan, guarantee: &str) -> String {
    let name = format!("{}-{}-example-{guarantee}", plan.system.name, plan.system.mode);
    if plan.operations() <= MAX_OPERATIONS { reduced_name(&name) } else { name }
}

/// Runs a plan, and explains how it breaks a guarantee. The verdict stays that on the mode's own promises.
pub(crate) fn of(trial: &Trial<'_>, plan: Plan, guarantee: &str, depth: Depth) -> Option<JudgedRun> {
    let base = trial.pairing(&plan.workload.name)?;
    let aimed = Aimed { trial, base, guarantee: [guarantee.to_owned()], counts: Counts::Any };
    let mut run = trial.run(plan, &aimed.guarantee)?;
    let remarks = remarks(&run, guarantee);

    // If the nodes broke the guarantee before a client saw it, the story has both.
    let mut anomalies = vec![aimed.anomaly(&run)?];
    let first = breach(&run.record, guarantee)?;
    if first.operations.is_empty() && !anomalies[0].operations.is_empty() {
        anomalies.push(AnomalyRecord { claimed: true, ..first });
    }

    let as_failure = RunRecord { verdict: VerdictWord::Invalid, anomalies, ..run.record.clone() };
    let judged = std::mem::replace(&mut run.record, as_failure);
    match depth {
        Depth::Story => tell_story(&aimed, &mut run),
        Depth::Experiments => investigate(&aimed, &mut run, 1),
    }
    run.add_facts(remarks);

    let RunRecord { cause, mut anomalies, .. } = std::mem::replace(&mut run.record, judged);
    run.record.cause = cause;
    run.record.make_example(anomalies.remove(0));
    Some(run)
}

/// Says which lesson a run shows, and whether it breaks a weaker guarantee than the one that it stands for.
fn remarks(run: &JudgedRun, guarantee: &str) -> Vec<String> {
    let mut remarks = Vec::new();
    let broken = match lessons::shown_by(run, guarantee) {
        Some(shown) => {
            remarks.push(shown.lesson.meaning.to_owned());
            Some(shown.lesson.guarantee.to_owned())
        }
        None => breach(&run.record, guarantee).map(|anomaly| anomaly.breaks),
    };

    if let Some(weaker) = broken.filter(|broken| broken != guarantee) {
        remarks.push(format!("This already breaks {weaker}, a weaker guarantee than {guarantee}"));
    }
    remarks
}
