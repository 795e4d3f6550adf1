//! Collects what the picture draws around the moments: operations, faults, and the states of the nodes.

use std::collections::BTreeSet;

use shakedown_checkers::{Operation, Outcome};

use super::selection::{is_final_verdict, operation_of, time_of};
use super::variables::headline_variables;
use super::{FaultSpan, OperationSpan, Outline};
use crate::explain::diagram::items::{Item, Source};
use crate::explain::diagram::scene::{Actor, CLIENTS, Scene};
use crate::explain::diagram::{Condition, Lane, LaneState, rows};
use crate::explain::roles::{self, Band, State};
use crate::record::FaultRecord;
use crate::record::step::variable;
use crate::record::traffic::Message;
use crate::text::clipped;

/// Of a larger cluster, only the nodes that take part get a lane.
const ALL_NODES: usize = 5;
/// A reduced run needs each of its operations. They are drawn if there are at most this many.
const FEW_OPERATIONS: usize = 3;
/// The number of a node's last states that are kept.
const MAX_STATES: usize = 60;
/// The lanes follow a variable if `outline.css` has a colour for each of its values, and if they are this short.
const COLOURS: usize = 5;
const SHORT_VALUE: usize = 40;
const LONGEST_LABEL: usize = 80;
const EARLIER_REQUESTS: usize = 2;
const TICK_NS: u64 = 1_000_000;
/// The effect of a fault that ends processes.
const STOPPED: &str = "processes stopped";

/// The lane on which an item is marked. An operation ends on that of its client.
pub(crate) fn lane_of(scene: &Scene<'_>, item: &Item<'_>) -> String {
    match (item.source, item.places.first()) {
        (Source::Invocation(proof, _) | Source::Completion(proof, _), _) => Actor::Client(proof.process).name(),
        (Source::Message(message), _) if message.arrived.is_none() => scene.ends(message).1.name(),
        _ if is_final_verdict(scene, item) => String::new(),
        (Source::Fault(fault), _) => struck_nodes(scene, fault).into_iter().next().unwrap_or_default(),
        (Source::Step(step), _) => step.node.clone(),
        (_, Some(place)) => place.actor.name(),
        (_, None) => String::new(),
    }
}

/// A fault of the whole cluster gets a lane of its own.
fn struck_nodes(scene: &Scene<'_>, fault: &FaultRecord) -> Vec<String> {
    let nodes = Vec::from_iter(fault.targets.iter().filter(|target| scene.record.nodes.contains(target)).cloned());
    if nodes.len() > 1 && nodes.len() == scene.record.nodes.len() { Vec::new() } else { nodes }
}

/// `chosen` has the item of each moment.
pub(crate) fn add_to<'a>(outline: &mut Outline, scene: &Scene<'a>, items: &[Item<'a>], chosen: &[&Item<'a>]) {
    let last = chosen.last().map_or(scene.end, |item| time_of(scene, item));

    for item in chosen {
        if let Source::Fault(fault) = item.source {
            let nodes = struck_nodes(scene, fault);
            let to = if fault.is_request() { Some(item.at) } else { fault.ended };
            outline.faults.push(FaultSpan { kind: fault.kind.clone(), nodes, to });
        }
    }

    let operations = drawn_operations(scene, chosen);
    outline.operations = operations.iter().map(|operation| span(scene, items, *operation, last)).collect();

    let clients = client_lanes(outline, scene, &operations);
    let nodes = node_lanes(outline, scene, last);
    outline.lanes = [clients, nodes].concat();
}

