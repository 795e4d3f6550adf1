//! Percentiles of sorted values. The definitions differ in the value that they pick, so a figure must keep its own.
//!
//! | function | index for a share q of n values | used by |
//! | --- | --- | --- |
//! | [`percentile`] | ⌊(n − 1)q⌋ | comparisons and metrics |
//! | [`rounded_quantile`] | (n − 1)q, rounded | the page of a run |
//! | [`jepsen_quantile`] | ⌊nq⌋ | Maelstrom's figures, and thresholds that follow a median |
//! | `Distribution::percentile` of the checkers | ⌈nq⌉ − 1 | checkers and invariants |

/// Returns a percentile of sorted values. Between two values, it is the lower one.
pub fn percentile(sorted: &[u64], percent: usize) -> Option<u64> {
    let last = sorted.len().checked_sub(1)?;
    sorted.get(last * percent / 100).copied()
}

/// Returns a quantile of sorted values. Between two values, it is the nearer one.
pub fn rounded_quantile(sorted: &[u64], share: f64) -> Option<u64> {
    let last = sorted.len().checked_sub(1)?;
    sorted.get((last as f64 * share).round() as usize).copied()
}

/// Returns a quantile of sorted values, as Jepsen defines it. Of two middle values, the median is the upper one.
pub fn jepsen_quantile(sorted: &[u64], share: f64) -> Option<u64> {
    sorted.get((sorted.len() as f64 * share) as usize).or(sorted.last()).copied()
}
