//! Shrinks the plan of a failing run until every remaining part is needed for the failure.
//!
//! ```text
//!   failing run ──► cut the probes, and what follows the detection ──► keep the proof ──► cut what happened long before
//!     ──► faults ──► if many remain: more latencies, merged faults ──► clients ──► keys ──► milder faults
//!     ──► operations ──► nodes ──► shorter faults ──► repeat until nothing changes
//!     ──► the same again with the final reads, and with other message latencies
//!     ──► single messages for rates ──► faults that only shift time ──► move the rest to where it fails under most timings
//!     ──► search again with fewer kinds of fault ──► yields and split writes
//! ```
//!
//! The runs of simulated programs are too dear for that order; `programs.rs` has theirs. Other costly runs first lose
//! their ending and their idle time. `meter.rs` limits the work of both.
//!
//! Removing a part does not change the rest: every fault has its own seed and time, and an operation keeps the time at
//! which it was invoked in the last failing run. A smaller plan is accepted if it fails in the same way. Candidates run
//! on all threads, and the first accepted one in order is taken, so the result does not depend on the number of
//! threads. The method follows Zeller & Hildebrandt, "Simplifying and isolating failure-inducing input" (2002).

mod again;
mod anchors;
mod as_run;
pub mod candidates;
mod choices;
mod cuts;
mod failure;
mod fixing;
mod meter;
mod probe;
mod programs;
mod simpler;
mod slack;
mod steady;

use std::collections::HashSet;
use std::ops::Range;

use shakedown_checkers::parallel;
use shakedown_results::explain::explanation::{Change, Original};
use shakedown_results::record::reduced_name;
use shakedown_results::{FaultRecord, Phases, ShrunkRecord};

use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::{experiments, explain};
pub use crate::reproduce::Effort;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::MILLISECOND;

pub(crate) use cuts::{until, without_operation};
pub use failure::Failure;
pub(crate) use failure::Symptom;
use meter::Meter;
pub(crate) use simpler::milder;

/// Shrinks the plan of a failing run. Returns the run of the smallest plan that fails in the same way, or nothing if
/// the run does not fail.
pub fn shrink(pairing: &dyn Pairing, failing: JudgedRun, effort: Effort) -> Option<JudgedRun> {
    shrink_and_report(pairing, failing, effort, &|_| {})
}

/// The state of a search.
#[derive(Clone, Copy)]
pub struct Shrinking<'a> {
    /// The failing plan that the search is cutting. It may have less time to recover than the original, and it may be
    /// larger than an earlier one.
    pub plan: &'a Plan,
    /// The used share of the search's work. At 100, the search ends.
    pub percent: u64,
}

