//! A node of the store as a pure state machine: its data, its hints, and the operations that it coordinates.
//!
//! This file handles the requests of clients. Messages between nodes are in `messages`, periodic work is in `upkeep`,
//! changes of the ring are in `membership` and `handover`, the start from a disk is in `recovery`, and the return of a
//! lost disk's data is in `refill`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use litemap::LiteMap;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::Address;

use super::cache::{Fill, NearCache, TTL};
use super::cell::Cell;
use super::collector::Collector;
use super::defects::Bug;
use super::epoch::Epochs;
use super::hints::Hints;
use super::levels::ZonedLevels;
use super::merkle::Range;
use super::message::{Ask, CellAnswer, Envelope, Message, Reply, Request};
use super::mint::Mint;
pub use super::operation::Time;
use super::operation::{CoordinatedOperation, NewOperation, OperationContext, Replicas, Step, short_id};
use super::record::Record;
use super::replica::Replica;
use super::ring::{NodeId, Ring, View};
use super::version::Stamp;
use super::{Caching, Hints as Hinting, QuorumCache, Repair, Settings};

mod handover;
mod membership;
mod messages;
mod output;
mod recovery;
mod refill;
#[cfg(test)]
mod tests;
pub(crate) mod upkeep;

pub(crate) use output::CacheEvent;
pub use output::Output;

/// The maximum number of operations that a node coordinates at a time.
const MAX_OPERATIONS: usize = crate::runtime::MAX_PENDING;

/// The initial state of a node's process.
#[derive(Clone, Debug)]
pub struct Start {
    /// The index of the node in the cluster.
    pub me: NodeId,
    /// The number of nodes in the cluster.
    pub nodes: u8,
    /// The records on the disk; empty for a new one.
    pub records: Vec<Record>,
    /// True if this machine replaces one whose data is lost.
    pub is_replaced: bool,
    /// A number that identifies the process among all processes of the node.
    pub life: u32,
    /// The number of the process among those of the node, on all its machines.
    pub nth_start: u32,
    /// The mode and the planted defect.
    pub system: QuorumCache,
}

/// A node of the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server {
    me: NodeId,
    nodes: u8,
    life: u32,
    /// The number that identifies the next disk, if this process discards its data.
    next_disk: u32,
    settings: Settings,
    /// The number of replicas of each key (N).
    copies: usize,
    bug: Option<Bug>,
    pub(super) view: View,
    /// The ring of the current view, and that of the next one during a change.
    pub(super) rings: Vec<Ring>,
    pub(super) replica: Replica,
    /// Present while this node recovers a lost disk: the ranges that each other node has yet to return.
    lacking: Option<BTreeSet<(NodeId, Range)>>,
    hints: Hints,
    /// The data to hand over to the replicas of the next view.
    handover: Hints,
    collector: Collector,
    pub(super) epochs: Epochs,
    pub(super) cache: NearCache,
    /// The changed keys to invalidate in caches.
    changed: Vec<(u32, Stamp)>,
    /// The number of the last invalidation.
    invalidations: u64,
    pub(super) mint: Mint,
    /// The operations that the node coordinates, by id.
    pub(super) operations: LiteMap<u64, Box<Open>>,
    /// The number of the last change requested by each session of a client.
    last_changes: BTreeMap<(u32, u32), u64>,
    /// The id of the last operation.
    pub(super) last: u64,
    /// Messages from the node to itself.
    loopback: VecDeque<Message>,
    compare_at: Duration,
    /// The node with which this one last compared its data.
    last_compared: NodeId,
    offer_at: Duration,
    tuning: Tuning,
    zones: Vec<usize>,
    /// Set if a quorum depends on zones.
    zoned: Option<ZonedLevels>,
}

/// An operation, and the request that it answers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Open {
    pub operation: CoordinatedOperation,
    client: Address,
    /// The number of the request.
    number: u64,
}

