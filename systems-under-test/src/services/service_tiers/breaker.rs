//! A circuit breaker as a pure state machine (Nygard, *Release It!*, 2007). A caller has one for each node that it asks.
//!
//! ```text
//!   closed ──FAILURES within WINDOW──► open ──OPEN──► half-open ──a probe succeeds──► closed
//!                                        ▲                │
//!                                        └── a probe fails┘
//! ```
//!
//! The state machine of the crate `failsafe` 1.3 permits every call while it is half-open, so a recovering node gets the
//! full load at once. That is the planted defect `half-open-floods`.

use std::collections::VecDeque;
use std::time::Duration;

/// The number of failures that open the breaker.
pub(crate) const FAILURES: usize = 10;
/// The period in which they must occur.
pub(crate) const WINDOW: Duration = Duration::from_millis(500);
/// The time for which an open breaker lets nothing through.
pub(crate) const OPEN: Duration = Duration::from_millis(300);
/// The number of calls that a half-open breaker permits at once.
pub(crate) const PROBES: u32 = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// Since this time, with the times of the latest failures.
    Closed(Duration, VecDeque<Duration>),
    /// Until this time.
    Open(Duration),
    /// Since this time, with the number of probes under way.
    HalfOpen(Duration, u32),
}

/// A circuit breaker.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Breaker {
    state: State,
    /// The planted defect `half-open-floods`.
    floods: bool,
}

impl Breaker {
    /// Creates a closed breaker.
    pub(crate) fn new(floods: bool) -> Breaker {
        Breaker { state: State::Closed(Duration::ZERO, VecDeque::new()), floods }
    }

    /// Returns true if a call is permitted. Report its end to [`Breaker::ended`] or [`Breaker::refused`].
    pub(crate) fn permits(&mut self, now: Duration) -> bool {
        if matches!(self.state, State::Open(until) if now >= until) {
            self.state = State::HalfOpen(now, 0);
        }
        match &mut self.state {
            State::Closed(..) => true,
            State::HalfOpen(_, probes) if *probes < PROBES || self.floods => {
                *probes += 1;
                true
            }
            State::Open(_) | State::HalfOpen(..) => false,
        }
    }

    /// Takes the outcome of a call into account. Returns true if it opened the breaker. A call from before the last change
    /// says nothing about the time since.
    pub(crate) fn ended(&mut self, started: Duration, is_success: bool, now: Duration) -> bool {
        let opens = match &mut self.state {
            State::Closed(since, failures) if !is_success && started >= *since => {
                failures.push_back(now);
                while failures.front().is_some_and(|at| *at + WINDOW < now) {
                    failures.pop_front();
                }
                failures.len() >= FAILURES
            }
            State::HalfOpen(since, _) if started >= *since => {
                if is_success {
                    self.state = State::Closed(now, VecDeque::new());
                }
                !is_success
            }
            _ => false,
        };
        if opens {
            self.state = State::Open(now + OPEN);
        }
        opens
    }

    /// Takes back a call that the callee refused: that is neither a success nor a failure.
    pub(crate) fn refused(&mut self, started: Duration) {
        if let State::HalfOpen(since, probes) = &mut self.state
            && started >= *since
        {
            *probes = probes.saturating_sub(1);
        }
    }

    /// True if it is half-open and has permitted too many calls.
    pub(crate) fn is_flooded(&self) -> bool {
        matches!(self.state, State::HalfOpen(_, probes) if probes > PROBES)
    }

    /// Keeps an open breaker open for longer: the planted defect `breaker-counts-rejections`.
    pub(crate) fn extend(&mut self, now: Duration) {
        if let State::Open(until) = &mut self.state {
            *until = now + OPEN;
        }
    }

    pub(super) fn word(&self) -> &'static str {
        match self.state {
            State::Closed(..) => "closed",
            State::Open(_) => "open",
            State::HalfOpen(..) => "half-open",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(1);

    fn opened(floods: bool) -> Breaker {
        let mut breaker = Breaker::new(floods);
        for failure in 1..=FAILURES {
            assert!(breaker.permits(START));
            assert_eq!(breaker.ended(START, false, START), failure == FAILURES);
        }
        breaker
    }

    #[test]
    fn few_failures_in_a_window_leave_it_closed() {
        let mut breaker = Breaker::new(false);
        for failure in 0..100 {
            let now = START + WINDOW / (FAILURES as u32 - 2) * failure;
            assert!(breaker.permits(now) && !breaker.ended(now, false, now));
        }
    }

    #[test]
    fn it_opens_probes_and_closes() {
        let mut breaker = opened(false);
        assert!(!breaker.permits(START + OPEN / 2));
        let now = START + OPEN;
        assert_eq!((0..100).filter(|_| breaker.permits(now)).count(), PROBES as usize);
        breaker.refused(now);
        assert!(breaker.permits(now) && !breaker.permits(now), "a refused probe may be repeated");
        breaker.ended(now, true, now);
        assert!((0..100).all(|_| breaker.permits(now)));
    }

    #[test]
    fn a_failed_probe_opens_it_again_and_late_outcomes_do_not_count() {
        let mut breaker = opened(false);
        let now = START + OPEN;
        assert!(breaker.permits(now));
        breaker.ended(START, true, now);
        assert!(breaker.ended(now, false, now));
        assert!(!breaker.permits(now + OPEN / 2));
    }

    #[test]
    fn the_defect_lets_everything_through_when_half_open() {
        let mut breaker = opened(true);
        assert!((0..100).all(|_| breaker.permits(START + OPEN)) && breaker.is_flooded());
    }
}
