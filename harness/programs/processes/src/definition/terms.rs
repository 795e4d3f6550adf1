//! The demands on a real system after its faults.

use shakedown_checkers::Rule;
use shakedown_simulator::run::ending::FinalState;

pub(crate) const RECOVERS: Rule =
    Rule { name: "recovers", summary: "after the faults, every node answers reads again, and writes succeed" };

#[derive(Default)]
pub(crate) struct Terms {
    pub state: FinalState,
    /// The time for which the final reads repeat until they show that state. The default depends on the faults.
    pub convergence_ms: Option<u64>,
    pub recovery: Recovery,
    /// True if the servers read the date through libfaketime.
    pub has_faketime: bool,
    /// True if one address may lead to several replicas, so that a round of reads can miss one.
    pub may_hide_replicas: bool,
}

/// The outages after the faults that fail a run. The others leave it undecided.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// Any, because the mode claims [`RECOVERS`].
    Claimed,
    /// Only an outage in which all nodes are ready, and none answers any request.
    Expected,
    #[default]
    NotExpected,
}
