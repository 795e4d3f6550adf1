//! Commit decisions in a replicated log. The first decision about a transaction wins.
//!
//! A coordinator proposes to commit when all have voted yes; a participant that has been in doubt for too long proposes
//! to abort. A majority of nodes is therefore enough to decide, and no transaction has to wait for its coordinator. The
//! log is replicated by [`raft`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::consensus::raft::{self, Index, Payload, Raft};
use crate::consensus::replicated_log::{Effect, Kept, Record, ReplicatedLog};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::tuning::Tuning;
use crate::system::limit;

use super::message::{Body, Decision, Horizons, NodeId, Timestamp, TransactionId};
use super::output::{self, Context, Output, TransactionEvent};

/// The interval for repeating a proposal without an answer.
pub(crate) const AGAIN: Duration = Duration::from_millis(100);
/// The number of entries after which a snapshot replaces the log.
const SNAPSHOT_AFTER: Index = 128;

/// A node's replica of the log.
#[derive(Clone, Debug, Hash)]
pub struct Replicated {
    pub(super) log: ReplicatedLog<Decision>,
    pub(super) applied: Index,
    pub(super) outcomes: BTreeMap<TransactionId, Option<Timestamp>>,
    /// Taken from the log itself, so that replicas with equal logs forget the same transactions.
    horizons: Horizons,
    /// The decisions that this node has proposed, and when to repeat them.
    wishes: BTreeMap<TransactionId, (Decision, Duration)>,
    decided: Vec<(TransactionId, Option<Timestamp>)>,
    /// Nodes that have proposed a decision to this one while it leads.
    asked: BTreeSet<(TransactionId, NodeId)>,
    /// The transactions whose decision this leader has appended and not applied yet. If it appended each repeated
    /// proposal, a backlog would cause ever more of them.
    appended: BTreeSet<TransactionId>,
}

impl Replicated {
    /// Creates a replica from the state recovered from its disk.
    pub fn new((me, nodes): (NodeId, NodeId), kept: Kept<Decision>, seed: u64, now: Duration) -> Replicated {
        let mut replicated = Replicated {
            log: ReplicatedLog::new((me, nodes), kept, seed, now),
            applied: 0,
            outcomes: BTreeMap::new(),
            horizons: Horizons::default(),
            wishes: BTreeMap::new(),
            decided: Vec::new(),
            asked: BTreeSet::new(),
            appended: BTreeSet::new(),
        };
        replicated.restore();
        replicated
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.log.tune(tuning);
    }

    /// Returns the records for a checkpoint.
    pub fn records(&self) -> Vec<Record<Decision>> {
        self.log.records()
    }

    /// Proposes a decision. [`Replicated::take_decided`] returns the result.
    pub fn wish(&mut self, decision: Decision, context: &mut Context) {
        if let Some(commit) = self.outcomes.get(&decision.id) {
            return self.decided.push((decision.id, *commit));
        }
        // The first proposal stays: this node may be both the coordinator and a participant.
        let (decision, again) = self.wishes.entry(decision.id).or_insert((decision, context.now));
        if context.now >= *again {
            *again = context.now + AGAIN;
            let decision = *decision;
            self.ask(decision, context);
        }
    }

    fn ask(&mut self, decision: Decision, context: &mut Context) {
        if self.log.raft().leads() {
            if self.appended.insert(decision.id) {
                carry_out(self.log.step(|raft, out| _ = raft.propose(decision, out)), context);
            }
        } else if let Some(leader) = self.log.raft().leader() {
            context.send(leader, decision.id, Body::Propose(decision));
        }
    }

    /// Handles another node's proposal, and sends it the result as soon as there is one.
    pub fn propose(&mut self, from: NodeId, decision: Decision, context: &mut Context) {
        let id = decision.id;
        if let Some(commit) = self.outcomes.get(&id) {
            return context.send(from, id, Body::Agreed(*commit));
        }
        if self.log.raft().leads() && !self.horizons.cover(id) {
            self.asked.insert((id, from));
            self.ask(decision, context);
        }
    }

    /// Drops this node's proposal, because the decision is known.
    pub fn grant(&mut self, id: TransactionId) {
        self.wishes.remove(&id);
    }

