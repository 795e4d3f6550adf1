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
    let (noticing, silent): (Vec<&MeasuredMode>, Vec<_>) = modes.iter().partition(|mode| noticed_losses(mode) > 0);
    if noticing.is_empty() {
        return "No clock shows which of the lost writes were in conflict".to_owned();
    }

    let (show, their) = if noticing.len() == 1 { ("shows", "its") } else { ("show", "their") };
    if silent.is_empty() {
        return format!("{} {show} which of the lost writes were in conflict", names(&noticing));
    }

    let noticed = grouped(noticing.iter().map(|mode| noticed_losses(mode)).sum());
    let lose = if silent.len() == 1 { "loses" } else { "lose" };
    format!(
        "{} {show} {noticed} of {their} lost writes as conflicts; {} {lose} them silently",
        names(&noticing),
        names(&silent)
    )
}

fn noticed_losses(mode: &MeasuredMode) -> u64 {
    median(mode, "older-writes-won-noticed")
}

fn names(modes: &[&MeasuredMode]) -> String {
    listed(&Vec::from_iter(modes.iter().map(|mode| visible(&mode.mode))))
}
