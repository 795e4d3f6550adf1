//! Reads recorded logs of locks: JSON Lines or tables, with an event or a lease in each line.
//!
//! `shakedown_checkers::locks::log` describes the lines, and judges the events.

mod fields;
mod timeline;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use shakedown_history::locks::LockEntry;
use shakedown_history::{Limit, Place, ReadError};

use crate::requests::cell::{Cell, json_fields};
use crate::requests::columns::Columns;
use crate::requests::row_error::RowError;
use crate::requests::time::{Moment, unit_of};
use crate::requests::{Lines, LogOptions, malformed, open};
use fields::{Column, Field, Kind};

/// The events of one or several locks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LockEvents {
    /// All events, those of each lock together and in order of time.
    pub entries: Vec<LockEntry>,
    /// The line of each event, from 1.
    pub lines: Vec<u32>,
    /// The number of lines that are neither events nor leases.
    pub other_lines: usize,
    /// The name of each lock, and the range of its entries.
    pub locks: Vec<(Option<Arc<str>>, Range<usize>)>,
    /// True if a lease has no token.
    pub lacks_tokens: bool,
}

/// The fields of a line.
#[derive(Clone, Debug, Default)]
struct Row {
    line: u32,
    lock: Option<Arc<str>>,
    holder: Option<Arc<str>>,
    token: Option<u64>,
    /// True if the line names its event, which may be unknown.
    names_event: bool,
    kind: Option<Kind>,
    time: Option<Moment>,
    asked: Option<Moment>,
    acquired: Option<Moment>,
    renewed: Option<Moment>,
    released: Option<Moment>,
    expires: Option<Moment>,
    /// The length of the lease in nanoseconds.
    lasts: Option<u64>,
    is_refused: bool,
}

impl Row {
    fn times(&self) -> impl Iterator<Item = Moment> {
        [self.time, self.asked, self.acquired, self.renewed, self.released, self.expires].into_iter().flatten()
    }
}

/// The value of a known field.
struct Found<'c> {
    name: &'c str,
    cell: &'c Cell<'c>,
    text: Cow<'c, str>,
    column: Column,
}

impl Found<'_> {
    fn wrong(&self, expected: &str) -> RowError {
        RowError::Fatal(format!("found {:?} as `{}`, expected {expected}", self.text, self.name))
    }

    /// The length of a lease in nanoseconds.
    fn duration(&self) -> Result<u64, RowError> {
        let known = crate::formats::table::duration_of(&self.text).map(|time| time as u64);
        let number = || Some((self.cell.number()? * self.column.unit?).round() as u64);
        known.or_else(number).ok_or_else(|| self.wrong("a duration with its unit"))
    }
}

/// Reads the log in a file; `-` is standard input. See [`read_lock_log`].
///
/// # Errors
/// The same as [`read_lock_log`]; also if the file cannot be opened.
pub fn read_lock_log_file(path: &Path, options: &LogOptions) -> Result<LockEvents, ReadError> {
    let (name, source) = open(path)?;
    read_lock_log(&name, source, options)
}

/// Reads a log of locks, uncompressed or compressed with gzip or zstd.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, or holds no event of a lock, or if the unit of its times is
/// unknown.
pub fn read_lock_log(name: &str, mut source: impl Read + Send, options: &LogOptions) -> Result<LockEvents, ReadError> {
    read_lines(name, &mut source, options)
}

/// Not generic, so that the reader is compiled once, and not in every crate that calls it.
fn read_lines(name: &str, source: &mut (dyn Read + Send), options: &LogOptions) -> Result<LockEvents, ReadError> {
    let mut lines = Lines::of(name, source)?;
    let (mut rows, mut columns, mut other_lines, mut problem) = (Rows::new(options), None::<Columns>, 0, None);
    while lines.advance()? {
        let text = lines.text();
        let text = text.trim_start_matches('\u{feff}').trim();
        if text.is_empty() {
            continue;
        }
        if columns.is_none() && rows.all.is_empty() && !text.starts_with('{') {
            columns = Columns::of(text).filter(|columns| columns.names().any(|name| rows.column(name).is_some()));
            if columns.is_some() {
                continue;
            }
        }
        let number = lines.number as u32;
        let added = match &columns {
            Some(columns) => columns.cells(text).and_then(|cells| rows.add(cells, number)),
            None => json_fields(text).and_then(|cells| rows.add(cells, number)),
        };
        match added {
            Ok(()) => {}
            Err(RowError::Fatal(problem)) => return Err(malformed(name, lines.number, problem)),
            Err(RowError::Other(found)) => {
                other_lines += 1;
                problem.get_or_insert((lines.number, found));
            }
        }
        let bytes = (rows.all.len() * (size_of::<Row>() + size_of::<LockEntry>())) as u64;
        if let Some(allowed) = options.max_bytes.filter(|allowed| bytes > *allowed) {
            let (file, what, place) =
                (name.to_owned(), Limit::Memory { allowed }, Place { line: lines.number, column: 1 });
            return Err(ReadError::OverBudget { file, what, events: rows.all.len() as u64, bytes, place });
        }
    }
    if rows.all.is_empty() {
        let (line, problem) = problem.unwrap_or((1, "the log is empty".to_owned()));
        return Err(malformed(name, line, format!("found no event of a lock: {problem}; expected {EXPECTED}")));
    }
    let unit = rows.unit().map_err(|problem| malformed(name, 1, problem))?;
    Ok(LockEvents { other_lines, ..timeline::of(rows.all, unit) })
}

const EXPECTED: &str = "JSON Lines or a table with a `holder` and a `token`, and `acquired` and `released`, or `time` \
                        and `event`";

