//! A node of the store as a pure state machine: consensus, the replicated state, and pending client requests.
//!
//! The driver passes a batch of inputs to [`Server::request`], [`Server::message`] and [`Server::tick`], and then calls
//! [`Server::settle`]. A write is proposed in `request`, and answered in the `settle` that applies its entry.

mod administration;
mod direct_reads;
mod versions;

use std::collections::BTreeMap;

use crate::consensus::raft::{self, Body, Index, NodeId, Payload, Raft, Start, Term, Time};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::{Address, limit};

use super::defects::Bug;
use super::message::{Command, Message, Reply, Request, StoreAnswer, StoreOperation};
use super::{Reads, Settings};
use crate::stores::store::machine::{Applied, Machine};
use crate::stores::store::waiting::{Waiting, WaitingClients};
use direct_reads::{ReadyRead, UndecidedRead};
use versions::Release;
pub use versions::Unfit;

/// The number of applied entries after which a snapshot is taken.
const SNAPSHOT_AFTER: Index = 128;
/// The number of applied entries after which a process with early snapshots takes one.
const EAGER_SNAPSHOT_AFTER: Index = 32;
/// The maximum number of pending requests; more are refused.
const MAX_WAITING: usize = crate::runtime::MAX_PENDING;

/// An action for the driver. Actions must be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// An action of the consensus module.
    Raft(raft::Output<Command>),
    /// Send a reply to a client.
    Reply(Address, Reply),
    /// Ask a node to agree to the features of version 2.
    AskToAgree(NodeId),
    /// Agree, once the disk is marked so that version 1 refuses it.
    Agree(NodeId),
    /// Tell a node with an empty disk that it must agree before it is admitted.
    RequireAgreement(NodeId),
    /// Exit, because this process cannot run in this cluster.
    Exit(Unfit),
    /// Report an event.
    Tell(RaftKvEvent),
}

/// An event for observers, in addition to [`raft::RaftEvent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RaftKvEvent {
    /// An entry was applied: its index and term, the digest of the log up to it, and the changed key with a digest of
    /// its value.
    Applied(Index, Term, u32, Option<(u32, i64)>),
    /// The state was replaced by that of a snapshot up to this index.
    Restored(Index),
    /// A read was answered from the node's own state: the key, a digest of its value, and the latest applied index.
    ReadLocally(u32, Option<i64>, Index),
    /// A read that bypasses the log arrived: its id.
    ReadBegun(u64),
    /// The leader has confirmed a read: its id, and the index that must be applied before it is answered.
    ReadConfirmed(u64, Index),
    /// A retry was answered from its session without being applied again.
    AnsweredFromSession,
    /// This many sessions expired.
    SessionsExpired(usize),
    /// A read was waiting for the leader to be confirmed when the leader was deposed.
    ReadLostItsLeader,
    /// A snapshot up to this index was taken.
    SnapshotTaken(Index),
    /// A request was refused because too many are pending.
    Refused,
    /// A leader logged an operation of version 2.
    FeatureUsed,
    /// A planted defect changed the behaviour.
    DefectTriggered,
}

/// A node of the store. Equal hashes mean equal states, except for future random election timeouts.
#[derive(Clone, Debug, Hash)]
pub struct Server {
    raft: Raft<Command>,
    pub(super) machine: Machine,
    pub(super) applied: Index,
    me: NodeId,
    settings: Settings,
    bug: Option<Bug>,
    release: Release,
    /// The clients that wait for an entry, each with the term in which that entry was proposed.
    waiting: WaitingClients<Term>,
    /// The reads that wait for a decision of the consensus module, by id.
    undecided_reads: BTreeMap<u64, UndecidedRead>,
    /// The id of the latest read. It starts at a random number, since a leader's response to the previous process may
    /// still arrive (thesis §6.4).
    last_read_id: u64,
    /// The reads that can be answered once an index is applied.
    ready_reads: Vec<ReadyRead>,
    /// A reused buffer for the outputs of the consensus module. It is empty between calls.
    from_raft: Vec<raft::Output<Command>>,
}

