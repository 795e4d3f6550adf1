//! Tests of what `shakedown check` shows beside the verdict: faults, nodes, common names and the page.

use std::fs;

use serde_json::{Value as Json, json};

use super::{folder, shakedown, text};

/// Checks a history, and returns the terminal's text and the page.
fn checked(history: &str, options: &[&str]) -> (String, String) {
    let folder = folder();
    fs::write(folder.path().join("h"), history).unwrap();
    let output = shakedown(folder.path(), &[&["check", "--report", "pages", "h"], options].concat());
    (text(&output.stdout).to_owned(), fs::read_to_string(folder.path().join("pages/h.html")).unwrap())
}

const STALE: &str = r#"{"process":0,"type":"invoke","f":"write","value":1,"node":"east","time":1000000000}
{"process":0,"type":"ok","f":"write","value":1,"time":2000000000}
{"process":"nemesis","type":"info","f":"start-partition","value":["west"],"time":3000000000}
{"process":1,"type":"invoke","f":"read","value":null,"node":"east","time":4000000000}
{"process":1,"type":"ok","f":"read","value":null,"node":"west","time":5000000000}
{"process":"nemesis","type":"info","f":"stop-partition","value":null,"time":6000000000}
"#;

#[test]
fn faults_and_nodes_of_a_file_are_shown() {
    let (terminal, page) = checked(STALE, &[]);
    assert!(terminal.contains("no field ignored"), "{terminal}");
    assert!(terminal.contains("meanwhile: partition west, from 3.000 s to 6.000 s"), "{terminal}");
    let nodes: Vec<&str> = terminal.lines().filter_map(|line| Some(line.split_once("  by ")?.1)).collect();
    assert_eq!(nodes, ["east", "west"]);
    assert!(
        page.contains("<title>west 3.000..6.000 s</title>")
            && page.split_whitespace().collect::<String>().contains("<td>west</td>")
    );
    assert!(page.contains(r##"<a href="#t=3.000..6.000">"##) && !page.contains("no effect<"));
}

#[test]
fn the_page_of_a_file_has_no_dead_link_and_names_the_guarantee() {
    let (_, page) = checked(STALE, &["--consistency", "fingerprint"]);
    assert!(page.contains("<title>FAILED: h was checked for linearizable") && !page.contains("for fingerprint"));
    let markup = page.split("<script").next().unwrap();
    for link in markup.split(" href=\"").skip(1).map(|rest| rest.split('"').next().unwrap()) {
        let anchor = link.strip_prefix('#').unwrap_or_else(|| panic!("{link} is not written"));
        // The script follows links such as `#op=3`.
        assert!(anchor.contains('=') || page.contains(&format!(" id=\"{anchor}\"")), "{link}");
    }
}

#[test]
fn write_skew_has_its_common_name() {
    let history = r#"{"process":0,"type":"ok","f":"txn","value":[["r","x",null],["w","y",1]]}
{"process":1,"type":"ok","f":"txn","value":[["r","y",null],["w","x",1]]}
"#;
    let (terminal, page) = checked(history, &["--consistency", "serializable"]);
    assert!(terminal.contains("G2-item, G-update (write skew)"), "{terminal}");
    assert!(page.contains("write skew (G2-item)"));
}

#[test]
fn the_page_of_a_bank_plots_its_total() {
    let read = |balances: &str| {
        let line = |kind, value| format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"read\",\"value\":{value}}}\n");
        line("invoke", "null") + &line("ok", balances)
    };
    let history = [r#"{"a":5,"b":5}"#, r#"{"a":2,"b":5}"#, r#"{"a":2,"b":5}"#].map(read).concat();
    let (_, page) = checked(&history, &["--model", "bank", "--total", "10"]);
    assert!(page.contains("In 2 of 3 reads, the accounts did not hold the expected total, 10."));
    let (_, page) = checked(&history, &["--model", "bank"]);
    assert!(page.contains("In 1 of 3 reads, the accounts did not hold the most common total, 7."));
}

/// A history of calls that follow each other: the client, the function, the key, the argument and the result.
fn in_turn(calls: &[(&str, &str, &str, Json, Json)]) -> String {
    let events = calls.iter().flat_map(|(client, function, key, argument, result)| {
        [("invoke", argument), ("ok", result)]
            .map(|(kind, value)| json!({"process": client, "type": kind, "f": function, "key": key, "value": value}))
    });
    events.map(|event| format!("{event}\n")).collect()
}

/// The texts of all elements whose opening tag begins in this way.
fn texts<'a>(page: &'a str, tag: &str) -> Vec<&'a str> {
    let elements = page.split(tag).skip(1).filter_map(|rest| rest.split_once('>')?.1.split('<').next());
    elements.map(str::trim).collect()
}

