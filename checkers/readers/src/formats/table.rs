//! Reader for tables with a header, whose values are separated by commas, semicolons, tabs or bars, or aligned by
//! blanks, as consoles, databases and Markdown show them.
//!
//! ```text
//!   time,process,type,f,key,value              client,op,key,value,start,end
//!   2026-08-01T10:00:00Z,0,invoke,write,7,1    0,write,7,1,10000000,14000000
//! ```
//!
//! Column names determine the meaning of the columns; [`Column::named`] lists the accepted ones. A table with start and
//! end columns has one operation per row and is read by [`calls`](super::calls).

mod cells;
mod missing;

use std::borrow::Cow;

use shakedown_history::{EventType, Value};

use super::batch::{Batch, BatchedEvent, ParsedProcess};
use super::column::Column;
use super::lines::value_of;
use super::moment;
use super::notation::{Notation, Problem, Progress, each_line};
use super::outcome::{is_error, is_success};
use crate::formats::event_type;
use crate::renaming::Renaming;
pub(crate) use cells::cells;
use cells::words;
pub(crate) use missing::{is_function, missing, quoted};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Table {
    header: String,
    /// The character between cells: a blank if the columns are aligned by blanks.
    separator: char,
    /// For aligned columns: where the name of each column starts and ends, in characters.
    spans: Vec<(usize, usize)>,
    /// True if dates such as `31/12/2026` begin with the day.
    begins_with_day: bool,
    /// True if no column holds the types of events. A column `status` or `outcome` then holds outcomes of operations.
    has_status: bool,
    /// The meaning of each column, and the time unit in its name in nanoseconds.
    columns: Vec<Option<(Column, Option<u64>)>>,
    /// The name of each column, after renaming.
    names: Vec<Box<str>>,
}

/// A cell of a known column.
pub(crate) struct Cell<'l> {
    pub column: Column,
    /// The time unit in the name of the column, in nanoseconds.
    pub unit: Option<u64>,
    /// The name of the column, after renaming.
    pub name: &'l str,
    pub text: Cow<'l, str>,
}

/// The number of lines to search for the header. Spreadsheets may have a title above it.
const TITLE_LINES: usize = 10;

impl Table {
    /// Finds the header of a table.
    pub fn of(head: &str, renaming: &Renaming) -> Option<Table> {
        let lines = || head.lines().filter(|line| !line.trim().is_empty()).take(TITLE_LINES);
        let has_rows = |table: &Table| table.has_events() || table.has_operations();
        let separated = lines().filter_map(|line| Table::with_header(line, renaming));
        let separated = separated.map(|table| table.above(head)).find(has_rows);
        let aligned = |line| [2, 1].map(|blanks| Table::aligned(line, blanks, renaming));
        let aligned = || lines().flat_map(aligned).find(has_rows);
        separated.or_else(aligned).map(|table| table.above(head))
    }

    fn with_header(line: &str, renaming: &Renaming) -> Option<Table> {
        let separator = [',', '\t', ';', '|'].into_iter().max_by_key(|separator| line.matches(*separator).count())?;
        Some(Table::with_columns(line, separator, &cells(line, separator)?, renaming))
    }

    /// A table whose columns are aligned by at least this many blanks.
    fn aligned(line: &str, blanks: usize, renaming: &Renaming) -> Table {
        let names = words(line, blanks);
        let cells: Vec<_> = names.iter().map(|(_, name)| Cow::Borrowed(*name)).collect();
        let spans = names.iter().map(|(begin, name)| (*begin, begin + name.chars().count())).collect();
        let table = Table { spans, ..Table::with_columns(line, ' ', &cells, renaming) };
        // A sentence may contain names of columns too, so a header may have only one unknown word.
        let is_header = table.columns.iter().filter(|column| column.is_none()).count() <= 1;
        Table { columns: if is_header { table.columns } else { Vec::new() }, ..table }
    }

