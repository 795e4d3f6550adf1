//! Multi-Paxos as a pure state machine: nodes agree on one value for each slot of a log. Use [`Paxos`] to replicate
//! commands of any type; it does not interpret them.
//!
//! ```text
//!   this file    the state of a node, promises, and the dispatch of messages (PMS §2.2, §2.5)
//!   preparation  phase 1, once for all slots: a candidate collects promises, finds values that may be chosen, and
//!                fills gaps with no-ops (PMS §2.2, §3)
//!   proposals    phase 2, once for each slot: a leader proposes values and counts who accepted them; changes of
//!                the members (PMS §2.2, §3)
//!   learning     chosen values, snapshots, and how a node that lags behind gets them (PMS §2.3; PML §4.2, §5.5)
//!   election     when a node starts phase 1; the two ways to decide it (Omni-Paxos §2, §5.1)
//!   memory       what a node keeps on disk; one function changes it in a run and restores it at a restart (PMS §2.5)
//!   schedules    tests with random schedules
//!   message, output, bug
//! ```
//!
//! The rules come from Lamport, "Paxos Made Simple" (2001), here PMS; what a long log needs in addition from Chandra,
//! Griesemer & Redstone, "Paxos Made Live" (2007), here PML; and the election of a node that reaches a majority from
//! Ng, Haridi & Carbone, "Omni-Paxos" (2023). The module uses no clock, socket or disk: the driver passes the time in
//! and carries out the [`Output`]s. Records must be durable before any later message leaves the node (PMS §2.5). The
//! exception is [`Message::Accept`], which a leader sends while it writes its own vote (PML §4.2). The driver reports
//! with [`Paxos::synced`] that the records are durable.

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use std::collections::BTreeSet;
use std::time::Duration;

mod bug;
pub(crate) mod election;
mod learning;
mod memory;
mod message;
mod output;
mod preparation;
pub(crate) mod proposals;

pub(crate) use crate::runtime::process::NodeId;
pub(crate) use bug::Bug;
pub(crate) use election::CONTACT;
pub(crate) use memory::{Memory, Record};
pub(crate) use message::{Ballot, Members};
pub(crate) use message::{Message, Slot, Snapshot, Value, Vote};
pub(crate) use output::Output;
pub(crate) use output::PaxosEvent;

use election::Election;
use preparation::Preparation;
use proposals::Proposals;

/// The shortest time without a leader after which a node stands for election. The actual time is random, up to twice as
/// long, and grows if several ballots fail in a row.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// The interval at which leaders and candidates repeat their messages.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(30);

/// A command that can be replicated.
pub(crate) trait Command: Clone + PartialEq {}

impl<C: Clone + PartialEq> Command for C {}

/// The initial state of a node.
#[derive(Clone, Debug)]
pub(crate) struct Start<C> {
    /// The node.
    pub me: NodeId,
    /// The number of nodes.
    pub nodes: NodeId,
    /// The state found on the disk.
    pub memory: Memory<C>,
    /// True if only nodes that reach a majority stand for election and lead.
    pub needs_connection: bool,
    /// A planted defect.
    pub bug: Option<Bug>,
    /// The seed of the random election timeouts.
    pub seed: u64,
}

#[derive(Clone, Debug, Hash)]
enum Role<C> {
    /// Takes part in the ballot of another node, which is the leader once it has proposed something.
    Follower { leader: Option<NodeId> },
    /// Runs phase 1.
    Candidate(Preparation<C>),
    /// Runs phase 2.
    Leader(Proposals),
}

/// A node, which is proposer, acceptor and learner at once (PMS §2.5).
#[derive(Clone, Debug, Hash)]
pub(crate) struct Paxos<C> {
    me: NodeId,
    nodes: NodeId,
    memory: Memory<C>,
    role: Role<C>,
    election: Election,
    /// The greatest ballot that another node has mentioned.
    seen: Ballot,
    /// A node that knows more values than this one did, and the slot up to which it knows them.
    ahead: (Slot, NodeId),
    /// The time of the next heartbeat.
    beat: Duration,
    bug: Option<Bug>,
    pub(crate) tuning: Tuning,
}

