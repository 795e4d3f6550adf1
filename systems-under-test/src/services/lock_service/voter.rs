//! A voter: grants the lock to one process at a time, for a limited time.

use std::time::Duration;

use super::LEASE;
use super::message::{Claim, NodeId, Process, Record, Token, Vote};
use super::policy::Policy;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The state of a voter.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Voter {
    /// The time for which it grants the lock.
    lease: Duration,
    /// False for a voter that stores no tokens.
    keeps_tokens: bool,
    /// The last claim granted. Its token is the greatest so far.
    granted: Option<Claim>,
    /// The time at which the lock is free again.
    until: Duration,
    /// The time of the holder's last claim.
    heard: Duration,
}

impl Voter {
    /// Creates a voter that has granted nothing yet. `is_last` is true on the last node.
    pub(crate) fn new(policy: Policy, is_last: bool) -> Voter {
        let keeps_tokens = policy.keeps_tokens(is_last);
        Voter { lease: policy.lease(), keeps_tokens, granted: None, until: Duration::ZERO, heard: Duration::ZERO }
    }

    /// Restores a voter from the last grant on its disk. The remaining time of its lease is unknown, so the voter
    /// waits for a full one, even if it stores no grants.
    #[must_use]
    pub(crate) fn restarted(self, granted: Option<Claim>, now: Duration) -> Voter {
        let lease = if granted.is_some() { self.lease } else { self.lease.min(LEASE) };
        Voter { granted, until: now.saturating_add(lease), heard: now, ..self }
    }

    /// Answers a claim. A new grant must be durable before the answer is sent, or the token could be granted twice.
    pub(crate) fn claim(&mut self, claim: Claim, now: Duration) -> (Vote, Option<Record>) {
        decide::here();
        let is_known = self.granted == Some(claim);
        if !is_known && (now < self.until || self.keeps_tokens && claim.token <= self.highest()) {
            return (Vote::Refused(self.highest(), self.holder(now)), None);
        }
        // A holder can renew an expired lease if no other process has acquired the lock since.
        (self.granted, self.until, self.heard) = (Some(claim), now.saturating_add(self.lease), now);
        (Vote::Granted, (!is_known && self.keeps_tokens).then_some(Record::Granted(claim)))
    }

    /// Frees the lock, if this claim holds it. Returns true if its lease had not ended.
    pub(crate) fn release(&mut self, claim: Claim, now: Duration) -> bool {
        decide::here();
        let was_held = self.granted == Some(claim) && now < self.until;
        if was_held {
            self.until = now;
        }
        was_held
    }

    /// The last claim granted, if its lease has ended.
    pub(crate) fn lapsed(&self, now: Duration) -> Option<Claim> {
        self.granted.filter(|_| now >= self.until)
    }

    /// The holder, if it holds the lock without a time limit and has been silent for a while.
    pub(crate) fn silent(&self, now: Duration) -> Option<Process> {
        let is_silent = self.until == Duration::MAX && now >= self.heard + LEASE;
        self.granted.filter(|_| is_silent).map(|granted| granted.process)
    }

    /// Frees the lock, if this process holds it. It can no longer use the resource.
    pub(crate) fn fenced(&mut self, process: Process, now: Duration) {
        if self.granted.is_some_and(|granted| granted.process == process) {
            self.until = now;
        }
    }

    /// True if this process holds the lock.
    pub(crate) fn is_held_by(&self, process: Process, now: Duration) -> bool {
        self.granted.is_some_and(|granted| granted.process == process && now < self.until)
    }

    fn highest(&self) -> Token {
        self.granted.filter(|_| self.keeps_tokens).map_or(0, |granted| granted.token)
    }

    fn holder(&self, now: Duration) -> Option<NodeId> {
        self.granted.filter(|_| now < self.until).map(|granted| granted.process.node)
    }
}

impl ShowState for Voter {
    fn show_state(&self, state: &mut ShownState) {
        state.field("granted", &self.granted);
        state.field("granted_until", &self.granted.map(|_| self.until));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(node: NodeId, token: Token) -> Claim {
        Claim { process: Process { node, start: 1 }, token }
    }

    #[test]
    fn one_process_at_a_time_holds_the_lock() {
        let (mut voter, start) = (Voter::new(Policy::LEASE, true), Duration::from_millis(5));
        assert_eq!(voter.claim(claim(0, 1), start).0, Vote::Granted);
        assert_eq!(voter.claim(claim(1, 2), start).0, Vote::Refused(1, Some(0)));
        let renewed = start + LEASE / 2;
        assert_eq!(voter.claim(claim(0, 1), renewed).0, Vote::Granted);
        assert_eq!(voter.claim(claim(1, 2), start + LEASE).0, Vote::Refused(1, Some(0)), "it was renewed");
        assert_eq!(voter.claim(claim(1, 1), renewed + LEASE).0, Vote::Refused(1, None), "the token is not new");
        assert_eq!(voter.claim(claim(1, 2), renewed + LEASE).0, Vote::Granted);
        voter.release(claim(0, 1), renewed + LEASE);
        assert_eq!(
            voter.claim(claim(0, 3), renewed + LEASE).0,
            Vote::Refused(2, Some(1)),
            "an old claim frees nothing"
        );
    }

    #[test]
    fn a_restarted_voter_waits_for_a_lease_that_it_may_have_granted() {
        for (policy, granted) in [(Policy::LEASE, Some(claim(0, 7))), (Policy::REDLOCK, None), (Policy::ARBITER, None)]
        {
            let mut voter = Voter::new(policy, true).restarted(granted, Duration::ZERO);
            assert!(matches!(voter.claim(claim(1, 8), LEASE / 2).0, Vote::Refused(..)));
            assert_eq!(voter.claim(claim(1, 8), LEASE).0, Vote::Granted);
        }
    }

    #[test]
    fn an_arbiter_grants_a_token_twice() {
        for (is_arbiter, vote) in [(true, Vote::Granted), (false, Vote::Refused(4, None))] {
            let mut voter = Voter::new(Policy::ARBITER, is_arbiter);
            voter.claim(claim(0, 4), Duration::ZERO);
            assert_eq!(voter.lapsed(LEASE), Some(claim(0, 4)));
            assert_eq!(voter.claim(claim(1, 4), LEASE).0, vote);
        }
    }

    #[test]
    fn without_a_time_limit_only_fencing_frees_the_lock() {
        let (mut voter, later) = (Voter::new(Policy::STONITH, true), LEASE * 9);
        voter.claim(claim(0, 1), Duration::ZERO);
        assert_eq!(voter.claim(claim(1, 2), later).0, Vote::Refused(1, Some(0)));
        assert_eq!((voter.silent(LEASE / 2), voter.silent(later)), (None, Some(claim(0, 1).process)));
        voter.fenced(claim(0, 1).process, later);
        assert_eq!(voter.claim(claim(1, 2), later).0, Vote::Granted);
    }
}
