//! The table for orders, which sagas and two-phase commit both carry out: blocking, compensations and half-done states.

use serde::{Deserialize, Serialize};

use crate::comparison::cell::Cell;
use crate::comparison::table::Table;
use crate::comparison::{Figure, MeasuredMode, ModeRecord, Study};
use crate::text::listed;

/// The orders and their answered reads in all plans without a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OrderCounts {
    pub orders: u64,
    pub compensated: u64,
    /// The orders whose card is not declined.
    pub payable: u64,
    /// Those of them that were given up, or whose outcome the client never learnt.
    pub not_done: u64,
    pub reads: u64,
    pub half_done: u64,
}

impl ModeRecord {
    /// Returns `None` for another workload than orders.
    pub(in crate::comparison) fn shows_half_done_orders(&self) -> Option<bool> {
        self.orders.map(|orders| orders.half_done > 0)
    }
}

/// `counts` returns a part and its whole.
fn share(mode: &ModeRecord, counts: fn(OrderCounts) -> [u64; 2]) -> Cell {
    let [part, whole] = counts(mode.orders.unwrap_or_default());
    Cell::percent(Figure::from_values((whole > 0).then(|| part as f64 / whole as f64)))
}

pub(super) fn table<'a>(study: &Study, modes: &[&'a MeasuredMode]) -> Table<'a> {
    let mut table = Table::new(study, "Orders", modes);
    table.add_wrapped(["not", "done, %"], &|mode| share(mode, |all| [all.not_done, all.payable]));
    table.add_wrapped(["p99 if", "done, ms"], &|mode| {
        // The few popular items do not move the median.
        let tail = mode.situations.first().and_then(|calm| calm.all.writes.p99_ms);
        Cell { wide_range: None, ..Cell::latency(tail) }
    });
    table.add_wrapped(["coordinator dies:", "locks held, s"], &|mode| match study.blocks(mode) {
        Some(false) if mode.coordinator_blocks_ms.is_none() => Cell::text("no locks"),
        _ => Cell::seconds(mode.coordinator_blocks_ms),
    });
    table.add_wrapped(["compensated", "orders, %"], &|mode| share(mode, |all| [all.compensated, all.orders]));
    table.add_wrapped(["reads of half-", "done orders, %"], &|mode| share(mode, |all| [all.half_done, all.reads]));

    let exposed = modes.iter().filter(|mode| mode.shows_half_done_orders() == Some(true));
    let exposed: Vec<String> = exposed.map(|mode| study.label(mode)).collect();
    Table {
        result: (!exposed.is_empty())
            .then(|| format!("No isolation in {}: clients saw half-done orders", listed(&exposed))),
        note: "Each order reserves, charges and ships on three shards, and every tenth card is declined. A saga then \
               compensates the reservation; a transaction aborts. Orders compete for items, which are the keys: a \
               transaction locks the stock until it ends. A saga takes no lock, and its cost of contention is not \
               modelled. It accepts an order once it is on the orchestrator's disk, and a transaction only when it is \
               done. Not done are the orders with a valid card that were given up or got no answer; the p99 leaves \
               them out. Each read asks for a recent order. The p99 and the shares are those without a failure.",
        ..table
    }
}
