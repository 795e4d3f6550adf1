//! The tables below the main one: the latency from each region, and the service in each failure.

use super::cell::{Cell, DASH};
use super::risk::{LOST_WRITES, Risk, STALE_READS};
use super::service::Kind;
use super::table::{Table, Topic};
use super::{Group, MeasuredMode, Service, Situation, Study, distinct};
use crate::text::visible;

const OUTAGE: &str = "outage (RTO): the longest time for which a write waited and none was acknowledged";
const AT_RISK: &str = "at risk: acknowledged writes that only the failing nodes have, and the longest time for which \
                       that lasts (RPO); they are lost if those nodes never return";

/// Shows one figure of the service for reads or for writes.
pub(super) type Quantity = fn(Service) -> Cell;

pub(super) const ANSWERED: Quantity = |service| Cell::availability(service.availability);
pub(super) const MEDIAN: Quantity = |service| Cell::latency(service.p50_ms);
pub(super) const TAIL: Quantity = |service| Cell::latency(service.p99_ms);

/// The ranges of percentiles include the sampling error, so they do not show how the plans differ.
pub(super) const POOLED_MEDIAN: Quantity = |service| Cell { wide_range: None, ..MEDIAN(service) };

impl Study {
    /// Returns the latency without a failure from each region, or `None` without several regions.
    pub(super) fn regional_latency<'a>(&self, modes: &[&'a MeasuredMode]) -> Option<Table<'a>> {
        let calm = modes.first()?.situations.first().filter(|calm| calm.regions.len() > 1)?;

        let mut table = Table::new(self, "Latency by region", modes);
        for region in &calm.regions {
            table.add_clients(["median", "latency, ms"], &format!("from {}", region.name), calm, region, MEDIAN);
        }
        Some(table)
    }

    /// Returns the outage, the writes at risk and the service in these failures, or `None` without any.
    pub(super) fn failures_table<'a>(&self, modes: &[&'a MeasuredMode], failures: &[&Situation]) -> Option<Table<'a>> {
        failures.first()?;

        let mut table = Table::new(self, "Failures", modes);
        let mut legend: Vec<String> = failures.iter().map(|failure| failure.legend(failures)).collect();
        for failure in failures {
            legend.extend(table.add_failure(self, failure).into_iter().map(str::to_owned));
        }
        Some(Table { legend: distinct(legend.into_iter()), ..table })
    }
}

impl Table<'_> {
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

        // The latency is the whole effect of a slow node.
        if failure.is_slowness() {
            self.add_clients(topic, "median, ms", failure, &failure.all, POOLED_MEDIAN);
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
        let calm = self.rows.iter().find_map(|row| row.mode.situations.first());
        for kind in calm.map(|calm| Kind::shown_for(&calm.all)).unwrap_or_default() {
            self.add(topic, &visible(heading), kind.name(), &|mode| quantity(mode.service(situation, group, kind)));
        }
    }

    /// Adds the lost writes and the staleness in a situation.
    pub(super) fn add_harm(&mut self, situation: &Situation) {
        let name = &situation.name;
        self.add_measured("lost", "writes", &|mode| LOST_WRITES.cell(mode, mode.situation(name).as_slice()));
        self.add_measured("stale", "reads, %", &|mode| STALE_READS.cell(mode, mode.situation(name).as_slice()));

        let staleness = |mode: &MeasuredMode| mode.situation(name)?.staleness_p99_ms;
        if self.rows.iter().any(|row| staleness(row.mode).is_some_and(|time| time.mean > 0.0)) {
            self.add_measured("stale by", "p99, ms", &|mode| Cell::latency(staleness(mode)));
        }
    }
}
