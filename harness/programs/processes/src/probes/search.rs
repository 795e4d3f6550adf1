//! Makes as many experiments as the budget allows, and hands those that look wrong to a confirmation.
//!
//! Starting a system costs more than many requests, so one run makes a whole batch of experiments. Its first one follows
//! the tests exactly. A later one may find a state that the earlier ones have changed, and then waits for another batch.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use shakedown_engine::catalogue::Confirm;
use shakedown_results::VerdictWord;
use shakedown_results::record::probing::Probing;
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::Probe;
use shakedown_simulator::search::Scenario;

use super::choice::Choice;
use super::confirmation::{first_controls, recorded, second_control};
use super::judge::{Case, Verdict};
use super::lab::{Lab, STEPS_PER_SECOND};
use super::script::{Act, Observed, Outcome, Script, Side, Step};
use super::state::Masks;
use super::suite::Suite;
use crate::definition::Definition;
use crate::pairing::plans;

/// Each kind of write has its line in the record of the run.
const MAX_KINDS: usize = 200;
const MAX_REMARKS: usize = 20;
/// A batch gets at most this part of the budget, so that all probes get some.
const BATCHES_PER_BUDGET: u64 = 6;
const MIN_BATCH: usize = 12;
/// For each such part of the budget, one confirmation may fail and one may pass. They come on top of it.
const STEPS_PER_CONFIRMATION: u64 = 10 * STEPS_PER_SECOND;
const MIN_CONFIRMATIONS: u64 = 4;
/// The time for the recovery after a stop, on top of that for background work.
const RECOVERY: Duration = Duration::from_secs(5);
/// The number of restarts that the tests judge themselves. Each costs a whole run.
const MAX_RESTARTS: usize = 8;

/// The nodes that a campaign may kill, and whose data must last. `None` if it has no faults at all.
pub(crate) fn stoppable_nodes(definition: &Definition, scenario: &Scenario, nodes: usize) -> Option<Vec<usize>> {
    let choices = plans::choices(definition, scenario).ok().filter(|choices| !choices.is_empty())?;
    let kills = Vec::from_iter(
        choices.iter().filter(|choice| matches!(choice.kind, Kind::Kill | Kind::Crash | Kind::PowerLoss)),
    );

    let mut roles = definition.servers();
    roles.retain(|role| {
        role.is_durable() && kills.iter().any(|kill| kill.role.is_none_or(|named| named.name == role.name))
    });
    // A database is more likely to hold the data, and shrinking tries the first nodes alone.
    roles.sort_by_key(|role| role.stage);
    Some(roles.into_iter().flat_map(|role| role.among(nodes)).collect())
}

pub(crate) struct Search<'a> {
    lab: &'a Lab<'a>,
    stoppable: Vec<usize>,
    may_lose_writes: bool,
    /// In steps.
    budget: u64,
    spent: u64,
    /// The plain control of each write that a read can see.
    controls: BTreeMap<usize, Observed>,
    suspects: Vec<Suspect>,
    report: Probing,
}

/// The experiments of one family that have not been made, each with its rank among those of its write.
type Queue = Vec<(usize, Step)>;

