//! **Recovery**: goodput returns after a trigger has ended. The opposite is a metastable failure: the system stays
//! overloaded although nothing is wrong any more, mostly because of retries.
//!
//! ```text
//!   goodput ▔▔▔▔▔▔╲        ╱▔▔▔▔▔▔▔▔▔▔▔   recovers
//!           ▔▔▔▔▔▔╲▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁   does not
//!                 │trigger│  within │
//! ```
//!
//! *Method:* a request counts for the time at which it began, so one sweep over the requests with running sums finds the
//! first moment from which goodput is back, for the length of a window and for the rest of the log together. *Sources:*
//! Bronson et al., HotOS 2021; Huang et al., OSDI 2022. *Cannot decide:* whether fewer requests in a log are a lower load,
//! or requests that got no answer and were left out. *Cost:* O(n).

use std::time::Duration;

use super::user_requests::{UserRequest, ends_are_known, user_requests};
use super::{Attempt, Judgement, Trigger, nanoseconds, seconds};

/// Options of [`recovers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecoveryOptions {
    /// The trigger.
    pub trigger: Trigger,
    /// The time that recovery may take after the trigger has ended.
    pub within: Duration,
    /// The required share of the former goodput, in percent.
    pub percent: u32,
    /// The time for which goodput must be back.
    pub window: Duration,
    /// True if the log leaves out requests without an answer. Then only the number of successes shows that goodput is back.
    pub omits_unanswered: bool,
}

impl RecoveryOptions {
    /// 90 % of the former goodput for one second, within five seconds.
    pub fn after(trigger: Trigger) -> RecoveryOptions {
        let [within, window] = [5, 1].map(Duration::from_secs);
        RecoveryOptions { trigger, within, percent: 90, window, omits_unanswered: false }
    }
}

/// The least number of requests before the trigger that show the normal goodput.
const MIN_BEFORE: usize = 20;
/// The least number of requests that show that goodput is back.
const MIN_IN_WINDOW: usize = 10;

/// Decides [`RECOVERS`](super::RECOVERS).
///
/// Goodput is the rate of requests that were answered successfully before their deadline. If the load itself fell or
/// rose after the trigger, the verdict may be unknown.
pub fn recovers(attempts: &[Attempt], options: &RecoveryOptions) -> Judgement {
    let Some(ended) = options.trigger.end else {
        return Judgement::unknown("the trigger never ended, so there was nothing to recover from");
    };
    if let Err(reason) = ends_are_known(attempts) {
        return Judgement::unknown(reason);
    }

    let requests = user_requests(attempts);
    let first_during = requests.partition_point(|request| request.start < options.trigger.start);
    let first_after = requests.partition_point(|request| request.start < ended).max(first_during);
    let usual = match Usual::new(&requests[..first_during], options) {
        Ok(usual) => usual,
        Err(reason) => return Judgement::unknown(reason),
    };
    let Some(last) = requests[first_after..].last().map(|request| request.start) else {
        return Judgement::unknown("no request began after the trigger had ended");
    };

    let successes_during = requests[first_during..first_after].iter().filter(|request| request.succeeded).count();
    let trigger_length = ended.saturating_sub(options.trigger.start).max(1);
    let load = After { ended, sums: running_sums(&requests[first_after..]), requests: &requests[first_after..], last };
    let mut figures = vec![
        ("goodput-before", per_second(usual.goodput())),
        ("goodput-during", per_second(successes_during as f64 / trigger_length as f64)),
        ("goodput-after", per_second(load.goodput())),
    ];

    // If goodput is back from the first request on, the time until that request does not count.
    let recovery = load.recovery(&usual, nanoseconds(options.window), false).map(|index| match index {
        0 => 0,
        index => load.requests[index].start - ended,
    });
    figures.extend(recovery.map(|recovery| ("recovery-ns", recovery)));
    let judgement = match recovery {
        Some(recovery) => load.judge_time(recovery, &usual, options),
        None => load.judge_without_recovery(&usual, options),
    };
    judgement.with_figures(figures)
}

/// Load may vary by this much and still count as unchanged.
const MIN_LOAD: f64 = 0.8;
const MAX_LOAD: f64 = 1.25;

/// The state before the trigger. Rates are per nanosecond.
struct Usual {
    load: f64,
    /// The number of requests from which the load is known.
    requests: f64,
    /// The share of requests that succeeded.
    share: f64,
    /// The share of the former goodput that must be back.
    required: f64,
    /// True if the number of requests does not show the load.
    omits_unanswered: bool,
}

