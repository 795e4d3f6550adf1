//! A whole node as a pure state machine: a shard, a coordinator, and a consensus module in the modes that need one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::consensus::raft;
use crate::consensus::replicated_log::Kept;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::{Retries, Tuning};
use crate::system::Address;

use super::coordinator::{Coordinator, Proposal};
use super::defects::Bug;
use super::message::{Body, Decision, Epoch, Horizon, Message, NodeId, Paxos, Request, Timestamp, TransactionId};
use super::output::{Accepted, Context, CoordinatorState, Output, Record, ShardState};
use super::participant::Participant;
use super::paxos_commit::{Acceptor, FIRST};
use super::replicated::Replicated;
use super::{Protocol, Settings};

/// The identity of a node's process.
#[derive(Clone, Copy, Debug, Hash)]
pub struct Identity {
    /// The node's index in the cluster.
    pub me: NodeId,
    /// The number of nodes.
    pub nodes: NodeId,
    /// The number of this process among all that have used its disk.
    pub epoch: Epoch,
    /// The random seed.
    pub seed: u64,
}

/// The state recovered from the disk.
#[derive(Clone, Debug, Default, Hash)]
pub struct Found {
    shard: ShardState,
    coordinator: CoordinatorState,
    accepted: BTreeMap<TransactionId, Accepted>,
    log: Kept<Decision>,
    clock: Timestamp,
}

impl Found {
    /// Applies a record. Records must come in order.
    pub fn replay(&mut self, record: &Record, settings: Settings) {
        match record {
            Record::Clock(clock) => self.clock = *clock,
            Record::Accepted(id, accepted) => {
                self.accepted.insert(*id, accepted.clone());
            }
            Record::Raft(record) => self.log.replay(record),
            // A checkpoint starts with this record, and omits what the acceptor has forgotten.
            Record::Shard(_) => self.accepted.clear(),
            _ => {}
        }

        self.shard.replay(record, settings.keeps_versions());
        self.coordinator.replay(record);
    }
}

/// The consensus module that takes part in decisions.
#[derive(Clone, Debug, Hash)]
pub(super) enum Consensus {
    None,
    Log(Box<Replicated>),
    Votes(Acceptor),
}

/// A node. Equal hashes mean equal states; the hash ignores future election timeouts.
#[derive(Clone, Debug, Hash)]
pub struct Server {
    me: NodeId,
    pub(super) context: Context,
    /// Messages from this node to itself.
    own: VecDeque<Message>,
    pub(super) participant: Participant,
    pub(super) coordinator: Coordinator,
    pub(super) consensus: Consensus,
}

impl Server {
    /// Creates a node from the state recovered from its disk.
    pub fn new(identity: Identity, settings: Settings, bug: Option<Bug>, found: Found, now: Duration) -> Server {
        let Identity { me, nodes, epoch, seed } = identity;
        // Only snapshots need timestamps that never go back, not even over a restart.
        let clock_bound = if settings.keeps_versions() { Some(found.clock) } else { None };
        let mut context = Context::new(now, clock_bound);

        let horizons = found.shard.horizons.clone();
        let participant = Participant::new((me, nodes, epoch), settings, bug, found.shard, &mut context);
        let coordinator = Coordinator::new((me, nodes, epoch), settings, bug, found.coordinator, &mut context);
        let consensus = match settings.protocol {
            Protocol::ReplicatedLog => {
                Consensus::Log(Box::new(Replicated::new((me, nodes), found.log, seed, &mut context)))
            }
            Protocol::PaxosCommit => Consensus::Votes(Acceptor::new((me, nodes), found.accepted, horizons, bug)),
            Protocol::TwoPhase(_) | Protocol::ThreePhase => Consensus::None,
        };
        Server { me, context, own: VecDeque::new(), participant, coordinator, consensus }
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.context.tuning = tuning;
        if let Consensus::Log(log) = &mut self.consensus {
            log.tune(tuning);
        }
    }

    /// Sets the clients' retry policy, so that the coordinator gives up on steps before their client does.
    pub(super) fn expect_retries(&mut self, retries: Retries) {
        self.context.retries = retries;
    }

    /// Returns records that replace all earlier ones.
    pub(crate) fn checkpoint(&mut self) -> Vec<Record> {
        let shard = Record::Shard(self.participant.state(&mut self.context));
        let mut records = vec![shard, Record::Coordinator(self.coordinator.state()), self.context.clock_record()];

        match &self.consensus {
            Consensus::None => {}
            Consensus::Log(log) => records.extend(log.records().into_iter().map(Record::Raft)),
            Consensus::Votes(acceptor) => records.extend(acceptor.records()),
        }
        records
    }

