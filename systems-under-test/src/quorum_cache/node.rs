//! The node loop: passes datagrams and time to the [`Server`], and carries out its outputs on disk and network.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{self, Corruption, Journal, Opened};
use crate::parts::packet;
use crate::parts::terms;
use crate::system::{Address, Failure, Node, limit};

use super::cell::Cell;
use super::defects::Bug;
use super::link::Link;
use super::message::{Message, Packet};
use super::record::Record;
use super::ring::NodeId;
use super::server::{CacheEvent, Output, Server, Start, Time};
use super::version::Dot;
use super::{COPIES, PORT, Settings};

/// The minimum number of records before the journal is compacted.
const COMPACT_AFTER: usize = 200;

/// Runs a node until its process dies.
pub async fn serve(node: Node, settings: Settings, bug: Option<Bug>) -> Result<(), Failure> {
    serve_copies(node, settings, COPIES, bug).await
}

/// Like [`serve`], with this many replicas of each key.
pub async fn serve_copies(node: Node, settings: Settings, copies: usize, bug: Option<Bug>) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let Opened { mut journal, segments, torn } = match Journal::<Record>::open(node.disk.clone(), None).await {
        Err(corruption @ Corruption::Hole { .. }) => {
            tracing::warn!(event = "corruption-found", why = %corruption);
            journal::give_up(&node.disk).await?;
            Journal::open(node.disk.clone(), None).await?
        }
        opened => opened?,
    };
    if torn > 0 {
        tracing::info!(event = "torn-record-found", bytes = torn);
    }
    let records: Vec<Record> = segments.into_iter().flat_map(|(_, records)| records).collect();
    let is_new = records.is_empty();
    let recovered = records.len();
    let start = Start {
        me: node.number() as NodeId,
        nodes: node.cluster.len() as u8,
        records,
        is_replaced: is_new && (node.has_new_disk || journal.has_given_up()),
        life: node.chance.next_u64() as u32,
        settings,
        bug,
    };
    let mut out = Vec::new();
    let server = Server::numbered(start, node.start, copies, time_of(&node), &mut out);
    if is_new {
        // The state becomes durable together with the first segment. Otherwise a node that has lost its data could crash
        // in between, and restart as a new one.
        journal.roll(&[server.all()]).await?;
    } else {
        tracing::info!(event = "recovered-from-disk", records = recovered, missing_ranges = server.missing_ranges());
    }
    let peers = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let mut driver = Driver { node, link, journal, server, peers, records: 0, held: Held::default() };
    driver.carry_out(&mut out, Needs::Everything).await?;
    driver.run().await
}

fn time_of(node: &Node) -> Time {
    Time { now: node.clock.monotonic(), wall: node.clock.now() }
}

/// Replicas work in parallel with the coordinator, unless a write has an identifier that must be counted on disk first.
fn may_go_first(output: &Output) -> bool {
    let Output::Send(_, envelope) = output else { return false };
    matches!(envelope.message, Message::Look { .. } | Message::Store { cell: Cell::Register(..), .. })
}

struct Driver {
    node: Node,
    link: Link<Packet>,
    journal: Journal<Record>,
    server: Server,
    peers: Vec<Address>,
    /// The number of records since the last compaction.
    records: usize,
    held: Held<Output>,
}

