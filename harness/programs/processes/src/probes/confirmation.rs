//! Runs the plan of one probe. Its experiment and each control begin with the same run of the tests, and give background
//! work all its time. The plan has no answer that it expects, so it passes once the service is fixed.

use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::{Claim, Rule};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::record::probing::Probing;
use shakedown_results::{ATOMIC_WRITES, DURABLE_WRITES, SERIAL_WRITES, visible};
use shakedown_simulator::plan::{Plan, Probe, RequestName, StatementName};
use shakedown_simulator::run::judge::judge_by;
use shakedown_simulator::run::runner::Finding;
use shakedown_system::ModeInfo;
use shakedown_workloads::interned;

use super::choice::Choice;
use super::judge::{Case, Verdict};
use super::lab::Lab;
use super::script::{Act, Observed, Outcome, Script, Side, Step};
use super::state::{Masks, without_volatile};
use super::suite::{Suite, is_accepted};
use crate::cluster::simulation::Stop;
use crate::verdict::{Ran, conclude};

/// A second control waits this much longer, so that the fields that follow the time differ.
const DELAY: Duration = Duration::from_millis(7_300);

/// An error is the reason why a probe can't be judged.
type Judged<T> = Result<T, String>;

/// The end of an experiment.
struct Conclusion {
    ran: Ran,
    verdict: Verdict,
    /// The route or the test by which users accept a failure.
    subject: String,
    /// See [`Recorder::fail`](crate::driver::Recorder::fail).
    reason: String,
}

pub(crate) fn run(lab: &Lab<'_>, plan: Plan, mode: &ModeInfo) -> JudgedRun {
    let probe = plan.probe().expect("the plan has a probe");
    let claim = Claim::Rule(rule(probe));

    // Only the experiment may stop for a debugger.
    let mut stop = Stop::take_requested();
    let conclusion = experiment(lab, probe, &mut stop).unwrap_or_else(|reason| Conclusion {
        ran: lab.run(&Suite::default(), &Script::Record { max_steps: 0 }, stop).1,
        verdict: Verdict::Unjudged(reason),
        subject: String::new(),
        reason: String::new(),
    });

    let Conclusion { mut ran, verdict, subject, reason } = conclusion;
    match verdict {
        Verdict::Holds => ran.execution.judged_inside.push(claim),
        Verdict::Remark(remark) => {
            ran.execution.judged_inside.push(claim);
            ran.facts.coverage.probes = Some(Probing { remarks: [remark].into(), ..Probing::default() });
        }
        Verdict::Unjudged(reason) => _ = ran.doubt.get_or_insert(reason),
        Verdict::Fails { anomaly, sentence } => {
            let sentence = visible(&ran.secrets.mask(&sentence));
            let name = interned(&format!("{anomaly}: {subject}"));
            if !reason.is_empty() {
                ran.execution.programs.reasons.insert(sentence.clone(), reason);
            }
            ran.execution.findings.push(Finding { name, claim: Some(claim), sentence, at: ran.execution.phases.ended });
        }
    }

    let mode = ModeInfo { claims: vec![claim], ..mode.clone() };
    let mut record = judge_by(&plan, plan.content_hash(), &mode, &[], &ran.execution);
    record.marks.is_probe = true;
    record.faults = ran.execution.faults.len();
    conclude(plan, record, ran)
}

fn rule(probe: &Probe) -> Rule {
    match probe {
        Probe::Restart { .. } | Probe::Durability { .. } => DURABLE_WRITES,
        Probe::Atomicity { .. } => ATOMIC_WRITES,
        Probe::Linearizability { .. } => SERIAL_WRITES,
    }
}

fn experiment(lab: &Lab<'_>, probe: &Probe, stop: &mut Option<Stop>) -> Judged<Conclusion> {
    let stopped = hosts(lab, probe.stopped_nodes());
    if let Some(node) = stopped.iter().find(|node| !lab.definition.role_at(**node).is_durable()) {
        return Err(format!("the plan stops {}, which now has `durable = false`", lab.plan.nodes[*node]));
    }

    let suite = recorded(lab)?;
    if let Probe::Restart { after_answer, .. } = probe {
        return restart(lab, &suite, *after_answer, stopped, stop);
    }

    let step = resolve(lab, &suite, probe)?;
    let (outcome, mut ran) = lab.run(&suite, &alone(step.clone()), stop.take());

    let verdict = match compare(lab, &suite, probe, &step, &outcome) {
        Ok(verdict) => verdict,
        Err(reason) => {
            ran.execution.findings.clear();
            Verdict::Unjudged(reason)
        }
    };
    Ok(Conclusion { ran, verdict, subject: suite.exchanges[step.request].route().to_owned(), reason: String::new() })
}

pub(crate) fn recorded(lab: &Lab<'_>) -> Judged<Arc<Suite>> {
    let outcome = lab.record();
    outcome.suite.clone().ok_or_else(|| format!("without faults, {}", trouble_of(&outcome)))
}

