//! The Raft consensus protocol as a pure state machine: elections, log replication, membership changes and snapshots.
//! Use [`Raft`] to replicate commands of any type; it does not interpret them.
//!
//! This file holds the state of a node, and its two main inputs: [`Raft::tick`] for timers and [`Raft::receive`] for
//! messages. The rules are in the folder `raft/`. Read `election.rs` and `replication.rs` first.
//!
//! | Topic                                          | File               | Source                            |
//! |------------------------------------------------|--------------------|-----------------------------------|
//! | **Leader election**: pre-votes, votes, timer   | `election.rs`      | §5.2, §5.4.1; thesis §4.2.3, §9.6 |
//! | **Log replication** and commitment             | `replication.rs`   | §5.3, §5.4.2                      |
//! | Newer terms, and stepping down                 | `term.rs`          | §5.1                              |
//! | The leader's view of each follower; pipelining | `progress.rs`      | thesis §10.2                      |
//! | Log compaction and snapshots                   | `snapshot.rs`      | figure 13; thesis §5.1            |
//! | Membership changes, learners, joint consensus  | `configuration.rs` | thesis §4.1 to §4.3               |
//! | Rejoining with an empty disk                   | `incarnation.rs`   |                                   |
//! | Leadership transfer                            | `transfer.rs`      | thesis §3.10                      |
//! | Linearizable reads and leases                  | `reads.rs`         | thesis §6.4, §6.4.1               |
//! | The log in memory                              | `log.rs`           |                                   |
//! | Messages between nodes                         | `message.rs`       | figure 2                          |
//! | Actions for the driver, events for observers   | `output.rs`        |                                   |
//! | Planted defects, which tests must find         | `bug.rs`           |                                   |
//! | Safety lemmas, checked at each step            | `proof.rs`         |                                   |
//! | The state as a failure report shows it         | `shown.rs`         |                                   |
//!
//! The rules come from figure 2 of Ongaro & Ousterhout, "In search of an understandable consensus algorithm" (2014),
//! and from Ongaro's thesis (2014) where a section of it is cited. The module uses no clock, socket or disk: the driver
//! passes the time in and carries out the [`Output`]s. Writes must be durable before any later message leaves the node
//! (thesis §3.8). The exception is a leader's entries on their way to followers (§10.2.1), whose durability the driver
//! reports with [`Raft::synced`]. Only then does the leader count its own copy.
//!
//! A branch that tests for a [`Bug`] breaks a rule on purpose. Skip those branches to read the correct protocol.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use litemap::LiteMap;
use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::Serialize;

use crate::runtime::decide;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::tuning::Tuning;

mod bug;
mod configuration;
mod election;
mod incarnation;
mod log;
mod message;
mod output;
pub(crate) mod progress;
pub(crate) mod proof;
mod reads;
mod replication;
mod shown;
mod snapshot;
mod term;
mod transfer;

pub(crate) use bug::Bug;
pub(crate) use configuration::{Change, Configuration, Refusal};
pub(crate) use log::{Log, Place};
pub(crate) use message::{Body, Entry, Index, Message, NodeId, Snapshot};
pub(crate) use message::{Life, Payload, SnapshotHead, Term};
pub(crate) use output::Output;
pub(crate) use output::RaftEvent;
pub(crate) use reads::DRIFT_BOUND;

use election::{Campaign, LogEnd, VoteRequest};
use progress::Progress;
use reads::Reads;
use replication::{AppendRequest, Mismatch};
use snapshot::{Incoming, Piece};
use transfer::Transfer;

/// The shortest time without a leader after which a follower starts an election. The actual timeout is random, up to
/// twice as long, and grows if several elections fail in a row.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// The interval at which a leader sends heartbeats and a candidate repeats its requests.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(30);
/// The time without contact to a majority after which a leader steps down (thesis §6.2).
pub(crate) const QUORUM_TIMEOUT: Duration = Duration::from_millis(400);
/// One process in this many [compacts eagerly](Raft::compacts_eagerly).
const EAGER_ONE_IN: u64 = 3;

/// A command that a log can hold.
pub trait Command: Clone + Serialize {}

impl<C: Clone + Serialize> Command for C {}

/// The state that must survive a restart, besides the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// The latest term that the node has seen.
    pub term: Term,
    /// The candidate that got the node's vote in that term.
    pub vote: Option<NodeId>,
    /// The machine's incarnation.
    pub life: Life,
}

/// The clock readings of a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Time {
    /// The monotonic time.
    pub now: Duration,
    /// The wall-clock time.
    pub wall: Duration,
}

