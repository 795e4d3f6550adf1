//! Execution before the commit: distributing a client's steps to the shards and collecting the results.

use std::time::Duration;

use litemap::LiteMap;
use shakedown_workloads::txn::{Found, Step};

use super::super::defects::Bug;
use super::super::message::{Body, Epoch, NodeId, Reason, Refusal, TransactionAnswer, TransactionId, Vote, fits};
use super::super::output::{Context, TransactionEvent};
use super::super::shard_of;
use super::{AGAIN, Coordinator, IDLE, OpenTransaction, Places, Shard, Stage, release};

impl Coordinator {
    pub(super) fn next_id(&mut self) -> TransactionId {
        self.number += 1;
        TransactionId { coordinator: self.me, epoch: self.epoch, number: self.number }
    }

    /// Starts an attempt.
    pub(super) fn take_steps(&mut self, open: Box<OpenTransaction>, steps: Vec<Step>, context: &mut Context) {
        let id = self.next_id();
        if let Some(session) = self.sessions.get_mut(&open.client.0) {
            session.id = Some(id);
        }
        self.continue_steps(id, open, steps, context);
    }

    pub(super) fn continue_steps(
        &mut self,
        id: TransactionId,
        mut open: Box<OpenTransaction>,
        steps: Vec<Step>,
        context: &mut Context,
    ) {
        let first = open.steps.len();
        if first == 0 {
            open.steps = steps;
        } else {
            open.steps.extend(steps);
        }
        open.found.resize(open.steps.len(), None);
        let mut places: LiteMap<NodeId, Places> = LiteMap::new();
        for place in first..open.steps.len() {
            let step = open.steps[place];
            if self.settings.has_late_locks && !step.is_read() {
                open.found[place] = Some(Found::Nothing);
                open.deferred.push(step);
            } else {
                places.entry(shard_of(step.key(), self.nodes)).or_default().push(place);
            }
        }
        open.stage = Stage::Executing(places);
        open.again = context.now + AGAIN;
        self.open.insert(id, open);
        self.send_steps(id, None, context);
        self.answer_steps(id, context);
    }

    /// Sends the steps of a round to one shard, or to all that haven't finished it.
    pub(super) fn send_steps(&mut self, id: TransactionId, only: Option<NodeId>, context: &mut Context) {
        let horizon = self.horizon();
        let Some(open) = self.open.get_mut(&id) else { return };
        let Stage::Executing(places) = &open.stage else { return };
        for (shard, places) in places.iter().filter(|(shard, _)| only.is_none_or(|only| only == **shard)) {
            let known = self.epochs[usize::from(*shard)];
            let known = open.shards.entry(*shard).or_insert_with(|| Shard::new(known));
            let body = Body::Execute {
                epoch: known.epoch,
                age: open.age,
                round: known.rounds,
                steps: places.iter().map(|place| open.steps[*place]).collect(),
                snapshot: open.snapshot,
                horizon,
                last: None,
            };
            context.send(*shard, id, body);
        }
    }

    pub(super) fn executed(
        &mut self,
        from: NodeId,
        id: TransactionId,
        (epoch, round): (Epoch, u8),
        found: Result<Vec<Found>, Refusal>,
        context: &mut Context,
    ) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Some(shard) = open.shards.get_mut(&from).filter(|shard| shard.rounds == round) else { return };
        if shard.epoch != epoch {
            // The shard has restarted since, and other transactions may have changed the values that it read.
            if self.bug != Some(Bug::StepsOutliveRestart) {
                return;
            }
            context.tell(TransactionEvent::DefectBit);
        }
        match (&mut open.stage, found) {
            (Stage::Executing(places), Ok(found)) => {
                let Some(places) = places.remove(&from) else { return };
                shard.rounds += 1;
                for (place, found) in places.into_iter().zip(found) {
                    if let Some(kept) = &open.found[place] {
                        // Only a retry that keeps earlier results, as the planted defect does, gets here.
                        if *kept != found {
                            context.tell(TransactionEvent::DefectBit);
                        }
                        continue;
                    }
                    open.found[place] = Some(found);
                }
                self.answer_steps(id, context);
            }
            (Stage::Executing(_), Err(Refusal::Unknown)) => self.give_up(id, Reason::VotedNo, context),
            (Stage::Executing(_), Err(Refusal::TooLarge)) => self.give_up(id, Reason::TooLarge, context),
            (Stage::Executing(_), Err(Refusal::Conflict | Refusal::Overtaken)) => self.begin_again(id, context),
            // The shard refused the steps that came with the request to vote.
            (Stage::Voting(_), Err(refusal)) => {
                shard.vote = Some(Vote::No);
                let reason = if refusal == Refusal::Unknown { Reason::VotedNo } else { Reason::Conflict };
                self.decide(id, Err(reason), context);
            }
            _ => {}
        }
    }

    pub(super) fn answer_steps(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        if !matches!(&open.stage, Stage::Executing(places) if places.is_empty()) {
            return;
        }
        let mut found: Vec<Found> =
            open.found[open.answered..].iter().map(|found| found.clone().unwrap_or_default()).collect();
        if self.settings.has_late_locks {
            open.read_own_writes(&mut found);
        }
        if !fits(&found) {
            return self.give_up(id, Reason::TooLarge, context);
        }
        open.answered = open.steps.len();
        open.stage = Stage::Idle;
        open.until = context.now + IDLE;
        let client = open.client;
        self.answer(client, TransactionAnswer::Found(found), context);
    }

    /// Restarts a transaction that lost a conflict, with its original age. This is only possible while the client
    /// hasn't seen any results.
    pub(super) fn begin_again(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        // Planted defect: the results that the client has seen may be out of date.
        let keeps_what_it_found = self.bug == Some(Bug::BlindAutoRetry);
        if open.answered > 0 && !keeps_what_it_found {
            return self.give_up(id, Reason::Conflict, context);
        }
        let Some(mut open) = self.open.remove(&id) else { return };
        release(id, &open, context);
        open.shards.clear();
        open.deferred.clear();
        if !keeps_what_it_found {
            open.found.fill(None);
        }
        open.stage = Stage::Resting;
        // Pauses of different lengths, so that two transactions do not conflict again at once.
        open.again = context.now + Duration::from_millis(8 + u64::from(id.number % 5) * 3);
        let next = self.next_id();
        if let Some(session) = self.sessions.get_mut(&open.client.0).filter(|session| session.id == Some(id)) {
            session.id = Some(next);
        }
        self.open.insert(next, open);
    }

    /// Aborts a transaction that hasn't been put to the vote.
    pub(super) fn give_up(&mut self, id: TransactionId, reason: Reason, context: &mut Context) {
        let has_voted = |stage: &Stage| !matches!(stage, Stage::Executing(_) | Stage::Resting | Stage::Idle);
        if self.open.get(&id).is_none_or(|open| has_voted(&open.stage)) {
            return;
        }
        let Some(open) = self.open.remove(&id) else { return };
        release(id, &open, context);
        context.tell(TransactionEvent::Aborted(reason));
        self.answer(open.client, TransactionAnswer::Aborted(reason), context);
    }
}
