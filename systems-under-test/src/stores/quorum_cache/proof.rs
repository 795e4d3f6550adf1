//! Why the store is safe: the [lemmas] of its proof, checked at each step of a node.
//!
//! A read finds a write because their quorums share a replica, and that replica has kept the write. The lemmas say that
//! both stay true when rings change, disks are lost and tombstones are collected.
//!
//! ```text
//!   acknowledged  the theorems: disks keep acknowledged writes, and reads find them
//!   version     the specification of a merge
//!   written     the result of a node's records, which its memory must match
//!   replica     what a replica may accept, answer and drop
//!   operations  the answers that a coordinator may count, and when they suffice
//!   merged      reads of cells without stamps
//!   transfers   data on its way to another node: hints, and the data of a lost disk
//!   views       the handover to a new ring
//!   tombstones  the two rounds before a tombstone is collected
//!   caches      near caches
//!   duties      hints, read repair and anti-entropy, which a node must not omit
//! ```

mod acknowledged;
mod caches;
mod duties;
pub(crate) mod lemmas;
mod merged;
mod operations;
mod replica;
#[cfg(test)]
mod tests;
mod tombstones;
mod transfers;
mod version;
mod views;
mod written;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use litemap::LiteMap;
use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;

use self::acknowledged::{Acknowledged, HeldReply};
use self::caches::{Announced, Announcer, Stream, Unannounced};
use self::duties::{CacheDuty, Sent, Spreading};
use self::operations::Operation;
use self::replica::Void;
use self::tombstones::Round;
use self::transfers::Transfers;
use self::version::{Outline, Version};
use self::views::{Handover, LatestView};
use self::written::{Slot, Written};
use super::cell::{Cell, Digest};
use super::merkle::Range;
use super::message::{Ask, By, Envelope, Message, Packet, Request};
use super::node::CacheNode;
use super::record::Record;
use super::ring::{NodeId, Ring, View};
use super::server::{Output, Server};
use super::version::{Dot, Stamp};
use super::{Hints, QuorumCache};
use crate::consensus::node_set::NodeSet;
use crate::runtime::Host;
use crate::runtime::proof::{Act, Acts, Duties, Promise, Proof, Step};
use crate::system::Address;

/// The digest that a replica reports for a key that it does not have.
const MISSING_DIGEST: Digest = 0;

/// The history variables of a cluster.
#[derive(Clone)]
pub(super) struct CacheProof {
    /// The result of each node's records. The states of `explore` share those that they have not changed.
    disks: Vec<Arc<Written>>,
    cluster: Cluster,
}

/// The history variables of a cluster, apart from its disks.
#[derive(Clone)]
struct Cluster {
    system: QuorumCache,
    /// The stamp behind each digest of a register, and the digest of each stamp.
    stamps: FxHashMap<Digest, Stamp>,
    digests: FxHashMap<Stamp, Digest>,
    /// The version behind each digest that a replica has reported.
    outlines: FxHashMap<Digest, Outline>,
    /// The operation that has used each dot of a key.
    dots: FxHashMap<(u32, Dot), u64>,
    /// The process that has used each id of a node.
    ids: FxHashMap<(NodeId, u64), u32>,
    /// The changes that each node has begun, by client and number.
    changes: FxHashSet<(NodeId, u32, u64)>,
    latest: LatestView,
    acknowledged: Acknowledged,
    /// The invalidations that each node has sent.
    announcers: LiteMap<NodeId, Announcer>,
    /// The last tombstone that each node has collected for a key.
    collected: FxHashMap<(NodeId, u32), Stamp>,
}

/// The history variables of a process.
#[derive(Clone)]
pub(super) struct CacheProcess {
    input: Input,
    operations: LiteMap<u64, Box<Operation>>,
    /// The replies that acknowledge writes and wait for the disk.
    held_replies: VecDeque<HeldReply>,
    transfers: Transfers,
    handover: Option<Handover>,
    /// The rounds of confirmations, by key.
    rounds: BTreeMap<u32, Round>,
    /// The stamps that were announced to this node's cache, by key.
    invalidations: FxHashMap<u32, Vec<Announced>>,
    /// The id of the last operation before the node gave up on an invalidation.
    last_operation_before_loss: u64,
    streams: LiteMap<NodeId, Stream>,
    /// The registers that this step has changed.
    unannounced: Vec<Unannounced>,
    spreading: Vec<Spreading>,
    duties: Duties<CacheDuty>,
}

