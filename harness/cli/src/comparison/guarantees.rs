//! The row of a mode in the matrix of guarantees: its promises from the [`table`], and the results of its runs.
//!
//! `examples.rs` decides the cells that are not promised.

pub(crate) mod table;

use shakedown_results::comparison::{ExampleRecord, GuaranteeRecord, ModeRecord};
use shakedown_results::{AnomalyRecord, ExplanationRecord, RunRecord, VerdictWord};
use shakedown_system::{ModeInfo, SystemInfo};

use table::{WRITES_KEPT, covers, implies, is_promised, names, summary};

/// The row of a mode after these runs of a campaign.
pub(crate) fn row<'a>(system: &SystemInfo, mode: &ModeInfo, runs: impl Iterator<Item = &'a RunRecord>) -> ModeRecord {
    let mut guarantees = Guarantees::new(system, Some(mode), true);
    let mut count = 0;
    for run in runs {
        guarantees.add(run);
        count += 1;
    }

    ModeRecord {
        system: system.name.clone(),
        mode: mode.name.clone(),
        summary: mode.summary.clone(),
        unless: table::conditions(mode),
        runs: count,
        guarantees: guarantees.finish(),
        ..ModeRecord::default()
    }
}

/// Adds those of these guarantees that are no column of the mode's system, but follow from its promises.
pub(crate) fn add_implied(record: &mut ModeRecord, mode: &ModeInfo, names: &[&str]) {
    if record.failed > 0 || record.guarantees.iter().all(|guarantee| !guarantee.claimed) {
        return;
    }

    for &name in names {
        if is_promised(mode, name) && record.guarantees.iter().all(|known| known.name != name) {
            let implied = GuaranteeRecord { name: name.to_owned(), claimed: true, foreign: true, ..Default::default() };
            record.guarantees.push(implied);
        }
    }
}

/// Counts a failed run from outside the measurement against a mode. The examples name the run, which the caller saves.
pub(crate) fn add_failure(mode: &mut ModeRecord, run: &RunRecord) {
    mode.runs += 1;
    mode.failed += 1;

    let mut row = Guarantees { promises: true, records: mode.guarantees.clone() };
    row.records.retain(|guarantee| guarantee.claimed);
    row.records.iter_mut().for_each(|guarantee| guarantee.example = None);
    row.add(run);

    for mut broken in row.records {
        let Some(example) = &mut broken.example else { continue };
        example.run = Some(run.run.clone());
        match mode.guarantees.iter_mut().find(|known| known.name == broken.name) {
            Some(known) => *known = broken,
            None => mode.guarantees.push(broken),
        }
    }
}

/// Finds an anomaly that breaks a guarantee. One that names the guarantee is preferred to one of a weaker level.
pub(crate) fn breach(record: &RunRecord, name: &str) -> Option<AnomalyRecord> {
    // A write counts as lost only if clients can tell: a node may lose it, and get it back from another.
    let counts = |anomaly: &&AnomalyRecord| name != WRITES_KEPT || !anomaly.operations.is_empty();
    let anomalies = || record.anomalies.iter().filter(counts);
    let found = anomalies().find(|anomaly| anomaly.breaks == name);
    let found = found.or_else(|| anomalies().find(|anomaly| covers(name, &anomaly.breaks)));
    found.cloned().or_else(|| {
        let out = record.ruled_out_by.iter().find(|out| covers(name, &out.level))?;
        Some(anomaly(&out.anomaly, &out.level, out.sentence.clone(), out.operations.clone()))
    })
}

/// Creates an anomaly that the mode permits.
pub(crate) fn anomaly(name: &str, breaks: &str, sentence: String, operations: Vec<u64>) -> AnomalyRecord {
    AnomalyRecord {
        name: name.to_owned(),
        breaks: breaks.to_owned(),
        claimed: false,
        operations,
        sources: Vec::new(),
        sentence,
        why: Vec::new(),
        at: None,
        explanation: ExplanationRecord::default(),
    }
}

/// Describes an anomaly of a run that is not saved yet.
pub(crate) fn example(record: &RunRecord, anomaly: &AnomalyRecord) -> ExampleRecord {
    // The last operation is usually the read that is wrong.
    let operation = anomaly.operations.iter().rfind(|operation| !anomaly.sources.contains(operation)).copied();
    let (anomaly, sentence) = (anomaly.name.clone(), anomaly.sentence.clone());
    ExampleRecord { seed: record.seed, anomaly, sentence, operation, run: None }
}

/// One row of the matrix of guarantees.
pub(crate) struct Guarantees {
    /// True if the mode claims anything under the faults of the comparison.
    promises: bool,
    records: Vec<GuaranteeRecord>,
}

impl Guarantees {
    pub(crate) fn new(system: &SystemInfo, mode: Option<&ModeInfo>, promises: bool) -> Guarantees {
        let record = |name: &str| GuaranteeRecord {
            name: name.to_owned(),
            summary: summary(system, name).to_owned(),
            claimed: promises && mode.is_some_and(|mode| is_promised(mode, name)),
            ..GuaranteeRecord::default()
        };
        Guarantees { promises, records: names(system).into_iter().map(record).collect() }
    }

    /// Counts the guarantees that held in this run and those that did not.
    pub(crate) fn add(&mut self, record: &RunRecord) {
        // A claim without a column, such as an invariant, gets one if it is broken. It explains why the mode failed.
        let has_column = |name: &str| self.records.iter().any(|known| known.name == name);
        let other = record.anomalies.iter().find(|anomaly| anomaly.claimed && !has_column(&anomaly.breaks));
        if let Some(other) = other.filter(|_| self.promises) {
            self.records.push(GuaranteeRecord { name: other.breaks.clone(), claimed: true, ..Default::default() });
        }
        let valid = record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Valid);
        let held: Vec<&String> = valid.map(|claim| &claim.claim).chain(&record.fingerprint).collect();
        for guarantee in &mut self.records {
            let failed = record.anomalies.iter().find(|anomaly| anomaly.claimed && anomaly.breaks == guarantee.name);
            match failed.cloned().or_else(|| breach(record, &guarantee.name)) {
                Some(anomaly) => guarantee.add_broken(example(record, &anomaly)),
                None => guarantee.held += usize::from(held.iter().any(|held| implies(held, &guarantee.name))),
            }
        }
    }

    /// Returns a record for each column.
    pub(crate) fn finish(self) -> Vec<GuaranteeRecord> {
        self.records
    }
}