    /// Handles a message from a node.
    pub fn receive(&mut self, from: NodeId, Message { id, clock, body }: Message) {
        let context = &mut self.context;
        context.hear(clock);

        match body {
            // In the first ballot, the acceptors report the participants' votes to the coordinator.
            Body::Paxos(Paxos::Accepted(FIRST, votes)) => self.coordinator.accepted(from, id, votes, context),
            Body::Paxos(_) | Body::Propose(_) | Body::Agreed(_) => self.receive_for_consensus(from, id, body),
            Body::Executed { .. }
            | Body::Voted(_)
            | Body::CommittedAlone(_)
            | Body::PreCommitted
            | Body::Acknowledged
            | Body::OtherEpoch(_)
            | Body::Inquire { .. } => self.coordinator.receive(from, id, body, context),
            Body::State { .. } => {
                // This node may have asked for the state as a participant, or as the coordinator.
                if id.coordinator == self.me {
                    self.coordinator.receive(from, id, body.clone(), context);
                }
                self.participant.receive(from, id, body, context);
            }
            Body::Execute { .. }
            | Body::Release
            | Body::Prepare { .. }
            | Body::CommitAlone
            | Body::PreCommit { .. }
            | Body::Decided { .. }
            | Body::InquirePeer { .. }
            | Body::AskState { .. } => self.participant.receive(from, id, body, context),
        }
    }

    /// Passes a message to the consensus module, and drops one that belongs to another mode.
    fn receive_for_consensus(&mut self, from: NodeId, id: TransactionId, body: Body) {
        match (&mut self.consensus, body) {
            (Consensus::Votes(acceptor), Body::Paxos(paxos)) => {
                if let Some(commit) = acceptor.receive(from, id, paxos, &mut self.context) {
                    self.apply_consensus_decision(id, commit);
                }
            }
            (Consensus::Log(log), Body::Propose(decision)) => log.propose(from, decision, &mut self.context),
            (Consensus::Log(log), Body::Agreed(commit)) => {
                // The leader has reported the decision, so this node stops proposing one.
                log.grant(id);
                self.apply_consensus_decision(id, commit);
            }
            _ => {}
        }
    }

    /// Handles a message of the replicated log.
    pub(crate) fn receive_raft(&mut self, from: NodeId, message: raft::Message<Decision>) {
        if let Consensus::Log(log) = &mut self.consensus {
            log.receive(from, message, &mut self.context);
        }
    }

    /// Handles a client's request.
    pub fn request(&mut self, from: Address, request: Request) {
        self.coordinator.request(from, request, &mut self.context);
    }

    /// Sets the time: `now` is monotonic, `wall` is the time of day.
    pub fn advance(&mut self, now: Duration, wall: Duration) {
        self.context.advance(now, wall);
    }

    /// Processes everything that is due and returns the outputs. Call it after each batch of inputs until it returns
    /// nothing: messages of the node to itself are processed in the next call, when the records that they rely on are
    /// durable.
    pub fn settle(&mut self) -> Vec<Output> {
        let mut out = Vec::new();
        self.settle_into(&mut out);
        out
    }

    /// Like [`Server::settle`], but puts the outputs into `out`, which must be empty. This reuses its memory.
    pub(crate) fn settle_into(&mut self, out: &mut Vec<Output>) {
        loop {
            self.step_into(out);
            self.take_own_messages(out);

            // The node's messages to itself may rely on records among the other outputs. So they are processed at once
            // only if there are no other outputs; otherwise the caller must carry those out first.
            let can_continue = !self.own.is_empty() && out.is_empty();
            if !can_continue {
                return;
            }
        }
    }

    /// Moves the node's messages to itself from the outputs to its own queue.
    fn take_own_messages(&mut self, out: &mut Vec<Output>) {
        for output in out.extract_if(.., |output| matches!(output, Output::Send(to, _) if *to == self.me)) {
            if let Output::Send(_, message) = output {
                // The message never reaches the network, so the recorder of a failure must not wait for it.
                decide::withdraw(&message);
                self.own.push_back(message);
            }
        }
    }

    /// Handles the node's queued messages to itself and its expired timeouts, and puts the outputs into the empty
    /// `out`. They include any new messages of the node to itself.
    pub(super) fn step_into(&mut self, out: &mut Vec<Output>) {
        while let Some(message) = self.own.pop_front() {
            self.receive(self.me, message);
        }
        self.step();
        std::mem::swap(&mut self.context.out, out);
    }

