//! The vote. A yes is durable before it is sent, and binds the shard until it learns the decision.

use std::collections::BTreeSet;

use super::super::defects::Bug;
use super::super::message::{Body, Ending, NodeId, Paxos, TransactionId, Vote};
use super::super::output::{Context, Prepared, Record, TransactionEvent};
use super::super::paxos_commit::FIRST;
use super::super::{Isolation, Protocol};
use super::{Doubt, Open, Participant, Stage};

impl Participant {
    pub(super) fn prepare(&mut self, id: TransactionId, participants: BTreeSet<NodeId>, context: &mut Context) {
        match self.open.get(&id) {
            Some(open) if open.doubt().is_some() => self.vote_again(id, context),
            Some(open) if open.is_idle() => self.vote(id, participants, context),
            Some(_) => {}
            // A late duplicate: the transaction has ended, and its outcome is forgotten.
            None if self.horizons.cover(id) => {}
            None => {
                // Without the transaction's locks, this shard must vote no, now and forever.
                let vote = match *self.ended.entry(id).or_insert(Ending::Aborted) {
                    Ending::Untold => Vote::ReadOnly,
                    Ending::Aborted => Vote::No,
                    // The participants ended it without the coordinator, which will learn the outcome from them.
                    Ending::Committed(_) => return,
                };
                if vote == Vote::No {
                    context.tell(TransactionEvent::Voted(id, vote));
                }
                context.send(id.coordinator, id, Body::Voted(vote));
            }
        }
    }

    pub(super) fn vote(&mut self, id: TransactionId, participants: BTreeSet<NodeId>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        if open.writes.is_empty() && self.settings.read_only_votes {
            context.tell(TransactionEvent::Voted(id, Vote::ReadOnly));
            context.send(id.coordinator, id, Body::Voted(Vote::ReadOnly));
            return self.close(id, Ending::Untold);
        }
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
            context.tell(TransactionEvent::DefectBit);
        } else {
            context.write(Record::Prepared(prepared), true);
        }
        context.tell(TransactionEvent::Voted(id, Vote::Yes(doubt.at)));
        if let Some(open) = self.open.get_mut(&id) {
            open.stage = Stage::Prepared(doubt);
        }
        if self.bug == Some(Bug::LocksFreedAtVote) {
            context.tell(TransactionEvent::DefectBit);
            self.ready.extend(self.locks.release(id));
        }
        self.vote_again(id, context);
    }

    /// Sends the yes vote, possibly again.
    pub(super) fn vote_again(&self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get(&id).and_then(Open::doubt) else { return };
        let vote = Vote::Yes(doubt.at);
        if self.settings.protocol != Protocol::PaxosCommit {
            return context.send(id.coordinator, id, Body::Voted(vote));
        }
        // The vote is a value that the acceptors agree on; they report it to the coordinator (Gray & Lamport 2006, §4).
        let ballot = FIRST;
        let horizon = self.horizons.of(id.coordinator);
        for acceptor in 0..self.nodes {
            let votes = [(self.me, vote)].into();
            context.send(acceptor, id, Body::Paxos(Paxos::Accept { ballot, votes, horizon }));
        }
    }

    /// Commits in one phase, as the only participant.
    pub(super) fn commit_alone(&mut self, id: TransactionId, context: &mut Context) {
        if let Some(open) = self.open.get(&id).filter(|open| open.doubt().is_none()) {
            if !open.is_idle() {
                // This request overtook the steps. The coordinator repeats it; if it were refused now, a later copy
                // could still commit.
                return;
            }
            let at = context.next_timestamp();
            if !open.writes.is_empty() {
                context.write(Record::Alone(id, open.writes.clone(), at), true);
                self.store.commit(&open.writes, at, self.settings.isolation == Isolation::Snapshots);
            }
            context.tell(TransactionEvent::Alone(id));
            self.close(id, Ending::Committed(at));
        }
        let has_committed = matches!(self.ended.entry(id).or_insert(Ending::Aborted), Ending::Committed(_));
        context.send(id.coordinator, id, Body::CommittedAlone(has_committed));
    }
}
