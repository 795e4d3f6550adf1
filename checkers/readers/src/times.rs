//! The notation in which a source writes its times. Messages use it, so that users find the lines of an operation in
//! their file.
//!
//! ```text
//!   begin,finish,…                    ──►   `from 1764583200123 ms to 1764583200130 ms`
//!   1764583200123,1764583200130,…
//! ```

use std::sync::Arc;

use chrono::{DateTime, NaiveDateTime};
use shakedown_history::History;
use shakedown_history::internal::{CALENDAR, TimeNotation};

use crate::records::date_order::DateOrder;
use crate::records::dates::parse_date;

/// The way in which a source writes its times.
#[derive(Clone, Debug, PartialEq, Eq)]
enum WrittenTime {
    /// Numbers.
    Number { unit: Unit, decimals: usize },
    /// Dates with a time, or times of day.
    Date { format: &'static str, separator: char, decimals: usize, zone: Box<str>, offset: i64 },
}

/// A unit of time: its length in nanoseconds, its decimals, and its name.
type Unit = (u64, usize, &'static str);

const UNITS: [Unit; 4] = [(1, 0, "ns"), (1_000, 3, "\u{b5}s"), (1_000_000, 6, "ms"), (1_000_000_000, 9, "s")];

/// The forms of dates that can be written like the source.
const DATES: [&str; 8] = [
    "%Y-%m-%dT%H:%M:%S",
    "%Y-%m-%d %H:%M:%S",
    "%Y/%m/%d %H:%M:%S",
    "%d.%m.%Y %H:%M:%S",
    "%d.%m.%y %H:%M:%S",
    "%d-%b-%Y %H:%M:%S",
    "%H:%M:%S",
    "%-H:%M:%S",
];
const DAY_FIRST: [&str; 6] = [
    "%d/%m/%Y %H:%M:%S",
    "%-d/%-m/%Y %-H:%M:%S",
    "%d-%m-%Y %H:%M:%S",
    "%d/%m/%y %H:%M:%S",
    "%-d/%-m/%y %-H:%M:%S",
    "%d-%m-%y %H:%M:%S",
];
const MONTH_FIRST: [&str; 6] = [
    "%m/%d/%Y %H:%M:%S",
    "%-m/%-d/%Y %-H:%M:%S",
    "%m-%d-%Y %H:%M:%S",
    "%m/%d/%y %H:%M:%S",
    "%-m/%-d/%y %-H:%M:%S",
    "%m-%d-%y %H:%M:%S",
];

const SECOND: i64 = 1_000_000_000;

/// Floating-point seconds since 1970 are accurate to less than this many nanoseconds.
const NOISE: u64 = 256;

impl WrittenTime {
    /// Finds the notation that writes `time`, in nanoseconds, as `text`.
    fn recognise(text: &str, time: u64, order: Option<DateOrder>) -> Option<WrittenTime> {
        let found = if text.parse::<f64>().is_ok() {
            let decimals = text.split_once('.').map_or(0, |(_, part)| if part.ends_with('0') { part.len() } else { 0 });
            UNITS.into_iter().map(|unit| WrittenTime::Number { unit, decimals }).find(|one| one.writes(time, text))
        } else {
            // Any other time would fit too, under some offset.
            let time = parse_date(text, order)?;
            let by_order = if order == Some(DateOrder::DayFirst) { DAY_FIRST } else { MONTH_FIRST };
            DATES.into_iter().chain(by_order).find_map(|format| WrittenTime::as_date(text, time, format))
        };
        // A time of 0 looks the same in every unit, so it shows no notation.
        found.filter(|_| time > 0)
    }

    fn as_date(text: &str, time: u64, format: &'static str) -> Option<WrittenTime> {
        let first = text.find(':')?;
        let (date, rest) = text.split_at_checked(first + 1 + text[first + 1..].find(':')? + 3)?;
        let digits = rest.strip_prefix(['.', ',']).unwrap_or_default();
        let decimals = digits.bytes().take_while(u8::is_ascii_digit).count();
        let (separator, behind) = match decimals {
            0 => ('.', rest),
            _ => (rest.chars().next()?, &digits[decimals..]),
        };
        let local = NaiveDateTime::parse_from_str(date, format)
            .or_else(|_| NaiveDateTime::parse_from_str(&format!("1970-01-01 {date}"), &format!("%Y-%m-%d {format}")));
        let offset = local.ok()?.and_utc().timestamp() - i64::try_from(time).ok()?.div_euclid(SECOND);
        let decimals = if digits[..decimals].ends_with('0') { decimals } else { 0 };
        let notation = WrittenTime::Date { format, separator, decimals, zone: behind.into(), offset };
        notation.writes(time, text).then_some(notation)
    }

    fn writes(&self, time: u64, text: &str) -> bool {
        let written = self.write(time);
        match self {
            WrittenTime::Number { unit, .. } => {
                let written = written.trim_end_matches(unit.2).trim_end();
                // The last digits of floating-point seconds since 1970 are lost.
                let distance = || Some((written.parse::<f64>().ok()? - text.parse::<f64>().ok()?).abs());
                let is_near = || time >= CALENDAR && distance().is_some_and(|far| far * (unit.0 as f64) < 2_000.0);
                written == text || written.contains('.') && (text.starts_with(written) || is_near())
            }
            WrittenTime::Date { .. } => written == text,
        }
    }
}

impl TimeNotation for WrittenTime {
    fn write(&self, time: u64) -> String {
        match self {
            WrittenTime::Number { unit: (length, digits, name), decimals } => {
                let is_rounded = time >= CALENDAR && *length > 1;
                let time = if is_rounded { time.saturating_add(NOISE) } else { time };
                let shown = if is_rounded { digits.saturating_sub(3) } else { *digits };
                let fraction = format!("{:0digits$}", time % length, digits = *digits);
                let fraction = with_decimals('.', &fraction[..shown], *decimals);
                format!("{}{fraction} {name}", time / length)
            }
            WrittenTime::Date { format, separator, decimals, zone, offset } => {
                let moment = i64::try_from(time).ok().and_then(|time| time.checked_add(offset.checked_mul(SECOND)?));
                let Some(moment) = moment.map(DateTime::from_timestamp_nanos) else { return format!("{time} ns") };
                let fraction = format!("{:09}", moment.timestamp_subsec_nanos());
                format!("{}{}{zone}", moment.format(format), with_decimals(*separator, &fraction, *decimals))
            }
        }
    }
}

/// The decimals of a number without trailing zeros, but with at least `least` digits.
fn with_decimals(separator: char, digits: &str, least: usize) -> String {
    let significant = digits.trim_end_matches('0').len().max(least.min(digits.len()));
    if significant == 0 { String::new() } else { format!("{separator}{}", &digits[..significant]) }
}

/// Learns the notation of times from one of the first times as the source writes it.
pub(crate) fn with_times_like(history: History, text: &str, order: Option<DateOrder>) -> History {
    history.with_notation(&|time| Some(Arc::new(WrittenTime::recognise(text, time, order)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::moment;

    #[test]
    fn times_are_written_like_those_of_the_source() {
        for (text, time, later) in [
            ("17", 17, "1500000017 ns"),
            ("1764583200123", 1_764_583_200_123_000_000, "1764583201623 ms"),
            ("1764583200.123", moment::of_seconds(1_764_583_200.123).unwrap(), "1764583201.623 s"),
            ("1764583200.1234567", moment::of_seconds(1_764_583_200.123_456_7).unwrap(), "1764583201.623457 s"),
            ("0.250", 250_000_000, "1.750 s"),
            ("2.5", 2_500_000_000, "4 s"),
            ("12.25", 12_250_000, "1512.25 ms"),
            ("2026-01-31T12:00:00.123Z", 0, "2026-01-31T12:00:01.623Z"),
            ("2026-01-31 12:00:00,250+02:00", 0, "2026-01-31 12:00:01,750+02:00"),
            ("31.01.2026 12:00:00", 0, "31.01.2026 12:00:01.5"),
            ("1/31/26 9:00:00", 0, "1/31/26 9:00:01.5"),
            ("12:00:00.5", 0, "12:00:02"),
            ("8:05:01", 0, "8:05:02.5"),
        ] {
            let time = if time == 0 { moment::of_text(text).unwrap() } else { time };
            let notation = WrittenTime::recognise(text, time, None).unwrap_or_else(|| panic!("{text}"));
            assert_eq!(notation.write(time + 1_500_000_000), later, "{text}");
        }
        assert_eq!(WrittenTime::recognise("0", 0, None), None);
        assert_eq!(WrittenTime::recognise("noon", 5, None), None);
    }
}
