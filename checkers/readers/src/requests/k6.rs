//! The exports of k6, which have a record for each measurement of a request.

use super::record::Requests;
use crate::records::{Cell, Named, Record, Rejection, Tally};

/// The measurement that each HTTP request has once.
const DURATION: &str = "http_req_duration";
/// The error code for a timeout.
const TIMED_OUT: &str = "1050";

/// Adds a measurement, after the preset has translated its names.
pub(super) fn add(record: &Record<'_>, requests: &mut Requests, tally: &mut Tally) -> Result<(), Rejection> {
    if record.text("metric") != DURATION || record.text("type") == "Metric" {
        return Err(Rejection::Other);
    }
    if record.text("end").parse().is_ok_and(|time: u64| time < 10_000_000_000) {
        requests.notes.insert("times are whole seconds; K6_CSV_TIME_FORMAT=unix_milli gives exact ones");
    }
    // Tags that a script adds: `class=batch&attempt=2`.
    let (tags, renaming) = (record.text("extra_tags"), requests.renaming.clone());
    let tags = tags.split('&').filter_map(|tag| tag.split_once('='));
    let tags = tags.map(|(name, value)| Named::new(renaming.of(name), Cell::bare(value)));
    let timeout = (record.text("error_code") == TIMED_OUT).then(|| Named::new("outcome", Cell::bare("timed-out")));
    let own =
        record.fields.iter().filter(|field| !matches!(&*field.name, "metric" | "type" | "extra_tags" | "error_code"));
    requests.add_request(&record.with(own.cloned().chain(tags).chain(timeout).collect()), tally)
}
