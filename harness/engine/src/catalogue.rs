//! Pairs a system with a workload that its clients serve: draws plans for the pair, runs them and judges them.

use std::io::{self, Write};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};

use shakedown_checkers::Claim;
use shakedown_results::explain::explanation::Explanation;
use shakedown_results::store::directory::{self, Run, WriteError};
use shakedown_results::terminal::Depth;
use shakedown_results::{RunRecord, VerdictWord, terminal};
use shakedown_simulator::faults::Need;
use shakedown_simulator::plan::{Plan, PlanError, invalid_at};
use shakedown_simulator::run::ending::FinalState;
use shakedown_simulator::run::judge;
use shakedown_simulator::run::runner::{self, Execution, Options, Supervisor};
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_simulator::simulation::host::machine::{self, Schedules};
use shakedown_simulator::simulation::scheduling::admission;
use shakedown_simulator::simulation::trace::tap;
use shakedown_system::{Design, ModeInfo, System, SystemInfo, SystemWithModes};
use shakedown_workloads::{Invoke, Workload};

use crate::reproduce::Reproducer;
use fit::{check_load, check_scenario, planted_bug, without_signals};
use trace_folder::TraceFolder;

mod adapter;
mod answers;
mod deployed;
mod fit;
mod lines;
mod plan_text;
mod trace_folder;

pub use adapter::Adapter;
pub use deployed::{Deployed, Network};
pub(crate) use plan_text::break_lines;
pub use plan_text::plan_text;

/// A system together with a workload that it supports.
pub trait Pairing: Send + Sync {
    /// The description of the system.
    fn system(&self) -> &SystemInfo;
    /// The workload's name.
    fn workload(&self) -> &'static str;
    /// A one-line description of the workload.
    fn workload_summary(&self) -> &'static str;
    /// True if operations arrive at planned times, so that the system can be overloaded.
    fn has_open_load(&self) -> bool {
        false
    }
    /// False for a kind of fault that the user has ruled out, so that a reduction must not bring it in.
    fn allows(&self, _kind: shakedown_simulator::faults::Kind) -> bool {
        true
    }
    /// The options that `shakedown run` needs to select a real system, if any, such as ` --system store.toml`.
    fn real_options(&self) -> Option<String> {
        None
    }
    /// True if a plan always gives the same run.
    fn repeats(&self) -> bool {
        self.sampler().is_none_or(Reproducer::is_exact)
    }
    /// True if the nodes are real programs, so that a run takes seconds.
    fn is_real(&self) -> bool {
        self.sampler().is_some()
    }
    /// Replays and reduces the plans of real programs.
    fn sampler(&self) -> Option<&dyn Reproducer> {
        None
    }
    /// The design that the system declares for a mode.
    fn design(&self, _mode: &str) -> Design {
        Design::default()
    }
    /// A sentence for each setting that the runs of a scenario can't follow as it was given.
    fn notes(&self, _scenario: &Scenario) -> Vec<String> {
        Vec::new()
    }
    /// The name of a seed's run.
    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        scenario.run_name(self.workload(), seed)
    }
    /// The command that runs a seed.
    fn command(&self, scenario: &Scenario, seed: &str) -> String {
        scenario.command(self.workload(), seed)
    }
    /// Draws the plan of a seed with the usual profile, checks it and seals it.
    ///
    /// # Errors
    /// If the scenario is invalid for this system.
    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let plan = self.draft(scenario, seed, &Profile::default())?;
        plan.validate()?;
        plan.check_system(self.system())?;
        Ok(plan.sealed())
    }
    /// Draws a plan that the caller may still change. A pairing of programs follows only the profile's regions.
    ///
    /// # Errors
    /// If the scenario is invalid for this system.
    fn draft(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError>;
    /// Runs a plan and judges the result.
    ///
    /// # Errors
    /// If the plan is invalid for this system and workload.
    fn run_for(&self, plan: Plan, purpose: Purpose<'_>) -> Result<JudgedRun, PlanError>;
    /// Short for [`Pairing::run_for`] with [`Purpose::Inspection`].
    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        self.run_for(plan, Purpose::Inspection)
    }
    /// If the user's own tests are the only load of this run, makes experiments on their data, and records them in the run.
    fn probe(&self, _first: &mut JudgedRun, _scenario: &Scenario, _confirmations: &mut dyn Confirmations) {}
    /// If the user's own tests have judged this run, records whether they would notice lost data. That takes another run.
    fn test_the_tests(&self, _passed: &mut JudgedRun) {}
    /// Judges a recorded execution as if this plan had produced it. This allows changing the mode or what the clients
    /// observed.
    ///
    /// # Errors
    /// If the plan is invalid for this system and workload.
    fn judge(&self, plan: Plan, execution: Execution) -> Result<JudgedRun, PlanError> {
        _ = execution;
        Err(invalid_at("system", format!("{} can be judged only in its own runs", plan.system.name)))
    }
}

