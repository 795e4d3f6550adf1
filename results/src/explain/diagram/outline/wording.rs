//! Puts a moment into one sentence. The words come from its record and from the system's glossary.

use shakedown_checkers::Outcome;

use super::notable::log_line;
use super::selection::{Aspect, is_broken_lemma};
use crate::explain::cause::roles::replaced;
use crate::explain::diagram::items::{Item, Source};
use crate::explain::diagram::scene::{Actor, Scene};
use crate::explain::diagram::{Delivery, Kind, Row, rows};
use crate::explain::events::{event_words, filled};
use crate::explain::phrases::Phrase;
use crate::explain::witness::Proof;
use crate::record::FaultRecord;
use crate::record::fault_description::{FaultDescription, HALVES, Side};
use crate::record::step::Change;
use crate::record::traffic::Message;
use crate::text::nouns::a_fault;
use crate::text::{clipped, counted, seconds};

/// The numbers of characters that are kept of a message or a value, and of a log line.
const LONGEST_CONTENT: usize = 110;
const LONGEST_LINE: usize = 200;

/// The faults whose description is the object of a verb. That of the others follows their noun.
const VERBS: [(&str, &str); 7] = [
    ("partition", "cut off"),
    ("flapping", "cut off"),
    ("kill", "stopped"),
    ("crash", "restarted"),
    ("pause", "suspended"),
    ("power-loss", "stopped"),
    ("wipe", "emptied"),
];

pub(crate) fn sentence(scene: &Scene<'_>, item: &Item<'_>, aspect: Aspect<'_>) -> String {
    let node = item.node().map_or_else(|| client_of(item), str::to_owned);
    match (aspect, item.source) {
        (Aspect::Event(line), _) => format!("{node} {}", event_words(line)),
        (Aspect::Change(change, template), _) => format!("{node} {}", change_words(change, template)),
        (Aspect::Removal(change), _) => {
            let lost = clipped(change.before.as_deref().unwrap_or_default(), LONGEST_CONTENT);
            format!("{node} lost “{}” in its restart: {lost}", change.variable())
        }
        (Aspect::Whole, Source::Failure) if scene.is_judged_at_end() && scene.trigger.is_some() => {
            format!("judged at the end: {}", scene.anomaly.sentence)
        }
        (Aspect::Whole, Source::Failure) => scene.anomaly.sentence.clone(),
        (Aspect::Whole, Source::Fault(fault)) => fault_words(fault),
        (Aspect::Whole, Source::Invocation(proof, _) | Source::Completion(proof, _)) => {
            operation_sentence(scene, proof, item)
        }
        (Aspect::Whole, Source::Message(message)) => message_words(scene, item, message),
        (Aspect::Whole, Source::Step(step)) if let Some(input) = scene.traffic.input(step) => {
            let sort = if input.is_duplicate { "a duplicate" } else { "a late message" };
            let content = clipped(&input.label.to_string(), LONGEST_CONTENT);
            format!(
                "{node} read {sort} that {} had sent at {} s: {content}",
                scene.ends(input).0.name(),
                seconds(input.sent)
            )
        }
        (Aspect::Whole, Source::Event(line)) if is_broken_lemma(item) => {
            line.text("fact").unwrap_or_default().to_owned()
        }
        (Aspect::Whole, _) if log_line(item).is_some() => {
            format!("{node} logged: {}", clipped(rows::row(scene, item).text.trim(), LONGEST_LINE))
        }
        (Aspect::Whole, Source::File(change)) => format!("{node} {}", clipped(&change.words, LONGEST_CONTENT)),
        (Aspect::Whole, _) => format!("{node} {}", clipped(&rows::row(scene, item).text, LONGEST_LINE)),
    }
}

pub(crate) fn note(scene: &Scene<'_>, item: &Item<'_>) -> Option<String> {
    match item.source {
        Source::Fault(fault) => scene.explanation.without(fault).map(|result| format!("Without it, {result}")),
        Source::Completion(proof, _) if Some(proof.index) == scene.wrong => {
            replaced(scene.record, scene.trace, *scene.operations.get(&proof.index)?)
        }
        _ => None,
    }
}

fn client_of(item: &Item<'_>) -> String {
    item.places.first().map(|place| place.actor.name()).unwrap_or_default()
}

fn change_words(change: &Change, template: &str) -> String {
    let field = |name: &str| match name {
        "key" => Some(change.key.clone()),
        _ => change.after.as_deref().map(|value| clipped(value, LONGEST_CONTENT)),
    };
    filled(template, &field).unwrap_or_default()
}

