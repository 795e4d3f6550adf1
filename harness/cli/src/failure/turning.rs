//! Finds the moment from which a failure could no longer be avoided.
//!
//! ```text
//!   past ────────┬────────── this run: it fails
//!                ├────────── the same plan, but from here on messages have other latencies,
//!                └──────────   clients pause longer or shorter, and faults begin at other times
//! ```
//!
//! Few of the variants that branch off early fail, and nearly all that branch off shortly before the failure do. The
//! turning point is where the share of failures rises.

use rand::RngExt;
use shakedown_checkers::parallel;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::failure::shrink::{Failure, Invoked, invocations};
use shakedown_results::{Fork, TurningPoint};
use shakedown_simulator::plan::{Branch, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::simulation::chance::Seed;

/// The variants for each moment: enough to distinguish a failure rate of 10 % from one of 50 %.
const VARIANTS: usize = 24;
/// The number of evenly spaced moments.
const MOMENTS: u64 = 8;
/// The number of moments to add where the share of failures changes most.
const CLOSER: usize = 6;

/// Finds the turning point. Returns nothing if the run does not fail, or its failure has no time.
pub(crate) fn turning_point(pairing: &dyn Pairing, failing: &JudgedRun, threads: usize) -> Option<TurningPoint> {
    // Real runs share no past to branch off from.
    if pairing.is_real() {
        return None;
    }

    let failure = Failure::from_run(failing)?;
    let failed_ms = failure.shown_by(failing)?.at? / MILLISECOND;
    let experiment = Experiment { pairing, plan: &failing.plan, times: invocations(failing), failure, threads };

    let mut moments: Vec<Fork> = (0..=MOMENTS).map(|nth| experiment.fork(failed_ms * nth / MOMENTS)).collect();
    for _ in 0..CLOSER {
        let rise = steepest_rise(&moments)?;
        let before_ms = moments[rise].at / MILLISECOND;
        let after_ms = moments[rise + 1].at / MILLISECOND;
        if after_ms - before_ms < 2 {
            break;
        }
        moments.insert(rise + 1, experiment.fork(before_ms.midpoint(after_ms)));
    }

    moments.dedup_by_key(|fork| fork.at);
    Some(TurningPoint { futures: VARIANTS, moments })
}

/// The position of the first moment after which the failures increase most.
fn steepest_rise(moments: &[Fork]) -> Option<usize> {
    (0..moments.len() - 1).rev().max_by_key(|at| moments[at + 1].failed.saturating_sub(moments[*at].failed))
}

struct Experiment<'a> {
    pairing: &'a dyn Pairing,
    plan: &'a Plan,
    times: Vec<Vec<Invoked>>,
    failure: Failure,
    threads: usize,
}

impl Experiment<'_> {
    /// Runs the variants that branch off at this time, and counts those that fail.
    fn fork(&self, at_ms: u64) -> Fork {
        let branches: Vec<Branch> = (1..=VARIANTS as u64).map(|seed| Branch { at_ms, seed }).collect();
        let results = parallel::map_until(self.threads, &branches, |branch| self.fails(*branch), |_| false);
        Fork { at: at_ms * MILLISECOND, failed: results.into_iter().filter(|fails| *fails).count() }
    }

    fn fails(&self, branch: Branch) -> bool {
        self.pairing.run(variant(self.plan, &self.times, branch)).is_ok_and(|judged| self.failure.is_in(&judged))
    }
}

/// Changes the times of everything that happens after the branch.
fn variant(plan: &Plan, times: &[Vec<Invoked>], branch: Branch) -> Plan {
    let mut plan = Plan { branch: Some(branch), ..plan.clone() };
    let (now, mut chance) = (branch.at_ms, Seed(branch.seed).stream("future"));
    for fault in &mut plan.faults {
        if let Onset::At { at_ms } = &mut fault.begins
            && *at_ms > now
        {
            *at_ms = chance.random_range(now + 1..=plan.stop_ms.max(now + 1));
        }
    }
    for (client, times) in plan.clients.iter_mut().zip(times) {
        let mut free_at = 0;
        for (step, invoked) in client.operations.iter_mut().zip(times) {
            if invoked.at_ms > now {
                // The part of the pause before the branch has already passed.
                let rested = now.saturating_sub(free_at).min(step.after_ms);
                step.after_ms = rested + chance.random_range(0..=2 * (step.after_ms - rested));
            }
            free_at = invoked.until_ms;
        }
    }
    plan
}
