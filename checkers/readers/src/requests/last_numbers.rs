//! The whole number at the end of each entry of an access log. Its meaning is known only once all entries are read.
//!
//! | last field | the numbers |
//! | --- | --- |
//! | `%D` of Apache, microseconds | hundreds and more |
//! | `%T` of Apache, seconds | 0 for most requests |
//! | `$upstream_status` of nginx | the status of the entry, with few exceptions |
//! | a port | the same in all entries |

use super::record::Request;

pub(super) const NO_DURATIONS: &str = "an access log in this format has no durations";

/// The minimum number of entries for which equal numbers count as a constant, such as a port.
const FEW: usize = 3;
/// The minimum duration of a request in microseconds.
const MIN_MICROSECONDS: u64 = 10;
/// The maximum duration of a request in seconds.
const MAX_SECONDS: u64 = 3_600;

/// Adds the durations to the requests if the numbers are durations. Returns a note on the guess.
pub(super) fn resolve(numbers: &[(usize, u64)], requests: &mut [Request]) -> Option<&'static str> {
    let mut sorted: Vec<u64> = numbers.iter().map(|(_, number)| *number).collect();
    sorted.sort_unstable();
    let least = *sorted.first()?;
    let most = *sorted.last()?;

    let is_status =
        |(at, number): &&(usize, u64)| requests[*at].status.is_some_and(|status| u64::from(status) == *number);
    let are_statuses = least >= 100 && most < 600 && 2 * numbers.iter().filter(is_status).count() > numbers.len();
    let is_constant = least == most && least > 0 && sorted.len() >= FEW;
    if are_statuses || is_constant {
        return Some(NO_DURATIONS);
    }

    let are_seconds = most <= MAX_SECONDS && (least == 0 || sorted[sorted.len() / 2] < MIN_MICROSECONDS);
    let (unit, note) = match are_seconds {
        true => (
            1_000_000_000,
            "the last number was read as the duration in seconds, as Apache writes it with %T; for another unit: \
             --rename duration=duration_ms",
        ),
        false => (
            1_000,
            "the last number was read as the duration in microseconds, as Apache writes it with %D; for another unit: \
             --rename duration=duration_ms",
        ),
    };

    for (at, number) in numbers {
        requests[*at].duration = Some(number.saturating_mul(unit));
    }
    Some(note)
}
