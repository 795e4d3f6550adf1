//! The services that nodes can use: three key-value stores and a source of timestamps.

use std::collections::BTreeMap;

use rand::{Rng, RngExt};
use serde_json::{Value as Json, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    LinKv,
    SeqKv,
    LwwKv,
    LinTso,
}

pub(crate) const SERVICES: [(&str, Service); 4] =
    [("lin-kv", Service::LinKv), ("seq-kv", Service::SeqKv), ("lww-kv", Service::LwwKv), ("lin-tso", Service::LinTso)];

/// The number of recent states of `seq-kv` that a request may see.
const STATES: u64 = 32;

/// Keys are JSON texts.
#[derive(Default)]
pub(crate) struct Services {
    linearizable: BTreeMap<String, Json>,
    /// The recent values of each key, with the states that they belong to from then on.
    sequential: BTreeMap<String, Vec<(u64, Json)>>,
    newest: u64,
    /// The latest state of `seq-kv` that each node has seen.
    seen: BTreeMap<String, u64>,
    /// The value of each key at the two replicas of `lww-kv`, with its timestamp.
    replicas: BTreeMap<String, [(u64, Option<Json>); 2]>,
    timestamp: u64,
}

impl Services {
    /// Returns the body of the reply.
    pub(crate) fn handle(&mut self, service: Service, client: &str, request: &Json, chance: &mut impl Rng) -> Json {
        let key = request["key"].to_string();
        match service {
            Service::LinTso if request["type"] == "ts" => {
                self.timestamp += 1;
                json!({"type": "ts_ok", "ts": self.timestamp - 1})
            }
            Service::LinTso => unsupported(request),
            Service::LinKv => {
                let (reply, written) = apply(self.linearizable.get(&key), request);
                self.linearizable.extend(written.map(|value| (key, value)));
                reply
            }
            Service::SeqKv => self.sequential(client, key, request, chance),
            Service::LwwKv => {
                let (replicas, own) = (self.replicas.entry(key).or_default(), chance.random_range(0..2));
                if chance.random_bool(0.25) && (replicas[1 - own].0, own) > (replicas[own].0, 1 - own) {
                    replicas[own] = replicas[1 - own].clone();
                }
                let (reply, written) = apply(replicas[own].1.as_ref(), request);
                if written.is_some() {
                    replicas[own] = (replicas[own].0 + 1, written);
                }
                reply
            }
        }
    }

    /// A request that changes nothing may see any recent state that is not older than its client's last one.
    fn sequential(&mut self, client: &str, key: String, request: &Json, chance: &mut impl Rng) -> Json {
        let (versions, seen) =
            (self.sequential.entry(key).or_default(), self.seen.entry(client.to_owned()).or_default());
        *seen = chance.random_range(self.newest.saturating_sub(STATES - 1).max(*seen)..=self.newest);
        let old = versions.iter().rfind(|(state, _)| *state <= *seen).map(|(_, value)| value);
        let (reply, written) = apply(old, request);
        if written.is_none() || written.as_ref() == old {
            return reply;
        }
        let (reply, written) = apply(versions.last().map(|(_, value)| value), request);
        self.newest += 1;
        *seen = self.newest;
        versions.extend(written.map(|value| (self.newest, value)));
        versions.drain(..versions.len().saturating_sub(STATES as usize));
        reply
    }
}

/// The reply to a request, and the value that it writes.
fn apply(current: Option<&Json>, request: &Json) -> (Json, Option<Json>) {
    let error = |code: u8, text: String| (json!({"type": "error", "code": code, "text": text}), None);
    let swapped = || (json!({"type": "cas_ok"}), Some(request["to"].clone()));
    match (request["type"].as_str().unwrap_or_default(), current) {
        ("read", Some(value)) => (json!({"type": "read_ok", "value": value}), None),
        ("write", _) => (json!({"type": "write_ok"}), Some(request["value"].clone())),
        ("cas", Some(value)) if *value == request["from"] => swapped(),
        ("cas", Some(value)) => error(22, format!("current value {value} is not {}", request["from"])),
        ("cas", None) if request["create_if_not_exists"] == true => swapped(),
        ("read" | "cas", None) => error(20, "key does not exist".to_owned()),
        _ => (unsupported(request), None),
    }
}

fn unsupported(request: &Json) -> Json {
    json!({"type": "error", "code": 10, "text": format!("this service has no request of the type {}", request["type"])})
}

#[cfg(test)]
mod tests {
    use shakedown_simulator::simulation::chance::Seed;

    use super::*;

    /// The values that a node reads, each after another node has written the next number.
    fn reads(service: Service, reader: &str) -> Vec<Option<u64>> {
        let (mut services, chance) = (Services::default(), &mut Seed(66).stream("services"));
        let read = |value| {
            services.handle(service, "n0", &json!({"type": "write", "key": [1], "value": value}), chance);
            services.handle(service, reader, &json!({"type": "read", "key": [1]}), chance)["value"].as_u64()
        };
        (0..100).map(read).collect()
    }

    #[test]
    fn each_store_is_as_weak_as_its_name_says() {
        let current: Vec<_> = (0..100).map(Some).collect();
        assert_eq!(reads(Service::LinKv, "n1"), current);
        assert_eq!(reads(Service::SeqKv, "n0"), current);
        assert!(reads(Service::SeqKv, "n1").is_sorted() && reads(Service::SeqKv, "n1") != current);
        assert!(!reads(Service::LwwKv, "n0").is_sorted());
    }

    #[test]
    fn cas_creates_a_key_only_on_request() {
        let mut cas = json!({"type": "cas", "from": 1, "to": 2});
        assert_eq!([&apply(None, &cas).0["code"], &apply(Some(&json!(3)), &cas).0["code"]], [20, 22]);
        cas["create_if_not_exists"] = true.into();
        assert_eq!(apply(None, &cas).1, Some(json!(2)));
    }
}