/// Like [`shrink`], but calls `report` after each step.
pub fn shrink_and_report(
    pairing: &dyn Pairing,
    failing: JudgedRun,
    effort: Effort,
    report: &dyn Fn(Shrinking<'_>),
) -> Option<JudgedRun> {
    if failing.plan.probe().is_some() {
        return probe::shrink(pairing, &failing, effort);
    }

    let name = failing.record.run.clone();
    let whole = failing.plan_as_run();
    let faults = failing.record.applied_faults.clone();
    let original = Original::new(&failing.record);
    let meter = Meter::new(&failing, effort);

    let attempt = |start: JudgedRun| {
        let search = Search::run(pairing, start, effort, &meter, report)?;
        search.report_state();
        let is_cut_short = search.is_spent();

        let plan = Plan { name: reduced_name(&name), recovery_ms: whole.recovery_ms, ..search.best.plan.clone() };
        let shrunk = run_metered(pairing, plan.sealed(), &meter)?;
        // It may pass with more time to recover, or because the system is not deterministic.
        search.failure.is_in(&shrunk).then_some((search, shrunk, is_cut_short))
    };
    let quick = with_short_recovery(pairing, &failing, &whole, &meter).and_then(attempt);
    let (search, mut shrunk, is_cut_short) = quick.or_else(|| {
        meter.restore_half();
        attempt(failing)
    })?;

    // The cuts of programs never try to do without an operation of the proof.
    let is_finished = !is_cut_short && !search.has_spare_parts && !shrunk.has_programs();
    let needs = if shrunk.has_programs() { search.proven_needs() } else { Vec::new() };
    let Search { spent, failure, plan: left, best, .. } = search;
    let is_left = |fault: &FaultRecord| shrunk.plan.faults.iter().any(|left| left.id == fault.id);
    let left_out = faults.into_iter().filter(|fault| !is_left(fault)).collect();

    // The last round tried to remove every single part. But the report may now lead with another anomaly.
    let reported = Failure::with_harm(&shrunk)?;
    let is_minimal = is_finished
        && (reported.includes(&failure) || needs_every_part(pairing, &shrunk, &reported, effort.threads, &meter));
    shrunk.record.shrunk = Some(ShrunkRecord {
        from: name,
        operations: [whole.operations(), left.operations()],
        faults: [whole.faults.len(), left.faults.len()],
        nodes: [whole.nodes.len(), left.nodes.len()],
        runs: spent,
        is_minimal,
        left_out,
    });

    if shrunk.has_programs() {
        finish_programs(pairing, &mut shrunk, &best, needs, effort);
    } else {
        shrunk.record.marks.probes = left.probes().len();
        if effort.is_interrupted() {
            shrunk.explain();
        } else if meter.try_book(experiments::most_runs(&shrunk), &shrunk) {
            explain::investigate(pairing, &mut shrunk, effort.threads);
        } else {
            explain::tell_story(pairing, &mut shrunk);
        }
    }
    shrunk.set_original(Some(original));
    Some(shrunk)
}

/// Runs a plan that is no candidate of the search.
fn run_metered(pairing: &dyn Pairing, plan: Plan, meter: &Meter) -> Option<JudgedRun> {
    pairing.run(plan).ok().inspect(|run| meter.add(work_of(run)))
}

/// Adds what other runs have proven, and verifies that the result repeats. `best` is the search's run of it.
fn finish_programs(
    pairing: &dyn Pairing,
    shrunk: &mut JudgedRun,
    best: &JudgedRun,
    needs: Vec<String>,
    effort: Effort,
) {
    shrunk.add_facts(needs);
    if effort.is_interrupted() {
        return;
    }

    shrunk.add_facts(Vec::from_iter(explain::need_for_power_loss(pairing, shrunk)));
    shrunk.add_facts(Vec::from_iter(explain::need_for_strict_disk(pairing, shrunk)));
    shrunk.add_facts(Vec::from_iter(explain::need_for_zeros(pairing, shrunk)));
    shrunk.record_repetition(best);
    pairing.reproducer().add_stacks(pairing, shrunk);
}

/// The same failure with less time to recover. A harsh run that never recovers waits for minutes, and so would each of
/// its smaller plans.
fn with_short_recovery(pairing: &dyn Pairing, failing: &JudgedRun, plan: &Plan, meter: &Meter) -> Option<JudgedRun> {
    const RECOVERY_MS: u64 = 2_500;

    let Phases { healed, ended, .. } = failing.record.phases;
    // A program may need that time to start.
    let has_waited = !failing.has_programs() && (ended - healed) / MILLISECOND >= plan.recovery_ms;
    if plan.machines().is_none() || !has_waited || plan.recovery_ms <= RECOVERY_MS {
        return None;
    }

    let run = run_metered(pairing, Plan { recovery_ms: RECOVERY_MS, ..plan.clone() }, meter)?;
    (Failure::with_harm(&run) == Failure::with_harm(failing)).then_some(run)
}

/// True if removing any single fault or operation makes the failure disappear. False if the work for that is lacking.
fn needs_every_part(pairing: &dyn Pairing, run: &JudgedRun, failure: &Failure, threads: usize, meter: &Meter) -> bool {
    let faults = run.plan.faults.iter().map(|fault| Change::Without { fault: fault.id });
    let operations = invocations(run).into_iter().flatten();
    let operations = operations.map(|invoked| Change::WithoutOperation { operation: invoked.index });
    let changes: Vec<Change> = faults.chain(operations).collect();
    let fails = |change: &Change| {
        experiments::apply(run, change)
            .and_then(|plan| pairing.run(plan).ok())
            .is_some_and(|smaller| failure.is_kept_by(&smaller, run))
    };
    meter.try_book(changes.len(), run) && !parallel::map_until(threads, &changes, fails, |fails| *fails).contains(&true)
}

/// The limits of one attempt, within those of the [`Meter`].
#[derive(Clone, Copy)]
struct Budget {
    /// The limit of [`Search::spent`].
    runs: usize,
    /// The simulated time that is left, in milliseconds.
    simulated_ms: u64,
    /// True if the time may still be raised for a plan with many faults.
    may_rise: bool,
    /// The limit of [`Search::work`].
    work: u64,
}

impl Budget {
    fn new(runs: usize) -> Budget {
        Budget { runs, simulated_ms: runs as u64 * USUAL_MS, may_rise: true, work: u64::MAX }
    }
}

struct Search<'a> {
    pairing: &'a dyn Pairing,
    effort: Effort,
    meter: &'a Meter,
    report: &'a dyn Fn(Shrinking<'_>),
    failure: Failure,
    /// Number of message latencies to try for each smaller plan.
    timings: usize,
    /// Number of plans tried. Counts only those that a single thread would have tried.
    spent: usize,
    /// The sum of [`work_of`] over these plans.
    work: u64,
    budget: Budget,
    /// True if the plan keeps parts that only make it fail under more timings.
    has_spare_parts: bool,
    /// The hashes of plans that did not fail in the same way.
    tried: HashSet<String>,
    /// Those among them that broke no claim.
    passed: HashSet<String>,
    /// The smallest failing plan so far, and its run.
    plan: Plan,
    best: JudgedRun,
}

