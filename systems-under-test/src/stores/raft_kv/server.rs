//! A node of the store as a pure state machine: consensus, the replicated state, and pending client requests.

mod versions;

use std::collections::BTreeMap;

use crate::consensus::raft::{self, AddedBug, Body, Change, Index, NodeId, Payload, Raft, Refusal, Start, Term, Time};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::{Address, limit};

use super::defects::Bug;
use super::message::{Ask, Command, Message, Reply, Request, StoreAnswer, StoreOperation, Told};
use super::{Reads, Settings};
use crate::stores::store::machine::Machine;
use crate::stores::store::waiting::{Waiting, WaitingClients};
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
    /// Exit, because this version cannot run in this cluster.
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
    DefectBit,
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
    /// Each with the term in which its entry was proposed.
    waiting: WaitingClients<Term>,
    /// The reads that wait for a decision of the consensus module, by id.
    undecided_reads: BTreeMap<u64, (Address, Request)>,
    /// The id of the latest read. It starts at a random number, since a leader's response to the previous process may
    /// still arrive (thesis §6.4).
    reads: u64,
    /// The reads that can be answered once an index is applied.
    ready_reads: Vec<(Index, Address, Request)>,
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
        let (me, seed, has_run) = (start.me, start.seed, start.state.term > 0);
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
            reads: seed,
            ready_reads: Vec::new(),
            from_raft: Vec::new(),
        };
        if bug == Some(Bug::ReadIdsReused) {
            // Planted defect: a late response to the previous process can match a read of this one.
            server.reads = 0;
            if has_run {
                out.push(Output::Tell(RaftKvEvent::DefectBit));
            }
        }
        server.restore(out);
        server
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.raft.tuning = tuning;
        self.machine.tuning = tuning;
    }

    pub(super) fn with_added_bug(self, bug: Option<AddedBug>) -> Server {
        Server { raft: self.raft.with_added_bug(bug), ..self }
    }

    /// The consensus module.
    pub fn raft(&self) -> &Raft<Command> {
        &self.raft
    }

    /// Handles a message from another node.
    pub fn message(&mut self, from: NodeId, message: Message, time: Time, out: &mut Vec<Output>) {
        if let Body::Join { life } = message.body
            && !self.may_join(from, life, out)
        {
            return;
        }
        self.with_raft(out, |raft, out| raft.receive(from, message, time, out));
    }

    /// Handles a client's request.
    pub fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        if let StoreOperation::Read { .. } = request.operation {
            match self.settings.reads {
                Reads::Log => {}
                Reads::Lease if !self.raft.leads() => return self.redirect(from, &request, out),
                Reads::Index | Reads::Lease => return self.read_by_index(from, request, out),
                Reads::Leader if !self.raft.leads() => return self.redirect(from, &request, out),
                Reads::Leader | Reads::Follower => return self.read_locally(from, request, out),
            }
        }
        if self.raft.leads() && self.waiting.proposal_of(&request) == Some(&self.raft.term()) {
            return;
        }
        if self.waiting.len() >= self.raft.tuning.capacity(MAX_WAITING) {
            out.push(Output::Tell(RaftKvEvent::Refused));
            return self.reply(from, &request, StoreAnswer::Refused, out);
        }
        let Request { session, sequence, ref operation, .. } = request;
        let at = time.wall.as_millis() as u64;
        let command = Command { session, sequence, operation: self.release.logged(operation), at };
        let is_new = matches!(command.operation, StoreOperation::ConditionalWrite { .. });
        let mut index = None;
        self.with_raft(out, |raft, out| index = raft.propose(command, out));
        match index {
            Some(index) => {
                out.extend(is_new.then_some(Output::Tell(RaftKvEvent::FeatureUsed)));
                self.waiting.insert(index, Waiting { client: from, request, proposal: self.raft.term() });
            }
            None => self.redirect(from, &request, out),
        }
    }

    /// Handles an administrative request. The operator repeats it until it gets [`Told::Done`].
    pub fn operate(&mut self, command: u64, ask: &Ask, out: &mut Vec<Output>) -> Told {
        let change = match ask {
            Ask::Snapshot => {
                self.take_snapshot(out);
                return Told::Done;
            }
            // Only the new leader confirms the transfer, since other nodes may still follow a deposed one.
            Ask::Transfer(to) if *to == self.me && self.raft.leads() => return Told::Done,
            Ask::Transfer(to) => {
                let mut begun = Ok(());
                self.with_raft(out, |raft, out| begun = raft.transfer(*to, out));
                return self.response_to(begun);
            }
            Ask::Add(node) => Change::Add(*node),
            Ask::Remove(node) => Change::Remove(*node),
            Ask::Voters(voters) => Change::Voters(voters.clone()),
            Ask::Flag(on) => return self.turn_flag(*on, out),
        };
        let configuration = self.raft.configuration();
        let is_in_force = match &change {
            Change::Add(node) => configuration.voters.contains(node),
            Change::Remove(node) => !configuration.is_member(*node),
            Change::Voters(voters) => configuration.voters == *voters,
        };
        let is_committed = !configuration.is_joint() && self.raft.configuration_index() <= self.raft.commit();
        if is_in_force && is_committed && configuration.command == command && self.raft.leads() {
            return Told::Done;
        }
        let mut begun = Ok(());
        self.with_raft(out, |raft, out| begun = raft.change(&change, command, out));
        self.response_to(begun)
    }

    fn response_to(&self, begun: Result<(), Refusal>) -> Told {
        match begun {
            Ok(()) | Err(Refusal::Busy) => Told::NotYet,
            Err(Refusal::NotLeader) => Told::Redirect(self.raft.leader().filter(|leader| *leader != self.me)),
            Err(Refusal::Nobody | Refusal::Late) => Told::Refused,
        }
    }

    /// Completes a batch of inputs: sends new entries, applies committed ones and answers reads. Call it once after
    /// each batch.
    pub fn settle(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, Raft::replicate);
        self.with_raft(out, |raft, out| raft.advance_reads(time, out));
        let received = self.raft.snapshot().filter(|snapshot| snapshot.index > self.applied);
        if let Some(unfit) = received.and_then(|snapshot| self.release.check_members(snapshot)) {
            return out.push(Output::Exit(unfit));
        }
        self.restore(out);
        self.apply(time, out);
        self.answer_reads(out);
        if !self.raft.leads() && self.bug == Some(Bug::MaybeReportedAsFail) {
            for Waiting { client, request, .. } in self.waiting.remove_up_to(Index::MAX) {
                // Planted defect: reports a definite failure, although the entry may still be committed.
                out.push(Output::Tell(RaftKvEvent::DefectBit));
                self.reply(client, &request, StoreAnswer::Mismatch, out);
            }
        }
        let taken = self.raft.snapshot().map_or(0, |snapshot| snapshot.index);
        let after = match limit("snapshot", SNAPSHOT_AFTER as usize) as Index {
            // A plan that raises the limit, as a comparison does, wants no early snapshots either.
            ..=SNAPSHOT_AFTER if self.raft.compacts_eagerly() => EAGER_SNAPSHOT_AFTER,
            after => after,
        };
        if self.applied >= taken + self.machine.snapshot_interval(after) {
            self.take_snapshot(out);
        }
    }

    /// Handles expired timers.
    pub fn tick(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, |raft, out| raft.tick(time, out));
    }

    /// Reports that the log is durable up to `index`.
    pub fn synced(&mut self, index: Index, time: Time, out: &mut Vec<Output>) {
        self.with_raft(out, |raft, out| raft.synced(index, out));
        self.settle(time, out);
    }

    fn with_raft(
        &mut self,
        out: &mut Vec<Output>,
        step: impl FnOnce(&mut Raft<Command>, &mut Vec<raft::Output<Command>>),
    ) {
        step(&mut self.raft, &mut self.from_raft);
        if !self.from_raft.is_empty() {
            out.extend(self.from_raft.drain(..).map(Output::Raft));
        }
    }

    /// Loads the latest snapshot if it is ahead of the applied state.
    fn restore(&mut self, out: &mut Vec<Output>) {
        let Some(snapshot) = self.raft.snapshot().filter(|snapshot| snapshot.index > self.applied) else { return };
        let Some(state) = self.release.decode(&snapshot.state) else {
            return out.push(Output::Exit(Unfit::Snapshot(snapshot.index)));
        };
        if self.machine.restore(state) {
            self.applied = snapshot.index;
            out.push(Output::Tell(RaftKvEvent::Restored(self.applied)));
            // The snapshot replaces the entries that these clients wait for. Their retries are answered from the
            // sessions in it.
            for Waiting { client, request, .. } in self.waiting.remove_up_to(self.applied) {
                self.redirect(client, &request, out);
            }
        }
    }

    fn take_snapshot(&mut self, out: &mut Vec<Output>) {
        let (applied, state) = (self.applied, self.release.encode(self.machine.encode()));
        let before = out.len();
        self.with_raft(out, |raft, out| raft.compact(applied, state, out));
        if out.len() > before {
            out.insert(before, Output::Tell(RaftKvEvent::SnapshotTaken(applied)));
            if self.bug == Some(Bug::SessionsNotInSnapshot) {
                out.push(Output::Tell(RaftKvEvent::DefectBit));
            }
        }
    }

    fn apply(&mut self, time: Time, out: &mut Vec<Output>) {
        while self.applied < self.raft.commit() {
            let index = self.applied + 1;
            let (Some(entry), Some(chain)) = (self.raft.log().get(index), self.raft.log().chain_at(index)) else {
                break;
            };
            let term = entry.term;
            let applied = match &entry.payload {
                Payload::Command(command) => {
                    self.release.apply(&mut self.machine, index, command, time.wall.as_millis() as u64)
                }
                Payload::Nothing | Payload::Configuration(_) => Default::default(),
            };
            self.applied = index;
            if applied.repeated {
                out.push(Output::Tell(RaftKvEvent::AnsweredFromSession));
            }
            if applied.defect_bit {
                out.push(Output::Tell(RaftKvEvent::DefectBit));
            }
            if applied.expired > 0 {
                out.push(Output::Tell(RaftKvEvent::SessionsExpired(applied.expired)));
            }
            out.push(Output::Tell(RaftKvEvent::Applied(index, term, chain, applied.change)));
            let Some(Waiting { client, request, proposal: proposed_in }) = self.waiting.remove(index) else { continue };
            let is_its_own = proposed_in == term;
            if !is_its_own && self.bug == Some(Bug::SuccessOnTermChange) {
                out.push(Output::Tell(RaftKvEvent::DefectBit));
                self.reply(client, &request, StoreAnswer::Done(None), out);
                continue;
            }
            match applied.answer {
                Some(answer) if is_its_own => self.reply(client, &request, answer, out),
                _ => self.redirect(client, &request, out),
            }
        }
    }

    // Reads that bypass the log.

    fn read_by_index(&mut self, from: Address, request: Request, out: &mut Vec<Output>) {
        if self.raft.leader().is_none() {
            return self.redirect(from, &request, out);
        }
        self.reads = self.reads.wrapping_add(1);
        let id = self.reads;
        if self.undecided_reads.len() >= self.raft.tuning.capacity(MAX_WAITING) {
            // The client of the oldest read has timed out long ago.
            self.undecided_reads.pop_first();
        }
        self.undecided_reads.insert(id, (from, request));
        out.push(Output::Tell(RaftKvEvent::ReadBegun(id)));
        self.with_raft(out, |raft, out| raft.read(id, out));
    }

    fn read_locally(&mut self, from: Address, request: Request, out: &mut Vec<Output>) {
        if self.settings.session_index && request.at_least > self.applied {
            if self.ready_reads.len() >= self.raft.tuning.capacity(MAX_WAITING) {
                self.ready_reads.remove(0);
            }
            return self.ready_reads.push((request.at_least, from, request));
        }
        if let StoreOperation::Read { key } = request.operation {
            let value = self.machine.read(key).cloned();
            let digest = value.as_ref().map(super::message::Value::digest);
            out.push(Output::Tell(RaftKvEvent::ReadLocally(key, digest, self.applied)));
            self.reply(from, &request, StoreAnswer::Done(value), out);
        }
    }

    fn answer_reads(&mut self, out: &mut Vec<Output>) {
        for (id, index) in self.raft.decided_reads() {
            let Some((client, request)) = self.undecided_reads.remove(&id) else { continue };
            match index {
                Some(index) => {
                    out.push(Output::Tell(RaftKvEvent::ReadConfirmed(id, index)));
                    self.ready_reads.push((index, client, request));
                }
                None => {
                    out.push(Output::Tell(RaftKvEvent::ReadLostItsLeader));
                    self.redirect(client, &request, out);
                }
            }
        }
        if self.ready_reads.is_empty() {
            return;
        }
        let applied = self.applied;
        let answered: Vec<_> = self.ready_reads.extract_if(.., |(index, ..)| *index <= applied).collect();
        for (_, client, request) in answered {
            match (self.settings.reads, &request.operation) {
                (Reads::Leader | Reads::Follower, _) => self.read_locally(client, request, out),
                (_, StoreOperation::Read { key }) => {
                    let value = self.machine.read(*key).cloned();
                    self.reply(client, &request, StoreAnswer::Done(value), out);
                }
                _ => {}
            }
        }
    }

    fn redirect(&self, to: Address, request: &Request, out: &mut Vec<Output>) {
        self.reply(to, request, StoreAnswer::Redirect(self.raft.leader().filter(|leader| *leader != self.me)), out);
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

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        self.raft.show_state(state);
        state.field("applied", &self.applied);
        self.machine.show_state(state);
        self.release.show_state(state);
    }
}
