//! The collection of tombstones. After one round of confirmations, no node has an older version. In a second round each
//! node ends its epoch, which voids the messages that may still carry one.

use super::lemmas::{DELETIONS, TRANSFERS};
use super::version::Version;
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Promise, require};
use crate::stores::quorum_cache::Stamps;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

#[derive(Clone)]
pub(crate) struct Round {
    id: u64,
    stamp: Stamp,
    is_last: bool,
    /// The other nodes that have confirmed.
    confirmed: NodeSet,
}

impl Judge<'_, '_> {
    /// True if all other nodes have confirmed a tombstone: in the second round if `is_last`, or else in the first.
    fn is_round_complete(&self, key: u32, stamp: Stamp, is_last: bool) -> bool {
        let confirmations = match self.process.rounds.get(&key) {
            Some(round) if round.stamp == stamp && round.is_last == is_last => round.confirmed.len(),
            _ => 0,
        };
        let other_nodes = usize::from(self.step.host.nodes()) - 1;
        confirmations == other_nodes
    }

    /// Judges a request that the node sends to have a tombstone confirmed. The first request of a round begins that
    /// round. `is_last` marks the second of the two rounds.
    pub(crate) fn judge_round(&mut self, id: u64, key: u32, stamp: Stamp, is_last: bool) {
        let has_begun = self.process.rounds.get(&key).is_some_and(|round| round.id == id && round.is_last == is_last);
        if has_begun {
            return;
        }

        if is_last {
            let is_first_complete = self.is_round_complete(key, stamp, false);
            require!(
                self.step,
                DELETIONS,
                is_first_complete,
                "began the second round for the tombstone of key {key} before all nodes had confirmed the first"
            );
        }

        self.judge_id_not_reused_after_restart(id);
        self.process.rounds.insert(key, Round { id, stamp, is_last, confirmed: NodeSet::default() });
    }

    /// Notes that a node has confirmed the tombstone of the round `id`.
    pub(crate) fn receive_confirmation(&mut self, from: NodeId, id: u64) -> Input {
        if let Some(round) = self.process.rounds.values_mut().find(|round| round.id == id) {
            round.confirmed.insert(from);
        }
        Input::Other
    }

    /// Judges this node's confirmation that a tombstone may be collected. `is_last` marks the second of the two rounds.
    pub(crate) fn judge_confirmation(&mut self, key: u32, stamp: Stamp, is_last: bool, promise: &mut Promise) {
        promise.relies_on(self.written.last, "its earlier records");

        if let Some(obstacle) = self.obstacle_to_collection(key, stamp, is_last) {
            let fact = format_args!("agreed to collect the tombstone of key {key}, although {obstacle}");
            self.step.breaks(&DELETIONS, fact);
        }
    }

    /// The first reason why the node must not confirm a tombstone. In the second round, `is_last`, the node must also
    /// end its epoch, which voids its earlier messages.
    fn obstacle_to_collection(&self, key: u32, stamp: Stamp, is_last: bool) -> Option<&'static str> {
        let written = &self.written;
        let lacks_tombstone = match self.version(key) {
            Some(version) => version.stamp() < Some(stamp),
            // A node without the key needs the tombstone only if it is a replica.
            None => self.is_replica(self.step.host.me, key),
        };

        if lacks_tombstone {
            Some("it does not hold it")
        } else if written.hints_of(key).any(|hint| hint.version.stamp() < Some(stamp)) {
            Some("it keeps an older hint")
        } else if self.server.operations.values().any(|open| open.operation.key() == key) {
            Some("it has an open operation on it")
        } else if written.view.next.is_some() {
            Some("the ring is changing")
        } else if is_last && !written.has_new_epoch {
            Some("it has not recorded the end of its epoch")
        } else if is_last && written.epochs.collected() < stamp.time {
            Some("it has not recorded the version that later writes must follow")
        } else {
            None
        }
    }

    /// A node may collect a tombstone, or tell others to, only once all other nodes have confirmed the second round.
    pub(crate) fn judge_both_rounds_confirmed(&mut self, key: u32, stamp: Stamp) {
        let is_last_complete = self.is_round_complete(key, stamp, true);
        require!(
            self.step,
            DELETIONS,
            is_last_complete,
            "collected the tombstone of key {key} before all nodes had confirmed it twice"
        );
    }

    /// A replica may remove only a tombstone, and only after both rounds. Another node may remove a copy that it
    /// keeps for the replicas.
    pub(crate) fn judge_removal(&mut self, key: u32, input: &Input) {
        let me = self.step.host.me;
        if !self.is_replica(me, key) {
            let is_kept = self.version(key).is_none_or(|version| self.is_passed_on(me, key, version));
            require!(self.step, TRANSFERS, is_kept, "dropped key {key} without keeping it for its new replicas");
            return;
        }
        let Some(&Version::Register { stamp, is_tombstone: true }) = self.version(key) else {
            self.step.breaks(&TRANSFERS, format_args!("dropped key {key}, of which it is a replica"));
            return;
        };

        // If another node has led the rounds, they were judged when that node sent `Forget`.
        let was_told = match *input {
            Input::Forget(told_key, told_stamp) => told_key == key && told_stamp == stamp,
            _ => false,
        };
        if !was_told {
            self.judge_both_rounds_confirmed(key, stamp);
        }

        // A power failure may keep this record and lose all later ones.
        require!(
            self.step,
            DELETIONS,
            self.has_recorded_epochs(stamp),
            "removed the tombstone of key {key} before it had recorded the epochs that void older messages"
        );
        self.cluster.collected.insert((me, key), stamp);
        self.cluster.acknowledged.collect(key, stamp);
    }

    /// True if the recorded epochs are up to date: they show that this tombstone was collected, and have the latest
    /// known epoch of each other node.
    fn has_recorded_epochs(&self, tombstone: Stamp) -> bool {
        let recorded = &self.written.epochs;
        let known = &self.server.epochs;
        recorded.collected() >= tombstone.time && self.other_nodes().all(|node| recorded.of(node) == known.of(node))
    }

    /// A node must not store a version that a tombstone had deleted before it was collected.
    pub(crate) fn judge_revival(&mut self, key: u32, stamp: Stamp) {
        // With stamps from clocks, a new write may be older than a collected tombstone.
        if self.cluster.system.settings.stamps != Stamps::Quorum {
            return;
        }
        let Some(&tombstone) = self.cluster.collected.get(&(self.step.host.me, key)) else { return };

        require!(
            self.step,
            DELETIONS,
            stamp >= tombstone,
            "stored version {} of key {key} after it had collected the later tombstone with version {}",
            stamp.time,
            tombstone.time
        );
    }
}
