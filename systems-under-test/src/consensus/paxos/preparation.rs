//! Phase 1 (PMS §2.2), once for all slots (PMS §3).
//!
//! ```text
//!   slot                      7     8      9     10    11 …
//!   votes of this node        a₃    –      c₃    –
//!   votes of another node     b₅    –      c₃    d₅             the small numbers are ballots
//!   the new leader proposes   b     no-op  c     d     new commands
//! ```
//!
//! A value may be chosen if one of the promising nodes voted for it. The one with the highest ballot is safe.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    Bug, Command, ELECTION_TIMEOUT, Message, NodeId, Output, Paxos, PaxosEvent, Proposals, Record, Role, Slot, Value,
    Vote,
};

/// The promises that a candidate has received, in the order of their arrival.
#[derive(Clone, Debug, Hash)]
pub(super) struct Preparation<C> {
    promises: Vec<Promise<C>>,
    /// True once the candidate's own promise is durable. A node that is the only member could otherwise propose a
    /// value, lose power, and propose another one in the same ballot.
    pub is_durable: bool,
}

/// A node's answer to phase 1.
#[derive(Clone, Debug, Hash)]
struct Promise<C> {
    from: NodeId,
    learned: Slot,
    votes: Vec<(Slot, Vote<C>)>,
}

impl<C: Command> Paxos<C> {
    /// Starts phase 1 with a ballot that is higher than any known one.
    pub(super) fn stand(&mut self, now: Duration, out: &mut Vec<Output<C>>) {
        let (me, nodes) = (u64::from(self.me), u64::from(self.nodes));
        let known = self.memory.promised.max(self.seen);
        let ballot = known + 1 + (me + nodes - (known + 1) % nodes) % nodes;
        // The candidate must remember the ballot, so that it never uses it again (PMS §2.5).
        self.write(Record::Promise(ballot), out);
        self.election.ballot_began();
        self.role = Role::Candidate(Preparation { promises: Vec::new(), is_durable: false });
        // Slow disks delay the answers. Without any, another node may have a higher ballot.
        self.election.reset(now + 2 * ELECTION_TIMEOUT);
        out.push(Output::Tell(PaxosEvent::Stands(ballot)));
        self.ask_for_promises(out);
    }

    pub(super) fn ask_for_promises(&self, out: &mut Vec<Output<C>>) {
        let (ballot, after) = (self.memory.promised, self.memory.learned);
        self.broadcast(&Message::Prepare { ballot, after }, out);
    }

    /// The answer to a candidate that knows all values up to `after`. It contains no votes for slots whose values this node
    /// has learned, because the candidate must learn them first.
    pub(super) fn promise(&self, after: Slot) -> Message<C> {
        let learned = self.memory.learned;
        let votes = self.memory.votes_after(learned.max(after)).collect();
        Message::Promise { ballot: self.memory.promised, learned, votes }
    }

    pub(super) fn count_promise(
        &mut self,
        from: NodeId,
        learned: Slot,
        votes: Vec<(Slot, Vote<C>)>,
        out: &mut Vec<Output<C>>,
    ) {
        let Role::Candidate(Preparation { promises, .. }) = &mut self.role else { return };
        promises.retain(|promise| promise.from != from);
        promises.push(Promise { from, learned, votes });
        if learned > self.memory.learned {
            self.ahead = (learned, from);
            self.catch_up(out);
        }
        self.lead_if_prepared(out);
    }

    /// Becomes the leader if a quorum has promised. Promises of nodes that know more chosen values do not count until this
    /// node has learned them, too.
    pub(super) fn lead_if_prepared(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Candidate(Preparation { promises, is_durable: true }) = &self.role else { return };
        let learned = self.memory.learned;
        let counted: Vec<&Promise<C>> = promises.iter().filter(|promise| promise.learned <= learned).collect();
        let nodes = counted.iter().map(|promise| promise.from).chain([self.me]);
        if !self.is_quorum(nodes.clone()) {
            return;
        }
        if !self.is_majority(nodes) {
            out.push(Output::Tell(PaxosEvent::DefectTriggered));
        }
        let mine = self.memory.votes_after(learned);
        let others = counted.into_iter().flat_map(|promise| promise.votes.iter().cloned());
        let (mut found, defect_triggered) = self.safe_values(mine.chain(others.filter(|(slot, _)| *slot > learned)));
        out.extend(defect_triggered.then_some(Output::Tell(PaxosEvent::DefectTriggered)));
        // No value can be chosen after a change of the members before that is chosen itself.
        let change = found.iter().find(|(_, vote)| matches!(vote.value, Value::Members(_)));
        let end = change.or(found.last_key_value()).map_or(learned, |(slot, _)| *slot);
        self.role = Role::Leader(Proposals::after(end));
        self.election.ballot_won();
        out.push(Output::Tell(PaxosEvent::Leads(self.memory.promised, end)));
        for slot in learned + 1..=end {
            let value = match found.remove(&slot) {
                Some(vote) => {
                    out.push(Output::Tell(PaxosEvent::Adopts(slot)));
                    vote.value
                }
                None if self.bug == Some(Bug::SkipsGaps) => {
                    // Planted defect: a node that did not promise may have a vote for this slot.
                    out.push(Output::Tell(PaxosEvent::DefectTriggered));
                    continue;
                }
                None => {
                    out.push(Output::Tell(PaxosEvent::FillsGap(slot)));
                    Value::Nothing
                }
            };
            self.propose_at(slot, value, out);
        }
        self.send_heartbeat(out);
    }

    /// The value with the highest ballot for each slot (P2c in PMS §2.2). Returns true if a planted defect chose another
    /// one.
    fn safe_values(&self, votes: impl Iterator<Item = (Slot, Vote<C>)>) -> (BTreeMap<Slot, Vote<C>>, bool) {
        let mut highest: BTreeMap<Slot, Vote<C>> = BTreeMap::new();
        let mut defect_triggered = false;
        for (slot, vote) in votes {
            match highest.get(&slot) {
                Some(known) if known.ballot >= vote.ballot => {
                    if self.bug != Some(Bug::LastReportWins) {
                        continue;
                    }
                    defect_triggered |= known.value != vote.value;
                }
                _ => {}
            }
            highest.insert(slot, vote);
        }
        (highest, defect_triggered)
    }
}
