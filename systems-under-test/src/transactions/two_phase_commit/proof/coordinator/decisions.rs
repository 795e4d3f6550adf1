//! When a coordinator may decide, and which decision a node may announce (Bernstein, Hadzilacos & Goodman 1987, §7.4;
//! Mohan, Lindsay & Obermarck 1986).

use super::{Coordinated, Phase};
use crate::runtime::proof::{PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::coordinator::VOTES;
use crate::transactions::two_phase_commit::message::{Timestamp, TransactionId, Vote};
use crate::transactions::two_phase_commit::output::Outcome;
use crate::transactions::two_phase_commit::proof::lemmas::{DECISIONS, NON_BLOCKING, PRESUMPTION, SNAPSHOTS};
use crate::transactions::two_phase_commit::proof::{Judge, outcome};
use crate::transactions::two_phase_commit::{Isolation, Protocol};

impl Judge<'_, '_> {
    /// A coordinator may move towards a commit only if every shard has voted yes or read-only (condition AC3). With
    /// snapshots, the commit timestamp `at` must not precede that of any yes.
    pub(crate) fn judge_all_shards_consent(&mut self, id: TransactionId, at: Timestamp) {
        let Some(coordinated) = self.process.coordinated.get(&id) else {
            self.step.breaks(&DECISIONS, format_args!("moved to commit {id} without having asked for votes"));
            return;
        };

        let has_snapshots = self.cluster.settings.isolation == Isolation::Snapshots;
        for (node, shard) in &coordinated.shards {
            let name = self.step.host.name(*node);
            require!(self.step, DECISIONS, shard.consent.is_some(), "moved to commit {id} without the yes of {name}");

            if has_snapshots && let Some(Vote::Yes(earliest)) = shard.consent {
                require!(
                    self.step,
                    SNAPSHOTS,
                    at >= earliest,
                    "gave {id} an earlier timestamp than the vote of {name}"
                );
            }
        }
    }

    /// Judges a request to pre-commit.
    pub(crate) fn judge_pre_commit_request(&mut self, id: TransactionId, at: Timestamp) {
        // The sender may be a shard that replaces the coordinator. If it has pre-committed, it knows that all have
        // voted yes, without having seen the votes.
        let own = self.process.written.prepared.get(&id);
        let has_pre_committed = own.is_some_and(|prepared| prepared.value.pre_committed.is_some());
        if !has_pre_committed {
            self.judge_all_shards_consent(id, at);
        }

        if let Some(coordinated) = self.process.coordinated.get_mut(&id)
            && coordinated.phase == Phase::Voting
        {
            coordinated.phase = Phase::PreCommitting { since: self.step.now };
        }
    }

    /// Judges the record of a coordinator's decision.
    pub(crate) fn judge_outcome(&mut self, record: &Outcome) {
        if let Some(at) = record.commit {
            self.judge_recorded_commit(record.id, at);
        }
        if !self.is_presumed(record.commit.is_some()) {
            self.judge_listed_participants(record);
        }
    }

    /// A coordinator may record a commit only with the consent of all shards, and if it has not announced an abort.
    fn judge_recorded_commit(&mut self, id: TransactionId, at: Timestamp) {
        self.judge_all_shards_consent(id, at);
        self.cluster.commits.insert(id);

        let Some(coordinated) = self.process.coordinated.get(&id) else { return };
        require!(
            self.step,
            DECISIONS,
            !coordinated.has_announced_abort,
            "committed {id} after it had announced an abort"
        );
    }

    /// A decision that is not the presumed one must stay on record for each shard that may ask for it.
    fn judge_listed_participants(&mut self, Outcome { id, participants, .. }: &Outcome) {
        let Some(coordinated) = self.process.coordinated.get(id) else { return };
        for (node, shard) in &coordinated.shards {
            let needs_no_decision = shard.has_refused || shard.consent == Some(Vote::ReadOnly);
            require!(
                self.step,
                PRESUMPTION,
                needs_no_decision || participants.contains(node),
                "recorded its decision on {id} without {}, which may be prepared",
                self.step.host.name(*node)
            );
        }
    }

    /// Judges a `Decided` message that the node sends. The message does not show whether it comes from the node's
    /// coordinator or from its shard.
    pub(crate) fn judge_announcement(&mut self, id: TransactionId, is_commit: bool, promise: &mut Promise) {
        // Only two-phase commit records its decisions. In the other protocols, this message reveals a commit.
        if is_commit && !self.is_two_phase() {
            self.cluster.commits.insert(id);
        }

        // The node decides nothing here if it passes an outcome on, or if its record of the outcome is judged instead.
        if self.has_learnt(id, is_commit) || self.is_terminating(id) {
            return;
        }

        if id.coordinator == self.step.host.me {
            self.judge_decision(id, is_commit, promise);
        } else {
            self.judge_announcement_without_decision(id, is_commit);
        }
    }

    /// True if the node only passes on an outcome that it has heard, or with which its shard has ended.
    fn has_learnt(&self, id: TransactionId, is_commit: bool) -> bool {
        if self.has_heard(id, is_commit) {
            return true;
        }

        // In cooperative termination, a shard tells the other participants how it has ended the transaction.
        let ended = self.process.written.ended.get(&id);
        self.cluster.settings.is_cooperative && ended.is_some_and(|ended| ended.is_commit == is_commit)
    }

    /// True if, in three-phase commit, the shard has just ended a prepared transaction in place of the coordinator: the
    /// transaction has left its memory, but not yet its records. The record of the end follows in the same step, and is
    /// judged then.
    fn is_terminating(&self, id: TransactionId) -> bool {
        self.cluster.settings.protocol == Protocol::ThreePhase
            && self.process.written.prepared.contains_key(&id)
            && !self.server.participant.open.contains_key(&id)
    }

    /// Judges an outcome that a participant announces without having learnt the decision. The participant can only know
    /// that it has not voted yes and never will, which rules out a commit. So it may announce nothing but an abort.
    fn judge_announcement_without_decision(&mut self, id: TransactionId, is_commit: bool) {
        // A shard records the end of a transaction only after a yes, or after a commit in one phase.
        let has_recorded_end = self.process.written.ended.contains_key(&id);
        let is_abort_before_vote = !is_commit && !has_recorded_end;
        require!(
            self.step,
            DECISIONS,
            is_abort_before_vote,
            "told another participant of {} of {id}, which it had not learnt",
            outcome(is_commit)
        );
        self.judge_refusal(id);
    }

    /// Judges the outcome that a coordinator tells a shard or its client.
    pub(super) fn judge_decision(&mut self, id: TransactionId, is_commit: bool, promise: &mut Promise) {
        match self.cluster.settings.protocol {
            Protocol::TwoPhase(_) => self.judge_two_phase_decision(id, is_commit, promise),
            Protocol::ThreePhase => self.judge_three_phase_decision(id, is_commit),
            Protocol::ReplicatedLog | Protocol::PaxosCommit => self.judge_decision_by_consensus(id, is_commit),
        }
    }

    /// In two-phase commit, a decision must be the recorded one, or the presumed one.
    fn judge_two_phase_decision(&mut self, id: TransactionId, is_commit: bool, promise: &mut Promise) {
        // Once no shard awaits the decision, any question about it is late, and its sender no longer needs the answer.
        // The coordinator may then give the presumed answer, even a wrong one.
        let written = &self.process.written;
        let is_awaited = written.unacknowledged.contains_key(&id) || written.collecting.contains_key(&id);
        let may_presume = self.is_presumed(is_commit) && !is_awaited;

        match written.decided.get(&id) {
            Some(recorded) if recorded.is_commit == is_commit => {
                // A commit must be durable first. Without its record, a restarted coordinator would abort.
                if is_commit && self.may_be_prepared(id) {
                    promise.relies_on(recorded.position, "its decision");
                }
            }
            Some(_) => {
                require!(
                    self.step,
                    DECISIONS,
                    may_presume,
                    "announced {} of {id} against its record",
                    outcome(is_commit)
                );
            }
            // A commit without a record can only be presumed, for a transaction that this process has not coordinated.
            None if is_commit => require!(
                self.step,
                PERSISTENT_STATE,
                may_presume && !self.process.coordinated.contains_key(&id),
                "announced a commit of {id} without a record of it"
            ),
            // An abort needs no record, but the coordinator must not commit after it.
            None => {
                if let Some(coordinated) = self.process.coordinated.get_mut(&id) {
                    coordinated.has_announced_abort = true;
                }
            }
        }
    }

    /// True if this process coordinates the transaction, and some shard has not voted read-only.
    fn may_be_prepared(&self, id: TransactionId) -> bool {
        let Some(coordinated) = self.process.coordinated.get(&id) else { return false };
        coordinated.shards.values().any(|shard| shard.consent != Some(Vote::ReadOnly))
    }

    /// A coordinator may abort until it asks for pre-commits, and may commit once they are confirmed.
    fn judge_three_phase_decision(&mut self, id: TransactionId, is_commit: bool) {
        let Some(coordinated) = self.process.coordinated.get(&id) else { return };
        let participants = coordinated.shards.len();
        let confirmed = coordinated.shards.values().filter(|shard| shard.has_pre_committed).count();

        let is_allowed = match coordinated.phase {
            // After the time limit `VOTES`, silent participants count as dead, so one confirmation suffices.
            Phase::PreCommitting { since } if self.step.now >= since + VOTES => is_commit && confirmed > 0,
            Phase::PreCommitting { .. } => is_commit && confirmed == participants,
            _ => !is_commit,
        };
        require!(
            self.step,
            NON_BLOCKING,
            is_allowed || self.has_heard(id, is_commit),
            "announced {} of {id} when {confirmed} of {participants} participants had confirmed a pre-commit",
            outcome(is_commit)
        );
    }

    /// A coordinator must wait for consensus, unless an abort is the only possible outcome.
    fn judge_decision_by_consensus(&mut self, id: TransactionId, is_commit: bool) {
        let Some(coordinated) = self.process.coordinated.get(&id) else { return };

        let is_certain_abort = !is_commit && self.cannot_commit(coordinated);
        require!(
            self.step,
            DECISIONS,
            is_certain_abort || self.is_chosen(id, is_commit),
            "announced {} of {id} without knowing that consensus had chosen it",
            outcome(is_commit)
        );
    }

    /// True if the answers of the shards rule out that consensus chooses a commit.
    fn cannot_commit(&self, coordinated: &Coordinated) -> bool {
        // With a replicated log, only the coordinator proposes a commit, so it may give up on a restarted shard. In
        // Paxos Commit it may not, because the acceptors may already have the yes of that shard.
        let has_log = self.cluster.settings.protocol == Protocol::ReplicatedLog;
        coordinated.shards.values().any(|shard| shard.has_refused || (has_log && shard.has_restarted))
    }
}
