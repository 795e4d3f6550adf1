//! The order of the cuts for simulated programs. A run takes seconds, so the boldest cuts come first: their plans are the
//! cheapest to try, and make all later ones cheaper.
//!
//! ```text
//!   the instructions of switches near the proof ──► only the proof, or the time around it
//!     ──► faults, tied to their steps ──► other operations ──► clients ──► idle time ──► threads ──► repeat until nothing changes
//! ```

use std::collections::BTreeSet;
use std::ops::Range;

use shakedown_results::{FaultRecord, fault_noun};
use shakedown_simulator::plan::{CallKind, ClientPlan, ExactCall, Plan, Runner, SimulatedPrograms};

use super::candidates::{Candidates, Excerpt, meet};
use super::cuts::until;
use super::{Budget, Search, timings};

/// The runs of a built-in system that one of programs counts as.
const COST: usize = 10;
/// The time that stays of a calm phase. It is enough for a restart, and for the command `leader`.
const GAP_MS: u64 = 500;
/// The most faults that are tied to their steps, and the occurrences of a step that are tried for each.
const MAX_TIED: usize = 3;
const TRIED_STEPS: u32 = 3;

impl Budget {
    pub(super) fn for_programs(runs: usize) -> Budget {
        Budget { runs: runs.div_ceil(COST), simulated_ms: u64::MAX, may_rise: false, work: u64::MAX }
    }
}

