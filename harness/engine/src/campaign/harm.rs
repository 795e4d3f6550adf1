//! A wrong step of a built-in system fails a run long before clients see harm. A run with both tells more, so campaigns
//! prefer it.

use shakedown_results::RunRecord;

/// The runs for which a campaign continues after its last wanted failure, if no client has seen harm yet.
pub(super) const FURTHER_RUNS: usize = 20;

pub(crate) fn has_harm(record: &RunRecord) -> bool {
    record.anomalies.iter().any(|anomaly| anomaly.claimed && !anomaly.operations.is_empty())
}

pub(crate) fn is_harmless_step(record: &RunRecord) -> bool {
    record.figures.contains_key("broken-lemma") && record.recovered && !has_harm(record)
}

/// True if clients saw no harm in this run, but in another one that breaks the same lemma.
pub fn is_superseded(record: &RunRecord, all: &[RunRecord]) -> bool {
    let (true, Some(first)) = (is_harmless_step(record), record.anomalies.first()) else { return false };
    all.iter().any(|other| {
        (&other.system, &other.mode, &other.defect) == (&record.system, &record.mode, &record.defect)
            && other.effect() == record.effect()
            && has_harm(other)
            && other.anomalies.iter().any(|anomaly| anomaly.name == first.name)
    })
}
