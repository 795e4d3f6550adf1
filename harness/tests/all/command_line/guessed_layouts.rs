//! Tests that a guess about the fields of a file neither hides a violation nor makes one up.

use super::input::{assert_says, check};

/// Operations that follow each other, each given by its fields without the times.
fn records(operations: &[&str]) -> String {
    let record = |(nth, fields): (usize, &&str)| {
        format!("{{\"client\":{nth},{fields},\"start\":{},\"end\":{}}}\n", 100 * nth + 110, 100 * nth + 150)
    };
    operations.iter().enumerate().map(record).collect()
}

#[test]
fn no_option_makes_a_file_valid_by_dropping_all_answers() {
    let file = records(&[
        r#""op":"write","value":5"#,
        r#""op":"cas","old":5,"new":6,"applied":true"#,
        r#""op":"read","got":5"#,
    ]);

    let (status, said) = check(&file, &[]);
    assert!(status == 2 && said.contains("other names for it: result") && !said.contains("=info"), "{said}");
    assert_says(&file, &["--rename", "got=result"], 1, "stale-read");
    assert_says(&file, &["--rename", "got=ignored,no-answer=info"], 3, "no read has an answer");
}

#[test]
fn an_initial_value_that_would_have_vanished_is_not_suggested() {
    let file = records(&[
        r#""op":"txn","value":[["w","a",4]]"#,
        r#""op":"txn","value":[["r","a",null],["r","b",null]],"result":[["r","a",null],["r","b",0]]"#,
    ]);

    let (status, said) = check(&file, &[]);
    assert!(status == 1 && !said.contains("--initial"), "{said}");
    assert_says(&file, &["--initial", "0"], 1, "read nil from key a");
}

