//! A node: passes packets and time to the [`Server`], and says which records each of its outputs needs (PMS §2.5).

use std::time::Duration;

use crate::consensus::paxos::{self, Ballot, Memory, Message, NodeId, PaxosEvent, Record, Slot, Start, Value};
use crate::consensus::pbft::digest;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::link::Link;
use crate::runtime::{Boot, Context, Durability, Host, Needs, Protocol, driver, storage};
use crate::stores::store::message::Command;
use crate::system::{Address, Failure, Node};

use super::message::Packet;
use super::server::{Output, Server, StoreEvent};
use super::{Bug, Candidates, PORT};

/// Runs a node until its process dies.
pub(crate) async fn serve(node: Node, candidates: Candidates, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let opened = storage::open(&node.disk, None).await?;
    driver::run::<PaxosNode>(node, link, opened.into(), (candidates, bug)).await
}

#[derive(Clone, Hash)]
pub(super) struct PaxosNode {
    pub server: Server,
    bug: Option<Bug>,
    out: Vec<Output>,
}

impl Protocol for PaxosNode {
    type Config = (Candidates, Option<Bug>);
    type Packet = Packet;
    type Output = Output;
    type Storage = Journal<Record<Command>>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> PaxosNode {
        let Boot { config: (candidates, bug), found, chance } = boot;
        let mut memory = Memory::new(cx.host.nodes());
        found.into_iter().for_each(|record| memory.apply(record));
        report_recovery(cx.host, &memory);

        let start = Start {
            me: cx.host.me,
            nodes: cx.host.nodes(),
            memory,
            needs_connection: candidates == Candidates::QuorumConnected,
            bug: bug.and_then(Bug::in_paxos),
            seed: chance.next_u64(),
        };
        let mut out = Vec::new();
        let mut server = Server::new(start, bug, cx.time, &mut out);
        server.tune(cx.host.terms.tuning);
        PaxosNode { server, bug, out }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let out = &mut self.out;
        match packet {
            Packet::Node(message) => {
                let Some(sender) = cx.host.node_at(&from) else { return };
                self.server.message(sender, message, cx.time, out);
            }
            Packet::Request(request) => self.server.request(from, request, cx.time, out),
            Packet::Ask(number, ask) => {
                let told = self.server.operate(number, &ask, out);
                cx.send(&from, &Packet::Told(number, told));
            }
            Packet::Reply(_) | Packet::Told(..) | Packet::Part(_) => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.server.paxos().deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.server.tick(cx.time, &mut self.out);
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.server.settle(cx.time, &mut self.out);
        self.submit(cx);
    }

    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Paxos(paxos::Output::Send(to, message)) => {
                if let Message::Accepted { ballot: term, slots } = &message {
                    slots.iter().for_each(|index| tracing::info!(event = "acknowledged", index, term, life = 0u64));
                }
                cx.send_to_node(to, &Packet::Node(message));
            }
            Output::Reply(client, reply) => cx.send(&client, &Packet::Reply(reply)),
            Output::Paxos(paxos::Output::Write(record)) => report_durable(cx.host, &record),
            Output::Paxos(paxos::Output::Tell(event)) => self.report_protocol(cx.host, event),
            Output::Tell(event) => report(&event),
        }
    }

    fn resume(&mut self, durable: Option<Slot>, cx: &mut Context<Self>) {
        if let Some(slot) = durable {
            self.server.synced_up_to(slot, cx.time, &mut self.out);
            self.submit(cx);
        }
    }

    fn values_in(record: &Record<Command>) -> Vec<i64> {
        match record {
            Record::Vote(_, paxos::Vote { value: Value::Command(command), .. }) => {
                Vec::from_iter(command.operation.written())
            }
            _ => Vec::new(),
        }
    }
}

impl PaxosNode {
    fn submit(&mut self, cx: &mut Context<Self>) {
        let mut out = std::mem::take(&mut self.out);
        let compacts =
            out.iter().any(|output| matches!(output, Output::Paxos(paxos::Output::Write(Record::Snapshot(..)))));

        for output in out.drain(..) {
            match &output {
                Output::Paxos(paxos::Output::Write(record)) => {
                    report_proposal(cx.host, record);
                    if !compacts {
                        cx.write(record.clone(), self.durability(record));
                    }
                    match record {
                        Record::Learned(_) => continue,
                        Record::Vote(slot, _) => cx.track(*slot),
                        Record::Promise(_) | Record::Snapshot(..) => cx.track(0),
                    }
                    cx.output(Needs::Everything, output);
                }
                // A leader sends its proposals while it writes its own vote, which counts once it is durable.
                Output::Paxos(paxos::Output::Send(_, Message::Accept { .. })) | Output::Reply(..) => {
                    cx.output(Needs::Nothing, output)
                }
                Output::Paxos(paxos::Output::Send(..)) => cx.output(Needs::Everything, output),
                Output::Paxos(paxos::Output::Tell(_)) | Output::Tell(_) => self.emit(output, cx),
            }
        }
        self.out = out;

        if compacts {
            cx.save(self.server.paxos().memory().records());
        }
    }

