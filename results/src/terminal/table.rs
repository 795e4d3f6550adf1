//! The table of a campaign.

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Table, presets};
use shakedown_checkers::sorting::SharedSort;

use crate::record::tally::{Group, Tally};
use crate::record::{ONLY_MODE, RunRecord, VerdictWord};
use crate::visible;

/// The width of tables that aren't written to a terminal.
const WIDTH: u16 = 150;
/// The width from which a table shows all columns.
const WIDE: u16 = 100;

const HEADINGS: [&str; 9] = ["mode", "workload", "guarantees", "seeds", "held", "broken", "undecided", "seen", "reach"];

/// The number of anomalies named in a row of the table.
const SEEN: usize = 2;

/// Returns the table of a campaign, with a row for each system, mode and workload.
pub fn table(tally: &Tally) -> String {
    table_in(tally, Table::new().width().unwrap_or(WIDTH))
}

/// Narrow tables omit the claims and the other anomalies, which the HTML page shows.
fn table_in(tally: &Tally, columns: u16) -> String {
    let is_wide = columns >= WIDE;
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(columns);

    table.set_header(shown(HEADINGS, is_wide));
    for group in groups(tally) {
        table.add_row(shown(cells(tally, &group, is_wide), is_wide));
    }

    for (column, heading) in table.column_iter_mut().zip(shown(HEADINGS, is_wide)) {
        column.set_padding((0, if is_wide { 2 } else { 1 }));
        match heading {
            // Names may break after a hyphen, but not inside a word.
            "mode" | "workload" => _ = column.set_delimiter('-'),
            "guarantees" | "seen" => {}
            "reach" => _ = column.set_constraint(ColumnConstraint::ContentWidth),
            _ => {
                column.set_cell_alignment(CellAlignment::Right);
                column.set_constraint(ColumnConstraint::ContentWidth);
            }
        }
    }
    table.to_string()
}

fn shown<T>(cells: [T; HEADINGS.len()], is_wide: bool) -> impl Iterator<Item = T> {
    let cells = HEADINGS.into_iter().zip(cells);
    cells.filter(move |(heading, _)| is_wide || !matches!(*heading, "guarantees" | "seen")).map(|(_, cell)| cell)
}

/// Returns the runs of each row, in the order of their first appearance.
fn groups(tally: &Tally) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    for (record, runs) in tally.weighted() {
        match groups.iter_mut().find(|group| share_row(group.first(), record)) {
            Some(group) => group.0.push((record, runs)),
            None => groups.push(Group(vec![(record, runs)])),
        }
    }
    groups
}

fn share_row(one: &RunRecord, other: &RunRecord) -> bool {
    one.system == other.system && one.mode == other.mode && one.workload == other.workload && one.defect == other.defect
}

fn cells(tally: &Tally, group: &Group<'_>, is_wide: bool) -> [String; HEADINGS.len()] {
    let first = group.first();
    let mut mode = visible(&first.system);
    if first.mode != ONLY_MODE {
        mode += if is_wide { "/" } else { "/\n" };
        mode += &visible(&first.mode);
    }

    let claims: Vec<&str> = first.claims.iter().map(|claim| claim.claim.as_str()).collect();
    let reached = tally.reach_like(first).filter(|reached| reached.runs > 0).count();
    [
        mode,
        visible(&first.workload),
        visible(&claims.join(", ")),
        group.runs().to_string(),
        group.with_verdict(VerdictWord::Valid).to_string(),
        group.with_verdict(VerdictWord::Invalid).to_string(),
        group.with_verdict(VerdictWord::Unknown).to_string(),
        visible(&seen(group)),
        format!("{reached}/{}", first.reach.len()),
    ]
}

/// Returns the anomalies that the mode allows, with the number of runs that showed them.
fn seen(group: &Group<'_>) -> String {
    let mut names: Vec<(&str, usize)> = group.allowed().into_iter().collect();
    names.shared_sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
    let more = names.len().saturating_sub(SEEN);
    let mut shown: Vec<String> = names.into_iter().take(SEEN).map(|(name, runs)| format!("{name} {runs}")).collect();
    shown.extend((more > 0).then(|| format!("{more} more")));
    if shown.is_empty() { "–".to_owned() } else { shown.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(system: &str, mode: &str, workload: &str) -> RunRecord {
        let outcomes = r#"{"ok":90,"fail":3,"info":7}"#;
        let text = format!(
            r#"{{"schema":"shakedown/run/2","run":"r","system":"{system}","mode":"{mode}","workload":"{workload}","seed":1,"defect":null,"verdict":"valid",
            "claims":[{{"claim":"strict-serializable","verdict":"valid"}},{{"claim":"atomic-commitment","verdict":"valid"}}],"fingerprint":[],"anomalies":[],
            "operations":{outcomes},"faults":0,"recovered":true,"simulated_seconds":1.0,"seconds":1.0,"plan_hash":"","events_hash":"","directory":null,
            "undecided":null,"replay":"","nodes":[],"applied_faults":[],"phases":{{"healed":0,"recovered":null,"ended":0}},"reach":{{"elected":1}},
            "messages":{{"sent":0,"delivered":0,"lost":0}}}}"#
        );
        serde_json::from_str(&text).expect("it is a record")
    }

    #[test]
    fn the_table_fits_the_terminal_without_breaking_words() {
        let runs = [
            run("two-phase-commit", "presumed-abort-cooperative", "list-append"),
            run("quorum-cache", "near-cache-invalidate", "registers-with-deletes"),
        ];
        for columns in [60, 80, 100, 120] {
            let table = table_in(&runs.iter().cloned().collect(), columns);
            let widest = table.lines().map(|line| line.trim_end().chars().count()).max();
            assert!(widest <= Some(usize::from(columns)), "{columns}: {widest:?}\n{table}");
            for word in ["phase", "presumed", "cooperative", "invalidate", "deletes", "undecided"] {
                assert!(table.contains(word), "{columns}: {word} is broken\n{table}");
            }
        }
    }
}
