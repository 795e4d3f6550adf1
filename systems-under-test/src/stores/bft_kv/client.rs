//! The client's defence against lying nodes: it believes an answer once enough nodes have given the same one.

use litemap::LiteMap;

use crate::consensus::pbft::{Size, digest};
use crate::consensus::raft::Index;
use crate::runtime::process::NodeId;
use crate::stores::store::client::{Heard, Trust};
use crate::stores::store::message::{Request, StoreAnswer, StoreOperation};

use super::message::Packet;
use super::{Bug, Reads};

/// Counts equal answers.
#[derive(Clone, Hash)]
pub struct EqualAnswers {
    size: Size,
    reads: Reads,
    bug: Option<Bug>,
    /// The session and number of the current request.
    request: Option<(u64, u64)>,
    /// True if the nodes answer the request from their own states.
    is_query: bool,
    /// The answer of each node to the current request. For a read that bypasses agreement, it includes the index of the
    /// write that the value comes from.
    answers: LiteMap<NodeId, (Index, StoreAnswer)>,
}

impl EqualAnswers {
    /// Creates the defence of a client in a cluster of this size.
    pub fn new(size: Size, reads: Reads, bug: Option<Bug>) -> EqualAnswers {
        EqualAnswers { size, reads, bug, request: None, is_query: false, answers: LiteMap::new() }
    }

    /// The number of equal replies that prove a result. Of f + 1 nodes, one is correct.
    ///
    /// Reads that bypass agreement need more: a quorum must have executed a write before the client reports it, and a
    /// quorum must agree on a read, so that some correct node has done both (§5.1.3).
    fn needed(&self, bug: Option<Bug>) -> usize {
        let (few, quorum) = (self.size.faulty() + 1, self.size.quorum());
        match (self.reads, bug) {
            (Reads::Ordered, _) => few,
            (Reads::Direct, Some(Bug::FirstAnswerBelieved)) => 1,
            (Reads::Direct, Some(Bug::FewAnswersToReads)) if self.is_query => few,
            (Reads::Direct, Some(Bug::FewAnswersToWrites)) if !self.is_query => few,
            (Reads::Direct, _) => quorum,
        }
    }
}

impl Trust<Packet> for EqualAnswers {
    /// Sends a request to one node, which forwards it to the primary. A repeated request goes to all nodes, so that
    /// they suspect the primary if nothing happens (§4.1), and a read that bypasses agreement to all nodes at once.
    fn ask(&mut self, node: NodeId, request: Request) -> Vec<(NodeId, Packet)> {
        let is_first = self.request.replace((request.session, request.sequence)) != self.request;
        let is_read = matches!(request.operation, StoreOperation::Read { .. });
        let was_query = std::mem::replace(&mut self.is_query, is_first && is_read && self.reads == Reads::Direct);
        if is_first {
            tracing::info!(event = "request-sent", request = digest(&request));
        }
        if is_first || was_query {
            self.answers.clear();
        }
        match (self.is_query, is_first) {
            (true, _) => (0..self.size.0).map(|node| (node, Packet::Query(request.clone()))).collect(),
            (false, true) => vec![(node, Packet::Request(request))],
            (false, false) => (0..self.size.0).map(|node| (node, Packet::Request(request.clone()))).collect(),
        }
    }

    /// Believes the name in the reply. Clients call [`Trust::hear_from`] instead.
    fn hear(&mut self, packet: Packet) -> Heard {
        let (Packet::Reply(reply) | Packet::QueryReply(reply)) = &packet else { return Heard::TooLittle };
        self.hear_from(reply.node, packet)
    }

    fn hear_from(&mut self, sender: NodeId, packet: Packet) -> Heard {
        let (reply, is_query) = match packet {
            Packet::Reply(reply) => (reply, false),
            Packet::QueryReply(reply) => (reply, true),
            _ => return Heard::TooLittle,
        };
        if self.request != Some((reply.session, reply.sequence)) || self.is_query != is_query {
            return Heard::TooLittle;
        }
        // The network guarantees the sender, but not the name in the reply.
        if reply.node != sender {
            if self.bug != Some(Bug::AnswersCountedByName) {
                return Heard::TooLittle;
            }
            tracing::info!(event = "defect-bit");
        }
        let answer = (if is_query { reply.index } else { 0 }, reply.answer.clone());
        self.answers.insert(reply.node, answer.clone());
        let equal = |answer: &(Index, StoreAnswer)| self.answers.values().filter(|other| *other == answer).count();
        let count = equal(&answer);
        if count >= self.needed(self.bug) {
            tracing::info!(event = "answer-believed", answers = count, needed = self.needed(None));
            if count < self.needed(None) {
                tracing::info!(event = "defect-bit");
            }
            return Heard::Reply(reply);
        }
        let missing = usize::from(self.size.0) - self.answers.len();
        let most = self.answers.values().map(equal).max().unwrap_or(0);
        // An ordered request has one result, so equal answers still arrive.
        if is_query && most + missing < self.needed(self.bug) { Heard::Contradiction } else { Heard::TooLittle }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::store::message::{Reply, Value};

    const READ: Request = Request { session: 1, sequence: 2, operation: StoreOperation::Read { key: 0 }, at_least: 0 };

    fn reply(node: NodeId, value: i64) -> Reply {
        let answer = StoreAnswer::Done(Some(Value::Int(value)));
        Reply { session: 1, sequence: 2, node, term: 0, leads: false, index: 9, answer }
    }

    #[test]
    fn section_4_1_a_client_waits_for_f_plus_1_equal_answers() {
        let mut answers = EqualAnswers::new(Size(4), Reads::Ordered, None);
        assert_eq!(answers.ask(3, READ), [(3, Packet::Request(READ))]);
        assert_eq!(answers.ask(2, READ).len(), 4, "a repeated request goes to all nodes");
        for (node, value) in [(0, 5), (0, 5), (1, 6)] {
            assert_eq!(answers.hear(Packet::Reply(reply(node, value))), Heard::TooLittle);
        }
        assert_eq!(answers.hear(Packet::Reply(reply(2, 5))), Heard::Reply(reply(2, 5)));
    }

    #[test]
    fn section_5_1_3_a_read_that_skips_the_order_needs_a_quorum_of_equal_answers() {
        let mut answers = EqualAnswers::new(Size(4), Reads::Direct, None);
        assert_eq!(answers.ask(3, READ).len(), 4);
        assert_eq!(answers.hear(Packet::QueryReply(reply(0, 5))), Heard::TooLittle);
        assert_eq!(answers.hear(Packet::QueryReply(reply(1, 6))), Heard::TooLittle);
        assert_eq!(answers.hear(Packet::QueryReply(reply(2, 5))), Heard::TooLittle);
        assert_eq!(answers.hear(Packet::QueryReply(reply(3, 6))), Heard::Contradiction);
        assert_eq!(answers.ask(0, READ)[0].1, Packet::Request(READ), "the client falls back to an ordered read");
        assert_eq!(
            answers.hear(Packet::QueryReply(reply(2, 6))),
            Heard::TooLittle,
            "answers to the query no longer count"
        );
    }
}