/// The campaign, as its probes see it.
pub trait Confirmations {
    /// False once it has enough failures, or is interrupted.
    fn wants_more(&self) -> bool;

    /// Runs the plan of a probe. A run that fails becomes one of the campaign.
    fn confirm(&mut self, plan: Plan) -> RunRecord;
}

/// Decides how much of a run is recorded.
#[derive(Clone, Copy)]
pub enum Purpose<'a> {
    /// The whole run stays in memory.
    Inspection,
    /// For a plan that [`Pairing::draw`] has just returned.
    Campaign {
        /// The beginning of a long trace moves to a file in this directory. Only [`JudgedRun::trace`] then has all of it.
        traces: Option<&'a Path>,
        /// A run that is not kept may lack its spans if it passes.
        is_kept: bool,
    },
}

/// A run with its verdict.
#[derive(Clone)]
pub struct JudgedRun {
    /// The plan of the run.
    pub plan: Plan,
    /// The verdict and the statistics.
    pub record: RunRecord,
    /// The history and the trace.
    pub execution: Execution,
    /// Copies of a run share it.
    pub(crate) explanation: Option<Arc<Explanation>>,
}

impl JudgedRun {
    pub fn new(plan: Plan, record: RunRecord, execution: Execution) -> JudgedRun {
        JudgedRun { plan, record, execution, explanation: None }
    }

    /// The text that the terminal shows for a failing run. `program` is the command that calls Shakedown.
    pub fn block(&self, program: &str) -> String {
        self.block_at(Depth::Moments, program)
    }

    /// Like [`JudgedRun::block`], with the steps that led to the failure.
    pub fn verbose_block(&self, program: &str) -> String {
        self.block_at(Depth::Steps, program)
    }

    fn block_at(&self, depth: Depth, program: &str) -> String {
        let trace = self.trace();
        let events = Some((&self.execution.history, &trace[..]));
        terminal::failure(&self.record, events, self.explanation(), depth, program)
    }

    /// Like [`JudgedRun::block`], but only a few lines of 80 columns.
    pub fn finding(&self, program: &str) -> String {
        self.finding_at(Depth::Moments, program)
    }

    /// Like [`JudgedRun::finding`], with the steps that led to the failure.
    pub fn verbose_finding(&self, program: &str) -> String {
        self.finding_at(Depth::Steps, program)
    }

    fn finding_at(&self, depth: Depth, program: &str) -> String {
        let trace = self.trace();
        let events = Some((&self.execution.history, &trace[..]));
        terminal::finding(&self.record, events, self.explanation(), depth, program)
    }

    /// Records the directory of the run and the command that replays it.
    pub fn settle(&mut self, folder: &Path, replay: String) {
        self.record.replay = replay;
        self.record.directory = Some(folder.display().to_string());
    }

    /// Writes the directory of the run below `out`, and records it with the command that `replay` returns for it.
    ///
    /// # Errors
    /// If a file cannot be written. The run has no directory then.
    pub fn save(&mut self, out: &Path, replay: &dyn Fn(&Path) -> String) -> Result<PathBuf, WriteError> {
        let folder = directory::place(out, &self.record.run);
        let without_files = self.record.replay.clone();
        self.settle(&folder, replay(&folder));

        self.write(out).inspect_err(|_| {
            self.record.directory = None;
            self.record.replay = without_files;
        })
    }

