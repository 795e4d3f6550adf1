//! The text of a failure in reports for CI systems: that of the terminal for the reduced run, and the paths of the pages.

use std::collections::{BTreeMap, HashMap};

use crate::page::failures::{Failure, Reduction, Reductions, page_of};
use crate::record::RunRecord;
use crate::record::replay::ReplayCommand;
use crate::store::directory;
use crate::visible;

/// Writes a campaign's reports for CI systems, with the reduced run of each failure.
#[derive(Clone, Debug)]
pub struct Reports<'a> {
    reduced: &'a [RunRecord],
    /// The command that calls Shakedown.
    program: &'a str,
    /// The terminal's text by run name. For other runs, it is read from their directories.
    findings: HashMap<String, String>,
}

impl Default for Reports<'_> {
    fn default() -> Self {
        Reports::new(&[], "shakedown")
    }
}

impl<'a> Reports<'a> {
    /// Reads the failures of the reduced runs from their directories. `program` is the command that calls Shakedown.
    pub fn new(reduced: &'a [RunRecord], program: &'a str) -> Reports<'a> {
        let findings = reduced.iter().map(|run| (run.run.clone(), directory::finding(run, program))).collect();
        Reports { reduced, program, findings }
    }

    /// Adds the terminal's text for runs whose files were not kept, by run name.
    #[must_use]
    pub fn with_findings(mut self, findings: &BTreeMap<String, String>) -> Reports<'a> {
        self.findings.extend(findings.iter().map(|(run, finding)| (run.clone(), finding.clone())));
        self
    }

    /// Returns the terminal's text for a run.
    pub fn finding(&self, run: &RunRecord) -> String {
        self.findings.get(&run.run).cloned().unwrap_or_else(|| directory::finding(run, self.program))
    }

    pub(super) fn reductions(&self, runs: &'a [RunRecord]) -> Reductions<'a> {
        Reductions::new(runs, self.reduced)
    }

    /// Describes a failure in lines without styles. Paths are relative to the directory of the campaign.
    pub(super) fn description(&self, failure: &Failure<'_>) -> String {
        let page = |label: &str, run| page_of(run).map(|page| format!("{label:<7} {}", visible(&page)));
        let Some(Reduction { original, reduced }) = failure.reduction else {
            return joined([Some(self.finding(failure.run)), page("Report", failure.run)]);
        };
        let reduction = joined([Some(self.finding(reduced)), page("Report", reduced), page("Original", original)]);
        if failure.reduced().is_some() {
            return reduction;
        }
        let replay = format!("Replay  {}", visible(&ReplayCommand::from_record(failure.run).line(self.program)));
        let other = format!(
            "\nThis run was not shrunk. Another one failed with the same anomaly: seed {} ({}). Its shrunk run:\n",
            original.seed,
            visible(&original.run)
        );
        joined([Some(failure.line()), Some(replay), page("Report", failure.run), Some(other)]) + &reduction
    }
}

/// Ends each part with a line break, and strips the styles.
fn joined<const N: usize>(parts: [Option<String>; N]) -> String {
    parts.iter().flatten().map(|part| format!("{}\n", anstream::adapter::strip_str(part))).collect()
}
