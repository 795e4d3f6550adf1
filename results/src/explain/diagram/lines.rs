//! The moments and the steps as text for the terminal. Steps look like this:
//!
//! ```text
//!   0.300 s  fault            partition n2 | the others (until 0.677)
//!   0.310 s  n2 -x n1 n3      Append term=1 (lost, ×34 until 0.670)
//!   0.676 s  n2 -> client 3  B WRONG ok: read 1=nil
//! ```

use super::view::{View, columns, fitted};
use super::{Diagram, Kind, Listing, Moment, Outline, Row};
use crate::text::{seconds, visible};

/// The number of rows of a story that the terminal shows with `--verbose`.
const LINES: usize = 12;
/// The most rows in the terminal for a run of simulated programs that is short enough to be shown whole.
const MAX_ESSENTIAL: usize = 48;
const MAIN_STEPS: usize = 3;
const WIDTH: usize = 78;
/// The most columns for the sender and the receivers. A longer route gets a line of its own.
const ROUTE: usize = 22;
/// The most lines for an essential row.
const WRAPPED: usize = 4;
const QUOTED: &str = "  | ";

pub(crate) fn lines(diagram: &Diagram) -> Vec<String> {
    let view = match diagram.essential {
        Some(essential) => View::new(diagram, essential.clamp(LINES, MAX_ESSENTIAL)),
        None if View::new(diagram, LINES).left_out().is_some() => View::new(diagram, LINES - 1),
        None => View::new(diagram, LINES),
    };

    let mut lines = rows(&view);
    lines.extend(view.left_out().map(|left_out| fitted(&format!("not shown: {left_out}"), WIDTH)));
    lines.extend(diagram.listings.iter().flat_map(listing));
    lines
}

/// The numbered moments, and the listings. No text of theirs is cut.
pub(crate) fn outline(outline: &Outline, listings: &[Listing]) -> Vec<String> {
    let time_width = outline.moments().iter().map(|moment| moment.time().len()).max().unwrap_or_default();

    let mut lines = Vec::new();
    for (moment, number) in outline.moments().iter().zip(1..) {
        let mut start = format!("{number:>2}  {:>time_width$} s  ", moment.time());
        for line in moment_lines(moment) {
            lines.extend(wrapped(&start, &line, WIDTH, usize::MAX));
            start = " ".repeat(start.len());
        }
        add_mark(&mut lines, moment.mark());
    }

    lines.extend(outline.left_out().map(|left_out| format!("    not shown: {left_out}")));
    lines.extend(listings.iter().flat_map(listing));
    lines
}

/// A wrong step names its place in the code, unless its text does.
fn moment_lines(moment: &Moment) -> Vec<String> {
    let mut lines = moment.lines();
    let place = moment.place();
    if let Some(last) = lines.last_mut().filter(|last| moment.is_wrong_step() && !last.contains(&place)) {
        *last += &format!(" ({place})");
    }
    lines
}

/// Puts a word at the right edge of the last line, or below it.
fn add_mark(lines: &mut Vec<String>, mark: &str) {
    match lines.last_mut() {
        _ if mark.is_empty() => {}
        Some(last) if columns(last) + 2 + mark.len() <= WIDTH => *last += &format!("{mark:>0$}", WIDTH - columns(last)),
        _ => lines.push(format!("{mark:>WIDTH$}")),
    }
}

fn listing(listing: &Listing) -> Vec<String> {
    let mut lines = vec![String::new()];
    lines.extend(wrapped("", &format!("{}:", listing.heading()), WIDTH, usize::MAX));
    lines.extend(listing.chosen_lines().iter().flat_map(|line| wrapped(QUOTED, line, WIDTH, usize::MAX)));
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
        let route = row.route();
        let time = format!("{:>time_width$} s  ", seconds(row.at));
        let start = if columns(&route) > route_width {
            lines.extend(wrapped(&time, &route, WIDTH, WRAPPED));
            " ".repeat(time.len() + route_width + 2)
        } else {
            format!("{time}{route}{}  ", " ".repeat(route_width - columns(&route)))
        };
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
fn packed(parts: &[String], width: usize, most: usize) -> Vec<String> {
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
    // No character is narrower than a column, so only the start of a long text needs measuring.
    let is_too_long = |text: &str| text.chars().nth(room).is_some() || columns(text) > room;
    while lines.len() + 1 < most && is_too_long(rest) {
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

/// The words of a row, its result and its remark. The words are shortened to fit `width` columns.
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
    let source_line = row.decided_at(1);
    // The source line is added only if it fits, with 5 columns for ` (`, `, ` and `)`.
    if !source_line.is_empty() && columns(&words) + columns(&remark) + columns(&source_line) + 5 <= width {
        remark = if remark.is_empty() { source_line } else { format!("{remark}, {source_line}") };
    }

    let ending = [row.result(width / 3), if remark.is_empty() { remark } else { format!("({remark})") }];
    let ending: String = ending.iter().filter(|part| !part.is_empty()).flat_map(|part| [" ", part]).collect();
    fitted(&words, width.saturating_sub(columns(&ending))) + &ending
}