struct Suspect {
    step: Step,
    /// `None` if a server has failed.
    experiment: Option<Observed>,
    controls: Vec<Observed>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(lab: &'a Lab<'a>, stoppable: Vec<usize>, budget: Duration) -> Search<'a> {
        Search {
            lab,
            stoppable,
            may_lose_writes: lab.definition.mode(&lab.plan.system.mode).is_some_and(|mode| mode.may_lose_writes),
            budget: (budget.as_secs_f64() * STEPS_PER_SECOND as f64) as u64,
            spent: 0,
            controls: BTreeMap::new(),
            suspects: Vec::new(),
            report: Probing::default(),
        }
    }

    pub(crate) fn run(mut self, confirm: Confirm<'_>) -> Probing {
        let suite = match recorded(self.lab) {
            Ok(suite) => suite,
            Err(reason) => {
                self.report.gaps.insert(reason);
                return self.report;
            }
        };
        self.spent += self.lab.record().steps;
        self.report.gaps.clone_from(&suite.gaps);

        let choice = Choice::new(&suite, &self.lab.plan.nodes);
        self.find_visible_writes(&choice);
        self.make_experiments(&choice);

        let has_lost_write = self.confirm_suspects(&choice, confirm);
        if !has_lost_write {
            self.restart_under_tests(&choice, confirm);
        }
        self.report
    }

    fn has_budget(&self) -> bool {
        self.spent < self.budget
    }

    fn follow(&mut self, suite: &Suite, script: Script) -> Arc<Outcome> {
        let outcome = self.lab.outcome(suite, script);
        self.spent += outcome.steps;
        outcome
    }

    fn replay(&mut self, suite: &Suite, steps: Vec<Step>) -> Arc<Outcome> {
        self.follow(suite, Script::Replay { steps, max_steps: self.budget / BATCHES_PER_BUDGET })
    }

    fn plain_step(&self, choice: &Choice<'_>, request: usize, other: usize) -> Step {
        choice.step(request, other, Duration::from_millis(self.lab.plan.quiet_ms))
    }

    /// Sends the first write of each kind between two rounds of reads. This gets at most a third of the budget.
    fn find_visible_writes(&mut self, choice: &Choice<'_>) {
        let mut open = VecDeque::from(choice.kinds());
        if open.len() > MAX_KINDS {
            self.report
                .gaps
                .insert(format!("the tests have {} kinds of writes, and the first {MAX_KINDS} are probed", open.len()));
            open.truncate(MAX_KINDS);
        }
        for write in &open {
            self.report.routes.entry(choice.exchange(*write).route().to_owned()).or_default();
        }

        let limit = self.spent + self.budget / 3;
        while !open.is_empty() && self.spent < limit {
            let steps = Vec::from_iter(open.iter().map(|write| self.plain_step(choice, *write, *write)));
            let outcome = self.replay(choice.suite, steps.clone());
            open.pop_front();

            for (step, observed) in steps.iter().zip(&outcome.observed) {
                // The tests may have prepared this write without HTTP.
                let exchange = choice.exchange(step.request);
                if observed.status(Side::A) != Some(exchange.response.status) {
                    continue;
                }

                open.retain(|write| *write != step.request);
                let is_seen = observed.before != observed.after;
                let route = self.report.routes.entry(exchange.route().to_owned()).or_default();
                route.is_seen = route.is_seen.max(Some(is_seen));
                self.controls.extend(is_seen.then(|| (step.request, observed.clone())));
            }
        }
    }

    /// The family that has cost least goes next. Each but that of the pairs gets one batch in any case.
    fn make_experiments(&mut self, choice: &Choice<'_>) {
        let mut queues = [self.copies(choice), self.cuts(choice), self.stops(choice), self.pairs(choice)];
        let mut costs = [0, 0, 0, 1];

        while let Some(next) =
            (0..queues.len()).filter(|family| !queues[*family].is_empty()).min_by_key(|family| costs[*family])
            && (self.has_budget() || costs[next] == 0)
        {
            let before = self.spent;
            self.run_batch(choice, &mut queues[next]);
            costs[next] += self.spent - before + 1;
        }
        self.report.untried = queues.iter().map(|queue| queue.len() as u64).sum();
    }

    fn overlaps(
        &self,
        choice: &Choice<'_>,
        request: usize,
        other: usize,
    ) -> impl Iterator<Item = (usize, Step)> + use<> {
        let step = self.plain_step(choice, request, other);
        let hold = choice.hold_for(other);
        choice
            .holds(request)
            .into_iter()
            .map(move |before| Step { act: Act::Overlap { before, hold }, ..step.clone() })
            .enumerate()
    }

    fn copies(&self, choice: &Choice<'_>) -> Queue {
        self.controls.keys().flat_map(|write| self.overlaps(choice, *write, *write)).collect()
    }

    fn pairs(&self, choice: &Choice<'_>) -> Queue {
        let is_seen = |write: usize| {
            self.report.routes.get(choice.exchange(write).route()).is_some_and(|route| route.is_seen == Some(true))
        };
        let pairs = choice.pairs().into_iter().filter(|[one, _]| is_seen(*one)).take(MAX_KINDS);
        pairs.flat_map(|[one, other]| self.overlaps(choice, one, other).take(2)).collect()
    }

    fn stopping(&self, choice: &Choice<'_>, write: usize, act: Act) -> Step {
        let step = self.plain_step(choice, write, write);
        Step { act, wait: step.wait + RECOVERY, ..step }
    }

    fn cuts(&self, choice: &Choice<'_>) -> Queue {
        let mut queue = Queue::new();
        for write in self.controls.keys().copied() {
            let mut cuts = choice.cuts(write);
            cuts.retain(|cut| self.stoppable.iter().any(|node| self.lab.plan.nodes[*node] == cut.node));
            queue.extend(cuts.into_iter().map(|cut| self.stopping(choice, write, Act::Cut(cut))).enumerate());
        }
        queue
    }

    /// Writes that make the same statements share their fate, so one of them comes first.
    fn stops(&self, choice: &Choice<'_>) -> Queue {
        if self.stoppable.is_empty() || self.may_lose_writes {
            return Queue::new();
        }

        let mut seen = BTreeSet::new();
        let stops = self.controls.keys().map(|write| {
            let statements = choice.exchange(*write).statements.iter().filter(|statement| statement.writes());
            let names = BTreeSet::from_iter(statements.map(|statement| (statement.node, &statement.name)));
            let is_repetition = !names.is_empty() && !seen.insert(names);
            (usize::from(is_repetition), self.stopping(choice, *write, Act::Stop(self.stoppable.clone())))
        });
        stops.collect()
    }

    /// The first experiment of a batch leaves the queue in any case.
    fn run_batch(&mut self, choice: &Choice<'_>, queue: &mut Queue) {
        let steps = next_batch(queue);
        queue.retain(|(_, open)| *open != steps[0]);

        let outcome = self.replay(choice.suite, steps.clone());
        let made = &steps[..outcome.observed.len()];
        let controls = self.controls_of(choice.suite, made);

        for ((step, experiment), controls) in made.iter().zip(&outcome.observed).zip(controls) {
            let suspect = Suspect { step: step.clone(), experiment: Some(experiment.clone()), controls };
            if self.conclude(choice, suspect, *step == steps[0]) {
                queue.retain(|(_, open)| open != step);
            }
        }

        if let Some(step) = steps.get(made.len()).filter(|_| outcome.has_finding) {
            queue.retain(|(_, open)| open != step);
            self.suspects.push(Suspect { step: step.clone(), experiment: None, controls: Vec::new() });
        } else if let Some(trouble) = &outcome.trouble {
            self.remark(format!("a run of experiments ended early: {trouble}"));
        }
    }

    /// The controls of each step. They are missing if their run did not get that far.
    fn controls_of(&mut self, suite: &Suite, steps: &[Step]) -> Vec<Vec<Observed>> {
        let Some(first @ Step { act: Act::Overlap { .. }, .. }) = steps.first() else {
            return steps.iter().map(|step| vec![self.controls[&step.request].clone()]).collect();
        };

        let mut all = vec![Vec::new(); steps.len()];
        for order in 0..first_controls(first).len() {
            let serial = steps.iter().map(|step| first_controls(step).swap_remove(order)).collect();
            let outcome = self.follow(suite, Script::Replay { steps: serial, max_steps: u64::MAX });
            all.iter_mut().zip(&outcome.observed).for_each(|(controls, observed)| controls.push(observed.clone()));
        }
        all
    }

    /// Returns false if the experiment may say more in another batch.
    fn conclude(&mut self, choice: &Choice<'_>, suspect: Suspect, is_first: bool) -> bool {
        let exchange = choice.exchange(suspect.step.request);
        let is_faithful =
            suspect.controls.first().is_some_and(|control| control.status(Side::A) == Some(exchange.response.status));
        if !is_faithful || suspect.controls.len() < first_controls(&suspect.step).len() {
            return false;
        }

        match suspect.judge(choice.suite, &Masks::default()) {
            Verdict::Unjudged(_) if !is_first => return false,
            Verdict::Fails { .. } => self.suspects.push(suspect),
            verdict => self.settle(choice, &suspect.step, verdict),
        }
        true
    }

    /// Records a verdict that needs no confirmation.
    fn settle(&mut self, choice: &Choice<'_>, step: &Step, verdict: Verdict) {
        match verdict {
            // A stop may end the session of the tests. Other reasons are accidents of a batch.
            Verdict::Unjudged(reason) if matches!(step.act, Act::Stop(_)) => self.remark(reason),
            Verdict::Unjudged(_) => {}
            Verdict::Remark(remark) => {
                self.remark(remark);
                self.count(choice, step);
            }
            Verdict::Holds | Verdict::Fails { .. } => self.count(choice, step),
        }
    }

    fn count(&mut self, choice: &Choice<'_>, step: &Step) {
        let route = self.report.routes.entry(choice.exchange(step.request).route().to_owned()).or_default();
        match step.act {
            Act::Stop(_) => route.durability += 1,
            Act::Cut(_) => route.atomicity += 1,
            _ => route.linearizability += 1,
        }
    }

    fn remark(&mut self, sentence: String) {
        if self.report.remarks.len() < MAX_REMARKS {
            self.report.remarks.insert(sentence.lines().next().unwrap_or_default().to_owned());
        }
    }

    /// One bug shows in many writes, so each probe fails once for each node and route, and the others stay suspects. Returns true
    /// if a write was lost.
    fn confirm_suspects(&mut self, choice: &Choice<'_>, confirm: Confirm<'_>) -> bool {
        let limit = (self.budget / STEPS_PER_CONFIRMATION).max(MIN_CONFIRMATIONS) as usize;
        let mut failed: Vec<Culprit> = Vec::new();
        let mut refuted = 0;
        let mut masks = Masks::default();
        let mut has_lost_write = false;

        for suspect in in_turn(std::mem::take(&mut self.suspects)) {
            // A refuted suspect has shown volatile fields, which may be all that this one has.
            match suspect.experiment.as_ref().map(|_| suspect.judge(choice.suite, &masks)) {
                None | Some(Verdict::Fails { .. }) => {}
                Some(verdict) => {
                    self.settle(choice, &suspect.step, verdict);
                    continue;
                }
            }

            let probe = self.probe_of(choice, &suspect.step);
            let culprit = Culprit::new(&probe, choice.exchange(suspect.step.request).route());
            let is_due = failed.len() < limit && refuted < limit && !failed.iter().any(|known| known.covers(&culprit));
            let Some(record) = is_due.then(|| confirm(self.lab.plan_with(probe.clone()))).flatten() else {
                if failed.iter().all(|known| known.to_string() != culprit.to_string()) {
                    self.report.suspects.insert(culprit.to_string());
                }
                continue;
            };

            if record.verdict == VerdictWord::Invalid {
                self.count(choice, &suspect.step);
                has_lost_write |= matches!(probe, Probe::Durability { .. });
                // A failure that the user has accepted must not hide the next.
                failed.extend((!record.marks.is_accepted).then_some(culprit));
                continue;
            }

            refuted += 1;
            masks.extend(second_control(self.lab, &probe).map(|(masks, _)| masks).unwrap_or_default());
            match record.undecided {
                Some(reason) => self.remark(format!("{culprit} was not judged: {reason}")),
                None => self.count(choice, &suspect.step),
            }
        }
        has_lost_write
    }

    fn probe_of(&self, choice: &Choice<'_>, step: &Step) -> Probe {
        let request = choice.exchange(step.request).name.clone();
        match step.act.clone() {
            Act::Stop(nodes) => Probe::Durability { request, nodes: self.names(&nodes) },
            Act::Cut(before) => Probe::Atomicity { request, before },
            Act::Overlap { before, .. } => {
                Probe::Linearizability { request, before, other: choice.exchange(step.other).name.clone() }
            }
            Act::Serial { .. } => unreachable!("a control is no experiment"),
        }
    }

    fn names(&self, nodes: &[usize]) -> Vec<String> {
        nodes.iter().map(|node| self.lab.plan.nodes[*node].clone()).collect()
    }

    /// Lets the assertions of the tests judge stops between their requests, in any protocol.
    fn restart_under_tests(&mut self, choice: &Choice<'_>, confirm: Confirm<'_>) {
        let suite = choice.suite;
        let has_judged = self.report.has_judged_durability();
        let wanted = if self.may_lose_writes {
            0
        } else if has_judged {
            MAX_RESTARTS / 4
        } else {
            MAX_RESTARTS
        };

        for (nth, answer) in promising_answers(choice).into_iter().take(wanted).enumerate() {
            let mut nodes = self.stoppable.clone();
            nodes.retain(|node| *node != suite.answers[answer].host);
            if nodes.is_empty() || !self.has_budget() && (nth > 0 || has_judged) {
                return;
            }

            let outcome = self.follow(suite, Script::Restart { answer, nodes: nodes.clone(), wait: RECOVERY });
            if outcome.failed_test.is_none() && !outcome.has_finding {
                self.report.restarts += u64::from(outcome.trouble.is_none());
                continue;
            }

            let probe = Probe::Restart { after_answer: answer as u32 + 1, nodes: self.names(&nodes) };
            match confirm(self.lab.plan_with(probe)) {
                Some(record) if record.verdict == VerdictWord::Valid => self.report.restarts += 1,
                Some(record) if record.verdict == VerdictWord::Unknown => {
                    return self.remark(record.undecided.unwrap_or_default());
                }
                _ => return,
            }
        }
    }
}

