//! Finds a rate that this machine carries with real servers, so that their figures do not show its limits.

use crate::comparison::contestant::Contestant;
use crate::comparison::failure::Failure;

use super::measurement::{Incident, Measurement};
use super::{Stop, runs};

/// A failure leaves a backlog, so the machine must carry this many times the rate.
const HEADROOM: f64 = 2.0;
const MIN_RATE: f64 = 10.0;
/// The share of requests that must be answered in time. Transactions lose a few to conflicts.
const ANSWERED: f64 = 0.95;

/// Halves the default rate of each table until its real systems carry it without a failure. Returns notes on that.
pub(super) fn adapt_rates(
    measurement: &mut Measurement<'_>,
    incidents: &mut Vec<Incident>,
) -> Result<Vec<String>, Stop> {
    let is_chosen = measurement.question.rate.is_some();
    let contestants = &mut measurement.contestants;
    let mut notes = Vec::new();

    for at in 0..contestants.len() {
        let pairing = contestants[at].pairing;
        if !pairing.is_real() || contestants[..at].iter().any(|earlier| std::ptr::addr_eq(earlier.pairing, pairing)) {
            continue;
        }

        let Some(load) = contestants[at].load.clone() else { continue };
        let contestant = Contestant { failures: vec![Failure::None], ..contestants[at].clone() };
        let mut probe = Probe { contestant, index: at, incidents };

        let mut rate = load.record.rate;
        if !is_chosen {
            rate = probe.carried_rate(rate, &mut notes)?;
        } else if !probe.carries(rate)? {
            let name = &pairing.system().name;
            notes.push(format!("This machine did not carry {name} at --rate {rate}, so the figures show its limits"));
        }

        let loads = contestants.iter_mut().filter_map(|contestant| contestant.load.as_mut());
        loads.filter(|other| other.requests == load.requests).for_each(|other| other.record.rate = rate);
    }
    Ok(notes)
}

/// Runs one mode without a failure.
struct Probe<'a> {
    contestant: Contestant<'a>,
    index: usize,
    incidents: &'a mut Vec<Incident>,
}

impl Probe<'_> {
    fn carried_rate(&mut self, usual: f64, notes: &mut Vec<String>) -> Result<f64, Stop> {
        let name = &self.contestant.pairing.system().name;
        let mut rate = usual;
        while !self.carries(rate * HEADROOM)? {
            if rate <= MIN_RATE {
                notes.push(format!("{name} missed deadlines at any rate, even without a failure"));
                break;
            }
            rate = (rate / 2.0).ceil();
        }

        if rate < usual {
            let missed = 2.0 * HEADROOM * rate;
            notes.push(format!(
                "The rate was lowered to {rate} requests/s, because this machine did not carry {name} at {missed}"
            ));
        }
        Ok(rate)
    }

    fn carries(&mut self, rate: f64) -> Result<bool, Stop> {
        self.contestant.load.iter_mut().for_each(|load| load.record.rate = rate);
        let outcomes = runs::measure(std::slice::from_ref(&self.contestant), &(0..1), 1, true);
        let mut outcome = outcomes.map_err(Stop::Aborted)?.remove(0);

        let is_decided = std::mem::take(&mut outcome.undecided).is_empty();
        self.incidents.push(Incident::take_from(&mut outcome, self.index, &format!("--rate {rate}")));
        Ok(is_decided && outcome.mode.calm.availability() >= Some(ANSWERED))
    }
}
