//! Measures how a rollout affects clients.

use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::comparison::RolloutRecord;
use shakedown_simulator::search::Rollout;

use super::sample::answered;
use super::statistics::percentile;

/// The latency above which a request counts as harmed, in nanoseconds. A normal request takes a tenth of this time.
const PATIENCE: u64 = 100_000_000;
/// The event of a node whose new version fails a request that the old one would have served.
const FAILED: &str = "release-failed";

/// The requests during the rollouts of one strategy.
pub(crate) struct Harm {
    strategy: Rollout,
    requests: usize,
    harmed: usize,
    /// For each run, the longest time in which no request was answered.
    gaps: Vec<u64>,
    /// For each run with a bad version, the time between the first and the last request that the version failed.
    bad: Vec<u64>,
}

impl Harm {
    pub(crate) fn new(strategy: Rollout) -> Harm {
        Harm { strategy, requests: 0, harmed: 0, gaps: Vec::new(), bad: Vec::new() }
    }

    /// Adds a run. A request is harmed if it fails, or if its answer takes too long.
    pub(crate) fn add(&mut self, judged: &JudgedRun) {
        let faults = &judged.record.applied_faults;
        let healed = judged.record.phases.healed;
        let Some(began) = faults.iter().filter_map(|fault| fault.began).min() else { return };

        // An outage may last until the end.
        let mut answer_times = vec![began, healed];
        for operation in judged.execution.history.operations() {
            let Some(at) = operation.invoked_at().filter(|at| (began..healed).contains(at)) else { continue };
            let in_time = answered(&operation).filter(|end| end - at <= PATIENCE);
            self.requests += 1;
            self.harmed += usize::from(in_time.is_none());
            answer_times.extend(in_time);
        }
        answer_times.sort_unstable();
        self.gaps.extend(answer_times.windows(2).map(|pair| pair[1] - pair[0]).max());

        let mut failures = judged.execution.trace.iter().filter(|event| event.event == FAILED).map(|event| event.time);
        if let Some(first) = failures.next() {
            self.bad.push(failures.next_back().unwrap_or(first) - first);
        }
    }

    pub(crate) fn finish(mut self) -> RolloutRecord {
        let milliseconds = |time: u64| time as f64 / 1e6;
        self.gaps.sort_unstable();
        self.bad.sort_unstable();
        RolloutRecord {
            strategy: self.strategy.name().to_owned(),
            requests: self.requests,
            harmed: self.harmed,
            longest_gap_ms: percentile(&self.gaps, 50).map_or(0.0, milliseconds),
            bad_for_ms: percentile(&self.bad, 50).map(milliseconds),
        }
    }
}
