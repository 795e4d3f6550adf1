//! Lets the assertions of the tests judge stops between their requests, in any protocol.

use std::collections::VecDeque;

use shakedown_results::VerdictWord;
use shakedown_simulator::plan::Probe;

use super::Search;
use super::families::RECOVERY;
use crate::probes::script::Script;

/// Each restart costs a whole run.
const MAX_RESTARTS: usize = 8;
const MAX_RESTARTS_BESIDE_DURABILITY: usize = 2;

impl Search<'_> {
    /// The first restart needs no budget, unless another probe has judged durability.
    pub(super) fn restart_under_tests(&mut self) {
        if self.may_lose_writes {
            return;
        }

        let has_judged = self.report.has_judged_durability();
        let wanted = if has_judged { MAX_RESTARTS_BESIDE_DURABILITY } else { MAX_RESTARTS };
        for (nth, answer) in self.promising_answers().into_iter().take(wanted).enumerate() {
            let is_due = (self.has_budget() || nth == 0 && !has_judged) && self.campaign.wants_more();
            if !is_due || !self.restart_after(answer) {
                return;
            }
        }
    }

    /// Returns false if a further restart would add nothing.
    fn restart_after(&mut self, answer: usize) -> bool {
        // A test that runs in a service would end with it.
        let mut nodes = self.stoppable.clone();
        nodes.retain(|node| *node != self.choice.suite.answers[answer].host);
        if nodes.is_empty() {
            return false;
        }

        let outcome = self.follow(Script::Restart { answer, nodes: nodes.clone(), wait: RECOVERY });
        let reason = if outcome.failed_test.is_some() || outcome.has_finding {
            let probe = Probe::Restart { after_answer: answer as u32 + 1, nodes: self.names(&nodes) };
            let record = self.campaign.confirm(self.lab.plan_with(probe));
            if record.verdict == VerdictWord::Invalid {
                return false;
            }
            record.undecided
        } else {
            outcome.trouble.clone()
        };

        match &reason {
            Some(reason) => self.remark(&format!("a restart was not judged: {reason}")),
            None => self.report.restarts += 1,
        }
        reason.is_none()
    }

    /// The positions of the answers after which a stop may lose most: those of writes, or else those that end a
    /// connection, since others may be part of a handshake. The middle one comes first, then the quarters, and so on.
    fn promising_answers(&self) -> Vec<usize> {
        let answers = &self.choice.suite.answers;
        let position =
            |write| answers.partition_point(|answer| answer.order < self.choice.exchange(write).answered.order);

        let mut candidates = Vec::from_iter(self.choice.kinds().into_iter().map(position));
        // No test reads anything after the last answer.
        let all = 0..answers.len().saturating_sub(1);
        if candidates.is_empty() {
            candidates.extend(all.clone().filter(|answer| answers[*answer].is_last));
        }
        if candidates.is_empty() {
            candidates.extend(all);
        }

        let mut spread = Vec::new();
        let mut parts = VecDeque::from([&candidates[..]]);
        while let Some(part) = parts.pop_front() {
            if let (before, [middle, after @ ..]) = part.split_at(part.len() / 2) {
                spread.push(*middle);
                parts.extend([before, after]);
            }
        }
        spread
    }
}
