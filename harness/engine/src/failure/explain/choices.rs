//! Says which choices of the harsh simulation a failure needs.

use shakedown_results::record::traffic::{SHORT_WRITE, Subject, TASK_YIELDED, Traffic};
use shakedown_results::{TraceLine, VerdictWord, event_words};
use shakedown_simulator::simulation::scheduling::choices::{Choice, ChoiceKind};

use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::capture;

/// The largest number of choices of one kind that are described one by one.
const NAMED: usize = 4;

pub(crate) fn facts(pairing: &dyn Pairing, failing: &JudgedRun, traffic: &Traffic) -> Vec<String> {
    let trace = failing.trace();
    let mut facts: Vec<String> =
        trace.iter().filter(|line| line.event == SHORT_WRITE).take(1).map(observation).collect();

    for kind in ChoiceKind::ALL {
        let count = failing.execution.choices.iter().filter(|choice| choice.kind == kind).count();
        if count == 0 {
            continue;
        }

        if count <= NAMED {
            facts.extend(trace.iter().filter(|line| line.event == kind.event()).map(sentence));
        }
        if count <= NAMED && kind == ChoiceKind::Yield {
            facts.extend((0..count).filter_map(|nth| awaits(pairing, failing, traffic, nth)));
        }
        if passes_without(kind, pairing, failing) {
            facts.push(format!("The run passes {}", condition(kind)));
        }
    }
    facts
}

/// Names the awaits around a yield. One that is ready leaves no trace, so the plan runs again with the yield there.
fn awaits(pairing: &dyn Pairing, failing: &JudgedRun, traffic: &Traffic, nth: usize) -> Option<String> {
    let choice = yields(failing).nth(nth)?;
    let (position, place) = place_of(choice, failing, traffic)?;

    let first = choice.after.checked_sub(1).and_then(|after| {
        let mut plan = failing.plan.clone();
        plan.edit_machines(|machines| {
            machines.choices.iter_mut().filter(|one| *one == choice).for_each(|one| one.after = after)
        });
        let (run, traffic) = capture::run(pairing, plan).ok()?;
        place_of(&Choice { after, ..choice.clone() }, &run, &traffic)
    });

    let before = first.map(|(_, first)| format!(", after that at {first}")).unwrap_or_default();
    let next = next_wait(traffic, position).map(|next| format!(", and waited next at {next}")).unwrap_or_default();
    Some(format!("A task of {} yielded at the await at {place}{before}{next}", choice.host))
}

/// A yield directly follows the wait of its task.
fn next_wait(traffic: &Traffic, of_yield: usize) -> Option<&str> {
    let wait = traffic.origins[..of_yield].last()?;
    traffic.origins[of_yield..].iter().find(|later| later.subject == wait.subject)?.source.as_deref()
}

fn yields(run: &JudgedRun) -> impl Iterator<Item = &Choice> {
    run.execution.choices.iter().filter(|choice| choice.kind == ChoiceKind::Yield)
}

/// The position of a yield among the origins, and its await.
fn place_of(choice: &Choice, run: &JudgedRun, traffic: &Traffic) -> Option<(usize, String)> {
    let mut events =
        traffic.origins.iter().enumerate().filter(|(_, origin)| origin.subject == Subject::Event(TASK_YIELDED));
    let (position, origin) = events.nth(yields(run).position(|other| other == choice)?)?;
    Some((position, origin.source.clone()?))
}

/// For an event that no experiment has shown to be needed.
fn observation(line: &TraceLine) -> String {
    format!("In this run, {} {}", line.node, event_words(line))
}

fn sentence(line: &TraceLine) -> String {
    format!("At {:.3} s, {} {}", line.time as f64 / 1e9, line.node, event_words(line))
}

fn condition(kind: ChoiceKind) -> &'static str {
    match kind {
        ChoiceKind::Yield => "if no task is made to yield",
        ChoiceKind::Preemption => "if every thread keeps its turn",
        ChoiceKind::Split => "if no write is split",
        ChoiceKind::Listing => "if directories are listed in the order of the names",
        ChoiceKind::PartialWrite => "if a full disk refuses each write as a whole",
        ChoiceKind::AcceptError => "if `accept` never fails",
        ChoiceKind::Vanish => "if no client vanishes without closing its connection",
        ChoiceKind::NewAddress => "if each node keeps its address, as with .fixed_addresses()",
    }
}

fn passes_without(kind: ChoiceKind, pairing: &dyn Pairing, failing: &JudgedRun) -> bool {
    let mut plan = failing.plan.clone();
    plan.edit_machines(|machines| {
        machines.chances.retain(|chance| chance.kind != kind);
        machines.choices.retain(|choice| choice.kind != kind);
    });
    pairing.run(plan).is_ok_and(|run| run.record.verdict == VerdictWord::Valid)
}
