//! Cuts the log, and sends the primary's state to replicas that need entries which are cut off.
//!
//! ```text
//!   log     ░░░░░░░░░░┃ entries ······┃ entries ······ applied
//!           cut off   base            checkpoint       at the next one, the log is cut here
//! ```
//!
//! A new primary may replace the latest entries. So the state at the base is kept, and the entries after it are applied
//! again.

use std::sync::Arc;

use crate::consensus::raft::{Configuration, Index, Log, NodeId, Place, Snapshot, SnapshotHead};
use crate::runtime::decide;
use crate::stores::store::machine::Machine;
use crate::stores::store::message::Command;

use super::super::Bug;
use super::super::leading::Leading;
use super::super::message::{Appended, Epoch, Packet, Piece, Position, Wanted};
use super::{Output, Replica, ReplicaEvent};

/// The number of entries between two checkpoints. The log holds one to two times as many applied entries.
pub(super) const SPAN: Index = 128;
/// The size of a piece in bytes. A UDP datagram carries at most 65,507.
const PIECE: usize = 4 * 1024;

/// The state found on the disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Start {
    /// The last epoch that the node has joined.
    pub epoch: Epoch,
    /// The state before its log, if the log was cut.
    pub snapshot: Option<Snapshot>,
    /// Its log.
    pub log: Log<Command>,
}

/// A partly received state.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Incoming {
    head: SnapshotHead,
    state: Vec<u8>,
}

impl Replica {
    /// Sets the number of entries between two checkpoints.
    #[must_use]
    pub(in crate::stores::primary_replica) fn with_span(self, span: Index) -> Replica {
        Replica { span, ..self }
    }

    /// Makes a checkpoint if the last one is old enough, and cuts the log at the last one.
    pub(super) fn compact(&mut self, out: &mut Vec<Output>) {
        let last = self.checkpoint.as_ref().map_or(self.log.base().index, |(index, _)| *index);
        // Clients wait for entries that have too few copies, or for a lease. With a planted defect, the state may lack an
        // entry.
        let must_wait = self.leading.as_ref().is_some_and(|leading| leading.copied < last)
            || self.answers.iter().any(|answer| answer.index < last)
            || self.late.is_some();
        if self.applied < last + self.machine.snapshot_interval(self.span) || must_wait {
            return;
        }
        let Some((index, machine)) = self.checkpoint.replace((self.applied, self.machine.clone())) else { return };
        self.log.compact(index);
        self.base = machine;
        out.push(Output::WriteSnapshot(self.snapshot(index, &self.base), Some(index)));
        out.push(Output::Tell(ReplicaEvent::Compacted(index)));
    }

    fn snapshot(&self, index: Index, machine: &Machine) -> Snapshot {
        let (term, chain) = self.entry_at(index);
        Snapshot { index, term, chain, configuration: Configuration::new(self.nodes), state: machine.encode() }
    }

    /// Removes all entries from an index on, and their effects.
    pub(super) fn rewind(&mut self, from: Index, out: &mut Vec<Output>) {
        let count = self.log.truncate_from(from);
        decide::write_kind("Truncate");
        out.push(Output::WriteTruncation(from));
        out.push(Output::Tell(ReplicaEvent::Rewound(from, count, self.commit)));
        self.durable = self.durable.min(from - 1);
        self.commit = self.commit.min(from - 1);
        self.checkpoint.take_if(|(index, _)| *index >= from);
        self.late.take_if(|(index, _)| *index >= from);
        if self.applied >= from {
            self.machine = self.base.clone();
            self.applied = self.log.base().index;
            while self.applied < from - 1 {
                // Observers have seen these entries already.
                self.apply_next(&mut Vec::new());
            }
        }
    }

    // The primary.

    /// Begins to send the current state to a replica.
    pub(super) fn begin_snapshot(&self, leading: &mut Leading, replica: NodeId, out: &mut Vec<Output>) {
        leading.begin_snapshot(replica, Arc::new(self.snapshot(self.applied, &self.machine)));
        self.send_piece(leading, replica, out);
    }

    /// Sends the piece of the state that a replica needs next, if it needs any.
    pub(super) fn send_piece(&self, leading: &Leading, replica: NodeId, out: &mut Vec<Output>) {
        let Some((snapshot, offset)) = leading.snapshot(replica) else { return };
        let rest = snapshot.state.get(*offset as usize..).unwrap_or_default();
        let piece = Piece {
            epoch: self.epoch,
            head: snapshot.head(),
            offset: *offset,
            bytes: rest[..rest.len().min(PIECE)].to_vec(),
            is_last: rest.len() <= PIECE,
        };
        out.push(Output::Send(replica, decide::send(Packet::Piece(piece))));
    }

