//! The table for systems that order writes by stamps: how often each clock is wrong, and what that loses.

use super::{cell, median};
use crate::comparison::table::Table;
use crate::comparison::{MeasuredMode, Study};
use crate::text::{grouped, listed, visible};

const COLUMNS: [(&str, &str, &str); 5] = [
    ("pairs of", "writes", "pairs"),
    ("effect ordered", "before cause", "pairs-effect-first"),
    ("later write", "ordered first", "pairs-later-first"),
    ("not", "ordered", "pairs-undecided"),
    ("lost to an", "older write", "older-writes-won"),
];

pub(super) fn table<'a>(study: &Study, modes: &[&'a MeasuredMode]) -> Table<'a> {
    let mut table = Table::new(study, "Clocks", modes);
    for (above, below, figure) in COLUMNS {
        table.add_wrapped([above, below], &|mode| cell(mode, figure));
    }
    Table {
        result: Some(losses(modes)),
        note: "In each plan, one machine's clock is ahead and another one runs slow. Each pair consists of an earlier and \
               a later write, by the true time. Numbers are medians over the plans, in the worst case.",
        ..table
    }
}

/// Says which clocks show that a lost write conflicted with the other one.
fn losses(modes: &[&MeasuredMode]) -> String {
    let noticed = |mode: &&MeasuredMode| median(mode, "older-writes-won-noticed");
    let (knowing, others): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) = modes.iter().partition(|mode| noticed(mode) > 0);
    let names = |modes: &[&MeasuredMode]| listed(&modes.iter().map(|mode| visible(&mode.mode)).collect::<Vec<_>>());
    match (&knowing[..], &others[..]) {
        ([], _) => "No clock shows which of the lost writes were in conflict".to_owned(),
        (knowing, []) => format!("{} shows which of the lost writes were in conflict", names(knowing)),
        (knowing, others) => {
            let noticed = grouped(knowing.iter().map(noticed).sum());
            format!(
                "{} shows {noticed} of its lost writes as conflicts; {} lose them silently",
                names(knowing),
                names(others)
            )
        }
    }
}