/// The cause of a step, as far as the lemmas depend on it.
#[derive(Clone)]
enum Input {
    Recovery {
        /// The records of the earlier disk, if the process has started on a new, empty one.
        lost_disk: Option<Arc<Written>>,
    },
    Timer,
    /// A request, with the id that its operation would get.
    Request {
        from: Address,
        client: u32,
        number: u64,
        key: u32,
        /// The time of the latest stamp that the client has seen.
        seen_by_client: u64,
        is_local: bool,
        id: u64,
    },
    /// A message that must have no effect.
    Void(NodeId, Void),
    /// A query for the node's copy of this key.
    Look(u32),
    /// Cells by key, and where the node must store them.
    Cells(SmallVec<(u32, Version), 1>, Slot),
    /// An answer to the operation with this id.
    Answer(u64),
    Refill(Range),
    Confirm {
        key: u32,
        stamp: Stamp,
        is_last: bool,
    },
    Forget(u32, Stamp),
    /// The keys whose cached values may have become invalid.
    Invalidate(SmallVec<u32, 4>),
    Other,
}

/// Judges one step of one node.
struct Judge<'a, 'h> {
    cluster: &'a mut Cluster,
    process: &'a mut CacheProcess,
    /// The result of this node's records.
    written: &'a mut Written,
    /// The same for the nodes before this one, and for those after it.
    other_disks: [&'a [Arc<Written>]; 2],
    server: &'a Server,
    step: &'a mut Step<'h>,
    sent: Sent,
}

impl Proof<CacheNode> for CacheProof {
    type Process = CacheProcess;

    fn new(system: &QuorumCache, host: &Host) -> Option<CacheProof> {
        let cluster = Cluster {
            system: *system,
            stamps: FxHashMap::default(),
            digests: FxHashMap::default(),
            outlines: FxHashMap::from_iter([(MISSING_DIGEST, Outline::MISSING)]),
            dots: FxHashMap::default(),
            ids: FxHashMap::default(),
            changes: FxHashSet::default(),
            latest: LatestView::new(View::first(host.nodes()), host),
            acknowledged: Acknowledged::new(host),
            announcers: LiteMap::new(),
            collected: FxHashMap::default(),
        };
        let empty_disk = Arc::new(Written::new(&[], 0, host.nodes()));
        Some(CacheProof { disks: vec![empty_disk; host.nodes().into()], cluster })
    }

    /// A new process knows only the records that it has `found` on its disk.
    fn start(&mut self, found: &Vec<Record>, step: &mut Step) -> CacheProcess {
        // They get the position 0, because they are durable before the process writes anything.
        let written = Arc::new(Written::new(found, 0, step.host.nodes()));
        let earlier = std::mem::replace(&mut self.disks[usize::from(step.host.me)], written);
        let is_replaced = found.is_empty() && step.host.has_new_disk;

        CacheProcess {
            input: Input::Recovery { lost_disk: is_replaced.then_some(earlier) },
            operations: LiteMap::new(),
            held_replies: VecDeque::new(),
            transfers: Transfers::default(),
            handover: None,
            rounds: BTreeMap::new(),
            invalidations: FxHashMap::default(),
            last_operation_before_loss: 0,
            streams: caches::streams_from_now(&self.cluster.announcers),
            unannounced: Vec::new(),
            spreading: Vec::new(),
            duties: Duties::default(),
        }
    }

    fn receive(
        &mut self,
        process: &mut CacheProcess,
        node: &CacheNode,
        from: &Address,
        packet: &Packet,
        step: &mut Step,
    ) {
        // `judge` compares the effects of the step with this summary of the packet.
        let server = &node.server;
        process.input = match *packet {
            Packet::Node(ref envelope) if let Some(peer) = step.host.node_at(from) => {
                Judge::new(self, process, server, step).receive(peer, envelope)
            }
            Packet::Request(Request { client, number, key, ref ask, seen: seen_by_client }) => {
                let is_local = matches!(ask, Ask::Read { local: true });
                // If the request begins an operation, that operation gets the next id.
                let next_id = server.last + 1;
                Input::Request { from: from.clone(), client, number, key, seen_by_client, is_local, id: next_id }
            }
            _ => Input::Other,
        };
    }

