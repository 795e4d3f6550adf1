//! Decides whether two runs fail in the same way.

use std::fmt;

use serde::{Deserialize, Serialize};
use shakedown_results::AnomalyRecord;

use crate::catalogue::JudgedRun;

/// The failure that another plan must reproduce.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    first: Symptom,
    /// A violation that clients observed, if `first` is a failure inside the system.
    harm: Option<Symptom>,
}

/// The parts of an anomaly that stay the same in smaller plans.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Symptom {
    pub breaks: String,
    /// The name of a failure inside the system. `None` for violations that clients observed, whose anomaly may change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The reason for a panic or an exit. Different panics have the same anomaly name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl Symptom {
    fn new(anomaly: &AnomalyRecord, run: &JudgedRun) -> Symptom {
        let name = anomaly.operations.is_empty().then(|| anomaly.name.clone());
        Symptom {
            breaks: anomaly.breaks.clone(),
            name,
            reason: run.execution.exit(anomaly).map(|exit| exit.reason.clone()),
        }
    }

    /// Also tells a stale read from a lost write, and the exits of programs from each other.
    pub(crate) fn exact(anomaly: &AnomalyRecord, run: &JudgedRun) -> Symptom {
        let Symptom { breaks, reason, .. } = Symptom::new(anomaly, run);
        let reason = reason.or_else(|| run.execution.programs.reasons.get(&anomaly.sentence).cloned());
        Symptom { breaks, name: Some(anomaly.name.clone()), reason }
    }

    /// Earlier releases stored no reasons for programs.
    pub(crate) fn covers(&self, other: &Symptom) -> bool {
        self.breaks == other.breaks && self.name == other.name && (self.reason.is_none() || self.reason == other.reason)
    }

    pub(crate) fn all_of(run: &JudgedRun) -> impl Iterator<Item = Symptom> {
        claimed(run).map(|anomaly| Symptom::exact(anomaly, run))
    }

    /// The anomaly with this symptom. A broken invariant never matches a violation that clients observed, even if both
    /// break the same claim.
    fn shown_by<'r>(&self, run: &'r JudgedRun) -> Option<&'r AnomalyRecord> {
        claimed(run).find(|anomaly| Symptom::new(anomaly, run) == *self)
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.breaks)?;
        let name = self.name.iter().filter(|name| **name != self.breaks);
        name.chain(&self.reason).try_for_each(|detail| write!(f, ": {detail}"))
    }
}

fn claimed(run: &JudgedRun) -> impl Iterator<Item = &AnomalyRecord> {
    run.record.anomalies.iter().filter(|anomaly| anomaly.claimed)
}

/// True if a process panics or exits in the smaller run, but none does in the larger one. The report would lead with that
/// exit, which the reduction itself has caused.
fn adds_exit(smaller: &JudgedRun, larger: &JudgedRun) -> bool {
    let has_exit = |run: &JudgedRun| claimed(run).any(|anomaly| run.execution.exit(anomaly).is_some());
    has_exit(smaller) && !has_exit(larger)
}

/// True if the larger run stays overloaded, but the smaller one only recovers late. Less load does that to any overload.
fn ends_overload(smaller: &JudgedRun, larger: &JudgedRun) -> bool {
    let stays_overloaded = |run: &JudgedRun| claimed(run).any(|anomaly| anomaly.name == "metastable-failure");
    stays_overloaded(larger) && !stays_overloaded(smaller)
}

impl Failure {
    /// The most significant anomaly of a run.
    pub fn from_run(run: &JudgedRun) -> Option<Failure> {
        Some(Failure { first: Symptom::new(claimed(run).next()?, run), harm: None })
    }

    /// Like [`Failure::from_run`], together with the first violation that clients observed.
    pub fn with_harm(run: &JudgedRun) -> Option<Failure> {
        let Failure { first, .. } = Failure::from_run(run)?;
        let harm = claimed(run).find(|anomaly| !anomaly.operations.is_empty()).map(|harm| Symptom::new(harm, run));
        Some(Failure { harm: harm.filter(|harm| *harm != first), first })
    }

    /// The failure inside the system alone, if clients observed another one.
    pub(super) fn without_harm(&self) -> Option<Failure> {
        self.harm.as_ref().map(|_| Failure { harm: None, ..self.clone() })
    }

    /// True if each run with this failure has the other one too.
    pub(super) fn includes(&self, other: &Failure) -> bool {
        other.symptoms().all(|symptom| self.symptoms().any(|own| own == symptom))
    }

    fn symptoms(&self) -> impl Iterator<Item = &Symptom> {
        [&self.first].into_iter().chain(&self.harm)
    }

    pub fn is_in(&self, run: &JudgedRun) -> bool {
        self.symptoms().all(|symptom| symptom.shown_by(run).is_some())
    }

    /// True if the smaller run can stand for the larger one.
    pub(crate) fn is_kept_by(&self, smaller: &JudgedRun, larger: &JudgedRun) -> bool {
        self.is_in(smaller) && !adds_exit(smaller, larger) && !ends_overload(smaller, larger)
    }

    pub fn shown_by<'r>(&self, run: &'r JudgedRun) -> Option<&'r AnomalyRecord> {
        self.first.shown_by(run)
    }

    /// The part of the failure that operations prove.
    pub(crate) fn harm_in<'r>(&self, run: &'r JudgedRun) -> Option<&'r AnomalyRecord> {
        self.symptoms().find(|symptom| symptom.name.is_none())?.shown_by(run)
    }

    /// The time by which all parts of the failure have occurred.
    pub(crate) fn complete_at(&self, run: &JudgedRun) -> Option<u64> {
        self.symptoms().try_fold(0, |latest, symptom| Some(symptom.shown_by(run)?.at?.max(latest)))
    }
}
