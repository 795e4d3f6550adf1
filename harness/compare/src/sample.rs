//! The requests of one run, with the answers that they got.

use std::ops::Range;

use shakedown_checkers::freshness::Writes;
use shakedown_checkers::read_rounds;
use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::faults::FaultKind;
use shakedown_engine::plan::{Deployment, Plan};
use shakedown_engine::runner::{Execution, MILLISECOND};
use shakedown_results::RunRecord;
use shakedown_system::Mechanism;

use super::load::Requests;
use super::plans::LoadTest;

/// A request. Times are in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub at: u64,
    /// `None` if it got no answer.
    pub latency: Option<u64>,
    pub is_read: bool,
    /// The index of the client's region.
    pub region: usize,
    /// True if the client is on the side of a partition with fewer nodes.
    pub is_in_minority: bool,
    /// For an answered read, see [`Writes::staleness`].
    pub staleness: Option<u64>,
}

impl Request {
    /// The request of an operation, without its place and its staleness.
    pub fn of(operation: Operation<'_>) -> Option<Request> {
        let at = operation.invoked_at()?;
        let (latency, is_read) = (answered(&operation).map(|end| (end - at) / MILLISECOND), only_reads(&operation));
        Some(Request { at: at / MILLISECOND, latency, is_read, region: 0, is_in_minority: false, staleness: None })
    }
}

/// The measurements of one run.
pub struct Sample {
    /// All requests of the load, in the order of their arrival.
    pub requests: Vec<Request>,
    pub lost_writes: Option<u64>,
    pub blocked_ms: Option<u64>,
    /// The region of the leader, or without regions its name.
    pub leader: Option<String>,
}

/// The writes that the final reads miss. The probes overwrite some keys, so the round before them counts too.
fn lost(writes: &Writes, execution: &Execution) -> Option<usize> {
    let history = &execution.history;
    let before_probes = read_rounds::before_probes(history).and_then(|round| {
        let until_probes = history.restricted_to(|id| history.operation(id).invoked() < round.end);
        Writes::of(&until_probes).lost(round.start)
    });
    writes.lost(execution.quiet?).max(before_probes)
}

impl Sample {
    pub fn of(judged: &JudgedRun, test: &LoadTest<'_>) -> Sample {
        let JudgedRun { plan, record, execution } = judged;
        let deployment = plan.deployment();
        let minority = minority(plan, &deployment);
        // The reads of orders return no values.
        let writes = (test.load.requests != Requests::Orders).then(|| Writes::of(&execution.history));

        let request = |operation| {
            let request = Request::of(operation)?;
            let region = operation.process() as usize % plan.clients.len() % deployment.regions.len();
            let writes = writes.as_ref().filter(|_| request.is_read && request.latency.is_some());
            let staleness = writes.map(|writes| writes.staleness(operation) / MILLISECOND);
            Some(Request { region, is_in_minority: minority[region], staleness, ..request })
        };

        let seen_lost = writes.as_ref().and_then(|writes| lost(writes, execution)).map(|lost| lost as u64);
        let leader = leader(judged, test).map(|node| match (&test.setting.regions, deployment.region_of(node)) {
            (Some(_), Some(region)) => deployment.regions[region].name.clone(),
            _ => node.to_owned(),
        });

        Sample {
            // The probes of the recovery and the final reads follow the planned operations.
            requests: execution.history.operations().take(plan.operations()).filter_map(request).collect(),
            lost_writes: if test.load.record.reads < 1.0 { seen_lost.max(counted_lost(record, test)) } else { None },
            blocked_ms: blocked_ms(record, test),
            leader,
        }
    }

    /// The requests that arrived in this time.
    pub fn within(&self, time: &Range<u64>) -> &[Request] {
        let [from, to] = [time.start, time.end].map(|at| self.requests.partition_point(|request| request.at < at));
        &self.requests[from..to.max(from)]
    }

