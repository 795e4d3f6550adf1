//! A node: passes packets and time to the [`Server`], and says which records each of its outputs needs.

use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::link::Link;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::{Boot, Context, Durability, Host, Needs, Protocol, decide, driver, storage};
use crate::system::{Address, Failure, Node, limit};

use super::cell::Cell;
use super::message::{Message, Packet};
use super::proof::CacheProof;
use super::record::Record;
use super::server::{CacheEvent, Output, Server, Start, Time};
use super::version::Dot;
use super::{PORT, QuorumCache};

/// The minimum number of records before the journal is compacted.
const COMPACT_AFTER: usize = 200;

/// Runs a node until its process dies.
pub(super) async fn serve(mut node: Node, system: QuorumCache) -> Result<(), Failure> {
    let link = Link::new(node.bind(PORT)?);
    let opened = storage::open_or_discard(&mut node, |disk| Journal::open(disk, None)).await?;

    // A disk that was discarded because of damage counts as a replaced one: the other nodes must return its data.
    node.has_new_disk |= opened.journal.has_given_up();
    driver::run::<CacheNode>(node, link, opened.into(), system).await
}

#[derive(Clone, Hash)]
pub(super) struct CacheNode {
    pub server: Server,
    /// The server's outputs of the current step. The buffer is empty between steps.
    out: Unhashed<Vec<Output>>,
}

impl Protocol for CacheNode {
    type Config = QuorumCache;
    type Packet = Packet;
    type Output = Output;
    type Storage = Journal<Record>;
    type Proof = CacheProof;

    const MIN_WAIT: Duration = Duration::from_millis(1);

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> CacheNode {
        let Boot { config: system, found: records_on_disk, chance } = boot;
        let host = cx.host;
        let records = records_on_disk.len();
        let is_disk_empty = records == 0;

        let start = Start {
            me: host.me,
            nodes: host.nodes(),
            records: records_on_disk,
            is_replaced: is_disk_empty && host.has_new_disk,
            life: chance.next_u64() as u32,
            nth_start: host.start,
            system,
        };
        let mut out = Vec::new();
        let server = Server::recover(start, &host.terms, time_of(cx), &mut out);

        if is_disk_empty {
            // The initial state is saved atomically with the journal's first segment. Otherwise a node that has lost
            // its data could crash with an empty journal, and restart without knowing that data is missing.
            let Some(Output::Write(initial)) = out.iter().find(|output| matches!(output, Output::Write(_))) else {
                unreachable!("a node on an empty disk writes its initial state first")
            };
            cx.save(vec![initial.clone()]);
        } else {
            tracing::info!(event = "recovered-from-disk", records, missing_ranges = server.missing_ranges());
        }

        let mut node = CacheNode { server, out: Unhashed(out) };
        node.submit(Needs::Everything, cx);
        node
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        // The response to a packet about one key need not wait until the records of other keys are synced.
        let needs = match self.server.key_of(&packet) {
            Some(key) => Needs::Key(key.into()),
            None => Needs::Everything,
        };
        let time = time_of(cx);
        let out = &mut self.out.0;

        match packet {
            Packet::Node(envelope) => {
                let Some(peer) = cx.host.node_at(&from) else { return };
                self.server.receive(peer, envelope, time, out);
            }
            Packet::Request(request) => self.server.request(from, request, time, out),
            Packet::Operate(view) => {
                let is_ready = self.server.operate(view, time, out);
                decide::send_kind("Told");
                out.push(Output::Told(from, self.server.view.version, is_ready, self.server.epochs.clone()));
            }
            Packet::Reply(_) | Packet::Told { .. } | Packet::Part(_) => {}
        }

        self.submit(needs, cx);
    }

    fn deadline(&self) -> Duration {
        self.server.deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.server.tick(time_of(cx), &mut self.out.0);
        self.submit(Needs::Everything, cx);
    }

    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Send(to, envelope) => cx.send_to_node(to, &Packet::Node(envelope)),
            Output::Reply(client, reply) => cx.send(&client, &Packet::Reply(reply)),
            Output::Told(operator, view, is_ready, epochs) => {
                cx.send(&operator, &Packet::Told { view, is_ready, epochs })
            }
            Output::Tell(event) => report(cx.host, event),
            // `submit` passes records to the journal, so none arrives here.
            Output::Write(_) => {}
        }
    }

    fn key_of(record: &Record) -> Option<u64> {
        record.key().map(u64::from)
    }

    fn wants_checkpoint(records: usize) -> bool {
        records >= limit("compaction", COMPACT_AFTER)
    }

    fn checkpoint(&mut self) -> Option<Vec<Record>> {
        Some(vec![self.server.all()])
    }

    fn values_in(record: &Record) -> Vec<i64> {
        match record {
            Record::Cell(_, cell) | Record::Hint(_, _, cell, _) => Vec::from_iter(cell.integer()),
            _ => Vec::new(),
        }
    }
}

impl CacheNode {
    /// Passes the outputs of a step to the driver. Messages wait until the records in `needs` are durable.
    fn submit(&mut self, needs: Needs, cx: &mut Context<Self>) {
        for output in self.out.0.drain(..) {
            match output {
                Output::Write(record) => cx.write(record, Durability::Forced),
                // Events for observers do not wait for the disk.
                Output::Tell(_) => cx.output(Needs::Nothing, output),
                // Each message carries the view and the epochs, which a restart must not take back.
                _ if relies_on_no_key(&output) => cx.output(Needs::Keyless, output),
                _ => cx.output(needs, output),
            }
        }
    }
}

fn time_of(cx: &Context<CacheNode>) -> Time {
    Time { now: cx.time.now, wall: cx.time.wall }
}

/// Returns true for read requests and writes of registers. They do not wait for the records of any key, so that the
/// replicas work while the coordinator syncs. A write of siblings, sets or counters must wait: its identifier comes from a counter, and would
/// be used twice if a crash lost that counter.
fn relies_on_no_key(output: &Output) -> bool {
    let Output::Send(_, envelope) = output else { return false };
    matches!(envelope.message, Message::Look { .. } | Message::Store { cell: Cell::Register(..), .. })
}

fn report(host: &Host, event: CacheEvent) {
    match event {
        CacheEvent::Repaired(key) => tracing::info!(event = "replica-repaired", key),
        CacheEvent::CaughtUp(key) => tracing::info!(event = "replica-caught-up", key),
        CacheEvent::Stored(key, version) => tracing::info!(event = "stored", key, version),
        CacheEvent::Identified(key, Dot { actor, nth }) => {
            let actor = format!("{}.{}", actor.node, actor.life);
            tracing::info!(event = "write-identified", key, actor = &*actor, nth);
        }
        CacheEvent::HintStored(home, key) => tracing::info!(event = "hint-stored", home = host.name(home), key),
        CacheEvent::HintReplayed(home, key) => tracing::info!(event = "hint-replayed", home = host.name(home), key),
        CacheEvent::HintExpired(home, key) => tracing::info!(event = "hint-expired", home = host.name(home), key),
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
        CacheEvent::CacheEmptied(by) => tracing::info!(event = "cache-emptied", by = host.name(by)),
        CacheEvent::View(version, members) => tracing::info!(event = "view-changed", version, members),
        CacheEvent::HandedOver(home, key) => tracing::info!(event = "key-handed-over", home = host.name(home), key),
        CacheEvent::Refilled => tracing::info!(event = "refilled"),
        CacheEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl ShowState for CacheNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(state);
    }
}