    fn with_columns(line: &str, separator: char, names: &[Cow<'_, str>], renaming: &Renaming) -> Table {
        let names: Vec<&str> = names.iter().map(|name| name.trim()).collect();
        let columns = renaming.columns(&names);
        let names: Vec<Box<str>> = names.into_iter().map(|name| renaming.of(name).into()).collect();
        let is_status = |name: &str| matches!(&*name.to_ascii_lowercase(), "status" | "outcome");
        let mut types = names.iter().zip(&columns).filter(|(_, column)| matches!(column, Some((Column::Type, _))));
        let has_status = types.all(|(name, _)| is_status(name));
        let header = line.trim_end().to_owned();
        Table { header, separator, spans: Vec::new(), begins_with_day: false, has_status, columns, names }
    }

    /// Completes the table with what only the rows show: the order of day and month, and whether a column `status`
    /// holds the types of events.
    pub fn above(self, text: &str) -> Table {
        let has_status = self.has_status && !["invoke", "Invoke", "INVOKE"].iter().any(|word| text.contains(word));
        Table { begins_with_day: moment::begins_with_day(text), has_status, ..self }
    }

    fn has(&self, column: Column) -> bool {
        self.columns.iter().flatten().any(|(known, _)| *known == column)
    }

    /// True for the header line.
    pub fn is_header(&self, line: &str) -> bool {
        line.trim_end() == self.header
    }

    /// True if each row is an event.
    pub fn has_events(&self) -> bool {
        self.has(Column::Type) && self.has(Column::Function) && !self.has_operations() && !self.has_one_time()
    }

    /// True if each row is an operation with its duration and one time, which may be that of the start or of the end.
    fn has_one_time(&self) -> bool {
        let has_operations = self.has(Column::Function) && self.has(Column::Duration) && self.has_status;
        has_operations && self.has(Column::Time) && !self.has(Column::Start) && !self.has(Column::End)
    }

    /// True if each row is an operation with two of its start, its end and its duration.
    pub fn has_operations(&self) -> bool {
        let times = [Column::Start, Column::End, Column::Duration];
        self.has(Column::Function) && times.iter().filter(|column| self.has(**column)).count() >= 2
    }

    /// The names of the columns without a known meaning.
    fn unknown(&self) -> impl Iterator<Item = &str> {
        let unknown =
            self.names.iter().zip(&self.columns).filter(|(name, column)| column.is_none() && !name.is_empty());
        unknown.map(|(name, _)| &**name)
    }

    /// The names of the unknown columns, if the table has no column of results.
    pub fn without_result(&self) -> Option<String> {
        let unknown = quoted(self.unknown());
        (self.separator != ' ' && !self.has(Column::Result) && !unknown.is_empty()).then_some(unknown)
    }

    /// The name of the column with this meaning.
    fn name_of(&self, wanted: Column) -> &str {
        let known = |column: &Option<(Column, Option<u64>)>| column.is_some_and(|(column, _)| column == wanted);
        self.columns.iter().position(known).map_or(wanted.name(), |at| &self.names[at])
    }

    /// The cells of a row with their columns. Empty for a row without content, and for a repeated header.
    pub fn row<'l>(&'l self, line: &'l str) -> Result<Vec<Cell<'l>>, Problem> {
        if matches!(self.separator, ' ' | '|') && is_frame(line) {
            return Ok(Vec::new());
        }
        let cells = if self.separator == ' ' { Some(self.aligned_cells(line)?) } else { cells(line, self.separator) };
        let Some(cells) = cells else {
            return Err(Problem::new(0, "found a string that does not end on its line: expected a closing `\"`"));
        };
        if self.is_header(line) || cells.iter().all(|cell| cell.trim().is_empty()) {
            return Ok(Vec::new());
        }
        let (found, expected) = (cells.len(), self.columns.len());
        if found > expected && cells[expected..].iter().any(|cell| !cell.trim().is_empty()) {
            let problem = format!(
                "found {found} cells in a table of {expected} columns: expected double quotes around text that contains `{}`",
                self.separator
            );
            return Err(Problem::new(0, problem));
        }
        let cells = self.columns.iter().zip(&self.names).zip(cells).filter_map(|((column, name), cell)| {
            let (column, unit) = (*column)?;
            Some(Cell { column, unit, name, text: self.cell(column, cell) })
        });
        Ok(cells.collect())
    }

    /// The cells of a row whose columns are aligned by blanks. Each cell overlaps the name of its column.
    fn aligned_cells<'l>(&self, line: &'l str) -> Result<Vec<Cow<'l, str>>, Problem> {
        let mut cells = vec![Cow::Borrowed(""); self.spans.len()];
        if self.spans.windows(2).all(|pair| pair[1].0 == pair[0].1 + 1) {
            let words = words(line, 1);
            if words.len() == cells.len() || words.is_empty() {
                return Ok(words.into_iter().map(|(_, word)| Cow::Borrowed(word)).collect());
            }
            let (found, expected) = (words.len(), cells.len());
            let problem = format!(
                "found {found} words in a table of {expected} columns: expected a word in each column, or commas between \
                 the columns"
            );
            return Err(Problem::new(0, problem));
        }
        let column_at = |begin: usize, text: &str| {
            let end = begin + text.chars().count();
            let mut touched = (0..self.spans.len()).filter(|at| self.spans[*at].0 < end && begin < self.spans[*at].1);
            (touched.next(), touched.next().is_some())
        };
        for (n, (begin, text)) in words(line, 2).into_iter().enumerate() {
            match column_at(begin, text) {
                (Some(column), false) if cells[column].is_empty() => cells[column] = Cow::Borrowed(text),
                // Data frames number their rows.
                (None, _) if n == 0 && text.bytes().all(|byte| byte.is_ascii_digit()) => {}
                (None, _) | (_, false) => {
                    let problem = format_args!("found `{text}` between the columns: expected it below a column's name");
                    return Err(Problem::new(0, problem));
                }
                // Only one blank separates these cells.
                (Some(first), true) => {
                    let mut column = first;
                    for (within, word) in words(text, 1) {
                        column = column_at(begin + within, word).0.unwrap_or(column);
                        let cell = &mut cells[column];
                        *cell = if cell.is_empty() { Cow::Borrowed(word) } else { format!("{cell} {word}").into() };
                    }
                }
            }
        }
        Ok(cells)
    }

    /// The cell as other readers expect it. Where semicolons separate, spreadsheets write `0,25` for a time. Databases and
    /// programs write missing values as text.
    fn cell<'l>(&self, column: Column, cell: Cow<'l, str>) -> Cow<'l, str> {
        let is_time = matches!(column, Column::Time | Column::Start | Column::End | Column::Duration);
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        match cell.trim().split_once(',') {
            Some((whole, part)) if self.separator == ';' && is_time && is_digits(whole) && is_digits(part) => {
                Cow::Owned(format!("{whole}.{part}"))
            }
            _ if is_time && self.begins_with_day && cell.contains('/') => Cow::Owned(cell.replace('/', ".")),
            _ if column != Column::Process && MISSING.contains(&cell.trim()) => Cow::Borrowed(""),
            _ if matches!(self.separator, ' ' | '|') && cell.trim() == "-" => Cow::Borrowed(""),
            _ => cell,
        }
    }

    /// Parses a row as an event, unless the row is empty.
    fn event(&self, line: &str, line_at: usize, batch: &mut Batch) -> Result<Option<BatchedEvent>, Problem> {
        let (mut index, mut time, mut in_seconds, mut process) = (None, None, false, ParsedProcess::Missing);
        let (mut event_type, mut function, mut key, mut value, mut error) = (None, None, None, Value::Nil, None);
        let (mut is_end, mut is_refused) = (false, false);
        let row = self.row(line)?;
        if row.is_empty() {
            return Ok(None);
        }
        for Cell { column, unit, name, text } in row {
            let text = text.trim();
            // Data frames write whole numbers as `7.0` in columns that also have empty cells.
            let number = text.strip_suffix(".0").unwrap_or(text);
            let refused =
                |expected: &str| Problem::new(0, format_args!("found `{text}` in `{name}`: expected {expected}"));
            match column {
                _ if text.is_empty() => {}
                Column::Index => index = Some(number.parse().map_err(|_| refused("an index: a non-negative integer"))?),
                Column::Time => {
                    let moment = moment_of(text, unit).ok_or_else(|| {
                        refused(
                            "a time: nanoseconds from 0, seconds with a fraction, or a date as 2026-01-31T12:00:00Z",
                        )
                    })?;
                    (time, in_seconds) = (Some(moment.0), moment.1);
                    if batch.time.is_none() && moment.0 > 0 {
                        batch.time = Some(text.into());
                    }
                }
                Column::Process => {
                    process = ParsedProcess::named(number, &mut batch.names)
                        .ok_or_else(|| refused("a process: a non-negative integer, or a name"))?;
                }
                Column::Type => {
                    is_end |= event_type::is_end(text);
                    let named = event_type::spelled(text).or_else(|| event_type::of_phase(text));
                    let named = named.ok_or_else(|| refused("a type: invoke, ok, fail or info"))?;
                    // A column `phase` may stand beside a column `status`.
                    event_type = match event_type {
                        Some(known) if known == EventType::Invoke || named == EventType::Ok => Some(known),
                        _ => Some(named),
                    };
                }
                Column::Function => function = Some(batch.names.id_of(text.trim_start_matches(':'))),
                Column::Key => key = Some(value_of(text)),
                Column::Value | Column::Result => value = value_of(text),
                Column::Error => error = is_error(text).then(|| Box::new(value_of(text))),
                Column::Success => is_refused = !is_success(text),
                Column::Start | Column::End | Column::Duration => {}
            }
        }
        // An answer with an error does not tell whether the operation took effect.
        if is_end && event_type == Some(EventType::Ok) && (is_refused || error.is_some()) {
            event_type = Some(EventType::Info);
        }
        let missing = |column| {
            let problem = format_args!("found nothing in `{}`: expected one event per row", self.name_of(column));
            Problem::new(0, problem)
        };
        Ok(Some(BatchedEvent {
            at: line_at as u32,
            index,
            time,
            in_seconds,
            process,
            event_type: event_type.ok_or_else(|| missing(Column::Type))?,
            function: function.ok_or_else(|| missing(Column::Function))?,
            key: key.map(|key| batch.lists.take(key)),
            value: batch.lists.take(value),
            error,
            is_final: false,
        }))
    }
}

