//! What a coordinator may tell its client: the results of steps, and the outcome of a transaction.

use super::Phase;
use crate::runtime::proof::{Promise, require};
use crate::transactions::two_phase_commit::Isolation;
use crate::transactions::two_phase_commit::message::{Reply, TransactionAnswer, TransactionId};
use crate::transactions::two_phase_commit::proof::lemmas::{DECISIONS, EPOCHS};
use crate::transactions::two_phase_commit::proof::{Judge, UnsyncedOutcome, outcome};

impl Judge<'_, '_> {
    /// Judges a reply that the coordinator sends to a client.
    pub(crate) fn judge_reply(&mut self, reply: &Reply, promise: &mut Promise) {
        // `Over` answers a request about a transaction that is closed, with its outcome if that is still known.
        if let TransactionAnswer::Over(Some(is_commit)) = reply.answer {
            self.judge_late_reply(reply, is_commit);
            return;
        }

        let Some(id) = reply.transaction else { return };
        match reply.answer {
            TransactionAnswer::Found(_) => self.judge_returned_results(id),
            TransactionAnswer::Committed => self.judge_reported_outcome(id, true, promise),
            TransactionAnswer::Aborted(_) => self.judge_reported_outcome(id, false, promise),
            TransactionAnswer::Over(_) => {}
        }
    }

    /// Judges the answer to a client that asks about a closed transaction.
    fn judge_late_reply(&mut self, reply: &Reply, is_commit: bool) {
        let Some(id) = self.transaction_of_request(reply) else { return };

        let is_justified = match self.cluster.outcomes.get(&id) {
            Some(durable) => durable.is_commit == is_commit,
            None if is_commit => self.cluster.commits.contains(&id),
            // Only in two-phase commit does the coordinator decide alone, and may take a missing record for an abort.
            None => self.is_two_phase(),
        };

        // With heuristic aborts, the nodes may disagree, so there is no single outcome to compare with.
        require!(
            self.step,
            DECISIONS,
            is_justified || self.cluster.settings.is_heuristic,
            "told a client of {} of {id}, which was not decided so",
            outcome(is_commit)
        );
    }

    /// The transaction that the request of a reply has named.
    fn transaction_of_request(&self, reply: &Reply) -> Option<TransactionId> {
        let mut requests = self.process.requests.iter();
        let request = requests.find(|request| request.client == reply.client && request.sequence == reply.sequence)?;
        Some(request.id)
    }

    /// A coordinator may return results only once each shard has answered its last request.
    fn judge_returned_results(&mut self, id: TransactionId) {
        let Some(coordinated) = self.process.coordinated.get(&id) else { return };

        let unanswered = coordinated.shards.iter().find(|(_, shard)| shard.answered < Some(shard.asked));
        if let Some((node, _)) = unanswered {
            let name = self.step.host.name(*node);
            let fact =
                format_args!("returned results of {id} that are not from the process of {name} that it asked last");
            self.step.breaks(&EPOCHS, fact);
        }
    }

    /// Judges a reply that tells a client of a commit or an abort. What justifies the reply depends on the phase that
    /// the transaction has reached.
    fn judge_reported_outcome(&mut self, id: TransactionId, is_commit: bool, promise: &mut Promise) {
        let Some(coordinated) = self.process.coordinated.get(&id) else { return };

        let is_justified = match coordinated.phase {
            // Without votes, only a snapshot may commit: it stays valid even if a shard has lost its locks.
            Phase::Executing => !is_commit || self.cluster.settings.isolation == Isolation::Snapshots,
            // In a commit in one phase, the only shard decides, and must have answered with this outcome.
            Phase::Alone { has_committed, .. } if is_commit => has_committed,
            Phase::Alone { has_aborted, .. } => has_aborted,
            // After a call for votes, the reply announces a decision. `judge_agreement` compares it with the outcomes
            // at the shards, once the records so far are durable.
            Phase::Voting | Phase::PreCommitting { .. } => {
                let position = self.process.written.last;
                self.process.unsynced.push_back(UnsyncedOutcome { id, is_commit, position });
                self.judge_decision(id, is_commit, promise);
                return;
            }
        };
        require!(
            self.step,
            DECISIONS,
            is_justified,
            "reported {} of {id} without such an answer of its shards",
            outcome(is_commit)
        );
    }
}