impl Server {
    /// Creates a node from the state found on its disk.
    pub fn new(
        start: Start<Command>,
        settings: Settings,
        bug: Option<Bug>,
        time: Time,
        out: &mut Vec<Output>,
    ) -> Server {
        let me = start.me;
        let seed = start.seed;
        let has_run_before = start.state.term > 0;
        let release = Release::new(settings.version, start.nodes, bug);

        let mut server = Server {
            raft: Raft::new(start, time),
            machine: Machine::new(settings.without_sessions, bug.and_then(Bug::in_store)),
            applied: 0,
            me,
            settings,
            bug,
            release,
            waiting: WaitingClients::default(),
            undecided_reads: BTreeMap::new(),
            last_read_id: seed,
            ready_reads: Vec::new(),
            from_raft: Vec::new(),
        };

        if bug == Some(Bug::ReadIdsReused) {
            // Planted defect: a late response to the previous process can match a read of this one.
            server.last_read_id = 0;
            if has_run_before {
                out.push(Output::Tell(RaftKvEvent::DefectTriggered));
            }
        }

        server.restore_snapshot(out);
        server
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.raft.tuning = tuning;
        self.machine.tuning = tuning;
    }

    /// The consensus module.
    pub fn raft(&self) -> &Raft<Command> {
        &self.raft
    }

    /// Handles a message from another node.
    pub fn message(&mut self, from: NodeId, message: Message, time: Time, out: &mut Vec<Output>) {
        // The consensus module knows nothing of versions, and would admit a node that cannot run the features in use.
        // So requests to join are filtered here.
        if let Body::Join { life } = message.body
            && !self.may_join(from, life, out)
        {
            return;
        }

        self.with_raft(out, |raft, out| raft.receive(from, message, time, out));
    }

    /// Handles a client's request.
    pub fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        let is_read = matches!(request.operation, StoreOperation::Read { .. });
        if !is_read {
            return self.propose(from, request, time, out);
        }

