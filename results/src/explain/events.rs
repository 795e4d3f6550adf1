//! The events that led to a failure, in plain words: `voted for n1 in term 3`.
//!
//! An event is shown by its `message`, by a description, or else with its name and fields.

use serde_json::Value as Json;

use crate::record::trace::TraceLine;
use crate::record::traffic::{
    ACCEPT_FAILED, ADDRESS_CHANGED, CLIENT_VANISHED, LEMMA_BROKEN, LISTING_SHUFFLED, SHORT_WRITE, STRUCK, TASK_YIELDED,
    TEST_ENDED, TEST_STARTED, THREAD_PREEMPTED, WRITE_CUT, WRITE_SPLIT,
};
use crate::text;

/// The descriptions of the events that `docs/reference/campaigns.md` lists, in the syntax of a system's glossary.
const DESCRIPTIONS: &[(&str, &str)] = &[
    ("role", "became {role} of {term_name} {term}"),
    ("role", "became {role}[ of term {term}]"),
    ("answered", "answered operation #{operation} as {role} of {term_name} {term}"),
    ("answered", "answered operation #{operation}[ as {role}][ of term {term}][ with version {version}]"),
    ("started", "started"),
    ("stopped", "stopped[: {message}]"),
    ("terminated", "got SIGTERM"),
    ("unsupported", "used what is not simulated: {what}"),
    ("paused", "was paused"),
    ("resumed", "was resumed"),
    ("lost-power", "lost power, and with it {bytes|byte} not yet durable"),
    (TASK_YIELDED, "let {task} yield after {after|ready await}[, and wait for {wait_ms} ms]"),
    (TASK_YIELDED, "ran other tasks before {task}[, which waited for {wait_ms} ms]"),
    (THREAD_PREEMPTED, "ended the turn of a thread[ of {program}] {when} its {call}[ of {file}][, for {wait_ms} ms]"),
    (WRITE_SPLIT, "wrote {bytes|byte}, which TCP split after {after|byte}"),
    (LISTING_SHUFFLED, "listed its directories in the order of a hash of the names, as ext4 does"),
    (WRITE_CUT, "tried to write {bytes|byte} to {file}, but the full disk took only {after|byte}"),
    (ACCEPT_FAILED, "had no descriptor left for `accept`"),
    (CLIENT_VANISHED, "left a connection open for good after {after|byte} of a write of {bytes|byte}"),
    (CLIENT_VANISHED, "left a connection open for good before a write of {bytes|byte}"),
    (ADDRESS_CHANGED, "came back under a new address"),
    (SHORT_WRITE, "tried to write {bytes|byte}, but the socket's buffer took only {written|byte}"),
    (TEST_STARTED, "started the test {test} with seed {seed}"),
    (TEST_ENDED, "ended the test {test}: {result}"),
    (STRUCK, "was about to call {call} when a fault began"),
    ("wiped", "lost its disk"),
    ("installed", "got version {version}, for its next start"),
    ("collects", "began to commit {transaction}"),
    ("voted", "voted {vote} on {transaction}"),
    ("decided", "decided on {transaction}: {outcome}"),
    ("ended", "ended {transaction}: {outcome}"),
    ("in-doubt", "did not know how {transaction} had ended"),
    ("recovered-prepared", "found {transaction} on its disk, and that it had promised to commit it"),
    (LEMMA_BROKEN, "broke {lemma}: {fact}"),
];

/// Describes an event as what its node did.
pub fn event_words(line: &TraceLine) -> String {
    described(line, DESCRIPTIONS).filter(|words| !words.is_empty()).unwrap_or_else(|| {
        let mut fields = line.fields.clone();
        match fields.shift_remove(MESSAGE) {
            Some(Json::String(message)) => format!("{message} {}", text::fields(&fields)),
            _ => format!("{} {}", line.event.replace('-', " "), text::fields(&fields)),
        }
        .trim_end()
        .to_owned()
    })
}

