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

    fn is_in_outage(&self, request: &UserRequest<'_>) -> bool {
        let end = request.end.unwrap_or(request.start);
        self.outages.iter().any(|[from, to]| request.start < *to && end >= *from)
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

    let mut requests = user_requests(attempts);
    requests.retain(|request| !options.is_in_outage(request));

    let length = nanoseconds(options.window).max(1);
    let first = requests.first().map_or(0, |request| request.start);
    let window_of = |request: &UserRequest<'_>| request.start.saturating_sub(first) / length;
    let mut tally = Tally::default();
    for window in requests.chunk_by(|one, next| window_of(one) == window_of(next)) {
        tally.add_window(window, options);
    }

    let IsolationOptions { protected, saturated, .. } = options;
    if tally.saturated_windows == 0 {
        return Judgement::unknown(format!("{saturated} was never saturated, so {protected} was not put to the test"));
    }
    if tally.pressed.all == 0 {
        return Judgement::unknown(format!("no {protected} request began while {saturated} was saturated"));
    }

    tally.judge(options).with_figures(vec![
        ("protected-percent-saturated", (100.0 * tally.pressed.share()) as u64),
        ("protected-percent-otherwise", (100.0 * tally.usual.share()) as u64),
        ("saturated-ns", tally.saturated_windows * length),
    ])
}

/// The requests of the protected class.
#[derive(Default)]
struct Tally {
    /// Those in saturated windows.
    pressed: Count,
    usual: Count,
    /// The first attempt of each request that failed in a saturated window.
    failed: Vec<usize>,
    saturated_windows: u64,
}

impl Tally {
    fn add_window(&mut self, window: &[UserRequest<'_>], options: &IsolationOptions) {
        // If nothing succeeded, a node may have been broken.
        if window.iter().all(|request| !request.succeeded) {
            return;
        }

        let is_saturated = is_saturated(window, &options.saturated);
        self.saturated_windows += u64::from(is_saturated);

        let count = if is_saturated { &mut self.pressed } else { &mut self.usual };
        for request in window.iter().filter(|request| request.class == &*options.protected) {
            count.all += 1;
            if request.succeeded {
                count.succeeded += 1;
            } else if is_saturated {
                self.failed.push(request.first);
            }
        }
    }

    fn judge(&self, options: &IsolationOptions) -> Judgement {
        let Tally { pressed, usual, .. } = self;
        let IsolationOptions { protected, saturated, .. } = options;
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
        if pressed.succeeded as f64 >= required {
            return Judgement::valid(sentence);
        }
        Judgement::invalid("not-isolated", self.failed.iter().copied().take(5), sentence)
    }
}

/// True if at least a tenth of the requests of a class were refused or timed out.
fn is_saturated(window: &[UserRequest<'_>], class: &str) -> bool {
    let requests = window.iter().filter(|request| request.class == class);
    let failed = requests.clone().filter(|request| !request.succeeded);
    let starved =
        failed.filter(|one| matches!(one.outcome, AttemptOutcome::Refused | AttemptOutcome::TimedOut)).count();
    starved > 0 && 10 * starved >= requests.count()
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
