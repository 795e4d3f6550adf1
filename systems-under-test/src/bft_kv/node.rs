//! The node loop: passes datagrams and time to the [`Replica`], and carries out its outputs on disk and network.

use std::sync::Arc;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{self, Corruption, Journal, Opened};
use crate::parts::link::Link;
use crate::parts::packet;
use crate::parts::process::NodeId;
use crate::parts::store::message::{Reply, Request};
use crate::pbft::{self, Output, PbftEvent, Replica, Size, Start};
use crate::raft::Time;
use crate::system::{Address, Failure, Node};

use super::message::{ClientRequest, Packet};
use super::store::{Done, Store, StoreEvent};
use super::{Bug, PORT, liar};

type Record = pbft::Record<ClientRequest>;

/// Runs a node until its process dies.
pub async fn serve(node: Node, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let opened = match Journal::open(node.disk.clone(), None).await {
        // A node that has lost its state counts as one of the f faulty ones until it has received the state of the
        // others.
        Err(corruption @ Corruption::Hole { .. }) => {
            tracing::warn!(event = "corruption-found", why = %corruption);
            journal::give_up(&node.disk).await?;
            Journal::open(node.disk.clone(), None).await?
        }
        opened => opened?,
    };
    let Opened { mut journal, segments, .. } = opened;
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let records: Vec<Record> = segments.into_iter().flat_map(|(_, records)| records).collect();
    if !records.is_empty() {
        tracing::info!(event = "recovered-from-disk", records = records.len());
    }
    let peers: Vec<Address> = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let replica = recovered(node.number() as NodeId, &node.cluster, bug, records);
    let driver = Driver { node, link, journal, replica, peers, queries: Vec::new(), held: Held::default() };
    driver.report_role();
    driver.run().await
}

/// Creates the replica of a node from the records on its disk.
pub(super) fn recovered(
    me: NodeId,
    cluster: &Arc<[Arc<str>]>,
    bug: Option<Bug>,
    mut records: Vec<Record>,
) -> Replica<Store> {
    if bug == Some(Bug::VotesInMemory) && !records.is_empty() {
        tracing::info!(event = "defect-bit");
        records.retain(|record| !matches!(record, Record::Accepted(_) | Record::Prepared(_)));
    }
    let start = Start { me, size: Size(cluster.len() as NodeId), bug: bug.and_then(Bug::in_protocol) };
    Replica::new(start, Store::new(me).verifying(cluster, bug), records)
}

struct Driver {
    node: Node,
    link: Link<Packet>,
    journal: Journal<Record>,
    replica: Replica<Store>,
    peers: Vec<Address>,
    /// Reads to answer from this node's own state at the end of the cycle.
    queries: Vec<(Address, Request)>,
    held: Held<Action>,
}

/// What the node does once the records behind it are durable.
enum Action {
    Protocol(Output<ClientRequest>),
    Store(StoreEvent),
    AnswerQuery(Address, Reply),
}

/// The sequence number of a record that concerns only one.
fn sequence_of(record: &Record) -> Option<u64> {
    match record {
        Record::Accepted(proposal) => Some(proposal.sequence),
        Record::Prepared(certificate) => Some(certificate.proposal.sequence),
        Record::Stable(..) | Record::Leaves(_) | Record::Enters(_) => None,
    }
}

