//! The results of kept failures, and the marks of the runs that belong to them.

use serde::{Deserialize, Serialize};

use crate::replay::ReplayCommand;
use crate::text::visible;
use crate::{RunRecord, VerdictWord};

/// The result of one file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeptResult {
    /// The path as it was given.
    pub file: String,
    /// The result in one word.
    pub status: KeptStatus,
    /// The result as a sentence without its subject: `passed 60 runs`.
    pub sentence: String,
    /// The terminal's text for the failing run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
    /// The cause of the failing run, as a summary names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The directory in which the failing run was saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
}

/// The result of a kept failure in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeptStatus {
    /// No run failed.
    Passed,
    /// A run failed.
    Failed,
    /// A run failed, as its file expects.
    Accepted,
    /// No run failed, although its file expects that.
    NoLongerFails,
    /// The file can't be read, or its runs say nothing about the present code.
    Unfit,
}

impl KeptResult {
    /// The effect on a campaign or a test.
    pub fn verdict(&self) -> VerdictWord {
        match self.status {
            KeptStatus::Failed => VerdictWord::Invalid,
            KeptStatus::Unfit => VerdictWord::Unknown,
            KeptStatus::Passed | KeptStatus::Accepted | KeptStatus::NoLongerFails => VerdictWord::Valid,
        }
    }

    /// The file with its result.
    pub fn line(&self) -> String {
        visible(&format!("{} {}", self.file, self.sentence))
    }

    /// The line, and the failing run below it.
    pub fn text(&self) -> String {
        let finding = self.finding.iter().flat_map(|finding| finding.lines().map(visible));
        [self.line()].into_iter().chain(finding).collect::<Vec<_>>().join("\n")
    }
}

/// A line for each result that needs attention, and one for all others.
pub fn lines(results: &[KeptResult]) -> Vec<String> {
    let notable = results.iter().filter(|result| result.status != KeptStatus::Passed);
    let mut lines: Vec<String> = notable.map(KeptResult::line).collect();

    let passed = results.len() - lines.len();
    lines.extend((passed > 0).then(|| format!("{} passed", crate::text::plural(passed, "kept failure"))));
    lines
}

impl RunRecord {
    /// The effect on a campaign or a test, for which an accepted failure is a pass.
    pub fn effect(&self) -> VerdictWord {
        if self.marks.is_accepted { VerdictWord::Valid } else { self.verdict }
    }

    /// The command that keeps the failure, if a report should offer it. Real runs are reduced only on request.
    pub fn keep_command(&self, program: &str) -> Option<String> {
        let is_new = self.effect() == VerdictWord::Invalid && !self.marks.is_kept && self.example().is_none();
        if is_new && (self.is_reduced() || self.has_programs()) {
            ReplayCommand::from_record(self).keep(program)
        } else {
            None
        }
    }
}
