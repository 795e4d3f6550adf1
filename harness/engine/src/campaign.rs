//! Runs many plans on all cores. The results are ordered by job, so that they do not depend on the number of threads.

pub mod determinism;
pub mod harm;
mod repetition;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use cpu_time::ThreadTime;
use shakedown_checkers::parallel;
use shakedown_results::record::replay::ReplayCommand;
use shakedown_results::store::directory::WriteError;
use shakedown_results::{AnomalyRecord, ExplanationRecord, RunRecord, VerdictWord};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::host::machine;

use crate::catalogue::{Confirmations, JudgedRun, Pairing, Purpose};

#[derive(Clone, Copy)]
pub struct Job<'a> {
    pub pairing: &'a dyn Pairing,
    pub scenario: &'a Scenario,
    pub seed: u64,
    /// Keep the files of the run even if it passes.
    pub keep: bool,
    /// True if probes follow the run. Only one seed of a campaign has them, whatever its shards.
    pub is_probed: bool,
}

impl Job<'_> {
    pub fn run_name(&self) -> String {
        self.pairing.run_name(self.scenario, &self.seed.to_string())
    }
}

pub struct Campaign<'a> {
    /// The directory for kept runs; `None` keeps none.
    pub out: Option<&'a Path>,
    /// Number of parallel runs.
    pub threads: usize,
    /// Run each plan twice and compare.
    pub verify_determinism: bool,
    /// True if the caller reduces the failures. Those of programs then run only once, since their result is verified.
    pub reduces_failures: bool,
    /// Stop after this many failing runs.
    pub stop_after: Option<usize>,
    /// Returns the command that replays the run in a directory.
    pub replay: &'a (dyn Fn(&Path) -> String + Sync),
    /// Set by the caller to stop early. Finished runs are still returned.
    pub interrupted: &'a AtomicBool,
}

/// Number of failing runs with the same cause whose files are kept.
pub const KEPT_PER_CAUSE: usize = 3;

/// A campaign ends at this many runs that an error has ended after a fault. Before any fault, one is enough.
const MAX_ABORTED: usize = 3;

/// The number of notable runs so far, by their cause and by whether they passed.
#[derive(Default)]
struct Examples(BTreeMap<(String, bool, bool), usize>);

impl Examples {
    /// Counts a run. Returns true if it is notable, and among the first of its cause.
    fn admit(&mut self, record: &RunRecord) -> bool {
        let has_passed = record.verdict == VerdictWord::Valid;
        // An anomaly of real programs is costly to get again, so it is kept even if the mode allows it.
        let is_unique = record.has_programs() && !record.anomalies.is_empty();
        if has_passed && !is_unique {
            return false;
        }

        let seen = self
            .0
            .entry((cause(record), has_passed || record.marks.is_accepted, harm::is_harmless_step(record)))
            .or_default();
        *seen += 1;
        *seen <= KEPT_PER_CAUSE
    }
}

/// The threads set these at the end of each job, to keep further jobs from beginning. Jobs begin in order, so a further
/// one would be discarded, and a run of programs takes seconds.
#[derive(Default)]
struct StopSignals {
    telling_failures: AtomicUsize,
    is_misconfigured: AtomicBool,
}

/// Counts the runs in the order of their jobs, and decides where the results end.
#[derive(Default)]
struct Progress {
    failures: usize,
    aborted: usize,
    /// The number of jobs that may still follow enough failures, in search of a telling one.
    further_runs: usize,
    is_hopeless: bool,
}

impl Progress {
    fn count(&mut self, judged: &JudgedRun, is_telling: bool) {
        self.failures += usize::from(judged.record.effect() == VerdictWord::Invalid);
        if is_telling {
            self.further_runs = 0;
        }

        self.aborted += usize::from(judged.record.abort_reason().is_some());
        self.is_hopeless |= self.aborted >= MAX_ABORTED || is_aborted_before_faults(judged);
    }

    fn end_job(&mut self, stop_after: Option<usize>) -> ControlFlow<()> {
        if self.is_hopeless || stop_after == Some(0) {
            return ControlFlow::Break(());
        }

        if stop_after.is_some_and(|enough| self.failures >= enough) {
            if self.further_runs == 0 {
                return ControlFlow::Break(());
            }
            self.further_runs -= 1;
        }
        ControlFlow::Continue(())
    }
}

