//! What a replica may accept and answer, and the identifiers of writes.

use std::borrow::Cow;

use super::Judge;
use super::lemmas::{CURRENT_ANSWERS, MERGES, VERSIONS};
use super::version::{Outline, Version};
use super::written::Held;
use crate::runtime::proof::{PERSISTENT_STATE, Promise, require};
use crate::stores::quorum_cache::Hints;
use crate::stores::quorum_cache::cell::{Cell, Digest};
use crate::stores::quorum_cache::message::{Envelope, Message, Seen};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

impl Judge<'_, '_> {
    /// Takes in the epochs of a message. Returns a reason if its content must have no effect.
    pub fn reason_to_ignore(
        &mut self,
        from: NodeId,
        Envelope { epochs, view, message }: &Envelope,
    ) -> Option<&'static str> {
        let me = self.step.host.me;
        let known = &self.server.epochs;
        if epochs != known {
            if epochs.of(from) < known.of(from) {
                return Some("it is from an earlier epoch of its sender");
            }
            self.learn_epochs(epochs);
        }

        let is_replaced = epochs.of(me) > known.of(me) && !epochs.of(me).is_on_disk_of(known.of(me));
        match message {
            Message::View(_) => None,
            _ if *view != self.server.view.version => Some("it is from another view"),
            Message::Refill(_) => None,
            Message::Refilled(..) if epochs.of(me) == known.of(me) => None,
            _ if is_replaced || !self.has_its_data() => Some("it has not got its own data back"),
            _ => None,
        }
    }

    /// Answers name their request only by its id, and may arrive after a restart.
    pub fn judge_id(&mut self, id: u64) {
        let host = self.step.host;
        let is_own = *self.cluster.ids.entry((host.me, id)).or_insert(host.start) == host.start;
        require!(self.step, CURRENT_ANSWERS, is_own, "gave a request the id {id}, which an earlier process had used");
    }

    pub fn report_effect(&mut self, from: NodeId, reason: &str) {
        let sender = self.step.host.name(from);
        self.step.breaks(&CURRENT_ANSWERS, format_args!("acted on a message of {sender}, although {reason}"));
    }

    /// The stamp behind an answer. It is `None` for a missing cell and for one that is no register.
    pub fn stamp_of(&self, seen: &Seen) -> Option<Stamp> {
        match seen {
            Seen::Cell(cell) => cell.as_ref()?.stamp(),
            Seen::Digest(digest) => self.cluster.stamps.get(digest).copied(),
            Seen::Stamp(stamp) => *stamp,
        }
    }

    pub fn judge_copy(&mut self, key: u32, seen: &Seen, promise: &mut Promise) {
        let version = self.reportable(key);
        let outline = Outline::of(version.as_deref());
        let is_true = match (seen, version.as_deref()) {
            (Seen::Cell(Some(cell)), Some(version)) => version.describes(cell),
            (Seen::Cell(cell), version) => cell.is_none() && version.is_none(),
            (Seen::Digest(_) | Seen::Stamp(_), version) => self.stamp_of(seen) == version.and_then(Version::stamp),
        };
        require!(self.step, MERGES, is_true, "reported another version of key {key} than it has stored");
        if let Seen::Digest(digest) = seen {
            self.judge_digest(key, *digest, outline);
        }

        if let Some(held) = self.process.written.cells.get(&key) {
            promise.relies_on(held.position, "its copy of a key");
        }
    }

    /// The version that the node must report to a read. In a sloppy quorum, that includes its hints.
    pub fn reportable(&self, key: u32) -> Option<Cow<'_, Version>> {
        let mut version = self.version(key).map(Cow::Borrowed);
        if self.cluster.system.settings.hints == Hints::Count {
            for hint in self.process.written.hints_of(key) {
                version.get_or_insert(Cow::Borrowed(&hint.version)).to_mut().join(&hint.version);
            }
        }
        version
    }

    /// The node's own cell, or its hint for another node, if that includes this version.
    pub fn holder_of(&self, key: u32, version: &Version, home: Option<NodeId>) -> Option<&Held> {
        self.held(key, home).filter(|held| held.version.covers(version))
    }

    fn held(&self, key: u32, home: Option<NodeId>) -> Option<&Held> {
        let written = &self.process.written;
        match home {
            None => written.cells.get(&key),
            Some(home) => written.hints.get(&(key, home)),
        }
    }

    pub fn judge_acknowledgement(&mut self, cells: &[(u32, Version)], home: Option<NodeId>, promise: &mut Promise) {
        for held in cells.iter().filter_map(|(key, _)| self.held(*key, home)) {
            promise.relies_on(held.position, "its copy of a key");
        }
    }

    pub fn judge_merges(&mut self, cells: &[(u32, Version)], home: Option<NodeId>) {
        for (key, version) in cells {
            if self.holder_of(*key, version, home).is_some() {
                continue;
            }

            if home.is_none() && self.is_own_copy(*key, self.server.replica.get(*key)) {
                self.step.breaks(&MERGES, format_args!("received a newer cell of key {key}, but kept its own"));
            } else {
                self.step
                    .breaks(&PERSISTENT_STATE, format_args!("accepted a cell of key {key} without a record of it"));
            }
        }
    }

    /// Returns the stamp and the digest of a register.
    pub fn note_stamp(&mut self, cell: &Cell) -> Option<(Stamp, Digest)> {
        let stamp = cell.stamp()?;
        let digest = cell.digest();
        self.cluster.stamps.insert(digest, stamp);
        Some((stamp, digest))
    }

    pub fn judge_new_cell(&mut self, key: u32, cell: &Cell) {
        let Some((stamp, digest)) = self.note_stamp(cell) else { return };
        require!(
            self.step,
            VERSIONS,
            *self.cluster.digests.entry(stamp).or_insert(digest) == digest,
            "stored a value of key {key} under version {}, which belongs to another value",
            stamp.time
        );
        self.judge_revival(key, stamp);
    }

    /// Judges the dots of a write when they reach a replica. Before that, a crash may make them free again.
    pub fn judge_dots(&mut self, key: u32, cell: &Cell, operation: u64) {
        let Cell::Siblings(write) = cell else { return };
        for dot in write.live.keys() {
            require!(
                self.step,
                VERSIONS,
                *self.cluster.dots.entry((key, *dot)).or_insert(operation) == operation,
                "received a write of key {key} with the identifier of an earlier write"
            );
        }
    }

    /// A dot or a count must be on record, or the next process would give it to another write.
    pub fn judge_identifier(&mut self, key: u32, cell: &Cell, promise: &mut Promise) {
        let is_counted = match cell {
            Cell::Register(..) => false,
            Cell::Siblings(write) => !write.live.is_empty(),
            Cell::Counter(_) => true,
        };
        if is_counted && let Some(used) = self.server.mint.given().get(&key) {
            let written = &self.process.written;
            let position = match written.given.get(&key) {
                Some((recorded, position)) if recorded == used => *position,
                // The record may follow the message in the same step.
                _ => written.last + 1,
            };
            promise.relies_on(position, "its counter of writes");
            self.process.written.changed.push(key);
        }
    }
}
