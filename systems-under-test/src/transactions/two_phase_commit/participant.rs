//! A shard as a participant: it executes steps under locks, votes, and applies the decision.
//!
//! ```text
//!   Execute ──► working ──Prepare──► prepared ──Decided──► ended
//!                  │                    │
//!                  └── may abort        └── may not: keeps its locks, also over restarts, and asks (doubt.rs)
//! ```
//!
//! After Bernstein, Hadzilacos & Goodman 1987, §7.3 and §7.4, and Mohan, Lindsay & Obermarck 1986.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use shakedown_workloads::txn::{Found, Step};

use super::Settings;
use super::defects::Bug;
use super::locks::Locks;
use super::message::{Age, Body, Ending, Epoch, Horizons, NodeId, Timestamp, TransactionId};
use super::output::{Context, Prepared, Record, ShardState, TransactionEvent};
use super::store::Store;
use crate::description::state::{ShowState, ShownState};

pub(crate) mod doubt;
pub(crate) mod termination;
mod vote;
mod work;

pub(crate) use doubt::DOUBT;
use doubt::Doubt;
use work::Round;

/// The time without a request after which a transaction that hasn't voted is aborted.
pub(crate) const ABANDONED: Duration = Duration::from_millis(700);

/// The round of a recovered transaction, whose real round was not recorded. No request has this number, so each one is
/// answered with the vote.
const UNKNOWN_ROUND: u8 = u8::MAX;

/// A shard.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Participant {
    me: NodeId,
    nodes: NodeId,
    pub(super) epoch: Epoch,
    settings: Settings,
    bug: Option<Bug>,
    pub(super) store: Store,
    pub(super) locks: Locks,
    pub(super) open: BTreeMap<TransactionId, Open>,
    /// The outcomes that other nodes may still ask for.
    pub(super) ended: BTreeMap<TransactionId, Ending>,
    horizons: Horizons,
    /// Transactions that may have been granted the lock they waited for.
    ready: VecDeque<TransactionId>,
    /// Transactions in doubt for so long that consensus must decide them.
    unresolved: Vec<(TransactionId, BTreeSet<NodeId>)>,
    /// The last committed transaction, for the defect that lists it as prepared.
    last_committed: Option<Prepared>,
}

/// A transaction that hasn't ended.
#[derive(Clone, Debug, Hash)]
pub(super) struct Open {
    age: Age,
    snapshot: Timestamp,
    /// The round that `steps` belongs to.
    round: u8,
    steps: Vec<Step>,
    /// The results of the steps executed so far.
    found: Vec<Found>,
    /// The writes of all rounds.
    writes: Vec<Step>,
    /// The participants, if the shard is to vote as soon as these steps are done.
    vote_with: Option<BTreeSet<NodeId>>,
    stage: Stage,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    /// The transaction may be aborted if no request arrives before this time.
    Working(Duration),
    /// Voted yes.
    Prepared(Doubt),
}

impl Participant {
    /// Creates a shard from the state recovered from its disk.
    pub(crate) fn new(
        (me, nodes, epoch): (NodeId, NodeId, Epoch),
        settings: Settings,
        bug: Option<Bug>,
        state: ShardState,
        context: &mut Context,
    ) -> Participant {
        let mut shard = Participant {
            me,
            nodes,
            epoch,
            settings,
            bug,
            store: state.store,
            locks: Locks::default(),
            open: BTreeMap::new(),
            ended: state.ended.into_iter().collect(),
            horizons: state.horizons,
            ready: VecDeque::new(),
            unresolved: Vec::new(),
            last_committed: None,
        };

        for prepared in state.prepared {
            shard.recover_prepared(prepared, context);
        }
        shard
    }

