//! A study together with the sections that its modes appear in, which follow from the designs of their systems. A
//! stored study has no field for them, so this module also derives them from its figures.

use std::ops::Deref;

use super::{MeasuredMode, ModeRecord, Study};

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
}

/// A study that is ready to be shown.
pub struct Report<'a> {
    study: &'a Study,
    sections: Vec<Vec<Section>>,
}

impl<'a> Report<'a> {
    /// Creates a report with the sections of each mode, in the order of the modes.
    pub fn new(study: &'a Study, sections: Vec<Vec<Section>>) -> Report<'a> {
        assert_eq!(sections.len(), study.modes.len(), "each mode has its sections");
        Report { study, sections }
    }

    fn of_stored(study: &'a Study) -> Report<'a> {
        Report::new(study, study.modes.iter().map(|mode| mode.stored_sections()).collect())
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

impl Study {
    /// Renders the HTML page. The runs' reports are linked as `RUN/report.html`.
    pub fn page(&self) -> String {
        Report::of_stored(self).page()
    }

    /// Returns the answer in 80 columns, on about one screen. Of many modes, it shows the most important ones.
    pub fn summary(&self) -> String {
        Report::of_stored(self).summary()
    }

    /// Returns every mode and figure as terminal text.
    pub fn text(&self) -> String {
        Report::of_stored(self).text()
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

    fn stored_sections(&self) -> Vec<Section> {
        let signs = [
            (Section::Holders, self.has_lock()),
            (Section::Failovers, self.fails_over()),
            (Section::Conflicts, self.figures.contains_key("conflicts")),
            (Section::Clocks, self.figures.contains_key("pairs-effect-first")),
            (Section::Agreement, self.figures.contains_key("leaders") && !self.fails_over()),
        ];
        signs.into_iter().filter_map(|(section, applies)| applies.then_some(section)).collect()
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
        assert!(study.text().contains("Conflicts"));
    }
}
