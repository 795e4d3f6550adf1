//! Handles client requests, and replies once a write has enough copies.

use std::time::Duration;

use crate::consensus::raft::{Index, Payload, Time};
use crate::runtime::decide;
use crate::stores::store::message::{Command, Entry, Reply, Request, StoreAnswer, StoreOperation, Value};
use crate::stores::store::waiting::Waiting;
use crate::system::Address;

use super::super::Bug;
use super::super::leading::Leading;
use super::super::policy::Reads;
use super::{Output, Replica, ReplicaEvent};

/// The largest number of pending requests of a kind. More writes are refused, and the oldest reads dropped.
const MAX_WAITING: usize = crate::runtime::MAX_PENDING;

/// The answer to an operation whose entry is applied.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Answer {
    pub index: Index,
    pub client: Address,
    pub request: Request,
    pub answer: StoreAnswer,
    /// True if the entry changed a value.
    pub is_write: bool,
}

impl Replica {
    /// Handles a client's request.
    pub(crate) fn request(&mut self, client: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        let is_read = matches!(request.operation, StoreOperation::Read { .. });
        match self.policy.reads {
            Reads::Replicas if is_read => return self.read(client, &request, out),
            Reads::ReplicasWithToken if is_read => {
                if self.reads.len() >= self.tuning.capacity(MAX_WAITING) {
                    self.reads.remove(0);
                }
                return self.reads.push((request.at_least, client, request));
            }
            _ => {}
        }
        if !self.may_answer(time.now) {
            let primary = self.primary.filter(|primary| *primary != self.me.node);
            return self.reply(client, &request, StoreAnswer::Redirect(primary), out);
        }
        if is_read && self.policy.reads == Reads::Lease {
            // Until a new primary has applied an entry of its own epoch, its state may lack acknowledged writes.
            if self.leading.as_ref().is_none_or(|leading| self.applied < leading.first) {
                return self.reply(client, &request, StoreAnswer::Redirect(None), out);
            }
            return self.read(client, &request, out);
        }
        // A node that is deposed redirects all waiting clients.
        if self.waiting.proposal_of(&request).is_some() || self.answers.iter().any(|answer| answer.request == request) {
            return;
        }
        if self.waiting.len() >= self.tuning.capacity(MAX_WAITING) {
            return self.reply(client, &request, StoreAnswer::Refused, out);
        }
        let Request { session, sequence, ref operation, .. } = request;
        let command = Command { session, sequence, operation: operation.clone(), at: time.wall.as_millis() as u64 };
        let index = self.push(Entry { term: self.epoch, payload: Payload::Command(command) }, out);
        self.waiting.insert(index, Waiting { client, request, proposal: () });
    }

    /// Answers a read from the node's own state.
    fn read(&self, client: Address, request: &Request, out: &mut Vec<Output>) {
        let StoreOperation::Read { key } = request.operation else { return };
        let value = self.machine.read(key).cloned();
        out.push(Output::Tell(ReplicaEvent::ReadLocally(key, value.as_ref().map(Value::digest), self.applied)));
        self.reply(client, request, StoreAnswer::Done(value), out);
    }

    /// Answers the reads whose position is applied.
    pub(super) fn answer_reads(&mut self, out: &mut Vec<Output>) {
        let applied = self.applied;
        let ready: Vec<_> = self.reads.extract_if(.., |(index, ..)| *index <= applied).collect();
        for (_, client, request) in ready {
            self.read(client, &request, out);
        }
    }

    /// Returns true if the node is the primary and has a lease, if it needs one.
    pub(crate) fn may_answer(&self, now: Duration) -> bool {
        self.leading.is_some() && (!self.has_lease_ended(now) || self.bug == Some(Bug::OldPrimaryUnfenced))
    }

    fn copies(&self) -> usize {
        self.policy.copies.among(self.nodes)
    }

    fn has_lease_ended(&self, now: Duration) -> bool {
        self.policy.has_lease() && self.leading.as_ref().is_some_and(|leading| now >= leading.lease)
    }

    /// Answers clients whose entries have enough copies.
    pub(super) fn answer(&mut self, now: Duration, out: &mut Vec<Output>) {
        let copied = self.leading.as_ref().map_or(0, |leading: &Leading| leading.copied);
        let count = self.answers.iter().take_while(|answer| answer.index <= copied).count();
        if count == 0 {
            return;
        }
        let has_ended = self.has_lease_ended(now);
        let was_known = std::mem::replace(&mut self.lease_has_ended, has_ended);
        if !self.may_answer(now) {
            out.extend((!was_known).then_some(Output::Tell(ReplicaEvent::LeaseEnded)));
            return;
        }
        let held = self.leading.as_ref().map_or(0, |leading| leading.with_copies(self.copies(), self.durable));
        let has_too_few = self.bug == Some(Bug::ArbiterCountsAsCopy) && self.answers[count - 1].index > held;
        if has_ended || has_too_few {
            // Planted defect: another primary may have been chosen, or may not get the write.
            out.push(Output::Tell(ReplicaEvent::DefectTriggered));
        }
        for Answer { index, client, request, answer, is_write } in self.answers.drain(..count).collect::<Vec<_>>() {
            if is_write {
                let (epoch, chain) = self.entry_at(index);
                out.push(Output::Tell(ReplicaEvent::Acknowledged(index, epoch, chain)));
            }
            self.reply(client, &request, answer, out);
        }
    }

    /// Redirects all waiting clients. Their operations may still take effect, so they repeat them.
    pub(super) fn give_up_waiting(&mut self, out: &mut Vec<Output>) {
        let applied = std::mem::take(&mut self.answers).into_iter().map(|answer| (answer.client, answer.request));
        let unapplied = self.waiting.remove_up_to(Index::MAX).into_iter().map(|it| (it.client, it.request));
        for (client, request) in applied.chain(unapplied) {
            let mut answer = StoreAnswer::Redirect(None);
            if self.bug == Some(Bug::CancelledWaitIsOk) && request.operation != StoreOperation::OpenSession {
                // Planted defect: the write has too few copies, and the new primary may lack it.
                out.push(Output::Tell(ReplicaEvent::DefectTriggered));
                answer = StoreAnswer::Done(None);
            }
            self.reply(client, &request, answer, out);
        }
    }

    #[track_caller]
    fn reply(&self, client: Address, request: &Request, answer: StoreAnswer, out: &mut Vec<Output>) {
        let reply = Reply {
            session: request.session,
            sequence: request.sequence,
            node: self.me.node,
            term: self.epoch,
            leads: self.leading.is_some(),
            index: self.applied,
            answer,
        };
        out.push(Output::Reply(client, decide::send(reply)));
    }
}
