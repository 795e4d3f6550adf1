//! The first phase: collecting votes (Bernstein, Hadzilacos & Goodman 1987, §7.3).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use litemap::LiteMap;
use shakedown_workloads::txn::Step;

use super::super::defects::Bug;
use super::super::message::{Body, NodeId, Progress, Reason, Timestamp, TransactionAnswer, TransactionId, Vote};
use super::super::output::{Context, Record, TransactionEvent};
use super::super::{Isolation, Protocol, shard_of};
use super::{AGAIN, Coordinator, OpenTransaction, Proposal, Shard, Stage, VOTES, release_locks};

impl Coordinator {
    /// Handles a client's request to commit.
    pub(super) fn start_commit(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let awaits_client = open.stage == Stage::Idle;
        if !awaits_client {
            return;
        }

        // With late locks, writes were held back until the vote, so their shards may not be participants yet.
        for write in &open.deferred {
            let shard = shard_of(write.key(), self.nodes);
            open.shards.entry(shard).or_insert_with(|| Shard::new(self.epochs[usize::from(shard)]));
        }
        open.resend_at = context.now + AGAIN;

        let Some(&first_shard) = open.shards.keys().next() else {
            // The transaction has no steps.
            let Some(open) = self.open.remove(&id) else { return };
            return self.answer(open.requester, TransactionAnswer::Committed, context);
        };

        // Deferred writes travel with the request to vote, so they rule out a commit in one phase.
        let can_commit_in_one_phase = open.shards.len() == 1 && open.deferred.is_empty();
        if !open.needs_votes(self.settings.isolation) {
            self.commit_without_votes(id, context);
        } else if can_commit_in_one_phase {
            // The only participant decides. It may already have committed, so no timeout may abort the transaction.
            open.stage = Stage::Alone(first_shard);
            open.deadline = Duration::MAX;
            context.send(first_shard, id, Body::CommitAlone);
        } else {
            self.start_voting(id, context);
        }
    }

    /// Commits a transaction that has only read a snapshot. The shards have nothing to apply, and just close it.
    fn commit_without_votes(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.remove(&id) else { return };
        release_locks(id, &open, context);
        self.answer(open.requester, TransactionAnswer::Committed, context);
    }

    /// Tells the client whether the only participant has committed the transaction.
    pub(super) fn finish_one_phase_commit(
        &mut self,
        from: NodeId,
        id: TransactionId,
        committed: bool,
        context: &mut Context,
    ) {
        let is_awaited = self.open.get(&id).is_some_and(|open| open.stage == Stage::Alone(from));
        if !is_awaited {
            return;
        }

        let Some(open) = self.open.remove(&id) else { return };
        let answer = if committed {
            self.committed.add(id);
            TransactionAnswer::Committed
        } else {
            TransactionAnswer::Aborted(Reason::VotedNo)
        };
        self.answer(open.requester, answer, context);
    }

    /// Starts the first phase: asks all participants for their votes.
    fn start_voting(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };

        // Under presumed commit, a restarted coordinator needs this record to abort the transaction.
        if self.settings.protocol.collects() {
            if self.bug == Some(Bug::CollectingNotForced) {
                // Planted defect: if this node crashes now, a participant that asks later will be told to commit.
                context.tell(TransactionEvent::DefectTriggered);
            } else {
                context.write_forced(Record::Collecting(id, open.participants()));
            }
        }

