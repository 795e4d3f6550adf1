//! Judges the reports of a shard about a transaction, and the end of a prepared one (Bernstein, Hadzilacos & Goodman
//! 1987, §7.4 and §7.5).

use std::fmt;

use super::duties::Reaction;
use super::lemmas::{BINDING_VOTES, DECISIONS, NON_BLOCKING, PRESUMPTION, SNAPSHOTS};
use super::{Judge, outcome};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Lemma, PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::message::{Body, NodeId, Progress, Timestamp, TransactionId, Vote};
use crate::transactions::two_phase_commit::{Isolation, Protocol};

/// The decisions and states that a shard has received for a transaction.
#[derive(Clone, Default)]
pub(crate) struct Heard {
    commit: bool,
    abort: bool,
    pre_commit: bool,
    /// The participants that have answered its last question in place of the coordinator.
    responders: NodeSet,
    /// The participants whose disks had a pre-commit when it asked that question.
    pre_committed_when_asked: NodeSet,
}

impl Judge<'_, '_> {
    /// Notes a decision, a pre-commit or the state of another participant that the shard has received.
    pub(crate) fn note_heard(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        let heard = self.process.heard.entry(id).or_default();
        match *body {
            Body::Decided { commit: Some(_), .. } | Body::State { progress: Progress::Committed(_), .. } => {
                heard.commit = true
            }
            Body::Decided { commit: None, .. } | Body::State { progress: Progress::Aborted, .. } => heard.abort = true,
            Body::PreCommit { .. } => heard.pre_commit = true,
            Body::State { progress, .. } => {
                heard.pre_commit |= matches!(progress, Progress::PreCommitted(_));
                heard.responders.insert(from);
            }
            _ => {}
        }
    }

    /// Notes that the node has asked a participant for its state. That participant's earlier answer no longer counts.
    pub(crate) fn note_request_for_state(&mut self, to: NodeId, id: TransactionId) {
        let is_pre_committed = self.disk(to).prepared.get(&id).is_some_and(|in_doubt| in_doubt.is_pre_committed);

        let heard = self.process.heard.entry(id).or_default();
        heard.responders.remove(to);
        if is_pre_committed {
            heard.pre_committed_when_asked.insert(to);
        }
    }

    /// True if a message has told this process of this outcome of the transaction.
    pub(crate) fn has_heard(&self, id: TransactionId, is_commit: bool) -> bool {
        let Some(heard) = self.process.heard.get(&id) else { return false };
        if is_commit { heard.commit } else { heard.abort }
    }

    pub(crate) fn judge_vote(&mut self, id: TransactionId, vote: Vote, promise: &mut Promise) {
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
    pub(crate) fn judge_closed(&mut self, id: TransactionId, lemma: &'static Lemma, report: fmt::Arguments) {
        let shard = &self.server.participant;
        let is_open = shard.open.contains_key(&id) || self.process.written.prepared.contains_key(&id);
        require!(self.step, *lemma, !is_open, "{report}, but keeps it open");

        let refuses_late_steps = shard.ended.contains_key(&id) || self.is_past(id);
        require!(self.step, *lemma, refuses_late_steps, "{report}, but would still execute its steps");
        self.process.executions.close(id);
    }

    /// A shard that reports a transaction as aborted must have closed it, so that it cannot vote yes later.
    pub(crate) fn judge_refusal(&mut self, id: TransactionId) {
        self.judge_closed(id, &BINDING_VOTES, format_args!("reported {id} as aborted"));
    }

    /// Judges a step in which another participant has asked about a transaction that this shard did not know. The shard
    /// must not take a commit that it has forgotten for an abort.
    pub(crate) fn judge_unknown_inquiry(&mut self, id: TransactionId) {
        // The transaction was unknown before the step, so the shard has ended it because of the question.
        let took_for_aborted = self.server.participant.ended.contains_key(&id);
        require!(
            self.step,
            PRESUMPTION,
            !(took_for_aborted && self.cluster.commits.contains(&id)),
            "took {id} for aborted, although it had only forgotten its commit"
        );
    }

    /// Judges the answer to a request to commit in one phase.
    pub(crate) fn judge_one_phase_answer(&mut self, id: TransactionId, has_committed: bool, promise: &mut Promise) {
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
    pub(crate) fn judge_acknowledgement(&mut self, id: TransactionId, promise: &mut Promise) {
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
    pub(crate) fn judge_ending(&mut self, id: TransactionId, commit: Option<Timestamp>) {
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
            self.judge_termination(id, is_commit);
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

    /// Judges an outcome that a shard has chosen without the coordinator, by the disks and the restarts of the others.
    fn judge_termination(&mut self, id: TransactionId, is_commit: bool) {
        let Some((other, obstacle)) = self.obstacle_to_termination(id, is_commit) else { return };

        let name = self.step.host.name(other);
        let fact = format_args!("ended {id} with {}, although {name} {obstacle}", outcome(is_commit));
        self.step.breaks(&NON_BLOCKING, fact);
    }

    /// A participant that may reach the other outcome after one more crash, and its state.
    fn obstacle_to_termination(&self, id: TransactionId, is_commit: bool) -> Option<(NodeId, &'static str)> {
        let has_restarted = |node: NodeId| self.cluster.restarted_in_doubt.contains(&(id, node));

        // The others may have decided while this shard was down.
        if has_restarted(self.step.host.me) {
            let participants = &self.process.written.prepared.get(&id)?.value.participants;
            let other = participants.iter().copied().find(|node| !has_restarted(*node))?;
            return Some((other, "may have decided during its downtime"));
        }

        // The protocol takes silent participants for dead.
        let heard = self.process.heard.get(&id)?;
        let mut running = heard.responders.iter().filter(|node| !has_restarted(*node));
        if is_commit {
            let is_uncertain = |node| self.disk(node).prepared.get(&id).is_some_and(|doubt| !doubt.is_pre_committed);
            Some((running.find(|node| is_uncertain(*node))?, "was still uncertain"))
        } else {
            Some((running.find(|node| heard.pre_committed_when_asked.contains(*node))?, "had pre-committed"))
        }
    }

    /// A shard may record a pre-commit only if it has received one, or has heard that another participant has
    /// pre-committed.
    pub(crate) fn judge_pre_commit_record(&mut self, id: TransactionId) {
        let is_told = self.process.heard.get(&id).is_some_and(|heard| heard.pre_commit);
        require!(self.step, NON_BLOCKING, is_told, "pre-committed {id} without knowing that all had voted yes");
    }

    /// A shard may confirm a pre-commit only once its record of that pre-commit is durable.
    pub(crate) fn judge_pre_commit_confirmation(&mut self, id: TransactionId, promise: &mut Promise) {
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
    pub(crate) fn judge_progress(&mut self, id: TransactionId, progress: Progress, promise: &mut Promise) {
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
