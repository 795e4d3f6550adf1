//! The events that led to a failure, in plain words: `voted for n1 in term 3`.
//!
//! The words explain the events that several systems emit. Any other event is shown with its name and fields.

use super::text;
use crate::trace::TraceLine;
use crate::transactions::Transaction;

/// An event of a node.
pub struct Happening {
    /// In seconds.
    pub time: String,
    pub node: String,
    /// The event in plain words, without the node.
    pub words: String,
    /// The name of the event, for finding the code that emits it.
    pub event: String,
}

impl Happening {
    pub fn of(line: &TraceLine, transactions: &[Transaction<'_>]) -> Happening {
        Happening {
            time: text::seconds(line.time),
            node: text::clipped(&line.node, 40),
            words: text::shortened(&words(line, transactions), 200),
            event: text::clipped(&line.event, 60),
        }
    }
}

/// Describes events that are similar to an anomaly, in order of time. Of those that a node repeats, only the last one is
/// kept.
pub fn distinct(lines: &[&TraceLine], transactions: &[Transaction<'_>]) -> Vec<Happening> {
    let mut all: Vec<Happening> = Vec::new();
    for happening in lines.iter().map(|line| Happening::of(line, transactions)) {
        all.retain(|known| (&known.node, &known.words) != (&happening.node, &happening.words));
        all.push(happening);
    }
    all
}

/// The descriptions of events, with their fields in braces. Parts in brackets are left out if the event lacks their
/// fields. If an event has several descriptions, the first one applies whose fields it has.
const DESCRIPTIONS: &[(&str, &str)] = &[
    // Leaders, terms and members
    ("role", "became {role}[ of term {term}]"),
    ("voted", "voted for {candidate}[ in term {term}]"),
    ("votes-for", "sent its vote to {candidate}[ in term {term}]"),
    ("elected", "won the election of term {term}"),
    ("promoted", "won the election of term {term}"),
    ("leader-stepped-down", "stepped down as leader of term {term}"),
    ("deposed", "stepped down in term {term}"),
    ("leadership-handed-over", "told {to} to take over in term {term}"),
    ("learner-promoted", "made {learner} a voter"),
    ("configuration-changed", "learned of new members: {voters}"),
    ("members-changed", "learned of new members: {voters}"),
    // Replicated logs
    ("appended", "added entry {index} of term {term} to its log"),
    ("acknowledged", "acknowledged entry {index}[ of term {term}]"),
    ("write-acknowledged", "acknowledged the write in entry {index}[ to the client, as primary of term {term}]"),
    ("proposed", "proposed a value for entry {index} in term {term}"),
    ("value-adopted", "took over the value of entry {index} that others had reported"),
    ("gap-filled", "filled entry {index}, for which nobody reported a value"),
    ("log-truncated", "removed its log from entry {from} on"),
    ("configuration-truncated", "removed a change of the members with the entries of its log from {from} on"),
    ("older-term-on-majority", "saw an entry of an older term on a majority of disks, which does not commit it yet"),
    ("prepared", "agreed to batch {sequence}"),
    ("executed", "applied batch {sequence}[ of view {view}]"),
    ("snapshot-installed", "replaced its data by a snapshot up to entry {index}"),
    ("snapshot-taken", "took a snapshot up to entry {index}"),
    ("snapshot-sent", "sent a snapshot to {to}"),
    ("sessions-expired", "removed {count|old session} of clients"),
    // Answers to clients
    ("answered", "answered operation #{operation}[ as {role}][ of term {term}][ with version {version}]"),
    ("answer-believed", "believed an answer that {answers|node} had given, of {needed} needed"),
    ("read-begun", "received a read, and asked the others whether it still leads"),
    ("read-confirmed", "answered a read from the state after entry {index}"),
    ("read-locally", "answered a read of key {key} from its own copy: {value}"),
    ("read-locally", "answered a read of key {key} from its own copy: nothing"),
    ("cache-hit", "answered a read of key {key} from its cache"),
    ("cache-miss", "did not find the key in its cache"),
    ("cache-emptied", "lost the content of its cache"),
    ("invalidated-during-read", "was told that a value had changed while it read that value for its cache"),
    ("retry-answered-from-session", "answered a repeated request without applying it again"),
    ("request-refused", "refused a request, because too many were waiting"),
    // Processes and their disks
    ("started", "started"),
    ("stopped", "stopped[: {message}]"),
    ("paused", "was paused"),
    ("resumed", "was resumed"),
    ("lost-power", "lost power, and with it {bytes|byte} not yet on disk"),
    ("wiped", "lost its disk"),
    ("recovered-from-disk", "found entries up to {entries} on its disk"),
    ("recovered-from-disk", "found {records|record} on its disk"),
    ("torn-record-found", "found a record on its disk that had only been written in part"),
    ("corruption-found", "found damaged data on its disk"),
    ("installed", "got version {version}, for its next start"),
    ("feature-used", "used a feature of its new version"),
    // Locks
    ("lock-asked", "asked for the lock"),
    ("lock-granted", "gave the lock to {holder}, with token {token}"),
    ("lock-released", "released the lock of {holder}, as {by} had asked"),
    ("token-accepted", "accepted a write of {holder} with token {token}"),
    ("token-refused", "refused a write of {holder} with token {token}"),
    ("fenced", "cut {holder} off from the data"),
    ("fencing-failed", "failed to cut {holder} off from the data"),
    ("fenced-access-refused", "refused an access of {holder}, which is cut off"),
    // Replicas without a leader
    ("stored", "stored version {version} of key {key}"),
    ("tombstone-collected", "discarded its record of the delete of key {key}"),
    ("hint-stored", "kept a write for {home}, which it could not reach"),
    ("hint-replayed", "delivered a write that it had kept for {home}"),
    ("hint-expired", "gave up a write that it had kept for {home}"),
    ("replica-repaired", "got another value of key {key} by a repair"),
    ("write-stamped", "gave a write of key {key} the timestamp {time_}; the value before it had {replaced}"),
    ("write-stamped", "received a write of key {key} from a client"),
    ("write-applied-again", "applied a write of key {key} again, which its data already included"),
    ("write-identified", "gave a write of key {key} the identifier {actor}/{nth}"),
    // Requests between services
    ("attempt", "sent a request to {callee}[, attempt {number}]"),
    ("attempt-ended", "ended its request: {outcome}"),
    ("work-began", "began to work with token {token}"),
    ("work-began", "began to work on a request"),
    ("restarted-by-health-check", "was restarted, because it did not answer a health check, and lost {lost|request}"),
    ("breaker-opened", "stopped sending requests for a while (its breaker opened)"),
    // Transactions, orders and payments
    ("collects", "began {transaction} as coordinator"),
    ("voted", "voted {vote} on {transaction}"),
    ("decided", "decided on {transaction}: {outcome}"),
    ("ended", "ended {transaction}: {outcome}"),
    ("in-doubt", "did not know how {transaction} had ended"),
    ("all-voted", "had all votes on {transaction}"),
    ("recovered-prepared", "found {transaction} on its disk, and that it had promised to commit it"),
    ("learnt-from-peer", "learned from another node how {transaction} had ended"),
    ("took-over", "took over {transaction} from its coordinator"),
    ("gave-way", "aborted a transaction, to avoid a deadlock with an older one"),
    ("came-after-end", "received steps of a transaction that had already ended"),
    ("began-after-end", "took locks for {transaction}, which had already ended"),
    ("lock-broken", "gave away the lock of key {key}, which {prepared} still needed"),
    ("step-done", "did step {step} of order {order}"),
    ("step-compensated", "undid step {step} of order {order}"),
    ("compensation-failed", "failed to undo step {step} of order {order}"),
    ("turned-back", "began to undo order {order}"),
    ("charged", "charged account {object}"),
    ("defect-bit", "behaved differently because of the planted bug"),
];

/// Describes an event as what its node did.
pub fn words(line: &TraceLine, transactions: &[Transaction<'_>]) -> String {
    let field = |name: &str| field_words(line, name, transactions);
    let words = match line.event.as_str() {
        "role" if field("role").as_deref() == Some("holder") => filled("got the lock, with token {term}", &field),
        "voted" if field("candidate").as_ref() == Some(&line.node) => {
            filled("voted for itself[ in term {term}]", &field)
        }
        "applied" | "write-applied" => applied(&field),
        "epoch-began" => period("began term", &field),
        "view-change" => period("began view", &field),
        "view-entered" => period("entered view", &field),
        event => {
            let mut descriptions = DESCRIPTIONS.iter().filter(|(name, _)| *name == event);
            descriptions.find_map(|(_, description)| filled(description, &field))
        }
    };
    words.unwrap_or_else(|| {
        let fields = text::fields(&line.fields);
        format!("{} {fields}", line.event.replace('-', " ")).trim_end().to_owned()
    })
}

/// Like `words`, with transactions by their numbers, which are the same in two runs.
pub fn event_words(line: &TraceLine) -> String {
    words(line, &[])
}

/// Returns a field as text. Transactions have short names: `transaction T1`.
fn field_words(line: &TraceLine, name: &str, transactions: &[Transaction<'_>]) -> Option<String> {
    if matches!(name, "transaction" | "prepared") {
        let id = line.number(name)?;
        let known = transactions.iter().find(|transaction| transaction.id == id);
        return Some(format!("transaction {}", known.map_or_else(|| id.to_string(), Transaction::name)));
    }
    let value = line.fields.get(name)?;
    Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

fn applied(field: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    match (field("index"), field("value")) {
        (Some(index), Some(value)) => {
            let change = field("key").map(|key| format!(": key {key} = {value}")).unwrap_or_default();
            Some(format!("applied entry {index}{change}"))
        }
        (Some(index), None) => Some(format!("applied entry {index}, which changes no data")),
        (None, _) => filled("applied a write of key {key}", field),
    }
}

/// Describes the beginning of a term or view.
fn period(began: &str, field: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let number = field("term").or(field("view"))?;
    let end = filled("[, with batches up to {end}]", field).unwrap_or_default();
    Some(format!("{began} {number}{end}"))
}

/// Puts the fields of an event into a text. Parts in brackets are left out if the event lacks their fields. Returns `None`
/// if another field is missing. `{bytes|byte}` is a number with its noun.
fn filled(template: &str, field: &dyn Fn(&str) -> Option<String>) -> Option<String> {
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
            words(&TraceLine { time: 0, node: "n1".to_owned(), event: event.to_owned(), fields }, &[])
        };
        assert_eq!(words("role", json!({"role": "leader", "term": 3})), "became leader of term 3");
        assert_eq!(words("role", json!({"role": "standby"})), "became standby");
        assert_eq!(words("applied", json!({"index": 7, "key": 1, "value": 5})), "applied entry 7: key 1 = 5");
        assert_eq!(words("applied", json!({"index": 7, "key": 1, "value": [5]})), "applied entry 7: key 1 = [5]");
        assert_eq!(words("voted", json!({"term": 3, "candidate": "n1"})), "voted for itself in term 3");
        assert_eq!(words("voted", json!({"transaction": 9, "vote": "yes"})), "voted yes on transaction 9");
        assert_eq!(words("queue-full", json!({"length": 9})), "queue full length=9");
        assert_eq!(words("hint-stored", json!({})), "hint stored", "a field is missing");
    }
}
