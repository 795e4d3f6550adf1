//! Translates the operations of workloads to the message bodies of Maelstrom, and replies to outcomes.

use serde::de::{DeserializeOwned, DeserializeSeed};
use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_history::internal::AValue;
use shakedown_workloads::bank::BankOperation;
use shakedown_workloads::counter::CounterOperation;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::{Found, Step, Transaction};
use shakedown_workloads::{Outcome, RegistersOperation, SetOperation};

use crate::error::ProtocolError;

/// The error codes after which an operation certainly takes no effect.
const DEFINITE: [i64; 9] = [1, NOT_SUPPORTED, 11, 12, 14, NO_SUCH_KEY, 21, 22, 30];
pub(crate) const TIMEOUT: i64 = 0;
const NOT_SUPPORTED: i64 = 10;
pub(crate) const UNAVAILABLE: i64 = 11;
pub(crate) const NO_SUCH_KEY: i64 = 20;
pub(crate) const REFUSED: i64 = 22;
/// The error codes with which a working node refuses an operation.
const REFUSALS: [i64; 5] = [14, NO_SUCH_KEY, 21, 22, 30];

/// An operation that a client program can perform.
pub(crate) trait Body {
    /// The default is the result of a write, and of a read of nothing.
    type Result: DeserializeOwned + Default;

    fn request(&self) -> Json;

    /// The result in a successful reply.
    fn result(&self, request: &Json, reply: &Json) -> Result<Self::Result, ProtocolError> {
        if request["type"] == "read" { field(reply, "value") } else { Ok(Self::Result::default()) }
    }
}

/// The outcome that a reply stands for.
///
/// # Errors
/// If it is no reply to this request.
pub(crate) fn outcome<B: Body>(
    operation: &B,
    request: &Json,
    reply: &Json,
) -> Result<Outcome<B::Result>, ProtocolError> {
    if reply["type"] == "error" && reply["code"] == NO_SUCH_KEY && request["type"] == "read" {
        return Ok(Outcome::Ok(B::Result::default()));
    }
    outcome_with(request, reply, |reply| operation.result(request, reply))
}

/// Like [`outcome`], with a function that reads a successful reply.
pub(crate) fn outcome_with<T>(
    request: &Json,
    reply: &Json,
    result: impl Fn(&Json) -> Result<T, ProtocolError>,
) -> Result<Outcome<T>, ProtocolError> {
    if reply["type"] != "error" {
        check_type(request, reply)?;
        return result(reply).map(Outcome::Ok);
    }

    let code = error_code(reply)?;
    Ok(failure(code, error_text(reply).unwrap_or_else(|| format!("error {code}")), request))
}

pub(crate) fn error_code(reply: &Json) -> Result<i64, ProtocolError> {
    reply["code"].as_i64().ok_or_else(|| ProtocolError::WrongOutput("an error needs a number as its `code`".to_owned()))
}

pub(crate) fn error_text(reply: &Json) -> Option<String> {
    reply["text"].as_str().map(|text| text.chars().take(300).collect())
}

/// Refuses the reply of a client program that does not know the request.
pub(crate) fn check_supported(reply: &Json) -> Result<(), ProtocolError> {
    if reply["type"] == "error" && reply["code"] == NOT_SUPPORTED {
        return Err(ProtocolError::WrongOutput(
            "it must support all requests of the `workloads` in the system file".to_owned(),
        ));
    }
    Ok(())
}

/// The outcome of a request that ended with this error code.
pub(crate) fn failure<T>(code: i64, text: String, request: &Json) -> Outcome<T> {
    // A read has no effect. As `info`, it would end the session whose guarantees are judged.
    if DEFINITE.contains(&code) || request["type"] == "read" { Outcome::Fail(text) } else { Outcome::Info(text) }
}

pub(crate) fn check_type(request: &Json, reply: &Json) -> Result<(), ProtocolError> {
    let expected = format!("{}_ok", request["type"].as_str().unwrap_or_default());
    if reply["type"] == expected { Ok(()) } else { Err(ProtocolError::WrongType { expected }) }
}

/// True if the reply shows that the node did not serve the request.
pub(crate) fn is_outage(reply: &Json) -> bool {
    reply["type"] == "error" && !reply["code"].as_i64().is_some_and(|code| REFUSALS.contains(&code))
}

/// True if the reply leaves open whether the request takes effect.
pub(crate) fn is_indefinite(reply: &Json) -> bool {
    reply["type"] == "error" && !reply["code"].as_i64().is_some_and(|code| DEFINITE.contains(&code))
}

/// True if a write has succeeded, or a rule of the application has refused it. A stale copy can refuse a `cas`.
pub(crate) fn shows_service(request: &Json, reply: &Json) -> bool {
    !only_reads(request) && (reply["type"] != "error" || reply["code"] == REFUSED && request["type"] != "cas")
}

/// True for a request that a node may serve without a leader or a quorum.
pub(crate) fn only_reads(request: &Json) -> bool {
    match request["txn"].as_array() {
        Some(steps) => steps.iter().all(|step| step[0] == "r"),
        None => matches!(request["type"].as_str(), Some("read" | "poll" | "list_committed_offsets")),
    }
}

/// The form of a part of a message in the history.
pub(crate) fn value(json: &Json) -> Value {
    AValue::outermost().deserialize(json).unwrap_or_else(|_| {
        // A part that a history can't hold, such as a huge number, becomes text.
        let parts = match json {
            Json::Array(items) => Some(Value::List(items.iter().map(value).collect())),
            Json::Object(fields) => {
                Value::map(fields.iter().map(|(name, field)| (Value::text(name), value(field))).collect()).ok()
            }
            _ => None,
        };
        parts.unwrap_or_else(|| Value::text(&json.to_string()))
    })
}

