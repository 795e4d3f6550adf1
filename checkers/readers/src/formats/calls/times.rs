//! The start and the end of an operation.

use serde_json::Value;

use super::record::plain;
use crate::problem::Problem;
use crate::records::moment::duration_of;
use crate::records::{Moment, Times};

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

    /// True if a duration counts from a number without a unit.
    pub fn needs_unit(self) -> bool {
        matches!(self, Span::From(moment, _) | Span::Until(moment, _) if moment.plain().is_some())
    }
}

/// A field of a record, with the unit in its name in nanoseconds.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    pub name: &'a str,
    pub value: &'a Value,
    pub unit: Option<u64>,
}

impl<'a> Field<'a> {
    /// A field whose name has no unit.
    pub fn new(name: &'a str, value: &'a Value) -> Field<'a> {
        Field { name, value, unit: None }
    }

    /// Parses a timestamp. `written` is the name of the field in the source.
    pub fn moment(self, written: &str, times: &mut Times) -> Result<Moment, Problem> {
        let text = plain(self.value);
        // Spreadsheets save `12/20/2026 14:03`. All operations of a minute would overlap, and nothing would be tested.
        let lacks_seconds = self.value.is_string() && text.matches(':').count() == 1;
        let moment = times.parse(&text, self.unit, [written, self.name]).filter(|_| !lacks_seconds);
        moment
            .ok_or_else(|| self.refused("a time: nanoseconds from 0, seconds with a fraction, or a date with seconds"))
    }

    /// Parses a duration in the unit of the field, or with its own unit.
    pub fn duration(self) -> Result<u64, Problem> {
        let expected = "the duration of an operation: `12ms`, or a name with the unit: `latency_ms`";
        duration_of(&plain(self.value), self.unit).ok_or_else(|| self.refused(expected))
    }

    /// True for a duration in nanoseconds. Plain numbers beside such a duration are times in nanoseconds, too.
    pub fn is_in_nanoseconds(self) -> bool {
        self.unit == Some(1) || self.value.as_str().is_some_and(|text| text.ends_with("ns"))
    }

    fn refused(self, expected: &str) -> Problem {
        format!("found {} in `{}`: expected {expected}", self.value, self.name).into()
    }

    /// Parses a timestamp of a hybrid logical clock, `{"p":10,"l":2}`: milliseconds, and a counter that orders events
    /// within one millisecond.
    pub fn hybrid_moment(self, times: &mut Times) -> Result<Moment, Problem> {
        let Some(physical) = self.value.get("p") else { return self.moment(self.name, times) };
        let physical = physical.as_u64().ok_or_else(|| self.refused("whole milliseconds in `p`"))?;
        let logical = self.value.get("l").and_then(Value::as_u64).unwrap_or(0);
        Ok(Moment::Exact(physical.checked_mul(1_000_000).unwrap_or(physical).saturating_add(logical)))
    }
}
