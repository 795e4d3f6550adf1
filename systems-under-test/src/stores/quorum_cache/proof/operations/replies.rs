//! The replies to clients. Each must rest on the answers that its operation has received (Dynamo §4.5; Attiya, Bar-Noy
//! & Dolev 1995).

use super::{Acknowledgement, Operation};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{DUTIES, Promise, require};
use crate::stores::quorum_cache::Repair;
use crate::stores::quorum_cache::message::{CellAnswer, Reply};
use crate::stores::quorum_cache::operation::{FALLBACK_AFTER, Phase};
use crate::stores::quorum_cache::proof::acknowledged::HeldReply;
use crate::stores::quorum_cache::proof::lemmas::STABLE_ANSWERS;
use crate::stores::quorum_cache::proof::merged::Merged;
use crate::stores::quorum_cache::proof::version::Version;
use crate::stores::quorum_cache::proof::written::Slot;
use crate::stores::quorum_cache::proof::{Input, Judge};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;
use crate::system::Address;

/// The nodes that are known to hold a write, and the replicas for which they hold it.
struct Confirmed {
    holders: NodeSet,
    homes: NodeSet,
}

impl Judge<'_, '_> {
    /// Judges a reply to a client: as the result of an operation, or else as a hit in the cache.
    pub(crate) fn judge_reply(&mut self, client: &Address, reply: &Reply, promise: &mut Promise, input: &Input) {
        if let Some(id) = self.answered_operation(client, reply.number) {
            self.judge_result(id, &reply.answer, promise);
            return;
        }

        // A value without an operation can only come from the cache.
        let has_value = matches!(reply.answer, CellAnswer::Found { .. });
        if has_value && let Input::Request { key, .. } = *input {
            self.judge_cache_hit(key);
        }
    }

    /// The id of the operation that has answered a client's request.
    fn answered_operation(&self, client: &Address, number: u64) -> Option<u64> {
        for (&id, operation) in self.process.operations.iter() {
            // A duplicate of a read starts an operation of its own, so several may belong to the request.
            let is_of_request = operation.number == number && operation.client == *client;
            if is_of_request && self.has_answered_client(id) {
                return Some(id);
            }
        }
        None
    }

    /// True if the node's own state shows that the operation `id` has sent its reply.
    fn has_answered_client(&self, id: u64) -> bool {
        match self.coordinated(id) {
            Some(coordinated) => coordinated.is_answered(),
            // The operation has ended.
            None => true,
        }
    }

    /// Judges the result of an operation, and forgets the operation.
    fn judge_result(&mut self, id: u64, answer: &CellAnswer, promise: &mut Promise) {
        let Some(mut operation) = self.process.operations.remove(&id) else { return };
        self.judge_operation(id, &mut operation);

        match *answer {
            CellAnswer::Found { stamp, ref values, ref context, .. } => {
                self.judge_read(&operation, stamp, promise);
                if let Some(merged) = self.known_merge(&operation) {
                    self.judge_sources(&operation, merged);
                    self.judge_merged_result(operation.key, merged, values, context);
                }
                self.judge_repair(&operation, stamp);
                self.judge_cache_fill(operation.key, id, operation.began);
            }
            CellAnswer::Done(_) => self.judge_write(id, &operation, promise),
            // A refusal tells the client that its request has had no effect.
            CellAnswer::Refused => require!(
                self.step,
                STABLE_ANSWERS,
                !operation.is_storing,
                "refused an operation on key {} after it had sent the cell to replicas",
                operation.key
            ),
            CellAnswer::Missed | CellAnswer::Conflict | CellAnswer::Greeting => {}
        }
    }

    // Reads.

    /// A read needs the answers of a quorum, unless it is local. `found` is the stamp of its result.
    fn judge_read(&mut self, operation: &Operation, found: Option<Stamp>, promise: &mut Promise) {
        if operation.is_local {
            return;
        }

        // If the read has written its result back, `judge_first_phase` has already judged its query.
        if !operation.is_storing {
            self.judge_query(operation, found);
        }

        if operation.losses == self.cluster.acknowledged.losses {
            self.judge_read_is_current(operation.key, operation.latest_at_start, found);
        }

        let is_atomic = self.cluster.system.settings.repair == Repair::Before;
        if is_atomic && let Some(stamp) = found {
            self.judge_write_back(operation, stamp, promise);
        }
    }

    /// An atomic read must first put its result on a write quorum. Otherwise, a later read could return an older value.
    fn judge_write_back(&mut self, operation: &Operation, stamp: Stamp, promise: &mut Promise) {
        let key = operation.key;

        let mut holders = operation.responders_with(|other| other >= Some(stamp));
        for acknowledgement in &operation.acknowledgements {
            holders.insert(acknowledgement.from);
        }
        let version = Version::Register { stamp, is_tombstone: false };
        if self.holds(key, &version, Slot::Own, promise) {
            holders.insert(self.step.host.me);
        }

        require!(
            self.step,
            STABLE_ANSWERS,
            self.replica_groups(key).into_iter().all(|group| self.is_write_quorum(holders, group)),
            "answered a read of key {key} with version {} before it knew that a write quorum had it",
            stamp.time
        );

        // The client may rely on the result as on an acknowledged write.
        self.hold_reply(operation, version);
    }

    /// Passes a version to the theorems, once all records before its reply are synced. By then the reply has left.
    fn hold_reply(&mut self, operation: &Operation, version: Version) {
        let Operation { key, mut losses, .. } = *operation;

        // The answers are all later than the losses that the node knows of.
        let knows_disk = |node| self.server.epochs.of(node).is_on_disk_of(self.disk(node).epochs.of(node));
        if losses != self.cluster.acknowledged.losses && (0..self.step.host.nodes()).all(knows_disk) {
            losses = self.cluster.acknowledged.losses;
        }

        self.process.held_replies.push_back(HeldReply { key, version, position: self.written.last, losses });
    }

