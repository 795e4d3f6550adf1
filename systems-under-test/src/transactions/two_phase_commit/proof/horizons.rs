//! The transactions that their coordinators have reported as ended everywhere. Only these may be forgotten.

use rustc_hash::FxHashMap;

use crate::transactions::two_phase_commit::message::{Epoch, Horizon, NodeId, TransactionId};

#[derive(Clone, Default)]
pub struct Reported {
    /// For each coordinator, the epoch before which all transactions have ended.
    epochs: FxHashMap<NodeId, Epoch>,
    /// For each of its epochs, the number below which they have.
    numbers: FxHashMap<(NodeId, Epoch), u32>,
}

impl Reported {
    pub fn add(&mut self, coordinator: NodeId, horizon: Horizon) {
        let epoch = self.epochs.entry(coordinator).or_default();
        *epoch = horizon.settled.max(*epoch);

        let number = self.numbers.entry((coordinator, horizon.epoch)).or_default();
        *number = horizon.number.max(*number);
    }

    pub fn includes(&self, id: TransactionId) -> bool {
        self.epochs.get(&id.coordinator) > Some(&id.epoch)
            || self.numbers.get(&(id.coordinator, id.epoch)) > Some(&id.number)
    }
}
