//! Execution before the commit: distributing a client's steps to the shards and collecting the results.

use std::time::Duration;

use litemap::LiteMap;
use shakedown_workloads::txn::{Found, Step};

use super::super::defects::Bug;
use super::super::message::{Body, Epoch, NodeId, Reason, Refusal, TransactionAnswer, TransactionId, Vote, fits};
use super::super::output::{Context, TransactionEvent};
use super::super::shard_of;
use super::{AGAIN, Coordinator, IDLE, OpenTransaction, Shard, Stage, StepIndices, release_locks};

/// The shortest pause before a transaction that lost a conflict starts over.
const SHORTEST_PAUSE: Duration = Duration::from_millis(8);
/// The number of different pauses. They differ so that two transactions do not conflict again at once.
const PAUSES: u32 = 5;
/// The difference between one pause and the next longer one.
const PAUSE_INCREMENT: Duration = Duration::from_millis(3);

/// A shard's answer to a round of steps.
pub(super) struct RoundResult {
    /// The epoch in which the shard executed the steps.
    pub epoch: Epoch,
    pub round: u8,
    pub found: Result<Vec<Found>, Refusal>,
}

impl Coordinator {
    pub(super) fn next_id(&mut self) -> TransactionId {
        self.number += 1;
        TransactionId { coordinator: self.me, epoch: self.epoch, number: self.number }
    }

    /// Starts a round: the execution of one batch of a client's steps. It adds the steps to the transaction, registers
    /// that as open, and sends the steps to their shards.
    pub(super) fn start_round(
        &mut self,
        id: TransactionId,
        mut open: Box<OpenTransaction>,
        steps: Vec<Step>,
        context: &mut Context,
    ) {
        let first_new = open.steps.len();
        open.add_steps(steps);

        let mut indices_by_shard: LiteMap<NodeId, StepIndices> = LiteMap::new();
        for index in first_new..open.steps.len() {
            let step = open.steps[index];
            if self.settings.has_late_locks && !step.is_read() {
                // With late locks, a write is held back until the vote. It returns no value, so it counts as done.
                open.found[index] = Some(Found::Nothing);
                open.deferred.push(step);
            } else {
                indices_by_shard.entry(shard_of(step.key(), self.nodes)).or_default().push(index);
            }
        }

        open.stage = Stage::Executing(indices_by_shard);
        open.resend_at = context.now + AGAIN;
        self.open.insert(id, open);
        self.send_steps(id, None, context);

        // If all steps were deferred, no shard will answer.
        self.answer_if_round_is_done(id, context);
    }

    /// Sends the steps of the current round to the shards that haven't finished it, or just to the shard `only`.
    pub(super) fn send_steps(&mut self, id: TransactionId, only: Option<NodeId>, context: &mut Context) {
        let horizon = self.horizon();
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Executing(pending) = &open.stage else { return };

        for (&node, indices) in pending.iter() {
            if only.is_some_and(|only| only != node) {
                continue;
            }

            // A shard becomes a participant with its first steps.
            let last_known_epoch = self.epochs[usize::from(node)];
            let shard = open.shards.entry(node).or_insert_with(|| Shard::new(last_known_epoch));
            let body = Body::Execute {
                epoch: shard.epoch,
                age: open.age,
                round: shard.rounds,
                steps: indices.iter().map(|index| open.steps[*index]).collect(),
                snapshot: open.snapshot,
                horizon,
                last: None,
            };
            context.send(node, id, body);
        }
    }

    /// Handles a shard's answer to a round of steps.
    pub(super) fn handle_round_result(
        &mut self,
        from: NodeId,
        id: TransactionId,
        result: RoundResult,
        context: &mut Context,
    ) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Some(shard) = open.shards.get_mut(&from) else { return };
        if result.round != shard.rounds {
            // A late copy of the answer to an earlier round.
            return;
        }
        if result.epoch != shard.epoch {
            // The shard has restarted since it sent these results, so the values may have changed. Only a planted
            // defect uses them.
            if self.bug != Some(Bug::StepsOutliveRestart) {
                return;
            }
            context.tell(TransactionEvent::DefectTriggered);
        }

