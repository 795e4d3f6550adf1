//! The lies of a faulty node. A twin only contradicts itself; a liar also sends what no correct process would.

use crate::consensus::pbft::{Batch, Message, Proposal, Sequence, View};
use crate::runtime::process::NodeId;
use crate::stores::store::message::{Reply, Request, StoreAnswer, StoreOperation, Value};

use super::message::ClientRequest;

/// The number of batches before the beginning of a view that a lying primary tries to replace.
const REPLACED: Sequence = 16;

/// Answers a read with a value that nobody wrote, once in the name of each node.
pub(crate) fn false_replies(request: &Request, nodes: NodeId) -> Vec<Reply> {
    let Request { session, sequence, operation: StoreOperation::Read { .. }, .. } = *request else { return Vec::new() };
    let answer = StoreAnswer::Done(Some(Value::Int(-1)));
    let reply = |node| Reply { session, sequence, node, term: 0, leads: false, index: 0, answer: answer.clone() };
    (0..nodes).map(reply).collect()
}

/// Repeats a client's operation as the next one of its session. The liar can sign it only with its own name.
pub(crate) fn forged(request: &Request, own_name: &str) -> ClientRequest {
    let request = Request { sequence: request.sequence + 1, ..request.clone() };
    ClientRequest { host: own_name.to_owned(), port: 0, request }
}

/// Proposes and commits empty batches for numbers that were decided before the view, which began after `base`.
pub(crate) fn replaced_past(view: View, base: Sequence) -> Vec<Message<ClientRequest>> {
    let replace = |sequence| {
        let proposal = Proposal { view, sequence, batch: Batch::default() };
        [Message::Commit(proposal.vote()), Message::PrePrepare(proposal)]
    };
    (base.saturating_sub(REPLACED) + 1..=base).flat_map(replace).collect()
}
