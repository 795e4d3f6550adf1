//! Access logs in the common and the combined format, as Apache, nginx and many proxies write them, and Envoy's.
//!
//! ```text
//! 127.0.0.1 - ann [20/Dec/2026:13:55:36 +0000] "GET /cart HTTP/1.1" 200 2326 "https://example.org/" "curl/8.5" rt=0.120
//! [2026-12-20T13:55:36.100Z] "GET /cart HTTP/1.1" 200 - 0 2326 34 33 "-" "curl/8.5" "5f1c" "shop" "10.0.1.2:80"
//! ```
//!
//! The first two formats have no durations, so people append them:
//!
//! | server | field | the date is |
//! | --- | --- | --- |
//! | nginx | `$request_time`, seconds with a fraction, alone or as `rt=` | the end |
//! | Apache | `%D`, whole microseconds, or `%T`, whole seconds, as the last field | the start |
//! | Traefik | `3ms` | the start |
//!
//! Envoy writes the start, and after the sizes of request and answer the duration in milliseconds.

use std::borrow::Cow;

use chrono::DateTime;

use crate::formats::table::duration_of;

use super::cell::Cell;
use super::last_numbers::NO_DURATIONS;
use super::record::{LastNumber, Records};
use super::row_error::RowError;
use super::time::of_access_log;

/// The parts of an entry: the date, and all that follows the quoted request line.
fn parts(line: &str) -> Option<(&str, &str)> {
    let (_, rest) = line.split_once('[')?;
    let (date, rest) = rest.split_once("] \"")?;
    // A quote within the request line is escaped.
    let ends = rest.match_indices("\" ").find(|(at, _)| !rest[..*at].ends_with('\\'));
    ends.map(|(at, quote)| (date, &rest[at + quote.len()..]))
}

/// True for an entry of an access log.
pub(super) fn is_entry(line: &str) -> bool {
    parts(line).is_some_and(|(date, _)| of_access_log(date).is_some() || start_of_envoy(date).is_some())
}

fn start_of_envoy(date: &str) -> Option<u64> {
    DateTime::parse_from_rfc3339(date).ok()?.timestamp_nanos_opt()?.try_into().ok()
}

/// Reads an entry.
pub(super) fn entry(line: &str, number: u32, records: &mut Records<'_>) -> Result<(), RowError> {
    let other = || RowError::Other("it is no entry of an access log".to_owned());
    let (date, rest) = parts(line).ok_or_else(other)?;
    if let Some(start) = start_of_envoy(date) {
        return records.add_row(envoy_fields(start, rest).ok_or_else(other)?, number);
    }
    let date = of_access_log(date).ok_or_else(other)?;
    let words = words(rest);
    let status = words.first().ok_or_else(other)?;
    let words = words.get(2..).unwrap_or_default();
    let duration = duration_in(words);
    let last = last_number(words).filter(|_| duration.is_none());
    let (time, (name, length)) = match (duration, last) {
        (Some((length, date, note)), _) => {
            records.notes.insert(note);
            (if matches!(date, Date::Start) { "start_ns" } else { "end_ns" }, ("duration_ns", length))
        }
        // If the user has given the last number a unit, it is the duration.
        (None, Some(number)) if records.renamed(DURATION) != DURATION => ("start_ns", (DURATION, number)),
        (None, Some(_)) => ("start_ns", ("duration_ns", 0)),
        (None, None) => {
            records.notes.insert(NO_DURATIONS);
            ("end_ns", ("duration_ns", 0))
        }
    };
    let fields = [(time, Cell::Whole(date)), ("status", Cell::of_text(*status)), (name, Cell::Whole(length))];
    records.add_row(fields.map(|(name, value)| (Cow::Borrowed(name), value)).into(), number)?;
    if let Some(number) = last.filter(|_| name != DURATION) {
        records.last_numbers.push(LastNumber { record: records.len() - 1, number });
    }
    Ok(())
}

/// The name of the last number, for `--rename duration=duration_ms`.
const DURATION: &str = "duration";

/// Splits a text at spaces that are not in quotes, and removes the quotes.
fn words(text: &str) -> Vec<&str> {
    let (mut is_quoted, mut escaped) = (false, false);
    let parts = text.split(|char: char| {
        is_quoted ^= char == '"' && !escaped;
        escaped = char == '\\' && !escaped;
        char == ' ' && !is_quoted
    });
    parts.map(|word| word.trim_matches('"')).filter(|word| !word.is_empty()).collect()
}

/// The meaning of the date of an entry.
#[derive(Clone, Copy)]
enum Date {
    Start,
    End,
}

/// Finds the duration among the words after the status and the size. Returns it in nanoseconds, with the meaning of the
/// date and a remark on the guess.
fn duration_in(words: &[&str]) -> Option<(u64, Date, &'static str)> {
    const APACHE: &str = "the last number was read as the duration in microseconds, as Apache writes it with %T/%D";
    const NGINX: &str = "a number with a fraction was read as the duration in seconds, as nginx writes it";
    let seconds = |text: &str| text.contains('.').then(|| text.parse::<f64>().ok())?.filter(|time| *time >= 0.0);
    let nanoseconds = |time: f64| (time * 1e9).round() as u64;
    let named = words.iter().filter_map(|word| word.split_once('='));
    let mut named = named.filter(|(name, _)| matches!(*name, "rt" | "request_time" | "duration"));
    let alone = || words.iter().find_map(|word| seconds(word));
    let last = words.last()?;
    // Some formats name only the time that the upstream server took.
    let behind = || seconds(last.split_once('=')?.1);
    if let Some(time) = named.find_map(|(_, time)| seconds(time)).or_else(alone).or_else(behind) {
        return Some((nanoseconds(time), Date::End, NGINX));
    }
    if let Some(time) = duration_of(last) {
        return Some((time as u64, Date::Start, "the last word was read as the duration"));
    }
    // `%T/%D` writes both seconds and microseconds.
    let microseconds: u64 = match last.split_once('/')? {
        (seconds, microseconds) if is_whole(seconds) && is_whole(microseconds) => microseconds.parse().ok()?,
        // The name of a browser may also end with a slash and a number.
        _ => return None,
    };
    Some((microseconds.saturating_mul(1_000), Date::Start, APACHE))
}

fn is_whole(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}

/// The last word, if it is a whole number.
fn last_number(words: &[&str]) -> Option<u64> {
    words.last().filter(|word| is_whole(word))?.parse().ok()
}

/// Istio adds fields before the sizes, so the first three numbers in a row after the status are both sizes and the
/// duration.
fn envoy_fields(start: u64, rest: &str) -> Option<Vec<(Cow<'static, str>, Cell<'static>)>> {
    let mut words = rest.split(' ').peekable();
    let status = match (words.next()?.parse().ok()?, words.peek()) {
        // The client closed the connection before the answer, for which nginx writes 499.
        (0, Some(flags)) if flags.split(',').any(|flag| flag == "DC") => 499,
        (status, _) => status,
    };
    let numbers: Vec<Option<u64>> = words.map(|word| word.parse().ok()).collect();
    let duration = numbers.windows(3).find_map(|three| three[0].and(three[1]).and(three[2]))?;
    let fields = [("start_ns", start), ("status", status), ("duration_ms", duration)];
    Some(fields.into_iter().map(|(name, value)| (Cow::Borrowed(name), Cell::Whole(value))).collect())
}