    /// Handles a Raft message.
    pub fn receive(&mut self, from: NodeId, message: raft::Message<Decision>, context: &mut Context) {
        carry_out(self.log.receive(from, message, context.now), context);
    }

    /// Returns the time by which [`Replicated::tick`] must be called.
    pub fn deadline(&self) -> Duration {
        let again = self.wishes.values().map(|(_, again)| *again).min();
        self.log.raft().deadline().min(again.unwrap_or(Duration::MAX))
    }

    /// Handles expired timeouts, and drops proposals that are no longer wanted.
    pub fn tick(&mut self, is_wanted: impl Fn(TransactionId) -> bool, context: &mut Context) {
        self.wishes.retain(|id, _| is_wanted(*id));
        carry_out(self.log.tick(context.now), context);
        let due = |(decision, again): &(Decision, Duration)| (context.now >= *again).then_some(*decision);
        let due: Vec<Decision> = self.wishes.values().filter_map(due).collect();
        due.into_iter().for_each(|decision| self.wish(decision, context));
    }

    /// Reports that all records written so far are durable.
    pub fn synced(&mut self, context: &mut Context) {
        carry_out(self.log.synced(), context);
    }

    pub(super) fn end(&self) -> Index {
        self.log.end()
    }

    pub(super) fn synced_up_to(&mut self, end: Index, context: &mut Context) {
        carry_out(self.log.synced_up_to(end), context);
    }

    /// Replicates new proposals, and returns the decisions made since the last call.
    pub fn take_decided(&mut self, context: &mut Context) -> Vec<(TransactionId, Option<Timestamp>)> {
        carry_out(self.log.step(Raft::replicate), context);
        if !self.log.raft().leads() {
            self.asked.clear();
            self.appended.clear();
        }
        self.restore();
        while self.applied < self.log.raft().commit() {
            let Some(entry) = self.log.raft().log().get(self.applied + 1) else { break };
            if let Payload::Command(decision) = entry.payload {
                self.apply(decision, context);
            }
            self.applied += 1;
        }
        let taken = self.log.raft().snapshot().map_or(0, |snapshot| snapshot.index);
        if self.applied >= taken + limit("snapshot", SNAPSHOT_AFTER as usize) as Index {
            let state = postcard::to_stdvec(&(&self.outcomes, &self.horizons)).expect("every outcome has an encoding");
            let applied = self.applied;
            carry_out(self.log.step(|raft, out| raft.compact(applied, state, out)), context);
        }
        std::mem::take(&mut self.decided)
    }

    fn apply(&mut self, Decision { id, commit, horizon }: Decision, context: &mut Context) {
        self.grant(id);
        self.appended.remove(&id);
        // A proposal that arrives after all nodes have forgotten the transaction has no effect.
        if !self.horizons.cover(id) {
            let commit = *self.outcomes.entry(id).or_insert(commit);
            self.decided.push((id, commit));
            let asked: Vec<(TransactionId, NodeId)> = self.asked.range((id, 0)..=(id, NodeId::MAX)).copied().collect();
            for (id, node) in asked {
                self.asked.remove(&(id, node));
                context.send(node, id, Body::Agreed(commit));
            }
        }
        if self.horizons.advance(id.coordinator, horizon) {
            self.horizons.forget(&mut self.outcomes);
        }
    }

    /// Adopts the decisions of a snapshot that is ahead of this replica.
    fn restore(&mut self) {
        let Some(snapshot) = self.log.raft().snapshot().filter(|snapshot| snapshot.index > self.applied) else {
            return;
        };
        if let Ok((outcomes, horizons)) = postcard::from_bytes(&snapshot.state) {
            (self.outcomes, self.horizons, self.applied) = (outcomes, horizons, snapshot.index);
            self.decided.extend(self.outcomes.iter().map(|(id, commit)| (*id, *commit)));
        }
    }
}

fn carry_out(effects: Vec<Effect<Decision>>, context: &mut Context) {
    for effect in effects {
        match effect {
            Effect::Write(record) => context.write(output::Record::Raft(record), true),
            Effect::Send(to, message) => context.out.push(Output::SendRaft(to, message)),
            Effect::Tell(term, event) => context.tell(TransactionEvent::Raft(term, event)),
        }
    }
}

impl ShowState for Replicated {
    fn show_state(&self, state: &mut ShownState) {
        self.log.show_state(state);
    }
}
