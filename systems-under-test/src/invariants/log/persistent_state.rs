//! The invariant on what a node remembers when it restarts.

use shakedown_checkers::Claim;

use crate::invariants::by_node::ByNode;
use crate::invariants::events::numbers_of;
use crate::stores::store::logs::Logs;
use crate::system::{Invariant, Observation, Violation};

use super::WRITES_KEPT;

/// **Persistent state:** a node that restarts still has its term, its vote and all entries that it acknowledged (figure
/// 2 of the paper). The loss of one of these harms clients only if the other copies are lost too, or if another
/// candidate asks for the vote in the same term, so other checks would find it rarely.
#[derive(Default)]
pub(crate) struct PersistentState {
    promises: ByNode<Promises>,
    logs: Logs,
    judged: u64,
    /// The positions of the events that prove the violation.
    evidence: Vec<usize>,
}

/// The vote and the acknowledged entries that a machine must not lose.
#[derive(Clone, Default)]
struct Promises {
    /// The incarnation of the machine.
    life: u64,
    last_vote: Option<Vote>,
    /// The index up to which the machine has acknowledged its log.
    acknowledged: u64,
    /// The position of the last acknowledgement among the events of the run.
    acknowledgement_position: usize,
}

#[derive(Clone)]
struct Vote {
    term: u64,
    candidate: String,
    /// The position of the vote among the events of the run.
    position: usize,
}

impl Vote {
    fn from_observation(observation: &dyn Observation) -> Option<Vote> {
        let term = observation.number("term")?;
        let candidate = observation.text("candidate")?.to_owned();
        Some(Vote { term, candidate, position: observation.position() })
    }
}

impl Invariant for PersistentState {
    fn name(&self) -> &'static str {
        "persistent-state"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        // The order matters: the first call needs the node's log as it was before this event.
        self.release_entries_replaced_by_snapshot(observation);
        self.logs.observe(observation);

        let node = observation.node();
        match observation.event() {
            // A node that has lost its disk cannot keep its promises.
            "wiped" | "corruption-found" => *self.promises.of(node) = Promises::default(),
            "voted" if let Some(life) = observation.number("life") => {
                self.promises_of(node, life).last_vote = Vote::from_observation(observation);
            }
            "acknowledged"
                if let Some(index) = observation.number("index")
                    && let Some(life) = observation.number("life") =>
            {
                let promises = self.promises_of(node, life);
                promises.acknowledged = promises.acknowledged.max(index);
                promises.acknowledgement_position = observation.position();
            }
            // A node may remove acknowledged entries that conflict with the leader's log.
            "log-truncated" if let Some(from) = observation.number("from") => {
                self.release_entries_after(node, from.saturating_sub(1));
            }
            // Without the field `follows`, the node has kept no entries after the snapshot.
            "snapshot-installed"
                if let Some(index) = observation.number("index")
                    && observation.number("follows").is_none() =>
            {
                self.release_entries_after(node, index);
            }
            "recovered-from-disk" if let Some(life) = observation.number("life") => {
                return self.check_recovery(observation, life);
            }
            _ => {}
        }
        Ok(())
    }

    fn evidence(&self) -> Vec<usize> {
        self.evidence.clone()
    }
}

impl PersistentState {
    /// The promises of the incarnation `life` of a node. A new incarnation has replaced a lost disk, so it starts
    /// without promises.
    fn promises_of(&mut self, node: &str, life: u64) -> &mut Promises {
        let promises = self.promises.of(node);
        if promises.life != life {
            *promises = Promises { life, ..Promises::default() };
        }
        promises
    }

    /// Releases a node from its promise to keep the entries after `index`.
    fn release_entries_after(&mut self, node: &str, index: u64) {
        let promises = self.promises.of(node);
        promises.acknowledged = promises.acknowledged.min(index);
    }

    /// Handles a process that died while it installed a leader's snapshot, before it could report the installation. If
    /// it recovers only a snapshot, and that conflicts with its earlier log, it was right to drop the later entries.
    fn release_entries_replaced_by_snapshot(&mut self, observation: &dyn Observation) {
        let Some([base, end, chain]) = numbers_of(observation, "recovered-from-disk", ["base", "entries", "chain"])
        else {
            return;
        };

        // The snapshot ends at `base`, and the log at `end`. `chain` is the digest of the log up to `end`.
        let has_only_snapshot = base == end;
        if has_only_snapshot
            && let Some(held) = self.logs.at(observation.node(), base)
            && held.chain != chain
        {
            self.release_entries_after(observation.node(), base);
        }
    }

    /// Checks that the incarnation `life` of a node has recovered its acknowledged entries and its last vote.
    fn check_recovery(&mut self, observation: &dyn Observation, life: u64) -> Result<(), Violation> {
        self.judged += 1;
        let Some(term) = observation.number("term") else { return Ok(()) };
        let Some(end) = observation.number("entries") else { return Ok(()) };
        let node = observation.node();
        let promises = self.promises_of(node, life).clone();

        if end < promises.acknowledged {
            self.evidence = vec![promises.acknowledgement_position];
            return Err(Violation(format!(
                "{node} restarted with a log that ends at index {end}, although it had acknowledged index {}",
                promises.acknowledged
            )));
        }

        // A node in a later term need not remember the vote, because it never votes in the old term again.
        let Some(vote) = promises.last_vote else { return Ok(()) };
        let has_lost_term = term < vote.term;
        let has_lost_vote = term == vote.term && observation.text("vote") != Some(vote.candidate.as_str());
        if has_lost_term || has_lost_vote {
            self.evidence = vec![vote.position];
            let candidate = if vote.candidate == node { "itself" } else { vote.candidate.as_str() };
            return Err(Violation(format!(
                "{node} forgot in a restart that it had voted for {candidate} in term {}, so it could vote twice",
                vote.term
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn acknowledged_entries_survive_a_restart() {
        let acknowledged = || TestEvent("n1", "acknowledged", &[("index", 7), ("life", 0)]);
        let restarted = || TestEvent("n1", "recovered-from-disk", &[("entries", 5), ("term", 2), ("life", 0)]);
        let with_snapshot = || {
            let fields = &[("base", 5), ("entries", 5), ("chain", 1), ("term", 2), ("life", 0)];
            TestEvent("n1", "recovered-from-disk", fields)
        };
        let rows = [
            (vec![TestEvent("n1", "appended", &[("index", 5), ("chain", 1)]), acknowledged(), with_snapshot()], false),
            (vec![TestEvent("n1", "appended", &[("index", 5), ("chain", 2)]), acknowledged(), with_snapshot()], true),
            (vec![acknowledged(), restarted()], false),
            (vec![acknowledged(), TestEvent("n1", "log-truncated", &[("from", 6)]), restarted()], true),
            (vec![acknowledged(), TestEvent("n1", "snapshot-installed", &[("index", 5)]), restarted()], true),
            (vec![acknowledged(), TestEvent("n1", "wiped", &[]), restarted()], true),
            (vec![TestEvent("n2", "acknowledged", &[("index", 7), ("life", 0)]), restarted()], true),
        ];
        for (events, is_kept) in rows {
            let mut state = PersistentState::default();
            assert_eq!(events.iter().all(|event| state.observe(event).is_ok()), is_kept);
        }
    }
}
