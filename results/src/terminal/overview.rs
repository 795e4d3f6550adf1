//! The end of a campaign on one screen: the failures, the share of runs in which the claims held, and the page with
//! the rest.

use std::collections::{BTreeSet, HashSet};
use std::fmt::Write as _;

use super::finding::COLUMNS;
use super::{DIM, GOOD, UNSURE, clipped, headline};
use crate::explain::verdict::allowed_overload;
use crate::record::evidence::{Evidence, labelled};
use crate::record::tally::Tally;
use crate::record::{ONLY_MODE, RunRecord, VerdictWord};
use crate::text::{counted, visible};

/// The number of lines that fit on a small terminal, together with the prompt.
pub const LINES: usize = 20;

/// The number of lines for the failures after the first one.
const OTHER_FAILURES: usize = 5;

/// The number of lines that a text takes on a terminal of 80 columns.
pub fn rows(text: &str) -> usize {
    let length = |line: &str| anstream::adapter::strip_str(line).to_string().chars().count();
    text.lines().map(|line| length(line).div_ceil(COLUMNS).max(1)).sum()
}

/// The runs of a campaign, and the text on the first failure.
#[derive(Clone, Copy, Debug)]
pub struct Overview<'a> {
    /// All runs.
    pub runs: &'a Tally,
    /// A run for each cause of failure: the shrunk one, if there is one. Their replay commands are printed as they are.
    pub failures: &'a [&'a RunRecord],
    /// The [`finding`](super::finding) of the first failure.
    pub finding: Option<&'a str>,
    /// Lines to print at the end, such as the path of the page.
    pub notes: &'a [String],
}