    fn judge(&mut self, process: &mut CacheProcess, node: &CacheNode, acts: Acts<CacheNode>, step: &mut Step) {
        // A timer without any effect leaves nothing to judge.
        let mut acts = acts.peekable();
        if acts.peek().is_none() && matches!(process.input, Input::Timer) && process.held_replies.is_empty() {
            return;
        }

        // Unless a packet arrives first, the next step is that of a timer.
        let input = std::mem::replace(&mut process.input, Input::Timer);
        let mut judge = Judge::new(self, process, &node.server, step);

        judge.release_replies();
        judge.begin_process(&input);
        judge.begin_operation(&input);
        for act in acts {
            match act {
                Act::Write(record, position) => judge.judge_record(record, position, &input),
                Act::Save(records, position) => judge.judge_summary(records, position),
                Act::Output(output, promise) => judge.judge_output(output, promise, &input),
            }
        }
        judge.judge_state(&input);
    }

    fn judge_duties(&mut self, process: &mut CacheProcess, node: &CacheNode, step: &mut Step) {
        Judge::new(self, process, &node.server, step).judge_duties();
    }
}

impl<'a, 'h> Judge<'a, 'h> {
    fn new(
        proof: &'a mut CacheProof,
        process: &'a mut CacheProcess,
        server: &'a Server,
        step: &'a mut Step<'h>,
    ) -> Judge<'a, 'h> {
        let CacheProof { disks, cluster } = proof;
        let (before, rest) = disks.split_at_mut(step.host.me.into());
        let (own, after) = rest.split_first_mut().expect("each node has a disk");

        let written = Arc::make_mut(own);
        written.synced = step.synced;
        Judge { cluster, process, written, other_disks: [before, after], server, step, sent: Sent::default() }
    }

    /// The result of a node's records.
    fn disk(&self, node: NodeId) -> &Written {
        let [before, after] = self.other_disks;
        match usize::from(node).checked_sub(before.len()) {
            None => &before[usize::from(node)],
            Some(0) => self.written,
            Some(distance) => &after[distance - 1],
        }
    }

    /// Notes a message before the node handles it. Returns what the rest of the step is judged against.
    fn receive(&mut self, from: NodeId, envelope: &Envelope) -> Input {
        if let Some(reason) = self.reason_to_ignore(from, envelope) {
            return Input::Void(from, reason);
        }

        match envelope.message {
            Message::Look { key, .. } => Input::Look(key),
            Message::Store { id, key, ref cell, home, by } => {
                if by == By::Write {
                    self.judge_dots(key, cell, id);
                }
                let slot = match home {
                    Some(home) => self.slot_for(home),
                    None => Slot::Own,
                };
                Input::Cells([(key, Version::new(cell))].into(), slot)
            }
            Message::Seen { id, ref seen } => self.receive_copy(from, id, seen),
            // `home` is the replica for which a cell is meant. If that is the sender, it has received a hint.
            Message::Stored { id, home } if home == Some(from) => self.receive_delivery(from, id),
            Message::Stored { id, home } => self.receive_acknowledgement(from, id, home),
            Message::Cells(ref cells) => self.receive_cells(cells),
            Message::Refill(range) => Input::Refill(range),
            Message::Refilled(range, ref cells) => self.receive_refill(from, range, cells),
            Message::Invalidate { life, nth, ref keys } => self.receive_invalidation(from, life, nth, keys),
            Message::Confirm { key, stamp, is_last, .. } => Input::Confirm { key, stamp, is_last },
            Message::Confirmed(id) => self.receive_confirmation(from, id),
            Message::Forget(key, stamp) => Input::Forget(key, stamp),
            Message::Compare(_) | Message::Keys(..) | Message::Want(_) | Message::View(_) => Input::Other,
        }
    }

    /// Returns the cells of an anti-entropy message that the node must store.
    fn receive_cells(&self, cells: &[(u32, Cell)]) -> Input {
        let mut needed = SmallVec::new();
        for (key, cell) in cells {
            // The receiver may have collected a tombstone that the sender still holds.
            let may_be_collected = cell.is_tombstone() && self.version(*key).is_none();
            if !may_be_collected {
                needed.push((*key, Version::new(cell)));
            }
        }
        Input::Cells(needed, Slot::Own)
    }