fn drawn_operations<'a>(scene: &Scene<'a>, chosen: &[&Item<'a>]) -> Vec<Operation<'a>> {
    let mut indices = Vec::from_iter(chosen.iter().filter_map(|item| operation_of(item)));

    let has_begun = |operation: &&Operation<'a>| operation.invoked_at() <= Some(scene.end);
    let planned = scene.operations.values().filter(has_begun).filter(|operation| scene.is_planned(**operation));
    let others = Vec::from_iter(planned.map(|operation| operation.index()).filter(|index| !indices.contains(index)));
    if scene.record.is_reduced() && others.len() <= FEW_OPERATIONS {
        indices.extend(others);
    }

    indices.sort_unstable();
    indices.iter().filter_map(|index| scene.operations.get(index).copied()).collect()
}

fn span(scene: &Scene<'_>, items: &[Item<'_>], operation: Operation<'_>, last: u64) -> OperationSpan {
    let index = operation.index();
    let to = operation.completed_at().filter(|to| *to <= last);
    let answered_by = match items.iter().find(|item| operation_of(item) == Some(index)) {
        _ if to.is_none() || operation.outcome() == Outcome::Info => None,
        Some(completion) => scene.answered_by(completion),
        None => scene.answers.get(&index).map(|answer| answer.node),
    };

    let requests = arrived_requests(scene, index, to.unwrap_or(last));
    let request = requests.iter().rfind(|request| answered_by.is_none_or(|node| node == request.to));
    let earlier = request.map(|last| earlier_requests(scene, &requests, last)).unwrap_or_default();

    let name = match scene.proof(Some(index)) {
        _ if scene.is_numbered || operation.function() == "txn" => format!("#{index} "),
        Some(proof) => format!("{} ", proof.letter),
        None => String::new(),
    };
    let words = match (to, operation.outcome()) {
        (None, _) => rows::invocation_words(operation),
        (_, Outcome::Ok) => scene.phrase(operation).to_string(),
        (_, Outcome::Fail) => format!("failed: {}", scene.phrase(operation)),
        (_, Outcome::Info) => format!("unknown: {}", scene.phrase(operation)),
    };
    let precedes = |other: &Operation<'_>| {
        other.completed_at() == operation.invoked_at() && other.completed() < operation.invoked()
    };
    OperationSpan {
        is_after_tie: scene.operations.values().any(precedes),
        index,
        client: Actor::Client(operation.process()).name(),
        label: scene.long_values.fitted(&(name + &words), LONGEST_LABEL),
        from: operation.invoked_at().unwrap_or_default(),
        to,
        request: request.map(|request| (request.to.clone(), request.sent)),
        earlier_requests: earlier.iter().map(|request| (request.to.clone(), request.sent)).collect(),
        answered_by: answered_by.map(str::to_owned),
    }
}

fn arrived_requests<'a>(scene: &Scene<'a>, operation: u64, until: u64) -> Vec<&'a Message> {
    let requests = scene.traffic.messages.iter().filter(|message| {
        message.operation == Some(operation) && message.from == CLIENTS && !message.is_overhead && !message.is_duplicate
    });
    requests.filter(|request| request.arrived.is_some_and(|arrived| arrived <= until)).collect()
}

/// A node begins its work with the first request. With only the last retry in the picture, it would seem to act unasked.
fn earlier_requests<'a>(scene: &Scene<'a>, requests: &[&'a Message], last: &Message) -> Vec<&'a Message> {
    let traffic = scene.traffic;
    let has_effect = |request: &Message| {
        let mut acts = traffic.steps.iter().filter(|step| !step.changes.is_empty());
        traffic.steps.is_empty() || acts.any(|step| traffic.input(step).is_some_and(|read| std::ptr::eq(read, request)))
    };

    let mut first: Vec<&Message> = Vec::new();
    for request in requests.iter().filter(|request| request.sent < last.sent) {
        if first.len() < EARLIER_REQUESTS && first.iter().all(|known| known.to != request.to) && has_effect(request) {
            first.push(request);
        }
    }
    first
}

/// The lanes that moments mark, and that their messages connect.
fn marked_lanes(outline: &Outline) -> Vec<&str> {
    let ends = outline.moments.iter().flat_map(|moment| &moment.arrow).flat_map(|arrow| [&*arrow.from, &*arrow.to]);
    outline.moments.iter().map(|moment| &*moment.lane).chain(ends).collect()
}

/// A moment without a lane gets one without a name.
fn client_lanes(outline: &Outline, scene: &Scene<'_>, operations: &[Operation<'_>]) -> Vec<Lane> {
    let mut processes = Vec::from_iter(operations.iter().map(|operation| operation.process()));
    processes.sort_unstable();

    let of_operations = processes.into_iter().map(|process| Actor::Client(process).name());
    let mut lanes: Vec<Lane> = Vec::new();
    for name in of_operations.chain(marked_lanes(outline).into_iter().map(str::to_owned)) {
        if !scene.record.nodes.contains(&name) && lanes.iter().all(|lane| lane.name != name) {
            lanes.push(Lane { name, is_client: true, states: Vec::new() });
        }
    }
    lanes
}

