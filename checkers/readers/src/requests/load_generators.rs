//! Exports of load generators whose lines need more than the names of their fields.
//!
//! | tool | command | a line |
//! | --- | --- | --- |
//! | k6 | `--out json=FILE` | one measurement of a request; `http_req_duration` holds its end, duration and tags |
//! | k6 | `--out csv=FILE` | the same as a table |
//! | vegeta | `encode --to csv` | nine or twelve columns without a header |
//! | oha | `--db-url FILE` | a row of the table `oha`, once `sqlite3 -header -csv` has written it as text |
//!
//! `vegeta encode --to json` and `oha --output-format csv` are read by the names of their fields.

use std::borrow::Cow;

use serde::Deserialize;

use super::cell::Cell;
use super::columns::Columns;
use super::record::Records;
use super::row_error::RowError;

/// The measurement of k6 that each HTTP request has once.
const DURATION: &str = "http_req_duration";
/// The error code of k6 for a timeout.
const TIMED_OUT: &str = "1050";

/// Reads a line of k6's JSON output.
pub(super) fn k6_point(line: &str, number: u32, records: &mut Records<'_>) -> Result<(), RowError> {
    #[derive(Deserialize)]
    struct Line<'a> {
        #[serde(rename = "type")]
        kind: &'a str,
        metric: &'a str,
        #[serde(borrow)]
        data: Cell<'a>,
    }
    let Line { kind, metric, data } = serde_json::from_str(line).map_err(|error| RowError::Other(error.to_string()))?;
    let Cell::Object(data) = data else { return Err(RowError::Other("its `data` is not an object".to_owned())) };
    if kind != "Point" || metric != DURATION {
        return Ok(());
    }
    let mut fields = Vec::new();
    for (name, value) in data {
        match (&*name, value) {
            ("time", value) => fields.push((Cow::Borrowed("end"), value)),
            ("value", value) => fields.push((Cow::Borrowed("duration_ms"), value)),
            ("tags", Cell::Object(tags)) => fields.extend(tags.into_iter().filter_map(tag)),
            _ => {}
        }
    }
    records.add_row(fields, number)
}

/// Reads a row of k6's CSV output.
pub(super) fn k6_row(columns: &Columns, line: &str, number: u32, records: &mut Records<'_>) -> Result<(), RowError> {
    if !line.starts_with(DURATION) || !line[DURATION.len()..].starts_with(',') {
        return Ok(());
    }
    let mut fields = Vec::new();
    for (name, value) in columns.cells(line)? {
        match &*name {
            "timestamp" => {
                if matches!(value, Cell::Whole(..10_000_000_000)) {
                    records.notes.insert("times are whole seconds; K6_CSV_TIME_FORMAT=unix_milli gives exact ones");
                }
                fields.push((Cow::Borrowed("end"), value));
            }
            "metric_value" => fields.push((Cow::Borrowed("duration_ms"), value)),
            // Tags that a script adds: `class=batch&attempt=2`.
            "extra_tags" => {
                let Cell::Text(tags) = &value else { continue };
                let tags = tags.split('&').filter_map(|tag| tag.split_once('='));
                fields.extend(tags.map(|(name, value)| (Cow::Owned(name.to_owned()), Cell::of_text(value.to_owned()))));
            }
            _ => fields.extend(tag((name, value))),
        }
    }
    records.add_row(fields, number)
}

/// Translates a tag of k6. Some of its own tags have names that mean something else here.
fn tag<'a>((name, value): (Cow<'a, str>, Cell<'a>)) -> Option<(Cow<'a, str>, Cell<'a>)> {
    match &*name {
        "error_code" => {
            let is_timeout = value.text().is_some_and(|code| code == TIMED_OUT);
            is_timeout.then(|| (Cow::Borrowed("outcome"), Cell::Text("timed-out".into())))
        }
        "service" | "group" | "name" | "method" | "proto" | "url" => None,
        _ => Some((name, value)),
    }
}

/// The columns of vegeta: the time and the latency are in nanoseconds.
const VEGETA: [&str; 6] = ["start_ns", "status", "latency_ns", "bytes out", "bytes in", "error"];

/// True for a row of vegeta's CSV.
pub(super) fn is_vegeta_row(line: &str) -> bool {
    let cells: Vec<&str> = line.split(',').collect();
    let is_number = |cell: &&str| cell.bytes().all(|byte| byte.is_ascii_digit()) && !cell.is_empty();
    cells.len() >= 9 && cells[0].len() == 19 && cells[..5].iter().all(is_number)
}

/// Reads a row of vegeta's CSV.
pub(super) fn vegeta_row(line: &str, number: u32, records: &mut Records<'_>) -> Result<(), RowError> {
    let cells = crate::formats::table::cells(line, ',').filter(|cells| cells.len() >= 9);
    let cells = cells.ok_or_else(|| RowError::Other("it is no row of vegeta".to_owned()))?;
    let fields = VEGETA.into_iter().map(Cow::Borrowed).zip(cells.into_iter().map(Cell::of_text));
    records.add_row(fields.collect(), number)
}

/// True for the header of a table that oha wrote.
pub(super) fn is_header_of_oha(line: &str) -> bool {
    line.starts_with("request-start,") || line.contains("start_latency_correction")
}

/// The columns of oha, which measures seconds.
pub(super) fn columns_of_oha(line: &str) -> Option<Columns> {
    let in_seconds = |name: &str| match name.trim_matches('"') {
        name @ ("start" | "end" | "duration") => format!("{name}_s"),
        name => name.to_owned(),
    };
    let separator = if line.contains('|') { "|" } else { "," };
    Columns::of(&line.split(separator).map(in_seconds).collect::<Vec<String>>().join(separator))
}

/// Returns what to do with a file of a load generator that does not list requests as text. `line` is its beginning.
pub(super) fn unreadable(line: &str) -> Option<&'static str> {
    // Logs may have colours.
    let is_binary = line.contains(|char: char| char.is_control() && !matches!(char, '\t' | '\r' | '\u{1b}'));
    let has = |names: [&str; 2]| names.into_iter().any(|name| line.contains(name));
    if line.starts_with("SQLite format 3") {
        return Some(
            "found an SQLite database. If oha wrote it: sqlite3 -header -csv FILE 'SELECT * FROM oha' > requests.csv",
        );
    }
    // Go describes the type of a value before the value.
    if is_binary && line.chars().take(32).collect::<String>().contains("Result") {
        return Some("found the binary results of vegeta: vegeta encode FILE > requests.jsonl converts them");
    }
    if is_binary {
        return Some("found binary data, expected text");
    }
    let is_summary = line.starts_with('{') && !line.contains("\"timestamp\"");
    (is_summary && has(["\"latencies\":", "\"latencyPercentiles\":"])).then_some(
        "found the summary of a load test, which does not list the requests: use `vegeta encode` or `oha --output-format csv`",
    )
}