#[test]
fn clients_have_the_names_of_the_file() {
    let lock = |client, function| (client, function, "door", Json::Null, Json::Null);
    let history = in_turn(&[lock("payments-worker-7", "acquire"), lock("payments-worker-8", "release")]);

    let (terminal, page) = checked(&history, &["--model", "owner-mutex"]);

    assert!(terminal.contains("payments-worker-7") && page.contains("<bdi>payments-worker-8</bdi>"), "{terminal}");
    for output in [&terminal, page.split("<script").next().unwrap()] {
        assert!(!output.contains("client 0") && !output.contains("client 1"), "{terminal}");
    }
    let lanes = texts(&page, "<text class=\"lane strong\"");
    assert!(lanes.iter().any(|lane| lane.ends_with("-8")), "{lanes:?}");
}

#[test]
fn long_keys_and_values_are_shortened_around_their_differences() {
    let key = "tenants/".repeat(40);
    let padding = "some words ".repeat(100);
    let as_text = |mark: &str| json!(format!("{padding}{mark}{padding}"));
    let as_map = |mark: &str| json!({"after": padding, "mark": mark, "more": padding});

    for (write, read, value) in [("write", "read", &as_map as &dyn Fn(&str) -> Json), ("put", "get", &as_text)] {
        let history = in_turn(&[
            ("a", write, &key, value("OLD"), value("OLD")),
            ("b", write, &key, value("NEW"), value("NEW")),
            ("c", read, &key, Json::Null, value("OLD")),
        ]);

        let (terminal, page) = checked(&history, &[]);

        let sentence = texts(&page, "<p class=\"sentence\"")[0];
        assert!(sentence.contains("OLD") && sentence.len() < 400, "{sentence}");

        let labels = texts(&page, "<text class=\"words\"");
        assert_eq!(labels.iter().take(3).filter(|label| label.contains("OLD")).count(), 2, "{labels:?}");
        assert!(labels[1].contains("NEW"), "{labels:?}");
        assert!(terminal.contains("NEW") && terminal.len() < 2_000, "{terminal}");
    }
}

#[test]
fn a_long_element_of_a_set_is_shortened_around_its_difference() {
    let padding = "a".repeat(60);
    let as_text = |mark: &str| json!(format!("{padding}-{mark}-{padding}"));
    let as_map = |mark: &str| json!({"after": padding, "mark": mark, "more": padding});

    for element in [&as_text as &dyn Fn(&str) -> Json, &as_map] {
        let history = in_turn(&[
            ("a", "add", "k", element("ONE"), element("ONE")),
            ("b", "add", "k", element("TWO"), element("TWO")),
            ("c", "read", "k", Json::Null, json!([element("TWO")])),
        ]);

        let (terminal, page) = checked(&history, &["--model", "set"]);

        let row = terminal.lines().find(|line| line.starts_with("    B #")).unwrap();
        let labels = texts(&page, "<text class=\"words\"");
        assert!(labels[0].contains("ONE"), "{labels:?}");
        for read in [row, labels[1]] {
            assert!(read.contains("read") && read.contains("TWO") && read.contains('…'), "{read}");
        }
    }
}

#[test]
fn the_rows_of_a_proof_keep_their_columns_with_long_and_wide_names() {
    let [east, west] = ["east", "west"].map(|zone| format!("checkout-service-{zone}-7d9f8b6c5d-worker-01"));
    let history = in_turn(&[
        (&east, "write", "k", json!("a-first-longer-value"), json!("a-first-longer-value")),
        (&west, "write", "k", json!(2), json!(2)),
        ("東京", "read", "k", Json::Null, json!("a-first-longer-value")),
    ]);

    let (terminal, _) = checked(&history, &[]);

    let rows =
        ["    A #", "    B #", "    C #"].map(|start| terminal.lines().find(|line| line.starts_with(start)).unwrap());
    let columns = rows.map(|row| row.replace("東京", "wide").split_once(" event ").unwrap().0.chars().count());
    assert_eq!(columns, [columns[0]; 3], "{terminal}");
    assert!(rows[0].contains("east") && rows[1].contains("west") && columns[0] < 70, "{terminal}");
}

