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
pub(crate) struct Replicated {
    pub(super) log: ReplicatedLog<Decision>,
    pub(super) applied: Index,
    pub(super) outcomes: BTreeMap<TransactionId, Option<Timestamp>>,
    /// Taken from the log itself, so that replicas with equal logs forget the same transactions.
    horizons: Horizons,
    /// This node's proposals that have no result yet.
    proposals: BTreeMap<TransactionId, PendingProposal>,
    /// The results for the next call of [`Replicated::take_decided`].
    decided: Vec<(TransactionId, Option<Timestamp>)>,
    /// Nodes that have proposed a decision to this one while it leads.
    asked: BTreeSet<(TransactionId, NodeId)>,
    /// The transactions whose decision this leader has appended and not applied yet. If it appended each repeated
    /// proposal, a backlog would cause ever more of them.
    appended: BTreeSet<TransactionId>,
}

#[derive(Clone, Debug, Hash)]
struct PendingProposal {
    decision: Decision,
    /// The time at which the proposal is next sent to the leader.
    submit_at: Duration,
}

impl Replicated {
    /// Creates a replica from the state recovered from its disk.
    pub(crate) fn new(
        (me, nodes): (NodeId, NodeId),
        kept: Kept<Decision>,
        seed: u64,
        context: &mut Context,
    ) -> Replicated {
        let mut replicated = Replicated {
            log: ReplicatedLog::new((me, nodes), kept, seed, context.now),
            applied: 0,
            outcomes: BTreeMap::new(),
            horizons: Horizons::default(),
            proposals: BTreeMap::new(),
            decided: Vec::new(),
            asked: BTreeSet::new(),
            appended: BTreeSet::new(),
        };
        replicated.adopt_snapshot(context);
        replicated
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.log.tune(tuning);
    }

    /// Returns the records for a checkpoint.
    pub(crate) fn records(&self) -> Vec<Record<Decision>> {
        self.log.records()
    }

    /// Proposes a decision on behalf of this node. The proposal is repeated until the log has a decision on the
    /// transaction, which may be another node's. [`Replicated::take_decided`] returns that decision.
    pub(crate) fn propose_locally(&mut self, decision: Decision, context: &mut Context) {
        if let Some(commit) = self.outcomes.get(&decision.id) {
            // The log has decided already, so there is nothing to propose.
            self.decided.push((decision.id, *commit));
            return;
        }

        // This node may propose twice, as the coordinator and as a participant. Only its first proposal is kept.
        self.proposals.entry(decision.id).or_insert(PendingProposal { decision, submit_at: context.now });
        self.submit_if_due(decision.id, context);
    }

    /// Submits this node's proposal for a transaction, at most once in each interval of [`AGAIN`].
    fn submit_if_due(&mut self, id: TransactionId, context: &mut Context) {
        let Some(proposal) = self.proposals.get_mut(&id) else { return };
        if context.now < proposal.submit_at {
            return;
        }

        proposal.submit_at = context.now + AGAIN;
        let decision = proposal.decision;
        self.submit(decision, context);
    }

    /// Appends a decision to the log, or sends it to the leader. Without a known leader, it does nothing.
    fn submit(&mut self, decision: Decision, context: &mut Context) {
        if self.log.raft().leads() {
            // Proposers repeat themselves until they have a result, but one pending entry for a transaction is enough.
            let is_new = self.appended.insert(decision.id);
            if is_new {
                let effects = self.log.step(|raft, out| _ = raft.propose(decision, out));
                output_effects(effects, context);
            }
        } else if let Some(leader) = self.log.raft().leader() {
            context.send(leader, decision.id, Body::Propose(decision));
        }
    }

    /// Handles another node's proposal, and sends it the result as soon as there is one.
    pub(crate) fn propose(&mut self, from: NodeId, decision: Decision, context: &mut Context) {
        let id = decision.id;
        if let Some(commit) = self.outcomes.get(&id) {
            return context.send(from, id, Body::Agreed(*commit));
        }

        // Only the leader can append. If the coordinator has reported the transaction as ended, its outcome is
        // forgotten, and the proposal is a late copy.
        if self.log.raft().leads() && !self.horizons.cover(id) {
            self.asked.insert((id, from));
            self.submit(decision, context);
        }
    }

    /// Drops this node's proposal, because the decision is known.
    pub(crate) fn grant(&mut self, id: TransactionId) {
        self.proposals.remove(&id);
    }

    /// Handles a Raft message.
    pub(crate) fn receive(&mut self, from: NodeId, message: raft::Message<Decision>, context: &mut Context) {
        output_effects(self.log.receive(from, message, context.now), context);
    }

    /// Returns the time by which [`Replicated::tick`] must be called.
    pub(crate) fn deadline(&self) -> Duration {
        let next_submission = self.proposals.values().map(|proposal| proposal.submit_at).min();
        self.log.raft().deadline().min(next_submission.unwrap_or(Duration::MAX))
    }

