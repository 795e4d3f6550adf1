//! Decides whether so few of the planned operations ran that the run is no pass.

use std::ops::Range;

use shakedown_checkers::Outcome;
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::percentile;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::{Execution, MILLISECOND};

use super::load::Overload;

/// The operations before the faults were healed.
#[derive(Clone, Copy)]
pub(crate) struct Throughput {
    pub planned: u64,
    pub ran: u64,
    /// The share of the time in which no fault can have held up a client.
    pub calm_share: f64,
    pub median_latency_ms: u64,
    /// True if the plan itself slows the clients down, with distances between regions.
    pub has_regions: bool,
}

impl Throughput {
    pub(crate) fn new(plan: &Plan, execution: &Execution) -> Throughput {
        let healed = execution.phases.healed;

        let mut latencies = Vec::new();
        for operation in execution.history.operations() {
            if let Some(invoked) = operation.invoked_at().filter(|time| *time < healed) {
                latencies.push(operation.completed_at().unwrap_or(healed) - invoked);
            }
        }
        latencies.sort_unstable();

        Throughput {
            planned: plan.arrivals().filter(|due_ms| *due_ms <= healed / MILLISECOND).count() as u64,
            ran: latencies.len() as u64,
            calm_share: uncovered(disturbances(execution), healed) as f64 / healed.max(1) as f64,
            median_latency_ms: percentile(&latencies, 50).unwrap_or(0) / MILLISECOND,
            has_regions: !plan.deployment.rtt_ms.is_empty(),
        }
    }

    /// The reason why too few operations ran, if that is so.
    pub(crate) fn shortfall(&self, overload: Option<Overload>) -> Option<String> {
        let Throughput { planned, ran, median_latency_ms, .. } = *self;
        let expected = (planned as f64 * self.calm_share) as u64;
        let count = format!("only {ran} of {planned} planned operations ran");

        // A run that did less than a tenth of its expected operations has tested too little to pass. Under an overload,
        // it needs a quarter of them, and a tenth of the planned ones.
        match overload {
            Some(overload) if 4 * ran < expected || 10 * ran < planned => {
                Some(format!("{overload}, and {count}. Use fewer --jobs, or a quieter machine"))
            }
            None if 10 * ran < expected && !self.has_regions => Some(format!(
                "{count}, and no fault explains that: the median one took {median_latency_ms} ms. Use fewer --operations"
            )),
            _ => None,
        }
    }
}

/// The times of the faults, of the operations that met one, and of those that did not succeed after one.
fn disturbances(execution: &Execution) -> Vec<Range<u64>> {
    let effective = execution.faults.iter().filter(|fault| fault.took_effect());
    let faults: Vec<Range<u64>> =
        effective.filter_map(|fault| Some(fault.began?..fault.ended.unwrap_or(u64::MAX))).collect();

    let mut periods = faults.clone();
    for operation in execution.history.operations() {
        let open = operation.invoked_at().unwrap_or(0)..operation.completed_at().unwrap_or(u64::MAX);
        let is_ok = operation.outcome() == Outcome::Ok;
        if faults.iter().any(|fault| fault.start <= open.end && (!is_ok || open.start <= fault.end)) {
            periods.push(open);
        }
    }
    periods
}

/// The time before `end` that is in none of the periods.
pub(crate) fn uncovered(mut periods: Vec<Range<u64>>, end: u64) -> u64 {
    periods.shared_sort_by_key(|period| period.start);

    let mut free = 0;
    let mut covered_until = 0;
    for period in periods {
        free += period.start.min(end).saturating_sub(covered_until);
        covered_until = period.end.max(covered_until);
    }
    free + end.saturating_sub(covered_until)
}
