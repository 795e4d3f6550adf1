//! Verifies that a run of simulated programs repeats. A program can learn things that the simulation does not control.

use shakedown_results::VerdictWord;
use shakedown_results::record::programs::SecondRun;

use super::determinism::Recorded;
use crate::catalogue::{JudgedRun, Pairing};

/// The second run of a passing seed ends after the first of this many parts of its steps.
const PARTS_OF_LOAD: u64 = 4;

impl JudgedRun {
    /// Runs the plan again if it has failed, or is that of the first seed. Only runs of simulated programs need that.
    pub fn verify_repetition(&mut self, pairing: &dyn Pairing, is_first_seed: bool) {
        let is_due = is_first_seed && !self.record.is_void() || self.record.verdict == VerdictWord::Invalid;
        if !is_due || self.execution.programs.has_reached_limit || self.execution.system_calls.is_none() {
            return;
        }

        if self.record.verdict == VerdictWord::Valid && self.begins_alike_again(pairing) {
            self.record.edit_programs(|facts| facts.second_run = Some(SecondRun::SameBeginning));
        } else if let Ok(again) = pairing.run(self.plan.clone()) {
            self.record_repetition(&again);
        }
    }

    /// Repeats the start and a part of the load, since most sources of chance show early. If that differs, only a whole
    /// run can say how.
    fn begins_alike_again(&self, pairing: &dyn Pairing) -> bool {
        let steps = self.execution.programs.steps_since_start / PARTS_OF_LOAD;
        let mut plan = self.plan.clone();
        let Some(timeline) = plan.timeline_mut() else { return false };
        timeline.gives_up_after = Some(steps);

        let Ok(again) = pairing.run(plan) else { return false };
        let calls = again.execution.system_calls.as_ref().zip(self.execution.system_calls.as_ref());
        let has_got_there = again.execution.programs.steps_since_start > steps;
        has_got_there && calls.is_some_and(|(again, own)| again.are_beginning_of(&**own))
    }

    /// The verdict stands in any case, because the programs did give these answers.
    pub(crate) fn record_repetition(&mut self, again: &JudgedRun) {
        if self.execution.system_calls.is_some() && !self.execution.programs.has_reached_limit {
            let second_run = self.first_difference(again).map_or(SecondRun::Same, SecondRun::Differs);
            self.record.edit_programs(|facts| facts.second_run = Some(second_run));
        }
    }

    pub(super) fn first_difference(&self, other: &JudgedRun) -> Option<String> {
        if let (Some(own), Some(others)) = (&self.execution.system_calls, &other.execution.system_calls)
            && let Some(difference) = own.first_difference(&**others)
        {
            return Some(difference);
        }

        let differs = self.record.events_hash != other.record.events_hash;
        differs.then(|| Recorded::new(self).differs_from(&Recorded::new(other)).unwrap_or_default())
    }
}
