//! What a replica may accept and answer, and the identifiers of writes.

use std::borrow::Cow;

use super::Judge;
use super::lemmas::{CURRENT_ANSWERS, DELETIONS, MERGES, VERSIONS};
use super::transfers::has_later_disk;
use super::version::{Outline, Version, is_version_of};
use super::written::{Held, Slot};
use crate::runtime::proof::{PERSISTENT_STATE, Promise, require};
use crate::stores::quorum_cache::cell::{Cell, Digest};
use crate::stores::quorum_cache::message::{Envelope, Message, Seen};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

/// The reason why a message must have no effect.
#[derive(Clone, Copy)]
pub(crate) enum Void {
    LostDisk,
    /// The sender has ended an epoch since, by its last confirmation of a tombstone.
    EarlierEpoch,
    OtherView,
    UnknownLoss,
    /// The recipient has lost its disk, and has not got its data back.
    Refilling,
}

impl Judge<'_, '_> {
    /// Notes the epochs of a message. Returns a reason if its content must have no effect.
    pub(crate) fn reason_to_ignore(&mut self, from: NodeId, envelope: &Envelope) -> Option<Void> {
        // Each message carries the epochs of all nodes, as far as its sender knows them.
        let Envelope { epochs: heard, view, message } = envelope;
        let known = &self.server.epochs;
        if heard != known {
            if heard.of(from) < known.of(from) {
                let is_same_disk = heard.of(from).is_on_disk_of(known.of(from));
                return Some(if is_same_disk { Void::EarlierEpoch } else { Void::LostDisk });
            }
            self.learn_epochs(heard);
        }

        // Nodes with different views may only exchange those views.
        if matches!(message, Message::View(_)) {
            return None;
        }
        if *view != self.server.view.version {
            return Some(Void::OtherView);
        }
        if heard != known && (0..self.step.host.nodes()).any(|node| has_later_disk(known, heard, node)) {
            return Some(Void::UnknownLoss);
        }

        // A node that has lost its data takes part only in refills, by which the other nodes return that data.
        let me = self.step.host.me;
        if matches!(message, Message::Refill(_) | Message::Refilled(..)) {
            return None;
        }

        // The message itself may bring the news that this node's disk was replaced.
        let lacks_data = has_later_disk(heard, known, me) || !self.has_its_data();
        if lacks_data { Some(Void::Refilling) } else { None }
    }

    /// A node must not give a request an id that it used before a restart. An answer names its request only by that id,
    /// so a late answer to the old request would count for the new one.
    pub(crate) fn judge_id_not_reused_after_restart(&mut self, id: u64) {
        let host = self.step.host;
        let this_process = host.start;
        let first_process = *self.cluster.ids.entry((host.me, id)).or_insert(this_process);
        require!(
            self.step,
            CURRENT_ANSWERS,
            first_process == this_process,
            "gave a request the id {id}, which an earlier process had used"
        );
    }

    /// Reports that the node has acted on a message that it had to ignore.
    pub(crate) fn report_forbidden_effect(&mut self, from: NodeId, void: Void) {
        let (lemma, reason) = match void {
            Void::LostDisk => (&CURRENT_ANSWERS, "its sender has lost its disk since"),
            Void::EarlierEpoch => (&DELETIONS, "its sender has agreed since to collect a tombstone"),
            Void::OtherView => (&CURRENT_ANSWERS, "it is from another view"),
            Void::UnknownLoss => (&CURRENT_ANSWERS, "its sender did not know of a lost disk"),
            Void::Refilling => (&CURRENT_ANSWERS, "it has not got its own data back"),
        };
        let sender = self.step.host.name(from);
        self.step.breaks(lemma, format_args!("acted on a message of {sender}, although {reason}"));
    }

    /// The stamp of the copy that a replica has reported. It is `None` for a missing cell and for one that is no
    /// register.
    pub(crate) fn stamp_of(&self, reported: &Seen) -> Option<Stamp> {
        match reported {
            Seen::Cell(cell) => cell.as_ref()?.stamp(),
            Seen::Digest(digest) => self.cluster.stamps.get(digest).copied(),
            Seen::Stamp(stamp) => *stamp,
        }
    }

    /// A replica's answer to a query must show the version in its records, and may leave only once that version is
    /// durable.
    pub(crate) fn judge_reported_copy(&mut self, key: u32, reported: &Seen, promise: &mut Promise) {
        let reportable = self.reportable_version(key);
        let stored = reportable.as_deref();
        let outline = Outline::new(stored);

        let is_accurate = match reported {
            Seen::Cell(cell) => is_version_of(stored, cell.as_ref()),
            Seen::Digest(_) | Seen::Stamp(_) => self.stamp_of(reported) == stored.and_then(Version::stamp),
        };
        require!(self.step, MERGES, is_accurate, "reported another version of key {key} than it has stored");
        if let Seen::Digest(digest) = reported {
            self.judge_digest(key, *digest, outline);
        }

        if let Some(held) = self.held(key, Slot::Own) {
            promise.relies_on(held.position, "its copy of a key");
        }
    }

