//! The same operations must have the same verdict in every form in which users record them.
//!
//! ```text
//!   model  ×  one object, [key value], a key field  ×  event with the value  ×  client names  ×  format
//! ```

#![allow(clippy::unwrap_used, reason = "clippy knows only functions with #[test] as tests")]

mod shapes;
mod texts;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use shakedown_checkers::history::read;
use shakedown_checkers::{Budget, ModelName, Question, Subject, check};
use texts::{Keys, Says, events, texts};

/// An operation: its function, argument and result.
type Operation = (&'static str, Value, Value);

/// Sequential operations, and whether a correct object may respond like this.
struct Case {
    /// The model, if it cannot be guessed.
    model: Option<ModelName>,
    operations: Vec<Operation>,
    is_valid: bool,
}

/// For each model, a valid history, and the same with a different last result.
fn cases() -> Vec<Case> {
    let nil = || Value::Null;
    let write = |function: &'static str, value: Value| (function, value.clone(), value);
    let ask = |function: &'static str, answer: Value| (function, nil(), answer);
    let mut cases = Vec::new();
    let mut add = |model: Option<ModelName>, before: Vec<Operation>, last: &'static str, [right, wrong]: [Value; 2]| {
        for (answer, is_valid) in [(right, true), (wrong, false)] {
            let mut operations = before.clone();
            operations.push(ask(last, answer));
            cases.push(Case { model, operations, is_valid });
        }
    };
    let two = |function| vec![write(function, json!(1)), write(function, json!(2))];
    add(None, two("write"), "read", [json!(2), json!(1)]);
    add(None, vec![write("write", json!(1)), write("cas", json!([1, 2]))], "read", [json!(2), json!(1)]);
    add(None, vec![write("put", json!("a")), write("append", json!("b"))], "get", [json!("ab"), json!("b")]);
    add(None, two("enqueue"), "dequeue", [json!(1), json!(2)]);
    add(None, two("push"), "pop", [json!(2), json!(1)]);
    add(None, two("insert"), "delete-min", [json!(1), json!(2)]);
    add(None, two("add"), "read", [json!([1, 2]), json!([1])]);
    add(None, vec![("increment", nil(), nil()), ("increment", nil(), nil())], "read", [json!(2), json!(1)]);
    add(Some(ModelName::UnorderedQueue), two("enqueue"), "dequeue", [json!(2), json!(3)]);
    let fenced = vec![ask("acquire", json!(1)), ("release", nil(), nil())];
    add(None, fenced, "acquire", [json!(2), json!(1)]);
    let locks = [ModelName::Mutex, ModelName::OwnerMutex, ModelName::ReentrantMutex, ModelName::Semaphore];
    for model in locks {
        // The third operation is that of another client.
        for (functions, is_valid) in
            [(["acquire", "release", "acquire"], true), (["acquire", "acquire", "acquire"], false)]
        {
            let operations = functions.map(|function| (function, nil(), nil())).to_vec();
            cases.push(Case { model: Some(model), operations, is_valid });
        }
    }
    for is_valid in [true, false] {
        let contains = |value: u32, answer: bool| ("contains", json!(value), json!(answer));
        let (added, removed) = (write("add", json!(1)), write("remove", json!(1)));
        for operations in [
            vec![added.clone(), contains(1, is_valid)],
            vec![added.clone(), write("add", json!(2)), removed, contains(1, !is_valid)],
        ] {
            cases.push(Case { model: None, operations, is_valid });
        }
    }
    let access = |word: &str, value: Value| json!([[word, "x", value]]);
    let transactions = |word: &str, right: Value, answer: Value| {
        vec![
            write("txn", access(word, json!(1))),
            write("txn", access(word, right)),
            ("txn", access("r", nil()), access("r", answer)),
        ]
    };
    for is_valid in [true, false] {
        let (list, value) = if is_valid { (json!([1, 2]), json!(2)) } else { (json!([1]), json!(1)) };
        for (model, operations) in [
            (None, transactions("append", json!(2), list)),
            (None, transactions("w", json!(2), value.clone())),
            (Some(ModelName::MultiRegister), transactions("w", json!(2), value)),
        ] {
            cases.push(Case { model, operations, is_valid });
        }
    }
    cases
}

