//! The first screen of a failure: its moments, and the picture that repeats them.

use super::analysis::Analysis;
use crate::explain::cause::capitalised;
use crate::explain::diagram::{Listing, Outline, Picture};
use crate::text::visible;

/// A longer symptom, or one of several lines, stands only in its moment.
const SHORT_SYMPTOM: usize = 160;

pub(crate) struct FirstScreen {
    /// Example: `Stale read`.
    pub title: String,
    pub symptom: Option<String>,
    pub outline: Outline,
    pub picture: Picture,
    pub listings: Vec<Listing>,
    /// Proven facts that belong to no single moment.
    pub remarks: Vec<String>,
    /// The sentences on the reduction and on other timings.
    pub extent: Vec<String>,
}

impl FirstScreen {
    /// Returns `None` if the run didn't fail, and for a history file.
    pub(crate) fn from_analysis(analysis: &Analysis<'_>) -> Option<FirstScreen> {
        let explanation = analysis.explanation?;
        let record = analysis.page.record;
        let outline = explanation.outline(record, Some((analysis.page.history, analysis.page.trace)))?;

        let symptom = &explanation.cause.symptom;
        let is_long = symptom.chars().count() > SHORT_SYMPTOM || symptom.contains('\n');
        let is_repeated = outline.states_failure() && is_long;

        let mut extent = Vec::from_iter(outline.left_out().map(|left_out| format!("Not shown: {left_out}")));
        match (record.needs(), &record.shrunk) {
            (Some(needs), Some(shrunk)) if shrunk.is_minimal => extent.push(format!("Shrunk to {needs}")),
            (Some(needs), _) => extent.push(format!("Shrunk to {needs}; fewer may be enough")),
            (None, _) => {}
        }
        extent.extend(explanation.steadiness().map(|words| capitalised(&words)));

        Some(FirstScreen {
            title: visible(&explanation.cause.title),
            symptom: (!is_repeated).then(|| visible(symptom)),
            picture: Picture::new(&outline),
            listings: explanation.listings(),
            remarks: explanation.remarks(record, &outline),
            extent,
            outline,
        })
    }
}
