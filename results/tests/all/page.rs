//! Tests of the content, size and safety of the pages.

use std::collections::BTreeMap;
use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::DeflateDecoder;

use crate::fixtures;

use crate::fixtures::Fixture;
use serde_json::Value as Json;
use shakedown_results::page::index::{Again, render_campaign};
use shakedown_results::{ExplanationRecord, MixedVersions, VerdictWord};

/// Returns everything above the timeline.
fn first_screen(html: &str) -> &str {
    let from = html.find("<main>").unwrap();
    let to = html.find("id=\"timeline\" aria").unwrap();
    &html[from..to]
}

fn payload(html: &str) -> Json {
    serde_json::from_str(&unpacked(html, "payload")).unwrap()
}

/// Returns compressed data embedded in a page.
fn unpacked(html: &str, id: &str) -> String {
    let opening = format!("<script type=\"application/octet-stream\" id=\"{id}\">");
    let from = html.find(&opening).unwrap() + opening.len();
    let to = from + html[from..].find("</script>").unwrap();
    let deflated = STANDARD.decode(&html[from..to]).unwrap();
    let mut text = String::new();
    DeflateDecoder::new(&*deflated).read_to_string(&mut text).unwrap();
    text
}

fn all() -> Vec<(&'static str, Fixture)> {
    vec![
        ("valid", fixtures::valid()),
        ("invalid", fixtures::invalid()),
        ("unknown", fixtures::unknown()),
        ("panic", fixtures::panicked()),
        ("empty", fixtures::empty()),
        ("hostile", fixtures::hostile()),
    ]
}

#[test]
fn the_timeline_and_the_picture_give_each_client_the_same_label() {
    let html = fixtures::named().html();

    let labels = &payload(&html)["short_names"];

    for (process, zone) in [("101", "1a"), ("102", "1b"), ("103", "1c")] {
        let label = labels[process].as_str().unwrap();
        assert!(label.contains(zone) && first_screen(&html).contains(label), "{label}");
    }
}

#[test]
fn a_failure_during_a_rollout_shows_the_version_of_each_node() {
    let mut failure = fixtures::invalid();
    assert!(!failure.html().contains("band newer"));
    failure.trace.insert(0, fixtures::line(0, "n1", "installed", serde_json::json!({"version": 2})));
    let versions = [("n1", 2), ("n2", 1)].map(|(node, version)| (node.to_owned(), version)).into();
    failure.record.mixed_versions = Some(MixedVersions { versions, from: 0, until: None });
    let html = failure.html();
    assert!(
        first_screen(&html).contains("At the failure, nodes ran different versions: 2 on n1, 1 on n2, from 0.000 s.")
    );
    assert!(html.contains("band newer") && html.contains("version 2"));
}

#[test]
fn the_first_screen_of_a_failure_names_the_cause() {
    let html = fixtures::invalid().markup();
    let screen = first_screen(&html);
    assert!(
        html.contains(
            "<title>FAILED: raft-kv in mode leader-local promises linearizable; it is not (stale read)</title>"
        )
    );
    for seen in [
        "n1 answered as leader of term 2, although n2 had replaced it at 0.809 s",
        "although client 102 had completed writing 5 over it at 0.902 s",
        "<b class=\"letter\">A</b>",
        "<b class=\"letter\">C</b>",
        "write 7=5",
        "0.871..0.902",
        "n2, leader of term 3",
        "by n1, leader of term 2",
        "n1 | n2 n3",
        "0.640..1.400 s",
        "n1 -300 ms",
        "leader, term 2",
        "leader, term 3",
        "After A and B the value is 5, and C read 4.",
        "= 4</text>",
        "4 must have been present from 0.622 s to 1.201 s",
        "= 5</text>",
        "<b class=\"letter refused\">C</b> <span class=\"then\">can't be next:</span> <bdi>the value is 5, but it read 4</bdi>",
        "shakedown replay results/runs/raft-kv-leader-local-kv-4711",
        "8c1f0e5b77a9d2c4",
        "4711",
        "sequential, monotonic-reads",
        ", which is not among the listed guarantees",
    ] {
        assert!(screen.contains(seen), "{seen} is missing");
    }
    assert!(!screen.contains("5 % of all messages"), "a fault that was over or had not begun is not active");
    assert!(!screen.contains("<script"), "the first screen needs no script");
    assert!(screen.contains("<svg"));
}

