//! Events in JSON.

use std::io::{self, Read};

use shakedown_history::internal::NESTING;
use shakedown_history::{History, OperationId, Value};

use crate::read;

fn history(text: &str) -> History {
    read("h", text.as_bytes()).unwrap()
}

fn error_of(text: &str) -> String {
    read("h", text.as_bytes()).unwrap_err().to_string()
}

fn value_of(json: &str) -> Value {
    let text = format!("{{\"process\":0,\"type\":\"invoke\",\"f\":\"f\",\"value\":{json}}}");
    history(&text).operation(OperationId(0)).argument().clone()
}

fn text(text: &str) -> Value {
    Value::text(text)
}

#[test]
fn all_event_fields_are_read() {
    let history = history(
        r#"{"index":10,"time":134364,"process":3,"type":"invoke","f":"read","key":7,"value":null,"extra":[{}]}

           {"error":["no",1],"type":"fail","f":"read","process":3,"time":-1,"value":null}
           {"process":"nemesis","type":"info","f":"kill","value":["n1"]}"#,
    );
    let read = history.operation(OperationId(0));
    assert_eq!((read.index(), read.process(), read.function(), read.key()), (10, 3, "read", Some(&Value::Int(7))));
    assert_eq!((read.invoked_at(), read.completed_at()), (Some(134_364), None));
    assert_eq!(read.error(), Some(&Value::pair(text("no"), Value::Int(1))));
    assert_eq!(history.nemesis()[0].function, "kill");
    assert_eq!(history.event_count(), 3);
}

#[test]
fn an_array_and_lines_are_equivalent() {
    let lines = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n{\"process\":0,\"type\":\"ok\",\"f\":\"read\"}";
    let array = format!("[{}\n]", lines.replace('\n', ",\n"));
    assert_eq!(history(lines).outcomes(), history(&array).outcomes());
    assert!(history("[]").is_empty());
}

#[test]
fn values_keep_their_types() {
    assert_eq!(value_of("null"), Value::Nil);
    assert_eq!(value_of("true"), Value::Bool(true));
    assert_eq!(value_of("-9223372036854775808"), Value::Int(i64::MIN));
    assert_eq!(value_of("1.50"), Value::Decimal("1.5".into()));
    assert_eq!((value_of("100.0"), value_of("1e2")), (Value::Int(100), Value::Int(100)));
    assert_eq!(value_of("18446744073709551615"), Value::Decimal("18446744073709551615".into()));
    assert_eq!(value_of("\"a\\n\""), text("a\n"));
    assert_eq!(value_of("[1,[]]"), Value::pair(Value::Int(1), Value::List(Box::default())));
    let sorted = [(text("a"), Value::Int(1)), (text("b"), Value::Nil)];
    assert_eq!(value_of(r#"{"b":null,"a":1}"#), Value::Map(sorted.into()));
}

#[test]
fn errors_name_the_problem_and_its_place() {
    let event = |fields: &str| format!(r#"{{"type":"invoke","f":"r",{fields}}}"#);
    for (json, error) in [
        (r#"{"type":"ok","f":"r"}"#.into(), "h:1:1: found no process: expected an event with process, type and f"),
        (r#"{"process":0,"f":"r"}"#.into(), "h:1:1: found no type: expected an event with process, type and f"),
        ("{\"process\":0,\n\"type\":\"ok\"}".into(), "h:1:1: found no f: expected an event with process, type and f"),
        (
            r#"{"type":"done","f":"r"}"#.into(),
            "h:1:1: found `done` in `type`: expected a type: invoke, ok, fail or info",
        ),
        (r#"{"value":{"a""#.into(), "h:1:13: found the end of the line inside an object: expected the rest of it"),
        (event(r#""process":-1"#), "h:1:1: found `-1` in `process`: expected a process: a non-negative integer"),
        (event(r#""process":"-5""#), "h:1:1: found `-5` in `process`"),
        (event(r#""process":{}"#), "h:1:1: found `{}` in `process`"),
        (event(r#""time":-2"#), "h:1:1: found `-2` in `time`: expected a time: nanoseconds from 0"),
        (event(r#""f":"r""#), "h:1:1: found the field `f` twice: expected it once"),
        (event(r#""value":100000000000000000001"#), "h:1:1: found a long number: expected a number that fits"),
        (event(r#""value":1e999"#), "h:1:1: found 1e999: expected a number that fits into 64 bits"),
        (event(r#""value":{"a":1,"a":2}"#), "h:1:1: found the key a twice: expected it once"),
    ] {
        assert!(error_of(&json).starts_with(error), "{json} gave {}", error_of(&json));
    }
}

#[test]
fn a_broken_rule_is_reported_at_its_event() {
    let ok = r#"{"process":0,"type":"ok","f":"read"}"#;
    assert!(error_of(&format!("\n  {ok}\n")).starts_with("h:2:3: client 0 completes read, but has no open operation"));
    let error = error_of(&format!("[\n{ok}]"));
    assert!(error.starts_with("h:2:1: client 0 completes read, but has no open operation"), "{error}");
}

#[test]
fn an_array_must_end_and_another_may_follow_it() {
    let event = r#"{"process":0,"type":"invoke","f":"read"}"#;
    assert_eq!(error_of(&format!("[{event}")), "h:1:42: found the end of the text: expected `]` after the last record");
    assert_eq!(history(&format!("[{event}]\n[{}]", event.replace("invoke", "ok"))).outcomes(), [1, 0, 0]);
}

#[test]
fn deep_nesting_is_an_error_and_never_an_overflow() {
    let event = |value: &str| format!("{{\"process\":0,\"type\":\"invoke\",\"f\":\"f\",\"value\":{value}}}");
    let nested = |depth: usize| event(&format!("{}{}", "[".repeat(depth), "]".repeat(depth)));
    assert_eq!(history(&nested(NESTING)).len(), 1);
    assert!(error_of(&nested(NESTING + 1)).contains("found a value nested more than 100 levels deep"));
    for depth in [200, 100_000] {
        let lines = error_of(&nested(depth));
        assert!(lines.contains("nested more than 100 levels deep"), "{lines}");
        assert!(error_of(&format!("[{}]", nested(depth))).contains("nested more than 100 levels deep"));
    }
    let ignored = nested(100_000).replace("\"value\"", "\"other\"");
    assert_eq!(history(&ignored).len(), 1);
}

#[test]
fn an_endless_event_in_an_array_is_rejected() {
    let endless = io::Cursor::new(b"[\n{\"f\":\"".to_vec()).chain(io::repeat(b'x'));
    let error = read("h", endless).unwrap_err().to_string();
    assert!(error.starts_with("h:2:"), "{error}");
    assert!(error.contains("found an event of more than 1 MiB"), "{error}");
}

#[test]
fn repeated_events_in_one_object_are_all_read() {
    let events = ["invoke", "ok"].map(|kind| format!(r#"{{"process":0,"type":"{kind}","f":"read","value":1}}"#));
    let fields: Vec<String> = (0..4).map(|at| format!("\"{at}\":{}", events[at % 2])).collect();
    assert_eq!(crate::read("h", format!("{{{}}}", fields.join(",")).as_bytes()).unwrap().len(), 2);
}
