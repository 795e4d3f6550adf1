//! Finds the unit of times that are plain numbers.
//!
//! Times since 1970 show their unit by their size. So does a duration with a known unit, if the line also has a start
//! and an end. Otherwise the unit is the one in which the log looks most like a service under load. If two units are
//! about as likely, the user must name one.

use super::fields::Field;
use super::record::{Record, Records};
use super::time::{Moment, SECOND, calendar_unit};

/// The units that a log may use, in nanoseconds, with their names and endings.
const UNITS: [(f64, &str, &str); 4] =
    [(SECOND, "seconds", "s"), (1e6, "milliseconds", "ms"), (1e3, "microseconds", "us"), (1.0, "nanoseconds", "ns")];

/// Statistics of the numbers without a unit in a log. Their unit is guessed from these.
struct Evidence {
    /// The median time that a request took.
    took: Option<f64>,
    /// The time from the first request to the last one, and the number of requests.
    lasted: Option<(f64, usize)>,
}

/// The minimum number of requests from which the rate is estimated.
const LEAST_FOR_RATE: usize = 20;
/// Two units count as equally likely if their distances differ by less than this.
const CLEAR: f64 = 1.5;

impl Evidence {
    fn of(all: &[Record]) -> Evidence {
        let took = |record: &Record| Some((record.end?.plain()? - record.start?.plain()?).abs());
        let took: Vec<f64> = all.iter().filter_map(took).filter(|took| *took > 0.0).collect();
        let times = || all.iter().filter_map(|record| record.start.or(record.end)?.plain());
        let (first, last) = times().fold((f64::INFINITY, 0.0_f64), |(first, last), at| (first.min(at), last.max(at)));
        let is_long = times().count() >= LEAST_FOR_RATE && last > first;
        Evidence { took: median(took), lasted: is_long.then(|| (last - first, times().count())) }
    }

    /// The distance from a usual log if the numbers have this unit: requests take 50 ms, 100 arrive per second, and the log
    /// covers at most an hour. Each factor of ten counts as one, squared.
    fn distance(&self, unit: f64) -> f64 {
        let seconds = |time: f64| time * unit / SECOND;
        let squared = |factor: f64| factor.log10().powi(2);
        let latency = self.took.map_or(0.0, |took| squared(seconds(took) / 0.05));
        let (rate, length) = self.lasted.map_or((0.0, 0.0), |(lasted, requests)| {
            let rate = requests as f64 / seconds(lasted) / 100.0;
            // Quiet services are more frequent than those with a million requests per second.
            let rate = if rate < 1.0 { squared(rate) / 2.0 } else { squared(rate) };
            (rate, 4.0 * squared((seconds(lasted) / 3_600.0).max(1.0)))
        });
        latency + rate + length
    }
}

fn median(mut numbers: Vec<f64>) -> Option<f64> {
    let middle = numbers.len() / 2;
    (!numbers.is_empty()).then(|| *numbers.select_nth_unstable_by(middle, f64::total_cmp).1)
}

impl Records<'_> {
    /// Returns the unit of times that are plain numbers, in nanoseconds.
    pub(super) fn unit_of_times(&self, all: &[Record], notes: &mut Vec<String>) -> Result<f64, String> {
        let trigger = self.trigger.iter().map(|(_, time)| *time);
        let times = || all.iter().flat_map(|record| [record.start, record.end]).flatten().chain(trigger.clone());
        if times().all(|time| time.plain().is_none()) {
            return Ok(1.0);
        }
        let calendar = calendar_unit(times().filter_map(Moment::plain));
        if let Some(unit) = calendar.or_else(|| unit_by_durations(all)) {
            return Ok(unit);
        }
        let evidence = Evidence::of(all);
        let mut units = UNITS.map(|(unit, name, ending)| (evidence.distance(unit), unit, name, ending));
        units.sort_by(|(one, ..), (other, ..)| one.total_cmp(other));
        let [(least, unit, name, ending), (next, _, other_name, other)] = [units[0], units[1]];
        let names = self.without_unit(&[Field::Start, Field::End, Field::Time]);
        let have = have(&names);
        if evidence.took.is_none() && evidence.lasted.is_none() {
            return Err(format!("{have} no unit: expected dates, or names with a unit: {}", self.rename(&names, "ms")));
        }
        if next - least < CLEAR {
            return Err(format!(
                "{have} no unit, and could be {name} or {other_name}: {} or {}",
                self.rename(&names, ending),
                self.rename(&names, other)
            ));
        }
        let other = if ending == "ms" { "s" } else { "ms" };
        notes
            .push(format!("{have} no unit, and {name} were assumed; for another unit: {}", self.rename(&names, other)));
        Ok(unit)
    }

    /// The columns of these fields whose names have no unit.
    pub(super) fn without_unit(&self, fields: &[Field]) -> Vec<&str> {
        let columns = self.columns.iter().filter_map(|(name, column)| Some((name, (*column)?)));
        let named = columns.filter(|(_, column)| column.unit.is_none() && fields.contains(&column.field));
        named.map(|(name, _)| name.as_str()).collect()
    }

    /// The option that gives columns a unit.
    fn rename(&self, names: &[&str], unit: &str) -> String {
        let names: Vec<String> = names.iter().map(|name| format!("{name}={}_{unit}", self.renamed(name))).collect();
        format!("--rename {}", names.join(","))
    }
}

/// If durations have a unit, returns the unit of times in which each start and end are that far apart.
fn unit_by_durations(all: &[Record]) -> Option<f64> {
    let unit = |record: &Record| {
        let took = record.end?.plain()? - record.start?.plain()?;
        Some(record.duration? as f64 / took).filter(|unit| unit.is_finite() && *unit > 0.0)
    };
    let unit = median(all.iter().filter_map(unit).collect())?;
    let far = |known: f64| (unit / known).log10().abs();
    let (nearest, ..) = UNITS.into_iter().min_by(|(one, ..), (other, ..)| far(*one).total_cmp(&far(*other)))?;
    (far(nearest) < 1.0).then_some(nearest)
}

/// Formats names of columns as the subject and verb of a sentence: "`start` and `end` have".
fn have(names: &[&str]) -> String {
    let quoted: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    format!("{} {}", quoted.join(" and "), if names.len() == 1 { "has" } else { "have" })
}