    /// Runs Raft's timers, and repeats this node's unanswered proposals. A proposal is dropped instead if `is_wanted`
    /// is false for its transaction, because the node no longer needs the decision.
    pub(crate) fn tick(&mut self, is_wanted: impl Fn(TransactionId) -> bool, context: &mut Context) {
        self.proposals.retain(|id, _| is_wanted(*id));
        output_effects(self.log.tick(context.now), context);
        self.repeat_due_proposals(context);
    }

    /// Proposes again the decisions that have had no result for a while: a message may be lost, or the leader replaced.
    fn repeat_due_proposals(&mut self, context: &mut Context) {
        let due: Vec<Decision> = self
            .proposals
            .values()
            .filter(|proposal| context.now >= proposal.submit_at)
            .map(|proposal| proposal.decision)
            .collect();
        for decision in due {
            // `propose_locally` submits the stored proposal again, unless the log has decided in the meantime.
            self.propose_locally(decision, context);
        }
    }

    /// Returns the last index of the log.
    pub(super) fn end(&self) -> Index {
        self.log.end()
    }

    /// Reports that the entries up to index `end` are durable.
    pub(super) fn synced_up_to(&mut self, end: Index, context: &mut Context) {
        output_effects(self.log.synced_up_to(end), context);
    }

    /// Replicates new proposals, and returns the decisions made since the last call: for each transaction a commit
    /// timestamp, or `None` for an abort.
    pub(crate) fn take_decided(&mut self, context: &mut Context) -> Vec<(TransactionId, Option<Timestamp>)> {
        output_effects(self.log.step(Raft::replicate), context);

        // A node that no longer leads forgets its pending proposals and who made them. Their entries may be lost, and
        // the proposers will repeat them to the next leader.
        if !self.log.raft().leads() {
            self.asked.clear();
            self.appended.clear();
        }

        self.adopt_snapshot(context);
        self.apply_committed_entries(context);
        self.compact_if_due(context);
        std::mem::take(&mut self.decided)
    }

    /// Adopts the decisions of a snapshot that is ahead of this replica.
    fn adopt_snapshot(&mut self, context: &mut Context) {
        let Some(snapshot) = self.log.raft().snapshot() else { return };
        if snapshot.index <= self.applied {
            return;
        }
        let Ok((outcomes, horizons)) = postcard::from_bytes(&snapshot.state) else {
            return context.out.push(Output::ExitAtSnapshot(snapshot.index));
        };

        self.outcomes = outcomes;
        self.horizons = horizons;
        self.applied = snapshot.index;
        // This node may be waiting for any of these decisions.
        self.decided.extend(self.outcomes.iter().map(|(id, commit)| (*id, *commit)));
    }

    fn apply_committed_entries(&mut self, context: &mut Context) {
        while self.applied < self.log.raft().commit() {
            let Some(entry) = self.log.raft().log().get(self.applied + 1) else { break };
            if let Payload::Command(decision) = entry.payload {
                self.apply(decision, context);
            }
            self.applied += 1;
        }
    }

    /// Applies a committed entry of the log.
    fn apply(&mut self, Decision { id, commit, horizon }: Decision, context: &mut Context) {
        // The transaction needs no further proposal, from this node or on behalf of another.
        self.proposals.remove(&id);
        self.appended.remove(&id);

        // A proposal that arrives after all nodes have forgotten the transaction has no effect.
        if !self.horizons.cover(id) {
            // The first decision in the log wins.
            let outcome = *self.outcomes.entry(id).or_insert(commit);
            self.decided.push((id, outcome));
            self.answer_proposers(id, outcome, context);
        }

        // The entry also tells which transactions of its coordinator have ended, and may be forgotten.
        if self.horizons.advance(id.coordinator, horizon) {
            self.horizons.forget(&mut self.outcomes);
        }
    }

    /// Sends the outcome to the nodes that have proposed a decision on this transaction.
    fn answer_proposers(&mut self, id: TransactionId, outcome: Option<Timestamp>, context: &mut Context) {
        let pairs_of_transaction = (id, 0)..=(id, NodeId::MAX);
        let proposers: Vec<NodeId> = self.asked.range(pairs_of_transaction).map(|(_, node)| *node).collect();
        for node in proposers {
            self.asked.remove(&(id, node));
            context.send(node, id, Body::Agreed(outcome));
        }
    }

    /// Replaces the applied entries with a snapshot, once there are enough of them.
    fn compact_if_due(&mut self, context: &mut Context) {
        let last_snapshot = self.log.raft().snapshot().map_or(0, |snapshot| snapshot.index);
        let interval = limit("snapshot", SNAPSHOT_AFTER as usize) as Index;
        if self.applied < last_snapshot + interval {
            return;
        }

        let state = postcard::to_vec(&(&self.outcomes, &self.horizons)).expect("every outcome has an encoding");
        let effects = self.log.step(|raft, out| raft.compact(self.applied, state, out));
        output_effects(effects, context);
    }
}

/// Turns the effects of the replicated log into outputs of the node.
fn output_effects(effects: Vec<Effect<Decision>>, context: &mut Context) {
    for effect in effects {
        match effect {
            Effect::Write(record) => context.write_forced(output::Record::Raft(record)),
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