/// Parses a timestamp in units of `unit` nanoseconds, or a date. The flag is true for fractional seconds.
pub(crate) fn moment_of(text: &str, unit: Option<u64>) -> Option<(u64, bool)> {
    if let Ok(number) = text.parse::<u64>() {
        return Some((number.checked_mul(unit.unwrap_or(1))?, false));
    }
    match text.parse::<f64>() {
        // Spreadsheets save `1.79673E+12` for 1796730000123: the digits that tell operations apart are lost.
        Ok(number) if number >= 1e9 && text.len() < 16 && text.contains(['e', 'E']) => None,
        Ok(number) if unit.is_none() && moment::integer_in(number).is_some() => {
            Some((moment::integer_in(number)?, false))
        }
        Ok(number) => {
            let seconds = unit.map_or(number, |unit| number * unit as f64 / 1e9);
            Some((moment::of_seconds(seconds)?, unit.is_none()))
        }
        Err(_) => Some((moment::of_text(text)?, false)),
    }
}

/// How databases, data frames and people write a cell without a value.
const MISSING: [&str; 8] = ["NULL", "null", "None", "NaN", "nan", "nil", "<nil>", "\\N"];

/// True for a line that frames the rows of a table or counts them: `|---|---|`, `+----+`, `(12 rows)`.
fn is_frame(line: &str) -> bool {
    let line = line.trim();
    let counted = line.trim_start_matches('(').trim_start_matches(|char: char| char.is_ascii_digit());
    let is_rule = line.contains("--") && line.chars().all(|char| "|+-:= ".contains(char));
    let behind = counted.strip_prefix(" row").map(|rest| rest.trim_start_matches('s'));
    let is_count = behind.is_some_and(|rest| rest.is_empty() || rest.starts_with(')') || rest.starts_with(" in set"));
    is_rule || counted.len() < line.len() && is_count
}

