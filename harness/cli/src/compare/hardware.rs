//! Reads the round trips and the duration of a sync, and rounds them to the steps of the simulation.

use crate::comparison::setting::Hardware;

use super::options::Options;
use crate::options::durations::exact_milliseconds;
use crate::options::regions::regions;
use crate::output::CliError;

/// A message takes at least one step of the simulation.
const MIN_RTT_STEPS: f64 = 2.0;
const MAX_RTT_STEPS: f64 = 2_000.0;
const MAX_SYNC_STEPS: f64 = 1_000.0;

/// A time counts as exact if rounding changes it by less than this share. Finer steps would cost more than they tell.
const NEGLIGIBLE: f64 = 0.02;

/// Converts times to steps, and notes those that the simulation cannot follow exactly.
pub(super) struct Rounding {
    steps_per_ms: u64,
    clauses: Vec<String>,
    /// The greatest change of a time, as a share of it.
    error: f64,
}

impl Rounding {
    pub(crate) fn new(steps_per_ms: u64) -> Rounding {
        Rounding { steps_per_ms, clauses: Vec::new(), error: 0.0 }
    }

    /// Reads a time with its unit, as steps.
    fn steps(&self, text: &str) -> Option<f64> {
        Some(exact_milliseconds(text.trim())? * self.steps_per_ms as f64)
    }

    fn note(&mut self, what: &str, wanted: f64, used: f64) -> f64 {
        let [wanted_ms, used_ms] = [wanted, used].map(|steps| (steps / self.steps_per_ms as f64 * 1e3).round() / 1e3);
        let clause = format!("{what} of {wanted_ms} ms as {used_ms} ms");

        if (wanted - used).abs() > 1e-6 && !self.clauses.contains(&clause) {
            self.clauses.push(clause);
            self.error = self.error.max((wanted - used).abs() / wanted);
        }
        used
    }

    pub(crate) fn error(&self) -> f64 {
        self.error
    }

    pub(crate) fn is_exact(&self) -> bool {
        self.error < NEGLIGIBLE
    }

    pub(crate) fn sentence(&self) -> Option<String> {
        let step_ms = 1.0 / self.steps_per_ms as f64;
        let clauses = self.clauses.join(", ");
        (!clauses.is_empty()).then(|| format!("Rounded to the simulation's steps of {step_ms} ms: {clauses}"))
    }
}

pub(super) fn read(options: &Options, nodes: Option<u32>, rounding: &mut Rounding) -> Result<Hardware, CliError> {
    let steps_per_ms = rounding.steps_per_ms;
    let sync = options.sync.as_deref().map(|text| sync(text, rounding)).transpose()?;

    if let ([time], None) = (&options.rtt[..], &options.regions)
        && !time.contains('=')
    {
        return Ok(Hardware { steps_per_ms, regions: None, rtt: Some(round_trip_of_all(time, rounding)?), sync });
    }

    let rtt = (!options.rtt.is_empty()).then(|| round_trips_of_pairs(options, rounding));
    let regions = regions(options.regions.as_deref(), rtt.as_deref(), nodes)?;
    Ok(Hardware { steps_per_ms, regions, rtt: None, sync })
}

/// Half a step is the mean of syncs that take the whole numbers around it.
fn sync(text: &str, rounding: &mut Rounding) -> Result<[u64; 2], CliError> {
    let wanted = if text == "0" { Some(0.0) } else { rounding.steps(text) };
    let Some(wanted) = wanted.filter(|steps| *steps <= MAX_SYNC_STEPS) else {
        return Err(CliError(format!("--sync {text}: expected a time up to 1s with its unit, such as 2ms or 0.5ms")));
    };

    let used = rounding.note("a sync", wanted, (wanted * 2.0).round() / 2.0);
    Ok([used.floor() as u64, used.ceil() as u64])
}

fn round_trip_of_all(text: &str, rounding: &mut Rounding) -> Result<u64, CliError> {
    let Some(wanted) = rounding.steps(text).filter(|steps| *steps <= MAX_RTT_STEPS) else {
        return Err(CliError(format!("--rtt {text}: expected a time up to 2s with its unit, such as 10ms")));
    };
    Ok(rounding.note("a round trip", wanted, ((wanted / 2.0).round() * 2.0).max(MIN_RTT_STEPS)) as u64)
}

/// Returns the value of `--rtt` in whole steps. Malformed items stay as they are, for the error message.
fn round_trips_of_pairs(options: &Options, rounding: &mut Rounding) -> String {
    let split = |item: &str, rounding: &Rounding| {
        let (pair, time) = item.split_once('=')?;
        Some((pair.to_owned(), rounding.steps(time)?))
    };

    let longest =
        options.rtt.iter().filter_map(|item| split(item, rounding)).map(|(_, steps)| steps).fold(1e-3, f64::max);
    let scale = options.swept_rtt_ms.map_or(1.0, |swept| swept * rounding.steps_per_ms as f64 / longest);

    let rounded = options.rtt.iter().map(|item| {
        let Some((pair, steps)) = split(item, rounding) else { return item.clone() };
        // A scaled time was not typed, so its fraction needs no note.
        let scaled = steps * scale;
        let wanted = if scale != 1.0 && scaled > MIN_RTT_STEPS { scaled.round() } else { scaled };
        format!("{pair}={}ms", rounding.note("a round trip", wanted, wanted.round().max(MIN_RTT_STEPS)))
    });
    rounded.collect::<Vec<_>>().join(",")
}
