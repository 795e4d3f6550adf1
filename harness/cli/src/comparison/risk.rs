//! The writes at risk in a failure, and the recovery point objective (RPO) that follows from them.
//!
//! ```text
//!   write 7   ──acknowledged├───── at risk ─────┤a node that survives has a copy
//!   write 8        ──acknowledged├───── at risk ─────┤
//! ```
//!
//! A run loses few of these writes: messages under way still arrive, and failed nodes return with their disks. So this
//! measures how long each write before the failure was only on the nodes that then fail.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::comparison::Risk;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_system::tuning::COPY_HELD;

use crate::comparison::load::Requests;
use crate::comparison::plans::LoadTest;

/// An acknowledged write. Times are simulated nanoseconds.
struct Write<'a> {
    operation: Operation<'a>,
    /// The time at which a node sent the acknowledgement.
    acknowledged: u64,
    /// The time at which the first surviving node had it.
    copied: Option<u64>,
}

/// Returns `None` if no node dies in the test, if the system does not report its copies, or if nothing was written
/// between the warm-up and the failure.
pub(crate) fn of(judged: &JudgedRun, test: &LoadTest<'_>) -> Option<Risk> {
    let kill = judged.record.applied_faults.iter().find(|fault| fault.kind == "kill")?;
    let fails_at = kill.began?;
    let has_copies = judged.execution.trace.iter().any(|event| event.event == COPY_HELD);
    if test.load.requests != Requests::Registers || !has_copies {
        return None;
    }

    let writes = acknowledged_writes(judged, &kill.targets, fails_at);
    let periods = periods_at_risk(&writes, fails_at);
    let halfway = writes.iter().map(|write| write.acknowledged).min()?.midpoint(fails_at);
    if periods.iter().any(|period| period.start < halfway && period.end == fails_at) {
        return Some(Risk::WithoutCopy);
    }

    // In the warm-up, the requests that waited for their sessions are answered in a burst.
    let steady = test.setting.steps(test.setting.calm().start) * MILLISECOND..fails_at;
    writes.iter().find(|write| steady.contains(&write.acknowledged))?;
    let longest = periods.iter().filter(|period| period.end > steady.start).map(length).max().unwrap_or(0);
    let parts: Vec<Range<u64>> = periods
        .iter()
        .map(|period| period.start.max(steady.start)..period.end)
        .filter(|part| !part.is_empty())
        .collect();

    Some(Risk::Bounded {
        mean_thousandths: (1_000 * parts.iter().map(length).sum::<u64>()).div_ceil(length(&steady)),
        most: most_at_once(&parts),
        longest_ns: longest / test.setting.steps_per_ms,
    })
}

fn length(period: &Range<u64>) -> u64 {
    period.end - period.start
}

/// The writes that were acknowledged before the `failing` nodes died.
fn acknowledged_writes<'a>(judged: &'a JudgedRun, failing: &[String], fails_at: u64) -> Vec<Write<'a>> {
    let index = TraceIndex::new(judged, failing);

    let operations = judged.execution.history.operations();
    let writes = operations.filter(|one| one.function() == "write" && one.outcome() == Outcome::Ok);
    writes.filter_map(|write| index.write(judged, write)).filter(|write| write.acknowledged < fails_at).collect()
}

#[derive(Default)]
struct TraceIndex<'a> {
    /// The time at which the first surviving node had each value.
    first_copy_by_value: HashMap<u64, u64>,
    answering_node_by_operation: HashMap<u64, &'a str>,
}

impl<'a> TraceIndex<'a> {
    fn new(judged: &'a JudgedRun, failing: &[String]) -> TraceIndex<'a> {
        let mut index = TraceIndex::default();
        for event in &judged.execution.trace {
            if event.event == "answered" {
                index.answering_node_by_operation.extend(event.number("operation").zip(event.text("node")));
            } else if event.event == COPY_HELD
                && !failing.contains(&judged.plan.nodes[event.host])
                && let Some(value) = event.number("value")
            {
                index.first_copy_by_value.entry(value).or_insert(event.time);
            }
        }
        index
    }

    fn write(&self, judged: &JudgedRun, operation: Operation<'a>) -> Option<Write<'a>> {
        let &Value::Int(value) = operation.argument() else { return None };
        let node = self.answering_node_by_operation.get(&operation.index())?;
        let way_back = one_way(judged, node, operation)?;

        let acknowledged = operation.completed_at()? - way_back;
        let copied = self.first_copy_by_value.get(&value.cast_unsigned()).copied();
        Some(Write { operation, acknowledged, copied })
    }
}

/// The time that a message takes from a node to the client of an operation.
fn one_way(judged: &JudgedRun, node: &str, operation: Operation<'_>) -> Option<u64> {
    let deployment = &judged.plan.deployment;
    let region_of_client = operation.process() as usize % judged.plan.clients.len() % deployment.regions.len();
    let rtt = deployment.rtt(deployment.region_of(node)?, region_of_client);
    Some(rtt.unwrap_or(2 * judged.plan.latency_ms[0]) * MILLISECOND / 2)
}

/// A replica does not store a write that has lost to another one of its key. The copy of that one then counts.
fn periods_at_risk(writes: &[Write<'_>], fails_at: u64) -> Vec<Range<u64>> {
    let mut copied_by_key: BTreeMap<Option<&Value>, Vec<&Write<'_>>> = BTreeMap::new();
    for write in writes.iter().filter(|write| write.copied.is_some()) {
        copied_by_key.entry(write.operation.key()).or_default().push(write);
    }

    let replaced = |write: &Write<'_>| {
        let others = copied_by_key.get(&write.operation.key())?.iter();
        others
            .filter(|other| other.operation.completed() > write.operation.invoked())
            .filter_map(|other| other.copied)
            .min()
    };
    let period = |write: &Write<'_>| {
        let safe_at = write.copied.or_else(|| replaced(write)).unwrap_or(u64::MAX);
        write.acknowledged..safe_at.min(fails_at)
    };
    writes.iter().map(period).filter(|period| !period.is_empty()).collect()
}

fn most_at_once(periods: &[Range<u64>]) -> u64 {
    let mut changes: Vec<(u64, i64)> =
        periods.iter().flat_map(|period| [(period.start, 1), (period.end, -1)]).collect();
    changes.sort_unstable();

    let mut open = 0;
    let mut most = 0;
    for (_, change) in changes {
        open += change;
        most = most.max(open);
    }
    most.unsigned_abs()
}

#[cfg(test)]
mod tests;