#[test]
fn the_first_screen_of_a_pass_shows_what_was_tested() {
    let html = fixtures::valid().html();
    let screen = first_screen(&html);
    for seen in [
        "<b class=\"word\">PASSED:</b> raft-kv in mode log promises linearizable; it held",
        "Faults: planned, started, effective",
        "dropped 812, elections 1",
        "18,211 sent, 17,020 delivered, 1,191 lost",
        "Concurrent pairs: ",
        "3 others not reached in this run",
    ] {
        assert!(screen.contains(seen), "{seen} is missing");
    }
    let never = screen.find("a snapshot is installed").unwrap();
    let reached = screen.find("a leader is elected while another still believes").unwrap();
    assert!(reached < never, "what was tested comes first");
    assert!(html.contains("never began"));
}

#[test]
fn an_undecided_run_shows_the_exhausted_budget() {
    let html = fixtures::unknown().html();
    assert!(html.contains("UNDECIDED: raft-kv in mode log promises linearizable; undecided"));
    assert!(first_screen(&html).contains("212 of 340 operations placed; raise --budget"));
}

#[test]
fn a_panic_is_shown_with_its_time_faults_and_trace() {
    let html = fixtures::panicked().html();
    let screen = first_screen(&html);
    for seen in [
        "raft-kv in mode log: a node panicked",
        "index 41 is out of range (log.rs:88)",
        "Faults around 2.107 s",
        "truncate-below-commit (planted)",
        "class=\"moment\"",
    ] {
        assert!(screen.contains(seen), "{seen} is missing");
    }
    assert!(!screen.contains("Operations that prove the anomaly"));
    assert_eq!(payload(&html)["moment"], 2_107);
}

#[test]
fn an_empty_run_says_that_nothing_was_tested() {
    let html = fixtures::empty().html();
    assert!(html.contains("There were no operations, so nothing was tested."));
    assert!(html.contains("No faults were planned, so this run shows little."));
    assert!(html.contains("The trace is empty."));
    assert_eq!(payload(&html)["start"], Json::Array(Vec::new()));
}

#[test]
fn untrusted_text_is_escaped() {
    let html = fixtures::hostile().html();
    assert_eq!(html.matches("<script").count(), 3, "the payload, the trace and our own script, and nothing else");
    assert_eq!(html.matches("</script").count(), 3);
    assert_eq!(html.matches("</title>").count(), html.matches("<title>").count());
    assert!(!html.contains("<read"));
    assert!(!html.contains("style=\""), "inline styles do not pass the policy");
    for unseen in ['\0', '\u{1b}', '\u{202e}', '\u{2028}'] {
        assert!(!html.contains(unseen), "{unseen:?} stands on the page");
    }
    assert!(unpacked(&html, "payload").contains("(10,000 characters in all)"));
    assert!(html.contains("not in the history: #999"));
}

#[test]
fn pages_do_not_use_the_network() {
    for (name, fixture) in all() {
        let html = fixture.html();
        assert!(!html.contains("http://") && !html.contains("https://"), "{name} refers to the network");
        for reference in ["src=", "@import", "<link", "url(http", "url(//", "fetch("] {
            assert!(!html.contains(reference), "{name} has {reference}");
        }
        assert!(html.contains("content=\"default-src &#39;none&#39;; style-src &#39;sha256-"), "{name} has no policy");
    }
}

#[test]
fn the_same_run_gives_the_same_bytes() {
    for (name, fixture) in all() {
        let html = fixture.html();
        assert_eq!(html, fixture.html(), "{name}");
        let elsewhere = Fixture {
            record: shakedown_results::RunRecord {
                seconds: 77.25,
                directory: Some("/somewhere/else".to_owned()),
                ..fixture.record.clone()
            },
            ..fixture
        };
        assert_eq!(html, elsewhere.html(), "{name} tells of the machine");
    }
}

#[test]
fn the_timeline_data_matches_the_history() {
    let fixture = fixtures::invalid();
    let columns = payload(&fixture.html());
    let column = |name: &str| -> Vec<i64> {
        columns[name].as_array().unwrap().iter().map(|number| number.as_i64().unwrap()).collect()
    };
    let (starts, indices, lengths) = (column("start"), column("index"), column("length"));
    assert_eq!(columns["unit"], 1_000_000);
    assert_eq!(starts.len(), fixture.history.len());
    let (mut start, mut index) = (0, 0);
    for (row, operation) in fixture.history.operations().enumerate() {
        start += starts[row];
        index += indices[row];
        assert_eq!(start as u64 * 1_000_000, operation.invoked_at().unwrap());
        assert_eq!(index as u64, operation.index());
        let completed = operation.completed_at().map_or(-1, |at| at as i64 / 1_000_000 - start);
        assert_eq!(lengths[row], completed);
    }
    let witness: Vec<u64> = columns["witnesses"][0]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| indices[..=row.as_u64().unwrap() as usize].iter().sum::<i64>() as u64)
        .collect();
    assert_eq!(witness, fixture.record.anomalies[0].operations);
}

