//! The first phase: collecting votes (Bernstein, Hadzilacos & Goodman 1987, §7.3).

use std::collections::BTreeMap;
use std::time::Duration;

use litemap::LiteMap;
use shakedown_workloads::txn::Step;

use super::super::defects::Bug;
use super::super::message::{Body, NodeId, Progress, Reason, Timestamp, TransactionAnswer, TransactionId, Vote};
use super::super::output::{Context, Record, TransactionEvent};
use super::super::{Protocol, shard_of};
use super::{AGAIN, Coordinator, Shard, Stage, VOTES, Wish, needs_votes, release};

impl Coordinator {
    /// Handles a client's request to commit.
    pub(super) fn commit(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id).filter(|open| open.stage == Stage::Idle) else { return };
        for write in &open.deferred {
            let shard = shard_of(write.key(), self.nodes);
            open.shards.entry(shard).or_insert_with(|| Shard::new(self.epochs[usize::from(shard)]));
        }
        open.again = context.now + AGAIN;
        let writes = open.steps.iter().any(|step| !step.is_read());
        let mut shards = open.shards.keys().copied();
        match (shards.next(), shards.next()) {
            (Some(_), _) if !needs_votes(self.settings, writes) => {
                let Some(open) = self.open.remove(&id) else { return };
                release(id, &open, context);
                self.answer(open.client, TransactionAnswer::Committed, context);
            }
            (Some(alone), None) if open.deferred.is_empty() => {
                open.stage = Stage::Alone(alone);
                open.until = Duration::MAX;
                context.send(alone, id, Body::CommitAlone);
            }
            (Some(_), _) => {
                let participants = open.shards.keys().copied().collect();
                if self.settings.protocol.collects() {
                    if self.bug == Some(Bug::CollectingNotForced) {
                        // Planted defect: if this node crashes now, a participant that asks later will be told to
                        // commit.
                        context.tell(TransactionEvent::DefectBit);
                    } else {
                        context.write(Record::Collecting(id, open.shards.keys().copied().collect()), true);
                    }
                }
                context.tell(TransactionEvent::Collects(id, open.shards.keys().copied().collect()));
                open.stage = Stage::Voting(participants);
                open.until = context.now + VOTES;
                self.ask_for_votes(id, context);
            }
            (None, _) => {
                let Some(open) = self.open.remove(&id) else { return };
                self.answer(open.client, TransactionAnswer::Committed, context);
            }
        }
    }

    /// Handles the answer of the only participant.
    pub(super) fn committed_alone(&mut self, from: NodeId, id: TransactionId, committed: bool, context: &mut Context) {
        if self.open.get(&id).is_none_or(|open| open.stage != Stage::Alone(from)) {
            return;
        }
        let Some(open) = self.open.remove(&id) else { return };
        if committed {
            self.committed.add(id);
        }
        let answer = if committed { TransactionAnswer::Committed } else { TransactionAnswer::Aborted(Reason::VotedNo) };
        self.answer(open.client, answer, context);
    }

    /// Sends the request of the current phase to the participants that haven't answered.
    pub(super) fn ask_for_votes(&mut self, id: TransactionId, context: &mut Context) {
        let horizon = self.horizon();
        let Some(open) = self.open.get(&id) else { return };
        let mut deferred: LiteMap<NodeId, Vec<Step>> = LiteMap::new();
        for write in &open.deferred {
            deferred.entry(shard_of(write.key(), self.nodes)).or_default().push(*write);
        }
        match &open.stage {
            Stage::Voting(missing) => {
                for (shard, known) in open.shards.iter().filter(|(shard, _)| missing.contains(**shard)) {
                    let (epoch, participants) = (known.epoch, open.shards.keys().copied().collect());
                    let body = match deferred.remove(shard) {
                        None => Body::Prepare { epoch, participants },
                        // The locks are taken only now, when other participants may already have released theirs.
                        Some(steps) => Body::Execute {
                            epoch,
                            age: open.age,
                            round: known.rounds,
                            steps,
                            snapshot: open.snapshot,
                            horizon,
                            last: Some(participants),
                        },
                    };
                    context.send(*shard, id, body);
                }
            }
            Stage::PreCommitting(missing, at) => {
                for shard in missing {
                    let epoch = open.shards.get(shard).map_or(0, |known| known.epoch);
                    context.send(*shard, id, Body::PreCommit { epoch, at: *at });
                }
            }
            _ => {}
        }
    }

    /// Handles a shard's vote.
    pub(super) fn voted(&mut self, from: NodeId, id: TransactionId, vote: Vote, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let (Stage::Voting(missing), Some(shard)) = (&mut open.stage, open.shards.get_mut(&from)) else { return };
        shard.vote = Some(vote);
        missing.remove(from);
        let all_voted = missing.is_empty();
        match vote {
            Vote::No => self.decide(id, Err(Reason::VotedNo), context),
            Vote::Yes(_) | Vote::ReadOnly if all_voted => self.all_voted(id, context),
            Vote::Yes(_) | Vote::ReadOnly => {}
        }
    }

    /// Counts the acceptors of each vote. A vote is chosen once a majority has accepted it (Gray & Lamport 2006, §4).
    pub fn accepted(&mut self, from: NodeId, id: TransactionId, votes: BTreeMap<NodeId, Vote>, context: &mut Context) {
        for (participant, vote) in votes {
            let shard = self.open.get_mut(&id).and_then(|open| open.shards.get_mut(&participant));
            let Some(shard) = shard else { continue };
            shard.accepted_by.insert(from);
            if shard.accepted_by.len() > usize::from(self.nodes) / 2 {
                self.voted(participant, id, vote, context);
            }
        }
    }

    fn all_voted(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let yes = |shard: &Shard| match shard.vote {
            Some(Vote::Yes(at)) => Some(at),
            _ => None,
        };
        // Later than every snapshot that a participant has served.
        let at: Timestamp = open.shards.values().filter_map(yes).max().unwrap_or_else(|| context.clock());
        let participants =
            open.shards.iter().filter(|(_, shard)| yes(shard).is_some()).map(|(shard, _)| *shard).collect();
        context.tell(TransactionEvent::AllVoted(id));
        match self.settings.protocol {
            Protocol::TwoPhase(_) | Protocol::PaxosCommit => self.decide(id, Ok(at), context),
            Protocol::ThreePhase => {
                open.stage = Stage::PreCommitting(participants, at);
                open.until = context.now + VOTES;
                self.ask_for_votes(id, context);
            }
            Protocol::ReplicatedLog => self.consult(id, Some(at)),
        }
    }

    /// Handles a participant's confirmation that it knows all voted yes.
    pub(super) fn pre_committed(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::PreCommitting(missing, at) = &mut open.stage else { return };
        missing.remove(&from);
        if let Some(shard) = open.shards.get_mut(&from) {
            shard.has_pre_committed = true;
        }
        if missing.is_empty() {
            let at = *at;
            self.decide(id, Ok(at), context);
        }
    }

    /// Adopts the outcome if the participants ended the transaction without this node, which had seemed dead.
    pub(super) fn terminated(&mut self, id: TransactionId, progress: Progress, context: &mut Context) {
        if !self.open.get(&id).is_some_and(|open| matches!(open.stage, Stage::PreCommitting(..))) {
            return;
        }
        match progress {
            Progress::Aborted => self.decide(id, Err(Reason::VotedNo), context),
            Progress::Committed(at) => self.decide(id, Ok(at), context),
            Progress::Prepared | Progress::PreCommitted(_) | Progress::Recovered(_) => {}
        }
    }

    /// Handles the timeout of a phase.
    pub(super) fn waited_too_long(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        context.tell(TransactionEvent::TimedOut(id));
        match (&open.stage, self.settings.protocol) {
            // The silent participants are dead, and will ask the others when they return.
            (Stage::PreCommitting(_, at), _) if open.shards.values().any(|shard| shard.has_pre_committed) => {
                let at = *at;
                self.decide(id, Ok(at), context);
            }
            // Only this node knows that all voted yes. If it crashed now, the participants would abort.
            (Stage::PreCommitting(..), _) => open.until = context.now + VOTES,
            (Stage::Voting(_), Protocol::TwoPhase(_) | Protocol::ThreePhase) => {
                self.decide(id, Err(Reason::Timeout), context);
            }
            _ => self.consult(id, None),
        }
    }

    /// Leaves the decision to consensus.
    pub(super) fn consult(&mut self, id: TransactionId, commit: Option<Timestamp>) {
        let Some(open) = self.open.get_mut(&id) else { return };
        (open.stage, open.until) = (Stage::Consulting(commit), Duration::MAX);
        self.wishes.push(Wish { id, participants: open.shards.keys().copied().collect(), commit });
    }
}
