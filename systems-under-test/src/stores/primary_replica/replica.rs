//! A node with data as a pure state machine: joins epochs, leads them, and replicates its log. The module `clients`
//! handles requests.
//!
//! All nodes with data run the same code. The one that the witness chooses leads the epoch and sends its log to the
//! others, which remove entries that differ. A deposed primary becomes a replica.

mod clients;
mod snapshots;

use std::collections::VecDeque;
use std::time::Duration;

use crate::consensus::raft::{Index, Log, NodeId, Payload, Snapshot};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::stores::store::machine::Machine;
use crate::stores::store::message::{Command, Entry, Reply, Request, StoreAnswer, StoreOperation};
use crate::stores::store::waiting::{self, WaitingClients};
use crate::system::{Address, limit};

use super::Bug;
use super::leading::{Leading, Waiting};
use super::message::{Append, Appended, Epoch, Packet, Position, Process, Report, Ruling};
use super::policy::Policy;
use super::witness::LEASE;
use snapshots::{Incoming, restored};

pub(crate) use snapshots::Start;

/// The time between two reports to the witness, and between two heartbeats to a replica.
pub(crate) const BEAT: Duration = Duration::from_millis(50);
/// The largest number of entries in a message, and their largest size in bytes.
pub(crate) const BATCH: (usize, usize) = (64, 8 * 1024);

/// An action for the driver, to be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Output {
    /// Write the epoch.
    WriteEpoch(Epoch),
    /// Remove all entries from this index on.
    WriteTruncation(Index),
    /// Append an entry with this index and digest of the log.
    WriteEntry(Index, u32, Entry),
    /// Save a snapshot, and keep the log after this index. `None` discards the log.
    WriteSnapshot(Snapshot, Option<Index>),
    /// Send a packet to a node.
    Send(NodeId, Packet),
    /// Send a [report](Replica::report) to the witness.
    Report,
    /// Reply to a client. The reply does not depend on unsynced data.
    Reply(Address, Reply),
    /// Report an event.
    Tell(ReplicaEvent),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ReplicaEvent {
    /// The node leads the epoch, with a log that ended at this position.
    Leads(Epoch, Position),
    /// A primary learned of a newer epoch.
    Deposed(Epoch),
    /// The node removed entries that differ from the primary's: the first one, their number, and the index up to which
    /// it had applied them.
    Rewound(Index, usize, Index),
    /// The node cut its log at this index.
    Compacted(Index),
    /// The node replaced its log with the primary's state: the last entry that it includes, the digest of the log up to
    /// it, and the index up to which the node had applied entries.
    Installed(Index, u32, Index),
    /// An entry was applied: its index and epoch, the digest of the log up to it, and the changed key with a digest of
    /// its value.
    Applied(Index, Epoch, u32, Option<(u32, i64)>),
    /// The primary acknowledged the entry with this index, its epoch and digest.
    Acknowledged(Index, Epoch, u32),
    /// The primary holds back answers, because its lease has ended.
    LeaseEnded,
    /// A semi-synchronous primary stops waiting for replicas, or waits again.
    Waits(Waiting),
    /// A node answered a read from its own state: the key, a digest of its value, and the latest applied index.
    ReadLocally(u32, Option<i64>, Index),
    /// A planted defect changed the behaviour.
    DefectTriggered,
}

/// A node with data.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Replica {
    me: Process,
    nodes: NodeId,
    policy: Policy,
    bug: Option<Bug>,
    epoch: Epoch,
    primary: Option<NodeId>,
    leading: Option<Leading>,
    /// The state from the last time that it led; only a planted defect uses it.
    former: Option<Leading>,
    log: Log<Command>,
    /// The index up to which the log is on disk.
    durable: Index,
    /// The index up to which entries may be applied.
    commit: Index,
    /// The index up to which the log is known to match that of the epoch's primary.
    matched: Index,
    machine: Machine,
    applied: Index,
    /// The state before the log.
    base: Machine,
    /// An earlier state and its index, at which the log will be cut.
    checkpoint: Option<(Index, Machine)>,
    /// The number of entries between two checkpoints.
    span: Index,
    /// The state that the primary is sending.
    incoming: Option<Incoming>,
    /// The clients whose entries are not applied yet, by index.
    waiting: WaitingClients<()>,
    /// The answers for clients whose entries are applied, but may lack copies.
    answers: VecDeque<clients::Answer>,
    /// The reads that wait until an index is applied.
    reads: Vec<(Index, Address, Request)>,
    /// True if answers are held back because the lease has ended.
    lease_has_ended: bool,
    /// An entry that is applied after its successor; only a planted defect uses it.
    late: Option<(Index, Command)>,
    next_beat: Duration,
    tuning: Tuning,
}

