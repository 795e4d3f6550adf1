//! What a mapping may change, and what `check` says about the parts that it left out.

use super::ties::check_rows;
use super::{command, folder, shakedown, text};

const STORE: &str = r#"
schema = "shakedown/mapping/1"
model = "store"
take = { process = "who", f = "f", key = "key", value = "sent", result = "got", start = "at", end = "at" }
"#;

/// A put of 1, and one more operation.
fn after_put(fields: &str) -> String {
    let record = |at: u32, fields: &str| format!("{{\"who\":0,\"key\":\"k\",\"at\":{at},{fields}}}\n");
    record(1, r#""f":"put","sent":1"#) + &record(2, fields)
}

#[test]
fn a_default_replaces_no_recorded_result() {
    for (settings, request, result) in [
        ("defaults.delete.existed = false", r#""f":"delete""#, "true"),
        ("defaults.delete.existed = false\nresults.delete = 'previous'", r#""f":"delete""#, "1"),
        ("defaults.swap.previous = 7", r#""f":"swap","sent":2"#, "1"),
        ("defaults.cas.applied = false", r#""f":"cas","sent":[1,2]"#, "1"),
        ("defaults.cas.applied = false\nresults.cas = 'ok-or-nil'", r#""f":"cas","sent":[1,2]"#, "\"OK\""),
    ] {
        let status = |fields: &str| command(&format!("{STORE}{settings}"), &after_put(fields), &[]).0;
        assert_eq!([status(&format!("{request},\"got\":{result}")), status(request)], [0, 1], "{settings}");
    }
}

#[test]
fn idle_paths_and_rules_are_named_and_skipped_reads_do_not_pass() {
    let history = after_put(r#""f":"get","got":1"#);
    let with_rule =
        |test: &str| command(&format!("{STORE}[[rule]]\nwhen = {{ f = 'get', {test} }}\nskip = true"), &history, &[]);

    let (status, output) = with_rule("gott = { exists = false }");
    assert!(
        status == 3 && output.contains("`gott`, which no record has") && !output.contains("never took"),
        "{output}"
    );
    let (status, output) = with_rule("got = { exists = false }");
    assert!(status == 0 && output.contains("rule 1 of the mapping never") && !output.contains("no record"), "{output}");
}

#[test]
fn proofs_show_the_failed_write_that_was_read() {
    for (model, write, read, [first, failed, answer]) in [
        ("store", "put", "get", ["a", "b", "b"]),
        ("string-kv", "append", "get", ["a", "b", "ab"]),
        ("counter", "add", "read", ["1", "2", "3"]),
        ("set", "add", "read", ["1", "2", "\"[1,2]\""]),
        ("stack", "push", "pop", ["1", "2", "2"]),
    ] {
        let rows = format!("0,{write},k,{first},ok,1,2 0,{write},k,{failed},fail,3,4 1,{read},k,{answer},ok,5,6");
        let (status, output) = check_rows(&rows, &["--model", model]);
        assert!(status == 1 && output.lines().any(|line| line.contains("#2") && line.contains("fail")), "{output}");
    }
}

#[test]
fn the_proof_for_a_store_shows_the_refused_write_that_was_read() {
    let (_, output) = check_rows("0,put,k,a,not-applied,1,2 1,get,k,a,ok,3,4", &["--model", "store"]);
    assert!(output.contains("the put #0 of client 0 would explain #2"), "{output}");
}

#[test]
fn no_hint_ignores_every_answer() {
    let folder = folder();
    std::fs::write(folder.path().join("h"), "client,op,value,zq,start,end\n0,write,5,,1,2\n1,read,,5,3,4\n").unwrap();

    let output = shakedown(folder.path(), &["check", "h"]);
    let message = text(&output.stderr);
    assert!(message.contains("`zq`") && !message.contains("zq=ignored"), "{message}");
}

#[test]
fn transactions_whose_reads_were_all_skipped_do_not_pass() {
    let mapping = r#"
schema = "shakedown/mapping/1"
take = { f = "f", value = "steps", start = "at", end = "at", outcome = "how" }
rule = [{ when = { at = 3 }, skip = true }]
"#;
    let record =
        |at: u32, step: &str| format!("{{\"f\":\"txn\",\"how\":\"ok\",\"at\":{at},\"steps\":[[\"{step}\",0,1]]}}\n");
    let status = |records: &[String]| command(mapping, &records.concat(), &[]).0;

    assert_eq!(status(&[record(1, "w"), record(3, "r")]), 3);
    assert_eq!(status(&[record(1, "w"), record(2, "r"), record(3, "r")]), 0);
    assert_eq!(status(&[record(1, "w"), record(2, "r").replace("ok", "fail"), record(3, "r")]), 3);
}

#[test]
fn a_read_of_a_failed_write_is_within_no_bound_of_staleness() {
    let rows = "0,write,k,1,ok,1,2 0,read,k,1,ok,3,4 0,write,k,7,fail,5,6 0,read,k,7,ok,7,8";
    assert_eq!(check_rows(rows, &["--model", "staleness", "--max-versions", "0"]).0, 3);
}
