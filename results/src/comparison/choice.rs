//! The modes that qualify for the needed guarantees, their order, and the reasons against the others. `compare.js`
//! selects and orders modes in the same way when the reader changes the guarantees.

use std::cmp::Reverse;

use super::cell::Cell;
use super::{Figure, Group, MeasuredMode, ModeRecord, Study};
use crate::page::text::{anomaly_words, counted, listed, visible};

pub(super) const ORDER: &str = "Order: modes that answer clearly less in a failure come later; then by latency";

/// Availabilities differ clearly if the ranges of their plans are this far apart.
const CLEAR_SHARE: f64 = 0.02;

/// Latencies differ clearly if the ranges of their plans are this factor apart.
const CLEAR_FACTOR: f64 = 1.05;

/// The facts from which the script of the page orders a mode among any selection of others.
pub(super) struct Rank {
    /// The position of the mode in its table.
    pub id: usize,
    /// The positions of the modes that it must follow.
    pub behind: String,
    pub latency: f64,
    /// False if the answer leaves the mode out.
    pub is_chosen: bool,
}

impl Rank {
    pub fn of(mode: &MeasuredMode, table: &[&MeasuredMode], is_chosen: bool) -> Rank {
        let behind = table.iter().enumerate().filter(|(_, other)| mode.is_behind(other));
        Rank {
            id: table.iter().position(|other| std::ptr::eq(*other, mode)).unwrap_or(0),
            behind: behind.map(|(at, _)| at.to_string()).collect::<Vec<_>>().join(" "),
            latency: mode.mean_latency(),
            is_chosen,
        }
    }
}

impl ModeRecord {
    /// Says why the mode does not offer a guarantee, or returns `None` if it does.
    pub(super) fn lacks(&self, name: &str) -> Option<String> {
        let (guarantee, name) = (self.guarantee(name), visible(name));
        let Some(guarantee) = guarantee.filter(|guarantee| guarantee.claimed || guarantee.broken > 0) else {
            return Some(format!("does not promise {name}"));
        };
        let anomaly = guarantee.example.as_ref().filter(|example| example.anomaly != guarantee.name);
        let anomaly = anomaly.map(|example| format!(": {}", anomaly_words(&example.anomaly))).unwrap_or_default();
        let promise = if guarantee.claimed { "its promise of " } else { "" };
        (guarantee.broken > 0).then(|| format!("breaks {promise}{name}{anomaly}"))
    }
}

impl MeasuredMode {
    /// Returns the mean of the median latencies of reads and writes in each region without a failure, weighted by their
    /// numbers. The median of all clients would hide a distant region, and serves only if a region has no figure.
    pub(super) fn latency(&self) -> Option<Figure> {
        let calm = self.situations.first()?;
        let services = |group: &Group| [group.reads, group.writes];
        let mut parts: Vec<_> = calm.regions.iter().flat_map(services).filter(|service| service.requests > 0).collect();
        if parts.is_empty() || parts.iter().any(|service| service.p50_ms.is_none()) {
            parts = services(&calm.all).into();
        }
        weighted(parts.iter().filter_map(|service| Some((service.p50_ms?, service.requests as f64))))
    }

    pub(super) fn mean_latency(&self) -> f64 {
        self.latency().map(|latency| latency.mean).or(self.calm.p50_ms).unwrap_or(f64::from(u32::MAX))
    }

    /// Returns the mean availability over all failures. Reads and writes count the same.
    pub(super) fn availability(&self) -> Option<Figure> {
        let services = self.failures().iter().flat_map(|failure| [failure.all.reads, failure.all.writes]);
        weighted(services.filter_map(|service| Some((service.availability?, 1.0))))
    }

    /// Returns true if clearly fewer reads or writes were answered in some failure.
    fn answers_less(&self, other: &MeasuredMode) -> bool {
        self.failures().iter().any(|own| {
            let Some(other) = other.situation(&own.name) else { return false };
            let pairs = [(own.all.reads, other.all.reads), (own.all.writes, other.all.writes)];
            let mut pairs = pairs.iter().filter_map(|(own, other)| own.availability.zip(other.availability));
            pairs.any(|(own, other)| own.most + CLEAR_SHARE < other.least)
        })
    }

    fn is_behind(&self, other: &MeasuredMode) -> bool {
        match (self.failed > 0, other.failed > 0) {
            (own, others) if own != others => own,
            _ => self.answers_less(other) && !other.answers_less(self),
        }
    }

    fn is_clearly_faster(&self, other: &MeasuredMode) -> bool {
        self.latency().zip(other.latency()).is_some_and(|(own, other)| own.most * CLEAR_FACTOR < other.least)
    }

    /// Returns true if the mode is clearly better in availability or latency, and clearly worse in neither.
    fn beats(&self, other: &MeasuredMode) -> bool {
        let is_worse = self.answers_less(other) || other.is_clearly_faster(self);
        other.failed > 0 || (!is_worse && (other.answers_less(self) || self.is_clearly_faster(other)))
    }
}

