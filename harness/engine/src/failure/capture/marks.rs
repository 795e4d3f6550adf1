//! Takes the order and the places of events, the states of the nodes and the awaits of their tasks from the chronicle.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use shakedown_results::record::traffic::{Origin, StateChange, Subject, TASK_YIELDED, TaskWait, Traffic};
use shakedown_simulator::run::runner::host_name;
use shakedown_simulator::simulation::trace::chronicle::{Act, Chronicle, Mark};
use shakedown_simulator::simulation::trace::event::FieldValue;
use shakedown_simulator::simulation::trace::stack::Stack;
use shakedown_simulator::simulation::trace::tasks::Wait;

use super::label;

/// The number of stacks before the failure whose lines are looked up, and that of the tasks at the end.
const RESOLVED: usize = 150;

/// The places in the code of the last marks with a stack, by their order.
pub(crate) type Places = BTreeMap<u64, String>;

pub(crate) fn places(chronicle: &Chronicle, until: u64) -> Places {
    let marks = chronicle.marks.iter().rev().filter(|mark| mark.time <= until);
    let stacks = marks.filter_map(|mark| Some((mark.order, stack_of(mark)?)));
    stacks.take(RESOLVED).filter_map(|(order, stack)| Some((order, place(stack)?))).collect()
}

fn stack_of(mark: &Mark) -> Option<&Stack> {
    match &mark.act {
        Act::Sent(_, stack) => stack.as_ref(),
        Act::Wait(wait) => Some(&wait.stack),
        _ => None,
    }
}

/// The line in a helper says little without its caller.
fn place(stack: &Stack) -> Option<String> {
    match &stack.own_lines()[..] {
        [] => None,
        [line] => Some(line.clone()),
        [line, caller, ..] => Some(format!("{line} (called at {caller})")),
    }
}

pub(crate) fn add_to(traffic: &mut Traffic, chronicle: &Chronicle, places: &Places, nodes: &[String]) {
    let mut last_wait: Option<&Wait> = None;
    for Mark { order, time, host, act } in &chronicle.marks {
        let node = host_name(nodes, *host).to_owned();
        let wait_before = last_wait.take();

        let (subject, source) = match act {
            Act::Event(TASK_YIELDED, _) => {
                (Subject::Event(TASK_YIELDED), wait_before.and_then(|wait| place(&wait.stack)))
            }
            Act::Event(event, source) => (Subject::Event(event), source.clone()),
            Act::Log => (Subject::Log, None),
            Act::Fault(description) => (Subject::Fault(description.clone()), None),
            Act::Wait(wait) => {
                last_wait = Some(wait);
                (Subject::Await { task: wait.task }, places.get(order).cloned())
            }
            Act::State(fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, value)| [(*name).to_owned(), String::new(), shown(name, value)])
                    .collect();
                traffic.states.push(StateChange { node, at: *time, order: *order, fields });
                continue;
            }
            Act::Sent(..) | Act::Read(..) | Act::Step(..) => continue,
        };
        traffic.origins.push(Origin { node, at: *time, order: *order, subject, source });
    }
}

fn shown(name: &str, value: &FieldValue) -> String {
    match value {
        _ if label::is_credential(name) => label::HIDDEN.to_owned(),
        FieldValue::Text(text) if label::may_have_credential(text) => label::HIDDEN.to_owned(),
        FieldValue::Text(text) => text.clone(),
        other => Json::from(other).to_string(),
    }
}

/// The task in an endless loop, or else the tasks of the nodes at the end of the run.
pub(crate) fn waits(chronicle: &Chronicle, nodes: &[String]) -> Vec<TaskWait> {
    let spinning = chronicle.tasks.spinning.as_ref();
    let waits: Vec<&Wait> = spinning.map_or_else(|| chronicle.tasks.waiting().collect(), |wait| vec![wait]);

    let described = waits.into_iter().filter(|wait| wait.host < nodes.len()).take(RESOLVED).map(|wait| TaskWait {
        node: nodes[wait.host].clone(),
        since: wait.since,
        place: place(&wait.stack),
        spawned_at: wait.spawned_at.clone(),
        is_spinning: spinning.is_some(),
    });
    described.collect()
}
