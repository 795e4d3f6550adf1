//! Explains why a text that looks like a table is not a history: which columns are missing, and how to name them.

use std::borrow::Cow;

use shakedown_history::EventType;

use super::super::column::Column;
use super::{Table, cells, moment_of};
use crate::formats::event_type;
use crate::renaming::Renaming;

/// Names of columns for a message: `` `client`, `begin` ``.
pub(crate) fn quoted<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// Describes the columns that a text lacks, if it looks like a table.
pub(crate) fn missing(head: &str, renaming: &Renaming) -> Option<String> {
    let mut lines = head.lines().filter(|line| !line.trim().is_empty());
    let line = lines.next()?;
    let table = Table::with_header(line, renaming).filter(|table| table.columns.len() >= 3)?.above(head);
    if table.has_one_time() {
        let (time, length) = (table.name_of(Column::Time), table.name_of(Column::Duration));
        return Some(format!(
            "found the columns `{time}` and `{length}`, which do not tell whether operations began or ended at that time: \
             `--rename {time}=start` or `--rename {time}=end` does"
        ));
    }
    if cells(line, table.separator)?.iter().any(|cell| EventType::from_name(cell.trim()).is_some()) {
        return Some(
            "found a table without a header: expected a first line with the names of the columns: \
             `time,process,type,f,key,value` for one event per row, or `process,f,key,value,start,end` for one operation \
             per row"
                .to_owned(),
        );
    }
    let sample = Sample::of(&table, lines);
    let missing = sample.missing();
    let is_table = match table.columns.iter().flatten().count() {
        0 => sample.is_regular && missing.iter().all(|(_, found)| found.is_some()),
        1 => sample.is_regular && !head.contains('{'),
        _ => true,
    };
    let renamed = missing.iter().map(|(column, found)| format!("{}={}", found.unwrap_or("COLUMN"), column.name()));
    (is_table && !missing.is_empty()).then(|| {
        format!(
            "found no column {} among {}: `--rename {}` names {}",
            quoted(missing.iter().map(|(column, _)| column.name())),
            quoted(table.names.iter().map(|name| &**name)),
            renamed.collect::<Vec<_>>().join(","),
            if missing.len() == 1 { "it" } else { "them" }
        )
    })
}

/// The number of rows that show what a column holds.
const ROWS: usize = 20;

/// The first rows of a table. The last of these rows may be incomplete.
struct Sample<'t> {
    table: &'t Table,
    rows: Vec<Vec<Cow<'t, str>>>,
    /// True if all rows have a cell in each column.
    is_regular: bool,
}

/// A missing column, and the name of the unknown column that could replace it, if there is exactly one.
type Missing<'t> = (Column, Option<&'t str>);

