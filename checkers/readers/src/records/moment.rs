//! Parses timestamps and durations: numbers, dates with a time, and the objects that serializers write for them.

use serde_json::Value;
use shakedown_history::internal::escaped_byte;

use super::dates::parse_date;

/// A day in nanoseconds.
pub(crate) const DAY: u64 = 24 * 3_600 * 1_000_000_000;

/// Jepsen writes this for a missing index or time.
pub(crate) const NOT_RECORDED: &str = "-1";

/// Parses a timestamp in units of `unit` nanoseconds, or a date. The flag is true for fractional seconds.
pub(crate) fn moment_of(text: &str, unit: Option<u64>) -> Option<(u64, bool)> {
    if let Ok(number) = text.parse::<u64>() {
        return Some((number.checked_mul(unit.unwrap_or(1))?, false));
    }
    match text.parse::<f64>() {
        // Spreadsheets save `1.79673E+12` for 1796730000123: the digits that tell operations apart are lost.
        Ok(number) if number >= 1e9 && text.len() < 16 && text.contains(['e', 'E']) => None,
        Ok(number) if unit.is_none() && integer_in(number).is_some() => Some((integer_in(number)?, false)),
        Ok(number) => {
            let seconds = unit.map_or(number, |unit| number * unit as f64 / 1e9);
            Some((of_seconds(seconds)?, unit.is_none()))
        }
        // Go prints the time since the start of a test as a duration.
        Err(_) => Some((of_text(text).or_else(|| duration_of(text, None))?, false)),
    }
}

/// Parses a duration to nanoseconds: a number in units of `unit` nanoseconds, or a duration with its own unit.
pub(crate) fn duration_of(text: &str, unit: Option<u64>) -> Option<u64> {
    let number = unit.and_then(|unit| Some(text.parse::<f64>().ok()? * unit as f64));
    // Python and .NET write `0:00:00.012`.
    let other = || if text.starts_with('{') || text.matches(':').count() == 2 { of_text(text) } else { None };
    let length = number.or_else(|| with_unit(text)).filter(|length| (0.0..1e19).contains(length));
    length.map(|length| length.round() as u64).or_else(other)
}

/// Parses `1.5ms`, or a duration as Java (`PT0.5S`) and Go (`1m2.5s`) write it.
fn with_unit(text: &str) -> Option<f64> {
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
    // Without digits between the `m` and the `s`, these are milliseconds.
    if let Some((minutes, rest)) = text.strip_suffix('s').and_then(|length| length.split_once('m'))
        && is_number(rest)
        && !rest.is_empty()
    {
        return seconds(minutes, rest);
    }

    let number = text.trim_end_matches(|char: char| !char.is_ascii_digit() && char != '.');
    let unit = match text[number.len()..].trim() {
        "ns" => 1.0,
        "us" | "\u{b5}s" | "\u{3bc}s" => 1e3,
        in_windows_1252 if in_windows_1252.strip_prefix(escaped_byte(0xb5)) == Some("s") => 1e3,
        "ms" => 1e6,
        "s" => 1e9,
        "m" | "min" => 60e9,
        "h" => 3_600e9,
        _ => return None,
    };
    Some(number.trim().parse::<f64>().ok()? * unit)
}

/// Converts fractional seconds to nanoseconds. Returns `None` for negative values.
pub(crate) fn of_seconds(seconds: f64) -> Option<u64> {
    // Python's `time.time() * 1000`, or times 1e6 or 1e9: a time from the year 2015 to 2100.
    let units = [1e3, 1e6, 1e9];
    let unit = units.into_iter().find(|unit| (1.42e9..4.1e9).contains(&(seconds / unit)));
    let seconds = seconds / unit.unwrap_or(1.0);
    let nanoseconds = (seconds * 1e9).round();
    // A larger float cannot represent single nanoseconds, and no clock has reached such a time.
    (0.0..1.8e19).contains(&nanoseconds).then_some(nanoseconds as u64)
}

/// Reads an integer time that was written as `41000000.0`, as pandas does if the column has empty cells. Numbers from 100,000
/// on are taken for integers: as seconds, they would be more than a day. Those from 1.42e9 on are seconds since 1970.
pub(crate) fn integer_in(number: f64) -> Option<u64> {
    const LONGEST: f64 = 1e5;
    let is_integer = number.fract() == 0.0 && (number == 0.0 || (LONGEST..1.42e9).contains(&number));
    is_integer.then_some(number as u64)
}

/// Converts a timestamp from a source that writes fractional seconds. An integer in such a source is also a number of
/// seconds.
pub(crate) fn among_seconds(time: u64, is_fraction: bool) -> u64 {
    /// Smaller integers are seconds (until the year 2286), others are nanoseconds (from the tenth second on).
    const LATEST: u64 = 10_000_000_000;
    /// Milliseconds since 1970, from the year 2015 on.
    const MILLISECONDS: u64 = 1_420_000_000_000;
    match time {
        _ if is_fraction => time,
        ..LATEST => time * 1_000_000_000,
        MILLISECONDS.. if time < 3 * MILLISECONDS => time * 1_000_000,
        _ => time,
    }
}

