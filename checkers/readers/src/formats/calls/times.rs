//! The start and the end of an operation.

use super::leaves::{Catalogue, Field, Leaf};
use crate::problem::Problem;
use crate::records::moment::duration_of;
use crate::records::{Cell, Moment, Times};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Span {
    /// Without an end, the operation never returned, so its outcome is unknown.
    Between(Moment, Option<Moment>),
    /// The start, and the duration in nanoseconds.
    From(Moment, u64),
    /// The end, and the duration in nanoseconds.
    Until(Moment, u64),
}

impl Span {
    /// The start and the end in nanoseconds.
    pub fn times(self, times: &Times) -> (u64, Option<u64>) {
        let time = |moment| times.nanoseconds(moment);
        match self {
            Span::Between(start, end) => (time(start), end.map(time)),
            Span::From(start, length) => (time(start), Some(time(start).saturating_add(length))),
            Span::Until(end, length) => (time(end).saturating_sub(length), Some(time(end))),
        }
    }

    pub fn is_open(self) -> bool {
        matches!(self, Span::Between(_, None))
    }

    /// True if a duration counts from a number without a unit.
    pub fn needs_unit(self) -> bool {
        matches!(self, Span::From(moment, _) | Span::Until(moment, _) if moment.plain().is_some())
    }
}

/// The span of an operation with two of its start, its end and its duration, or with only a start.
pub(super) fn span_of(stamps: [Option<Stamp<'_>>; 3], times: &mut Times) -> Result<Span, Problem> {
    let [start, end, length] = stamps.map(|stamp| stamp.filter(|stamp| !stamp.cell.is_empty()));
    let are_nanoseconds = length.is_some_and(Stamp::is_in_nanoseconds);
    let called = start.map(|start| start.moment(are_nanoseconds, times)).transpose()?;
    let returned = end.map(|end| end.moment(are_nanoseconds, times)).transpose()?;

    if let Some((start, end)) = start.zip(end)
        && called.zip(returned).is_some_and(|(called, returned)| returned.is_before(called))
    {
        let [start, end] = [start, end].map(|stamp| format!("`{}` {}", stamp.field.name, stamp.cell.text()));
        return Err(format!("found {end} before {start}: expected it later").into());
    }

    Ok(match (called, returned, length) {
        (Some(called), None, Some(length)) => Span::From(called, length.duration()?),
        (None, Some(returned), Some(length)) => Span::Until(returned, length.duration()?),
        (Some(called), returned, _) => Span::Between(called, returned),
        (None, ..) => {
            let name = stamps[0].map_or("start", |start| &start.field.path);
            return Err(format!("found nothing in `{name}`: expected the time of the call").into());
        }
    })
}

/// A time or a duration in a record.
#[derive(Clone, Copy)]
pub(super) struct Stamp<'a> {
    pub field: &'a Field,
    pub cell: &'a Cell<'a>,
}

impl<'a> Stamp<'a> {
    pub fn of(leaf: &'a Leaf<'a>, catalogue: &'a Catalogue) -> Stamp<'a> {
        Stamp { field: &catalogue.fields[leaf.field], cell: &leaf.cell }
    }

    fn moment(self, are_nanoseconds: bool, times: &mut Times) -> Result<Moment, Problem> {
        let text = self.cell.text();
        let is_whole = text.bytes().all(|byte| byte.is_ascii_digit());
        let unit = self.field.unit.or((are_nanoseconds && is_whole).then_some(1));

        // Spreadsheets save `12/20/2026 14:03`. All operations of a minute would overlap, and nothing would be tested.
        let lacks_seconds = !is_whole && text.matches(':').count() == 1;
        match times.parse(&text, unit, [&self.field.path, &self.field.name]) {
            Some(moment) if !lacks_seconds => Ok(moment),
            _ => Err(self.refused("a time: nanoseconds from 0, seconds with a fraction, or a date with seconds")),
        }
    }

    /// Parses a duration in the unit of the field, or with its own unit.
    fn duration(self) -> Result<u64, Problem> {
        let expected = "the duration of an operation: `12ms`, or a name with the unit: `latency_ms`";
        duration_of(&self.cell.text(), self.field.unit).ok_or_else(|| self.refused(expected))
    }

    /// True for a duration in nanoseconds. Plain numbers beside such a duration are times in nanoseconds, too.
    fn is_in_nanoseconds(self) -> bool {
        self.field.unit == Some(1) || self.cell.text().ends_with("ns")
    }

    fn refused(self, expected: &str) -> Problem {
        let found =
            if let Cell::Json(json) = self.cell { (*json).to_owned() } else { format!("{:?}", self.cell.text()) };
        format!("found {found:.80} in `{}`: expected {expected}", self.field.name).into()
    }

    /// Parses a timestamp of a hybrid logical clock, `{"p":10,"l":2}`: milliseconds, and a counter that orders events
    /// within one millisecond.
    pub fn hybrid_moment(self, times: &mut Times) -> Result<Moment, Problem> {
        let Some(parts) = self.cell.fields() else { return self.moment(false, times) };
        let part = |name: &str| parts.iter().find(|part| part.name == name)?.cell.text().parse::<u64>().ok();

        let physical = part("p").ok_or_else(|| self.refused("whole milliseconds in `p`"))?;
        Ok(Moment::Exact(physical.checked_mul(1_000_000).unwrap_or(physical).saturating_add(part("l").unwrap_or(0))))
    }
}
