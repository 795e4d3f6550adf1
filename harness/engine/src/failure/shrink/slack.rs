//! Proposes plans with more room between their parts. The cuts leave a plan at the edge of its failure, where a message
//! that takes a millisecond longer ends it.

use std::collections::BTreeSet;

use shakedown_simulator::plan::{LASTING_MS, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;

use super::anchors::{anchors, by_roles};
use super::invocations;
use crate::catalogue::JudgedRun;
use crate::failure::variants::{extend, has_free_duration, has_free_order};

/// Room for a few messages, and for a timeout.
const SHORT_MS: u64 = 12;
const LONG_MS: u64 = 200;

/// The plans to try for a failing run, the most promising ones first.
pub(crate) fn proposals(run: &JudgedRun) -> Vec<Plan> {
    let plan = &run.plan;
    let [short_ms, long_ms] = [SHORT_MS, LONG_MS].map(|ms| ms * u64::from(plan.deployment.timeout_factor));
    let plan = plan.edited(|plan| extend(plan, long_ms));
    let mut all = vec![plan.clone()];

    if has_free_order(&plan) {
        all.push(by_roles(&plan, run));
        all.dedup();
        for (at, fault) in plan.faults.iter().enumerate().rev() {
            let moments = anchors(run, fault).into_iter();
            all.extend(moments.map(|begins| plan.edited(|plan| plan.faults[at].begins = begins)));
            if has_free_duration(fault) {
                all.push(plan.edited(|plan| widen(plan, at, 0, fault.lasts_ms)));
                all.push(plan.edited(|plan| widen(plan, at, short_ms, short_ms)));
            }
        }
    }

    // Clients that finish end the faults.
    all.push(plan.edited(|plan| _ = plan.wait_until(run.record.phases.healed / MILLISECOND + long_ms)));

    for gap_ms in [short_ms, long_ms] {
        all.extend(turns(run).into_iter().rev().map(|at_ms| plan.edited(|plan| insert_gap(plan, run, at_ms, gap_ms))));
    }
    all
}

fn widen(plan: &mut Plan, fault: usize, before_ms: u64, after_ms: u64) {
    let fault = &mut plan.faults[fault];
    let (Onset::At { at_ms: start } | Onset::On { plus_ms: start, .. }) = &mut fault.begins;
    let before_ms = before_ms.min(*start);

    *start -= before_ms;
    fault.lasts_ms = (fault.lasts_ms + before_ms + after_ms).min(LASTING_MS - 1);
}

/// The times at which faults begin or end, and at which operations begin.
fn turns(run: &JudgedRun) -> BTreeSet<u64> {
    let of_faults = run.record.applied_faults.iter().flat_map(|fault| [fault.began, fault.ended]).flatten();
    let of_operations = invocations(run).into_iter().flatten().map(|invoked| invoked.at_ms);
    of_faults.map(|time| time / MILLISECOND).chain(of_operations).collect()
}

/// Postpones all that happened from `from_ms` on.
fn insert_gap(plan: &mut Plan, run: &JudgedRun, from_ms: u64, gap_ms: u64) {
    let is_later = |time: Option<u64>| time.is_some_and(|time| time / MILLISECOND >= from_ms);
    for (fault, applied) in plan.faults.iter_mut().zip(&run.record.applied_faults) {
        if !is_later(applied.began) && is_later(applied.ended) && has_free_duration(fault) {
            fault.lasts_ms += gap_ms;
        } else if let Onset::At { at_ms } = &mut fault.begins
            && is_later(applied.began)
        {
            *at_ms = from_ms.max(*at_ms) + gap_ms;
        }
    }

    for (client, times) in plan.clients.iter_mut().zip(invocations(run)) {
        if let Some((step, _)) = client.operations.iter_mut().zip(times).find(|(_, time)| time.at_ms >= from_ms) {
            step.after_ms += gap_ms;
        }
    }
}