    /// Reopens a transaction that an earlier process voted yes on. That vote still binds the shard.
    fn recover_prepared(&mut self, prepared: Prepared, context: &mut Context) {
        let id = prepared.id;
        context.tell(TransactionEvent::RecoveredPrepared(id));

        if self.bug == Some(Bug::LocksLostInRecovery) {
            // Planted defect: other transactions can use the keys before the decision arrives.
            context.tell(TransactionEvent::DefectTriggered);
        } else {
            for (key, mode) in &prepared.locks {
                self.locks.restore((prepared.age, id), *key, *mode);
            }
        }

        // The shard is in doubt again, and will ask for the decision.
        let mut doubt = Doubt::begin(self.rank(&prepared.participants), &prepared, context.now);
        doubt.is_recovered = true;
        let open = Open {
            age: prepared.age,
            snapshot: 0,
            round: UNKNOWN_ROUND,
            steps: Vec::new(),
            found: Vec::new(),
            writes: prepared.writes,
            vote_with: None,
            stage: Stage::Prepared(doubt),
        };
        self.open.insert(id, open);
    }

    /// Returns the state for a checkpoint.
    pub(crate) fn state(&mut self, context: &mut Context) -> ShardState {
        // A transaction that has not voted is left out: the shard is free to lose it.
        let mut prepared = Vec::new();
        for (id, open) in &self.open {
            if let Some(doubt) = open.doubt() {
                prepared.push(self.prepared_record(*id, open, doubt));
            }
        }
        if let Some(committed) = self.last_committed.take() {
            // Planted defect: the transaction has committed, but the checkpoint still lists it as prepared.
            context.tell(TransactionEvent::DefectTriggered);
            prepared.push(committed);
        }

        let ended = self.ended.iter().map(|(id, ending)| (*id, *ending)).collect();
        ShardState { store: self.store.clone(), prepared, ended, horizons: self.horizons.clone() }
    }

    /// Returns the record from which a restarted shard can restore a transaction that it has voted yes on.
    fn prepared_record(&self, id: TransactionId, open: &Open, doubt: &Doubt) -> Prepared {
        Prepared {
            id,
            age: open.age,
            locks: self.locks.held(id),
            writes: open.writes.clone(),
            participants: doubt.participants.clone(),
            at: doubt.at,
            pre_committed: doubt.pre_committed,
        }
    }

    /// Handles a message about a transaction.
    pub(crate) fn receive(&mut self, from: NodeId, id: TransactionId, body: Body, context: &mut Context) {
        match body {
            // The sender does not know of this shard's restart, and may rely on locks that are gone.
            _ if self.is_for_other_epoch(&body) => context.send(from, id, Body::OtherEpoch(self.epoch)),
            Body::Execute { age, round, steps, snapshot, horizon, last, .. } => {
                // The request also tells which transactions of its coordinator have ended, and may be forgotten.
                if self.horizons.advance(id.coordinator, horizon) {
                    self.horizons.forget(&mut self.ended);
                }
                self.execute(id, Round { number: round, age, snapshot, steps, vote_with: last }, context);
            }
            Body::Release => self.release(id),
            Body::Prepare { participants, .. } => self.prepare(id, participants, context),
            Body::CommitAlone => self.commit_alone(id, context),
            Body::PreCommit { at, .. } => self.pre_commit(id, at, context),
            Body::Decided { commit, .. } => self.handle_decision(from, id, commit, context),
            Body::InquirePeer { epoch } => self.answer_peer(from, id, epoch, context),
            Body::AskState { .. } => self.report_progress(from, id, context),
            Body::State { epoch, progress } => self.record_progress(from, id, epoch, progress),
            _ => {}
        }

        // The message may have brought new steps, or freed locks.
        self.run_ready(context);
    }

    /// Returns true if the message is addressed to another process of this shard than the running one.
    fn is_for_other_epoch(&self, body: &Body) -> bool {
        match body {
            Body::Execute { epoch, .. }
            | Body::Prepare { epoch, .. }
            | Body::PreCommit { epoch, .. }
            | Body::Decided { epoch, .. } => *epoch != self.epoch,
            _ => false,
        }
    }

    /// Aborts a transaction that its coordinator has given up before the vote.
    fn release(&mut self, id: TransactionId) {
        let must_close = match self.open.get(&id) {
            // After a yes, only a decision may end the transaction.
            Some(open) => !open.is_prepared(),
            // The first steps may still be on their way, and must not start the transaction when they arrive.
            None => !self.is_over(id),
        };
        if must_close {
            self.close(id, Ending::Aborted);
        }
    }

