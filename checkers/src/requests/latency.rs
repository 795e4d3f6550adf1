//! Answers that succeed, but may come too late: a server logs 200 even if its client has long left.

use std::time::Duration;

use super::{Attempt, AttemptOutcome, RecoveryOptions, nanoseconds};

/// Marks the attempts that took longer than their callers wait as timed out.
pub fn time_out(attempts: &mut [Attempt], timeout: Duration) {
    for attempt in attempts {
        let limit = attempt.start.saturating_add(nanoseconds(timeout));
        if attempt.end.is_some_and(|end| end > limit) {
            (attempt.outcome, attempt.end) = (AttemptOutcome::TimedOut, Some(limit));
        }
    }
}

/// The median latency before the trigger, and that of the slow answers after the time for recovery, in nanoseconds.
/// `None` unless goodput would stay too low if callers gave up on those.
///
/// An answer is slow if it takes three times the former median, twice the former 95th percentile, and 20 ms more than
/// either. Attempts with a deadline do not count, because it says whether they were in time.
pub fn lasting_latency(attempts: &[Attempt], options: &RecoveryOptions) -> Option<[u64; 2]> {
    let latencies = |is_wanted: &dyn Fn(&Attempt) -> bool| {
        let answered = attempts.iter().filter(|one| one.succeeded() && one.deadline.is_none() && is_wanted(one));
        let mut latencies: Vec<u64> = answered.filter_map(|one| one.end?.checked_sub(one.start)).collect();
        latencies.sort_unstable();
        latencies
    };
    let before = latencies(&|one| one.end <= Some(options.trigger.start));
    let (median, high) = (*before.get(before.len() / 2)?, before[before.len() * 95 / 100]);
    let limit = median.saturating_mul(3).max(high.saturating_mul(2)).max(high.saturating_add(20_000_000));
    let ended = options.trigger.end?;
    let last_window = attempts.last()?.start.saturating_sub(nanoseconds(options.window)).max(ended);
    let from = ended.saturating_add(nanoseconds(options.within)).min(last_window);
    let after = latencies(&|one| one.start >= from);
    let slow = &after[after.partition_point(|latency| *latency <= limit)..];
    let allowed = 100_usize.saturating_sub(options.percent as usize);
    (slow.len() * 100 > after.len() * allowed).then(|| [median, slow[slow.len() / 2]])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::Trigger;

    const MS: u64 = 1_000_000;

    /// Twenty seconds of successes that take 50 ms, but 3 s from the fifth second until `back`.
    fn log(back: u64) -> Vec<Attempt> {
        let attempt = |start: u64| Attempt {
            request: start,
            caller: "client".into(),
            callee: "service".into(),
            class: "normal".into(),
            number: 1,
            start: start * MS,
            end: Some((start + if (5_000..back).contains(&start) { 3_000 } else { 50 }) * MS),
            outcome: AttemptOutcome::Ok,
            deadline: None,
            work_began: None,
        };
        (0..20_000).step_by(100).map(attempt).collect()
    }

    #[test]
    fn latency_that_never_returns_is_found_and_a_timeout_decides() {
        let options = RecoveryOptions::after(Trigger { start: 5_000 * MS, end: Some(8_000 * MS) });
        assert_eq!(lasting_latency(&log(10_000), &options), None);
        let mut ill = log(20_000);
        assert_eq!(lasting_latency(&ill, &options), Some([50 * MS, 3_000 * MS]));
        assert_eq!(crate::requests::recovers(&ill, &options).verdict.word(), "valid");
        time_out(&mut ill, Duration::from_secs(1));
        assert_eq!(crate::requests::recovers(&ill, &options).verdict.word(), "invalid");
    }
}
