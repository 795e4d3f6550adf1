//! The records of a log of requests: attempts, and the period of the fault that disturbed them.

use std::sync::Arc;

/// One attempt to get an answer to a request. A request passes through several tiers, and each tier may try several
/// times. All times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The user's request. All attempts made for it, at every tier, share this number.
    pub request: u64,
    /// The tier that sent the attempt, such as `client` or `gateway`.
    pub caller: Arc<str>,
    /// The tier or node that was asked.
    pub callee: Arc<str>,
    /// The class: `critical`, `normal` or `batch`.
    pub class: Arc<str>,
    /// The number of the attempt at this caller, from 1.
    pub number: u32,
    /// The time at which the attempt was sent.
    pub start: u64,
    /// The time at which the caller learned the outcome or gave up, if it did.
    pub end: Option<u64>,
    /// The outcome as the caller saw it.
    pub outcome: AttemptOutcome,
    /// The time by which the caller needs the answer.
    pub deadline: Option<u64>,
    /// The time at which the callee began to work on the attempt.
    pub work_began: Option<u64>,
}

impl Attempt {
    /// True if the caller got a successful answer in time.
    #[inline]
    pub fn succeeded(&self) -> bool {
        let is_late = self.end.zip(self.deadline).is_some_and(|(end, deadline)| end > deadline);
        self.outcome == AttemptOutcome::Ok && self.end.is_some() && !is_late
    }
}

/// The outcome of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AttemptOutcome {
    /// A successful answer.
    Ok,
    /// An error.
    Failed,
    /// The caller gave up waiting.
    TimedOut,
    /// Answered or dropped without work: the breaker is open, the bulkhead is full, or load is shed.
    Refused,
}

/// The period in which something was wrong: a slow node, a partition, an emptied cache, a burst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// The start, in nanoseconds.
    pub start: u64,
    /// The end, in nanoseconds. Without an end, recovery cannot be judged.
    pub end: Option<u64>,
}

impl Trigger {
    /// Lasts from the start of the first fault to the end of the last one. If a fault never ended, neither does the
    /// trigger.
    pub fn for_faults(starts: impl Iterator<Item = u64>, ends: impl Iterator<Item = u64>) -> Option<Trigger> {
        let (starts, ends): (Vec<u64>, Vec<u64>) = (starts.collect(), ends.collect());
        let end = ends.iter().copied().max().filter(|_| ends.len() >= starts.len());
        Some(Trigger { start: starts.into_iter().min()?, end })
    }
}