#[test]
fn a_client_with_a_new_process_number_keeps_its_lane() {
    let columns = payload(&fixtures::valid().html());
    let lanes = columns["lanes"].as_array().unwrap();
    assert_eq!(lanes.len(), 6);
    for (client, lane) in lanes.iter().enumerate() {
        for process in lane.as_array().unwrap() {
            assert_eq!(process.as_u64().unwrap() % 6, client as u64);
        }
    }
}

#[test]
fn a_failure_without_a_replay_lists_its_messages() {
    let html = fixtures::invalid().html();
    assert!(unpacked(&html, "steps").contains("did not arrive"));
}

#[test]
fn the_whole_trace_is_searchable_and_keys_are_linked() {
    let fixture = fixtures::invalid();
    let html = fixture.markup();
    assert_eq!(unpacked(&html, "lines").lines().count(), fixture.trace.len());
    let witness = html.find("<a href=\"#key=7\"><bdi>7</bdi></a></th><td>A B C</td>").unwrap();
    assert!(witness < html.find("<a href=\"#key=0\">").unwrap(), "the key of the witness comes first");
}

#[test]
fn the_values_of_the_witness_key_mark_the_impossible_read() {
    let columns = payload(&fixtures::invalid().html());
    let key = &columns["states"][0];
    let witness = &columns["witnesses"][0];
    let illegal = |place: &Json| key["row"][place.as_u64().unwrap() as usize].clone();
    let illegal: Vec<Json> = key["illegal"].as_array().unwrap().iter().map(illegal).collect();
    assert!(illegal.iter().any(|row| witness.as_array().unwrap().contains(row)), "{illegal:?} {witness:?}");
    assert_eq!(payload(&fixtures::large().html())["states"], Json::Array(Vec::new()), "too long to examine");
}

/// Each host increments its own entry by one, and a received clock never exceeds the receiver's.
#[test]
fn vector_clocks_increase_by_one() {
    let Fixture { record, history, trace, messages, .. } = fixtures::invalid();
    let log = shakedown_results::export::shiviz::log(&record, &history, &trace, &messages);
    let mut lines = log.lines();
    assert_eq!(lines.next(), Some(r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})"));
    assert_eq!(lines.next(), Some(""));
    let mut clocks: BTreeMap<String, BTreeMap<String, u64>> = BTreeMap::new();
    let mut events = 0;
    while let Some(event) = lines.next() {
        let (host, clock) = lines.next().unwrap().split_once(' ').unwrap();
        let clock: BTreeMap<String, u64> = serde_json::from_str(clock).unwrap();
        let before = clocks.entry(host.to_owned()).or_default();
        assert_eq!(clock[host], before.get(host).copied().unwrap_or(0) + 1, "{event}");
        assert!(before.iter().all(|(other, count)| clock[other] >= *count), "{event}");
        *before = clock;
        events += 1;
    }
    assert_eq!(events, 400);
    assert!(clocks["n2"]["n3"] > 1);
}

#[test]
fn omitted_content_is_mentioned_with_its_file() {
    let html = fixtures::invalid().markup();
    assert!(html.contains("trace.jsonl contains all 1,647 lines."));
    assert!(html.contains("Omitted here: the 200 planned operations of the clients; plan.json contains them."));
    assert!(html.contains("<tr class=\"m\"><td><b class=\"letter\">C</b> 1.203"), "the log is that around the witness");
}

#[test]
fn three_thousand_operations_make_a_small_page() {
    let mut fixture = fixtures::valid();
    let (history, _) = fixtures::history(&fixtures::clients(6, 8_400, 640..1_400, 12));
    assert!((3_000..4_000).contains(&history.len()), "{}", history.len());
    fixture.history = history;
    let html = fixture.html();
    assert!(html.len() < 330_000, "{} bytes", html.len());
}

#[test]
fn the_index_lists_failures_first_and_links_stored_runs() {
    let mut records = [fixtures::valid().record, fixtures::unknown().record, fixtures::invalid().record];
    records[2].directory = Some("kept".to_owned());
    let html = fixtures::index_page(&records, &Again::default());
    assert!(html.contains("Failed: 1 of 3 runs, and 1 undecided"));
    let order = ["✗ failed", "? undecided", "✓ passed"].map(|word| html.find(word).unwrap());
    assert!(order.is_sorted());
    assert!(html.contains("href=\"./raft-kv-leader-local-kv-4711/report.html\""));
    assert!(!html.contains(&format!("href=\"./{}", records[0].run)), "a run that was not kept has no page");
    let never = html.find("a snapshot is installed").unwrap();
    let reached = html.find("a request is retried").unwrap();
    assert!(never < reached);
    assert!(html.contains("<td class=\"right\">123</td>"), "reach is summed over the runs");
    assert_eq!(html, fixtures::index_page(&records, &Again::default()));
}