/// The initial state of a node.
#[derive(Clone, Debug)]
pub struct Start<C> {
    /// The node.
    pub me: NodeId,
    /// The number of nodes with which the cluster was created.
    pub nodes: u8,
    /// The term, vote and incarnation read from the disk.
    pub state: HardState,
    /// The latest snapshot.
    pub snapshot: Option<Snapshot>,
    /// The log.
    pub log: Log<C>,
    /// True if the disk is empty although the node belongs to an existing cluster. It must then ask to be admitted, and
    /// does not participate until it is.
    pub is_joining: bool,
    /// True if leaders answer reads under a lease.
    pub lease: bool,
    /// A planted defect.
    pub bug: Option<Bug>,
    /// The seed of the random election timeouts.
    pub seed: u64,
}

/// The role of a node, with the state that only this role needs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role {
    Follower {
        /// The leader of the current term, once the follower has heard from it.
        leader: Option<NodeId>,
    },
    Candidate {
        /// True in the pre-vote phase, before the term is incremented.
        is_pre_vote: bool,
        campaign: Campaign,
        /// The nodes that have granted the request of this phase, the candidate included.
        voters: BTreeSet<NodeId>,
        /// The number of votes received, repeated ones included. Only [`Bug::VotesCountedTwice`] uses it.
        replies: usize,
        /// The time at which unanswered requests are sent again.
        resend_at: Duration,
    },
    Leader {
        /// The state of every other member.
        progress: LiteMap<NodeId, Progress>,
        /// The time of the next heartbeat.
        heartbeat_at: Duration,
        reads: Reads,
        transfer: Option<Transfer>,
        /// The time of the last membership change, or of the election.
        configured_at: Duration,
        /// True once this leader has sent a `TimeoutNow`. That ends its lease, even if the transfer fails.
        has_sent_timeout_now: bool,
    },
}

/// A node of the Raft cluster.
#[derive(Clone, Debug, Hash)]
pub struct Raft<C> {
    me: NodeId,
    state: HardState,
    log: Log<C>,
    /// The latest snapshot. A follower may still be receiving an older one.
    snapshot: Option<Arc<Snapshot>>,
    /// The configurations in the log with their indices, preceded by the one in force before them.
    configurations: Vec<(Index, Configuration)>,
    role: Role,
    /// The index up to which the log is known to be committed.
    commit: Index,
    /// The index up to which this node's log is durable.
    synced: Index,
    /// The time at which the node starts an election, unless it hears from a leader.
    election_at: Duration,
    /// The time of the last message from a leader, or of the restart.
    leader_heard: Option<Duration>,
    /// See [`Start::is_joining`].
    is_joining: bool,
    /// A partly received snapshot.
    incoming: Option<Incoming>,
    /// The ids of this node's reads that were forwarded to the leader.
    forwarded_reads: BTreeSet<u64>,
    /// The decided reads, see [`Raft::decided_reads`].
    decided_reads: Vec<(u64, Option<Index>)>,
    /// True if leaders answer reads under a lease.
    lease: bool,
    /// The clock readings that the driver passed in last.
    time: Time,
    chance: Unhashed<Chance>,
    bug: Option<Bug>,
    pub(crate) tuning: Tuning,
}

/// The random choices of a process.
#[derive(Clone, Debug)]
struct Chance {
    /// The source of random election timeouts.
    timeouts: Xoshiro256PlusPlus,
    /// See [`Raft::compacts_eagerly`].
    is_eager: bool,
}

impl Chance {
    /// Derives the choices from a seed. One seed in [`EAGER_ONE_IN`] makes the process compact its log eagerly.
    fn from_seed(seed: u64) -> Chance {
        let is_eager = seed % EAGER_ONE_IN == EAGER_ONE_IN - 1;
        Chance { timeouts: Xoshiro256PlusPlus::seed_from_u64(seed), is_eager }
    }
}

impl<C: Command> Raft<C> {
    /// Creates a node from the state found on its disk.
    pub fn new(start: Start<C>, time: Time) -> Raft<C> {
        let configurations = configuration::recover_configurations(&start);
        let Start { me, state, snapshot, log, is_joining, lease, bug, seed, .. } = start;

        // The commit index is not stored, but a snapshot includes only committed entries.
        let commit = snapshot.as_ref().map_or(0, |snapshot| snapshot.index);

        // Before the restart, the node may have acknowledged a leader and thereby promised not to vote for a while.
        // Leases rely on that promise (thesis §6.4.1).
        let may_have_promised = lease && state.term > 0;
        let leader_heard = if may_have_promised { Some(time.now) } else { None };

        let mut raft = Raft {
            me,
            state,
            synced: log.last_index(),
            log,
            snapshot: snapshot.map(Arc::new),
            configurations,
            role: Role::Follower { leader: None },
            commit,
            election_at: Duration::ZERO,
            leader_heard,
            is_joining,
            incoming: None,
            forwarded_reads: BTreeSet::new(),
            decided_reads: Vec::new(),
            lease,
            time,
            chance: Unhashed(Chance::from_seed(seed)),
            bug,
            tuning: Tuning::default(),
        };
        raft.reset_election_timer();
        raft
    }

