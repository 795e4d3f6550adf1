//! The times of records, whose unit and calendar may be known only once all are read.

use chrono::{DateTime, Datelike};

use super::date_order::{DateOrder, Dates, DayAndMonth};
use super::dates::parse_date;
use super::fields::Found;
use crate::account::Account;
use crate::problem::Problem;
use crate::records::moment;
use crate::renaming::Renaming;
use crate::words::is_same;

/// A second in nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Timestamp {
    /// In nanoseconds.
    Exact(u64),
    /// A date such as `1/2/2026` in nanoseconds, if its month comes first.
    MonthFirst(u64),
    /// Numbers without a unit.
    Whole(u64),
    Fraction(f64),
}

impl Timestamp {
    /// Parses a date or a number, whose unit in nanoseconds may be known.
    pub(crate) fn new(text: &str, unit: Option<u64>) -> Option<Timestamp> {
        if let Ok(whole) = text.parse::<u64>() {
            return unit.map_or(Some(Timestamp::Whole(whole)), |unit| whole.checked_mul(unit).map(Timestamp::Exact));
        }
        let (time, is_fraction) = moment::moment_of(text, unit)?;
        Some(match (text.parse(), unit) {
            (Ok(number), None) if is_fraction => Timestamp::Fraction(number),
            (Ok(_), None) => Timestamp::Whole(time),
            _ if DayAndMonth::parse(text).is_some_and(DayAndMonth::is_ambiguous) => {
                Timestamp::MonthFirst(parse_date(text, Some(DateOrder::MonthFirst))?)
            }
            _ => Timestamp::Exact(time),
        })
    }

    /// True if both moments have the same notation, and this one is earlier.
    pub(crate) fn is_before(self, other: Timestamp) -> bool {
        match (self, other) {
            (Timestamp::Exact(one), Timestamp::Exact(other)) | (Timestamp::Whole(one), Timestamp::Whole(other)) => {
                one < other
            }
            _ => self.plain().zip(other.plain()).is_some_and(|(one, other)| one < other),
        }
    }

    /// The number, if it has no unit.
    pub(crate) fn plain(self) -> Option<f64> {
        match self {
            Timestamp::Exact(_) | Timestamp::MonthFirst(_) => None,
            Timestamp::Whole(time) => Some(time as f64),
            Timestamp::Fraction(time) => Some(time),
        }
    }
}

/// Parses the timestamps of one source, and infers their common unit.
#[derive(Default)]
pub(crate) struct Times {
    /// The unit of numbers without one, in nanoseconds. A model decides it after the last record.
    pub unit: u64,
    /// The least and the greatest number without a unit, and time of day.
    numbers: Option<(f64, f64)>,
    of_day: Option<(u64, u64)>,
    pub has_fractions: bool,
    pub has_units: bool,
    dates: Dates,
    date_order: Option<DateOrder>,
    /// The fields with such numbers: the name in the source, and after renaming.
    without_unit: Vec<(String, String)>,
}

impl Times {
    pub(crate) fn read<F>(&mut self, found: &Found<'_, F>) -> Result<Timestamp, Problem> {
        let moment = self.parse(&found.text, found.unit, [found.name(), &found.named.name]);
        moment.ok_or_else(|| found.wrong("a time: a number, or a date such as 2026-12-20T14:00:00.5Z"))
    }

    /// Parses the text of a field with these names, in the source and after renaming.
    pub(crate) fn parse(&mut self, text: &str, unit: Option<u64>, [old, new]: [&str; 2]) -> Option<Timestamp> {
        let moment = Timestamp::new(text, unit)?;
        match moment {
            Timestamp::Whole(_) | Timestamp::Fraction(_) => return Some(self.without_unit(moment, [old, new])),
            Timestamp::Exact(time) if time < 24 * 3_600 * SECOND && text.contains(':') && moment::lacks_date(text) => {
                self.of_day = Some(self.of_day.map_or((time, time), |(min, max)| (min.min(time), max.max(time))));
            }
            _ => DayAndMonth::parse(text).into_iter().for_each(|date| self.dates.observe(date)),
        }
        self.has_units = true;
        Some(moment)
    }

    /// Notes a number without a unit, which is in a field with these names.
    #[inline]
    pub(crate) fn without_unit(&mut self, moment: Timestamp, [old, new]: [&str; 2]) -> Timestamp {
        if let Some(number) = moment.plain() {
            let (least, greatest) = self.numbers.unwrap_or((number, number));
            self.numbers = Some((least.min(number), greatest.max(number)));
        }
        self.has_fractions |= matches!(moment, Timestamp::Fraction(_));

        if !self.without_unit.iter().any(|(known, _)| is_same(known, old)) {
            self.without_unit.push((old.to_owned(), new.to_owned()));
            self.without_unit.sort_unstable();
        }
        moment
    }