    /// Writes the directory of the run.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, out: &Path) -> Result<PathBuf, WriteError> {
        let JudgedRun { plan, record, execution, .. } = self;
        let plan = plan_text(plan);
        let trace = &self.read_trace().map_err(|source| WriteError { path: out.join(&record.run), source })?;
        let messages = &self.messages();
        let run = Run { record, history: &execution.history, trace, messages, plan: &plan };

        #[cfg(unix)]
        let server_files = execution.server_files.as_ref().map(|folder| folder.path());
        #[cfg(not(unix))]
        let server_files = None;
        directory::write(out, &run, &self.spans(), self.explanation(), server_files)
    }
}

/// Builds the system for a mode and a defect.
trait Source: Send + Sync + 'static {
    type System: System;

    /// True if the system has many workloads, so that none of them has to judge every claim.
    const SERVES_MANY: bool;

    fn build(&self, mode: &str, defect: Option<&str>) -> Self::System;

    /// The claims of a mode that the workload can judge; none if the workload does not suit the mode.
    fn judged<W: Workload>(&self, mode: &ModeInfo, workload: &W) -> Vec<Claim> {
        if !Self::SERVES_MANY {
            return mode.claims.clone();
        }
        let invariants = self.build(&mode.name, None).invariants();
        let inside: Vec<Claim> = invariants.iter().filter_map(|invariant| invariant.claim()).collect();
        judge::judged_claims(&mode.claims, &workload.checks(), &inside)
    }
}

struct OfFamily<F>(PhantomData<fn() -> F>);

impl<F: SystemWithModes> Source for OfFamily<F> {
    type System = F;

    const SERVES_MANY: bool = true;

    fn build(&self, mode: &str, defect: Option<&str>) -> F {
        let mode = F::MODES.iter().find(|known| known.name == mode).unwrap_or(&F::MODES[0]);
        F::with_defect_named(mode.value, defect)
    }
}

/// A mode that is not among [`SystemWithModes::MODES`].
struct UnlistedMode<F: SystemWithModes>(Box<dyn Fn(Option<F::Bug>) -> F + Send + Sync>);

impl<F: SystemWithModes> Source for UnlistedMode<F> {
    type System = F;

    const SERVES_MANY: bool = true;

    fn build(&self, _: &str, defect: Option<&str>) -> F {
        let defect = F::DEFECTS.iter().find(|known| Some(known.info.name) == defect);
        self.0(defect.map(|defect| defect.bug))
    }
}

struct SingleSystem<S>(Arc<S>);

impl<S: System + Send + Sync> Source for SingleSystem<S> {
    type System = Arc<S>;

    const SERVES_MANY: bool = false;

    fn build(&self, _: &str, _: Option<&str>) -> Arc<S> {
        Arc::clone(&self.0)
    }
}

struct Pair<O, W> {
    source: O,
    info: SystemInfo,
    workload: W,
    conditions: Conditions,
}

/// The settings of a test that affect its runs, but are not stored in their plans.
#[derive(Clone, Default)]
pub(crate) struct Conditions {
    pub schedules: Schedules,
    pub supervisor: Supervisor,
    /// Set if each run has to wait until no other one executes in this program.
    pub is_alone: Arc<AtomicBool>,
    /// True if the system never calls `traceparent`, so that it runs the same without spans.
    pub ignores_spans: bool,
}

impl Conditions {
    /// Executes a run on a thread of its own, as soon as the other runs of this program allow it.
    fn isolate(
        &self,
        plan: &Plan,
        run: &(dyn Fn() -> Result<Execution, PlanError> + Sync),
    ) -> Result<Execution, PlanError> {
        // A signal would reach the nodes of other runs.
        let is_alone = self.is_alone.load(Ordering::Relaxed) || plan.has_fault_that_needs(Need::Signals);
        admission::run(is_alone, || machine::run_apart(plan.seed, self.schedules, run))
    }
}

