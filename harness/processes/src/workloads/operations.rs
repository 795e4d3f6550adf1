//! The operations of Maelstrom's workloads, and their form in messages and in the history.

use std::collections::BTreeSet;

use serde::de::DeserializeSeed;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_history::internal::AValue;
use shakedown_results::visible;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::{Step, Transaction};
use shakedown_workloads::{Invocation, Kv, ListAppend, Outcome, Workload as _};

use super::WorkloadKind;
use super::logs::{Offsets, Polled, polled};
use crate::bodies::{self, Body, NO_SUCH_KEY, field};

/// An operation in a plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    Echo(String),
    Generate,
    /// Adds to a set or a counter, or broadcasts.
    Add(i64),
    /// Reads a set or a counter.
    Read,
    Register(KvOperation),
    Txn(Vec<Step>),
    Send(u32, i64),
    /// Chooses the logs that the client polls.
    Assign(Vec<u32>),
    Poll,
}

/// An operation as a client invokes it.
#[derive(Clone)]
pub struct Request {
    pub operation: Operation,
    pub offsets: Offsets,
}

pub struct Answer {
    /// The result, as the history records it.
    pub value: Value,
    /// Empty unless the operation is a poll.
    pub polled: Polled,
}

/// The form of JSON in a history.
fn value(json: &Json) -> Value {
    AValue::outermost().deserialize(json).unwrap_or_else(|_| Value::text(&json.to_string()))
}

impl Operation {
    pub fn invocation(&self) -> Invocation {
        let (function, value) = match self {
            Operation::Echo(text) => ("echo", Value::text(text)),
            Operation::Generate => ("generate", Value::Nil),
            Operation::Add(number) => ("add", Value::Int(*number)),
            Operation::Read => ("read", Value::Nil),
            Operation::Register(operation) => return Kv::invocation(operation),
            Operation::Txn(steps) => return ListAppend::invocation(&Transaction { steps: steps.clone() }),
            Operation::Send(key, message) => ("send", value(&json!([["send", key, message]]))),
            Operation::Assign(keys) => ("assign", value(&json!(keys))),
            Operation::Poll => ("poll", value(&json!([["poll"]]))),
        };
        Invocation { function, key: None, value }
    }
}

impl Request {
    /// A request of a client that polls no log.
    pub fn of(operation: Operation) -> Request {
        Request { operation, offsets: Offsets::default() }
    }

    pub fn body(&self, kind: WorkloadKind) -> Json {
        match (&self.operation, kind) {
            (Operation::Echo(text), _) => json!({"type": "echo", "echo": text}),
            (Operation::Generate, _) => json!({"type": "generate"}),
            (Operation::Add(message), WorkloadKind::Broadcast) => json!({"type": "broadcast", "message": message}),
            (Operation::Add(element), WorkloadKind::GSet) => json!({"type": "add", "element": element}),
            (Operation::Add(delta), _) => json!({"type": "add", "delta": delta}),
            (Operation::Read, _) => json!({"type": "read"}),
            (Operation::Register(operation), _) => operation.request(),
            (Operation::Txn(steps), _) => Transaction { steps: steps.clone() }.request(),
            (Operation::Send(key, message), _) => json!({"type": "send", "key": key.to_string(), "msg": message}),
            (Operation::Assign(keys), _) => {
                json!({"type": "list_committed_offsets", "keys": keys.iter().map(u32::to_string).collect::<Json>()})
            }
            (Operation::Poll, _) => json!({"type": "poll", "offsets": self.offsets}),
        }
    }

    /// The outcome that a reply to this `body` stands for, or what is wrong with the reply.
    pub fn outcome(&self, kind: WorkloadKind, body: &Json, reply: &Json) -> Result<Outcome<Answer>, String> {
        // Maelstrom counts such a read as failed, so a store that loses all its data passes there.
        let reads_key = matches!(self.operation, Operation::Register(KvOperation::Read { .. }));
        if reads_key && reply["type"] == "error" && reply["code"] == NO_SUCH_KEY {
            return Ok(Outcome::Ok(Answer { value: Value::Nil, polled: Polled::new() }));
        }
        if let Some(failure) = failure_in(body, reply)? {
            return Ok(failure);
        }

        let polled = if matches!(self.operation, Operation::Poll) { polled(reply)? } else { Polled::new() };
        Ok(Outcome::Ok(Answer { value: self.result(kind, reply, &polled)?, polled }))
    }

    fn result(&self, kind: WorkloadKind, reply: &Json, polled: &Polled) -> Result<Value, String> {
        match (&self.operation, kind) {
            (Operation::Echo(_), _) => field(reply, "echo").map(|echo| value(&echo)),
            (Operation::Generate, _) => {
                field::<Option<Json>>(reply, "id")?.map(|id| value(&id)).ok_or("`id` is null".to_owned())
            }
            (Operation::Read, WorkloadKind::Broadcast) => set(reply, "messages"),
            (Operation::Read, WorkloadKind::GSet) => set(reply, "value"),
            (Operation::Read, _) => field(reply, "value").map(Value::Int),
            (Operation::Register(KvOperation::Read { .. }), _) => field(reply, "value").map(|read| value(&read)),
            (Operation::Txn(steps), _) => {
                let transaction = Transaction { steps: steps.clone() };
                transaction.result(&Json::Null, reply).map(|found| ListAppend::completion(&transaction, &found))
            }
            (Operation::Send(key, message), _) => {
                let offset = field::<Option<i64>>(reply, "offset")?.ok_or("`offset` is null")?;
                Ok(value(&json!([["send", key, [offset, message]]])))
            }
            (Operation::Poll, _) => {
                let logs = polled.iter().map(|(&key, pairs)| (Value::Int(key.into()), value(&json!(pairs))));
                Ok(Value::List([Value::pair(Value::text("poll"), Value::Map(logs.collect()))].into()))
            }
            (Operation::Add(_) | Operation::Register(_) | Operation::Assign(_), _) => {
                Ok(self.operation.invocation().value)
            }
        }
    }
}

/// The outcome of an error; `None` for a successful reply of the right type.
pub fn failure_in<T>(body: &Json, reply: &Json) -> Result<Option<Outcome<T>>, String> {
    if reply["type"] != "error" {
        return bodies::check_type(body, reply).map(|()| None);
    }

    // A poll consists of two requests, so errors name theirs.
    let request = body["type"].as_str().unwrap_or_default();
    let code = bodies::error_code(reply)?;
    let text = visible(bodies::error_text(reply).as_deref().unwrap_or("no text"));
    Ok(Some(bodies::failure(code, format!("error {code} in {request}: {text}"), body)))
}

fn set(reply: &Json, name: &str) -> Result<Value, String> {
    let elements: BTreeSet<i64> = field(reply, name)?;
    Ok(Value::List(elements.into_iter().map(Value::Int).collect()))
}
