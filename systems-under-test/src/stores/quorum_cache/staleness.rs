//! The staleness of reads, measured in versions and in time from the stamps of reads and writes.
//!
//! A read is stale if a write with a later stamp was acknowledged before the read began. Its delay is the time since
//! the first such acknowledgement. The order of stamps is the store's own, which in some modes differs from real time.

use std::collections::BTreeMap;

use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Observation, Violation};

/// The guarantee of modes whose cache entries expire by time.
pub const BOUNDED: Rule =
    Rule { name: "staleness-bounded", summary: "no read is more than 200 ms behind the acknowledged writes" };
/// The same bound in microseconds. It covers the lifetime of a cache entry on the slowest permitted clock.
const BOUND: u64 = 200_000;

/// Measures the staleness of all register reads.
#[derive(Default)]
pub struct Staleness {
    is_bounded: bool,
    /// The writes of each key, in the order in which they were acknowledged.
    written: BTreeMap<u64, Vec<Write>>,
    reads: u64,
    /// The samples of stale reads.
    versions: Vec<u64>,
    microseconds: Vec<u64>,
}

struct Write {
    version: u64,
    acknowledged: u64,
    /// The greatest version of this write and all earlier ones.
    greatest: u64,
}

impl Staleness {
    /// Creates an instance that also checks the bound.
    pub fn bounded() -> Staleness {
        Staleness { is_bounded: true, ..Staleness::default() }
    }
}

impl Invariant for Staleness {
    fn name(&self) -> &'static str {
        BOUNDED.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(BOUNDED))
    }

    fn judged(&self) -> u64 {
        if self.is_bounded { self.reads } else { 0 }
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let percentile = |samples: &[u64], percent: usize| {
            // Reads that were not stale have no samples. They count as zeros before the others.
            let rank = (self.reads as usize * percent).div_ceil(100).max(1) - 1;
            let mut sorted = samples.to_vec();
            sorted.sort_unstable();
            let zeros = self.reads as usize - sorted.len();
            rank.checked_sub(zeros).and_then(|at| sorted.get(at)).copied().unwrap_or(0)
        };
        if self.reads == 0 {
            return Vec::new();
        }
        vec![
            ("reads-measured", self.reads),
            ("reads-behind", self.versions.len() as u64),
            ("versions-behind-p99", percentile(&self.versions, 99)),
            ("versions-behind-most", percentile(&self.versions, 100)),
            ("behind-p90-ns", percentile(&self.microseconds, 90) * 1_000),
            ("behind-p99-ns", percentile(&self.microseconds, 99) * 1_000),
            ("behind-most-ns", percentile(&self.microseconds, 100) * 1_000),
        ]
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if seen.event() != "answered" {
            return Ok(());
        }
        let number = |field| seen.number(field);
        let (Some(key), Some(version), Some(began), Some(ended)) =
            (number("key"), number("version"), number("began"), number("ended"))
        else {
            return Ok(());
        };
        let written = self.written.entry(key).or_default();
        if number("write") == Some(1) {
            let greatest = written.last().map_or(version, |last| last.greatest.max(version));
            written.push(Write { version, acknowledged: ended, greatest });
            return Ok(());
        }
        self.reads += 1;
        let before = &written[..written.partition_point(|write| write.acknowledged < began)];
        let superseded = before.partition_point(|write| write.greatest <= version);
        let mut missed = before[superseded..].iter().filter(|write| write.version > version);
        let Some(&Write { version: newer, acknowledged: first, .. }) = missed.next() else { return Ok(()) };
        self.versions.push(1 + missed.count() as u64);
        self.microseconds.push(began - first);
        if !self.is_bounded || began - first <= BOUND {
            return Ok(());
        }
        let milliseconds = (began - first) as f64 / 1e3;
        Err(Violation(format!(
            "a read of key {key} showed version {version}, {milliseconds:.0} ms after version {newer} was acknowledged"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Answered(u64, u64, bool, u64, u64);

    impl Observation for Answered {
        fn node(&self) -> &str {
            "clients"
        }
        fn at(&self) -> u64 {
            self.4
        }
        fn event(&self) -> &str {
            "answered"
        }
        fn number(&self, field: &str) -> Option<u64> {
            let Answered(key, version, is_write, began, ended) = *self;
            match field {
                "key" => Some(key),
                "version" => Some(version),
                "write" => Some(is_write.into()),
                "began" => Some(began),
                "ended" => Some(ended),
                _ => None,
            }
        }
        fn text(&self, _: &str) -> Option<&str> {
            None
        }
    }

    #[test]
    fn staleness_counts_from_the_first_missed_write() {
        let mut staleness = Staleness::bounded();
        for (version, ended) in [(1, 1_000), (2, 2_000), (3, 9_000)] {
            assert!(staleness.observe(&Answered(7, version, true, 0, ended)).is_ok());
        }
        assert!(staleness.observe(&Answered(7, 1, false, 10_000, 11_000)).is_ok());
        assert!(staleness.observe(&Answered(7, 3, false, 10_000, 11_000)).is_ok());
        let figures: BTreeMap<_, _> = staleness.figures().into_iter().collect();
        assert_eq!(
            (figures["reads-behind"], figures["versions-behind-most"], figures["behind-most-ns"]),
            (1, 2, 8_000_000)
        );
        assert!(staleness.observe(&Answered(7, 1, false, 2_000 + BOUND + 1, 0)).is_err());
    }
}
