use proptest::prelude::*;
use proptest::sample::select;

use crate::formats::batch::Batch;
use crate::formats::decoder::Decoder;
use crate::formats::usual::json::events;
use crate::formats::vocabulary::VOCABULARY;
use crate::records::Scanner;
use crate::renaming::Renaming;
use crate::settings::USUAL;
use crate::{Mapping, ReadOptions, Reader};

const MAPPING: &str = r#"
    schema = "shakedown/mapping/1"
    take = { process = "client", outcome = "phase", f = "op", key = "key", value = "value", result = "result", time = "ts" }
    outcomes = { invoke = "call", ok = "return", info = "timeout", not-found = "miss" }
    unit = "ms"
    ignore = ["host"]

    [[rule]]
    when = { key = "health" }
    set = { key = "probe" }
    ignore = ["key"]

    [[rule]]
    padding = ["client", "value.1"]
"#;

/// The two lines of one call. Each `%` stands for the blank after an opening brace, and each `@` for a time.
fn a_call() -> impl Strategy<Value = String> {
    let content =
        || select(&["0", "7", "null", r#""""#, r#""a""#, r#""timeout""#, r#""True""#, "[]", "[1,2]", "[1,0]"][..]);
    let field = move |name| proptest::option::weighted(0.8, content().prop_map(move |it| format!(r#","{name}":{it}"#)));
    let function = select(&["read", "read", "write", "exists"][..]);
    let key = select(&["1", "1", r#""x""#, r#""health""#][..]);
    let ending = select(&["return", "return", "return", "timeout", "miss"][..]);

    let call = (0..2, function, key, ending, field("value"), field("result"));
    call.prop_map(|(client, function, key, ending, value, result)| {
        let event = |phase, rest: Option<String>| {
            let rest = rest.unwrap_or_default();
            format!(
                r#"{{%"client":{client},"phase":"{phase}","op":"{function}","key":{key},"ts":@,"host":"n1"{rest}}}"#
            )
        };
        let answer = if function == "write" { value.clone() } else { result.or(Some(r#","value":1"#.to_owned())) };
        format!("{}\n{}\n", event("call", value), event(ending, answer))
    })
}

fn reading(reader: &Reader, calls: &[String], blank: &str, fraction: &str) -> String {
    let lines = calls.concat().replace('%', blank);
    let timed = (1..).zip(lines.lines()).map(|(time, line)| line.replace('@', &format!("{time}{fraction}")) + "\n");
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("h.jsonl");
    std::fs::write(&path, String::from_iter(timed)).unwrap();

    match reader.history(&path, &ReadOptions::default()) {
        Ok((history, account)) => {
            let findings = Vec::from_iter(account.questions().iter().map(|question| &question.finding));
            format!("{:?} {findings:?}", Vec::from_iter(history.operations()))
        }
        Err(error) => error.to_string().replace(&*path.to_string_lossy(), ""),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_fast_parser_agrees_with_the_decoder(
        calls in proptest::collection::vec(a_call(), 1..40),
        fraction in select(&["", ".25"][..]),
    ) {
        let [common, first, second] = Vec::from_iter(MAPPING.split("[[rule]]"))[..] else { unreachable!() };
        let mappings = [common.to_owned(), format!("{common}[[rule]]{first}"), format!("{common}[[rule]]{second}")];
        let declared = mappings.map(|text| Reader::default().with_mapping(Mapping::parse(&text).unwrap()));

        for reader in declared.iter().chain([&Reader::default()]) {
            // The fast parser does not skip a tab.
            prop_assert_eq!(reading(reader, &calls, " ", fraction), reading(reader, &calls, "\t", fraction));
        }
    }
}

#[test]
fn only_the_first_event_of_a_form_needs_the_decoder() {
    let text = r#"{"client":0,"phase":"return","op":"read","result":7,"ts":1.5,"host":"n1"}"#;
    let renaming = Renaming::default();
    let mut batch = Batch::new(&renaming, &Decoder::new(&renaming, false));
    assert_eq!(events(text, 0, &mut batch), 0);

    let scanner = Scanner::of(&mut text.to_owned(), &VOCABULARY, &USUAL, false);
    batch.scan(&scanner, text, 0, |scan| scan.read(scanner.beginning(), false));
    assert_eq!(events(&text.replace('7', "8"), 0, &mut batch), text.len());
    for other_form in [text.replace('7', "0"), text.replace("read", "write"), text.replace(r#","ts":1.5"#, "")] {
        assert_eq!(events(&other_form, 0, &mut batch), 0, "{other_form}");
    }
}
