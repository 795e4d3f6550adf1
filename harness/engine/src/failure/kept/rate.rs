//! Tells a jump in the rate of a failure from the luck of the seeds.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An unchanged rate counts as a jump in at most this share of all campaigns.
const FALSE_ALARMS: f64 = 1e-4;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rate {
    failed: u32,
    runs: u32,
}

impl Rate {
    pub(crate) fn add(&mut self, have_failed: bool, runs: usize) {
        self.runs += runs as u32;
        self.failed += if have_failed { runs as u32 } else { 0 };
    }

    pub(crate) fn has_failures(self) -> bool {
        self.failed > 0
    }

    pub(crate) fn is_possible(self) -> bool {
        self.failed <= self.runs
    }

    /// Fisher's exact test: the chance that the present runs get at least this many of all failures.
    pub(crate) fn is_far_above(self, before: Rate) -> bool {
        let passed = self.runs - self.failed;
        let all_failed = f64::from(self.failed) + f64::from(before.failed);
        let all_runs = f64::from(self.runs) + f64::from(before.runs);
        let all_passed = all_runs - all_failed;

        let mut ln_chance =
            ln_choose(all_failed, self.failed) + ln_choose(all_passed, passed) - ln_choose(all_runs, self.runs);
        let mut chance = ln_chance.exp();
        for moved in 0..passed.min(before.failed) {
            let [failed, passed] = [self.failed + moved, passed - moved].map(f64::from);
            ln_chance += ((all_failed - failed) / (failed + 1.0) * passed / (all_passed - passed + 1.0)).ln();
            chance += ln_chance.exp();
        }
        chance < FALSE_ALARMS
    }
}

/// The logarithm of a binomial coefficient.
fn ln_choose(all: f64, chosen: u32) -> f64 {
    (0..chosen).map(f64::from).map(|taken| ((all - taken) / (taken + 1.0)).ln()).sum()
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} runs", self.failed, self.runs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rise_beyond_luck_is_a_jump() {
        let jumps = |failed, runs| Rate { failed, runs }.is_far_above(Rate { failed: 8, runs: 40 });
        assert!(jumps(83, 120) && jumps(10, 10) && jumps(60_000, 100_000));
        assert!(!jumps(40, 120) && !jumps(3, 3) && !jumps(30_000, 100_000));
        assert!(!jumps(0, 100_000) && !jumps(0, 0));
    }
}
