//! The kept failures of a test: finds them, runs them before its seeds, and adds one.

use std::cell::OnceCell;
use std::env;
use std::io::{self, Write as _};
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;
use std::time::Instant;

use shakedown_results::record::kept::{KeptResult, KeptStatus};
use shakedown_results::store::directory;
use shakedown_results::store::journal::JUNIT;
use shakedown_results::{RunRecord, VerdictWord};

use super::execution::ErasedTest;
use super::program::{MAIN, name_of_program, target_of, test_program};
use super::replay::plan_file;
use super::{FailureKind, Summary, TestFailure};
use crate::campaign::Job;
use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::kept::{FOLDER, Keeper, KeptError, KeptFile, TestName};
use crate::reproduce::Effort;

/// With `SHAKEDOWN_KEEP`: the reason why the failure is accepted.
const ACCEPT: &str = "SHAKEDOWN_ACCEPT";

/// The files that concern one test.
#[derive(Default)]
pub(crate) struct Regressions {
    pub files: Vec<KeptFile>,
    /// Files that no test can run. Every test reports them.
    unfit: Vec<KeptResult>,
}

impl Regressions {
    pub(crate) fn read(name: &str, call: u32) -> Regressions {
        let program = name_of_program();
        let mut found = Regressions::default();

        for file in KeptFile::read_all(Path::new(FOLDER)) {
            let file = match file {
                Ok(file) => file,
                Err(error) => {
                    found.unfit.push(error.into());
                    continue;
                }
            };
            let Some(test) = &file.failure.test else { continue };

            let has_moved = test.is_integration && target_of(&test.program).is_empty();
            if (test.program == program || has_moved) && test.name == name && test.call == call {
                found.files.push(file);
            } else if (test.program == program || has_moved) && name != MAIN && is_gone(&test.name) {
                let problem =
                    format!("`{}` has no test `{}`. Correct these names in the file", test.program, test.name);
                found.unfit.push(KeptError::new(&file.path, problem).into());
            }
        }
        found
    }

    /// Leaves out the files whose acceptance has lapsed.
    pub(crate) fn in_force(&self, pairing: &dyn Pairing) -> Regressions {
        let files = self.files.iter().filter(|file| !file.has_lapsed(pairing)).cloned().collect();
        Regressions { files, unfit: Vec::new() }
    }

    pub(crate) fn check_rates(&self, test: &ErasedTest<'_>, summary: &Summary) -> Result<(), TestFailure> {
        let runs = || summary.runs.iter().map(|run| (run, 1));
        for note in self.files.iter().filter_map(|file| file.unchecked_rates(runs())) {
            _ = writeln!(io::stderr(), "{}: {note}", test.name);
        }

        let jump = self.files.iter().find_map(|file| file.jump(runs()));
        match jump.zip(summary.runs.iter().find(|run| run.marks.is_accepted)) {
            Some((jump, run)) => Err(TestFailure::new(test.kind_of(run), jump.line()).of(run)),
            None => Ok(()),
        }
    }
}

/// True if this program lists its tests, and this one is not among them.
fn is_gone(test: &str) -> bool {
    static TESTS: LazyLock<Vec<String>> = LazyLock::new(|| listed_tests().unwrap_or_default());
    !TESTS.is_empty() && TESTS.iter().all(|known| known != test)
}

fn listed_tests() -> Option<Vec<String>> {
    let program = test_program()?;
    // A program with a harness of its own may ignore the flag, and run its tests.
    if env::args_os().any(|argument| argument == "--list") {
        return None;
    }

    let list =
        String::from_utf8(Command::new(program).args(["--list", "--format", "terse"]).output().ok()?.stdout).ok()?;
    Some(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}

impl ErasedTest<'_> {
    /// Runs all kept failures, and writes their results as JUnit.
    #[expect(clippy::print_stdout, reason = "the output of a test is its own")]
    pub(crate) fn run_kept(&self, regressions: &Regressions) -> Result<(), TestFailure> {
        if regressions.files.is_empty() && regressions.unfit.is_empty() {
            return Ok(());
        }

        let _root = directory::prepare(&self.out).map_err(TestFailure::setup)?;
        let first_failing = OnceCell::new();
        let mut results = regressions.unfit.clone();
        results.extend(regressions.files.iter().map(|file| self.run_file(file, &first_failing)));

        let report = if self.call == 1 { JUNIT.to_owned() } else { format!("{}-{JUNIT}", self.call) };
        directory::write_beside(&self.out, &report, &shakedown_results::kept_junit(&self.name, &results))
            .map_err(TestFailure::setup)?;

        let mut failures = Vec::new();
        for result in &results {
            match result.status {
                _ if result.verdict() != VerdictWord::Valid => failures.push(result.text()),
                KeptStatus::Passed => println!("{}", result.line()),
                // `cargo test` hides what a passing test prints with the macros.
                _ => _ = writeln!(io::stderr(), "{}: {}", self.name, result.line()),
            }
        }
        if failures.is_empty() {
            return Ok(());
        }

        let report = failures.join("\n");
        Err(match first_failing.get() {
            Some(run) => TestFailure::new(self.kind_of(run), report).of(run),
            None if regressions.unfit.is_empty() => TestFailure::new(FailureKind::Undecided, report),
            None => TestFailure::setup(report),
        })
    }

    /// Runs one kept failure instead of the seeds.
    pub(crate) fn replay_kept(&self, file: &Path) -> Result<Summary, TestFailure> {
        let begun = Instant::now();
        self.run_kept(&Regressions {
            files: vec![KeptFile::read(file).map_err(TestFailure::setup)?],
            unfit: Vec::new(),
        })?;
        Ok(Summary { runs: Vec::new(), took: begun.elapsed() })
    }

    fn run_file(&self, file: &KeptFile, first_failing: &OnceCell<RunRecord>) -> KeptResult {
        // Parallel runs may disturb each other through a `static`, and only the seeds check for that.
        let effort = Effort { threads: 1, ..self.effort() };
        file.run(self.pairing, effort, &|run: &mut JudgedRun| {
            let unsaved = self.save(run).err().map(|error| format!("  not saved: {error}\n"));
            first_failing.get_or_init(|| run.record.clone());
            self.block(run) + &unsaved.unwrap_or_default()
        })
    }

    /// Keeps the failure of a stored run instead of running the seeds.
    pub(crate) fn keep(&self, run: &Path, seeds: Range<u64>) -> Result<Summary, TestFailure> {
        let begun = Instant::now();
        let ordinary: Vec<Job<'_>> = seeds.map(|seed| self.job(seed)).collect();
        let keeper = Keeper { pairing: self.pairing, ordinary: &ordinary, effort: self.effort() };

        let program = name_of_program();
        let test = TestName {
            is_integration: !target_of(&program).is_empty(),
            program,
            name: self.name.clone(),
            call: self.call,
        };
        let reason = env::var(ACCEPT).ok();
        let file = keeper.keep_for(Some(test), &plan_file(run), Path::new(FOLDER), reason.as_deref());

        _ = writeln!(io::stderr(), "{}", file.map_err(TestFailure::setup)?.receipt().join("\n"));
        Ok(Summary { runs: Vec::new(), took: begun.elapsed() })
    }
}
