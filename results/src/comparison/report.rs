//! A study together with the sections that its modes appear in, which follow from the designs of their systems.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::Serialize;

use super::cell::duration;
use super::{Lead, MeasuredMode, ModeRecord, PathRecords, Study, Sweep};
use crate::text::grouped;

/// A table that only the modes of some designs have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Section {
    /// How long two nodes held a lock at once.
    Holders,
    /// The writes that failovers lost.
    Failovers,
    /// How concurrent writes were resolved.
    Conflicts,
    /// How often a clock ordered writes wrongly.
    Clocks,
    /// The costs of agreeing on a log.
    Agreement,
    /// What clients saw of orders.
    Orders,
}

/// The terms that all modes had, and the choices in which their systems still differ.
#[derive(Clone, Debug, Serialize)]
pub struct Method {
    pub timeout_ms: u64,
    pub retries: u32,
    pub next_node: &'static str,
    pub detect_ms: u64,
    /// The longest round trip, rounded up.
    pub rtt_ms: u64,
    pub times: Times,
    /// By system.
    pub constants: BTreeMap<String, Vec<String>>,
}

/// The times of the network and the disks, with their fractions of a millisecond.
#[derive(Clone, Debug, Serialize)]
pub struct Times {
    /// The steps of the simulation in a millisecond.
    pub steps_per_ms: u64,
    /// The round trip between two hosts in one place.
    pub local_rtt_ms: f64,
    pub rtt_ms: Vec<(String, String, f64)>,
    pub sync_ms: [f64; 2],
}

impl Method {
    pub(super) fn words(&self) -> [String; 2] {
        let retries =
            format!("{} {}", grouped(self.retries.into()), if self.retries == 1 { "retry" } else { "retries" });
        let order = if self.next_node == "random" { " at random nodes" } else { "" };
        [
            format!("failures detected after {}", duration(self.detect_ms)),
            format!("client timeout {}, {retries}{order}", duration(self.timeout_ms)),
        ]
    }
}

/// A study that is ready to be shown. Its JSON is that of the study, with more fields.
#[derive(Serialize)]
pub struct Report<'a> {
    #[serde(flatten)]
    study: &'a Study,
    #[serde(skip)]
    sections: Vec<Vec<Section>>,
    /// Absent if the systems ran with their own constants, as in rollouts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method: Option<Method>,
    /// By the name of each mode that is ahead in its table.
    pub ahead: BTreeMap<String, Lead>,
    /// Its first point is the study.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sweep: Option<Sweep>,
    /// By the name of each mode that declares them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub paths: BTreeMap<String, PathRecords>,
    /// True if the user chose the failures. The summary then shows all of them.
    #[serde(skip)]
    pub are_failures_named: bool,
}

impl<'a> Report<'a> {
    /// Creates a report with the sections of each mode, in the order of the modes.
    pub fn new(study: &'a Study, sections: Vec<Vec<Section>>) -> Report<'a> {
        assert_eq!(sections.len(), study.modes.len(), "each mode has its sections");
        Report {
            study,
            sections,
            method: None,
            ahead: BTreeMap::new(),
            sweep: None,
            paths: BTreeMap::new(),
            are_failures_named: false,
        }
    }

    /// Returns true if one of the study's modes appears in a section.
    pub(super) fn is_in(&self, mode: &MeasuredMode, section: Section) -> bool {
        let mut modes = self.study.modes.iter().zip(&self.sections);
        modes.any(|(known, sections)| std::ptr::eq(known, mode) && sections.contains(&section))
    }
}

impl Deref for Report<'_> {
    type Target = Study;

    fn deref(&self) -> &Study {
        self.study
    }
}

impl ModeRecord {
    /// Returns true if nodes competed for a lock.
    pub fn has_lock(&self) -> bool {
        self.figures.contains_key("holders-overlapped")
    }

    /// Returns true if the system counts the acknowledged writes that its failovers lose.
    pub fn fails_over(&self) -> bool {
        self.figures.contains_key("writes-lost")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declared_sections_do_not_depend_on_the_names_of_figures() {
        let record = ModeRecord { figures: [("conflicts".to_owned(), 1)].into(), ..ModeRecord::default() };
        let study = Study { modes: vec![MeasuredMode { record, ..MeasuredMode::default() }], ..Study::default() };

        let declared = Report::new(&study, vec![vec![Section::Clocks]]).text();
        assert!(declared.contains("Clocks") && !declared.contains("Conflicts"), "{declared}");
    }
}
