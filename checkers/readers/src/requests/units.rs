//! Finds the unit of times that are plain numbers.
//!
//! Times since 1970 show their unit by their size. So does a duration with a known unit, if the line also has a start
//! and an end. Otherwise the unit is the one in which the log looks most like a service under load. If two units are
//! about as likely, the user must name one.

use super::record::{Request, Requests};
use crate::problem::Problem;
use crate::records::{SECOND, unit_name};

/// The units that a log may use, in nanoseconds, with their endings.
const UNITS: [(u64, &str); 4] = [(SECOND, "s"), (1_000_000, "ms"), (1_000, "us"), (1, "ns")];

/// Statistics of the numbers without a unit in a log. Their unit is guessed from these.
struct Evidence {
    /// The median time that a request took.
    took: Option<f64>,
    /// The time from the first request to the last one, and the number of requests.
    lasted: Option<(f64, usize)>,
}

/// The minimum number of requests from which the rate is estimated.
const MIN_FOR_RATE: usize = 20;
/// Two units count as equally likely if their distances differ by less than this.
const CLEAR: f64 = 1.5;

impl Evidence {
    fn new(all: &[Request]) -> Evidence {
        let took = |record: &Request| Some((record.end?.plain()? - record.start?.plain()?).abs());
        let took: Vec<f64> = all.iter().filter_map(took).filter(|took| *took > 0.0).collect();
        let times = || all.iter().filter_map(|record| record.start.or(record.end)?.plain());
        let (first, last) = times().fold((f64::INFINITY, 0.0_f64), |(first, last), at| (first.min(at), last.max(at)));
        let is_long = times().count() >= MIN_FOR_RATE && last > first;
        Evidence { took: median(took), lasted: is_long.then(|| (last - first, times().count())) }
    }

    /// The distance from a usual log if the numbers have this unit: requests take 50 ms, 100 arrive per second, and the log
    /// covers at most an hour. Each factor of ten counts as one, squared.
    fn distance(&self, unit: u64) -> f64 {
        let seconds = |time: f64| time * unit as f64 / 1e9;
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

impl Requests {
    /// Returns the unit of times that are plain numbers, in nanoseconds.
    pub(super) fn unit_of_times(&self, notes: &mut Vec<String>) -> Result<u64, Problem> {
        let times = &self.times;
        if !times.has_numbers() {
            return Ok(1);
        }
        if let Some(unit) = times.calendar_unit().or_else(|| unit_by_durations(&self.all)) {
            return Ok(unit);
        }

        let evidence = Evidence::new(&self.all);
        let mut units = UNITS.map(|(unit, ending)| (evidence.distance(unit), unit, ending));
        units.sort_by(|(one, ..), (other, ..)| one.total_cmp(other));
        let [(distance, unit, ending), (other_distance, other_unit, other_ending), ..] = units;
        let [name, other_name] = [unit, other_unit].map(|unit| unit_name(unit).unwrap_or_default());

        // No unit is guessed without evidence, or beside times that have one.
        if evidence.took.is_none() && evidence.lasted.is_none() || times.has_units {
            return Err(times.lacks_unit(": expected dates, or names with a unit", &["ms", "s"]));
        }
        if other_distance - distance < CLEAR {
            return Err(times.lacks_unit(&format!(", and could be {name} or {other_name}"), &[ending, other_ending]));
        }

        let guess =
            format!(", and {name} were assumed; for another unit, --rename to a name that ends in _s, _ms, _us or _ns");
        notes.push(times.lacks_unit(&guess, &[]).sentence);
        Ok(unit)
    }
}

/// If durations have a unit, returns the unit of times in which each start and end are that far apart.
fn unit_by_durations(all: &[Request]) -> Option<u64> {
    let unit = |record: &Request| {
        let took = record.end?.plain()? - record.start?.plain()?;
        Some(record.duration? as f64 / took).filter(|unit| unit.is_finite() && *unit > 0.0)
    };
    let unit = median(all.iter().filter_map(unit).collect())?;
    let far = |known: u64| (unit / known as f64).log10().abs();
    let (nearest, ..) = UNITS.into_iter().min_by(|(one, ..), (other, ..)| far(*one).total_cmp(&far(*other)))?;
    (far(nearest) < 1.0).then_some(nearest)
}
