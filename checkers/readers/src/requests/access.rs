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

use super::last_numbers::NO_DURATIONS;
use super::record::Requests;
use crate::problem::Problem;
use crate::records::moment::{duration_of, of_text};
use crate::records::{Cell, Named, Record, Rejection, Tally};

/// The parts of an entry, after any prefix: the date, its time, and all that follows the quoted request line.
fn parts(line: &str) -> Option<(&str, u64, &str)> {
    let (before, rest) = line.split_once("] \"")?;
    let (_, date) = before.rsplit_once('[')?;
    // A quote within the request line is escaped.
    let (end, quote) = rest.match_indices("\" ").find(|(at, _)| !rest[..*at].ends_with('\\'))?;
    Some((date, of_text(date)?, &rest[end + quote.len()..]))
}

/// Adds an entry.
pub(super) fn add(line: &str, place: &Record<'_>, requests: &mut Requests, tally: &mut Tally) -> Result<(), Rejection> {
    let entries = count_entries(line);
    let (Some((date, time, rest)), ..=1) = (parts(line), entries) else {
        // The error logs of servers quote the request line, too.
        let is_entry = entries > 0 && !line.contains("request: \"") && !line.contains("{\"");
        return Err(if is_entry { Rejection::Partial(damaged()) } else { Rejection::Noise });
    };
    if date.contains('/') {
        return add_common(time, rest, place, requests, tally);
    }

    let (status, length) = of_envoy(rest).ok_or_else(damaged)?;
    let fields = vec![number("start_ns", time), number("http_status", status), number("duration_ms", length)];
    requests.add_request(&place.with(fields), tally)
}

/// Adds an entry in the common or the combined format. `rest` follows its request line.
fn add_common(
    time: u64,
    rest: &str,
    place: &Record<'_>,
    requests: &mut Requests,
    tally: &mut Tally,
) -> Result<(), Rejection> {
    let words = words(rest);
    let (status, appended) = match &words[..] {
        [status, _size, appended @ ..] if status.len() == 3 => (*status, appended),
        _ => return Err(damaged().into()),
    };

    let duration = duration_in(appended);
    let last = if duration.is_none() { last_number(appended) } else { None };
    let name_of_last = requests.renaming.new_name(DURATION).map(str::to_owned);
    let (date, length) = match (duration, last, &name_of_last) {
        (Some(duration), ..) => (duration.date, number("duration_ns", duration.nanoseconds)),
        // If the user has given the last number a unit, it is the duration.
        (None, Some(last), Some(name)) => (Date::Start, number(name, last)),
        (None, Some(_), None) => (Date::Start, number("duration_ns", 0)),
        (None, None, _) => (Date::End, number("duration_ns", 0)),
    };
    let fields = vec![number(date.field(), time), Named::new("http_status", Cell::bare(status)), length];
    requests.add_request(&place.with(fields), tally)?;

    match last {
        None => _ = requests.notes.insert(duration.map_or(NO_DURATIONS, |duration| duration.note)),
        Some(last) if name_of_last.is_none() => requests.last_numbers.push((requests.all.len() - 1, last)),
        Some(_) => {}
    }
    Ok(())
}

/// The number of entries in a line, judged by their dates and their request lines.
fn count_entries(line: &str) -> usize {
    let brackets = line.match_indices('[').map(|(at, _)| &line.as_bytes()[at..]);
    let dates = brackets.filter(|text| matches!(text, [_, b'0'..=b'3', _, b'/', _, _, _, b'/', ..]));
    dates.count().max(line.matches(" HTTP/").count())
}

fn damaged() -> Problem {
    Problem::new(0, "found a damaged entry of an access log: expected one whole entry in each line")
}

fn number(name: &str, number: u64) -> Named<'_> {
    Named::new(name, Cell::bare(number.to_string()))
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

impl Date {
    fn field(self) -> &'static str {
        match self {
            Date::Start => "start_ns",
            Date::End => "end_ns",
        }
    }
}

#[derive(Clone, Copy)]
struct GuessedDuration {
    nanoseconds: u64,
    date: Date,
    /// Tells the user about the guess.
    note: &'static str,
}

/// Finds the duration among the words after the status and the size.
fn duration_in(words: &[&str]) -> Option<GuessedDuration> {
    if let Some(seconds) = seconds_among(words) {
        let note = "a number with a fraction was read as the duration in seconds, as nginx writes it";
        return Some(GuessedDuration { nanoseconds: (seconds * 1e9).round() as u64, date: Date::End, note });
    }

    let last = words.last()?;
    if let Some(nanoseconds) = duration_of(last, None) {
        return Some(GuessedDuration {
            nanoseconds,
            date: Date::Start,
            note: "the last word was read as the duration",
        });
    }

    // `%T/%D` writes both seconds and microseconds. The name of a browser may also end with a slash and a number.
    let (seconds, microseconds) = last.split_once('/')?;
    if !is_whole(seconds) || !is_whole(microseconds) {
        return None;
    }
    let nanoseconds = microseconds.parse::<u64>().ok()?.saturating_mul(1_000);
    let note = "the last number was read as the duration in microseconds, as Apache writes it with %T/%D";
    Some(GuessedDuration { nanoseconds, date: Date::Start, note })
}

/// Finds nginx's `$request_time`, with a name or alone.
fn seconds_among(words: &[&str]) -> Option<f64> {
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs
        .filter(|(name, _)| matches!(*name, "rt" | "request_time" | "duration"))
        .find_map(|(_, time)| seconds_with_fraction(time))
        .or_else(|| words.iter().find_map(|word| seconds_with_fraction(word)))
        // Some formats name only the time that the upstream server took.
        .or_else(|| seconds_with_fraction(words.last()?.split_once('=')?.1))
}

fn seconds_with_fraction(text: &str) -> Option<f64> {
    if text.contains('.') { text.parse().ok().filter(|seconds| *seconds >= 0.0) } else { None }
}

fn is_whole(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}

/// The last word, if it is a whole number.
fn last_number(words: &[&str]) -> Option<u64> {
    words.last().filter(|word| is_whole(word))?.parse().ok()
}

/// The status and the duration. Istio adds fields before the sizes, so the first three numbers in a row after the status
/// are both sizes and the duration.
fn of_envoy(rest: &str) -> Option<(u64, u64)> {
    let numbers: Vec<Option<u64>> = rest.split(' ').map(|word| word.parse().ok()).collect();
    Some((numbers[0]?, numbers[1..].windows(3).find_map(|three| three[0].and(three[1]).and(three[2]))?))
}
