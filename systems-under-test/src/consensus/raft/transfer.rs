//! Leadership transfer (thesis §3.10). The leader accepts no new commands, waits until the target has its whole log,
//! and tells it to start an election at once.

use std::time::Duration;

use super::election::Campaign;
use super::{Body, Command, ELECTION_TIMEOUT, NodeId, Output, Raft, RaftEvent, Refusal, Role};

/// A leadership transfer in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Transfer {
    pub to: NodeId,
    /// The time at which the leader gives up and resumes normal leadership.
    until: Duration,
    /// True once the target was told to take over.
    is_notified: bool,
}

impl<C: Command> Raft<C> {
    /// Transfers leadership to a voter. Does nothing if `to` is this node.
    ///
    /// # Errors
    /// If this node is not the leader, the target has no vote or does not answer, or another transfer is in progress.
    pub fn transfer(&mut self, to: NodeId, out: &mut Vec<Output<C>>) -> Result<(), Refusal> {
        if !self.leads() {
            return Err(Refusal::NotLeader);
        }
        if to == self.me {
            return Ok(());
        }
        if !self.configuration().is_voter(to) {
            return Err(Refusal::Nobody);
        }

        // The leader accepts no commands during a transfer. Repeated transfers to a dead node would thus stall the
        // cluster, so the target must have responded recently.
        let now = self.time.now;
        let is_target_live = self.follower(to).is_some_and(|target| target.was_heard_within(ELECTION_TIMEOUT, now));
        if self.is_handing_over() || !is_target_live {
            return Err(Refusal::Busy);
        }

        if let Role::Leader { transfer, .. } = &mut self.role {
            *transfer = Some(Transfer { to, until: now + ELECTION_TIMEOUT, is_notified: false });
        }
        self.advance_transfer(out);
        Ok(())
    }

    /// Returns true during a transfer, when no commands are accepted.
    pub(crate) fn is_handing_over(&self) -> bool {
        matches!(&self.role, Role::Leader { transfer: Some(_), .. })
    }

    /// Sends `TimeoutNow` to the target of a leadership transfer, at most once, when the target has the whole log.
    pub(super) fn advance_transfer(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader { progress, transfer: Some(transfer), has_sent_timeout_now, .. } = &mut self.role else {
            return;
        };
        let target = transfer.to;

        // A target that lacks entries could lose the election.
        let has_whole_log = progress.get(&target).is_some_and(|follower| follower.matched == self.log.last_index());
        if transfer.is_notified || !has_whole_log {
            return;
        }

        transfer.is_notified = true;
        *has_sent_timeout_now = true;
        self.report(RaftEvent::HandsOver(target), out);
        self.send(target, Body::TimeoutNow, out);
    }

    /// Ends a transfer that has timed out, and resumes normal leadership.
    pub(super) fn abort_expired_transfer(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader { transfer, .. } = &mut self.role else { return };

        let has_expired = transfer.is_some_and(|transfer| self.time.now >= transfer.until);
        if has_expired {
            *transfer = None;
            self.report(RaftEvent::TransferFailed, out);
        }
    }

    /// Starts an election at the leader's request. It skips the pre-vote, which voters with a live leader would refuse.
    pub(super) fn take_over(&mut self, out: &mut Vec<Output<C>>) {
        if !self.leads() && self.configuration().is_voter(self.me) {
            self.start_election(Campaign { is_retry: false, is_transfer: true }, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_node::*;
    use super::super::{HEARTBEAT, Message};
    use super::*;

    #[test]
    fn thesis_3_10_the_target_is_told_once_it_has_the_whole_log() {
        let mut raft = elected(&[]);
        let mut out = Vec::new();
        raft.transfer(1, &mut out).unwrap();
        assert_eq!(out, []);
        assert_eq!(raft.propose((), &mut out), None, "no new commands are accepted");
        let end = raft.log().last_index();
        let out = deliver(&mut raft, 1, 5, matched(end, 0));
        assert!(matches!(answer(&out), Some(Body::TimeoutNow)));
        // Other nodes grant it their votes although they have a live leader.
        let mut next = node(1, 5, &[5], None);
        deliver(&mut next, 0, 5, append((1, 5), &[], 0));
        let out = deliver(&mut next, 0, 5, Body::TimeoutNow);
        assert!(matches!(answer(&out), Some(Body::RequestVote { transfer: true, .. })));
        let mut other = node(2, 5, &[5], None);
        deliver(&mut other, 0, 5, append((1, 5), &[], 0));
        let ask = |transfer| Body::RequestVote { last_index: 1, last_term: 5, transfer };
        assert_eq!(deliver(&mut other, 1, 6, ask(false)), []);
        assert_eq!(answer(&deliver(&mut other, 1, 6, ask(true))), Some(&Body::Vote { granted: true, life: 0 }));
    }

    #[test]
    fn thesis_3_10_a_leader_resumes_after_a_failed_transfer() {
        let mut raft = elected(&[]);
        raft.transfer(1, &mut Vec::new()).unwrap();
        let mut out = Vec::new();
        raft.tick(at(NOW + ELECTION_TIMEOUT + HEARTBEAT), &mut out);
        assert!(out.contains(&Output::Tell(5, RaftEvent::TransferFailed)));
        assert!(raft.propose((), &mut out).is_some());
        assert!(!out.iter().any(|output| matches!(output, Output::Send(_, Message { body: Body::TimeoutNow, .. }))));
        // The target has still not answered.
        assert_eq!(raft.transfer(1, &mut out), Err(Refusal::Busy));
        assert!(!raft.is_handing_over());
    }
}
