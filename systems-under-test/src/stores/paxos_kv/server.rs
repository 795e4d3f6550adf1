//! A node of the store as a pure state machine: agreement, the replicated state, and pending client requests.

use crate::consensus::paxos::{self, Ballot, Members, Message, NodeId, Paxos, Slot, Start, Value};
use crate::consensus::raft::Time;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::stores::raft_kv::message::{Ask, Told};
use crate::stores::store::machine::Machine;
use crate::stores::store::message::{Command, Reply, Request, StoreAnswer, StoreOperation};
use crate::stores::store::waiting::{Waiting, WaitingClients};
use crate::system::{Address, limit};

use super::Bug;

/// The number of applied slots after which a snapshot is taken.
const SNAPSHOT_AFTER: Slot = 128;
/// The maximum number of pending requests; more are refused.
const MAX_WAITING: usize = crate::runtime::MAX_PENDING;

/// An action for the driver. Actions must be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Output {
    /// An action of the protocol.
    Paxos(paxos::Output<Command>),
    /// Reply to a client. The reply does not depend on unsynced data.
    Reply(Address, Reply),
    /// Report an event.
    Tell(StoreEvent),
}

/// An event for observers, in addition to [`paxos::PaxosEvent`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum StoreEvent {
    /// The value of a slot was applied: the slot, the ballot of the node's vote, the value, and the changed key with a digest
    /// of what it holds.
    Applied(Slot, Ballot, Value<Command>, Option<(u32, i64)>),
    /// The state was replaced by that of a snapshot up to this slot.
    Restored(Slot),
    /// A read arrived, and has this number.
    ReadBegun(Slot),
    /// A read was answered: its number, and the last slot in the state that answered it.
    ReadAnswered(Slot, Slot),
    /// A retry was answered from its session without being applied again.
    AnsweredFromSession,
    /// A snapshot up to this slot was taken.
    SnapshotTaken(Slot),
    /// A request was refused because too many are pending.
    Refused,
    /// A planted defect changed the behaviour.
    DefectTriggered,
}

/// A node of the store.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Server {
    paxos: Paxos<Command>,
    machine: Machine,
    applied: Slot,
    me: NodeId,
    bug: Option<Bug>,
    waiting: WaitingClients<Proposal>,
}

/// The proposal of a client's command.
#[derive(Clone, Debug, Hash)]
struct Proposal {
    ballot: Ballot,
    /// The time in the command. It differs in the command that another leader has proposed for a retry.
    at: u64,
}

fn is_awaited(value: &Value<Command>, ballot: Ballot, Waiting { request, proposal, .. }: &Waiting<Proposal>) -> bool {
    let Value::Command(Command { session, sequence, at, .. }) = value else { return false };

    // If the clocks stand still, another leader's copy has the same time, and may have been chosen before this one arrived.
    if matches!(request.operation, StoreOperation::Read { .. }) && ballot != proposal.ballot {
        return false;
    }
    (*session, *sequence, *at) == (request.session, request.sequence, proposal.at)
}

impl Server {
    /// Creates a node from the state found on its disk.
    pub(crate) fn new(start: Start<Command>, bug: Option<Bug>, time: Time, out: &mut Vec<Output>) -> Server {
        let me = start.me;
        let paxos = Paxos::new(start, time.now);
        let machine = Machine::new(false, None);
        let mut server = Server { paxos, machine, applied: 0, me, bug, waiting: WaitingClients::default() };
        server.restore(out);
        server
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.paxos.tuning = tuning;
        self.machine.tuning = tuning;
    }

    /// The protocol's state.
    pub(crate) fn paxos(&self) -> &Paxos<Command> {
        &self.paxos
    }

    /// Handles a message from another node.
    pub(crate) fn message(&mut self, from: NodeId, message: Message<Command>, time: Time, out: &mut Vec<Output>) {
        self.with_paxos(out, |paxos, out| paxos.receive(from, message, time.now, out));
    }

    /// Handles expired timers.
    pub(crate) fn tick(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_paxos(out, |paxos, out| paxos.tick(time.now, out));
    }

    /// Reports that all records written so far are durable.
    #[cfg(test)]
    pub(crate) fn synced(&mut self, time: Time, out: &mut Vec<Output>) {
        self.synced_up_to(Slot::MAX, time, out);
    }

    /// Reports that the records written so far are durable, except for the votes for later slots.
    pub(super) fn synced_up_to(&mut self, slot: Slot, time: Time, out: &mut Vec<Output>) {
        self.with_paxos(out, |paxos, out| paxos.synced_up_to(slot, out));
        self.settle(time, out);
    }

