//! The message diagram of a failure.

use serde::{Deserialize, Serialize};
use shakedown_checkers::History;

use crate::record::RunRecord;
use crate::trace::TraceLine;
use crate::traffic::Traffic;

/// The messages, syncs and events that led to a failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Diagram {}

impl Diagram {
    /// Returns `None` if the run did not fail.
    pub fn of(record: &RunRecord, history: &History, trace: &[TraceLine], traffic: &Traffic) -> Option<Diagram> {
        _ = (record, history, trace, traffic);
        None
    }

    /// The diagram as HTML.
    pub fn html(&self) -> String {
        String::new()
    }

    /// The diagram in at most twelve lines of 80 columns.
    pub fn lines(&self) -> Vec<String> {
        Vec::new()
    }
}