impl<'a> Search<'a> {
    /// Returns the finished search, or `None` if the run does not fail.
    fn run(
        pairing: &'a dyn Pairing,
        failing: JudgedRun,
        effort: Effort,
        meter: &'a Meter,
        report: &'a dyn Fn(Shrinking<'_>),
    ) -> Option<Search<'a>> {
        let failure = Failure::with_harm(&failing)?;
        let inside = failure.without_harm();
        let plan = failing.plan_as_run();
        let whole = plan.clone();
        let quiet_ms = plan.quiet_ms;

        // The attempt to keep the harm gets a third of the budget, since a history with violations is slow to check.
        let first_attempt = Budget { may_rise: false, ..Budget::new(effort.runs.div_ceil(3)) };
        let budget = if inside.is_some() { first_attempt } else { Budget::new(effort.runs) };
        let tried = HashSet::new();
        let mut search = Search {
            pairing,
            effort,
            meter,
            report,
            failure,
            timings: 1,
            spent: 0,
            work: 0,
            has_spare_parts: false,
            budget,
            tried,
            passed: HashSet::new(),
            plan,
            best: failing,
        };
        if search.best.has_programs() {
            search.failure = Failure::from_run(&search.best)?;
            search.budget = Budget::for_programs(effort.runs);
            search.reduce_programs();
            return Some(search);
        }
        if meter.is_tight && !pairing.has_open_load() {
            search.cut_aftermath();
            search.cut_long_gaps();
        }
        search.reduce(quiet_ms);

        if let Some(inside) = inside {
            let is_large = search.is_large();
            // A small plan that only breaks the invariant explains more than a large one in which clients notice it.
            if is_large {
                search.failure = inside;
                search.tried.clear();
            }
            if is_large || search.is_spent() {
                search.budget = Budget::new(effort.runs);
                search.reduce(quiet_ms);
            }
        }

        search.simplify_story(&whole);
        search.list_choices();
        Some(search)
    }

    /// Applies all steps until none changes the plan. `quiet_ms` is that of the original plan.
    fn reduce(&mut self, quiet_ms: u64) {
        self.reduce_under_one_timing();

        self.timings = TIMINGS;
        self.cut_early_events();
        self.restore_final_reads(quiet_ms);
        self.cut_until_stable();
    }

    fn reduce_under_one_timing(&mut self) {
        self.cut_ending();
        self.cut_all_if_never_served();
        self.cut_all_probes();
        self.cut_all_faults();
        self.fix_holds();
        self.cut_after_failure();
        self.cut_late_events();
        self.fix_fault_times();
        self.keep_proof();
        self.cut_keys();

        self.timings = 1;
        self.cut_early_events();
        self.simplify_harsh_plan();
        self.cut_until_stable();
    }

    /// Tries to do without the late look, and without repeating operations.
    fn cut_ending(&mut self) {
        self.try_edit(|plan| plan.ending.late_ms = 0);
        self.try_edit(|plan| plan.ending.repeats.clear());
    }

    /// Some parts of the plan may affect only the final reads. These also delay the probes, which a failure may need.
    fn restore_final_reads(&mut self, quiet_ms: u64) {
        if self.plan.quiet_ms != quiet_ms
            && let Some(run) = run_metered(self.pairing, Plan { quiet_ms, ..self.plan.clone() }, self.meter)
            && self.failure.is_in(&run)
        {
            self.accept(run);
        }
    }

    fn cut_until_stable(&mut self) {
        loop {
            let before = self.best.plan.content_hash();
            self.cut_faults();
            self.fix_holds();
            self.fix_fault_times();
            self.cut_many_faults();
            self.cut_probes();
            self.cut_clients();
            self.cut_keys();
            self.weaken_faults();
            self.weaken_simulation();
            self.cut_operations();
            self.cut_releases();
            self.cut_limits();
            self.cut_tuning();
            self.cut_chances();
            self.cut_choices();
            self.weaken_harshness();
            self.cut_nodes();
            self.shorten_faults();
            if self.timings == TIMINGS {
                self.cut_delaying_faults();
            }

            if self.best.plan.content_hash() == before {
                return;
            }
        }
    }

    fn is_large(&self) -> bool {
        self.plan.faults.len() > FEW_FAULTS || self.plan.operations() > FEW_OPERATIONS
    }

    fn accept(&mut self, run: JudgedRun) {
        self.plan = run.plan_as_run();
        self.best = run;
    }

    /// Accepts an edit if the plan still fails in the same way.
    fn try_edit(&mut self, edit: impl FnOnce(&mut Plan)) -> bool {
        let edited = self.plan.edited(edit);
        edited != self.plan && self.take_first(vec![edited]).is_some()
    }

    fn is_spent(&self) -> bool {
        let Budget { runs, simulated_ms, work, .. } = self.budget;
        let is_attempt_over = self.spent >= runs || simulated_ms == 0 || self.work >= work;
        is_attempt_over || self.meter.left() == 0 || self.effort.is_interrupted()
    }

    fn report_state(&self) {
        (self.report)(Shrinking { plan: &self.plan, percent: self.meter.percent() });
    }

    /// Runs the candidates and accepts the first one in order that fails in the same way. Returns its position.
    fn take_first(&mut self, candidates: Vec<Plan>) -> Option<usize> {
        self.tried.insert(self.best.plan.content_hash());
        let hashes: Vec<String> = candidates.iter().map(Plan::content_hash).collect();
        let mut seen = HashSet::new();
        let is_fresh = |at: &usize| !self.tried.contains(&hashes[*at]) && seen.insert(&hashes[*at]);
        let fresh: Vec<usize> = (0..candidates.len()).filter(is_fresh).collect();
        let fresh = &fresh[..fresh.len().min(self.budget.runs.saturating_sub(self.spent))];
        if self.is_spent() {
            return None;
        }

        let attempts = self.attempt_until_failure(&Vec::from_iter(fresh.iter().map(|at| &candidates[*at])));
        let mut taken = None;
        for (at, attempt) in fresh.iter().zip(attempts) {
            // A single thread would not have made the later attempts.
            if self.meter.left() == 0 {
                break;
            }
            self.spent += 1;
            self.work += attempt.work;
            self.meter.add(attempt.work);
            self.budget.simulated_ms = self.budget.simulated_ms.saturating_sub(attempt.took_ms);
            self.passed.extend(attempt.has_passed.then(|| hashes[*at].clone()));

            match attempt.failing {
                Some(smaller) => {
                    assert!(taken.is_none(), "the attempts end at the first failure");
                    self.accept(smaller);
                    taken = Some(*at);
                }
                None => _ = self.tried.insert(hashes[*at].clone()),
            }
        }
        self.report_state();
        taken
    }

    fn attempt_until_failure(&self, plans: &[&Plan]) -> Vec<Attempt> {
        let Search { pairing, failure, best, effort, meter, .. } = self;
        let run = |plan: &&Plan| Attempt::new(pairing.run((*plan).clone()).ok(), best, failure);

        // A run may use up much of the work that is left. One of programs also delays an interrupt.
        let at_once = if best.has_programs() { effort.threads } else { effort.threads.max(meter.runs_left(best)) };
        let mut attempts = Vec::new();
        for batch in plans.chunks(at_once.max(1)) {
            attempts.extend(parallel::map_until(effort.threads, batch, run, Attempt::has_failed));

            let work: u64 = attempts.iter().map(|attempt| attempt.work).sum();
            if attempts.iter().any(Attempt::has_failed) || work >= meter.left() || effort.is_interrupted() {
                break;
            }
        }
        attempts
    }

    /// Like [`Search::take_first`], but also tries each plan with other message latencies.
    fn take_smaller(&mut self, smaller: Vec<Plan>) -> Option<usize> {
        let mut positions = Vec::new();
        let mut candidates = Vec::new();
        for (position, plan) in smaller.into_iter().enumerate().filter(|(_, plan)| *plan != self.plan) {
            candidates.extend(timings(plan, self.timings));
            positions.resize(candidates.len(), position);
        }
        self.take_first(candidates).map(|place| positions[place])
    }

    /// Removes parts in chunks: first halves, then quarters, finally single parts, the last ones first.
    fn cut(&mut self, count: fn(&Plan) -> usize, remove: Removal) {
        let mut size = count(&self.plan).div_ceil(2).max(1);
        loop {
            let mut end = count(&self.plan);
            while end > 0 && !self.is_spent() {
                let ends = (1..=end).rev().step_by(size).take(AT_ONCE);
                let chunks: Vec<Range<usize>> = ends.map(|end| end.saturating_sub(size)..end).collect();
                let without = |chunk: &Range<usize>| self.plan.edited(|plan| remove(plan, chunk.clone(), &self.best));

                let last_tried = self.take_smaller(chunks.iter().map(without).collect()).unwrap_or(chunks.len() - 1);
                end = chunks[last_tried].start;
            }

            if size == 1 || self.is_spent() {
                return;
            }
            size = size.div_ceil(2);
        }
    }
}