    /// The version that the node must report to a read. In a sloppy quorum, that includes its hints.
    pub(crate) fn reportable_version(&self, key: u32) -> Option<Cow<'_, Version>> {
        if self.is_sloppy() { self.version_with_hints(key) } else { self.version(key).map(Cow::Borrowed) }
    }

    /// The merge of the node's own copy of a key and its hints.
    pub(crate) fn version_with_hints(&self, key: u32) -> Option<Cow<'_, Version>> {
        let mut version = self.version(key).map(Cow::Borrowed);
        for hint in self.written.hints_of(key) {
            let merged = version.get_or_insert(Cow::Borrowed(&hint.version));
            merged.to_mut().join(&hint.version);
        }
        version
    }

    /// The recorded cell in a slot, if that cell includes this version.
    pub(crate) fn held_covering(&self, key: u32, version: &Version, slot: Slot) -> Option<&Held> {
        self.held(key, slot).filter(|held| held.version.covers(version))
    }

    /// The version of a key that the records have in a slot: as the node's own copy, or as a hint.
    fn held(&self, key: u32, slot: Slot) -> Option<&Held> {
        let written = &self.written;
        match slot {
            Slot::Own => written.cells.get(&key),
            Slot::HintFor(home) => written.hints.get(&(key, home)),
        }
    }

    /// An acknowledgement promises that the cells are durable. `judge_merges` checks that they have records at all.
    pub(crate) fn judge_acknowledgement(&mut self, cells: &[(u32, Version)], slot: Slot, promise: &mut Promise) {
        for (key, _) in cells {
            if let Some(held) = self.held(*key, slot) {
                promise.relies_on(held.position, "its copy of a key");
            }
        }
    }

    /// After a step, the node's records must include each cell that it has received.
    pub(crate) fn judge_merges(&mut self, cells: &[(u32, Version)], slot: Slot) {
        for (key, version) in cells {
            if self.held_covering(*key, version, slot).is_some() {
                continue;
            }

            // The records lack the cell. If the memory lacks it too, the merge was wrong. Otherwise, a record is
            // missing.
            let memory_matches_records =
                slot == Slot::Own && self.matches_recorded_copy(*key, self.server.replica.get(*key));
            if memory_matches_records {
                self.step.breaks(&MERGES, format_args!("received a newer cell of key {key}, but kept its own"));
            } else {
                let fact = format_args!("accepted a cell of key {key} without a record of it");
                self.step.breaks(&PERSISTENT_STATE, fact);
            }
        }
    }

    /// Notes the stamp behind the digest of a register, and returns both. Other cells have no stamp.
    pub(crate) fn note_stamp(&mut self, cell: &Cell) -> Option<(Stamp, Digest)> {
        let stamp = cell.stamp()?;
        let digest = cell.digest();
        self.cluster.stamps.insert(digest, stamp);
        Some((stamp, digest))
    }

    /// Judges a register that the node stores: its stamp must stand for one value only, and must not bring back a
    /// deleted value.
    pub(crate) fn judge_new_cell(&mut self, key: u32, cell: &Cell) {
        let Some((stamp, digest)) = self.note_stamp(cell) else { return };

        let first_digest = *self.cluster.digests.entry(stamp).or_insert(digest);
        require!(
            self.step,
            VERSIONS,
            first_digest == digest,
            "stored a value of key {key} under version {}, which belongs to another value",
            stamp.time
        );
        self.judge_revival(key, stamp);
    }

    /// A dot identifies a write, so two operations must not use the same one. This is judged when the write reaches a
    /// replica, because a coordinator that crashes before that may use the dot again.
    pub(crate) fn judge_dots(&mut self, key: u32, cell: &Cell, operation: u64) {
        let Cell::Siblings(write) = cell else { return };
        for dot in write.live.keys() {
            let first_operation = *self.cluster.dots.entry((key, *dot)).or_insert(operation);
            require!(
                self.step,
                VERSIONS,
                first_operation == operation,
                "received a write of key {key} with the identifier of an earlier write"
            );
        }
    }

    /// Judges a write that the node sends. Dots and counts come from the node's counter for the key. That counter must
    /// be durable first, or a restarted node would give the same dot or count to another write.
    pub(crate) fn judge_write_counter(&mut self, key: u32, cell: &Cell, promise: &mut Promise) {
        let uses_counter = match cell {
            Cell::Register(..) => false,
            Cell::Siblings(write) => !write.live.is_empty(),
            Cell::Counter(_) => true,
        };
        if !uses_counter {
            return;
        }
        let Some(used) = self.server.mint.given().get(&key) else { return };

        let written = &mut *self.written;
        let position = match written.counters.get(&key) {
            Some(recorded) if recorded.given == *used => recorded.position,
            // The record may follow the message in the same step.
            _ => written.last + 1,
        };
        promise.relies_on(position, "its counter of writes");

        // Marking the key as changed makes `judge_memory` check at the end of the step that the record exists.
        written.changed.push(key);
    }
}