impl<'t> Sample<'t> {
    fn of(table: &'t Table, lines: impl Iterator<Item = &'t str>) -> Sample<'t> {
        let mut rows: Vec<_> = lines.take(ROWS).filter_map(|line| cells(line, table.separator)).collect();
        let is_whole = |row: &Vec<_>| row.len() == table.columns.len();
        if rows.len() > 1 && !rows.last().is_some_and(is_whole) {
            rows.pop();
        }
        let is_regular = !rows.is_empty() && rows.iter().all(is_whole);
        Sample { table, rows, is_regular }
    }

    fn missing(&self) -> Vec<Missing<'t>> {
        let has = |column| self.table.has(column);
        let mut missing = Vec::new();
        if !has(Column::Function) {
            missing.push((Column::Function, self.only(is_function)));
        }
        let typed = self.only(|cell| event_type::spelled(cell).is_some());
        let has_times = [Column::Start, Column::End, Column::Duration].map(has);
        match has_times {
            _ if has(Column::Type) => {}
            [false, false, _] if typed.is_some() || has(Column::Time) || has(Column::Index) => {
                missing.push((Column::Type, typed));
            }
            [false, false, false] => {
                let (start, end) = self.start_and_end();
                missing.extend([(Column::Start, start), (Column::End, end)]);
            }
            [true, false, false] => missing.push((Column::End, None)),
            [false, false, true] | [false, true, false] => missing.push((Column::Start, None)),
            _ => {}
        }
        missing
    }

    /// The only column without a known meaning whose cells all look like this.
    fn only(&self, fits: impl Fn(&str) -> bool) -> Option<&'t str> {
        let mut fitting = self.unknown().filter(|at| self.column(*at).all(|cell| cell.is_some_and(|cell| fits(&cell))));
        let found = fitting.next().filter(|_| self.is_regular)?;
        fitting.next().is_none().then(|| &*self.table.names[found])
    }

    /// The start and end columns, if exactly two columns hold times and one is never earlier than the other.
    fn start_and_end(&self) -> (Option<&'t str>, Option<&'t str>) {
        let time = |cell: Option<Cow<'_, str>>| moment_of(&cell?, None).map(|(time, _)| time);
        let times = |at: usize| self.column(at).map(time).collect::<Option<Vec<u64>>>();
        // Smaller numbers are more likely to be keys or values.
        let is_time = |times: &Vec<u64>| times.iter().all(|time| *time > 1_000);
        let found: Vec<_> = self.unknown().filter_map(|at| Some((at, times(at).filter(is_time)?))).collect();
        let [(one, first), (other, second)] = &found[..] else { return (None, None) };
        let is_ordered =
            |first: &[u64], second: &[u64]| first.iter().zip(second).all(|(first, second)| first <= second);
        let name = |at: &usize| Some(&*self.table.names[*at]);
        match (is_ordered(first, second), is_ordered(second, first)) {
            _ if !self.is_regular => (None, None),
            (true, false) => (name(one), name(other)),
            (false, true) => (name(other), name(one)),
            _ => (None, None),
        }
    }

    fn unknown(&self) -> impl Iterator<Item = usize> {
        (0..self.table.columns.len()).filter(|at| self.table.columns[*at].is_none())
    }

    /// The cells of a column, as a reader of times would get them.
    fn column(&self, at: usize) -> impl Iterator<Item = Option<Cow<'_, str>>> {
        let cell = |cell: &Cow<'t, str>| self.table.cell(Column::Start, cell.trim().to_owned().into());
        self.rows.iter().map(move |row| row.get(at).map(cell))
    }
}

/// True for the name of a common function.
pub(crate) fn is_function(name: &str) -> bool {
    const FUNCTIONS: [&str; 16] = [
        "read", "write", "get", "put", "set", "cas", "add", "append", "txn", "enqueue", "dequeue", "push", "pop",
        "acquire", "lock", "insert",
    ];
    FUNCTIONS.contains(&&*name.trim_start_matches(':').to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn the_missing_columns_are_found_by_their_cells() {
        for (text, renaming) in [
            ("who,act,val,begun,done\na,write,5000,1000000,1000010\nb,read,5000,1000020,1000030\n", "act=f,"),
            (
                "who,val,act,done,begun\na,1,write,1000010,1000000\nb,1,read,1000030,1000020\n",
                "act=f,begun=start,done=end",
            ),
            ("client,op,val,begun,done\na,write,1,1000000,1000010\nb,read,1,1000020,1000030\n", "begun=start,done=end"),
            ("client,act,val,start,latency_ms\na,write,1,1000000,2\nb,read,1,1000020,2\n", "act=f`"),
            ("client,op,val,start,over\na,write,1,1000000,1000010\n", "COLUMN=end`"),
            ("client,phase,op,val\na,invoke,write,1\na,ok,write,1\n", ""),
            ("client,what,op,val\na,invoke,write,1\na,ok,write,1\n", "what=type`"),
            ("client,one,other,val\na,read,write,1\na,read,write,1\n", "COLUMN=f,COLUMN=start,COLUMN=end`"),
        ] {
            let told = read("h", text.as_bytes()).err().map(|error| error.to_string()).unwrap_or_default();
            let expected = if renaming.is_empty() { String::new() } else { format!("--rename {renaming}") };
            assert!(told.contains(&expected) && told.is_empty() == renaming.is_empty(), "{text} gave {told}");
        }
    }
}
