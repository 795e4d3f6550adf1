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
    pub latest: u64,
    /// With leases, the rounds that no majority has answered.
    open: VecDeque<OpenRound>,
    /// The start of the last round that a majority has answered.
    lease_since: Option<Duration>,
    /// Voters do not wait for the lease of a leader that has asked for the election.
    pub has_handed_over: bool,
}

#[derive(Clone, Copy)]
struct OpenRound {
    number: u64,
    began: Duration,
}

/// The state of the cluster when a read arrived.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    committed: Index,
    term: Term,
    /// The latest round of heartbeats that the node had begun in that term.
    round: u64,
}

impl<C: Command> Judge<'_, '_, C> {
    /// If the leader has begun a round of heartbeats in this step, notes the time. A lease counts from that time once a
    /// majority has answered the round.
    pub(super) fn note_round(&mut self) {
        let Role::Leader { reads, .. } = &self.raft.role else { return };
        let rounds = &mut self.process.in_term.rounds;
        if reads.round() <= rounds.latest {
            return;
        }

        // One step may begin several rounds. They share a start time, so the first stands for all of them.
        if self.cluster.promises.has_leases {
            rounds.open.push_back(OpenRound { number: rounds.latest + 1, began: self.step.now });
        }
        rounds.latest = reads.round();
    }

    /// Moves the start of the lease to the latest round that a majority has answered.
    pub(super) fn renew_lease(&mut self) {
        while let Some(&oldest) = self.process.in_term.rounds.open.front()
            && self.is_answered(oldest.number)
        {
            let rounds = &mut self.process.in_term.rounds;
            rounds.open.pop_front();
            rounds.lease_since = Some(oldest.began);
        }
    }

    /// True if a majority has answered this round or a later one.
    fn is_answered(&self, round: u64) -> bool {
        let me = self.step.host.me;
        has_majority(&self.process.configuration.members, |node| node == me || self.answered(node).round >= round)
    }

    /// Captures the state at the arrival of a read, against which the read is checked when it is answered.
    pub(crate) fn arrival(&self) -> Arrival {
        Arrival {
            committed: self.cluster.commit(),
            term: self.raft.state.term,
            round: self.process.in_term.rounds.latest,
        }
    }

    /// A read that is answered at `index` must include every entry that was committed when the read arrived.
    pub(crate) fn judge_read_index(&mut self, Arrival { committed, .. }: Arrival, index: Index) {
        require!(
            self.step,
            CURRENT_READS,
            index >= committed,
            "allowed a read at index {index} of the log, although index {committed} was committed before the read arrived"
        );
    }

    /// Checks a read that the node allows without asking another node for a read index. It must be a leader that has
    /// committed an entry in its term, and have either a majority for a heartbeat round after the read's arrival, or a
    /// lease.
    pub(crate) fn judge_confirmation(&mut self, arrival: Arrival) {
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

        // If the read arrived in an earlier term, every round of this term began after it.
        let first_later_round = if arrival.term < term { 1 } else { arrival.round + 1 };
        if !self.is_answered(first_later_round) {
            self.judge_lease();
        }
    }

    /// Judges a read that no round of heartbeats has confirmed. Only a valid lease allows it.
    fn judge_lease(&mut self) {
        let Rounds { lease_since, has_handed_over, .. } = self.process.in_term.rounds;
        let Some(since) = lease_since else {
            let fact = format_args!("allowed a read before a majority had answered a heartbeat sent after its arrival");
            self.step.breaks(&CURRENT_READS, fact);
            return;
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