/// Null stands for the default, as Go writes it for an empty list.
pub(crate) fn field<T: DeserializeOwned + Default>(reply: &Json, name: &'static str) -> Result<T, ProtocolError> {
    match reply.get(name).ok_or(ProtocolError::MissingField(name))? {
        Json::Null => Ok(T::default()),
        value => T::deserialize(value).map_err(|source| ProtocolError::WrongField { name, source }),
    }
}

impl Body for KvOperation {
    type Result = Option<i64>;

    fn request(&self) -> Json {
        match self {
            KvOperation::Read { key } => json!({"type": "read", "key": key}),
            KvOperation::Write { key, value } => json!({"type": "write", "key": key, "value": value}),
            KvOperation::Cas { key, expected, new } => json!({"type": "cas", "key": key, "from": expected, "to": new}),
        }
    }
}

impl Body for RegistersOperation {
    type Result = Option<i64>;

    fn request(&self) -> Json {
        match *self {
            RegistersOperation::Read { key } => KvOperation::Read { key }.request(),
            RegistersOperation::Write { key, value } => KvOperation::Write { key, value }.request(),
            RegistersOperation::Delete { key } => json!({"type": "delete", "key": key}),
        }
    }
}

impl Body for SetOperation {
    type Result = Vec<i64>;

    fn request(&self) -> Json {
        match self {
            SetOperation::Read => json!({"type": "read"}),
            SetOperation::Add { element } => json!({"type": "add", "element": element}),
        }
    }
}

impl Body for CounterOperation {
    type Result = i64;

    fn request(&self) -> Json {
        match self {
            CounterOperation::Read { key } => json!({"type": "read", "key": key}),
            CounterOperation::Add { key, amount } => json!({"type": "add", "key": key, "delta": amount}),
        }
    }
}

impl Body for BankOperation {
    type Result = Vec<i64>;

    fn request(&self) -> Json {
        match self {
            BankOperation::Open { accounts, balance } => {
                json!({"type": "open", "accounts": accounts, "balance": balance})
            }
            BankOperation::Read { accounts } => json!({"type": "read", "accounts": accounts}),
            BankOperation::Transfer { from, to, amount } => {
                json!({"type": "transfer", "from": from, "to": to, "amount": amount})
            }
        }
    }
}

impl Body for Transaction {
    type Result = Vec<Found>;

    fn request(&self) -> Json {
        json!({"type": "txn", "txn": self.steps.iter().map(step).collect::<Json>()})
    }

    fn result(&self, _: &Json, reply: &Json) -> Result<Vec<Found>, ProtocolError> {
        let Some(steps) = reply["txn"].as_array().filter(|steps| steps.len() == self.steps.len()) else {
            return Err(ProtocolError::WrongOutput("`txn` must have as many steps as the request".to_owned()));
        };

        self.steps.iter().zip(steps).map(|(sent, returned)| result_of_step(sent, returned)).collect()
    }
}

/// A reply repeats each step. Only a read may differ, in its value.
fn result_of_step(sent: &Step, returned: &Json) -> Result<Found, ProtocolError> {
    let expected = step(sent);
    if *returned == expected {
        return Ok(Found::Nothing);
    }

    if let Some([function, key, value]) = returned.as_array().map(Vec::as_slice)
        && sent.is_read()
        && [function, key] == [&expected[0], &expected[1]]
        && let Some(found) = number_or_list(value)
    {
        return Ok(found);
    }
    Err(ProtocolError::WrongOutput(format!("{returned} is no result of {expected}")))
}

fn number_or_list(value: &Json) -> Option<Found> {
    match value {
        Json::Array(elements) => elements.iter().map(Json::as_i64).collect::<Option<_>>().map(Found::List),
        _ => value.as_i64().map(Found::Number),
    }
}

fn step(step: &Step) -> Json {
    match step {
        Step::Read(key) => json!(["r", key, null]),
        Step::Append(key, element) => json!(["append", key, element]),
        Step::Write(key, value) => json!(["w", key, value]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answered<B: Body>(operation: &B, reply: Json) -> Result<Outcome<B::Result>, ProtocolError> {
        outcome(operation, &operation.request(), &reply)
    }

    #[test]
    fn only_known_codes_are_definite_and_a_missing_key_is_read() {
        let error = |code| json!({"type": "error", "code": code, "text": "no"});
        let write = KvOperation::Write { key: 1, value: 2 };
        assert_eq!(answered(&write, error(11)).unwrap(), Outcome::Fail("no".to_owned()));
        assert_eq!(answered(&write, error(1000)).unwrap(), Outcome::Info("no".to_owned()));
        assert_eq!(answered(&KvOperation::Read { key: 1 }, error(20)).unwrap(), Outcome::Ok(None));
    }

    #[test]
    fn a_reply_that_does_not_fit_is_an_error() {
        for reply in [
            json!({"type": "read_ok"}),
            json!({"type": "read_ok", "value": "7"}),
            json!({"type": "write_ok", "value": 7}),
            json!(7),
        ] {
            assert!(answered(&KvOperation::Read { key: 1 }, reply).is_err());
        }
        let transaction = Transaction { steps: vec![Step::Read(1), Step::Append(1, 5)] };
        let reply = |steps| answered(&transaction, json!({"type": "txn_ok", "txn": steps}));
        assert_eq!(
            reply(json!([["r", 1, [4]], ["append", 1, 5]])).unwrap(),
            Outcome::Ok(vec![Found::List(vec![4]), Found::Nothing])
        );
        assert!(reply(json!([["r", 2, [4]], ["append", 1, 5]])).is_err() && reply(json!([["r", 1, [4]]])).is_err());
    }
}
