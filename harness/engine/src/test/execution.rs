//! Runs the seeds of a test, and reports a failure with the command that repeats it.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use shakedown_checkers::{Outcome, parallel};
use shakedown_history::internal::quoted;
use shakedown_results::store::directory;
use shakedown_results::terminal::what_failed;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::host::host_context::advice::AS_PROGRAM;
use shakedown_simulator::simulation::host::real_resources;
use shakedown_simulator::stand_ins::STUCK;

use super::best_plan::BestPlan;
use super::plans::Plans;
use super::progress::{Progress, with_progress};
use super::{FailureKind, Summary, TestFailure, program};
use crate::campaign::determinism::Recorded;
use crate::campaign::{Campaign, Job};
use crate::catalogue::{JudgedRun, MISSING_FLAG, Pairing};
use crate::failure::shrink::shrink_and_report;
use crate::reproduce::{Effort, WorkLimit};

/// A run's directory, or a `plan.json`: runs this plan instead of the test's seeds.
pub(crate) const REPLAY: &str = shakedown_results::record::replay::REPLAY_VARIABLE;
/// The same, to keep the failure of that plan as a test.
pub(crate) const KEEP: &str = shakedown_results::record::replay::KEEP_VARIABLE;
/// Selects the test to replay, from 1, when one function runs several.
pub(crate) const CALL: &str = "SHAKEDOWN_CALL";

/// With the runs that verify a failure and record its diagram, a report costs at most about 30 failing runs. A cheap
/// failure gets about eight CPU seconds of an optimised build.
const WORK: WorkLimit = WorkLimit { failing_runs: 24, least: 320_000 };
/// The most smaller plans to try before a failure is reported.
const SMALLER_PLANS: usize = 1_500;
/// The same limit under an open load. The load itself causes the failure, so few of its thousands of requests can be
/// removed.
const SMALLER_PLANS_UNDER_LOAD: usize = 20;

/// A [`Test`] with its types erased.
#[derive(Clone)]
pub(crate) struct ErasedTest<'a> {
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

/// The combined results of all seeds so far.
#[derive(Default)]
struct Findings {
    runs: Vec<RunRecord>,
    /// The first run with the worst verdict, unless all are valid. An accepted failure is the least bad.
    worst: Option<JudgedRun>,
    /// A stuck server or a run that does not repeat. It ends the test, whatever the verdicts are.
    error: Option<TestFailure>,
    was_served: bool,
    calls_turmoil: bool,
}