/// Pairs a family of systems with a workload.
pub fn pair<F, W>(workload: W) -> Box<dyn Pairing>
where
    F: SystemWithModes,
    W: Workload + Send + Sync,
    F::Client: Invoke<W>,
{
    warn_if_tokio_is_not_seeded();
    pair_family::<F, W>(workload, SystemInfo::for_family::<F>(), Conditions::default())
}

/// Pairs a built-in system with a workload, for some of its modes.
pub fn pair_in<F, W>(workload: W, serves: impl Fn(&ModeInfo) -> bool) -> Box<dyn Pairing>
where
    F: SystemWithModes,
    W: Workload + Send + Sync,
    F::Client: Invoke<W>,
{
    let mut info = without_signals(SystemInfo::for_family::<F>());
    info.modes.retain(serves);
    pair_family::<F, W>(workload, info, Conditions { ignores_spans: true, ..Conditions::default() })
}

fn pair_family<F, W>(workload: W, mut info: SystemInfo, conditions: Conditions) -> Box<dyn Pairing>
where
    F: SystemWithModes,
    W: Workload + Send + Sync,
    F::Client: Invoke<W>,
{
    let source = OfFamily::<F>(PhantomData);
    info.modes.retain(|mode| !source.judged(mode, &workload).is_empty());
    Box::new(Pair { source, info, workload, conditions })
}

/// Pairs a built-in system with a workload, in a mode that was created at run time. `build` plants a defect of
/// that mode.
pub fn pair_mode<F, W>(
    build: impl Fn(Option<F::Bug>) -> F + Send + Sync + 'static,
    (name, summary): (&str, &str),
    claims: &[Claim],
    workload: W,
) -> Box<dyn Pairing>
where
    F: SystemWithModes,
    W: Workload + Send + Sync,
    F::Client: Invoke<W>,
{
    let mut info =
        SystemInfo { summary: F::SUMMARY.to_owned(), ..without_signals(SystemInfo::for_system(&build(None), claims)) };
    info.defects = F::DEFECTS.iter().map(|defect| defect.info).filter(|defect| defect.mode == name).collect();
    info.modes[0].name = name.to_owned();
    info.modes[0].summary = summary.to_owned();

    Box::new(Pair { source: UnlistedMode(Box::new(build)), info, workload, conditions: Conditions::default() })
}

/// Pairs a system with a workload, and states the system's claims.
pub fn pair_of<S, W>(system: S, claims: &[Claim], workload: W) -> Box<dyn Pairing>
where
    S: System + Send + Sync,
    W: Workload + Send + Sync,
    S::Client: Invoke<W>,
{
    pair_with(system, claims, workload, Conditions::default())
}

/// Like [`pair_of`], under other conditions.
pub(crate) fn pair_with<S, W>(system: S, claims: &[Claim], workload: W, conditions: Conditions) -> Box<dyn Pairing>
where
    S: System + Send + Sync,
    W: Workload + Send + Sync,
    S::Client: Invoke<W>,
{
    warn_if_tokio_is_not_seeded();
    let unclaimed = workload.rules().into_iter().map(Claim::Rule).filter(|rule| !claims.contains(rule));
    let claims: Vec<Claim> = claims.iter().copied().chain(unclaimed).collect();
    let info = SystemInfo::for_system(&system, &claims);
    Box::new(Pair { source: SingleSystem(Arc::new(system)), info, workload, conditions })
}

