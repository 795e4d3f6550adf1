//! Arguments, results and flags that a model has no use for, or that stand beside a failure.

use serde_json::json;

use super::verdicts;
use super::written::{in_json, in_layouts, layouts, lines, operations, said};

fn flat(history: &str) -> String {
    let [_, flat, ..] = layouts(&operations(history, &mut str::to_owned));
    flat
}

/// Jepsen's events. Each operation is a function, the value of its invocation, and that of its completion.
fn events(operations: &[(&str, serde_json::Value, serde_json::Value)]) -> String {
    let event = |kind, function, value| json!({"process": 0, "type": kind, "f": function, "value": value});
    let pairs =
        operations.iter().map(|(function, asked, got)| [event("invoke", function, asked), event("ok", function, got)]);
    lines(&Vec::from_iter(pairs.flatten()))
}

#[test]
fn the_argument_of_a_read_is_a_question_unless_it_is_a_placeholder() {
    let reads =
        |first, second| events(&[("write", json!(1), json!(1)), ("read", first, json!(1)), ("read", second, json!(1))]);
    let of_snapshot = reads(json!(null), json!({"at": 3}));
    let with_placeholder = reads(json!("?"), json!("?"));
    let several = flat("enqueue value=5 >; enqueue value=4 >; dequeue value=2 > result=5");

    assert_eq!(verdicts(&[], &[&of_snapshot, &with_placeholder, &several]), ["refused", "valid", "refused"]);

    let of_set = events(&[("add", json!(1), json!(1)), ("read", json!([0, null]), json!([1]))]);
    assert_eq!(verdicts(&[], &[&of_set]), ["valid"]);

    let with_versions = events(&[
        ("write", json!([3, [null, 4]]), json!([3, [1, 4]])),
        ("read", json!([3, [null, null]]), json!([3, [1, 4]])),
    ]);
    assert_eq!(verdicts(&[], &[&with_versions]), ["valid"]);

    assert_eq!(verdicts(&["--model", "store"], &[&of_snapshot]), ["refused"]);
    assert_eq!(verdicts(&["--rename", "read:argument=ignored"], &[&of_snapshot]), ["valid"]);
}

#[test]
fn a_lock_judges_its_tokens_or_asks() {
    let nil = || json!(null);
    let holds = |first, released, second| {
        events(&[("acquire", nil(), first), ("release", released, nil()), ("acquire", nil(), second)])
    };
    let files = [
        holds(json!(5), json!(5), json!(6)),
        holds(json!("lease-1"), nil(), json!("lease-2")),
        holds(json!({"ok": true}), nil(), json!({"ok": true})),
        holds(json!(5), json!(4), json!(6)),
        holds(json!({"ok": true, "token": 5}), nil(), json!({"ok": true, "token": 5})),
        holds(json!("granted"), nil(), json!("busy")),
    ];
    let expected = ["valid", "valid", "valid", "refused", "refused", "refused"];
    assert_eq!(verdicts(&[], &files.each_ref().map(String::as_str)), expected);

    let confirmed = ["--rename", "release:argument=ignored,acquire:result=ignored"];
    assert_eq!(verdicts(&confirmed, &[&files[3], &files[4], &files[5]]), ["valid"; 3]);

    let bits = events(&[("acquire", nil(), json!(1)), ("acquire", nil(), json!(0)), ("acquire", nil(), json!(0))]);
    assert_eq!(verdicts(&["--model", "mutex"], &[&bits, &holds(json!(5), nil(), json!(5))]), ["refused"; 2]);

    let permits = events(&[("acquire", json!(2), json!(2)), ("release", json!(1), json!(1))]);
    assert_eq!(verdicts(&["--model", "semaphore", "--initial", "2"], &[&permits]), ["valid"]);
}

#[test]
fn the_permits_of_a_lock_can_be_named() {
    let semaphore = ["--model", "semaphore", "--initial", "3"];
    let twice = "acquire permits=2 >; acquire permits=2 >";
    assert_eq!(in_layouts(twice, &[&semaphore[..], &["--rename", "permits=arguments"]].concat()), ["invalid"; 4]);
    assert_ne!(verdicts(&semaphore, &[&flat("acquire value=2 >; acquire value=3 >")]), ["valid"]);
    assert_eq!(in_json("acquire ttl=30 >; release ttl=30 >", &["--model", "mutex"]), ["valid"; 2]);
}

