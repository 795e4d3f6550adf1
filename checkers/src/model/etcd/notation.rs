//! Translates the requests and responses of etcd's robustness tests.

use std::ops::Bound;

use shakedown_history::internal::is_zero;

use crate::history::{Operation, Outcome, Value};
use crate::model::Call;
use crate::model::store::{Access, Action, Change, Request, Scan, Seen, Tag, Word};

/// The fields that are judged. Later versions of the tests may have others.
const FIELDS: &str = "Type Range Txn LeaseGrant LeaseRevoke Defragment Compact Start End Key WithPrefix Limit KeysOnly \
    Revision Conditions ExpectedRevision ExpectedVersion OperationsOnSuccess OperationsOnFailure Put Delete Value Hash \
    LeaseID Failure Results KVs Count More Deleted ModRevision Version ClientError Persisted PersistedRevision PartialResponse";

/// The member that answered. etcd's own model ignores it too.
const MEMBER: &str = "member-id";

/// The tests record only the hash of a value with at least this number of bytes.
const HASHED_FROM: usize = 20;

const EXPECTED: &str =
    "expected `etcd` with a request of type range, txn, leaseGrant, leaseRevoke, defragment or compact";

pub(super) fn of_operation(operation: Operation<'_>) -> Result<Request, String> {
    let result = (operation.outcome() == Outcome::Ok).then(|| operation.result());
    request(Call { process: 0, function: operation.function(), argument: operation.argument(), result })
}

pub(super) fn request(call: Call<'_>) -> Result<Request, String> {
    if call.function != "etcd" {
        return Err(EXPECTED.to_owned());
    }
    if let Some(name) = unknown_field(call.argument, None).or_else(|| unknown_field(call.result?, Some(MEMBER))) {
        return Err(format!("found the field `{name}`, which this model does not judge"));
    }

    let asked = call.argument;
    let kind = text(field(asked, "Type"));
    let response = call.result.unwrap_or(&Value::Nil);
    let error = text(field(response, "ClientError"));
    if !error.is_empty() {
        let actions = vec![refusal(asked, error)?];
        return Ok(Request { actions, applied: Some(true), ..Request::default() });
    }

    // Of a partial response, only the success is known, and sometimes the revision.
    let answer = call.result.filter(|answer| !is_set(answer, "Persisted") && !is_set(answer, "PartialResponse"));
    let revision = number(field(response, "Revision")).max(number(field(response, "PersistedRevision")));
    let mut request =
        Request { revision: (revision > 0).then_some(revision), applied: answer.map(|_| true), ..Request::default() };

    let lease = |name| Word::from(field(field(asked, name), "LeaseID"));
    match kind {
        "range" => request.actions.extend(answer.map(|answer| scan(field(asked, "Range"), field(answer, "Range")))),
        "txn" => add_transaction(&mut request, field(asked, "Txn"), answer.map(|answer| field(answer, "Txn")))?,
        "leaseGrant" => request.actions.push(Action::Grant(lease("LeaseGrant"))),
        "leaseRevoke" => request.actions.push(Action::Revoke(lease("LeaseRevoke"))),
        "compact" => request.actions.push(Action::Compact(number(field(field(asked, "Compact"), "Revision")))),
        "defragment" => {}
        _ => return Err(EXPECTED.to_owned()),
    }
    Ok(request)
}

/// `remark` is a field at the top that needs no judgement.
fn unknown_field<'a>(value: &'a Value, remark: Option<&str>) -> Option<&'a Value> {
    let Value::Map(fields) = value else { return items(value).iter().find_map(|item| unknown_field(item, None)) };
    fields.iter().filter(|(name, value)| !is_zero(value) && Some(text(name)) != remark).find_map(|(name, value)| {
        if FIELDS.split(' ').any(|known| known == text(name)) { unknown_field(value, None) } else { Some(name) }
    })
}

fn refusal(asked: &Value, error: &str) -> Result<Action, String> {
    let revision = |name| number(field(field(asked, name), "Revision"));
    Ok(match text(field(asked, "Type")) {
        "range" if error.contains("compacted") => Action::WasCompacted(revision("Range").saturating_add(1)),
        "compact" if error.contains("compacted") => Action::WasCompacted(revision("Compact")),
        "range" if error.contains("future") => Action::WasBefore(revision("Range")),
        "compact" if error.contains("future") => Action::WasBefore(revision("Compact")),
        _ => return Err(format!("found the error {error:?}, which this model does not judge")),
    })
}

fn add_transaction(request: &mut Request, asked: &Value, answer: Option<&Value>) -> Result<(), String> {
    request.applied = answer.map(|answer| !is_set(answer, "Failure"));
    request.conditions = items(field(asked, "Conditions")).iter().map(condition).collect();

    let results = answer.map(|answer| items(field(answer, "Results")));
    let branches = [("OperationsOnSuccess", &mut request.actions), ("OperationsOnFailure", &mut request.otherwise)];
    for (name, actions) in branches {
        let operations = items(field(asked, name));
        if results.is_some_and(|results| results.len() != operations.len()) {
            actions.push(Action::Impossible);
            continue;
        }
        for (nth, operation) in operations.iter().enumerate() {
            actions.extend(action(operation, results.map(|results| &results[nth]))?);
        }
    }
    Ok(())
}

