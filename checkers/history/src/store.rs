//! The functions of a key-value store, which both the readers and the model `store` must recognise.

use crate::{Operation, Outcome, Value};

/// The usual name of each function.
pub const STORE_FUNCTIONS: &[&str] = &[
    "get",
    "exists",
    "put",
    "swap",
    "cas",
    "put-if-absent",
    "delete",
    "increment",
    "decrement",
    "append",
    "get-many",
    "put-many",
    "batch",
    "scan",
];

/// The fields that an argument may have beside its `value`.
pub const STORE_CONDITIONS: &[&str] = &["if_value", "if_absent", "if_present", "if_etag", "if_version", "if_revision"];

/// The fields of an answer.
pub const STORE_ANSWERS: &[&str] =
    &["value", "previous", "existed", "applied", "etag", "version", "mod_revision", "revision"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreFunction {
    Get,
    Exists,
    Put,
    Swap,
    Cas,
    PutIfAbsent,
    Delete,
    Increment,
    Decrement,
    Append,
    GetMany,
    PutMany,
    Batch,
    Scan,
}

impl StoreFunction {
    /// Ignores case and separators.
    pub fn named(name: &str) -> Option<StoreFunction> {
        let mut plain = [0; 16];
        let mut length = 0;
        for byte in name.bytes().filter(|byte| !b"-_ ".contains(byte)) {
            *plain.get_mut(length)? = byte.to_ascii_lowercase();
            length += 1;
        }

        Some(match &plain[..length] {
            b"get" | b"read" | b"load" | b"r" => StoreFunction::Get,
            b"exists" => StoreFunction::Exists,
            b"put" | b"write" | b"set" | b"store" | b"w" => StoreFunction::Put,
            b"swap" | b"getset" | b"getandset" => StoreFunction::Swap,
            b"cas" | b"compareandset" | b"compareandswap" => StoreFunction::Cas,
            b"putifabsent" | b"setnx" => StoreFunction::PutIfAbsent,
            b"delete" | b"del" | b"getdel" | b"remove" => StoreFunction::Delete,
            b"increment" | b"incr" | b"inc" | b"incrby" | b"add" => StoreFunction::Increment,
            b"decrement" | b"decr" | b"dec" | b"decrby" => StoreFunction::Decrement,
            b"append" => StoreFunction::Append,
            b"getmany" | b"mget" => StoreFunction::GetMany,
            b"putmany" | b"mset" => StoreFunction::PutMany,
            b"batch" => StoreFunction::Batch,
            b"scan" => StoreFunction::Scan,
            _ => return None,
        })
    }

    /// True if the function changes nothing.
    pub fn is_read(self) -> bool {
        matches!(self, Self::Get | Self::Exists | Self::GetMany | Self::Scan)
    }

    /// True if the function concerns only the key of its operation.
    pub fn has_one_key(self) -> bool {
        !matches!(self, Self::GetMany | Self::PutMany | Self::Batch | Self::Scan)
    }

    /// True if the function changes a number by an amount.
    pub fn is_counting(self) -> bool {
        matches!(self, Self::Increment | Self::Decrement)
    }
}

/// True for the value that languages such as Go give to a field that was not set.
pub fn is_zero(value: &Value) -> bool {
    match value {
        Value::Nil | Value::Bool(false) | Value::Int(0) => true,
        Value::Text(text) => text.is_empty(),
        Value::List(items) => items.is_empty(),
        Value::Map(fields) => fields.is_empty(),
        _ => false,
    }
}

/// True for the result of a write that only says that it succeeded.
pub fn is_acknowledgement(result: &Value) -> bool {
    match result {
        Value::Nil | Value::Bool(true) => true,
        Value::Text(text) => text.is_empty() || text.eq_ignore_ascii_case("ok"),
        Value::Map(fields) => fields.is_empty(),
        _ => false,
    }
}

/// An operation with conditions or with parts in its answer: `put doc=b if etag e1 → etag e2`.
pub fn store_words(operation: Operation<'_>) -> Option<String> {
    let function = StoreFunction::named(operation.function())?;
    let argument = operation.argument();
    let result = Some(operation.result())
        .filter(|result| operation.outcome() == Outcome::Ok && ![argument, &Value::Nil].contains(result));

    let asked = parts_in_words(argument, STORE_CONDITIONS).filter(|(_, conditions)| !conditions.is_empty());
    let answered = result.and_then(|result| parts_in_words(result, STORE_ANSWERS));
    let answered = answered.filter(|(_, parts)| !function.is_read() || !parts.is_empty());
    if asked.is_none() && answered.is_none() {
        return None;
    }

    let (value, conditions) = asked.unwrap_or(((*argument != Value::Nil).then_some(argument), Vec::new()));
    let target: Vec<String> = operation.key().into_iter().chain(value).map(Value::to_string).collect();
    let mut words =
        vec![operation.function().to_owned(), target.join(if function.is_counting() { " by " } else { "=" })];
    words.extend(conditions);

    let (value, parts) = answered.unwrap_or((result, Vec::new()));
    let answer: Vec<String> = value.map(Value::to_string).into_iter().chain(parts).collect();
    words.extend((!answer.is_empty()).then(|| format!("→ {}", answer.join(", "))));
    words.retain(|word| !word.is_empty());
    Some(words.join(" "))
}

/// The `value` of a map, and its other fields in words, if they all have one of these names.
fn parts_in_words<'a>(map: &'a Value, names: &[&str]) -> Option<(Option<&'a Value>, Vec<String>)> {
    let Value::Map(fields) = map else { return None };
    let mut value = None;
    let mut parts = Vec::new();

    for (name, content) in fields {
        let name = name.to_string();
        match (&*name, content) {
            ("value", _) => value = Some(content),
            _ if !names.contains(&&*name) => return None,
            ("if_absent" | "if_present" | "applied" | "existed", Value::Bool(true)) => {
                parts.push(name.replace('_', " "))
            }
            ("applied", Value::Bool(false)) => parts.push("not applied".to_owned()),
            ("existed", Value::Bool(false)) => parts.push("did not exist".to_owned()),
            _ => parts.push(format!("{} {content}", name.replace("if_", "if "))),
        }
    }
    Some((value, parts))
}
