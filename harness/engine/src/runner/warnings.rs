//! Trouble that a service has survived. It is recorded as the breach of a rule that no test claims, so the run passes,
//! and the summary names it.

use shakedown_checkers::Rule;
use shakedown_results::AnomalyRecord;

use super::{Finding, Run, host_name};
use crate::simulation::host::Host;

const THREAD_PANIC: Rule = Rule { name: "thread-panic", summary: "no thread panics" };
const REPEATED_EXITS: Rule = Rule { name: "repeated-exits", summary: "no process exits again and again" };
const SLOW_CONVERGENCE: Rule =
    Rule { name: "slow-convergence", summary: "the final state is right soon after the faults" };

pub fn is_warning(anomaly: &AnomalyRecord) -> bool {
    !anomaly.claimed && [THREAD_PANIC, REPEATED_EXITS, SLOW_CONVERGENCE].iter().any(|rule| rule.name == anomaly.breaks)
}

impl Run {
    pub(super) fn warn_of_thread_panic(&mut self, host: Host, message: &str) {
        let sentence = format!("a thread of {} panicked: {message}", host_name(&self.nodes, host));
        self.warn(THREAD_PANIC, sentence, self.time());
    }

    /// Names the node that its supervisor had to start most often, if that was more than once.
    pub(super) fn warn_of_restarts(&mut self) {
        let exits_of = |node: Host| self.restarts.iter().filter(|exit| exit.host == node).collect::<Vec<_>>();
        let most = (0..self.supervised).rev().map(exits_of).max_by_key(Vec::len).unwrap_or_default();

        if let [_, .., last] = most[..] {
            let node = &self.nodes[last.host];
            let sentence =
                format!("{node} exited and was restarted {} times; the last reason: {}", most.len(), last.message);
            self.warn(REPEATED_EXITS, sentence, last.time);
        }
    }

    /// A wrong entry of a cache, for example, expires within the time to recover.
    pub(super) fn warn_of_slow_convergence(&mut self, waited_ms: u64) {
        let seconds = waited_ms as f64 / 1e3;
        let sentence =
            format!("the final reads were wrong at first, and right after {seconds:.0} s; .recovery(…) sets the limit");
        self.warn(SLOW_CONVERGENCE, sentence, self.time());
    }

    /// Keeps the first warning of each kind.
    fn warn(&mut self, rule: Rule, sentence: String, at: u64) {
        if self.findings.iter().all(|finding| finding.name != rule.name) {
            self.findings.push(Finding { name: rule.name, claim: Some(rule.into()), sentence, at });
        }
    }
}
