//! Learning chosen values (PMS §2.3), and catching up with nodes that know more (PML §4.2, §5.5).
//!
//! A leader learns which values are chosen by counting votes, and tells the others up to which slot it knows all
//! values. A follower that voted for these values in the same ballot knows them, too. It fetches all others.

use std::time::Duration;

use super::{Ballot, Command, Message, NodeId, Output, Paxos, PaxosEvent, Record, Role, Slot, Snapshot, Vote};
use crate::runtime::decide;

/// The largest number of values in a message.
const BATCH: Slot = 64;
/// The number of values before a snapshot that are kept for other nodes.
const KEPT: Slot = 32;

impl<C: Command> Paxos<C> {
    /// Learns the values that the leader knows and for which this node has voted in the leader's ballot. A vote of an older
    /// ballot may be for another value.
    pub(super) fn learn_from_votes(&mut self, leader: NodeId, ballot: Ballot, learned: Slot, out: &mut Vec<Output<C>>) {
        let has_voted = |slot: &Slot| self.memory.votes.get(slot).is_some_and(|vote| vote.ballot == ballot);
        if let Some(known) = (self.memory.learned + 1..=learned).take_while(has_voted).last() {
            self.write(Record::Learned(known), out);
        }
        self.ahead = (learned, leader);
    }

    /// Asks for values that another node knows.
    pub(super) fn catch_up(&self, out: &mut Vec<Output<C>>) {
        let ((known, node), after) = (self.ahead, self.memory.learned);
        if known > after && !self.leads() {
            decide::here();
            out.push(Output::Send(node, Message::Fetch { after }));
        }
    }

    pub(super) fn send_chosen(&self, to: NodeId, after: Slot, out: &mut Vec<Output<C>>) {
        let memory = &self.memory;
        let upto = memory.learned.min(after + self.tuning.entries_in_flight(BATCH));
        let message = match &memory.snapshot {
            _ if after >= memory.learned => return,
            Some(snapshot) if after < memory.base => Message::State(snapshot.clone()),
            _ => {
                let votes = memory.votes_after(after).take_while(|(slot, _)| *slot <= upto).collect();
                Message::Chosen { after, upto, votes }
            }
        };
        decide::here();
        out.push(Output::Send(to, message));
    }

    /// Learns values from another node.
    pub(super) fn learn(
        &mut self,
        after: Slot,
        upto: Slot,
        votes: Vec<(Slot, Vote<C>)>,
        now: Duration,
        out: &mut Vec<Output<C>>,
    ) {
        let learned = self.memory.learned;
        let ballot = votes.iter().map(|(_, vote)| vote.ballot).max().unwrap_or(0);
        if !(after..upto).contains(&learned) || !self.may_learn_from_others(ballot, now, out) {
            return;
        }
        for (slot, vote) in votes.into_iter().filter(|(slot, _)| *slot > learned) {
            self.write(Record::Vote(slot, vote), out);
        }
        self.write(Record::Learned(upto), out);
        self.catch_up(out);
        self.lead_if_prepared(out);
    }

    /// Replaces all values up to a slot with the state after them.
    pub(super) fn install(&mut self, snapshot: Snapshot, now: Duration, out: &mut Vec<Output<C>>) {
        let slot = snapshot.slot;
        if slot <= self.memory.learned || !self.may_learn_from_others(snapshot.ballot, now, out) {
            return;
        }
        self.write(Record::Snapshot(snapshot, slot), out);
        out.push(Output::Tell(PaxosEvent::Installs(slot)));
        self.catch_up(out);
        self.lead_if_prepared(out);
    }

    /// Joins the ballot in which values were chosen, so that this node cannot accept other values in a lower one.
    /// Returns false for a leader, which must not learn values of a higher ballot: it would announce them as chosen,
    /// and its followers would assume that these are the values for which they voted in the leader's ballot.
    fn may_learn_from_others(&mut self, ballot: Ballot, now: Duration, out: &mut Vec<Output<C>>) -> bool {
        if matches!(self.role, Role::Leader(_)) {
            return false;
        }
        if ballot > self.memory.promised {
            self.join(ballot, now, out);
        }
        true
    }

    /// Takes a snapshot of the state after all learned slots, and deletes older votes.
    pub(crate) fn compact(&mut self, state: Vec<u8>, out: &mut Vec<Output<C>>) {
        let (slot, ballot, members) = (self.memory.learned, self.memory.promised, self.memory.members.clone());
        let base = self.memory.base.max(slot.saturating_sub(KEPT));
        self.write(Record::Snapshot(Snapshot { slot, ballot, members, state }, base), out);
    }
}
