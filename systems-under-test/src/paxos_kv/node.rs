//! The node loop: passes packets and time to the [`Server`], and carries out its outputs on disk and network.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Journal, Opened};
use crate::parts::link::Link;
use crate::parts::packet;
use crate::parts::store::message::Command;
use crate::paxos::{self, Ballot, Memory, Message, NodeId, PaxosEvent, Record, Slot, Start, Value};
use crate::raft::Time;
use crate::system::{Address, Failure, Node};

use super::message::Packet;
use super::server::{Output, Server, StoreEvent};
use super::{Bug, Candidates, PORT};

/// The delay of syncs with a planted defect that sends messages before.
const LATE_SYNC: Duration = Duration::from_millis(250);

/// Runs a node until its process dies.
pub async fn serve(node: Node, candidates: Candidates, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let Opened { mut journal, segments, torn } = Journal::open(node.disk.clone(), None).await?;
    if torn > 0 {
        tracing::info!(event = "torn-record-found", bytes = torn);
    }
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let mut memory = Memory::new(node.cluster.len() as NodeId);
    segments.into_iter().flat_map(|(_, records)| records).for_each(|record| memory.apply(record));
    let peers = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let start = Start {
        me: node.number() as NodeId,
        nodes: node.cluster.len() as NodeId,
        memory,
        needs_connection: candidates == Candidates::QuorumConnected,
        bug: bug.and_then(Bug::in_paxos),
        seed: node.chance.next_u64(),
    };
    report_recovery(&node, &start.memory);
    let mut out = Vec::new();
    let server = Server::new(start, bug, time_of(&node), &mut out);
    Driver { node, link, journal, server, peers, bug, sync_at: None, held: Held::default() }.run(out).await
}

fn time_of(node: &Node) -> Time {
    Time { now: node.clock.monotonic(), wall: node.clock.now() }
}

struct Driver {
    node: Node,
    link: Link<Packet>,
    journal: Journal<Record<Command>>,
    server: Server,
    peers: Vec<Address>,
    bug: Option<Bug>,
    /// The time of the next late sync.
    sync_at: Option<Duration>,
    held: Held<Output>,
}