impl Replica {
    /// Starts a node. The end of its log is on disk.
    pub(crate) fn new(me: Process, nodes: NodeId, (policy, bug): (Policy, Option<Bug>), start: Start) -> Replica {
        let Start { epoch, snapshot, log } = start;
        let (durable, cut) = (log.last_index(), log.base().index);
        let base = restored(snapshot.as_ref());
        Replica {
            me,
            nodes,
            policy,
            bug,
            epoch,
            primary: None,
            leading: None,
            former: None,
            log,
            durable,
            commit: cut,
            matched: 0,
            machine: base.clone(),
            applied: cut,
            base,
            checkpoint: None,
            span: snapshots::SPAN,
            incoming: None,
            waiting: WaitingClients::default(),
            answers: VecDeque::new(),
            reads: Vec::new(),
            lease_has_ended: false,
            late: None,
            next_beat: Duration::ZERO,
            tuning: Tuning::default(),
        }
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.tuning = tuning;
        self.machine.tuning = tuning;
        self.base.tuning = tuning;
        self.span = tuning.capacity(tuning.checkpoint_interval(self.span) as usize) as Index;
    }

    /// The time of the next [`Replica::tick`].
    pub(crate) fn deadline(&self) -> Duration {
        self.next_beat
    }

    /// The index of the last entry.
    pub(crate) fn end(&self) -> Index {
        self.log.last_index()
    }

    /// The last epoch that the node has joined, and its view of the replicas if it is the primary.
    pub(super) fn role(&self) -> (Epoch, Option<&Leading>) {
        (self.epoch, self.leading.as_ref())
    }