impl Driver {
    /// Repeats one cycle: read all pending packets, let the server process them, make its records durable, and only
    /// then send messages that depend on them.
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            let time = time_of(&self.node);
            while let Some((from, packet)) = self.link.try_receive() {
                let key = terms::apply().then(|| self.server.key_of(&packet));
                self.handle_packet(from, packet, time, &mut out);
                // With syncs in the background, a packet about one key need not wait for the writes of others.
                if let Some(key) = key {
                    self.carry_out(&mut out, key.map_or(Needs::Everything, |key| Needs::Key(key.into()))).await?;
                }
            }
            if time.now >= self.server.deadline() {
                self.server.tick(time, &mut out);
            }
            self.carry_out(&mut out, Needs::Everything).await?;
            let left = self.server.deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.link.readable(), left.max(Duration::from_millis(1)))).await?;
        }
    }

    fn handle_packet(&mut self, from: Address, packet: Packet, time: Time, out: &mut Vec<Output>) {
        match packet {
            Packet::Node(envelope) => {
                let Some(peer) = packet::sender_among(&self.peers, &from) else { return };
                self.server.receive(peer as NodeId, envelope, time, out);
            }
            Packet::Request(request) => self.server.request(from, request, time, out),
            Packet::Operate(number, view) => {
                let (view, is_ready) = self.server.operate(view, time, out);
                out.push(Output::Told(from, number, view, is_ready));
            }
            Packet::Reply(_) | Packet::Told(..) | Packet::Part(_) => {}
        }
    }

    async fn carry_out(&mut self, out: &mut Vec<Output>, needs: Needs) -> Result<(), Failure> {
        for output in &*out {
            match output {
                Output::Write(_) => self.records += 1,
                Output::Tell(event) => self.report(*event),
                Output::Send(..) | Output::Reply(..) | Output::Told(..) => {}
            }
        }
        self.journal.write_each(out.iter().filter_map(Output::record))?;
        self.journal.commit().await?;

        let commits = self.journal.commits();
        self.held.wrote(commits, out.iter().filter_map(Output::record).map(|record| record.key().map(u64::from)));
        self.held.exchange(commits, out, |output| if may_go_first(output) { Needs::Nothing } else { needs });
        for output in out.drain(..) {
            match output {
                Output::Send(to, envelope) => self.link.send(&self.peers[to as usize], &Packet::Node(envelope)),
                Output::Reply(client, reply) => self.link.send(&client, &Packet::Reply(reply)),
                Output::Told(operator, number, view, is_ready) => {
                    self.link.send(&operator, &Packet::Told(number, view, is_ready));
                }
                Output::Write(_) | Output::Tell(_) => {}
            }
        }
        if self.journal.is_long() && self.records >= limit("compaction", COMPACT_AFTER) {
            self.records = 0;
            let segment = self.journal.roll(&[self.server.all()]).await?;
            self.journal.keep_from(segment);
        }
        Ok(())
    }

    fn report(&self, event: CacheEvent) {
        let name = |node: NodeId| &*self.node.cluster[node as usize];
        match event {
            CacheEvent::Repaired(key) => tracing::info!(event = "replica-repaired", key),
            CacheEvent::CaughtUp(key) => tracing::info!(event = "replica-caught-up", key),
            CacheEvent::Stored(key, version) => tracing::info!(event = "stored", key, version),
            CacheEvent::Identified(key, Dot { actor, nth }) => {
                let actor = format!("{}.{}", actor.node, actor.life);
                tracing::info!(event = "write-identified", key, actor = &*actor, nth);
            }
            CacheEvent::HintStored(home, key) => tracing::info!(event = "hint-stored", home = name(home), key),
            CacheEvent::HintReplayed(home, key) => tracing::info!(event = "hint-replayed", home = name(home), key),
            CacheEvent::HintExpired(home, key) => tracing::info!(event = "hint-expired", home = name(home), key),
            CacheEvent::WriteMissedReplica(key) => tracing::info!(event = "write-missed-replica", key),
            CacheEvent::QuorumMissed(key) => tracing::info!(event = "quorum-missed", key),
            CacheEvent::Siblings(key, count) => tracing::info!(event = "siblings", key, count),
            CacheEvent::TombstoneCollected(key, version) => {
                tracing::info!(event = "tombstone-collected", key, version);
            }
            CacheEvent::CacheHit { key, version, read } => {
                tracing::info!(event = "cache-hit", key, version, read);
            }
            CacheEvent::InvalidatedDuringRead { read, version } => {
                tracing::info!(event = "invalidated-during-read", read, version);
            }
            CacheEvent::CacheMiss => tracing::info!(event = "cache-miss"),
            CacheEvent::CacheEvicted => tracing::info!(event = "cache-evicted"),
            CacheEvent::FillLost => tracing::info!(event = "fill-lost"),
            CacheEvent::CacheEmptied(by) => tracing::info!(event = "cache-emptied", by = name(by)),
            CacheEvent::View(version, members) => tracing::info!(event = "view-changed", version, members),
            CacheEvent::HandedOver(home, key) => tracing::info!(event = "key-handed-over", home = name(home), key),
            CacheEvent::Refilled => tracing::info!(event = "refilled"),
            CacheEvent::DefectBit => tracing::info!(event = "defect-bit"),
        }
    }
}
