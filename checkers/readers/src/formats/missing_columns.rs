//! Explains why a text that looks like a table is not a history: which columns are missing, and how to name them.

use shakedown_history::EventType;

use super::column::{Column, has, has_operations, is_function};
use super::event_type;
use crate::problem::{Problem, quoted};
use crate::records::{Table, moment};
use crate::renaming::Renaming;

/// Refuses a table of operations with a duration and one time, which may be that of the start or of the end.
pub(crate) fn one_time(table: &Table, renaming: &Renaming) -> Option<Problem> {
    let names: Vec<&str> = table.names.iter().map(|name| renaming.of(name)).collect();
    let name_of = |column| Some(&table.names[names.iter().position(|name| Column::from_name(name) == Some(column))?]);
    let (time, length) = (name_of(Column::Time)?, name_of(Column::Duration)?);
    (has(&names, Column::Function) && !has_operations(&names) && !has_invocations(table)).then(|| {
        let problem =
            format!("found the columns `{time}` and `{length}`, which do not tell whether operations began or ended at that time");
        Problem::from(problem).or_rename([(time, "start")]).or_rename([(time, "end")])
    })
}

fn has_invocations(table: &Table) -> bool {
    let mut cells = table.rows.iter().flatten();
    cells.any(|cell| event_type::spelled(cell).or(event_type::of_phase(cell)) == Some(EventType::Invoke))
}

/// Describes the columns that a text lacks, if it looks like a table.
pub(crate) fn missing(head: &str, renaming: &Renaming) -> Option<Problem> {
    let header = Table::separated(head.lines().find(|line| !line.trim().is_empty())?);
    if header.names.len() < 3 {
        return None;
    }
    if header.names.iter().any(|name| EventType::from_name(name).is_some()) {
        let problem = "found a table without a header: expected a first line with the names of the columns: \
                       `time,process,type,f,key,value` for one event per row, or `process,f,key,value,start,end` for one \
                       operation per row";
        return Some(Problem::new(0, problem));
    }

    // The last row may be incomplete.
    let mut table = header.above(head);
    if table.rows.len() > 1 {
        table.rows.pop_if(|row| row.len() != table.names.len());
    }

    one_time(&table, renaming).or_else(|| Sample::new(&table, renaming).problem(head))
}

/// The first rows of a table.
struct Sample<'t> {
    table: &'t Table,
    /// The names after renaming.
    names: Vec<&'t str>,
    /// True if all rows have a cell in each column.
    is_regular: bool,
}

impl<'t> Sample<'t> {
    fn new(table: &'t Table, renaming: &'t Renaming) -> Sample<'t> {
        let names = table.names.iter().map(|name| renaming.of(name)).collect();
        let is_regular = !table.rows.is_empty() && table.rows.iter().all(|row| row.len() == table.names.len());
        Sample { table, names, is_regular }
    }

    /// Names the missing columns, and the renaming that would supply them all.
    fn problem(&self, head: &str) -> Option<Problem> {
        let missing = self.missing();
        let advice: Option<Vec<_>> = missing.iter().map(|(column, found)| Some(((*found)?, column.name()))).collect();

        // The fewer names are known, the more the rest must look like a table.
        let is_table = match self.names.len() - self.unknown().count() {
            0 => self.is_regular && advice.is_some(),
            1 => self.is_regular && !head.contains('{'),
            _ => true,
        };
        if !is_table || missing.is_empty() {
            return None;
        }

        let missing = quoted(missing.iter().map(|(column, _)| column.name()));
        let names = quoted(self.names.iter().copied());
        let problem = format!("found no column {missing} among {names}: --rename OLD=NEW translates names");
        Some(advice.into_iter().fold(problem.into(), Problem::or_rename))
    }

    /// Each missing column, with the unknown column that could replace it, if there is exactly one.
    fn missing(&self) -> Vec<(Column, Option<&'t str>)> {
        let has = |column| has(&self.names, column);
        let mut missing = Vec::new();
        if !has(Column::Function) {
            missing.push((Column::Function, self.only(is_function)));
        }

        let column_with_types =
            if has_invocations(self.table) { self.only(|cell| event_type::spelled(cell).is_some()) } else { None };
        match [Column::Start, Column::End, Column::Duration].map(has) {
            // A table of events needs a type. One of operations needs two of the start, the end and the duration.
            _ if has(Column::Type) => {}
            [false, false, _] if column_with_types.is_some() || has(Column::Time) || has(Column::Index) => {
                missing.push((Column::Type, column_with_types));
            }
            [false, false, false] => {
                let (start, end) = self.start_and_end().unzip();
                missing.extend([(Column::Start, start), (Column::End, end)]);
            }
            [true, false, false] => missing.push((Column::End, self.only(|cell| time_in(cell).is_some()))),
            [false, false, true] | [false, true, false] => {
                missing.push((Column::Start, self.only(|cell| time_in(cell).is_some())))
            }
            _ => {}
        }
        missing
    }

    /// The only unknown column whose cells all look like this.
    fn only(&self, fits: impl Fn(&str) -> bool) -> Option<&'t str> {
        let mut fitting =
            self.unknown().filter(|at| self.is_regular && self.table.rows.iter().all(|row| fits(&row[*at])));
        let found = fitting.next()?;
        fitting.next().is_none().then(|| &*self.table.names[found])
    }

    /// The start and end columns, if exactly two columns hold times and one is never earlier than the other.
    fn start_and_end(&self) -> Option<(&'t str, &'t str)> {
        let times = |at: usize| self.table.rows.iter().map(|row| time_in(row.get(at)?)).collect::<Option<Vec<u64>>>();
        let found: Vec<_> = self.unknown().filter_map(|at| Some((&*self.table.names[at], times(at)?))).collect();
        let [(one, first), (other, second)] = &found[..] else { return None };
        let is_ordered =
            |first: &[u64], second: &[u64]| first.iter().zip(second).all(|(first, second)| first <= second);
        match (is_ordered(first, second), is_ordered(second, first)) {
            (true, false) => Some((one, other)),
            (false, true) => Some((other, one)),
            _ => None,
        }
    }

    fn unknown(&self) -> impl Iterator<Item = usize> {
        (0..self.names.len()).filter(|at| Column::from_name(self.names[*at]).is_none())
    }
}

/// Smaller numbers are more likely to be keys or values.
fn time_in(cell: &str) -> Option<u64> {
    moment::moment_of(&cell.replace(',', "."), None).map(|(time, _)| time).filter(|time| *time > 1_000)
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
            ("client,act,val,start,latency_ms\na,write,1,1000000,2\nb,read,1,1000020,2\n", "act=f"),
            ("client,op,val,start,over\na,write,1,1000000,1000010\n", "over=end"),
            ("client,phase,op,val\na,invoke,write,1\na,ok,write,1\n", ""),
            ("client,what,op,val\na,invoke,write,1\na,ok,write,1\n", "what=type"),
            ("client,one,other,val\na,read,write,1\na,read,write,1\n", "OLD=NEW"),
        ] {
            let told = read("h", text.as_bytes()).err().map(|error| error.to_string()).unwrap_or_default();
            let expected = if renaming.is_empty() { String::new() } else { format!("--rename {renaming}") };
            assert!(told.contains(&expected) && told.is_empty() == renaming.is_empty(), "{text} gave {told}");
        }
    }
}
