//! Reads dates with a time, in the notations of programs, consoles and spreadsheets.

use std::sync::LazyLock;

use chrono::format::{Item, Parsed, StrftimeItems, parse, parse_and_remainder};
use chrono::{DateTime, FixedOffset, NaiveDate, NaiveTime};

use super::date_order::DateOrder;

type Format = Vec<Item<'static>>;

/// The formats of a date. Each has a blank in the place of any separator.
static YEAR_FIRST: LazyLock<Vec<Format>> = LazyLock::new(|| compiled(&["%Y %m %d", "%Y %b %d"]));
static MONTH_FIRST: LazyLock<Vec<Format>> =
    LazyLock::new(|| compiled(&["%m %d %y", "%m %d %Y", "%b %d %y", "%b %d %Y"]));
static DAY_FIRST: LazyLock<Vec<Format>> = LazyLock::new(|| compiled(&["%d %m %y", "%d %m %Y", "%d %b %y", "%d %b %Y"]));

/// Some tools append AM or PM to a time of 24 hours.
static TIMES: LazyLock<Vec<Format>> =
    LazyLock::new(|| compiled(&["%I:%M:%S%.f %p", "%H:%M:%S%.f %p", "%H:%M:%S%.f", "%I:%M %p", "%H:%M %p", "%H:%M"]));

fn compiled(formats: &[&'static str]) -> Vec<Format> {
    formats.iter().map(|format| StrftimeItems::new(format).collect()).collect()
}

/// Parses a date with a time to nanoseconds since 1970. A time without a date counts from midnight, and one without a zone
/// is in UTC, because only differences matter. `order` applies where the date allows both, and has no dots.
pub(crate) fn parse_date(text: &str, order: Option<DateOrder>) -> Option<u64> {
    // Go appends its monotonic clock: `2026-01-31 12:00:00.5 +0000 UTC m=+0.5`.
    let text = text.split_once(" m=").map_or(text, |(date, _)| date).trim();

    let moment = DateTime::parse_from_rfc3339(text).ok().or_else(|| {
        let (date, time) = text.split_at(start_of_time(text)?);
        let (time, zone) = time_of_day(time)?;
        calendar_day(date, order)?.and_time(time).and_local_timezone(zone).single()
    })?;
    moment.timestamp_nanos_opt()?.try_into().ok()
}

/// The position of the hour. In an access log, a colon also follows the year: `20/Dec/2026:13:55:36`.
fn start_of_time(text: &str) -> Option<usize> {
    text.match_indices(':').find_map(|(colon, _)| {
        let start = text[..colon].trim_end_matches(|char: char| char.is_ascii_digit()).len();
        matches!(colon - start, 1 | 2).then_some(start)
    })
}

fn calendar_day(date: &str, order: Option<DateOrder>) -> Option<NaiveDate> {
    let parts = date.strip_suffix('T').unwrap_or(date).split(|char: char| !char.is_alphanumeric());
    let parts = Vec::from_iter(parts.filter(|part| !part.is_empty()).map(abbreviated));
    let Some(first) = parts.first() else { return Some(NaiveDate::default()) };

    let order = match order {
        Some(order) if !date.contains('.') => order,
        _ => DateOrder::usual(date.contains('/')),
    };
    let formats: &[&[Format]] = match order {
        _ if parts.len() != 3 => return None,
        _ if first.len() == 4 => &[&YEAR_FIRST],
        DateOrder::DayFirst => &[&DAY_FIRST, &MONTH_FIRST],
        DateOrder::MonthFirst => &[&MONTH_FIRST, &DAY_FIRST],
    };

    let blanked = parts.join(" ");
    formats.iter().copied().flatten().find_map(|format| {
        let mut parts = Parsed::new();
        parse(&mut parts, &blanked, format.iter()).ok()?;
        parts.to_naive_date().ok()
    })
}

/// The first three letters of a month, which many languages share, or a whole number.
fn abbreviated(part: &str) -> &str {
    if part.starts_with(char::is_alphabetic) { part.get(..3).unwrap_or(part) } else { part }
}

fn time_of_day(text: &str) -> Option<(NaiveTime, FixedOffset)> {
    let text = text.replace(',', ".");
    TIMES.iter().find_map(|format| {
        let mut parts = Parsed::new();
        let zone = parse_and_remainder(&mut parts, &text, format.iter()).ok()?;
        Some((parts.to_naive_time().ok()?, offset(zone.trim())?))
    })
}

/// A name says nothing about the offset, unless it is one of UTC.
fn offset(zone: &str) -> Option<FixedOffset> {
    if matches!(zone, "" | "Z" | "UTC" | "GMT") {
        return FixedOffset::east_opt(0);
    }

    let mut parts = Parsed::new();
    let numbers = zone.trim_end_matches(|char: char| char.is_ascii_alphabetic()).trim_end();
    parse(&mut parts, numbers, StrftimeItems::new("%#z")).ok()?;
    parts.to_fixed_offset().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Option<u64> {
        parse_date(text, None)
    }

    #[test]
    fn dates_and_times_are_read_as_people_write_them() {
        for text in [
            "2026-12-20T14:03:22.5Z",
            "2026-12-20T14:03:22.500000",
            "2026-12-20 14:03:22,5",
            "2026/12/20 14:03:22.5 UTC",
            "2026-12-20 15:03:22.5 +0100",
            "2026-12-20 15:03:22.5 +0100 CET m=+3.501250001",
            "2026-12-20T15:03:22.5+01",
            "12/20/2026 2:03:22.5 PM",
            "12/20/2026 14:03:22.500 PM",
            "12/20/2026, 2:03:22.5\u{202f}pm",
            "12/20/26 14:03:22.5",
            "20/12/2026 14:03:22,5",
            "20.12.2026 14:03:22.5",
            "Dec 20, 2026 @ 14:03:22.500",
            "December 20, 2026 14:03:22.5",
            "20-Dec-2026 14:03:22.5",
            "20/Dec/2026:14:03:22.5 +0000",
        ] {
            assert_eq!(parsed(text), Some(1_797_775_402_500_000_000), "{text}");
        }
        assert_eq!(parsed("12/31/1970 12:00 AM"), parsed("1970-12-31T00:00:00Z"));
        assert_eq!(parsed("0:00:01.25"), Some(1_250_000_000));
        assert_eq!(parsed("2026-12-20 2:03 PM"), parsed("2026-12-20T14:03:00Z"));
    }

    #[test]
    fn other_texts_are_no_dates() {
        assert_eq!((parsed("2026-01-31 12:00:00 CEST"), parsed("2026-03-05 下午 1:00:00")), (None, None));
        for text in ["25:00:00", "13/13/2026 12:00:00", "1:2:3:4", "7", "a:b", "12/20 12:00:00"] {
            assert_eq!(parsed(text), None, "{text}");
        }
    }

    #[test]
    fn the_order_applies_only_where_both_are_possible() {
        let day_first = |text| parse_date(text, Some(DateOrder::DayFirst));
        assert_eq!(day_first("03/05/2026 1:00:00"), parsed("2026-05-03 01:00:00"));
        assert_eq!(parsed("03/05/2026 1:00:00"), day_first("2026-03-05 01:00:00"));
        assert_eq!(parsed("03.05.2026 1:00:00"), parsed("2026-05-03 01:00:00"));
    }
}