/// Parses a duration with its unit: `1.5ms`, or as Java (`PT0.5S`) and Go (`1m2.5s`) write it.
pub(crate) fn duration_of(text: &str) -> Option<f64> {
    let seconds = |minutes: &str, seconds: &str| {
        let minutes: u32 = if minutes.is_empty() { 0 } else { minutes.parse().ok()? };
        let seconds: f64 = if seconds.is_empty() { 0.0 } else { seconds.parse().ok()? };
        Some((f64::from(minutes) * 60.0 + seconds) * 1e9)
    };
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if let Some(length) = text.strip_prefix("PT") {
        let (minutes, rest) = length.split_once('M').unwrap_or(("", length));
        return seconds(minutes, rest.strip_suffix('S').unwrap_or(rest));
    }
    if let Some((minutes, rest)) = text.strip_suffix('s').and_then(|length| length.split_once('m'))
        && is_number(rest)
        && !rest.is_empty()
    {
        return seconds(minutes, rest);
    }
    let number = text.trim_end_matches(|char: char| char.is_alphabetic());
    let unit = match text[number.len()..].trim() {
        "ns" => 1.0,
        "us" | "\u{b5}s" | "\u{3bc}s" => 1e3,
        "ms" => 1e6,
        "s" => 1e9,
        _ => return None,
    };
    Some(number.trim().parse::<f64>().ok()? * unit)
}

/// A table with one event per row.
pub(crate) struct EventRows(pub Table);

impl Notation for EventRows {
    /// True once the header was read.
    type State = bool;

    const UNIT: &'static str = "a line";

    fn beginning(&self) -> bool {
        false
    }

