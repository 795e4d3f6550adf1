//! Runs one stored plan instead of the seeds: for the user, or for a parent process that checks determinism.

use std::env;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use shakedown_checkers::parallel;
use shakedown_results::VerdictWord;
use shakedown_results::store::directory;
use shakedown_simulator::plan::Plan;

use super::execution::{CALL, ErasedTest, KEEP, REPLAY, does_not_repeat};
use super::program::MAIN;
use super::{Summary, TestFailure};
use crate::campaign::determinism::{self, Recorded};
use crate::catalogue::JudgedRun;
use crate::failure::explain::investigate;
use crate::failure::kept::{KeptFile, fails_nearby};

/// The directory in which a child process leaves its run, for the parent to compare.
const OUT: &str = "SHAKEDOWN_OUT";

/// The result of comparing a replay with the run that is stored beside its plan.
enum Comparison {
    NotRecorded,
    Same,
    Differs(String),
}

impl Comparison {
    fn note(&self) -> String {
        match self {
            Comparison::NotRecorded => "there is no recorded run to compare with".to_owned(),
            Comparison::Same => "replayed: the same as the recorded run, event by event".to_owned(),
            Comparison::Differs(difference) => format!("replayed: DIFFERS from the recorded run: {difference}"),
        }
    }
}

impl ErasedTest<'_> {
    /// Runs the requested plan and compares it with the recorded run.
    pub(crate) fn replay(&self, path: &Path) -> Result<Summary, TestFailure> {
        let begun = Instant::now();
        let file = plan_file(path);
        if KeptFile::is_at(&file) {
            return self.replay_kept(&file);
        }

        let plan = self.read_plan(&file)?;
        if let Some(out) = env::var_os(OUT) {
            determinism::run_for_another(self.pairing, plan, Path::new(&out)).map_err(TestFailure::setup)?;
            // The parent process wants this run only, not the remaining tests.
            std::process::exit(0);
        }

        let mut judged = self.pairing.run(plan).map_err(TestFailure::setup)?;
        self.check_servers(&judged)?;

        let folder = file.parent().unwrap_or(Path::new("."));
        investigate(self.pairing, &mut judged, parallel::cores());
        judged.set_original(directory::read_explanation(folder).ok().flatten().and_then(|stored| stored.original));
        let comparison = self.compare_or_save(&mut judged, folder)?;

        if judged.record.verdict != VerdictWord::Valid {
            let report = format!("\n{}{}\n", self.block(&judged), comparison.note());
            return Err(TestFailure::new(self.kind_of(&judged.record), report).of(&judged.record));
        }
        if let Comparison::Differs(_) = comparison {
            self.confirm_fix(&judged)?;
        }
        Ok(Summary { runs: vec![judged.record], took: begun.elapsed() })
    }

    fn read_plan(&self, file: &Path) -> Result<Plan, TestFailure> {
        let plan = Plan::read(file).map_err(TestFailure::setup)?;
        if let Some(note) = plan.course_note() {
            _ = writeln!(io::stderr(), "note: {note}");
        }

        self.plans.servers.check_faults(&plan).map_err(TestFailure::setup)?;
        for difference in self.plans.servers.differences(&plan) {
            _ = writeln!(io::stderr(), "warning: {difference}, so the run may differ");
        }
        Ok(plan)
    }

    fn compare_or_save(&self, judged: &mut JudgedRun, folder: &Path) -> Result<Comparison, TestFailure> {
        if !judged.plan.is_recorded_in(folder) {
            let _root = directory::prepare(&self.out).map_err(TestFailure::setup)?;
            self.save(judged)?;
            return Ok(Comparison::NotRecorded);
        }

        let recorded = Recorded::read(folder).map_err(TestFailure::setup)?;
        judged.settle(folder, self.again(folder));
        Ok(recorded.differs_from(&Recorded::new(judged)).map_or(Comparison::Same, Comparison::Differs))
    }

    /// A fix changes the run. If two runs of the new code differ as well, the verdict means nothing.
    fn confirm_fix(&self, passed: &JudgedRun) -> Result<(), TestFailure> {
        let again = self.pairing.run(passed.plan.clone()).map_err(TestFailure::setup)?;
        if let Some(difference) = Recorded::new(passed).differs_from(&Recorded::new(&again)) {
            return Err(does_not_repeat(passed.record.seed, &difference));
        }

        let note = "every guarantee holds now, in a run that differs from the recorded one";
        _ = writeln!(io::stderr(), "replayed: {note}. Without {REPLAY}, the test tries all seeds");

        if passed.record.is_reduced()
            && fails_nearby(self.pairing, &passed.plan, 1).is_some_and(|run| !run.record.marks.is_accepted)
        {
            _ = writeln!(io::stderr(), "warning: the plan STILL FAILS with another timing. {KEEP} makes it a test");
        }
        Ok(())
    }

    /// Checks that a seed gives the same run in another process.
    pub(crate) fn diagnose(&self, seed: u64) -> Result<(), TestFailure> {
        let plan = self.pairing.draw(&self.scenario, seed).map_err(TestFailure::setup)?;
        let elsewhere = |plan: &Path, out: &Path| {
            let mut command = Command::new(env::current_exe()?);
            command.env(REPLAY, plan).env(OUT, out).env(CALL, self.call.to_string());
            if self.name == MAIN {
                command.args(env::args_os().skip(1));
            } else {
                command.args([&self.name, "--exact", "--include-ignored"]);
            }
            Ok(command)
        };

        match determinism::diagnose(self.pairing, plan, elsewhere).map_err(TestFailure::setup)?.differs {
            None => Ok(()),
            Some(differs) => Err(does_not_repeat(seed, &differs)),
        }
    }

    /// Replaces `latest` with the last run that this test has saved.
    pub(crate) fn run_named(&self, typed: &Path) -> PathBuf {
        match directory::newest(&self.out) {
            Some(newest) if typed == directory::LATEST && !typed.exists() => newest,
            _ => typed.to_owned(),
        }
    }
}

pub(crate) fn plan_file(run: &Path) -> PathBuf {
    if run.is_dir() { run.join("plan.json") } else { run.to_owned() }
}
