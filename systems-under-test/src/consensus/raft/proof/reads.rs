//! Reads that bypass the log (thesis §6.4). A leader must know that no newer one existed when a read arrived: a majority
//! has answered a later round of heartbeats, or one so recent that none of them may have voted since (§6.4.1).

use std::collections::VecDeque;
use std::time::Duration;

use super::Judge;
use super::lemmas::CURRENT_READS;
use super::members::has_majority;
use crate::consensus::raft::{Command, DRIFT_BOUND, ELECTION_TIMEOUT, Index, Role, Term};
use crate::runtime::proof::require;

#[derive(Clone, Default)]
pub(super) struct Rounds {
    latest: u64,
    /// With leases, the start of each round that no majority has answered.
    open: VecDeque<(u64, Duration)>,
    /// The start of the last round that one has answered.
    lease_since: Option<Duration>,
    /// Voters do not wait for the lease of a leader that has asked for the election.
    pub has_handed_over: bool,
}

/// The state of the cluster when a read arrived.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    committed: Index,
    round: (Term, u64),
}

impl<C: Command> Judge<'_, '_, C> {
    pub(super) fn note_round(&mut self) {
        let Role::Leader { reads, .. } = &self.raft.role else { return };
        let rounds = &mut self.process.in_term.rounds;
        if self.raft.lease && reads.round() > rounds.latest {
            rounds.open.push_back((rounds.latest + 1, self.step.now));
        }
        rounds.latest = rounds.latest.max(reads.round());
    }

    pub(super) fn renew_lease(&mut self) {
        while let Some(&(round, began)) = self.process.in_term.rounds.open.front()
            && self.is_answered(round)
        {
            self.process.in_term.rounds.open.pop_front();
            self.process.in_term.rounds.lease_since = Some(began);
        }
    }

    fn is_answered(&self, round: u64) -> bool {
        let me = self.step.host.me;
        has_majority(&self.process.configuration.1, |node| node == me || self.answered(node).round >= round)
    }

    pub fn arrival(&self) -> Arrival {
        Arrival { committed: self.cluster.commit(), round: (self.raft.state.term, self.process.in_term.rounds.latest) }
    }

    /// Judges the index of the log at which a read is answered.
    pub fn judge_read_index(&mut self, Arrival { committed, .. }: Arrival, index: Index) {
        require!(
            self.step,
            CURRENT_READS,
            index >= committed,
            "allowed a read at index {index} of the log, although index {committed} was committed before the read arrived"
        );
    }

    /// Judges a read that the node allows on its own authority.
    pub fn judge_confirmation(&mut self, arrival: Arrival) {
        let term = self.raft.state.term;
        require!(
            self.step,
            CURRENT_READS,
            self.process.before.leads,
            "allowed a read that no leader had confirmed since its arrival"
        );
        require!(
            self.step,
            CURRENT_READS,
            self.raft.log.term_at(self.raft.commit) == Some(term),
            "allowed a read before it had committed an entry in term {term}"
        );

        let (_, earlier) = arrival.round.max((term, 0));
        if self.is_answered(earlier + 1) {
            return;
        }

        let Rounds { lease_since: Some(since), has_handed_over, .. } = self.process.in_term.rounds else {
            let fact = format_args!("allowed a read before a majority had answered a heartbeat sent after its arrival");
            return self.step.breaks(&CURRENT_READS, fact);
        };
        require!(self.step, CURRENT_READS, !has_handed_over, "used its lease after it had told a node to take over");

        // The leader's clock may be the slowest, and that of a voter the fastest.
        let length = ELECTION_TIMEOUT.mul_f64((1.0 - DRIFT_BOUND) / (1.0 + DRIFT_BOUND));
        let age = self.step.now.saturating_sub(since);
        require!(
            self.step,
            CURRENT_READS,
            age <= length,
            "allowed a read {age:.1?} after it had sent the last heartbeat that a majority answered; a lease lasts {length:.1?}"
        );
    }
}