/// The field in which `tracing` puts the text of an event.
const MESSAGE: &str = "message";
/// The field in which [`describe_events`] puts the words of a system's glossary.
const WORDS: &str = "shakedown:words";

/// Gives events the words of a system's glossary, which [`event_words`] then returns.
pub fn describe_events(events: &mut [TraceLine], glossary: &[(&str, &str)]) {
    for line in events {
        let words = described(line, glossary);
        line.fields.extend(words.map(|words| (WORDS.to_owned(), words.into())));
    }
}

/// True if the system's glossary has an empty template for the event.
pub(crate) fn is_bookkeeping(line: &TraceLine) -> bool {
    line.text(WORDS) == Some("")
}

fn described(line: &TraceLine, descriptions: &[(&str, &str)]) -> Option<String> {
    let field = |name: &str| field_words(line, name);
    let mut descriptions = descriptions.iter().filter(|(name, _)| *name == line.event);
    let fitting = |template: &str| filled(template, &field).filter(|words| !words.is_empty() || template.is_empty());
    line.text(WORDS).map(str::to_owned).or_else(|| descriptions.find_map(|(_, template)| fitting(template)))
}

/// Returns a field as text.
fn field_words(line: &TraceLine, name: &str) -> Option<String> {
    if matches!(name, "transaction" | "prepared") {
        return Some(format!("transaction {}", line.number(name)?));
    }
    let value = line.fields.get(name)?;
    Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

/// Puts the fields of an event into a text. Parts in brackets are left out if the event lacks their fields. Returns `None`
/// if another field is missing. `{bytes|byte}` is a number with its noun.
pub(crate) fn filled(template: &str, field: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let mut text = String::new();
    let mut rest = template;
    while let Some(at) = rest.find(['{', '[']) {
        text.push_str(&rest[..at]);
        let close = if rest[at..].starts_with('{') { '}' } else { ']' };
        let (inner, after) = rest[at + 1..].split_once(close)?;
        match close {
            '}' => match inner.split_once('|') {
                Some((name, noun)) => text.push_str(&text::counted(field(name)?.parse().ok()?, noun)),
                None => text.push_str(&field(inner)?),
            },
            _ => text.push_str(&filled(inner, field).unwrap_or_default()),
        }
        rest = after;
    }
    Some(text + rest)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn events_are_told_in_words() {
        let words = |event: &str, fields: serde_json::Value| {
            let fields = fields.as_object().cloned().unwrap_or_default();
            event_words(&TraceLine { time: 0, node: "n1".to_owned(), event: event.to_owned(), fields })
        };
        assert_eq!(words("role", json!({"role": "leader", "term": 3})), "became leader of term 3");
        let of_paxos = json!({"role": "leader", "term": 3, "term_name": "ballot"});
        assert_eq!(words("role", of_paxos), "became leader of ballot 3");
        assert_eq!(words("role", json!({"role": "standby"})), "became standby");
        assert_eq!(words("voted", json!({"transaction": 9, "vote": "yes"})), "voted yes on transaction 9");
        assert_eq!(words("queue-full", json!({"length": 9})), "queue full length=9");
        assert_eq!(words("log", json!({"message": "sold a seat", "seat": 7})), "sold a seat seat=7");
        assert_eq!(words("in-doubt", json!({})), "in doubt", "a field is missing");
    }

    #[test]
    fn a_glossary_describes_the_events_whose_fields_it_has() {
        let line = |fields: serde_json::Value| {
            let fields = fields.as_object().cloned().unwrap_or_default();
            TraceLine { time: 0, node: "n1".to_owned(), event: "sold".to_owned(), fields }
        };
        let mut trace = [json!({"count": 2, "to": "ann"}), json!({"count": 1}), json!({"to": "bob"})].map(line);
        describe_events(&mut trace, &[("sold", "sold {count|seat}[ to {to}]")]);
        assert_eq!(trace.map(|line| event_words(&line)), ["sold 2 seats to ann", "sold 1 seat", "sold to=bob"]);
    }
}
