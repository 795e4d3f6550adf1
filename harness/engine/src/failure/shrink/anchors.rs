//! Ties faults to the events before them: "kill n2 after its vote". The fault then follows the event to any other time.

use shakedown_results::record::traffic::{CHOICES, DEFECT_MARK};
use shakedown_simulator::faults::{Kind, Tag};
use shakedown_simulator::plan::{Fault, LASTING_MS, Onset, Plan};
use shakedown_simulator::run::runner::{MILLISECOND, TraceEvent};

use crate::catalogue::JudgedRun;

/// The number of events that are tried for a fault.
pub(crate) const ANCHORS: usize = 3;

/// Moments that equal the start of the fault in this run. Each follows another event, and the nearest ones on the
/// fault's own nodes come first.
pub(crate) fn anchors(run: &JudgedRun, fault: &Fault) -> Vec<Onset> {
    let applied = run.record.applied_faults.iter().find(|applied| applied.id == fault.id);
    let (Some(applied), Onset::At { .. }) = (applied, &fault.begins) else { return Vec::new() };
    let began = applied.began.unwrap_or(0);

    let nodes = &run.record.nodes;
    let earlier = run.execution.trace.iter().filter(|event| event.time < began && event.host < nodes.len());
    let earlier: Vec<&TraceEvent> = earlier.filter(|event| is_of_any_run(event)).collect();
    let on_targets = earlier.iter().rev().filter(|event| applied.targets.contains(&nodes[event.host]));

    let mut chosen: Vec<&TraceEvent> = Vec::new();
    choose(&mut chosen, on_targets, ANCHORS - 1);
    choose(&mut chosen, earlier.iter().rev(), ANCHORS);

    let moment = |event: &TraceEvent| Onset::On {
        on: name(event).to_owned(),
        node: Some(nodes[event.host].clone()),
        nth: earlier.iter().filter(|other| is_repetition(other, event)).count() as u32,
        plus_ms: (began - event.time) / MILLISECOND,
    };
    chosen.into_iter().map(moment).collect()
}

/// Takes events of different kinds, until there are `count`.
fn choose<'a>(chosen: &mut Vec<&'a TraceEvent>, events: impl Iterator<Item = &'a &'a TraceEvent>, count: usize) {
    for event in events {
        if chosen.len() < count && !chosen.iter().any(|known| is_repetition(known, event)) {
            chosen.push(event);
        }
    }
}

/// The plan must keep its meaning once the bug is fixed, and with other choices.
fn is_of_any_run(event: &TraceEvent) -> bool {
    ![DEFECT_MARK, "log"].contains(&event.event) && !CHOICES.contains(&event.event)
}

fn name(event: &TraceEvent) -> &str {
    if event.event == "role" { event.text("role").unwrap_or("role") } else { event.event }
}

fn is_repetition(one: &TraceEvent, other: &TraceEvent) -> bool {
    one.host == other.host && name(one) == name(other)
}

/// Ties each fault of a plan to one of its [`anchors`] in `run`. `occurrence` maps the number of the event.
pub(crate) fn tied(plan: &Plan, run: &JudgedRun, anchor: usize, occurrence: impl Fn(u32) -> u32) -> Plan {
    plan.edited(|plan| {
        for fault in &mut plan.faults {
            if let Some(Onset::On { on, node, nth, plus_ms }) = anchors(run, fault).into_iter().nth(anchor) {
                fault.begins = Onset::On { on, node, nth: occurrence(nth), plus_ms };
            }
        }
    })
}

/// Aims each fault at the role that its node held in `run`, since another node may win the election under other timings.
pub(crate) fn by_roles(plan: &Plan, run: &JudgedRun) -> Plan {
    plan.edited(|plan| {
        for (fault, applied) in plan.faults.iter_mut().zip(&run.record.applied_faults) {
            // Two such faults could then destroy the disks of a majority.
            if fault.kind().has(Tag::Damages) || fault.kind() == Kind::Twin {
                continue;
            }

            let mut earlier = run.execution.trace.iter().filter(|event| Some(event.time) < applied.began);
            let takeover = earlier.rfind(|event| run.record.roles.iter().any(|role| role == name(event)));
            if let Some((event, node)) = takeover.and_then(|event| Some((event, run.record.nodes.get(event.host)?)))
                && fault.lasts_ms < LASTING_MS
            {
                fault.fault = fault.fault.renamed(node, name(event));
            }
        }
    })
}