impl<O, W> Pairing for Pair<O, W>
where
    O: Source,
    W: Workload + Send + Sync,
    <O::System as System>::Client: Invoke<W>,
{
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn workload(&self) -> &'static str {
        self.workload.name()
    }

    fn workload_summary(&self) -> &'static str {
        self.workload.summary()
    }

    fn has_open_load(&self) -> bool {
        self.workload.open_load().is_some()
    }

    fn design(&self, mode: &str) -> Design {
        self.source.build(mode, None).compared_as()
    }

    fn draft(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        check_scenario(scenario, self)?;
        let profile = Profile { switches: self.design(&scenario.mode).switches, ..profile.clone() };
        Ok(scenario.draw(&self.workload, seed, &self.info, &profile))
    }

    fn run_for(&self, plan: Plan, purpose: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        let (plan_hash, traces, is_kept) = match purpose {
            Purpose::Inspection => (&plan.content_hash(), None, true),
            Purpose::Campaign { traces, is_kept } => (&plan.hash.clone(), traces, is_kept),
        };
        let traces = traces.map(|directory| TraceFolder::for_run(directory, &plan.name));
        let whole = Options { plan_hash, traces: traces.as_ref(), depth: tap::requested(), has_spans: true };
        if is_kept || !self.conditions.ignores_spans {
            return self.run_with(plan, whole);
        }

        let run = self.run_with(plan, Options { depth: None, has_spans: false, ..whole })?;
        if run.record.verdict == VerdictWord::Valid { Ok(run) } else { self.run_with(run.plan, whole) }
    }

    fn judge(&self, plan: Plan, mut execution: Execution) -> Result<JudgedRun, PlanError> {
        plan.validate()?;
        let subject = self.subject_of(&plan)?;
        // These verdicts belong to the history and the mode that the run had.
        execution.before_probes.clear();
        execution.observe(&plan, self.source.build(&plan.system.mode, plan.system.defect.as_deref()).invariants());

        let record = self.record(&plan, &plan.content_hash(), &subject, &mut execution);
        Ok(JudgedRun::new(plan, record, execution))
    }
}

/// What a plan tests.
struct Subject<W> {
    /// Has only the claims that the workload can judge.
    mode: ModeInfo,
    workload: W,
}

impl<O: Source, W: Workload + Sync> Pair<O, W> {
    fn run_with(&self, plan: Plan, options: Options<'_>) -> Result<JudgedRun, PlanError>
    where
        <O::System as System>::Client: Invoke<W>,
    {
        plan.validate()?;
        let subject = self.subject_of(&plan)?;

        let mut execution = self.conditions.isolate(&plan, &|| {
            let system = self.source.build(&plan.system.mode, plan.system.defect.as_deref());
            let state = FinalState::new(&subject.mode, &subject.workload);
            runner::run_with(&plan, &subject.workload, state, system, &self.conditions.supervisor, options)
        })?;

        let record = self.record(&plan, options.plan_hash, &subject, &mut execution);
        Ok(JudgedRun::new(plan, record, execution))
    }

    fn record(&self, plan: &Plan, plan_hash: &str, subject: &Subject<W>, execution: &mut Execution) -> RunRecord {
        execution.glossary = self.source.build(&plan.system.mode, None).glossary();

        let mut record = judge::judge(plan, plan_hash.to_owned(), &subject.mode, &subject.workload, execution);
        record.planted_bug = planted_bug(plan, &self.info);
        record
    }

    fn subject_of(&self, plan: &Plan) -> Result<Subject<W>, PlanError> {
        let mut mode = plan.mode_in(&self.info, self.workload.name())?.clone();

        let defaults = plan.workload.parameters.is_null().then(|| self.workload.parameters());
        let parameters = defaults.as_ref().unwrap_or(&plan.workload.parameters);
        let workload =
            self.workload.with_parameters(parameters).map_err(|problem| invalid_at("workload.parameters", problem))?;
        check_load(plan, workload.open_load().is_some())?;

        mode.claims = self.source.judged(&mode, &workload);
        Ok(Subject { mode, workload })
    }
}

pub(crate) const MISSING_FLAG: &str = "this build lacks --cfg tokio_unstable, so tasks do not race, and tokio's random \
    choices may not repeat. Add the flag to RUSTFLAGS if that is set, and otherwise to .cargo/config.toml: \
    [build] rustflags = [\"--cfg\", \"tokio_unstable\"]";

/// Without `tokio_unstable`, a `select!` that is not `biased` uses the randomness of the operating system, and panics in
/// tasks of `tokio::spawn` are swallowed. The built-in systems use neither, so only a user's own system gets the warning.
fn warn_if_tokio_is_not_seeded() {
    static ONCE: Once = Once::new();
    if !cfg!(tokio_unstable) {
        ONCE.call_once(|| {
            // `cargo test` hides what a passing test prints with the macros.
            _ = writeln!(io::stderr(), "warning: {MISSING_FLAG}");
        });
    }
}
