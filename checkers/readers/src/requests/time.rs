//! Times in logs, whose unit may be known only once all lines are read.

use chrono::{DateTime, NaiveDateTime};

use crate::formats::moment;

use super::cell::Cell;

/// A point in time.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Moment {
    /// In nanoseconds.
    Exact(u64),
    /// A whole number of unknown unit.
    Whole(u64),
    /// A fraction of unknown unit.
    Fraction(f64),
}

impl Moment {
    /// Parses a date or a number, whose unit in nanoseconds may be known.
    pub fn of(cell: &Cell<'_>, unit: Option<f64>) -> Option<Moment> {
        Some(match (cell, unit) {
            (Cell::Whole(time), Some(1.0)) => Moment::Exact(*time),
            (Cell::Whole(time), Some(unit)) => Moment::Exact(time.checked_mul(unit as u64)?),
            (Cell::Fraction(time), Some(unit)) if *time >= 0.0 => Moment::Exact((time * unit).round() as u64),
            (Cell::Whole(time), None) => Moment::Whole(*time),
            (Cell::Fraction(time), None) if *time >= 0.0 => Moment::Fraction(*time),
            (Cell::Text(text), _) => match (text.trim().parse(), cell.number()) {
                (Ok(whole), _) => Moment::of(&Cell::Whole(whole), unit)?,
                (_, Some(fraction)) => Moment::of(&Cell::Fraction(fraction), unit)?,
                _ => Moment::Exact(moment::of_text(text).or_else(|| of_access_log(text))?),
            },
            _ => return None,
        })
    }

    /// A number without a unit.
    pub fn plain(self) -> Option<f64> {
        match self {
            Moment::Exact(_) => None,
            Moment::Whole(time) => Some(time as f64),
            Moment::Fraction(time) => Some(time),
        }
    }

    /// The time in nanoseconds, if plain numbers have this unit.
    pub fn nanoseconds(self, unit: f64) -> u64 {
        match self {
            Moment::Exact(time) => time,
            Moment::Whole(time) => time.saturating_mul(unit as u64),
            Moment::Fraction(time) => (time * unit).round() as u64,
        }
    }
}

/// Parses a date such as `20/Dec/2026:13:55:36 +0000`. Without a time zone, it counts as UTC.
pub(super) fn of_access_log(date: &str) -> Option<u64> {
    let moment = match DateTime::parse_from_str(date, "%d/%b/%Y:%H:%M:%S%.f %z") {
        Ok(moment) => moment.to_utc(),
        Err(_) => NaiveDateTime::parse_from_str(date, "%d/%b/%Y:%H:%M:%S%.f").ok()?.and_utc(),
    };
    moment.timestamp_nanos_opt()?.try_into().ok()
}

/// Guesses the unit of times that are plain numbers, and returns it in nanoseconds. Numbers too small for times since 1970
/// count as seconds if some have fractions, otherwise as nanoseconds.
pub(crate) fn unit_of(moments: impl Iterator<Item = Moment>) -> f64 {
    let moments: Vec<Moment> = moments.collect();
    let has_fractions = moments.iter().any(|moment| matches!(moment, Moment::Fraction(_)));
    let small = if has_fractions { SECOND } else { 1.0 };
    calendar_unit(moments.into_iter().filter_map(Moment::plain)).unwrap_or(small)
}

/// A second in nanoseconds.
pub(super) const SECOND: f64 = 1e9;

/// The unit of times since 1970, in nanoseconds. Their number of digits reveals it from 2001 to 2096.
pub(super) fn calendar_unit(times: impl Iterator<Item = f64>) -> Option<f64> {
    let (least, most) = times.fold((f64::INFINITY, 0.0_f64), |(least, most), time| (least.min(time), most.max(time)));
    [SECOND, 1e6, 1e3, 1.0].into_iter().find(|unit| least >= 1e9 * SECOND / unit && most < 4e9 * SECOND / unit)
}
