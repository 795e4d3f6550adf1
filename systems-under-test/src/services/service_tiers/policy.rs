//! The policies of each mode: how a caller retries, and how a callee treats its queue.

use std::time::Duration;

/// The time after which the gateway gives up an attempt.
pub(crate) const PATIENCE: Duration = Duration::from_millis(150);
/// The time after which a service node gives up an attempt at the database.
pub(crate) const PATIENCE_BELOW: Duration = Duration::from_millis(100);

/// The pause before a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Pause {
    /// None.
    None,
    /// [`BASE`] before the first retry, and twice as long before each further one.
    Doubling,
    /// A random time up to that pause ("full jitter").
    Jittered,
}

/// The pause before the first retry.
pub(crate) const BASE: Duration = Duration::from_millis(50);

impl Pause {
    /// Returns the pause before the given attempt, from 2. `draw` is a random number.
    pub(crate) fn before(self, attempt: u32, draw: u64) -> Duration {
        let longest = BASE * (1 << (attempt.clamp(2, 10) - 2));
        match self {
            Pause::None => Duration::ZERO,
            Pause::Doubling => longest,
            Pause::Jittered => Duration::from_micros(draw % (longest.as_micros() as u64 + 1)),
        }
    }
}

/// The policies of a mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Policy {
    /// The largest number of attempts that the gateway makes for a request.
    pub attempts: u32,
    /// The pause before a retry.
    pub pause: Pause,
    /// Retries are limited to a share of the requests.
    pub has_budget: bool,
    /// Callers stop asking a node that keeps failing.
    pub has_breaker: bool,
    /// Each class has its own limit of concurrent calls to a node.
    pub has_bulkhead: bool,
    /// Deadlines are passed on, and work is dropped that cannot be done in time.
    pub has_deadlines: bool,
    /// An overloaded node refuses requests, `batch` first, and serves the newest.
    pub sheds: bool,
}

impl Policy {
    /// One attempt.
    pub(crate) const NO_RETRY: Policy = Policy {
        attempts: 1,
        pause: Pause::None,
        has_budget: false,
        has_breaker: false,
        has_bulkhead: false,
        has_deadlines: false,
        sheds: false,
    };
    /// Three attempts without a pause. The modes below add one policy each, so that its effect can be compared.
    pub(crate) const RETRY: Policy = Policy { attempts: 3, ..Policy::NO_RETRY };
    /// Pauses that double.
    pub(crate) const BACKOFF: Policy = Policy { pause: Pause::Doubling, ..Policy::RETRY };
    /// Random pauses.
    pub(crate) const BACKOFF_JITTER: Policy = Policy { pause: Pause::Jittered, ..Policy::RETRY };
    /// A retry budget.
    pub(crate) const RETRY_BUDGET: Policy = Policy { has_budget: true, ..Policy::RETRY };
    /// Circuit breakers.
    pub(crate) const CIRCUIT_BREAKER: Policy = Policy { has_breaker: true, ..Policy::RETRY };
    /// Bulkheads.
    pub(crate) const BULKHEAD: Policy = Policy { has_bulkhead: true, ..Policy::RETRY };
    /// Deadlines.
    pub(crate) const DEADLINES: Policy = Policy { has_deadlines: true, ..Policy::RETRY };
    /// Load shedding.
    pub(crate) const LOAD_SHEDDING: Policy = Policy { sheds: true, ..Policy::RETRY };
    /// All of them.
    pub(crate) const LAYERED: Policy = Policy {
        attempts: 3,
        pause: Pause::Jittered,
        has_budget: true,
        has_breaker: true,
        has_bulkhead: true,
        has_deadlines: true,
        sheds: true,
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_jitter_spreads_them() {
        assert_eq!([2, 3, 4].map(|attempt| Pause::Doubling.before(attempt, 7)), [BASE, BASE * 2, BASE * 4]);
        let jittered: Vec<Duration> = (0..1_000).map(|draw| Pause::Jittered.before(3, draw * 7_919)).collect();
        assert!(jittered.iter().all(|pause| *pause <= BASE * 2));
        assert!(jittered.iter().filter(|pause| **pause < BASE).count().abs_diff(500) < 50);
    }
}
