//! Termination of in-doubt transactions: the shard voted yes and hasn't heard the decision. It keeps its locks, and
//! asks.
//!
//! Two-phase commit asks the coordinator and, with cooperative termination, all other participants (Bernstein,
//! Hadzilacos & Goodman 1987, §7.4). One that knows the decision passes it on, one that hasn't voted will never vote
//! yes, and one that is in doubt too can't help. Three-phase commit continues without a coordinator that seems dead
//! (`termination`). With consensus, any node may request a decision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::super::defects::Bug;
use super::super::message::{Body, Ending, Epoch, NodeId, Progress, Timestamp, TransactionId};
use super::super::output::{Context, Prepared, TransactionEvent};
use super::super::{Protocol, Settings};
use super::termination::ANSWERS;
use super::{Open, Participant, Stage};

/// The time without a decision after which a shard asks, and the interval between its requests.
pub const DOUBT: Duration = Duration::from_millis(120);
/// The time after which a shard decides on its own, in modes that allow it.
pub const HEURISTIC: Duration = Duration::from_millis(300);
/// The time after which prepared transactions are dropped with [`Bug::PreparedReaped`].
const REAPED: Duration = Duration::from_millis(500);

type Answers = BTreeMap<NodeId, (Epoch, Progress)>;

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
    /// The deadline for answers of other participants, and those received so far with the epoch of their sender.
    pub answers: Option<(Duration, Answers)>,
    /// The participants that were uncertain when they last answered.
    pub uncertain: BTreeSet<NodeId>,
    is_reported: bool,
}

impl Doubt {
    /// Starts when the vote is cast. Participants ask one after another, in the order of their rank.
    pub fn begin(rank: u32, prepared: &Prepared, now: Duration) -> Doubt {
        Doubt {
            participants: prepared.participants.clone(),
            at: prepared.at,
            pre_committed: prepared.pre_committed,
            is_recovered: false,
            since: now,
            ask_at: now + DOUBT + ANSWERS * 2 * rank,
            answers: None,
            uncertain: BTreeSet::new(),
            is_reported: false,
        }
    }

    /// Returns the time of the next action.
    pub fn due(&self) -> Duration {
        self.answers.as_ref().map_or(self.ask_at, |(until, _)| *until)
    }
}

impl Participant {
    /// Acts on a transaction that has been in doubt for a while.
    pub(super) fn seek_decision(&mut self, id: TransactionId, context: &mut Context) {
        let (now, me, epoch) = (context.now, self.me, self.epoch);
        let Settings { protocol, is_cooperative, is_heuristic, .. } = self.settings;
        let Some(Open { stage: Stage::Prepared(doubt), .. }) = self.open.get_mut(&id) else { return };
        if !std::mem::replace(&mut doubt.is_reported, true) {
            context.tell(TransactionEvent::InDoubt(id));
        }
        let waited = now.saturating_sub(doubt.since);
        if waited >= HEURISTIC && (is_heuristic || self.bug == Some(Bug::AbortAfterYes)) {
            context.tell(if is_heuristic { TransactionEvent::Heuristic(id) } else { TransactionEvent::DefectBit });
            return self.end(id, None, context);
        }
        if waited >= REAPED && self.bug == Some(Bug::PreparedReaped) {
            // Planted defect: when the decision arrives, the shard will acknowledge it as if it had been applied.
            context.tell(TransactionEvent::DefectBit);
            self.open.remove(&id);
            return self.ready.extend(self.locks.release(id));
        }
        if doubt.answers.is_some() {
            return self.terminate(id, context);
        }
        doubt.ask_at = now + DOUBT;
        let others = doubt.participants.iter().copied().filter(|other| *other != me);
        match protocol {
            Protocol::TwoPhase(_) => {
                context.send(id.coordinator, id, Body::Inquire { epoch });
                others.filter(|_| is_cooperative).for_each(|other| {
                    context.send(other, id, Body::InquirePeer { epoch });
                });
            }
            Protocol::ThreePhase => self.ask_for_states(id, context),
            Protocol::ReplicatedLog | Protocol::PaxosCommit => {
                self.unresolved.push((id, doubt.participants.clone()));
            }
        }
    }

    /// Answers another participant that asks for the decision.
    pub(super) fn tell_peer(&mut self, from: NodeId, id: TransactionId, epoch: Epoch, context: &mut Context) {
        let has_not_voted = self.open.get(&id).is_some_and(|open| open.doubt().is_none());
        if has_not_voted && self.bug == Some(Bug::ResolverLeavesNoMark) {
            // Planted defect: this shard will still vote yes when asked.
            context.tell(TransactionEvent::DefectBit);
            return context.send(from, id, Body::Decided { epoch, commit: None });
        }
        self.refuse_unless_voted(id);
        let commit = match self.ended.get(&id) {
            Some(Ending::Committed(at)) => Some(*at),
            Some(Ending::Aborted) => None,
            Some(Ending::Untold) | None => return,
        };
        context.send(from, id, Body::Decided { epoch, commit });
    }

    /// Makes sure that this shard never votes yes from now on, because another participant is about to rely on that. An
    /// unknown transaction counts as one without a vote only in modes where all participants acknowledge commits:
    /// there, a shard remembers a commit for as long as any participant is in doubt.
    pub(super) fn refuse_unless_voted(&mut self, id: TransactionId) {
        let has_not_voted = match self.open.get(&id) {
            Some(open) => open.doubt().is_none(),
            None => {
                let is_known = self.ended.contains_key(&id) || self.horizons.cover(id);
                !is_known && self.settings.protocol.acknowledges(true)
            }
        };
        if has_not_voted {
            self.close(id, Ending::Aborted);
        }
    }
}
