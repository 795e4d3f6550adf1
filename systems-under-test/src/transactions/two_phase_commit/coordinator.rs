//! A coordinator: it takes transactions from clients, sends their steps to the shards, collects votes, decides, and
//! repeats the decision until it is acknowledged.
//!
//! ```text
//!   Steps ──► executing ──► idle ──Commit──► voting ──► telling ──► forgotten
//!                 │                            │           └── until all required acknowledgements have arrived
//!                 └── conflict: starts over    └── a no, or no answer: abort
//! ```
//!
//! The [presumption](super::presumption) determines what it may forget, and when (Mohan, Lindsay & Obermarck 1986). A
//! transaction with one participant commits in one phase. In modes with consensus, the coordinator submits its decision
//! once all have voted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use litemap::LiteMap;
use shakedown_workloads::txn::{Found, Step};
use smallvec::SmallVec;

use crate::consensus::node_set::NodeSet;

use super::defects::Bug;
use super::message::{Age, Body, Epoch, Horizon, NodeId, Reason, Timestamp, TransactionId, Vote};
use super::output::{Commits, Context, CoordinatorState, Outcome, Record, TransactionEvent};
use super::{Protocol, Settings};

pub(super) mod clients;
mod deciding;
mod shown;
mod steps;
mod voting;

use clients::{Requester, Session};
use steps::RoundResult;

/// The time limit for the shards to execute a client's steps, including conflicts.
pub(crate) const EXECUTION: Duration = Duration::from_millis(350);
/// The time limit for all votes.
pub(crate) const VOTES: Duration = Duration::from_millis(450);
/// The interval for resending unanswered messages.
pub(crate) const AGAIN: Duration = Duration::from_millis(60);
/// The time limit for the client's next request.
pub(crate) const IDLE: Duration = Duration::from_millis(500);

/// Stands for the epoch of a shard that has not reported one. The shard answers a request that names the wrong epoch
/// with its current one.
const UNKNOWN_EPOCH: Epoch = 0;

/// A coordinator.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Coordinator {
    me: NodeId,
    nodes: NodeId,
    epoch: Epoch,
    settings: Settings,
    bug: Option<Bug>,
    /// The last known epoch of each shard.
    epochs: Vec<Epoch>,
    /// For each shard, the epoch of this coordinator before which that shard has none of its transactions open.
    settled: Vec<Epoch>,
    /// The number of attempts started in this epoch.
    number: u32,
    pub(super) open: LiteMap<TransactionId, Box<OpenTransaction>>,
    /// By client number.
    sessions: BTreeMap<u64, Session>,
    committed: Commits,
    /// Decisions to submit to consensus.
    proposals: Vec<Proposal>,
}

/// A decision to submit to consensus.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Proposal {
    /// The transaction.
    pub id: TransactionId,
    /// The participants.
    pub participants: BTreeSet<NodeId>,
    /// The proposed commit timestamp; `None` to abort.
    pub commit: Option<Timestamp>,
}

/// The coordinator's state of an open transaction.
#[derive(Clone, Debug, Hash)]
pub(super) struct OpenTransaction {
    requester: Requester,
    age: Age,
    snapshot: Timestamp,
    /// All steps requested so far, and their results.
    steps: Vec<Step>,
    found: Vec<Option<Found>>,
    /// The number of results already sent to the client.
    answered: usize,
    /// Writes that are only sent with the request to vote.
    deferred: Vec<Step>,
    pub shards: LiteMap<NodeId, Shard>,
    pub stage: Stage,
    /// The end of the time limit of the current stage.
    deadline: Duration,
    /// The time for resending unanswered messages, or for starting over after a conflict.
    resend_at: Duration,
}

/// The coordinator's knowledge of a participant.
#[derive(Clone, Debug, Hash)]
pub(super) struct Shard {
    /// The epoch in which it took its locks.
    pub epoch: Epoch,
    /// The number of rounds of steps it has executed.
    pub rounds: u8,
    vote: Option<Vote>,
    /// It knows that all voted yes (Skeen 1981).
    has_pre_committed: bool,
    /// The acceptors that have accepted its vote (Gray & Lamport 2006).
    accepted_by: NodeSet,
}

/// Indices into the steps of a transaction.
type StepIndices = SmallVec<usize, 4>;