struct Rows<'o> {
    options: &'o LogOptions,
    all: Vec<Row>,
    texts: BTreeMap<String, Arc<str>>,
    /// The names of times that are plain numbers.
    without_unit: BTreeSet<String>,
}

impl<'o> Rows<'o> {
    fn new(options: &'o LogOptions) -> Rows<'o> {
        Rows { options, all: Vec::new(), texts: BTreeMap::new(), without_unit: BTreeSet::new() }
    }

    /// Adds a line if it is an event or a lease.
    fn add(&mut self, cells: Vec<(Cow<'_, str>, Cell<'_>)>, line: u32) -> Result<(), RowError> {
        let mut row = Row { line, ..Row::default() };
        let mut found: Vec<Found<'_>> = (cells.iter())
            .filter_map(|(name, cell)| {
                let column = self.column(name)?;
                let text = cell.text().filter(|text| !text.is_empty() || column.field == Field::Holder)?;
                Some(Found { name, cell, text, column })
            })
            .collect();
        found.sort_by_key(|found| (found.column.field, found.column.rank));
        // All outcomes and events of a line are kept, because any outcome may be a refusal, and any event may be a
        // known one.
        let counts_once = |field| !matches!(field, Field::Event | Field::Outcome | Field::Status | Field::Error);
        found.dedup_by(|other, first| other.column.field == first.column.field && counts_once(first.column.field));
        for found in &found {
            self.read_cell(&mut row, found)?;
        }
        // Kubernetes keeps a lease that was given up, with an empty holder.
        let is_lease = row.kind.is_none() && row.acquired.is_some();
        row.holder = row.holder.filter(|holder| is_lease || !holder.is_empty());
        let is_access = !row.names_event && row.time.is_some() && row.token.is_some();
        if row.kind.is_none() && row.acquired.is_none() && !is_access {
            let problem = match row.names_event {
                true => "its `event` is unknown (--rename WORD=acquired translates it)",
                false => "it has neither an `event`, nor `acquired`, nor a `token` with its `time`",
            };
            return Err(RowError::Other(problem.to_owned()));
        }
        if row.time.is_none() && row.acquired.is_none() {
            return Err(RowError::Other("it has no `time`".to_owned()));
        }
        // The resource may log only the token of an access.
        let has_holder =
            row.holder.is_some() || matches!((row.kind, row.acquired), (None | Some(Kind::Accessed), None));
        if !has_holder {
            return Err(RowError::Other("it has no `holder`".to_owned()));
        }
        self.all.push(row);
        Ok(())
    }

    fn read_cell(&mut self, row: &mut Row, found: &Found<'_>) -> Result<(), RowError> {
        let (field, text) = (found.column.field, &*found.text);
        match field {
            Field::Lock => row.lock = Some(self.text(text)),
            Field::Holder => row.holder = Some(self.text(text)),
            Field::Token => row.token = Some(text.trim().parse().map_err(|_| found.wrong("a whole number"))?),
            Field::Event => {
                let kind = Kind::of(self.renamed(text));
                row.names_event = true;
                row.is_refused |= kind == Some(Kind::Refused);
                row.kind = row.kind.or(kind);
            }
            Field::Outcome | Field::Status | Field::Error => {
                row.is_refused |= fields::is_refusal(field, self.renamed(text));
            }
            Field::Time => row.time = Some(self.moment(found)?),
            Field::Asked => row.asked = Some(self.moment(found)?),
            Field::Acquired => row.acquired = Some(self.moment(found)?),
            Field::Renewed => row.renewed = Some(self.moment(found)?),
            Field::Released => row.released = Some(self.moment(found)?),
            Field::Expires => row.expires = Some(self.moment(found)?),
            Field::Lasts => row.lasts = Some(found.duration()?),
        }
        Ok(())
    }

    fn moment(&mut self, found: &Found<'_>) -> Result<Moment, RowError> {
        let moment = Moment::of(found.cell, found.column.unit).ok_or_else(|| found.wrong("a time"))?;
        if moment.plain().is_some() && !self.without_unit.contains(found.name) {
            self.without_unit.insert(found.name.to_owned());
        }
        Ok(moment)
    }

    /// Returns the unit of times that are plain numbers, in nanoseconds. Small whole numbers may have any unit, which
    /// matters only beside times and durations that have one.
    fn unit(&self) -> Result<f64, String> {
        /// The smallest number that is recognised as nanoseconds since 1970.
        const CALENDAR: f64 = 1e18;
        let times = || self.all.iter().flat_map(Row::times);
        let unit = unit_of(times());
        let is_guess = unit <= 1.0 && times().filter_map(Moment::plain).any(|time| time < CALENDAR);
        let has_units = self.all.iter().any(|row| row.lasts.is_some()) || times().any(|time| time.plain().is_none());
        if !is_guess || !has_units {
            return Ok(unit);
        }
        let names: Vec<&str> = self.without_unit.iter().map(String::as_str).collect();
        let renamed: Vec<String> = names.iter().map(|name| format!("{name}={}_s", self.renamed(name))).collect();
        Err(format!(
            "`{}` {} no unit: expected dates, or names with a unit such as _s, _ms or _ns: --rename {}",
            names.join("`, `"),
            if names.len() == 1 { "has" } else { "have" },
            renamed.join(",")
        ))
    }

    fn column(&self, name: &str) -> Option<Column> {
        Column::of(self.renamed(name))
    }

    /// Returns the known name of a field, an event or an outcome.
    fn renamed<'t>(&'t self, name: &'t str) -> &'t str {
        self.options.renamed.iter().find(|(old, _)| old == name).map_or(name, |(_, new)| new)
    }

    fn text(&mut self, text: &str) -> Arc<str> {
        Arc::clone(self.texts.entry(text.to_owned()).or_insert_with(|| text.into()))
    }
}
