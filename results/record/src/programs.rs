//! The facts that only runs of unchanged programs have.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Level};

use crate::coverage::Coverage;
use crate::names::common_name_in;
use crate::text::{anomaly_words, shortened};
use crate::{AnomalyRecord, RunRecord, VerdictWord, is_default};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProgramFacts {
    /// The time until all nodes and clients were ready.
    pub startup_ns: u64,
    /// True if a mistake of the system file or of the client ended the run.
    pub is_aborted: bool,
    pub waited: Waited,
    #[serde(rename = "exercise")]
    pub coverage: Coverage,
    pub excuses: Excuses,
    /// For each kind of anomaly that the mode allows, the position of its first example among the anomalies of the run.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed: BTreeMap<String, usize>,
    /// The files that nodes changed, and that their power losses could not reach.
    #[serde(skip_serializing_if = "is_default")]
    pub out_of_reach: BTreeSet<String>,
    /// A hash of the machine, the programs and their variables. Only runs in simulated time have one.
    #[serde(skip_serializing_if = "is_default")]
    pub environment: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub second_run: Option<SecondRun>,
    /// Present if `replay` or `shrink` has repeated a plan in real time.
    #[serde(skip_serializing_if = "is_default")]
    pub repetitions: Option<Repetitions>,
    /// Maelstrom's nodes know client 0 as the client with this number, and the next processes by the next numbers.
    #[serde(skip_serializing_if = "is_default")]
    pub first_client: Option<u64>,
}

/// The result of a run's waits. A run does not wait again for a condition that it has missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waited {
    /// The time by which the load was longer than planned.
    pub total_ms: u64,
    /// True if a wait for a leader reached its limit.
    pub missed_leader: bool,
    /// True if a wait for a successful write reached its limit.
    pub missed_service: bool,
}

/// The mishaps that have not failed a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excuses {
    /// The exits after which a server's policy has started it again.
    pub restarts: u64,
    /// The nodes that have refused their damaged files.
    pub refusals: u64,
    /// The crashes of child processes.
    pub child_crashes: u64,
    /// The threads that have died, by their message.
    pub dead_threads: BTreeMap<String, u64>,
    /// The failed starts of tests with `may_fail`, by their message.
    pub failed_starts: BTreeMap<String, u64>,
}

/// The result of running a simulated plan again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SecondRun {
    Same,
    /// The second run was ended after a quarter of its load, and was the same until then.
    SameBeginning,
    /// With the first difference.
    Differs(String),
}

impl SecondRun {
    /// The words for the part that has run.
    pub fn extent(&self) -> &'static str {
        if *self == SecondRun::SameBeginning { "the first quarter of a second run" } else { "a second run" }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repetitions {
    pub failed: u64,
    pub all: u64,
}

impl ProgramFacts {
    /// Adds these facts to a record, with the names of its allowed anomalies. Only the history tells a write skew from
    /// a lost update.
    pub fn record_in(mut self, record: &mut RunRecord, history: &History) {
        // In a failed run, an anomaly of a level that is not claimed may still follow from the broken claim.
        if !record.anomalies.iter().any(|anomaly| anomaly.claimed) {
            self.name_allowed(&mut record.anomalies, history);
        }
        record.programs = Some(Box::new(self));
    }

    /// Anomalies with a plain name come first, and hide those that have only a code.
    fn name_allowed(&mut self, anomalies: &mut [AnomalyRecord], history: &History) {
        anomalies
            .shared_sort_by_key(|anomaly| (anomaly.breaks != "writes-kept", plain_name(anomaly, history).is_none()));

        for (example, anomaly) in anomalies.iter().enumerate() {
            let name = match plain_name(anomaly, history) {
                Some(name) => name,
                None if example == 0 => anomaly_words(&anomaly.name),
                None => continue,
            };
            self.allowed.entry(name).or_insert(example);
        }
    }
}

fn plain_name(anomaly: &AnomalyRecord, history: &History) -> Option<String> {
    if let Some(name) = common_name_in(anomaly, history) {
        return Some(name.to_owned());
    }

    // The anomalies of sessions have the name of their guarantee.
    let prefix = if Level::from_name(&anomaly.name).is_some() { "violation of " } else { "" };
    anomaly.name.starts_with(char::is_lowercase).then(|| prefix.to_owned() + &anomaly_words(&anomaly.name))
}

impl RunRecord {
    /// True for a run of programs in real time, which does not repeat.
    pub fn is_real(&self) -> bool {
        self.has_programs() && self.environment().is_none()
    }

    pub fn has_programs(&self) -> bool {
        self.programs.is_some()
    }

    /// See [`ProgramFacts::environment`].
    pub fn environment(&self) -> Option<u64> {
        self.programs.as_ref()?.environment
    }

    pub fn second_run(&self) -> Option<&SecondRun> {
        self.programs.as_ref()?.second_run.as_ref()
    }

    /// The first difference of a second run.
    pub fn difference(&self) -> Option<&str> {
        if let SecondRun::Differs(difference) = self.second_run()? { Some(difference) } else { None }
    }

    /// Does nothing in the record of a run without programs.
    pub fn edit_programs(&mut self, edit: impl FnOnce(&mut ProgramFacts)) {
        if let Some(programs) = &mut self.programs {
            edit(programs);
        }
    }

    /// The mistake of the system file or of the client that ended a real run.
    pub fn abort_reason(&self) -> Option<&str> {
        if self.programs.as_ref()?.is_aborted { self.undecided.as_deref() } else { None }
    }

    /// True if such a mistake ended the run before it had shown a failure.
    pub fn is_void(&self) -> bool {
        self.abort_reason().is_some() && self.effect() != VerdictWord::Invalid
    }

    /// True if the run began a fault before such a mistake ended it. Other seeds may then get further.
    pub fn is_aborted_after_fault(&self) -> bool {
        self.abort_reason().is_some() && self.applied_faults.iter().any(|fault| fault.began.is_some())
    }

    /// For a real run whose plan was repeated, the result in words: `failed 4 of 5 times`.
    pub fn repetitions(&self) -> Option<String> {
        let Repetitions { failed, all } = self.programs.as_ref()?.repetitions?;
        Some(format!("failed {failed} of {all} times"))
    }

    /// An example of each kind of anomaly that the mode allows: its name in words, and a short description.
    pub fn allowed_anomalies(&self) -> impl Iterator<Item = (String, String)> {
        let allowed = self.programs.iter().flat_map(|programs| &programs.allowed);
        allowed
            .filter_map(|(name, example)| Some((name.clone(), shortened(&self.anomalies.get(*example)?.sentence, 500))))
    }

    /// The name of a process in the messages and logs of the nodes, if it has one.
    pub fn client_id(&self, process: u32) -> Option<String> {
        Some(format!("c{}", self.programs.as_ref()?.first_client?.saturating_add(process.into())))
    }
}