#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) enum Stage {
    /// Waiting for these shards to execute these steps.
    Executing(LiteMap<NodeId, StepIndices>),
    /// Lost a conflict, and will start over after a pause.
    Resting,
    /// Waiting for the client's next request.
    Idle,
    /// The only participant is committing in one phase.
    Alone(NodeId),
    /// Waiting for the votes of these shards.
    Voting(NodeSet),
    /// Waiting for these shards to confirm that they know all voted yes (Skeen 1981).
    PreCommitting { missing: BTreeSet<NodeId>, at: Timestamp },
    /// Waiting for consensus on this proposal: a commit timestamp, or `None` for an abort.
    Consulting(Option<Timestamp>),
    /// Waiting for these shards to acknowledge the decision. `unwritten` holds the record that a planted defect has not
    /// written yet.
    Telling { commit: Option<Timestamp>, missing: BTreeSet<NodeId>, unwritten: Option<Outcome> },
}

impl Coordinator {
    /// Creates a coordinator from the state recovered from its disk. It sends its decisions again, and aborts
    /// transactions that were undecided.
    pub(crate) fn new(
        (me, nodes, epoch): (NodeId, NodeId, Epoch),
        settings: Settings,
        bug: Option<Bug>,
        state: CoordinatorState,
        context: &mut Context,
    ) -> Coordinator {
        let mut coordinator = Coordinator {
            me,
            nodes,
            epoch,
            settings,
            bug,
            epochs: vec![UNKNOWN_EPOCH; usize::from(nodes)],
            settled: vec![0; usize::from(nodes)],
            number: 0,
            open: LiteMap::new(),
            sessions: BTreeMap::new(),
            committed: state.committed,
            proposals: Vec::new(),
        };

        let mut outcomes = state.outcomes;

        // Under presumed commit, a transaction without a record counts as committed. So a transaction whose votes were
        // still being collected needs an explicit abort.
        for (id, participants) in state.collecting {
            let abort = Outcome { id, commit: None, participants };
            context.write_unforced(Record::Outcome(abort.clone()));
            context.tell(TransactionEvent::Decided(id, false));
            outcomes.push(abort);
        }

        if !outcomes.is_empty() {
            context.tell(TransactionEvent::RecoveredOutcomes(outcomes.len()));
        }
        for outcome in outcomes {
            coordinator.open.insert(outcome.id, OpenTransaction::recovered(outcome, context.now));
        }
        coordinator
    }

    /// Returns the state for a checkpoint.
    pub(crate) fn state(&self) -> CoordinatorState {
        let protocol = self.settings.protocol;
        let mut state = CoordinatorState { committed: self.committed.clone(), ..CoordinatorState::default() };

        // The checkpoint replaces the log, so it lists the open transactions that have a record there: decisions that
        // await acknowledgements and, under presumed commit, transactions that await votes.
        for (id, open) in &self.open {
            match &open.stage {
                Stage::Telling { commit, missing, unwritten: None } if protocol.is_logged(commit.is_some()) => {
                    state.outcomes.push(Outcome { id: *id, commit: *commit, participants: missing.clone() });
                }
                Stage::Voting(_) if protocol.collects() => {
                    state.collecting.insert(*id, open.participants());
                }
                _ => {}
            }
        }
        state
    }

    /// Returns the decisions that this coordinator wants to propose to consensus, each only once.
    pub(crate) fn take_proposals(&mut self) -> Vec<Proposal> {
        std::mem::take(&mut self.proposals)
    }

