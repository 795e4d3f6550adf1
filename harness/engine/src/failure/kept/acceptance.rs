//! Known failures that do not fail a campaign or a test. Another bug can show the same anomalies, so an acceptance ends
//! when its own failure is gone, or when far more runs fail than at first.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::record::kept::{KeptResult, KeptStatus};
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::plan::{Plan, SystemPlan};

use super::KeptFile;
use super::rate::Rate;
use super::trial::{repeats, result};
use crate::catalogue::{Adapter, JudgedRun, Pairing};
use crate::failure::shrink::Symptom;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    pub reason: String,
    /// A run is accepted only if it has no other anomaly.
    pub(super) anomalies: Vec<Symptom>,
    /// The ordinary runs that failed in this way at the time of the acceptance, by [`setup`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) rates: BTreeMap<String, Rate>,
}

impl Acceptance {
    fn covers(&self, symptom: &Symptom) -> bool {
        self.anomalies.iter().any(|listed| listed.covers(symptom))
    }

    /// True if it covers a failure of this run only because it lacks its reason.
    pub(super) fn is_too_wide_for(&self, run: &JudgedRun) -> bool {
        Symptom::all_of(run).any(|symptom| self.covers(&symptom) && !self.anomalies.contains(&symptom))
    }

    /// True if the run leads with a listed anomaly. A tally knows no more of all its runs.
    fn counts(&self, run: &RunRecord) -> bool {
        let (VerdictWord::Invalid, Some(first)) = (run.verdict, run.anomalies.first()) else { return false };
        self.anomalies.iter().any(|listed| listed.breaks == first.breaks && listed.name.as_ref() == Some(&first.name))
    }

    /// Counts the runs of the plan's mode. Each run comes with the number of runs that it stands for.
    pub(super) fn rates_in<'r>(
        &self,
        plan: &Plan,
        runs: impl Iterator<Item = (&'r RunRecord, usize)>,
    ) -> BTreeMap<String, Rate> {
        let mut rates: BTreeMap<String, Rate> = BTreeMap::new();
        for (run, count) in runs.filter(|(run, _)| plan.system.is_that_of(run)) {
            rates.entry(setup(run)).or_default().add(self.counts(run), count);
        }
        rates
    }
}

/// The workload and the options, such as `kv-partition`. A record has its options only at the end of its name.
fn setup(RunRecord { run, workload, seed, defect, .. }: &RunRecord) -> String {
    let defect = defect.as_ref().map(|defect| format!("-{defect}")).unwrap_or_default();
    let options = run.split_once(&format!("-{workload}-{seed}{defect}")).map_or("", |(_, options)| options);
    format!("{workload}{options}")
}

impl KeptFile {
    /// True if the failure is accepted, but none of its runs has it any more. Runs in real time may pass by chance,
    /// and a migrated plan because its course has changed.
    pub fn has_lapsed(&self, pairing: &dyn Pairing) -> bool {
        let Some(accepted) = &self.failure.accepted else { return false };
        if !self.failure.plan.course_changes.is_empty() || self.failure.plans().any(|plan| plan.validate().is_err()) {
            return false;
        }

        let has_it = |run: JudgedRun| Symptom::all_of(&run).any(|symptom| accepted.covers(&symptom));

        // A variant can meet another bug, and only a rate would reveal that.
        let mut plans = self.failure.variants(pairing).filter(|(nth, _)| *nth == 0 || !accepted.rates.is_empty());
        plans.all(|(_, plan)| repeats(pairing, &plan) && !pairing.run(plan.sealed()).is_ok_and(has_it))
    }

    /// Returns a note if runs have the accepted anomalies, but no rate to be compared with.
    pub fn unchecked_rates<'r>(&self, runs: impl Iterator<Item = (&'r RunRecord, usize)>) -> Option<String> {
        let accepted = self.failure.accepted.as_ref()?;
        let mut rates = accepted.rates_in(&self.failure.plan, runs);
        rates.retain(|setup, now| now.has_failures() && !accepted.rates.contains_key(setup));
        if rates.is_empty() {
            return None;
        }

        let found: Vec<String> = rates.iter().map(|(setup, now)| format!("{now} of {setup}")).collect();
        Some(format!(
            "note: {} accepts {}, but has no `rates` for them, so a new bug with the same anomaly would go unnoticed",
            self.path.display(),
            found.join(" and ")
        ))
    }

    /// Returns a failure if the accepted anomalies have become far more frequent.
    pub fn jump<'r>(&self, runs: impl Iterator<Item = (&'r RunRecord, usize)>) -> Option<KeptResult> {
        let accepted = self.failure.accepted.as_ref()?;
        accepted.rates_in(&self.failure.plan, runs).into_iter().find_map(|(setup, now)| {
            let before = accepted.rates.get(&setup).filter(|before| now.is_far_above(**before))?;
            let advice = "That may be a new bug. If it is not, correct `rates` in the file";
            let sentence = format!("was accepted at {before} of {setup}, but now {now} fail in this way. {advice}");
            Some(result(&self.path, KeptStatus::Failed, sentence))
        })
    }
}

/// A pairing that marks the runs whose failures are all accepted. Other failing runs lead with what is new in them.
pub struct Accepting<'a> {
    base: &'a dyn Pairing,
    files: &'a [KeptFile],
}

impl<'a> Accepting<'a> {
    pub fn new(base: &'a dyn Pairing, files: &'a [KeptFile]) -> Accepting<'a> {
        Accepting { base, files }
    }

    fn accepts(&self, symptom: &Symptom, plan: &Plan) -> bool {
        self.files.iter().any(|KeptFile { failure, .. }| {
            let SystemPlan { name, mode, defect, .. } = &failure.plan.system;
            (name, mode, defect) == (&plan.system.name, &plan.system.mode, &plan.system.defect)
                && failure.accepted.as_ref().is_some_and(|accepted| accepted.covers(symptom))
        })
    }
}

impl Adapter for Accepting<'_> {
    fn base(&self) -> &dyn Pairing {
        self.base
    }

    fn review(&self, mut run: JudgedRun) -> JudgedRun {
        let known: Vec<bool> = Symptom::all_of(&run).map(|symptom| self.accepts(&symptom, &run.plan)).collect();
        if run.record.verdict != VerdictWord::Invalid || !known.contains(&true) {
            return run;
        }

        if known.contains(&false) {
            let mut anomalies = run.record.anomalies.clone();
            anomalies.shared_sort_by_key(|one| (!one.claimed, self.accepts(&Symptom::exact(one, &run), &run.plan)));
            run.record.anomalies = anomalies;
        } else {
            run.record.marks.is_accepted = true;
        }
        run
    }
}
