//! The table for systems whose nodes all accept writes: how each mode resolves conflicts, and whether it keeps causality.

use crate::comparison::cell::{Cell, DASH};
use crate::comparison::table::{NO_TOPIC, Table};
use crate::comparison::{GuaranteeRecord, MeasuredMode, Study};

/// The figures that say how conflicts were resolved, with the word for each.
const RESOLVED: [(&str, &str); 3] =
    [("conflicts-overwritten", "overwritten"), ("conflicts-merged", "merged"), ("conflicts-refused", "refused")];

pub(super) fn table<'a>(study: &Study, modes: &[&'a MeasuredMode]) -> Table<'a> {
    let mut table = Table::new(study, "Conflicts", modes);
    let convergence =
        |mode: &MeasuredMode| Cell::text(mode.guarantee("causal-convergence").map_or(DASH, GuaranteeRecord::state));
    if modes.iter().any(|mode| !convergence(mode).is_dash()) {
        table.add_wrapped(["causal-", "convergence"], &convergence);
    }
    table.add(NO_TOPIC, "", "conflicts", &|mode| {
        let resolved = RESOLVED.iter().find(|(figure, _)| mode.figures.contains_key(*figure));
        let cell = super::cell(mode, "conflicts");
        Cell { text: format!("{} {}", cell.text, resolved.map_or("", |(_, word)| word)), ..cell }
    });
    Table {
        note: "A conflict is a pair of writes of one key, neither of which had seen the other. The number is the median \
               over the plans, in the worst case.",
        ..table
    }
}
