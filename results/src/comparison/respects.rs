//! The respects in which one mode is clearly better than another. They decide the order of the modes and the verdict.

use super::{Figure, Group, MeasuredMode, Situation, Study, distinct};
use crate::text::{listed, visible};

/// Availabilities differ clearly if their ranges are this far apart.
const CLEAR_SHARE: f64 = 0.02;

/// They also differ clearly if their worst plans are this far apart.
const CLEAR_OUTAGE: f64 = 0.2;

/// Outages differ clearly if their ranges are this factor apart.
pub(super) const CLEARLY_LONGER: f64 = 1.5;

/// Latencies differ clearly if they are this factor apart in every plan.
pub(super) const CLEAR_FACTOR: f64 = 1.05;

/// The number of modes or failures that a sentence names in one list.
pub(super) const NAMED: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Respect<'a> {
    /// The other mode broke a promise. No other respect counts then.
    Promises,
    Blocking,
    Isolation,
    LostWrites,
    WritesAtRisk,
    /// The outage in the situation with this name.
    Outage(&'a str),
    /// The availability of reads in the situation with this name.
    Reads(&'a str),
    /// The same for writes.
    Writes(&'a str),
    Latency,
}

impl MeasuredMode {
    /// Returns `None` if losses were not measured.
    fn loses_writes(&self) -> Option<bool> {
        self.worst(|situation| situation.lost_writes).map(|lost| lost.most > 0.0)
    }

    pub(super) fn is_clearly_faster(&self, other: &MeasuredMode) -> bool {
        let Some((own, other)) = self.situations.first().zip(other.situations.first()) else { return false };
        let (own, other) = (&own.mean_latencies_ms, &other.mean_latencies_ms);
        !own.is_empty()
            && own.len() == other.len()
            && own.iter().zip(other).all(|(own, other)| own * CLEAR_FACTOR < *other)
    }

    /// Returns true if a figure by which modes are ranked rests on too few requests.
    pub(super) fn is_withheld(&self) -> bool {
        let mut services = self.situations.iter().flat_map(|situation| [situation.all.reads, situation.all.writes]);
        self.latency().is_none() || services.any(|service| service.requests > 0 && service.availability.is_none())
    }
}

impl Study {
    /// Returns the respects in which a mode is clearly better than another.
    pub(super) fn advantages<'a>(&self, mode: &'a MeasuredMode, other: &MeasuredMode) -> Vec<Respect<'a>> {
        match (mode.failed > 0, other.failed > 0) {
            (false, true) => return vec![Respect::Promises],
            (true, false) => return Vec::new(),
            _ => {}
        }
        let mut respects = Vec::new();
        respects.extend(
            (self.blocks(mode) == Some(false) && self.blocks(other) == Some(true)).then_some(Respect::Blocking),
        );
        let isolates = mode.shows_half_done_orders() == Some(false) && other.shows_half_done_orders() == Some(true);
        respects.extend(isolates.then_some(Respect::Isolation));
        let keeps_writes = mode.loses_writes() == Some(false) && other.loses_writes() == Some(true);
        respects.extend(keeps_writes.then_some(Respect::LostWrites));
        let is_safer = |failure: &Situation| {
            let risks = mode.risk(&failure.name).zip(other.risk(&failure.name));
            risks.is_some_and(|(own, other)| own.is_none() && !other.is_none())
        };
        if !keeps_writes && mode.failures().iter().any(is_safer) {
            respects.push(Respect::WritesAtRisk);
        }

        for own in &mode.situations {
            let Some(other) = other.situation(&own.name) else { continue };
            let shares = |group: &Group| [group.reads.availability, group.writes.availability];
            let pairs = shares(&own.all).into_iter().zip(shares(&other.all));
            for (respect, (own, other)) in
                [Respect::Reads(&own.name), Respect::Writes(&own.name)].into_iter().zip(pairs)
            {
                let is_more = own.zip(other).is_some_and(|(own, other)| is_clearly_more(own, other));
                respects.extend(is_more.then_some(respect));
            }

            let outages = own.write_outage_ms.zip(other.write_outage_ms);
            let is_shorter = outages.is_some_and(|(own, other)| own.most * CLEARLY_LONGER < other.least);
            if is_shorter && !respects.contains(&Respect::Writes(&own.name)) {
                respects.push(Respect::Outage(&own.name));
            }
        }
        respects.extend(mode.is_clearly_faster(other).then_some(Respect::Latency));
        respects
    }

    /// Returns `None` for a mode that prepares transactions, or may do so, but was not measured without its coordinator.
    pub(super) fn blocks(&self, mode: &MeasuredMode) -> Option<bool> {
        match mode.coordinator_blocks_ms {
            Some(_) => Some(!self.avoids_blocking(mode)),
            None => (!mode.is_real && mode.worst(|situation| situation.blocked_ms).is_none()).then_some(false),
        }
    }

    /// Returns true if a mode is clearly better than another in some respect, and clearly worse in none.
    pub(super) fn beats(&self, mode: &MeasuredMode, other: &MeasuredMode) -> bool {
        !self.advantages(mode, other).is_empty() && self.advantages(other, mode).is_empty()
    }

    /// Returns true if a mode must follow another. Its latency does not make up for any other respect.
    pub(super) fn is_behind(&self, mode: &MeasuredMode, other: &MeasuredMode) -> bool {
        let serves_better = |one, other| self.advantages(one, other).iter().any(|respect| *respect != Respect::Latency);
        self.beats(other, mode) || (serves_better(other, mode) && !serves_better(mode, other))
    }
}