    /// Handles a replica's request for the next piece.
    pub(crate) fn wanted(&mut self, from: NodeId, wanted: Wanted, out: &mut Vec<Output>) {
        if wanted.epoch > self.epoch {
            return self.join(wanted.epoch, out);
        }
        let Some(leading) = self.leading.as_mut().filter(|_| wanted.epoch == self.epoch) else { return };
        if leading.continue_snapshot(from, wanted.index, wanted.offset)
            && let Some(leading) = &self.leading
        {
            self.send_piece(leading, from, out);
        }
    }

    // A replica.

    /// Handles a piece of the primary's state, which replaces the log once it is complete.
    pub(crate) fn piece(&mut self, from: NodeId, piece: Piece, out: &mut Vec<Output>) {
        if piece.epoch > self.epoch {
            self.join(piece.epoch, out);
        }
        let (epoch, index) = (self.epoch, piece.head.index);
        if piece.epoch < epoch {
            let refusal = Appended { epoch, matches: false, end: Position::default() };
            return out.push(Output::Send(from, decide::send(Packet::Appended(refusal))));
        }
        self.primary = Some(from);
        let known = self.matched.max(self.matching_base(index, out));
        if index > known && self.log.chain_at(index) != Some(piece.head.chain) {
            let Some(snapshot) = self.add_piece(piece) else {
                let offset = self.incoming.as_ref().map_or(0, |incoming| incoming.state.len() as u64);
                return out.push(Output::Send(from, decide::send(Packet::Wanted(Wanted { epoch, index, offset }))));
            };
            self.install(snapshot, out);
        }
        self.matched = known.max(index);
        let reply = Appended { epoch, matches: true, end: self.position(self.matched) };
        out.push(Output::Send(from, decide::send(Packet::Appended(reply))));
    }

    /// The end of the entries that were cut off, if they are known to match the primary's log; otherwise 0. A late piece
    /// must not replace them, also after a restart, which forgets `matched`.
    ///
    /// In modes that lose no writes, those entries are committed. In any mode, a log that ends in the current epoch is a
    /// prefix of its primary's log.
    fn matching_base(&self, piece: Index, out: &mut Vec<Output>) -> Index {
        let base = self.log.base().index;
        match (self.policy.keeps_writes(), self.log.last_term() == self.epoch) {
            (false, true) if self.bug == Some(Bug::LatePieceInstalled) => {
                out.extend(
                    (self.matched < piece && piece < base).then_some(Output::Tell(ReplicaEvent::DefectTriggered)),
                );
                0
            }
            (false, false) => 0,
            _ => base,
        }
    }

    /// Adds a piece. Returns the state if it is complete.
    fn add_piece(&mut self, piece: Piece) -> Option<Snapshot> {
        let Piece { head, offset, bytes, is_last, .. } = piece;
        if self.incoming.as_ref().is_none_or(|incoming| incoming.head != head) {
            self.incoming = Some(Incoming { head, state: Vec::new() });
        }
        let incoming = self.incoming.as_mut().filter(|incoming| offset == incoming.state.len() as u64)?;
        incoming.state.extend(bytes);
        if !is_last {
            return None;
        }
        self.incoming.take().map(|Incoming { head, state }| head.with(state))
    }

    fn install(&mut self, snapshot: Snapshot, out: &mut Vec<Output>) {
        let Snapshot { index, term, chain, .. } = snapshot;
        out.push(Output::Tell(ReplicaEvent::Installed(index, chain, self.commit)));
        self.base = restored(Some(&snapshot));
        self.base.tuning = self.tuning;
        self.machine = self.base.clone();
        self.log = Log::behind(Place { index, term, chain });
        (self.applied, self.commit, self.durable) = (index, index, index);
        (self.checkpoint, self.late) = (None, None);
        out.push(Output::WriteSnapshot(snapshot, None));
    }
}