impl Driver {
    /// Repeats one cycle: read all pending packets, let the server process them, make its records durable, and only then
    /// send messages that depend on them (PMS §2.5).
    async fn run(mut self, mut out: Vec<Output>) -> Result<(), Failure> {
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            while let Some((from, packet)) = self.link.try_receive() {
                self.handle(from, packet, &mut out);
            }
            let time = time_of(&self.node);
            if time.now >= self.server.paxos().deadline() {
                self.server.tick(time, &mut out);
            }
            self.server.settle(time, &mut out);
            while self.journal.take_progress() || !out.is_empty() {
                if let Some(slot) = self.carry_out(std::mem::take(&mut out)).await? {
                    self.server.synced_up_to(slot, time_of(&self.node), &mut out);
                }
            }
            let now = self.node.clock.monotonic();
            if self.sync_at.take_if(|at| now >= *at).is_some() {
                self.journal.sync().await?;
            }
            let rest = self.server.paxos().deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.link.readable(), rest)).await?;
        }
    }

    fn handle(&mut self, from: Address, packet: Packet, out: &mut Vec<Output>) {
        let time = time_of(&self.node);
        match packet {
            Packet::Node(message) => {
                let Some(sender) = packet::sender_among(&self.peers, &from) else { return };
                self.server.message(sender as NodeId, message, time, out);
            }
            Packet::Request(request) => self.server.request(from, request, time, out),
            Packet::Ask(number, ask) => {
                let told = self.server.operate(number, &ask, out);
                self.link.send(&from, &Packet::Told(number, told));
            }
            Packet::Reply(_) | Packet::Told(..) | Packet::Part(_) => {}
        }
    }

    /// Writes, syncs and sends. If votes or promises have become durable, returns the last slot among them.
    async fn carry_out(&mut self, out: Vec<Output>) -> Result<Option<Slot>, Failure> {
        let mut records = Vec::new();
        for output in &out {
            match output {
                Output::Paxos(paxos::Output::Write(record)) => {
                    self.report_proposal(record);
                    records.push(record.clone());
                }
                Output::Paxos(paxos::Output::Tell(event)) => self.report_protocol(*event),
                Output::Tell(event) => report(event),
                Output::Paxos(paxos::Output::Send(..)) | Output::Reply(..) => {}
            }
        }
        // A leader sends its proposals while it writes its own vote, which counts once it is durable.
        let may_go_first = |output: &Output| {
            matches!(output, Output::Paxos(paxos::Output::Send(_, Message::Accept { .. })) | Output::Reply(..))
        };
        let (first, mut rest): (Vec<Output>, Vec<Output>) = out.into_iter().partition(may_go_first);
        self.send(first);
        // A node that loses a record of what it has learned learns it again.
        let must_sync = records.iter().any(|record| !matches!(record, Record::Learned(_)));
        if records.iter().any(|record| matches!(record, Record::Snapshot(..))) {
            let segment = self.journal.roll(&self.server.paxos().memory().records()).await?;
            self.journal.keep_from(segment);
        } else {
            self.journal.write(&records)?;
            if must_sync && self.syncs_late(&records) {
                tracing::info!(event = "defect-bit");
                self.sync_at.get_or_insert(self.node.clock.monotonic() + LATE_SYNC);
            } else if records.iter().any(|record| matches!(record, Record::Promise(_))) {
                self.journal.sync().await?;
            } else if must_sync {
                self.journal.commit().await?;
            }
        }
        self.held.exchange(self.journal.commits(), &mut rest, |_| Needs::Everything);

        let mut durable = None;
        for output in &rest {
            let Output::Paxos(paxos::Output::Write(record)) = output else { continue };
            self.report_durable(record);
            durable = durable.max(match record {
                Record::Learned(_) => None,
                Record::Vote(slot, _) => Some(*slot),
                Record::Promise(_) | Record::Snapshot(..) => Some(0),
            });
        }
        self.send(rest);
        Ok(durable)
    }

    /// Returns true if a planted defect delays the sync of these records.
    fn syncs_late(&self, records: &[Record<Command>]) -> bool {
        let has_promise = records.iter().any(|record| matches!(record, Record::Promise(_)));
        let has_vote = records.iter().any(|record| matches!(record, Record::Vote(..)));
        match self.bug {
            Some(Bug::PromiseNotSynced) => has_promise && !has_vote,
            Some(Bug::VoteNotSynced) => has_vote && !has_promise,
            _ => false,
        }
    }

    fn send(&mut self, out: Vec<Output>) {
        for output in out {
            match output {
                Output::Paxos(paxos::Output::Send(to, message)) => {
                    if let Message::Accepted { ballot: term, slots } = &message {
                        slots.iter().for_each(|index| tracing::info!(event = "acknowledged", index, term, life = 0u64));
                    }
                    self.link.send(&self.peers[usize::from(to)], &Packet::Node(message));
                }
                Output::Reply(client, reply) => self.link.send(&client, &Packet::Reply(reply)),
                _ => {}
            }
        }
    }

    /// A leader proposes a value by voting for it first.
    fn report_proposal(&self, record: &Record<Command>) {
        if let Record::Vote(index, vote) = record
            && owner(&self.node, vote.ballot) == &*self.node.name
        {
            let (term, digest) = (vote.ballot, digest(&vote.value));
            match &vote.value {
                Value::Members(members) => {
                    tracing::info!(event = "proposed", index, term, digest, members = members.nodes.len());
                }
                Value::Nothing | Value::Command(_) => tracing::info!(event = "proposed", index, term, digest),
            }
        }
    }

    /// Reports what the node must not forget from now on: its promise, and as a leader its own votes.
    fn report_durable(&self, record: &Record<Command>) {
        match record {
            Record::Promise(term) => {
                tracing::info!(event = "voted", term, candidate = owner(&self.node, *term), life = 0u64);
            }
            Record::Vote(index, vote) if owner(&self.node, vote.ballot) == &*self.node.name => {
                tracing::info!(event = "acknowledged", index, term = vote.ballot, life = 0u64);
            }
            Record::Vote(..) | Record::Learned(_) | Record::Snapshot(..) => {}
        }
    }

    /// The names of the nodes whose votes count.
    fn members(&self) -> String {
        let members = self.server.paxos().members().iter().map(|node| &*self.node.cluster[usize::from(*node)]);
        members.collect::<Vec<_>>().join(" ")
    }

    fn report_protocol(&self, event: PaxosEvent) {
        match event {
            PaxosEvent::Follows(term) => tracing::info!(event = "role", role = "follower", term),
            PaxosEvent::Stands(term) => tracing::info!(event = "role", role = "candidate", term),
            PaxosEvent::Leads(term, end) => {
                tracing::info!(event = "role", role = "leader", term, end, voters = self.members());
                tracing::info!(event = "elected", term);
            }
            PaxosEvent::StepsDown => tracing::info!(event = "leader-stepped-down"),
            PaxosEvent::LosesMajority => tracing::info!(event = "majority-lost"),
            PaxosEvent::Adopts(index) => tracing::info!(event = "value-adopted", index),
            PaxosEvent::FillsGap(index) => tracing::info!(event = "gap-filled", index),
            PaxosEvent::ChangesMembers => tracing::info!(event = "members-changed", voters = self.members()),
            PaxosEvent::Installs(index) => tracing::info!(event = "snapshot-installed", index),
            PaxosEvent::DefectBit => tracing::info!(event = "defect-bit"),
        }
    }
}

/// The name of the node that owns a ballot.
fn owner(node: &Node, ballot: Ballot) -> &str {
    &node.cluster[ballot as usize % node.cluster.len()]
}

/// Distinguishes the values of a slot.
fn digest(value: &Value<Command>) -> u32 {
    crc32fast::hash(&postcard::to_stdvec(value).expect("every value can be encoded"))
}

fn report_recovery(node: &Node, memory: &Memory<Command>) {
    let Memory { promised: term, learned, ref votes, .. } = *memory;
    // A restarted node reports its state even if it is empty, because that shows a forgotten promise.
    if node.start > 1 {
        let entries = votes.keys().next_back().copied().unwrap_or(0).max(learned);
        tracing::info!(event = "recovered-from-disk", entries, term, vote = owner(node, term), life = 0u64);
    }
}

fn report(event: &StoreEvent) {
    match event {
        StoreEvent::Applied(index, term, value, change) => {
            let digest = digest(value);
            match change {
                Some((key, value)) => tracing::info!(event = "applied", index, term, digest, key, value),
                None => tracing::info!(event = "applied", index, term, digest),
            }
        }
        StoreEvent::Restored(index) => tracing::info!(event = "restored", index),
        StoreEvent::ReadBegun(read) => tracing::info!(event = "read-begun", read),
        StoreEvent::ReadAnswered(read, index) => tracing::info!(event = "read-confirmed", read, index),
        StoreEvent::AnsweredFromSession => tracing::info!(event = "retry-answered-from-session"),
        StoreEvent::SnapshotTaken(index) => tracing::info!(event = "snapshot-taken", index),
        StoreEvent::Refused => tracing::info!(event = "request-refused"),
        StoreEvent::DefectBit => tracing::info!(event = "defect-bit"),
    }
}