    /// The merge of the copies that a read has received. Returns `None` if the operation has no merge, or if the result
    /// may include this node's own hints, which the proof does not see it read.
    fn known_merge<'o>(&self, operation: &'o Operation) -> Option<&'o Merged> {
        if self.is_sloppy() && (operation.is_local || self.may_have_used_own_hints(operation)) {
            return None;
        }
        operation.merged.as_deref()
    }

    /// In a sloppy quorum, a coordinator that is no replica reads its own hints if a replica stays silent for
    /// `FALLBACK_AFTER`. No message shows that.
    fn may_have_used_own_hints(&self, operation: &Operation) -> bool {
        let may_fall_back = self.step.now >= operation.began + FALLBACK_AFTER;
        may_fall_back && !self.is_replica(self.step.host.me, operation.key)
    }

    /// The merge that a read returns must include the copies of a quorum, unless the read is local.
    fn judge_sources(&mut self, operation: &Operation, merged: &Merged) {
        require!(
            self.step,
            STABLE_ANSWERS,
            operation.is_local || self.is_read_quorum(merged.sources(), operation.key),
            "answered a read of key {} without the copies of a quorum",
            operation.key
        );
    }

    /// When a read replies, it must send a repair to each replica that has reported only older stamps than `found`, the
    /// stamp of its result. A read that has written its result back is exempt.
    fn judge_repair(&mut self, operation: &Operation, found: Option<Stamp>) {
        if self.cluster.system.settings.repair == Repair::None || operation.is_storing {
            return;
        }

        let up_to_date = operation.responders_with(|stamp| stamp >= found);
        let outdated = operation.responders().without(up_to_date);
        if let Some(node) = outdated.without(self.sent.repaired).iter().next() {
            let name = self.step.host.name(node);
            self.step.breaks(&DUTIES, format_args!("did not repair the older copy of key {} at {name}", operation.key));
        }
    }

    // Writes.

    /// A write needs a quorum of each ring.
    fn judge_write(&mut self, id: u64, operation: &Operation, promise: &mut Promise) {
        let key = operation.key;
        let version = self.version_being_stored(id);

        for group in self.replica_groups(key) {
            let Confirmed { mut holders, mut homes } = self.confirmed_in(operation, group);
            if let Some(home) = self.own_home(key, version.as_ref(), group, homes, promise) {
                holders.insert(self.step.host.me);
                homes.insert(home);
            }

            // A node counts once, even if it holds several hints. So does a replica for which several nodes hold the write.
            let holders: NodeSet = holders.iter().take(homes.len()).collect();

            require!(
                self.step,
                STABLE_ANSWERS,
                self.is_write_quorum(holders, group),
                "acknowledged a write of key {key} when it knew of copies for {} of {} replicas",
                holders.len(),
                group.len()
            );
        }

        if let Some(version) = version {
            self.hold_reply(operation, version);
        }
    }

    /// The version that an operation is storing. Returns `None` if the operation has ended in this step, because its
    /// cell is then unknown.
    fn version_being_stored(&self, id: u64) -> Option<Version> {
        match &self.coordinated(id)?.phase {
            Phase::Store { cell, .. } => Some(Version::new(cell)),
            Phase::Look(_) => None,
        }
    }

    /// The other nodes that have a write for a group.
    fn confirmed_in(&self, operation: &Operation, group: NodeSet) -> Confirmed {
        let mut holders = NodeSet::default();
        let mut homes = NodeSet::default();
        for &Acknowledgement { from, home } in &operation.acknowledgements {
            if group.contains(home) && self.may_hold_for(from, home) {
                holders.insert(from);
                homes.insert(home);
            }
        }

        // This node may have kept a hint of the write, and delivered it already. That replica then holds the write.
        if self.is_sloppy() {
            for home in group.iter() {
                if self.is_delivered(home, operation.key, operation.first_record) {
                    holders.insert(home);
                    homes.insert(home);
                }
            }
        }
        Confirmed { holders, homes }
    }

    /// The replica of a group for which this node holds the version: itself, or the home of a hint that is not
    /// `confirmed` by others. If the version is `None`, it is unknown and assumed to be held.
    fn own_home(
        &self,
        key: u32,
        version: Option<&Version>,
        group: NodeSet,
        confirmed: NodeSet,
        promise: &mut Promise,
    ) -> Option<NodeId> {
        let me = self.step.host.me;
        let homes = if group.contains(me) { NodeSet::from_iter([me]) } else { group.without(confirmed) };

        let mut allowed = homes.iter().filter(|home| self.may_hold_for(me, *home));
        allowed.find(|home| version.is_none_or(|version| self.holds(key, version, self.slot_for(*home), promise)))
    }

    /// True if a node's copy can count in place of the replica `home`.
    fn may_hold_for(&self, node: NodeId, home: NodeId) -> bool {
        node == home || self.is_sloppy()
    }

    /// True if this node counts as a holder of a version. The reply then relies on the record of that version.
    fn holds(&self, key: u32, version: &Version, slot: Slot, promise: &mut Promise) -> bool {
        if let Some(held) = self.held_covering(key, version, slot) {
            promise.relies_on(held.position, "its copy of a key");
            return self.has_its_data();
        }

        // A tombstone that the node has collected still stands for all versions up to its own.
        let collected = self.cluster.collected.get(&(self.step.host.me, key));
        collected.is_some_and(|tombstone| Some(*tombstone) >= version.stamp())
    }
}