impl Campaign<'_> {
    /// Runs the jobs. `finished` receives each run in the order of the jobs, with the error if its files could not be
    /// written. Such an error does not stop the campaign.
    pub fn run(&self, jobs: &[Job<'_>], mut finished: impl FnMut(&JudgedRun, Option<WriteError>)) -> Vec<RunRecord> {
        let mut records = Vec::new();
        self.execute(jobs, None, |judged, unwritten| {
            finished(&judged, unwritten);
            records.push(judged.record);
        });
        records
    }

    /// Like [`Campaign::run`], for long campaigns and long runs. Keeps no records in memory, and streams a long trace
    /// to a file. Use [`JudgedRun::trace`] to get all events of such a run. A passing run that is not kept may lack
    /// its spans.
    pub fn for_each(&self, jobs: &[Job<'_>], finished: impl FnMut(JudgedRun, Option<WriteError>)) {
        self.execute(jobs, Some(self.out.unwrap_or(&std::env::temp_dir())), finished);
    }

    fn execute(
        &self,
        jobs: &[Job<'_>],
        traces: Option<&Path>,
        mut finished: impl FnMut(JudgedRun, Option<WriteError>),
    ) {
        let signals = StopSignals::default();
        let waiting = jobs.iter().take_while(|_| !self.should_stop(&signals));
        let mut examples = Examples::default();
        let mut progress = Progress { further_runs: harm::FURTHER_RUNS, ..Progress::default() };

        parallel::for_each(
            self.threads,
            waiting,
            |job| {
                let runs = self.runs_of(job, job.seed == jobs[0].seed, traces);
                self.signal(&runs, &signals);
                (job, runs)
            },
            |(job, runs)| {
                for mut judged in runs {
                    let unwritten = self.save_if_kept(job, &mut judged, &mut examples).err();
                    progress.count(&judged, self.is_telling(&judged.record));
                    finished(judged, unwritten);
                }
                progress.end_job(self.stop_after)
            },
        );
    }

    fn signal(&self, runs_of_job: &[JudgedRun], signals: &StopSignals) {
        let telling = runs_of_job.iter().filter(|run| self.is_telling(&run.record)).count();
        signals.telling_failures.fetch_add(telling, Ordering::Relaxed);
        signals.is_misconfigured.fetch_or(is_aborted_before_faults(&runs_of_job[0]), Ordering::Relaxed);
    }

    fn should_stop(&self, signals: &StopSignals) -> bool {
        self.interrupted.load(Ordering::Relaxed)
            || self.stop_after.is_some_and(|enough| signals.telling_failures.load(Ordering::Relaxed) >= enough.max(1))
            || signals.is_misconfigured.load(Ordering::Relaxed)
    }

    fn save_if_kept(&self, job: &Job<'_>, judged: &mut JudgedRun, examples: &mut Examples) -> Result<(), WriteError> {
        let is_kept = examples.admit(&judged.record) || job.keep || judged.record.abort_reason().is_some();
        if is_kept && let Some(out) = self.out {
            judged.save(out, self.replay)?;
        }
        Ok(())
    }

    /// True for a failure that a later one would not improve on.
    fn is_telling(&self, record: &RunRecord) -> bool {
        record.effect() == VerdictWord::Invalid && !(self.reduces_failures && harm::is_harmless_step(record))
    }

    /// The run of a job, followed by those in which its probes have failed.
    fn runs_of(&self, job: &Job<'_>, is_first_seed: bool, traces: Option<&Path>) -> Vec<JudgedRun> {
        let mut first = self.one(job, is_first_seed, traces);
        let confirmed = if job.is_probed && !first.record.is_void() { self.probe(job, &mut first) } else { Vec::new() };

        if is_first_seed && first.record.effect() == VerdictWord::Valid {
            job.pairing.test_the_tests(&mut first);
        }
        [first].into_iter().chain(confirmed).collect()
    }

    fn probe(&self, job: &Job<'_>, first: &mut JudgedRun) -> Vec<JudgedRun> {
        let failures = usize::from(first.record.effect() == VerdictWord::Invalid);
        let mut probes =
            Probes { campaign: self, job, command: first.record.replay.clone(), failures, failed: Vec::new() };

        if probes.wants_more() {
            job.pairing.probe(first, job.scenario, &mut probes);
        }
        probes.failed
    }

    fn one(&self, job: &Job<'_>, is_first_seed: bool, traces: Option<&Path>) -> JudgedRun {
        let begun = ThreadTime::now();
        let apart = machine::time_apart();
        let launched = Instant::now();

        // The caller has checked every scenario against its system.
        let plan = job.pairing.draw(job.scenario, job.seed).expect("a plan that is drawn makes sense");
        let purpose = Purpose::Campaign { traces, is_kept: job.keep || traces.is_none() };
        let run = |plan: Plan| job.pairing.run_for(plan, purpose).expect("a drawn plan is valid");
        let again = self.verify_determinism.then(|| run(plan.clone()));
        let mut judged = run(plan);
        match &again {
            Some(again) => judged.record_repetition(again),
            None if self.reduces_failures && judged.record.effect() == VerdictWord::Invalid => {}
            None => judged.verify_repetition(job.pairing, is_first_seed),
        }

        judged.record.place = job.scenario.place.clone();
        judged.record.replay = job.pairing.command(job.scenario, &job.seed.to_string());
        // Programs compute in processes of their own.
        let took =
            if job.pairing.is_real() { launched.elapsed() } else { begun.elapsed() + machine::time_apart() - apart };
        judged.record.seconds = took.as_secs_f64();

        if let Some(again) = again.filter(|again| judged.first_difference(again).is_some()) {
            judged.record.verdict = VerdictWord::Invalid;
            judged.record.marks.is_accepted = false;
            judged.record.anomalies.insert(0, differs(&judged, &again));
        }
        judged.explain();
        judged
    }
}

/// The confirmations that follow one job.
struct Probes<'a> {
    campaign: &'a Campaign<'a>,
    job: &'a Job<'a>,
    /// The command that repeats the job.
    command: String,
    failures: usize,
    failed: Vec<JudgedRun>,
}

impl Confirmations for Probes<'_> {
    fn wants_more(&self) -> bool {
        let has_enough = self.campaign.stop_after.is_some_and(|enough| self.failures >= enough.max(1));
        !has_enough && !self.campaign.interrupted.load(Ordering::Relaxed)
    }

    fn confirm(&mut self, plan: Plan) -> RunRecord {
        let mut run = self.job.pairing.run(plan).expect("a pairing accepts its own probe");
        run.record.place = self.job.scenario.place.clone();
        run.record.replay = self.command.clone();

        let record = run.record.clone();
        self.failures += usize::from(record.effect() == VerdictWord::Invalid);
        if record.verdict == VerdictWord::Invalid {
            self.failed.push(run);
        }
        record
    }
}

