//! Turns the requests of a load into orders, and reads of recent orders.

use shakedown_workloads::SagaOperation;
use shakedown_workloads::saga::Step;

/// The card of every tenth order is declined, after its goods were reserved.
const DECLINED: usize = 10;
/// No load reaches an order with this number, and neither do the probes after it.
const FIRST_ITEM: u32 = 1 << 28;

/// The orders so far. Their numbers decide their shards, so each gets one that puts its first step beside its item.
pub(crate) struct Orders {
    placed: Vec<u32>,
    /// For each remainder modulo the number of shards, the next order that has it.
    next_by_remainder: Vec<u32>,
}

impl Orders {
    pub(crate) fn new(shards: usize) -> Orders {
        Orders { placed: Vec::new(), next_by_remainder: (0..shards as u32).collect() }
    }

    /// Places an order for the item of this rank.
    pub(crate) fn place(&mut self, rank: usize) -> SagaOperation {
        let shards = self.next_by_remainder.len();
        let next = &mut self.next_by_remainder[rank % shards];
        let order = *next;
        *next += shards as u32;
        self.placed.push(order);

        let item = FIRST_ITEM.next_multiple_of(shards as u32) + rank as u32;
        let refused = self.placed.len().is_multiple_of(DECLINED).then_some(Step::Charge);
        SagaOperation::Place { order, refused, item: Some(item) }
    }

    /// Reads the order after which `age` others were placed.
    pub(crate) fn look(&self, age: usize) -> SagaOperation {
        let order = self.placed.get(self.placed.len().saturating_sub(1 + age));
        SagaOperation::Look { order: order.copied().unwrap_or(0), last: false }
    }

    /// A number above those of all orders.
    pub(crate) fn limit(&self) -> u32 {
        self.placed.iter().max().map_or(1, |order| order + 1)
    }
}

#[cfg(test)]
mod tests {
    use shakedown_systems::transactions::saga::node::number_of_host;
    use shakedown_systems::transactions::two_phase_commit::shard_of;
    use shakedown_workloads::txn::{Next, Program};

    use super::*;

    #[test]
    fn both_designs_use_the_same_shards_and_reserve_at_that_of_the_item() {
        for nodes in 1..=9 {
            let mut orders = Orders::new(nodes.into());
            for rank in [4, 4, 0, 17, 4, 3] {
                let place = orders.place(rank);
                let SagaOperation::Place { order, .. } = place else { panic!("{place:?}") };
                let Next::Steps(steps) = place.next(&[]) else { panic!("{place:?} has no steps") };

                let of_transaction: Vec<u8> = steps.iter().map(|step| shard_of(step.key(), nodes)).collect();
                let [reserve, charge, ship] = Step::ALL.map(|step| number_of_host(nodes, order, step));
                assert_eq!(of_transaction, [reserve, reserve, charge, ship], "{nodes} nodes, with the stock first");
            }
        }
    }
}
