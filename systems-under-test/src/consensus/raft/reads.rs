//! Linearizable reads without log entries (thesis §6.4). A read is answered at the leader's commit index, once the
//! leader knows that no newer leader existed when the read arrived.
//!
//! The leader learns that from a round of heartbeats that starts after the read and that a majority answers. With a
//! lease, a recent round is enough, since the nodes that answered it do not vote for a while (thesis §6.4.1).

use std::collections::VecDeque;
use std::time::Duration;

use super::{Body, Bug, Command, ELECTION_TIMEOUT, HEARTBEAT, Index, NodeId, Output, Raft, Role, Time};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The largest difference between clock rates that a lease tolerates, as a fraction of one.
pub(crate) const DRIFT_BOUND: f64 = 0.1;

/// The duration of a lease, counted from the sending of the round that a majority answered (thesis §6.4.1). Even if the
/// leader's clock is the slowest and the followers' clocks are the fastest, the lease ends before they may vote again.
fn lease_length() -> Duration {
    let slowest_rate = 1.0 - DRIFT_BOUND;
    let fastest_rate = 1.0 + DRIFT_BOUND;
    ELECTION_TIMEOUT.mul_f64(slowest_rate / fastest_rate)
}

/// A leader's heartbeat rounds and the reads that wait for them. A round is confirmed once a majority has answered it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reads {
    /// The number of the latest round.
    round: u64,
    /// The unconfirmed rounds, oldest first.
    open_rounds: VecDeque<OpenRound>,
    last_confirmed: Option<ConfirmedRound>,
    /// The timer ticks since the latest confirmation. Only [`Bug::LeaseCountsTicks`] uses it.
    ticks: u32,
    /// Reads that are not assigned to a round yet.
    arrived: Vec<Read>,
    /// Reads that wait for the confirmation of their round.
    waiting: Vec<WaitingRead>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct OpenRound {
    round: u64,
    sent_at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct ConfirmedRound {
    sent_at: Time,
    /// Only [`Bug::LeaseFromAck`] uses it.
    confirmed_at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Read {
    /// The follower that asked, or `None` for the leader's own read.
    from: Option<NodeId>,
    id: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct WaitingRead {
    round: u64,
    /// The commit index at the time when the read was assigned to the round.
    index: Index,
    read: Read,
}

impl Reads {
    /// The number of the latest round.
    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// The time at which the latest confirmed round was sent.
    pub(super) fn lease_from(&self) -> Option<Duration> {
        self.last_confirmed.map(|round| round.sent_at.now)
    }

    /// Closes the open rounds up to the number `confirmed`, and keeps the latest of them as the start of the lease.
    fn close_rounds_up_to(&mut self, confirmed: u64, now: Time) {
        while let Some(round) = self.open_rounds.pop_front_if(|open| open.round <= confirmed) {
            self.last_confirmed = Some(ConfirmedRound { sent_at: round.sent_at, confirmed_at: now });
            self.ticks = 0;
        }
    }
}

// Reads.
impl<C: Command> Raft<C> {
    /// Returns true if the entry at the commit index is from the current term. Only then is a leader's commit index up
    /// to date (thesis §6.4).
    pub(crate) fn has_committed_in_its_term(&self) -> bool {
        self.log.term_at(self.commit) == Some(self.state.term)
    }

    /// Starts a read on this node. [`Raft::decided_reads`] reports when it can be answered, and after which entry. A
    /// leader records its commit index and confirms its leadership; a follower asks its leader.
    pub fn read(&mut self, id: u64, out: &mut Vec<Output<C>>) {
        match &mut self.role {
            Role::Leader { reads, .. } => reads.arrived.push(Read { from: None, id }),
            Role::Follower { leader: Some(leader) } => {
                let leader = *leader;
                self.forwarded_reads.insert(id);
                self.send(leader, Body::AskReadIndex { id }, out);
            }
            // Without a known leader, the read fails at once.
            Role::Follower { leader: None } | Role::Candidate { .. } => self.fail_read(id),
        }
    }

    /// Queues a read that a follower has forwarded. Only a leader does so; any other node ignores the request.
    pub(super) fn read_for(&mut self, follower: NodeId, id: u64) {
        if let Role::Leader { reads, .. } = &mut self.role {
            reads.arrived.push(Read { from: Some(follower), id });
        }
    }

    /// Handles the leader's response to a forwarded read, unless that read was already decided or abandoned.
    pub(super) fn decide_forwarded_read(&mut self, id: u64, index: Index) {
        if self.forwarded_reads.remove(&id) {
            self.decided_reads.push((id, Some(index)));
        }
    }

    /// Returns the reads decided since the last call. Each has the index that must be applied before it is answered, or
    /// `None` if another node must be asked.
    pub(crate) fn decided_reads(&mut self) -> Vec<(u64, Option<Index>)> {
        std::mem::take(&mut self.decided_reads)
    }

    /// Starts and completes the rounds that reads wait for. Call it once after each batch of inputs, with the time
    /// after the last of them: a lease that was valid at the last message may have expired (thesis §6.4.1). Reads that
    /// arrive before the leader has committed an entry in its term wait for that.
    pub(crate) fn advance_reads(&mut self, time: Time, out: &mut Vec<Output<C>>) {
        // With the planted defect, the lease is checked at the time of the last message or tick.
        if !self.has_bug(Bug::LeaseOnOldTime) {
            self.time = time;
        }

        let Role::Leader { reads, .. } = &self.role else { return };
        let has_new_reads = !reads.arrived.is_empty();
        if !has_new_reads && reads.waiting.is_empty() {
            return;
        }

        if has_new_reads && self.may_read_at_commit_index(out) {
            self.start_arrived_reads(time, out);
        }
        self.allow_confirmed_reads(out);
    }

    /// Returns true if the commit index is recent enough for reads. A new leader's may lag behind its predecessor's.
    fn may_read_at_commit_index(&self, out: &mut Vec<Output<C>>) -> bool {
        if self.has_committed_in_its_term() {
            return true;
        }

        if self.has_bug(Bug::ReadBeforeOwnCommit) {
            self.report_defect(out);
            return true;
        }
        false
    }

    /// Allows the new reads at once under a lease, and otherwise makes them wait for a heartbeat round.
    fn start_arrived_reads(&mut self, time: Time, out: &mut Vec<Output<C>>) {
        let Role::Leader { reads, .. } = &mut self.role else { return };
        let arrived = std::mem::take(&mut reads.arrived);

        if self.has_lease() {
            // `has_lease` applies the planted defect, if any. Report it if a correct leader would have no lease now.
            let is_valid_without_defect = self.is_lease_valid(time, None);
            if !is_valid_without_defect {
                self.report_defect(out);
            }
            for read in arrived {
                self.allow_read(read, self.commit, out);
            }
        } else if self.has_bug(Bug::ReadWithoutQuorum) {
            self.report_defect(out);
            for read in arrived {
                self.allow_read(read, self.commit, out);
            }
        } else {
            self.wait_for_new_round(arrived, out);
        }
    }

    /// Starts one heartbeat round for all these reads, and queues them until a majority has answered it. An earlier
    /// round would not do: a newer leader may have been elected between that round and the reads.
    fn wait_for_new_round(&mut self, arrived: Vec<Read>, out: &mut Vec<Output<C>>) {
        if self.has_bug(Bug::StaleRoundConfirms) {
            self.report_defect(out);
        } else {
            self.begin_round(out);
        }

        let Role::Leader { reads, .. } = &mut self.role else { return };
        let round = reads.round;
        let index = self.commit;
        decide::here();
        reads.waiting.extend(arrived.into_iter().map(|read| WaitingRead { round, index, read }));
    }

    /// Allows the reads whose round a majority has answered.
    fn allow_confirmed_reads(&mut self, out: &mut Vec<Output<C>>) {
        let confirmed = self.confirmed_round();
        let Role::Leader { reads, .. } = &mut self.role else { return };

        let ready: Vec<WaitingRead> = reads.waiting.extract_if(.., |waiting| waiting.round <= confirmed).collect();
        for WaitingRead { read, index, .. } in ready {
            self.allow_read(read, index, out);
        }
    }

    /// Tells the node that started a read to answer it once the log is applied up to `index`.
    #[track_caller]
    fn allow_read(&mut self, read: Read, index: Index, out: &mut Vec<Output<C>>) {
        decide::here();
        match read.from {
            None => self.decided_reads.push((read.id, Some(index))),
            Some(follower) => self.send(follower, Body::ReadIndex { id: read.id, index }, out),
        }
    }

    /// Fails the pending reads of this node's clients, which must then try another node. Call it when the node loses
    /// its leader or its leadership, before the role changes.
    pub(super) fn abandon_reads(&mut self) {
        // As a follower: the reads that this node has forwarded to its leader.
        for id in std::mem::take(&mut self.forwarded_reads) {
            self.fail_read(id);
        }

        // As a leader: the reads that are not confirmed yet.
        let Role::Leader { reads, .. } = &mut self.role else { return };
        let arrived = reads.arrived.drain(..);
        let waiting = reads.waiting.drain(..).map(|waiting| waiting.read);
        let unconfirmed: Vec<Read> = arrived.chain(waiting).collect();

        // A follower's read needs no response: the follower fails it when it loses this leader.
        for read in unconfirmed {
            let is_own_read = read.from.is_none();
            if is_own_read {
                self.fail_read(read.id);
            }
        }
    }

    /// Decides that this node cannot answer one of its own reads.
    fn fail_read(&mut self, id: u64) {
        self.decided_reads.push((id, None));
    }
}

// Heartbeat rounds.
impl<C: Command> Raft<C> {
    /// Starts a round for a tick of the leader's heartbeat timer.
    pub(super) fn begin_heartbeat_round(&mut self, out: &mut Vec<Output<C>>) {
        if let Role::Leader { reads, .. } = &mut self.role {
            reads.ticks += 1;
        }
        self.begin_round(out);
    }

    /// Starts a round. Once a majority has answered it, the leader knows that no newer leader existed when it began
    /// (thesis §6.4).
    fn begin_round(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader { reads, .. } = &mut self.role else { return };
        reads.round += 1;
        reads.open_rounds.push_back(OpenRound { round: reads.round, sent_at: self.time });

        self.broadcast(out, Raft::send_heartbeat);
    }

    /// The latest heartbeat round that a majority has answered, or 0 if this node is not the leader.
    fn confirmed_round(&self) -> u64 {
        let Role::Leader { progress, reads, .. } = &self.role else { return 0 };
        self.configuration().reached_by_quorum(|node| match progress.get(&node) {
            Some(follower) => follower.round,
            // The leader itself counts for each round that it starts.
            None => reads.round,
        })
    }
}

// Leases.
impl<C: Command> Raft<C> {
    /// Restarts the leader's lease at the sending of the latest heartbeat round that a majority has answered. A round
    /// is open until it has that majority.
    pub(super) fn extend_lease(&mut self) {
        let has_open_rounds = matches!(&self.role, Role::Leader { reads, .. } if !reads.open_rounds.is_empty());
        if !has_open_rounds {
            return;
        }

        let confirmed = self.confirmed_round();
        if let Role::Leader { reads, .. } = &mut self.role {
            reads.close_rounds_up_to(confirmed, self.time);
        }
    }

    /// Returns true while the leader's lease is valid: no other node can have been elected.
    pub(super) fn has_lease(&self) -> bool {
        self.is_lease_valid(self.time, self.bug)
    }

    /// Returns true if a leader with the given defect, or with none, considers its lease valid at `time`.
    fn is_lease_valid(&self, time: Time, bug: Option<Bug>) -> bool {
        if !self.lease {
            return false;
        }
        let Role::Leader { reads, has_sent_timeout_now, .. } = &self.role else { return false };
        let Some(round) = reads.last_confirmed else { return false };

        // `TimeoutNow` starts an election in which voters do not wait for the lease to end. That message may arrive at
        // any later time, so its sender has no lease for the rest of the term.
        if *has_sent_timeout_now && bug != Some(Bug::LeaseSurvivesTransfer) {
            return false;
        }

        let age = match bug {
            Some(Bug::LeaseCountsTicks) => HEARTBEAT * reads.ticks,
            Some(Bug::LeaseOnWallClock) => time.wall.saturating_sub(round.sent_at.wall),
            Some(Bug::LeaseFromAck) => time.now.saturating_sub(round.confirmed_at.now),
            // A follower's promise not to vote starts when the heartbeat arrives, which may be right after the sending.
            _ => time.now.saturating_sub(round.sent_at.now),
        };
        age < lease_length()
    }
}

impl ShowState for Reads {
    fn show_state(&self, state: &mut ShownState) {
        let rows = self.waiting.iter().map(|WaitingRead { read, index, .. }| (read.id, ("at index", index)));
        state.table("reads", "", rows);
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_node::*;
    use super::super::{Raft, Start, Time};
    use super::*;

    fn decided(raft: &mut Node) -> Vec<(u64, Option<Index>)> {
        raft.advance_reads(at(NOW), &mut Vec::new());
        raft.decided_reads()
    }

    /// The leader of a three-node cluster that has committed an entry in its term. All its rounds are answered.
    fn leader(lease: bool, bug: Option<Bug>) -> Node {
        let mut raft = Raft::new(Start { lease, bug, ..start(0, 4, &[]) }, Time::default());
        elect(&mut raft);
        raft.synced(1, &mut Vec::new());
        deliver(&mut raft, 1, 5, matched(1, 0));
        raft
    }

    fn answer_round(raft: &mut Node, now: Duration) {
        let round = raft.confirmed_round() + 1;
        let message = super::super::Message { term: 5, body: Body::Matched { index: 1, round, life: 0 } };
        raft.receive(1, message, at(now), &mut Vec::new());
    }

    #[test]
    fn thesis_6_4_a_read_waits_for_a_later_round() {
        for (bug, at_once) in
            [(None, false), (Some(Bug::StaleRoundConfirms), true), (Some(Bug::ReadWithoutQuorum), true)]
        {
            let mut raft = leader(false, bug);
            raft.read(7, &mut Vec::new());
            assert_eq!(!decided(&mut raft).is_empty(), at_once, "{bug:?}");
            deliver(&mut raft, 2, 5, matched(1, 0));
            if !at_once {
                assert_eq!(decided(&mut raft), []);
                answer_round(&mut raft, NOW);
                assert_eq!(decided(&mut raft), [(7, Some(1))]);
            }
        }
    }

    #[test]
    fn thesis_6_4_a_read_waits_for_a_commit_in_the_term() {
        for (bug, at_once) in [(None, false), (Some(Bug::ReadBeforeOwnCommit), true)] {
            let mut raft = Raft::new(Start { bug, ..start(0, 4, &[1]) }, Time::default());
            elect(&mut raft);
            raft.read(7, &mut Vec::new());
            raft.advance_reads(at(NOW), &mut Vec::new());
            // Only the defective leader has started a round for the read.
            deliver(&mut raft, 1, 5, matched(1, if at_once { 2 } else { 1 }));
            assert_eq!(!decided(&mut raft).is_empty(), at_once, "{bug:?}");
            raft.synced(2, &mut Vec::new());
            deliver(&mut raft, 1, 5, matched(2, 1));
            if !at_once {
                assert_eq!(decided(&mut raft), []);
                deliver(&mut raft, 1, 5, matched(2, 2));
                assert_eq!(decided(&mut raft), [(7, Some(2))]);
            }
        }
    }

    #[test]
    fn thesis_6_4_a_followers_read_fails_when_its_leader_is_deposed() {
        let mut raft = leader(false, None);
        deliver(&mut raft, 2, 5, Body::AskReadIndex { id: 3 });
        raft.advance_reads(at(NOW), &mut Vec::new());
        let mut out = Vec::new();
        answer_round(&mut raft, NOW);
        raft.advance_reads(at(NOW), &mut out);
        assert_eq!(answer(&out), Some(&Body::ReadIndex { id: 3, index: 1 }));
        let mut follower = node(2, 5, &[], None);
        deliver(&mut follower, 0, 5, append((0, 0), &[], 0));
        follower.read(3, &mut Vec::new());
        follower.read(4, &mut Vec::new());
        deliver(&mut follower, 0, 5, Body::ReadIndex { id: 3, index: 1 });
        assert_eq!(follower.decided_reads(), [(3, Some(1))]);
        deliver(&mut follower, 1, 6, append((0, 0), &[], 0));
        assert_eq!(follower.decided_reads(), [(4, None)]);
    }

    #[test]
    fn thesis_6_4_1_a_lease_starts_when_its_round_is_sent() {
        for (bug, late) in [(None, false), (Some(Bug::LeaseFromAck), true)] {
            let mut raft = leader(true, bug);
            raft.tick(at(NOW + HEARTBEAT), &mut Vec::new());
            answer_round(&mut raft, NOW + HEARTBEAT + Duration::from_millis(50));
            let serves = |raft: &mut Node, now: Duration| {
                raft.time = at(now);
                raft.has_lease()
            };
            assert!(serves(&mut raft, NOW + HEARTBEAT + lease_length() - Duration::from_millis(1)));
            assert_eq!(serves(&mut raft, NOW + HEARTBEAT + lease_length()), late, "{bug:?}");
        }
    }

    #[test]
    fn thesis_6_4_1_a_lease_is_checked_at_the_time_of_the_read() {
        for (bug, served) in [(None, false), (Some(Bug::LeaseOnOldTime), true)] {
            let mut raft = leader(true, bug);
            raft.tick(at(NOW + HEARTBEAT), &mut Vec::new());
            answer_round(&mut raft, NOW + HEARTBEAT);
            // No message has arrived since, and the timer is not due.
            raft.read(7, &mut Vec::new());
            raft.advance_reads(at(NOW + HEARTBEAT + lease_length()), &mut Vec::new());
            assert_eq!(raft.decided_reads() == [(7, Some(1))], served, "{bug:?}");
        }
    }

    #[test]
    fn thesis_6_4_1_a_lease_is_measured_with_the_monotonic_clock() {
        let later = NOW + HEARTBEAT + Duration::from_secs(5);
        for (bug, wall, serves) in [
            (None, NOW, false),
            (Some(Bug::LeaseOnWallClock), NOW + HEARTBEAT, true),
            (Some(Bug::LeaseOnWallClock), later, false),
            (Some(Bug::LeaseCountsTicks), NOW, true),
        ] {
            let mut raft = leader(true, bug);
            raft.tick(at(NOW + HEARTBEAT), &mut Vec::new());
            answer_round(&mut raft, NOW + HEARTBEAT);
            raft.time = Time { now: later, wall };
            assert_eq!(raft.has_lease(), serves, "{bug:?}");
        }
    }

    #[test]
    fn thesis_6_4_1_a_leadership_transfer_ends_the_lease_for_the_term() {
        for (bug, serves) in [(None, false), (Some(Bug::LeaseSurvivesTransfer), true)] {
            let mut raft = leader(true, bug);
            raft.tick(at(NOW + HEARTBEAT), &mut Vec::new());
            answer_round(&mut raft, NOW + HEARTBEAT);
            assert!(raft.has_lease());
            raft.transfer(1, &mut Vec::new()).unwrap();
            assert_eq!(raft.has_lease(), serves, "{bug:?}");
        }
    }
}