impl Usual {
    /// Measures the usual load and goodput before the trigger, or returns the reason why they are unknown.
    fn new(before: &[UserRequest<'_>], options: &RecoveryOptions) -> Result<Usual, String> {
        // A request that was under way when the trigger began belongs to neither side.
        let is_undisturbed = |request: &&UserRequest<'_>| request.end.is_none_or(|end| end <= options.trigger.start);
        let undisturbed: Vec<&UserRequest<'_>> = before.iter().filter(is_undisturbed).collect();
        let count = undisturbed.len();
        let succeeded = undisturbed.iter().filter(|request| request.succeeded).count();
        if count < MIN_BEFORE {
            return Err(format!(
                "only {count} requests ended before the trigger, too few to know the usual goodput: expected \
                 {MIN_BEFORE}"
            ));
        }
        if succeeded == 0 {
            return Err("no request succeeded before the trigger, so there was no goodput to return to".to_owned());
        }

        let length = options.trigger.start.saturating_sub(before[0].start);
        Ok(Usual {
            load: before.len() as f64 / length.max(1) as f64,
            requests: before.len() as f64,
            share: succeeded as f64 / count as f64,
            required: f64::from(options.percent) / 100.0,
            omits_unanswered: options.omits_unanswered,
        })
    }

    fn goodput(&self) -> f64 {
        self.load * self.share
    }

    /// True if these successes among these requests show the usual goodput. A random load varies, so the share of
    /// successes decides unless the load fell by more than chance explains.
    fn is_back(&self, successes: usize, requests: usize, time: u64, at_any_load: bool) -> bool {
        let expected = self.load * time as f64;
        // Both this number and the usual load are random.
        let deviation = (expected + expected * expected / self.requests).sqrt();
        let least = (MIN_LOAD * expected).min(expected - 3.0 * deviation);
        let is_loaded = requests as f64 >= least && !self.omits_unanswered;
        let is_as_good = successes as f64 >= self.required * self.share * requests as f64;
        is_as_good && (is_loaded || at_any_load) || successes as f64 >= self.required * self.share * expected
    }
}

/// The requests after the trigger.
struct After<'a> {
    /// The end of the trigger.
    ended: u64,
    requests: &'a [UserRequest<'a>],
    /// The number of successes before each request.
    sums: Vec<u32>,
    /// The start of the last request.
    last: u64,
}