    /// Returns the time by which [`Participant::tick`] must be called.
    pub(crate) fn deadline(&self) -> Duration {
        self.open.values().map(Open::due).min().unwrap_or(Duration::MAX)
    }

    /// Handles expired timeouts.
    pub(crate) fn tick(&mut self, context: &mut Context) {
        let now = context.now;
        let due: Vec<TransactionId> =
            self.open.iter().filter(|(_, open)| now >= open.due()).map(|(id, _)| *id).collect();

        for id in due {
            if self.is_in_doubt(id) {
                self.seek_decision(id, context);
            } else {
                // The coordinator may be dead. Before its vote, a shard is free to abort.
                context.tell(TransactionEvent::Abandoned);
                self.close(id, Ending::Aborted);
            }
        }
        self.run_ready(context);
    }

    /// Returns true if this shard has voted yes and doesn't know the decision.
    pub(crate) fn is_in_doubt(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(Open::is_prepared)
    }

    /// Returns the transactions that have been in doubt for so long that consensus must decide them, each with its
    /// participants.
    pub(crate) fn take_unresolved(&mut self) -> Vec<(TransactionId, BTreeSet<NodeId>)> {
        std::mem::take(&mut self.unresolved)
    }

    /// Applies a decision from the coordinator or from another participant, and acknowledges it if the protocol
    /// requires that. `commit` is the commit timestamp, or `None` for an abort.
    fn handle_decision(&mut self, from: NodeId, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let is_commit = commit.is_some();
        let is_from_coordinator = from == id.coordinator;

        match self.open.get(&id) {
            Some(open) if open.is_prepared() => {
                if !is_from_coordinator {
                    context.tell(TransactionEvent::LearntFromPeer(id, from));
                }
                self.apply_decision(id, commit, context);
            }
            // A commit needs a yes from this shard, which has not voted. The message is ignored, and not acknowledged.
            Some(_) if is_commit => return,
            // Before its vote, the shard has written no record, so the abort needs none either.
            Some(_) => self.close(id, Ending::Aborted),
            None => self.decided_while_closed(id, commit, context),
        }

        // The coordinator resends a decision until it is acknowledged, so a duplicate is acknowledged too.
        let must_acknowledge = is_from_coordinator && self.settings.protocol.acknowledges(is_commit);
        if must_acknowledge {
            context.send(from, id, Body::Acknowledged);
        }
    }

    /// Handles the decision on a transaction that has already ended here, or never began.
    fn decided_while_closed(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let has_aborted = self.ended.get(&id) == Some(&Ending::Aborted);
        if commit.is_some() && has_aborted {
            // This shard aborted on its own a transaction that has committed elsewhere.
            context.tell(TransactionEvent::HeuristicDamage(id));
        }

        // Steps that are still on their way must not start the transaction.
        if !self.is_over(id) {
            self.ended.insert(id, ending_of(commit));
        }
    }

    /// Applies a decision made by consensus: a commit timestamp, or `None` for an abort.
    pub(crate) fn resolved(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        if self.is_in_doubt(id) {
            self.apply_decision(id, commit, context);
            self.run_ready(context);
        }
    }

    /// Records and applies the decision on a prepared transaction: a commit timestamp, or `None` for an abort.
    #[track_caller]
    fn apply_decision(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        let is_commit = commit.is_some();

        // The coordinator may forget a decision once it is acknowledged, so the record must be durable by then.
        let force = self.settings.protocol.acknowledges(is_commit);
        context.write(Record::Ended(id, commit), force);
        context.tell(TransactionEvent::Ended(id, is_commit));

        if let Some(at) = commit {
            // Later votes of this shard must carry higher timestamps than this commit.
            context.hear(at);
            if self.bug == Some(Bug::CommittedReprepared) {
                // Planted defect: the next checkpoint will list this transaction as prepared.
                self.last_committed = open.doubt().map(|doubt| self.prepared_record(id, open, doubt));
            }
            self.store.commit(&open.writes, at, self.settings.keeps_versions());
        }
        self.close(id, ending_of(commit));
    }