/// The state in a snapshot, or an empty one.
pub(super) fn restored(snapshot: Option<&Snapshot>) -> Machine {
    let mut machine = Machine::new(false, None);
    let is_whole = snapshot.is_none_or(|snapshot| machine.restore(&snapshot.state));
    assert!(is_whole, "messages and files have checksums");
    machine
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::super::message::{Append, Process, Ruling};
    use super::super::super::policy::Policy;
    use super::*;
    use crate::consensus::raft::{Payload, Time};
    use crate::stores::store::message::{Entry, Request, StoreOperation, Value};
    use crate::system::Address;

    const NOW: Duration = Duration::ZERO;

    fn node(node: NodeId) -> Replica {
        Replica::new(Process { node, start: 1 }, 3, (Policy::ASYNC, None), Start::default())
    }

    /// Creates the primary of an epoch, which has applied this number of writes.
    fn primary(me: NodeId, epoch: u64, writes: u64) -> Replica {
        let mut primary = node(me);
        let ruling = Ruling { epoch, primary: Some(Process { node: me, start: 1 }), sent: NOW };
        primary.ruling(ruling, NOW, &mut Vec::new());
        // The first entry is empty, and the second one opens a session.
        let session = epoch << 32 | 2;
        for number in 0..writes {
            let write = StoreOperation::Write { key: number as u32, value: Value::Int(1 << 40) };
            let (session, operation) = if number == 0 { (0, StoreOperation::OpenSession) } else { (session, write) };
            let command = Command { session, sequence: number, operation, at: 0 };
            primary.push(Entry { term: epoch, payload: Payload::Command(command) }, &mut Vec::new());
            primary.synced(primary.end(), NOW, &mut Vec::new());
        }
        primary
    }

    /// Delivers messages between the primary and a replica until none is left. Returns the number of pieces.
    fn deliver(primary: &mut Replica, replica: &mut Replica, first: Vec<Output>) -> usize {
        let (mut to_replica, mut pieces) = (first, 0);
        while !to_replica.is_empty() {
            let mut to_primary = Vec::new();
            for output in to_replica.drain(..) {
                match output {
                    Output::Send(to, Packet::Append(append)) if to == replica.me.node => {
                        replica.append(primary.me.node, append, &mut to_primary);
                    }
                    Output::Send(to, Packet::Piece(piece)) if to == replica.me.node => {
                        pieces += 1;
                        replica.piece(primary.me.node, piece, &mut to_primary);
                    }
                    _ => {}
                }
            }
            replica.settle(NOW, &mut Vec::new());
            for output in to_primary {
                match output {
                    Output::Send(_, Packet::Appended(reply)) => {
                        primary.appended(replica.me.node, reply, &mut to_replica)
                    }
                    Output::Send(_, Packet::Wanted(wanted)) => primary.wanted(replica.me.node, wanted, &mut to_replica),
                    _ => {}
                }
            }
            primary.settle(NOW, &mut to_replica);
        }
        pieces
    }

    fn heartbeat(primary: &mut Replica) -> Vec<Output> {
        let mut out = Vec::new();
        primary.tick(NOW, &mut out);
        out
    }

    #[test]
    fn the_log_is_cut_and_can_still_be_rewound() {
        let mut replica = primary(0, 1, 3 * SPAN);
        let base = replica.log.base().index;
        assert_eq!((base, replica.applied), (2 * SPAN, 3 * SPAN + 1));
        let whole = replica.machine.clone();
        let mut out = Vec::new();
        replica.rewind(base + 1, &mut out);
        assert_eq!((replica.applied, &replica.machine), (base, &replica.base));
        assert_ne!(replica.machine, whole);
    }

    #[test]
    fn clients_are_answered_before_a_snapshot_is_saved() {
        let mut primary = primary(0, 1, 1);
        let mut snapshots = 0;
        for sequence in 1..=3 * SPAN {
            let operation = StoreOperation::Write { key: 1, value: Value::Int(1) };
            let request = Request { session: 1 << 32 | 2, sequence, operation, at_least: 0 };
            let (client, mut out) = (Address { host: Arc::from("clients"), port: 1 }, Vec::new());
            primary.request(client, request, Time { now: NOW, wall: NOW }, &mut out);
            primary.synced(primary.end(), NOW, &mut out);
            let place = |is: fn(&Output) -> bool| out.iter().position(is);
            let answered = place(|output| matches!(output, Output::Tell(ReplicaEvent::Acknowledged(..))));
            if let Some(saved) = place(|output| matches!(output, Output::WriteSnapshot(..))) {
                assert!(answered.is_some_and(|answered| answered < saved));
                snapshots += 1;
            }
        }
        assert!(snapshots > 0);
    }

    #[test]
    fn a_replica_that_needs_entries_which_are_cut_off_gets_the_state() {
        let (mut primary, mut replica) = (primary(0, 1, 5 * SPAN), node(1));
        let first = heartbeat(&mut primary);
        assert!(deliver(&mut primary, &mut replica, first) > 1, "the state is sent in pieces");
        assert_eq!((replica.end(), replica.applied), (primary.end(), primary.applied));
        assert_eq!(replica.machine, primary.machine);
        // Late messages change nothing.
        let late = Append { epoch: 1, previous: Position::default(), entries: Vec::new(), commit: 0 };
        let mut out = Vec::new();
        replica.append(0, late, &mut out);
        assert!(matches!(&out[..], [Output::Send(0, Packet::Appended(Appended { matches: true, .. }))]), "{out:?}");
    }

    #[test]
    fn a_deposed_primary_gets_the_state_if_it_has_cut_off_what_differs() {
        let (mut deposed, mut successor) = (primary(0, 1, 4 * SPAN), primary(1, 2, 3));
        let first = heartbeat(&mut successor);
        deliver(&mut successor, &mut deposed, first);
        assert_eq!((deposed.end(), deposed.applied), (successor.end(), successor.applied));
        assert_eq!(deposed.machine, successor.machine);
    }
}
