//! Replays and reduces the plans of simulated programs. One run decides on a plan, but takes seconds, so the largest
//! cuts come first: they also make all later runs cheaper.
//!
//! ```text
//!   only the proof ──► nothing after it ──► only its keys ──► no preemptions
//!     ──► halves, quarters, … of the faults, operations and preemptions ──► idle time
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use shakedown_checkers::{Value, parallel};
use shakedown_engine::failure::explain::need_for_strict_disk;
use shakedown_engine::failure::shrink::Failure;
use shakedown_engine::plan::spec::{Harsh, RunSpec};
use shakedown_engine::plan::{Moment, Plan};
use shakedown_engine::run::catalogue::{JudgedRun, Pairing};
use shakedown_engine::run::reproduce::{Effort, Reduction, Repetitions, Replay, Reproducer, RunError};
use shakedown_engine::search::programs::move_faults_to_boundaries;
use shakedown_results::explain::explanation::Original;
use shakedown_results::record::reduced_name;
use shakedown_results::{FaultRecord, fault_noun, plural};

use super::cuts::Cuts;
use super::repeat::unless_aborted;
use super::{broken, summary};
use crate::verdict::STRUCK;

/// The number of runs that [`Effort::runs`] allows for each run of programs.
const COST: usize = 16;

pub struct Budgeted;

impl Reproducer for Budgeted {
    fn replay(&self, pairing: &dyn Pairing, plan: Plan, _: Repetitions<'_>) -> Result<Replay, RunError> {
        unless_aborted(pairing.run(plan)?).map(Replay::Exact)
    }

    fn reduce(
        &self,
        pairing: &dyn Pairing,
        plan: Plan,
        effort: Effort,
        _: Repetitions<'_>,
        progress: &dyn Fn(usize),
    ) -> Result<Reduction, RunError> {
        let whole = unless_aborted(pairing.run(plan.clone())?)?;
        let original = Box::new(whole.record.clone());
        let Some(failure) = Failure::of(&whole) else { return Ok(Reduction::NoFailure(original)) };

        let name = reduced_name(&original.run);
        let mut search = Search {
            pairing,
            effort,
            progress,
            name,
            failure,
            needs_boundaries: false,
            tried: BTreeMap::new(),
            best: whole,
        };
        search.reduce();

        let runs = search.tried.len();
        let mut run = search.finish();
        run.record.shrunk = Some(summary(&plan, &original, &run.plan, runs));
        run.set_original(Some(Original::of(&original)));
        Ok(Reduction::Reduced { run: Box::new(run), original })
    }
}

struct Search<'a> {
    pairing: &'a dyn Pairing,
    effort: Effort,
    progress: &'a dyn Fn(usize),
    /// The name of all runs.
    name: String,
    failure: Failure,
    /// True if a fault must begin between two calls of a node. Otherwise, its millisecond is enough.
    needs_boundaries: bool,
    /// The hashes of the plans that a single thread would have run, each with true if its run broke no claim.
    tried: BTreeMap<String, bool>,
    best: JudgedRun,
}

