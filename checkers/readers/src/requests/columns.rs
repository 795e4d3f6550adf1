//! The columns of a table of requests.

use std::borrow::Cow;

use crate::formats::table::cells;

use super::cell::Cell;
use super::fields::{Column, Field};
use super::record::Records;
use super::row_error::RowError;

/// The header of a table.
pub(crate) struct Columns {
    names: Vec<String>,
    separator: char,
}

impl Columns {
    pub fn of(line: &str) -> Option<Columns> {
        let separator = [',', ';', '\t', '|'].into_iter().max_by_key(|separator| line.matches(*separator).count())?;
        let names: Vec<String> = cells(line, separator)?.into_iter().map(|name| name.trim().to_owned()).collect();
        (names.len() > 1).then_some(Columns { names, separator })
    }

    /// True if a column, after renaming, holds the time at which a request was sent or answered.
    pub(super) fn have_requests(&self, records: &Records<'_>) -> bool {
        let is_time = |name: &String| {
            let column = Column::of(records.renamed(name));
            column.is_some_and(|column| matches!(column.field, Field::Start | Field::End | Field::Time))
        };
        self.names.iter().any(is_time)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Returns the cells of a row with their names.
    pub fn cells<'a>(&'a self, line: &'a str) -> Result<Vec<(Cow<'a, str>, Cell<'a>)>, RowError> {
        let cells = cells(line, self.separator).unwrap_or_default();
        if cells.len() != self.names.len() {
            let (found, expected) = (cells.len(), self.names.len());
            return Err(RowError::Other(format!("found {found} cells below a header of {expected}")));
        }
        let names = self.names.iter().map(|name| Cow::Borrowed(&**name));
        Ok(names.zip(cells.into_iter().map(Cell::of_text)).collect())
    }
}
