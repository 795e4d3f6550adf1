//! The diagram as text for the terminal.
//!
//! ```text
//!   0.300 s  fault            partition n2 | the others (until 0.677)
//!   0.310 s  n2 -x n1 n3      Append term=1 (lost, ×34 until 0.670)
//!   0.676 s  n2 -> process 3  B WRONG ok: read 1=nil
//! ```

use super::view::{View, columns, fitted};
use super::{Diagram, Kind, Row};
use crate::text::{seconds, visible};

const LINES: usize = 12;
const MOST_ESSENTIAL: usize = 48;
const MAIN_STEPS: usize = 3;
const WIDTH: usize = 78;
/// The most columns for the sender and the receivers.
const ROUTE: usize = 22;
/// The most lines for an essential row, and for a line of a listing.
const WRAPPED: usize = 4;
const QUOTED: &str = "  | ";

pub fn lines(diagram: &Diagram) -> Vec<String> {
    let view = match diagram.essential {
        Some(essential) => View::of(diagram, essential.clamp(LINES, MOST_ESSENTIAL)),
        None if View::of(diagram, LINES).left_out().is_some() => View::of(diagram, LINES - 1),
        None => View::of(diagram, LINES),
    };

    let mut lines = rows(&view);
    lines.extend(view.left_out().map(|left_out| fitted(&format!("not shown: {left_out}"), WIDTH)));
    for listing in &diagram.listings {
        lines.push(String::new());
        lines.extend(wrapped("", &format!("{}:", listing.heading()), WIDTH, WRAPPED));

        let chosen = listing.marked_lines().into_iter().filter(|(_, is_chosen)| *is_chosen);
        lines.extend(chosen.flat_map(|(line, _)| wrapped(QUOTED, &line, WIDTH, WRAPPED)));
    }
    lines
}

fn rows(view: &View<'_>) -> Vec<String> {
    let widest = |text: fn(&Row) -> String| view.rows.iter().map(|row| columns(&text(row))).max().unwrap_or_default();
    let time_width = widest(|row| seconds(row.at));
    let route_width = widest(Row::route).min(ROUTE);

    let mut main = Vec::from_iter(view.rows.iter().filter(|row| row.kind == Kind::Step).map(|row| row.rank));
    main.sort_unstable();
    main.truncate(MAIN_STEPS);

    let mut lines = Vec::new();
    for row in &view.rows {
        let route = fitted(&row.route(), route_width);
        let padding = " ".repeat(route_width - columns(&route));
        let start = format!("{:>time_width$} s  {route}{padding}  ", seconds(row.at));
        let room = WIDTH.saturating_sub(columns(&start));

        if view.diagram.essential.is_some()
            || main.contains(&row.rank)
            || row.kind == Kind::Event && view.diagram.has_steps()
        {
            lines.extend(wrapped(&start, &label(row, WRAPPED * room * 5 / 6), WIDTH, 2 * WRAPPED));
        } else {
            lines.push(fitted((start + &label(row, room)).trim_end(), WIDTH));
        }
        lines.extend(effects(row, &" ".repeat(time_width + 6), main.contains(&row.rank)));
    }
    lines
}

/// The lines below a step. The most relevant rows get more of them.
fn effects(row: &Row, indent: &str, is_main: bool) -> Vec<String> {
    let room = WIDTH.saturating_sub(indent.len());
    let most = if is_main { 3 } else { 1 };
    let changes = packed(&row.changes, room, most + usize::from(row.outputs.is_empty()));
    let lines = [changes, packed(&row.outputs, room, most)].concat();
    lines.into_iter().map(|line| format!("{indent}{line}")).collect()
}

/// Fills about `most` lines with whole parts, and counts the others.
pub fn packed(parts: &[String], width: usize, most: usize) -> Vec<String> {
    let room = width.saturating_sub(" (+99)".len());
    let mut lines: Vec<String> = Vec::new();
    for (nth, part) in parts.iter().map(|part| visible(part)).enumerate() {
        let is_full = lines.len() >= most;
        match lines.last_mut() {
            Some(line) if columns(line) + 2 + columns(&part) <= room => *line += &format!("; {part}"),
            Some(line) if is_full => {
                *line += &format!(" (+{})", parts.len() - nth);
                break;
            }
            _ => lines.extend(wrapped("", &fitted(&part, most * room), room, WRAPPED)),
        }
    }
    lines
}

/// Breaks a text between its words, or else within one. Further lines begin below its first letter.
fn wrapped(start: &str, text: &str, width: usize, most: usize) -> Vec<String> {
    let room = width.saturating_sub(columns(start));
    let mut start = fitted(start, width);
    let mut rest = text.trim_end();

    let mut lines = Vec::new();
    while lines.len() + 1 < most && columns(rest) > room {
        let ends = rest.char_indices().map(|(at, _)| at);
        let end = ends.take_while(|at| columns(&rest[..*at]) <= room).last().unwrap_or(0);
        let (line, next) = rest.split_at(rest[..end].rfind(' ').filter(|space| *space > end / 3).unwrap_or(end));

        lines.push(format!("{start}{line}"));
        start = if start == QUOTED { start } else { " ".repeat(columns(&start)) };
        rest = next.trim_start();
    }
    lines.push(format!("{start}{}", fitted(rest, room)).trim_end().to_owned());
    lines
}

fn label(row: &Row, width: usize) -> String {
    let is_operation = matches!(row.kind, Kind::Invocation | Kind::Completion);
    let letter = if row.letter.is_empty() { String::new() } else { format!("[{}]", row.letter) };
    let parts: [&str; 3] = match row.kind {
        _ if is_operation => [&row.letter, if row.is_wrong { "WRONG" } else { "" }, &row.title],
        Kind::Failure => ["FAILED:", &row.title, ""],
        Kind::Log => ["log:", &row.text, ""],
        _ => [&letter, &row.title, &row.text],
    };
    let words = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
    let mut remark = row.remark_within(&words, &row.result(width / 3), width.saturating_sub("  ()".len()));
    let line = row.decided_at(1);
    if !line.is_empty() && columns(&words) + columns(&remark) + columns(&line) + 5 <= width {
        remark = if remark.is_empty() { line } else { format!("{remark}, {line}") };
    }
    let ending = [row.result(width / 3), if remark.is_empty() { remark } else { format!("({remark})") }];
    let ending: String = ending.iter().filter(|part| !part.is_empty()).flat_map(|part| [" ", part]).collect();
    fitted(&words, width.saturating_sub(columns(&ending))) + &ending
}