/// The command that replays the run in a directory.
pub fn replay(folder: &Path) -> String {
    ReplayCommand::new(folder).to_string()
}

/// The key that groups failing runs: system, mode, workload, defect and first anomaly.
pub fn cause(record: &RunRecord) -> String {
    let first = record.anomalies.first().map_or("undecided", |anomaly| anomaly.name.as_str());
    let defect = record.defect.as_deref().unwrap_or("");
    format!("{}/{}/{}/{defect}: {first}", record.system, record.mode, record.workload)
}

fn differs(one: &JudgedRun, other: &JudgedRun) -> AnomalyRecord {
    let first = one.events().into_iter().zip(other.events()).find(|(one, other)| one != other).map(|(one, _)| one.time);
    let how = one.first_difference(other).unwrap_or_default();
    AnomalyRecord {
        name: "nondeterminism".to_owned(),
        breaks: "determinism".to_owned(),
        claimed: true,
        operations: Vec::new(),
        sources: Vec::new(),
        sentence: format!("the same plan gave two different runs: {how}"),
        why: Vec::new(),
        at: first,
        explanation: ExplanationRecord::default(),
    }
}

/// Such a mistake of the setup ends every other seed too.
fn is_aborted_before_faults(run: &JudgedRun) -> bool {
    run.record.abort_reason().is_some() && !run.record.is_aborted_after_fault()
}
