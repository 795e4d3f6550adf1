//! Tables with a header, whose cells are separated by commas, semicolons, tabs or bars, or aligned by blanks, as
//! consoles, databases and Markdown show them.

mod aligned;

use std::borrow::Cow;
use std::io::{Cursor, SeekFrom};

use csv::{Position, ReaderBuilder, StringRecord};

use super::cell::Cell;
use super::record::{Named, Record};
use super::remains::CUT_OFF;
use super::scan::{Rejection, Scan, State, Vocabulary};
use crate::problem::Problem;
use crate::renaming::Renaming;

#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    header: String,
    /// A blank if the columns are aligned by blanks.
    separator: char,
    /// For aligned columns: where the name of each column starts and ends, in characters.
    spans: Vec<(usize, usize)>,
    /// The name of each column in the source.
    pub names: Vec<String>,
    /// True for each column of times or durations.
    are_times: Vec<bool>,
    /// The first lines below the header, and their cells.
    first_line: String,
    pub rows: Vec<Vec<String>>,
}

/// The number of lines to search for the header, and of rows that show what a column holds.
const LINES: usize = 30;

impl Table {
    /// Finds the header of a table that has the columns of records.
    pub(crate) fn new(head: &str, vocabulary: &Vocabulary, renaming: &Renaming) -> Option<Table> {
        let fits = |table: &Table| {
            let fields = table.names.iter().map(|name| Named::new(name, Cell::bare(""))).collect();
            let mut header = Record { fields, source: "", preset: None, at: 0, line: 0 };
            header.translate(vocabulary.presets, renaming);
            let names: Vec<&str> = header.fields.iter().map(|field| &*field.name).collect();

            // A sentence may contain names of columns too, so an aligned header must consist mostly of them.
            let unknown = names.iter().filter(|name| !(vocabulary.is_field)(name)).count();
            // The prefix of a container's log would hide the name of the first column.
            let is_prefixed = table.names.first().is_some_and(|name| {
                name.contains([':', ']', '|']) && name.contains(' ') && !(vocabulary.is_field)(name)
            });
            (vocabulary.is_header)(&names)
                && !is_prefixed
                && (table.separator != ' ' || unknown <= 1.max(names.len() / 3))
        };

        // The header comes before any JSON. Separators are tried first, then gaps of two blanks, then of one.
        let candidates = || head.lines().filter(|line| !line.trim().is_empty()).take_while(|line| !line.contains('{'));
        let aligned = candidates().take(LINES).flat_map(|line| [2, 1].map(|blanks| Table::aligned(line, blanks)));
        let table = candidates().take(LINES).map(Table::separated).chain(aligned).find(fits)?;

        let are_times = table.names.iter().map(|name| (vocabulary.is_time)(renaming.of(name))).collect();
        Some(Table { are_times, ..table.above(head) })
    }

    /// The table that has this line as its header.
    pub(crate) fn separated(line: &str) -> Table {
        let count = |separator: &char| line.matches(*separator).count();
        let separator = ['|', ';', '\t', ','].into_iter().max_by_key(count).unwrap_or(',');
        let table = Table { header: line.trim().to_owned(), separator, ..Table::default() };
        Table { names: table.cells(line).unwrap_or_default(), ..table }
    }

    fn aligned(line: &str, blanks: usize) -> Table {
        let names = aligned::words(line, blanks);
        let spans = names.iter().map(|(begin, name)| (*begin, begin + name.chars().count())).collect();
        let names = names.into_iter().map(|(_, name)| name.to_owned()).collect();
        Table { header: line.trim().to_owned(), separator: ' ', spans, names, ..Table::default() }
    }

    /// Adds the first rows.
    pub(crate) fn above(self, head: &str) -> Table {
        let below = head.lines().skip_while(|line| !self.is_header(line)).skip(1);
        let lines: Vec<&str> = below.filter(|line| !self.is_frame(line)).take(LINES).collect();
        let rows = lines.iter().filter_map(|line| self.cells(line).ok()).collect();
        Table { first_line: lines.first().copied().unwrap_or_default().to_owned(), rows, ..self }
    }

    pub(super) fn begins_with(&self, line: &str) -> bool {
        line == self.first_line
    }