#[test]
#[ignore = "long"]
fn every_form_has_the_same_verdict() {
    let (mut wrong, mut seen) = (BTreeMap::new(), 0);
    for case in cases() {
        for keys in [Keys::None, Keys::Pairs, Keys::Field] {
            for says in [Says::Both, Says::Invocation, Says::Answer] {
                // Increments and locks have no value that only one of the events could contain.
                let has_values = case.operations.iter().any(|(_, asked, _)| *asked != Value::Null);
                if !has_values && says != Says::Both {
                    continue;
                }
                // Transactions contain the keys, and their answers contain what was read.
                let has_transactions = case.operations.iter().any(|(function, ..)| *function == "txn");
                if has_transactions && (keys, says) != (Keys::None, Says::Both) {
                    continue;
                }
                for clients in [[json!(0), json!(1)], [json!("a"), json!("47-1")], [json!(0), json!("b")]] {
                    let events = events(&case.operations, keys, says, &clients);
                    for (format, text) in texts(&events, keys, says) {
                        seen += 1;
                        let verdict = verdict(&text, case.model);
                        let expected = if case.is_valid { "valid" } else { "invalid" };
                        // The result of an append or an add may be the new text or the sum, which plain models do not judge.
                        let may_return_data = text.contains("append") || text.contains("add");
                        let has_unjudged_result = case.is_valid && says == Says::Both && may_return_data;
                        if verdict != expected && !(has_unjudged_result && verdict == "unknown") {
                            let form = format!("{verdict}, expected {expected}: {keys:?}, {says:?}");
                            wrong.entry(form).or_insert_with(|| format!("{format}\n{text}"));
                        }
                    }
                }
            }
        }
    }
    assert!(seen > 3_000, "only {seen} texts");
    assert!(wrong.is_empty(), "of {seen} texts: {wrong:#?}");
}