impl After<'_> {
    fn successes(&self, from: usize, to: usize) -> usize {
        (self.sums[to] - self.sums[from]) as usize
    }

    /// The load per nanosecond.
    fn rate(&self) -> f64 {
        self.requests.len() as f64 / (self.last - self.ended).max(1) as f64
    }

    /// The successful requests per nanosecond.
    fn goodput(&self) -> f64 {
        self.successes(0, self.requests.len()) as f64 / (self.last - self.ended).max(1) as f64
    }

    /// Returns the first failures after the time allowed for recovery. If no request failed then, too few were sent,
    /// and the first failures after the trigger are the proof.
    fn proof(&self, within: u64) -> Vec<usize> {
        let failed = |from: u64| {
            let failed = self.requests.iter().filter(move |request| request.start >= from && !request.succeeded);
            failed.map(|request| request.first).take(5).collect::<Vec<usize>>()
        };
        let late = failed(self.ended.saturating_add(within));
        if late.is_empty() { failed(self.ended) } else { late }
    }

    /// Judges the time until goodput was back.
    fn judge_time(&self, recovery: u64, usual: &Usual, options: &RecoveryOptions) -> Judgement {
        let (within, before) = (nanoseconds(options.within), per_second(usual.goodput()));
        let back = format!("goodput was back at {} % of {before} requests/s", options.percent);
        match recovery {
            0 => Judgement::valid(format!("{back} as soon as the trigger had ended")),
            _ if recovery <= within => {
                Judgement::valid(format!("{back} {} after the trigger had ended", seconds(recovery)))
            }
            _ => {
                let (took, allowed) = (seconds(recovery), seconds(within));
                let sentence = format!("{back} only {took} after the trigger had ended, {allowed} allowed");
                Judgement::invalid("slow-recovery", self.proof(within), sentence)
            }
        }
    }

    /// Judges a log in which goodput did not recover. This is a violation only if the load stayed the same for long
    /// enough.
    fn judge_without_recovery(&self, usual: &Usual, options: &RecoveryOptions) -> Judgement {
        let within = nanoseconds(options.within);
        let window = nanoseconds(options.window);
        let lasted = seconds(self.last - self.ended);
        if self.last < self.ended.saturating_add(within).saturating_add(window) {
            let within = seconds(within);
            return Judgement::unknown(format!(
                "the log ends {lasted} after the trigger, too early to see whether goodput is back within {within}"
            ));
        }

        let [before, after] = [usual.load, self.rate()].map(per_second);
        // The usual share of requests succeeded again, but there were too few of them.
        if self.recovery(usual, window, true).is_some() {
            let reason = match usual.omits_unanswered {
                true => "which may be requests without an answer, as the log leaves them out",
                false => "so recovery at unchanged load was not tested",
            };
            return Judgement::unknown(format!(
                "the load fell from {before} to {after} requests/s after the trigger, {reason}"
            ));
        }
        if self.rate() > usual.load * MAX_LOAD {
            return Judgement::unknown(format!(
                "the load rose from {before} to {after} requests/s after the trigger; if these are retries, give all \
                 attempts of a request the same number"
            ));
        }

        let percent = 100.0 * self.goodput() / usual.goodput();
        let usual_goodput = per_second(usual.goodput());
        let sentence = format!(
            "goodput averaged {percent:.0} % of the {usual_goodput} requests/s before the trigger for {lasted} after it had ended"
        );
        Judgement::invalid("metastable-failure", self.proof(within), sentence)
    }

    /// Returns the first request from which goodput is back.
    fn recovery(&self, usual: &Usual, window: u64, at_any_load: bool) -> Option<usize> {
        let (all, mut to) = (self.requests.len(), 0);
        (0..all).find(|&from| {
            let start = self.requests[from].start;
            while to < all && (self.requests[to].start < start.saturating_add(window) || to < from + MIN_IN_WINDOW) {
                to += 1;
            }
            // The window must lie within the log.
            let Some(next) = self.requests.get(to) else { return false };
            let is_back = |to: usize, end: u64| {
                usual.is_back(self.successes(from, to), to - from, end.saturating_sub(start), at_any_load)
            };
            is_back(to, next.start.min(start.saturating_add(window))) && is_back(all, self.last)
        })
    }
}

/// The least number of requests that show an outage.
const MIN_IN_OUTAGE: usize = 50;

/// Finds an outage in a log without a known trigger: the times of the first and the last failure while clearly fewer
/// requests succeeded than in the best part of the log. Without a trigger, nothing tells whether the service recovered.
pub fn outage(attempts: &[Attempt]) -> Option<[u64; 2]> {
    const SECOND: u64 = 1_000_000_000;
    let requests = user_requests(attempts);
    let (mut parts, mut rest) = (Vec::new(), &requests[..]);
    while let Some(first) = rest.first() {
        let second = rest.partition_point(|request| request.start < first.start.saturating_add(SECOND));
        let length = second.max(MIN_IN_OUTAGE).min(rest.len());
        // A short rest belongs to the last part.
        let length = if rest.len() < length + MIN_IN_OUTAGE { rest.len() } else { length };
        let (part, behind) = rest.split_at(length);
        let succeeded = part.iter().filter(|request| request.succeeded).count();
        parts.push((part, succeeded as f64 / length as f64));
        rest = behind;
    }
    // Some requests always fail, for example because a page does not exist.
    let usual = parts.iter().map(|(_, share)| *share).fold(0.5, f64::max);
    let bad = parts.into_iter().filter(|(_, share)| *share < 0.9 * usual).flat_map(|(part, _)| part);
    let mut failed = bad.filter(|request| !request.succeeded).map(|request| request.start);
    let first = failed.next()?;
    Some([first, failed.next_back().unwrap_or(first)])
}