/// The run of a candidate.
#[derive(Default)]
struct Attempt {
    took_ms: u64,
    work: u64,
    has_passed: bool,
    /// Present if it fails in the same way.
    failing: Option<JudgedRun>,
}

impl Attempt {
    fn new(run: Option<JudgedRun>, best: &JudgedRun, failure: &Failure) -> Attempt {
        let Some(run) = run else { return Attempt::default() };
        // Slowed clocks and idle time lengthen a run, but add no work.
        let busy_ms = run.record.phases.ended / MILLISECOND - run.execution.skipped_ms;

        Attempt {
            took_ms: busy_ms / u64::from(best.plan.deployment.timeout_factor),
            work: work_of(&run),
            has_passed: breaks_nothing(&run),
            failing: stands_for(&run, best, failure).then_some(run),
        }
    }

    fn has_failed(&self) -> bool {
        self.failing.is_some()
    }
}

fn stands_for(smaller: &JudgedRun, larger: &JudgedRun, failure: &Failure) -> bool {
    // The new failure of a program must not turn into one that the user has accepted.
    let is_accepted = smaller.has_programs() && smaller.record.marks.is_accepted && !larger.record.marks.is_accepted;
    let adds_error = smaller.record.abort_reason().is_some() && larger.record.abort_reason().is_none();
    failure.is_kept_by(smaller, larger) && !is_accepted && !adds_error
}