    /// The current term.
    pub fn term(&self) -> Term {
        self.state.term
    }

    /// The log.
    pub fn log(&self) -> &Log<C> {
        &self.log
    }

    /// The latest snapshot.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_deref()
    }

    /// Returns true if this process keeps few entries before a snapshot, and should take snapshots often. A third of
    /// all processes do, so that followers need snapshots even in short runs.
    pub(crate) fn compacts_eagerly(&self) -> bool {
        self.chance.0.is_eager
    }

    /// The index up to which the node knows the log to be committed.
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// Returns true if the node considers itself the leader.
    pub fn leads(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }

    /// The node that this node considers the leader.
    pub fn leader(&self) -> Option<NodeId> {
        match self.role {
            Role::Follower { leader } => leader,
            Role::Candidate { .. } => None,
            Role::Leader { .. } => Some(self.me),
        }
    }

    /// The latest time at which [`Raft::tick`] must be called next.
    pub fn deadline(&self) -> Duration {
        match &self.role {
            Role::Follower { .. } => self.election_at,
            Role::Candidate { resend_at, .. } => self.election_at.min(*resend_at),
            Role::Leader { heartbeat_at, .. } => *heartbeat_at,
        }
    }

    /// Handles expired timers.
    pub fn tick(&mut self, time: Time, out: &mut Vec<Output<C>>) {
        self.time = time;

        match &mut self.role {
            Role::Leader { heartbeat_at, .. } if time.now >= *heartbeat_at => {
                *heartbeat_at = time.now + HEARTBEAT;
                self.handle_heartbeat_timeout(out);
            }
            Role::Follower { .. } | Role::Candidate { .. } if time.now >= self.election_at => {
                self.handle_election_timeout(out);
            }
            Role::Candidate { resend_at, .. } if time.now >= *resend_at => {
                *resend_at = time.now + HEARTBEAT;
                self.request_votes(out);
            }
            _ => {}
        }
    }

    /// Does the periodic work of a leader.
    fn handle_heartbeat_timeout(&mut self, out: &mut Vec<Output<C>>) {
        // A leader without a majority can commit nothing. It steps down, so that its clients try another node (thesis
        // §6.2).
        if !self.has_heard_majority_within(QUORUM_TIMEOUT) {
            self.step_down(out);
            return;
        }

        self.abort_expired_transfer(out);
        self.begin_heartbeat_round(out);
    }

    /// Handles a message from another node.
    pub fn receive(&mut self, from: NodeId, message: Message<C>, time: Time, out: &mut Vec<Output<C>>) {
        self.time = time;

        // A machine that has lost its disk returns as a new incarnation. A message from or to another incarnation than
        // the current one must not change the term, the vote or the log.
        if !self.screen(from, &message.body, out) {
            return;
        }

        if message.term > self.state.term {
            if self.would_disrupt_leader(&message.body) {
                self.report_disruption(from, out);
                return;
            }
            self.adopt_term(from, &message, out);
        }

        self.dispatch(from, message, out);
    }

    /// Passes a message to its handler.
    fn dispatch(&mut self, from: NodeId, message: Message<C>, out: &mut Vec<Output<C>>) {
        let is_current = message.term == self.state.term;

        match message.body {
            // Elections.
            Body::AskPreVote { proposed, last_index, last_term } => {
                let candidate_log = LogEnd { term: last_term, index: last_index };
                self.answer_pre_vote_request(from, proposed, candidate_log, out);
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                let candidate_log = LogEnd { term: last_term, index: last_index };
                let request = VoteRequest { term: message.term, candidate_log, is_transfer: transfer };
                self.answer_vote_request(from, request, out);
            }
            // A pre-vote counts only for the term that this node would start next.
            Body::PreVote { granted: true, proposed } if proposed == self.state.term + 1 => {
                self.count_pre_vote(from, out);
            }
            Body::Vote { granted: true, .. } if is_current => self.count_vote(from, out),
            Body::PreVote { .. } | Body::Vote { .. } => {}

            // Replication: a leader's requests.
            Body::Append { .. } | Body::InstallSnapshot { .. } if !is_current => self.reject_old_leader(from, out),
            Body::Append { previous_index, previous_term, entries, commit, round, .. } => {
                let request = AppendRequest { previous_index, previous_term, entries, commit, round };
                self.answer_append(from, request, out);
            }
            Body::InstallSnapshot { head, offset, piece, last, round, .. } => {
                let piece = Piece { head: *head, offset, bytes: piece, is_last: last };
                self.answer_piece(from, piece, round, out);
            }

            // Replication: a follower's responses. Those of an older term say nothing about this term's log.
            Body::Matched { .. } | Body::Conflict { .. } | Body::SnapshotWants { .. } if !is_current => {}
            Body::Matched { index, round, .. } => self.append_accepted(from, index, round, out),
            Body::Conflict { term, first, round, .. } => {
                self.append_rejected(from, Mismatch { term, first }, round, out);
            }
            Body::SnapshotWants { index, offset, round, .. } => self.send_next_piece(from, index, offset, round, out),

            // Leadership transfer.
            Body::TimeoutNow if is_current => self.take_over(out),
            Body::TimeoutNow => {}

            // Reads on followers.
            Body::AskReadIndex { id } => self.read_for(from, id),
            Body::ReadIndex { id, index } => self.decide_forwarded_read(id, index),

            // `screen` has already handled the request, if the sender needed to be admitted.
            Body::Join { .. } => {}
        }
    }

    /// Answers the leader of an older term. The newer term in the response deposes that leader (§5.1).
    fn reject_old_leader(&self, leader: NodeId, out: &mut Vec<Output<C>>) {
        // Heartbeat rounds start at 1, so a response with round 0 cannot confirm the sender's leadership.
        let round = 0;
        let first = self.log.last_index() + 1;
        self.send(leader, Body::Conflict { term: None, first, round, life: self.state.life }, out);
    }

    /// Accepts the sender as the leader of the current term, and answers its entries or heartbeat.
    fn answer_append(&mut self, leader: NodeId, request: AppendRequest<C>, out: &mut Vec<Output<C>>) {
        if self.follow_leader(leader, out) {
            let response = self.append_entries(request, out);
            self.send(leader, response, out);
        }
    }

    /// Accepts the sender as the leader of the current term, and answers its piece of a snapshot.
    fn answer_piece(&mut self, leader: NodeId, piece: Piece, round: u64, out: &mut Vec<Output<C>>) {
        if self.follow_leader(leader, out) {
            let response = self.receive_piece(piece, round, out);
            self.send(leader, response, out);
        }
    }

    /// Sends a message in the current term.
    #[track_caller]
    fn send(&self, to: NodeId, body: Body<C>, out: &mut Vec<Output<C>>) {
        out.push(Output::Send(to, decide::send(Message { term: self.state.term, body })));
    }

    /// Reports an event of the current term to observers.
    #[inline]
    fn report(&self, event: RaftEvent, out: &mut Vec<Output<C>>) {
        out.push(Output::Tell(self.state.term, event));
    }

    /// Returns true if this defect is planted.
    #[inline]
    fn has_bug(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Reports that the planted defect has changed the node's behaviour.
    fn report_defect(&self, out: &mut Vec<Output<C>>) {
        self.report(RaftEvent::DefectTriggered, out);
    }
}

