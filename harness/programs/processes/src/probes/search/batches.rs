//! Runs the experiments of a search, many at a time.

use super::Search;
use super::families::Family;
use super::suspects::Suspect;
use crate::probes::confirmation::first_controls;
use crate::probes::judge::Verdict;
use crate::probes::script::{Act, Observed, Script, Step};
use crate::probes::state::Masks;

/// Unlike a stop, an overlap costs little beside the start of a run, so a batch is filled up with further ones.
const MIN_OVERLAPS: usize = 12;

impl Family {
    /// The experiments of the lowest rank, in the order of their requests.
    fn next_batch(&self) -> Vec<Step> {
        let mut ranked = self.open.clone();
        ranked.sort_by_key(|(rank, step)| (*rank, step.request));
        let of_lowest_rank = ranked.partition_point(|(rank, _)| *rank == ranked[0].0);
        let are_overlaps = matches!(ranked[0].1.act, Act::Overlap { .. });
        ranked.truncate(if are_overlaps { of_lowest_rank.max(MIN_OVERLAPS) } else { of_lowest_rank });
        ranked.sort_by_key(|(rank, step)| (step.request, *rank));

        // A request can't be the second of one pair and the first of the next.
        let mut steps = Vec::from_iter(ranked.into_iter().map(|(_, step)| step));
        steps.dedup_by(|step, last| step.request != last.request && step.request <= last.other);
        steps
    }

    fn close(&mut self, step: &Step) {
        self.open.retain(|(_, open)| open != step);
    }
}

impl Search<'_> {
    /// The family that has cost least goes next.
    pub(super) fn make_experiments(&mut self) {
        let mut families = self.families();

        while self.campaign.wants_more() {
            let is_due = |family: &&mut Family| !family.open.is_empty() && (self.has_budget() || family.is_owed_batch);
            let Some(family) = families.iter_mut().filter(is_due).min_by_key(|family| family.cost) else { break };

            let before = self.spent;
            self.run_batch(family);
            family.cost += self.spent - before;
            family.is_owed_batch = false;
        }
        self.report.untried = families.iter().map(|family| family.open.len() as u64).sum();
    }

    /// The first experiment of a batch is closed in any case, since no other batch could do better.
    fn run_batch(&mut self, family: &mut Family) {
        let steps = family.next_batch();
        family.close(&steps[0]);

        let outcome = self.replay(steps.clone());
        assert!(outcome.observed.len() <= steps.len(), "a run has one observation for each step that has ended");
        let made = &steps[..outcome.observed.len()];
        let controls = self.controls_of(made);

        for ((step, experiment), controls) in made.iter().zip(&outcome.observed).zip(controls) {
            let suspect = Suspect { step: step.clone(), experiment: Some(experiment.clone()), controls };
            if self.conclude(suspect, *step == steps[0]) {
                family.close(step);
            }
        }

        if outcome.has_finding
            && let Some(step) = steps.get(made.len())
        {
            family.close(step);
            self.suspects.push(Suspect { step: step.clone(), experiment: None, controls: Vec::new() });
        } else if let Some(trouble) = &outcome.trouble {
            self.remark(&format!("a run of experiments ended early: {trouble}"));
        }
    }

    /// The controls of each step. They are missing if their run did not get that far.
    fn controls_of(&mut self, steps: &[Step]) -> Vec<Vec<Observed>> {
        let Some(first @ Step { act: Act::Overlap { .. }, .. }) = steps.first() else {
            return steps.iter().map(|step| vec![self.controls[&step.request].clone()]).collect();
        };

        let mut all = vec![Vec::new(); steps.len()];
        for order in 0..first_controls(first).len() {
            let serial = steps.iter().map(|step| first_controls(step).swap_remove(order)).collect();
            let outcome = self.follow(Script::Replay { steps: serial, max_steps: u64::MAX });
            all.iter_mut().zip(&outcome.observed).for_each(|(controls, observed)| controls.push(observed.clone()));
        }
        all
    }

    /// Returns false if the experiment may say more in another batch.
    fn conclude(&mut self, suspect: Suspect, is_first: bool) -> bool {
        let Suspect { step, controls, .. } = &suspect;
        if controls.len() < first_controls(step).len() || !self.is_faithful(step, &controls[0]) {
            return false;
        }

        match suspect.judge(self.choice.suite, &Masks::default()) {
            Some(Verdict::Unjudged(_)) if !is_first => return false,
            Some(Verdict::Fails { .. }) | None => self.suspects.push(suspect),
            Some(verdict) => self.settle(step, verdict),
        }
        true
    }
}
