//! The conditions under which modes promise nothing, as footnotes of a table.

use super::{MeasuredMode, ModeRecord, distinct};
use crate::text::visible;

/// The distinct conditions of the modes in a table.
pub(super) struct Conditions(Vec<String>);

impl ModeRecord {
    pub(super) fn promises_any(&self) -> bool {
        self.guarantees.iter().any(|guarantee| guarantee.claimed)
    }

    /// Example: `unless power fails`.
    pub(super) fn condition(&self) -> Option<String> {
        (self.promises_any() && !self.unless.is_empty())
            .then(|| format!("unless {}", visible(&self.unless.join(" or "))))
    }
}

impl Conditions {
    pub(crate) fn new<'a>(modes: impl IntoIterator<Item = &'a ModeRecord>) -> Conditions {
        Conditions(distinct(modes.into_iter().filter_map(ModeRecord::condition)))
    }

    /// Returns the strongest guarantee that a mode promises, with the mark of its condition: `linearizable¹`.
    pub(crate) fn promise(&self, mode: &MeasuredMode) -> String {
        if mode.failed > 0 {
            return "BROKEN".to_owned();
        }
        visible(mode.promise()).chars().chain(self.mark(mode)).collect()
    }

    /// Returns the mark of a mode's condition, if it has one.
    fn mark(&self, mode: &ModeRecord) -> Option<char> {
        let condition = mode.condition()?;
        self.0.iter().position(|known| *known == condition).map(mark)
    }

    /// Returns each mark with its explanation: `¹ unless power fails`.
    pub(crate) fn footnotes(&self) -> impl Iterator<Item = String> {
        self.0.iter().enumerate().map(|(at, words)| format!("{} {words}", mark(at)))
    }
}

fn mark(at: usize) -> char {
    "¹²³⁴⁵⁶⁷⁸⁹".chars().nth(at).unwrap_or('*')
}