        context.tell(TransactionEvent::Collects(id, open.participants()));
        open.stage = Stage::Voting(open.shards.keys().copied().collect());
        open.deadline = context.now + VOTES;
        self.ask_for_votes(id, context);
    }

    /// Sends the request to vote to the participants that haven't voted.
    pub(super) fn ask_for_votes(&self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let Stage::Voting(missing) = &open.stage else { return };
        let horizon = self.horizon();
        let mut deferred = open.deferred_by_shard(self.nodes);

        for (node, shard) in open.shards.iter() {
            if !missing.contains(*node) {
                continue;
            }

            let participants = open.participants();
            let body = match deferred.remove(node) {
                None => Body::Prepare { epoch: shard.epoch, participants },
                // With late locks, the shard's writes serve as the request: `last` makes it vote after executing them.
                // It takes their locks only now, when other participants may already have released theirs.
                Some(steps) => Body::Execute {
                    epoch: shard.epoch,
                    age: open.age,
                    round: shard.rounds,
                    steps,
                    snapshot: open.snapshot,
                    horizon,
                    last: Some(participants),
                },
            };
            context.send(*node, id, body);
        }
    }

    /// Handles a shard's vote.
    pub(super) fn count_vote(&mut self, from: NodeId, id: TransactionId, vote: Vote, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Voting(missing) = &mut open.stage else { return };
        let Some(shard) = open.shards.get_mut(&from) else { return };
        shard.vote = Some(vote);
        missing.remove(from);

        if vote == Vote::No {
            self.decide(id, Err(Reason::VotedNo), context);
        } else if missing.is_empty() {
            self.continue_after_votes(id, context);
        }
    }

    /// Counts the acceptors of each vote. A vote is chosen once a majority has accepted it (Gray & Lamport 2006, §4).
    pub(crate) fn accepted(
        &mut self,
        from: NodeId,
        id: TransactionId,
        votes: BTreeMap<NodeId, Vote>,
        context: &mut Context,
    ) {
        let majority = usize::from(self.nodes) / 2 + 1;
        for (participant, vote) in votes {
            // An earlier vote of this message may have ended the transaction.
            let Some(open) = self.open.get_mut(&id) else { return };
            let Some(shard) = open.shards.get_mut(&participant) else { continue };

            shard.accepted_by.insert(from);
            if shard.accepted_by.len() >= majority {
                self.count_vote(participant, id, vote, context);
            }
        }
    }

    /// Continues a transaction whose participants have all voted yes or read-only.
    fn continue_after_votes(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };

        // The commit must not change a snapshot that a participant has served. Each yes carries a timestamp after all
        // snapshots of its shard, so the transaction commits at the latest of them.
        let latest_vote = open.shards.values().filter_map(Shard::voted_yes_at).max();
        // Read-only votes have no timestamp.
        let at = latest_vote.unwrap_or(context.clock());
        context.tell(TransactionEvent::AllVoted(id));

        match self.settings.protocol {
            Protocol::TwoPhase(_) | Protocol::PaxosCommit => self.decide(id, Ok(at), context),
            Protocol::ThreePhase => {
                open.stage = Stage::PreCommitting { missing: open.yes_voters(), at };
                open.deadline = context.now + VOTES;
                self.send_pre_commits(id, context);
            }
            Protocol::ReplicatedLog => self.propose_to_consensus(id, Some(at)),
        }
    }

    /// Announces that all voted yes to the participants that haven't confirmed it (Skeen 1981).
    pub(super) fn send_pre_commits(&self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let Stage::PreCommitting { missing, at } = &open.stage else { return };
        for &shard in missing {
            context.send(shard, id, Body::PreCommit { epoch: open.epoch_of(shard), at: *at });
        }
    }

    /// Handles a participant's confirmation that it knows all voted yes.
    pub(super) fn count_pre_commit(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::PreCommitting { missing, at } = &mut open.stage else { return };
        missing.remove(&from);
        if let Some(shard) = open.shards.get_mut(&from) {
            shard.has_pre_committed = true;
        }

        if missing.is_empty() {
            let at = *at;
            self.decide(id, Ok(at), context);
        }
    }

    /// In three-phase commit, the participants end a transaction themselves if its coordinator seems dead. This adopts
    /// their outcome, which one of them has reported in answer to the pre-commit.
    pub(super) fn adopt_outcome_of_participants(
        &mut self,
        id: TransactionId,
        progress: Progress,
        context: &mut Context,
    ) {
        let Some(open) = self.open.get(&id) else { return };
        if !matches!(open.stage, Stage::PreCommitting { .. }) {
            return;
        }

        match progress {
            Progress::Aborted => self.decide(id, Err(Reason::VotedNo), context),
            Progress::Committed(at) => self.decide(id, Ok(at), context),
            Progress::Prepared | Progress::PreCommitted(_) | Progress::Recovered(_) => {}
        }
    }

    /// Handles the timeout of the votes or of the pre-commit.
    pub(super) fn phase_timed_out(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        context.tell(TransactionEvent::TimedOut(id));

        let decides_alone = matches!(self.settings.protocol, Protocol::TwoPhase(_) | Protocol::ThreePhase);
        match open.stage {
            Stage::PreCommitting { at, .. } => {
                if open.shards.values().any(|shard| shard.has_pre_committed) {
                    // A participant knows that all voted yes, so the commit survives a crash of this node. The silent
                    // participants count as dead, and will ask the others when they return.
                    self.decide(id, Ok(at), context);
                } else {
                    // Perhaps only this node knows that all voted yes. If it committed and crashed, the participants
                    // would abort.
                    open.deadline = context.now + VOTES;
                }
            }
            Stage::Voting(_) if decides_alone => self.decide(id, Err(Reason::Timeout), context),
            // With consensus, this node may only propose the abort.
            _ => self.propose_to_consensus(id, None),
        }
    }

    /// Leaves the decision to consensus. `commit` is the proposal: a commit timestamp, or `None` for an abort.
    pub(super) fn propose_to_consensus(&mut self, id: TransactionId, commit: Option<Timestamp>) {
        let Some(open) = self.open.get_mut(&id) else { return };
        open.stage = Stage::Consulting(commit);
        open.deadline = Duration::MAX;
        // The server passes this queue to the consensus module.
        self.proposals.push(Proposal { id, participants: open.participants(), commit });
    }
}

impl OpenTransaction {
    /// Returns true if the transaction needs a vote. Read-only transactions need one too, because a shard that
    /// restarted has lost its read locks; only a snapshot stays consistent without them.
    fn needs_votes(&self, isolation: Isolation) -> bool {
        let has_writes = self.steps.iter().any(|step| !step.is_read());
        has_writes || isolation != Isolation::Snapshots
    }

    fn deferred_by_shard(&self, nodes: NodeId) -> LiteMap<NodeId, Vec<Step>> {
        let mut by_shard: LiteMap<NodeId, Vec<Step>> = LiteMap::new();
        for write in &self.deferred {
            by_shard.entry(shard_of(write.key(), nodes)).or_default().push(*write);
        }
        by_shard
    }

    fn yes_voters(&self) -> BTreeSet<NodeId> {
        self.shards.iter().filter(|(_, shard)| shard.voted_yes_at().is_some()).map(|(node, _)| *node).collect()
    }
}

impl Shard {
    /// Returns the timestamp of the shard's vote, if that is a yes.
    fn voted_yes_at(&self) -> Option<Timestamp> {
        match self.vote {
            Some(Vote::Yes(at)) => Some(at),
            Some(Vote::ReadOnly | Vote::No) | None => None,
        }
    }
}
