//! The clock of a node in a search, which may run fast or slow.

use std::time::Duration;

/// A clock: its reading at the last change of its rate, and its rate since then.
#[derive(Clone, Copy)]
pub(crate) struct Course {
    pub since: Duration,
    pub run: Duration,
    pub rate: f64,
}

impl Course {
    /// The reading of the clock at a point in time.
    pub(crate) fn at(self, time: Duration) -> Duration {
        self.run + time.saturating_sub(self.since).mul_f64(self.rate)
    }

    /// The point in time at which the clock shows `shown`.
    pub(crate) fn reaches(self, shown: Duration) -> Duration {
        self.since + shown.saturating_sub(self.run).div_f64(self.rate)
    }
}
