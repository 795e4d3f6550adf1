//! The operations of Maelstrom's workloads, and their form in messages and in the history.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_results::visible;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::{Step, Transaction};
use shakedown_workloads::{Invocation, Kv, ListAppend, Outcome, Workload as _};

use super::commits::LogOffsets;
use super::logs::{Offsets, Polled, committed, polled};
use super::{Target, WorkloadKind};
use crate::error::ProtocolError;
use crate::protocol::bodies::{self, Body, NO_SUCH_KEY, field, value};

/// An operation in a plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Operation {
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
    /// The client continues under a new name, and forgets its offsets. It sends no request.
    Crash,
    /// Chooses the logs and the offsets of the final polls. It sends no request.
    #[serde(skip)]
    Seek(LogOffsets),
    /// A poll without a commit, so that final reads write nothing.
    #[serde(skip)]
    FinalPoll,
}

/// An operation as a client invokes it.
#[derive(Clone)]
pub(crate) struct Request {
    pub operation: Operation,
    pub offsets: Offsets,
}

#[derive(Default)]
pub(crate) struct Answer {
    /// The result, as the history records it.
    pub value: Value,
    /// Empty unless the operation is a poll.
    pub polled: Polled,
    /// Empty unless the operation is an `assign`.
    pub committed: LogOffsets,
    /// The offset of a sent message.
    pub offset: Option<i64>,
}

impl Answer {
    pub(crate) fn from_value(value: Value) -> Answer {
        Answer { value, ..Answer::default() }
    }
}

/// The items of a list in a history; none for another value.
pub(crate) fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

pub(crate) fn number(value: &Value) -> Option<i64> {
    if let Value::Int(number) = value { Some(*number) } else { None }
}

impl Operation {
    pub(crate) fn invocation(&self) -> Invocation {
        let (function, value) = match self {
            Operation::Echo(text) => ("echo", Value::text(text)),
            Operation::Generate => ("generate", Value::Nil),
            Operation::Add(number) => ("add", Value::Int(*number)),
            Operation::Read => ("read", Value::Nil),
            Operation::Register(operation) => return Kv::invocation(operation),
            Operation::Txn(steps) => return ListAppend::invocation(&Transaction { steps: steps.clone() }),
            Operation::Send(key, message) => ("send", value(&json!([["send", key, message]]))),
            Operation::Assign(keys) => ("assign", value(&json!(keys))),
            Operation::Seek(offsets) => ("assign", value(&offsets.keys().copied().collect())),
            Operation::Crash => ("crash", Value::Nil),
            Operation::Poll | Operation::FinalPoll => ("poll", value(&json!([["poll"]]))),
        };
        Invocation { function, key: None, value }
    }
}

impl Request {
    /// A request of a client that polls no log.
    pub(crate) fn new(operation: Operation) -> Request {
        Request { operation, offsets: Offsets::default() }
    }

    pub(crate) fn body(&self, kind: WorkloadKind) -> Json {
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
            (Operation::Poll | Operation::FinalPoll, _) => json!({"type": "poll", "offsets": self.offsets}),
            (Operation::Crash | Operation::Seek(_), _) => unreachable!("the operation sends no request"),
        }
    }

    /// The outcome that a reply to this `body` stands for, or what is wrong with the reply.
    pub(crate) fn outcome(
        &self,
        kind: WorkloadKind,
        target: &Target,
        body: &Json,
        reply: &Json,
    ) -> Result<Outcome<Answer>, ProtocolError> {
        // Maelstrom counts such a read as failed, so a store that loses all its data passes there.
        let reads_key = matches!(self.operation, Operation::Register(KvOperation::Read { .. }));
        if reads_key && reply["type"] == "error" && reply["code"] == NO_SUCH_KEY {
            return Ok(Outcome::Ok(Answer::from_value(Value::Nil)));
        }
        if let Some(failure) = failure_in(body, reply)? {
            return Ok(failure);
        }

        // The client of a server may pass on the null of a counter that nobody has written. Maelstrom rejects it.
        let reads_counter = kind.is_counter() && matches!(self.operation, Operation::Read);
        if reads_counter && *target != Target::Servers && reply.get("value") == Some(&Json::Null) {
            return Ok(Outcome::Fail("`value` is null".to_owned()));
        }
        self.answer(kind, reply).map(Outcome::Ok)
    }

    fn answer(&self, kind: WorkloadKind, reply: &Json) -> Result<Answer, ProtocolError> {
        match &self.operation {
            Operation::Send(key, message) => {
                let offset = field::<Option<i64>>(reply, "offset")?.ok_or(ProtocolError::NullField("offset"))?;
                Ok(Answer {
                    offset: Some(offset),
                    ..Answer::from_value(value(&json!([["send", key, [offset, message]]])))
                })
            }
            Operation::Poll | Operation::FinalPoll => {
                let polled = polled(reply)?;
                let logs = polled.iter().map(|(&key, pairs)| (Value::Int(key.into()), value(&json!(pairs))));
                let result = Value::List([Value::pair(Value::text("poll"), Value::Map(logs.collect()))].into());
                Ok(Answer { polled, ..Answer::from_value(result) })
            }
            Operation::Assign(keys) => {
                Ok(Answer { committed: committed(reply)?, ..Answer::from_value(value(&json!(keys))) })
            }
            _ => self.result(kind, reply).map(Answer::from_value),
        }
    }

    fn result(&self, kind: WorkloadKind, reply: &Json) -> Result<Value, ProtocolError> {
        match (&self.operation, kind) {
            (Operation::Echo(_), _) => field(reply, "echo").map(|echo| value(&echo)),
            (Operation::Generate, _) => {
                field::<Option<Json>>(reply, "id")?.map(|id| value(&id)).ok_or(ProtocolError::NullField("id"))
            }
            (Operation::Read, WorkloadKind::Broadcast) => set(reply, "messages"),
            (Operation::Read, WorkloadKind::GSet) => set(reply, "value"),
            (Operation::Read, _) => field(reply, "value").map(Value::Int),
            (Operation::Register(KvOperation::Read { .. }), _) => field(reply, "value").map(|read| value(&read)),
            (Operation::Txn(steps), _) => {
                let transaction = Transaction { steps: steps.clone() };
                transaction.result(&Json::Null, reply).map(|found| ListAppend::completion(&transaction, &found))
            }
            _ => Ok(self.operation.invocation().value),
        }
    }
}

/// The outcome of an error; `None` for a successful reply of the right type.
pub(crate) fn failure_in<T>(body: &Json, reply: &Json) -> Result<Option<Outcome<T>>, ProtocolError> {
    if reply["type"] != "error" {
        return bodies::check_type(body, reply).map(|()| None);
    }

    // A poll consists of two requests, so errors name theirs.
    let request = body["type"].as_str().unwrap_or_default();
    let code = bodies::error_code(reply)?;
    let text = visible(bodies::error_text(reply).as_deref().unwrap_or("no text"));
    Ok(Some(bodies::failure(code, format!("error {code} in {request}: {text}"), body)))
}

fn set(reply: &Json, name: &'static str) -> Result<Value, ProtocolError> {
    let elements: BTreeSet<i64> = field(reply, name)?;
    Ok(Value::List(elements.into_iter().map(Value::Int).collect()))
}
