//! The fields of a record that hold times, and the start and end of its operation.

use serde_json::Value;

use super::super::moment;
use super::super::table::{duration_of, moment_of};

/// A timestamp.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Moment {
    /// In nanoseconds, unless the unit is unknown.
    pub time: u64,
    pub unit: Unit,
}

/// The unit of a timestamp, as far as the timestamp shows it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Unit {
    /// A date, or a number with a unit.
    Known,
    /// Seconds with a fraction. Integers in the same source are then seconds, too.
    Seconds,
    /// An integer without a unit.
    Unknown,
}

/// The start and the end of an operation.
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
    /// True if the operation ended before it began.
    pub fn is_reversed(self) -> bool {
        matches!(self, Span::Between(start, Some(end)) if end.unit == start.unit && end.time < start.time)
    }

    fn moments(self) -> impl Iterator<Item = Moment> {
        let (first, second) = match self {
            Span::Between(start, end) => (start, end),
            Span::From(moment, _) | Span::Until(moment, _) => (moment, None),
        };
        [Some(first), second].into_iter().flatten()
    }

    /// The start and the end in nanoseconds.
    pub fn times(self, scale: Scale) -> (u64, Option<u64>) {
        let time = |moment: Moment| match (moment.unit, scale) {
            (Unit::Unknown, Scale::Seconds) => moment::among_seconds(moment.time, false),
            (Unit::Unknown, Scale::Nanoseconds(unit)) => moment.time.saturating_mul(unit),
            _ => moment.time,
        };
        match self {
            Span::Between(start, end) => (time(start), end.map(time)),
            Span::From(start, length) => (time(start), Some(time(start).saturating_add(length))),
            Span::Until(end, length) => (time(end).saturating_sub(length), Some(time(end))),
        }
    }
}

/// The meaning of integers without a unit, which is the same in the whole source.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Scale {
    Seconds,
    /// The number of nanoseconds in their unit.
    Nanoseconds(u64),
}

impl Scale {
    /// Finds the unit of integer times. The unit matters only beside durations, because it does not change the order of
    /// times. Returns `None` if several units are possible. `may_be_nanoseconds` tells whether nanoseconds are
    /// possible.
    pub fn of(spans: impl Iterator<Item = Span> + Clone, may_be_nanoseconds: impl FnOnce() -> bool) -> Option<Scale> {
        let is_unknown = |moment: &Moment| moment.unit == Unit::Unknown;
        if spans.clone().flat_map(Span::moments).any(|moment| moment.unit == Unit::Seconds) {
            return Some(Scale::Seconds);
        }
        let has_duration =
            |span: Span| !matches!(span, Span::Between(..)) && span.moments().any(|one| is_unknown(&one));
        if !spans.clone().any(has_duration) {
            return Some(Scale::Nanoseconds(1));
        }
        let mut units = spans.flat_map(Span::moments).filter(is_unknown).map(|one| moment::calendar_unit(one.time));
        let unit = units.next()??;
        let is_clear = units.all(|other| other == Some(unit)) && (unit == 1 || !may_be_nanoseconds());
        is_clear.then_some(Scale::Nanoseconds(unit))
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

    /// Parses a timestamp: an integer, fractional seconds, or a date.
    pub fn moment(self) -> Result<Moment, String> {
        let integer = |count: u64| {
            let unit = if self.unit.is_some() { Unit::Known } else { Unit::Unknown };
            Some(Moment { time: count.checked_mul(self.unit.unwrap_or(1))?, unit })
        };
        let fraction = |number: f64| {
            let seconds = self.unit.map_or(number, |unit| number * unit as f64 / 1e9);
            let unit = if self.unit.is_some() { Unit::Known } else { Unit::Seconds };
            Some(Moment { time: moment::of_seconds(seconds)?, unit })
        };
        let read = match self.value {
            Value::Number(number) if number.is_f64() => {
                let number = number.as_f64();
                let whole = number.and_then(moment::integer_in).filter(|_| self.unit.is_none());
                whole.and_then(integer).or_else(|| number.and_then(fraction))
            }
            Value::Number(number) => number.as_u64().and_then(integer),
            Value::String(text) if !lacks_seconds(text) => match text.parse() {
                Ok(count) => integer(count),
                Err(_) => moment_of(text, self.unit).map(|(time, is_fraction)| {
                    let unit = if is_fraction { Unit::Seconds } else { Unit::Known };
                    Moment { time, unit }
                }),
            },
            Value::Object(_) => moment::of_object(self.value).map(|time| Moment { time, unit: Unit::Known }),
            _ => None,
        };
        read.ok_or_else(|| self.refused("a time: nanoseconds from 0, seconds with a fraction, or a date with seconds"))
    }

    /// Parses a duration in the unit of the field, or with its own unit.
    pub fn duration(self) -> Result<u64, String> {
        let number = self.unit.and_then(|unit| Some(self.value.as_f64()? * unit as f64));
        let length = number
            .or_else(|| duration_of(self.value.as_str()?))
            .or_else(|| moment::of_object(self.value).map(|length| length as f64))
            // Python and .NET write `0:00:00.012`.
            .or_else(|| {
                let text = self.value.as_str().filter(|text| text.matches(':').count() == 2)?;
                moment::of_text(text).map(|length| length as f64)
            })
            .filter(|length| *length >= 0.0);
        let expected = "the duration of an operation: `12ms`, or a name with the unit: `latency_ms`";
        length.map(|length| length.round() as u64).ok_or_else(|| self.refused(expected))
    }

    /// True for a duration in nanoseconds. Plain numbers beside such a duration are times in nanoseconds, too.
    pub fn is_in_nanoseconds(self) -> bool {
        self.unit == Some(1) || self.value.as_str().is_some_and(|text| text.ends_with("ns"))
    }

    fn refused(self, expected: &str) -> String {
        format!("found {} in `{}`: expected {expected}", self.value, self.name)
    }
}

/// Parses a timestamp of a hybrid logical clock, `{"p":10,"l":2}`: milliseconds, and a counter that orders events
/// within one millisecond.
pub(super) fn hybrid_moment(field: Field<'_>) -> Result<Moment, String> {
    let Some(value) = field.value.get("p") else { return field.moment() };
    let physical = Field { value, unit: Some(1_000_000), ..field };
    let moment = physical.moment().or_else(|_| Field { unit: Some(1), ..physical }.moment())?;
    let logical = field.value.get("l").and_then(Value::as_u64).unwrap_or(0);
    Ok(Moment { time: moment.time.saturating_add(logical), ..moment })
}

/// True for `12/20/2026 14:03`, as spreadsheets save times. All operations of a minute would overlap, and nothing would
/// be tested.
fn lacks_seconds(time: &str) -> bool {
    time.matches(':').count() == 1
}
