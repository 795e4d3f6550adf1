//! The second phase: the decision is recorded, sent, and forgotten once no participant can ask for it (Mohan, Lindsay &
//! Obermarck 1986).

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::Protocol;
use super::super::defects::Bug;
use super::super::message::{Body, Epoch, NodeId, Reason, Timestamp, TransactionAnswer, TransactionId, Vote};
use super::super::output::{Context, Outcome, Record, TransactionEvent};
use super::{AGAIN, Coordinator, Stage};

impl Coordinator {
    /// Ends a transaction after the request to vote: a commit at a timestamp, or an abort with its reason.
    pub(super) fn decide(&mut self, id: TransactionId, decision: Result<Timestamp, Reason>, context: &mut Context) {
        let protocol = self.settings.protocol;
        let commit = decision.ok();
        let Some(open) = self.open.get_mut(&id) else { return };
        // Participants that voted no or read-only have already ended it.
        let waits = |vote: Option<Vote>| !matches!(vote, Some(Vote::ReadOnly | Vote::No));
        let waiting: BTreeSet<NodeId> =
            open.shards.iter().filter(|(_, shard)| waits(shard.vote)).map(|(shard, _)| *shard).collect();
        let missing = if protocol.acknowledges(commit.is_some()) { waiting.clone() } else { BTreeSet::new() };
        let mut unwritten = None;
        if protocol.is_logged(commit.is_some()) {
            let outcome = Outcome { id, commit, participants: missing.clone() };
            if self.bug == Some(Bug::DecisionSentUnlogged) && commit.is_some() {
                // Planted defect: if this node crashes now, the decision is lost.
                context.tell(TransactionEvent::DefectBit);
                unwritten = Some(outcome);
            } else {
                context.write(Record::Outcome(outcome), protocol.forces(commit.is_some()) && !waiting.is_empty());
            }
        }
        context.tell(TransactionEvent::Decided(id, commit.is_some()));
        for shard in &waiting {
            let epoch = open.shards.get(shard).map_or(0, |known| known.epoch);
            context.send(*shard, id, Body::Decided { epoch, commit });
        }
        let client = open.client;
        if missing.is_empty() {
            self.open.remove(&id);
        } else {
            open.stage = Stage::Telling { commit, missing, unwritten };
            (open.until, open.again) = (Duration::MAX, context.now + AGAIN);
        }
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
        self.answer(client, answer, context);
    }

    /// Adopts a decision made by consensus.
    pub fn chosen(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let mut commit = commit;
        match self.open.get(&id).map(|open| &open.stage) {
            Some(Stage::Consulting(Some(wanted))) if commit.is_none() && self.bug == Some(Bug::ResolverRacesCommit) => {
                // Planted defect: another node's abort was decided first.
                context.tell(TransactionEvent::DefectBit);
                commit = Some(*wanted);
            }
            Some(Stage::Voting(_) | Stage::Consulting(_)) => {}
            _ => return,
        }
        self.decide(id, commit.ok_or(Reason::Timeout), context);
    }

    /// Resends a decision to the participants that haven't acknowledged it.
    pub(super) fn tell_decision(&self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let Stage::Telling { commit, missing, .. } = &open.stage else { return };
        for shard in missing {
            let epoch = open.shards.get(shard).map_or(0, |known| known.epoch);
            context.send(*shard, id, Body::Decided { epoch, commit: *commit });
        }
    }

    /// Handles an acknowledgement, after which that shard won't ask again.
    pub(super) fn acknowledged(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Telling { commit, missing, unwritten } = &mut open.stage else { return };
        if let Some(outcome) = unwritten.take() {
            context.write(Record::Outcome(outcome), true);
        }
        missing.remove(&from);
        if !missing.is_empty() && self.bug == Some(Bug::ForgetsBeforeAllAcks) {
            // Planted defect: the remaining participants will be told the presumed outcome.
            context.tell(TransactionEvent::DefectBit);
            missing.clear();
        }
        if missing.is_empty() {
            if self.settings.protocol.is_logged(commit.is_some()) {
                context.write(Record::Forget(id), false);
            }
            self.open.remove(&id);
        }
    }

    /// Answers a shard in doubt. Without a record, the answer is the presumed outcome.
    pub(super) fn tell_outcome(&self, from: NodeId, id: TransactionId, epoch: Epoch, context: &mut Context) {
        let commit = match (self.open.get(&id).map(|open| &open.stage), self.settings.protocol) {
            (Some(Stage::Telling { commit, .. }), _) => *commit,
            (None, Protocol::TwoPhase(presumption)) => presumption.guesses_commit().then(|| context.clock()),
            // The transaction is undecided, or another node decides it.
            _ => return,
        };
        context.send(from, id, Body::Decided { epoch, commit });
    }
}
