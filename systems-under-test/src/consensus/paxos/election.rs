//! Decides when a node stands for election. Any number of candidates is safe, but progress needs a single one (PMS §2.4).
//!
//! ```text
//!   without connection   a node stands when it has heard neither a leader nor a candidate for a while
//!   with connection      in addition, it must reach a majority, and no node that it reaches may hear a leader.
//!                        A leader that reaches no majority steps down
//! ```
//!
//! The first rule can stop all progress if connectivity is partial (Omni-Paxos §2): a leader that reaches only one node
//! keeps that node from becoming a candidate, even if no other node reaches a majority. The second rule elects a node
//! that is quorum-connected (§5.1). Omni-Paxos compares the ballots of such nodes; this implementation asks whether
//! they hear a leader.

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::consensus::backoff;
use crate::runtime::stepped::unhashed::Unhashed;

use super::{ELECTION_TIMEOUT, HEARTBEAT, NodeId};

/// The interval between two pings.
pub(crate) const PING: Duration = Duration::from_millis(60);
/// The time after which a node without answers counts as unreachable.
pub(crate) const CONTACT: Duration = Duration::from_millis(300);
/// Clients give up on a cluster that is too slow for the resulting timeout.
const MAX_DOUBLINGS: u64 = 2;

#[derive(Clone, Debug, Hash)]
pub(super) struct Election {
    needs_connection: bool,
    /// The time of the last message from a leader or candidate.
    heard: Option<Duration>,
    deadline: Duration,
    /// The ballots that this node has promised since it last knew a leader.
    ballots: u64,
    next_ping: Duration,
    /// The last answer of each node: its time, and whether the node heard a leader.
    answers: LiteMap<NodeId, (Duration, bool)>,
    chance: Unhashed<Xoshiro256PlusPlus>,
}

impl Election {
    pub(crate) fn new(needs_connection: bool, seed: u64, now: Duration) -> Election {
        let chance = Unhashed(Xoshiro256PlusPlus::seed_from_u64(seed));
        let (answers, next_ping) = (LiteMap::new(), now);
        let mut election =
            Election { needs_connection, heard: None, deadline: now, ballots: 0, next_ping, answers, chance };
        election.reset(now);
        election
    }

    /// The time at which the node becomes a candidate, unless it hears from a leader or another candidate.
    pub(crate) fn deadline(&self) -> Duration {
        self.deadline
    }

    /// Restarts the timer. Its random length makes it unlikely that two nodes stand at once.
    pub(crate) fn reset(&mut self, now: Duration) {
        let timeout = ELECTION_TIMEOUT.as_micros() as u64;
        let timeout = Duration::from_micros(self.chance.0.random_range(timeout..2 * timeout));
        self.deadline = now + timeout * backoff::factor(self.ballots.saturating_sub(1), MAX_DOUBLINGS);
    }

    pub(crate) fn ballot_began(&mut self) {
        self.ballots += 1;
    }

    pub(crate) fn ballot_won(&mut self) {
        self.ballots = 0;
    }

    /// Retries soon, because only a rule about other nodes kept this one from becoming a candidate.
    pub(crate) fn check_again(&mut self, now: Duration) {
        self.deadline = now + HEARTBEAT;
    }

    /// Records a message from a leader or candidate.
    pub(crate) fn hear(&mut self, now: Duration) {
        self.heard = Some(now);
        self.reset(now);
    }

    pub(crate) fn hears_leader(&self, now: Duration) -> bool {
        self.heard.is_some_and(|heard| now < heard + ELECTION_TIMEOUT)
    }

    /// Returns true if it is time to ping all nodes.
    pub(crate) fn must_ping(&mut self, now: Duration) -> bool {
        let must = self.needs_connection && now >= self.next_ping;
        if must {
            self.next_ping = now + PING;
        }
        must
    }

    /// Records the answer to a ping.
    pub(crate) fn answered(&mut self, from: NodeId, hears_leader: bool, now: Duration) {
        self.answers.insert(from, (now, hears_leader));
    }

    /// Returns the nodes that can be reached, and whether each hears a leader.
    fn reached(&self, now: Duration) -> impl Iterator<Item = (NodeId, bool)> {
        let recent = self.answers.iter().filter(move |(_, (at, _))| now < *at + CONTACT);
        recent.map(|(node, (_, hears_leader))| (*node, *hears_leader))
    }

    /// Returns true if the node reaches a majority, or if the rule does not require that.
    pub(crate) fn reaches_majority(&self, me: NodeId, members: &BTreeSet<NodeId>, now: Duration) -> bool {
        let reached = self.reached(now).map(|(node, _)| node).chain([me]).filter(|node| members.contains(node));
        !self.needs_connection || reached.count() * 2 > members.len()
    }

    pub(crate) fn may_stand(&self, me: NodeId, members: &BTreeSet<NodeId>, now: Duration) -> bool {
        let is_needless = || self.needs_connection && self.reached(now).any(|(_, hears_leader)| hears_leader);
        members.contains(&me) && self.reaches_majority(me, members, now) && !is_needless()
    }
}
