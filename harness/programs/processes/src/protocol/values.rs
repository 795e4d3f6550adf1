//! Large values and deletes, for the key-value clients that announce them in their reply to `init`.
//!
//! Plans, histories and checkers know only numbers. A client that supports `text` gets each number as a text such as
//! `17:c0ffee…`, and its reads are turned back into numbers.

use std::fmt::Write;

use rand::RngExt;
use serde_json::{Value as Json, json};
use shakedown_simulator::plan::{Offer, Plan};
use shakedown_simulator::simulation::chance::{Seed, mix};

use super::bodies;
use crate::error::ProtocolError;

pub(crate) const KEY_VALUE_WORKLOADS: [&str; 3] = ["kv", "register", "registers"];

/// One in this many writes becomes a delete.
const WRITES_PER_DELETE: u32 = 5;
const SHARE_OF_SMALL: f64 = 0.2;
/// Stands for a text that no client has written. No client writes this number either, so the checkers report it.
const DAMAGED: i64 = -1;

/// The additions to the protocol that a client understands.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Supports {
    pub delete: bool,
    pub text: bool,
}

impl Supports {
    /// Ignores unknown names, which may be those of a later release.
    pub(crate) fn new(init_ok: &Json) -> Result<Supports, ProtocolError> {
        if init_ok.get("supports").is_none() {
            return Ok(Supports::default());
        }

        let names: Vec<String> = bodies::field(init_ok, "supports")?;
        let has = |wanted: &str| names.iter().any(|name| name == wanted);
        Ok(Supports { delete: has("delete"), text: has("text") })
    }

    /// Replaces the offer of a plan by those parts of it that the client supports.
    pub(crate) fn accept_offer(self, plan: &mut Plan) {
        let Some(Offer { most_bytes, deletes }) = plan.workload.values.offer.take() else { return };
        plan.workload.values.most_bytes = (self.text && most_bytes > 0).then_some(most_bytes);
        if !(self.delete && deletes) {
            return;
        }

        let chance = &mut Seed(plan.seed).stream("deletes");
        for step in plan.clients.iter_mut().flat_map(|client| &mut client.operations) {
            if step.operation["f"] == "write" && chance.random_ratio(1, WRITES_PER_DELETE) {
                step.operation = json!({"f": "delete", "key": step.operation["key"]});
            }
        }
    }
}

pub(crate) fn has_deletes(plan: &Plan) -> bool {
    KEY_VALUE_WORKLOADS.contains(&plan.workload.name.as_str())
        && plan.steps().any(|step| step.operation["f"] == "delete")
}

/// Translates between numbers and their texts.
#[derive(Clone, Copy)]
pub(crate) struct Texts {
    pub most_bytes: u32,
}

impl Texts {
    pub(crate) fn encode(self, request: &mut Json) {
        let fields: &[&str] = match request["type"].as_str() {
            Some("write") => &["value"],
            Some("cas") => &["from", "to"],
            _ => &[],
        };
        for field in fields {
            if let Some(number) = request[field].as_i64() {
                request[field] = self.text_of(number).into();
            }
        }
    }

    pub(crate) fn decode(self, reply: &mut Json) {
        let text = match &reply["value"] {
            _ if reply["type"] != "read_ok" => return,
            Json::String(text) => text.clone(),
            // A store that keeps only the number of a long text has lost the rest.
            Json::Number(number) => number.to_string(),
            _ => return,
        };

        let head = text.split_once(':').map_or(text.as_str(), |(head, _)| head);
        if let Some(number) = head.parse().ok().filter(|number| self.text_of(*number) == text) {
            reply["value"] = json!(number);
            return;
        }

        let beginning: String = text.chars().take(20).collect();
        reply["damaged"] = format!("{} bytes that begin with {beginning:?}", text.len()).into();
        reply["value"] = DAMAGED.into();
    }

    /// The size depends only on the number, so it stays while a plan shrinks.
    fn text_of(self, number: i64) -> String {
        let size = self.size_of(number);
        let mut text = number.to_string();
        if size <= text.len() {
            return text;
        }

        // Equal bytes would vanish in a store that compresses.
        text.push(':');
        while text.len() < size {
            _ = write!(text, "{:016x}", mix(&[number as u64, text.len() as u64]));
        }
        text.truncate(size);
        text
    }

    /// Most sizes are spread evenly up to the limit. The others are of any order of magnitude.
    fn size_of(self, number: i64) -> usize {
        let chance = &mut Seed(number as u64).stream("size");
        let halvings = if chance.random_bool(SHARE_OF_SMALL) {
            chance.random_range(0..=self.most_bytes.max(1).ilog2())
        } else {
            0
        };
        chance.random_range(0..=self.most_bytes >> halvings) as usize
    }
}

#[cfg(test)]
mod tests {
    use shakedown_simulator::plan::{ClientPlan, Step};

    use super::*;

    const TEXTS: Texts = Texts { most_bytes: 1 << 16 };

    fn read(value: impl Into<Json>) -> Json {
        let mut reply = json!({"type": "read_ok", "value": value.into()});
        TEXTS.decode(&mut reply);
        reply["value"].take()
    }

    #[test]
    fn only_the_whole_text_of_a_number_is_read_as_that_number() {
        let texts = Vec::from_iter((1..100).map(|number| TEXTS.text_of(number)));
        assert!(texts.iter().any(|text| text.len() < 10) && texts.iter().any(|text| text.len() > 50_000));

        for (number, text) in (1_i64..).zip(texts.iter()).filter(|(_, text)| text.len() > 20) {
            assert_eq!(read(text.as_str()), number);
            assert_eq!(read(number), DAMAGED);
            assert_eq!(read(&text[..text.len() - 1]), DAMAGED);
            assert_eq!(read(format!("{}\0", &text[..text.len() - 1])), DAMAGED);
        }
        assert_eq!(read(""), DAMAGED);
    }

    #[test]
    fn a_client_that_announces_nothing_gets_neither_deletes_nor_sizes() {
        let write = |value: i64| Step { after_ms: 0, operation: json!({"f": "write", "key": 1, "value": value}) };
        let clients = vec![ClientPlan { operations: (0..50).map(write).collect() }];
        let mut plain = Plan { clients, ..Plan::default() };
        plain.workload.name = "kv".to_owned();
        let accepted = |init_ok: Json| {
            plain.edited(|plan| {
                plan.workload.values.offer = Some(Offer { most_bytes: 100, deletes: true });
                Supports::new(&init_ok).unwrap().accept_offer(plan);
            })
        };

        assert_eq!(accepted(json!({"type": "init_ok"})), plain);
        let of_both = accepted(json!({"type": "init_ok", "supports": ["delete", "text", "teleport"]}));
        assert!(has_deletes(&of_both) && of_both.workload.values.most_bytes == Some(100));
    }
}