fn trouble_of(outcome: &Outcome) -> String {
    let of_test = outcome.failed_test.as_ref().map(|test| format!("the test {} {}", test.name, test.end));
    outcome.trouble.clone().or(of_test).unwrap_or_else(|| "a server has failed".to_owned())
}

fn hosts(lab: &Lab<'_>, nodes: &[String]) -> Vec<usize> {
    nodes.iter().filter_map(|name| lab.plan.nodes.iter().position(|node| node == name)).collect()
}

fn alone(step: Step) -> Script {
    Script::Replay { steps: vec![step], max_steps: u64::MAX }
}

/// Finds the requests of a probe. If a fix has replaced its statement, the most promising one stands for it.
fn resolve(lab: &Lab<'_>, suite: &Suite, probe: &Probe) -> Judged<Step> {
    let choice = Choice::new(suite, &lab.plan.nodes);
    let find = |name: &RequestName| {
        suite
            .position(name)
            .ok_or_else(|| visible(&format!("the tests no longer send {} {} times", name.route, name.nth)))
    };
    let step = |request, other, act| Step { act, ..choice.step(request, other, lab.convergence()) };

    Ok(match probe {
        Probe::Durability { request, nodes } => step(find(request)?, find(request)?, Act::Stop(hosts(lab, nodes))),
        Probe::Atomicity { request, before } => {
            let request = find(request)?;
            let mut cuts = choice.cuts(request);
            cuts.retain(|cut| cut.node == before.node);
            let cut = cuts.iter().find(|cut| *cut == before).or(cuts.first());
            step(request, request, Act::Cut(cut.cloned().unwrap_or_else(|| after_answer(before))))
        }
        Probe::Linearizability { request, before, other } => {
            let [request, other] = [find(request)?, find(other)?];
            let holds = choice.holds(request);
            let before = holds.iter().find(|hold| *hold == before).unwrap_or(&holds[0]).clone();
            step(request, other, Act::Overlap { before, hold: choice.hold_for(other) })
        }
        Probe::Restart { .. } => unreachable!("it names no request"),
    })
}

/// A place of the same node that never comes, so that the node is stopped after its answer.
fn after_answer(cut: &StatementName) -> StatementName {
    StatementName { nth: u32::MAX, ..cut.clone() }
}

/// Most experiments agree with their first controls, so the others run only if they are needed.
fn compare(lab: &Lab<'_>, suite: &Suite, probe: &Probe, step: &Step, outcome: &Outcome) -> Judged<Verdict> {
    let mut controls = Vec::new();
    for control in first_controls(step) {
        controls.push(observe(lab, suite, control)?);
    }
    let experiment = match outcome.observed.first() {
        Some(experiment) => experiment,
        // The run has that finding itself.
        None if outcome.has_finding => return Ok(Verdict::Holds),
        None => return Err(trouble_of(outcome)),
    };
    if experiment.before != controls[0].before {
        return Err("the runs of the tests differ before the experiment".to_owned());
    }

    let judge = |controls: &[Observed], masks: &Masks| {
        Case { suite, step, experiment, controls: &Vec::from_iter(controls), masks }.judge()
    };
    let verdict = judge(&controls, &Masks::default());
    if !matches!(verdict, Verdict::Fails { .. }) {
        return Ok(verdict);
    }

    for control in further_controls(lab, step, experiment) {
        controls.push(observe(lab, suite, control)?);
    }
    let (masks, second) = second_control(lab, probe)?;

    // Its state may have other names, but its answers are as right as any.
    controls.push(Observed { answers: second.answers, ..controls[0].clone() });
    Ok(judge(&controls, &masks))
}

pub(crate) fn first_controls(step: &Step) -> Vec<Step> {
    match step.act {
        Act::Overlap { .. } if step.request == step.other => vec![step.serial(&[Side::A, Side::B])],
        Act::Overlap { .. } => vec![step.serial(&[Side::A, Side::B]), step.serial(&[Side::B, Side::A])],
        _ => vec![step.serial(&[Side::A])],
    }
}

fn further_controls(lab: &Lab<'_>, step: &Step, experiment: &Observed) -> Vec<Step> {
    let with = |order: &[Side], restart| Step {
        act: Act::Serial { order: order.to_vec(), pause: None, restart },
        ..step.clone()
    };

    match &step.act {
        // A node may forget things whenever it stops. That is for the probe of durability to find.
        Act::Cut(before) => {
            let nodes = hosts(lab, std::slice::from_ref(&before.node));
            let peek = Step { act: Act::Peek(before.clone()), wait: Duration::ZERO, ..step.clone() };
            vec![with(&[], nodes.clone()), with(&[Side::A], nodes), peek]
        }
        Act::Stop(nodes) => vec![with(&[], nodes.clone())],
        // In the first controls, a round of reads gives background work some time, but not enough to finish.
        Act::Overlap { .. } => {
            let accepted = experiment.answers.iter().filter(|(_, status)| status.is_some_and(is_accepted));
            let sides = Vec::from_iter(accepted.map(|(side, _)| *side));
            let mut controls = vec![with(&sides, Vec::new())];
            if sides.len() == 2 && step.request != step.other {
                controls.push(with(&[Side::B, Side::A], Vec::new()));
            }
            controls
        }
        Act::Serial { .. } | Act::Peek(_) => unreachable!("a control is no experiment"),
    }
}

