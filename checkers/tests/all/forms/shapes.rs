//! The shapes and names that applications give to the events and operations in their logs.

use serde_json::{Value, json};

/// A sequential operation with its start in milliseconds. It takes 10 ms.
struct Operation {
    client: u32,
    function: &'static str,
    key: &'static str,
    written: Option<u32>,
    read: Option<u32>,
    start: u64,
}

/// Two clients write to two registers, and a third one reads the last value, or an older one.
fn operations(is_stale: bool) -> Vec<Operation> {
    let write = |client, key, value, start| Operation {
        client,
        function: "write",
        key,
        written: Some(value),
        read: None,
        start,
    };
    let last = Some(if is_stale { 1 } else { 2 });
    vec![
        write(0, "x", 1, 1_000),
        write(0, "x", 2, 1_040),
        write(1, "y", 3, 1_060),
        Operation { client: 2, function: "read", key: "x", written: None, read: last, start: 1_080 },
    ]
}

/// Milliseconds since 1970.
const BEGINNING: u64 = 1_796_119_200_000;

fn arguments(one: &Operation) -> Value {
    one.written.map_or_else(|| json!([one.key]), |value| json!([one.key, value]))
}

/// Shapes of records, which hold a whole operation.
const RECORDS: [fn(&Operation) -> Value; 9] = [
    |one| json!({"client": one.client, "op": one.function, "args": arguments(one), "result": one.read, "start": one.start, "end": one.start + 10}),
    |one| {
        let arguments = json!({"key": one.key, "value": one.written});
        json!({"client": one.client, "op": one.function, "args": arguments, "result": one.read, "start": one.start, "end": one.start + 10})
    },
    |one| {
        json!({
            "client_id": one.client,
            "request": {"type": one.function, "key": one.key, "value": one.written},
            "response": {"status": "ok", "value": one.read},
            "start_time": one.start,
            "end_time": one.start + 10,
        })
    },
    |one| {
        let times = json!({"start": one.start, "end": one.start + 10});
        json!({"client": one.client, "op": one.function, "key": one.key, "value": one.written.or(one.read), "times": times})
    },
    |one| {
        let result = one.read.map_or_else(|| json!({"ok": true}), |value| json!({"value": value}));
        json!({"client": one.client, "op": one.function, "key": one.key, "value": one.written, "result": result, "start": one.start, "end": one.start + 10})
    },
    |one| {
        let value = one.written.or(one.read);
        json!({"client": one.client, "op": one.function, "key": one.key, "value": value, "result": {"status": "ok"}, "start": one.start, "end": one.start + 10})
    },
    |one| {
        let time = |time: u64| json!({"seconds": (BEGINNING + time) / 1_000, "nanos": time % 1_000 * 1_000_000});
        json!({"client": one.client, "op": one.function, "key": one.key, "value": one.written.or(one.read), "start": time(one.start), "end": time(one.start + 10)})
    },
    |one| {
        let date = format!("2026-12-01T10:00:01.{:03}Z", one.start - 1_000);
        json!({"client": one.client, "op": one.function, "key": one.key, "value": one.written.or(one.read), "start": date, "duration": "PT0.01S"})
    },
    |one| {
        let word = if one.function == "read" { "r" } else { "w" };
        json!({"session": one.client, "start": one.start, "end": one.start + 10, "ops": [[word, one.key, one.written.or(one.read)]]})
    },
];

/// Shapes of events. The last parameter is true for the end of the operation.
const EVENTS: [fn(&Operation, bool) -> Value; 7] = [
    |one, is_end| {
        let kind = if is_end { "OK" } else { "INVOKE" };
        json!({"clientId": one.client, "eventType": kind, "operation": one.function, "key": one.key, "value": value(one, is_end), "timestamp": BEGINNING + one.start})
    },
    |one, is_end| json!({"client": one.client, "kind": kind(is_end), "op": one.function, "key": one.key, "value": value(one, is_end)}),
    |one, is_end| json!({"client": one.client, "phase": kind(is_end), "kind": one.function, "key": one.key, "value": value(one, is_end)}),
    |one, is_end| {
        let mut event = json!({"process": one.client, "type": kind(is_end), "f": one.function, "args": arguments(one)});
        if let Some(value) = one.read.filter(|_| is_end) {
            event["result"] = value.into();
        }
        event
    },
    |one, is_end| timed(one, is_end, json!({"$date": {"$numberLong": (BEGINNING + one.start).to_string()}})),
    |one, is_end| timed(one, is_end, json!(format!("2026-12-01 10:00:01.{:03} +0000 UTC m=+1.5", one.start - 1_000))),
    |one, is_end| timed(one, is_end, json!(format!("{}.{:03}", BEGINNING / 1_000 + 1, one.start - 1_000))),
];

fn kind(is_end: bool) -> &'static str {
    if is_end { "ok" } else { "invoke" }
}

fn value(one: &Operation, is_end: bool) -> Option<u32> {
    one.written.or(one.read.filter(|_| is_end))
}

fn timed(one: &Operation, is_end: bool, time: Value) -> Value {
    json!({"process": one.client, "type": kind(is_end), "f": one.function, "key": one.key, "value": value(one, is_end), "time": time})
}

#[test]
fn logs_of_applications_are_read_in_many_shapes() {
    for is_stale in [false, true] {
        let records = RECORDS.iter().map(|record| operations(is_stale).iter().map(record).collect::<Vec<Value>>());
        let events = EVENTS.iter().map(|event| {
            operations(is_stale).iter().flat_map(|one| [event(one, false), event(one, true)]).collect::<Vec<Value>>()
        });
        for lines in records.chain(events) {
            let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
            let expected = if is_stale { "invalid" } else { "valid" };
            assert_eq!(super::verdict(&text, None), expected, "{text}");
        }
    }
}
