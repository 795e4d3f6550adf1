//! The same comparison for several values of one option, and the places at which the winner changes.

use serde::Serialize;

use super::cell::{Cell, DASH};
use super::failures::POOLED_MEDIAN;
use super::respects::CLEAR_FACTOR;
use super::table::{Table, Topic};
use super::{Figure, Group, Lead, MeasuredMode, Report, Service, Study, distinct};
use crate::text::{listed, visible};

#[derive(Serialize)]
pub struct Sweep {
    /// The name of the option, such as `rate`.
    pub option: &'static str,
    /// Numbers are in ascending order.
    pub points: Vec<SweepPoint>,
}

#[derive(Serialize)]
pub struct SweepPoint {
    /// The value as it would be typed.
    value: String,
    /// The name of the mode whose lead is confirmed.
    best: Option<String>,
    /// The name of the mode that is clearly faster than all others.
    fastest: Option<String>,
    /// Says that no mode survives a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    no_survivor: Option<String>,
    /// Names the modes that do not survive a failure which others do, or says that survival was not judged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    casualties: Vec<String>,
    /// The modes of the main table that qualify.
    modes: Vec<SweptMode>,
}

#[derive(Serialize)]
pub(super) struct SweptMode {
    name: String,
    latency_ms: Option<Figure>,
    p99_ms: Option<Figure>,
    write_outage_ms: Option<Figure>,
    /// If true, `write_outage_ms` depends on the length of the failure, and is only a lower bound.
    has_endless_outage: bool,
    availability: Option<Figure>,
    /// The clients of each region, without a failure.
    regions: Vec<Group>,
}

/// A figure with a curve for each mode.
pub(super) struct Quantity {
    pub topic: Topic<'static>,
    pub of: fn(&SweptMode) -> Option<Figure>,
    /// The factor from the figure to the unit of the topic.
    pub scale: f64,
    cell: fn(&SweptMode) -> Cell,
}

const QUANTITIES: [Quantity; 4] = [
    Quantity {
        topic: ["mean", "latency, ms"],
        of: |mode| mode.latency_ms,
        scale: 1.0,
        cell: |mode| Cell::latency(mode.latency_ms),
    },
    Quantity {
        topic: ["p99 of reads or writes,", "whichever is slower, ms"],
        of: |mode| mode.p99_ms,
        scale: 1.0,
        cell: |mode| Cell::latency(mode.p99_ms),
    },
    Quantity {
        topic: ["mean outage in the", "worst failure, s"],
        of: |mode| if mode.has_endless_outage { None } else { mode.write_outage_ms },
        scale: 1e-3,
        cell: SweptMode::outage,
    },
    Quantity {
        topic: ["answered in", "failures, %"],
        of: |mode| mode.availability,
        scale: 100.0,
        cell: |mode| Cell::percent(mode.availability),
    },
];

impl SweptMode {
    fn new(mode: &MeasuredMode) -> SweptMode {
        let calm = &mode.situations[0];
        let tails = [calm.all.reads.p99_ms, calm.all.writes.p99_ms].into_iter().flatten();
        SweptMode {
            name: mode.name(),
            latency_ms: Figure::from_values(calm.mean_latencies_ms.iter().copied()).filter(|_| !mode.is_withheld()),
            p99_ms: tails.max_by(|one, other| one.mean.total_cmp(&other.mean)),
            write_outage_ms: mode.worst(|situation| situation.write_outage_ms),
            has_endless_outage: mode.has_endless_outage(),
            availability: mode.availability(),
            regions: calm.regions.clone(),
        }
    }

    fn outage(&self) -> Cell {
        if self.has_endless_outage {
            Cell { class: "poor", ..Cell::text("endless") }
        } else {
            Cell::seconds(self.write_outage_ms)
        }
    }
}

impl Study {
    /// The chosen modes of the first table that has any.
    pub(super) fn swept(&self) -> Vec<&MeasuredMode> {
        let mut tables = self.workloads().into_iter().map(|workload| self.chosen(&workload.modes));
        tables.find(|modes| !modes.is_empty()).unwrap_or_default()
    }
}

impl SweepPoint {
    pub fn new(value: String, report: &Report) -> SweepPoint {
        let modes = report.swept();
        let is_best = |mode: &&&MeasuredMode| report.ahead.get(&mode.name()) == Some(&Lead::Confirmed);
        let is_fastest =
            |mode: &&&MeasuredMode| modes.iter().filter(|other| !mode.is_clearly_faster(other)).count() == 1;

        SweepPoint {
            value,
            no_survivor: report.no_survivor(),
            casualties: report.casualties().into_iter().chain(report.unjudged_survival()).collect(),
            best: modes.iter().find(is_best).map(|mode| mode.name()),
            fastest: modes
                .iter()
                .find(is_fastest)
                .filter(|_| !modes.iter().any(|mode| mode.is_withheld()))
                .map(|mode| mode.name()),
            modes: modes.iter().map(|mode| SweptMode::new(mode)).collect(),
        }
    }

    pub(super) fn value(&self) -> String {
        visible(&self.value)
    }

    pub(super) fn figure(&self, mode: &MeasuredMode, quantity: &Quantity) -> Option<Figure> {
        self.mode(mode).and_then(quantity.of)
    }

    /// Adds the median latencies from each region, since the place of the leader helps some and harms others.
    fn add_regions(&self, table: &mut Table<'_>) {
        let leader = format!("leader in {}", self.value());
        let regions = self.modes.first().map_or(&[][..], |mode| &mode.regions);
        type Select = fn(&Group) -> Service;
        let services: [(&str, Select); 2] = [("read", |of| of.reads), ("write", |of| of.writes)];

        for (at, region) in regions.iter().enumerate() {
            for (name, service) in services.into_iter().filter(|(_, service)| service(region).requests > 0) {
                let cell = |mode: &MeasuredMode| {
                    let clients = self.mode(mode).and_then(|swept| swept.regions.get(at));
                    POOLED_MEDIAN(clients.map(service).unwrap_or_default())
                };
                table.add([&leader, "median, ms"], &format!("from {}", visible(&region.name)), name, &cell);
            }
        }
    }

