//! Trouble that a service has survived. It is recorded as the breach of a rule. Unless the test claims that rule, the
//! run passes, and the summary names it.

use shakedown_checkers::{Claim, History, Operation, Outcome, Rule};
use shakedown_record::AnomalyRecord;
use shakedown_record::percentile::jepsen_quantile;
use shakedown_record::text::plural;

use super::{Finding, MILLISECOND, Run, host_name};
use crate::simulation::host::{Host, ProcessExit, host_context};

pub const THREAD_PANIC: Rule = Rule { name: "thread-panic", summary: "no thread panics" };
const REPEATED_EXITS: Rule = Rule { name: "repeated-exits", summary: "no process exits again and again" };
const SLOW_CONVERGENCE: Rule =
    Rule { name: "slow-convergence", summary: "the final state is right soon after the faults" };
pub const HUNG_REQUEST: Rule =
    Rule { name: "hung-request", summary: "no request fails slowly in a run without faults" };
pub const WARNINGS: [Rule; 4] = [THREAD_PANIC, REPEATED_EXITS, SLOW_CONVERGENCE, HUNG_REQUEST];

/// A request that fails sooner was refused, and did not hang.
pub(crate) const SHORTEST_HANG: u64 = 100 * MILLISECOND;

/// A failed request has hung only if it took this many times as long as the median answer.
const HANG_FACTOR: u64 = 2;

/// True if an anomaly is one of the [`WARNINGS`], and the test does not claim its rule.
pub fn is_warning(anomaly: &AnomalyRecord) -> bool {
    !anomaly.claimed && WARNINGS.iter().any(|rule| rule.name == anomaly.breaks)
}

impl Run {
    pub(super) fn warn_of_thread_panic(&mut self, host: Host, message: &str) {
        let sentence = format!("a thread of {} panicked: {message}", host_name(&self.nodes, host));
        self.warn(THREAD_PANIC, sentence, self.time());
    }

    /// Names the node that its supervisor had to start most often, if that was more than once.
    pub(super) fn warn_of_restarts(&mut self) {
        let mut most_exits: Vec<&ProcessExit> = Vec::new();
        for node in 0..self.supervised_nodes {
            let exits: Vec<&ProcessExit> = self.restarts.iter().filter(|exit| exit.host == node).collect();
            if exits.len() > most_exits.len() {
                most_exits = exits;
            }
        }

        let times = most_exits.len();
        if times <= 1 {
            return;
        }

        let last = most_exits[times - 1];
        let node = &self.nodes[last.host];
        let reason = last.message.lines().next().unwrap_or_default();
        let sentence = format!("{node} exited and was restarted {times} times; the last reason: {reason}");
        self.warn(REPEATED_EXITS, sentence, last.time);
    }

    /// Warns that the final state became right only after a long wait, as when a wrong entry of a cache expires.
    pub(super) fn warn_of_slow_convergence(&mut self, waited_ms: u64) {
        let seconds = waited_ms as f64 / 1e3;
        let sentence =
            format!("the final reads were wrong at first, and right after {seconds:.0} s; .recovery(…) sets the limit");
        self.warn(SLOW_CONVERGENCE, sentence, self.time());
    }

    /// True if nothing but the system can explain a request that hangs: the run uses the harsh simulation, has had no
    /// fault, and has not failed otherwise.
    pub(super) fn may_judge_hangs(&self) -> bool {
        // Only the harsh simulation has a chooser.
        let Some(chooser) = &self.host_facts.chooser else { return false };

        // A finding without a claim, such as a panic, fails the run in every mode.
        let has_failed = self.findings.iter().any(|finding| finding.claim.is_none());
        if has_failed || chooser.has_made_fault() {
            return false;
        }
        self.nemesis.records().iter().all(|fault| fault.began.is_none())
    }

    fn is_harsh(&self) -> bool {
        self.host_facts.chooser.is_some()
    }

    /// The rules in [`WARNINGS`] that this run has checked. Only the harsh simulation counts as checking them.
    pub(super) fn judged_warnings(&self) -> Vec<Claim> {
        if self.is_harsh() { WARNINGS.map(Claim::Rule).into() } else { Vec::new() }
    }

    /// The rules among [`Run::judged_warnings`] whose breach this run could not have detected.
    pub(super) fn unexercised_warnings(&self) -> Vec<Claim> {
        if !self.is_harsh() {
            return Vec::new();
        }

        let mut unexercised = Vec::new();
        if !self.may_judge_hangs() {
            unexercised.push(HUNG_REQUEST.into());
        }
        if !host_context::sees_panics() {
            unexercised.push(THREAD_PANIC.into());
        }
        unexercised
    }

    /// Keeps the first warning of each kind.
    fn warn(&mut self, rule: Rule, sentence: String, at: u64) {
        if self.findings.iter().all(|finding| finding.name != rule.name) {
            self.findings.push(Finding { name: rule.name, claim: Some(rule.into()), sentence, at });
        }
    }
}

/// The warning about requests that hung, if any did. No other rule would notice a lost wake-up, for example, because
/// the request gives no wrong answer.
pub(super) fn of_hung_requests(history: &History) -> Option<Finding> {
    let hung = hung_requests(history);
    let first = hung.first()?;

    let sentence = format!(
        "without any fault, {} failed only after a long wait; the first is {} at {}",
        plural(hung.len(), "request"),
        first.function(),
        first.period()
    );
    Some(Finding { name: HUNG_REQUEST.name, claim: Some(HUNG_REQUEST.into()), sentence, at: first.completed_at()? })
}

/// The requests that failed only after an unusually long wait.
fn hung_requests(history: &History) -> Vec<Operation<'_>> {
    // Only requests after the first answer count, because a service may take its time to start.
    let answer_times = history.operations().filter(is_answered).filter_map(Operation::completed_at);
    let Some(first_answer) = answer_times.min() else { return Vec::new() };
    let later = history.operations().filter(|operation| operation.invoked_at().is_some_and(|at| at >= first_answer));
    let (answered, mut failed): (Vec<_>, Vec<_>) = later.partition(is_answered);

    // The limit depends on the median answer. The slowest one may itself have hung until another request woke it.
    let hang_threshold = SHORTEST_HANG.max(HANG_FACTOR * median_duration(&answered));

    failed.retain(|operation| duration(operation).is_some_and(|waited| waited > hang_threshold));
    failed
}

/// Returns 0 if there are no operations.
fn median_duration(operations: &[Operation<'_>]) -> u64 {
    let mut durations: Vec<u64> = operations.iter().filter_map(duration).collect();
    durations.sort_unstable();
    jepsen_quantile(&durations, 0.5).unwrap_or(0)
}

fn is_answered(operation: &Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok
}

fn duration(operation: &Operation<'_>) -> Option<u64> {
    Some(operation.completed_at()? - operation.invoked_at()?)
}