impl Server {
    /// Handles a client's request: answers at once if possible, or starts an operation on the replicas of the key.
    ///
    /// A greeting tells the client which process of this node is running (`life`). Each change must name that process.
    pub fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Vec<Output>) {
        let session = request.sender();
        let Request { number, key, ask, seen: client_seen, .. } = request;
        let is_local_read = matches!(ask, Ask::Read { local: true });

        let change = match ask {
            Ask::Greeting => return self.reply(from, number, CellAnswer::Greeting, out),
            Ask::Read { .. } => None,
            // The change names an earlier process, which may have applied it already. Only announce the current one.
            Ask::Change(_, life) if life != self.life => return self.reply(from, number, CellAnswer::Greeting, out),
            // A duplicated or delayed datagram. No change may apply twice, and a refused one must stay refused.
            Ask::Change(..) if self.is_old_change(session, number) => return,
            Ask::Change(change, _) => {
                self.last_changes.insert(session, number);
                Some(change)
            }
        };

        // Without its data, a node may not even know the current ring. An overloaded node refuses at once, so that the
        // client can ask another node.
        if self.is_refilling() || self.is_overloaded() {
            return self.reply(from, number, CellAnswer::Refused, out);
        }

        self.last += 1;
        let id = self.last;

        let is_read = change.is_none();
        if is_read && let Some(answer) = self.read_cache(id, key, time, out) {
            return self.reply(from, number, answer, out);
        }

        let mut new = NewOperation {
            id,
            key,
            replicas: self.replicas(key),
            change,
            client_seen,
            settings: self.settings,
            bug: self.bug,
            tuning: self.tuning,
            zoned: self.zoned.clone(),
        };
        if is_local_read && new.replicas.nodes().contains(self.me) {
            self.restrict_to_own_copy(&mut new);
        }

        self.coordinate(new, from, number, time, out);
        self.finish_step(time, out);
    }

    /// Returns true if this session of a client has requested this change, or a later one, before.
    fn is_old_change(&self, session: (u32, u32), number: u64) -> bool {
        self.last_changes.get(&session).is_some_and(|last| number <= *last)
    }

    fn is_overloaded(&self) -> bool {
        self.operations.len() >= self.tuning.capacity(MAX_OPERATIONS)
    }

    /// Returns the cached answer to a read. After a miss, the operation `id` gets a lease: the permission to cache its
    /// result, unless the key is invalidated first.
    fn read_cache(&mut self, id: u64, key: u32, time: Time, out: &mut Vec<Output>) -> Option<CellAnswer> {
        let ttl = match self.settings.caching {
            Caching::None => return None,
            Caching::Ttl => TTL,
            Caching::Invalidated => Duration::MAX,
        };

        if let Some((answer, read_id)) = self.cache.get(key, time.now, ttl) {
            out.push(Output::Tell(CacheEvent::CacheHit { key, version: version_of(&answer), read: read_id }));
            return Some(answer);
        }

        out.push(Output::Tell(CacheEvent::CacheMiss));
        self.cache.lease(id, key, time.now);
        None
    }

    /// Makes a read return this node's copy, without asking or repairing any other node.
    fn restrict_to_own_copy(&self, read: &mut NewOperation) {
        read.replicas = Replicas { groups: vec![vec![self.me]], others: Vec::new(), nearest: self.me };
        read.settings.reads = 1;
        read.settings.repair = Repair::None;
        read.settings.hints = Hinting::None;
    }

    /// Starts the operation for the request of `client` with this `number`.
    fn coordinate(&mut self, new: NewOperation, client: Address, number: u64, time: Time, out: &mut Vec<Output>) {
        let NewOperation { id, key, .. } = new;
        let mut steps = Vec::new();
        let context = OperationContext::new(time, self.epochs.collected(), &mut self.mint);
        let operation = CoordinatedOperation::start(new, context, &mut steps);

        // The first steps may already answer the client, whose address is looked up among the open operations.
        self.operations.insert(id, Box::new(Open { operation, client, number }));
        self.carry_out_steps(id, key, steps, time, out);
    }

    /// Carries out the steps that the operation `id` has asked for.
    fn carry_out_steps(&mut self, id: u64, key: u32, steps: Vec<Step>, time: Time, out: &mut Vec<Output>) {
        for step in steps {
            match step {
                Step::Send(to, message) => self.send(to, message, out),
                Step::Answer(answer) => self.answer(id, key, answer, out),
                Step::Hint(home, cell) => self.keep_for(home, key, cell, time, out),
                Step::Missed => out.push(Output::Tell(CacheEvent::WriteMissedReplica(key))),
                Step::DefectTriggered => out.push(Output::Tell(CacheEvent::DefectTriggered)),
            }
        }
    }

    /// Sends the answer of the operation `id` to its client, and caches the answer if the operation has a lease.
    fn answer(&mut self, id: u64, key: u32, answer: CellAnswer, out: &mut Vec<Output>) {
        if answer == CellAnswer::Missed {
            out.push(Output::Tell(CacheEvent::QuorumMissed(key)));
        }

        // The outcome of caching is only reported to observers. The client gets the same answer in every case.
        match self.cache.fill(id, &answer) {
            Some(Fill::Lost) => out.push(Output::Tell(CacheEvent::FillLost)),
            Some(Fill::PutLate) => out.push(Output::Tell(CacheEvent::DefectTriggered)),
            Some(Fill::Put { evicted: true }) => out.push(Output::Tell(CacheEvent::CacheEvicted)),
            Some(Fill::Put { evicted: false }) | None => {}
        }

        if let Some(open) = self.operations.get(&id) {
            self.reply(open.client.clone(), open.number, answer, out);
        }
    }

    /// Stores a cell for a replica of its key: as this node's own copy, or as a hint for another node.
    fn keep_for(&mut self, replica: NodeId, key: u32, cell: Cell, time: Time, out: &mut Vec<Output>) {
        if replica == self.me {
            let is_repair = false;
            self.join(key, cell, is_repair, out);
        } else {
            self.store_hint(replica, key, cell, time, out);
        }
    }

    /// Keeps a cell for the replica `home`, and writes the hint to the disk.
    fn store_hint(&mut self, home: NodeId, key: u32, cell: Cell, time: Time, out: &mut Vec<Output>) {
        let (merged, since) = self.hints.keep(home, key, cell, time.now);

        if self.bug == Some(Bug::HintsInMemory) {
            // Planted defect: the hint may count towards a quorum, but a crash loses it.
            out.push(Output::Tell(CacheEvent::DefectTriggered));
        } else {
            out.push(Output::Write(decide::write(Record::Hint(home, key, merged.clone(), since))));
        }
        out.push(Output::Tell(CacheEvent::HintStored(home, key)));
    }

    /// Ends the handling of a request, a message or a tick: processes the messages that the node has sent to itself,
    /// then invalidates the changed keys in all caches.
    fn finish_step(&mut self, time: Time, out: &mut Vec<Output>) {
        while let Some(message) = self.loopback.pop_front() {
            // The message may store a cell with a new write identifier, whose counter must precede it in the journal.
            self.save_identifiers(out);
            if !self.is_refilling() {
                self.handle(self.me, message, time, out);
            }
        }
        self.save_identifiers(out);

        if !self.changed.is_empty() {
            self.invalidations += 1;
            let keys = std::mem::take(&mut self.changed);
            self.invalidate_caches(keys, time, out);
        }
    }

    /// Writes the per-key counters from which new write identifiers were taken. Call it before writing the cells with
    /// those identifiers: if a power failure kept a cell but not its counter, the identifier would be used twice.
    fn save_identifiers(&mut self, out: &mut Vec<Output>) {
        for (key, counters) in self.mint.take_unsaved() {
            if let Some(dot) = self.mint.last_dot(counters) {
                out.push(Output::Tell(CacheEvent::Identified(key, dot)));
            }
            out.push(Output::Write(decide::write(Record::Given(key, counters))));
        }
    }

    /// Invalidates these keys in the cache of this node and in those of all others.
    fn invalidate_caches(&mut self, keys: Vec<(u32, Stamp)>, time: Time, out: &mut Vec<Output>) {
        // Invalidations are numbered within each process (`life`), so that a cache can detect a lost one.
        let life = self.life;
        let nth = self.invalidations;

        self.report_invalidated_reads(&keys, out);
        self.cache.invalidate(self.me, (life, nth), &keys, time.now);

        for node in 0..self.nodes {
            if node != self.me {
                self.send(node, Message::Invalidate { life, nth, keys: keys.clone() }, out);
            }
        }
    }

    /// Tells observers about each read that is still fetching one of these invalidated keys for the cache.
    fn report_invalidated_reads(&self, keys: &[(u32, Stamp)], out: &mut Vec<Output>) {
        for (key, stamp) in keys {
            for read in self.cache.reads_of(*key) {
                out.push(Output::Tell(CacheEvent::InvalidatedDuringRead { read, version: stamp.time }));
            }
        }
    }

    /// Sends a message. A message to this node itself waits for [`Server::finish_step`].
    #[track_caller]
    fn send(&mut self, to: NodeId, message: Message, out: &mut Vec<Output>) {
        if to == self.me {
            self.loopback.push_back(message);
        } else {
            let envelope = Envelope { epochs: self.epochs.clone(), view: self.view.version, message };
            out.push(Output::Send(to, decide::send(envelope)));
        }
    }

    #[track_caller]
    fn reply(&self, client: Address, number: u64, answer: CellAnswer, out: &mut Vec<Output>) {
        let reply = Reply { number, node: self.me, life: self.life, answer };
        out.push(Output::Reply(client, decide::send(reply)));
    }

    /// The latest time at which [`Server::tick`] must be called next.
    pub fn deadline(&self) -> Duration {
        // The timers of anti-entropy and of the delivery of hints.
        let next_upkeep = self.compare_at.min(self.offer_at);
        let next_retry = self.operations.values().map(|open| open.operation.due()).min();
        next_retry.unwrap_or(Duration::MAX).min(next_upkeep)
    }
}

/// The version that the answer to a read shows, for reports.
fn version_of(answer: &CellAnswer) -> u64 {
    match answer {
        CellAnswer::Found { stamp: Some(stamp), .. } => stamp.time,
        // A missing value may have been deleted as late as the latest collected tombstone.
        CellAnswer::Found { stamp: None, collected, .. } => *collected,
        _ => 0,
    }
}

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        state.table("data", "key", self.replica.cells());
        state.table("hints", "key", self.hints.shown());
        state.table("handover", "key", self.handover.shown());
        self.cache.show_state(state);

        state.field("epochs", &self.epochs);
        state.field("view", &self.view);
        state.field("missing_ranges", &self.missing_ranges().unwrap_or(0));

        let operations = self.operations.iter().map(|(id, open)| (short_id(*id), open.operation.shown()));
        state.table("operations", "", operations);
    }
}