    /// Sends a report to the witness and heartbeats to the replicas.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.next_beat = now + BEAT;
        decide::send_kind("Report");
        out.push(Output::Report);
        let Some(leading) = &self.leading else { return };
        for replica in leading.replicas() {
            if leading.snapshot(replica).is_some() {
                self.send_piece(leading, replica, out);
            } else if !leading.needs_snapshot(replica, self.log.base().index) {
                let append = self.append_after(leading.sent(replica), Vec::new());
                out.push(Output::Send(replica, decide::send(Packet::Append(append))));
            }
        }
    }

    /// The report to the witness, sent at `now`. Everything before it must be on disk.
    pub(crate) fn report(&self, now: Duration) -> Report {
        let end = Position { epoch: self.log.last_term(), index: self.log.last_index() };
        Report { start: self.me.start, epoch: self.epoch, end, sent: now }
    }

    /// Joins a newer epoch: rejects older primaries from now on, and steps down if it is one.
    fn join(&mut self, epoch: Epoch, out: &mut Vec<Output>) {
        self.epoch = epoch;
        (self.primary, self.matched) = (None, 0);
        decide::write_kind("State");
        out.push(Output::WriteEpoch(epoch));
        let Some(former) = self.leading.take() else { return };
        self.former = (self.bug == Some(Bug::ProgressKept)).then_some(former);
        out.push(Output::Tell(ReplicaEvent::Deposed(epoch)));
        self.give_up_waiting(out);
    }

    /// Handles a packet from another node.
    pub(crate) fn receive(&mut self, from: NodeId, packet: Packet, now: Duration, out: &mut Vec<Output>) {
        match packet {
            Packet::Append(append) => self.append(from, append, out),
            Packet::Appended(reply) => self.appended(from, reply, out),
            Packet::Piece(piece) => self.piece(from, piece, out),
            Packet::Wanted(wanted) => self.wanted(from, wanted, out),
            Packet::Ruling(ruling) => self.ruling(ruling, now, out),
            Packet::Report(_) | Packet::Request(_) | Packet::Reply(_) => {}
        }
    }

    /// Handles the answer to a report.
    pub(crate) fn ruling(&mut self, ruling: Ruling, now: Duration, out: &mut Vec<Output>) {
        if ruling.epoch > self.epoch {
            self.join(ruling.epoch, out);
            // The witness chooses among the nodes that have joined.
            decide::send_kind("Report");
            out.push(Output::Report);
        }
        let Some(primary) = ruling.primary.filter(|_| ruling.epoch == self.epoch) else { return };
        if primary != self.me {
            self.primary = Some(primary.node).filter(|node| *node != self.me.node);
            return;
        }
        let lease = ruling.sent + LEASE;
        match &mut self.leading {
            Some(leading) => leading.lease = leading.lease.max(lease),
            None => self.lead(lease, now, out),
        }
    }

    fn lead(&mut self, lease: Duration, now: Duration, out: &mut Vec<Output>) {
        let end = Position { epoch: self.log.last_term(), index: self.log.last_index() };
        self.primary = Some(self.me.node);
        let mut leading = Leading::new(self.me.node, self.nodes, end.index + 1, lease, now);
        leading.tuning = self.tuning;
        if self.former.take().is_some_and(|former| leading.keep_progress(&former)) {
            out.push(Output::Tell(ReplicaEvent::DefectTriggered));
        }
        leading.counts_witness = self.bug == Some(Bug::ArbiterCountsAsCopy);
        self.leading = Some(leading);
        out.push(Output::Tell(ReplicaEvent::Leads(self.epoch, end)));
        self.push(Entry { term: self.epoch, payload: Payload::Nothing }, out);
    }

    #[track_caller]
    fn push(&mut self, entry: Entry, out: &mut Vec<Output>) -> Index {
        let index = self.log.push(entry.clone());
        out.push(Output::WriteEntry(index, self.log.chain_at(index).unwrap_or_default(), decide::write(entry)));
        index
    }

    /// Handles entries from a primary.
    pub(crate) fn append(&mut self, from: NodeId, append: Append, out: &mut Vec<Output>) {
        if append.epoch > self.epoch {
            self.join(append.epoch, out);
        }
        let is_late = append.epoch < self.epoch;
        let (matches, end) = if is_late { (false, Position::default()) } else { self.take(from, append, out) };
        let reply = Appended { epoch: self.epoch, matches, end };
        out.push(Output::Send(from, decide::send(Packet::Appended(reply))));
    }

    /// Appends entries of the current primary. Returns the fields of [`Appended`].
    fn take(&mut self, from: NodeId, append: Append, out: &mut Vec<Output>) -> (bool, Position) {
        self.primary = Some(from);
        if append.previous.index < self.log.base().index && self.matched > 0 {
            // A late message. The entries have been cut off since.
            return (true, self.position(self.matched));
        }
        if self.log.term_at(append.previous.index) != Some(append.previous.epoch) {
            return (false, self.common(append.previous));
        }
        let mut index = append.previous.index;
        for entry in append.entries {
            index += 1;
            match self.log.term_at(index) {
                Some(epoch) if epoch == entry.term => continue,
                Some(_) => self.rewind(index, out),
                None => {}
            }
            self.push(entry, out);
        }
        self.commit = self.commit.max(append.commit.min(index));
        self.matched = self.matched.max(index);
        (true, self.position(index))
    }

    /// The position of an entry in the log.
    fn position(&self, index: Index) -> Position {
        Position { epoch: self.log.term_at(index).unwrap_or_default(), index }
    }

    /// The last position at which this log can be the same as one that has `other`. It skips whole epochs, so that two
    /// nodes find their last common entry in a few messages. Zeros if that entry was cut off.
    fn common(&self, other: Position) -> Position {
        let mut index = other.index.min(self.log.last_index());
        while self.log.term_at(index) > Some(other.epoch) {
            index = self.log.first_of_term_at(index) - 1;
        }
        self.log.term_at(index).map_or(Position::default(), |epoch| Position { epoch, index })
    }

    /// Handles a replica's reply.
    pub(crate) fn appended(&mut self, from: NodeId, reply: Appended, out: &mut Vec<Output>) {
        if reply.epoch > self.epoch {
            return self.join(reply.epoch, out);
        }
        let common = self.common(reply.end).index;
        let Some(leading) = self.leading.as_mut().filter(|_| reply.epoch == self.epoch) else { return };
        match reply.matches {
            true => leading.holds(from, reply.end.index),
            false => leading.lacks(from, common),
        }
    }

    /// Completes a batch of inputs: sends new entries, applies those that may be applied, and answers clients. Call it
    /// once after each batch.
    pub(crate) fn settle(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.send_entries(out);
        if let Some(leading) = &mut self.leading {
            let change = leading.count_copies(self.policy, self.durable, now);
            out.extend(change.map(|change| Output::Tell(ReplicaEvent::Waits(change))));
            let shown = if self.policy.shows_early { leading.with_copies(1, self.durable) } else { leading.copied };
            self.commit = self.commit.max(shown);
        }
        self.apply(out);
        self.answer(now, out);
        self.answer_reads(out);
        // The driver saves a snapshot at once, which may take longer than the rest of the lease. Clients are therefore
        // answered before.
        self.compact(out);
    }

    /// Records that the log is on disk up to `index`.
    pub(crate) fn synced(&mut self, index: Index, now: Duration, out: &mut Vec<Output>) {
        self.durable = index.min(self.log.last_index());
        self.settle(now, out);
    }

    fn send_entries(&mut self, out: &mut Vec<Output>) {
        let Some(mut leading) = self.leading.take() else { return };
        for replica in leading.replicas() {
            if leading.needs_snapshot(replica, self.log.base().index) {
                // In these modes, a snapshot replaces even a longer log. So it must have all writes of earlier primaries,
                // which a fallback applies at the latest.
                if self.policy.falls_back && self.applied + 1 < leading.first {
                    continue;
                }
                self.begin_snapshot(&mut leading, replica, out);
            }
            while let Some(next) = leading.next(replica).filter(|next| *next <= self.log.last_index()) {
                let entries = self.log.from(next, limit("batch", BATCH.0), BATCH.1).to_vec();
                leading.advance(replica, next + entries.len() as Index);
                out.push(Output::Send(replica, decide::send(Packet::Append(self.append_after(next - 1, entries)))));
            }
        }
        self.leading = Some(leading);
    }

    fn append_after(&self, index: Index, entries: Vec<Entry>) -> Append {
        Append { epoch: self.epoch, previous: self.position(index), entries, commit: self.commit }
    }

    fn apply(&mut self, out: &mut Vec<Output>) {
        while self.applied < self.commit {
            let (answer, change) = self.apply_next(out);
            let index = self.applied;
            let Some(waiting::Waiting { client, request, .. }) = self.waiting.remove(index) else { continue };
            let answer = answer.unwrap_or(StoreAnswer::Redirect(None));
            self.answers.push_back(clients::Answer { index, client, request, answer, is_write: change.is_some() });
        }
    }

    /// Applies the next entry. Returns the answer for its client, and the changed key with a digest of its value.
    fn apply_next(&mut self, out: &mut Vec<Output>) -> (Option<StoreAnswer>, Option<(u32, i64)>) {
        self.applied += 1;
        if let Some((index, late)) = self.late.take_if(|(index, _)| *index + 1 < self.applied) {
            let change = self.machine.apply(0, &late, 0).change;
            self.tell_applied(index, change, out);
        }
        let Some(Entry { term, payload: Payload::Command(command) }) = self.log.get(self.applied) else {
            self.tell_applied(self.applied, None, out);
            return (None, None);
        };
        if let Some((command, change)) = self.swapped(command) {
            self.late = Some((self.applied, command));
            out.push(Output::Tell(ReplicaEvent::DefectTriggered));
            return (None, Some(change));
        }
        // A session is identified by the epoch and index of its entry. The index alone could repeat that of a session
        // that a failover lost.
        let applied = self.machine.apply(term << 32 | self.applied, command, 0);
        self.tell_applied(self.applied, applied.change, out);
        (applied.answer, applied.change)
    }

    fn tell_applied(&self, index: Index, change: Option<(u32, i64)>, out: &mut Vec<Output>) {
        let (epoch, chain) = self.entry_at(index);
        out.push(Output::Tell(ReplicaEvent::Applied(index, epoch, chain, change)));
    }

    /// With a planted defect, a replica applies the last two writes of a batch in the wrong order, and a read between
    /// them sees only the second. Returns the first one and its change.
    fn swapped(&self, command: &Command) -> Option<(Command, (u32, i64))> {
        let is_last_but_one = self.leading.is_none() && self.applied + 1 == self.commit;
        if self.bug != Some(Bug::AppliesOutOfOrder) || !is_last_but_one {
            return None;
        }
        let Payload::Command(next) = &self.log.get(self.commit)?.payload else { return None };
        match (&command.operation, &next.operation) {
            (StoreOperation::Write { key, value }, StoreOperation::Write { key: other, .. }) if key != other => {
                Some((command.clone(), (*key, value.digest())))
            }
            _ => None,
        }
    }

    fn entry_at(&self, index: Index) -> (Epoch, u32) {
        (self.log.term_at(index).unwrap_or_default(), self.log.chain_at(index).unwrap_or_default())
    }
}

impl ShowState for Replica {
    fn show_state(&self, state: &mut ShownState) {
        state.field("role", &if self.leading.is_some() { "primary" } else { "replica" });
        state.field("epoch", &self.epoch);
        state.field("primary", &self.primary);
        self.log.show_state(state);
        state.field("commit", &self.commit);
        state.field("applied", &self.applied);
        self.machine.show_state(state);
        if let Some(leading) = &self.leading {
            leading.show_state(state);
        }
    }
}
