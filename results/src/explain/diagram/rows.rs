//! Puts the most relevant items into words.

use std::collections::{BTreeMap, HashSet};

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Operation, Outcome, Value};

use super::items::{Item, Source};
use super::scene::{Actor, CLIENTS, Scene};
use super::values::{Values, content_of};
use super::{Arrow, Condition, Delivery, Diagram, Kind, LONG, Lane, LaneState, Row, effects, statements};
use crate::explain::events;
use crate::explain::roles::{self, Band, State};
use crate::explain::witness::Proof;
use crate::record::FaultRecord;
use crate::record::trace::TraceLine;
use crate::record::traffic::{DiskSync, Message};
use crate::text;

/// The number of characters that are kept of a text.
const LONGEST: usize = 300;

pub(crate) fn totals(scene: &Scene<'_>, items: &[Item<'_>]) -> BTreeMap<Kind, u64> {
    let mut totals = BTreeMap::new();
    for item in items.iter().filter(|item| scene.traffic.steps.is_empty() || item.kind() != Kind::Event) {
        *totals.entry(item.kind()).or_default() += item.count;
    }
    totals
}

pub(crate) fn diagram(scene: &Scene<'_>, values: &Values, items: &[(usize, Item<'_>)]) -> Diagram {
    let kept = || items.iter().filter(|(rank, _)| *rank < LONG);

    let mut rows = Vec::new();
    for (rank, item) in kept() {
        let row = row(scene, item);
        let named = |words: &String| text::clipped(&scene.names.apply(words), LONGEST);
        let [title, text] = [&row.title, &row.text].map(named);
        let [changes, outputs] = [&row.changes, &row.outputs].map(|all| all.iter().map(named).collect());
        let whole = scene.names.apply(&row.whole);
        rows.push(Row { rank: *rank, title, text, changes, outputs, whole, values: values.names(item.values), ..row });
    }

    let actors = kept().flat_map(|(_, item)| item.actors()).collect();
    let (statements, left_out) = statements::collect(scene);
    let statements_left_out = (left_out > 0).then_some(left_out);
    Diagram { lanes: lanes(scene, actors, &rows), rows, statements, statements_left_out, ..Diagram::default() }
}

pub(crate) fn row(scene: &Scene<'_>, item: &Item<'_>) -> Row {
    let mut row = Row { at: item.at, kind: item.kind(), count: item.count, step: item.step, ..content(scene, item) };
    row.until = row.until.or((item.until > item.at).then_some(item.until));

    // An invariant that compares nodes does not say which of them is wrong.
    if row.kind == Kind::Failure && scene.evidence.iter().any(|line| Some(&*line.node) != scene.detected_on) {
        return row;
    }

    for place in &item.places {
        match place.receiver {
            Some((to, delivery)) => row.arrows.push(Arrow { from: place.actor.name(), to: to.name(), delivery }),
            None => row.lanes.push(place.actor.name()),
        }
    }
    if let Some(proof) = scene.proof(certain_operation(item)) {
        row.letter.clone_from(&proof.letter);
    } else if row.kind == Kind::Completion {
        row.letter = "HARM".to_owned();
    }
    if let Some(message) = item.message() {
        let mut of_twins = scene.traffic.steps.iter().filter(|step| step.is_twin).flat_map(|step| &step.sent);
        row.is_twin = of_twins.any(|sent| scene.traffic.messages[*sent].order == message.order);
    }
    row
}

/// A message between nodes has the operation of the one that its sender read last. That guides the search for causes,
/// but is wrong if the sender handles several at once.
fn certain_operation(item: &Item<'_>) -> Option<u64> {
    match item.source {
        Source::Invocation(..) | Source::Completion(..) | Source::Step(..) => item.operation,
        Source::Message(message) if message.from == CLIENTS || message.to == CLIENTS || message.session.is_some() => {
            item.operation
        }
        _ => None,
    }
}

/// The parts of a row that depend on its kind.
fn content(scene: &Scene<'_>, item: &Item<'_>) -> Row {
    match item.source {
        Source::Message(message) => message_row(item, message),
        Source::Step(step) => effects::row(scene, step),
        Source::Sync(sync) => Row {
            text: sync_words(sync, item.at),
            since: (sync.began < item.at && item.count == 1).then_some(sync.began),
            ..Row::default()
        },
        Source::File(change) => Row { text: change.words.clone(), ..Row::default() },
        Source::Event(line) => Row {
            text: events::event_words(line),
            whole: format!("{} {}", line.event, content_of(line)),
            source: item.code.unwrap_or_default().to_owned(),
            ..Row::default()
        },
        Source::Log(line) => Row {
            text: log_words(line),
            whole: content_of(line),
            source: line.text("source").unwrap_or_default().to_owned(),
            ..Row::default()
        },
        Source::Fault(fault) => fault_row(fault, item.at),
        Source::Invocation(proof, request) => {
            let title = scene.operations.get(&proof.index).copied().map(invocation_words).unwrap_or_default();
            of_operation(proof, title, request)
        }
        Source::Completion(proof, response) => Row {
            // Of two replicas that disagree, either may be the wrong one.
            is_wrong: scene.wrong == Some(proof.index)
                && proof.outcome != Outcome::Info
                && scene.anomaly.name != "divergence",
            ..of_operation(proof, completion_words(proof), response)
        },
        Source::Failure => failure_row(scene, item),
    }
}

fn message_row(item: &Item<'_>, message: &Message) -> Row {
    let mut row = Row::from_message(message);
    row.since = item.has(Delivery::Late).then_some(message.sent);
    if let Some(answer) = item.answer {
        row.answer = answer.label.to_string();
        row.whole = format!("{}\n→ {}", row.whole, Row::from_message(answer).whole);
    }
    row
}

