//! **Retries in step:** requests that failed at the same moment must not be tried again at the same moment, or a
//! recovering node meets all of them at once (Brooker, *Exponential Backoff and Jitter*, 2015).

use std::collections::BTreeMap;

use shakedown_checkers::Rule;
use shakedown_checkers::requests::{Attempt, AttemptOutcome};

/// Random pauses keep callers from returning together.
pub const RETRIES_SPREAD: Rule = Rule {
    name: "retries-spread",
    summary: "requests that failed at the same moment are not retried at the same moment",
};

/// Times within a period of this length count as the same moment, in nanoseconds.
const MOMENT: u64 = 5_000_000;
/// The minimum number of failures at the same moment that is judged.
const ENOUGH: usize = 20;

/// The result of [`judge`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spread {
    /// The number of moments at which enough requests failed.
    pub moments: u64,
    /// The moment with the largest share of common retries: its retries, and how many of them began at the same moment.
    pub worst: (usize, usize),
}

impl Spread {
    /// True if more than half of the retries began at the same moment.
    pub fn is_in_step(&self) -> bool {
        self.worst.1 * 2 > self.worst.0
    }
}

/// Compares the times of retries with the times of the failures before them. Refusals do not count, since their callers
/// stop.
pub fn judge(attempts: &[Attempt]) -> Spread {
    let key = |attempt: &Attempt, number| (attempt.caller.as_ptr(), attempt.request, number);
    let mut failed = BTreeMap::new();
    let mut retried: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for attempt in attempts {
        if let Some(failed) = failed.get(&key(attempt, attempt.number.wrapping_sub(1))) {
            retried.entry((attempt.caller.as_ptr(), attempt.number, failed / MOMENT)).or_default().push(attempt.start);
        }
        if let Some(end) = attempt.end.filter(|_| attempt.outcome != AttemptOutcome::Ok) {
            failed.insert(key(attempt, attempt.number), end);
        }
    }
    let mut spread = Spread { moments: 0, worst: (1, 0) };
    for mut starts in retried.into_values().filter(|starts| starts.len() >= ENOUGH) {
        starts.sort_unstable();
        spread.moments += 1;
        let together = |from: usize| starts[from..].partition_point(|start| *start < starts[from] + MOMENT);
        let most = (0..starts.len()).map(together).max().unwrap_or(0);
        if most * spread.worst.0 > spread.worst.1 * starts.len() {
            spread.worst = (starts.len(), most);
        }
    }
    spread
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// Thirty requests that fail together and are tried again after these pauses, in milliseconds.
    fn retries(pause: impl Fn(u64) -> u64) -> Vec<Attempt> {
        let caller: Arc<str> = "gateway".into();
        let attempt = |request, number, start: u64, end: u64| Attempt {
            request,
            caller: Arc::clone(&caller),
            callee: "service".into(),
            class: "normal".into(),
            number,
            start: start * 1_000_000,
            end: Some(end * 1_000_000),
            outcome: AttemptOutcome::Failed,
            deadline: None,
            work_began: None,
        };
        let first = (0..30).map(|request| attempt(request, 1, request, 100));
        first.chain((0..30).map(|request| attempt(request, 2, 100 + pause(request), 300))).collect()
    }

    #[test]
    fn common_failures_need_spread_retries() {
        let in_step = judge(&retries(|_| 50));
        assert_eq!((in_step.moments, in_step.worst, in_step.is_in_step()), (1, (30, 30), true));
        let spread = judge(&retries(|request| request * 2));
        assert_eq!((spread.moments, spread.is_in_step()), (1, false));
        assert_eq!(judge(&retries(|request| request * 2)[..30]).moments, 0, "nothing was retried");
    }
}