/// Example: `a partition cut off n3 (leader) from the others, until 0.605 s`.
fn fault_words(fault: &FaultRecord) -> String {
    let subject = a_fault(&fault.kind);
    let verb = VERBS.iter().find(|(kind, _)| *kind == fault.kind).map(|(_, verb)| verb);
    let description = explained(&FaultDescription::parse(&fault.description));
    let mut words = match (verb, &description.sides[..]) {
        (Some(verb), [hosts]) => format!("{subject} {verb} {hosts}"),
        (Some(verb), [one, other]) => format!("{subject} {verb} {one} from {other}"),
        _ => format!("{subject}: {description}"),
    };

    if let Some(ended) = fault.ended.filter(|ended| Some(*ended) > fault.began && !fault.is_request()) {
        words += &format!(", until {} s", seconds(ended));
    }
    if let Some(&bytes @ 1..) = fault.effects.get("bytes lost") {
        words += &format!(", and took {}", counted(bytes, "byte"));
    }
    words
}

/// Spells out the names that a reader can't know.
fn explained(description: &FaultDescription) -> FaultDescription {
    if description.is_all_nodes() {
        return FaultDescription { sides: vec![Side::new(&["all nodes".to_owned()])] };
    }

    let sides = description.sides.iter().map(|side| Side::new(&Vec::from_iter(side.words().map(explained_name))));
    FaultDescription { sides: sides.collect() }
}

/// The halves of the clients are on no lane of the picture, so their names need a meaning.
fn explained_name(name: &str) -> String {
    match HALVES {
        [even, _] if name == even => format!("{name} (the even half)"),
        [_, odd] if name == odd => format!("{name} (the odd half)"),
        _ => name.to_owned(),
    }
}

fn operation_sentence(scene: &Scene<'_>, proof: &Proof, item: &Item<'_>) -> String {
    let Some(operation) = scene.operations.get(&proof.index) else { return proof.words.clone() };
    let phrase = scene.phrase(*operation);
    let client = match scene.is_numbered {
        true => format!("client {} (#{})", proof.process, proof.index),
        false => format!("client {}", proof.process),
    };
    // The moment has the time of the answer's arrival, at which its node may be down.
    let struck_since = |sent: u64| {
        let mut starts = scene.record.applied_faults.iter().filter_map(|fault| fault.began);
        starts.any(|began| (sent..item.at).contains(&began))
    };
    let client = match item.message().filter(|answer| item.kind() == Kind::Completion && struck_since(answer.sent)) {
        Some(answer) => format!("{client} (sent at {} s)", seconds(answer.sent)),
        None => client,
    };
    let error = proof.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();

    match (proof.outcome, scene.answered_by(item), &phrase) {
        _ if item.kind() == Kind::Invocation => format!("{client} began, and never finished: {phrase}"),
        (Outcome::Info, ..) => format!("{client} did not learn whether this took effect: {phrase}{error}"),
        (Outcome::Fail, ..) => format!("{client} learned that this had failed: {phrase}{error}"),
        (Outcome::Ok, Some(node), Phrase::Read { key, value }) => {
            format!("{node} answered {client}: key {key} is {value}")
        }
        (Outcome::Ok, Some(node), Phrase::Change(_)) => format!("{node} acknowledged to {client}: {phrase}"),
        (Outcome::Ok, Some(node), Phrase::Other(_)) => format!("{node} answered {client}: {phrase}"),
        (Outcome::Ok, None, _) => format!("{client} completed: {phrase}"),
    }
}

fn message_words(scene: &Scene<'_>, item: &Item<'_>, message: &Message) -> String {
    let (from, to) = scene.ends(message);
    let [from, to] = [from, to].map(Actor::name);
    let content = clipped(&message.label.to_string(), LONGEST_CONTENT);
    let connection = message.session.map(|step| format!(" on connection {}", step.name())).unwrap_or_default();

    match item.answer {
        _ if item.has(Delivery::Lost) => format!("{to} never got this message of {from}: {content}"),
        Some(answer) => {
            let answer = clipped(&answer.label.to_string(), LONGEST_CONTENT / 2);
            format!("{from} sent {to}{connection}: {content} → {answer}")
        }
        None => format!("{from} sent {to}{connection}: {content}"),
    }
}

/// The input of a recorded step, and its first outputs.
pub(crate) fn step_context(row: &Row) -> Vec<String> {
    let input = match row.arrows.first() {
        Some(arrow) if row.is_duplicate => format!("read a duplicate from {}: {} {}", arrow.from, row.title, row.text),
        Some(arrow) => format!("read from {}: {} {}", arrow.from, row.title, row.text),
        None => format!("input: {}", row.title),
    };
    [&input].into_iter().chain(row.outputs.iter().take(2)).map(|line| clipped(line, LONGEST_CONTENT)).collect()
}

/// Example: `0.022 n1 renamed next to 16`.
pub(crate) fn short_row(row: &Row) -> String {
    let is_operation = matches!(row.kind, Kind::Invocation | Kind::Completion);
    let parts: [&str; 4] = [&seconds(row.at), &row.route(), &row.title, if is_operation { "" } else { &row.text }];
    clipped(&Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(" "), LONGEST_CONTENT)
}
