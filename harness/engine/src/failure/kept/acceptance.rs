//! Known failures that do not fail a campaign or a test.

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::VerdictWord;

use super::KeptFile;
use crate::failure::shrink::Symptom;
use crate::plan::Plan;
use crate::run::catalogue::{Adapter, JudgedRun, Pairing};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    pub reason: String,
    /// A run is accepted only if it has no other anomaly.
    pub(super) anomalies: Vec<Symptom>,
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
            let Plan { system, mode, defect, .. } = &failure.plan;
            (system, mode, defect) == (&plan.system, &plan.mode, &plan.defect)
                && failure.accepted.as_ref().is_some_and(|accepted| accepted.anomalies.contains(symptom))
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
            run.record.set_accepted(true);
        }
        run
    }
}
