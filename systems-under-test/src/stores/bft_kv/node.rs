//! A node: passes packets and time to the [`Replica`], and says which records each of its outputs needs.

use std::time::Duration;

use crate::consensus::pbft::{self, Output, PbftEvent, Replica, Size, Start};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::journal::Journal;
use crate::runtime::link::Link;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, storage};
use crate::stores::store::message::{Reply, Request};
use crate::system::{Address, Failure, Node};

use super::message::{ClientRequest, Packet};
use super::store::{Done, Store, StoreEvent};
use super::{Bug, PORT, liar};

type Record = pbft::Record<ClientRequest>;

/// Runs a node until its process dies.
pub(crate) async fn serve(mut node: Node, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    // A node that has lost its state counts as one of the f faulty ones until it has received the state of the others.
    let opened = storage::open_or_discard(&mut node, |disk| async move { storage::open(&disk, None).await }).await?;
    driver::run::<BftNode>(node, link, opened.into(), bug).await
}

#[derive(Clone, Hash)]
pub(super) struct BftNode {
    replica: Replica<Store>,
    /// Reads to answer from this node's own state at the end of the batch.
    queries: Vec<(Address, Request)>,
    out: Vec<Output<ClientRequest>>,
}

pub(super) enum Action {
    Protocol(Output<ClientRequest>),
    Store(StoreEvent),
    AnswerQuery(Address, Reply),
}

impl Protocol for BftNode {
    type Config = Option<Bug>;
    type Packet = Packet;
    type Output = Action;
    type Storage = Journal<Record>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> BftNode {
        let Boot { config: bug, found: mut records, .. } = boot;
        if !records.is_empty() {
            tracing::info!(event = "recovered-from-disk", records = records.len());
        }
        if bug == Some(Bug::VotesInMemory) && !records.is_empty() {
            tracing::info!(event = "defect-bit");
            records.retain(|record| !matches!(record, Record::Accepted(_) | Record::Prepared(_)));
        }

        let host = cx.host;
        let mut store = Store::new(host.me).verifying(&host.cluster, bug);
        store.tune(host.terms.tuning);
        let start = Start { me: host.me, size: Size(host.nodes()), bug: bug.and_then(Bug::in_protocol) };
        let mut replica = Replica::new(start, store, records);
        replica.tuning = host.terms.tuning;

        let node = BftNode { replica, queries: Vec::new(), out: Vec::new() };
        node.report_role();
        node
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        if cx.host.is_liar {
            self.lie(&from, &packet, cx);
        }

        match packet {
            Packet::Node(message) => {
                if let Some(sender) = cx.host.node_at(&from) {
                    self.replica.handle(sender, message, cx.time.now, &mut self.out);
                }
            }
            Packet::Request(request) => {
                let request = ClientRequest { host: from.host.to_string(), port: from.port, request };
                self.replica.request(request, cx.time.now, &mut self.out);
            }
            Packet::Query(request) => self.queries.push((from, request)),
            Packet::Reply(_) | Packet::QueryReply(_) | Packet::Part(_) => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.replica.deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.replica.tick(cx.time.now, &mut self.out);
        if cx.host.is_liar && self.replica.leads() {
            let lies = liar::replaced_past(self.replica.view(), self.replica.base());
            self.out.extend(lies.into_iter().map(Output::Broadcast));
        }
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.replica.propose(cx.time, &mut self.out);

        let compacts = self.out.contains(&Output::Compact);
        if compacts {
            cx.save(self.replica.records());
        }

        let executed = Needs::KeysUpTo(self.replica.executed());
        for output in self.out.drain(..) {
            match output {
                Output::Write(record) if !compacts => cx.write(record, Durability::Forced),
                Output::Write(_) | Output::Compact => {}
                Output::Send(_, pbft::Message::Relay(_)) => cx.output(Needs::Nothing, Action::Protocol(output)),
                Output::Tell(PbftEvent::Executed(..)) => cx.output(executed, Action::Protocol(output)),
                _ => cx.output(Needs::Everything, Action::Protocol(output)),
            }
        }

        for event in self.replica.service().take_events() {
            cx.output(executed, Action::Store(event));
        }
        self.answer_queries(executed, cx);
    }

    fn emit(&mut self, action: Action, cx: &mut Context<Self>) {
        match action {
            Action::Protocol(Output::Send(to, message)) => cx.send_to_node(to, &Packet::Node(message)),
            Action::Protocol(Output::Broadcast(message)) => cx.broadcast(&Packet::Node(message)),
            Action::Protocol(Output::Tell(event)) => self.report(event),
            Action::Protocol(Output::Write(_) | Output::Compact) => {}
            Action::Store(StoreEvent::Restored(index)) => tracing::info!(event = "restored", index),
            Action::Store(StoreEvent::Executed(done)) => self.answer(done, cx),
            Action::AnswerQuery(client, reply) => cx.send(&client, &Packet::QueryReply(reply)),
        }
    }

    fn key_of(record: &Record) -> Option<u64> {
        match record {
            Record::Accepted(proposal) => Some(proposal.sequence),
            Record::Prepared(certificate) => Some(certificate.proposal.sequence),
            Record::Stable(..) | Record::Leaves(_) | Record::Enters(_) => None,
        }
    }

    fn values_in(record: &Record) -> Vec<i64> {
        let Record::Accepted(proposal) = record else { return Vec::new() };
        proposal.batch.requests.iter().filter_map(|signed| signed.request.operation.written()).collect()
    }
}

impl BftNode {
    /// Answers a client's read falsely, and forges a request in its session.
    fn lie(&mut self, client: &Address, packet: &Packet, cx: &mut Context<Self>) {
        let (request, answer): (_, fn(Reply) -> Packet) = match packet {
            Packet::Request(request) => (request, Packet::Reply),
            Packet::Query(request) => (request, Packet::QueryReply),
            _ => return,
        };
        for reply in liar::false_replies(request, cx.host.nodes()) {
            cx.send(client, &answer(decide::send(reply)));
        }
        self.out.push(Output::Broadcast(decide::send(pbft::Message::Relay(liar::forged(
            request,
            cx.host.name(cx.host.me),
        )))));
    }

    fn answer_queries(&mut self, needs: Needs, cx: &mut Context<Self>) {
        let queries = std::mem::take(&mut self.queries);
        // After a restart, the state can be older than what clients have seen.
        if !self.replica.is_current() {
            return;
        }

        let view = self.replica.view();
        let leads = self.replica.leads();
        for (client, request) in queries {
            if let Some(reply) = self.replica.service().query(&request, view) {
                cx.output(needs, Action::AnswerQuery(client, decide::send(Reply { leads, ..reply })));
            }
        }
    }

    fn answer(&self, done: Done, cx: &mut Context<Self>) {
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
            cx.send(&client, &Packet::Reply(reply));
        }
    }

    fn report_role(&self) {
        let role = if self.replica.leads() { "primary" } else { "backup" };
        tracing::info!(event = "role", role, term_name = "view", term = self.replica.view());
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
            PbftEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
        }
    }
}

impl ShowState for BftNode {
    fn show_state(&self, state: &mut ShownState) {
        self.replica.show_state(state);
    }
}