/// Formats of operations with times, each with a stale read at its end.
#[test]
fn operations_are_read_in_the_units_and_names_of_spreadsheets_and_other_tools() {
    let rows = |header: &str, rows: [&str; 3]| format!("{header}\n{}\n", rows.join("\n"));
    let texts = [
        rows("client,op_type,value,start,end", ["0,write,1,10,20", "0,write,2,30,40", "1,read,1,50,60"]),
        rows("Client;Op;Value;Start [ms];End [ms]", ["0;PUT;1;0,5;1", "0;PUT;2;2,5;3", "1;GET;1;4,5;5"]),
        rows("client,op,value,start_ms,latency_ms", ["0,write,1,10,2", "0,write,2,30,2", "1,read,1,50,2"]),
        rows(
            "client;op;value;start;end",
            [
                "0;write;1;31.01.2026 12:00:00;31.01.2026 12:00:01",
                "0;write;2;31.01.2026 12:00:02;31.01.2026 12:00:03",
                "1;read;1;31.01.2026 12:00:04;31.01.2026 12:00:05",
            ],
        ),
        rows(
            "client,op,value,start,end",
            [
                "0,write,1,12/20/2026 1:59:58.5 PM,12/20/2026 1:59:59 PM",
                "0,write,2,12/20/2026 2:00:00 PM,12/20/2026 2:00:01 PM",
                "1,read,1,12/20/2026 2:00:02 PM,12/20/2026 2:00:03 PM",
            ],
        ),
        // The second day begins with the 13th, which no month can be.
        rows(
            "client;op;value;start;end",
            [
                "0;write;1;12/01/2026 23:59:57;12/01/2026 23:59:58",
                "0;write;2;12/01/2026 23:59:59;13/01/2026 00:00:01",
                "1;read;1;13/01/2026 00:00:02;13/01/2026 00:00:03",
            ],
        ),
        rows("client,op,value,start,end", ["0,write,1,9:59:58,9:59:59", "0,write,2,10:00:00,10:00:01", "1,read,1,10:00:02,10:00:03"]),
        rows("client,op,value,start,latency,status", ["0,write,1,10,2ns,200", "0,write,2,30,2ns,201", "1,read,1,50,2ns,200"]),
        rows("client,op,value,end_ms,latency_ms", ["0,write,1,10,2", "0,write,2,30,2", "1,read,1,50,2"]),
        rows("client  op     value  start  end", ["0       write  1      10     20", "0       write  2      30     40", "1       read   1      50     60"]),
        rows("client op value start end", ["0 write 1 10 20", "0 write 2 30 40", "1 read 1 50 60"]),
        r#"{"client":0,"start":10,"end":20,"op":{"type":"write","value":1},"result":{"ok":true}}
           {"client":0,"start":30,"end":40,"op":{"type":"write","value":2},"result":{"ok":true}}
           {"client":1,"start":50,"end":60,"op":{"type":"read"},"result":{"ok":true,"value":1}}"#
            .to_owned(),
        rows("client,op,arg,ret,start,end", ["0,write,1,,10,20", "0,write,2,,30,40", "1,read,,1,50,60"]),
        rows("client,op,value,start,end,status", ["0,write,1,10,20,200 OK", "0,write,2,30,40,201", "1,read,1,50,60,200"]),
        r#"{"run":7,"operations":[{"client":0,"op":"write","value":1,"start":10,"end":20},
            {"client":0,"op":"write","value":2,"start":30,"end":40},
            {"client":1,"op":"read","value":1,"start":50,"end":60}],"seed":1}"#
            .to_owned(),
        r#"[{"client":0,"op":"write","args":[1],"start":10,"end":20},{"client":0,"op":"write","args":[2],"start":30,"end":40},
            {"client":1,"op":"read","args":[],"result":1,"start":50,"end":60}]"#
            .to_owned(),
        r#"{"client_id":0,"op":"write","input":1,"output":null,"call":10,"return":20}
           {"client_id":0,"op":"write","input":2,"output":null,"call":30,"return":40}
           {"client_id":1,"op":"read","input":null,"output":1,"call":50,"return":60}"#
            .to_owned(),
    ];
    for text in texts {
        let lower_case = text.replace("PUT", "write").replace("GET", "read");
        assert_eq!(verdict(&lower_case, Some(ModelName::Register)), "invalid", "{text}");

        // A register does not judge the result that the last write may then have.
        let without_read = verdict(&lower_case.replace("read", "write"), Some(ModelName::Register));
        let has_result = ["result", "ret", "output"].iter().any(|name| lower_case.to_lowercase().contains(name));
        assert!(without_read == "valid" || without_read == "unknown" && has_result, "{text} gave {without_read}");
    }
}

/// Programs and databases have many words for nil and for an operation that did not succeed.
#[test]
fn cells_without_a_value_and_refusals_are_recognised() {
    for nil in ["", "None", "NULL", "nan", "\\N", "null"] {
        for (value, expected) in [("5", "valid"), (nil, "invalid")] {
            let text = format!("client,op,value,start,end\n1,read,{nil},1,2\n0,write,5,3,4\n1,read,{value},5,6\n");
            assert_eq!(verdict(&text, Some(ModelName::Register)), expected, "{text}");
        }
    }
    for [yes, no] in [["true", "false"], ["TRUE", "FALSE"], ["yes", "no"], ["1", "0"]] {
        for (refused, expected) in [(no, "valid"), (yes, "invalid")] {
            let rows = format!("0,write,5,1,2,{yes}\n0,cas,\"[5, 6]\",3,4,{refused}\n1,read,5,5,6,{yes}\n");
            let text = format!("client,op,value,start,end,success\n{rows}");
            // A refused cas found another value, so 5 had been overwritten.
            let text = if refused == no { text.replace("[5, 6]", "[7, 6]") } else { text };
            assert_eq!(verdict(&text, Some(ModelName::CasRegister)), expected, "{text}");
        }
    }
}

