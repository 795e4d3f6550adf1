//! The survey and the history do not depend on which parser reads an event, or on what it remembers.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use shakedown_history::write_json_lines;

use super::*;
use crate::renaming::Target;

const NAMES: [&str; 9] = ["trace", "guard", "version", "delta", "old", "if_absent", "limit", "who", "node"];
const CONTENTS: [&str; 10] = ["null", "0", "false", "true", "7", "-1", r#""""#, r#""no""#, r#""é""#, r#"{"a":1}"#];
const RENAMINGS: [(&str, &str); 5] =
    [("trace", "ignored"), ("get:guard", "ignored"), ("put:guard", "if_value"), ("who", "client"), ("node", "ignored")];

fn a_content() -> impl Strategy<Value = Option<String>> {
    proptest::option::of(prop_oneof![select(&CONTENTS[..]).prop_map(str::to_owned), r#""[a-e][a-e1-5]""#])
}

fn a_text() -> impl Strategy<Value = String> {
    let operation = (
        select(&["0", "0", r#"":a""#, r#""nemesis""#][..]),
        select(&["get", "put", "increment", ":cas"][..]),
        select(&["ok", "ok", "fail"][..]),
        vec(vec(a_content(), 2), 2),
    );

    (subsequence(&NAMES[..], 2), vec(operation, 1..120)).prop_map(|(names, operations)| {
        let mut text = String::new();
        for (nth, (process, function, outcome, contents)) in operations.into_iter().enumerate() {
            for (kind, contents) in ["invoke", outcome].into_iter().zip(contents) {
                text += &format!(r#"{{"process":{process},"type":"{kind}","f":"{function}","key":"x","value":{nth}"#);
                for (name, content) in names.iter().zip(contents) {
                    text.extend(content.map(|content| format!(r#","{name}":{content}"#)));
                }
                text += "}\n";
            }
        }
        text
    })
}

fn outcome(text: &str, reader: &Reader, size: usize) -> Result<(String, String), String> {
    let origin = Origin { reader, ..Origin::new("h") };
    let read = read_in_pieces(origin, &mut text.as_bytes(), &ReadOptions::default(), size, None);
    let (history, account) = read.map_err(|error| error.to_string())?;

    let mut lines = Vec::new();
    write_json_lines(&history, &mut lines).unwrap();
    // Only repeats within one piece are noticed.
    let survey = format!("{:?}", account.survey).replace("has_repeats: true", "has_repeats: false");
    Ok((String::from_utf8(lines).unwrap(), survey))
}

proptest! {
    #[test]
    fn remembered_fields_are_read_as_new_ones(
        text in a_text(),
        names in subsequence(&RENAMINGS[..], 0..3),
        target in select(&[Target::Plain, Target::Store][..]),
    ) {
        let names: Vec<_> = names.into_iter().map(|(old, new)| (old.to_owned(), new.to_owned())).collect();
        let reader = Reader::new(&names).with_target(target);

        // The smallest pieces leave nothing to remember, and the fast parser skips no tab.
        let expected = outcome(&text, &reader, 1);
        prop_assert_eq!(&outcome(&text, &reader, 1 << 20), &expected);
        prop_assert_eq!(&outcome(&text.replace("}\n", "\t}\n"), &reader, 1 << 20), &expected);
    }
}

#[test]
fn remarks_in_edn_behind_the_prefix_of_a_log_are_listed() {
    let text = "app | {:process 0, :type :invoke, :f :write, :value 1}\n\
                app | {:process 0, :type :ok, :f :write, :value 1, :guard 7}\n";
    let (_, survey) = outcome(text, &Reader::default(), 1 << 20).unwrap();
    assert!(survey.contains(r#"path: "guard""#), "{survey}");
}
