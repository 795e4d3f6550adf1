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

use super::defects::Bug;
use super::locks::Locks;
use super::message::{Age, Body, Ending, Epoch, Horizons, NodeId, Refusal, Timestamp, TransactionId};
use super::output::{Context, Prepared, Record, ShardState, TransactionEvent};
use super::store::Store;
use super::{Isolation, Settings};
use crate::description::state::{ShowState, ShownState};

pub(crate) mod doubt;
pub(crate) mod termination;
mod vote;
mod work;

pub use doubt::DOUBT;
use doubt::Doubt;

/// The time without a request after which a transaction that hasn't voted is aborted.
pub const ABANDONED: Duration = Duration::from_millis(700);

/// A shard.
#[derive(Clone, Debug, Hash)]
pub struct Participant {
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
    last: Option<BTreeSet<NodeId>>,
    stage: Stage,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    /// The transaction may be aborted if no request arrives before this time.
    Working(Duration),
    /// Voted yes.
    Prepared(Doubt),
}

/// The result of trying a step.
enum Admission {
    Granted(Found),
    Waits,
    Refused(Refusal),
}

impl Participant {
    /// Creates a shard from the state recovered from its disk.
    pub fn new(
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
            context.tell(TransactionEvent::RecoveredPrepared(prepared.id));
            if bug == Some(Bug::LocksLostInRecovery) {
                context.tell(TransactionEvent::DefectBit);
            } else {
                for (key, mode) in &prepared.locks {
                    shard.locks.restore((prepared.age, prepared.id), *key, *mode);
                }
            }
            let id = prepared.id;
            let mut doubt = Doubt::begin(shard.rank(&prepared.participants), &prepared, context.now);
            doubt.is_recovered = true;
            let open = Open {
                age: prepared.age,
                snapshot: 0,
                // The round was not recorded. No request has this number, so each one is answered with the vote.
                round: u8::MAX,
                steps: Vec::new(),
                found: Vec::new(),
                writes: prepared.writes,
                last: None,
                stage: Stage::Prepared(doubt),
            };
            shard.open.insert(id, open);
        }
        shard
    }

    /// Returns the state for a checkpoint.
    pub fn state(&mut self, context: &mut Context) -> ShardState {
        let prepared = self.open.iter().filter_map(|(id, open)| Some(self.prepared(*id, open, open.doubt()?)));
        let mut prepared: Vec<Prepared> = prepared.collect();
        if let Some(committed) = self.last_committed.take() {
            // Planted defect: the transaction has committed, but the checkpoint still lists it as prepared.
            context.tell(TransactionEvent::DefectBit);
            prepared.push(committed);
        }
        let ended = self.ended.iter().map(|(id, ending)| (*id, *ending)).collect();
        ShardState { store: self.store.clone(), prepared, ended, horizons: self.horizons.clone() }
    }

    fn prepared(&self, id: TransactionId, open: &Open, doubt: &Doubt) -> Prepared {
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
    pub fn receive(&mut self, from: NodeId, id: TransactionId, body: Body, context: &mut Context) {
        match body {
            Body::Execute { epoch, .. }
            | Body::Prepare { epoch, .. }
            | Body::PreCommit { epoch, .. }
            | Body::Decided { epoch, .. }
                if epoch != self.epoch =>
            {
                context.send(from, id, Body::OtherEpoch(self.epoch));
            }
            Body::Execute { age, round, steps, snapshot, horizon, last, .. } => {
                if self.horizons.advance(id.coordinator, horizon) {
                    let mut keeps = self.horizons.keeps();
                    self.ended.retain(|id, _| keeps(id));
                }
                self.execute(id, round, (age, snapshot, steps, last), context);
            }
            Body::Release => {
                let is_working = self.open.get(&id).map(|open| open.doubt().is_none());
                // The first steps may still be on their way, and must not start the transaction when they arrive.
                if is_working.unwrap_or(!self.is_over(id)) {
                    self.close(id, Ending::Aborted);
                }
            }
            Body::Prepare { participants, .. } => self.prepare(id, participants, context),
            Body::CommitAlone => self.commit_alone(id, context),
            Body::PreCommit { at, .. } => self.pre_commit(id, at, context),
            Body::Decided { commit, .. } => self.decided(from, id, commit, context),
            Body::InquirePeer { epoch } => self.tell_peer(from, id, epoch, context),
            Body::AskState { .. } => self.tell_progress(from, id, context),
            Body::State { epoch, progress } => self.hear_progress(from, id, epoch, progress),
            _ => {}
        }
        self.go_on(context);
    }

    /// Returns the time by which [`Participant::tick`] must be called.
    pub fn deadline(&self) -> Duration {
        let due = |open: &Open| match &open.stage {
            Stage::Working(until) => *until,
            Stage::Prepared(doubt) => doubt.due(),
        };
        self.open.values().map(due).min().unwrap_or(Duration::MAX)
    }

    /// Handles expired timeouts.
    pub fn tick(&mut self, context: &mut Context) {
        let now = context.now;
        let is_due = |open: &Open| match &open.stage {
            Stage::Working(until) => now >= *until,
            Stage::Prepared(doubt) => now >= doubt.due(),
        };
        let due: Vec<TransactionId> = self.open.iter().filter(|(_, open)| is_due(open)).map(|(id, _)| *id).collect();
        for id in due {
            if self.is_in_doubt(id) {
                self.seek_decision(id, context);
            } else {
                context.tell(TransactionEvent::Abandoned);
                self.close(id, Ending::Aborted);
            }
        }
        self.go_on(context);
    }

    /// Returns true if this shard has voted yes and doesn't know the decision.
    pub fn is_in_doubt(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|open| open.doubt().is_some())
    }

    /// Returns the transactions that consensus must decide, each with its participants.
    pub fn take_unresolved(&mut self) -> Vec<(TransactionId, BTreeSet<NodeId>)> {
        std::mem::take(&mut self.unresolved)
    }

    fn decided(&mut self, from: NodeId, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        match self.open.get(&id).map(|open| open.doubt().is_some()) {
            Some(true) => {
                if from != id.coordinator {
                    context.tell(TransactionEvent::LearntFromPeer(id, from));
                }
                self.end(id, commit, context);
            }
            Some(false) if commit.is_none() => self.close(id, Ending::Aborted),
            // This shard hasn't voted, so there can be no commit.
            Some(false) => return,
            None => {
                if commit.is_some() && self.ended.get(&id) == Some(&Ending::Aborted) {
                    context.tell(TransactionEvent::HeuristicDamage(id));
                }
                if !self.is_over(id) {
                    self.ended.insert(id, commit.map_or(Ending::Aborted, Ending::Committed));
                }
            }
        }
        if from == id.coordinator && self.settings.protocol.acknowledges(commit.is_some()) {
            context.send(from, id, Body::Acknowledged);
        }
    }

    /// Applies a decision made by consensus.
    pub fn resolved(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        if self.is_in_doubt(id) {
            self.end(id, commit, context);
            self.go_on(context);
        }
    }

    /// Ends a prepared transaction.
    #[track_caller]
    fn end(&mut self, id: TransactionId, commit: Option<Timestamp>, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        context.write(Record::Ended(id, commit), self.settings.protocol.acknowledges(commit.is_some()));
        context.tell(TransactionEvent::Ended(id, commit.is_some()));
        if let Some(at) = commit {
            context.hear(at);
            if self.bug == Some(Bug::CommittedReprepared) {
                self.last_committed = open.doubt().map(|doubt| self.prepared(id, open, doubt));
            }
            self.store.commit(&open.writes, at, self.settings.isolation == Isolation::Snapshots);
        }
        self.close(id, commit.map_or(Ending::Aborted, Ending::Committed));
    }

    /// Returns this shard's position among the participants.
    fn rank(&self, participants: &BTreeSet<NodeId>) -> u32 {
        participants.iter().take_while(|other| **other != self.me).count() as u32
    }
}

