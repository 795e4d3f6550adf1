//! The modes that qualify for the needed guarantees, their order, and the reasons against the others. `compare.js`
//! selects and orders modes in the same way when the reader changes the guarantees, and `.ci/chooser.js` tests that.

use std::cmp::Reverse;

use super::service::Kind;
use super::{Figure, Group, MeasuredMode, ModeRecord, Service, Study};
use crate::text::{anomaly_words, counted, listed, visible};

pub(super) const ORDER: &str =
    "Order: modes that answer less, block, or lose or risk writes come later; then by latency";

/// The facts from which the script of the page orders and judges a mode among any selection of others.
pub(super) struct Rank {
    /// The position of the mode in its table.
    pub id: usize,
    /// The positions of the modes that it must follow.
    pub behind: String,
    /// The positions of the modes that it beats.
    pub beats: String,
    pub latency: f64,
    /// False if the mode stands below those that qualify.
    pub is_chosen: bool,
}

impl Rank {
    pub(crate) fn new(study: &Study, mode: &MeasuredMode, table: &[&MeasuredMode]) -> Rank {
        let positions = |holds: fn(&Study, &MeasuredMode, &MeasuredMode) -> bool| {
            let positions = (0..table.len()).filter(|at| holds(study, mode, table[*at]));
            positions.map(|at| at.to_string()).collect::<Vec<_>>().join(" ")
        };
        Rank {
            id: table.iter().position(|other| std::ptr::eq(*other, mode)).unwrap_or(0),
            behind: positions(Study::is_behind),
            beats: positions(Study::beats),
            latency: mode.mean_latency(),
            is_chosen: study.is_chosen(mode),
        }
    }
}

/// A reason against a mode.
pub(super) struct Objection {
    /// The guarantees that it applies to, with spaces between them.
    pub guarantees: String,
    pub is_needed: bool,
    pub text: String,
    /// The directory of a run that shows the anomaly.
    pub run: Option<String>,
}

impl Objection {
    /// Says why a mode lacks any of these guarantees. A reason that applies to several of them appears once.
    pub(crate) fn all(study: &Study, mode: &ModeRecord, guarantees: &[&str]) -> Vec<Objection> {
        let mut objections: Vec<Objection> = Vec::new();
        for &name in guarantees {
            let Some(text) = mode.lacks(name) else { continue };
            let is_needed = study.scenario.need.iter().any(|needed| needed == name);

            if let Some(same) = objections.iter_mut().find(|other| other.text == text) {
                same.guarantees = format!("{} {name}", same.guarantees);
                same.is_needed |= is_needed;
            } else {
                let run = mode.guarantee(name).and_then(|guarantee| guarantee.example.as_ref()?.run.clone());
                objections.push(Objection { guarantees: name.to_owned(), is_needed, text, run });
            }
        }
        objections
    }
}

impl ModeRecord {
    fn offered(&self) -> impl Iterator<Item = &str> {
        self.guarantees.iter().map(|guarantee| guarantee.name.as_str()).filter(|name| self.lacks(name).is_none())
    }

    /// Returns the guarantees that the mode offers, for the page's chooser.
    pub(super) fn kept(&self) -> String {
        Vec::from_iter(self.offered()).join(" ")
    }

    /// Says why the mode does not offer a guarantee, or returns `None` if it does. This decides both `--need` and the
    /// page's chooser.
    pub(super) fn lacks(&self, name: &str) -> Option<String> {
        if !self.unless.is_empty() && !self.promises_any() {
            return Some(format!("promises nothing if {}", visible(&self.unless.join(" or "))));
        }
        let (guarantee, name) = (self.guarantee(name), visible(name));
        let Some(guarantee) = guarantee.filter(|guarantee| guarantee.claimed || guarantee.is_broken()) else {
            return Some(format!("does not promise {name}"));
        };
        // A lost write shows as a stale read, whose name would suggest that the write is only late.
        let example = guarantee.example.as_ref().filter(|_| guarantee.name != "writes-kept");
        let anomaly = example.filter(|example| example.anomaly != guarantee.name);
        let anomaly = anomaly.map(|example| format!(": {}", anomaly_words(&example.anomaly))).unwrap_or_default();
        let promise = if guarantee.claimed { "its guarantee " } else { "" };
        guarantee.is_broken().then(|| format!("breaks {promise}{name}{anomaly}"))
    }
}

impl MeasuredMode {
    /// Returns the mean of the median latencies of reads and writes in each region without a failure, weighted by their
    /// numbers. The median of all clients would hide a distant region, so it ranks a mode only if a region has no figure.
    pub(super) fn latency(&self) -> Option<Figure> {
        let calm = self.situations.first()?;
        let services = Kind::BOTH.map(|kind| kind.of(&calm.all));
        self.latency_of(&Kind::BOTH).or_else(|| mean_of_medians(&services))
    }

    /// Like [`MeasuredMode::latency`], for these kinds of requests. Returns `None` if a region has no figure.
    pub(super) fn latency_of(&self, kinds: &[Kind]) -> Option<Figure> {
        let calm = self.situations.first()?;
        let services = |group: &Group| Vec::from_iter(kinds.iter().map(|kind| kind.of(group)));
        if calm.regions.is_empty() {
            return mean_of_medians(&services(&calm.all));
        }

        let parts: Vec<_> = calm.regions.iter().flat_map(services).filter(|service| service.requests > 0).collect();
        if parts.iter().all(|service| service.p50_ms.is_some()) { mean_of_medians(&parts) } else { None }
    }

    pub(super) fn mean_latency(&self) -> f64 {
        self.latency().map(|latency| latency.mean).or(self.calm.p50_ms).unwrap_or(f64::from(u32::MAX))
    }

    /// Returns the mean availability over all failures. Reads and writes count the same.
    pub(super) fn availability(&self) -> Option<Figure> {
        let services = self.failures().iter().flat_map(|failure| [failure.all.reads, failure.all.writes]);
        weighted(services.filter_map(|service| Some((service.availability?, 1.0))))
    }
}

fn mean_of_medians(services: &[Service]) -> Option<Figure> {
    weighted(services.iter().filter_map(|service| Some((service.p50_ms?, service.requests as f64))))
}

fn weighted(figures: impl Iterator<Item = (Figure, f64)>) -> Option<Figure> {
    let figures: Vec<(Figure, f64)> = figures.collect();
    // Rounding errors would turn a whole number into a fraction, which is shown with a decimal.
    if figures.windows(2).all(|pair| pair[0].0 == pair[1].0) {
        return figures.first().filter(|(_, weight)| *weight > 0.0).map(|(figure, _)| *figure);
    }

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
            lacking => (lacking, Reverse(mode.offered().count())),
        };
        self.modes.iter().all(|other| distance(mode) <= distance(other))
    }

    /// Returns the subject of a sentence that denies something of the chosen modes. It is `No mode` only if the
    /// sentence holds for the other modes too.
    pub(super) fn no_mode(&self, holds_for: impl Fn(&MeasuredMode) -> bool) -> &'static str {
        if self.modes.iter().all(holds_for) {
            "No mode"
        } else if self.qualified() > 0 {
            "No mode that qualifies"
        } else {
            "None of the nearest modes"
        }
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
            let key =
                |at: &usize| (rest.iter().any(|other| self.is_behind(rest[*at], other)), rest[*at].mean_latency());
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
}
