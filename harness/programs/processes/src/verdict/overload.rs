//! Keeps an overloaded machine from deciding a real run. A missed deadline is then not the system's fault, and a run of
//! few operations is no pass. Violations of safety count on any machine.

mod load;
mod shortfall;
#[cfg(test)]
mod tests;

use shakedown_results::{AnomalyRecord, Phases, RunRecord, VerdictWord};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::Execution;
use shakedown_workloads::lost_commits::LOST_COMMIT;

use crate::definition::test_commands::HANGING;
use crate::protocol::starts::TESTS;
use crate::verdict::Ran;
use load::Overload;
pub(crate) use load::{AssumedLoad, Demand};
pub(crate) use load::{Load, Sample, Worker};
use shortfall::Throughput;

/// A run that is aborted sooner has met no time limit.
const SHORTEST_LIMIT_NS: u64 = 5_000_000_000;

/// Withdraws the failures that an overload explains. Returns the reason why the run can't count as a pass.
pub(crate) fn review(plan: &Plan, record: &mut RunRecord, ran: &Ran) -> Option<String> {
    let Ran { execution, load, .. } = ran;
    let Phases { healed, ended, .. } = execution.phases;

    let withdrawn = withdraw_missed_deadlines(record, execution, load);
    if ran.facts.is_aborted {
        return ran.doubt.as_deref().map(|error| explain_abort(error, load, ended));
    }
    if withdrawn.is_some() || record.verdict == VerdictWord::Invalid {
        return withdrawn.or(ran.doubt.clone());
    }

    let overload = load.during(0..healed);
    let Some(doubt) = ran.doubt.as_ref().or(record.undecided.as_ref()) else {
        // A plan has far more starts of tests than any run has time for.
        return if plan.workload.name == TESTS { None } else { Throughput::new(plan, execution).shortfall(overload) };
    };
    match overload.or_else(|| load.during(healed..ended)) {
        Some(overload) => Some(format!("{doubt}; {overload}")),
        None => ran.doubt.clone(),
    }
}

fn explain_abort(error: &str, load: &Load, ended: u64) -> String {
    let end = load.startup_ns + ended;
    match end.checked_sub(SHORTEST_LIMIT_NS).and_then(|start| load.since_launch(start..end)) {
        Some(overload) => format!("{error}\nnote: {overload}"),
        None => error.to_owned(),
    }
}

fn withdraw_missed_deadlines(record: &mut RunRecord, execution: &Execution, load: &Load) -> Option<String> {
    let mut failures = record.anomalies.iter().filter(|anomaly| anomaly.claimed);
    let reason = failures.find_map(|anomaly| {
        let overload = excuse(anomaly, execution, load)?;
        Some(format!("{overload}, so `{}` may only have needed more time", anomaly.breaks))
    })?;

    withdraw(record, |anomaly| excuse(anomaly, execution, load).is_some());
    Some(reason)
}

/// Withdraws each failure that more time might have prevented.
pub(crate) fn withdraw_all_deadlines(record: &mut RunRecord) {
    withdraw(record, |anomaly| Deadline::new(&anomaly.breaks, &anomaly.name).is_some());
}

fn withdraw(record: &mut RunRecord, lacked_time: impl Fn(&AnomalyRecord) -> bool) {
    record.anomalies.retain(|anomaly| !lacked_time(anomaly));
    record.ruled_out_by.retain(|out| Deadline::new(&out.level, &out.anomaly).is_none());
    record.figures.remove("lost");

    for claim in &mut record.claims {
        if record.anomalies.iter().all(|anomaly| anomaly.breaks != claim.claim) {
            claim.verdict = VerdictWord::Unknown;
        }
    }
    if record.anomalies.iter().all(|anomaly| !anomaly.claimed) {
        record.verdict = VerdictWord::Unknown;
    }
}

/// The overload during the time that the system had to avoid this anomaly.
fn excuse(anomaly: &AnomalyRecord, execution: &Execution, load: &Load) -> Option<Overload> {
    let Phases { healed, ended, .. } = execution.phases;

    match Deadline::new(&anomaly.breaks, &anomaly.name)? {
        Deadline::Ending => load.before_deadline(healed..anomaly.at.unwrap_or(ended)),
        Deadline::Test => load.before_deadline(anomaly.at?.saturating_sub(SHORTEST_LIMIT_NS)..anomaly.at?),
        Deadline::Request => {
            let request = execution.history.operations().find(|one| anomaly.operations.contains(&one.index()))?;
            let open = request.invoked_at()?..request.completed_at().unwrap_or(ended);
            load.before_deadline(open)
        }
    }
}

#[derive(Debug, PartialEq)]
enum Deadline {
    /// The time to recover and to converge after the faults.
    Ending,
    /// The timeout of a client.
    Request,
    /// The timeout of a test.
    Test,
}

impl Deadline {
    /// Returns `None` if no further time could have prevented the anomaly.
    fn new(claim: &str, anomaly: &str) -> Option<Deadline> {
        match (claim, anomaly) {
            (_, "missing-echo" | "unavailable") => Some(Deadline::Request),
            (_, "garbage-read" | "aborted-read" | "future-read" | "unexpected-element" | "duplicated-element") => None,
            (_, LOST_COMMIT) => None,
            _ if anomaly.starts_with(HANGING) => Some(Deadline::Test),
            ("eventual" | "writes-kept" | "delivery" | "counting" | "recovers", _) => Some(Deadline::Ending),
            (_, "no-recovery" | "divergence" | "lost-message" | crate::workloads::served::WRONG_FINAL_STATE) => {
                Some(Deadline::Ending)
            }
            _ => None,
        }
    }
}
