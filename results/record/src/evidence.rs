//! The evidence behind a pass: the operations that ran, the faults that took effect, the failovers, and the writes that
//! were read back.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::severity::Severity;
use crate::text::{counted, grouped, visible, wrap_words};
use crate::{RunRecord, is_default};

/// The number of effective kinds of faults that the terminal names. It counts more than these.
const NAMED_KINDS: usize = 10;

/// The evidence of one run, or the sum over several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// The number of runs in the sum.
    pub runs: u64,
    pub operations_planned: u64,
    /// Without the setup, the probes and the final reads.
    pub operations_run: u64,
    pub operations_ok: u64,
    pub faults_planned: u64,
    /// Further faults, which programs never met because they had lost their service or failed.
    #[serde(skip_serializing_if = "is_default")]
    pub faults_dropped: u64,
    /// For each planned kind, the number of faults that took effect.
    pub faults_effective: BTreeMap<String, u64>,
    /// `None` if no leader was observed.
    pub failovers: Option<u64>,
    pub faults_at_leader: u64,
    /// A lower bound. `None` if the history does not allow a count.
    pub writes_read_back: Option<u64>,
    /// Only runs of programs measure it.
    #[serde(rename = "rigour", skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
}

impl Evidence {
    /// Adds the evidence of a run, if its record has any.
    pub fn add(&mut self, record: &RunRecord) {
        let Some(run) = record.evidence.clone() else { return };

        self.runs += 1;
        increase(&mut self.operations_planned, run.operations_planned);
        increase(&mut self.operations_run, run.operations_run);
        increase(&mut self.operations_ok, run.operations_ok);
        increase(&mut self.faults_planned, run.faults_planned);
        increase(&mut self.faults_dropped, run.faults_dropped);
        increase(&mut self.faults_at_leader, run.faults_at_leader);

        for (kind, count) in run.faults_effective {
            increase(self.faults_effective.entry(kind).or_default(), count);
        }
        if let Some(count) = run.failovers {
            increase(self.failovers.get_or_insert(0), count);
        }
        if let Some(count) = run.writes_read_back {
            increase(self.writes_read_back.get_or_insert(0), count);
        }
        if let Some(severity) = run.severity {
            self.severity.get_or_insert_default().add(severity);
        }
    }

    /// A few labelled lines, wrapped at 80 columns. None without runs.
    pub fn lines(&self) -> Vec<String> {
        if self.runs == 0 {
            return Vec::new();
        }

        let mut lines = labelled("Ran", &self.operations());
        lines.extend(labelled("Faults", &self.faults()));
        if let Some(effects) = self.effects() {
            lines.extend(labelled("Effects", &effects));
        }

        for (label, words) in self.severity_in_words() {
            lines.extend(labelled(label, &words));
        }
        lines
    }

    /// The text for the page of a run, which has a table of the faults.
    /// The tables of that page count `all_operations`, those of the setup and the ending too.
    pub fn sentence(&self, all_operations: u64) -> String {
        let load = match all_operations.saturating_sub(self.operations_run) {
            0 => self.operations(),
            others => format!("{}, and {} in the setup and the final checks", self.operations(), grouped(others)),
        };
        let mut text = match self.effects() {
            Some(effects) => format!("{load}; {effects}."),
            None => format!("{load}."),
        };
        for (label, words) in self.severity_in_words() {
            text += &format!(" {label}: {words}.");
        }
        text
    }

    /// The parts `Tried` and `Untried`, if there are any.
    pub fn severity_in_words(&self) -> Vec<(&'static str, String)> {
        let Some(severity) = &self.severity else { return Vec::new() };

        let tried = (self.effective() > 0 || severity.switches > 0).then(|| ("Tried", severity.words()));
        let untried = severity.untried(&self.faults_effective).map(|untried| ("Untried", visible(&untried)));
        tried.into_iter().chain(untried).collect()
    }

    fn operations(&self) -> String {
        format!("{} ({} ok)", counted(self.operations_run, "operation"), grouped(self.operations_ok))
    }

    fn faults(&self) -> String {
        if self.faults_planned == 0 {
            return "none planned".to_owned();
        }

        let mut text = format!("{} of {} took effect", grouped(self.effective()), grouped(self.faults_planned));
        let (effective, idle): (Vec<&str>, Vec<&str>) =
            self.faults_effective.keys().map(String::as_str).partition(|kind| self.faults_effective[*kind] > 0);
        match effective.len() {
            0 => {}
            1..=NAMED_KINDS => text += &format!(": {}", effective.join(", ")),
            kinds if idle.is_empty() => text += &format!(", of all {kinds} planned kinds"),
            kinds => text += &format!(", of {kinds} kinds"),
        }

        if !idle.is_empty() {
            text += &format!("; never: {}", idle.join(", "));
        }
        if self.faults_dropped > 0 {
            text += &format!("; {} more were dropped", grouped(self.faults_dropped));
        }
        visible(&text)
    }

    pub(crate) fn effective(&self) -> u64 {
        self.faults_effective.values().copied().fold(0, u64::saturating_add)
    }

    fn effects(&self) -> Option<String> {
        // A single node has no leader, and neither have many clusters.
        let failovers = self.failovers.map(|count| match count {
            0 if self.faults_at_leader > 0 => "no other node took over, although faults hit the leader".to_owned(),
            0 => "no failover seen".to_owned(),
            count => counted(count, "failover"),
        });
        if self.effective() == 0 {
            return if self.failovers > Some(0) { failovers } else { None };
        }

        let writes = self.writes_read_back.map(|count| match count {
            0 => "no write is known to have been read back after a fault".to_owned(),
            count => format!("{} read back after a fault", counted(count, "acknowledged write")),
        });
        let parts = Vec::from_iter(failovers.into_iter().chain(writes));
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

/// The figures of a journal may have any size.
fn increase(sum: &mut u64, count: u64) {
    *sum = sum.saturating_add(count);
}

/// Wraps a text at 80 columns, behind a label of up to seven letters.
pub fn labelled(label: &str, text: &str) -> Vec<String> {
    let words: Vec<String> = text.split(' ').map(str::to_owned).collect();
    format!("{label:<8}{}", wrap_words(&words, 8, 8, 80)).lines().map(str::to_owned).collect()
}
