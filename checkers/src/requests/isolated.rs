//! **Bulkheads**: while one class of requests is saturated, another still succeeds.
//!
//! *Method:* the log is cut into windows. In some of them, a tenth of the `batch` requests or more were refused or timed
//! out. There, `critical` requests must succeed nearly as often as in the other windows. *Cannot decide:* why a class was
//! saturated. If a node is broken, both classes may fail although they are isolated, so such periods are left out, and
//! windows in which no request at all succeeded. *Cost:* O(n).

use std::sync::Arc;
use std::time::Duration;

use super::user_requests::{UserRequest, ends_are_known, user_requests};
use super::{Attempt, AttemptOutcome, Judgement, Trigger, nanoseconds};

/// Options of [`isolated`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsolationOptions {
    /// The class that must be isolated.
    pub protected: Arc<str>,
    /// The class that may be saturated.
    pub saturated: Arc<str>,
    /// The share of its usual success that the protected class must keep, in percent.
    pub percent: u32,
    /// The length of the windows that are compared.
    pub window: Duration,
    /// Periods to leave out, as start and end in nanoseconds: a broken node says nothing about isolation.
    pub outages: Vec<[u64; 2]>,
}

impl Default for IsolationOptions {
    /// `critical` keeps 99 % of its success while `batch` is saturated, in windows of one second.
    fn default() -> IsolationOptions {
        IsolationOptions {
            protected: "critical".into(),
            saturated: "batch".into(),
            percent: 99,
            window: Duration::from_secs(1),
            outages: Vec::new(),
        }
    }
}

impl IsolationOptions {
    /// Leaves out the time of faults and the time allowed for the recovery from them, since all classes may suffer then.
    pub fn outside(faults: Option<Trigger>, recovery: Duration) -> IsolationOptions {
        let end = |faults: Trigger| faults.end.map_or(u64::MAX, |end| end.saturating_add(nanoseconds(recovery)));
        let outages = faults.map(|faults| [faults.start, end(faults)]).into_iter().collect();
        IsolationOptions { outages, ..IsolationOptions::default() }
    }
}

/// The number of requests, and how many of them succeeded.
#[derive(Clone, Copy, Default)]
struct Count {
    all: usize,
    succeeded: usize,
}

impl Count {
    fn share(self) -> f64 {
        if self.all == 0 { 1.0 } else { self.succeeded as f64 / self.all as f64 }
    }
}

/// Decides [`ISOLATED`](super::ISOLATED).
pub fn isolated(attempts: &[Attempt], options: &IsolationOptions) -> Judgement {
    if let Err(reason) = ends_are_known(attempts) {
        return Judgement::unknown(reason);
    }
    let IsolationOptions { protected, saturated, .. } = options;
    let is_disturbed = |request: &UserRequest<'_>| {
        let end = request.end.unwrap_or(request.start);
        options.outages.iter().any(|[from, to]| request.start < *to && end >= *from)
    };
    let mut requests = user_requests(attempts);
    requests.retain(|request| !is_disturbed(request));
    let window = nanoseconds(options.window).max(1);
    let (mut pressed, mut usual, mut windows, mut failed) = (Count::default(), Count::default(), 0, Vec::new());
    let first = requests.first().map_or(0, |request| request.start);
    let number = |request: &UserRequest<'_>| request.start.saturating_sub(first) / window;
    for part in requests.chunk_by(|one, next| number(one) == number(next)) {
        let of = |class: &Arc<str>| part.iter().filter(|request| request.class == &**class).collect::<Vec<_>>();
        let is_starved =
            |outcome: AttemptOutcome| matches!(outcome, AttemptOutcome::Refused | AttemptOutcome::TimedOut);
        let (pressing, kept) = (of(saturated), of(protected));
        let starved = pressing.iter().filter(|request| !request.succeeded && is_starved(request.outcome)).count();
        if part.iter().all(|request| !request.succeeded) {
            continue;
        }
        let is_saturated = starved > 0 && 10 * starved >= pressing.len();
        let count = if is_saturated { &mut pressed } else { &mut usual };
        count.all += kept.len();
        count.succeeded += kept.iter().filter(|request| request.succeeded).count();
        if is_saturated {
            windows += 1;
            failed.extend(kept.iter().filter(|request| !request.succeeded).map(|request| request.first));
        }
    }
    if pressed.all == 0 {
        return Judgement::unknown(match windows {
            0 => format!("{saturated} was never saturated, so {protected} was not put to the test"),
            _ => format!("no {protected} request began while {saturated} was saturated"),
        });
    }
    let otherwise = match usual.all {
        0 => "; there was no undisturbed period, so the baseline is 100 %".to_owned(),
        all => format!(", and {:.1} % of {all} in undisturbed times", 100.0 * usual.share()),
    };
    let sentence = format!(
        "{:.1} % of {} {protected} requests succeeded while {saturated} was saturated (not counting outages){otherwise}",
        100.0 * pressed.share(),
        pressed.all,
    );
    // Rounded down, so that one failure among a few requests proves nothing.
    let required = (f64::from(options.percent) / 100.0 * usual.share() * pressed.all as f64).floor();
    let figures = vec![
        ("protected-percent-saturated", (100.0 * pressed.share()) as u64),
        ("protected-percent-otherwise", (100.0 * usual.share()) as u64),
        ("saturated-ns", windows * window),
    ];
    let judgement = match pressed.succeeded as f64 >= required {
        true => Judgement::valid(sentence),
        false => Judgement::invalid("not-isolated", failed.into_iter().take(5), sentence),
    };
    judgement.with_figures(figures)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::AttemptOutcome::{Ok, Refused, TimedOut};
    use crate::requests::testing::{MS, attempt, name};

    /// Ten seconds with 100 requests of each class per second. In the sixth, batch requests are refused, and one of
    /// `every` critical requests times out.
    fn log(every: u64) -> Vec<Attempt> {
        let both = |nth: u64| {
            let (start, is_saturated) = (nth * 10, (500..600).contains(&nth));
            let critical = if is_saturated && nth.is_multiple_of(every) { TimedOut } else { Ok };
            let batch = if is_saturated { Refused } else { Ok };
            [("critical", critical), ("batch", batch)].into_iter().zip(0..).map(move |((class, outcome), second)| {
                Attempt { class: class.into(), ..attempt(2 * nth + second, start, start + 5, outcome) }
            })
        };
        (0..1_000).flat_map(both).collect()
    }

    #[test]
    fn critical_requests_keep_their_success() {
        assert_eq!(name(&isolated(&log(100), &IsolationOptions::default())), "valid");
        let judged = isolated(&log(4), &IsolationOptions::default());
        assert_eq!(name(&judged), "not-isolated");
        assert_eq!(
            judged.sentence,
            "75.0 % of 100 critical requests succeeded while batch was saturated (not counting outages), and 100.0 % of 900 in undisturbed times"
        );
    }

    #[test]
    fn nothing_shows_while_no_request_succeeds() {
        let mut log = log(1);
        assert_eq!(name(&isolated(&log, &IsolationOptions::default())), "unknown");
        // A single success shows that the service was not down.
        log[1_000].outcome = Ok;
        assert_eq!(name(&isolated(&log, &IsolationOptions::default())), "not-isolated");
    }

    #[test]
    fn outages_are_left_out() {
        let options = IsolationOptions { outages: vec![[5_000 * MS, 6_000 * MS]], ..IsolationOptions::default() };
        let judged = isolated(&log(4), &options);
        assert_eq!(judged.sentence, "batch was never saturated, so critical was not put to the test");
    }
}
