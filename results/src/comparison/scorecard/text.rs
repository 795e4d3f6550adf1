//! The main table in the terminal. Each mode has a line of figures, and one that says what the mode is.

use super::columns::Column;
use super::reading::Reading;
use super::{Row, Scorecard};
use crate::comparison::conditions::Conditions;
use crate::comparison::table::{side_by_side, widest};
use crate::comparison::text::WIDTH;
use crate::terminal::paragraph;
use crate::text::clipped;

const GAP: usize = 2;
const HEADING_LINES: usize = 3;

/// Marks a mean of plans that differ widely.
const ABOUT: &str = "~";

/// The lines of one column: those of the heading, then one for each row.
type Lines = Vec<String>;

impl Scorecard<'_> {
    /// Returns the table. To make it fit, first the guarantees and then the names move to the lines that say what the
    /// modes are. If that is not enough, the last columns continue in another block.
    pub(crate) fn text(&self, conditions: &Conditions) -> String {
        let names = left_aligned("mode", self.rows.iter().map(|row| row.name.clone()));
        let promises = left_aligned("guarantee", self.rows.iter().map(|row| conditions.promise(row.mode)));
        let figures: Vec<Lines> = self.columns.iter().map(lines_of).collect();

        let all = [vec![names.clone(), promises], figures.clone()].concat();
        if width(&all) <= WIDTH {
            return self.with_names_beside(&all, |row| row.mode.brief());
        }

        let describe = |row: &Row<'_>| match row.mode.brief().as_str() {
            "" => conditions.promise(row.mode),
            brief => format!("{}; {brief}", conditions.promise(row.mode)),
        };
        let without_promises = [vec![names.clone()], figures.clone()].concat();
        if width(&without_promises) <= WIDTH {
            return self.with_names_beside(&without_promises, describe);
        }

        let count = (1..=figures.len()).rfind(|count| GAP + width(&figures[..*count]) <= WIDTH);
        let Some(count) = count else { return self.with_names_beside(&without_promises, describe) };
        let (first, rest) = figures.split_at(count);
        let text = self.with_names_above(first, describe);
        if rest.is_empty() {
            text
        } else {
            format!("{text}\n\n{}", joined(side_by_side(&[&[names], rest].concat(), GAP)))
        }
    }

    /// Explains the signs in the text.
    pub(crate) fn footnotes(&self) -> Vec<String> {
        let mut footnotes = self.signs();
        if self.readings().any(|reading| reading.varies_widely) {
            footnotes.push(format!("{ABOUT} the mean of plans that differ widely"));
        }
        footnotes
    }

    fn with_names_beside(&self, columns: &[Lines], describe: impl Fn(&Row<'_>) -> String) -> String {
        let mut lines = side_by_side(columns, GAP);
        for (at, figures) in lines.split_off(HEADING_LINES).into_iter().enumerate() {
            let row = &self.rows[at];
            lines.push(figures);
            lines.extend(with_remarks(format!("  {}", describe(row)), &self.remarks(at), width(columns)));
            lines.extend(self.objections(at));
        }
        joined(lines)
    }

    fn with_names_above(&self, columns: &[Lines], describe: impl Fn(&Row<'_>) -> String) -> String {
        let mut lines: Vec<String> = side_by_side(columns, GAP).iter().map(|line| format!("  {line}")).collect();
        for (at, figures) in lines.split_off(HEADING_LINES).into_iter().enumerate() {
            let row = &self.rows[at];
            lines.push(clipped(&format!("{}: {}", row.name, describe(row)), WIDTH.max(row.name.len() + 1)));
            lines.push(figures);
            lines.extend(with_remarks(String::new(), &self.remarks(at), GAP + width(columns)));
            lines.extend(self.objections(at));
        }
        joined(lines)
    }

    fn remarks(&self, row: usize) -> String {
        let mut remarks = Vec::new();
        for column in &self.columns {
            let entry = column.entry(row);
            remarks.extend(entry.warning.iter().map(|warning| format!("{warning} ({})", column.circumstance)));
            remarks.extend(entry.remark.clone());
        }
        remarks.join("; ")
    }

    /// The lines on a mode's worse outages, on the failures that it does not survive, and on the guarantees that it lacks.
    fn objections(&self, at: usize) -> Vec<String> {
        let row = &self.rows[at];
        let worse = self.columns.iter().filter_map(|column| column.entry(at).worse.as_ref());
        let mut lines: Vec<String> = worse.map(|outage| format!("  longest outage: {outage}")).collect();

        for failure in &row.fatal_failures {
            let text = if failure.chars().count() + GAP <= WIDTH { failure.clone() } else { paragraph(failure) };
            lines.extend(text.lines().map(|line| format!("  {line}")));
        }

        lines.extend(row.objections.iter().map(|objection| format!("  ✗ {}", objection.text)));
        lines
    }
}

/// Aligns the remarks with the right edge of the table, on the line of the text if both fit.
fn with_remarks(text: String, remarks: &str, width: usize) -> Vec<String> {
    let text = clipped(&text, WIDTH);
    let room = width.saturating_sub(text.chars().count());
    if remarks.chars().count() + GAP <= room {
        vec![format!("{text}{remarks:>room$}")]
    } else if remarks.chars().count() <= WIDTH {
        vec![text, format!("{remarks:>width$}")]
    } else {
        vec![text, paragraph(remarks)]
    }
}

/// Joins the lines that are not blank.
fn joined(lines: Vec<String>) -> String {
    let lines: Vec<&str> = lines.iter().map(|line| line.trim_end()).filter(|line| !line.is_empty()).collect();
    lines.join("\n")
}

fn width(columns: &[Lines]) -> usize {
    columns.iter().map(|lines| widest(lines) + GAP).sum::<usize>().saturating_sub(GAP)
}

fn left_aligned(heading: &str, cells: impl Iterator<Item = String>) -> Lines {
    let mut lines = vec![String::new(); HEADING_LINES - 1];
    lines.push(heading.to_owned());
    lines.extend(cells);
    lines
}

fn right_aligned(lines: &[String]) -> Lines {
    let width = widest(lines);
    lines.iter().map(|line| format!("{line:>width$}")).collect()
}

fn lines_of(column: &Column) -> Lines {
    let labels: Vec<&String> = column.entries[0].readings.iter().map(|reading| &reading.label).collect();
    let has_labels = labels.iter().any(|label| !label.is_empty());

    let mut parts = Vec::new();
    for (at, label) in labels.into_iter().enumerate() {
        let mut lines = if has_labels { vec![label.clone()] } else { Vec::new() };
        lines.extend(column.entries.iter().map(|entry| shown(&entry.readings[at])));
        parts.push(right_aligned(&lines));
    }
    if parts.is_empty() {
        parts.push(vec![String::new(); column.entries.len()]);
    }

    let body = side_by_side(&parts, GAP);
    let heading = heading(column, widest(&body), HEADING_LINES - usize::from(has_labels));
    right_aligned(&[heading, body].concat())
}

fn shown(reading: &Reading) -> String {
    if reading.varies_widely { format!("{ABOUT}{}", reading.text) } else { reading.text.clone() }
}

/// Returns a heading of exactly `count` lines. A part of it that is wider than the figures is split if there is room.
fn heading(column: &Column, width: usize, count: usize) -> Lines {
    let mut lines = vec![column.quantity.clone()];
    if !column.circumstance.is_empty() {
        lines.push(format!("({})", column.circumstance));
    }

    if let Some((above, below)) = lines[lines.len() - 1].clone().rsplit_once(' ')
        && lines.len() < count
        && widest(&lines) > width
    {
        lines.pop();
        lines.extend([above.to_owned(), below.to_owned()]);
    }
    [vec![String::new(); count - lines.len()], lines].concat()
}
