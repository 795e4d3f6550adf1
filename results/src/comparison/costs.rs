//! The table of costs: messages, bytes, syncs and copies, and the faulty nodes that a mode tolerates for them.

use super::cell::{Cell, DASH};
use super::table::{NO_TOPIC, Table};
use super::{MeasuredMode, Report, Section, distinct};

impl Report<'_> {
    pub(super) fn costs<'a>(&self, modes: &[&'a MeasuredMode]) -> Table<'a> {
        let mut table = self.main_costs(modes);
        table.add(NO_TOPIC, "idle", "messages/s", &|mode| traffic(mode, mode.idle_messages_per_second));
        table.add_measured("", "copies", &|mode| Cell::value(mode.copies.map(|copies| copies as f64)));
        table.add_measured("client", "waits, ms", &|mode| Cell::value(mode.client_waits_ms));
        table
    }

    /// Returns the costs if several systems agree on a log, because they differ in little else.
    pub(super) fn agreement<'a>(&self, modes: &[&'a MeasuredMode]) -> Option<Table<'a>> {
        let all_agree = self.modes.iter().all(|mode| self.is_in(mode, Section::Agreement));
        let systems = distinct(self.modes.iter().map(|mode| &mode.system));
        (systems.len() > 1 && all_agree).then(|| self.main_costs(modes))
    }

    fn main_costs<'a>(&self, modes: &[&'a MeasuredMode]) -> Table<'a> {
        let mut table = Table::new(self, "Costs", modes);
        table.add(NO_TOPIC, "per request", "messages", &|mode| traffic(mode, mode.added_messages_per_operation));
        table.add(NO_TOPIC, "per request", "bytes", &|mode| traffic(mode, mode.bytes_per_operation));
        table.add(NO_TOPIC, "per request", "syncs", &|mode| traffic(mode, mode.syncs_per_operation));
        table.add_measured("", "tolerates", &|mode| {
            let nodes = |name: &str, state: &str| mode.figures.get(name).map(|nodes| format!("{nodes} {state}"));
            let nodes = nodes("stopped-nodes-endured", "down").or_else(|| nodes("lying-nodes-endured", "lying"));
            Cell::text(nodes.unwrap_or(DASH.to_owned()))
        });
        table
    }
}

/// Only the simulation counts messages and syncs.
fn traffic(mode: &MeasuredMode, amount: f64) -> Cell {
    Cell::value((!mode.is_real).then_some(amount))
}