/// A small plan may have too few operations for a pass.
fn breaks_nothing(run: &JudgedRun) -> bool {
    run.record.recovered && run.record.anomalies.iter().all(|anomaly| !anomaly.claimed)
}

/// An estimate of a run's CPU time, in units of one message, or in the steps of programs. A measured time would make
/// results depend on the machine.
pub(crate) fn work_of(run: &JudgedRun) -> u64 {
    const START: u64 = 120;
    const START_OF_SERVER: u64 = 600;

    if run.has_programs() {
        return run.execution.programs.steps;
    }
    let busy_ms = (run.record.phases.ended / MILLISECOND).saturating_sub(run.execution.skipped_ms);
    START + START_OF_SERVER * run.plan.system.servers.len() as u64 + run.record.messages.sent + busy_ms / 8
}

/// Removes a range of parts from the plan of a run.
type Removal = fn(&mut Plan, Range<usize>, &JudgedRun);

/// A reader can follow a plan with at most this many faults and operations.
const FEW_FAULTS: usize = 5;
const FEW_OPERATIONS: usize = 30;

/// Number of candidates to create at a time. It limits memory, since each is a complete plan.
const AT_ONCE: usize = 8;

/// Number of message latencies for each smaller plan in the last rounds. Earlier rounds try only one, which is faster.
const TIMINGS: usize = 3;

