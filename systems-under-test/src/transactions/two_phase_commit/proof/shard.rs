//! What a shard may say about a transaction, and when it may end a prepared one (Bernstein, Hadzilacos & Goodman 1987,
//! §7.4 and §7.5).

use std::fmt;

use litemap::LiteMap;

use super::duties::Reaction;
use super::lemmas::{BINDING_VOTES, DECISIONS, NON_BLOCKING, PRESUMPTION, SNAPSHOTS};
use super::{Judge, outcome};
use crate::runtime::proof::{Lemma, PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::message::{Body, NodeId, Progress, Timestamp, TransactionId, Vote};
use crate::transactions::two_phase_commit::{Isolation, Protocol};

/// The decisions and states that a shard has received for a transaction.
#[derive(Clone, Default)]
pub struct Heard {
    commit: bool,
    abort: bool,
    pre_commit: bool,
    /// The participants that it has asked in place of the coordinator.
    states: LiteMap<NodeId, Answers>,
}

#[derive(Clone, Copy, Default)]
struct Answers {
    /// The answer to the last question.
    latest: Option<Progress>,
    was_uncertain: bool,
    /// True if it was uncertain before the last question too.
    is_confirmation: bool,
}

impl Judge<'_, '_> {
    /// Notes a decision, a pre-commit or the state of another participant that the shard has received.
    pub fn note_heard(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        let heard = self.process.heard.entry(id).or_default();
        match *body {
            Body::Decided { commit: Some(_), .. } | Body::State { progress: Progress::Committed(_), .. } => {
                heard.commit = true
            }
            Body::Decided { commit: None, .. } | Body::State { progress: Progress::Aborted, .. } => heard.abort = true,
            Body::PreCommit { .. } => heard.pre_commit = true,
            Body::State { progress, .. } => {
                // In three-phase commit, a participant is uncertain while it is prepared but not pre-committed.
                heard.pre_commit |= matches!(progress, Progress::PreCommitted(_));
                let answers = heard.states.entry(from).or_default();
                answers.was_uncertain |= progress == Progress::Prepared;
                answers.latest = Some(progress);
            }
            _ => {}
        }
    }

    /// Notes that the node has asked a participant for its state. That participant's earlier answer no longer counts.
    pub fn note_request_for_state(&mut self, to: NodeId, id: TransactionId) {
        let heard = self.process.heard.entry(id).or_default();
        let answers = heard.states.entry(to).or_default();
        answers.latest = None;
        answers.is_confirmation = answers.was_uncertain;
    }

    /// True if a message has told this process of this outcome of the transaction.
    pub fn has_heard(&self, id: TransactionId, is_commit: bool) -> bool {
        let Some(heard) = self.process.heard.get(&id) else { return false };
        if is_commit { heard.commit } else { heard.abort }
    }

    pub fn judge_vote(&mut self, id: TransactionId, vote: Vote, promise: &mut Promise) {
        match vote {
            Vote::Yes(at) => self.judge_yes(id, at, promise),
            Vote::ReadOnly => {
                require!(
                    self.step,
                    BINDING_VOTES,
                    self.process.executions.has_only_read(id),
                    "voted read-only on {id}, although this process has not executed just reads of it"
                );
                self.judge_closed(id, &BINDING_VOTES, format_args!("voted read-only on {id}"));
            }
            Vote::No => self.judge_refusal(id),
        }
    }

    /// A yes needs a durable record of the prepared transaction. `at`, the earliest commit timestamp that the vote
    /// allows, must not precede the recorded one.
    fn judge_yes(&mut self, id: TransactionId, at: Timestamp, promise: &mut Promise) {
        let Some(prepared) = self.process.written.prepared.get(&id) else {
            self.step.breaks(&PERSISTENT_STATE, format_args!("voted yes on {id} without a record"));
            return;
        };

        promise.relies_on(prepared.position, "its vote");
        require!(
            self.step,
            SNAPSHOTS,
            at >= prepared.value.at,
            "voted on {id} with an earlier timestamp than its record"
        );
    }

    /// Checks the state that a shard promises when it reports the end of a transaction: it has closed the transaction,
    /// and late steps cannot open it again. `report` says what the shard did.
    pub fn judge_closed(&mut self, id: TransactionId, lemma: &'static Lemma, report: fmt::Arguments) {
        let shard = &self.server.participant;
        let is_open = shard.open.contains_key(&id) || self.process.written.prepared.contains_key(&id);
        require!(self.step, *lemma, !is_open, "{report}, but keeps it open");

        let refuses_late_steps = shard.ended.contains_key(&id) || self.is_past(id);
        require!(self.step, *lemma, refuses_late_steps, "{report}, but would still execute its steps");
        self.process.executions.close(id);
    }

    /// A shard that reports a transaction as aborted must have closed it, so that it cannot vote yes later.
    pub fn judge_refusal(&mut self, id: TransactionId) {
        self.judge_closed(id, &BINDING_VOTES, format_args!("reported {id} as aborted"));
    }

    /// Judges a step in which another participant has asked about a transaction that this shard did not know. The shard
    /// may conclude that it never voted, and abort, only if it cannot have forgotten a commit.
    pub fn judge_unknown_inquiry(&mut self, id: TransactionId) {
        let may_have_committed = self.presumes_commit() || self.cluster.commits.contains(&id);
        // The transaction was unknown before the step, so the shard has ended it because of the question.
        let took_for_aborted = self.server.participant.ended.contains_key(&id);
        require!(
            self.step,
            PRESUMPTION,
            !(took_for_aborted && may_have_committed),
            "took {id} for aborted, although it may have forgotten its commit"
        );
    }

    /// Judges the answer to a request to commit in one phase.
    pub fn judge_one_phase_answer(&mut self, id: TransactionId, has_committed: bool, promise: &mut Promise) {
        if has_committed {
            self.cluster.commits.insert(id);
        }

        let recorded = self.process.written.ended.get(&id);
        let contradicts_record = recorded.is_some_and(|recorded| recorded.is_commit != has_committed);
        if contradicts_record {
            // The shard may have forgotten a transaction that has ended everywhere, and then nobody needs the answer.
            require!(
                self.step,
                BINDING_VOTES,
                self.cluster.ended_everywhere.includes(id),
                "reported {} of {id} against its record",
                outcome(has_committed)
            );
            return;
        }

        if !has_committed {
            self.judge_refusal(id);
        } else if let Some(recorded) = recorded {
            promise.relies_on(recorded.position, "a commit");
        } else {
            // Only a transaction without writes may commit without a record.
            let has_only_read = self.process.executions.has_only_read(id);
            require!(self.step, PERSISTENT_STATE, has_only_read, "committed {id} without a record");
        }
    }

    /// An acknowledgement promises that the shard has heard the decision and ended the transaction, in whichever state
    /// the decision found it.
    pub fn judge_acknowledgement(&mut self, id: TransactionId, promise: &mut Promise) {
        self.process.reactions.retain(|reaction| *reaction != Reaction::Acknowledge(id));

        let has_heard = self.has_heard(id, true) || self.has_heard(id, false);
        require!(self.step, DECISIONS, has_heard, "acknowledged a decision on {id} that it had not received");
        require!(
            self.step,
            PERSISTENT_STATE,
            !self.process.written.prepared.contains_key(&id),
            "acknowledged the decision on {id} without a record of it"
        );
        self.judge_closed(id, &BINDING_VOTES, format_args!("acknowledged the decision on {id}"));

        // The coordinator may now forget the decision, and answer later questions with the presumed outcome. So any
        // other outcome must be durable at the shard.
        if let Some(ended) = self.process.written.ended.get(&id)
            && !self.is_presumed(ended.is_commit)
        {
            promise.relies_on(ended.position, "the end of a transaction");
        }
    }

    /// Judges the record that ends a prepared transaction: with a commit at a timestamp, or with an abort.
    pub fn judge_ending(&mut self, id: TransactionId, commit: Option<Timestamp>) {
        let is_commit = commit.is_some();
        let knows_decision = self.has_heard(id, is_commit) || self.is_chosen(id, is_commit);
        if !knows_decision {
            self.judge_ending_without_decision(id, is_commit);
        }

        if self.cluster.settings.isolation == Isolation::Snapshots
            && let Some(at) = commit
            && let Some(prepared) = self.process.written.prepared.get(&id)
        {
            require!(
                self.step,
                SNAPSHOTS,
                at >= prepared.value.at,
                "committed {id} at an earlier timestamp than its vote"
            );
        }
    }

    /// After a yes, a shard may decide only by the termination rule of three-phase commit, or by a heuristic abort.
    fn judge_ending_without_decision(&mut self, id: TransactionId, is_commit: bool) {
        let settings = self.cluster.settings;
        if settings.protocol == Protocol::ThreePhase {
            require!(
                self.step,
                NON_BLOCKING,
                self.may_terminate(id, is_commit),
                "ended {id} with {}, which the states of the participants did not allow yet",
                outcome(is_commit)
            );
        } else {
            require!(
                self.step,
                BINDING_VOTES,
                settings.is_heuristic && !is_commit,
                "voted yes on {id}, and ended it with {} without such a decision",
                outcome(is_commit)
            );
            self.cluster.gave_up.insert((id, self.step.host.me));
        }
    }

    // Three-phase commit.

    /// The state of a prepared transaction, according to the records. Returns `None` if it is not prepared.
    fn own_progress(&self, id: TransactionId) -> Option<Progress> {
        let pre_committed = self.process.written.prepared.get(&id)?.value.pre_committed;
        if self.process.executions.is_recovered(id) {
            return Some(Progress::Recovered(pre_committed));
        }

        match pre_committed {
            Some(at) => Some(Progress::PreCommitted(at)),
            None => Some(Progress::Prepared),
        }
    }

    /// True if the termination rule of three-phase commit lets this shard choose the outcome without the coordinator.
    /// It assumes that no participant is known to have ended the transaction.
    fn may_terminate(&self, id: TransactionId, is_commit: bool) -> bool {
        let Some(own) = self.own_progress(id) else { return false };

        if matches!(own, Progress::Recovered(_)) {
            self.may_terminate_after_restart(id, own, is_commit)
        } else if is_commit {
            let is_any_uncertain = self.known_states(id, own).any(|state| state == Progress::Prepared);
            !is_any_uncertain
        } else {
            self.may_terminate_with_abort(id, own)
        }
    }

    /// The termination rule for a shard that has restarted since its vote. The others may have decided while it was
    /// down, so all participants must have restarted and answered. They then commit if any had pre-committed, and else
    /// abort.
    fn may_terminate_after_restart(&self, id: TransactionId, own: Progress, is_commit: bool) -> bool {
        let Some(prepared) = self.process.written.prepared.get(&id) else { return false };

        let recovered = self.known_states(id, own).filter(|state| matches!(state, Progress::Recovered(_))).count();
        if recovered != prepared.value.participants.len() {
            return false;
        }

        let had_pre_committed = self.known_states(id, own).any(|state| matches!(state, Progress::Recovered(Some(_))));
        is_commit == had_pre_committed
    }

    /// The termination rule for an abort: no participant is known to be pre-committed, and each uncertain one has
    /// confirmed that it is still uncertain.
    fn may_terminate_with_abort(&self, id: TransactionId, own: Progress) -> bool {
        if self.known_states(id, own).any(|state| matches!(state, Progress::PreCommitted(_))) {
            return false;
        }

        // A participant is uncertain while it is only prepared. The last pre-commit of a dead node may reach it just
        // after its first answer, so it must have given that answer twice.
        let mut uncertain = self.answers_on(id).filter(|answers| answers.latest == Some(Progress::Prepared));
        uncertain.all(|answers| answers.is_confirmation)
    }

    /// The states of the participants that have answered the last question, and the shard's own state.
    fn known_states(&self, id: TransactionId, own: Progress) -> impl Iterator<Item = Progress> {
        self.answers_on(id).filter_map(|answers| answers.latest).chain([own])
    }

    fn answers_on(&self, id: TransactionId) -> impl Iterator<Item = &Answers> {
        self.process.heard.get(&id).into_iter().flat_map(|heard| heard.states.values())
    }

    /// A shard may record a pre-commit only if it has received one, or has heard that another participant has
    /// pre-committed.
    pub fn judge_pre_commit_record(&mut self, id: TransactionId) {
        let is_told = self.process.heard.get(&id).is_some_and(|heard| heard.pre_commit);
        require!(self.step, NON_BLOCKING, is_told, "pre-committed {id} without knowing that all had voted yes");
    }

    /// A shard may confirm a pre-commit only once its record of that pre-commit is durable.
    pub fn judge_pre_commit_confirmation(&mut self, id: TransactionId, promise: &mut Promise) {
        let Some(prepared) = self.process.written.prepared.get(&id) else {
            // Nobody counts the answer to a late request.
            require!(
                self.step,
                NON_BLOCKING,
                self.is_past(id),
                "confirmed the pre-commit of {id}, which is not prepared"
            );
            return;
        };

        promise.relies_on(prepared.position, "its pre-commit");
        require!(
            self.step,
            PERSISTENT_STATE,
            prepared.value.pre_committed.is_some(),
            "confirmed the pre-commit of {id} without a record of it"
        );
    }

    /// Judges the state that a shard reports to another node.
    pub fn judge_progress(&mut self, id: TransactionId, progress: Progress, promise: &mut Promise) {
        promise.relies_on(self.process.written.last, "its earlier records");

        let has_committed = self.process.written.ended.get(&id).is_some_and(|ended| ended.is_commit);
        let is_accurate = match progress {
            Progress::Aborted => {
                self.judge_closed(id, &NON_BLOCKING, format_args!("reported {id} as aborted"));
                !has_committed
            }
            Progress::Committed(_) => has_committed || self.has_heard(id, true),
            _ => Some(progress) == self.own_progress(id),
        };
        require!(self.step, NON_BLOCKING, is_accurate, "reported another state of {id} than its records have");
    }
}
