//! Makes smaller plans from a failing run of programs, in real or simulated time. The remaining operations keep their places
//! among the faults. Each reducer chooses the order in which it tries these plans, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use shakedown_simulator::plan::edits::{KeptStep, close_gaps};
use shakedown_simulator::plan::{Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;

use super::Failure;
use super::cuts::cut_after;
use crate::catalogue::JudgedRun;

/// The numbers of faults before and after the proof that are tried with it.
const NEIGHBOURS: [usize; 3] = [1, 3, 8];

/// A part of a run.
#[derive(Clone, Default)]
pub struct Excerpt {
    /// The indexes of the operations in the history.
    pub operations: BTreeSet<u64>,
    /// The numbers of the faults.
    pub faults: BTreeSet<u32>,
}

impl Excerpt {
    #[must_use]
    pub fn without_operations(mut self, indexes: &[u64]) -> Excerpt {
        for index in indexes {
            self.operations.remove(index);
        }
        self
    }
}

/// The smaller plans of one run.
#[derive(Clone, Copy)]
pub struct Candidates<'a> {
    pub run: &'a JudgedRun,
    /// Must have the operations and the faults of [`JudgedRun::plan_with_times`].
    pub plan: &'a Plan,
    pub failure: &'a Failure,
    /// The longest time without a fault or an open operation that an excerpt keeps.
    pub gap_ms: u64,
    /// True if that limit also holds during a fault.
    pub shortens_faults: bool,
}

