//! Termination of three-phase commit without the coordinator (Skeen 1981; Bernstein, Hadzilacos & Goodman 1987, §7.5).
//! It is correct only if the participants that do not answer are dead.
//!
//! Nobody commits while a participant that has never failed is uncertain. Such participants can therefore abort if all
//! of them are.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::super::defects::Bug;
use super::super::message::{Body, Ending, Epoch, NodeId, Progress, Timestamp, TransactionId};
use super::super::output::{Context, Record, TransactionEvent};
use super::doubt::{DOUBT, Doubt};
use super::{Open, Participant};

/// The time to wait for the states of the other participants.
pub(crate) const ANSWERS: Duration = Duration::from_millis(50);

/// One round of asking the other participants for their states.
#[derive(Clone, Debug, Hash)]
pub(super) struct Poll {
    /// A participant that has not answered by this time counts as dead.
    pub deadline: Duration,
    answers: BTreeMap<NodeId, Answer>,
}

#[derive(Clone, Debug, Hash)]
struct Answer {
    /// The sender's epoch, which a message to it must name.
    epoch: Epoch,
    progress: Progress,
}

impl Poll {
    /// Returns the participants that voted yes, have not restarted since, and do not know that all voted yes.
    fn uncertain(&self) -> BTreeSet<NodeId> {
        self.answers.iter().filter(|(_, answer)| answer.progress == Progress::Prepared).map(|(node, _)| *node).collect()
    }
}

/// The next step of a participant that replaces the coordinator.
#[derive(Debug, PartialEq, Eq)]
enum Ruling {
    /// A commit at a timestamp, or an abort.
    End(Option<Timestamp>),
    /// The transaction will commit, but some participants do not know yet that all voted yes.
    PreCommit(Timestamp),
    /// Another participant decides, or one that is dead may know more.
    Wait,
}

/// Applies the termination rule of three-phase commit. `states` holds the `own` state and those of the participants
/// that answered; `participants` counts all of them, silent or not.
fn termination_rule(own: Progress, states: &[Progress], participants: usize) -> Ruling {
    // An outcome that some participant has already reached is final.
    if let Some(at) = states.iter().find_map(committed_at) {
        return Ruling::End(Some(at));
    }
    if states.contains(&Progress::Aborted) {
        return Ruling::End(None);
    }

    // The others may have aborted while this participant was down. So it decides only if all participants have been
    // down and are back, and then commits if one of them had pre-committed.
    if matches!(own, Progress::Recovered(_)) {
        let recovered = states.iter().filter(|state| matches!(state, Progress::Recovered(_))).count();
        if recovered < participants {
            return Ruling::Wait;
        }
        return Ruling::End(states.iter().find_map(pre_committed_before_restart_at));
    }

    match states.iter().find_map(pre_committed_at) {
        // All that never failed are uncertain, so nobody can have committed.
        None => Ruling::End(None),
        // The uncertain participants would abort if this one died, so they must pre-commit before anybody commits.
        Some(at) if states.contains(&Progress::Prepared) => Ruling::PreCommit(at),
        Some(at) => Ruling::End(Some(at)),
    }
}

fn committed_at(state: &Progress) -> Option<Timestamp> {
    match state {
        Progress::Committed(at) => Some(*at),
        _ => None,
    }
}

fn pre_committed_at(state: &Progress) -> Option<Timestamp> {
    match state {
        Progress::PreCommitted(at) => Some(*at),
        _ => None,
    }
}

fn pre_committed_before_restart_at(state: &Progress) -> Option<Timestamp> {
    match state {
        Progress::Recovered(pre_committed) => *pre_committed,
        _ => None,
    }
}

impl Doubt {
    /// Records durably that all voted yes, unless that is already known.
    fn pre_commit(&mut self, id: TransactionId, at: Timestamp, context: &mut Context) {
        if self.pre_committed.is_none() {
            self.pre_committed = Some(at);
            context.write_forced(Record::PreCommitted(id, at));
        }
    }

    fn progress(&self) -> Progress {
        if self.is_recovered {
            return Progress::Recovered(self.pre_committed);
        }
        match self.pre_committed {
            Some(at) => Progress::PreCommitted(at),
            None => Progress::Prepared,
        }
    }
}

impl Participant {
    /// Handles the message that all voted yes, from the coordinator or from a participant in its place.
    pub(super) fn pre_commit(&mut self, id: TransactionId, at: Timestamp, context: &mut Context) {
        if let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) {
            doubt.pre_commit(id, at, context);
            // The sender is at work on the decision, so this shard need not step in yet.
            doubt.ask_at = doubt.ask_at.max(context.now + DOUBT);
        }

