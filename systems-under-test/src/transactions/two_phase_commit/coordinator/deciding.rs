//! The second phase: the decision is recorded, sent, and forgotten once no participant can ask for it (Mohan, Lindsay &
//! Obermarck 1986).

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::Protocol;
use super::super::defects::Bug;
use super::super::message::{Body, Epoch, NodeId, Reason, Timestamp, TransactionAnswer, TransactionId, Vote};
use super::super::output::{Context, Outcome, Record, TransactionEvent};
use super::{AGAIN, Coordinator, OpenTransaction, Requester, Stage};

impl Coordinator {
    /// Ends a transaction after the request to vote: a commit at a timestamp, or an abort with its reason.
    pub(super) fn decide(&mut self, id: TransactionId, decision: Result<Timestamp, Reason>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let requester = open.requester;
        let protocol = self.settings.protocol;
        let commit = decision.ok();
        let is_commit = commit.is_some();

        let recipients = open.shards_awaiting_decision();
        let must_acknowledge = if protocol.acknowledges(is_commit) { recipients.clone() } else { BTreeSet::new() };

        // The record comes first, so that no participant learns a decision that a crash could still change.
        let mut unwritten = None;
        if protocol.is_logged(is_commit) {
            let outcome = Outcome { id, commit, participants: must_acknowledge.clone() };
            if is_commit && self.bug == Some(Bug::DecisionSentUnlogged) {
                // Planted defect: if this node crashes now, the decision is lost.
                context.tell(TransactionEvent::DefectTriggered);
                unwritten = Some(outcome);
            } else {
                // If no shard awaits the decision, none can be harmed by losing the record.
                let force = protocol.forces(is_commit) && !recipients.is_empty();
                context.write(Record::Outcome(outcome), force);
            }
        }

        context.tell(TransactionEvent::Decided(id, is_commit));
        for &shard in &recipients {
            context.send(shard, id, Body::Decided { epoch: open.epoch_of(shard), commit });
        }

        // The transaction stays open only to resend the decision until it is acknowledged. The client is told at once.
        if must_acknowledge.is_empty() {
            self.open.remove(&id);
        } else if let Some(open) = self.open.get_mut(&id) {
            open.stage = Stage::Telling { commit, missing: must_acknowledge, unwritten };
            open.deadline = Duration::MAX;
            open.resend_at = context.now + AGAIN;
        }
        self.report_decision(id, requester, decision, context);
    }

    /// Tells the client the decision. A commit is also remembered, in case the client misses the answer.
    fn report_decision(
        &mut self,
        id: TransactionId,
        requester: Requester,
        decision: Result<Timestamp, Reason>,
        context: &mut Context,
    ) {
        let answer = match decision {
            Ok(_) => {
                self.committed.add(id);
                TransactionAnswer::Committed
            }
            Err(reason) => {
                context.tell(TransactionEvent::Aborted(reason));
                TransactionAnswer::Aborted(reason)
            }
        };
        self.answer(requester, answer, context);
    }

    /// Adopts a decision made by consensus: a commit timestamp, or `None` for an abort.
    pub(crate) fn chosen(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let proposed_commit = match open.stage {
            Stage::Consulting(proposal) => proposal,
            // Another node may ask for consensus while this one still collects votes.
            Stage::Voting(_) => None,
            _ => return,
        };

        // Consensus gives no reason for an abort, so the client is told of a timeout.
        let mut decision = commit.ok_or(Reason::Timeout);
        if self.bug == Some(Bug::ResolverRacesCommit)
            && commit.is_none()
            && let Some(at) = proposed_commit
        {
            // Planted defect: the coordinator commits although another node's abort was decided first.
            context.tell(TransactionEvent::DefectTriggered);
            decision = Ok(at);
        }
        self.decide(id, decision, context);
    }

    /// Resends a decision to the participants that haven't acknowledged it.
    pub(super) fn resend_decision(&self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let Stage::Telling { commit, missing, .. } = &open.stage else { return };
        for &shard in missing {
            context.send(shard, id, Body::Decided { epoch: open.epoch_of(shard), commit: *commit });
        }
    }

    /// Handles a shard's acknowledgement of the decision. After the last one, no shard will ask for the decision again,
    /// so the coordinator forgets the transaction.
    pub(super) fn count_acknowledgement(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Telling { commit, missing, unwritten } = &mut open.stage else { return };

        // Only the planted defect `DecisionSentUnlogged` leaves the record until now.
        if let Some(outcome) = unwritten.take() {
            context.write_forced(Record::Outcome(outcome));
        }

        missing.remove(&from);
        if !missing.is_empty() && self.bug == Some(Bug::ForgetsBeforeAllAcks) {
            // Planted defect: the remaining participants will be told the presumed outcome.
            context.tell(TransactionEvent::DefectTriggered);
            missing.clear();
        }
        if !missing.is_empty() {
            return;
        }

        // If a crash loses this record, the decision is merely sent once more.
        if self.settings.protocol.is_logged(commit.is_some()) {
            context.write_unforced(Record::Forget(id));
        }
        self.open.remove(&id);
    }

    /// Answers a shard in doubt. Without a record, the answer is the presumed outcome.
    pub(super) fn answer_inquiry(&self, from: NodeId, id: TransactionId, epoch: Epoch, context: &mut Context) {
        let commit = if let Some(open) = self.open.get(&id) {
            // An undecided transaction has no answer yet.
            let Stage::Telling { commit, .. } = open.stage else { return };
            commit
        } else {
            // In the other protocols, another node may decide, so this one can presume nothing.
            let Protocol::TwoPhase(presumption) = self.settings.protocol else { return };
            if presumption.guesses_commit() { Some(context.clock()) } else { None }
        };
        context.send(from, id, Body::Decided { epoch, commit });
    }
}

impl OpenTransaction {
    /// Returns the participants that need the decision. Those that voted no or read-only have already ended the
    /// transaction.
    fn shards_awaiting_decision(&self) -> BTreeSet<NodeId> {
        self.shards
            .iter()
            .filter(|(_, shard)| matches!(shard.vote, Some(Vote::Yes(_)) | None))
            .map(|(node, _)| *node)
            .collect()
    }
}
