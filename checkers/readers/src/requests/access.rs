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
    let damaged = || Problem::new(0, "found a damaged entry of an access log: expected one whole entry in each line");
    let is_date = |(at, _): (usize, _)| {
        line.as_bytes()[at..].get(..8).is_some_and(|date| matches!(date, [_, b'0'..=b'3', _, b'/', _, _, _, b'/']))
    };
    let signs = line.match_indices('[').filter(|found| is_date(*found)).count().max(line.matches(" HTTP/").count());
    let Some((date, time, rest)) = parts(line).filter(|_| signs <= 1) else {
        // The error logs of servers quote the request line, too.
        let is_entry = signs > 0 && !line.contains("request: \"") && !line.contains("{\"");
        return Err(if is_entry { Rejection::Partial(damaged()) } else { Rejection::Noise });
    };
    let whole = |name, number: u64| Named::new(name, Cell::bare(number.to_string()));
    if !date.contains('/') {
        let (status, length) = of_envoy(rest).ok_or_else(damaged)?;
        let fields = vec![whole("start_ns", time), whole("http_status", status), whole("duration_ms", length)];
        return requests.add_request(&place.with(fields), tally);
    }
    let words = words(rest);
    let status = words.first().filter(|status| status.len() == 3 && words.len() > 1).ok_or_else(damaged)?;
    let duration = duration_in(&words[2..]);
    let last = last_number(&words[2..]).filter(|_| duration.is_none());
    // If the user has given the last number a unit, it is the duration.
    let with_unit = requests.renaming.new_name(DURATION).map(str::to_owned).zip(last);
    let (name, length) = with_unit
        .as_ref()
        .map_or(("duration_ns", duration.map_or(0, |(length, ..)| length)), |(name, last)| (name, *last));
    let is_start = duration.map_or(last.is_some(), |(_, date, _)| matches!(date, Date::Start));
    let fields = vec![
        whole(if is_start { "start_ns" } else { "end_ns" }, time),
        Named::new("http_status", Cell::bare(*status)),
        whole(name, length),
    ];
    requests.add_request(&place.with(fields), tally)?;
    requests.notes.extend(duration.map(|(.., note)| note).or(last.is_none().then_some(NO_DURATIONS)));
    requests.last_numbers.extend(last.filter(|_| with_unit.is_none()).map(|number| (requests.all.len() - 1, number)));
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
    if let Some(time) = duration_of(last, None) {
        return Some((time, Date::Start, "the last word was read as the duration"));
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

/// The status and the duration. Istio adds fields before the sizes, so the first three numbers in a row after the status
/// are both sizes and the duration.
fn of_envoy(rest: &str) -> Option<(u64, u64)> {
    let numbers: Vec<Option<u64>> = rest.split(' ').map(|word| word.parse().ok()).collect();
    Some((numbers[0]?, numbers[1..].windows(3).find_map(|three| three[0].and(three[1]).and(three[2]))?))
}
