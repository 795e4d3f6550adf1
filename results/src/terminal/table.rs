//! The table of a campaign.

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Table, presets};
use shakedown_checkers::sorting::SharedSort;

use crate::record::tally::{Group, Tally};
use crate::record::{ONLY_MODE, VerdictWord};
use crate::visible;

/// The width of tables that aren't written to a terminal.
const WIDTH: u16 = 150;
/// The width from which a table shows all columns.
const WIDE: u16 = 100;

/// The number of anomalies named in a row of the table.
const SEEN: usize = 2;

/// Returns the table of a campaign, with a row for each system, mode and workload.
pub fn table(tally: &Tally) -> String {
    table_in(tally, Table::new().width().unwrap_or(WIDTH))
}

/// Narrow tables omit the claims and the other anomalies, which the HTML page shows.
fn table_in(tally: &Tally, columns: u16) -> String {
    let mut rows: Vec<(String, Group<'_>)> = Vec::new();
    for (record, runs) in tally.weighted() {
        let key = format!("{}\0{}\0{}\0{:?}", record.system, record.mode, record.workload, record.defect);
        match rows.iter_mut().find(|(known, _)| *known == key) {
            Some((_, group)) => group.0.push((record, runs)),
            None => rows.push((key, Group(vec![(record, runs)]))),
        }
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(columns);
    let is_wide = columns >= WIDE;
    let shown = |cells: [String; 9]| {
        cells.into_iter().enumerate().filter(move |(at, _)| is_wide || !matches!(at, 2 | 7)).map(|(_, cell)| cell)
    };
    let names = ["mode", "workload", "guarantees", "seeds", "held", "broken", "undecided", "seen", "reach"];
    table.set_header(shown(names.map(str::to_owned)));
    for (_, group) in rows {
        let first = group.first();
        let count = |word: VerdictWord| group.with_verdict(word).to_string();
        let claims: Vec<&str> = first.claims.iter().map(|claim| claim.claim.as_str()).collect();
        let reached = tally.reach_like(first).filter(|reached| reached.runs > 0).count();
        let reach = format!("{reached}/{}", first.reach.len());
        let between = if is_wide { "/" } else { "/\n" };
        table.add_row(shown([
            if first.mode == ONLY_MODE {
                visible(&first.system)
            } else {
                format!("{}{between}{}", visible(&first.system), visible(&first.mode))
            },
            visible(&first.workload),
            visible(&claims.join(", ")),
            group.runs().to_string(),
            count(VerdictWord::Valid),
            count(VerdictWord::Invalid),
            count(VerdictWord::Unknown),
            visible(&seen(&group)),
            reach,
        ]));
    }
    for (at, name) in shown(names.map(str::to_owned)).enumerate() {
        let Some(column) = table.column_mut(at) else { continue };
        column.set_padding((0, if is_wide { 2 } else { 1 }));
        match name.as_str() {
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
    use crate::RunRecord;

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
