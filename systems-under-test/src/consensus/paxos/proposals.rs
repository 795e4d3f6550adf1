//! Phase 2 (PMS §2.2), once for each slot. A leader proposes a value for the next slot without waiting for earlier ones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Ballot, Command, Members, Message, NodeId, Output, Paxos, PaxosEvent, Record, Role, Slot, Value, Vote};
use crate::runtime::decide;
use crate::system::limit;

/// The time after which a proposal is sent again to nodes that have not accepted it.
pub(crate) const RESEND: Duration = Duration::from_millis(60);
/// The largest number of proposals in a message.
const BATCH: usize = 64;

/// The proposals of a leader that may not be chosen yet.
#[derive(Clone, Debug, Hash)]
pub(super) struct Proposals {
    /// The last slot with a value of an earlier leader.
    pub found: Slot,
    next: Slot,
    /// True if the last proposal changes the members. They decide about the next slot.
    is_complete: bool,
    open: BTreeMap<Slot, Proposal>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Proposal {
    accepted_by: BTreeSet<NodeId>,
    sent: Option<Duration>,
}

impl Proposals {
    /// No proposals yet. Earlier leaders may have proposed values up to this slot.
    pub(crate) fn after(slot: Slot) -> Proposals {
        Proposals { found: slot, next: slot + 1, is_complete: false, open: BTreeMap::new() }
    }
}

impl<C: Command> Paxos<C> {
    /// Proposes a command for the next slot, and returns the slot. Returns `None` if this node does not lead, or the
    /// members are changing.
    pub(crate) fn propose(&mut self, command: C, out: &mut Vec<Output<C>>) -> Option<Slot> {
        self.propose_next(Value::Command(command), out)
    }

    /// Proposes other members. They decide about all slots after this one.
    pub(crate) fn change_members(&mut self, members: Members, out: &mut Vec<Output<C>>) {
        self.propose_next(Value::Members(members), out);
    }

    fn propose_next(&mut self, value: Value<C>, out: &mut Vec<Output<C>>) -> Option<Slot> {
        let Role::Leader(proposals) = &mut self.role else { return None };
        if proposals.is_complete {
            return None;
        }
        let slot = proposals.next;
        proposals.next += 1;
        self.propose_at(slot, value, out);
        Some(slot)
    }

    /// Votes for a value of its own ballot. [`Paxos::settle`] sends it to the others.
    pub(super) fn propose_at(&mut self, slot: Slot, value: Value<C>, out: &mut Vec<Output<C>>) {
        let Role::Leader(proposals) = &mut self.role else { return };
        proposals.open.insert(slot, Proposal::default());
        proposals.is_complete = matches!(value, Value::Members(_));
        self.write(Record::Vote(slot, Vote { ballot: self.memory.promised, value }), out);
    }

    /// Sends new proposals, and repeats those without an answer. Call it once after each batch of inputs.
    pub(crate) fn settle(&mut self, now: Duration, out: &mut Vec<Output<C>>) {
        let Role::Leader(proposals) = &self.role else { return };
        if proposals.is_complete && proposals.open.is_empty() {
            return self.hand_over(now, out);
        }
        let is_due = |proposal: &Proposal| proposal.sent.is_none_or(|sent| now >= sent + RESEND);
        let (ballot, learned) = (self.memory.promised, self.memory.learned);
        for peer in self.peers() {
            let due = proposals.open.iter().filter(|(_, open)| is_due(open) && !open.accepted_by.contains(&peer));
            let value = |slot: &Slot| Some((*slot, self.memory.votes.get(slot)?.value.clone()));
            let due: Vec<(Slot, Value<C>)> = due.filter_map(|(slot, _)| value(slot)).collect();
            for proposals in due.chunks(limit("batch", BATCH)) {
                let message = Message::Accept { ballot, proposals: proposals.to_vec(), learned };
                decide::here();
                out.push(Output::Send(peer, message));
            }
        }
        if let Role::Leader(proposals) = &mut self.role {
            proposals.open.values_mut().filter(|open| is_due(open)).for_each(|open| open.sent = Some(now));
        }
    }

    /// Ends the ballot after the members have changed. The new ones may have joined a higher ballot, so that phase 1 is
    /// needed again.
    fn hand_over(&mut self, now: Duration, out: &mut Vec<Output<C>>) {
        out.push(Output::Tell(PaxosEvent::ChangesMembers));
        self.send_heartbeat(out);
        if self.members().contains(&self.me) { self.stand(now, out) } else { self.follow(now, out) }
    }

    pub(super) fn send_heartbeat(&self, out: &mut Vec<Output<C>>) {
        let (ballot, learned) = (self.memory.promised, self.memory.learned);
        self.broadcast(&Message::Accept { ballot, proposals: Vec::new(), learned }, out);
    }

    /// Accepts proposals of the ballot that this node has joined (phase 2b).
    pub(super) fn vote(
        &mut self,
        leader: NodeId,
        ballot: Ballot,
        proposals: Vec<(Slot, Value<C>)>,
        out: &mut Vec<Output<C>>,
    ) {
        if proposals.is_empty() {
            return;
        }
        let slots = proposals.iter().map(|(slot, _)| *slot).collect();
        for (slot, value) in proposals {
            let is_repeated = self.memory.votes.get(&slot).is_some_and(|vote| vote.ballot == ballot);
            // The values up to the base were chosen, so that no ballot can propose others.
            if slot > self.memory.base && !is_repeated {
                self.write(Record::Vote(slot, Vote { ballot, value }), out);
            }
        }
        decide::here();
        out.push(Output::Send(leader, Message::Accepted { ballot, slots }));
    }

    /// Reports that all records written so far are durable, so that the node's own promise and votes count.
    #[cfg(test)]
    pub(crate) fn synced(&mut self, out: &mut Vec<Output<C>>) {
        self.synced_up_to(Slot::MAX, out);
    }

    /// Reports that the records written so far are durable, except for the votes for later slots.
    pub(crate) fn synced_up_to(&mut self, slot: Slot, out: &mut Vec<Output<C>>) {
        match &mut self.role {
            Role::Candidate(preparation) => {
                preparation.is_durable = true;
                self.lead_if_prepared(out);
            }
            Role::Leader(proposals) => {
                proposals.open.range_mut(..=slot).for_each(|(_, open)| _ = open.accepted_by.insert(self.me));
                self.learn_from_quorums(out);
            }
            Role::Follower { .. } => {}
        }
    }

    pub(super) fn count_votes(&mut self, from: NodeId, slots: &[Slot], out: &mut Vec<Output<C>>) {
        let Role::Leader(proposals) = &mut self.role else { return };
        for slot in slots {
            if let Some(open) = proposals.open.get_mut(slot) {
                open.accepted_by.insert(from);
            }
        }
        self.learn_from_quorums(out);
    }

    /// A value is chosen once a quorum has accepted it in the same ballot. Values are learned in the order of their slots.
    fn learn_from_quorums(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader(proposals) = &self.role else { return };
        // Only a planted defect leaves out a slot.
        let is_chosen = |slot: &Slot| {
            let has_quorum = |open: &Proposal| self.is_quorum(open.accepted_by.iter().copied());
            *slot < proposals.next && proposals.open.get(slot).is_none_or(has_quorum)
        };
        let Some(learned) = (self.memory.learned + 1..).take_while(is_chosen).last() else { return };
        self.write(Record::Learned(learned), out);
        if let Role::Leader(proposals) = &mut self.role {
            proposals.open = proposals.open.split_off(&(learned + 1));
        }
    }
}
