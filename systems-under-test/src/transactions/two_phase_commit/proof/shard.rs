//! What a shard may say about a transaction, and when it may end a prepared one (Bernstein, Hadzilacos & Goodman 1987,
//! §7.4 and §7.5).

use litemap::LiteMap;

use super::lemmas::{BINDING_VOTES, NON_BLOCKING, PRESUMPTION, SNAPSHOTS};
use super::{Judge, outcome};
use crate::runtime::proof::{PERSISTENT_STATE, Promise, require};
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
    pub fn hear(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        let heard = self.process.heard.entry(id).or_default();
        match *body {
            Body::Decided { commit: Some(_), .. } | Body::State { progress: Progress::Committed(_), .. } => {
                heard.commit = true
            }
            Body::Decided { commit: None, .. } | Body::State { progress: Progress::Aborted, .. } => heard.abort = true,
            Body::PreCommit { .. } => heard.pre_commit = true,
            Body::State { progress, .. } => {
                heard.pre_commit |= matches!(progress, Progress::PreCommitted(_));
                let answers = heard.states.entry(from).or_default();
                answers.was_uncertain |= progress == Progress::Prepared;
                answers.latest = Some(progress);
            }
            _ => {}
        }
    }

    pub fn ask_for_state(&mut self, to: NodeId, id: TransactionId) {
        let answers = self.process.heard.entry(id).or_default().states.entry(to).or_default();
        answers.latest = None;
        answers.is_confirmation = answers.was_uncertain;
    }

    pub fn has_heard(&self, id: TransactionId, commit: bool) -> bool {
        self.process.heard.get(&id).is_some_and(|heard| if commit { heard.commit } else { heard.abort })
    }

    pub fn judge_vote(&mut self, id: TransactionId, vote: Vote, promise: &mut Promise) {
        match (vote, self.process.written.prepared.get(&id)) {
            (Vote::Yes(at), Some((prepared, position))) => {
                promise.relies_on(*position, "its vote");
                require!(
                    self.step,
                    SNAPSHOTS,
                    at >= prepared.at,
                    "voted on {id} with an earlier timestamp than its record"
                );
            }
            (Vote::Yes(_), None) => {
                self.step.breaks(&PERSISTENT_STATE, format_args!("voted yes on {id} without a record"))
            }
            (Vote::ReadOnly, _) => require!(
                self.step,
                BINDING_VOTES,
                self.process.executions.has_only_read(id),
                "voted read-only on {id}, although this process has not executed just reads of it"
            ),
            (Vote::No, _) => self.judge_refusal(id),
        }
    }

    /// True if the shard has not voted yes, and no longer can.
    pub fn has_refused(&self, id: TransactionId) -> bool {
        !self.server.participant.open.contains_key(&id) && !self.process.written.prepared.contains_key(&id)
    }

    pub fn judge_refusal(&mut self, id: TransactionId) {
        require!(self.step, BINDING_VOTES, self.has_refused(id), "reported {id} as aborted, but keeps it open");
    }

    /// A shard may take an unknown transaction for one without its vote only if it can't have forgotten a commit.
    pub fn judge_ignorance(&mut self, id: TransactionId) {
        let may_have_committed = self.presumed() == Some(true) || self.cluster.commits.contains(&id);
        require!(
            self.step,
            PRESUMPTION,
            !may_have_committed || !self.server.participant.ended.contains_key(&id),
            "took {id} for aborted, although it may have forgotten its commit"
        );
    }

    pub fn judge_one_phase(&mut self, id: TransactionId, has_committed: bool, promise: &mut Promise) {
        if has_committed {
            self.cluster.commits.insert(id);
        }

        match self.process.written.ended.get(&id) {
            Some((recorded, _)) if *recorded != has_committed => require!(
                self.step,
                BINDING_VOTES,
                self.cluster.reported.includes(id),
                "reported {} of {id} against its record",
                outcome(has_committed)
            ),
            _ if !has_committed => self.judge_refusal(id),
            Some((_, position)) => promise.relies_on(*position, "a commit"),
            None => require!(
                self.step,
                PERSISTENT_STATE,
                self.process.executions.has_only_read(id),
                "committed {id} without a record"
            ),
        }
    }

    pub fn judge_acknowledgement(&mut self, id: TransactionId, promise: &mut Promise) {
        let written = &self.process.written;
        require!(
            self.step,
            PERSISTENT_STATE,
            !written.prepared.contains_key(&id),
            "acknowledged the decision on {id} without a record of it"
        );

        // The coordinator may now forget it, and answer with its presumption.
        if let Some(&(commit, position)) = written.ended.get(&id)
            && self.presumed() != Some(commit)
        {
            promise.relies_on(position, "the end of a transaction");
        }
    }

    pub fn judge_ending(&mut self, id: TransactionId, commit: Option<Timestamp>) {
        let settings = self.cluster.settings;
        let is_commit = commit.is_some();
        let is_known = self.has_heard(id, is_commit) || self.is_chosen(id, is_commit);

        if settings.protocol == Protocol::ThreePhase {
            require!(
                self.step,
                NON_BLOCKING,
                is_known || self.may_terminate(id, is_commit),
                "ended {id} with {}, which the states of the participants did not allow yet",
                outcome(is_commit)
            );
        } else {
            require!(
                self.step,
                BINDING_VOTES,
                is_known || settings.is_heuristic && !is_commit,
                "voted yes on {id}, and ended it with {} without such a decision",
                outcome(is_commit)
            );
            if !is_known {
                self.cluster.gave_up.insert((id, self.step.host.me));
            }
        }

        if let (Some(at), Some((prepared, _))) = (commit, self.process.written.prepared.get(&id)) {
            let is_late_enough = settings.isolation != Isolation::Snapshots || at >= prepared.at;
            require!(self.step, SNAPSHOTS, is_late_enough, "committed {id} at an earlier timestamp than its vote");
        }
    }

    // Three-phase commit.

    /// The state of a prepared transaction, according to the records.
    fn own_progress(&self, id: TransactionId) -> Option<Progress> {
        let (prepared, _) = self.process.written.prepared.get(&id)?;
        Some(match prepared.pre_committed {
            at if self.process.executions.is_recovered(id) => Progress::Recovered(at),
            Some(at) => Progress::PreCommitted(at),
            None => Progress::Prepared,
        })
    }

    /// The termination rule, for participants of which none has ended the transaction.
    fn may_terminate(&self, id: TransactionId, commit: bool) -> bool {
        let (Some(own), Some((prepared, _))) = (self.own_progress(id), self.process.written.prepared.get(&id)) else {
            return false;
        };
        let answers = || self.process.heard.get(&id).into_iter().flat_map(|heard| heard.states.values());
        let states = || answers().filter_map(|answers| answers.latest).chain([own]);

        match own {
            // After a total failure, any participant may have been the last one that ran.
            Progress::Recovered(_) => {
                states().filter(|state| matches!(state, Progress::Recovered(_))).count() == prepared.participants.len()
                    && states().any(|state| matches!(state, Progress::Recovered(Some(_)))) == commit
            }
            _ if commit => states().all(|state| state != Progress::Prepared),
            // The last pre-commit of a dead node may arrive just after a first answer.
            _ => {
                !states().any(|state| matches!(state, Progress::PreCommitted(_)))
                    && answers().all(|answers| answers.latest != Some(Progress::Prepared) || answers.is_confirmation)
            }
        }
    }

    pub fn judge_own_pre_commit(&mut self, id: TransactionId) {
        let is_told = self.process.heard.get(&id).is_some_and(|heard| heard.pre_commit);
        require!(self.step, NON_BLOCKING, is_told, "pre-committed {id} without knowing that all had voted yes");
    }

    pub fn judge_pre_committed(&mut self, id: TransactionId, promise: &mut Promise) {
        let Some((prepared, position)) = self.process.written.prepared.get(&id) else { return };
        promise.relies_on(*position, "its pre-commit");
        require!(
            self.step,
            PERSISTENT_STATE,
            prepared.pre_committed.is_some(),
            "confirmed the pre-commit of {id} without a record of it"
        );
    }

    pub fn judge_progress(&mut self, id: TransactionId, progress: Progress, promise: &mut Promise) {
        promise.relies_on(self.process.written.last, "its earlier records");
        let has_committed = self.process.written.ended.get(&id).is_some_and(|(commit, _)| *commit);
        let is_true = match progress {
            Progress::Aborted => self.has_refused(id) && !has_committed,
            Progress::Committed(_) => has_committed || self.has_heard(id, true),
            _ => Some(progress) == self.own_progress(id),
        };
        require!(self.step, NON_BLOCKING, is_true, "reported another state of {id} than its records have");
    }
}
