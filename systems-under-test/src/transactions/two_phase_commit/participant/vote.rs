//! The vote. A yes is durable before it is sent, and binds the shard until it learns the decision.

use std::collections::BTreeSet;

use super::super::Protocol;
use super::super::defects::Bug;
use super::super::message::{Body, Ending, NodeId, Paxos, TransactionId, Vote};
use super::super::output::{Context, Prepared, Record, TransactionEvent};
use super::super::paxos_commit::FIRST;
use super::{Doubt, Open, Participant, Stage};

impl Participant {
    /// Handles the request to vote.
    pub(super) fn prepare(&mut self, id: TransactionId, participants: BTreeSet<NodeId>, context: &mut Context) {
        match self.open.get(&id) {
            // The coordinator may have missed the vote.
            Some(open) if open.is_prepared() => self.send_vote(id, context),
            Some(open) if open.is_round_done() => self.vote(id, participants, context),
            // Steps are still waiting. The coordinator will repeat the request.
            Some(_) => {}
            // A late duplicate: the transaction has ended, and its outcome is forgotten.
            None if self.horizons.cover(id) => {}
            None => self.vote_while_closed(id, context),
        }
    }

    /// Answers the request to vote on a transaction that has already ended here, or that this shard does not know.
    fn vote_while_closed(&mut self, id: TransactionId, context: &mut Context) {
        // This shard holds no locks for an unknown transaction, so it aborts it. A repeated request gets the same no.
        let ending = *self.ended.entry(id).or_insert(Ending::Aborted);
        let vote = match ending {
            Ending::Aborted => {
                context.tell(TransactionEvent::Voted(id, Vote::No));
                Vote::No
            }
            // The shard has already voted read-only, and repeats that vote.
            Ending::Untold => Vote::ReadOnly,
            // The participants ended it without the coordinator, which will learn the outcome from them.
            Ending::Committed(_) => return,
        };
        context.send(id.coordinator, id, Body::Voted(vote));
    }

    /// Votes yes or read-only on a transaction whose steps are done.
    pub(super) fn vote(&mut self, id: TransactionId, participants: BTreeSet<NodeId>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };

        // Without writes, commit and abort are the same to this shard, so it need not wait for the decision.
        if open.writes.is_empty() && self.settings.read_only_votes {
            context.tell(TransactionEvent::Voted(id, Vote::ReadOnly));
            context.send(id.coordinator, id, Body::Voted(Vote::ReadOnly));
            return self.close(id, Ending::Untold);
        }

        // A yes promises that the shard can commit even after a crash, so the record holds the writes and the locks.
        let prepared = Prepared {
            id,
            age: open.age,
            locks: self.locks.held(id),
            writes: open.writes.clone(),
            participants,
            at: context.next_timestamp(),
            pre_committed: None,
        };
        let doubt = Doubt::begin(self.rank(&prepared.participants), &prepared, context.now);
        if self.bug == Some(Bug::PreparedNotDurable) {
            // Planted defect: a restart can lose the transaction, although the shard has voted yes.
            context.tell(TransactionEvent::DefectTriggered);
        } else {
            context.write_forced(Record::Prepared(prepared));
        }

        context.tell(TransactionEvent::Voted(id, Vote::Yes(doubt.at)));
        if let Some(open) = self.open.get_mut(&id) {
            open.stage = Stage::Prepared(doubt);
        }
        if self.bug == Some(Bug::LocksFreedAtVote) {
            // Planted defect: other transactions can use the keys before the writes are applied.
            context.tell(TransactionEvent::DefectTriggered);
            self.ready.extend(self.locks.release(id));
        }
        self.send_vote(id, context);
    }

    /// Sends the yes vote, possibly again. Does nothing unless the transaction is prepared.
    pub(super) fn send_vote(&self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get(&id).and_then(Open::doubt) else { return };
        let vote = Vote::Yes(doubt.at);
        if self.settings.protocol != Protocol::PaxosCommit {
            return context.send(id.coordinator, id, Body::Voted(vote));
        }

        // The vote is a value that the acceptors agree on; they report it to the coordinator (Gray & Lamport 2006, §4).
        let horizon = self.horizons.of(id.coordinator);
        for acceptor in 0..self.nodes {
            let votes = [(self.me, vote)].into();
            context.send(acceptor, id, Body::Paxos(Paxos::Accept { ballot: FIRST, votes, horizon }));
        }
    }

    /// Commits in one phase, as the only participant.
    pub(super) fn commit_alone(&mut self, id: TransactionId, context: &mut Context) {
        if let Some(open) = self.open.get(&id)
            && !open.is_prepared()
        {
            if !open.is_round_done() {
                // This request overtook the steps. The coordinator repeats it; if it were refused now, a later copy
                // could still commit.
                return;
            }

            let at = context.next_timestamp();
            if !open.writes.is_empty() {
                context.write_forced(Record::Alone(id, open.writes.clone(), at));
                self.store.commit(&open.writes, at, self.settings.keeps_versions());
            }
            context.tell(TransactionEvent::Alone(id));
            self.close(id, Ending::Committed(at));
        }

        // A repeated request gets the same answer. An unknown transaction has lost its locks, and counts as aborted.
        let ending = *self.ended.entry(id).or_insert(Ending::Aborted);
        let has_committed = matches!(ending, Ending::Committed(_));
        context.send(id.coordinator, id, Body::CommittedAlone(has_committed));
    }
}
