//! **Retries in step:** requests that failed at the same moment must not be tried again at the same moment, or a
//! recovering node meets all of them at once (Brooker, *Exponential Backoff and Jitter*, 2015).

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::Rule;
use shakedown_checkers::requests::{Attempt, AttemptOutcome};

/// Random pauses keep callers from returning together.
pub(crate) const RETRIES_SPREAD: Rule = Rule {
    name: "retries-spread",
    summary: "the pauses before retries differ, so that requests which failed together do not return together",
};

/// Pauses within a period of this length count as equal, in nanoseconds.
const MOMENT: u64 = 5_000_000;
/// The minimum number of retries that is judged.
const ENOUGH: usize = 20;

/// The result of [`judge`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Spread {
    /// The number of groups with enough retries. A group has one caller, and one number of attempt.
    pub moments: u64,
    /// The group with the largest share of equal pauses: its retries, and how many of them came after the same pause.
    pub worst: (usize, usize),
}

impl Spread {
    /// True if more than half of the retries came after the same pause.
    pub(crate) fn is_in_step(&self) -> bool {
        self.worst.1 * 2 > self.worst.0
    }
}

/// Compares the pauses between failures and their retries. Equal pauses show the defect even if a budget lets only a few
/// requests of each moment retry. Refusals do not count, since their callers stop.
pub(crate) fn judge(attempts: &[Attempt]) -> Spread {
    let key = |attempt: &Attempt, number| (attempt.caller.as_ptr(), attempt.request, number);
    let times = |attempt: &Attempt| [attempt.start].into_iter().chain(attempt.end);
    let activity: BTreeSet<_> =
        attempts.iter().flat_map(|attempt| times(attempt).map(|time| (attempt.caller.as_ptr(), time))).collect();
    // A caller that stood still sends all overdue retries at once, whatever pauses it chose.
    let was_running = |attempt: &Attempt| {
        let [from, until] =
            [attempt.start.saturating_sub(MOMENT), attempt.start].map(|at| (attempt.caller.as_ptr(), at));
        activity.range(from..until).next().is_some()
    };

    let mut failed = BTreeMap::new();
    let mut retried: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for attempt in attempts {
        let previous = key(attempt, attempt.number.wrapping_sub(1));
        if let Some(failed) = failed.get(&previous)
            && was_running(attempt)
        {
            retried
                .entry((attempt.caller.as_ptr(), attempt.number))
                .or_default()
                .push(attempt.start.saturating_sub(*failed));
        }
        if let Some(end) = attempt.end.filter(|_| attempt.outcome != AttemptOutcome::Ok) {
            failed.insert(key(attempt, attempt.number), end);
        }
    }
    let mut spread = Spread { moments: 0, worst: (1, 0) };
    for mut pauses in retried.into_values().filter(|pauses| pauses.len() >= ENOUGH) {
        pauses.sort_unstable();
        spread.moments += 1;
        let together = |from: usize| pauses[from..].partition_point(|pause| *pause < pauses[from] + MOMENT);
        let most = (0..pauses.len()).map(together).max().unwrap_or(0);
        if most * spread.worst.0 > spread.worst.1 * pauses.len() {
            spread.worst = (pauses.len(), most);
        }
    }
    spread
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// Thirty requests that fail together and are tried again after these pauses, in milliseconds. Then
    /// come other requests, which show that the caller runs.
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
        let second = (0..30).map(|request| attempt(request, 2, 100 + pause(request), 300));
        first.chain(second).chain((90..200).map(|request| attempt(request, 1, request, 300))).collect()
    }

    #[test]
    fn common_failures_need_spread_retries() {
        let in_step = judge(&retries(|_| 50));
        assert_eq!((in_step.moments, in_step.worst, in_step.is_in_step()), (1, (30, 30), true));
        let spread = judge(&retries(|request| request * 2));
        assert_eq!((spread.moments, spread.is_in_step()), (1, false));
        assert_eq!(judge(&retries(|request| request * 2)[..30]).moments, 0, "nothing was retried");
        assert_eq!(judge(&retries(|_| 50)[..60]).moments, 0, "the caller may have stood still");
    }
}
