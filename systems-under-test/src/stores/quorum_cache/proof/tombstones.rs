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
pub struct Round {
    id: u64,
    stamp: Stamp,
    is_last: bool,
    /// The other nodes that have confirmed.
    confirmed: NodeSet,
}

impl Judge<'_, '_> {
    fn is_complete(&self, key: u32, stamp: Stamp, is_last: bool) -> bool {
        let round = self.process.rounds.get(&key).filter(|round| (round.stamp, round.is_last) == (stamp, is_last));
        round.map_or(0, |round| round.confirmed.len()) + 1 == usize::from(self.step.host.nodes())
    }

    pub fn judge_round(&mut self, id: u64, key: u32, stamp: Stamp, is_last: bool) {
        if self.process.rounds.get(&key).is_some_and(|round| (round.id, round.is_last) == (id, is_last)) {
            return;
        }

        require!(
            self.step,
            DELETIONS,
            !is_last || self.is_complete(key, stamp, false),
            "began the second round for the tombstone of key {key} before all nodes had confirmed the first"
        );
        self.judge_id(id);
        self.process.rounds.insert(key, Round { id, stamp, is_last, confirmed: NodeSet::default() });
    }

    pub fn receive_confirmation(&mut self, from: NodeId, id: u64) -> Input {
        if let Some(round) = self.process.rounds.values_mut().find(|round| round.id == id) {
            round.confirmed.insert(from);
        }
        Input::Other
    }

    pub fn judge_confirmation(&mut self, key: u32, stamp: Stamp, is_last: bool, promise: &mut Promise) {
        let written = &self.process.written;
        promise.relies_on(written.last, "its earlier records");

        let lacks_it = match self.version(key) {
            Some(version) => version.stamp() < Some(stamp),
            None => self.is_replica(self.step.host.me, key),
        };
        let obstacles = [
            (lacks_it, "it does not hold it"),
            (written.hints_of(key).any(|hint| hint.version.stamp() < Some(stamp)), "it keeps an older hint"),
            (self.server.operations.values().any(|open| open.operation.key() == key), "it has an open operation on it"),
            (written.view.next.is_some(), "the ring is changing"),
            (is_last && !written.has_new_epoch, "it has not recorded the end of its epoch"),
        ];
        if let Some((_, obstacle)) = obstacles.iter().find(|(exists, _)| *exists) {
            self.step
                .breaks(&DELETIONS, format_args!("agreed to collect the tombstone of key {key}, although {obstacle}"));
        }
    }

    pub fn judge_end_of_rounds(&mut self, key: u32, stamp: Stamp) {
        require!(
            self.step,
            DELETIONS,
            self.is_complete(key, stamp, true),
            "collected the tombstone of key {key} before all nodes had confirmed it twice"
        );
    }

    pub fn judge_removal(&mut self, key: u32, input: &Input) {
        let me = self.step.host.me;
        if !self.is_replica(me, key) {
            return;
        }
        let Some(&Version::Register { stamp, is_tombstone: true }) = self.version(key) else {
            return self.step.breaks(&TRANSFERS, format_args!("dropped key {key}, of which it is a replica"));
        };

        if !matches!(*input, Input::Forget(told, of) if (told, of) == (key, stamp)) {
            self.judge_end_of_rounds(key, stamp);
        }

        // A power failure may keep this record and lose all later ones.
        let recorded = &self.process.written.epochs;
        let mut others = (0..self.step.host.nodes()).filter(|node| *node != me);
        require!(
            self.step,
            DELETIONS,
            recorded.collected() >= stamp.time && others.all(|node| recorded.of(node) == self.server.epochs.of(node)),
            "removed the tombstone of key {key} before it had recorded the epochs that void older messages"
        );
        self.cluster.collected.insert((me, key), stamp);
    }

    pub fn judge_revival(&mut self, key: u32, stamp: Stamp) {
        // By the stamps of other modes, a new write may be older than a collected tombstone.
        if self.cluster.system.settings.stamps == Stamps::Quorum
            && let Some(deleted) = self.cluster.collected.get(&(self.step.host.me, key))
        {
            require!(
                self.step,
                DELETIONS,
                stamp >= *deleted,
                "stored version {} of key {key} after it had collected the later tombstone with version {}",
                stamp.time,
                deleted.time
            );
        }
    }
}
