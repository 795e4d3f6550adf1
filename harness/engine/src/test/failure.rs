//! The report of a test that did not pass, and the kind of its failure.

use std::fmt;
use std::path::{Path, PathBuf};

use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::run::ending::NO_RECOVERY;
use shakedown_simulator::run::runner::NO_SETUP;
use shakedown_simulator::simulation::host::Exit;

use super::service::NOT_SIMULATED;

/// A test that did not pass. It prints as the report, and its [`kind`](TestFailure::kind) tells a found bug from a
/// wrong setup.
#[derive(Clone, PartialEq, Eq)]
pub struct TestFailure {
    kind: FailureKind,
    report: String,
    seed: Option<u64>,
    directory: Option<PathBuf>,
}

/// The reason why a test did not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FailureKind {
    /// A run broke a claim or an invariant, a node or a client panicked, a node ended, or the service did not recover.
    Bug,
    /// The test can't work as it is written: a setting or a file is wrong, a call was refused as not
    /// simulated, or some clients never succeed even without faults.
    Setup,
    /// Two runs of one plan differ, so their verdicts mean nothing.
    Nondeterministic,
    /// No bug was found, but a claim, a rule or a kept failure was not judged, or a `sometimes` was never reached.
    Undecided,
}

impl TestFailure {
    /// The reason why the test did not pass.
    pub fn kind(&self) -> FailureKind {
        self.kind
    }

    /// The seed of the run that the report shows, if it shows one.
    pub fn seed(&self) -> Option<u64> {
        self.seed
    }

    /// The directory of that run, with its `plan.json` and `report.html`, if it was saved. After a reduction, it holds
    /// the minimal reproduction.
    pub fn directory(&self) -> Option<&Path> {
        self.directory.as_deref()
    }

    pub(super) fn new(kind: FailureKind, report: String) -> TestFailure {
        TestFailure { kind, report, seed: None, directory: None }
    }

    pub(super) fn setup(problem: impl fmt::Display) -> TestFailure {
        TestFailure::new(FailureKind::Setup, problem.to_string())
    }

    pub(super) fn with_seed(self, seed: u64) -> TestFailure {
        TestFailure { seed: Some(seed), ..self }
    }

    pub(super) fn with_report(self, report: String) -> TestFailure {
        TestFailure { report, ..self }
    }

    /// Adds the run that the report shows.
    pub(super) fn of(self, run: &RunRecord) -> TestFailure {
        TestFailure { seed: Some(run.seed), directory: run.directory.as_ref().map(PathBuf::from), ..self }
    }
}

impl FailureKind {
    /// Classifies a run that did not pass. `ever_answers` is true if an operation succeeded in any run of the service.
    pub(super) fn new(run: &RunRecord, ever_answers: bool) -> FailureKind {
        let broken = run.anomalies.iter().filter(|anomaly| anomaly.claimed);
        let names: Vec<&str> = broken.map(|anomaly| anomaly.name.as_str()).collect();

        // A wrong port, or a node that can't start, shows as one of these.
        let outages = [NO_SETUP, NO_RECOVERY, Exit::Failure.name(), Exit::Panic.name()];
        let is_unreachable = !ever_answers && names.iter().all(|name| outages.contains(name));

        if is_unreachable || names.contains(&NOT_SIMULATED) {
            FailureKind::Setup
        } else if run.verdict == VerdictWord::Invalid {
            FailureKind::Bug
        } else {
            FailureKind::Undecided
        }
    }
}

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.report)
    }
}

/// `unwrap` prints this, so it is the readable report.
impl fmt::Debug for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for TestFailure {}
