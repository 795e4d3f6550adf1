//! The transactions that their coordinators have reported as ended everywhere. Only these may be forgotten.

use std::ops::Range;

use rustc_hash::FxHashMap;

use super::Judge;
use super::lemmas::PRESUMPTION;
use crate::runtime::proof::require;
use crate::transactions::two_phase_commit::message::{Epoch, Horizon, NodeId, TransactionId};

/// The transactions that their coordinators have reported as ended everywhere.
#[derive(Clone, Default)]
pub(crate) struct EndedEverywhere {
    /// For each coordinator, the epoch before which all transactions have ended.
    epochs: FxHashMap<NodeId, Epoch>,
    /// For each of its epochs, the number below which they have.
    numbers: FxHashMap<(NodeId, Epoch), u32>,
}

impl EndedEverywhere {
    /// Adds the transactions that a coordinator reports as ended everywhere: all of its epochs before
    /// `horizon.settled`, and those of `horizon.epoch` below `horizon.number`.
    pub(crate) fn add(&mut self, coordinator: NodeId, horizon: Horizon) {
        let epoch = self.epochs.entry(coordinator).or_default();
        *epoch = horizon.settled.max(*epoch);

        let number = self.numbers.entry((coordinator, horizon.epoch)).or_default();
        *number = horizon.number.max(*number);
    }

    /// True if the transaction's coordinator has reported that it has ended everywhere.
    pub(crate) fn includes(&self, id: TransactionId) -> bool {
        if self.epochs.get(&id.coordinator).is_some_and(|settled| id.epoch < *settled) {
            return true;
        }
        self.numbers.get(&(id.coordinator, id.epoch)).is_some_and(|bound| id.number < *bound)
    }
}

impl Judge<'_, '_> {
    /// Judges a horizon that this coordinator sends: its claim that all its transactions below that bound have ended
    /// everywhere. Nodes then forget those transactions, so no shard may still need their outcomes.
    pub(crate) fn judge_horizon(&mut self, horizon: Horizon) {
        let host = self.step.host;
        self.cluster.ended_everywhere.add(host.me, horizon);

        for ids in covered_by(host.me, horizon) {
            // `in_doubt` is ordered by transaction and then by shard, so this range has all shards of these
            // transactions.
            for &(id, shard) in self.cluster.in_doubt.range((ids.start, NodeId::MIN)..(ids.end, NodeId::MIN)) {
                require!(
                    self.step,
                    PRESUMPTION,
                    self.may_stay_in_doubt(id, shard, horizon.epoch),
                    "reported that {id} had ended everywhere, while {} is in doubt",
                    host.name(shard)
                );
            }
        }
    }

    /// With its results, a shard reports that no transaction of the coordinator's epochs before `settled` is open there.
    /// Once all shards have, the outcomes of those transactions are forgotten.
    pub(crate) fn judge_settled_epochs(&mut self, coordinator: NodeId, settled: Epoch) {
        let first = TransactionId { coordinator, epoch: 0, number: 0 };
        if let Some((id, _)) =
            self.process.written.prepared.range(first..TransactionId { epoch: settled, ..first }).next()
        {
            let fact = format_args!("reported that the epoch of {id} had ended there, although it is in doubt");
            self.step.breaks(&PRESUMPTION, fact);
        }
    }

    /// True if no process coordinates the transaction any more: it was reported as ended, or its coordinator has restarted.
    pub(crate) fn is_past(&self, id: TransactionId) -> bool {
        self.cluster.epochs[usize::from(id.coordinator)] > id.epoch || self.cluster.ended_everywhere.includes(id)
    }

    /// True if a coordinator may report a transaction as ended, although a shard's records leave it in doubt.
    fn may_stay_in_doubt(&self, id: TransactionId, shard: NodeId, own_epoch: Epoch) -> bool {
        if self.server.coordinator.open.contains_key(&id) {
            return false;
        }

        // An earlier process has left this transaction without a record, so a shard that asks gets the presumed
        // outcome.
        if id.epoch < own_epoch && self.is_two_phase() {
            return true;
        }

        // The shard may have ended the transaction with the presumed outcome, or with a heuristic abort, and then lost
        // the unsynced record of that end in a crash.
        let is_commit = self.process.written.decided.get(&id).is_some_and(|decided| decided.is_commit);
        self.is_presumed(is_commit) || self.cluster.gave_up.contains(&(id, shard))
    }
}

/// The transactions that a coordinator's horizon reports as ended.
fn covered_by(coordinator: NodeId, horizon: Horizon) -> [Range<TransactionId>; 2] {
    let first = TransactionId { coordinator, epoch: 0, number: 0 };
    let of_settled_epochs = first..TransactionId { epoch: horizon.settled, ..first };

    let first_of_epoch = TransactionId { epoch: horizon.epoch, ..first };
    let of_current_epoch = first_of_epoch..TransactionId { number: horizon.number, ..first_of_epoch };

    [of_settled_epochs, of_current_epoch]
}
