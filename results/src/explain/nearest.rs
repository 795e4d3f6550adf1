//! The nearest run that passes: its change of the plan, and the steps that have other values in it.

use crate::explain::cause::{capitalised, tested};
use crate::explain::explanation::{Action, Change, Explanation};
use crate::record::RunRecord;
use crate::text::{clipped, seconds, shortened};

pub(crate) struct Nearest {
    /// Example: `Without the kill (n2, 0.300..0.310 s)`.
    pub change: String,
    pub differences: Vec<Divergence>,
}

/// The next actions of one node in both runs.
pub(crate) struct Divergence {
    pub node: String,
    pub failing: Vec<Row>,
    pub passing: Vec<Row>,
}

impl Divergence {
    /// Both runs, each with its CSS class and its label.
    pub(crate) fn sides(&self) -> [(&str, &str, &[Row]); 2] {
        [("invalid", "fails", &self.failing), ("valid", "passes", &self.passing)]
    }
}

pub(crate) struct Row {
    /// In seconds.
    pub time: String,
    pub words: String,
}

impl Nearest {
    pub(crate) fn new(record: &RunRecord, explanation: &Explanation) -> Option<Nearest> {
        let nearest = explanation.nearest.as_ref().filter(|nearest| !nearest.differences.is_empty())?;
        let is_of_fault = !matches!(nearest.change, Change::Retimed { .. } | Change::WithoutOperation { .. });
        if is_of_fault && explanation.timings.is_some_and(|control| !control.can_show_causes()) {
            return None;
        }

        let row = |action: &Action| Row { time: seconds(action.at), words: shortened(&action.words, 120) };
        let differences = nearest.differences.iter().map(|difference| Divergence {
            node: clipped(&difference.node, 40),
            failing: difference.failing.iter().map(row).collect(),
            passing: difference.passing.iter().map(row).collect(),
        });
        Some(Nearest {
            change: capitalised(&tested::change(record, &nearest.change)),
            differences: differences.collect(),
        })
    }
}
