//! The start and the end of an operation.

use crate::integer::integer;
use crate::mapping::Found;
use crate::problem::Problem;
use crate::records::moment::duration_of;
use crate::records::{Cell, Times, Timestamp};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Span {
    /// Without an end, the operation never returned, so its outcome is unknown.
    Between(Timestamp, Option<Timestamp>),
    /// The start, and the duration in nanoseconds.
    From(Timestamp, u64),
    /// The end, and the duration in nanoseconds.
    Until(Timestamp, u64),
}

impl Span {
    /// The start and the end in nanoseconds.
    pub(crate) fn times(self, times: &Times) -> (u64, Option<u64>) {
        let time = |moment| times.nanoseconds(moment);
        match self {
            Span::Between(start, end) => (time(start), end.map(time)),
            Span::From(start, length) => (time(start), Some(time(start).saturating_add(length))),
            Span::Until(end, length) => (time(end).saturating_sub(length), Some(time(end))),
        }
    }

    /// True if a duration counts from a number without a unit.
    pub(crate) fn needs_unit(self) -> bool {
        matches!(self, Span::From(moment, _) | Span::Until(moment, _) if moment.plain().is_some())
    }
}

/// The span of an operation with two of its start, its end and its duration, or with only a start. A duration counts only
/// if the start or the end is missing.
pub(super) fn span_of([start, end, length]: [Option<&Found<'_>>; 3], times: &mut Times) -> Result<Span, Problem> {
    let length = if start.is_some() && end.is_some() { None } else { length };
    // Plain numbers beside a duration in nanoseconds are times in nanoseconds, too.
    let are_nanoseconds = length.is_some_and(|length| length.unit == Some(1) || length.cell.text().ends_with("ns"));
    let called = start.map(|start| moment(start, "start", are_nanoseconds, times)).transpose()?;
    let returned = end.map(|end| moment(end, "end", are_nanoseconds, times)).transpose()?;

    if let Some((start, end)) = start.zip(end)
        && called.zip(returned).is_some_and(|(called, returned)| returned.is_before(called))
    {
        let [start, end] = [start, end].map(|found| format!("`{}` {}", found.path, found.cell.text()));
        return Err(format!("found {end} before {start}: expected it later").into());
    }

    Ok(match (called, returned, length) {
        (Some(called), None, Some(length)) => Span::From(called, duration(length)?),
        (None, Some(returned), Some(length)) => Span::Until(returned, duration(length)?),
        (Some(called), returned, _) => Span::Between(called, returned),
        (None, ..) => return Err("found no `start`: expected the time of the call".to_owned().into()),
    })
}

#[inline]
fn moment(found: &Found<'_>, name: &str, are_nanoseconds: bool, times: &mut Times) -> Result<Timestamp, Problem> {
    let source = found.cell.source();
    if let Some((whole, length)) = integer(source.as_bytes())
        && length == source.len()
        && found.unit.is_none()
        && !are_nanoseconds
    {
        return Ok(times.without_unit(Timestamp::Whole(whole), [found.path, name]));
    }
    if let Some(hybrid) = hybrid_moment(&found.cell) {
        return Ok(hybrid);
    }

    let text = found.cell.text();
    let is_whole = text.bytes().all(|byte| byte.is_ascii_digit());
    let unit = found.unit.or((are_nanoseconds && is_whole).then_some(1));

    // Spreadsheets save `12/20/2026 14:03`. All operations of a minute would overlap, and nothing would be tested.
    let lacks_seconds = !is_whole && text.matches(':').count() == 1;
    match times.parse(&text, unit, [found.path, name]) {
        Some(moment) if !lacks_seconds => Ok(moment),
        _ => Err(found.wrong("a time: nanoseconds from 0, seconds with a fraction, or a date with seconds")),
    }
}

/// Parses a duration in the unit of the field, or with its own unit.
fn duration(found: &Found<'_>) -> Result<u64, Problem> {
    let expected = "the duration of an operation: `12ms`, a name with the unit (`latency_ms`), or `unit` in a mapping";
    duration_of(&found.cell.text(), found.unit).ok_or_else(|| found.wrong(expected))
}

/// Parses a timestamp of a hybrid logical clock, `{"p":10,"l":2}`: milliseconds, and a counter that orders events within
/// one millisecond.
fn hybrid_moment(cell: &Cell<'_>) -> Option<Timestamp> {
    let parts = cell.fields()?;
    let part = |name: &str| parts.iter().find(|part| part.name == name)?.cell.text().parse::<u64>().ok();

    let physical = part("p")?;
    Some(Timestamp::Exact(physical.checked_mul(1_000_000).unwrap_or(physical).saturating_add(part("l").unwrap_or(0))))
}
