//! Durations on the command line: `6s`, `1500ms`, `1m30s`, `8h`.

use std::time::Duration;

use crate::output::CliError;

/// Parses a duration in simulated time, in milliseconds.
pub(crate) fn simulated_time(text: &str) -> Result<u64, CliError> {
    const HOUR: f64 = 3_600_000.0;
    milliseconds(text, HOUR).ok_or_else(|| {
        CliError(format!("--time {text:?}: expected a time up to an hour with its unit: 6s, 1500ms, 2m"))
    })
}

/// Parses a wall-clock limit, in milliseconds.
pub(crate) fn wall_time(text: &str) -> Result<u64, CliError> {
    const WEEK: f64 = 7.0 * 24.0 * 3_600_000.0;
    milliseconds(text, WEEK)
        .ok_or_else(|| CliError(format!("--for {text:?}: expected a time up to a week with its unit: 90s, 10m, 8h")))
}

pub(crate) fn probe_budget(text: &str) -> Result<Duration, &'static str> {
    const DAY: Duration = Duration::from_hours(24);
    let time = parse_duration(text).filter(|time| *time <= DAY);
    time.ok_or("expected 0, or a time up to a day with its unit: 30s, 10m")
}

/// Parses a duration with its unit, up to `most` milliseconds.
pub(crate) fn milliseconds(text: &str, most: f64) -> Option<u64> {
    let time = exact_milliseconds(text)?;
    (1.0..=most).contains(&time).then_some(time as u64)
}

/// Parses a duration with its unit, with the fractions of a millisecond. Several parts add up, as in `1m30s`.
pub(crate) fn exact_milliseconds(text: &str) -> Option<f64> {
    // `humantime` takes a bare 0 for a time, but to `--stop-at` it is a step.
    if text == "0" {
        return None;
    }
    Some(parse_duration(text)?.as_nanos() as f64 / 1e6)
}

/// `humantime` reads `1 30s` as 130 seconds, and overflows with twenty digits.
fn parse_duration(text: &str) -> Option<Duration> {
    const MAX_LENGTH: usize = 20;
    if text.len() > MAX_LENGTH || text.contains(char::is_whitespace) {
        return None;
    }
    humantime::parse_duration(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_duration_add_up() {
        assert_eq!(simulated_time("1m30s").ok(), Some(90_000));
        assert_eq!(simulated_time("1m0.5s").ok(), Some(60_500));
        assert_eq!(wall_time("1h2m3.5s").ok(), Some(3_723_500));
        assert!(simulated_time("1h1s").is_err(), "the limit applies to the sum");
    }

    #[test]
    fn each_part_needs_a_number_and_a_unit() {
        assert_eq!(exact_milliseconds("1.001s"), Some(1_001.0));
        assert_eq!(exact_milliseconds("500us"), Some(0.5));
        for text in
            ["", "0", "6", "s", "1m30", "1ms s", "1m-30s", "-1m90s", "1e3s", "1 30s", "18446744073709551615s1000ms"]
        {
            assert_eq!(exact_milliseconds(text), None, "{text:?}");
        }
    }
}