    /// Queues a message of the node to itself. Like any other, it may arrive only once its records are durable.
    pub(super) fn receive_own(&mut self, message: Message) {
        self.own.push_back(message);
    }

    /// Handles expired timeouts, and passes decisions to the consensus module.
    fn step(&mut self) {
        let now = self.context.now;
        if now >= self.participant.deadline() {
            self.participant.tick(&mut self.context);
        }
        if now >= self.coordinator.deadline() {
            self.coordinator.tick(&mut self.context);
        }

        let proposals = self.take_proposals();
        match self.consensus {
            Consensus::None => {}
            Consensus::Log(_) => self.step_log(proposals),
            Consensus::Votes(_) => self.step_acceptor(proposals),
        }
    }

    /// Collects the decisions that the coordinator and the shard want from consensus.
    fn take_proposals(&mut self) -> Vec<Proposal> {
        let mut proposals = self.coordinator.take_proposals();
        // A shard does not know the other votes, so it can only propose an abort.
        for (id, participants) in self.participant.take_unresolved() {
            proposals.push(Proposal { id, participants, commit: None });
        }
        proposals
    }

    /// Proposes decisions to the replicated log, and applies those that the log has made.
    fn step_log(&mut self, proposals: Vec<Proposal>) {
        let Consensus::Log(log) = &mut self.consensus else { return };

        for Proposal { id, commit, .. } in proposals {
            // A proposal also tells the replicas which ended transactions they may forget. Only their coordinator knows
            // that, so a participant reports none.
            let horizon = if id.coordinator == self.me { self.coordinator.horizon() } else { Horizon::default() };
            log.propose_locally(Decision { id, commit, horizon }, &mut self.context);
        }
        if self.context.now >= log.deadline() {
            log.tick(|id| awaits_consensus(&self.participant, &self.coordinator, id), &mut self.context);
        }

        for (id, commit) in log.take_decided(&mut self.context) {
            self.apply_consensus_decision(id, commit);
        }
    }

    /// Starts Paxos ballots for the transactions that need a decision.
    fn step_acceptor(&mut self, proposals: Vec<Proposal>) {
        let Consensus::Votes(acceptor) = &mut self.consensus else { return };

        for Proposal { id, participants, .. } in proposals {
            acceptor.resolve(id, participants, &mut self.context);
        }
        if self.context.now >= acceptor.deadline() {
            acceptor.tick(|id| awaits_consensus(&self.participant, &self.coordinator, id), &mut self.context);
        }
    }

    /// The last index of the replicated log, if there is one.
    pub(super) fn end_of_log(&self) -> Option<raft::Index> {
        if let Consensus::Log(log) = &self.consensus { Some(log.end()) } else { None }
    }

    /// Like [`Server::synced`], while later entries of the log are not durable yet.
    pub(super) fn synced_up_to(&mut self, end: raft::Index) {
        if let Consensus::Log(log) = &mut self.consensus {
            log.synced_up_to(end, &mut self.context);
        }
    }

    /// Returns the time by which [`Server::settle`] must be called.
    pub fn deadline(&self) -> Duration {
        let consensus = match &self.consensus {
            Consensus::None => Duration::MAX,
            Consensus::Log(log) => log.deadline(),
            Consensus::Votes(acceptor) => acceptor.deadline(),
        };
        self.participant.deadline().min(self.coordinator.deadline()).min(consensus)
    }

    /// Passes a decision made by consensus to both the coordinator and the shard. `commit` is the commit timestamp, or
    /// `None` for an abort.
    fn apply_consensus_decision(&mut self, id: TransactionId, commit: Option<Timestamp>) {
        self.coordinator.chosen(id, commit, &mut self.context);
        self.participant.resolved(id, commit, &mut self.context);
    }
}

/// Returns true if this node still needs the decision on a transaction, as a shard or as its coordinator.
fn awaits_consensus(participant: &Participant, coordinator: &Coordinator, id: TransactionId) -> bool {
    participant.is_in_doubt(id) || coordinator.is_consulting(id)
}

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        self.coordinator.show_state(state);
        self.participant.show_state(state);
        match &self.consensus {
            Consensus::None => {}
            Consensus::Log(log) => log.show_state(state),
            Consensus::Votes(acceptor) => acceptor.show_state(state),
        }
    }
}
