//! Small logs for the tests of the rules.

use std::sync::Arc;

use proptest::prelude::*;

use super::{
    Attempt, AttemptOutcome, BreakerOptions, IsolationOptions, Judgement, RecoveryOptions, RetryOptions, Trigger,
    breaker_opens, deadline_kept, isolated, recovers, retries_bounded,
};

pub(crate) const MS: u64 = 1_000_000;

/// Returns an attempt of the client, with times in milliseconds.
pub(crate) fn attempt(request: u64, start: u64, end: u64, outcome: AttemptOutcome) -> Attempt {
    Attempt {
        request,
        caller: "client".into(),
        callee: "service".into(),
        class: "normal".into(),
        number: 1,
        start: start * MS,
        end: Some(end * MS),
        outcome,
        deadline: None,
        work_began: None,
    }
}

/// Returns the name of the anomaly, or the verdict.
pub(crate) fn name(judgement: &Judgement) -> &'static str {
    judgement.verdict.anomalies().first().map_or_else(|| judgement.verdict.word(), |anomaly| anomaly.name)
}

/// Judges a log by all rules. Times in the options move with `shift`.
fn judge_all(attempts: &[Attempt], shift: u64, classes: [&str; 2]) -> [Judgement; 5] {
    let trigger = Trigger { start: 2_000 * MS + shift, end: Some(3_000 * MS + shift) };
    let [protected, saturated] = classes.map(Arc::from);
    [
        recovers(attempts, &RecoveryOptions::after(trigger)),
        retries_bounded(attempts, &RetryOptions::default()),
        breaker_opens(attempts, &BreakerOptions::default()),
        isolated(attempts, &IsolationOptions { protected, saturated, ..IsolationOptions::default() }),
        deadline_kept(attempts),
    ]
}

/// Request, start and duration in milliseconds, luck, class, and three choices.
type Drawn = (u64, u64, u64, u32, usize, [bool; 3]);

/// Draws logs of up to 600 attempts in twelve seconds, with few failures before the trigger and any number after it.
fn logs() -> impl Strategy<Value = Vec<Attempt>> {
    let one = (0..400_u64, 0..12_000_u64, 0..900_u64, 0..100_u32, 0..3_usize, any::<[bool; 3]>());
    (prop::collection::vec(one, 0..600), 0..100_u32).prop_map(|(drawn, failing)| {
        let one = |(request, start, took, luck, class, [inner, has_deadline, is_late]): Drawn| {
            let share = if start < 2_000 { 2 } else { failing };
            let outcome = match luck {
                luck if luck >= share => AttemptOutcome::Ok,
                luck => [AttemptOutcome::Failed, AttemptOutcome::TimedOut, AttemptOutcome::Refused][luck as usize % 3],
            };
            let [caller, callee] = if inner { ["service", "store"] } else { ["client", "service"] };
            Attempt {
                caller: caller.into(),
                callee: callee.into(),
                class: ["critical", "normal", "batch"][class].into(),
                deadline: has_deadline.then_some((start + 500) * MS),
                work_began: Some((start + if is_late { took } else { 1 }) * MS),
                ..attempt(request, start, start + took, outcome)
            }
        };
        let mut log: Vec<Attempt> = drawn.into_iter().map(one).collect();
        log.sort_by_key(|attempt| attempt.start);
        log
    })
}

/// True if the caller of an attempt has made an earlier one for the same request.
fn is_retry(log: &[Attempt], index: usize) -> bool {
    log[..index].iter().any(|other| other.caller == log[index].caller && other.request == log[index].request)
}

/// The definition: every window that ends with an attempt is counted on its own.
fn has_retry_storm(log: &[Attempt], options: &RetryOptions) -> bool {
    let window = super::nanoseconds(options.window);
    let are_retries: Vec<bool> = (0..log.len()).map(|index| is_retry(log, index)).collect();

    log.iter().enumerate().any(|(end, last)| {
        let within = (0..=end).filter(|&at| log[at].caller == last.caller && log[at].start + window > last.start);
        let (retries, first): (Vec<usize>, Vec<usize>) = within.partition(|&at| are_retries[at]);
        100 * retries.len() > first.len() * options.percent as usize + 100 * options.reserve as usize
    })
}

proptest! {
    #[test]
    fn clocks_and_names_change_no_verdict(log in logs(), shift in 0..1_000_000_u64) {
        let shift = shift * MS;
        let moved = log.iter().map(|one| Attempt {
            request: one.request * 7 + 3,
            caller: format!("the {}", one.caller).into(),
            callee: format!("the {}", one.callee).into(),
            class: format!("{} ones", one.class).into(),
            start: one.start + shift,
            end: one.end.map(|end| end + shift),
            deadline: one.deadline.map(|deadline| deadline + shift),
            work_began: one.work_began.map(|began| began + shift),
            ..one.clone()
        });
        let moved: Vec<Attempt> = moved.collect();
        let usual = judge_all(&log, 0, ["critical", "batch"]);
        for (one, other) in usual.iter().zip(judge_all(&moved, shift, ["critical ones", "batch ones"])) {
            prop_assert_eq!(name(one), name(&other));
            prop_assert_eq!(&one.figures, &other.figures);
            for anomaly in one.verdict.anomalies() {
                prop_assert!(!anomaly.proof.is_empty() && anomaly.proof.iter().all(|id| id.row() < log.len()));
            }
        }
    }

    #[test]
    fn nothing_recovers_from_a_trigger_without_an_end(log in logs()) {
        let judgement = recovers(&log, &RecoveryOptions::after(Trigger { start: 2_000 * MS, end: None }));
        prop_assert_eq!(name(&judgement), "unknown");
    }

    #[test]
    fn each_window_of_retries_is_judged(log in logs(), percent in 0..150_u32, length in 1..6_000_u64) {
        let window = std::time::Duration::from_millis(length);
        let options = RetryOptions { percent, reserve: 3, window, per_caller: false };
        let log = &log[..log.len().min(100)];

        let expected = if log.iter().all(|one| one.outcome == AttemptOutcome::Ok) {
            "unknown"
        } else if has_retry_storm(log, &options) {
            "retry-storm"
        } else {
            "valid"
        };
        prop_assert_eq!(name(&retries_bounded(log, &options)), expected);
    }
}
