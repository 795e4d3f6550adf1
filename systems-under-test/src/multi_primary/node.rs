//! The loop of a node: receive all pending input, let the primary process it, write, sync and send.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::cells::client::PORT;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Flaw, Journal, Opened};
use crate::parts::link::Link;
use crate::parts::terms;
use crate::raft::{NodeId, RaftEvent, Time};
use crate::system::{Address, Failure, Node, limit};

use super::asynchronous::Asynchronous;
use super::certifying::Certifying;
use super::message::{Message, Packet, WriteId};
use super::primary::{Event, Output, Primary, Start};
use super::{Bug, Policy};

/// The minimum number of records before a checkpoint replaces them.
const COMPACT_AFTER: usize = 100;

/// Runs a node until its process dies.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    match policy {
        Policy::Certify => run::<Certifying>(node, policy, bug).await,
        Policy::LastWriteWins | Policy::Merge | Policy::Causal => run::<Asynchronous>(node, policy, bug).await,
    }
}

async fn run<P: Primary>(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let flaw = (bug == Some(Bug::HalfCheckpointKept)).then_some(Flaw::TrustsHalfSummary);
    let Opened { mut journal, segments, torn } = Journal::open(node.disk.clone(), flaw).await?;
    if torn > 0 {
        tracing::info!(event = "torn-record-found", bytes = torn);
    }
    let records: Vec<P::Record> = segments.into_iter().flat_map(|(_, records)| records).collect();
    if records.is_empty() {
        journal.roll(&[]).await?;
    } else {
        tracing::info!(event = "recovered-from-disk", records = records.len());
    }
    let (me, nodes) = (node.number() as NodeId, node.cluster.len() as NodeId);
    let start = Start { me, nodes, process: node.start, policy, bug, seed: node.chance.next_u64() };
    let mut out = Vec::new();
    let primary = P::new(start, records, time_of(&node), &mut out);
    let peers = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    Driver { node, link, journal, primary, peers, records: 0, held: Held::default(), unsynced: Held::default() }
        .run(out)
        .await
}

fn time_of(node: &Node) -> Time {
    Time { now: node.clock.monotonic(), wall: node.clock.now() }
}

struct Driver<P: Primary> {
    node: Node,
    link: Link<Packet>,
    journal: Journal<P::Record>,
    primary: P,
    peers: Vec<Address>,
    /// The number of records since the last checkpoint.
    records: usize,
    held: Held<Output<P::Record>>,
    /// The ends of the log that are not durable yet.
    unsynced: Held<u64>,
}

impl<P: Primary> Driver<P> {
    async fn run(mut self, mut out: Vec<Output<P::Record>>) -> Result<(), Failure> {
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            while let Some((from, packet)) = self.link.try_receive() {
                let key = if let Packet::Request(request) = &packet { Some(request.key) } else { None };
                self.handle(from, packet, &mut out);
                // With syncs in the background, a request need not wait for the writes of other keys.
                if let Some(key) = key
                    && terms::apply()
                {
                    self.carry_out(&mut out, Needs::Key(key.into())).await?;
                }
            }
            loop {
                self.primary.settle(time_of(&self.node), &mut out);
                if !self.journal.take_progress() && out.is_empty() {
                    break;
                }
                self.carry_out(&mut out, Needs::Everything).await?;
            }
            let left = self.primary.deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.link.readable(), left.max(Duration::from_millis(1)))).await?;
        }
    }

    fn handle(&mut self, from: Address, packet: Packet, out: &mut Vec<Output<P::Record>>) {
        let time = time_of(&self.node);
        match packet {
            Packet::Request(request) => self.primary.request(from, request, time, out),
            Packet::Node(message) => {
                if let Some(peer) = self.peers.iter().position(|peer| *peer == from) {
                    self.primary.receive(peer as NodeId, message, time, out);
                }
            }
            Packet::Reply(_) | Packet::Part(_) => {}
        }
    }

    /// Writes the records, and sends each message once those that it needs are durable.
    async fn carry_out(&mut self, out: &mut Vec<Output<P::Record>>, of_replies: Needs) -> Result<(), Failure> {
        let mut records = Vec::new();
        let mut waiting = Vec::new();
        let mut holdings = None;
        for output in out.drain(..) {
            match output {
                Output::Write(record) => records.push(record),
                Output::Send(..) | Output::Reply(..) => waiting.push(output),
                // After a power loss, other writes could take the place of these.
                Output::Tell(Event::Holds(..)) => holdings = Some(output),
                Output::Tell(event) => report(event),
            }
        }
        waiting.splice(..0, holdings);

        self.records += records.len();
        self.journal.write(&records)?;
        let end_of_log = self.primary.end_of_log();
        let written = if self.journal.commit().await? { end_of_log } else { None };
        let commits = self.journal.commits();
        if let Some(end) = self.unsynced.latest(commits, written) {
            self.primary.synced_up_to(end, out);
        }

        self.held.wrote(commits, records.iter().map(|record| P::key_of(record).map(u64::from)));
        self.held.exchange(commits, &mut waiting, |output| match output {
            Output::Reply(..) if end_of_log.is_none() => of_replies,
            Output::Reply(..) | Output::Send(_, Message::Propose(_)) => Needs::Nothing,
            Output::Send(_, Message::Log(message)) if message.body.is_from_leader() => Needs::Nothing,
            _ => Needs::Everything,
        });
        for output in waiting {
            match output {
                Output::Send(to, message) => self.link.send(&self.peers[usize::from(to)], &Packet::Node(message)),
                Output::Reply(client, reply) => self.link.send(&client, &Packet::Reply(reply)),
                Output::Tell(event) => report(event),
                Output::Write(_) => {}
            }
        }

        if self.journal.is_long() && self.records >= limit("compaction", COMPACT_AFTER) {
            self.records = 0;
            let segment = self.journal.roll(&self.primary.checkpoint()).await?;
            self.journal.keep_from(segment);
        }
        Ok(())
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
        Event::DefectBit => tracing::info!(event = "defect-bit"),
    }
}