/// Learns the volatile fields from a control that has other random numbers, other times, and one more round of reads.
pub(crate) fn second_control(lab: &Lab<'_>, probe: &Probe) -> Judged<(Masks, Observed)> {
    let suite = recorded(lab)?;
    let step = resolve(lab, &suite, probe)?;
    let first = observe(lab, &suite, first_controls(&step).remove(0))?;
    let mut masks = Masks::default();

    // Tests with random routes or numbers of requests have no such twin.
    let reseeded = lab.reseeded();
    if let Ok(other_suite) = recorded(&reseeded)
        && let Ok(other_step) = resolve(&reseeded, &other_suite, probe)
    {
        let have_same_numbers = numbers(&suite, &step) == numbers(&other_suite, &other_step);
        let second = observe(&reseeded, &other_suite, delayed(&other_step))?;
        masks.learn(&first.after, &second.after, have_same_numbers);
        if have_same_numbers {
            return Ok((masks, second));
        }
    }

    let second = observe(lab, &suite, delayed(&step))?;
    masks.learn(&first.after, &second.after, true);
    Ok((masks, second))
}

/// The first control, with the pause that a hold puts between two requests.
fn delayed(step: &Step) -> Step {
    let mut control = Step { wait: step.wait + DELAY, rereads: true, ..first_controls(step).remove(0) };
    if let (Act::Serial { pause, .. }, Act::Overlap { hold, .. }) = (&mut control.act, &step.act) {
        *pause = Some(*hold);
    }
    control
}

/// The numbers that the tests have sent up to a step, apart from those within names.
fn numbers(suite: &Suite, step: &Step) -> Vec<String> {
    let mut numbers = Vec::new();
    for exchange in &suite.exchanges[..=step.request.max(step.other)] {
        let text = without_volatile(&format!(
            "{} {}",
            exchange.request.target,
            String::from_utf8_lossy(&exchange.request.body)
        ));
        let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter));
        numbers.extend(words.filter(|word| word.parse::<i64>().is_ok()).map(str::to_owned));
    }
    numbers
}

fn observe(lab: &Lab<'_>, suite: &Suite, control: Step) -> Judged<Observed> {
    let outcome = lab.outcome(suite, alone(control));
    outcome.observed.first().cloned().ok_or_else(|| format!("in a control, {}", trouble_of(&outcome)))
}

/// The tests judge a restart themselves. They must pass if they are only held, and lose their connections.
fn restart(
    lab: &Lab<'_>,
    suite: &Suite,
    after_answer: u32,
    nodes: Vec<usize>,
    stop: &mut Option<Stop>,
) -> Judged<Conclusion> {
    let answer = (after_answer as usize).checked_sub(1).filter(|answer| *answer < suite.answers.len());
    let answer = answer.ok_or_else(|| format!("the tests no longer read {after_answer} answers"))?;
    let wait = lab.convergence();

    let (outcome, mut ran) = lab.run(suite, &Script::Restart { answer, nodes, wait }, stop.take());
    let Some(test) = &outcome.failed_test else {
        let verdict = outcome.trouble.map_or(Verdict::Holds, Verdict::Unjudged);
        return Ok(Conclusion { ran, verdict, subject: String::new(), reason: String::new() });
    };

    let control = |wait| lab.outcome(suite, Script::Restart { answer, nodes: Vec::new(), wait });
    let has_passed =
        |control: &Outcome| control.failed_test.is_none() && control.trouble.is_none() && !control.has_finding;
    let failure = format!("the test {} {}", test.name, test.end);

    let verdict = if !test.has_exited || !has_passed(&control(wait)) || !has_passed(&control(wait + DELAY)) {
        Verdict::Unjudged(format!("{failure}, but it also fails if it is only held while its connections break"))
    } else if outcome.mishaps.exceed(&control(wait).mishaps) {
        Verdict::Unjudged(format!("{failure} after a restart, but one of its requests met an error"))
    } else {
        ran.listings.push(test.output.clone());
        let sentence = format!("{failure}, although none of its connections broke. Without the stop, it passes");
        Verdict::Fails { anomaly: "lost state", sentence }
    };
    Ok(Conclusion { ran, verdict, subject: test.name.clone(), reason: test.reason.clone() })
}
