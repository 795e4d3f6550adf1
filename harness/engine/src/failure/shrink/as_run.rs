//! Writes the times of a run of programs into its plan. The result waits for nothing, so its parts can be removed and
//! moved like those of any other plan.

use std::ops::Range;

use shakedown_simulator::faults::{Kind, Tag};
use shakedown_simulator::plan::edits::KeptStep;
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;

use super::Invoked;
use crate::catalogue::JudgedRun;

/// A trigger is armed this long before a node starts again, in case a smaller plan restarts it sooner.
const EARLY_MS: u64 = 4;
/// It waits this much longer for its call than in the run, in case a smaller plan needs a new connection.
const LATE_MS: u64 = 20;
const SLACK_MS: u64 = 250;

impl JudgedRun {
    pub(super) fn has_programs(&self) -> bool {
        self.execution.system_calls.is_some()
    }

    /// The plan with only the faults that began and the operations that were invoked.
    pub fn plan_as_run(&self) -> Plan {
        if self.has_programs() { self.plan_with_times() } else { self.plan.clone() }
    }

    /// Writes the times of a run of programs, in real or simulated time, into its plan.
    pub fn plan_with_times(&self) -> Plan {
        let mut plan = self.plan.clone();
        plan.stop_ms = self.execution.programs.stop_ms;
        plan.set_waits(None);
        if let Some(timeline) = plan.timeline_mut() {
            timeline.windows.clear();
            timeline.budget = None;
            timeline.spares_unsynced = false;
            timeline.with_data.clear();
            timeline.stock.clear();
        }

        plan.search.triggers.clear();
        for fault in std::mem::take(&mut plan.faults) {
            self.add_as_run(fault, &mut plan);
        }
        plan.stop_ms += self.slack_ms();

        let kept = self.execution.invoked_steps.iter().map(|step| KeptStep {
            client: step.client,
            position: step.position,
            new_client: step.invoked_by,
            busy_ms: Some(step.due_ms..step.resumed_ms),
        });
        plan.keep_operations(0, kept.collect());
        plan
    }

    fn add_as_run(&self, mut fault: Fault, plan: &mut Plan) {
        let Some(span) = self.span_of(fault.id) else { return };
        // A power loss is only a kill for a node that the plan spares.
        let is_kill = self.record.applied_faults.iter().any(|one| one.id == fault.id && one.kind == Kind::Kill.name());
        if is_kill && fault.kind() == Kind::PowerLoss {
            fault = fault.milder().expect("a kill is milder");
        }
        fault.lasts_ms = fault.kind().duration(span.end - span.start);

        let strike = self.execution.programs.strikes.iter().find(|strike| strike.faults.contains(&fault.id));
        let is_triggered = self.plan.search.triggers.iter().any(|trigger| trigger.starts(&fault.begins));
        if let Some(strike) = strike {
            let node = &plan.nodes[strike.node];
            let mut trigger = strike.trigger.clone();
            trigger.after_ms = trigger.after_ms.min(self.shortly_before_start(node, trigger.after_ms));
            if let Some(within_ms) = trigger.call.as_mut().and_then(|call| call.within_ms.as_mut()) {
                *within_ms = span.start.saturating_sub(trigger.after_ms) + LATE_MS;
            }

            fault.begins = Onset::On { on: trigger.name.clone(), node: Some(node.clone()), nth: 1, plus_ms: 0 };
            if !plan.search.triggers.contains(&trigger) {
                plan.search.triggers.push(trigger);
            }
        } else if is_triggered || matches!(fault.begins, Onset::At { .. }) {
            fault.begins = Onset::At { at_ms: span.start };
        }
        plan.faults.push(fault);
    }

    /// An earlier time at which the node was still down, if a kill of it ended at this time.
    fn shortly_before_start(&self, node: &String, at_ms: u64) -> u64 {
        let kills = self.plan.faults.iter().filter(|fault| fault.kind().has(Tag::Kills));
        let spans =
            kills.filter(|fault| fault.names().any(|name| name == node)).filter_map(|fault| self.span_of(fault.id));
        let ending = spans.filter(|span| span.end == at_ms && !span.is_empty());
        ending.map(|span| at_ms.saturating_sub(EARLY_MS).max(span.start + 1)).next().unwrap_or(at_ms)
    }

    /// The failure of a server ends the load at once. In a smaller plan, it may come a little later.
    fn slack_ms(&self) -> u64 {
        if self.plan.has_windows() && !self.execution.findings.is_empty() { SLACK_MS } else { 0 }
    }

    /// The milliseconds for which a fault was active.
    pub(super) fn span_of(&self, fault: u32) -> Option<Range<u64>> {
        let applied = self.record.applied_faults.iter().find(|applied| applied.id == fault)?;
        let began_ms = applied.began? / MILLISECOND;
        let stop_ms = self.execution.programs.stop_ms;

        let ended_ms = applied.ended.map_or(stop_ms, |ended| ended / MILLISECOND).max(began_ms);
        Some(began_ms..if ended_ms < stop_ms { ended_ms } else { ended_ms + self.slack_ms() })
    }

    /// The operations of [`JudgedRun::plan_with_times`], for each client.
    pub(super) fn invoked_steps(&self) -> Vec<Vec<Invoked>> {
        let mut times = vec![Vec::new(); self.plan.clients.len()];
        for step in &self.execution.invoked_steps {
            times[step.invoked_by].push(Invoked { index: step.index, at_ms: step.due_ms, until_ms: step.resumed_ms });
        }
        times
    }
}
