//! Reads the round trips and the duration of a sync, and rounds them to the steps of the simulation.

use shakedown_compare::setting::Hardware;

use super::options::Options;
use crate::options::durations::exact_milliseconds;
use crate::options::regions::regions;
use crate::output::CliError;

/// A message takes at least one step of the simulation.
const LEAST_RTT_MS: f64 = 2.0;
const MOST_RTT_MS: f64 = 2_000.0;
const MOST_SYNC_MS: f64 = 1_000.0;

/// The times that the simulation cannot follow exactly.
#[derive(Default)]
pub(super) struct Rounding(Vec<String>);

impl Rounding {
    fn note(&mut self, what: &str, wanted: f64, used: f64) -> f64 {
        let clause = format!("{what} of {} ms as {used} ms", (wanted * 1e3).round() / 1e3);
        if (wanted - used).abs() > 1e-6 && !self.0.contains(&clause) {
            self.0.push(clause);
        }
        used
    }

    pub fn sentence(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| format!("Rounded to the simulation's steps of 1 ms: {}", self.0.join(", ")))
    }
}

pub(super) fn read(options: &Options, nodes: Option<u32>, rounding: &mut Rounding) -> Result<Hardware, CliError> {
    let sync_ms = options.sync.as_deref().map(|text| sync(text, rounding)).transpose()?;

    if let ([time], None) = (&options.rtt[..], &options.regions)
        && !time.contains('=')
    {
        return Ok(Hardware { regions: None, rtt_ms: Some(round_trip_of_all(time, rounding)?), sync_ms });
    }

    let rtt = (!options.rtt.is_empty()).then(|| round_trips_of_pairs(options, rounding));
    Ok(Hardware { regions: regions(options.regions.as_deref(), rtt.as_deref(), nodes)?, rtt_ms: None, sync_ms })
}

/// Half a millisecond is the mean of syncs that take the whole numbers around it.
fn sync(text: &str, rounding: &mut Rounding) -> Result<[u64; 2], CliError> {
    let wanted = if text == "0" { Some(0.0) } else { exact_milliseconds(text.trim()) };
    let Some(wanted) = wanted.filter(|time| *time <= MOST_SYNC_MS) else {
        return Err(CliError(format!("--sync {text}: expected a time up to 1s with its unit, such as 2ms or 0.5ms")));
    };

    let used = rounding.note("a sync", wanted, (wanted * 2.0).round() / 2.0);
    Ok([used.floor() as u64, used.ceil() as u64])
}

fn round_trip_of_all(text: &str, rounding: &mut Rounding) -> Result<u64, CliError> {
    let Some(wanted) = exact_milliseconds(text.trim()).filter(|time| *time <= MOST_RTT_MS) else {
        return Err(CliError(format!("--rtt {text}: expected a time up to 2s with its unit, such as 10ms")));
    };
    Ok(rounding.note("a round trip", wanted, ((wanted / 2.0).round() * 2.0).max(LEAST_RTT_MS)) as u64)
}

/// Returns the value of `--rtt` in whole milliseconds. Malformed items stay as they are, for the error message.
fn round_trips_of_pairs(options: &Options, rounding: &mut Rounding) -> String {
    fn split(item: &str) -> Option<(&str, f64)> {
        let (pair, time) = item.split_once('=')?;
        Some((pair, exact_milliseconds(time.trim())?))
    }

    let longest = options.rtt.iter().filter_map(|item| split(item)).map(|(_, time)| time).fold(1e-3, f64::max);
    let scale = options.swept_rtt_ms.map_or(1.0, |swept| swept / longest);

    let rounded = options.rtt.iter().map(|item| {
        let Some((pair, time)) = split(item) else { return item.clone() };
        // A scaled time was not typed, so its fraction needs no note.
        let wanted = if scale != 1.0 && time * scale > LEAST_RTT_MS { (time * scale).round() } else { time * scale };
        format!("{pair}={}ms", rounding.note("a round trip", wanted, wanted.round().max(LEAST_RTT_MS)))
    });
    rounded.collect::<Vec<_>>().join(",")
}
