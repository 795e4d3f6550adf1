//! The fencing device: cuts a process off from the resource, like a switch in front of shared storage.
//!
//! It is slow, and a quarter of its attempts fail. A failed attempt is repeated at the next claim.

use std::time::Duration;

use super::Bug;
use super::message::Process;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// An attempt takes 10 ms plus a random time below this limit.
const SLOW_MS: u64 = 200;
/// One in this many attempts fails.
const FAILS: u64 = 4;
/// With a planted defect, the time after which an unfinished attempt counts as successful.
const PATIENCE: Duration = Duration::from_millis(20);

/// The result of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fenced {
    /// The process is cut off.
    Done,
    /// The attempt failed, so the process still has access.
    Failed,
    /// Planted defects: the attempt counts as successful, but the process still has access.
    TakenForDone,
}

/// An attempt to cut off a process.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Attempt {
    /// The process to cut off.
    pub target: Process,
    /// The process that claims the lock.
    pub rival: Process,
    began: Duration,
    ends: Duration,
    fails: bool,
}

/// The state of the device.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Device {
    attempt: Option<Attempt>,
    bug: Option<Bug>,
}

impl Device {
    /// Creates an idle device.
    pub(crate) fn new(bug: Option<Bug>) -> Device {
        Device { attempt: None, bug }
    }

    /// Begins to cut off `target`, unless an attempt is in progress. `draw` is a random number.
    pub(crate) fn begin(&mut self, target: Process, rival: Process, now: Duration, draw: u64) {
        let ends = now + Duration::from_millis(10 + draw / FAILS % SLOW_MS);
        self.attempt.get_or_insert(Attempt { target, rival, began: now, ends, fails: draw.is_multiple_of(FAILS) });
    }

    /// The time of the next [`tick`](Device::tick).
    pub(crate) fn due(&self) -> Duration {
        self.attempt.map_or(Duration::MAX, |attempt| match self.bug {
            Some(Bug::FenceTimeoutIsSuccess) => attempt.ends.min(attempt.began + PATIENCE),
            _ => attempt.ends,
        })
    }

    /// Returns the attempt that has ended, if any, with its result.
    pub(crate) fn tick(&mut self, now: Duration) -> Option<(Attempt, Fenced)> {
        let attempt = self.attempt.filter(|_| now >= self.due())?;
        self.attempt = None;
        decide::here();
        let result = match attempt.fails {
            _ if now < attempt.ends => Fenced::TakenForDone,
            true if self.bug == Some(Bug::FenceLies) => Fenced::TakenForDone,
            true => Fenced::Failed,
            false => Fenced::Done,
        };
        Some((attempt, result))
    }
}

impl ShowState for Device {
    fn show_state(&self, state: &mut ShownState) {
        let attempt = self.attempt.map(|attempt| {
            (attempt.target.node, (if attempt.fails { "would fail at" } else { "would succeed at" }, attempt.ends))
        });
        state.table("fencing_device", "", attempt);
    }
}
