//! Replies to clients, and the reads that followers pass to their leader (thesis §6.3, §6.4).

use super::model::Outline;
use super::{PREFIX_READS, PendingReads, REPLIES, RaftJudge, Read, RequestId, StoreFacts};
use crate::consensus::raft::proof::lemmas::CURRENT_READS;
use crate::consensus::raft::{Body, Index, NodeId};
use crate::runtime::proof::require;
use crate::stores::raft_kv::Reads;
use crate::stores::raft_kv::message::{Command, Reply, Request, StoreAnswer, StoreOperation, Value};

impl PendingReads {
    /// Records a received message about a read index: a follower's request, or a leader's answer to this node.
    pub(crate) fn receive(&mut self, from: NodeId, body: &Body<Command>, judge: &RaftJudge) {
        match body {
            Body::AskReadIndex { id } => {
                self.of_followers.entry((from, *id)).or_insert(judge.arrival());
            }
            Body::ReadIndex { id, .. } if let Some(&position) = self.index_requests.get(id) => {
                self.last_answered_position = self.last_answered_position.max(position);
            }
            _ => {}
        }
    }

    /// True if a leader has answered an `AskReadIndex` that this node sent after `read` arrived.
    fn has_leader_confirmed(&self, read: &Read) -> bool {
        self.last_answered_position > read.earlier_index_requests
    }
}

impl StoreFacts {
    /// Notes the arrival of a read that bypasses the log.
    pub(crate) fn receive_request(&self, request: &Request, reads: &mut PendingReads, judge: &RaftJudge) {
        let Request { session, sequence, at_least, .. } = *request;
        let StoreOperation::Read { key } = request.operation else { return };
        if self.settings.reads == Reads::Log {
            return;
        }

        let read = Read { key, at_least, arrival: judge.arrival(), earlier_index_requests: reads.index_requests.len() };
        reads.of_clients.entry(RequestId { session, sequence }).or_insert(read);
    }

    /// Checks an outgoing message about a read index. A follower's request needs an id that the node has never used,
    /// even before a restart. A leader's answer needs confirmed leadership and a current index.
    pub(crate) fn judge_read_message(
        &mut self,
        to: NodeId,
        body: &Body<Command>,
        reads: &mut PendingReads,
        judge: &mut RaftJudge,
    ) {
        match *body {
            Body::AskReadIndex { id } => {
                let position = reads.index_requests.len() + 1;
                reads.index_requests.insert(id, position);

                let is_new_id = self.read_ids.insert((judge.step.host.me, id));
                require!(
                    judge.step,
                    CURRENT_READS,
                    is_new_id,
                    "gave a read the id {id} again, so an answer to the earlier read can confirm it"
                );
            }
            Body::ReadIndex { id, index } if !judge.cluster.has_diverged() => {
                let Some(&arrival) = reads.of_followers.get(&(to, id)) else { return };
                judge.judge_confirmation(arrival);
                judge.judge_read_index(arrival, index);
            }
            _ => {}
        }
    }

    /// Checks a reply to a client against the committed log. Redirects and refusals promise nothing.
    pub(crate) fn judge_reply(&self, reply: &Reply, reads: &PendingReads, judge: &mut RaftJudge) {
        let request = RequestId { session: reply.session, sequence: reply.sequence };
        match &reply.answer {
            StoreAnswer::Redirect(_) | StoreAnswer::Refused => {}
            // `of_clients` has only the reads that bypass the log. They have no entry whose result could be compared.
            StoreAnswer::Done(value) if let Some(read) = reads.of_clients.get(&request) => {
                self.judge_value(read.key, value.as_ref(), reply.index, judge);
                if !judge.cluster.has_diverged() {
                    self.judge_freshness(read, reply.index, reads, judge);
                }
            }
            answer => self.judge_result_of_entry(request, answer, judge),
        }
    }

    /// Checks that the answer to a request that has gone through the log is the result of a committed entry.
    fn judge_result_of_entry(&self, request: RequestId, answer: &StoreAnswer, judge: &mut RaftJudge) {
        // The model follows only one log, so it does not know the results of a log that has diverged from that one.
        if judge.cluster.has_diverged() {
            return;
        }

        let RequestId { session, sequence } = request;
        require!(
            judge.step,
            REPLIES,
            self.model.has_answer(request, answer),
            "gave request {sequence} of session {session} a result that no committed entry of that request has"
        );
    }

    /// A read must return the value that the committed log yields at the index of the reply.
    fn judge_value(&self, key: u32, value: Option<&Value>, index: Index, judge: &mut RaftJudge) {
        // If nodes have committed different logs, the model knows only the first, which may end before `index`.
        if judge.cluster.has_diverged() && !self.model.has_applied(index) {
            return;
        }

        // The check is the same in all modes. Only the lemma that a mismatch violates differs.
        let is_local = matches!(self.settings.reads, Reads::Leader | Reads::Follower);
        let lemma = if is_local { &PREFIX_READS } else { &REPLIES };

        let returned = Outline::new(value);
        let expected = self.model.value_at(key, index);
        require!(
            judge.step,
            *lemma,
            returned == expected,
            "returned {returned} for key {key} at index {index} of the log, where the log that was committed first yields {expected}"
        );
    }

    /// Checks that a read which was answered at the log index `index` is as recent as the mode promises. Local reads
    /// without a session index promise no recency.
    fn judge_freshness(&self, read: &Read, index: Index, reads: &PendingReads, judge: &mut RaftJudge) {
        let is_linearizable = matches!(self.settings.reads, Reads::Index | Reads::Lease);
        if is_linearizable {
            // A follower relies on its leader's answer. Without such an answer, the node must itself be the leader,
            // confirmed by a heartbeat round or a lease.
            if !reads.has_leader_confirmed(read) {
                judge.judge_confirmation(read.arrival);
            }
            // The read must include every entry that was committed when it arrived.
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
