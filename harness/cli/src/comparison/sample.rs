//! The requests of one run, with the answers that they got.

use std::ops::Range;

use shakedown_checkers::freshness::Writes;
use shakedown_checkers::{Operation, Outcome, Value, read_rounds};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::RunRecord;
use shakedown_results::comparison::{Copies, Risk};
use shakedown_simulator::plan::{Deployment, Plan};
use shakedown_simulator::run::runner::{Execution, MILLISECOND};
use shakedown_system::Mechanism;
use shakedown_workloads::saga;

use super::arithmetic::Arithmetic;
use super::load::Requests;
use super::plans::LoadTest;
use super::{copies, orders, risk};

/// Fewer writes in a row may all have gone to the one dead node.
const MIN_WAITING: usize = 5;
/// With one log, all writes take the same way.
const MIN_WAITING_FOR_LOG: usize = 2;

/// Durations are kept in microseconds, since a fast network answers within a millisecond.
pub(crate) const MICROSECONDS: u64 = 1_000;

/// A request, in true time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// The millisecond of its arrival.
    pub at: u64,
    /// `None` if it got no answer.
    pub latency_us: Option<u64>,
    /// For an order, the time until it was accepted. That of a transaction is its latency.
    pub accepted_us: Option<u64>,
    pub is_read: bool,
    pub is_order: bool,
    /// The index of the client's region.
    pub region: usize,
    /// True if the client is on the side of a partition with fewer nodes.
    pub is_in_minority: bool,
    /// For an answered read, see [`Writes::staleness`].
    pub staleness_us: Option<u64>,
    /// See [`Arithmetic::latency`].
    pub computed: Option<[f64; 2]>,
}

impl Request {
    /// The request of an operation, without its place and its staleness.
    pub(crate) fn new(operation: Operation<'_>, steps_per_ms: u64) -> Option<Request> {
        let at = operation.invoked_at()?;
        let latency_us = answered(&operation).map(|end| true_microseconds(end - at, steps_per_ms));
        Some(Request {
            at: at / MILLISECOND / steps_per_ms,
            latency_us,
            accepted_us: latency_us,
            is_read: only_reads(&operation),
            is_order: orders::is_order(operation),
            region: 0,
            is_in_minority: false,
            staleness_us: None,
            computed: None,
        })
    }

    /// The millisecond of its answer.
    pub(crate) fn answered_at(&self) -> Option<u64> {
        Some(self.at + self.latency_us? / MICROSECONDS)
    }
}

/// Converts the nanoseconds of a run. Parts of a step are dropped.
fn true_microseconds(simulated: u64, steps_per_ms: u64) -> u64 {
    simulated / MILLISECOND * MICROSECONDS / steps_per_ms
}

/// The measurements of one run.
#[derive(Default)]
pub(crate) struct Sample {
    /// The requests of the load, in the order of their arrival. Declined orders are left out, since their answers
    /// would hide an outage.
    pub requests: Vec<Request>,
    pub lost_writes: Option<u64>,
    /// The acknowledged writes whose loss would have been seen.
    pub checked_writes: u64,
    pub blocked_ms: Option<u64>,
    pub risk: Option<Risk>,
    pub copies: Option<Copies>,
    /// The region of the leader, or without regions its name.
    pub leader: Option<String>,
}

/// The writes that the final reads miss. The probes overwrite some keys, so the round before them counts too.
fn lost(writes: &Writes, execution: &Execution) -> Option<usize> {
    let history = &execution.history;
    let before_probes = read_rounds::before_probes(history).and_then(|round| {
        let until_probes = history.restricted_to(|id| history.operation(id).invoked() < round.end);
        Writes::new(&until_probes).lost(round.start)
    });
    writes.lost(execution.quiet?).max(before_probes)
}

