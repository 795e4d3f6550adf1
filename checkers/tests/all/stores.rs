//! Tests of the model `store`, in its own notation.

use serde_json::{Value as Json, json};
use shakedown_checkers::check::{Question, Subject, check};
use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};
use shakedown_checkers::model::ModelName;
use shakedown_checkers::{Budget, Consistency, History, Level, Value, Verdict};

#[derive(Clone, Debug)]
pub struct Op {
    pub function: String,
    pub key: Json,
    pub argument: Json,
    /// `None` after a timeout.
    pub answer: Option<Json>,
    pub invoked: usize,
    pub completed: usize,
}

fn value(json: &Json) -> Value {
    match json {
        Json::Null => Value::Nil,
        Json::Bool(truth) => Value::Bool(*truth),
        Json::Number(number) => Value::Int(number.as_i64().expect("it is whole")),
        Json::String(text) => Value::text(text),
        Json::Array(items) => Value::List(items.iter().map(value).collect()),
        Json::Object(fields) => {
            Value::map(fields.iter().map(|(name, json)| (Value::text(name), value(json))).collect()).expect("a map")
        }
    }
}

/// Each operation has a process of its own.
pub fn history(ops: &[Op]) -> History {
    let mut events = Vec::new();
    for (process, op) in (0..).zip(ops) {
        let end = op.answer.as_ref().map_or((EventType::Info, &op.argument), |answer| (EventType::Ok, answer));
        for (time, (event_type, content)) in [(op.invoked, (EventType::Invoke, &op.argument)), (op.completed, end)] {
            events.push(Event {
                index: None,
                time: Some(time as u64),
                process: Process::Client(process),
                event_type,
                function: op.function.clone(),
                key: (!op.key.is_null()).then(|| value(&op.key)),
                value: value(content),
                error: None,
            });
        }
    }
    events.sort_by_key(|event| event.time);

    let mut builder = HistoryBuilder::new();
    for event in events {
        builder.push(event).expect("the events keep the rules");
    }
    builder.finish()
}

/// Parses operations that do not overlap: `function key argument answer; …`. The key `-` is none, and the answer `?` a
/// timeout.
pub fn in_turn(text: &str) -> Vec<Op> {
    let op = |(nth, op): (usize, &str)| {
        let [function, key, argument, answer] = op.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{op}") };
        Op {
            function: function.to_owned(),
            key: if key == "-" { Json::Null } else { json!(key) },
            argument: argument.parse().expect("it is JSON"),
            answer: (answer != "?").then(|| answer.parse().expect("it is JSON")),
            invoked: 2 * nth,
            completed: 2 * nth + 1,
        }
    };
    text.split(';').enumerate().map(op).collect()
}

/// Returns `None` if the model refuses the history.
pub fn judged(history: &History, initial: Option<Value>, budget: Budget) -> Option<Verdict> {
    let mut question = Question::new(Subject::Objects(ModelName::Store), Consistency::Level(Level::Linearizable));
    question.initial = initial;
    check(history, &question, &budget).ok().map(|answer| answer.verdict().clone())
}

fn word(text: &str) -> &'static str {
    judged(&history(&in_turn(text)), None, Budget::default()).expect("it fits").word()
}

