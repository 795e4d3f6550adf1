//! Replies to clients, and the reads that followers pass to their leader (thesis §6.3, §6.4).

use super::model::Outline;
use super::{PREFIX_READS, PendingReads, REPLIES, RaftJudge, Read, StoreFacts};
use crate::consensus::raft::proof::lemmas::CURRENT_READS;
use crate::consensus::raft::{Body, NodeId};
use crate::runtime::proof::require;
use crate::stores::raft_kv::Reads;
use crate::stores::raft_kv::message::{Command, Reply, Request, StoreAnswer, StoreOperation, Value};

impl PendingReads {
    pub fn receive(&mut self, from: NodeId, body: &Body<Command>, judge: &RaftJudge) {
        match body {
            Body::AskReadIndex { id } => _ = self.of_followers.entry((from, *id)).or_insert(judge.arrival()),
            Body::ReadIndex { id, .. } if let Some(question) = self.questions.get(id) => {
                self.answered = self.answered.max(*question);
            }
            _ => {}
        }
    }
}

impl StoreFacts {
    pub fn receive_request(&self, request: &Request, reads: &mut PendingReads, judge: &RaftJudge) {
        let Request { session, sequence, operation: StoreOperation::Read { key }, at_least } = *request else { return };
        if self.settings.reads != Reads::Log {
            let read = Read { key, at_least, arrival: judge.arrival(), earlier_questions: reads.questions.len() };
            reads.of_clients.entry((session, sequence)).or_insert(read);
        }
    }

    pub fn judge_read_message(
        &mut self,
        to: NodeId,
        body: &Body<Command>,
        reads: &mut PendingReads,
        judge: &mut RaftJudge,
    ) {
        match *body {
            Body::AskReadIndex { id } => {
                reads.questions.insert(id, reads.questions.len() + 1);
                require!(
                    judge.step,
                    CURRENT_READS,
                    self.read_ids.insert((judge.step.host.me, id)),
                    "gave a read the id {id} again, so an answer to the earlier read can confirm it"
                );
            }
            Body::ReadIndex { .. } if judge.cluster.has_diverged() => {}
            Body::ReadIndex { id, index } if let Some(arrival) = reads.of_followers.get(&(to, id)) => {
                judge.judge_confirmation(*arrival);
                judge.judge_read_index(*arrival, index);
            }
            _ => {}
        }
    }

    pub fn judge_reply(&self, reply: &Reply, reads: &PendingReads, judge: &mut RaftJudge) {
        let Reply { session, sequence, ref answer, .. } = *reply;
        match (answer, reads.of_clients.get(&(session, sequence))) {
            (StoreAnswer::Redirect(_) | StoreAnswer::Refused, _) => {}
            (StoreAnswer::Done(value), Some(read)) => {
                self.judge_value(read.key, value.as_ref(), reply, judge);
                if !judge.cluster.has_diverged() {
                    self.judge_freshness(read, reply, reads, judge);
                }
            }
            _ if judge.cluster.has_diverged() => {}
            _ => require!(
                judge.step,
                REPLIES,
                self.model.has_answer(reply),
                "gave request {sequence} of session {session} a result that no committed entry of that request has"
            ),
        }
    }

    fn judge_value(&self, key: u32, value: Option<&Value>, &Reply { index, .. }: &Reply, judge: &mut RaftJudge) {
        let is_local = matches!(self.settings.reads, Reads::Leader | Reads::Follower);
        let lemma = if is_local { &PREFIX_READS } else { &REPLIES };
        if judge.cluster.has_diverged() && !self.model.reaches(index) {
            return;
        }

        let returned = Outline::of(value);
        let expected = self.model.value_at(key, index);
        require!(
            judge.step,
            *lemma,
            returned == expected,
            "returned {returned} for key {key} at index {index} of the log, where the log that was committed first yields {expected}"
        );
    }

    fn judge_freshness(&self, read: &Read, &Reply { index, .. }: &Reply, reads: &PendingReads, judge: &mut RaftJudge) {
        if matches!(self.settings.reads, Reads::Index | Reads::Lease) {
            if reads.answered <= read.earlier_questions {
                judge.judge_confirmation(read.arrival);
            }
            judge.judge_read_index(read.arrival, index);
        } else if self.settings.session_index {
            require!(
                judge.step,
                PREFIX_READS,
                index >= read.at_least,
                "answered a read at index {index} of the log, although its client had seen index {}",
                read.at_least
            );
        }
    }
}