#[cfg(test)]
mod test_node;

#[cfg(test)]
mod tests {
    use super::test_node::*;
    use super::*;

    #[test]
    fn a_node_with_an_empty_disk_does_not_participate_until_admitted() {
        let start =
            Start { is_joining: true, state: HardState { life: 77, ..HardState::default() }, ..start(0, 0, &[]) };
        let mut raft = Raft::new(start, Time::default());
        assert_eq!(deliver(&mut raft, 1, 5, Body::RequestVote { last_index: 9, last_term: 4, transfer: false }), []);
        assert_eq!(deliver(&mut raft, 1, 5, append((0, 0), &[1], 0)), []);
        let mut out = Vec::new();
        raft.tick(at(NOW), &mut out);
        assert!(
            out.iter().all(|output| matches!(output, Output::Send(_, Message { body: Body::Join { life: 77 }, .. })))
        );
        assert_eq!(out.len(), 2);
        let let_in = Body::Append {
            previous_index: 0,
            previous_term: 0,
            entries: vec![entry(1)],
            commit: 0,
            round: 1,
            life: 77,
        };
        let out = deliver(&mut raft, 1, 5, let_in);
        assert!(matches!(out[0], Output::WriteState(HardState { life: 77, .. })));
        assert_eq!(answer(&out), Some(&Body::Matched { index: 1, round: 1, life: 77 }));
    }
}