    fn is_header(&self, line: &str) -> bool {
        line.trim_start_matches('\u{feff}').trim() == self.header
    }

    /// True for a line without content, and for one that frames the rows or counts them: `|---|---|`, `(12 rows)`.
    fn is_frame(&self, line: &str) -> bool {
        let line = line.trim();
        let has_cells = line.starts_with(char::is_alphanumeric) && line.bytes().all(|byte| byte != b' ');
        if has_cells {
            return line == self.header;
        }
        let counted = line.trim_start_matches('(').trim_start_matches(|char: char| char.is_ascii_digit());
        let behind = counted.strip_prefix(" row").map(|rest| rest.trim_start_matches('s'));
        let is_count =
            behind.is_some_and(|rest| rest.is_empty() || rest.starts_with(')') || rest.starts_with(" in set"));
        let is_wide =
            line.is_empty() || line.contains("--") || line.matches(self.separator).count() + 1 >= self.names.len();
        let is_rule = is_wide && line.chars().all(|char| "|+-:=\" ".contains(char) || char == self.separator);
        is_rule || line.starts_with("```") || is_count && counted.len() < line.len() || self.is_header(line)
    }

    fn reader<'t>(&self, text: &'t str) -> csv::Reader<Cursor<&'t str>> {
        // The buffer is filled again after each run of usual rows.
        ReaderBuilder::new()
            .buffer_capacity(512)
            .delimiter(self.separator as u8)
            .has_headers(false)
            .flexible(true)
            .from_reader(Cursor::new(text))
    }

    /// Splits a single row. People write blanks before quotes, which makes them part of the cell for a CSV reader.
    fn cells(&self, row: &str) -> Result<Vec<String>, Problem> {
        if self.separator == ' ' {
            return aligned::cells(&self.spans, row);
        }
        let parts: Vec<&str> = row.split(self.separator).collect();
        if !row.contains('"') {
            return Ok(parts.into_iter().map(|cell| cell.trim().to_owned()).collect());
        }
        let tight = |part| Some(str::trim_start(part)).filter(|tight| tight.starts_with('"')).unwrap_or(part);
        let row = parts.into_iter().map(tight).collect::<Vec<_>>().join(&self.separator.to_string());
        let cells = self.reader(&row).into_records().next().and_then(Result::ok).unwrap_or_default();
        Ok(cells.iter().map(|cell| cell.trim().to_owned()).collect())
    }

    /// Checks that a row is whole. `is_last` is true if it has no line ending.
    fn check(&self, row: &str, cells: &[&str], is_last: bool) -> Result<(), Problem> {
        if row.contains('"') && self.has_open_quote(row, cells) {
            return Err(Problem::new(0, "found a quoted cell that does not end in its row: expected a closing `\"`"));
        }
        if is_last && (self.lacks_cells(cells.len()) || self.ends_in_cut_cell(cells) || self.ends_early(cells)) {
            return Err(Problem::new(0, CUT_OFF));
        }

        let found = cells.len();
        let expected = self.names.len();
        if found < expected && !self.omits_empty_cells() {
            let cells = if found == 1 { "cell" } else { "cells" };
            let problem =
                format!("found {found} {cells} in a table of {expected} columns: expected a cell in each column");
            return Err(problem.into());
        }
        if cells.iter().skip(expected).any(|cell| !cell.trim().is_empty()) {
            let separator = self.separator;
            let problem = format!(
                "found {found} cells in a table of {expected} columns: expected double quotes around text with `{separator}`"
            );
            return Err(problem.into());
        }
        Ok(())
    }

    /// True if a quoted cell does not end, or has swallowed a line that looks like a row.
    fn has_open_quote(&self, row: &str, cells: &[&str]) -> bool {
        let has_odd_quotes = |text: &str| text.matches('"').count() % 2 == 1;
        let mut further_lines = cells.iter().flat_map(|cell| cell.lines().skip(1));
        has_odd_quotes(row) && row.rsplit(self.separator).any(|cell| cell.starts_with('"') && has_odd_quotes(cell))
            || further_lines.any(|line| line.matches(self.separator).count() + 1 >= self.names.len())
    }

    /// Some writers leave out empty cells at the end of a row.
    fn omits_empty_cells(&self) -> bool {
        let columns = self.names.len();
        let short = self.rows.iter().filter(|cells| (2..columns).contains(&cells.len())).count();
        let keeps = self.rows.iter().any(|cells| cells.last().is_some_and(String::is_empty));
        // A row that was broken in two has one cell more.
        let is_broken = self.rows.windows(2).any(|rows| rows[0].len() + rows[1].len() == columns + 1);
        !keeps && !is_broken && (short > 1 || self.separator == '\t')
    }

    /// True if this number of cells is too small, and not usual in the table.
    fn lacks_cells(&self, found: usize) -> bool {
        found < self.names.len()
            && !(self.omits_empty_cells() && self.rows.iter().filter(|cells| cells.len() == found).count() > 1)
    }

    /// True if the last cell is shorter than the others in its column, and is the beginning of one of them.
    fn ends_in_cut_cell(&self, cells: &[&str]) -> bool {
        let at = cells.len() - 1;
        let last = cells[at].trim();
        let column = self.rows.iter().filter_map(|cells| cells.get(at));
        let mut others = column.clone().filter(|cell| *cell != last);

        column.filter(|cell| *cell == last).count() < 2
            && others.clone().all(|cell| cell.len() > last.len())
            && others.any(|cell| cell.starts_with(last))
    }

    /// An aligned row has all its cells even if it was cut, but more of them are empty than in any other row.
    fn ends_early(&self, cells: &[&str]) -> bool {
        let others = self.rows.iter().map(|cells| cells.iter().rev().take_while(|cell| cell.is_empty()).count());
        let empty = cells.iter().rev().take_while(|cell| cell.is_empty()).count();
        self.separator == ' ' && empty > 1 && others.filter(|others| *others >= empty).count() < 2
    }

    /// True for a line between the rows: a comment, an object or a message.
    fn is_other_line(&self, row: &str, cells: Option<&StringRecord>) -> bool {
        let is_comment = row.starts_with('#') && !self.first_line.starts_with('#');
        // An object may happen to have as many commas as a row.
        if is_comment || row.starts_with("{\"") && row.ends_with('}') {
            return true;
        }

        let Some(cells) = cells else { return false };
        let is_sentence =
            cells.len() == 1 || cells.len() < self.names.len() && cells.iter().all(|cell| cell.trim().contains(' '));
        // A single word is more likely the rest of a cell than a message.
        is_sentence
            && row.contains([' ', '{'])
            && !row.contains('\n')
            && !row.starts_with(|first: char| first.is_ascii_digit())
    }

    /// True if a column of times holds text, and the row has further contents.
    fn is_shifted(&self, cells: &[&str]) -> bool {
        let mut filled = cells.iter().zip(&self.are_times).filter(|(cell, _)| !cell.trim().is_empty());
        filled.clone().count() > 1
            && filled.any(|(cell, is_time)| *is_time && !cell.contains(|char: char| char.is_ascii_digit()))
    }

    /// Gives the cells of a row the names of their columns.
    fn fields<'t>(&'t self, cells: &[&'t str], has_mapping: bool) -> Vec<Named<'t>> {
        let mut fields = Vec::with_capacity(self.names.len());
        for (at, (name, is_time)) in self.names.iter().zip(&self.are_times).enumerate() {
            let text = cells.get(at).copied().unwrap_or_default();
            // Data frames number their rows in a first column without a name.
            if !name.is_empty() || has_mapping && at > 0 && !text.trim().is_empty() {
                fields.push(Named::new(name, self.cell(text, *is_time)));
            }
        }
        fields
    }

    /// Some spreadsheets write `0,25` for a time. Consoles write `-` for a missing value.
    fn cell<'t>(&self, text: &'t str, is_time: bool) -> Cell<'t> {
        let is_number = || text.trim().bytes().all(|byte| byte.is_ascii_digit() || byte == b',');
        Cell::Bare(match self.separator {
            // Elsewhere, a comma before three digits may separate thousands.
            separator
                if is_time
                    && text.split_once(',').is_some_and(|(_, rest)| separator == ';' || rest.len() != 3)
                    && is_number() =>
            {
                Cow::Owned(text.replace(',', "."))
            }
            _ if (is_time || matches!(self.separator, ' ' | '|')) && text.trim_ascii() == "-" => Cow::Borrowed(""),
            _ => Cow::Borrowed(text),
        })
    }
}

