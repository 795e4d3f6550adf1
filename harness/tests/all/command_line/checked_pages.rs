//! Tests of what `shakedown check` shows beside the verdict: faults, nodes, common names and the page.

use std::fs;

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
