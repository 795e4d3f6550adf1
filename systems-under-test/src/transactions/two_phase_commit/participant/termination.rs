//! Termination of three-phase commit without the coordinator (Skeen 1981; Bernstein, Hadzilacos & Goodman 1987, §7.5).
//! It is correct only if the participants that do not answer are dead.
//!
//! Nobody commits while a participant that has never failed is uncertain. Such participants can therefore abort if all
//! of them are.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::defects::Bug;
use super::super::message::{Body, Ending, Epoch, NodeId, Progress, Timestamp, TransactionId};
use super::super::output::{Context, Record, TransactionEvent};
use super::doubt::{DOUBT, Doubt};
use super::{Open, Participant, Stage};

/// The time to wait for the states of the other participants.
pub(crate) const ANSWERS: Duration = Duration::from_millis(50);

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

/// The termination rule. `states` are those of the participants that answered, and the own one.
fn rule(own: Progress, states: &[Progress], participants: usize) -> Ruling {
    let find = |of: fn(Progress) -> Option<Timestamp>| states.iter().copied().find_map(of);
    if let Some(at) = find(|state| if let Progress::Committed(at) = state { Some(at) } else { None }) {
        return Ruling::End(Some(at));
    }
    if states.contains(&Progress::Aborted) {
        return Ruling::End(None);
    }
    // The others may have aborted while a participant was down. So its state counts only if all have been down, and all
    // are back.
    if matches!(own, Progress::Recovered(_)) {
        let all_are_back =
            states.iter().filter(|state| matches!(state, Progress::Recovered(_))).count() >= participants;
        let commit = find(|state| if let Progress::Recovered(at) = state { at } else { None });
        return if all_are_back { Ruling::End(commit) } else { Ruling::Wait };
    }
    match find(|state| if let Progress::PreCommitted(at) = state { Some(at) } else { None }) {
        Some(at) if states.contains(&Progress::Prepared) => Ruling::PreCommit(at),
        commit => Ruling::End(commit),
    }
}

impl Doubt {
    fn pre_commit(&mut self, id: TransactionId, at: Timestamp, context: &mut Context) {
        if self.pre_committed.is_none() {
            self.pre_committed = Some(at);
            context.write(Record::PreCommitted(id, at), true);
        }
    }

    fn progress(&self) -> Progress {
        match self.is_recovered {
            true => Progress::Recovered(self.pre_committed),
            false => self.pre_committed.map_or(Progress::Prepared, Progress::PreCommitted),
        }
    }
}

impl Participant {
    /// Handles the message that all voted yes, from the coordinator or from a participant in its place.
    pub(super) fn pre_commit(&mut self, id: TransactionId, at: Timestamp, context: &mut Context) {
        if let Some(Open { stage: Stage::Prepared(doubt), .. }) = self.open.get_mut(&id) {
            doubt.pre_commit(id, at, context);
            doubt.ask_at = doubt.ask_at.max(context.now + DOUBT);
        }
        // The participants may have ended it without their coordinator.
        let ended = match self.ended.get(&id) {
            Some(Ending::Aborted) => Some(Progress::Aborted),
            Some(Ending::Committed(at)) => Some(Progress::Committed(*at)),
            Some(Ending::Untold) | None => None,
        };
        let answer = match ended {
            Some(progress) => Body::State { epoch: self.epoch, progress },
            None => Body::PreCommitted,
        };
        context.send(id.coordinator, id, answer);
    }

    /// Answers another participant that considers the coordinator dead.
    pub(super) fn tell_progress(&mut self, from: NodeId, id: TransactionId, context: &mut Context) {
        self.refuse_unless_voted(id);
        let progress = match (self.open.get(&id).and_then(Open::doubt), self.ended.get(&id)) {
            (Some(doubt), _) => doubt.progress(),
            (None, Some(Ending::Committed(at))) => Progress::Committed(*at),
            (None, Some(Ending::Aborted)) => Progress::Aborted,
            (None, Some(Ending::Untold) | None) => return,
        };
        context.send(from, id, Body::State { epoch: self.epoch, progress });
    }

    pub(super) fn hear_progress(&mut self, from: NodeId, id: TransactionId, epoch: Epoch, progress: Progress) {
        if let Some(Open { stage: Stage::Prepared(doubt), .. }) = self.open.get_mut(&id)
            && let Some((_, answers)) = &mut doubt.answers
        {
            answers.insert(from, (epoch, progress));
        }
    }

    /// Asks the other participants for their states.
    pub(super) fn ask_for_states(&mut self, id: TransactionId, context: &mut Context) {
        let Some(Open { stage: Stage::Prepared(doubt), .. }) = self.open.get_mut(&id) else { return };
        for other in doubt.participants.iter().filter(|other| **other != self.me) {
            context.send(*other, id, Body::AskState { epoch: self.epoch });
        }
        doubt.answers = Some((context.now + ANSWERS, BTreeMap::new()));
    }

    /// Acts on the states of the participants that answered.
    pub(super) fn terminate(&mut self, id: TransactionId, context: &mut Context) {
        let Some(Open { stage: Stage::Prepared(doubt), .. }) = self.open.get_mut(&id) else { return };
        let Some((_, answers)) = doubt.answers.take() else { return };
        let states: Vec<Progress> = answers.values().map(|(_, state)| *state).chain([doubt.progress()]).collect();
        let uncertain = answers.iter().filter(|(_, (_, state))| *state == Progress::Prepared).map(|(other, _)| *other);
        let before = std::mem::replace(&mut doubt.uncertain, uncertain.collect());
        let is_confirmed = doubt.uncertain.is_subset(&before) || states.contains(&Progress::Aborted);
        let commit = match rule(doubt.progress(), &states, doubt.participants.len()) {
            Ruling::Wait => return,
            // The last pre-commit of a dead node may have reached a participant just after it answered.
            Ruling::End(None) if !is_confirmed => return self.ask_for_states(id, context),
            Ruling::End(commit) => commit,
            Ruling::PreCommit(at) if self.bug == Some(Bug::TerminatesAtOnce) => {
                // Planted defect: if this node dies before the others hear of its commit, they abort.
                context.tell(TransactionEvent::DefectBit);
                Some(at)
            }
            Ruling::PreCommit(at) => {
                doubt.pre_commit(id, at, context);
                for (other, (epoch, _)) in answers.into_iter().filter(|(_, (_, state))| *state == Progress::Prepared) {
                    context.send(other, id, Body::PreCommit { epoch, at });
                }
                return self.ask_for_states(id, context);
            }
        };
        context.tell(TransactionEvent::Terminated(id));
        for (other, (epoch, _)) in answers {
            context.send(other, id, Body::Decided { epoch, commit });
        }
        self.end(id, commit, context);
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
            assert_eq!(rule(states[0], states, 3), expected, "{states:?}");
        }
    }
}