        match (&mut open.stage, result.found) {
            (Stage::Executing(pending), Ok(found)) => {
                let Some(indices) = pending.remove(&from) else { return };
                shard.rounds += 1;
                open.store_results(indices, found, context);
                self.answer_if_round_is_done(id, context);
            }
            // The shard has lost or ended the transaction, which counts as a no.
            (Stage::Executing(_), Err(Refusal::Unknown)) => self.abort_before_vote(id, Reason::VotedNo, context),
            (Stage::Executing(_), Err(Refusal::TooLarge)) => self.abort_before_vote(id, Reason::TooLarge, context),
            (Stage::Executing(_), Err(Refusal::Conflict | Refusal::Overtaken)) => self.schedule_retry(id, context),
            // The shard refused the steps that came with the request to vote.
            (Stage::Voting(_), Err(refusal)) => {
                shard.vote = Some(Vote::No);
                let reason = if refusal == Refusal::Unknown { Reason::VotedNo } else { Reason::Conflict };
                self.decide(id, Err(reason), context);
            }
            _ => {}
        }
    }

    /// Sends the client the results of a round, once all shards have finished it.
    fn answer_if_round_is_done(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Executing(pending) = &open.stage else { return };
        if !pending.is_empty() {
            return;
        }

        // The client already has the results of earlier rounds.
        let new_results = &open.found[open.answered..];
        let mut found: Vec<Found> = new_results.iter().map(|result| result.clone().unwrap_or_default()).collect();
        if self.settings.has_late_locks {
            open.read_own_writes(&mut found);
        }
        let fits_into_datagram = fits(&found);
        if !fits_into_datagram {
            return self.abort_before_vote(id, Reason::TooLarge, context);
        }

        open.answered = open.steps.len();
        open.stage = Stage::Idle;
        open.deadline = context.now + IDLE;
        let requester = open.requester;
        self.answer(requester, TransactionAnswer::Found(found), context);
    }

    /// Releases the locks of a transaction that lost a conflict or its locks, and schedules a new attempt with the same
    /// age. If the client has already seen results, the transaction is aborted instead.
    pub(super) fn schedule_retry(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        // Planted defect: the results that the client has seen may be out of date.
        let keeps_results = self.bug == Some(Bug::BlindAutoRetry);
        let client_has_results = open.answered > 0;
        if client_has_results && !keeps_results {
            return self.abort_before_vote(id, Reason::Conflict, context);
        }

        let Some(mut open) = self.open.remove(&id) else { return };
        release_locks(id, &open, context);
        open.shards.clear();
        open.deferred.clear();
        if !keeps_results {
            open.found.fill(None);
        }
        open.stage = Stage::Resting;
        // The pause varies with the identifier, so that two transactions do not conflict again at once.
        open.resend_at = context.now + SHORTEST_PAUSE + PAUSE_INCREMENT * (id.number % PAUSES);

        // The shards refuse steps of a transaction that they have ended, so the new attempt needs a new identifier.
        let next = self.next_id();
        if let Some(session) = self.sessions.get_mut(&open.requester.client)
            && session.id == Some(id)
        {
            session.id = Some(next);
        }
        self.open.insert(next, open);
    }

    /// Executes all steps of a restarted transaction again, as one round and at a new snapshot.
    pub(super) fn start_retry(&mut self, id: TransactionId, context: &mut Context) {
        let Some(mut open) = self.open.remove(&id) else { return };
        let steps = std::mem::take(&mut open.steps);
        open.snapshot = context.clock();
        self.start_round(id, open, steps, context);
    }

    /// Aborts a transaction and tells its client. Does nothing once a shard has been asked to vote or to commit.
    pub(super) fn abort_before_vote(&mut self, id: TransactionId, reason: Reason, context: &mut Context) {
        let may_abort = self.open.get(&id).is_some_and(|open| open.stage.is_before_commit());
        if !may_abort {
            return;
        }

        let Some(open) = self.open.remove(&id) else { return };
        release_locks(id, &open, context);
        context.tell(TransactionEvent::Aborted(reason));
        self.answer(open.requester, TransactionAnswer::Aborted(reason), context);
    }
}

impl OpenTransaction {
    /// Appends steps, with room for their results.
    fn add_steps(&mut self, steps: Vec<Step>) {
        if self.steps.is_empty() {
            // Taking over the vector saves an allocation.
            self.steps = steps;
        } else {
            self.steps.extend(steps);
        }
        self.found.resize(self.steps.len(), None);
    }

    /// Stores a shard's results. `indices` holds the index of the step that each result belongs to.
    fn store_results(&mut self, indices: StepIndices, results: Vec<Found>, context: &mut Context) {
        for (index, result) in indices.into_iter().zip(results) {
            match &self.found[index] {
                None => self.found[index] = Some(result),
                // A step has a result already only if the planted defect `BlindAutoRetry` kept it over a retry.
                Some(kept) if *kept != result => context.tell(TransactionEvent::DefectTriggered),
                Some(_) => {}
            }
        }
    }

    /// Makes a transaction's reads reflect its own earlier writes, which with late locks no shard has seen yet.
    /// `results[0]` belongs to the first step whose result the client has not received.
    fn read_own_writes(&self, results: &mut [Found]) {
        for (offset, value) in results.iter_mut().enumerate() {
            let index = self.answered + offset;
            let step = self.steps[index];
            if !step.is_read() {
                continue;
            }

            for earlier in &self.steps[..index] {
                if earlier.key() == step.key() && !earlier.is_read() {
                    earlier.apply(value);
                }
            }
        }
    }
}