impl Search<'_> {
    pub(super) fn reduce_programs(&mut self) {
        let needs_load = self.fails_for_lack_of_load();
        self.keep_switches_near_proof();
        if !needs_load {
            self.cut_around_proof();
        }

        loop {
            let before = self.best.plan.content_hash();
            self.cut_ending();
            self.cut_faults();
            self.tie_faults_to_steps();
            if !needs_load {
                self.cut_other_operations();
            }
            self.cut_idle_clients();
            self.cut_threads();
            self.cut_idle_time();

            if self.best.plan.content_hash() == before {
                break;
            }
        }

        self.try_edit(|plan| plan.workload.values.most_bytes = None);
        self.shorten_outages();
        self.weaken_faults();
        self.try_edit(|plan| plan.edit_programs(|programs| programs.hangs_before_power_loss = false));
        self.list_choices();
    }

    fn candidates(&self) -> Candidates<'_> {
        Candidates { run: &self.best, plan: &self.plan, failure: &self.failure, gap_ms: GAP_MS, shortens_faults: false }
    }

    /// A check that demands some work of the load fails without it, and the cuts would slip to that failure.
    fn fails_for_lack_of_load(&self) -> bool {
        if !self.best.execution.programs.may_blame_load {
            return false;
        }

        let nothing = self.candidates().only(&Excerpt::default());
        self.pairing.run(nothing).is_ok_and(|run| self.failure.is_in(&run))
    }

    /// Among all instructions, a smaller plan would meet the right one too rarely.
    fn keep_switches_near_proof(&mut self) {
        let candidates = self.candidates();
        let proof = candidates.proof();
        let spans = candidates.spans_of_operations();
        let mut spans =
            Vec::from_iter(spans.into_iter().filter(|(index, _)| proof.contains(index)).map(|(_, span)| span));
        if spans.is_empty() {
            let end_ms = candidates.span_of_proof().end;
            spans.push(end_ms.saturating_sub(GAP_MS)..end_ms);
        }

        let switches = self.best.execution.programs.switches.iter();
        let near = switches.filter(|(parked, _)| spans.iter().any(|span| meet(span, parked)));
        let sites = BTreeSet::from_iter(near.map(|(_, site)| site.clone()));

        let mut plan = until(&self.best, self.plan.stop_ms.min(candidates.span_of_proof().end + GAP_MS));
        if let Runner::Programs(SimulatedPrograms { switches: Some(switches), .. }) = &mut plan.runner
            && switches.sites.is_none()
        {
            switches.sites = Some(Vec::from_iter(sites));
            self.take_first(timings(plan, 2).collect());
        }
    }

    /// Tries the proof alone, then with ever more of the run around it, and at last the whole run up to there.
    fn cut_around_proof(&mut self) {
        let candidates = self.candidates();
        let mut plans = candidates.around_proof();
        // Without the earlier messages, the others have other latencies.
        plans.extend(plans.clone().into_iter().flat_map(|plan| timings(plan, 3).skip(1)));
        plans.push(candidates.until_proof());
        self.take_first(plans);
    }

    /// Lets each fault that has struck at a change of a file wait for that change from the start of the run. A compaction
    /// comes at another time once operations are gone, and the fault then follows it.
    fn tie_faults_to_steps(&mut self) {
        let count = self.plan.search.triggers.len();
        if count > MAX_TIED {
            return;
        }

        for at in 0..count {
            let call = self.plan.search.triggers.get(at).and_then(|trigger| trigger.call.clone());
            let Some(ExactCall { kind: kind @ CallKind::Change(_), nth, within_ms: Some(_) }) = call else { continue };

            // The failure may need an earlier step that has completed.
            let tied = (nth..nth + TRIED_STEPS).map(|nth| {
                self.plan.edited(|plan| {
                    let trigger = &mut plan.search.triggers[at];
                    trigger.after_ms = 0;
                    trigger.call = Some(ExactCall { kind: kind.clone(), nth, within_ms: None });
                })
            });
            self.take_first(tied.collect());
        }
    }

    /// Without an operation of the proof, a plan seldom fails, so no run is spent on that.
    fn cut_other_operations(&mut self) {
        let mut size = self.candidates().other_operations().len();
        while size > 0 && !self.is_spent() {
            let mut end = usize::MAX;
            loop {
                let candidates = self.candidates();
                let others = candidates.other_operations();
                let ends = (1..=others.len().min(end)).rev().step_by(size).take(self.budget.runs);
                let chunks = Vec::from_iter(ends.map(|end| end.saturating_sub(size)..end));

                let without = |chunk: &Range<usize>| candidates.without_operations(&others[chunk.clone()]);
                match self.take_first(chunks.iter().map(without).collect()) {
                    Some(taken) => end = chunks[taken].start,
                    None => break,
                }
            }
            size = if size > 1 { size.div_ceil(2) } else { 0 };
        }
    }

    /// The number of a client decides on its node, so only the last ones can go.
    fn cut_idle_clients(&mut self) {
        self.try_edit(|plan| {
            let last = plan.clients.iter().rposition(|client| *client != ClientPlan::IDLE);
            plan.clients.truncate(last.unwrap_or(0) + 1);
        });
    }

    fn cut_threads(&mut self) {
        self.cut_chances();
        if self.try_edit(|plan| plan.edit_programs(|programs| programs.switches = None)) {
            return;
        }

        self.cut(
            |plan| plan.programs().and_then(|programs| programs.switches.as_ref()?.sites.as_ref()).map_or(0, Vec::len),
            |plan, chunk, _| {
                plan.edit_programs(|programs| {
                    _ = programs.switches.as_mut().and_then(|all| all.sites.as_mut()).map(|sites| sites.drain(chunk))
                });
            },
        );
    }

    fn cut_idle_time(&mut self) {
        let candidates = self.candidates();
        let everything = candidates.everything();
        let with_gap = |gap_ms| Candidates { gap_ms, ..candidates }.only(&everything);

        let mut plans = vec![with_gap(GAP_MS), with_gap(10 * GAP_MS)];
        plans.retain(|plan| plan.stop_ms < self.plan.stop_ms * 3 / 4);
        self.take_first(plans);
    }

    /// Halves each long time between two events, so that a report blames no longer outage than the failure needs.
    fn shorten_outages(&mut self) {
        let mut tried = 0;
        while !self.is_spent() {
            let candidates = self.candidates();
            let spans = candidates
                .spans_of_operations()
                .into_values()
                .chain(candidates.spans_of_faults().into_iter().map(|(_, span)| span));
            let moments = Vec::from_iter(BTreeSet::from_iter(spans.flat_map(|span| [span.start, span.end])));
            let Some(&[from_ms, to_ms]) = moments.windows(2).filter(|gap| gap[1] - gap[0] > 2 * GAP_MS).nth(tried)
            else {
                return;
            };

            let half_ms = (to_ms - from_ms) / 2;
            let plan =
                candidates.moved(&candidates.everything(), &|at_ms| at_ms - at_ms.saturating_sub(from_ms).min(half_ms));
            tried += usize::from(self.take_first(vec![plan]).is_none());
        }
    }

    /// A sentence for each fault, and for the choices about threads, if a run without them has broken no claim.
    pub(super) fn proven_needs(&self) -> Vec<String> {
        let mut without = Vec::new();
        for FaultRecord { id, kind, description, .. } in &self.best.record.applied_faults {
            let fault = format!("the {} ({description})", fault_noun(kind));
            without.push((fault, self.plan.edited(|plan| plan.remove_fault(*id))));
        }

        let mut add = |part: &str, edit: fn(&mut Plan)| without.push((part.to_owned(), self.plan.edited(edit)));
        add("its switches of threads between system calls", |plan| {
            plan.edit_programs(|programs| programs.switches = None)
        });
        add("its preemptions of threads", |plan| {
            plan.edit_machines(|machines| {
                machines.chances.clear();
                machines.choices.clear();
            });
        });
        add("its large values", |plan| plan.workload.values.most_bytes = None);

        without.retain(|(_, plan)| self.passed.contains(&plan.content_hash()));
        without.into_iter().map(|(part, _)| format!("Without {part}, a run of this plan showed no failure")).collect()
    }
}
