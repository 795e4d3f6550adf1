//! Adds stacks to the story of a simulated failure. Each needs a replay that stops at its moment, and a debugger.

#[cfg(unix)]
mod snapshots;
#[cfg(unix)]
mod tools;

use shakedown_engine::catalogue::Pairing;
use shakedown_engine::failure::reproduction::Exact;
use shakedown_engine::reproduce::{Effort, Reduction, Repetitions, Replay, Reproducer, RunError};
use shakedown_simulator::plan::Plan;

#[cfg(unix)]
pub(crate) use tools::of_held_thread;

/// The reproducer of simulated programs.
pub(crate) struct WithStacks;

impl Reproducer for WithStacks {
    fn replay(&self, pairing: &dyn Pairing, plan: Plan, repetitions: Repetitions<'_>) -> Result<Replay, RunError> {
        Exact.replay(pairing, plan, repetitions)
    }

    #[cfg(unix)]
    fn add_stacks(&self, pairing: &dyn Pairing, failing: &mut shakedown_engine::catalogue::JudgedRun) {
        for snapshots::Snapshot { at, nodes, threads, words } in snapshots::of(failing) {
            let take = move |stopped: &crate::Stopped<'_>| tools::stack(stopped, threads, &words);
            let stacks = crate::stop_and_visit(pairing, failing.plan.clone(), at, &nodes, take);
            failing.add_listings(stacks.into_iter().flatten().flatten().collect());
        }
    }

    fn reduce(
        &self,
        pairing: &dyn Pairing,
        plan: Plan,
        effort: Effort,
        repetitions: Repetitions<'_>,
        progress: &dyn Fn(usize),
    ) -> Result<Reduction, RunError> {
        Exact.reduce(pairing, plan, effort, repetitions, progress)
    }
}