/// Pairs in records may be keys with their values, and are refused, unless each client writes pairs that begin with its
/// own number.
#[test]
fn pairs_in_records_are_values_only_if_they_cannot_contain_keys() {
    for (pairs, expected) in [
        ([["x", "1"], ["y", "2"], ["x", "1"]], "name keys in a field `key`"),
        ([["0", "1"], ["1", "2"], ["0", "1"]], "invalid"),
    ] {
        let pair = |n: usize| {
            format!(
                "[{}]",
                pairs[n]
                    .map(|part| part.parse::<u32>().map_or(format!("\"{part}\""), |number| number.to_string()))
                    .join(",")
            )
        };
        let record = |n: usize, function: &str, value: &str| {
            format!(r#"{{"client":{n},"op":"{function}","value":{value},"start":1{n}0,"end":1{n}5}}"#)
        };
        let call = |n: usize, function: &str, value: &str, output: &str| {
            format!(
                r#"{{"ClientId":{n},"Input":{{"Op":"{function}","Value":{value}}},"Call":1{n}0,"Output":{{"Value":{output}}},"Return":1{n}5}}"#
            )
        };
        let row = |n: usize, function: &str| format!("{n};{function};{};1{n}0;1{n}5\n", pair(n));
        let texts = [
            [record(0, "write", &pair(0)), record(1, "write", &pair(1)), record(2, "read", &pair(2))].join("\n"),
            [call(0, "write", &pair(0), "null"), call(1, "write", &pair(1), "null"), call(2, "read", "null", &pair(2))]
                .join("\n"),
            format!("client;op;value;start;end\n{}{}{}", row(0, "write"), row(1, "write"), row(2, "read")),
        ];
        for text in texts {
            let verdict = verdict(&text, None);
            assert!(verdict.contains(expected), "{text} gave {verdict}");
        }
    }
}

#[test]
fn what_is_ambiguous_is_an_error_that_names_the_way_on() {
    for (text, expected) in [
        ("timestamp,client,op,value,latency_ms,status\n1,0,write,1,2,200\n", "--rename timestamp=start"),
        ("client,op,value,start,end\n0,write,1,23:59:58,23:59:59\n1,read,1,0:00:01,0:00:02\n", "pass midnight"),
        ("client,op,value,start,latency\n0,write,1,7,2\n", "`latency_ms`"),
        ("client op value start end\n0 read 10 20\n", "found 4 words in a table of 5 columns"),
        ("PK\u{3}\u{4}\0\0", "save the sheet as CSV"),
        ("client,op,wrote,saw,start,end\n0,write,1,,1,2\n1,read,,1,3,4\n", "unknown"),
        (
            r#"{"0":[{"op":"write","value":1,"start":1,"end":2}],"1":[{"op":"read","value":2,"start":3,"end":4}]}"#,
            "all in one array",
        ),
        ("{Process:0 Type:ok F:read}\n", "no line is an event"),
        ("{\"process\":0,\"type\":\"ok\",\"f\":\"read\"}\n", "reverse a text"),
    ] {
        let verdict = verdict(text, None);
        assert!(verdict.contains(expected), "{text} gave {verdict}");
    }
}

/// A record of one value has the answer, which holds more than was asked for.
#[test]
fn the_offsets_of_sent_messages_are_no_part_of_them() {
    let text = "client,op,value,start,end\n0,send,\"[[\"\"send\"\",\"\"k\"\",[0,7]]]\",0,10\n\
                1,poll,\"[[\"\"poll\"\",{\"\"k\"\":[[0,7]]}]]\",20,30\n";
    let history = read("h", text.as_bytes()).unwrap();
    let arguments: Vec<String> = history.operations().map(|operation| operation.argument().to_string()).collect();
    assert_eq!(arguments, ["[[send k 7]]", "nil"]);
}

fn verdict(text: &str, model: Option<ModelName>) -> String {
    let history = match read("h", text.as_bytes()) {
        Ok(history) => history,
        Err(error) => return error.to_string(),
    };
    let subject = match model.map_or_else(|| Subject::guess(&history, None), |model| Ok(Subject::Objects(model))) {
        Ok(subject) => subject,
        Err(error) => return error.to_string(),
    };
    let question = Question::new(subject, subject.usual(history.has_real_time()));
    match check::check(&history, &question, &Budget::default()) {
        Ok(answer) => answer.verdict().word().to_owned(),
        Err(error) => error.to_string(),
    }
}