#[test]
fn the_answer_of_a_transaction_repeats_its_request() {
    let asked = || json!([["w", "x", 1], ["r", "y", null], ["w", "y", 1]]);
    let whole = events(&[("txn", asked(), json!([["w", "x", 1], ["r", "y", 0], ["w", "y", 1]]))]);
    let shorter = events(&[("txn", asked(), json!([["w", "x", 1], ["r", "y", 0]]))]);
    assert_eq!(verdicts(&["--initial", "0"], &[&whole, &shorter]), ["valid", "refused"]);

    let lost_in_recording = events(&[
        ("txn", json!([["append", 1, 1], ["r", 2, null]]), json!([["r", 2, null]])),
        ("txn", json!([["r", 1, null]]), json!([["r", 1, [1]]])),
    ]);
    assert!(said(&lost_in_recording, &[]).contains("does not repeat its steps"));
}

#[test]
fn a_transaction_of_the_type_ok_may_say_that_it_was_rolled_back() {
    let written = events(&[("txn", json!([["append", "x", 1]]), json!([["append", "x", 1]]))]);
    let read = events(&[("txn", json!([["r", "x", null]]), json!([["r", "x", [1]]]))]);
    let with = |events: &str, field: String| events.replace(r#""type":"ok""#, &format!(r#""type":"ok",{field}"#));

    for (name, first, second) in [("outcome", r#""rollback""#, r#""commit""#), ("committed", "false", "true")] {
        let file =
            |first| with(&written, format!(r#""{name}":{first}"#)) + &with(&read, format!(r#""{name}":{second}"#));
        assert_eq!(verdicts(&[], &[&file(first), &file(second)]), ["refused", "valid"], "{name}");
    }
}

#[test]
fn the_further_parts_of_a_transfer_are_accounted_for() {
    let bank = |transfer: serde_json::Value, result: Option<serde_json::Value>| {
        let read = ("read", json!(null), json!({"a": 40, "b": 60}));
        events(&[("transfer", transfer.clone(), result.unwrap_or(transfer)), read])
    };
    let with = |name: &str| json!({"from": "a", "to": "b", "amount": 10, name: 7});
    let with_balances = bank(json!({"from": "a", "to": "b", "amount": 10}), Some(json!({"a": 40, "b": 70})));
    let files = [&*bank(with("id"), None), &*bank(with("fee"), None), &*with_balances];

    assert_eq!(verdicts(&["--model", "bank"], &files), ["valid", "refused", "refused"]);
    assert!(said(files[0], &["--model", "bank"]).contains("ignored `value.id`"));
    let confirmed = ["--model", "bank", "--rename", "value.fee=ignored,transfer:result=ignored"];
    assert_eq!(verdicts(&confirmed, &files), ["valid"; 3]);
}

#[test]
fn a_write_does_not_lose_its_key() {
    for write in [r#"set args=["x","b","EX",60]"#, r#"delete key=["x","y"]"#, "delete"] {
        let history = format!("set key=x value=a >; {write} >; get key=x > result=a");
        assert_eq!(in_json(&history, &[]), ["refused"; 2], "{write}");
    }

    let with_parts = r#"set key=["x",1] value=a >; delete key=["x",1] >; get key=["x",1] > result=null"#;
    assert_eq!(in_json(with_parts, &[]), ["valid"; 2]);
}

#[test]
fn the_v_of_a_logger_is_no_value() {
    let history = |read| format!("put key=x value=0 > v=0; delete key=y > v=0; get key=x > result={read} v=0");
    assert_eq!(in_json(&history("0"), &[]), ["valid"; 2]);
    assert_eq!(in_json(&history("null"), &[]), ["invalid"; 2]);
    assert_eq!(in_json("put v=1 >; get > v=2", &[]), ["invalid"; 2]);
    assert_eq!(in_json("put value=1 >; put v=2 >; get > value=2", &[]), ["valid"; 2]);
}

#[test]
fn a_failure_may_say_that_a_condition_did_not_hold() {
    let history = |key| {
        format!("put key=x value=a > status=ok; put key={key} value=b if_absent=true > status=fail applied=false")
    };
    assert_eq!(in_json(&history("x"), &[]), ["valid"; 2]);
    assert_eq!(in_json(&history("y"), &[]), ["refused"; 2]);
    assert_eq!(in_json(&history("y"), &["--rename", "put:applied=applied"]), ["invalid"; 2]);
    assert_eq!(in_json(&history("y"), &["--rename", "put:applied=ignored"]), ["valid"; 2]);
}

#[test]
fn a_flag_of_failures_may_say_that_they_timed_out() {
    let history =
        "put value=a > ok=true late=false; put value=b > ok=false late=true; get > result=b ok=true late=false";
    assert_eq!(in_layouts(history, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(history, &["--rename", "late=unknown"]), ["valid"; 4]);
    assert_eq!(in_layouts(history, &["--rename", "late=ignored"]), ["invalid"; 4]);
}

#[test]
fn a_cas_that_finds_no_key_says_that_it_is_missing() {
    let history = |key| format!(r#"put key=x value=a >; cas key={key} value=["q","b"] > error=not-found"#);
    assert_eq!(in_json(&history("y"), &[]), ["valid"; 2]);
    assert_eq!(in_json(&history("x"), &[]), ["invalid"; 2]);
}

#[test]
fn an_error_may_only_mention_a_timeout() {
    let history = |error| format!("put value=a >; put value=b > error={error}; get > result=b");
    assert_eq!(in_layouts(&history("request_timeout"), &[]), ["valid"; 4]);
    assert_eq!(in_layouts(&history("denied:session_timeout"), &[]), ["refused"; 4]);
}

#[test]
fn a_duration_beside_both_times_is_listed() {
    assert!(said(&flat("put value=a > duration=3; get > result=a duration=4"), &[]).contains("ignored `duration`"));
}

#[test]
fn a_usual_name_in_a_request_is_an_argument_unless_it_names_the_route() {
    let history =
        |name| format!("put key=x {name}=a value=1 >; put key=y {name}=b value=2 >; get key=x {name}=b > result=1");
    assert_eq!(in_layouts(&history("region"), &[])[..2], ["refused", "valid"]);
    assert_eq!(in_layouts(&history("host"), &[]), ["valid"; 4]);
}

#[test]
fn a_read_with_a_success_of_http_has_an_answer() {
    let history = "put key=x value=a > status=200; get key=y > status=200; get key=x > result=a status=200";
    assert_eq!(in_json(history, &[]), ["refused"; 2]);
    assert_eq!(in_json(history, &["--rename", "no-answer=nil"]), ["valid"; 2]);
}

#[test]
fn a_404_may_be_about_more_than_the_key() {
    let history = |error| flat("put value=a >; get > error=ERROR; get > result=a").replace("ERROR", error);
    let files = [&*history("404 Not Found"), &*history("404 page not found")];
    assert_eq!(verdicts(&[], &files), ["invalid", "refused"]);
    assert_eq!(verdicts(&["--rename", "404 page not found=fail"], &files[1..]), ["valid"]);
}

#[test]
fn a_question_says_what_became_of_a_renamed_field() {
    let guarded = flat("put value=a guard=q >; delete guard=a >; get > result=null");
    let misspelt = said(&guarded, &["--rename", "guard=if_vlaue"]);
    assert!(misspelt.contains("`guard` is unused even under the name `if_vlaue`"), "{misspelt}");

    let in_part = said(&guarded, &["--rename", "delete:guard=if_value"]);
    assert!(in_part.contains("it occurs only with put"), "{in_part}");
}

/// A constant `version` is ignored.
#[test]
fn the_end_of_a_long_store_counts_as_its_beginning_does() {
    let usual: String = (1..2_000).map(|nth| format!("put key=x value={nth} > previous={};", nth - 1)).collect();
    let files = [
        "put key=x value=7 > previous=1999",
        "put key=x value=7 > previous=1998",
        "put key=x value=7 > previous=1999 version=2; put key=x value=8 > previous=7 version=2",
        "frobnicate key=x >",
    ];
    let files = files.map(|last| flat(&format!("put key=x value=0 > previous=null; {usual}{last}")));
    assert_eq!(verdicts(&[], &files.each_ref().map(String::as_str)), ["valid", "invalid", "valid", "refused"]);
}

#[test]
fn options_in_the_arguments_of_every_record_are_not_taken_for_ids() {
    let puts = flat(r#"put args=["x","a","NX"] >; put args=["x","b","NX"] >"#);
    assert!(said(&puts, &[]).contains("found 3 arguments of put"));
}

#[test]
fn a_cas_in_sql_finds_no_row_if_its_condition_does_not_hold() {
    let history = |old| format!("put value=1 >; cas value=[{old},2] > error=sql:no_rows; get > result=1");
    assert_eq!(in_json(&history(3), &[]), ["valid"; 2]);
    assert_eq!(in_json(&history(1), &[]), ["invalid"; 2]);
}

#[test]
fn the_length_that_an_append_returns_is_not_taken_for_the_text() {
    let history = "set key=x value=ab >; append key=x value=cd > result=4; get key=x > result=abcd";
    assert!(said(&flat(history), &[]).contains("the result of append was ignored"));
    assert_eq!(in_layouts(history, &["--rename", "append:result=ignored"]), ["valid"; 4]);
}

#[test]
fn writes_without_a_value_may_have_it_in_an_unused_field() {
    let file = flat("put key=x body=a > etag=e1; put key=x body=b if_match=e1 > etag=e2");
    assert_eq!(verdicts(&[], &[&file]), ["refused"]);
    assert_eq!(verdicts(&["--rename", "body=value"], &[&file]), ["valid"]);
}

#[test]
fn a_read_may_answer_with_an_outcome_or_a_wrapper() {
    let word = flat("get > result=NotFound; put value=a >; get > result=a");
    assert!(said(&word, &[]).contains("nobody writes it"));
    assert_eq!(verdicts(&["--rename", "NotFound=not-found"], &[&word]), ["valid"]);
    assert_eq!(verdicts(&["--rename", "NotFound=value"], &[&word]), ["invalid"]);

    let wrapped = flat(r#"put value=7 >; get > result={"Ok":7}; get > result={"Err":"Timeout"}"#);
    assert!(said(&wrapped, &[]).contains("nobody writes objects"));
    assert_eq!(verdicts(&["--rename", "result.Ok=result"], &[&wrapped]), ["valid"]);
}

#[test]
fn a_remove_without_an_element_is_not_that_of_a_set() {
    let file = flat("add value=a >; remove > result=null");
    assert!(said(&file, &[]).contains("a set needs an element"));
    assert_eq!(verdicts(&["--rename", "add=enqueue,remove=dequeue"], &[&file]), ["invalid"]);
}

#[test]
fn the_meaning_of_false_does_not_overrule_a_timeout() {
    let history = "put-if-absent key=x value=a > ok=false error=timeout; get key=x > result=a ok=true";
    assert_eq!(in_json(history, &["--rename", "false=fail"]), ["valid"; 2]);
}

#[test]
fn a_confirmation_that_would_change_the_verdict_says_so() {
    let history = "write key=x value=a > type=write_ok; cas key=x from=z to=b > type=error code=22; \
                   read key=x > type=read_ok value=a";
    let [nested, ..] = layouts(&operations(history, &mut str::to_owned));
    let said = said(&nested, &[]);
    assert!(said.contains("As it was read: valid") && said.contains("with them it reads as invalid"), "{said}");
}

#[test]
fn a_stored_word_is_no_outcome_beside_a_status() {
    let history =
        "put value=rejected > status=served; put value=b > status=served; get > result=rejected status=served";
    assert_eq!(in_layouts(history, &["--rename", "rejected=fail,served=ok"]), ["invalid"; 4]);
}

#[test]
fn a_version_can_be_named() {
    let file = flat(
        "put key=x value=a > ver=1; put key=x value=b > ver=2; put key=x value=c > ver=1; get key=x > result=c ver=3",
    );
    assert_eq!(verdicts(&["--rename", "ver=version"], &[&file]), ["invalid"]);
}
