//! Seeded operations of a store, and the layouts in which recorders might write them.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

pub struct Operation {
    client: usize,
    function: &'static str,
    key: &'static str,
    value: Option<u64>,
    /// The condition of a put.
    expected: Option<u64>,
    /// `done`, `refused` or `lost`.
    ending: &'static str,
    result: Option<u64>,
    pub start: u64,
    pub end: u64,
    /// True if the store gave a wrong answer on purpose.
    pub is_falsified: bool,
}

/// Each operation takes effect at its start. With odd seeds, the clock is so coarse that many calls touch.
pub fn operations(seed: u64) -> Vec<Operation> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut store = BTreeMap::new();
    let mut free_from: Vec<u64> = Vec::new();
    let mut start = 10;
    let operation = |id: usize| {
        let function = rng.choice(["get", "get", "put", "put", "delete"]).unwrap();
        let key = rng.choice(["x", "y"]).unwrap();
        let value = (function == "put").then(|| rng.u64(0..3));
        let expected = (function == "put" && rng.bool()).then(|| rng.u64(0..3));
        let is_falsified = rng.u8(0..8) == 0;

        let held = if is_falsified { Some(rng.u64(0..3)) } else { store.get(key).copied() };
        let is_refused = expected.is_some() && expected != held;
        match value {
            Some(value) if !is_refused => _ = store.insert(key, value),
            None if function == "delete" => _ = store.remove(key),
            _ => {}
        }

        let ending = match rng.u8(0..10) {
            0 if id > 0 => "lost",
            _ if is_refused => "refused",
            _ => "done",
        };
        let result = held.filter(|_| function == "get" && ending == "done");

        let (pauses, lengths) =
            if seed.is_multiple_of(2) { ([10; 3], [3, 3, 14, 25]) } else { ([0, 0, 1], [0, 0, 1, 1]) };
        start += rng.choice(pauses).unwrap();
        let end = start + rng.choice(lengths).unwrap();

        let client =
            (rng.usize(0..2)..).find(|client| free_from.get(*client).is_none_or(|time| *time <= start)).unwrap();
        free_from.resize(free_from.len().max(client + 1), 0);
        free_from[client] = end;
        Operation { client, function, key, value, expected, ending, result, start, end, is_falsified }
    };
    (0..16).map(operation).collect()
}

pub struct Layout {
    pub mapping: &'static str,
    pub write: fn(&[Operation]) -> String,
}

pub const LAYOUTS: [Layout; 4] = [
    Layout { mapping: FLAT, write: flat },
    Layout { mapping: FLAT, write: table },
    Layout { mapping: TAGGED, write: tagged },
    Layout { mapping: ENUMS, write: enums },
];

fn lines(records: impl Iterator<Item = Json>) -> String {
    records.map(|record| format!("{record}\n")).collect()
}

const FLAT: &str = r#"
schema = "shakedown/mapping/1"
take = { process = "id", f = "did", key = "item", value = "sent", result = "got", outcome = "how", start = "t0", end = "t1" }
outcomes = { ok = "done", not-applied = "refused", info = "lost" }

[[rule]]
when = { guard = { present = true } }
take = { if_value = "guard" }
"#;

fn flat(operations: &[Operation]) -> String {
    lines(operations.iter().map(|one| {
        json!({
            "id": one.client, "did": one.function, "item": one.key, "sent": one.value, "guard": one.expected,
            "got": one.result, "how": one.ending, "t0": one.start, "t1": one.end,
        })
    }))
}

fn table(operations: &[Operation]) -> String {
    let cell = |number: Option<u64>| number.map(|number| number.to_string()).unwrap_or_default();
    let rows = operations.iter().map(
        |Operation { client, function, key, value, expected, ending, result, start, end, .. }| {
            format!(
                "{client},{function},{key},{},{},{},{ending},{start},{end}\n",
                cell(*value),
                cell(*expected),
                cell(*result)
            )
        },
    );
    rows.fold("id,did,item,sent,guard,got,how,t0,t1\n".to_owned(), |text, row| text + &row)
}

const TAGGED: &str = r#"
schema = "shakedown/mapping/1"
unit = "ns"
outcomes = { ok = ["done", "value"], not-found = "nil", not-applied = "refused", info = "lost" }

[take]
process = "id"
f = "args.0"
key = "args.1"
value = "args.2"
if_value = "args.3"
outcome = "reply.type"
result = "reply.value"
start = "span.from"
duration = "span.took"
"#;

fn tagged(operations: &[Operation]) -> String {
    lines(operations.iter().map(|one| {
        let numbers = one.value.into_iter().chain(one.expected).map(Json::from);
        let arguments: Vec<Json> = [one.function.into(), one.key.into()].into_iter().chain(numbers).collect();
        let reply = match one.result {
            Some(value) => json!({"type": "value", "value": value}),
            None if one.function == "get" && one.ending == "done" => json!({"type": "nil"}),
            None => json!({"type": one.ending}),
        };
        json!({"id": one.client, "args": arguments, "reply": reply, "span": {"from": one.start, "took": one.end - one.start}})
    }))
}

const ENUMS: &str = r#"
schema = "shakedown/mapping/1"
take = { process = "task", time = "at" }
order = "time"
outcomes = { not-applied = "refused", info = "lost" }

[[rule]]
when = { "step.Begin" = { exists = true } }
take = { f = "step.Begin.op", key = "step.Begin.key", value = "step.Begin.new", if_value = "step.Begin.old" }
set = { type = "invoke" }

[[rule]]
when = { "step.Ok" = { exists = true } }
take = { result = "step.Ok" }
set = { type = "ok" }

[[rule]]
take = { type = "step.Err" }
"#;

fn enums(operations: &[Operation]) -> String {
    let mut events = Vec::new();
    for one in operations {
        let mut call = json!({"op": one.function, "key": one.key, "new": one.value});
        if let Some(expected) = one.expected {
            call["old"] = expected.into();
        }
        let answer = if one.ending == "done" { json!({"Ok": one.result}) } else { json!({"Err": one.ending}) };

        events.push(json!({"task": one.client, "at": one.start, "step": {"Begin": call}}));
        events.push(json!({"task": one.client, "at": one.end, "step": answer}));
    }
    events.sort_by_key(|event| event["at"].as_u64());
    lines(events.into_iter())
}
