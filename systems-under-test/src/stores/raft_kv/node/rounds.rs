//! Keeps reads from waiting for a disk. A round of heartbeats only has to confirm the leader's term (thesis §6.4), but
//! its answer also acknowledges entries, which may not be durable yet. So a follower first answers with the index that it
//! has acknowledged before.

use crate::consensus::raft::{Body, Index, Message, Term};

/// The greatest index and heartbeat round that this process has acknowledged in a term.
#[derive(Clone, Copy, Default)]
pub(super) struct SentAcks {
    term: Term,
    index: Index,
    round: u64,
}

impl SentAcks {
    /// Records a message that has left the node, if it is an acknowledgement (`Matched`).
    pub(crate) fn note<C>(&mut self, sent: &Message<C>) {
        let Body::Matched { index, round, .. } = sent.body else { return };

        if sent.term == self.term {
            self.index = self.index.max(index);
            self.round = self.round.max(round);
        } else {
            *self = SentAcks { term: sent.term, index, round };
        }
    }

    /// True if the message need not wait for a sync: it is about a read, or acknowledges only entries that this process
    /// has already acknowledged in the same term.
    pub(crate) fn can_skip_sync<C>(&self, message: &Message<C>) -> bool {
        match message.body {
            Body::AskReadIndex { .. } | Body::ReadIndex { .. } => true,
            Body::Matched { index, .. } => message.term == self.term && index <= self.index,
            _ => false,
        }
    }

    /// `waiting` is held back until a sync. If it acknowledges a new heartbeat round, returns a copy that can leave
    /// without that sync, because the copy has the index that was acknowledged before.
    pub(crate) fn early_answer<C>(&self, waiting: &Message<C>) -> Option<Message<C>> {
        let Body::Matched { round, life, .. } = waiting.body else { return None };

        // An index that was acknowledged in another term says nothing about this leader's log.
        let is_same_term = waiting.term == self.term;
        let is_new_round = round > self.round;
        if !is_same_term || !is_new_round {
            return None;
        }
        Some(Message { term: self.term, body: Body::Matched { index: self.index, round, life } })
    }
}
