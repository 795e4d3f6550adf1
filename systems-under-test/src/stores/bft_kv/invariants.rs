//! The safety of agreement, checked against the events of correct nodes.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::Claim;

use crate::invariants::log::WRITES_KEPT;
use crate::system::{Invariant, Observation, Violation};

/// **Agreement:** no two correct nodes execute different batches with the same sequence number.
#[derive(Default)]
pub(crate) struct Agreement {
    /// The digest of each batch, and the first node that executed it.
    batches: BTreeMap<u64, (u64, String)>,
}

impl Invariant for Agreement {
    fn name(&self) -> &'static str {
        "agreement"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let ("executed", Some(sequence), Some(batch)) = (seen.event(), seen.number("sequence"), seen.number("batch"))
        else {
            return Ok(());
        };
        let (first, node) = self.batches.entry(sequence).or_insert_with(|| (batch, seen.node().to_owned()));
        if *first == batch {
            return Ok(());
        }
        let nodes = if node == seen.node() { node.clone() } else { format!("{node} and {}", seen.node()) };
        Err(Violation(format!("{nodes} executed different batches with number {sequence}")))
    }
}

/// **Validity:** correct nodes execute only requests that a client has sent.
#[derive(Default)]
pub(crate) struct Validity {
    sent: BTreeSet<u64>,
}

impl Invariant for Validity {
    fn name(&self) -> &'static str {
        "validity"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        match (seen.event(), seen.number("request")) {
            ("request-sent", Some(request)) => _ = self.sent.insert(request),
            ("applied", Some(request)) if !self.sent.contains(&request) => {
                return Err(Violation(format!("{} executed a request that no client has sent", seen.node())));
            }
            _ => {}
        }
        Ok(())
    }
}

/// **Commits are kept:** a view that a correct node enters repeats every batch that correct nodes execute in earlier views.
#[derive(Default)]
pub(crate) struct CommitsKept {
    /// For each view, the least sequence number up to which it repeats batches, and the node that entered it so.
    entered: BTreeMap<u64, (u64, String)>,
    /// For each view, the last sequence number executed in it.
    executed: BTreeMap<u64, u64>,
    judged: u64,
}

impl CommitsKept {
    fn lost(view: u64, (end, node): &(u64, String), sequence: u64) -> Violation {
        Violation(format!(
            "{node} entered view {view} without batch {sequence}, which was executed in an earlier view: its batches end with number {end}"
        ))
    }
}

impl Invariant for CommitsKept {
    fn name(&self) -> &'static str {
        "commits-kept"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let Some(view) = seen.number("view") else { return Ok(()) };
        match (seen.event(), seen.number("sequence"), seen.number("end")) {
            ("executed", Some(sequence), _) => {
                self.judged += 1;
                let last = self.executed.entry(view).or_default();
                *last = sequence.max(*last);
                // A node can learn late that a batch was committed.
                let later = self.entered.range(view + 1..).find(|(_, (end, _))| *end < sequence);
                later.map_or(Ok(()), |(view, entered)| Err(CommitsKept::lost(*view, entered, sequence)))
            }
            ("view-entered", _, Some(end)) => {
                let entered = (end, seen.node().to_owned());
                let earlier = self.executed.range(..view).map(|(_, sequence)| *sequence).max().unwrap_or(0);
                if end < earlier {
                    return Err(CommitsKept::lost(view, &entered, earlier));
                }
                let known = self.entered.entry(view).or_insert_with(|| entered.clone());
                if end < known.0 {
                    *known = entered;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    fn judge(mut invariant: impl Invariant, events: &[TestEvent]) -> bool {
        events.iter().all(|event| invariant.observe(event).is_ok())
    }

    #[test]
    fn different_batches_with_one_number_break_agreement() {
        let executed = |node, batch| TestEvent(node, "executed", batch);
        let (one, other): (&[_], &[_]) = (&[("sequence", 3), ("batch", 7)], &[("sequence", 3), ("batch", 8)]);
        assert!(judge(Agreement::default(), &[executed("n1", one), executed("n2", one)]));
        assert!(!judge(Agreement::default(), &[executed("n1", one), executed("n2", other)]));
    }

    #[test]
    fn a_request_must_come_from_a_client() {
        let sent = || TestEvent("clients", "request-sent", &[("request", 5)]);
        assert!(judge(Validity::default(), &[sent(), TestEvent("n2", "applied", &[("request", 5)])]));
        assert!(!judge(Validity::default(), &[sent(), TestEvent("n2", "applied", &[("request", 6)])]));
    }

    #[test]
    fn a_view_must_repeat_executed_batches_whichever_is_known_first() {
        let executed = || TestEvent("n1", "executed", &[("sequence", 9), ("view", 1)]);
        let entered = |end: &'static [_]| TestEvent("n2", "view-entered", end);
        let (enough, short): (&[_], &[_]) = (&[("view", 2), ("end", 9)], &[("view", 2), ("end", 8)]);
        assert!(judge(CommitsKept::default(), &[executed(), entered(enough), executed()]));
        assert!(!judge(CommitsKept::default(), &[executed(), entered(short)]));
        assert!(!judge(CommitsKept::default(), &[entered(short), executed()]));
    }
}