    /// The longest part of this time in which a write was waiting and none was acknowledged.
    pub fn write_outage(&self, time: &Range<u64>) -> u64 {
        let writes: Vec<&Request> = self.requests.iter().filter(|request| !request.is_read).collect();
        let acknowledged =
            writes.iter().filter_map(|write| Some(write.at + write.latency?)).filter(|at| time.contains(at));
        let mut moments: Vec<u64> = acknowledged.chain([time.start, time.end]).collect();
        moments.sort_unstable();
        // Until the next write arrives, a gap says nothing about the system.
        let next_arrival =
            |from: u64| writes.get(writes.partition_point(|write| write.at < from)).map(|write| write.at);
        moments.windows(2).filter_map(|pair| pair[1].checked_sub(next_arrival(pair[0])?)).max().unwrap_or(0)
    }
}

/// The lost writes that the system counts. Final reads do not show those that were overwritten later.
fn counted_lost(record: &RunRecord, test: &LoadTest<'_>) -> Option<u64> {
    let Mechanism::Failover { lost_writes } = test.design.mechanism? else { return None };
    record.figures.get(lost_writes).copied()
}

/// The longest time for which a participant of a transaction was blocked.
fn blocked_ms(record: &RunRecord, test: &LoadTest<'_>) -> Option<u64> {
    let Mechanism::AtomicCommit { blocked, .. } = test.design.mechanism? else { return None };

    // A fault that follows an event may begin late, or never. Its blocking time would then be too short.
    if test.failure.hits_coordinator() {
        let fault = record.applied_faults.first()?;
        if fault.ended? - fault.began? < test.setting.failure_ms * MILLISECOND {
            return None;
        }
    }

    Some(record.figures.get(blocked)? / MILLISECOND)
}

/// For each region, true if the plan's partition leaves it on the side with fewer nodes.
fn minority(plan: &Plan, deployment: &Deployment) -> Vec<bool> {
    let nodes = |side: &&Vec<String>| side.iter().filter(|host| plan.nodes.contains(host)).count();
    let smaller = plan.faults.iter().find_map(|fault| match &fault.fault {
        FaultKind::Partition(partition) => partition.sides.iter().min_by_key(nodes),
        _ => None,
    });
    deployment.regions.iter().map(|region| smaller.is_some_and(|side| side.contains(&region.clients()))).collect()
}

/// The node that last took the mode's leading role before the measurement began.
fn leader<'a>(judged: &'a JudgedRun, test: &LoadTest<'_>) -> Option<&'a str> {
    let role = *test.mode.roles.first()?;
    let before = judged.execution.trace.iter().take_while(|event| event.time < test.measured().start * MILLISECOND);
    let taken = before.filter(|event| event.event == "role" && event.text("role") == Some(role)).last()?;
    judged.plan.nodes.get(taken.host).map(String::as_str)
}

/// The time at which an operation was answered. A `cas` that fails counts too: its client learned the value.
pub fn answered(operation: &Operation<'_>) -> Option<u64> {
    let is_answer = match operation.outcome() {
        Outcome::Ok => true,
        Outcome::Fail => operation.function() == "cas",
        Outcome::Info => false,
    };
    operation.completed_at().filter(|_| is_answer)
}

/// Returns true for reads, and for transactions that write nothing.
fn only_reads(operation: &Operation<'_>) -> bool {
    let is_read = |step: &Value| matches!(step, Value::List(step) if step.first() == Some(&Value::text("r")));
    match (operation.function(), operation.argument()) {
        ("txn", Value::List(steps)) => steps.iter().all(is_read),
        (function, _) => ["read", "look"].contains(&function),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_lasts_from_the_arrival_of_a_write_to_the_next_acknowledgement() {
        let request = |(at, latency, is_read)| Request {
            at,
            latency,
            is_read,
            region: 0,
            is_in_minority: false,
            staleness: None,
        };
        let requests = [(100, Some(10), false), (200, None, false), (300, Some(5), true), (400, Some(210), false)];
        let sample =
            Sample { requests: requests.map(request).into(), lost_writes: None, blocked_ms: None, leader: None };
        assert_eq!([0..2_000, 0..300, 700..900].map(|time| sample.write_outage(&time)), [410, 100, 0]);
    }
}
