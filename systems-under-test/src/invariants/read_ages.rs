//! The age of the data that reads return. Use it in an [`Invariant`](crate::system::Invariant) of a system whose nodes answer
//! reads from their own copies.

/// For each read, the time since another node applied the first write that the answering node lacked, in nanoseconds.
#[derive(Default)]
pub(crate) struct ReadAges(Vec<u64>);

impl ReadAges {
    /// Adds a read.
    pub(crate) fn add(&mut self, nanoseconds: u64) {
        self.0.push(nanoseconds);
    }

    /// The median and the 99th percentile.
    pub(crate) fn figures(&self) -> Vec<(&'static str, u64)> {
        let mut ages = self.0.clone();
        ages.sort_unstable();
        let at = |percent: usize| ages.get((ages.len().max(1) - 1) * percent / 100).copied().unwrap_or(0);
        vec![("staleness-p50-ns", at(50)), ("staleness-p99-ns", at(99))]
    }
}
