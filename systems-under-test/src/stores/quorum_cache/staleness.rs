//! The staleness of reads, measured in versions and in time from the stamps of reads and writes.
//!
//! A read is stale if a write with a later stamp was acknowledged before the read began. Its delay is the time since
//! the first such acknowledgement. The order of stamps is the store's own, which in some modes differs from real time.

use std::collections::BTreeMap;

use shakedown_checkers::invariants::staleness::Distribution;
use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Observation, Violation};

/// The guarantee of modes whose cache entries expire by time.
pub const BOUNDED: Rule =
    Rule { name: "staleness-bounded", summary: "no read is more than 200 ms behind the acknowledged writes" };
/// The same bound in microseconds. It covers the lifetime of a cache entry on the slowest permitted clock.
const BOUND: u64 = 200_000;

const NANOS_PER_MICRO: u64 = 1_000;
const MICROS_PER_MILLI: f64 = 1_000.0;

/// Measures the staleness of all register reads.
#[derive(Default)]
pub struct Staleness {
    is_bounded: bool,
    /// The writes of each key, in the order in which they were acknowledged.
    written: BTreeMap<u64, Vec<Write>>,
    reads: u64,
    /// For each stale read, the number of writes that it missed.
    versions: Vec<u64>,
    /// For each stale read, its delay.
    microseconds: Vec<u64>,
}

struct Write {
    version: u64,
    acknowledged: u64,
    /// The greatest version of this write and all earlier ones.
    greatest: u64,
}

/// An operation that a client has completed. Times are in microseconds.
struct Completed {
    key: u64,
    version: u64,
    is_write: bool,
    began: u64,
    ended: u64,
}

impl Completed {
    /// Reads the operation from a client's `answered` event. Returns `None` for other events, or if a field is missing.
    fn from_observation(observation: &dyn Observation) -> Option<Completed> {
        if observation.event() != "answered" {
            return None;
        }

        Some(Completed {
            key: observation.number("key")?,
            version: observation.number("version")?,
            is_write: observation.number("write") == Some(1),
            began: observation.number("began")?,
            ended: observation.number("ended")?,
        })
    }
}

impl Staleness {
    /// Creates an instance that also checks the bound.
    pub(crate) fn bounded() -> Staleness {
        Staleness { is_bounded: true, ..Staleness::default() }
    }

    fn record_write(&mut self, write: &Completed) {
        let writes = self.written.entry(write.key).or_default();
        let greatest = match writes.last() {
            Some(previous) => previous.greatest.max(write.version),
            None => write.version,
        };
        writes.push(Write { version: write.version, acknowledged: write.ended, greatest });
    }

    /// Records how many acknowledged writes a read has missed, and how long before the read the first of them was
    /// acknowledged. Fails if the mode has a bound and that delay exceeds it.
    fn measure_read(&mut self, read: &Completed) -> Result<(), Violation> {
        self.reads += 1;

        let Some(writes) = self.written.get(&read.key) else { return Ok(()) };
        let mut missed = missed_writes(writes, read);
        let Some(first_missed) = missed.next() else { return Ok(()) };

        let further_missed = missed.count() as u64;
        let delay = read.began - first_missed.acknowledged;
        self.versions.push(1 + further_missed);
        self.microseconds.push(delay);

        if self.is_bounded && delay > BOUND {
            let Completed { key, version, .. } = read;
            let newer = first_missed.version;
            let milliseconds = delay as f64 / MICROS_PER_MILLI;
            return Err(Violation(format!(
                "a read of key {key} showed version {version}, {milliseconds:.0} ms after version {newer} was acknowledged"
            )));
        }
        Ok(())
    }

    /// The distribution over all reads. `samples` has a value for each stale read, and the other reads count as zeros.
    fn over_all_reads(&self, samples: &[u64]) -> Distribution {
        let mut all = samples.to_vec();
        all.resize(self.reads as usize, 0);
        Distribution::new(all)
    }
}

/// The writes that were acknowledged before a read began, and are newer than the version that it returned.
fn missed_writes<'a>(writes: &'a [Write], read: &Completed) -> impl Iterator<Item = &'a Write> {
    let end = writes.partition_point(|write| write.acknowledged < read.began);
    let before_read = &writes[..end];

    // Versions are not sorted, but their running maximum `greatest` is. A binary search finds the first newer write.
    let first_newer = before_read.partition_point(|write| write.greatest <= read.version);
    before_read[first_newer..].iter().filter(|write| write.version > read.version)
}

impl Invariant for Staleness {
    fn name(&self) -> &'static str {
        BOUNDED.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(BOUNDED))
    }

    /// The number of reads that were checked against the bound.
    fn judged(&self) -> u64 {
        if self.is_bounded { self.reads } else { 0 }
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        if self.reads == 0 {
            return Vec::new();
        }

        let versions = self.over_all_reads(&self.versions);
        let microseconds = self.over_all_reads(&self.microseconds);
        vec![
            ("reads-measured", self.reads),
            ("reads-behind", self.versions.len() as u64),
            ("versions-behind-p99", versions.percentile(99).unwrap_or(0)),
            ("versions-behind-most", versions.greatest().unwrap_or(0)),
            ("behind-p90-ns", microseconds.percentile(90).unwrap_or(0) * NANOS_PER_MICRO),
            ("behind-p99-ns", microseconds.percentile(99).unwrap_or(0) * NANOS_PER_MICRO),
            ("behind-most-ns", microseconds.greatest().unwrap_or(0) * NANOS_PER_MICRO),
        ]
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let Some(operation) = Completed::from_observation(observation) else { return Ok(()) };

        if operation.is_write {
            self.record_write(&operation);
            Ok(())
        } else {
            self.measure_read(&operation)
        }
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