    fn read(&self, text: &str, mut has_begun: bool, more: bool, batch: &mut Batch) -> Progress<bool> {
        let progress = each_line(text, more, |line, at| {
            if !has_begun {
                has_begun = self.0.is_header(line);
                if !has_begun {
                    batch.other_lines.add(line, Problem::new(at, "found a line before the header of the table"));
                }
                return Ok(());
            }
            let event = self.0.event(line, at, batch)?;
            batch.events.extend(event);
            Ok(())
        });
        Progress { consumed: progress.consumed, state: has_begun, stopped: progress.stopped }
    }
}

#[cfg(test)]
mod tests {
    use shakedown_history::History;

    use crate::read;

    fn told(history: &History) -> Vec<String> {
        let told = history.operations().map(|one| {
            let (key, times) = (one.key().map(ToString::to_string), (one.invoked_at(), one.completed_at()));
            format!("{} {} {key:?} {} {} {times:?}", one.process(), one.function(), one.argument(), one.result())
        });
        told.collect()
    }

    #[test]
    fn separators_and_column_names_may_vary() {
        let rows = "time,process,type,f,key,value\n5,0,invoke,cas,7,\"[1, 2]\"\n9,0,ok,cas,7,\"[1, 2]\"\n";
        let expected = told(&read("h", rows.as_bytes()).unwrap());
        assert_eq!(expected, ["0 cas Some(\"7\") [1 2] [1 2] (Some(5), Some(9))"]);
        for other in [
            rows.replace("\"[1, 2]\"", "[1 2]").replace(',', "\t"),
            rows.replace("\"[1, 2]\"", "[1 2]").replace(',', ";").replace('\n', ";;\r\n"),
            rows.replace("process", "Client ID").replace(",f,", ",Operation,").replace("invoke", "INVOKE"),
            format!("Recorded on Monday\n\n{rows},,,,,\n"),
            format!("\u{feff}{rows}"),
        ] {
            assert_eq!(told(&read("h", other.as_bytes()).unwrap()), expected, "{other}");
        }
    }

    #[test]
    fn a_row_with_a_start_and_an_end_is_an_operation() {
        let rows = "client,op,key,value,start,end\n0,write,7,1,10,14\n1,read,7,1,12,17\n1,read,7,,20,\n";
        let expected = [
            "0 write Some(\"7\") 1 1 (Some(10), Some(14))",
            "1 read Some(\"7\") nil 1 (Some(12), Some(17))",
            "1 read Some(\"7\") nil nil (Some(20), None)",
        ];
        assert_eq!(told(&read("h", rows.as_bytes()).unwrap()), expected);
        let in_milliseconds = "op,key,value,start_ms,end_ms,client\nwrite,7,1,10,14.5,0\n";
        let read = told(&read("h", in_milliseconds.as_bytes()).unwrap());
        assert_eq!(read, ["0 write Some(\"7\") 1 1 (Some(10000000), Some(14500000))"]);
    }

    #[test]
    fn a_column_of_outcomes_may_be_called_result() {
        let rows = "client,op,key,value,start,end,result\n0,write,7,1,10,14,ok\n0,write,7,2,15,17,timeout\n\
                    1,read,7,1,18,19,OK\n1,read,7,,20,21,ok\n";
        let history = read("h", rows.as_bytes()).unwrap();
        let outcomes: Vec<_> =
            history.operations().map(|one| format!("{:?} {}", one.outcome(), one.result())).collect();
        assert_eq!(outcomes, ["Ok 1", "Info 2", "Ok 1", "Ok nil"]);
        let refused = "client,op,value,start,end,result\n0,cas,\"[1, 2]\",10,14,false\n";
        let history = read("h", refused.as_bytes()).unwrap();
        assert_eq!(history.operations().next().unwrap().outcome(), shakedown_history::Outcome::Fail);
    }

    #[test]
    fn missing_columns_are_named() {
        for (text, problem) in [
            (
                "2026-08-01T10:00:00.000Z,0,invoke,write,7,1\n",
                "h:1:1: found a table without a header: expected a first line",
            ),
            ("index,process,value\n1,2,3\n", "h:1:1: found no column `f`, `type` among `index`, `process`, `value`"),
            (
                "process,type,f\n0,invoke,read\n0,done,read\n",
                "h:3:1: found `done` in `type`: expected a type: invoke, ok, fail or info",
            ),
            ("process,type,f\n0,invoke,read,1\n", "h:2:1: found 4 cells in a table of 3 columns"),
            ("process,type,f\n0,invoke,\"read\n", "h:2:1: found a string that does not end"),
            ("process,type,f\n-5,invoke,read\n", "h:2:1: found `-5` in `process`: expected a process"),
        ] {
            let error = read("h", text.as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with(problem), "{error}");
        }
    }
}
