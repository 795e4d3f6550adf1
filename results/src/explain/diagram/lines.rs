//! The diagram as text for the terminal.
//!
//! ```text
//!   0.300 s  fault            partition n2 | the others (until 0.677)
//!   0.310 s  n2 -x n1 n3      Append term=1 (lost, ×34 until 0.670)
//!   0.676 s  n2 -> process 3  B WRONG ok: read 1=nil (leader, term 1)
//! ```

use super::view::{View, columns, fitted};
use super::{Diagram, Kind, Row};
use crate::text::seconds;

const LINES: usize = 12;
const WIDTH: usize = 78;
/// The most columns for the sender and the receivers.
const ROUTE: usize = 22;

pub fn lines(diagram: &Diagram) -> Vec<String> {
    let all = View::of(diagram, LINES);
    let view = if all.left_out().is_some() { View::of(diagram, LINES - 1) } else { all };
    let widest = |text: fn(&Row) -> String| view.rows.iter().map(|row| columns(&text(row))).max().unwrap_or_default();
    let (time_width, route_width) = (widest(|row| seconds(row.at)), widest(Row::route).min(ROUTE));
    let line = |row: &&Row| {
        let route = fitted(&row.route(), route_width);
        let padding = " ".repeat(route_width - columns(&route));
        let start = format!("{:>time_width$} s  {route}{padding}  ", seconds(row.at));
        let label = label(diagram, row, WIDTH.saturating_sub(columns(&start)));
        fitted((start + &label).trim_end(), WIDTH)
    };
    let left_out = view.left_out().map(|left_out| fitted(&format!("not shown: {left_out}"), WIDTH));
    view.rows.iter().map(line).chain(left_out).collect()
}

fn label(diagram: &Diagram, row: &Row, width: usize) -> String {
    let is_operation = matches!(row.kind, Kind::Invocation | Kind::Completion);
    let letter = if row.letter.is_empty() { String::new() } else { format!("[{}]", row.letter) };
    let parts: [&str; 3] = match row.kind {
        _ if is_operation => [&row.letter, if row.is_wrong { "WRONG" } else { "" }, &row.title],
        Kind::Failure => ["FAILED:", &row.title, ""],
        Kind::Log => ["log:", &row.text, ""],
        _ => [&letter, &row.title, &row.text],
    };
    let words = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
    let remark = answering_role(diagram, row).filter(|role| columns(&words) + columns(role) + 3 <= width);
    let remark = remark.unwrap_or_else(|| row.remark());
    let ending = [row.result(width / 3), if remark.is_empty() { remark } else { format!("({remark})") }];
    let ending: String = ending.iter().filter(|part| !part.is_empty()).flat_map(|part| [" ", part]).collect();
    fitted(&words, width.saturating_sub(columns(&ending))) + &ending
}

/// Returns the role of the node that answered an operation. The page shows it on the lane.
fn answering_role(diagram: &Diagram, row: &Row) -> Option<String> {
    let node = &row.arrows.first().filter(|_| row.kind == Kind::Completion)?.from;
    let state = diagram.lanes.iter().find(|lane| lane.name == *node)?.state_at(row.at)?;
    (!state.words.is_empty()).then(|| state.words.clone())
}