    /// Handles a client's request.
    pub(crate) fn request(&mut self, client: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        let ballot = self.paxos.memory().promised;
        if self.paxos.leads() && self.waiting.proposal_of(&request).is_some_and(|earlier| earlier.ballot == ballot) {
            return;
        }
        if self.waiting.len() >= self.paxos.tuning.capacity(MAX_WAITING) {
            out.push(Output::Tell(StoreEvent::Refused));
            return self.reply(client, &request, StoreAnswer::Refused, out);
        }
        let Request { session, sequence, ref operation, .. } = request;
        let read = if let StoreOperation::Read { key } = *operation { Some(key) } else { None };
        let at = time.wall.as_millis() as u64;
        let command = Command { session, sequence, operation: operation.clone(), at };
        let mut slot = None;
        self.with_paxos(out, |paxos, out| slot = paxos.propose(command, out));
        let Some(slot) = slot else { return self.redirect(client, &request, out) };
        out.extend(read.map(|_| Output::Tell(StoreEvent::ReadBegun(slot))));
        if let (Some(key), Some(Bug::ReadIgnoresAccepted), true) = (read, self.bug, self.paxos.has_unfinished_values())
        {
            // Planted defect: one of these values may have been chosen and acknowledged before.
            let value = self.machine.read(key).cloned();
            out.push(Output::Tell(StoreEvent::DefectTriggered));
            out.push(Output::Tell(StoreEvent::ReadAnswered(slot, self.applied)));
            return self.reply(client, &request, StoreAnswer::Done(value), out);
        }
        self.waiting.insert(slot, Waiting { client, request, proposal: Proposal { ballot, at } });
    }

    /// Completes a batch of inputs: sends proposals, and applies chosen values. Call it once after each batch.
    pub(crate) fn settle(&mut self, time: Time, out: &mut Vec<Output>) {
        self.with_paxos(out, |paxos, out| paxos.settle(time.now, out));
        self.restore(out);
        self.apply(out);
        let taken = self.paxos.memory().snapshot.as_ref().map_or(0, |snapshot| snapshot.slot);
        if self.applied >= taken + self.machine.snapshot_interval(limit("snapshot", SNAPSHOT_AFTER as usize) as Slot) {
            self.take_snapshot(out);
        }
    }

    fn take_snapshot(&mut self, out: &mut Vec<Output>) {
        let state = self.machine.encode();
        self.with_paxos(out, |paxos, out| paxos.compact(state, out));
        out.push(Output::Tell(StoreEvent::SnapshotTaken(self.applied)));
    }

    /// Handles an administrative request. The operator repeats it until it gets [`Told::Done`].
    pub(crate) fn operate(&mut self, number: u64, ask: &Ask, out: &mut Vec<Output>) -> Told {
        let Members { mut nodes, request } = self.paxos.memory().members.clone();
        match ask {
            Ask::Snapshot => {
                // The snapshot includes all learned values, so they must be applied.
                self.restore(out);
                self.apply(out);
                self.take_snapshot(out);
                return Told::Done;
            }
            Ask::Add(node) => _ = nodes.insert(*node),
            Ask::Remove(node) => _ = nodes.remove(node),
            Ask::Voters(voters) => nodes.clone_from(voters),
            Ask::Transfer(_) | Ask::Flag(_) => return Told::Refused,
        }
        if !self.paxos.leads() {
            return Told::Redirect(self.paxos.leader());
        }
        if request == number {
            return Told::Done;
        }
        if request > number || nodes.is_empty() {
            return Told::Refused;
        }
        self.with_paxos(out, |paxos, out| paxos.change_members(Members { nodes, request: number }, out));
        Told::NotYet
    }

    fn with_paxos(
        &mut self,
        out: &mut Vec<Output>,
        step: impl FnOnce(&mut Paxos<Command>, &mut Vec<paxos::Output<Command>>),
    ) {
        let mut from_paxos = Vec::new();
        step(&mut self.paxos, &mut from_paxos);
        // Paxos cannot serialize its commands, so it marks only its lines.
        for output in &from_paxos {
            if let paxos::Output::Send(_, message) = output {
                decide::forward(message);
            }
        }
        out.extend(from_paxos.into_iter().map(Output::Paxos));
    }

