//! The **budget** of a check, which every potentially long phase consults.
//!
//! Memory and configurations are counted rather than measured, so that a verdict does not depend on the machine. The
//! clock is read only if there is a deadline.

use std::time::Instant;

use crate::advice::Advice;
use crate::parallel;
use crate::verdict::Budget;

#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub configurations: u64,
    pub bytes: u64,
    pub threads: usize,
    deadline: Option<Instant>,
}

/// The exhausted resource, and the progress of the phase that exhausted it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Exhausted {
    what: Resource,
    phase: &'static str,
    done: u64,
    of: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Resource {
    Time,
    Bytes { needed: u64, most: u64 },
    Configurations(u64),
}

impl Limits {
    pub(crate) fn new(budget: &Budget) -> Limits {
        Limits {
            configurations: budget.configurations,
            bytes: budget.bytes.unwrap_or(u64::MAX),
            threads: budget.threads.unwrap_or_else(parallel::cores).max(1),
            deadline: budget.deadline,
        }
    }

    pub(crate) fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() > deadline)
    }

    /// Starts a phase of `of` steps. Messages use its name as "while {phase}".
    pub(crate) fn start_phase(&self, phase: &'static str, of: usize) -> Progress<'_> {
        Progress { limits: self, phase, of: of as u64, done: 0, left: 1 }
    }
}

/// Progress of a phase.
pub(super) struct Progress<'a> {
    limits: &'a Limits,
    phase: &'static str,
    of: u64,
    done: u64,
    /// The number of steps until the clock is read again.
    left: u32,
}

impl Progress<'_> {
    /// Counts one step.
    pub(crate) fn step(&mut self) -> Result<(), Exhausted> {
        self.done += 1;
        self.pause()
    }

    /// Checks the time limit at every 256th call.
    pub(crate) fn pause(&mut self) -> Result<(), Exhausted> {
        self.left -= 1;
        if self.left > 0 { Ok(()) } else { self.look() }
    }

    #[cold]
    fn look(&mut self) -> Result<(), Exhausted> {
        self.left = 256;
        if self.limits.is_late() { Err(self.over(Resource::Time)) } else { Ok(()) }
    }

    /// Fails if `bytes` exceeds the memory budget.
    pub(crate) fn check_bytes(&self, bytes: u64) -> Result<(), Exhausted> {
        let most = self.limits.bytes;
        if bytes <= most { Ok(()) } else { Err(self.over(Resource::Bytes { needed: bytes, most })) }
    }

    /// Fails if `configurations` exceeds the budget.
    pub(crate) fn check_configurations(&self, configurations: u64) -> Result<(), Exhausted> {
        let most = self.limits.configurations;
        if configurations <= most { Ok(()) } else { Err(self.over(Resource::Configurations(most))) }
    }

    /// Sets the progress of the phase.
    pub(crate) fn reach(&mut self, done: usize) {
        self.done = done as u64;
    }

    fn over(&self, what: Resource) -> Exhausted {
        Exhausted { what, phase: self.phase, done: self.done.min(self.of), of: self.of }
    }
}

impl Exhausted {
    /// Describes the exhausted resource, the progress and what would help.
    pub(crate) fn reason(&self, advice: Advice) -> String {
        let mebibytes = |bytes: u64| format!("{} MiB", bytes.div_ceil(1 << 20));
        let (what, helps) = match self.what {
            Resource::Time => ("the time limit was reached".to_owned(), format!("more time{}", advice.time_flag())),
            Resource::Bytes { needed, most } => (
                format!("at least {} of memory are needed, but the limit is {}", mebibytes(needed), mebibytes(most)),
                format!("more memory{}, or fewer sessions", advice.memory_flag()),
            ),
            Resource::Configurations(most) => (
                format!("the limit of {most} configurations was reached"),
                "a larger budget of configurations".to_owned(),
            ),
        };
        format!(
            "{what} while {}, at {} of {}. What would help: {helps}, or a shorter history",
            self.phase, self.done, self.of
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_deadline_there_is_no_time_limit() {
        let limits = Limits::new(&Budget::of_configurations(1));
        let mut progress = limits.start_phase("counting", 100_000);
        assert!((0..100_000).all(|_| progress.step().is_ok()));
        assert!(progress.check_bytes(u64::MAX).is_ok());
    }

    #[test]
    fn messages_name_the_limit_the_progress_and_a_remedy() {
        let late = Budget { deadline: Some(Instant::now()), bytes: Some(1 << 20), ..Budget::of_configurations(1) };
        std::hint::black_box(std::iter::repeat_n(0, 1_000_000).sum::<u64>());
        let limits = Limits::new(&late);
        let mut progress = limits.start_phase("counting sheep", 7);
        let over = (0..1_000_000_u32).find_map(|_| progress.step().err()).expect("the deadline is over");
        let reason = over.reason(Advice::WithFlags);
        assert!(reason.starts_with("the time limit was reached while counting sheep, at "), "{reason}");
        assert!(reason.ends_with("more time (--max-seconds), or a shorter history"), "{reason}");

        let over = progress.check_bytes(2 << 20).expect_err("twice of what is allowed");
        let reason = over.reason(Advice::WithoutFlags);
        assert!(reason.starts_with("at least 2 MiB of memory are needed, but the limit is 1 MiB"), "{reason}");
        assert!(reason.ends_with("more memory, or fewer sessions, or a shorter history"), "{reason}");

        let over = progress.check_configurations(2).expect_err("one is allowed");
        let reason = over.reason(Advice::WithFlags);
        assert!(reason.starts_with("the limit of 1 configurations was reached"), "{reason}");
    }
}