fn running_sums(requests: &[UserRequest<'_>]) -> Vec<u32> {
    let mut sum = 0;
    let sums = requests.iter().map(|request| {
        sum += u32::from(request.succeeded);
        sum
    });
    std::iter::once(0).chain(sums).collect()
}

fn per_second(rate: f64) -> u64 {
    (rate * 1e9).round() as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::AttemptOutcome::{self, Ok, TimedOut};
    use crate::requests::testing::{MS, attempt, name};

    /// Twelve seconds with 100 requests per second. All succeed, except from 2 s until `back`, in milliseconds.
    fn log(back: u64) -> Vec<Attempt> {
        let outcome = |start| if (2_000..back).contains(&start) { TimedOut } else { Ok };
        (0..1_200).map(|nth| attempt(nth, nth * 10, nth * 10 + 5, outcome(nth * 10))).collect()
    }

    fn judge(log: &[Attempt]) -> Judgement {
        recovers(log, &RecoveryOptions::after(Trigger { start: 2_000 * MS, end: Some(3_000 * MS) }))
    }

    #[test]
    fn goodput_must_be_back_in_time() {
        let judged = judge(&log(4_500));
        // A tenth of the first window may still fail.
        assert_eq!(judged.sentence, "goodput was back at 90 % of 100 requests/s 1.4 s after the trigger had ended");
        assert_eq!(judged.figures[..2], [("goodput-before", 100), ("goodput-during", 0)]);
        assert_eq!(name(&judge(&log(9_000))), "slow-recovery");
        let never = judge(&log(12_000));
        assert_eq!(name(&never), "metastable-failure");
        assert_eq!(
            never.sentence,
            "goodput averaged 0 % of the 100 requests/s before the trigger for 9.0 s after it had ended"
        );
    }

    #[test]
    fn an_answer_after_the_deadline_is_no_goodput() {
        let mut log = log(0);
        for late in &mut log[300..] {
            (late.deadline, late.end) = (Some(late.start + 100 * MS), Some(late.start + 101 * MS));
        }
        assert_eq!(name(&judge(&log)), "metastable-failure");
    }

    #[test]
    fn a_retried_request_counts_once() {
        let mut log = log(0);
        let again = log.iter().map(|one| Attempt { number: 2, start: one.start + 6 * MS, ..one.clone() });
        let again: Vec<Attempt> = again.collect();
        log.iter_mut().for_each(|one| one.outcome = TimedOut);
        log.extend(again);
        log.sort_by_key(|one| one.start);
        assert_eq!(judge(&log).figures[0], ("goodput-before", 100));
    }

    #[test]
    fn what_the_log_does_not_show_is_unknown() {
        let reason = |log: &[Attempt]| {
            let judged = judge(log);
            assert_eq!(name(&judged), "unknown");
            judged.sentence
        };
        assert!(reason(&log(12_000)[..500]).contains("the log ends 2.0 s after the trigger"));
        assert!(reason(&log(0)[190..]).contains("only 10 requests"));
        let thinner: Vec<Attempt> =
            log(0).into_iter().filter(|one| one.start < 3_000 * MS || one.request % 4 == 0).collect();
        assert!(reason(&thinner).contains("the load fell from 100 to 25 requests/s"));
        let mut endless = log(0);
        endless.iter_mut().for_each(|one| one.end = None);
        assert!(reason(&endless).contains("1200 of 1200 successful requests have no end"));
        endless[30..].iter_mut().for_each(|one| one.end = Some(one.start));
        assert!(reason(&endless).contains("30 of 1200 successful requests have no end"));
    }

    #[test]
    fn a_log_without_unanswered_requests_shows_no_load() {
        // Of the requests after the trigger, 15 % got no answer.
        let answered: Vec<Attempt> =
            log(0).into_iter().filter(|one| one.start < 3_000 * MS || one.request % 20 > 2).collect();
        let trigger = Trigger { start: 2_000 * MS, end: Some(3_000 * MS) };
        let options = RecoveryOptions { omits_unanswered: true, ..RecoveryOptions::after(trigger) };
        assert_eq!(name(&recovers(&log(0), &options)), "valid");
        let judged = recovers(&answered, &options);
        assert_eq!(name(&judged), "unknown");
        assert!(judged.sentence.contains("which may be requests without an answer"), "{}", judged.sentence);
    }

    #[test]
    fn an_outage_is_found_without_a_trigger() {
        assert_eq!(outage(&log(4_500)), Some([2_000 * MS, 4_490 * MS]));
        assert_eq!(outage(&log(0)), None);
        let mut log = log(0);
        // Requests for pages that do not exist.
        log.iter_mut().step_by(5).for_each(|one| one.outcome = AttemptOutcome::Failed);
        assert_eq!(outage(&log), None);
        log.iter_mut().for_each(|one| one.outcome = AttemptOutcome::Failed);
        assert_eq!(outage(&log), Some([0, 11_990 * MS]));
    }
}