fn node_lanes(outline: &mut Outline, scene: &Scene<'_>, last: u64) -> Vec<Lane> {
    let followed = followed_variable(scene, last);
    outline.followed = followed.map(|(field, key)| scene.names.apply(&variable(field, key)));

    let mut involved = marked_lanes(outline);
    for span in &outline.operations {
        involved.extend(span.answered_by.as_deref().into_iter().chain(span.requests().map(|(node, _)| &**node)));
    }

    let mut lanes = Vec::new();
    for (node, bands) in roles::bands(scene.record, scene.trace, last) {
        if scene.record.nodes.len() > ALL_NODES && !involved.contains(&node) {
            continue;
        }
        let mut states = Vec::from_iter(bands.iter().map(role_state));
        begin_downtimes_with_faults(&mut states, scene, node);
        if let Some(name) = followed {
            states = with_values(states, &values_of(scene, node, name, last));
        }

        states.retain(|state| state.from <= last);
        states.dedup_by(|next, known| (next.condition, &next.words) == (known.condition, &known.words));
        states.drain(..states.len().saturating_sub(MAX_STATES));
        lanes.push(Lane { name: node.to_owned(), is_client: false, states });
    }
    lanes
}

/// The row of the first headline's table, if it has a few short values up to the last moment.
fn followed_variable<'a>(scene: &Scene<'a>, last: u64) -> Option<(&'a str, &'a str)> {
    let name = headline_variables(scene).first().copied().filter(|(_, key)| !key.is_empty())?;

    let of_nodes = scene.record.nodes.iter().flat_map(|node| values_of(scene, node, name, last));
    let shown = of_nodes.filter(|(_, value)| !value.is_empty());
    let values = BTreeSet::from_iter(shown.map(|(_, value)| value));
    (values.len() <= COLOURS && values.iter().all(|value| value.len() <= SHORT_VALUE)).then_some(name)
}

fn role_state(band: &Band<'_>) -> LaneState {
    let state = rows::lane_state(band);
    match band.state {
        // A follower's term may be outdated, and changes often.
        State::Passes(_) | State::Usual(_) => LaneState { words: band.word(), ..state },
        _ => state,
    }
}

/// The trace of a program has its stop in the tick after the fault that stopped it.
fn begin_downtimes_with_faults(states: &mut [LaneState], scene: &Scene<'_>, node: &str) {
    let faults = scene.record.applied_faults.iter().filter(|fault| fault.targets.iter().any(|target| target == node));
    let stops =
        Vec::from_iter(faults.filter(|fault| fault.effects.contains_key(STOPPED)).filter_map(|fault| fault.began));

    let mut previous = 0;
    for state in states {
        let tick_before = state.from.saturating_sub(TICK_NS);
        if state.condition == Condition::Down && stops.contains(&tick_before) {
            state.from = tick_before.max(previous);
        }
        previous = state.from;
    }
}

/// The values of a variable on one node, each with its first time. A restart begins without one.
fn values_of(scene: &Scene<'_>, node: &str, (field, key): (&str, &str), last: u64) -> Vec<(u64, String)> {
    let mut values = vec![(0, String::new())];
    for change in scene.traffic.states.iter().filter(|change| change.node == node && change.at <= last) {
        match change.fields.iter().find(|[own, own_key, _]| own == field && own_key == key) {
            Some([_, _, value]) => values.push((change.at, clipped(&scene.names.apply(value), LONGEST_LABEL))),
            None if change.fields.is_empty() => values.push((change.at, String::new())),
            None => {}
        }
    }
    values
}

/// Replaces the roles of a running node by the values of a variable.
fn with_values(roles: Vec<LaneState>, values: &[(u64, String)]) -> Vec<LaneState> {
    let mut times = Vec::from_iter(roles.iter().map(|role| role.from).chain(values.iter().map(|(from, _)| *from)));
    times.sort_unstable();

    let state_at = |from: u64| match roles.iter().rfind(|role| role.from <= from) {
        Some(role) if role.condition == Condition::Down => LaneState { from, ..role.clone() },
        _ => {
            let value =
                values[..values.partition_point(|(since, _)| *since <= from)].last().map(|(_, value)| value.clone());
            LaneState { from, condition: Condition::Running, words: value.unwrap_or_default() }
        }
    };
    times.into_iter().map(state_at).collect()
}
