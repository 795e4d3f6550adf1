//! Helpers with which the tests of this module drive a node.

use std::time::Duration;

use super::*;

/// A time long after the start.
pub(crate) const NOW: Duration = Duration::from_secs(1);

/// A node whose log entries have no content.
pub(crate) type Node = Raft<()>;

/// A time at which both clocks agree.
pub(crate) fn at(now: Duration) -> Time {
    Time { now, wall: now }
}

pub(crate) fn entry(term: Term) -> Entry<()> {
    Entry { term, payload: Payload::Nothing }
}

/// The initial state of a node in a three-node cluster. `terms` are the terms of its log entries.
pub(crate) fn start(me: NodeId, term: Term, terms: &[Term]) -> Start<()> {
    Start {
        me,
        nodes: 3,
        state: HardState { term, ..HardState::default() },
        snapshot: None,
        log: Log::new(terms.iter().map(|&term| entry(term)).collect()),
        is_joining: false,
        lease: false,
        bug: None,
        seed: 0,
    }
}

/// A node in a three-node cluster. `terms` are the terms of its log entries.
pub(crate) fn node(me: NodeId, term: Term, terms: &[Term], bug: Option<Bug>) -> Node {
    Raft::new(Start { bug, ..start(me, term, terms) }, Time::default())
}

/// Delivers a message and returns the node's outputs.
pub(crate) fn deliver(raft: &mut Node, from: NodeId, term: Term, body: Body<()>) -> Vec<Output<()>> {
    let mut out = Vec::new();
    raft.receive(from, Message { term, body }, at(NOW), &mut out);
    out
}

/// An append with entries of these terms.
pub(crate) fn append(previous: (Index, Term), entries: &[Term], commit: Index) -> Body<()> {
    let entries = entries.iter().map(|&term| entry(term)).collect();
    Body::Append { previous_index: previous.0, previous_term: previous.1, entries, commit, round: 1, life: 0 }
}

/// A successful response to an append.
pub(crate) fn matched(index: Index, round: u64) -> Body<()> {
    Body::Matched { index, round: round.max(1), life: 0 }
}

/// The last message sent.
pub(crate) fn answer(out: &[Output<()>]) -> Option<&Body<()>> {
    out.iter().rev().find_map(|output| match output {
        Output::Send(_, message) => Some(&message.body),
        _ => None,
    })
}

/// Node 0, elected in term 5.
pub(crate) fn elected(terms: &[Term]) -> Node {
    elected_with(terms, None)
}

/// Node 0 with a planted defect, elected in term 5.
pub(crate) fn elected_with(terms: &[Term], bug: Option<Bug>) -> Node {
    let mut raft = node(0, 4, terms, bug);
    elect(&mut raft);
    raft
}

/// Elects node 0 in term 5.
pub(crate) fn elect(raft: &mut Node) {
    raft.tick(at(NOW), &mut Vec::new());
    deliver(raft, 1, 4, Body::PreVote { proposed: 5, granted: true });
    deliver(raft, 1, 5, Body::Vote { granted: true, life: 0 });
    assert!(raft.leads());
}
