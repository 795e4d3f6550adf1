//! What a node must do about an open transaction (Bernstein, Hadzilacos & Goodman 1987, §7.4).
//!
//! A shard asks for a decision, and its coordinator repeats it. Each of the two hides an omission of the other.

use std::time::Duration;

use super::Judge;
use crate::runtime::Host;
use crate::runtime::proof::{DUTIES, Duty};
use crate::transactions::two_phase_commit::Protocol;
use crate::transactions::two_phase_commit::coordinator::AGAIN;
use crate::transactions::two_phase_commit::message::{Body, NodeId, TransactionId};
use crate::transactions::two_phase_commit::participant::DOUBT;
use crate::transactions::two_phase_commit::participant::termination::ANSWERS;
use crate::transactions::two_phase_commit::presumption::Presumption;
use crate::transactions::two_phase_commit::server::Consensus;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CommitDuty {
    Inquire(TransactionId),
    Tell(TransactionId, NodeId),
}

impl CommitDuty {
    /// Describes what a node has omitted.
    fn omission(self, host: &Host) -> String {
        match self {
            CommitDuty::Inquire(id) => format!("did not ask for the decision on the prepared {id}"),
            CommitDuty::Tell(id, shard) => {
                format!("did not repeat its decision on {id}, which {} had not acknowledged,", host.name(shard))
            }
        }
    }
}

impl Duty for CommitDuty {
    /// The time within which a node must fulfil the duty.
    fn limit(self, nodes: u32) -> Duration {
        match self {
            // A shard waits for `DOUBT`, and for two more `ANSWERS` for each participant that asks before it.
            CommitDuty::Inquire(_) => DOUBT + 2 * ANSWERS * nodes,
            // The coordinator's interval for resending.
            CommitDuty::Tell(..) => AGAIN,
        }
    }
}

/// The effect that a message must have by the end of its batch.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Reaction {
    End(TransactionId),
    /// The shard ends a transaction, unless it has prepared it.
    Release(TransactionId),
    Acknowledge(TransactionId),
}

impl Judge<'_, '_> {
    /// Notes what the shard must have done about a message of another node by the end of the batch.
    pub(crate) fn expect_reaction(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        let own_epoch = self.cluster.epochs[usize::from(self.step.host.me)];
        let is_prepared = self.process.written.prepared.contains_key(&id);

        match *body {
            // A shard ignores a decision that is meant for another of its epochs.
            Body::Decided { epoch, commit } if epoch == own_epoch => {
                // Without a yes of this shard, a commit is only the presumed answer to a late question.
                if is_prepared || commit.is_none() {
                    self.expect(Reaction::End(id));
                }
                if from == id.coordinator && self.awaits_acknowledgements(commit.is_some()) {
                    self.expect(Reaction::Acknowledge(id));
                }
            }
            // The decision of the replicated log.
            Body::Agreed(_) if is_prepared => self.expect(Reaction::End(id)),
            Body::Release => self.expect(Reaction::Release(id)),
            _ => {}
        }
    }

    /// A coordinator keeps a decision until it is acknowledged, unless it relies on presuming it.
    fn awaits_acknowledgements(&self, is_commit: bool) -> bool {
        !self.is_presumed(is_commit) || self.cluster.settings.protocol == Protocol::TwoPhase(Presumption::Nothing)
    }

    fn expect(&mut self, reaction: Reaction) {
        self.process.reactions.push(reaction);
        self.process.is_state_judged = false;
    }

    /// Judges the reactions that are due at the end of a batch.
    pub(crate) fn judge_reactions(&mut self) {
        while let Some(reaction) = self.process.reactions.pop() {
            match reaction {
                Reaction::End(id) => self.judge_closed(id, &DUTIES, format_args!("received the decision on {id}")),
                Reaction::Release(id) if self.process.written.prepared.contains_key(&id) => {}
                Reaction::Release(id) => self.judge_closed(id, &DUTIES, format_args!("was told to release {id}")),
                Reaction::Acknowledge(id) => {
                    self.step.breaks(&DUTIES, format_args!("did not acknowledge the decision on {id}"));
                }
            }
        }
    }

    /// Reports the steps that the node should have taken by now, but has omitted.
    pub(crate) fn judge_duties(&mut self) {
        if let Consensus::Log(replica) = &self.server.consensus
            && let Some(mut raft) = self.raft_judge()
        {
            raft.judge_duties(replica.applied);
            return;
        }

        // In the other protocols, a shard may have nobody to ask, and a coordinator has no records.
        if self.is_two_phase() && self.process.duties.needs_audit(self.step.now) {
            self.judge_overdue_duties();
        }
    }

    /// Reports a node that has for too long not asked for a missing decision, or not resent an unacknowledged one.
    fn judge_overdue_duties(&mut self) {
        let written = &self.process.written;
        let mut duties = Vec::from_iter(written.prepared.keys().copied().map(CommitDuty::Inquire));
        for (id, shards) in &written.unacknowledged {
            duties.extend(shards.iter().map(|shard| CommitDuty::Tell(*id, shard)));
        }

        let host = self.step.host;
        if let Some((overdue, waited_ms)) = self.process.duties.audit(duties, self.step.now, host.nodes()) {
            let omission = overdue.omission(host);
            self.step.breaks(&DUTIES, format_args!("{omission} for at least {waited_ms} ms"));
        }
    }
}