impl Sample {
    pub(crate) fn new(judged: &JudgedRun, test: &LoadTest<'_>) -> Sample {
        let JudgedRun { plan, record, execution, .. } = judged;
        let deployment = &judged.plan.deployment;
        let minority = minority(plan, deployment);
        // The reads of orders return no values.
        let writes = (test.load.requests != Requests::Orders).then(|| Writes::new(&execution.history));
        let leader = leader(judged, test);
        let position = plan.nodes.iter().position(|node| Some(node.as_str()) == leader);
        let arithmetic = Arithmetic::new(test, deployment, &plan.nodes, position.unwrap_or(0));

        let steps_per_ms = test.setting.steps_per_ms;
        let acceptances = orders::acceptances(execution);
        let request = |operation| {
            let mut request = Request::new(operation, steps_per_ms)?;
            if let Some(accepted) = acceptances.get(&operation.index()) {
                request.accepted_us = Some(true_microseconds(accepted - operation.invoked_at()?, steps_per_ms));
            }

            let region = operation.process() as usize % plan.clients.len() % deployment.regions.len();
            let is_answered_read = request.is_read && request.latency_us.is_some();
            let writes = if is_answered_read { writes.as_ref() } else { None };
            let staleness_us = writes.map(|writes| true_microseconds(writes.staleness(operation), steps_per_ms));
            let computed = arithmetic.as_ref().map(|arithmetic| arithmetic.latency(operation, request.is_read));
            Some(Request { region, is_in_minority: minority[region], staleness_us, computed, ..request })
        };

        let seen_lost = writes.as_ref().and_then(|writes| lost(writes, execution)).map(|lost| lost as u64);
        let leader = leader.map(|node| match (&test.setting.regions, deployment.region_of(node)) {
            (Some(_), Some(region)) => deployment.regions[region].name.clone(),
            _ => node.to_owned(),
        });

        // The probes of the recovery and the final reads follow the planned operations.
        let planned = execution.history.operations().take(plan.operations());
        let requests: Vec<Request> =
            planned.filter(|operation| !orders::is_declined(*operation)).filter_map(request).collect();
        let counted_lost = counted_lost(record, test);
        let acknowledged = requests.iter().filter(|request| !request.is_read && request.latency_us.is_some()).count();
        let checked_writes = match &writes {
            // A final read shows only the last write of a register.
            Some(writes) if test.load.requests == Requests::Registers && counted_lost.is_none() => {
                writes.key_count().min(acknowledged)
            }
            _ => acknowledged,
        };

        Sample {
            requests,
            lost_writes: if test.load.record.reads < 1.0 { seen_lost.max(counted_lost) } else { None },
            checked_writes: checked_writes as u64,
            blocked_ms: blocked_ms(record, test),
            risk: risk::of(judged, test),
            copies: copies::count(judged, test),
            leader,
        }
    }

    /// The requests that arrived in this time.
    pub(crate) fn within(&self, time: &Range<u64>) -> &[Request] {
        let [from, to] = [time.start, time.end].map(|at| self.requests.partition_point(|request| request.at < at));
        &self.requests[from..to.max(from)]
    }

    /// The longest part of this time in which a write was waiting and none was acknowledged.
    ///
    /// A wait below `least_ms` is latency. Only the waits of the region that is served next prove an outage: otherwise
    /// it may just have sent nothing, while the clients of another region waited for a dead node.
    pub(crate) fn write_outage(&self, time: &Range<u64>, least_ms: u64, has_one_log: bool) -> u64 {
        let least_waiting = if has_one_log { MIN_WAITING_FOR_LOG } else { MIN_WAITING };
        let writes: Vec<&Request> = self.requests.iter().filter(|request| !request.is_read).collect();
        let acknowledged = writes.iter().filter_map(|write| Some((write.answered_at()?, Some(write.region))));
        let mut ends: Vec<_> = acknowledged.filter(|(at, _)| *at >= time.start).chain([(u64::MAX, None)]).collect();
        ends.sort_unstable();

        let mut longest = 0;
        let mut from = time.start;
        for (at, region) in ends {
            let until = at.min(time.end);
            let later = &writes[writes.partition_point(|write| write.at < from)..];
            let is_local = |write: &&&Request| region.is_none_or(|region| region == write.region);

            if later.iter().take_while(|write| write.at + least_ms <= until).any(|write| is_local(&write)) {
                let gap = later[0].at..until;
                let local = writes.iter().filter(is_local).filter(|write| time.contains(&write.at));
                if !may_be_chance(&gap, local.copied(), least_waiting) {
                    longest = longest.max(gap.end - gap.start);
                }
            }
            from = until;
        }
        longest
    }

    /// True if an outage lasted from the first quarter of the failure until its end. A lease may serve before that.
    pub(crate) fn is_endless(&self, outage_ms: u64, failure: &Range<u64>) -> bool {
        let later = failure.start + (failure.end - failure.start) / 4..failure.end;
        let mut acknowledged = self.requests.iter().filter(|request| !request.is_read).filter_map(Request::answered_at);
        outage_ms > later.end - later.start && !acknowledged.any(|at| later.contains(&at))
    }
}

