//! The failures that the main table, its sentence and its charts show. The others stand below them.

use super::service::{Kind, situations};
use super::{MeasuredMode, Service, Situation};

/// The most slow nodes whose latencies the main table shows: the leader and a follower.
const SLOW_NODES: usize = 2;

/// Each situation is that of the first mode that was in it, and stands for those of the same name.
pub(super) struct Focus<'a> {
    pub calm: &'a Situation,
    /// The failure whose outage is shown: the loss of the leader, or else the first that is neither a partition nor a
    /// slow node, or else a partition.
    pub outage: Option<&'a Situation>,
    /// The failure whose share of served requests is shown: the first partition, or else that of the outage.
    pub service: Option<&'a Situation>,
    /// The slow nodes whose latencies are shown, if there is no other failure.
    pub slow: Vec<&'a Situation>,
    /// All failures, including those above.
    pub failures: Vec<&'a Situation>,
}

impl<'a> Focus<'a> {
    /// Returns `None` for records without situations.
    pub(crate) fn from_modes(modes: &[&'a MeasuredMode]) -> Option<Focus<'a>> {
        let situations = situations(modes);
        let (calm, all) = situations.split_first()?;
        let failures: Vec<&Situation> = all.iter().copied().filter(|failure| !pools_roles(failure, all)).collect();

        let first = |applies: fn(&Situation) -> bool| failures.iter().copied().find(|failure| applies(failure));
        let partition = first(|failure| !failure.sides.is_empty());
        let outage = first(|failure| failure.name == "leader")
            .or(first(|failure| failure.sides.is_empty() && !failure.is_slowness()))
            .or(partition);

        let slow = if outage.is_none() { failures.iter().copied().take(SLOW_NODES).collect() } else { Vec::new() };
        Some(Focus { calm, outage, service: partition.or(outage), slow, failures })
    }

    /// Returns the failures that the main table does not show.
    pub(crate) fn other_failures(&self) -> Vec<&'a Situation> {
        let shown: Vec<&Situation> = self.outage.into_iter().chain(self.service).chain(self.slow.clone()).collect();
        self.failures.iter().copied().filter(|failure| shown.iter().all(|one| one.name != failure.name)).collect()
    }

    /// Returns the kinds of requests that the load has.
    pub(crate) fn kinds(&self) -> Vec<Kind> {
        let is_sent = |service: Service| service.requests > 0;
        Kind::BOTH.into_iter().filter(|kind| is_sent(kind.of(&self.calm.all))).collect()
    }
}

/// The figures of any slow node pool those of its roles.
fn pools_roles(failure: &Situation, all: &[&Situation]) -> bool {
    failure.is_slowness() && all.iter().any(|other| other.kind() == failure.name && other.name != failure.name)
}
