//! The table that answers the question: the latency without a failure, the harm, and a block for each failure.

use super::cell::{Cell, DASH};
use super::risk::{LOST_WRITES, Risk, STALE_READS};
use super::service::situations;
use super::table::{NO_TOPIC, Table, Topic};
use super::{Figure, Group, MeasuredMode, ModeRecord, Service, ServiceRecord, Situation, Study, distinct};
use crate::text::visible;

const OUTAGE: &str = "outage (RTO): the longest time for which a write waited and none was acknowledged";
const AT_RISK: &str = "at risk: acknowledged writes that only the failing nodes have, and the longest time for which \
                       that lasts (RPO); they are lost if those nodes never return";

/// A latency in a failure is about the usual one if it is at most this many times as long.
const ABOUT_USUAL: f64 = 1.25;

/// Shows one figure of the service for reads or for writes.
pub(super) type Quantity = fn(Service) -> Cell;

pub(super) const ANSWERED: Quantity = |service| Cell::availability(service.availability);
pub(super) const MEDIAN: Quantity = |service| Cell::latency(service.p50_ms);
pub(super) const TAIL: Quantity = |service| Cell::latency(service.p99_ms);

/// The ranges of percentiles include the sampling error, so they do not show how the plans differ.
pub(super) const POOLED_MEDIAN: Quantity = |service| Cell { wide_range: None, ..MEDIAN(service) };
const POOLED_TAIL: Quantity = |service| Cell { wide_range: None, ..TAIL(service) };

impl Study {
    pub(super) fn overview<'a>(&self, modes: &[&'a MeasuredMode]) -> Table<'a> {
        let mut table = Table::new(self, "Overview", modes);
        let situations = situations(modes);
        let Some((calm, failures)) = situations.split_first() else {
            table.add_totals();
            return table;
        };

        table.add_normal_operation(calm);
        // Orders have a table of their own.
        if modes.iter().all(|mode| mode.shows_half_done_orders().is_none()) {
            table.add_measured("coordinator dies:", "locks held, s", &|mode| Cell::seconds(mode.coordinator_blocks_ms));
        }
        let has_harm = table.add_harm(&|mode| mode.situations.iter().collect());

        // The figures of any slow node pool those of its roles.
        let has_roles = |pooled: &Situation| {
            pooled.is_slowness()
                && failures.iter().any(|other| other.kind() == pooled.name && other.name != pooled.name)
        };
        let failures: Vec<&Situation> = failures.iter().copied().filter(|failure| !has_roles(failure)).collect();
        let mut legend: Vec<String> = failures.iter().map(|failure| failure.legend(&failures)).collect();
        for failure in &failures {
            legend.extend(table.add_failure(self, failure).into_iter().map(str::to_owned));
        }

        if has_harm {
            legend.push("lost (acknowledged writes in a run), stale: in the mode's worst case".to_owned());
        }
        Table { legend: distinct(legend.into_iter()), ..table }
    }
}