impl<C: Command> Paxos<C> {
    /// Starts a node.
    pub(crate) fn new(start: Start<C>, now: Duration) -> Paxos<C> {
        let Start { me, nodes, memory, needs_connection, bug, seed } = start;
        Paxos {
            me,
            nodes,
            memory,
            role: Role::Follower { leader: None },
            election: Election::new(needs_connection, seed, now),
            seen: 0,
            ahead: (0, me),
            beat: now,
            bug,
            tuning: Tuning::default(),
        }
    }

    /// The state that is also on disk.
    pub(crate) fn memory(&self) -> &Memory<C> {
        &self.memory
    }

    /// Returns true if the node considers itself the leader.
    pub(crate) fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Returns true while values that this leader found in phase 1 may not be chosen yet.
    pub(crate) fn has_unfinished_values(&self) -> bool {
        matches!(&self.role, Role::Leader(proposals) if self.memory.learned < proposals.found)
    }

    /// The node that this node considers the leader.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        match self.role {
            Role::Follower { leader } => leader,
            Role::Candidate(_) => None,
            Role::Leader(_) => Some(self.me),
        }
    }

    /// The latest time at which [`Paxos::tick`] must be called next.
    pub(crate) fn deadline(&self) -> Duration {
        match self.role {
            Role::Follower { .. } | Role::Candidate(_) => self.beat.min(self.election.deadline()),
            Role::Leader(_) => self.beat,
        }
    }

    /// Handles expired timers.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output<C>>) {
        if now >= self.beat {
            self.beat = now + HEARTBEAT;
            match &self.role {
                Role::Candidate(_) => self.ask_for_promises(out),
                Role::Leader(_) => self.send_heartbeat(out),
                // The new members may not know yet that they are members, if the last heartbeat of the old leader was lost.
                Role::Follower { .. } if !self.members().contains(&self.me) && !self.election.hears_leader(now) => {
                    self.broadcast(&Message::Fetch { after: self.memory.learned }, out);
                }
                Role::Follower { .. } => {}
            }
            self.catch_up(out);
            if self.election.must_ping(now) {
                self.broadcast(&Message::Ping, out);
            }
        }
        let is_connected = self.election.reaches_majority(self.me, self.members(), now);
        if !matches!(self.role, Role::Follower { .. }) && !is_connected {
            out.push(Output::Tell(PaxosEvent::LosesMajority));
            self.follow(now, out);
        } else if !self.leads() && now >= self.election.deadline() {
            if self.election.may_stand(self.me, self.members(), now) {
                self.stand(now, out);
            } else {
                self.election.check_again(now);
            }
        }
    }

    /// Handles a message from another node.
    pub(crate) fn receive(&mut self, from: NodeId, message: Message<C>, now: Duration, out: &mut Vec<Output<C>>) {
        match message {
            Message::Prepare { ballot, .. } | Message::Accept { ballot, .. } if ballot < self.memory.promised => {
                let promised = self.memory.promised;
                decide::here();
                out.push(Output::Send(from, Message::Refusal { promised }));
            }
            Message::Prepare { ballot, after } => {
                self.join(ballot, now, out);
                decide::here();
                out.push(Output::Send(from, self.promise(after)));
            }
            Message::Promise { ballot, learned, votes } if ballot == self.memory.promised => {
                self.count_promise(from, learned, votes, out);
            }
            Message::Accept { ballot, proposals, learned } => {
                self.election.ballot_won();
                self.join(ballot, now, out);
                self.role = Role::Follower { leader: Some(from) };
                self.vote(from, ballot, proposals, out);
                self.learn_from_votes(from, ballot, learned, out);
            }
            Message::Accepted { ballot, slots } if ballot == self.memory.promised => {
                self.count_votes(from, &slots, out);
            }
            // The sender has a greater ballot, and does not know that this one ended.
            Message::Promise { .. } | Message::Accepted { .. } => {}
            Message::Refusal { promised } => {
                self.seen = self.seen.max(promised);
                if promised > self.memory.promised && !matches!(self.role, Role::Follower { .. }) {
                    self.follow(now, out);
                }
            }
            Message::Fetch { after } => {
                if after > self.memory.learned {
                    self.ahead = (after, from);
                }
                self.send_chosen(from, after, out);
            }
            Message::Chosen { after, upto, votes } => self.learn(after, upto, votes, now, out),
            Message::State(snapshot) => self.install(snapshot, now, out),
            Message::Ping => {
                let hears_leader = !matches!(self.role, Role::Follower { .. }) || self.election.hears_leader(now);
                decide::here();
                out.push(Output::Send(from, Message::Pong { hears_leader }));
            }
            Message::Pong { hears_leader } => self.election.answered(from, hears_leader, now),
        }
    }

    /// Takes part in a ballot, and in no lower one from now on (PMS §2.2, phase 1b).
    fn join(&mut self, ballot: Ballot, now: Duration, out: &mut Vec<Output<C>>) {
        if ballot > self.memory.promised {
            self.write(Record::Promise(ballot), out);
            self.election.ballot_began();
            self.follow(now, out);
        }
        self.election.hear(now);
    }

    /// Becomes a follower without a known leader.
    fn follow(&mut self, now: Duration, out: &mut Vec<Output<C>>) {
        if self.leads() {
            out.push(Output::Tell(PaxosEvent::StepsDown));
        }
        self.role = Role::Follower { leader: None };
        self.election.reset(now);
        out.push(Output::Tell(PaxosEvent::Follows(self.memory.promised)));
    }

    /// Changes the memory and the disk in the same way.
    #[track_caller]
    fn write(&mut self, record: Record<C>, out: &mut Vec<Output<C>>) {
        decide::write_kind(match record {
            Record::Promise(_) => "Promise",
            Record::Vote(..) => "Vote",
            Record::Learned(_) => "Learned",
            Record::Snapshot(..) => "Snapshot",
        });
        self.memory.apply(record.clone());
        out.push(Output::Write(record));
    }

    #[track_caller]
    fn broadcast(&self, message: &Message<C>, out: &mut Vec<Output<C>>) {
        decide::here();
        out.extend(self.peers().map(|peer| Output::Send(peer, message.clone())));
    }

    fn peers(&self) -> impl Iterator<Item = NodeId> + use<C> {
        let me = self.me;
        (0..self.nodes).filter(move |node| *node != me)
    }

    /// The nodes that decide about the next slots.
    pub(crate) fn members(&self) -> &BTreeSet<NodeId> {
        let accepted = || {
            self.memory.votes.values().rev().find_map(|vote| match &vote.value {
                Value::Members(members) => Some(&members.nodes),
                Value::Nothing | Value::Command(_) => None,
            })
        };
        // Planted defect: the change may not be chosen yet, nor may the values before it.
        let early = (self.bug == Some(Bug::ChangesMembersEarly)).then(accepted).flatten();
        early.unwrap_or(&self.memory.members.nodes)
    }

    /// Returns true for more than half of the members, so that any two quorums have a node in common.
    fn is_majority(&self, nodes: impl Iterator<Item = NodeId>) -> bool {
        let members = self.members();
        nodes.filter(|node| members.contains(node)).count() * 2 > members.len()
    }

    fn is_quorum(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> bool {
        let members = self.members();
        let is_half = || nodes.clone().filter(|node| members.contains(node)).count() * 2 == members.len();
        self.is_majority(nodes.clone()) || self.bug == Some(Bug::HalfIsQuorum) && is_half()
    }
}

#[cfg(test)]
mod schedules;
#[cfg(test)]
mod tests;

impl<C: std::hash::Hash + serde::Serialize> ShowState for Paxos<C> {
    fn show_state(&self, state: &mut ShownState) {
        let role = match self.role {
            Role::Follower { .. } => "follower",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        };
        state.field("role", &role);
        self.memory.show_state(state);
    }
}
