//! Invariants of systems whose nodes may run two processes under one name (the fault `twin`).

use std::collections::BTreeSet;

use shakedown_checkers::{Claim, History};

use crate::system::{Invariant, Observation, Violation};

/// Restricts an invariant to nodes that always ran a single process. Two processes under one name contradict each
/// other, so their node counts as faulty. If `HEARD`, the invariant still sees the events of such a node, but ignores
/// violations at that node.
#[derive(Default)]
pub(crate) struct OfOneProcess<I, const HEARD: bool> {
    invariant: I,
    twinned: BTreeSet<String>,
}

/// An invariant between correct nodes. It does not see the events of faulty ones.
pub(crate) type OfCorrectNodes<I> = OfOneProcess<I, false>;

/// An invariant of a system whose nodes trust each other. It counts the votes and copies of faulty nodes.
pub(crate) type OfTrustingNodes<I> = OfOneProcess<I, true>;

impl<I: Invariant, const HEARD: bool> Invariant for OfOneProcess<I, HEARD> {
    fn name(&self) -> &'static str {
        self.invariant.name()
    }

    fn claim(&self) -> Option<Claim> {
        self.invariant.claim()
    }

    fn judged(&self) -> u64 {
        self.invariant.judged()
    }

    fn is_exercised(&self) -> bool {
        self.invariant.is_exercised()
    }

    fn check_history(&mut self, history: &History, slowdown: u64) -> Result<(), Violation> {
        self.invariant.check_history(history, slowdown)
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        self.invariant.figures()
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if seen.event() == "twinned" {
            self.twinned.insert(seen.node().to_owned());
        }
        let is_correct = self.twinned.is_empty() || !self.twinned.contains(seen.node());
        let judged = if is_correct || HEARD { self.invariant.observe(seen) } else { Ok(()) };
        if is_correct { judged } else { Ok(()) }
    }

    fn is_waiting(&self) -> bool {
        self.invariant.is_waiting()
    }

    fn finish(&mut self) -> Result<(), Violation> {
        self.invariant.finish()
    }

    fn evidence(&self) -> Vec<usize> {
        self.invariant.evidence()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;
    use crate::invariants::log::{AppliesInOrder, CurrentReads};

    fn holds(mut invariant: impl Invariant, events: &[TestEvent]) -> bool {
        events.iter().all(|event| invariant.observe(event).is_ok())
    }

    #[test]
    fn two_processes_of_one_node_do_not_contradict_each_other() {
        for (event, expected) in [("twinned", true), ("paused", false)] {
            let applied = |index: &'static [(&'static str, u64)]| TestEvent("n1", "applied", index);
            let (first, second) = (&[("index", 1)], &[("index", 2)]);
            let events = [applied(first), TestEvent("n1", event, &[]), applied(second), applied(second)];
            assert_eq!(holds(OfTrustingNodes::<AppliesInOrder>::default(), &events), expected);
        }
    }

    #[test]
    fn trusting_nodes_rely_on_a_node_with_two_processes() {
        let events = || {
            [
                TestEvent("n1", "twinned", &[]),
                TestEvent("n1", "applied", &[("index", 7)]),
                TestEvent("n2", "read-begun", &[("read", 3)]),
                TestEvent("n2", "read-confirmed", &[("read", 3), ("index", 6)]),
            ]
        };
        assert!(!holds(OfTrustingNodes::<CurrentReads>::default(), &events()));
        assert!(holds(OfCorrectNodes::<CurrentReads>::default(), &events()));
    }
}
