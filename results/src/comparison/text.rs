//! The terminal text of a comparison: with `--verbose` every mode and figure, and the parts that the summary shares.

use super::choice::ORDER;
use super::focus::Focus;
use super::service::situations;
use super::workloads::Workload;
use super::{Report, distinct};
use crate::terminal::paragraph;
use crate::text::visible;

/// The widths of sentences, of the tables of the summary, and of the further tables of the full text.
const NARROW: usize = 80;
pub(super) const WIDTH: usize = 100;
const WIDE: usize = 120;

impl Report<'_> {
    /// Returns every mode and figure as terminal text.
    pub fn text(&self) -> String {
        let workloads = self.workloads();
        let mut parts = vec![self.opening()];
        parts.extend(lines(self.rejected_without_row()));
        parts.extend(self.other_faults());
        for workload in &workloads {
            let modes = self.chosen_first(&workload.modes);
            parts.push(self.main_table(workload));
            parts.extend(lines(self.blocking(&modes)));

            let failures = Focus::from_modes(&modes).and_then(|focus| self.failures_table(&modes, &focus.failures));
            let details = situations(&modes).into_iter().map(|situation| self.details(&modes, situation));
            let tables = failures.into_iter().chain(self.own_tables(&modes)).chain(details).chain([self.costs(&modes)]);
            parts.extend(tables.map(|table| format!("{}\n{}", paragraph(&table.title), table.text(WIDE))));
            parts.extend(lines(self.all_paths(&modes)));
        }
        parts.extend(self.sweep_blocks(WIDE));
        parts.extend(lines(self.sweep_sentences()));

        let constants = self.method.iter().flat_map(|method| &method.constants);
        let constants = lines(constants.map(|(system, all)| visible(&format!("{system}: {}", all.join("; ")))));
        parts.extend(constants.map(|constants| format!("Method: what is not equal\n{constants}")));

        let sizes: Vec<usize> = workloads.iter().map(|workload| self.chosen(&workload.modes).len()).collect();
        parts.extend(lines(joined(self.setting().unwrap_or_default())));
        parts.extend(lines(self.footer(&sizes).into_iter().chain(self.hardware()).chain(self.hint())));
        parts.join("\n\n")
    }

    /// Returns the failures that modes do not survive, the number that qualify, and the promises that were broken.
    pub(super) fn opening(&self) -> String {
        let mut sentences = Vec::from_iter(self.no_survivor());
        sentences.extend(self.answer());
        sentences.extend(self.casualties());
        sentences.extend(self.stuck());
        sentences.push(format!("{}: {}", self.headline(), self.promises()));
        sentences.extend(self.modes.iter().filter(|mode| mode.failed > 0).map(|mode| mode.broke()));
        lines(sentences).unwrap_or_default()
    }

    /// Returns the tables of overloads and rollouts.
    pub(super) fn other_faults(&self) -> impl Iterator<Item = String> {
        self.overload_text().into_iter().chain(self.rollouts().map(|table| table.text(WIDTH)))
    }

    /// Says why modes do not qualify that are in no main table.
    pub(super) fn rejected_without_row(&self) -> Vec<String> {
        let modes = self.modes.iter().filter(|mode| !mode.has_row());
        let rejected = modes.map(|mode| (mode, self.objections(mode))).filter(|(_, why)| !why.is_empty());
        rejected.map(|(mode, why)| format!("{} {}", self.label(mode), distinct(why.into_iter()).join("; "))).collect()
    }

    /// Explains the spreads and the order of tables with these numbers of rows, and adds the notes of the scenario.
    fn footer(&self, sizes: &[usize]) -> Vec<String> {
        let has_spreads = self.seeds > 1 && self.modes.iter().any(|mode| !mode.situations.is_empty());
        let mut calm = self.modes.iter().filter_map(|mode| mode.situations.first());
        let moves = !self.scenario.regions.is_empty() && calm.any(|calm| distinct(calm.leaders.iter()).len() > 1);
        let leaders = if moves { "; their leaders differ" } else { "" };
        let spread = has_spreads.then(|| format!("Figures of all plans, with their spread as ± or a range{leaders}"));
        let is_ranked = !self.scenario.need.is_empty() && sizes.iter().any(|size| *size > 1);
        let notes = self.scenario.notes.iter().map(|note| visible(note));
        spread.into_iter().chain(is_ranked.then(|| ORDER.to_owned())).chain(notes).collect()
    }

    /// Says how to get a verdict, if a table has several modes and no guarantee is needed.
    pub(super) fn hint(&self) -> Option<String> {
        let can_rank = |workload: &Workload| workload.modes.len() > 1 && !workload.modes[0].situations.is_empty();
        let caveat = if self.sweep.is_some() { "The sweep ignores what the modes promise. " } else { "" };
        (self.scenario.need.is_empty() && self.workloads().iter().any(can_rank))
            .then(|| format!("{caveat}Add --need GUARANTEE to rank the modes that promise it"))
    }
}

/// Joins neighbouring texts that fit on one line.
pub(super) fn joined(texts: Vec<String>) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for text in texts {
        match lines.last_mut().filter(|line| line.chars().count() + 2 + text.chars().count() <= NARROW) {
            Some(line) => *line = format!("{}; {text}", line.trim_end_matches('.')),
            None => lines.push(text),
        }
    }
    lines
}

/// Wraps each text and puts it on a line of its own. Returns `None` without texts.
pub(super) fn lines(texts: impl IntoIterator<Item = String>) -> Option<String> {
    texts.into_iter().map(|text| paragraph(&text)).reduce(|above, text| format!("{above}\n{text}"))
}