        match self.settings.reads {
            Reads::Log => self.propose(from, request, time, out),
            Reads::Lease | Reads::Leader if !self.raft.leads() => self.redirect(from, &request, out),
            Reads::Index | Reads::Lease => self.read_by_index(from, request, out),
            Reads::Leader | Reads::Follower => self.read_locally(from, request, out),
        }
    }

    /// Appends a request to the log. The client gets its answer when the entry is applied.
    fn propose(&mut self, client: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        // A retry needs no entry of its own while this leader's entry for the first attempt is pending.
        let is_pending = self.raft.leads() && self.waiting.proposal_of(&request) == Some(&self.raft.term());
        if is_pending {
            return;
        }

        if self.waiting.len() >= self.raft.tuning.capacity(MAX_WAITING) {
            out.push(Output::Tell(RaftKvEvent::Refused));
            return self.reply(client, &request, StoreAnswer::Refused, out);
        }

        // The entry carries the leader's time, so that all nodes expire a session at the same index.
        let command = Command {
            session: request.session,
            sequence: request.sequence,
            operation: self.release.operation_to_log(&request.operation),
            at: wall_millis(time),
        };
        let uses_version_2_feature = matches!(command.operation, StoreOperation::ConditionalWrite { .. });
        let Some(index) = self.with_raft(out, |raft, out| raft.propose(command, out)) else {
            return self.redirect(client, &request, out);
        };

        if uses_version_2_feature {
            out.push(Output::Tell(RaftKvEvent::FeatureUsed));
        }
        self.waiting.insert(index, Waiting { client, request, proposal: self.raft.term() });
    }

    /// Handles expired timers.
    pub fn tick(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, |raft, out| raft.tick(time, out));
    }

    /// Reports that the log is durable up to `index`.
    pub(crate) fn synced(&mut self, index: Index, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, |raft, out| raft.synced(index, out));
        self.settle(time, out);
    }

    /// Completes a batch of inputs: sends new entries, applies committed ones and answers reads. Call it once after
    /// each batch.
    pub fn settle(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, Raft::replicate);
        self.with_raft(out, |raft, out| raft.advance_reads(time, out));

        if let Some(reason) = self.reason_to_reject_snapshot() {
            return out.push(Output::Exit(reason));
        }
        self.restore_snapshot(out);
        self.apply_committed(time, out);

        // Reads come after the entries, since a read may wait for an entry of this batch.
        self.collect_decided_reads(out);
        self.answer_ready_reads(out);

        if !self.raft.leads() && self.bug == Some(Bug::MaybeReportedAsFail) {
            self.fail_waiting_clients(out);
        }
        if self.is_snapshot_due() {
            self.take_snapshot(out);
        }
    }

    /// Checks the members in a snapshot that is not loaded yet, and returns the reason to exit if they are rejected.
    /// Only the planted defect [`Bug::OldSnapshotTrusted`] rejects any.
    fn reason_to_reject_snapshot(&self) -> Option<Unfit> {
        let snapshot = self.raft.snapshot()?;
        if snapshot.index <= self.applied {
            return None;
        }
        self.release.check_members(snapshot)
    }

    /// Loads the latest snapshot if it is ahead of the applied state.
    fn restore_snapshot(&mut self, out: &mut Vec<Output>) {
        let Some(snapshot) = self.raft.snapshot() else { return };
        if snapshot.index <= self.applied {
            return;
        }

        // Version 1 cannot read the format of version 2, and must exit.
        let Some(state) = self.release.decode(&snapshot.state) else {
            return out.push(Output::Exit(Unfit::Snapshot(snapshot.index)));
        };
        let is_restored = self.machine.restore(state);
        if !is_restored {
            return out.push(Output::Exit(Unfit::Undecodable(snapshot.index)));
        }
        self.applied = snapshot.index;
        out.push(Output::Tell(RaftKvEvent::Restored(self.applied)));

        // The snapshot replaces the entries that these clients wait for. Their retries are answered from the sessions
        // in the snapshot.
        for Waiting { client, request, .. } in self.waiting.remove_up_to(self.applied) {
            self.redirect(client, &request, out);
        }
    }

    /// Applies the committed entries in order, and answers the clients that wait for them.
    fn apply_committed(&mut self, time: Time, out: &mut Vec<Output>) {
        while self.applied < self.raft.commit() {
            let index = self.applied + 1;
            let Some(entry) = self.raft.log().get(index) else { break };
            let Some(chain) = self.raft.log().chain_at(index) else { break };
            let term = entry.term;

            let outcome = match &entry.payload {
                Payload::Command(command) => self.release.apply(&mut self.machine, index, command, wall_millis(time)),
                Payload::Nothing | Payload::Configuration(_) => Applied::default(),
            };
            self.applied = index;
            report_side_effects(&outcome, out);
            out.push(Output::Tell(RaftKvEvent::Applied(index, term, chain, outcome.change)));

            if let Some(waiting) = self.waiting.remove(index) {
                self.answer_waiting_client(waiting, term, outcome.answer, out);
            }
        }
    }

    /// Answers a client after an entry of `term` was applied at the index for which the client waited. `answer` is that
    /// entry's result, if it has one. A client that gets no result is redirected, so that it tries again.
    fn answer_waiting_client(
        &self,
        waiting: Waiting<Term>,
        term: Term,
        answer: Option<StoreAnswer>,
        out: &mut Vec<Output>,
    ) {
        let Waiting { client, request, proposal: proposed_in } = waiting;

        // If the terms differ, another leader has replaced the client's entry, and the answer belongs to another
        // request.
        let was_replaced = proposed_in != term;
        if was_replaced && self.bug == Some(Bug::SuccessOnTermChange) {
            // Planted defect: reports success for a request that had no effect.
            out.push(Output::Tell(RaftKvEvent::DefectTriggered));
            return self.reply(client, &request, StoreAnswer::Done(None), out);
        }

        match answer {
            Some(answer) if !was_replaced => self.reply(client, &request, answer, out),
            _ => self.redirect(client, &request, out),
        }
    }

    /// Planted defect: reports a definite failure to all waiting clients, although their entries may still be
    /// committed.
    fn fail_waiting_clients(&mut self, out: &mut Vec<Output>) {
        for Waiting { client, request, .. } in self.waiting.remove_up_to(Index::MAX) {
            out.push(Output::Tell(RaftKvEvent::DefectTriggered));
            self.reply(client, &request, StoreAnswer::Mismatch, out);
        }
    }

    /// True if enough entries were applied since the last snapshot.
    fn is_snapshot_due(&self) -> bool {
        let planned = limit("snapshot", SNAPSHOT_AFTER as usize) as Index;
        // Some processes take snapshots early, so that short runs have snapshots too. A test plan that raises the
        // limit wants fewer snapshots, so it turns the early ones off.
        let is_eager = planned <= SNAPSHOT_AFTER && self.raft.compacts_eagerly();
        let interval = if is_eager { EAGER_SNAPSHOT_AFTER } else { planned };

        let last_snapshot = self.raft.snapshot().map_or(0, |snapshot| snapshot.index);
        self.applied >= last_snapshot + self.machine.snapshot_interval(interval)
    }

    /// Takes a snapshot of the applied state, and compacts the log.
    fn take_snapshot(&mut self, out: &mut Vec<Output>) {
        let index = self.applied;
        let state = self.release.encode(self.machine.encode());
        let first_output = out.len();
        self.with_raft(out, |raft, out| raft.compact(index, state, out));

        // The consensus module has no output if it declines, such as when it already has a snapshot of this index.
        if out.len() == first_output {
            return;
        }

        // Outputs that follow the snapshot's write wait until it is durable. The event goes first, to avoid that delay.
        out.insert(first_output, Output::Tell(RaftKvEvent::SnapshotTaken(index)));
        if self.bug == Some(Bug::SessionsNotInSnapshot) {
            out.push(Output::Tell(RaftKvEvent::DefectTriggered));
        }
    }

    /// Runs a step of the consensus module, and appends the step's outputs to `out`.
    fn with_raft<T>(
        &mut self,
        out: &mut Vec<Output>,
        step: impl FnOnce(&mut Raft<Command>, &mut Vec<raft::Output<Command>>) -> T,
    ) -> T {
        let result = step(&mut self.raft, &mut self.from_raft);
        if !self.from_raft.is_empty() {
            out.extend(self.from_raft.drain(..).map(Output::Raft));
        }
        result
    }

    /// The node to which a request is redirected: the leader, if it is known and is not this node.
    fn other_leader(&self) -> Option<NodeId> {
        self.raft.leader().filter(|leader| *leader != self.me)
    }

    fn redirect(&self, to: Address, request: &Request, out: &mut Vec<Output>) {
        self.reply(to, request, StoreAnswer::Redirect(self.other_leader()), out);
    }

    #[track_caller]
    fn reply(&self, to: Address, request: &Request, answer: StoreAnswer, out: &mut Vec<Output>) {
        let reply = Reply {
            session: request.session,
            sequence: request.sequence,
            node: self.me,
            term: self.raft.term(),
            leads: self.raft.leads(),
            index: self.applied,
            answer,
        };
        out.push(Output::Reply(to, decide::send(reply)));
    }
}

/// Reports what the state machine did with an entry besides changing a value.
fn report_side_effects(outcome: &Applied, out: &mut Vec<Output>) {
    if outcome.repeated {
        out.push(Output::Tell(RaftKvEvent::AnsweredFromSession));
    }
    if outcome.defect_triggered {
        out.push(Output::Tell(RaftKvEvent::DefectTriggered));
    }
    if outcome.expired > 0 {
        out.push(Output::Tell(RaftKvEvent::SessionsExpired(outcome.expired)));
    }
}

fn wall_millis(time: Time) -> u64 {
    time.wall.as_millis() as u64
}

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        self.raft.show_state(state);
        state.field("applied", &self.applied);
        self.machine.show_state(state);
        self.release.show_state(state);
    }
}
