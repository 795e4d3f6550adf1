//! The steps that reduce a plan of the harsh simulation to the few choices that its failure needs.

use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Machines, Plan};
use shakedown_simulator::simulation::scheduling::choices::{Chance, ChoiceKind};

use super::{Budget, Search};

/// The runs for removing choices, beyond the budget of the other steps.
const RUNS: usize = 150;
/// The places in a poll that are tried for a yield in every poll.
const AWAITS: u32 = 6;

impl Search<'_> {
    /// Removes chance from a harsh plan before its parts are cut, so that fewer of them matter only for the timing.
    pub(crate) fn simplify_harsh_plan(&mut self) {
        if self.plan.machines().is_none() {
            return;
        }

        self.try_machines(|machines| machines.chances.clear());
        self.cut_chances();
        self.raise_chances();
        self.fix_latency();
    }

    fn try_machines(&mut self, edit: impl FnOnce(&mut Machines)) -> bool {
        self.try_edit(|plan| plan.edit_machines(edit))
    }

    fn fix_latency(&mut self) {
        let [least, most] = self.plan.latency_ms;
        self.try_edit(|plan| plan.latency_ms = [least.midpoint(most); 2]);
    }

    /// Switches off the kinds of choices that the failure does not need.
    pub(crate) fn cut_chances(&mut self) {
        self.cut(
            |plan| plan.machines().map_or(0, |machines| machines.chances.len()),
            |plan, chunk, _| plan.edit_machines(|machines| _ = machines.chances.drain(chunk)),
        );
    }

    /// Makes the remaining choices as often as possible. The failure then depends less on luck, and so on fewer
    /// operations.
    fn raise_chances(&mut self) {
        for (at, chance) in self.plan.machines().cloned().unwrap_or_default().chances.into_iter().enumerate() {
            let mut raised = match chance.kind {
                ChoiceKind::Yield => (1..=AWAITS)
                    .map(|after| Chance { percent: 100, after: Some(after), wait_ms: [4, 4], ..chance })
                    .collect(),
                ChoiceKind::Preemption => Vec::new(),
                ChoiceKind::Split => vec![Chance { percent: 100, ..chance }],
                _ => continue,
            };
            // A test without pauses gets no waits.
            if chance.wait_ms[1] == 0 {
                raised.iter_mut().for_each(|raised| raised.wait_ms = chance.wait_ms);
            }
            raised.push(Chance { percent: 50, ..chance });

            let with = |raised| self.plan.edited(|plan| plan.edit_machines(|machines| machines.chances[at] = raised));
            if self.take_first(raised.into_iter().map(with).collect()).is_some() {
                self.cut_after_failure();
            }
        }
    }

    /// Replaces the chances by the choices that they have led to, and keeps those that matter.
    pub(crate) fn list_choices(&mut self) {
        if self.plan.machines().is_none_or(|machines| machines.chances.is_empty()) {
            return;
        }

        if !self.best.has_programs() {
            self.budget.runs += RUNS;
            self.budget.simulated_ms += Budget::new(RUNS).simulated_ms;
        }
        let choices = self.best.execution.choices.clone();
        self.try_machines(|machines| {
            machines.chances.clear();
            machines.choices = choices;
        });

        self.timings = 1;
        self.cut_choices();
        if !self.best.has_programs() {
            self.cut_until_stable();
        }
    }

    pub(crate) fn cut_choices(&mut self) {
        self.cut(
            |plan| plan.machines().map_or(0, |machines| machines.choices.len()),
            |plan, chunk, _| plan.edit_machines(|machines| _ = machines.choices.drain(chunk)),
        );
    }

    /// Removes the other details that the failure does not need.
    pub(crate) fn weaken_harshness(&mut self) {
        let Some(machines) = self.plan.machines().cloned() else { return };

        self.fix_latency();
        self.try_edit(|plan| plan.edit_harsh(|harsh| harsh.home = None));
        if self.plan.faults.iter().any(|fault| matches!(fault.kind(), Kind::PowerLoss | Kind::Wipe)) {
            self.try_edit(|plan| plan.edit_harsh(|harsh| harsh.closes_at_power_loss = true));
        }

        for (at, choice) in machines.choices.iter().enumerate() {
            let wait_ms = if choice.kind == ChoiceKind::Split { 1 } else { 0 };
            self.try_machines(|machines| machines.choices[at].wait_ms = wait_ms);
        }
    }
}

/// False if another seed for latencies and choices gives the same run.
pub(crate) fn has_timings(plan: &Plan) -> bool {
    plan.latency_ms[0] < plan.latency_ms[1] || plan.machines().is_none_or(|machines| !machines.chances.is_empty())
}