impl Candidates<'_> {
    /// The proof alone, and then with ever more of the run around it.
    pub fn around_proof(&self) -> Vec<Plan> {
        let span = self.span_of_proof();
        let faults = self.spans_of_faults();

        let mut excerpts = vec![
            Excerpt { operations: self.proof(), faults: BTreeSet::new() },
            Excerpt { operations: self.proof(), ..self.excerpt(&span) },
        ];
        if let Some((_, last)) = faults.iter().rfind(|(_, fault)| fault.start <= span.end)
            && self.proof().is_empty()
        {
            // The load ends with the round in which a system gets stuck, and the attempts after that add nothing.
            let starts = faults.iter().rev().map(|(_, fault)| fault.start).filter(|start| *start <= last.start);
            excerpts.extend(starts.step_by(2).take(2).map(|start| self.excerpt(&(start..last.end))));
        }
        for count in NEIGHBOURS {
            let before = faults.iter().rev().map(|(_, fault)| fault.start).filter(|at_ms| *at_ms < span.start);
            let after = faults.iter().map(|(_, fault)| fault.end).filter(|at_ms| *at_ms > span.end);
            let start = before.take(count).last().unwrap_or(span.start).saturating_sub(self.gap_ms);
            excerpts.push(self.excerpt(&(start..after.take(count).last().unwrap_or(span.end))));
        }

        let mut plans = Vec::from_iter(excerpts.iter().map(|excerpt| self.only(excerpt)));
        if self.failure.complete_at(self.run).is_some_and(|at| at < self.run.record.phases.healed) {
            plans.iter_mut().for_each(|plan| plan.ending.late_ms = 0);
        }
        plans.retain(|plan| plan.operations() > 0 || !plan.faults.is_empty());
        plans
    }

    /// The whole run up to the end of the proof.
    pub fn until_proof(&self) -> Plan {
        cut_after(self.plan.clone(), &self.run.invoked_steps(), self.span_of_proof().end)
    }

    /// All else keeps its time.
    pub fn without_operations(&self, indexes: &[u64]) -> Plan {
        self.moved(&self.everything().without_operations(indexes), &|at_ms| at_ms)
    }

    /// The indexes of the operations that show the failure. The final reads among them are in no plan.
    pub fn proof(&self) -> BTreeSet<u64> {
        self.failure.harm_in(self.run).iter().flat_map(|anomaly| &anomaly.operations).copied().collect()
    }

    /// The milliseconds of each planned operation until its answer, by its index.
    pub(super) fn spans_of_operations(&self) -> BTreeMap<u64, Range<u64>> {
        let planned = self.run.invoked_steps().concat();
        let mut spans = BTreeMap::from_iter(planned.iter().map(|one| (one.index, one.at_ms..one.at_ms)));
        for operation in self.run.execution.history.operations() {
            if let (Some(span), Some(at)) = (spans.get_mut(&operation.index()), operation.completed_at()) {
                span.end = at / MILLISECOND;
            }
        }
        spans
    }

    /// From the first planned operation of the proof to the last one. Without any, the moment of the failure.
    pub(super) fn span_of_proof(&self) -> Range<u64> {
        let proof = self.proof();
        let mut spans = self.spans_of_operations();
        spans.retain(|index, _| proof.contains(index));

        let stop_ms = self.plan.stop_ms;
        let failed_ms = self.failure.complete_at(self.run).map_or(stop_ms, |at| stop_ms.min(at / MILLISECOND));
        let start = spans.values().map(|span| span.start).min().unwrap_or(failed_ms);
        start..spans.values().map(|span| span.end).max().unwrap_or(failed_ms)
    }

    pub(super) fn spans_of_faults(&self) -> Vec<(u32, Range<u64>)> {
        let spans = self.plan.faults.iter().filter_map(|fault| Some((fault.id, self.run.span_of(fault.id)?)));
        let mut spans = Vec::from_iter(spans);
        spans.sort_by_key(|(_, span)| span.start);
        spans
    }

    fn excerpt(&self, span: &Range<u64>) -> Excerpt {
        let operations = self.spans_of_operations().into_iter().filter(|(_, other)| meet(span, other));
        let faults = self.spans_of_faults().into_iter().filter(|(_, other)| meet(span, other));
        Excerpt { operations: operations.map(|(index, _)| index).collect(), faults: faults.map(|(id, _)| id).collect() }
    }

    pub fn everything(&self) -> Excerpt {
        self.excerpt(&(0..u64::MAX))
    }

    /// The plan of an excerpt, without its idle time.
    pub fn only(&self, excerpt: &Excerpt) -> Plan {
        let operations = self.spans_of_operations().into_iter().filter(|(index, _)| excerpt.operations.contains(index));
        let mut busy = Vec::from_iter(operations.map(|(_, span)| span));

        for (_, span) in self.spans_of_faults().into_iter().filter(|(id, _)| excerpt.faults.contains(id)) {
            if self.shortens_faults {
                busy.extend([span.start..span.start, span.end..span.end]);
            } else {
                busy.push(span);
            }
        }

        self.moved(excerpt, &close_gaps(busy, self.gap_ms))
    }

    /// `moved` must keep the order of times.
    pub(super) fn moved(&self, excerpt: &Excerpt, moved: &dyn Fn(u64) -> u64) -> Plan {
        let mut kept = Vec::new();
        for (client, times) in self.run.invoked_steps().iter().enumerate() {
            for (position, one) in times.iter().enumerate().filter(|(_, one)| excerpt.operations.contains(&one.index)) {
                let busy_ms = Some(moved(one.at_ms)..moved(one.until_ms));
                kept.push(KeptStep { client, position, new_client: client, busy_ms });
            }
        }

        let mut plan = self.plan.clone();
        plan.keep_operations(0, kept);
        plan.stop_ms = moved(plan.stop_ms);
        plan.faults.retain(|fault| excerpt.faults.contains(&fault.id));

        for fault in &mut plan.faults {
            let Some(span) = self.run.span_of(fault.id) else { continue };
            fault.lasts_ms = fault.kind().duration(moved(span.end) - moved(span.start));
            if let Onset::At { at_ms } = &mut fault.begins {
                *at_ms = moved(*at_ms);
            }
        }
        plan.search.triggers.retain(|trigger| plan.faults.iter().any(|fault| trigger.starts(&fault.begins)));
        plan.search.triggers.iter_mut().for_each(|trigger| trigger.after_ms = moved(trigger.after_ms));
        plan
    }

    /// The planned operations that are not in the proof.
    pub fn other_operations(&self) -> Vec<u64> {
        self.everything().operations.difference(&self.proof()).copied().collect()
    }
}

pub(super) fn meet(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start <= other.end && other.start <= one.end
}