impl Overview<'_> {
    /// Returns the text. Without a failure, it has at most [`LINES`] lines of 80 columns.
    pub fn text(&self) -> String {
        let counts = visible(&self.counts());
        let mut notes: Vec<String> = self.notes.iter().map(|note| visible(note)).collect();
        let Some(finding) = self.finding else {
            let mut lines = self.opening(&counts);
            lines.extend(self.runs.evidence().into_iter().flat_map(Evidence::lines));
            lines.push(String::new());

            notes.splice(0..0, self.observations());
            let shares = self.shares(LINES.saturating_sub(lines.len() + rows(&notes.join("\n")) + 1));
            if !shares.is_empty() {
                lines.extend(shares);
                lines.push(String::new());
            }
            lines.append(&mut notes);
            return lines.join("\n");
        };
        let mut lines = vec![finding.to_owned(), String::new()];
        // A kept failure has a finding, but no run among the failures.
        let first = self.failures.first().copied().map(headline).unwrap_or_default();
        // Each with the command that repeats it.
        let mut others: Vec<(String, String)> = Vec::new();
        for failure in self.failures {
            // The reason for `unknown` appears nowhere else.
            let length = if failure.verdict == VerdictWord::Unknown { 3 } else { 1 };
            let other = headline(failure).lines().take(length).collect::<Vec<_>>().join("\n");
            if !first.starts_with(&other) && others.iter().all(|(known, _)| *known != other) {
                others.push((other, format!("{DIM}Replay{DIM:#}  {}", visible(&failure.replay))));
            }
        }
        let mut room = OTHER_FAILURES;
        let all = others.len();
        for (at, (other, replay)) in others.into_iter().enumerate() {
            let both = format!("{other}\n{replay}");
            // The last line counts those that don't fit.
            let needed = rows(&both) + usize::from(at + 1 < all);
            if needed > room {
                lines.extend((room > 0).then(|| format!("and {}", counted((all - at) as u64, "other failure"))));
                break;
            }
            room -= rows(&both);
            lines.push(both);
        }
        if all > 0 && lines.last().is_some_and(|last| !last.is_empty()) {
            lines.push(String::new());
        }
        lines.push(counts);
        lines.append(&mut notes);
        lines.join("\n")
    }

    /// Like [`Overview::text`], for a campaign that is complete and has passed.
    pub fn passed(&self) -> String {
        format!("{GOOD}PASSED{GOOD:#}  {}", self.text())
    }

    /// The first line of a campaign without failures, and the sentences that qualify it.
    fn opening(&self, counts: &str) -> Vec<String> {
        let shortfalls = self.runs.shortfalls();
        let first = if shortfalls.is_empty() {
            format!("{GOOD}{counts}{GOOD:#}")
        } else {
            format!("{UNSURE}UNDECIDED{UNSURE:#}  {counts}")
        };

        let mut lines = vec![first];
        lines.extend(shortfalls.iter().flat_map(|sentence| labelled("Why", sentence)));
        lines.extend(self.runs.weaknesses().iter().flat_map(|sentence| labelled("Weak", sentence)));
        lines
    }

    /// Example: `160 runs, 40 modes: every guarantee held`.
    fn counts(&self) -> String {
        let modes: HashSet<(&str, &str)> = self.runs.listed().iter().map(|run| (&*run.system, &*run.mode)).collect();
        let mut text = counted(self.runs.totals().runs as u64, "run");
        let _ = match modes.iter().next() {
            Some((system, ONLY_MODE)) if modes.len() == 1 => write!(text, " of {system}"),
            Some((system, mode)) if modes.len() == 1 => write!(text, " of {system}/{mode}"),
            _ => write!(text, ", {}", counted(modes.len() as u64, "mode")),
        };

        let failing = self.runs.new_failures();
        let accepted = self.runs.count(|run| run.marks.is_accepted);
        let undecided = self.runs.with_verdict(VerdictWord::Unknown);
        let mut parts = Vec::new();
        parts.extend((failing > 0).then(|| format!("{failing} failing")));
        parts.extend((undecided > 0).then(|| format!("{undecided} undecided")));
        parts.extend((accepted > 0).then(|| format!("{accepted} with accepted failures")));
        parts.extend((accepted == 0 && self.runs.has_accepted_kept()).then(|| "a kept failure is accepted".to_owned()));
        parts.extend(self.runs.kept_trouble().map(|(_, words)| words));
        if self.runs.shortfalls().is_empty() {
            parts.extend(self.runs.weak_pass().map(str::to_owned));
        } else {
            parts.insert(0, "too little was tested".to_owned());
        }

        match &parts[..] {
            [] if self.runs.listed().is_empty() => "no runs".to_owned(),
            [] => match self.runs.listed().iter().find_map(|run| run.defect.as_ref()) {
                Some(defect) => format!("{text}: the planted bug {defect} was not found"),
                None if self.runs.unexercised().next().is_some() => text + ": every exercised guarantee held",
                None => text + ": every guarantee held",
            },
            parts => format!("{text}: {}", parts.join(", ")),
        }
    }

    /// Returns the runs that held, for each system. If there is only one system, for each mode or workload.
    fn shares(&self, most: usize) -> Vec<String> {
        let groupings: [fn(&RunRecord) -> &str; 3] = [|run| &run.system, |run| &run.mode, |run| &run.workload];
        for name_of in groupings {
            let cells = self.shares_by(name_of);
            if cells.len() > 1 {
                return in_columns(&cells, most);
            }
        }
        Vec::new()
    }

    /// Returns each name with the share of its runs that held, such as `9/10`.
    fn shares_by(&self, name_of: fn(&RunRecord) -> &str) -> Vec<(&str, String)> {
        let mut cells: Vec<(&str, String)> = Vec::new();
        for name in self.runs.listed().iter().map(name_of) {
            if cells.iter().any(|(known, _)| *known == name) {
                continue;
            }

            let held = self.runs.count(|run| name_of(run) == name && run.verdict == VerdictWord::Valid);
            let all = self.runs.count(|run| name_of(run) == name);
            cells.push((name, format!("{held}/{all}")));
        }
        cells
    }

    /// Returns the states that runs reached, and the anomalies that the modes allow.
    fn observations(&self) -> Vec<String> {
        let runs = self.runs.listed();
        let mut lines = Vec::new();

        let mut states = self.runs.reach();
        states.remove("defect-bit");
        let reached = states.values().filter(|state| state.runs > 0).count();
        if reached < states.len() {
            lines.push(format!("The runs reached {reached} of {}", counted(states.len() as u64, "coverage point")));
        }

        let allows = runs.iter().filter(|run| run.anomalies.iter().any(|anomaly| !anomaly.claimed));
        let modes: HashSet<(&str, &str)> = allows.map(|run| (&*run.system, &*run.mode)).collect();
        if !modes.is_empty() {
            lines.push(format!("Allowed by design: anomalies in {}", counted(modes.len() as u64, "mode")));
        }

        if runs.windows(2).all(|pair| pair[0].system == pair[1].system) {
            lines.extend(still_overloaded(runs));
        }
        lines
    }
}

/// Names the modes that allow a metastable failure and had one, in one line.
pub fn still_overloaded(runs: &[RunRecord]) -> Option<String> {
    let overloaded = runs.iter().filter(|run| allowed_overload(run).is_some());
    let modes: BTreeSet<&str> = overloaded.map(|run| &*run.mode).collect();
    let names = modes.into_iter().collect::<Vec<_>>().join(", ");
    let text = format!("Allowed by design: lasting overload in {names}");
    (!names.is_empty()).then(|| clipped(&text, COLUMNS))
}

/// Lays out names and values in as many columns as fit, in at most `most` lines.
fn in_columns(cells: &[(&str, String)], most: usize) -> Vec<String> {
    let name = cells.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0).min(40);
    let value = cells.iter().map(|(_, value)| value.len()).max().unwrap_or(0);
    let columns = (COLUMNS / (name + value + 6)).max(1).min(cells.len().div_ceil(2));
    let lines = cells.len().div_ceil(columns);
    let cell = |(text, share): &(&str, String)| format!("  {:<name$}  {share:>value$}  ", clipped(text, name));
    let line = |at: usize| cells.iter().skip(at).step_by(lines).map(cell).collect::<String>().trim_end().to_owned();
    let mut all: Vec<String> = (0..lines).map(line).collect();
    if lines > most {
        all.truncate(most.saturating_sub(1));
        all.push("  …".to_owned());
    }
    all
}
