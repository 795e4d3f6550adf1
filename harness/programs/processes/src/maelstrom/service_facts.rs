//! Tells what Maelstrom's key-value services did before a failure: old values that they gave, and values that a node
//! overwrote unread. Both are allowed, and both are easy to miss among the messages.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::Value as Json;
use shakedown_results::plural;

use super::network::{Envelope, Peer};

/// One key of a service.
#[derive(Default)]
struct Key {
    newest: Option<Json>,
    /// The last value that each node has read or written.
    known: BTreeMap<Peer, Json>,
}

/// `wrong` are the times of the wrong operation.
pub(crate) fn facts(journal: &[Envelope], nodes: &[String], wrong: RangeInclusive<u64>) -> Vec<String> {
    let mut keys: BTreeMap<(Peer, String), Key> = BTreeMap::new();
    let mut old_reads = Vec::new();
    let mut blind_writes = Vec::new();

    for (request, reply, envelope) in exchanges(journal).take_while(|(.., envelope)| envelope.sent <= *wrong.end()) {
        let key = keys.entry((envelope.sender, request["key"].to_string())).or_default();
        let [service, node] = [envelope.sender, envelope.to].map(|peer| peer.name(nodes));
        let at = format!("At {:.3} s", envelope.sent as f64 / 1e9);
        let name = short(&request["key"]);

        let value = match reply["type"].as_str() {
            Some("read_ok") => &reply["value"],
            Some("write_ok") => &request["value"],
            Some("cas_ok") => &request["to"],
            _ => continue,
        };
        let known = key.known.insert(envelope.to, value.clone());
        match (reply["type"].as_str(), &key.newest, known) {
            (Some("read_ok"), Some(newest), _) if newest != value && wrong.contains(&envelope.sent) => {
                let [old, newest] = [value, newest].map(short);
                old_reads.push(format!(
                    "{at}, {service} gave {node} the old value {old} of {name}, as it may; the newest was {newest}"
                ));
            }
            (Some("write_ok"), Some(newest), Some(known)) if known != *newest => {
                let [value, newest, known] = [value, newest, &known].map(short);
                blind_writes.push(format!(
                    "{at}, {node} overwrote {newest} with {value} in {name} of {service}, but had last seen {known}"
                ));
            }
            _ => {}
        }

        if reply["type"] != "read_ok" {
            key.newest = Some(value.clone());
        }
    }

    let blind =
        blind_writes.first().map(|first| format!("{first} ({} like this)", plural(blind_writes.len(), "write")));
    blind.into_iter().chain(old_reads.into_iter().take(2)).collect()
}

/// The requests to services with their replies and the envelopes of those, in the order in which they were handled.
fn exchanges(journal: &[Envelope]) -> impl Iterator<Item = (Json, Json, &Envelope)> {
    let body = |envelope: &Envelope| serde_json::from_str::<Json>(&envelope.body).unwrap_or_default();
    let mut envelopes: Vec<&Envelope> = journal.iter().collect();
    envelopes.sort_unstable_by_key(|envelope| envelope.id);

    let mut open = BTreeMap::new();
    envelopes.into_iter().filter_map(move |envelope| match (envelope.sender, envelope.to) {
        (node, service @ Peer::Service(_)) => {
            let request = body(envelope);
            open.insert((node, service, request["msg_id"].to_string()), request);
            None
        }
        (service @ Peer::Service(_), node) => {
            let reply = body(envelope);
            Some((open.remove(&(node, service, reply["in_reply_to"].to_string()))?, reply, envelope))
        }
        _ => None,
    })
}

fn short(value: &Json) -> String {
    let text = value.to_string();
    if text.chars().count() > 40 { format!("{text:.39}…") } else { text }
}