impl Driver {
    /// Repeats one cycle: handle all pending datagrams, make the records durable, and only then send.
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            while let Some((from, packet)) = self.link.try_receive() {
                self.handle(&from, packet, &mut out);
            }
            let time = Time { now: self.node.clock.monotonic(), wall: self.node.clock.now() };
            if time.now >= self.replica.deadline() {
                self.replica.tick(time.now, &mut out);
                if self.node.is_liar() && self.replica.leads() {
                    let lies = liar::replaced_past(self.replica.view(), self.replica.base());
                    out.extend(lies.into_iter().map(Output::Broadcast));
                }
            }
            self.replica.propose(time, &mut out);
            self.carry_out(std::mem::take(&mut out)).await?;
            let rest = self.replica.deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.link.readable(), rest)).await?;
        }
    }

    fn handle(&mut self, from: &Address, packet: Packet, out: &mut Vec<Output<ClientRequest>>) {
        let now = self.node.clock.monotonic();
        if self.node.is_liar() {
            self.lie(from, &packet, out);
        }
        match packet {
            Packet::Node(message) => {
                if let Some(sender) = packet::sender_among(&self.peers, from) {
                    self.replica.handle(sender as NodeId, message, now, out);
                }
            }
            Packet::Request(request) => {
                let request = ClientRequest { host: from.host.to_string(), port: from.port, request };
                self.replica.request(request, now, out);
            }
            Packet::Query(request) => self.queries.push((from.clone(), request)),
            Packet::Reply(_) | Packet::QueryReply(_) | Packet::Part(_) => {}
        }
    }

    /// Answers a client's read falsely, and forges a request in its session.
    fn lie(&mut self, client: &Address, packet: &Packet, out: &mut Vec<Output<ClientRequest>>) {
        let (request, answer): (_, fn(Reply) -> Packet) = match packet {
            Packet::Request(request) => (request, Packet::Reply),
            Packet::Query(request) => (request, Packet::QueryReply),
            _ => return,
        };
        for reply in liar::false_replies(request, self.peers.len() as NodeId) {
            self.link.send(client, &answer(reply));
        }
        out.push(Output::Broadcast(pbft::Message::Relay(liar::forged(request, &self.node.name))));
    }

    /// Writes, syncs and sends.
    async fn carry_out(&mut self, out: Vec<Output<ClientRequest>>) -> Result<(), Failure> {
        if out.contains(&Output::Compact) {
            let segment = self.journal.roll(&self.replica.records()).await?;
            self.journal.keep_from(segment);
        } else {
            let record = |output: &Output<ClientRequest>| match output {
                Output::Write(record) => Some(record.clone()),
                _ => None,
            };
            let records: Vec<Record> = out.iter().filter_map(record).collect();
            self.journal.write(&records)?;
            self.journal.commit().await?;
            self.held.wrote(self.journal.commits(), records.iter().map(sequence_of));
        }

        let mut actions: Vec<Action> = out.into_iter().map(Action::Protocol).collect();
        actions.extend(self.replica.service().take_events().into_iter().map(Action::Store));
        self.answer_queries(&mut actions);

        let executed = Needs::KeysUpTo(self.replica.executed());
        self.held.exchange(self.journal.commits(), &mut actions, |action| match action {
            Action::Protocol(Output::Send(_, pbft::Message::Relay(_))) => Needs::Nothing,
            Action::Protocol(Output::Tell(PbftEvent::Executed(..))) | Action::Store(_) | Action::AnswerQuery(..) => {
                executed
            }
            Action::Protocol(_) => Needs::Everything,
        });
        actions.into_iter().for_each(|action| self.perform(action));
        Ok(())
    }

    fn answer_queries(&mut self, actions: &mut Vec<Action>) {
        let queries = std::mem::take(&mut self.queries);
        // After a restart, the state can be older than what clients have seen.
        if !self.replica.is_current() {
            return;
        }

        let view = self.replica.view();
        let leads = self.replica.leads();
        for (client, request) in queries {
            let reply = self.replica.service().query(&request, view);
            actions.extend(reply.map(|reply| Action::AnswerQuery(client, Reply { leads, ..reply })));
        }
    }

    fn perform(&mut self, action: Action) {
        match action {
            Action::Protocol(Output::Send(to, message)) => {
                self.link.send(&self.peers[usize::from(to)], &Packet::Node(message));
            }
            Action::Protocol(Output::Broadcast(message)) => {
                let packet = Packet::Node(message);
                for peer in self.peers.iter().filter(|peer| peer.host != self.node.name) {
                    self.link.send(peer, &packet);
                }
            }
            Action::Protocol(Output::Tell(event)) => self.report(event),
            Action::Protocol(Output::Write(_) | Output::Compact) => {}
            Action::Store(StoreEvent::Restored(index)) => tracing::info!(event = "restored", index),
            Action::Store(StoreEvent::Executed(done)) => self.answer(done),
            Action::AnswerQuery(client, reply) => self.link.send(&client, &Packet::QueryReply(reply)),
        }
    }

    fn answer(&mut self, done: Done) {
        let Done { index, request, applied, reply } = done;
        match applied.change {
            Some((key, value)) => tracing::info!(event = "applied", index, request, key, value),
            None => tracing::info!(event = "applied", index, request),
        }
        if applied.repeated {
            tracing::info!(event = "retry-answered-from-session");
        }
        if let Some((client, reply)) = reply {
            let reply = Reply { leads: self.replica.leads(), ..reply };
            self.link.send(&client, &Packet::Reply(reply));
        }
    }

    fn report_role(&self) {
        let role = if self.replica.leads() { "primary" } else { "backup" };
        tracing::info!(event = "role", role, term = self.replica.view());
    }

    fn report(&self, event: PbftEvent) {
        match event {
            PbftEvent::Leaves(view) => {
                tracing::info!(event = "view-change", view);
                self.report_role();
            }
            PbftEvent::Enters(view, end) => {
                tracing::info!(event = "view-entered", view, end);
                self.report_role();
            }
            PbftEvent::Equivocation(sequence) => tracing::info!(event = "equivocation-seen", sequence),
            PbftEvent::Forgery => tracing::info!(event = "forgery-refused"),
            PbftEvent::Prepared(sequence) => tracing::info!(event = "prepared", sequence),
            PbftEvent::Executed(sequence, view, batch) => tracing::info!(event = "executed", sequence, view, batch),
            PbftEvent::Stable(sequence) => tracing::info!(event = "checkpoint-stable", sequence),
            PbftEvent::Restored(sequence) => tracing::info!(event = "state-fetched", sequence),
            PbftEvent::DefectBit => tracing::info!(event = "defect-bit"),
        }
    }
}
