//! Keeps the smallest failing plan in a file while a test shrinks its failure. A library must not handle the signals of
//! a test, so the file has to exist before Ctrl-C or a kill.

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use shakedown_results::plural;
use shakedown_results::store::directory;
use shakedown_results::store::owned::Folder;
use shakedown_simulator::plan::Plan;

use super::execution::ErasedTest;
use crate::catalogue::{JudgedRun, plan_text};
use crate::failure::shrink::Shrinking;

/// Removes the file when it is dropped.
pub(crate) struct BestPlan<'a> {
    out: &'a Path,
    file: String,
    replay: String,
    /// That of the original. The search shortens it, and a service must not be blamed for that.
    recovery_ms: u64,
    state: Mutex<State>,
}

#[derive(Clone, Copy)]
struct State {
    faults: usize,
    operations: usize,
    percent: u64,
    is_saved: bool,
}

impl<'a> BestPlan<'a> {
    pub(crate) fn new(test: &'a ErasedTest<'_>, failing: &JudgedRun) -> BestPlan<'a> {
        let JudgedRun { plan, record, .. } = failing;
        let file = format!("{}-smaller.json", record.run);
        let replay = test.again(&test.out.join(&file));

        let state = State { faults: plan.faults.len(), operations: plan.operations(), percent: 0, is_saved: false };
        BestPlan { out: &test.out, file, replay, recovery_ms: plan.recovery_ms, state: Mutex::new(state) }
    }

    pub(crate) fn update(&self, shrinking: Shrinking<'_>) {
        let Shrinking { plan, percent } = shrinking;
        let mut state = self.state();
        state.percent = percent;

        let faults = plan.faults.len();
        let operations = plan.operations();
        if faults + operations < state.faults + state.operations {
            // It keeps the name of the original, because the replay of a plan named `-shrunk` calls it minimal.
            let text = plan_text(&Plan { recovery_ms: self.recovery_ms, ..plan.clone() });
            let is_saved = directory::write_file(self.out, &self.file, &text).is_ok();
            *state = State { faults, operations, percent, is_saved };
        }
    }

    pub(crate) fn is_budget_spent(&self) -> bool {
        self.state().percent == 100
    }

    pub(crate) fn progress_line(&self) -> String {
        let State { faults, operations, percent, is_saved } = *self.state();
        let faults = plural(faults, "fault");
        let operations = plural(operations, "operation");
        let replay = if is_saved { format!(". To replay that plan: {}", self.replay) } else { String::new() };
        format!("shrinking: {faults} and {operations} left, {percent} % of the budget used{replay}")
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for BestPlan<'_> {
    fn drop(&mut self) {
        _ = Folder::lock(self.out).and_then(|mut folder| folder.remove(&self.file));
    }
}