impl Suspect {
    /// The places at which the runs differ already before the step say nothing.
    fn judge(&self, suite: &Suite, masks: &Masks) -> Verdict {
        let experiment = self.experiment.as_ref().expect("the experiment has ended");
        let unequal = self.controls.iter().flat_map(|control| experiment.before.differences(&control.before, masks));

        let masks = &masks.with_places(unequal);
        Case { suite, step: &self.step, experiment, controls: &Vec::from_iter(&self.controls), masks }.judge()
    }
}

/// The place of the bug that a probe may have found.
struct Culprit {
    kind: &'static str,
    route: String,
    node: Option<String>,
}

impl Culprit {
    fn new(probe: &Probe, route: &str) -> Culprit {
        let node = match probe {
            Probe::Atomicity { before, .. } | Probe::Linearizability { before: Some(before), .. } => {
                Some(before.node.clone())
            }
            _ => None,
        };
        Culprit { kind: probe.kind(), route: route.to_owned(), node }
    }

    fn covers(&self, other: &Culprit) -> bool {
        self.kind == other.kind && (self.route == other.route || self.node == other.node)
    }
}

impl fmt::Display for Culprit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.kind, self.route)
    }
}

/// The experiments of the lowest rank, and further ones if those are few. They are in the order of their requests.
fn next_batch(queue: &Queue) -> Vec<Step> {
    let mut ranked = queue.clone();
    ranked.sort_by_key(|(rank, step)| (*rank, step.request));
    let of_lowest_rank = ranked.partition_point(|(rank, _)| *rank == ranked[0].0);
    ranked.truncate(of_lowest_rank.max(MIN_BATCH));
    ranked.sort_by_key(|(rank, step)| (step.request, *rank));

    // A request can't be the second of one pair and the first of the next.
    let mut steps = Vec::from_iter(ranked.into_iter().map(|(_, step)| step));
    steps.dedup_by(|step, last| step.request != last.request && step.request <= last.other);
    steps
}

