//! Runs the seeds of a test, replays one of its runs, and reports failures with the command that repeats them.

use std::env;
use std::fmt;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use shakedown_checkers::{Outcome, parallel};
use shakedown_results::{RunRecord, VerdictWord, directory};

use crate::campaign::determinism::{self, Recorded};
use crate::campaign::{Campaign, Job};
use crate::failure::explain::investigate;
use crate::failure::kept::{KeptFile, fails_nearby};
use crate::failure::shrink::shrink;
use crate::plan::Plan;
use crate::plan::spec::RunSpec;
use crate::run::catalogue::{JudgedRun, Pairing};
use crate::run::reproduce::Effort;
use crate::search::Scenario;
use crate::simulation::host::real_resources;
use crate::stand_ins::STUCK;
use shakedown_history::internal::quoted;

use super::plans::Plans;
use super::progress::{Progress, with_note_if_slow};
use super::{Summary, TestFailure};

/// A run's directory, or a `plan.json`: runs this plan instead of the test's seeds.
pub const REPLAY: &str = shakedown_results::replay::REPLAY_VARIABLE;
/// The same, to keep the failure of that plan as a test.
pub const KEEP: &str = shakedown_results::replay::KEEP_VARIABLE;
/// Selects the test to replay, from 1, when one function runs several.
pub const CALL: &str = "SHAKEDOWN_CALL";
/// The directory in which a child process leaves its run, for the parent to compare.
const OUT: &str = "SHAKEDOWN_OUT";

/// Number of smaller plans to try before a failure is reported.
const SMALLER_PLANS: usize = 1_500;
/// The same limit under an open load. The load itself causes the failure, so few of its thousands of requests can be
/// removed.
const SMALLER_PLANS_UNDER_LOAD: usize = 20;

/// A [`Test`] with its types erased.
#[derive(Clone)]
pub struct ErasedTest<'a> {
    pub pairing: &'a dyn Pairing,
    pub plans: &'a Plans<'a>,
    pub scenario: Scenario,
    pub out: PathBuf,
    pub name: String,
    pub call: u32,
    pub verify_determinism: bool,
    /// Makes the pairing start each run only when no other one executes.
    pub is_alone: &'a AtomicBool,
}

/// The reason why a test did not pass.
enum Stop {
    Failed(TestFailure),
    /// Two runs of this seed differ in this way.
    Differs(u64, String),
    /// The seeds have to run again in the mild simulation.
    FellBack,
}

impl From<TestFailure> for Stop {
    fn from(failure: TestFailure) -> Stop {
        Stop::Failed(failure)
    }
}

