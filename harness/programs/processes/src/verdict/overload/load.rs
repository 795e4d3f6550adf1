//! Decides from samples whether the machine was overloaded during a part of a run.
//!
//! A busy machine is not yet overloaded: a process that often has nothing to do keeps up with its work. A process that
//! always has work, and gets its core, is slow by its own fault.

use std::collections::BTreeMap;
use std::ops::Range;
use std::{env, fmt};

use crate::error::DefinitionError;

/// A shorter time has too few samples.
const SHORTEST_NS: u64 = 900_000_000;
/// A process is starved if it has work for the first share of the time, and waits for a core for the second.
const BUSY_PERCENT: u64 = 70;
const WAITING_PERCENT: u64 = 25;
/// All messages pass through the driver, so they queue if it is this busy.
const DRIVER_PERCENT: u64 = 75;
/// The machine is stalled if timers are overdue for this share of the time.
const LATE_PERCENT: u64 = 50;

/// The samples of one run.
#[derive(Default)]
pub(crate) struct Load {
    pub samples: Vec<Sample>,
    /// The time of the samples at which the clock of the run starts.
    pub startup_ns: u64,
    pub assumed: Option<AssumedLoad>,
}

/// Replaces the samples when a deadline was missed. It decides between a failed and an undecided run, and so can't
/// cause a pass.
#[derive(Clone, Copy)]
pub(crate) enum AssumedLoad {
    Idle,
    Overloaded,
}

impl AssumedLoad {
    const VARIABLE: &str = "SHAKEDOWN_ASSUME_MACHINE";

    pub(crate) fn from_environment() -> Result<Option<AssumedLoad>, DefinitionError> {
        match &*env::var_os(Self::VARIABLE).unwrap_or_default().to_string_lossy() {
            "" => Ok(None),
            "idle" => Ok(Some(AssumedLoad::Idle)),
            "overloaded" => Ok(Some(AssumedLoad::Overloaded)),
            other => {
                Err(DefinitionError::Invalid(format!("{} is {other:?}; expected idle or overloaded", Self::VARIABLE)))
            }
        }
    }
}

pub(crate) struct Sample {
    /// The time since the previous sample, in nanoseconds from the launch.
    pub period: Range<u64>,
    /// The lateness of the timer that took the sample.
    pub late_ns: u64,
    /// Idle workers are left out.
    pub demands: Vec<Demand>,
}

pub(crate) struct Demand {
    pub worker: Worker,
    /// True if one of its threads had a core, or waited for one, at the end of the period.
    pub is_runnable: bool,
    /// Its processor time in the period.
    pub ran_ns: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Worker {
    Driver,
    Process(u32),
}

/// The measurement that shows an overload, as a share of the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overload {
    Stalled { percent: u64 },
    Starved { percent: u64 },
    DriverBusy { percent: u64 },
    Assumed,
}

#[derive(Default)]
struct Usage {
    busy_ns: u64,
    ran_ns: u64,
}

impl Load {
    /// `window` is on the clock of the run.
    pub(crate) fn during(&self, window: Range<u64>) -> Option<Overload> {
        self.since_launch(window.start + self.startup_ns..window.end + self.startup_ns)
    }

    /// The overload that excuses a deadline at the end of `window`.
    pub(crate) fn before_deadline(&self, window: Range<u64>) -> Option<Overload> {
        match self.assumed {
            None => self.during(window),
            Some(AssumedLoad::Idle) => None,
            Some(AssumedLoad::Overloaded) => Some(Overload::Assumed),
        }
    }

    pub(crate) fn since_launch(&self, window: Range<u64>) -> Option<Overload> {
        let length = window.end.saturating_sub(window.start);
        if length < SHORTEST_NS {
            return None;
        }

        let mut late_ns = 0;
        let mut usages: BTreeMap<Worker, Usage> = BTreeMap::new();
        for sample in &self.samples {
            let overlap = sample.period.end.min(window.end).saturating_sub(sample.period.start.max(window.start));
            late_ns += sample.late_ns.min(overlap);
            for demand in &sample.demands {
                let usage = usages.entry(demand.worker).or_default();
                usage.busy_ns += if demand.is_runnable { overlap } else { 0 };
                usage.ran_ns += demand.ran_ns.min(overlap);
            }
        }

        let share = |nanoseconds: u64| 100 * nanoseconds / length;
        let busy = usages.values().filter(|usage| share(usage.busy_ns) >= BUSY_PERCENT);
        let waiting = busy.map(|usage| share(usage.busy_ns.saturating_sub(usage.ran_ns))).max().unwrap_or(0);
        let driver = usages.get(&Worker::Driver).map_or(0, |usage| share(usage.ran_ns));

        if share(late_ns) >= LATE_PERCENT {
            Some(Overload::Stalled { percent: share(late_ns) })
        } else if waiting >= WAITING_PERCENT {
            Some(Overload::Starved { percent: waiting })
        } else if driver >= DRIVER_PERCENT {
            Some(Overload::DriverBusy { percent: driver })
        } else {
            None
        }
    }
}

impl fmt::Display for Overload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (measured, percent) = match self {
            Overload::Stalled { percent } => ("timers were overdue", percent),
            Overload::Starved { percent } => ("a process waited for a core", percent),
            Overload::DriverBusy { percent } => ("Shakedown itself was computing", percent),
            Overload::Assumed => {
                return write!(f, "the machine was overloaded (according to {})", AssumedLoad::VARIABLE);
            }
        };
        write!(f, "the machine was overloaded ({measured} {percent} % of the time)")
    }
}