fn weighted(figures: impl Iterator<Item = (Figure, f64)>) -> Option<Figure> {
    let figures: Vec<(Figure, f64)> = figures.collect();
    let total: f64 = figures.iter().map(|(_, weight)| weight).sum();
    let mean = |part: fn(&Figure) -> f64| figures.iter().map(|(one, weight)| part(one) * weight).sum::<f64>() / total;
    (total > 0.0).then(|| Figure {
        mean: mean(|one| one.mean),
        least: mean(|one| one.least),
        most: mean(|one| one.most),
    })
}

impl Study {
    /// Returns a reason for each needed guarantee that the mode does not offer.
    pub(super) fn objections(&self, mode: &ModeRecord) -> Vec<String> {
        self.scenario.need.iter().filter_map(|name| mode.lacks(name)).collect()
    }

    pub(super) fn qualified(&self) -> usize {
        self.modes.iter().filter(|mode| self.objections(mode).is_empty()).count()
    }

    /// Returns true if the mode qualifies. If none does, the nearest are chosen: they lack the fewest of the needed
    /// guarantees, and keep the most others.
    pub(super) fn is_chosen(&self, mode: &ModeRecord) -> bool {
        let distance = |mode: &ModeRecord| match self.objections(mode).len() {
            0 => (0, Reverse(0)),
            lacking => (lacking, Reverse(mode.guarantees.iter().filter(|guarantee| guarantee.is_kept()).count())),
        };
        self.modes.iter().all(|other| distance(mode) <= distance(other))
    }

    /// Returns the chosen modes of one table. If guarantees are needed, the best comes first.
    pub(super) fn chosen<'a>(&self, table: &[&'a MeasuredMode]) -> Vec<&'a MeasuredMode> {
        let mut rest: Vec<&MeasuredMode> = table.iter().copied().filter(|mode| self.is_chosen(mode)).collect();
        if self.scenario.need.is_empty() {
            return rest;
        }
        // "Behind" is not transitive, so it cannot serve as the comparison of a sort.
        let mut ranked = Vec::new();
        while !rest.is_empty() {
            let key = |at: &usize| (rest.iter().any(|other| rest[*at].is_behind(other)), rest[*at].mean_latency());
            let next = (0..rest.len()).reduce(|best, at| if key(&at) < key(&best) { at } else { best });
            ranked.push(rest.remove(next.unwrap_or(0)));
        }
        ranked
    }

    /// Returns all modes of one table: the chosen ones, then the others.
    pub(super) fn chosen_first<'a>(&self, table: &[&'a MeasuredMode]) -> Vec<&'a MeasuredMode> {
        self.chosen(table).into_iter().chain(table.iter().copied().filter(|mode| !self.is_chosen(mode))).collect()
    }

    /// Example: `2 of 3 modes qualify for linearizable`. Returns `None` if no guarantee is needed.
    pub(super) fn answer(&self) -> Option<String> {
        let need = visible(&listed(&self.scenario.need));
        let all = counted(self.modes.len() as u64, "mode");
        (!need.is_empty()).then(|| match self.qualified() {
            0 => format!("No mode qualifies for {need}; the nearest follow"),
            1 => format!("1 of {all} qualifies for {need}"),
            several => format!("{several} of {all} qualify for {need}"),
        })
    }

    /// Names the best of the ranked modes of a table, or those between which the figures do not decide.
    pub(super) fn verdict(&self, ranked: &[&MeasuredMode]) -> Option<String> {
        let (first, others) = ranked.split_first().filter(|(first, others)| {
            !others.is_empty() && !first.situations.is_empty() && !self.scenario.need.is_empty() && self.qualified() > 0
        })?;
        let rivals: Vec<&MeasuredMode> = others.iter().copied().filter(|other| !first.beats(other)).collect();
        let name = self.label(first);
        let Some(rival) = rivals.first() else { return Some(format!("Best: {name}")) };
        let other = self.label(rival);
        let difference = match (rival.answers_less(first), first.answers_less(rival)) {
            (true, true) => format!("{name} and {other} each answer more than the other in some failure"),
            (true, false) => format!("{name} answers more in failures, {other} is faster"),
            (false, true) if first.is_clearly_faster(rival) => {
                format!("{name} is faster, {other} answers more in failures")
            }
            (false, true) => format!("{other} answers more in failures than {name}"),
            (false, false) => {
                let [own, others] = [first, rival].map(|mode| Cell::value(mode.latency().map(|time| time.mean)).text);
                let doubt =
                    if rival.is_clearly_faster(first) { "" } else { ", but their ranges are not clearly apart" };
                format!("{name} averages {own} ms and {other} {others} ms{doubt}")
            }
        };
        let more = match rivals.len() - 1 {
            0 => String::new(),
            more => format!("; nor does {name} clearly beat {}", counted(more as u64, "other mode")),
        };
        Some(format!("No clear winner: {difference}{more}"))
    }
}