    fn durability(&self, record: &Record<Command>) -> Durability {
        match (record, self.bug) {
            (Record::Promise(_), Some(Bug::PromiseNotSynced)) | (Record::Vote(..), Some(Bug::VoteNotSynced)) => {
                Durability::LazyByDefect
            }
            // A node that loses a record of what it has learned learns it again.
            (Record::Learned(_), _) => Durability::Unforced,
            // A candidate takes the next durable position for that of its own promise.
            (Record::Promise(_), _) => Durability::Barrier,
            (Record::Vote(..) | Record::Snapshot(..), _) => Durability::Forced,
        }
    }

    fn report_protocol(&self, host: &Host, event: PaxosEvent) {
        let members = || host.names(self.server.paxos().members());
        match event {
            PaxosEvent::Follows(term) => tracing::info!(event = "role", role = "follower", term_name = "ballot", term),
            PaxosEvent::Stands(term) => tracing::info!(event = "role", role = "candidate", term_name = "ballot", term),
            PaxosEvent::Leads(term, end) => {
                tracing::info!(event = "role", role = "leader", term_name = "ballot", term, end, voters = members());
                tracing::info!(event = "elected", term);
            }
            PaxosEvent::StepsDown => tracing::info!(event = "leader-stepped-down"),
            PaxosEvent::LosesMajority => tracing::info!(event = "majority-lost"),
            PaxosEvent::Adopts(index) => tracing::info!(event = "value-adopted", index),
            PaxosEvent::FillsGap(index) => tracing::info!(event = "gap-filled", index),
            PaxosEvent::ChangesMembers => tracing::info!(event = "members-changed", voters = members()),
            PaxosEvent::Installs(index) => tracing::info!(event = "snapshot-installed", index),
            PaxosEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
        }
    }
}

/// A leader proposes a value by voting for it first.
fn report_proposal(host: &Host, record: &Record<Command>) {
    if let Record::Vote(index, vote) = record
        && owner(host, vote.ballot) == host.me
    {
        let term = vote.ballot;
        match &vote.value {
            Value::Members(members) => {
                tracing::info!(
                    event = "proposed",
                    index,
                    term,
                    digest = digest(&vote.value),
                    members = members.nodes.len()
                );
            }
            Value::Nothing | Value::Command(_) => {
                tracing::info!(event = "proposed", index, term, digest = digest(&vote.value))
            }
        }
    }
}

/// Reports what the node must not forget from now on: its promise, and as a leader its own votes.
fn report_durable(host: &Host, record: &Record<Command>) {
    match record {
        Record::Promise(term) => {
            tracing::info!(event = "voted", term, candidate = host.name(owner(host, *term)), life = 0u64);
        }
        Record::Vote(index, vote) if owner(host, vote.ballot) == host.me => {
            tracing::info!(event = "acknowledged", index, term = vote.ballot, life = 0u64);
        }
        Record::Vote(..) | Record::Learned(_) | Record::Snapshot(..) => {}
    }
}

fn owner(host: &Host, ballot: Ballot) -> NodeId {
    (ballot as usize % host.cluster.len()) as NodeId
}

fn report_recovery(host: &Host, memory: &Memory<Command>) {
    let Memory { promised: term, learned, ref votes, .. } = *memory;
    // A restarted node reports its state even if it is empty, because that shows a forgotten promise.
    if host.start > 1 {
        let entries = votes.keys().next_back().copied().unwrap_or(0).max(learned);
        tracing::info!(event = "recovered-from-disk", entries, term, vote = host.name(owner(host, term)), life = 0u64);
    }
}

fn report(event: &StoreEvent) {
    match event {
        StoreEvent::Applied(index, term, chosen, Some((key, value))) => {
            tracing::info!(event = "applied", index, term, digest = digest(chosen), key, value);
        }
        StoreEvent::Applied(index, term, chosen, None) => {
            tracing::info!(event = "applied", index, term, digest = digest(chosen));
        }
        StoreEvent::Restored(index) => tracing::info!(event = "restored", index),
        StoreEvent::ReadBegun(read) => tracing::info!(event = "read-begun", read),
        StoreEvent::ReadAnswered(read, index) => tracing::info!(event = "read-confirmed", read, index),
        StoreEvent::AnsweredFromSession => tracing::info!(event = "retry-answered-from-session"),
        StoreEvent::SnapshotTaken(index) => tracing::info!(event = "snapshot-taken", index),
        StoreEvent::Refused => tracing::info!(event = "request-refused"),
        StoreEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl ShowState for PaxosNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(state);
    }
}