    /// Decides whether the day or the month comes first, after the last record.
    pub(crate) fn order_dates(&mut self, renaming: &Renaming, account: &mut Account) -> Result<(), Problem> {
        if let Some(problem) = self.dates.contradiction(renaming) {
            return Err(Problem::new(0, problem));
        }

        let known = DateOrder::declared(renaming).or(self.dates.evident);
        self.date_order = self.dates.decide(known);
        account.inferred.dates = known;
        account.dates.merge(self.dates);
        Ok(())
    }

    /// Refuses times that cannot be ordered.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        if self.of_day.is_some_and(|(first, last)| last - first > 12 * 3_600 * SECOND) {
            return Err(Problem::new(0, moment::PAST_MIDNIGHT));
        }
        match self.numbers {
            Some((least, greatest)) if moment::mixes_units(least as u64, greatest as u64) => {
                Err(Problem::new(0, moment::MIXED_UNITS))
            }
            Some((least, greatest)) if self.has_fractions && moment::are_serial_dates(least, greatest) => {
                Err(self.lacks_unit(&format!("{}, unless they are seconds", moment::SERIAL_DATES), &["s"]))
            }
            _ => Ok(()),
        }
    }

    /// True if some time is a number without a unit.
    pub(crate) fn has_numbers(&self) -> bool {
        self.numbers.is_some()
    }

    /// The unit of the numbers if they count from 1970. Their number of digits reveals it from 2001 to 2099.
    pub(crate) fn calendar_unit(&self) -> Option<u64> {
        let (least, greatest) = self.numbers?;
        let seconds = |number: f64, unit: u64| number * unit as f64 / 1e9;
        [SECOND, 1_000_000, 1_000, 1]
            .into_iter()
            .find(|unit| seconds(least, *unit) >= 1e9 && seconds(greatest, *unit) < 4.1e9)
    }

    /// The unit that the numbers show: by their size, or by fractions, which are those of seconds.
    pub(crate) fn evident_unit(&self) -> Option<u64> {
        let are_seconds = self.has_fractions && self.numbers.is_some_and(|(_, greatest)| greatest < 1e10);
        self.calendar_unit().or(are_seconds.then_some(SECOND))
    }

    /// A problem that begins with the fields without a unit, and advises each of these units.
    pub(crate) fn lacks_unit(&self, ending: &str, units: &[&str]) -> Problem {
        let names = Vec::from_iter(self.without_unit.iter().map(|(old, _)| format!("`{old}`"))).join(" and ");
        let have = if self.without_unit.len() == 1 { "has" } else { "have" };
        let with = |unit| self.without_unit.iter().map(move |(old, new)| (old, format!("{new}_{unit}")));
        let problem = Problem::from(format!("{names} {have} no unit{ending}"));
        units.iter().fold(problem, |problem, unit| problem.or_rename(with(unit)))
    }

    /// The unit that was assumed for numbers, in words.
    pub(crate) fn assumed_unit(&self) -> Option<&'static str> {
        self.numbers.and(unit_name(self.unit))
    }

    pub(crate) fn nanoseconds(&self, moment: Timestamp) -> u64 {
        match moment {
            Timestamp::MonthFirst(time) if self.date_order == Some(DateOrder::DayFirst) => {
                with_day_first(time).unwrap_or(time)
            }
            Timestamp::Exact(time) | Timestamp::MonthFirst(time) => time,
            Timestamp::Whole(time) => time.saturating_mul(self.unit),
            Timestamp::Fraction(time) => (time * self.unit as f64).round() as u64,
        }
    }
}

pub(crate) fn unit_name(unit: u64) -> Option<&'static str> {
    let names = [(1, "nanoseconds"), (1_000, "microseconds"), (1_000_000, "milliseconds"), (SECOND, "seconds")];
    names.into_iter().find_map(|(length, name)| (length == unit).then_some(name))
}

/// Exchanges the day and the month.
fn with_day_first(time: u64) -> Option<u64> {
    let date = DateTime::from_timestamp_nanos(time.try_into().ok()?);
    date.with_day(1)?.with_month(date.day())?.with_day(date.month())?.timestamp_nanos_opt()?.try_into().ok()
}