impl ErasedTest<'_> {
    /// Runs the seeds. After the `limit`, no further one starts.
    ///
    /// Parallel runs share the `static`s of the service, and may disturb each other. If one does not
    /// repeat, the seeds therefore run again one at a time, as on a machine with one core.
    pub fn seeds(&self, seeds: &[u64], limit: Option<Duration>) -> Result<Summary, TestFailure> {
        loop {
            self.plans.check_claims().map_err(test_failure)?;
            match self.try_seeds(seeds, limit) {
                Ok(summary) => return Ok(summary),
                Err(Stop::FellBack) => {}
                Err(Stop::Differs(..)) if !self.is_alone.swap(true, Ordering::Relaxed) => {}
                Err(Stop::Differs(seed, differs)) => return Err(does_not_repeat(seed, &differs)),
                Err(Stop::Failed(failure)) => return Err(failure),
            }
        }
    }

    /// Only the hosts of the mild simulation can call turmoil. Returns false if the test uses that already.
    pub fn fall_back_to_mild(&self) -> bool {
        let was_harsh = self.plans.make_mild();
        if was_harsh {
            let advice = "Use tokio::net to test races, real TCP and long outages, or add .mild()";
            _ = writeln!(
                io::stderr(),
                "{}: shakedown::net and turmoil work only in the mild simulation. {advice}",
                self.name
            );
        }
        was_harsh
    }

    fn threads(&self) -> usize {
        if self.is_alone.load(Ordering::Relaxed) { 1 } else { parallel::cores() }
    }

    pub fn effort(&self) -> Effort {
        let runs = if self.pairing.has_open_load() { SMALLER_PLANS_UNDER_LOAD } else { SMALLER_PLANS };
        Effort { runs, threads: self.threads(), interrupted: None }
    }

    fn try_seeds(&self, seeds: &[u64], limit: Option<Duration>) -> Result<Summary, Stop> {
        let begun = Instant::now();
        let interrupted = AtomicBool::new(false);
        let mut progress = Progress::new(&self.pairing.system().name, seeds.len() as u64);
        let _root = directory::prepare(&self.out).map_err(test_failure)?;
        // The first seed runs twice, because the verdict on a nondeterministic service would be meaningless.
        let first_seed = seeds[0];
        let first_run = self.run(first_seed)?;
        let first = Recorded::of(&first_run);

        let jobs: Vec<Job<'_>> = seeds
            .iter()
            .map(|&seed| Job { pairing: self.pairing, scenario: &self.scenario, seed, keep: false })
            .collect();
        let campaign = Campaign {
            out: Some(&self.out),
            threads: self.threads(),
            verify_determinism: self.verify_determinism,
            stop_after: Some(1),
            replay: &|folder| self.again(folder),
            interrupted: &interrupted,
        };
        let mut failure: Option<(String, RunRecord, Recorded)> = None;
        let mut differs = None;
        let mut stuck = None;
        let mut was_served = false;
        let mut calls_turmoil = false;
        let runs = campaign.run(&jobs, |judged, unwritten| {
            let is_over = limit.is_some_and(|limit| begun.elapsed() >= limit);
            interrupted.store(is_over, Ordering::Relaxed);
            progress.finished_one(is_over);
            was_served |= is_served(judged);
            calls_turmoil |= judged.execution.usage.turmoil;
            stuck = stuck.take().or_else(|| self.stuck(judged));
            if judged.record.seed == first_seed {
                differs = first.differs_from(&Recorded::of(judged));
            }
            let is_graver = |known: &(String, RunRecord, Recorded)| known.1.verdict < judged.record.verdict;
            if judged.record.effect() != VerdictWord::Valid && failure.as_ref().is_none_or(is_graver) {
                let unwritten = unwritten.map(|error| format!("  not saved: {error}\n")).unwrap_or_default();
                failure =
                    Some((format!("{}{unwritten}", self.block(judged)), judged.record.clone(), Recorded::of(judged)));
            }
        });

        if calls_turmoil && self.fall_back_to_mild() {
            return Err(Stop::FellBack);
        }
        stuck.map_or(Ok(()), Err)?;
        if let Some(differs) = differs {
            return Err(Stop::Differs(first_seed, differs));
        }
        match failure {
            None if was_served => Ok(Summary { runs, took: begun.elapsed() }),
            None => {
                Err(test_failure("no planned operation succeeded in any run, so the claims were not tested").into())
            }
            Some((block, record, recorded)) => {
                let again = if record.seed == first_seed { first_run } else { self.run(record.seed)? };
                if let Some(differs) = recorded.differs_from(&Recorded::of(&again)) {
                    return Err(Stop::Differs(record.seed, differs));
                }
                if let Some(twice) =
                    record.anomalies.first().filter(|_| self.threads() > 1 && is_nondeterministic(&record))
                {
                    return Err(Stop::Differs(record.seed, twice.sentence.clone()));
                }
                let block = self.minimal_reproduction(&record, again).unwrap_or(block);
                let before = runs.iter().take_while(|run| run.effect() == VerdictWord::Valid).count();
                let runs = if before == 1 { "run" } else { "runs" };
                Err(TestFailure(format!("failed after {before} passing {runs}\n{block}")).into())
            }
        }
    }

    fn run(&self, seed: u64) -> Result<JudgedRun, TestFailure> {
        let plan = self.pairing.draw(&self.scenario, seed).map_err(test_failure)?;
        let mut judged = self.pairing.run(plan).map_err(test_failure)?;
        if self.stuck(&judged).is_some() {
            self.save(&mut judged)?;
        }
        self.stuck(&judged).map_or(Ok(judged), Err)
    }

    /// The failure of a run in which the watchdog stopped a real server. Such a run is neither repeated nor reduced,
    /// because each attempt would wait for the watchdog again.
    fn stuck(&self, judged: &JudgedRun) -> Option<TestFailure> {
        let mut after = judged.execution.trace.iter().skip_while(|event| event.event != STUCK);
        let host = after.next()?.host;
        let message = after.filter(|event| event.host == host).find_map(|event| event.text("message"))?;
        let RunRecord { nodes, seed, replay, directory, .. } = &judged.record;
        let replay = directory.as_ref().map(|_| format!("  replay   {replay}\n")).unwrap_or_default();
        let advice = "If it only needs more time, raise the server's .watchdog(…)";
        Some(TestFailure(format!("{}, seed {seed}: {message}. {advice}\n{replay}", nodes[host])))
    }

    /// Returns the report of a minimal reproduction, or `None` if the run is not reproducible.
    fn minimal_reproduction(&self, record: &RunRecord, failing: JudgedRun) -> Option<String> {
        let exit = record.anomalies.iter().find(|anomaly| failing.execution.exit(anomaly).is_some());
        let page = record.directory.as_ref().map(|folder| format!(". The whole run: {folder}/report.html"));
        let note = format!("seed {} fails; reducing it may take minutes{}", record.seed, page.unwrap_or_default());

        let mut shrunk = with_note_if_slow(&note, || shrink(self.pairing, failing, self.effort()))?;

        let reduced = shrunk.save(&self.out, &|folder| self.again(folder)).ok()?;
        if let Some(original) = &record.directory {
            // The report below names both directories, so it is complete without the links.
            _ = directory::link_reduction(Path::new(original), &reduced);
        }
        let whole = record.directory.as_ref().map(|folder| format!("  original {folder}\n")).unwrap_or_default();
        // Clients may have noticed another violation first, to which the run was reduced.
        let exit = exit.filter(|exit| shrunk.record.anomalies.iter().all(|anomaly| anomaly.name != exit.name));
        let exit = exit.map(|exit| format!("  in it    {}\n", exit.sentence.escape_debug())).unwrap_or_default();
        Some(format!("{}{whole}{exit}", self.block(&shrunk)))
    }

    /// Runs the requested plan and compares it with the recorded run.
    pub fn replay(&self, path: &Path) -> Result<Summary, TestFailure> {
        let begun = Instant::now();
        let file = plan_file(path);
        if KeptFile::is_at(&file) {
            return self.replay_kept(&file);
        }

        let plan = Plan::read(&file).map_err(test_failure)?;
        let spec = RunSpec::decode(&plan).map_err(test_failure)?;
        self.plans.servers.check_faults(&spec).map_err(test_failure)?;
        for difference in self.plans.servers.differences(&spec) {
            _ = writeln!(io::stderr(), "warning: {difference}, so the run may differ");
        }
        if let Some(out) = env::var_os(OUT) {
            determinism::run_for_another(self.pairing, plan, Path::new(&out)).map_err(test_failure)?;
            // The parent process wants this run only, not the remaining tests.
            std::process::exit(0);
        }
        let mut judged = self.pairing.run(plan.clone()).map_err(test_failure)?;
        self.stuck(&judged).map_or(Ok(()), Err)?;
        let folder = file.parent().unwrap_or(Path::new("."));
        investigate(self.pairing, &mut judged, parallel::cores());
        judged.set_original(directory::read_explanation(folder).ok().flatten().and_then(|stored| stored.original));
        let mut differs = None;
        let mut note = "there is no recorded run to compare with\n".to_owned();
        if !plan.is_recorded_in(folder) {
            let _root = directory::prepare(&self.out).map_err(test_failure)?;
            self.save(&mut judged)?;
        } else {
            let recorded = Recorded::read(folder).map_err(test_failure)?;
            judged.settle(folder, self.again(folder));
            differs = recorded.differs_from(&Recorded::of(&judged));
            note = match &differs {
                Some(differs) => format!("replayed: DIFFERS from the recorded run: {differs}\n"),
                None => "replayed: the same as the recorded run, event by event\n".to_owned(),
            };
        }
        if judged.record.verdict != VerdictWord::Valid {
            return Err(TestFailure(format!("\n{}{note}", self.block(&judged))));
        }
        if differs.is_some() {
            // A fix changes the run. If two runs of the new code differ as well, the verdict means nothing.
            let again = self.pairing.run(plan).map_err(test_failure)?;
            if let Some(differs) = Recorded::of(&judged).differs_from(&Recorded::of(&again)) {
                return Err(does_not_repeat(judged.record.seed, &differs));
            }
            let note = "every claim holds now, in a run that differs from the recorded one";
            _ = writeln!(io::stderr(), "replayed: {note}. Without {REPLAY}, the test tries all seeds");
            if judged.record.is_reduced()
                && fails_nearby(self.pairing, &judged.plan, 1).is_some_and(|run| !run.record.is_accepted())
            {
                _ = writeln!(io::stderr(), "warning: the plan STILL FAILS with another timing. {KEEP} makes it a test");
            }
        }
        Ok(Summary { runs: vec![judged.record], took: begun.elapsed() })
    }

    pub fn save(&self, judged: &mut JudgedRun) -> Result<(), TestFailure> {
        judged.save(&self.out, &|folder| self.again(folder)).map(drop).map_err(test_failure)
    }

    pub fn diagnose(&self, seed: u64) -> Result<(), TestFailure> {
        let plan = self.pairing.draw(&self.scenario, seed).map_err(test_failure)?;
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
        match determinism::diagnose(self.pairing, plan, elsewhere).map_err(test_failure)?.differs {
            None => Ok(()),
            Some(differs) => Err(does_not_repeat(seed, &differs)),
        }
    }

    /// The text that the terminal shows for a failing run.
    pub fn block(&self, judged: &JudgedRun) -> String {
        let block = judged.block("shakedown");
        let plain = anstream::adapter::strip_str(&block).to_string();
        let says_roles = judged.execution.reach.contains_key("role");
        let hint = match says_roles || self.pairing.system().modes.iter().all(|mode| mode.roles.is_empty()) {
            true => String::new(),
            false => "  note     no node reported its role, so faults that target a role never started\n".to_owned(),
        };
        format!("{plain}{hint}")
    }

    /// The command that replays the run stored in a directory.
    fn again(&self, folder: &Path) -> String {
        let call = if self.call > 1 { format!("{CALL}={} ", self.call) } else { String::new() };
        format!("{call}{REPLAY}={} {}", quoted(&folder.display().to_string()), self.command())
    }

    /// The command that runs this test alone.
    fn command(&self) -> String {
        let program = env::current_exe().unwrap_or_default();
        if self.name != MAIN {
            let release = if program.ancestors().any(|folder| folder.ends_with("release")) { "--release " } else { "" };
            // Without the flag, `cargo test` would skip a test with `#[ignore]`.
            let is_ignored = env::args_os().any(|argument| argument == "--ignored" || argument == "--include-ignored");
            let ignored = if is_ignored { " --include-ignored" } else { "" };
            return format!("cargo test {release}{}{} -- --exact{ignored}", target_of(&name_of_program()), self.name);
        }
        let folder = program.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy().into_owned();
        match (folder.as_str(), program.file_stem()) {
            ("examples", Some(name)) => {
                with_arguments(format!("cargo run --example {}", name.to_string_lossy()), " --")
            }
            ("debug", Some(name)) => with_arguments(format!("cargo run --bin {}", name.to_string_lossy()), " --"),
            ("release", Some(name)) => {
                with_arguments(format!("cargo run --release --bin {}", name.to_string_lossy()), " --")
            }
            _ => with_arguments(quoted(&program.display().to_string()), ""),
        }
    }

    /// Replaces `latest` with the last run that this test has saved.
    pub fn run_named(&self, typed: &Path) -> PathBuf {
        match directory::newest(&self.out) {
            Some(newest) if typed == directory::LATEST && !typed.exists() => newest,
            _ => typed.to_owned(),
        }
    }
}