/// True if writes outside a gap wait so often, as for a dead shard, that those within it could all do so by chance.
fn may_be_chance<'a>(gap: &Range<u64>, writes: impl Iterator<Item = &'a Request>, least_waiting: usize) -> bool {
    let (within, outside): (Vec<&Request>, Vec<&Request>) = writes.partition(|write| gap.contains(&write.at));
    let gap_us = (gap.end - gap.start) * MICROSECONDS;
    let waited = outside.iter().filter(|write| write.latency_us.is_none_or(|time| time >= gap_us)).count();

    let share = waited as f64 / outside.len().max(1) as f64;
    let expected_streaks = (outside.len() - waited) as f64 * share.powi(within.len() as i32);
    expected_streaks > 0.01 || within.len() < least_waiting
}

/// The lost writes that the system counts. Final reads do not show those that were overwritten later.
fn counted_lost(record: &RunRecord, test: &LoadTest<'_>) -> Option<u64> {
    let Mechanism::Failover { lost_writes, .. } = test.design.mechanism? else { return None };
    record.figures.get(lost_writes).copied()
}

/// The longest time for which a participant of a transaction was blocked.
fn blocked_ms(record: &RunRecord, test: &LoadTest<'_>) -> Option<u64> {
    let Mechanism::AtomicCommit { blocked, .. } = test.design.mechanism? else { return None };

    // A fault that follows an event may begin late, or never. Its blocking time would then be too short.
    if test.failure.hits_coordinator() {
        let fault = record.applied_faults.first()?;
        if fault.ended? - fault.began? < test.setting.steps(test.setting.failure_ms) * MILLISECOND {
            return None;
        }
    }

    Some(record.figures.get(blocked)? / MILLISECOND / test.setting.steps_per_ms)
}

/// For each region, true if the plan's partition leaves it on the side with fewer nodes, or in the half that is cut off.
fn minority(plan: &Plan, deployment: &Deployment) -> Vec<bool> {
    let smaller = copies::smaller_side(plan);
    deployment.regions.iter().map(|region| smaller.is_some_and(|side| side.contains(&region.clients()))).collect()
}

/// The node that last took the mode's leading role before the measurement began.
fn leader<'a>(judged: &'a JudgedRun, test: &LoadTest<'_>) -> Option<&'a str> {
    let role = *test.mode.properties.roles.first()?;
    let begins = test.setting.steps(test.measured().start) * MILLISECOND;
    let before = judged.execution.trace.iter().take_while(|event| event.time < begins);
    let taken = before.filter(|event| event.event == "role" && event.text("role") == Some(role)).last()?;
    judged.plan.nodes.get(taken.host).map(String::as_str)
}

/// The time at which an operation was answered. A `cas` that fails counts too, since its client learned the value, and
/// so does an order that is declined.
pub(crate) fn answered(operation: &Operation<'_>) -> Option<u64> {
    let is_answer = match operation.outcome() {
        Outcome::Ok => !orders::was_given_up(*operation),
        Outcome::Fail => operation.function() == "cas" || operation.error() == Some(&Value::text(saga::REFUSED)),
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
        let outage = |write: fn(u64) -> (bool, usize)| {
            let request = |nth| {
                let (is_answered, region) = write(nth);
                let latency_us = is_answered.then_some(5 * MICROSECONDS);
                Request {
                    at: 10 * nth,
                    latency_us,
                    accepted_us: None,
                    is_read: false,
                    is_order: false,
                    region,
                    is_in_minority: false,
                    staleness_us: None,
                    computed: None,
                }
            };
            let requests = (0..200).map(request).collect();
            Sample { requests, ..Sample::default() }.write_outage(&(0..2_000), 30, false)
        };

        assert_eq!(outage(|nth| (!(50..90).contains(&nth), 0)), 405);
        assert_eq!(outage(|nth| (nth < 150, 0)), 500, "until the end");
        assert_eq!(outage(|_| (true, 0)), 0, "latency");
        assert_eq!(outage(|nth| (!(50..53).contains(&nth), 0)), 0, "a few writes");
        assert_eq!(
            outage(|nth| (!(50..90).contains(&nth), usize::from(nth >= 90))),
            0,
            "the other region never waited"
        );

        // Every second write goes to a dead shard.
        assert_eq!(outage(|nth| (nth % 2 == 0 && !(51..58).contains(&nth), 0)), 0);
        assert_eq!(outage(|nth| (nth % 2 == 0 && !(51..90).contains(&nth), 0)), 395);
    }
}