#[test]
fn a_delete_restarts_the_version_but_not_the_revision_of_a_key() {
    for (tag, number, verdict) in [
        ("version", 1, "valid"),
        ("mod_revision", 8, "valid"),
        ("mod_revision", 7, "invalid"),
        ("mod_revision", 3, "invalid"),
    ] {
        let deleted = format!(r#"put x "a" {{"{tag}":7}}; delete x null null; delete x null null"#);
        let read = format!(r#"get x null {{"value":"b","{tag}":{number}}}"#);
        assert_eq!(word(&format!(r#"{deleted}; put x "b" {{"{tag}":{number}}}"#)), verdict, "{tag} {number}");
        assert_eq!(word(&format!(r#"{deleted}; put x "b" null; {read}"#)), verdict, "{tag} {number}");
        assert_eq!(word(&format!(r#"{deleted}; put y "b" {{"{tag}":{number}}}"#)), "valid", "{tag} {number}");
    }

    let unseen = r#"put x "a" {"mod_revision":7}; delete x null null; put x "b" null; delete x null null"#;
    assert_eq!(word(&format!(r#"{unseen}; put x "c" {{"mod_revision":3}}"#)), "invalid");
}

#[test]
fn a_missing_key_either_meets_or_fails_all_conditions_on_empty_text() {
    let put = |key: &str, answer: &str| format!(r#"put {key} {{"value":"b","if_value":""}} {answer}"#);
    let [applied, refused] = [r#"{"applied":true}"#, r#"{"applied":false}"#];

    assert_eq!(word(&put("x", applied)), "valid");
    assert_eq!(word(&put("x", refused)), "valid");
    assert_eq!(word(&format!(r#"{}; get x null "b""#, put("x", "?"))), "valid");
    assert_eq!(word(&format!("{}; {}", put("x", applied), put("y", refused))), "invalid");
    assert_eq!(word(&format!("{}; {}", put("x", applied), put("x", applied))), "invalid");
    assert_eq!(word(&format!(r#"put x "" null; {}"#, put("x", refused))), "invalid");
    assert_eq!(word(r#"put x {"value":"b","if_value":null} {"applied":false}"#), "invalid");

    let declared = judged(&history(&in_turn(&put("x", refused))), Some(Value::text("")), Budget::default());
    assert_eq!(declared.expect("it fits").word(), "invalid");
}

#[test]
fn a_missing_counter_may_fail_a_condition_that_a_real_zero_meets() {
    let text = r#"cas x [0,5] false; increment x 1 null; decrement x 1 null; cas x [0,5] true"#;
    assert_eq!(word(text), "valid");
}

#[test]
fn empty_text_that_is_written_differs_from_a_missing_key() {
    for (of_empty, of_missing) in [
        (r#"get KEY null """#, "get KEY null null"),
        (r#"swap KEY "b" {"previous":""}"#, r#"swap KEY "b" {"previous":null}"#),
        (r#"get KEY null {"value":"","existed":true}"#, r#"get KEY null {"value":"","existed":false}"#),
        (r#"get KEY null {"value":"","version":1}"#, r#"get KEY null {"value":"","version":0}"#),
        (r#"cas KEY ["","b"] true"#, r#"cas KEY ["","b"] false"#),
        (r#"put-if-absent KEY "b" false"#, r#"put-if-absent KEY "b" true"#),
        (r#"get-many - ["KEY"] [""]"#, r#"get-many - ["KEY"] [null]"#),
        (r#"get-many - ["KEY"] {"KEY":""}"#, r#"get-many - ["KEY"] {}"#),
        (r#"scan - {"prefix":"KEY"} [["KEY",""]]"#, r#"scan - {"prefix":"KEY"} []"#),
    ] {
        let after_put = |op: &str, key| word(&format!(r#"put x "" {{"version":1}}; {}"#, op.replace("KEY", key)));
        assert_eq!([after_put(of_empty, "x"), after_put(of_empty, "y")], ["valid", "invalid"], "{of_empty}");
        assert_eq!([after_put(of_missing, "x"), after_put(of_missing, "y")], ["invalid", "valid"], "{of_missing}");
    }
}

#[test]
fn an_empty_or_missing_bound_leaves_a_scan_open() {
    for range in [
        "null",
        r#"{"from":"","to":""}"#,
        r#"{"from":null,"through":""}"#,
        r#"{"from":"a"}"#,
        r#"{"from":"a","to":""}"#,
        r#"{"to":"c"}"#,
        r#"{"from":"a","to":"\u0000"}"#,
        r#"{"from":"\u0000","to":"\u0000"}"#,
    ] {
        let scan = |found| word(&format!("put a 1 null; put b 2 null; scan - {range} {found}"));
        assert_eq!([r#"["a","b"]"#, r#"["a"]"#, "[]"].map(scan), ["valid", "invalid", "invalid"], "{range}");
    }
}

#[test]
fn an_entry_without_a_value_may_show_a_write_that_timed_out() {
    assert_eq!(word(r#"put a 1 ?; scan - null [{"key":"a"}]"#), "valid");
}
