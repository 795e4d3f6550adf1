//! The budget of an analysis, and the list of what was skipped because it ran out.

use std::time::Instant;

use crate::levels::{Level, weakest_ruled_out};
use crate::parallel;
use crate::verdict::{Budget, Undecided};

pub(super) struct Allowance {
    /// The most edges that may be visited in the search for one kind of cycle, until one is found.
    pub visits: u64,
    bytes: u64,
    deadline: Option<Instant>,
    threads: usize,
    /// The weakest levels whose anomalies were not all looked for, with the reason.
    skipped: Vec<(&'static [Level], String)>,
}

/// A phase ran out of time.
pub(super) struct Late;

/// Edges that may be visited for each configuration of the budget.
const EDGES: u64 = 4;

/// Upper limit, a few seconds of work, for an unlimited budget.
const MAX_VISITS: u64 = 500_000_000;

/// Edges that are visited to find a shorter cycle than the known one.
pub(super) const SHORTER: u64 = 2_000_000;

impl Allowance {
    pub(crate) fn new(budget: &Budget) -> Allowance {
        Allowance {
            visits: budget.configurations.saturating_mul(EDGES).min(MAX_VISITS),
            bytes: budget.bytes.unwrap_or(u64::MAX),
            deadline: budget.deadline,
            threads: budget.threads.unwrap_or_else(parallel::cores),
            skipped: Vec::new(),
        }
    }

    /// Returns a share of the remaining time and visits, for a trial.
    pub(crate) fn part(&self, parts: u32) -> Allowance {
        let now = Instant::now();
        let deadline = self.deadline.map(|deadline| now + deadline.saturating_duration_since(now) / parts);
        Allowance { visits: self.visits / u64::from(parts), deadline, skipped: Vec::new(), ..*self }
    }

    /// Adds what was skipped in a phase that had an allowance of its own.
    pub(crate) fn join(&mut self, other: Allowance) {
        self.skipped.extend(other.skipped);
    }

    /// Returns the number of threads for phases that need this much memory at once.
    pub(crate) fn threads_within(&self, bytes: usize) -> usize {
        if bytes as u64 > self.bytes { 1 } else { self.threads }
    }

    /// Accounts for memory that stays in use.
    pub(crate) fn hold(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes as u64);
    }

    /// Returns the budget for a phase during which this many bytes are in use.
    pub(crate) fn beside(&self, bytes: usize) -> Allowance {
        let mut rest = self.part(1);
        rest.hold(bytes);
        rest
    }

    /// The memory that is left.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() > deadline)
    }

    /// Checks the time limit. Call it at each step of a long loop; it reads the clock only at some of them.
    pub(crate) fn check_time(&self, step: usize) -> Result<(), Late> {
        if step.is_multiple_of(1 << 12) && self.is_late() { Err(Late) } else { Ok(()) }
    }

    /// Returns true if a phase that needs this much memory may start. Otherwise records the levels that it leaves
    /// undecided.
    pub(crate) fn may_begin(&mut self, phase: &str, bytes: usize, weakest: &'static [Level]) -> bool {
        let reason = if self.is_late() {
            format!("time ran out before {phase}; allow more time")
        } else if bytes as u64 > self.bytes {
            format!("{phase} needs about {} MB, which exceeds the memory budget", bytes >> 20)
        } else {
            return true;
        };
        self.skip(weakest, reason);
        false
    }

    /// Records what was not looked for.
    pub(crate) fn skip(&mut self, weakest: &'static [Level], reason: String) {
        self.skipped.push((weakest, reason));
    }

    /// Records that the search for an anomaly was stopped.
    pub(crate) fn skip_anomaly(&mut self, name: &'static str, visits: u64) {
        let why = if self.is_late() { "time ran out".to_owned() } else { format!("{visits} edges had been visited") };
        let reason =
            format!("the search for {name} stopped when {why}, in a component that may contain one; allow more time");
        self.skip(weakest_ruled_out(name), reason);
    }

    /// Returns the levels that the skipped searches could still rule out, and the reason. `named` are the weakest
    /// levels that are ruled out already.
    pub(crate) fn open(&self, named: &[Level]) -> (Vec<Level>, Option<Undecided>) {
        let is_open = |level: &Level, weakest: &[Level]| {
            !named.iter().any(|weak| level.implies(*weak)) && weakest.iter().any(|weak| level.implies(*weak))
        };
        let relevant: Vec<&(&[Level], String)> =
            self.skipped.iter().filter(|(weakest, _)| Level::ALL.iter().any(|level| is_open(level, weakest))).collect();
        if relevant.is_empty() {
            return (Vec::new(), None);
        }
        let open = Level::ALL
            .into_iter()
            .filter(|level| relevant.iter().any(|(weakest, _)| is_open(level, weakest)))
            .collect();
        let reasons: Vec<&str> = relevant.iter().map(|(_, reason)| reason.as_str()).collect();
        (open, Some(Undecided { reason: reasons.join("; ") }))
    }
}
