//! Termination of in-doubt transactions: the shard voted yes and hasn't heard the decision. It keeps its locks, and
//! asks.
//!
//! Two-phase commit asks the coordinator and, with cooperative termination, all other participants (Bernstein,
//! Hadzilacos & Goodman 1987, §7.4). One that knows the decision passes it on, one that hasn't voted will never vote
//! yes, and one that is in doubt too can't help. Three-phase commit continues without a coordinator that seems dead
//! (`termination`). With consensus, any node may request a decision.

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::Protocol;
use super::super::defects::Bug;
use super::super::message::{Body, Ending, Epoch, NodeId, Timestamp, TransactionId};
use super::super::output::{Context, Prepared, TransactionEvent};
use super::termination::{ANSWERS, Poll};
use super::{Open, Participant};

/// The time without a decision after which a shard asks, and the interval between its requests.
pub(crate) const DOUBT: Duration = Duration::from_millis(120);
/// The time after which a shard decides on its own, in modes that allow it.
pub(crate) const HEURISTIC: Duration = Duration::from_millis(300);
/// The time after which prepared transactions are dropped with [`Bug::PreparedReaped`].
const REAPED: Duration = Duration::from_millis(500);
/// The time by which each participant asks later than the one ranked before it. It allows for two polls of the other
/// participants.
const STAGGER: Duration = ANSWERS.saturating_mul(2);

/// The state of a transaction that this shard has voted yes on.
#[derive(Clone, Debug, Hash)]
pub(super) struct Doubt {
    pub participants: BTreeSet<NodeId>,
    /// The earliest commit timestamp.
    pub at: Timestamp,
    pub pre_committed: Option<Timestamp>,
    /// True if it voted in an earlier epoch, and so can't know what the others have done since.
    pub is_recovered: bool,
    since: Duration,
    pub ask_at: Duration,
    /// The running poll of the other participants, in three-phase commit.
    pub poll: Option<Poll>,
    /// The participants that were uncertain when they last answered.
    pub uncertain: BTreeSet<NodeId>,
    is_reported: bool,
}

impl Doubt {
    /// Starts the wait for the decision. `rank` is this shard's position among the participants, which ask for the
    /// decision one after another in that order.
    pub(crate) fn begin(rank: u32, prepared: &Prepared, now: Duration) -> Doubt {
        Doubt {
            participants: prepared.participants.clone(),
            at: prepared.at,
            pre_committed: prepared.pre_committed,
            is_recovered: false,
            since: now,
            ask_at: now + DOUBT + STAGGER * rank,
            poll: None,
            uncertain: BTreeSet::new(),
            is_reported: false,
        }
    }

    /// Returns the time at which the running poll ends or, without one, at which the shard next asks for the decision.
    pub(crate) fn due(&self) -> Duration {
        match &self.poll {
            Some(poll) => poll.deadline,
            None => self.ask_at,
        }
    }
}

impl Participant {
    /// Handles the timeout of a transaction in doubt: this shard has voted yes, and still has no decision. It normally
    /// asks other nodes for one.
    pub(super) fn seek_decision(&mut self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) else { return };
        if !doubt.is_reported {
            doubt.is_reported = true;
            context.tell(TransactionEvent::InDoubt(id));
        }

        // Aborting after a yes frees the locks, but the other participants may have committed. One mode accepts that
        // risk, and a planted defect takes it too.
        let waited = context.now.saturating_sub(doubt.since);
        let is_heuristic = self.settings.is_heuristic;
        let may_abort_alone = is_heuristic || self.bug == Some(Bug::AbortAfterYes);
        if may_abort_alone && waited >= HEURISTIC {
            context.tell(if is_heuristic {
                TransactionEvent::Heuristic(id)
            } else {
                TransactionEvent::DefectTriggered
            });
            return self.apply_decision(id, None, context);
        }

        if self.bug == Some(Bug::PreparedReaped) && waited >= REAPED {
            // Planted defect: when the decision arrives, the shard will acknowledge it as if it had been applied.
            context.tell(TransactionEvent::DefectTriggered);
            self.open.remove(&id);
            self.ready.extend(self.locks.release(id));
            return;
        }

        if doubt.poll.is_some() {
            // In three-phase commit, the other participants have had their time to report their states.
            self.conclude_poll(id, context);
        } else {
            self.ask_for_decision(id, context);
        }
    }

    /// Asks the nodes that can know or make the decision in this protocol.
    fn ask_for_decision(&mut self, id: TransactionId, context: &mut Context) {
        let Some(doubt) = self.open.get_mut(&id).and_then(Open::doubt_mut) else { return };
        doubt.ask_at = context.now + DOUBT;

        match self.settings.protocol {
            Protocol::TwoPhase(_) => {
                context.send(id.coordinator, id, Body::Inquire { epoch: self.epoch });
                if self.settings.is_cooperative {
                    for other in doubt.participants.iter().filter(|other| **other != self.me) {
                        context.send(*other, id, Body::InquirePeer { epoch: self.epoch });
                    }
                }
            }
            Protocol::ThreePhase => self.ask_for_states(id, context),
            // The server passes this queue to the consensus module.
            Protocol::ReplicatedLog | Protocol::PaxosCommit => self.unresolved.push((id, doubt.participants.clone())),
        }
    }

    /// Sends the decision to another participant that asks for it, if this shard knows it or can force an abort.
    /// `epoch` is the epoch of that participant, which the answer must name.
    pub(super) fn answer_peer(&mut self, from: NodeId, id: TransactionId, epoch: Epoch, context: &mut Context) {
        let has_not_voted = self.open.get(&id).is_some_and(|open| !open.is_prepared());
        if has_not_voted && self.bug == Some(Bug::ResolverLeavesNoMark) {
            // Planted defect: this shard will still vote yes when asked.
            context.tell(TransactionEvent::DefectTriggered);
            return context.send(from, id, Body::Decided { epoch, commit: None });
        }

        self.abort_unless_voted(id);
        let commit = match self.ended.get(&id) {
            Some(Ending::Committed(at)) => Some(*at),
            Some(Ending::Aborted) => None,
            // This shard does not know the decision either.
            Some(Ending::Untold) | None => return,
        };
        context.send(from, id, Body::Decided { epoch, commit });
    }

    /// Aborts a transaction that this shard has not voted on, before another participant is told about its state. That
    /// participant may abort because of the answer, so this shard must never vote yes afterwards.
    pub(super) fn abort_unless_voted(&mut self, id: TransactionId) {
        if self.is_free_to_abort(id) {
            self.close(id, Ending::Aborted);
        }
    }

    /// Returns true if the transaction has not ended here, and this shard is sure that it has not voted yes on it.
    fn is_free_to_abort(&self, id: TransactionId) -> bool {
        if let Some(open) = self.open.get(&id) {
            return !open.is_prepared();
        }

        let has_ended = self.ended.contains_key(&id) || self.horizons.cover(id);
        if has_ended {
            return false;
        }

        // An unknown transaction either never got a yes here, or committed and was forgotten. If commits are
        // acknowledged, a shard remembers one while any participant is in doubt, which rules out the second case.
        let is_commit = true;
        self.settings.protocol.acknowledges(is_commit)
    }
}