fn fault_row(fault: &FaultRecord, at: u64) -> Row {
    let title = fault.kind.clone();
    if !fault.is_request() {
        return Row { title, text: fault.description.clone(), until: fault.ended, ..Row::default() };
    }

    // The cluster carries out a request later or never, so its row has no duration.
    let mut text = format!("{}, requested", fault.description);
    if let Some(ended) = fault.ended.filter(|ended| *ended > at) {
        text += &format!("; undo requested at {}", text::seconds(ended));
    }
    Row { title, text, until: Some(at), ..Row::default() }
}

fn failure_row(scene: &Scene<'_>, item: &Item<'_>) -> Row {
    let mut title = match &*scene.anomaly.name {
        "failure" => "exit".to_owned(),
        name => text::anomaly_words(name),
    };
    if scene.is_judged_at_end() {
        title += " (judged at the end)";
    }

    let source = item.code.unwrap_or_default().to_owned();
    Row { title, text: scene.anomaly.sentence.clone(), source, is_wrong: true, ..Row::default() }
}

impl Row {
    pub(super) fn from_message(message: &Message) -> Row {
        let Message { label, sent, arrived, .. } = message;
        let has_kind = label.whole.contains(&format!("{}(", label.kind));
        let connection = message.session.map(|step| format!("c{} ", step.name())).unwrap_or_default();
        Row {
            title: connection + &label.kind,
            text: label.detail.clone(),
            whole: if has_kind { label.whole.clone() } else { format!("{} {}", label.kind, label.content()) },
            transit: Some([*sent, arrived.unwrap_or(*sent)]),
            is_duplicate: message.is_duplicate,
            read: message.read.map(|read| read.at).filter(|read| Some(*read) > *arrived),
            source: message.source.clone().unwrap_or_default(),
            ..Row::default()
        }
    }
}

fn of_operation(proof: &Proof, title: String, message: Option<&Message>) -> Row {
    let text = message.map(|message| message.label.to_string()).unwrap_or_default();
    Row { title, text, operation: Some(proof.index), ..message.map(Row::from_message).unwrap_or_default() }
}

pub(crate) fn invocation_words(operation: Operation<'_>) -> String {
    let function = operation.function();
    match (operation.key(), operation.argument()) {
        (Some(key), Value::Nil) if function != "write" => format!("{function} {key}"),
        (Some(key), argument) => format!("{function} {key}={argument}"),
        (None, Value::Nil) => function.to_owned(),
        (None, argument) => format!("{function} {argument}"),
    }
}

fn completion_words(proof: &Proof) -> String {
    let outcome = match proof.outcome {
        Outcome::Ok => "ok",
        Outcome::Fail => "failed",
        Outcome::Info => "unknown",
    };
    let error = proof.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
    format!("{outcome}: {}{error}", proof.words)
}

fn sync_words(sync: &DiskSync, now: u64) -> String {
    let file = match sync.file.as_deref() {
        None => "its disk",
        Some(".") => "its directory",
        Some(file) => file,
    };
    match sync.ended {
        _ if sync.is_faulty => format!("tried to sync {file}, which a fault prevented"),
        None => format!("began to sync {file}, and never finished"),
        Some(ended) if ended > now => format!("began to sync {file}, and finished at {}", text::seconds(ended)),
        Some(_) => format!("synced {file}"),
    }
}

/// Returns the message of a log line, followed by its fields.
fn log_words(line: &TraceLine) -> String {
    let mut fields = line.fields.clone();
    fields.retain(|name, _| !matches!(name.as_str(), "message" | "level" | "source"));
    let words = format!("{} {}", line.text("message").unwrap_or_default(), text::fields(&fields));
    words.trim().to_owned()
}

fn lanes(scene: &Scene<'_>, actors: HashSet<Actor<'_>>, rows: &[Row]) -> Vec<Lane> {
    let bands = roles::bands(scene.record, scene.trace, rows.iter().map(|row| row.at).fold(scene.end, u64::max));
    let position = |actor: &Actor<'_>| bands.iter().position(|(node, _)| Actor::Machine(node) == *actor);
    let mut actors: Vec<_> = actors.into_iter().map(|actor| (!actor.is_client(), position(&actor), actor)).collect();
    actors.shared_sort_by(Ord::cmp);
    let lane = |(is_node, position, actor): (bool, Option<usize>, Actor<'_>)| Lane {
        name: actor.name(),
        is_client: !is_node,
        states: position.map(|position| states(&bands[position].1, rows)).unwrap_or_default(),
    };
    actors.into_iter().map(lane).collect()
}

/// Returns the states that a node has at the times of the rows.
fn states(bands: &[Band<'_>], rows: &[Row]) -> Vec<LaneState> {
    let current = |row: &Row| bands[..bands.partition_point(|band| band.from <= row.at)].last();
    let mut bands: Vec<&Band<'_>> = rows.iter().filter_map(current).collect();
    bands.dedup();
    bands.into_iter().map(lane_state).collect()
}

pub(crate) fn lane_state(band: &Band<'_>) -> LaneState {
    LaneState {
        from: band.from,
        condition: match band.state {
            State::Holds(_) => Condition::Leading,
            State::HoldsStill(_) | State::Still | State::Down => Condition::Down,
            State::Up | State::Passes(_) | State::Usual(_) => Condition::Running,
        },
        words: if band.state == State::Up && band.version.is_none() { String::new() } else { band.words() },
    }
}