impl Table<'_> {
    fn add_normal_operation(&mut self, calm: &Situation) {
        // Each region has a peak of its own, and chance would decide in which one the median of all lies.
        if calm.regions.len() > 1 {
            let topic = ["normal median", "latency, ms"];
            for region in &calm.regions {
                self.add_clients(topic, &format!("from {}", region.name), calm, region, MEDIAN);
            }
            self.add_clients(topic, "p99 of all", calm, &calm.all, POOLED_TAIL);
        } else {
            let topic = ["normal", "latency, ms"];
            self.add_clients(topic, "median", calm, &calm.all, POOLED_MEDIAN);
            self.add_clients(topic, "p99", calm, &calm.all, POOLED_TAIL);
        }

        // A mode that fails requests without any failure would otherwise look as if the failure were the cause.
        let is_short = |service: Service| service.availability.is_some_and(|share| share.mean < 0.95);
        let mut normal = self.rows.iter().filter_map(|row| row.mode.situations.first());
        if normal.any(|calm| is_short(calm.all.reads) || is_short(calm.all.writes)) {
            self.add_clients(["no", "failure"], "answered, %", calm, &calm.all, ANSWERED);
        }
    }

    /// Returns the explanations that its columns need.
    fn add_failure(&mut self, study: &Study, failure: &Situation) -> Vec<&'static str> {
        let [above, below] = failure.heading();
        let topic = [above.as_str(), below.as_str()];
        let mut legend = Vec::new();

        let mut own = self.rows.iter().filter_map(|row| row.mode.situation(&failure.name));
        if own.any(|own| own.write_outage_ms.is_some()) {
            let outage =
                |mode: &MeasuredMode| mode.situation(&failure.name).map_or(Cell::text(DASH), Situation::outage);
            self.add(topic, "outage", "(RTO), s", &outage);
            legend.push(OUTAGE);
        }
        if self.add_risk(topic, failure) {
            legend.push(AT_RISK);
        }

        if failure.sides.is_empty() {
            self.add_clients(topic, "answered, %", failure, &failure.all, ANSWERED);
        }
        for side in &failure.sides {
            self.add_clients(topic, &format!("{}, %", study.group_label(failure, side)), failure, side, ANSWERED);
        }

        type Select = fn(Service) -> Option<Figure>;
        let latencies: [(&str, Quantity, Select); 2] = [
            ("median, ms", POOLED_MEDIAN, |service| service.p50_ms),
            ("p99, ms", POOLED_TAIL, |service| service.p99_ms),
        ];
        for (heading, quantity, select) in latencies {
            let first = self.columns.len();
            self.add_clients(topic, heading, failure, &failure.all, quantity);
            // The latency is the whole effect of a slow node, so its absence is an answer too.
            if !failure.is_slowness() && self.rows.iter().all(|row| is_about_usual(row.mode, failure, select)) {
                self.make_minor(first);
            }
        }
        legend
    }

    /// Adds the writes at risk in a situation, and returns true if any mode has that figure.
    pub(super) fn add_risk(&mut self, topic: Topic<'_>, situation: &Situation) -> bool {
        let risks: Vec<Risk> = self.rows.iter().filter_map(|row| row.mode.risk(&situation.name)).collect();
        if risks.is_empty() {
            return false;
        }

        let cell = |mode: &MeasuredMode, at: usize| Risk::cells(mode.risk(&situation.name))[at].clone();
        if risks.into_iter().all(Risk::is_none) {
            self.add(topic, "writes", "at risk", &|mode| cell(mode, 0));
        } else {
            self.add(topic, "writes at risk", "mean", &|mode| cell(mode, 0));
            self.add(topic, "writes at risk", "most", &|mode| cell(mode, 1));
            self.add(topic, "RPO", "ms", &|mode| cell(mode, 2));
        }
        true
    }

    /// Adds a column for the reads and one for the writes of a group of clients, unless the load has none.
    pub(super) fn add_clients(
        &mut self,
        topic: Topic<'_>,
        heading: &str,
        situation: &Situation,
        group: &Group,
        quantity: Quantity,
    ) {
        for (name, is_read) in [("read", true), ("write", false)] {
            let of = |group: &Group| if is_read { group.reads } else { group.writes };
            let service = |mode: &MeasuredMode| {
                mode.situation(&situation.name)?.groups().find(|other| other.name == group.name).map(of)
            };
            if self.rows.iter().flat_map(|row| &row.mode.situations).any(|situation| of(&situation.all).requests > 0) {
                self.add(topic, &visible(heading), name, &|mode| quantity(service(mode).unwrap_or_default()));
            }
        }
    }

    /// Adds the lost writes and the staleness in the worst of some situations. Returns true if any mode has such a figure.
    pub(super) fn add_harm(&mut self, situations: &dyn Fn(&MeasuredMode) -> Vec<&Situation>) -> bool {
        let lost = self.add_measured("lost", "writes", &|mode| LOST_WRITES.cell(mode, &situations(mode)));
        let stale = self.add_measured("stale", "reads, %", &|mode| STALE_READS.cell(mode, &situations(mode)));

        let staleness = |mode: &MeasuredMode| {
            let figures = situations(mode).into_iter().filter_map(|situation| situation.staleness_p99_ms);
            figures.max_by(|one, other| one.mean.total_cmp(&other.mean))
        };
        if self.rows.iter().any(|row| staleness(row.mode).is_some_and(|time| time.mean > 0.0)) {
            self.add_measured("stale by", "p99, ms", &|mode| Cell::latency(staleness(mode)));
        }
        lost || stale
    }

    /// Adds the totals of records that have no situations.
    fn add_totals(&mut self) {
        type Total = fn(&ModeRecord) -> ServiceRecord;
        self.add(NO_TOPIC, "", "p50 ms", &|mode| Cell::value(mode.calm.p50_ms));
        let totals: [(&str, Total); 4] = [
            ("no fault", |mode| mode.calm),
            ("majority", |mode| mode.majority),
            ("minority", |mode| mode.minority),
            ("one down", |mode| mode.one_dead),
        ];
        for (name, total) in totals {
            let cell = |mode: &MeasuredMode| Cell::availability(Figure::of(total(mode).availability()));
            self.add_measured("answered in time, %", name, &cell);
        }
        self.add_measured("lost", "writes", &|mode| Cell::value(mode.most.get("lost").map(|lost| *lost as f64)));
    }
}

/// True unless reads or writes are clearly slower in a failure than without one.
fn is_about_usual(mode: &MeasuredMode, failure: &Situation, latency: fn(Service) -> Option<Figure>) -> bool {
    let Some((calm, failure)) = mode.situations.first().zip(mode.situation(&failure.name)) else { return true };

    let pairs = [(calm.all.reads, failure.all.reads), (calm.all.writes, failure.all.writes)];
    let mut latencies = pairs.into_iter().filter_map(|(usual, during)| latency(usual).zip(latency(during)));
    latencies.all(|(usual, during)| during.mean <= ABOUT_USUAL * usual.mean)
}