/// Each node fails in one plan, so a mode that depends on one node has a range that reaches 100 %.
pub(super) fn is_clearly_more(own: Figure, other: Figure) -> bool {
    other.most + CLEAR_SHARE < own.least
        || (other.least + CLEAR_OUTAGE < own.least && other.mean + CLEAR_SHARE < own.mean)
}

/// Lists the first names: `a, b, c and others`.
pub(super) fn some_of(mut names: Vec<String>) -> String {
    if names.len() > NAMED {
        names.splice(NAMED.., ["others".to_owned()]);
    }
    listed(&names)
}

/// Returns the predicate for one or several modes: `does not block, and answers more writes in region:eu`.
pub(super) fn predicate(respects: &[Respect], modes: usize) -> String {
    let phrases = distinct(respects.iter().map(|respect| phrase(*respect, respects, modes)));
    match phrases.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{}, and {last}", others.join(", ")),
        None => String::new(),
    }
}

/// Respects that differ only in their situation get the same phrase, which lists these situations.
fn phrase(respect: Respect<'_>, all: &[Respect<'_>], modes: usize) -> String {
    let verb = |one: &'static str, several: &'static str| if modes == 1 { one } else { several };
    match respect {
        Respect::Promises => "broke no guarantee".to_owned(),
        Respect::Blocking => format!("{} not block", verb("does", "do")),
        Respect::Isolation => format!("{} no half-done orders", verb("shows", "show")),
        Respect::Outage(_) => format!("{} a shorter outage with --lose {}", verb("has", "have"), shorter_outages(all)),
        Respect::LostWrites => "lost no writes".to_owned(),
        Respect::WritesAtRisk => format!("{} fewer writes at risk", verb("has", "have")),
        Respect::Reads(situation) | Respect::Writes(situation) => {
            let requests = better_served(all, situation);
            format!("{} more {requests} in {}", verb("answers", "answer"), situations_serving(all, requests))
        }
        Respect::Latency => format!("{} faster in every plan", verb("is", "are")),
    }
}

fn shorter_outages(respects: &[Respect<'_>]) -> String {
    let situations = respects.iter().filter_map(|respect| match respect {
        Respect::Outage(name) => Some(visible(name)),
        _ => None,
    });
    some_of(situations.collect())
}

/// Names the requests of which more are answered in a situation.
fn better_served(respects: &[Respect<'_>], situation: &str) -> &'static str {
    match (respects.contains(&Respect::Reads(situation)), respects.contains(&Respect::Writes(situation))) {
        (true, true) => "requests",
        (true, false) => "reads",
        _ => "writes",
    }
}

/// Lists the situations for which [`better_served`] names these `requests`.
fn situations_serving(respects: &[Respect<'_>], requests: &str) -> String {
    let situations = distinct(respects.iter().filter_map(|respect| match respect {
        Respect::Reads(name) | Respect::Writes(name) => Some(*name),
        _ => None,
    }));

    let alike = situations.into_iter().filter(|name| better_served(respects, name) == requests);
    some_of(alike.map(|name| if name == "none" { "normal operation".to_owned() } else { visible(name) }).collect())
}
