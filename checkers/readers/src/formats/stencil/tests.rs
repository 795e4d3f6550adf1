use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::MATCHES;
use crate::{Mapping, ReadOptions, Reader};

const COMMON: &str = r#"
    schema = "shakedown/mapping/1"
    take = { process = "client", f = "op", key = "key", value = "value", result = "result", outcome = ["status", "phase"] }
    ignore = ["host"]
"#;
const OF_OPERATIONS: &str = "\n[[rule]]\ntake = { start = \"start\", end = \"end\" }";
const OF_EVENTS: &str = "\n[[rule]]\ntake = { time = \"time\" }";
const SETTINGS: [&str; 3] = ["", "missing = 7", "missing = \"b\""];
const RULES: [&str; 3] = [
    "",
    "\n[[rule]]\nwhen = { key = \"b\" }\nset = { key = \"probe\" }\nignore = [\"key\"]",
    "\n[[rule]]\nwhen = { op = \"write\", value = { prefix = \"1\" } }\nset = { outcome = \"info\" }\npadding = [\"result\"]",
];

/// Contents in JSON. Some differ only in what the decoder or the proposal makes of them.
const ORDINARY: &[&str] = &["3", "7", "12", r#""a""#, r#""b""#];
const PECULIAR: &[&str] = &[
    "0",
    "null",
    "-3",
    "1.5",
    "2.0",
    "0.0",
    "true",
    r#""""#,
    r#""7""#,
    r#""07""#,
    r#""1e3""#,
    r#""True""#,
    r#""*""#,
    r#""timeout""#,
    r#""OK""#,
    r#""NULL""#,
    r#""a\"b""#,
    r#""nemesis""#,
    r#""é""#,
    r#""a#é[1""#,
    "[]",
    "[3,7]",
    r#"[7,"b"]"#,
    "[1,2,3,4,5]",
    r#"{"a":3}"#,
    r#"{"a":"b"}"#,
    "9223372036854775807",
];

#[derive(Clone, Debug)]
struct Call {
    client: &'static str,
    function: &'static str,
    status: &'static str,
    key: &'static str,
    value: &'static str,
    host: &'static str,
}

fn a_call() -> impl Strategy<Value = Call> {
    let content = || prop_oneof![5 => select(ORDINARY), 1 => select(PECULIAR)];
    let client = select(&["0", "1", "2", r#""c1""#][..]);
    let function = select(&["read", "read", "write", "write", "exists", "delete"][..]);
    let status = select(&["ok", "ok", "ok", "ok", "ok", "fail", "info"][..]);
    (client, function, status, content(), content(), content())
        .prop_map(|(client, function, status, key, value, host)| Call { client, function, status, key, value, host })
}

/// A content as a cell of a table.
fn cell(json: &str) -> String {
    match json.strip_prefix('"').and_then(|text| text.strip_suffix('"')) {
        _ if json == "null" => String::new(),
        Some(text) if !text.contains('"') => text.to_owned(),
        _ if json.contains([',', '"']) => format!("\"{}\"", json.replace('"', "\"\"")),
        _ => json.to_owned(),
    }
}

/// An object of JSON as a map with keywords.
fn in_edn(object: &str) -> String {
    let with_keywords = regex::Regex::new(r#""(\w+)":"#).unwrap().replace_all(object, ":$1 ");
    with_keywords.replace("null", "nil")
}

/// The calls as flat records, as Porcupine's records, as a table of operations, and as events in a table, in JSON and in EDN.
fn texts(calls: &[Call], fraction: &str) -> [String; 6] {
    let mut flat = String::new();
    let mut nested = String::new();
    let mut operations = "client,op,key,value,result,status,host,start,end\n".to_owned();
    let mut events = "time,client,op,key,value,result,status,host\r\n".to_owned();
    let mut objects = String::new();
    let mut maps = String::new();

    for (tens, Call { client, function, status, key, value, host }) in (1..).zip(calls) {
        let [start, end] = [1, 5].map(|ones| format!("{tens}{ones}{fraction}"));
        let [value, result] = if *function == "write" { [*value, "null"] } else { ["null", *value] };
        flat += &format!(
            r#"{{"client":{client},"op":"{function}","key":{key},"value":{value},"result":{result},"status":"{status}","host":{host},"start":{start},"end":{end}}}"#
        );
        nested += &format!(
            r#"{{"ClientId":{client},"Input":{{"Op":"{function}","Key":{key},"Value":{value}}},"Call":{start},
            "Output":{{"Value":{result}}},"Return":{end},"trace":{{"host":{host}}}}}"#
        );
        flat += "\n";
        nested += ",\n";

        for (time, status, result) in [(&start, "invoke", "null"), (&end, status, result)] {
            let object = format!(
                r#"{{"time":{time},"client":{client},"op":"{function}","key":{key},"value":{value},"result":{result},"phase":"{status}","host":{host}}}"#
            );
            objects += &format!("{object}\n");
            maps += &format!("{}\n", in_edn(&object));
        }

        let [client, key, value, result, host] = [client, key, value, result, host].map(cell);
        operations += &format!("{client},{function},{key},{value},{result},{status},{host},{start},{end}\n");
        events += &format!("{start},{client},{function},{key},{value},,invoke,{host}\r\n");
        events += &format!("{end},{client},{function},{key},{value},{result},{status},{host}\r\n");
    }
    [flat, format!("[{nested}]"), operations, events, objects, maps]
}

/// All that a reader makes of a text, and the number of its records that have fitted a stencil.
fn reading(reader: &Reader, text: &str) -> (String, usize) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("h");
    std::fs::write(&path, text).unwrap();

    MATCHES.set(0);
    let outcome = match reader.history(&path, &ReadOptions { threads: 1, ..ReadOptions::default() }) {
        Ok((history, account)) => {
            let operations = Vec::from_iter(history.operations());
            format!(
                "{operations:?} {:?} {} {:?} {:?}",
                history.notes(),
                account.records,
                account.error(),
                account.survey
            )
        }
        Err(error) => error.to_string(),
    };
    (outcome.replace(&*path.to_string_lossy(), ""), MATCHES.get())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn stencils_agree_with_the_decoder(
        calls in vec(a_call(), 1..60),
        fraction in select(&["", "", ".25"][..]),
        setting in select(&SETTINGS[..]),
        rule in select(&RULES[..]),
    ) {
        for (text, times) in texts(&calls, fraction).iter().zip([[OF_OPERATIONS; 3], [OF_EVENTS; 3]].concat()) {
            let mapping = Mapping::parse(&format!("{COMMON}{setting}{rule}{times}")).unwrap();
            for mut reader in [Reader::default(), Reader::default().with_mapping(mapping)] {
                reader.skips_unreadable = true;
                let mut slow = reader.clone();
                slow.renaming.is_proposing = true;

                let (expected, matches) = reading(&slow, text);
                prop_assert_eq!(matches, 0);
                prop_assert_eq!(reading(&reader, text).0, expected, "{}", text);
            }
        }
    }
}

#[test]
fn only_the_first_record_of_a_form_needs_the_decoder() {
    let call = |function, value| Call { client: "1", function, status: "ok", key: r#""a""#, value, host: "3" };
    let forms = [call("write", "7"), call("read", "7"), call("write", r#""b""#), call("read", "null")];
    let calls = Vec::from_iter(forms.into_iter().cycle().take(40));

    for fraction in ["", ".25"] {
        let [flat, nested, operations, events, objects, maps] = texts(&calls, fraction);
        let matches = |text: String| reading(&Reader::default(), &text).1;
        assert_eq!([flat, nested, operations].map(matches), [40 - 4; 3]);
        assert_eq!([events, objects].map(matches), [80 - 7; 2], "the invocations of both reads have one form");

        let mapping = Mapping::parse(&format!("{COMMON}{OF_EVENTS}")).unwrap();
        let of_maps = reading(&Reader::default().with_mapping(mapping), &maps).1;
        assert!(of_maps == 80 - 7 || !fraction.is_empty(), "{of_maps}");
    }
}