/// The expected simulated time of a smaller plan, in milliseconds. If runs take longer, fewer are tried.
const USUAL_MS: u64 = 400;

/// The plan itself, followed by copies with other message latencies. Many parts of a plan matter only for the timing of
/// the others.
fn timings(plan: Plan, count: usize) -> impl Iterator<Item = Plan> {
    let count = if choices::has_timings(&plan) { count as u64 } else { 1 };
    let others: Vec<Plan> = (1..count).map(|nth| plan.edited(|plan| plan.reseed(nth))).collect();
    [plan].into_iter().chain(others)
}

/// The times of an operation, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Invoked {
    /// The index in the history.
    pub index: u64,
    pub at_ms: u64,
    pub until_ms: u64,
}

/// The planned operations that were invoked, for each client.
pub fn invocations(judged: &JudgedRun) -> Vec<Vec<Invoked>> {
    if judged.has_programs() {
        return judged.invoked_steps();
    }

    let mut times = all_invocations(judged);
    for of_client in &mut times {
        of_client.retain(|invoked| !judged.execution.is_held_read(invoked.index));
    }
    times
}

/// Like [`invocations`], with the reads of holds.
fn all_invocations(judged: &JudgedRun) -> Vec<Vec<Invoked>> {
    let (clients, phases) = (judged.plan.clients.len(), judged.record.phases);
    let mut times = vec![Vec::new(); clients];
    for operation in judged.execution.history.operations() {
        let Some(at) = operation.invoked_at().filter(|at| (phases.begun..phases.healed).contains(at)) else { continue };
        let (at_ms, until_ms) = (at / MILLISECOND, operation.completed_at().unwrap_or(at) / MILLISECOND);
        times[operation.process() as usize % clients].push(Invoked { index: operation.index(), at_ms, until_ms });
    }
    times
}