fn condition(condition: &Value) -> (Word, Seen) {
    let seen = match number(field(condition, "ExpectedVersion")) {
        0 => Seen::default().with(Tag::Revision, Some(number(field(condition, "ExpectedRevision")).into())),
        version => Seen::default().with(Tag::Version, Some(version.into())),
    };
    (field(condition, "Key").into(), seen)
}

fn action(operation: &Value, result: Option<&Value>) -> Result<Option<Action>, String> {
    let (kind, asked) = kind_of(operation);
    let key = field(asked, "Key").into();
    let deleted = result.map(|result| number(field(result, "Deleted")));
    let has_keys = result.is_some_and(|result| !is_zero(field(result, "KVs")) || !is_zero(field(result, "Count")));

    Ok(match (kind, deleted, has_keys) {
        ("range", None | Some(0), _) => result.map(|result| scan(asked, result)),
        ("put", None | Some(0), false) => {
            let lease = Some(field(asked, "LeaseID")).filter(|lease| !is_zero(lease)).map(Word::from);
            Some(Access { lease, ..Access::new(key, Change::Put(comparable(field(asked, "Value")).into())) }.into())
        }
        ("delete", None | Some(0 | 1), false) => {
            let before = Seen { exists: deleted.map(|count| count == 1), ..Seen::default() };
            Some(Access { before, ..Access::new(key, Change::Delete) }.into())
        }
        ("range" | "put" | "delete", ..) => Some(Action::Impossible),
        _ => return Err(format!("found a step of the type {kind:?}, expected range, put or delete")),
    })
}

/// The type of a step of a transaction, and its fields. Earlier versions of the tests have those in the step itself.
pub(super) fn kind_of(operation: &Value) -> (&str, &Value) {
    let kind = text(field(operation, "Type")).trim_end_matches("-operation");
    let name = ["Range", "Put", "Delete"].into_iter().find(|name| name.eq_ignore_ascii_case(kind));
    (kind, name.map(|name| field(operation, name)).filter(|part| **part != Value::Nil).unwrap_or(operation))
}

pub(super) fn start_of(range: &Value) -> &str {
    text(field(range, "Start")).max(text(field(range, "Key")))
}

fn scan(range: &Value, result: &Value) -> Action {
    if contradicts_itself(range, result) {
        return Action::Impossible;
    }

    let start = start_of(range);
    let has_prefix = is_set(range, "WithPrefix");
    let last = match text(field(range, "End")) {
        end if has_prefix || end == "\0" => Bound::Unbounded,
        "" => Bound::Included(Value::text(start).into()),
        end => Bound::Excluded(Value::text(end).into()),
    };

    let positive = |value: &Value| Some(number(value)).filter(|number| *number > 0);
    let entry = |shown: &Value| {
        let value = comparable(field(shown, "Value"));
        let seen = if is_set(range, "KeysOnly") { Seen::existing(true) } else { Seen::holding(&value) };
        let seen = seen.with(Tag::Revision, Some(number(field(shown, "ModRevision")).into()));
        // Earlier versions of the tests do not record the version of a key.
        (field(shown, "Key").into(), seen.with(Tag::Version, positive(field(shown, "Version")).map(Word::from)))
    };

    Action::Scan(Scan {
        first: Some(Value::text(start).into()),
        last,
        prefix: if has_prefix { start } else { "" }.into(),
        limit: positive(field(range, "Limit")).map(|limit| limit as usize),
        at: positive(field(range, "Revision")),
        found: items(field(result, "KVs")).iter().map(entry).collect(),
        count: Some(number(field(result, "Count")) as usize),
    })
}

/// True for values in answer to `KeysOnly`, and for a `More` that does not follow from the count.
fn contradicts_itself(range: &Value, result: &Value) -> bool {
    let found = items(field(result, "KVs"));
    let has_values = found.iter().any(|shown| !is_zero(&content(field(shown, "Value"))));
    let has_more = number(field(result, "Count")) > found.len() as i64;
    (is_set(range, "KeysOnly") && has_values) || *field(result, "More") == Value::Bool(!has_more)
}

/// The text, or the hash by which a long value is recorded.
pub(super) fn content(value: &Value) -> Value {
    match (value, field(value, "Value"), field(value, "Hash")) {
        (Value::Text(_) | Value::Int(_), ..) => value.clone(),
        (_, _, hash) if !is_zero(hash) => Value::pair(Value::text("hash"), hash.clone()),
        (_, Value::Nil, _) => Value::text(""),
        (_, content, _) => content.clone(),
    }
}

/// The content, with a long text as its hash (FNV-1a). A put in a transaction has the text, but a range the hash.
fn comparable(value: &Value) -> Value {
    match content(value) {
        Value::Text(long) if long.len() >= HASHED_FROM => {
            let hash =
                long.bytes().fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
            Value::pair(Value::text("hash"), Value::Int(hash.into()))
        }
        other => other,
    }
}

/// Returns a field of a map, or nil if it does not exist.
pub(super) fn field<'a>(map: &'a Value, name: &str) -> &'a Value {
    let Value::Map(fields) = map else { return &Value::Nil };
    fields.iter().find(|(known, _)| text(known) == name).map_or(&Value::Nil, |(_, value)| value)
}

pub(super) fn is_set(map: &Value, name: &str) -> bool {
    *field(map, name) == Value::Bool(true)
}

pub(super) fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

pub(super) fn text(value: &Value) -> &str {
    if let Value::Text(text) = value { text } else { "" }
}

fn number(value: &Value) -> i64 {
    if let Value::Int(number) = value { *number } else { 0 }
}