pub fn plan_file(run: &Path) -> PathBuf {
    if run.is_dir() { run.join("plan.json") } else { run.to_owned() }
}

/// False if the run has claims and planned operations, but only those after the faults succeeded.
fn is_served(run: &JudgedRun) -> bool {
    let is_planned = |at: u64| (run.record.phases.begun..=run.record.phases.healed).contains(&at);
    let mut planned =
        run.execution.history.operations().filter(|operation| operation.invoked_at().is_some_and(is_planned));
    run.record.claims.is_empty()
        || run.plan.operations() == 0
        || planned.any(|operation| operation.outcome() == Outcome::Ok)
}

/// True if `verify_determinism` has found that the two runs of a plan differ.
fn is_nondeterministic(record: &RunRecord) -> bool {
    record.anomalies.first().is_some_and(|anomaly| anomaly.breaks == "determinism")
}

/// The failure for a nondeterministic service: two runs of one plan differ. It says nothing about the service's
/// guarantees.
fn does_not_repeat(seed: u64, differs: &str) -> TestFailure {
    let opened = real_resources::all();
    let cause = match (cfg!(tokio_unstable), shakedown_machine::IS_SUPPORTED) {
        (false, _) => {
            "this build lacks --cfg tokio_unstable, so tokio makes random choices. Add to .cargo/config.toml: \
             [build] rustflags = [\"--cfg\", \"tokio_unstable\"]"
        }
        (_, false) => "on this platform, the clocks and the randomness of the standard library are real",
        _ if !opened.is_empty() => &format!(
            "a run of this test program opens {}, or something else outlives a run, such as a `static`. Random names \
             repeat too: for real files, use `tempfile::tempdir()`, which never reuses a folder",
            opened.join("; one opens ")
        ),
        _ => {
            "a `static` keeps its value from one run to the next, and all nodes share it: create that state in the node"
        }
    };
    TestFailure(format!(
        "the service does not repeat, so its guarantees were not judged\n  seed         {seed} gave two different runs\n  \
         difference   {differs}\n  likely cause {cause}\n"
    ))
}