impl ErasedTest<'_> {
    /// Runs the seeds. After the `limit`, no further one starts.
    ///
    /// Parallel runs share the `static`s of the service, and may disturb each other. If one does not
    /// repeat, the seeds therefore run again one at a time, as on a machine with one core.
    pub(crate) fn seeds(&self, seeds: &[u64], limit: Option<Duration>) -> Result<Summary, TestFailure> {
        let result = self.try_seeds(seeds, limit);

        let differs = result.as_ref().is_err_and(|failure| failure.kind() == FailureKind::Nondeterministic);
        if differs && !self.is_alone.swap(true, Ordering::Relaxed) {
            return self.try_seeds(seeds, limit);
        }
        result
    }

    /// Only the hosts of the mild simulation can call turmoil. Returns false if the test uses that already.
    pub(crate) fn fall_back_to_mild(&self) -> bool {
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

    pub(crate) fn effort(&self) -> Effort {
        let runs = if self.pairing.has_open_load() { SMALLER_PLANS_UNDER_LOAD } else { SMALLER_PLANS };
        Effort { runs, threads: self.threads(), work: Some(WORK), interrupted: None }
    }

    fn try_seeds(&self, seeds: &[u64], limit: Option<Duration>) -> Result<Summary, TestFailure> {
        let begun = Instant::now();
        self.plans.check_claims().map_err(TestFailure::setup)?;
        let root = directory::prepare(&self.out).map_err(TestFailure::setup)?;

        // A campaign panics at a plan that can't run. A harsh test has ruled that out with its run without faults.
        self.pairing.draw(&self.scenario, seeds[0]).map_err(TestFailure::setup)?;
        // Runs that share state must come in a fixed order, so the repetition can't run beside the next seed.
        let repeats_beside = self.plans.is_harsh() && !self.is_alone.load(Ordering::Relaxed);
        let first = if repeats_beside { None } else { Some(self.run(seeds[0])?) };
        let mut findings = self.run_all(seeds, first.as_ref(), limit.and_then(|limit| begun.checked_add(limit)));

        if findings.calls_turmoil && self.fall_back_to_mild() {
            drop(root);
            return self.try_seeds(seeds, limit);
        }
        if let Some(failure) = findings.error {
            return Err(failure);
        }

        if let Some(mut worst) = findings.worst {
            // No other seed runs now, so none can disturb both runs in the same way.
            self.check_repeats(&worst, first.as_ref())?;
            let unsaved = self.save(&mut worst).err();
            if worst.record.effect() != VerdictWord::Valid {
                // A passing run proves that the clients can be served.
                if findings.runs.iter().all(|run| run.verdict != VerdictWord::Valid) {
                    self.check_clients(&worst)?;
                }
                return Err(self.report(worst, unsaved, &findings.runs));
            }

            // The record of an accepted failure now has its directory.
            if let Some(record) = findings.runs.iter_mut().find(|run| run.seed == worst.record.seed) {
                *record = worst.record;
            }
        }

        if !findings.was_served {
            let problem = "no planned operation succeeded in any run, so the guarantees were not tested";
            return Err(TestFailure::setup(problem));
        }
        Ok(Summary { runs: findings.runs, took: begun.elapsed() })
    }

    /// Runs the seeds until one fails, or until the deadline. `first` is an earlier run of the first seed.
    fn run_all(&self, seeds: &[u64], first: Option<&JudgedRun>, deadline: Option<Instant>) -> Findings {
        let jobs: Vec<Job<'_>> = seeds.iter().map(|&seed| self.job(seed)).collect();
        let interrupted = AtomicBool::new(false);
        let campaign = Campaign {
            reduces_failures: false,
            // A run is saved only once it is known to repeat.
            out: None,
            threads: self.threads(),
            verify_determinism: self.verify_determinism,
            stop_after: Some(1),
            replay: &|folder| self.again(folder),
            interrupted: &interrupted,
        };

        let mut progress = Progress::new(&self.pairing.system().name, seeds.len(), self.threads(), deadline);
        let mut findings = Findings::default();
        findings.runs = campaign.run(&jobs, |judged, _| {
            let is_over = deadline.is_some_and(|deadline| Instant::now() >= deadline);
            interrupted.fetch_or(is_over, Ordering::Relaxed);
            progress.finished_one(is_over);
            self.add_run(&mut findings, judged);

            // The verdict on a nondeterministic service would be meaningless, so the first seed runs again while the
            // others continue. A failing one does so afterwards.
            let is_due = judged.record.seed == seeds[0] && judged.record.effect() != VerdictWord::Invalid;
            if is_due && !self.verify_determinism && findings.error.is_none() {
                findings.error = self.check_repeats(judged, first).err();
            }
            interrupted.fetch_or(findings.error.is_some(), Ordering::Relaxed);
        });
        findings
    }

    pub(crate) fn job(&self, seed: u64) -> Job<'_> {
        Job { pairing: self.pairing, scenario: &self.scenario, seed, keep: false, is_probed: false }
    }

    fn add_run(&self, findings: &mut Findings, judged: &JudgedRun) {
        findings.was_served |= is_served(judged);
        findings.calls_turmoil |= judged.execution.usage.turmoil;
        if findings.error.is_none() {
            findings.error = self.save_if_stuck(judged).err();
        }

        let rank = |run: &JudgedRun| (run.record.effect(), run.record.verdict);
        if rank(judged) > findings.worst.as_ref().map_or((VerdictWord::Valid, VerdictWord::Valid), rank) {
            findings.worst = Some(judged.clone());
        }
    }

    fn run(&self, seed: u64) -> Result<JudgedRun, TestFailure> {
        let plan = self.pairing.draw(&self.scenario, seed).map_err(TestFailure::setup)?;
        let judged = self.pairing.run(plan).map_err(TestFailure::setup)?;
        self.save_if_stuck(&judged)?;
        Ok(judged)
    }

    /// Like [`ErasedTest::check_servers`], but the report has a command that replays the run.
    fn save_if_stuck(&self, judged: &JudgedRun) -> Result<(), TestFailure> {
        if self.check_servers(judged).is_ok() {
            return Ok(());
        }

        let mut saved = judged.clone();
        self.save(&mut saved)?;
        self.check_servers(&saved)
    }

    /// Fails if the watchdog has stopped a real server. Such a run is neither repeated nor reduced, because each attempt
    /// would wait for the watchdog again.
    pub(crate) fn check_servers(&self, judged: &JudgedRun) -> Result<(), TestFailure> {
        let mut after = judged.execution.trace.iter().skip_while(|event| event.event != STUCK);
        let Some(stuck) = after.next() else { return Ok(()) };
        let mut of_server = after.filter(|event| event.host == stuck.host);
        let Some(message) = of_server.find_map(|event| event.text("message")) else { return Ok(()) };

        let RunRecord { nodes, seed, replay, directory, .. } = &judged.record;
        let replay = if directory.is_some() { format!("  replay   {replay}\n") } else { String::new() };
        let advice = "If it only needs more time, raise the server's .watchdog(…)";
        let report = format!("{}, seed {seed}: {message}. {advice}\n{replay}", nodes[stuck.host]);
        Err(TestFailure::new(FailureKind::Undecided, report).of(&judged.record))
    }

    /// Compares a run with the `earlier` one if that has the same seed, and otherwise with a new one.
    fn check_repeats(&self, run: &JudgedRun, earlier: Option<&JudgedRun>) -> Result<(), TestFailure> {
        let seed = run.record.seed;
        let difference = match earlier {
            Some(earlier) if earlier.record.seed == seed => Recorded::new(earlier).differs_from(&Recorded::new(run)),
            _ => Recorded::new(run).differs_from(&Recorded::new(&self.run(seed)?)),
        };
        if let Some(difference) = difference {
            return Err(does_not_repeat(seed, &difference));
        }

        // `verify_determinism` records a difference as an anomaly.
        match run.record.anomalies.first() {
            Some(anomaly) if anomaly.breaks == "determinism" => Err(does_not_repeat(seed, &anomaly.sentence)),
            _ => Ok(()),
        }
    }

    /// Reports the minimal reproduction of a failing run, or else the run itself.
    fn report(&self, failing: JudgedRun, unsaved: Option<TestFailure>, runs: &[RunRecord]) -> TestFailure {
        let record = failing.record.clone();
        let kind = self.kind_of(&record);
        let passed = runs.iter().take_while(|run| run.effect() == VerdictWord::Valid).count();
        let heading = format!("failed after {passed} passing {}\n", if passed == 1 { "run" } else { "runs" });

        let unsaved = unsaved.map(|error| format!("  not saved: {error}\n")).unwrap_or_default();
        let whole = self.block(&failing) + &unsaved;
        let reduced = self.minimal_reproduction(&record, failing);
        let (report, shown) = reduced.unwrap_or((whole, record));
        TestFailure::new(kind, heading + &report).of(&shown)
    }

    /// Classifies a run that did not pass. If no operation succeeded in it, a run without faults shows whether the
    /// service answers at all.
    pub(crate) fn kind_of(&self, run: &RunRecord) -> FailureKind {
        FailureKind::new(run, run.operations.ok > 0 || self.answers_without_faults(run.seed))
    }

    fn answers_without_faults(&self, seed: u64) -> bool {
        let scenario = Scenario { faults: Some(Vec::new()), ..self.scenario.clone() };
        ErasedTest { scenario, ..self.clone() }.run(seed).is_ok_and(|calm| calm.record.operations.ok > 0)
    }

    /// Returns the report and the record of a minimal reproduction, or `None` if the run is not reproducible.
    fn minimal_reproduction(&self, record: &RunRecord, failing: JudgedRun) -> Option<(String, RunRecord)> {
        let exit = record.anomalies.iter().find(|anomaly| failing.execution.exit(anomaly).is_some());
        let page = record.directory.as_ref().map(|folder| format!(". The whole run: {folder}/report.html"));
        let note = format!(
            "seed {} fails ({}); shrinking it may take minutes{}",
            record.seed,
            what_failed(record),
            page.unwrap_or_default()
        );

        let best = BestPlan::new(self, &failing);
        let shrink = || shrink_and_report(self.pairing, failing, self.effort(), &|state| best.update(state));
        let mut shrunk = with_progress(&note, || best.progress_line(), shrink)?;
        let reduced = shrunk.save(&self.out, &|folder| self.again(folder)).ok()?;

        let mut report = self.block(&shrunk);
        if let Some(original) = &record.directory {
            // The report names both directories, so it is complete without the links.
            _ = directory::link_reduction(Path::new(original), &reduced);
            report += &format!("  original {original}\n");
        }
        // Clients may have noticed another violation first, to which the run was reduced.
        if let Some(exit) = exit
            && shrunk.record.anomalies.iter().all(|anomaly| anomaly.name != exit.name)
        {
            report += &format!("  in it    {}\n", exit.sentence.escape_debug());
        }
        if best.is_budget_spent() {
            report += "  note     shrinking has used up its budget. A test with fewer .operations(…), less .time(…) or fewer \
                       kinds of .faults(…) may shrink further\n";
        }
        Some((report, shrunk.record))
    }

    pub(crate) fn save(&self, judged: &mut JudgedRun) -> Result<(), TestFailure> {
        judged.save(&self.out, &|folder| self.again(folder)).map(drop).map_err(TestFailure::setup)
    }

    /// The text that the terminal shows for a failing run.
    pub(crate) fn block(&self, judged: &JudgedRun) -> String {
        let block = judged.block("shakedown");
        let plain = anstream::adapter::strip_str(&block).to_string();
        let says_roles = judged.execution.reach.contains_key("role");
        let hint = match says_roles || self.pairing.system().modes.iter().all(|mode| mode.properties.roles.is_empty()) {
            true => String::new(),
            false => "  note     no node reported its role, so faults that target a role never started\n".to_owned(),
        };
        format!("{plain}{hint}")
    }

    /// The command that replays the run stored in a directory.
    pub(crate) fn again(&self, folder: &Path) -> String {
        let call = if self.call > 1 { format!("{CALL}={} ", self.call) } else { String::new() };
        format!("{call}{REPLAY}={} {}", quoted(&folder.display().to_string()), program::command(&self.name))
    }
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