    /// Loads the latest snapshot if it is ahead of the applied state.
    fn restore(&mut self, out: &mut Vec<Output>) {
        let Some(snapshot) = &self.paxos.memory().snapshot else { return };
        if snapshot.slot <= self.applied {
            return;
        }
        assert!(self.machine.restore(&snapshot.state), "messages and files have checksums");
        self.applied = snapshot.slot;
        out.push(Output::Tell(StoreEvent::Restored(self.applied)));
        // The retries of these clients are answered from the sessions in the snapshot.
        for Waiting { client, request, .. } in self.waiting.remove_up_to(self.applied) {
            self.redirect(client, &request, out);
        }
    }

    fn apply(&mut self, out: &mut Vec<Output>) {
        while self.applied < self.paxos.memory().learned {
            self.applied += 1;
            let slot = self.applied;
            let vote = self.paxos.memory().votes.get(&slot);
            // Only a planted defect leaves out a slot.
            let (ballot, value) = vote.map_or((0, Value::Nothing), |vote| (vote.ballot, vote.value.clone()));
            let applied = match &value {
                Value::Command(command) => self.machine.apply(slot, command, 0),
                Value::Nothing | Value::Members(_) => Default::default(),
            };
            out.extend(applied.repeated.then_some(Output::Tell(StoreEvent::AnsweredFromSession)));
            // For this slot, another leader may have proposed a retry of the client's command, or a different command.
            let waiting = self.waiting.remove(slot).map(|waiting| (is_awaited(&value, ballot, &waiting), waiting));
            out.push(Output::Tell(StoreEvent::Applied(slot, ballot, value, applied.change)));
            match (waiting, applied.answer) {
                (Some((true, Waiting { client, request, .. })), Some(answer)) => {
                    if let StoreOperation::Read { .. } = request.operation {
                        out.push(Output::Tell(StoreEvent::ReadAnswered(slot, slot)));
                    }
                    self.reply(client, &request, answer, out);
                }
                (Some((_, Waiting { client, request, .. })), _) => self.redirect(client, &request, out),
                (None, _) => {}
            }
        }
    }

    fn redirect(&self, to: Address, request: &Request, out: &mut Vec<Output>) {
        self.reply(to, request, StoreAnswer::Redirect(self.paxos.leader().filter(|leader| *leader != self.me)), out);
    }

    #[track_caller]
    fn reply(&self, to: Address, request: &Request, answer: StoreAnswer, out: &mut Vec<Output>) {
        let reply = Reply {
            session: request.session,
            sequence: request.sequence,
            node: self.me,
            term: self.paxos.memory().promised,
            leads: self.paxos.leads(),
            index: self.applied,
            answer,
        };
        out.push(Output::Reply(to, decide::send(reply)));
    }
}

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        self.paxos.show_state(state);
        state.field("applied", &self.applied);
        self.machine.show_state(state);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use crate::consensus::paxos::Memory;

    /// The client has also asked another leader, whose copy of the command is chosen for the slot. That leader may have
    /// executed more slots when the retry arrived here.
    #[test]
    fn a_leader_does_not_answer_with_the_command_of_another_one() {
        let start = Start { me: 0, nodes: 3, memory: Memory::new(3), needs_connection: false, bug: None, seed: 1 };
        let read = |at| Command { session: 7, sequence: 1, operation: StoreOperation::Read { key: 1 }, at };

        // With frozen clocks, both copies have the time 5.
        for chosen_at in [5, 2] {
            let mut time = Time { now: Duration::ZERO, wall: Duration::from_millis(5) };
            let mut out = Vec::new();
            let mut server = Server::new(start.clone(), None, time, &mut out);
            while server.paxos().memory().promised == 0 {
                time.now = server.paxos().deadline();
                server.tick(time, &mut out);
            }
            server.synced(time, &mut out);
            let ballot = server.paxos().memory().promised;
            server.message(1, Message::Promise { ballot, learned: 0, votes: Vec::new() }, time, &mut out);
            let request = Request { session: 7, sequence: 1, operation: StoreOperation::Read { key: 1 }, at_least: 0 };
            server.request(Address { host: Arc::from("c1"), port: 1 }, request, time, &mut out);
            assert!(out.contains(&Output::Tell(StoreEvent::ReadBegun(1))));
            for (proposals, learned) in [(vec![(1, Value::Command(read(chosen_at)))], 0), (Vec::new(), 1)] {
                server.message(1, Message::Accept { ballot: ballot + 1, proposals, learned }, time, &mut out);
            }
            server.settle(time, &mut out);
            assert!(!out.contains(&Output::Tell(StoreEvent::ReadAnswered(1, 1))));
            let redirected = |output: &Output| {
                matches!(output, Output::Reply(_, Reply { answer: StoreAnswer::Redirect(Some(1)), .. }))
            };
            assert!(out.iter().any(redirected));
        }
    }
}
