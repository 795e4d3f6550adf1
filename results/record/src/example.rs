//! Runs that show an anomaly which their mode allows. They get the page of a failure, and keep their own verdict.

use crate::{AnomalyRecord, RunRecord};

impl RunRecord {
    /// Makes this anomaly the subject of the run's page.
    pub fn make_example(&mut self, anomaly: AnomalyRecord) {
        let is_same = |other: &AnomalyRecord| other.breaks == anomaly.breaks && other.sentence == anomaly.sentence;
        let claimed = self.anomalies.iter().any(|other| other.claimed && is_same(other));

        self.anomalies.retain(|other| !is_same(other));
        self.anomalies.insert(0, AnomalyRecord { claimed, ..anomaly });
        self.marks.is_example = true;
    }

    /// The allowed anomaly that this run was kept for.
    pub fn example(&self) -> Option<&AnomalyRecord> {
        if self.marks.is_example { self.anomalies.first() } else { None }
    }

    /// The word that opens the result of this run.
    pub fn heading(&self) -> &'static str {
        if self.example().is_some() { "ALLOWED" } else { self.verdict.heading() }
    }
}