        // If the participants have ended the transaction without their coordinator, it is told their outcome instead.
        let answer = match self.final_progress(id) {
            Some(progress) => Body::State { epoch: self.epoch, progress },
            None => Body::PreCommitted,
        };
        context.send(id.coordinator, id, answer);
    }

    /// Answers another participant that considers the coordinator dead.
    pub(super) fn report_progress(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        self.abort_unless_voted(id);

        let progress = match self.open.get(&id).and_then(Open::doubt) {
            Some(doubt) => Some(doubt.progress()),
            None => self.final_progress(id),
        };
        if let Some(progress) = progress {
            context.send(from, id, Body::State { epoch: self.epoch, progress });
        }
    }

    /// Returns the outcome of a transaction that has ended here, if this shard knows it.
    fn final_progress(&self, id: TransactionId) -> Option<Progress> {
        match self.ended.get(&id)? {
            Ending::Committed(at) => Some(Progress::Committed(*at)),
            Ending::Aborted => Some(Progress::Aborted),
            Ending::Untold => None,
        }
    }

    /// Adds another participant's answer to the running poll.
    pub(super) fn record_progress(&mut self, from: NodeId, id: TransactionId, epoch: Epoch, progress: Progress) {
        let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) else { return };
        if let Some(poll) = &mut doubt.poll {
            poll.answers.insert(from, Answer { epoch, progress });
        }
    }

    /// Starts a poll of the other participants.
    pub(super) fn ask_for_states(&mut self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) else { return };
        for other in doubt.participants.iter().filter(|other| **other != self.me) {
            context.send(*other, id, Body::AskState { epoch: self.epoch });
        }
        doubt.poll = Some(Poll { deadline: context.now + ANSWERS, answers: BTreeMap::new() });
    }

    /// Ends the poll, and acts on the states of the participants that answered.
    pub(super) fn conclude_poll(&mut self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) else { return };
        let Some(poll) = doubt.poll.take() else { return };
        let own = doubt.progress();
        let states: Vec<Progress> = poll.answers.values().map(|answer| answer.progress).chain([own]).collect();

        // The last pre-commit of a dead node may have reached a participant just after it answered. So an uncertain
        // participant counts towards an abort only if it was uncertain in the previous poll too.
        let uncertain = poll.uncertain();
        let were_all_uncertain_before = uncertain.is_subset(&doubt.uncertain);
        let is_abort_safe = were_all_uncertain_before || states.contains(&Progress::Aborted);
        doubt.uncertain = uncertain;

        match termination_rule(own, &states, doubt.participants.len()) {
            Ruling::Wait => {}
            Ruling::End(None) if !is_abort_safe => self.ask_for_states(id, context),
            Ruling::End(commit) => self.end_without_coordinator(id, commit, &poll, context),
            Ruling::PreCommit(at) if self.bug == Some(Bug::TerminatesAtOnce) => {
                // Planted defect: if this node dies before the others hear of its commit, they abort.
                context.tell(TransactionEvent::DefectTriggered);
                self.end_without_coordinator(id, Some(at), &poll, context);
            }
            Ruling::PreCommit(at) => {
                doubt.pre_commit(id, at, context);
                for (other, answer) in &poll.answers {
                    if answer.progress == Progress::Prepared {
                        context.send(*other, id, Body::PreCommit { epoch: answer.epoch, at });
                    }
                }
                // The next poll shows whether the pre-commits have arrived.
                self.ask_for_states(id, context);
            }
        }
    }

    /// Sends a decision to the participants that answered the poll, and applies it.
    fn end_without_coordinator(
        &mut self,
        id: TransactionId,
        commit: Option<Timestamp>,
        poll: &Poll,
        context: &mut Context,
    ) {
        context.tell(TransactionEvent::Terminated(id));
        for (other, answer) in &poll.answers {
            context.send(*other, id, Body::Decided { epoch: answer.epoch, commit });
        }
        self.apply_decision(id, commit, context);
    }
}

#[cfg(test)]
mod tests {
    use super::Progress::{Aborted, Committed, PreCommitted, Prepared, Recovered};
    use super::*;

    #[test]
    fn nobody_commits_while_a_participant_that_never_failed_is_uncertain() {
        for (states, expected) in [
            (&[PreCommitted(7), Prepared][..], Ruling::PreCommit(7)),
            (&[PreCommitted(7), Recovered(None)], Ruling::End(Some(7))),
            (&[Prepared, Recovered(Some(7))], Ruling::End(None)),
            (&[PreCommitted(7), Aborted], Ruling::End(None)),
            (&[Recovered(None), Committed(7)], Ruling::End(Some(7))),
            (&[Recovered(Some(7)), Recovered(None)], Ruling::Wait),
            (&[Recovered(Some(7)), Recovered(None), Prepared], Ruling::Wait),
            (&[Recovered(None), Recovered(None), Recovered(Some(7))], Ruling::End(Some(7))),
        ] {
            assert_eq!(termination_rule(states[0], states, 3), expected, "{states:?}");
        }
    }
}