/// Orders the suspects so that each probe gets its first confirmation before another gets its second.
fn in_turn(suspects: Vec<Suspect>) -> Vec<Suspect> {
    let mut ranked = Vec::new();
    for suspect in suspects {
        let is_alike = |(_, other): &&(usize, Suspect)| {
            std::mem::discriminant(&other.step.act) == std::mem::discriminant(&suspect.step.act)
        };
        ranked.push((ranked.iter().filter(is_alike).count(), suspect));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, suspect)| suspect).collect()
}

/// The positions of the answers after which a stop may lose most: those of writes, and otherwise the middle of the tests,
/// their quarters and so on.
fn promising_answers(choice: &Choice<'_>) -> Vec<usize> {
    let answers = &choice.suite.answers;
    let position =
        |write: usize| answers.partition_point(|answer| answer.order < choice.exchange(write).answered.order);
    let mut candidates = Vec::from_iter(choice.kinds().into_iter().map(position));
    if candidates.is_empty() {
        // No test reads anything after the last answer.
        candidates.extend(0..answers.len().saturating_sub(1));
    }

    let mut spread = Vec::new();
    let mut parts = VecDeque::from([&candidates[..]]);
    while let Some(part) = parts.pop_front() {
        if let (before, [middle, after @ ..]) = part.split_at(part.len() / 2) {
            spread.push(*middle);
            parts.extend([before, after]);
        }
    }
    spread
}