impl Open {
    /// Returns true if all its steps are done.
    fn is_idle(&self) -> bool {
        self.found.len() >= self.steps.len()
    }

    pub fn is_prepared(&self) -> bool {
        matches!(self.stage, Stage::Prepared(_))
    }

    fn doubt(&self) -> Option<&Doubt> {
        match &self.stage {
            Stage::Prepared(doubt) => Some(doubt),
            Stage::Working(_) => None,
        }
    }
}

impl ShardState {
    /// Applies a record written after the checkpoint. Records must come in order.
    pub fn replay(&mut self, record: &Record, keeps_versions: bool) {
        let mut take = |id: TransactionId| {
            let place = self.prepared.iter().position(|prepared| prepared.id == id)?;
            Some(self.prepared.remove(place))
        };
        match record {
            Record::Shard(state) => *self = state.clone(),
            Record::Prepared(prepared) => self.prepared.push(prepared.clone()),
            Record::PreCommitted(id, at) => {
                if let Some(prepared) = self.prepared.iter_mut().find(|prepared| prepared.id == *id) {
                    prepared.pre_committed = Some(*at);
                }
            }
            Record::Ended(id, commit) => {
                if let (Some(prepared), Some(at)) = (take(*id), commit) {
                    self.store.commit(&prepared.writes, *at, keeps_versions);
                }
                self.ended.insert(*id, commit.map_or(Ending::Aborted, Ending::Committed));
            }
            Record::Alone(id, writes, at) => {
                self.store.commit(writes, *at, keeps_versions);
                self.ended.insert(*id, Ending::Committed(*at));
            }
            _ => {}
        }
    }
}

impl ShowState for Participant {
    fn show_state(&self, state: &mut ShownState) {
        let open = self.open.iter().map(|(id, open)| match &open.stage {
            Stage::Working(_) => (id, "working"),
            Stage::Prepared(doubt) if doubt.pre_committed.is_some() => (id, "pre-committed"),
            Stage::Prepared(_) => (id, "prepared"),
        });
        let ended = self.ended.iter().filter(|(id, _)| !self.open.contains_key(id)).map(|(id, ending)| match ending {
            Ending::Committed(_) => (id, "committed"),
            Ending::Aborted => (id, "aborted"),
            Ending::Untold => (id, "ended"),
        });

        state.table("shard", "", open.chain(ended));
        self.store.show_state(state);
        self.locks.show_state(state);
    }
}
