//! The table for systems with a primary that fails over: how many writes each way to replicate loses, and may lose.

use crate::comparison::cell::Cell;
use crate::comparison::table::{NO_TOPIC, Table};
use crate::comparison::{MeasuredMode, Study};

pub(super) fn table<'a>(study: &Study, modes: &[&'a MeasuredMode]) -> Table<'a> {
    let mut table = Table::new(study, "Failovers", modes);
    // The median could hide rare losses.
    for (name, figure) in [("worst plan", "writes-lost"), ("promised limit", "writes-lost-allowed")] {
        table.add(NO_TOPIC, "writes lost by failovers", name, &|mode| {
            Cell::value(mode.most.get(figure).map(|most| *most as f64))
        });
    }
    Table {
        legend: vec![
            "Promised limit: the most acknowledged writes that a failover may lose under these plans".to_owned(),
        ],
        note: "With asynchronous replication, a mode may lose the writes of the last lease and 20 older ones; with \
               semi-synchronous replication, those that were acknowledged without a replica.",
        ..table
    }
}