const LOCKS: &str = r#"{"time":1.0,"event":"acquired","holder":"east","token":7}
{"time":1.5,"event":"write","holder":"east","token":7}
{"time":2.0,"event":"released","holder":"east","token":7}
{"time":3.0,"event":"acquired","holder":"west","token":8}
{"time":3.5,"event":"write","holder":"west","token":8}
{"time":4.0,"event":"write","holder":"east","token":7}
"#;

#[test]
fn the_page_of_a_log_of_locks_draws_the_proof_beside_the_holds() {
    let (terminal, page) = checked(LOCKS, &["--model", "locks"]);

    assert!(terminal.contains("report   pages/h.html"), "{terminal}");
    assert!(page.contains("<title>FAILED: h was checked for fenced"));
    for bar in ["#1 east hold 7 0.000..1.000", "#4 west acquire 8", "#5 west access 8", "#6 east access 7 3.000..3.000"]
    {
        assert!(page.contains(&format!("<title>{bar}")), "{bar}");
    }
    assert!(page.contains("one-holder was not judged") && !page.contains("data-latency"));

    let (_, page) = checked(LOCKS, &["--model", "locks", "--consistency", "tokens-grow"]);
    assert!(page.contains("h was checked for tokens-grow; it held"));
}

#[test]
fn a_log_of_locks_is_recognised_without_its_model() {
    let folder = folder();
    fs::write(folder.path().join("h"), LOCKS).unwrap();

    let output = shakedown(folder.path(), &["check", "h"]);

    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("--model locks"), "{}", text(&output.stderr));
}

#[test]
fn the_proof_of_two_holders_has_the_renewal_that_kept_the_lease() {
    let log = "time_ms,event,holder,ttl\n0,acquired,a,10s\n4000,renewed,a,\n12000,acquired,b,10s\n13000,released,a,\n";

    let (terminal, _) = checked(log, &["--model", "locks"]);

    assert!(terminal.contains("line 3      4.000 s  a renewed its lease"), "{terminal}");
}

#[test]
fn a_late_access_is_drawn_beside_the_hold_of_its_token() {
    let log = "time_ms,event,holder,token\n0,acquired,a,1\n10,released,a,1\n20,acquired,b,2\n30,write,b,2\n\
               40,released,b,2\n50,acquired,a,3\n60,write,a,1\n70,released,a,3\n";

    let (_, page) = checked(log, &["--model", "locks"]);

    let proof = page.split("</svg>").find(|picture| picture.contains("access 1")).unwrap();
    assert!(proof.contains("a hold 1 ") && !proof.contains("a hold 3 "), "{proof}");
}

#[test]
fn long_lists_are_shown_where_they_differ() {
    let transaction = |steps: Json| {
        let event = |kind| json!({"process": 0, "type": kind, "f": "txn", "value": steps}).to_string() + "\n";
        event("invoke") + &event("ok")
    };
    let elements = Vec::from_iter(0..40);
    let mut swapped = elements.clone();
    swapped.swap(20, 21);
    let appends = elements.iter().map(|element| json!(["append", "x", element])).collect();
    let history = [appends, json!([["r", "x", elements]]), json!([["r", "x", swapped]])].map(transaction).concat();

    let (_, page) = checked(&history, &[]);

    assert!(page.contains("18 19 21 …]") && page.contains("18 19 20 …]"));
}

#[test]
fn the_page_has_the_hints_of_the_terminal() {
    let history = STALE.replace(r#""ok","f":"read","value":null"#, r#""ok","f":"read","value":1"#)
        + r#"{"process":0,"type":"invoke","f":"write","value":2,"time":7000000000}
{"process":0,"type":"ok","f":"write","value":2,"time":8000000000}"#;

    let (terminal, page) = checked(&history, &[]);

    let hint = "no read follows 1 acknowledged write";
    assert!(terminal.contains(hint) && page.contains(hint), "{terminal}");
}
