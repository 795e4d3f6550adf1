//! A node: passes packets and time to its [`Primary`], and says which records each of its outputs needs.

use std::time::Duration;

use crate::consensus::raft::RaftEvent;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::{Flaw, Journal};
use crate::runtime::link::Link;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, storage};
use crate::stores::cells::client::PORT;
use crate::system::{Address, Failure, Node, limit};

use super::asynchronous::Asynchronous;
use super::certifying::Certifying;
use super::message::{Message, Packet, WriteId};
use super::primary::{Event, Output, Primary, Start};
use super::{Bug, Policy};

/// The minimum number of records before a checkpoint replaces them.
const COMPACT_AFTER: usize = 100;

/// Runs a node until its process dies.
pub(crate) async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    match policy {
        Policy::Certify => run::<Certifying>(node, policy, bug).await,
        Policy::LastWriteWins | Policy::Merge | Policy::Causal => run::<Asynchronous>(node, policy, bug).await,
    }
}

async fn run<P: Primary<Record: Clone + Send> + ShowState + 'static>(
    node: Node,
    policy: Policy,
    bug: Option<Bug>,
) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let flaw = (bug == Some(Bug::HalfCheckpointKept)).then_some(Flaw::TrustsHalfSummary);
    let opened = storage::open(&node.disk, flaw).await?;
    driver::run::<PrimaryNode<P>>(node, link, opened.into(), (policy, bug)).await
}

#[derive(Clone, Hash)]
pub(super) struct PrimaryNode<P> {
    pub primary: P,
}

impl<P: Primary<Record: Clone + Send> + ShowState + 'static> Protocol for PrimaryNode<P> {
    type Config = (Policy, Option<Bug>);
    type Packet = Packet;
    type Output = Output<P::Record>;
    type Storage = Journal<P::Record>;
    type Proof = ();

    const MIN_WAIT: Duration = Duration::from_millis(1);

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> Self {
        let Boot { config: (policy, bug), found, chance } = boot;
        if !found.is_empty() {
            tracing::info!(event = "recovered-from-disk", records = found.len());
        }

        let host = cx.host;
        let start =
            Start { me: host.me, nodes: host.nodes(), process: host.start, policy, bug, seed: chance.next_u64() };
        let mut out = Vec::new();
        let mut node = PrimaryNode { primary: P::new(start, found, cx.time, &mut out) };
        node.primary.tune(host.terms.tuning);
        node.submit(out, Needs::Everything, cx);
        node
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let mut out = Vec::new();
        match packet {
            Packet::Request(request) => {
                let needs = Needs::Key(request.key.into());
                self.primary.request(from, request, cx.time, &mut out);
                self.submit(out, needs, cx);
            }
            Packet::Node(message) => {
                let Some(peer) = cx.host.node_at(&from) else { return };
                self.primary.receive(peer, message, cx.time, &mut out);
                self.submit(out, Needs::Everything, cx);
            }
            Packet::Reply(_) | Packet::Part(_) => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.primary.deadline()
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.resume(None, cx);
    }

    fn emit(&mut self, output: Self::Output, cx: &mut Context<Self>) {
        match output {
            Output::Send(to, message) => cx.send_to_node(to, &Packet::Node(message)),
            Output::Reply(client, reply) => cx.send(&client, &Packet::Reply(reply)),
            Output::Tell(event) => report(event),
            Output::Write(_) => {}
        }
    }

    fn resume(&mut self, durable: Option<u64>, cx: &mut Context<Self>) {
        let mut out = Vec::new();
        if let Some(end) = durable {
            self.primary.synced_up_to(end, &mut out);
        }
        self.primary.settle(cx.time, &mut out);
        self.submit(out, Needs::Everything, cx);
    }

    fn key_of(record: &P::Record) -> Option<u64> {
        P::key_of(record).map(u64::from)
    }

    fn wants_checkpoint(records: usize) -> bool {
        records >= limit("compaction", COMPACT_AFTER)
    }

    fn checkpoint(&mut self) -> Option<Vec<P::Record>> {
        Some(self.primary.checkpoint())
    }

    fn values_in(record: &P::Record) -> Vec<i64> {
        Vec::from_iter(P::value_in(record))
    }
}

impl<P: Primary<Record: Clone + Send> + ShowState + 'static> PrimaryNode<P> {
    fn submit(&self, out: Vec<Output<P::Record>>, of_replies: Needs, cx: &mut Context<Self>) {
        let end_of_log = self.primary.end_of_log();
        let mut holdings = None;

        for output in out {
            match output {
                Output::Write(record) => {
                    cx.write(record, Durability::Forced);
                    if let Some(end) = end_of_log {
                        cx.track(end);
                    }
                }
                Output::Tell(Event::Holds(..)) => holdings = Some(output),
                Output::Tell(event) => report(event),
                Output::Reply(..) if end_of_log.is_none() => cx.output(of_replies, output),
                // With a log, replies show only committed entries.
                Output::Reply(..) | Output::Send(_, Message::Propose(_)) => cx.output(Needs::Nothing, output),
                Output::Send(_, Message::Log(ref message)) if message.body.is_from_leader() => {
                    cx.output(Needs::Nothing, output)
                }
                Output::Send(..) => cx.output(Needs::Everything, output),
            }
        }

        // After a power loss, other writes could take the place of those that the node holds now.
        if let Some(holdings) = holdings {
            cx.output(Needs::Everything, holdings);
        }
    }
}

/// A write as one number, for observers.
fn code(write: WriteId) -> u64 {
    write.nth << 8 | u64::from(write.node)
}

fn report(event: Event) {
    match event {
        Event::Applied(key, write) => {
            tracing::info!(event = "write-applied", key, primary = write.node, nth = write.nth);
        }
        Event::AppliedAgain(key, write) => {
            tracing::info!(event = "write-applied-again", key, primary = write.node, nth = write.nth);
        }
        Event::Read(key) => tracing::info!(event = "read-locally", key),
        Event::Stamped(key, time, replaced) => tracing::info!(event = "write-stamped", key, time, replaced),
        Event::Conflict(key, write, other) => {
            tracing::info!(event = "conflict", key, write = code(write), other = code(other));
        }
        Event::HeldBack(write) => tracing::info!(event = "held-back", primary = write.node, nth = write.nth),
        Event::Holds(writes, data) => tracing::info!(event = "data-held", writes, data),
        Event::Log(term, RaftEvent::Follows) => tracing::info!(event = "role", role = "follower", term),
        Event::Log(term, RaftEvent::Leads(end)) => tracing::info!(event = "role", role = "leader", term, end),
        Event::Log(..) => {}
        Event::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl<P: ShowState> ShowState for PrimaryNode<P> {
    fn show_state(&self, state: &mut ShownState) {
        self.primary.show_state(state);
    }
}