#[test]
fn the_index_lists_runs_of_earlier_campaigns_without_counting_them() {
    let (now, earlier) = (fixtures::valid().record, fixtures::invalid().record);
    let html = render_campaign(
        &[now].into_iter().collect(),
        &[],
        &[earlier],
        &Again::default(),
        &Default::default(),
        &Default::default(),
    );
    assert!(html.contains("Passed: every guarantee held in 1 run"));
    assert!(html.contains("The table ends with 1 run of earlier campaigns"));
    assert!(html.contains("(earlier campaign)"));
    assert!(html.contains("shakedown replay raft-kv-leader-local-kv-4711\""), "the filter finds the command");
}

#[test]
fn the_index_handles_no_runs_and_escapes_text() {
    assert!(fixtures::index_page(&[], &Again::default()).contains("No runs"));
    let mut record = fixtures::hostile().record;
    record.directory = Some("kept".to_owned());
    let again = Again { command: "shakedown run </script>".to_owned(), options: String::new() };
    let html = fixtures::index_page(&[record], &again);
    assert_eq!(html.matches("<script").count(), 1);
    assert!(html.contains("href=\"./%3C%2Fscript%3E"));
    assert!(!html.contains("http:") && !html.contains("https:"));
}

/// An overload shows in the rates of many requests, so the first screen has curves instead of operations.
#[test]
fn a_service_that_stays_overloaded_says_so_first() {
    let Fixture { mut record, history, trace, messages, plan } = fixtures::invalid();
    record.figures.insert("goodput-before".to_owned(), 500);
    let overload = &mut record.anomalies[0];
    (overload.name, overload.breaks) = ("metastable-failure".to_owned(), "recovers".to_owned());
    overload.sentence = "goodput averaged 2 % of the 500 requests/s".to_owned();
    overload.explanation = ExplanationRecord::default();
    let claimed = Fixture { record, history, trace, messages, plan };
    let page = claimed.markup();
    let first = first_screen(&page);
    assert!(
        first.contains("<bdi>Metastable failure</bdi></h1><p class=\"symptom\"><bdi>goodput averaged 2 % of"),
        "{first}"
    );
    assert!(first.contains("The service under load") && first.contains("answers/s"), "{first}");

    let mut allowed = claimed;
    allowed.record.verdict = VerdictWord::Valid;
    allowed.record.cause = None;
    allowed.record.anomalies.truncate(1);
    allowed.record.anomalies[0].claimed = false;
    let campaign = fixtures::index_page(std::slice::from_ref(&allowed.record), &Again::default());
    assert!(campaign.contains("<title>Passed: "), "{campaign}");
    assert!(campaign.contains("<p class=\"note\">Allowed by design: lasting overload in "), "{campaign}");
    let page = allowed.markup();
    let first = first_screen(&page);
    assert!(
        first.contains("stayed overloaded after the fault had ended, a metastable failure; it promises only"),
        "{first}"
    );
    assert!(first.contains("The service under load"), "{first}");
}

/// A vote that a node forgot has done no harm yet.
#[test]
fn an_invariant_that_protects_a_claim_is_no_lost_write() {
    let mut fixture = fixtures::panicked();
    let anomaly = &mut fixture.record.anomalies[0];
    (anomaly.name, anomaly.breaks) = ("persistent-state".to_owned(), "writes-kept".to_owned());
    anomaly.sentence = "n3 forgot its vote".to_owned();
    fixture.record.claims = vec![fixtures::claim("writes-kept", VerdictWord::Invalid)];
    let page = fixture.markup();
    let first = first_screen(&page);
    assert!(
        first.contains("violates its invariant “persistent state”") && first.contains("n3 forgot its vote"),
        "{first}"
    );
    assert!(first.contains("✗ at risk") && !first.contains("✗ broken"), "{first}");
    assert!(first.contains("href=\"plan.json\""));
    let narrow = first.split("class=\"picture narrow\"").nth(1).unwrap();
    assert!(
        narrow.starts_with(" data-axis=") && narrow.contains("width=\"350.0\""),
        "phones have a chart of their own"
    );
}

#[test]
fn only_regions_that_the_user_named_are_listed() {
    let is_listed = |names: &[&str]| {
        let regions: Vec<Json> = names.iter().map(|name| serde_json::json!({"name": name, "nodes": []})).collect();
        let plan = serde_json::json!({"deployment": {"regions": regions}});
        Fixture { plan, ..fixtures::valid() }.html().contains(&format!("{} (only clients)", names[0]))
    };
    assert!(is_listed(&["eu", "us"]) && !is_listed(&["all"]) && !is_listed(&["majority", "minority"]));
}
