//! The moments of a failing run at which a stack may show the mistake.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::fault_noun;
use shakedown_results::record::traffic::{POSITION, THREAD_PREEMPTED};
use shakedown_simulator::faults::Tag;
use shakedown_simulator::run::ending::NO_RECOVERY;
use shakedown_simulator::run::runner::{MILLISECOND, TraceEvent};
use shakedown_simulator::simulation::host::host_context::FieldValue;

use super::tools::Threads;
use crate::StopAt;
use crate::definition::test_commands::HANGING;

/// The most switches and kills. A plan with more of them has not been shrunk far enough.
const MAX_STOPS: usize = 4;
const MAX_HANGING_NODES: usize = 9;

pub(crate) struct Snapshot {
    pub at: StopAt,
    pub nodes: Vec<String>,
    pub threads: Threads,
    /// Continues "The stack of n1 ".
    pub words: String,
}

pub(crate) fn of(run: &JudgedRun) -> Vec<Snapshot> {
    if run.record.anomalies.iter().all(|anomaly| !anomaly.claimed) {
        return Vec::new();
    }
    switches(run).into_iter().chain(kills(run)).chain(hang(run)).collect()
}

fn at(time: u64) -> String {
    format!("at {:.3} s", time as f64 / 1e9)
}

fn number(event: &TraceEvent, field: &str) -> Option<u64> {
    match event.fields.iter().find(|(name, _)| *name == field)? {
        (_, FieldValue::Number(number)) => Some(*number),
        _ => None,
    }
}

/// Only those that the plan lists are in the trace. An instruction may park many threads. Then the longest wait during
/// each operation of the proof stands for all, or else the longest one.
fn switches(run: &JudgedRun) -> Vec<Snapshot> {
    let failure = &run.record.anomalies[0];
    let proof =
        Vec::from_iter(run.execution.history.operations().filter(|one| failure.operations.contains(&one.index())));
    let operation_at = |time| {
        proof.iter().position(|one| one.invoked_at() <= Some(time) && one.completed_at().is_none_or(|end| time <= end))
    };

    let events = run.execution.trace.iter().filter(|event| event.event == THREAD_PREEMPTED);
    let mut events = Vec::from_iter(events.filter(|event| failure.at.is_none_or(|at| event.time <= at)));
    events.sort_by_key(|event| (operation_at(event.time).is_none(), Reverse(number(event, "wait_ms"))));

    let mut places = BTreeSet::new();
    let mut occasions = BTreeSet::new();
    events.retain(|event| {
        let place = (event.host, event.text("call"), event.text("file"));
        let is_new_place = places.insert(place);
        operation_at(event.time).map_or(is_new_place, |operation| occasions.insert((place, operation)))
    });
    events.truncate(MAX_STOPS);
    events.sort_by_key(|event| number(event, POSITION));

    let snapshot = |event: &TraceEvent| {
        let file = event.text("file").map(|file| format!(" of {file}")).unwrap_or_default();
        Some(Snapshot {
            at: StopAt::Position(number(event, POSITION)?),
            nodes: vec![run.record.nodes.get(event.host)?.clone()],
            threads: Threads::Last,
            words: format!("{}, when a thread lost its turn before its {}{file}", at(event.time), event.text("call")?),
        })
    };
    events.into_iter().filter_map(snapshot).collect()
}

fn kills(run: &JudgedRun) -> Vec<Snapshot> {
    let is_kill = |id: u32| run.plan.faults.iter().any(|fault| fault.id == id && fault.kind().has(Tag::Kills));
    let kills = run.record.applied_faults.iter().filter(|fault| is_kill(fault.id));

    let snapshots = Vec::from_iter(kills.filter_map(|fault| {
        let mut nodes = fault.targets.clone();
        nodes.retain(|node| run.record.nodes.contains(node));
        nodes.truncate(MAX_STOPS);

        // A fault strikes at the end of its millisecond.
        let words = format!("just before the {} {}", fault_noun(&fault.kind), at(fault.began?));
        Some(Snapshot { at: StopAt::Time(fault.began? + MILLISECOND), nodes, threads: Threads::Last, words })
    }));
    if snapshots.len() <= MAX_STOPS { snapshots } else { Vec::new() }
}

fn hang(run: &JudgedRun) -> Option<Snapshot> {
    let mut anomalies = run.record.anomalies.iter();
    let hang = anomalies.find(|anomaly| anomaly.name == NO_RECOVERY || anomaly.name.starts_with(HANGING))?;

    let nodes = run.record.nodes.iter().take(MAX_HANGING_NODES).cloned().collect();
    Some(Snapshot {
        at: StopAt::Time(hang.at?),
        nodes,
        threads: Threads::All,
        words: format!("{}, when the run gave up waiting", at(hang.at?)),
    })
}
