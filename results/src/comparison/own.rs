//! The tables of systems whose modes differ in something that others don't have, such as a lock or a failover.

mod clocks;
mod conflicts;
mod failovers;
mod holders;
mod orders;

pub use orders::OrderCounts;

use shakedown_checkers::measure::{Measure, Unit};

use super::cell::Cell;
use super::table::Table;
use super::{MeasuredMode, ModeRecord, Report, Section, Study};

type Tabulate = for<'a> fn(&Study, &[&'a MeasuredMode]) -> Table<'a>;

const TABLES: [(Section, Tabulate); 5] = [
    (Section::Orders, orders::table),
    (Section::Holders, holders::table),
    (Section::Failovers, failovers::table),
    (Section::Conflicts, conflicts::table),
    (Section::Clocks, clocks::table),
];

impl Report<'_> {
    /// Returns the tables for those of the modes that have one.
    pub(super) fn own_tables<'a>(&self, modes: &[&'a MeasuredMode]) -> Vec<Table<'a>> {
        let mut tables = Vec::new();
        for (section, tabulate) in TABLES {
            let modes: Vec<&MeasuredMode> = modes.iter().copied().filter(|mode| self.is_in(mode, section)).collect();
            if !modes.is_empty() {
                tables.push(tabulate(self, &modes));
            }
        }
        tables
    }
}

/// Returns the median of one of the system's own measurements.
fn median(mode: &ModeRecord, name: &str) -> u64 {
    mode.figures.get(name).copied().unwrap_or(0)
}

/// Shows such a median, in milliseconds if it is a time. The page adds the greatest value of any plan.
fn cell(mode: &ModeRecord, name: &str) -> Cell {
    let divisor = if Measure::from_figure(name).unit == Unit::Nanoseconds { 1e6 } else { 1.0 };
    let [median, most] = [median(mode, name), mode.most.get(name).copied().unwrap_or(0)];
    let shown = |value: u64| Cell::value(Some(value as f64 / divisor));
    Cell { range: if most > median { format!("up to {}", shown(most).text) } else { String::new() }, ..shown(median) }
}
