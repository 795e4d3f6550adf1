//! Derives from the messages which node has answered an operation. It is for clients that do not report that.
//!
//! ```text
//!   client  ──[ asks n1 ── "no leader" ── asks n2 ── result ]──     n2
//!   client  ──[ asks n1 and n2 ── one result ── another one ]──     unknown
//! ```
//!
//! If a connection has a task of its own, as with HTTP/2, its messages belong to no operation, or to the one that
//! opened it. Only their times then tell which operation they serve.

use std::collections::BTreeMap;

use shakedown_simulator::run::runner::{MILLISECOND, Passage};
use shakedown_simulator::simulation::host::Host;

/// A client handles a message in the same step or in the next one.
const AT_ONCE: u64 = 2 * MILLISECOND;

/// The times of an operation, in nanoseconds.
#[derive(Clone, Copy)]
pub(super) struct Period {
    pub operation: u64,
    pub invoked: u64,
    /// `u64::MAX` if it never ended.
    pub completed: u64,
}

/// A message between a client and a node.
pub(super) struct Message {
    pub node: Host,
    sent: u64,
    pub arrived: u64,
    /// The operation for which it was sent, unless that had ended before its arrival.
    operation: Option<u64>,
}

/// The traffic of the clients. Each list is in order of time.
pub(super) struct Answers {
    requests: Vec<Message>,
    replies: Vec<Message>,
    invocations: Vec<u64>,
    completions: Vec<u64>,
}

impl Answers {
    /// The hosts below `nodes` are nodes, and the others have the clients.
    pub(super) fn new(periods: &[Period], passages: &[Passage], nodes: usize) -> Answers {
        let ends = BTreeMap::from_iter(periods.iter().map(|period| (period.operation, period.completed)));
        let message = |node: Host, passage: &Passage| {
            let arrived = passage.arrived? * MILLISECOND;
            let operation = passage.cause.and_then(|cause| cause.root.operation_index());
            let operation = operation.filter(|index| ends.get(index).is_some_and(|end| arrived <= *end));
            Some(Message { node, sent: passage.sent * MILLISECOND, arrived, operation })
        };

        let mut requests: Vec<Message> = Vec::new();
        let mut replies: Vec<Message> = Vec::new();
        for passage in passages {
            let has_content = passage.bytes > 0 || passage.cause.is_some();
            match (passage.from < nodes, passage.to < nodes) {
                (false, true) => requests.extend(message(passage.to, passage)),
                (true, false) if has_content => replies.extend(message(passage.from, passage)),
                _ => {}
            }
        }
        requests.sort_by_key(|request| request.arrived);
        replies.sort_by_key(|reply| reply.arrived);

        let mut invocations = Vec::from_iter(periods.iter().map(|period| period.invoked));
        let mut completions = Vec::from_iter(periods.iter().map(|period| period.completed));
        invocations.sort_unstable();
        completions.sort_unstable();
        Answers { requests, replies, invocations, completions }
    }

    /// The reply that has completed an operation. Returns `None` if its result may have another source.
    pub(super) fn last_reply(&self, period: Period) -> Option<&Message> {
        let is_own = |reply: &Message| reply.operation == Some(period.operation);
        let during = arrivals(&self.replies, period.invoked, period.completed);
        let replies = during.iter().filter(|reply| is_own(reply) || reply.operation.is_none());

        let last = replies.clone().max_by_key(|reply| (reply.arrived, is_own(reply)))?;
        if period.completed - last.arrived > AT_ONCE {
            return None;
        }

        let rivals =
            Vec::from_iter(replies.filter(|reply| reply.node != last.node && (is_own(reply) || !is_own(last))));
        match (is_own(last), rivals.is_empty()) {
            (true, true) => return Some(last),
            // The last reply may be that to another client.
            (false, false) if self.open_operations(last.arrived) > 1 => return None,
            _ => {}
        }

        // A client that fails over has heard from the other nodes before it asks the last one.
        let requests = arrivals(&self.requests, period.invoked, last.sent);
        let asked = requests.iter().filter(|request| request.node == last.node).map(|request| request.sent).max()?;
        let was_heard = |node: Host| rivals.iter().any(|rival| rival.node == node && rival.arrived <= asked);
        rivals.iter().all(|rival| rival.arrived < last.arrived && was_heard(rival.node)).then_some(last)
    }

    fn open_operations(&self, time: u64) -> usize {
        self.invocations.partition_point(|at| *at < time) - self.completions.partition_point(|at| *at < time)
    }
}

/// The messages that arrived after the first time, and no later than the second.
fn arrivals(messages: &[Message], after: u64, until: u64) -> &[Message] {
    let later = &messages[messages.partition_point(|message| message.arrived <= after)..];
    &later[..later.partition_point(|message| message.arrived <= until)]
}

#[cfg(test)]
mod tests {
    use shakedown_results::record::spans::{SpanContext, SpanId};

    use super::*;

    const CLIENTS: Host = 3;

    /// A request and its reply, which take 2 ms each.
    fn exchange(node: Host, sent: u64, operation: Option<u64>) -> [Passage; 2] {
        let cause = operation.map(|index| SpanContext::root(SpanId::operation(index)));
        let passage =
            |from: Host, to: Host, sent: u64| Passage { from, to, sent, arrived: Some(sent + 2), bytes: 8, cause };
        [passage(CLIENTS, node, sent), passage(node, CLIENTS, sent + 2)]
    }

    /// The node that answered operation 1, which lasts from 10 to 18 ms. Operation 0 begins at 0 ms.
    fn answerer(exchanges: [[Passage; 2]; 2], end_of_first: u64) -> Option<Host> {
        let first = Period { operation: 0, invoked: 0, completed: end_of_first * MILLISECOND };
        let second = Period { operation: 1, invoked: 10 * MILLISECOND, completed: 18 * MILLISECOND };
        let answers = Answers::new(&[first, second], exchanges.as_flattened(), CLIENTS);
        answers.last_reply(second).map(|reply| reply.node)
    }

    #[test]
    fn only_a_client_that_asks_in_turn_has_one_answerer() {
        for operation in [Some(1), Some(0), None] {
            let ask = |node: Host, sent: u64| exchange(node, sent, operation);
            assert_eq!(answerer([ask(0, 10), ask(1, 14)], 5), Some(1), "{operation:?}");
            assert_eq!(answerer([ask(0, 13), ask(1, 14)], 5), None, "both at once, {operation:?}");
            assert_eq!(answerer([ask(0, 10), ask(0, 11)], 5), None, "it kept working, {operation:?}");
        }
    }

    #[test]
    fn the_reply_to_another_client_is_no_answer() {
        let beside_another = |own, other| answerer([exchange(0, 10, own), exchange(1, 14, other)], 20);
        assert_eq!(beside_another(Some(1), Some(1)), Some(1));
        assert_eq!(beside_another(Some(1), Some(0)), None);
        assert_eq!(beside_another(None, None), None);
    }
}