    /// Returns true if this node is waiting for consensus on a transaction that it coordinates.
    pub(crate) fn is_consulting(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|open| matches!(open.stage, Stage::Consulting(_)))
    }

    /// Returns the bound below which this coordinator's transactions have ended, so that other nodes may forget them.
    pub(crate) fn horizon(&self) -> Horizon {
        // In the current epoch, all transactions before the oldest open one have ended. The search skips transactions
        // recovered from earlier epochs, which sort first.
        let start_of_epoch = TransactionId { coordinator: self.me, epoch: self.epoch, number: 0 };
        let oldest_open = self.open.keys().find(|id| **id >= start_of_epoch);
        let number = match oldest_open {
            Some(id) => id.number,
            None => self.number + 1,
        };

        // An earlier epoch has ended once every shard has reported that none of its transactions is open there.
        let settled = self.settled.iter().copied().min().unwrap_or_default();
        Horizon { epoch: self.epoch, number, settled }
    }

    /// Handles a message from a shard.
    pub(crate) fn receive(&mut self, from: NodeId, id: TransactionId, body: Body, context: &mut Context) {
        match body {
            Body::Executed { epoch, round, found, settled } => {
                // Results also tell which earlier epochs of this coordinator have no open transaction at the shard.
                let known_settled = &mut self.settled[usize::from(from)];
                *known_settled = settled.max(*known_settled);
                self.handle_round_result(from, id, RoundResult { epoch, round, found }, context);
            }
            Body::Voted(vote) => self.count_vote(from, id, vote, context),
            Body::CommittedAlone(committed) => self.finish_one_phase_commit(from, id, committed, context),
            Body::PreCommitted => self.count_pre_commit(from, id, context),
            Body::State { progress, .. } => self.adopt_outcome_of_participants(id, progress, context),
            Body::Acknowledged => self.count_acknowledgement(from, id, context),
            Body::OtherEpoch(epoch) => self.shard_restarted(from, id, epoch, context),
            Body::Inquire { epoch } => self.answer_inquiry(from, id, epoch, context),
            _ => {}
        }
    }

    /// Handles a shard's report that it ignored a request, because it has restarted and is now in `epoch`. The shard
    /// has lost the transaction and its locks, unless it had voted yes.
    fn shard_restarted(&mut self, from: NodeId, id: TransactionId, epoch: Epoch, context: &mut Context) {
        let known_epoch = &mut self.epochs[usize::from(from)];
        *known_epoch = epoch.max(*known_epoch);

        let Some(open) = self.open.get_mut(&id) else { return };
        let Some(shard) = open.shards.get_mut(&from) else { return };
        if epoch <= shard.epoch {
            // This restart has been handled already.
            return;
        }
        shard.epoch = epoch;

        // The values that the shard has read may have changed since it lost the locks. If it has returned no results
        // yet, sending the request again with the new epoch is enough.
        let has_results = shard.rounds > 0;
        match open.stage {
            Stage::Executing(_) if !has_results => self.send_steps(id, Some(from), context),
            Stage::Executing(_) => self.schedule_retry(id, context),
            Stage::Idle => self.abort_before_vote(id, Reason::VotedNo, context),
            Stage::Voting(_) if !has_results => self.ask_for_votes(id, context),
            // The acceptors may have chosen a yes that the shard cast before the restart, so only they can decide.
            Stage::Voting(_) if self.settings.protocol == Protocol::PaxosCommit => self.propose_to_consensus(id, None),
            // The shard may have voted yes before the restart, so it needs the abort too.
            Stage::Voting(_) => self.decide(id, Err(Reason::VotedNo), context),
            // The shard may still be prepared, so the message is sent again.
            Stage::PreCommitting { .. } => self.send_pre_commits(id, context),
            Stage::Telling { .. } if self.bug == Some(Bug::ErrorTakenAsAck) => {
                // Planted defect: the shard has ignored the decision, and will not be sent it again.
                context.tell(TransactionEvent::DefectTriggered);
                self.count_acknowledgement(from, id, context);
            }
            Stage::Telling { .. } => self.resend_decision(id, context),
            Stage::Resting | Stage::Alone(_) | Stage::Consulting(_) => {}
        }
    }

    /// Returns the time by which [`Coordinator::tick`] must be called.
    pub(crate) fn deadline(&self) -> Duration {
        self.open.values().map(|open| open.due()).min().unwrap_or(Duration::MAX)
    }

    /// Handles expired timeouts.
    pub(crate) fn tick(&mut self, context: &mut Context) {
        let now = context.now;

        let expired: Vec<TransactionId> =
            self.open.iter().filter(|(_, open)| now >= open.deadline).map(|(id, _)| *id).collect();
        for id in expired {
            self.time_out(id, context);
        }

        let unanswered: SmallVec<TransactionId, 4> =
            self.open.iter().filter(|(_, open)| now >= open.resend_at).map(|(id, _)| *id).collect();
        for id in unanswered {
            self.resend(id, context);
        }
    }

    /// Handles a transaction whose current stage has exceeded its time limit.
    fn time_out(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        if open.stage.is_before_commit() {
            self.abort_before_vote(id, Reason::Timeout, context);
        } else {
            self.phase_timed_out(id, context);
        }
    }

    /// Sends the messages of the current stage again, or ends the pause after a conflict.
    fn resend(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get_mut(&id) else { return };
        open.resend_at = context.now + AGAIN;

        match &open.stage {
            Stage::Resting => self.start_retry(id, context),
            Stage::Executing(_) => self.send_steps(id, None, context),
            Stage::Alone(only_shard) => context.send(*only_shard, id, Body::CommitAlone),
            Stage::Voting(_) => self.ask_for_votes(id, context),
            Stage::PreCommitting { .. } => self.send_pre_commits(id, context),
            Stage::Telling { .. } => self.resend_decision(id, context),
            Stage::Idle | Stage::Consulting(_) => {}
        }
    }
}

