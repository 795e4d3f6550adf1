//! Reads of siblings, sets and counters. These cells have no stamps: a read returns the merge of all copies that its
//! coordinator has received (Dynamo §4.4).

use std::borrow::Cow;

use smallvec::SmallVec;

use super::Judge;
use super::lemmas::{MERGES, STABLE_ANSWERS};
use super::version::{Outline, Version};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::require;
use crate::stores::quorum_cache::cell::{Digest, Value};
use crate::stores::quorum_cache::message::Seen;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Context;

/// The copies that a read has received.
#[derive(Clone, Default)]
pub(crate) struct Merged {
    version: Option<Version>,
    /// The copies that are part of that version.
    included: SmallVec<Outline, 4>,
    /// The copies that each node has reported, in full or by their digests.
    reported: SmallVec<(NodeId, Outline), 4>,
}

impl Merged {
    /// Merges a copy that a node has reported in full. `None` means that the node does not have the key.
    fn include(&mut self, from: NodeId, copy: Option<Version>) {
        let outline = Outline::new(copy.as_ref());
        self.reported.push((from, outline));
        self.included.push(outline);

        let Some(copy) = copy else { return };
        match &mut self.version {
            Some(version) => version.join(&copy),
            None => self.version = Some(copy),
        }
    }

    /// The nodes whose copies the merge includes. A digest counts if an equal copy has arrived in full.
    pub(crate) fn sources(&self) -> NodeSet {
        let mut sources = NodeSet::default();
        for (node, outline) in &self.reported {
            if self.included.contains(outline) {
                sources.insert(*node);
            }
        }
        sources
    }
}

impl Judge<'_, '_> {
    /// Starts the merge of a read. A coordinator that is a replica reads its own copy first, without a message.
    pub(crate) fn begin_merge(&self, key: u32) -> Box<Merged> {
        let me = self.step.host.me;
        let mut merged = Box::<Merged>::default();
        if self.is_replica(me, key) {
            merged.include(me, self.reportable_version(key).map(Cow::into_owned));
        }
        merged
    }

    /// Adds a replica's answer to the merge of the operation `id`, if that operation has one.
    pub(crate) fn merge_copy(&mut self, from: NodeId, id: u64, reported: &Seen) {
        let Some(operation) = self.process.operations.get_mut(&id) else { return };
        let Some(merged) = &mut operation.merged else { return };

        match reported {
            Seen::Cell(cell) => merged.include(from, cell.as_ref().map(Version::new)),
            // A digest adds nothing to the merge. It only shows which version the replica has.
            Seen::Digest(digest) => {
                if let Some(&outline) = self.cluster.outlines.get(digest) {
                    merged.reported.push((from, outline));
                }
            }
            Seen::Stamp(_) => {}
        }
    }

    /// Two copies with equal digests count as equal, so a digest must not stand for two versions.
    pub(crate) fn judge_digest(&mut self, key: u32, digest: Digest, outline: Outline) {
        let first = *self.cluster.outlines.entry(digest).or_insert(outline);
        require!(
            self.step,
            MERGES,
            first == outline,
            "reported the digest of another version of key {key} than it has stored"
        );
    }

    /// The result of a read must be the merge of the copies that it has received. Only siblings have a `context`.
    pub(crate) fn judge_merged_result(&mut self, key: u32, merged: &Merged, values: &[Value], context: &Context) {
        let is_merge = match &merged.version {
            None => values.is_empty(),
            // Dots name the live writes without their values, so only the number of values is compared.
            Some(Version::Dots { seen, live }) => context == seen && values.len() == live.len(),
            Some(Version::Counter(counts)) => {
                let total = counts.values().map(|(added, taken)| *added as i64 - *taken as i64).sum();
                *values == [Value::Int(total)]
            }
            // `judge_read` judges a register by its stamp.
            Some(Version::Register { .. }) => true,
        };
        require!(
            self.step,
            STABLE_ANSWERS,
            is_merge,
            "answered a read of key {key} with another result than the merge of the copies that it had received"
        );
    }
}
