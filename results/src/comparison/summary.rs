//! The answer of a comparison in the terminal: the trade-off, the main table of each workload, and the terms.

use super::conditions::Conditions;
use super::focus::Focus;
use super::scorecard::Scorecard;
use super::table::Table;
use super::text::{WIDTH, joined, lines};
use super::workloads::Workload;
use super::{MeasuredMode, Report, distinct};
use crate::text::{listed, visible};

impl Report<'_> {
    /// Returns the answer, with a row for each mode. Tables have at most 100 columns, and sentences 80.
    pub fn summary(&self) -> String {
        let workloads = self.workloads();
        let mut parts = vec![self.opening()];
        parts.extend(self.other_faults());
        parts.extend(self.sweep_blocks(WIDTH));
        parts.extend(lines(self.sweep_sentences()));

        for workload in &workloads {
            parts.push(self.main_table(workload));
            parts.extend(self.further_tables(&self.chosen_first(&workload.modes)));
            parts.extend(lines(self.findings(workload)));
        }
        parts.extend(lines(self.rejected_without_row()));

        let mut below = joined(self.setting().unwrap_or_default());
        below.extend(joined(distinct(self.scenario.notes.iter().map(|note| visible(note)))));
        below.extend(self.omitted_failures(&workloads));
        below.extend(self.hint());
        parts.extend(lines(below));
        parts.join("\n\n")
    }

    /// Returns the main table of a workload, with its sentence and its footnotes.
    pub(super) fn main_table(&self, workload: &Workload<'_>) -> String {
        let need: Vec<&str> = self.scenario.need.iter().map(String::as_str).collect();
        let scorecard = Scorecard::new(self, &workload.modes, &need);
        let conditions = Conditions::new(workload.modes.iter().map(|mode| &mode.record));

        let trade_off = self.trade_off(&workload.modes).filter(|sentence| sentence.is_relevant(&self.scenario.need));
        let sentence = self
            .verdict(&self.chosen(&workload.modes))
            .or_else(|| trade_off.map(|sentence| sentence.to_string()))
            .or_else(|| Some(self.sweep.as_ref()?.scope()));
        let above = lines(workload.apart.clone().into_iter().chain(sentence));

        let footnotes = joined(conditions.footnotes().chain(scorecard.footnotes()).collect());
        let below = lines(footnotes.into_iter().chain(scorecard.caveat.map(str::to_owned)));

        let parts: Vec<String> = above.into_iter().chain([scorecard.text(&conditions)]).chain(below).collect();
        parts.join("\n\n")
    }

    /// Returns the tables that the user asked for with regions or failures, and those that all modes are in.
    fn further_tables(&self, modes: &[&MeasuredMode]) -> Vec<String> {
        let mut tables = Vec::from_iter(self.regional_latency(modes));
        if self.are_failures_named {
            tables
                .extend(Focus::from_modes(modes).and_then(|focus| self.failures_table(modes, &focus.other_failures())));
        }

        let own = self.own_tables(modes).into_iter().chain(self.agreement(modes));
        tables.extend(own.filter(|table| table.rows.len() == modes.len()));
        tables.into_iter().map(Table::simplified).map(|table| table.text(WIDTH)).collect()
    }

    fn findings(&self, workload: &Workload<'_>) -> Vec<String> {
        let chosen = self.chosen(&workload.modes);
        self.deciding_paths(&chosen).into_iter().chain(self.queueing(&chosen)).chain(self.blocking(&chosen)).collect()
    }

    /// Names the default failures that no table shows.
    fn omitted_failures(&self, workloads: &[Workload<'_>]) -> Option<String> {
        if self.are_failures_named {
            return None;
        }

        let focuses = workloads.iter().filter_map(|workload| Focus::from_modes(&workload.modes));
        let names = distinct(focuses.flat_map(|focus| focus.other_failures()).map(|failure| failure.short_title()));
        (!names.is_empty()).then(|| format!("Also measured: {}. See the report, or add --verbose", listed(&names)))
    }
}