/// Two objects, each of which is written and then read. `field` says which one is meant.
fn two_objects(field: impl Fn(&str) -> String, last_read: u32) -> String {
    let operations = [
        format!(r#""op":"write","value":5,{}"#, field("red")),
        format!(r#""op":"write","value":6,{}"#, field("blue")),
        format!(r#""op":"read","result":5,{}"#, field("red")),
        format!(r#""op":"read","result":{last_read},{}"#, field("blue")),
    ];
    records(&Vec::from_iter(operations.iter().map(String::as_str)))
}

#[test]
fn a_violation_must_survive_an_ignored_field_as_the_key() {
    let host = |name: &str| format!(r#""host":"{name}""#);
    assert_says(&two_objects(host, 6), &[], 2, "it reads as valid with --rename host=key");
    assert_says(&two_objects(host, 6), &["--rename", "host=ignored"], 1, "invalid");
    assert_says(&two_objects(host, 5), &[], 1, "invalid");

    let nested = |name: &str| format!(r#""trace":{{"id":7,"to":{{"shard":"{name}"}}}}"#);
    assert_says(&two_objects(nested, 6), &[], 2, "it reads as valid with --rename trace.to.shard=key");
}

#[test]
fn a_field_that_parts_all_reads_from_the_writes_is_no_excuse() {
    let file = records(&[
        r#""op":"write","value":5,"host":"n1""#,
        r#""op":"read","result":null,"host":"n2""#,
        r#""op":"read","result":null,"host":"n2""#,
    ]);
    assert_says(&file, &[], 1, "invalid");
}

#[test]
fn a_violation_must_survive_an_ignored_flag_as_the_outcome() {
    let with_flags = |[first, second, third]: [bool; 3]| {
        records(&[
            &format!(r#""op":"write","value":5,"settled":{first}"#),
            &format!(r#""op":"write","value":6,"settled":{second}"#),
            &format!(r#""op":"read","result":5,"settled":{third}"#),
        ])
    };
    assert_says(&with_flags([true, false, true]), &[], 2, "it reads as valid with --rename settled=success");
    assert_says(&with_flags([false, true, false]), &[], 2, "it reads as valid with --rename settled=unknown");
    assert_says(&with_flags([true, true, true]), &[], 1, "invalid");
}

#[test]
fn a_success_beside_an_error_is_a_question_if_it_matters() {
    let reading = |value: u32| {
        records(&[
            r#""op":"write","value":5,"status":"ok""#,
            r#""op":"write","value":6,"status":"ok","error":"connection reset""#,
            &format!(r#""op":"read","result":{value},"status":"ok""#),
        ])
    };
    assert_says(&reading(5), &[], 2, "contradicts its error `connection reset`");
    assert_says(&reading(5), &["--rename", "connection reset=ok"], 1, "stale-read");
    assert_says(&reading(5), &["--rename", "connection reset=info"], 0, "log: valid");
    assert_says(&reading(6), &[], 0, "log: valid");
}

#[test]
fn the_function_is_found_by_its_values() {
    let file = records(&[
        r#""what":"put","key":"a","value":"one""#,
        r#""what":"delete","key":"a""#,
        r#""what":"get","key":"a","result":"one""#,
    ]);
    assert_says(&file, &[], 1, "log: invalid");
}

#[test]
fn a_field_beside_a_list_of_records_is_tried_too() {
    let list = |key: &str, value: u32| {
        let write = format!(r#"{{"client":{value},"op":"write","value":{value},"start":{value}0,"end":{value}5}}"#);
        let read = format!(r#"{{"client":{value},"op":"read","result":{value},"start":{value}00,"end":{value}05}}"#);
        format!(r#"{{"key":"{key}","ops":[{write},{read}]}}"#)
    };
    let lists = [list("a", 1), list("b", 2)];

    for file in [format!("[{}]", lists.join(",")), lists.join("\n") + "\n"] {
        assert_says(&file, &[], 2, "the field `outer.key` was ignored, but the lists of records differ in it");
        assert_says(&file, &["--rename", "outer.key=key"], 0, "checked as kv");
    }
    assert_says(&format!("[{},{}]", list("a", 1), list("a", 2)), &[], 1, "stale-read");
}

#[test]
fn a_proposal_does_not_settle_a_field_that_may_be_the_key() {
    let (_, proposal) = check(&two_objects(|name| format!(r#""account":"{name}""#), 6), &["--propose"]);
    assert!(proposal.contains("[undecided]\n\"account\" = "), "{proposal}");
}

#[test]
fn a_function_is_found_by_its_values_if_the_first_record_is_a_read() {
    let file =
        records(&[r#""kind":"get","result":null"#, r#""kind":"put","value":1"#, r#""kind":"get","result":null"#]);
    assert_says(&file, &[], 1, "stale-read");
}

#[test]
fn a_proof_does_not_rest_on_a_guessed_result() {
    let file = records(&[
        r#""op":"put","key":"x","value":"a""#,
        r#""op":"cas","key":"x","value":"b","if_value":"a","applied":true,"result":"b""#,
        r#""op":"put","key":"x","value":"c""#,
        r#""op":"get","key":"x","result":"b""#,
    ]);
    assert_says(&file, &[], 1, "client 3 did get");
}

#[test]
fn a_layout_that_no_model_fits_is_refused_with_its_cause() {
    let counters = "{:process 0, :type :invoke, :f :inc, :value 7}\n{:process 0, :type :ok, :f :inc, :value {7 1}}\n";
    assert_says(counters, &[], 2, "expected the number of one counter");

    let rows = records(&[
        r#""op":"transfer","value":{"from":1,"to":2,"amount":5}"#,
        r#""op":"read","result":[{"id":1,"balance":45},{"id":2,"balance":55}]"#,
    ]);
    assert_says(&rows, &[], 2, "expected a map of accounts to whole numbers");
    assert_says("client 1 wrote 3 from 1 to 5\n", &[], 2, "--pattern");
}

#[test]
fn each_of_many_functions_keeps_its_own_rules() {
    let operation = |nth: usize| match nth {
        0 => r#""op":"write","value":5,"status":"ok""#.to_owned(),
        _ => format!(r#""op":"f{nth}","status":"{}""#, ["ok", "fail"][nth % 2]),
    };
    let operations = Vec::from_iter((0..100).chain([0]).map(operation));
    let names = Vec::from_iter((1..100).map(|nth| format!("f{nth}=delete"))).join(",");

    let file = records(&Vec::from_iter(operations.iter().map(String::as_str)));
    let (_, said) = check(&file, &["--rename", &names, "--at-least", "0"]);
    assert!(said.contains("write 51 of 101 ok"), "{said}");
}
