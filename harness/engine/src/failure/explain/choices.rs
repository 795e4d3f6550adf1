//! Says which choices of the harsh simulation a failure needs.

use shakedown_results::record::traffic::SHORT_WRITE;
use shakedown_results::{TraceLine, VerdictWord, event_words};

use crate::run::catalogue::{JudgedRun, Pairing};
use crate::simulation::scheduling::choices::ChoiceKind;

/// The largest number of choices of one kind that are described one by one.
const NAMED: usize = 4;

pub fn facts(pairing: &dyn Pairing, failing: &JudgedRun) -> Vec<String> {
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
        if passes_without(kind, pairing, failing) {
            facts.push(format!("The run passes {}", condition(kind)));
        }
    }
    facts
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
    let mut plan = failing.spec();
    plan.edit_harsh(|harsh| {
        harsh.chances.retain(|chance| chance.kind != kind);
        harsh.choices.retain(|choice| choice.kind != kind);
    });
    pairing.run(plan.encode()).is_ok_and(|run| run.record.verdict == VerdictWord::Valid)
}