    /// Returns this shard's position among the participants.
    fn rank(&self, participants: &BTreeSet<NodeId>) -> u32 {
        participants.iter().take_while(|other| **other != self.me).count() as u32
    }
}

/// Converts a decision: a commit timestamp, or `None` for an abort.
fn ending_of(commit: Option<Timestamp>) -> Ending {
    match commit {
        Some(at) => Ending::Committed(at),
        None => Ending::Aborted,
    }
}

impl Open {
    /// Returns the time at which the shard aborts the transaction or, after a yes, next seeks the decision.
    fn due(&self) -> Duration {
        match &self.stage {
            Stage::Working(abandon_at) => *abandon_at,
            Stage::Prepared(doubt) => doubt.due(),
        }
    }

    /// Returns true if every step of the current round has a result.
    fn is_round_done(&self) -> bool {
        self.found.len() >= self.steps.len()
    }

    pub(crate) fn is_prepared(&self) -> bool {
        matches!(self.stage, Stage::Prepared(_))
    }

    /// Returns the state of the wait for the decision, if the shard has voted yes.
    fn doubt(&self) -> Option<&Doubt> {
        match &self.stage {
            Stage::Prepared(doubt) => Some(doubt),
            Stage::Working(_) => None,
        }
    }

    fn doubt_mut(&mut self) -> Option<&mut Doubt> {
        match &mut self.stage {
            Stage::Prepared(doubt) => Some(doubt),
            Stage::Working(_) => None,
        }
    }
}

impl ShardState {
    /// Applies a record written after the checkpoint. Records must come in order.
    pub fn replay(&mut self, record: &Record, keeps_versions: bool) {
        match record {
            Record::Shard(state) => *self = state.clone(),
            Record::Prepared(prepared) => self.prepared.push(prepared.clone()),
            Record::PreCommitted(id, at) => {
                if let Some(prepared) = self.prepared.iter_mut().find(|prepared| prepared.id == *id) {
                    prepared.pre_committed = Some(*at);
                }
            }
            Record::Ended(id, commit) => {
                let prepared = self.take_prepared(*id);
                if let Some(prepared) = prepared
                    && let Some(at) = commit
                {
                    self.store.commit(&prepared.writes, *at, keeps_versions);
                }
                self.ended.insert(*id, ending_of(*commit));
            }
            Record::Alone(id, writes, at) => {
                self.store.commit(writes, *at, keeps_versions);
                self.ended.insert(*id, Ending::Committed(*at));
            }
            _ => {}
        }
    }

    fn take_prepared(&mut self, id: TransactionId) -> Option<Prepared> {
        let place = self.prepared.iter().position(|prepared| prepared.id == id)?;
        Some(self.prepared.remove(place))
    }
}

impl ShowState for Participant {
    fn show_state(&self, state: &mut ShownState) {
        let open = self.open.iter().map(|(id, open)| (id, stage_word(&open.stage)));
        // A planted defect can reopen a transaction that has ended. It is shown once, as open.
        let ended = self.ended.iter().filter(|(id, _)| !self.open.contains_key(id));
        let ended = ended.map(|(id, ending)| (id, ending_word(*ending)));

        let is_polling = |open: &Open| open.doubt().is_some_and(|doubt| doubt.poll.is_some());
        let polls = self.open.iter().filter(|(_, open)| is_polling(open)).map(|(id, _)| (id, "polling"));

        state.table("shard", "", open.chain(ended));
        state.table("backup", "", polls);
        self.store.show_state(state);
        self.locks.show_state(state);
    }
}

fn stage_word(stage: &Stage) -> &'static str {
    match stage {
        Stage::Working(_) => "working",
        Stage::Prepared(doubt) if doubt.pre_committed.is_some() => "pre-committed",
        Stage::Prepared(_) => "prepared",
    }
}

fn ending_word(ending: Ending) -> &'static str {
    match ending {
        Ending::Committed(_) => "committed",
        Ending::Aborted => "aborted",
        Ending::Untold => "ended",
    }
}
