//! **Stream**: every acknowledged message is fetched by some consumer. This is the rule for queues if they have
//! `publish` and `fetch`, as in Jepsen's test of NATS JetStream.
//!
//! ```text
//!   p0  ├─ publish a ─┤├─ publish b ─┤
//!   p1                                 ├─ fetch → [b] ─┤      lost: a was acknowledged before b was published
//! ```
//!
//! `fetch` returns a batch of messages, and `next-message` one. A message may be delivered any number of times.
//!
//! *Method:* a message that nobody fetched is lost if a message was fetched that was published after its
//! acknowledgement, or if the last fetch of some consumer began after it and returned nothing. Otherwise the consumers
//! may have stopped too early, and the verdict is unknown. It is unknown, too, if a fetch of unknown outcome may have
//! received the message. A message is unexpected if it was fetched before any publish of it began that did not fail.
//!
//! *Source:* `jepsen.nats.queue`, which counts every message that nobody fetched as lost. *Cost:* linear.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{Operation, Outcome, Value};
use crate::words::counted;

use super::Findings;
use super::objects::{Object, anomaly, objects, others, others_by_name};

pub(super) const FUNCTIONS: &[&str] = &["publish", "fetch", "next-message", "crash"];

/// True if a history begins with the operations of a stream.
pub(super) fn shows_in(history: &History) -> bool {
    let first = history.operations().find(|operation| operation.function() != "crash");
    first.is_some_and(|operation| FUNCTIONS.contains(&operation.function()))
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    let (is_answered, result) =
        (operation.function() == "fetch" && operation.outcome() == Outcome::Ok, operation.result());
    (is_answered && !matches!(result, Value::List(_) | Value::Nil))
        .then(|| format!("expected a list as its result, found {}", result.kind()))
}

pub(super) fn judge(history: &History) -> Findings {
    let mut findings = Findings::default();
    for object in objects(history) {
        judge_object(&object, &mut findings);
    }
    if findings.judged == 0 && findings.undecided.is_none() {
        findings.undecided = Some("no fetch returned a result, so nothing could be checked".to_owned());
    }
    findings
}

fn judge_object<'a>(object: &Object<'a>, findings: &mut Findings) {
    let mut published: FxHashMap<&Value, Operation<'a>> = FxHashMap::default();
    for publish in object.operations.iter().filter(|one| one.function() == "publish" && one.outcome() != Outcome::Fail)
    {
        published.entry(publish.argument()).or_insert(*publish);
    }

    let mut fetched: FxHashSet<&Value> = FxHashSet::default();
    let mut unexpected: Vec<(&Value, Operation<'a>)> = Vec::new();
    // Of the fetched messages, the publish that began last, and its fetch.
    let mut newest: Option<(Operation<'a>, Operation<'a>)> = None;
    let mut last_fetches: FxHashMap<u32, Operation<'a>> = FxHashMap::default();
    for &fetch in object.operations.iter().filter(|one| is_fetch(**one) && one.outcome() == Outcome::Ok) {
        findings.judged += 1;
        last_fetches.insert(fetch.process(), fetch);
        for message in messages(fetch) {
            let is_new = fetched.insert(message);
            match published.get(message).filter(|publish| publish.invoked() < fetch.completed()) {
                Some(publish) if newest.is_none_or(|(known, _)| known.id() < publish.id()) => {
                    newest = Some((*publish, fetch));
                }
                None if is_new => unexpected.push((message, fetch)),
                _ => {}
            }
        }
    }

    findings.count("published", published.len());
    findings.count("fetched", fetched.len());
    findings.count("unexpected", unexpected.len());

    // The latest empty fetch among the last ones of all consumers.
    let empty = last_fetches.into_values().filter(|fetch| messages(*fetch).is_empty()).max_by_key(|fetch| fetch.id());
    let missing = object.completed("publish").filter(|publish| !fetched.contains(publish.argument())).collect();
    judge_missing(object, missing, newest, empty, findings);

    if let Some((message, fetch)) = unexpected.first() {
        let sentence = format!(
            "client {} fetched {message}{} {}, but no publish of it had begun by then, or each had failed{}",
            fetch.client(),
            object.name(),
            fetch.ended(),
            others(unexpected.len(), "message"),
        );
        findings.anomalies.push(anomaly("unexpected-message", [*fetch], sentence));
    }
}

/// Judges the acknowledged publishes whose messages nobody fetched.
fn judge_missing<'a>(
    object: &Object<'a>,
    missing: Vec<Operation<'a>>,
    newest: Option<(Operation<'a>, Operation<'a>)>,
    empty: Option<Operation<'a>>,
    findings: &mut Findings,
) {
    let later_fetched = |publish: Operation<'a>| newest.filter(|(later, _)| publish.completed() < later.invoked());
    let empty_fetch_after = |publish: Operation<'a>| empty.filter(|empty| publish.completed() < empty.invoked());
    let may_be_received = object.operations.iter().any(|one| may_have_received(*one));
    let (lost, doubtful): (Vec<_>, Vec<_>) = missing
        .into_iter()
        .partition(|one| !may_be_received && (later_fetched(*one).is_some() || empty_fetch_after(*one).is_some()));

    findings.count("lost", lost.len());
    findings.count("not-fetched", doubtful.len());
    if !doubtful.is_empty() {
        let why =
            if may_be_received { "a fetch has an unknown outcome" } else { "the consumers may have stopped early" };
        findings.undecided = Some(format!(
            "no successful fetch returned {}{}, but {why}: end the run with fetches from the beginning until one returns \
             nothing",
            counted(doubtful.len(), "acknowledged message"),
            object.name(),
        ));
    }

    let Some(&first) = lost.first() else { return };
    let (evidence, although) = match (later_fetched(first), empty_fetch_after(first)) {
        (Some((later, fetch)), _) => {
            (vec![later, fetch], format!("client {} fetched the later message {}", fetch.client(), later.argument()))
        }
        (None, Some(empty)) => {
            (vec![empty], format!("the last fetch of client {} returned nothing {}", empty.client(), empty.ended()))
        }
        (None, None) => return,
    };
    let sentence = format!(
        "client {} had published {}{} {}, and it was never fetched, although {although}{}",
        first.client(),
        first.argument(),
        object.name(),
        first.ended(),
        others_by_name(lost.len(), "message", lost.iter().map(|publish| publish.argument())),
    );
    findings.anomalies.push(anomaly("lost-message", evidence.into_iter().chain([first]), sentence));
}

fn is_fetch(operation: Operation<'_>) -> bool {
    matches!(operation.function(), "fetch" | "next-message")
}

fn messages(fetch: Operation<'_>) -> &[Value] {
    match fetch.result() {
        Value::List(batch) if fetch.function() == "fetch" => batch,
        Value::Nil => &[],
        message => std::slice::from_ref(message),
    }
}

/// True for a fetch of unknown outcome. Jepsen also records `info` for a consumer without a subscription, which cannot
/// have received anything.
fn may_have_received(operation: Operation<'_>) -> bool {
    is_fetch(operation)
        && operation.outcome() == Outcome::Info
        && operation.error() != Some(&Value::text("not-subscribed"))
}