/// The unit in nanoseconds of an integer that counts from 1970: a time from the year 2015 to 2100. `None` for others.
pub(crate) fn calendar_unit(time: u64) -> Option<u64> {
    const SECOND: u64 = 1_000_000_000;
    let years = 1_420_000_000..4_100_000_000;
    [1, 1_000, 1_000_000, SECOND].into_iter().find(|unit| years.contains(&(time / (SECOND / unit))))
}

/// True if the least and the greatest time of a source are about the same moment since 1970, in different units.
pub(crate) fn mixes_units(least: u64, greatest: u64) -> bool {
    const MONTH: u64 = 30 * 24 * 3_600_000_000_000;
    let (Some(one), Some(other)) = (calendar_unit(least), calendar_unit(greatest)) else { return false };
    one != other && (least * one).abs_diff(greatest * other) < MONTH
}

pub(crate) const PAST_MIDNIGHT: &str = "found times of day that pass midnight: expected times with their date";
pub(crate) const MIXED_UNITS: &str = "found times since 1970 in different units: expected one unit in all records";

/// Parses a date or a duration that a database or a serializer wrote as an object:
/// `{"$date":"2026-01-31T12:00:00Z"}`, `{"seconds":1764583200,"nanos":5}`, `{"secs_since_epoch":1764583200}`.
fn of_object(object: &Value) -> Option<u64> {
    let whole = |value: &Value| match value {
        Value::Object(_) => value.get("$numberLong")?.as_str()?.parse().ok(),
        Value::String(text) => text.parse().ok(),
        number => number.as_u64(),
    };
    if let Some(date) = object.get("$date") {
        let milliseconds = || whole(date)?.checked_mul(1_000_000);
        return date.as_str().and_then(of_text).or_else(milliseconds);
    }
    let of = |names: &[&str]| names.iter().find_map(|name| object.get(name));
    let seconds = whole(of(&["seconds", "secs", "secs_since_epoch", "epochSecond"])?)?;
    let nanoseconds = of(&["nanos", "nanoseconds", "nanos_since_epoch", "nano"]).map_or(Some(0), whole)?;
    seconds.checked_mul(1_000_000_000)?.checked_add(nanoseconds)
}

/// Parses a date, as text or as an object, to nanoseconds since 1970.
pub(crate) fn of_text(text: &str) -> Option<u64> {
    if text.starts_with('{') {
        return of_object(&serde_json::from_str(text).ok()?);
    }
    parse_date(text, None)
}

/// True for a time without its date, `14:03:22`, which does not order events before and after midnight.
pub(crate) fn lacks_date(text: &str) -> bool {
    const DAY: u64 = 24 * 3_600_000_000_000;
    text.contains(':') && !text.contains("1970") && of_text(text).is_some_and(|time| time < DAY)
}

/// True for numbers with fractions that fit one day from 2020 to 2039, counted in days as spreadsheets do.
pub(crate) fn are_serial_dates(least: f64, greatest: f64) -> bool {
    (43_831.0..51_136.0).contains(&least) && greatest - least < 1.0
}

pub(crate) const SERIAL_DATES: &str =
    ", and may be the serial dates of a spreadsheet: save them as dates with milliseconds";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_and_dates_are_nanoseconds() {
        assert_eq!(of_seconds(1.5), Some(1_500_000_000));
        assert_eq!((of_seconds(-1.0), of_seconds(f64::NAN), of_seconds(1e30)), (None, None, None));
        assert_eq!(of_text("1970-01-01T01:00:00.25+01:00"), Some(250_000_000));
        assert_eq!(of_text("2026-01-31 12:00:00Z"), of_text("2026-01-31T12:00:00Z"));
        // Python and JavaScript: milliseconds since 1970.
        assert_eq!(of_seconds(1_764_583_200_123.25), of_seconds(1_764_583_200.123_25));
        assert_eq!(of_seconds(1.764_583_2e18), of_seconds(1_764_583_200.0));
        assert_eq!([0.0, 41e6, 7.0, 41e6 + 0.5, 1.7e9].map(integer_in), [Some(0), Some(41_000_000), None, None, None]);
        assert_eq!(among_seconds(1_764_583_200_123, false), 1_764_583_200_123_000_000);
        assert_eq!((among_seconds(3, false), among_seconds(3, true)), (3_000_000_000, 3));
        assert_eq!((of_text("yesterday"), of_text("1969-12-31T23:59:59Z")), (None, None));
    }

    #[test]
    fn dates_may_be_objects() {
        let expected = of_text("2026-01-31T12:00:00.25Z");
        for object in [
            r#"{"$date":"2026-01-31T12:00:00.25Z"}"#,
            r#"{"$date":{"$numberLong":"1769860800250"}}"#,
            r#"{"seconds":"1769860800","nanos":250000000}"#,
            r#"{"secs_since_epoch":1769860800,"nanos_since_epoch":250000000}"#,
        ] {
            assert_eq!(of_object(&serde_json::from_str(object).unwrap()), expected, "{object}");
        }
        assert_eq!((of_object(&serde_json::json!({"nanos": 5})), of_object(&serde_json::json!([1, 2]))), (None, None));
    }
}