    fn judge_output(&mut self, output: &Output, promise: &mut Promise, input: &Input) {
        match output {
            Output::Send(to, envelope) => self.judge_message(*to, envelope, promise, input),
            Output::Reply(client, reply) => self.judge_reply(client, reply, promise, input),
            // The answer to an operator's request.
            Output::Told(_, _, is_ready, _) => self.judge_readiness(*is_ready, promise),
            Output::Write(_) | Output::Tell(_) => {}
        }
    }

    /// Judges a message that the node sends. An answer is judged against its request, which is the step's input.
    fn judge_message(&mut self, to: NodeId, envelope: &Envelope, promise: &mut Promise, input: &Input) {
        let message = &envelope.message;
        self.note_message(to, message);
        promise.relies_on(self.written.own_epoch, "its epoch");

        // Views and queries change no data, so they may follow even a message that must have no effect.
        if matches!(message, Message::View(_) | Message::Look { .. }) {
            return;
        }
        if let Input::Void(from, reason) = *input {
            self.report_forbidden_effect(from, reason);
            return;
        }

        match message {
            // Answers.
            Message::Seen { seen, .. } if let Input::Look(key) = *input => self.judge_reported_copy(key, seen, promise),
            Message::Stored { .. } if let Input::Cells(cells, slot) = input => {
                self.judge_acknowledgement(cells, *slot, promise);
            }
            Message::Refilled(_, cells) if let Input::Refill(range) = *input => {
                self.judge_refill(to, range, cells, promise);
            }
            Message::Confirmed(_) if let Input::Confirm { key, stamp, is_last } = *input => {
                self.judge_confirmation(key, stamp, is_last, promise);
            }

            // Messages on the node's own initiative.
            Message::Store { id, key, by: By::Hint, .. } => self.note_offer(to, *id, *key),
            Message::Store { key, cell, by: By::Write, .. } => self.judge_write_counter(*key, cell, promise),
            Message::Confirm { id, key, stamp, is_last } => self.judge_round(*id, *key, *stamp, *is_last),
            Message::Forget(key, stamp) => self.judge_both_rounds_confirmed(*key, *stamp),
            Message::Invalidate { life, nth, keys } => self.note_announcement(to, *life, *nth, keys),
            _ => {}
        }
    }

    /// Judges the node's memory after all effects of the step.
    fn judge_state(&mut self, input: &Input) {
        match input {
            Input::Recovery { lost_disk } => self.judge_recovery(lost_disk.is_some()),
            Input::Cells(cells, slot) => self.judge_merges(cells, *slot),
            Input::Invalidate(keys) => keys.iter().for_each(|key| self.judge_cached(*key)),
            _ => {}
        }

        self.judge_memory();
        self.judge_transfers();
        self.follow_refill(matches!(input, Input::Recovery { .. }));
        self.note_handover();
        self.judge_operations(input);
        self.judge_announcements();
        self.judge_request_was_answered(input);
    }

    /// The replicas of a key in each ring of the view, which has two rings while its members change. The rings are not
    /// checked, because any placement is safe.
    fn replica_groups(&self, key: u32) -> SmallVec<NodeSet, 2> {
        self.server.rings.iter().map(|ring| self.replicas_in(ring, key)).collect()
    }

    fn replicas_in(&self, ring: &Ring, key: u32) -> NodeSet {
        // A sloppy quorum leaves one node as a fallback, if at least two replicas remain.
        let has_fallback = self.is_sloppy() && ring.size() > 2;
        let candidates = if has_fallback { ring.size() - 1 } else { ring.size() };

        let copies = self.cluster.system.copies().min(candidates);
        ring.clockwise(key).take(copies).collect()
    }

    /// True if quorums are sloppy: a hint on a fallback node counts as a replica's copy.
    fn is_sloppy(&self) -> bool {
        self.cluster.system.settings.hints == Hints::Count
    }

    fn is_replica(&self, node: NodeId, key: u32) -> bool {
        self.replica_groups(key).iter().any(|group| group.contains(node))
    }

    /// Where this node keeps a cell that is meant for the replica `home`.
    fn slot_for(&self, home: NodeId) -> Slot {
        if home == self.step.host.me { Slot::Own } else { Slot::HintFor(home) }
    }

    fn other_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.step.host.me;
        (0..self.step.host.nodes()).filter(move |node| *node != me)
    }

    /// This node's copy of a key, according to its records.
    fn version(&self, key: u32) -> Option<&Version> {
        self.written.cells.get(&key).map(|held| &held.version)
    }
}