/// The name of this program, without the hash that cargo adds to that of a test.
pub fn name_of_program() -> String {
    let program = env::current_exe().unwrap_or_default();
    let stem = program.file_stem().unwrap_or_default().to_string_lossy();
    match stem.rsplit_once('-') {
        Some((name, hash)) if hash.len() == 16 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()) => name.to_owned(),
        _ => stem.into_owned(),
    }
}

/// The argument of `cargo test` that selects the program, if it is an integration test.
pub fn target_of(name: &str) -> String {
    let tests = Path::new("tests");
    match tests.join(name).with_extension("rs").is_file() || tests.join(name).join("main.rs").is_file() {
        true => format!("--test {name} "),
        false => String::new(),
    }
}

/// Appends the arguments of this program to a command, because they may change what it tests.
fn with_arguments(command: String, separator: &str) -> String {
    let arguments = env::args_os().skip(1).map(|argument| format!(" {}", quoted(&argument.to_string_lossy())));
    let arguments: String = arguments.collect();
    if arguments.is_empty() { command } else { format!("{command}{separator}{arguments}") }
}

/// The name of the main thread. `cargo test` runs tests on other threads.
pub const MAIN: &str = "main";

/// `cargo test` runs each test on a thread that has the test's name.
pub fn name_of_the_test() -> String {
    std::thread::current().name().unwrap_or(MAIN).to_owned()
}

/// The folder for the runs of a test, named after the test or the program.
pub fn folder_of(test: &str) -> String {
    let program = env::current_exe().unwrap_or_default();
    match program.file_stem() {
        Some(stem) if test == MAIN => stem.to_string_lossy().into_owned(),
        _ => test.replace("::", "-"),
    }
}

/// Cargo's target directory, or `target` if the program is not inside one.
pub fn target() -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    let is_target = |folder: &&Path| folder.join("CACHEDIR.TAG").is_file();
    let Some(found) = program.ancestors().find(is_target) else { return PathBuf::from("target") };
    // A relative path is shorter to read.
    let here = env::current_dir().unwrap_or_default();
    found.strip_prefix(here).unwrap_or(found).to_owned()
}

pub fn test_failure(error: impl fmt::Display) -> TestFailure {
    TestFailure(error.to_string())
}