    fn mode(&self, mode: &MeasuredMode) -> Option<&SweptMode> {
        self.modes.iter().find(|swept| swept.name == mode.name())
    }

    pub(super) fn winner(&self) -> String {
        visible(&match (&self.best, &self.fastest) {
            (Some(best), _) => format!("{best} is best"),
            (None, Some(fastest)) => format!("no clear winner, {fastest} is fastest"),
            (None, None) => "no clear winner".to_owned(),
        })
    }
}

impl Sweep {
    /// A mode that broke a promise at any point wins none.
    pub fn disqualify_broken(&mut self, study: &Study) {
        for point in &mut self.points {
            point.best.take_if(|best| study.modes.iter().any(|mode| mode.failed > 0 && mode.name() == *best));
        }
    }

    pub(super) fn quantities(&self) -> impl Iterator<Item = &'static Quantity> {
        let modes = || self.points.iter().flat_map(|point| &point.modes);
        QUANTITIES.iter().filter(move |quantity| modes().any(|mode| !(quantity.cell)(mode).is_dash()))
    }

    /// The indices of the two points around each change of the winner. Those between them have none.
    pub(super) fn changes(&self) -> Vec<[usize; 2]> {
        let won: Vec<usize> = (0..self.points.len()).filter(|at| self.points[*at].best.is_some()).collect();
        let pairs = won.windows(2).map(|pair| [pair[0], pair[1]]);
        pairs.filter(|[before, after]| self.points[*before].best != self.points[*after].best).collect()
    }

    /// Says to which point the tables belong.
    pub(super) fn scope(&self) -> String {
        format!("At --{} {}", self.option, self.points[0].value())
    }

    pub(super) fn no_survivor(&self) -> Option<String> {
        let sentences = self.scoped(|point| point.no_survivor.as_slice());
        (!sentences.is_empty()).then(|| sentences.join(". "))
    }

    pub(super) fn casualties(&self) -> Vec<String> {
        self.scoped(|point| &point.casualties)
    }

    /// Returns each sentence of the points once, with the values at which it holds.
    fn scoped(&self, sentences: fn(&SweepPoint) -> &[String]) -> Vec<String> {
        let with_values = |sentence: &String| {
            let points = self.points.iter().filter(|point| sentences(point).contains(sentence));
            let values: Vec<String> = points.map(SweepPoint::value).collect();
            format!("At --{} {}: {sentence}", self.option, listed(&values))
        };
        distinct(self.points.iter().flat_map(sentences)).into_iter().map(with_values).collect()
    }

    pub(super) fn sentences(&self) -> Vec<String> {
        self.winners().into_iter().chain(self.fastest_leader()).collect()
    }

    /// Says where the leader gives the lowest latency.
    fn fastest_leader(&self) -> Option<String> {
        if self.option != "leader" {
            return None;
        }

        let lowest =
            |point: &SweepPoint| point.modes.iter().filter_map(|mode| Some(mode.latency_ms?.mean)).reduce(f64::min);
        let least = self.points.iter().filter_map(lowest).reduce(f64::min)?;
        let best = self.points.iter().filter(|point| lowest(point).is_some_and(|time| time <= least * CLEAR_FACTOR));
        let regions: Vec<String> = best.map(SweepPoint::value).collect();
        Some(format!("The lowest mean latency is reached with the leader in {}", regions.join(" or ")))
    }

    fn winners(&self) -> Vec<String> {
        let Sweep { option, points } = self;
        if points.iter().all(|point| point.modes.len() < 2) {
            return Vec::new();
        }

        let survived: Vec<&SweepPoint> = points.iter().filter(|point| point.no_survivor.is_none()).collect();
        let winners = survived.chunk_by(|one, other| one.winner() == other.winner()).map(|alike| {
            let values: Vec<String> = alike.iter().map(|point| point.value()).collect();
            format!("At --{option} {}: {}", listed(&values), alike[0].winner())
        });
        let changes = self.changes().into_iter().map(|[before, after]| {
            format!("The winner changes between {} and {}", points[before].value(), points[after].value())
        });
        winners.chain(changes).collect()
    }
}

impl Report<'_> {
    pub(super) fn sweep_table(&self) -> Option<Table<'_>> {
        let sweep = self.sweep.as_ref()?;
        let mut table = Table::new(self, format!("By --{}", sweep.option), &self.swept());
        if sweep.option == "leader" {
            sweep.points.iter().for_each(|point| point.add_regions(&mut table));
        }
        for quantity in sweep.quantities() {
            for point in &sweep.points {
                let cell = |mode: &MeasuredMode| match point.mode(mode) {
                    Some(swept) => Cell { wide_range: None, ..(quantity.cell)(swept) },
                    None => Cell::text(DASH),
                };
                table.add(quantity.topic, "", &point.value(), &cell);
            }
        }
        Some(table)
    }

    /// The blocks of its table in the terminal. The first one has the title.
    pub(super) fn sweep_blocks(&self, width: usize) -> Vec<String> {
        let Some(table) = self.sweep_table().map(Table::simplified) else { return Vec::new() };

        let mut blocks = table.blocks(width);
        if let Some(first) = blocks.first_mut() {
            *first = format!("{}\n{first}", table.title);
        }
        blocks
    }

    pub(super) fn sweep_sentences(&self) -> Vec<String> {
        self.sweep.iter().flat_map(Sweep::sentences).collect()
    }
}