/// Derives a plan without a range of its parts.
type Removal = fn(&Cuts<'_>, Range<usize>) -> RunSpec;

impl Search<'_> {
    fn reduce(&mut self) {
        if !self.best.spec().search.triggers.is_empty() {
            self.needs_boundaries = self.take_first(vec![self.cuts().plan]).is_none();
        }

        self.keep_proof();
        self.cut_after_proof();
        self.keep_keys_of_proof();
        self.try_edit(|plan| plan.ending.late_ms = 0);
        self.try_edit(|plan| plan.edit_harsh(|harsh| harsh.hangs_before_power_loss = false));
        self.try_edit(|plan| plan.edit_harsh(|harsh| harsh.chances.clear()));

        loop {
            let runs = self.tried.len();
            self.cut(|cuts| cuts.plan.faults.len(), without_faults);
            self.keep_proof();
            self.cut(|cuts| cuts.steps.iter().filter(|step| !cuts.proves(step)).count(), without_other_steps);
            self.cut_preemptions();
            self.cut_idle_time();

            if self.tried.len() == runs {
                return;
            }
        }
    }

    /// The faults keep the times that they had, so nothing has to be awaited.
    fn cuts(&self) -> Cuts<'_> {
        let mut cuts = Cuts::of(&self.best, false);
        cuts.plan.waits = None;
        cuts
    }

    fn keep_proof(&mut self) {
        let cuts = self.cuts();
        let proof = cuts.only(&cuts.steps_where(&|_, step| cuts.proves(step)));
        if proof.operations() < cuts.plan.operations() {
            self.take_first(vec![proof]);
        }
    }

    /// Ends the load and the faults with the last operation of the proof. The run stays the same until then.
    fn cut_after_proof(&mut self) {
        let cuts = self.cuts();
        let Some(end_ms) = cuts.steps.iter().filter(|step| cuts.proves(step)).map(|step| step.resumed_ms).max() else {
            return;
        };

        let plan = cuts.only(&cuts.steps_where(&|_, step| step.due_ms <= end_ms));
        let mut ended = plan.edited(|plan| plan.stop_ms = plan.stop_ms.min(end_ms + 1));
        ended.faults.retain(|fault| !matches!(fault.begins, Moment::At { at_ms } if at_ms > end_ms));

        // A later fault may destroy what only the final reads miss.
        self.take_first(vec![ended, plan]);
    }

    fn keep_keys_of_proof(&mut self) {
        let history = &self.best.execution.history;
        let proof = &self.best.record.anomalies[0].operations;
        let keys: BTreeSet<Option<&Value>> =
            history.operations().filter(|one| proof.contains(&one.index())).map(|one| one.key()).collect();
        let kept: BTreeSet<u64> =
            history.operations().filter(|one| keys.contains(&one.key())).map(|one| one.index()).collect();

        let cuts = self.cuts();
        let plan = cuts.only(&cuts.steps_where(&|_, step| kept.contains(&step.index)));
        if plan.operations() < cuts.plan.operations() {
            self.take_first(vec![plan]);
        }
    }

    /// Replaces the chance of a preemption by those that it has led to, and keeps the ones that matter.
    fn cut_preemptions(&mut self) {
        self.try_edit(|plan| plan.edit_harsh(|harsh| harsh.chances.clear()));

        let choices = self.best.execution.choices.clone();
        self.try_edit(|plan| {
            plan.edit_harsh(|harsh| {
                harsh.chances.clear();
                harsh.choices = choices;
            });
        });
        self.cut(
            |cuts| cuts.plan.harsh().map_or(0, |harsh| harsh.choices.len()),
            |cuts, chunk| cuts.plan.edited(|plan| plan.edit_harsh(|harsh| _ = harsh.choices.drain(chunk))),
        );
    }

    fn cut_idle_time(&mut self) {
        let cuts = self.cuts();
        let plan = cuts.shortened(&cuts.plan, cuts.steps);
        if plan.stop_ms < cuts.plan.stop_ms * 3 / 4 {
            self.take_first(vec![plan]);
        }
    }

    /// Removes all parts, then halves, quarters and so on, the last ones first.
    fn cut(&mut self, count: fn(&Cuts<'_>) -> usize, without: Removal) {
        let mut size = count(&self.cuts());
        while size > 0 && self.runs_left() > 0 {
            let mut end = usize::MAX;
            loop {
                let cuts = self.cuts();
                let ends = (1..=count(&cuts).min(end)).rev().step_by(size).take(self.runs_left());
                let chunks: Vec<Range<usize>> = ends.map(|end| end.saturating_sub(size)..end).collect();
                let plans = chunks.iter().map(|chunk| without(&cuts, chunk.clone())).collect();

                match self.take_first(plans) {
                    Some(taken) => end = chunks[taken].start,
                    None => break,
                }
            }
            size = if size > 1 { size.div_ceil(2) } else { 0 };
        }
    }

    fn try_edit(&mut self, edit: impl FnOnce(&mut RunSpec)) {
        let plan = self.cuts().plan;
        let edited = plan.edited(edit);
        if edited != plan {
            self.take_first(vec![edited]);
        }
    }

    fn runs_left(&self) -> usize {
        if self.effort.is_interrupted() { 0 } else { self.effort.runs.div_ceil(COST).saturating_sub(self.tried.len()) }
    }

    /// Accepts the first plan in order that still fails, and returns its position.
    fn take_first(&mut self, plans: Vec<RunSpec>) -> Option<usize> {
        let sealed = plans.into_iter().map(|plan| self.sealed(plan)).enumerate();
        let untried: Vec<(usize, Plan)> =
            sealed.filter(|(_, plan)| !self.tried.contains_key(&plan.hash)).take(self.runs_left()).collect();

        for batch in untried.chunks(self.effort.threads.max(1)) {
            let pairing = self.pairing;
            let failure = &self.failure;
            let best = &self.best;
            let fails = |run: &JudgedRun| {
                let is_new = best.record.is_accepted() || !run.record.is_accepted();
                is_new && failure.is_kept_by(run, best) && run.record.abort_reason().is_none()
            };
            let run = |(_, plan): &(usize, Plan)| pairing.run(plan.clone()).ok();
            let results = parallel::map_until(batch.len(), batch, run, |run| run.as_ref().is_some_and(fails));

            (self.progress)(self.best.plan.operations());
            for ((position, plan), run) in batch.iter().zip(results) {
                self.tried.insert(
                    plan.hash.clone(),
                    run.as_ref().is_some_and(|run| broken(run).next().is_none() && run.record.recovered),
                );
                if let Some(failing) = run.filter(fails) {
                    self.best = failing;
                    return Some(*position);
                }
            }
            if self.effort.is_interrupted() {
                break;
            }
        }
        None
    }

    fn sealed(&self, mut plan: RunSpec) -> Plan {
        if self.needs_boundaries {
            move_faults_to_boundaries(&mut plan);
        }
        RunSpec { name: self.name.clone(), ..plan }.sealed()
    }

    /// A sentence for each fault that began before a call for a file.
    fn boundaries(&self) -> Vec<String> {
        let JudgedRun { record, execution, .. } = &self.best;
        let struck = execution.trace.iter().filter(|event| event.event == STRUCK);
        let sentences = struck.filter_map(|event| {
            Some(format!("A fault began when {} was about to call {}", record.nodes[event.host], event.text("call")?))
        });
        sentences.collect()
    }

    /// A sentence for each fault, and for the preemptions, if a run without them has broken no claim.
    fn facts(&self) -> Vec<String> {
        let plan = self.cuts().plan;
        let mut without = Vec::new();
        for FaultRecord { id, kind, description, .. } in &self.best.record.applied_faults {
            let fault = format!("the {} ({description})", fault_noun(kind));
            without.push((fault, plan.edited(|plan| plan.remove_fault(*id))));
        }
        let undisturbed = plan.edited(|plan| {
            plan.edit_harsh(|harsh| *harsh = Harsh { chances: Vec::new(), choices: Vec::new(), ..harsh.clone() })
        });
        without
            .push((format!("its {} of threads", plural(self.best.execution.choices.len(), "preemption")), undisturbed));

        without.retain(|(_, plan)| self.tried.get(&self.sealed(plan.clone()).hash) == Some(&true));
        without.into_iter().map(|(part, _)| format!("Without {part}, this plan breaks no guarantee")).collect()
    }

    /// Returns the best run under its new name, once a second run has been compared with it.
    fn finish(self) -> JudgedRun {
        let facts = [self.boundaries(), self.facts()].concat();
        let mut run = self.best;
        run.add_facts(facts);
        if run.plan.name != self.name {
            run = run.renamed(self.name);
        }

        if !self.effort.is_interrupted() {
            run.add_facts(Vec::from_iter(need_for_strict_disk(self.pairing, &run)));
            run.verify_repetition(self.pairing, false);
        }
        run
    }
}

fn without_faults(cuts: &Cuts<'_>, chunk: Range<usize>) -> RunSpec {
    cuts.plan.edited(|plan| _ = plan.faults.drain(chunk))
}

/// The range counts the steps outside the proof.
fn without_other_steps(cuts: &Cuts<'_>, chunk: Range<usize>) -> RunSpec {
    let others = cuts.steps_where(&|_, step| !cuts.proves(step));
    let removed = others[chunk.start].index..=others[chunk.end - 1].index;
    cuts.only(&cuts.steps_where(&|_, step| cuts.proves(step) || !removed.contains(&step.index)))
}