/// Releases the locks of a transaction that no shard has voted on. A shard that misses the message times out.
fn release_locks(id: TransactionId, open: &OpenTransaction, context: &mut Context) {
    for shard in open.shards.keys() {
        context.send(*shard, id, Body::Release);
    }
}

impl Shard {
    fn new(epoch: Epoch) -> Shard {
        Shard { epoch, rounds: 0, vote: None, has_pre_committed: false, accepted_by: NodeSet::default() }
    }
}

impl Stage {
    /// Returns true if no shard has been asked to vote or to commit, so that the coordinator is free to abort.
    fn is_before_commit(&self) -> bool {
        matches!(self, Stage::Executing(_) | Stage::Resting | Stage::Idle)
    }
}

impl OpenTransaction {
    /// Creates a transaction without steps. The caller sets its real stage and deadline.
    fn new(requester: Requester, age: Age, snapshot: Timestamp, now: Duration) -> Box<OpenTransaction> {
        Box::new(OpenTransaction {
            requester,
            age,
            snapshot,
            steps: Vec::new(),
            found: Vec::new(),
            answered: 0,
            deferred: Vec::new(),
            shards: LiteMap::new(),
            stage: Stage::Resting,
            deadline: now,
            resend_at: now,
        })
    }

    /// Restores a transaction whose decision some participants have not acknowledged. The next tick sends it to them.
    fn recovered(outcome: Outcome, now: Duration) -> Box<OpenTransaction> {
        let Outcome { commit, participants, .. } = outcome;

        // The client's session ended with the previous process, so nobody waits for an answer.
        let mut open = OpenTransaction::new(Requester::NOBODY, Age::default(), 0, now);
        open.shards = participants.iter().map(|shard| (*shard, Shard::new(UNKNOWN_EPOCH))).collect();
        open.stage = Stage::Telling { commit, missing: participants, unwritten: None };
        open.deadline = Duration::MAX;
        open
    }

    fn participants(&self) -> BTreeSet<NodeId> {
        self.shards.keys().copied().collect()
    }

    /// Returns the epoch that a request to this shard must name.
    fn epoch_of(&self, shard: NodeId) -> Epoch {
        self.shards.get(&shard).map_or(UNKNOWN_EPOCH, |known| known.epoch)
    }

    /// Returns the time of the next timeout or resend.
    fn due(&self) -> Duration {
        match self.stage {
            // There is nothing to resend while the client has the next move.
            Stage::Idle => self.deadline,
            _ => self.deadline.min(self.resend_at),
        }
    }
}

impl CoordinatorState {
    /// Applies a record written after the checkpoint. Records must come in order.
    pub fn replay(&mut self, record: &Record) {
        match record {
            Record::Coordinator(state) => *self = state.clone(),
            Record::Collecting(id, participants) => {
                self.collecting.insert(*id, participants.clone());
            }
            Record::Outcome(outcome) => {
                self.collecting.remove(&outcome.id);
                if outcome.commit.is_some() {
                    self.committed.add(outcome.id);
                }
                // A decision that nobody has to acknowledge is not sent again.
                if !outcome.participants.is_empty() {
                    self.outcomes.push(outcome.clone());
                }
            }
            Record::Forget(id) => self.outcomes.retain(|outcome| outcome.id != *id),
            _ => {}
        }
    }
}