impl Scan<'_> {
    pub(super) fn rows(&mut self, table: &Table, mut state: State, more: bool) -> (usize, State) {
        let text = if more { &self.text[..self.text.rfind('\n').map_or(0, |end| end + 1)] } else { self.text };
        let mut at = 0;
        for line in text.split_inclusive('\n') {
            if state.has_header && table.separator != ' ' {
                break;
            }
            if !table.is_frame(line) && state.has_header {
                self.row(table, at, line, None);
            } else if !table.is_frame(line) {
                self.other_line(at, line.trim_end());
            }
            state.has_header |= table.is_header(line);
            at += line.len();
        }
        (self.separated_rows(table, text, at, more), state)
    }

    /// Reads the rows from this offset on. Returns the offset after the last whole one.
    fn separated_rows(&mut self, table: &Table, text: &str, mut at: usize, more: bool) -> usize {
        let mut reader = table.reader(text);
        let mut cells = StringRecord::new();
        loop {
            at = text.len() - text[at..].trim_start_matches(['\r', '\n']).len();
            at = self.add_usual(text, at);
            if at as u64 != reader.position().byte() {
                let mut position = Position::new();
                position.set_byte(at as u64);
                reader.seek_raw(SeekFrom::Start(at as u64), position).expect("a text in memory can be read anywhere");
            }
            if !reader.read_record(&mut cells).unwrap_or(false) {
                return text.len();
            }

            let end = reader.position().byte() as usize;
            let row = &text[at..end];
            // The line break may be inside a quoted cell, whose end is in the next piece.
            if more && end == text.len() && row.matches('"').count() % 2 == 1 {
                return at;
            }
            if !table.is_frame(row) {
                self.row(table, at, row, Some(&cells));
            }
            at = end;
        }
    }

    /// Reads a row with its line ending. `cells` are given if a CSV reader has split it.
    fn row(&mut self, table: &Table, at: usize, line: &str, cells: Option<&StringRecord>) {
        let row = line.trim_end_matches(['\r', '\n']);
        if table.is_other_line(row, cells) {
            return self.other_line(at, row);
        }

        self.go_to(at);
        self.count(row, |scan| match scan.add_row(table, row, line, cells) {
            Err(Rejection::Noise) => scan.whole_line(row),
            added => added.err().and_then(Rejection::problem),
        });
    }

    /// Passes the current row to the model. `line` is the row with its line ending.
    fn add_row(&mut self, table: &Table, row: &str, line: &str, cells: Option<&StringRecord>) -> Result<(), Rejection> {
        let split;
        let (cells, source): (Vec<&str>, &str) = match cells.filter(|cells| !cells.iter().any(has_blank_before_quote)) {
            Some(cells)
                if row.len() < line.len()
                    && let Some(in_place) = parts_of(row, cells) =>
            {
                (in_place, line)
            }
            Some(cells) => (cells.iter().collect(), ""),
            None => {
                split = table.cells(row)?;
                (split.iter().map(String::as_str).collect(), "")
            }
        };
        let is_last = self.at + row.len() == self.text.len();
        table.check(row, &cells, is_last)?;

        let fields = table.fields(&cells, self.scanner.reader.mapping().is_some());
        let mut record = Record { source, ..self.record(fields) };
        match self.add(&mut record, self.scanner) {
            Err(Rejection::Noise) if table.is_shifted(&cells) => {
                Err(Problem::new(0, "found text in a column of times: expected a whole row").into())
            }
            added => added,
        }
    }
}

fn has_blank_before_quote(cell: &str) -> bool {
    cell.starts_with(' ') && cell.trim_start().starts_with('"')
}

/// The cells as parts of their row, unless one has doubled quotes.
fn parts_of<'r>(row: &'r str, cells: &StringRecord) -> Option<Vec<&'r str>> {
    let mut parts = Vec::with_capacity(cells.len());
    let mut at = 0;
    for cell in cells {
        let quotes = usize::from(row.get(at..)?.starts_with('"'));
        parts.push(row.get(at + quotes..at + quotes + cell.len()).filter(|part| *part == cell)?);
        at += cell.len() + 2 * quotes + 1;
    }
    (at == row.len() + 1).then_some(parts)
}

#[cfg(test)]
mod tests;
