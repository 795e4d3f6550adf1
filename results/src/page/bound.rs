//! The limits of a pass: the bugs that a number of runs without a failure can have missed.

use crate::text::{counted, grouped};

/// With fewer runs, the bound is above one run in ten, and says little.
const SMOKE_TEST: usize = 30;

/// Returns the smallest excluded share of failing runs: a failure with this rate would have shown itself with 95 %
/// confidence. For many runs, it is close to three divided by their number (Hanley & Lippman-Hand 1983).
fn excluded(runs: usize) -> f64 {
    1.0 - 0.05_f64.powf(1.0 / runs as f64)
}

/// Describes the strength of a pass with at least this many runs for each mode and workload.
pub(crate) fn sentence(runs: usize) -> String {
    let tested = format!("With {} per mode and workload", counted(runs as u64, "seed"));
    if runs < SMOKE_TEST {
        let missed = 100.0 * 0.9_f64.powf(runs as f64);
        return format!(
            "{tested}, this is a smoke test: a bug that fails 1 run in 10 is missed with a probability of {missed:.0} %."
        );
    }
    let often = grouped((1.0 / excluded(runs)) as u64);
    format!("{tested}, a bug that fails 1 run in {often} is found with a probability of 95 %. Rarer ones are possible.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_runs_exclude_rarer_failures() {
        assert!(sentence(4).ends_with("1 run in 10 is missed with a probability of 66 %."));
        assert!(sentence(30).contains("1 run in 10 is found"));
        assert!(sentence(100_000).contains("1 run in 33,381 is found"));
    }
}
