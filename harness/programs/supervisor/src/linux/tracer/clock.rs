//! The simulated clock of a host, which its programs also read and advance through shared memory.

use std::sync::atomic::Ordering::Relaxed;

use rustix::io::{Errno, Result};

use crate::Clocks;
use crate::linux::sys::clock_page::{self, Counters, DATE_CLOCKS, STEP_NANOS, UPTIME_CLOCKS};

pub(crate) type Nanos = i64;

pub(crate) const NANOSECOND: Nanos = 1;
pub(crate) const MICROSECOND: Nanos = 1_000;
pub(crate) const MILLISECOND: Nanos = 1_000_000;
pub(crate) const SECOND: Nanos = 1_000_000_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClockKind {
    Uptime,
    Date,
    CpuTime,
}

impl ClockKind {
    pub(crate) fn new(id: i32) -> Result<ClockKind> {
        match id {
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => Ok(ClockKind::CpuTime),
            0..32 if DATE_CLOCKS >> id & 1 == 1 => Ok(ClockKind::Date),
            0..32 if UPTIME_CLOCKS >> id & 1 == 1 => Ok(ClockKind::Uptime),
            _ => Err(Errno::INVAL),
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum Deadline {
    Uptime(Nanos),
    /// It comes earlier or later if the date jumps.
    Date(Nanos),
}

#[derive(Clone, Copy)]
pub(crate) struct Clock {
    /// The id of the shared memory.
    pub segment: u64,
    counters: &'static Counters,
}

impl Clock {
    pub(crate) fn new() -> Result<Clock> {
        let (segment, counters) = clock_page::create()?;
        Ok(Clock { segment, counters })
    }

    pub(crate) fn now(self) -> Nanos {
        self.counters.uptime_nanos.load(Relaxed)
    }

    pub(crate) fn date(self) -> Nanos {
        self.now() + self.counters.date_offset_nanos.load(Relaxed)
    }

    pub(crate) fn set(self, clocks: Clocks) {
        let uptime = clocks.uptime.as_nanos() as Nanos;
        self.advance_to(uptime);
        self.counters.date_offset_nanos.store(clocks.date.as_nanos() as Nanos - uptime, Relaxed);
    }

    pub(crate) fn advance_to(self, uptime: Nanos) {
        self.counters.uptime_nanos.store(uptime.max(self.now()), Relaxed);
    }

    /// Charges the time of one stop.
    pub(crate) fn step(self) {
        self.advance_to(self.now() + STEP_NANOS);
        self.counters.readings.store(0, Relaxed);
    }

    pub(crate) fn after(self, duration: Nanos) -> Deadline {
        Deadline::Uptime(self.now().saturating_add(duration))
    }

    pub(crate) fn deadline(self, kind: ClockKind, time: Nanos, is_absolute: bool) -> Deadline {
        match kind {
            _ if !is_absolute => self.after(time),
            ClockKind::Date => Deadline::Date(time),
            _ => Deadline::Uptime(time),
        }
    }

    pub(crate) fn uptime_at(self, deadline: Deadline) -> Nanos {
        match deadline {
            Deadline::Uptime(uptime) => uptime,
            Deadline::Date(date) => date.saturating_sub(self.counters.date_offset_nanos.load(Relaxed)),
        }
    }

    pub(crate) fn remaining(self, deadline: Deadline) -> Nanos {
        (self.uptime_at(deadline) - self.now()).max(0)
    }

    pub(crate) fn has_passed(self, deadline: Option<Deadline>) -> bool {
        deadline.is_some_and(|deadline| self.uptime_at(deadline) <= self.now())
    }
}