const SHARED_STATE: &str = "a `static`, or a field of the `System` such as an `Arc`, keeps its value from one run to the \
    next, and all nodes share it, as they do a `thread_local!`. Create that state in the node, and keep what must survive \
    a crash in files or on `Node::disk`";

/// The failure for a nondeterministic service: two runs of one plan differ. It says nothing about the service's
/// guarantees.
pub(crate) fn does_not_repeat(seed: u64, differs: &str) -> TestFailure {
    let opened = real_resources::all();
    let cause = match (cfg!(tokio_unstable), shakedown_machine::IS_SUPPORTED) {
        (false, _) => MISSING_FLAG,
        (_, false) => "on this platform, the clocks and the randomness of the standard library are real",
        _ if !opened.is_empty() => &format!(
            "a run of this test program opens {}. Random names repeat too: for real files, use `tempfile::tempdir()`, \
             which never reuses a folder. Or {SHARED_STATE}",
            opened.join("; one opens ")
        ),
        _ => &format!("{SHARED_STATE}. Or a library asks the processor for the time, as quanta does"),
    };

    let report = format!(
        "the service does not repeat, so its guarantees were not judged\n  seed         {seed} gave two different runs\n  \
         difference   {differs}\n  likely cause {cause}\n  {AS_PROGRAM}\n"
    );
    TestFailure::new(FailureKind::Nondeterministic, report).with_seed(seed)
}
