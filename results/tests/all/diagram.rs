//! The message diagram of a failure.

use serde_json::{Value as Json, json};
use shakedown_results::explain::cause::Cause;
use shakedown_results::explain::diagram::Diagram;
use shakedown_results::explain::explanation::Explanation;
use shakedown_results::record::traffic::{DiskSync, Label, Message, Origin, Subject, Traffic};

use crate::fixtures::{self, Fixture, line};

pub const MS: u64 = 1_000_000;

/// A message that takes 2 ms.
pub fn message(sent: u64, from: &str, to: &str, kind: &str, detail: &str) -> Message {
    Message {
        from: from.to_owned(),
        to: to.to_owned(),
        sent: sent * MS,
        arrived: Some((sent + 2) * MS),
        label: Label { kind: kind.to_owned(), detail: detail.to_owned(), whole: String::new() },
        ..Message::default()
    }
}

pub fn lost(message: Message) -> Message {
    Message { arrived: None, ..message }
}

pub fn traffic(mut messages: Vec<Message>) -> Traffic {
    messages.sort_by_key(|message| message.sent);
    Traffic { messages, ..Traffic::default() }
}

/// n2 panics at 2.107 s. The run has no faults and no events.
pub fn panic() -> Fixture {
    let mut fixture = fixtures::panicked();
    fixture.record.applied_faults.clear();
    fixture.trace.clear();
    fixture
}

pub fn diagram(fixture: &Fixture, traffic: &Traffic) -> Diagram {
    let cause = Cause { trigger: Some(line(2_107, "n2", "stopped", json!({}))), ..Cause::default() };
    Diagram::new(&fixture.record, &fixture.history, &fixture.trace, traffic, &Explanation::new(cause)).unwrap()
}

/// Returns the lines with single spaces.
fn lines(diagram: &Diagram) -> Vec<String> {
    diagram.lines().iter().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn a_passing_run_has_no_diagram() {
    let Fixture { record, history, trace, .. } = fixtures::valid();
    assert_eq!(Diagram::new(&record, &history, &trace, &Traffic::default(), &Explanation::default()), None);
}

#[test]
fn the_causal_past_excludes_concurrent_messages() {
    let mut fixture = panic();
    fixture.trace = vec![line(2_009, "n1", "before", json!({})), line(2_011, "n1", "after", json!({}))];
    let traffic = traffic(vec![
        message(2_000, "n3", "n1", "Indirect", ""),
        message(2_009, "n3", "n1", "TooLateForTheChain", ""),
        message(2_010, "n1", "n2", "Direct", ""),
        message(2_020, "n2", "n3", "Unanswered", ""),
        lost(message(2_030, "n3", "n2", "Missed", "")),
        lost(message(2_040, "n3", "n1", "Elsewhere", "")),
        message(2_106, "n1", "n2", "InFlight", ""),
    ]);
    let expected = [
        "2.000 s n3 -> n1 Indirect",
        "2.009 s n1 before",
        "2.010 s n1 -> n2 Direct",
        "2.020 s n2 -> n3 Unanswered",
        "2.030 s n3 -x n2 Missed (lost)",
        "2.107 s n2 FAILED: panic",
        "not shown: 3 messages, 1 event",
    ];
    assert_eq!(lines(&diagram(&fixture, &traffic)), expected);
}

#[test]
fn the_wrong_read_is_shown_with_the_write_that_it_missed() {
    let mut fixture = fixtures::invalid();
    fixture.record.applied_faults.truncate(1);
    fixture.trace.retain(|line| line.time < 200 * MS && line.fields.get("role") == Some(&json!("leader")));
    let [_, write, read] = fixture.record.anomalies[0].operations[..] else { panic!("the proof has three operations") };
    let of = |operation, message| Message { operation: Some(operation), ..message };
    let traffic = traffic(vec![
        of(write, message(871, "clients", "n2", "PUT", "/7")),
        of(write, lost(message(873, "n2", "n1", "Copy", "7=5"))),
        of(write, message(873, "n2", "n3", "Copy", "7=5")),
        of(write, message(900, "n2", "clients", "204", "")),
        message(950, "n3", "n2", "Unrelated", ""),
        of(read, Message { arrived: Some(1_202 * MS), ..message(1_201, "clients", "n1", "GET", "/7") }),
        of(read, message(1_202, "n1", "clients", "200", "4")),
    ]);
    let expected = [
        "0.196 s n1 became leader of term 2",
        "0.594 s client 101 A write 7=4",
        "0.622 s client 101 A ok: write 7=4",
        "0.640 s fault partition n1 | n2 n3 (until 1.400)",
        "0.871 s client 102 -> n2 B write 7=5",
        "0.873 s n2 -> n3, -x n1 Copy 7=5",
        "0.902 s n2 -> client 102 B ok: write 7=5",
        "1.201 s client 103 -> n1 C read 7",
        "1.204 s n1 -> client 103 C WRONG ok: read 7=4",
        "not shown: 1 message",
    ];
    assert_eq!(lines(&diagram(&fixture, &traffic)), expected);
}

#[test]
fn the_attempts_to_send_a_value_are_not_folded_with_other_values() {
    let others = (0..40).map(|nth| lost(message(880 + 5 * nth, "n2", "n1", "Copy", "value=0")));
    let attempts = [873, 973, 1_073].map(|at| lost(message(at, "n2", "n1", "Copy", "value=5")));
    let arrived = message(872, "n2", "n3", "Copy", "value=5");
    // This field also holds numbers that no client has written.
    let terms = ["term=5", "term=987654"].map(|term| message(990, "n2", "n1", "Ping", term));

    let mut fixture = fixtures::invalid();
    // The other clients of this run write the same values.
    let proof = &fixture.record.anomalies[0].operations;
    fixture.history = fixture.history.restricted_to(|id| proof.contains(&fixture.history.operation(id).index()));
    let diagram = diagram(&fixture, &traffic(others.chain(attempts).chain([arrived]).chain(terms).collect()));
    let rows = json!(diagram)["rows"].take();
    let followed = rows.as_array().unwrap().iter().filter(|row| row["values"] == json!(["5"]));
    assert_eq!(followed.map(|row| &row["count"]).collect::<Vec<_>>(), [1, 3]);
}

#[test]
fn equal_lost_messages_share_a_row() {
    let missing = (0..5).map(|beat| lost(message(900 + 10 * beat, "n1", "n2", "Ping", "term=2")));
    let expected = ["0.900 s n1 -x n2 Ping term=2 (lost, ×5 until 0.940)", "2.107 s n2 FAILED: panic"];
    assert_eq!(lines(&diagram(&panic(), &traffic(missing.collect()))), expected);
}

#[test]
fn rows_of_one_millisecond_stand_in_their_true_order() {
    let mut fixture = panic();
    fixture.trace = vec![line(900, "n2", "voted", json!({}))];
    for (order, first) in [(1, "0.900 s n1 -> n2 Ping"), (3, "0.900 s n2 voted")] {
        let origin =
            Origin { node: "n2".to_owned(), at: 900 * MS, order: 2, subject: Subject::Event("voted"), source: None };
        let messages = vec![Message { order: Some(order), ..message(900, "n1", "n2", "Ping", "") }];
        assert_eq!(lines(&diagram(&fixture, &Traffic { origins: vec![origin], ..traffic(messages) }))[0], first);
    }
}

#[test]
fn late_messages_unfinished_syncs_and_log_lines_are_shown() {
    let late = Message { arrived: Some(900 * MS), is_late: true, ..message(100, "n1", "n2", "Vote", "") };
    let sync = DiskSync { node: "n2".to_owned(), began: 950 * MS, file: Some("wal".to_owned()), ..DiskSync::default() };
    let log = line(500, "n2", "log", json!({"message": "sold seat 7", "level": "INFO"}));
    let traffic = Traffic { messages: vec![late], syncs: vec![sync], logs: vec![log], ..Traffic::default() };
    let expected = [
        "0.500 s n2 log: sold seat 7",
        "0.900 s n1 ~> n2 Vote (late, sent 0.100)",
        "0.950 s n2 began to sync wal, and never finished",
        "2.107 s n2 FAILED: panic",
    ];
    assert_eq!(lines(&diagram(&panic(), &traffic)), expected);
}

#[test]
#[ignore = "long"]
fn a_long_run_fits_twelve_lines_and_counts_the_rest() {
    let detail = "界".repeat(50);
    // Every 10 ms, n1 and n2 answer each other. The other messages have nothing to do with the failure.
    let distinct = |n: usize| {
        let (from, to) = match n % 2_000 {
            0 => ("n2", "n1"),
            1_000 => ("n1", "n2"),
            _ => ("n3", "n4"),
        };
        message(n as u64 / 100, from, to, &format!("Kind{n}"), &detail)
    };
    let diagram = diagram(&panic(), &traffic((0..200_000).map(distinct).collect()));
    let lines = diagram.lines();
    assert_eq!(lines.len(), 12);
    assert!(lines.iter().all(|line| line.chars().count() + line.matches('界').count() <= 78), "{lines:#?}");
    assert_eq!(lines[11], "not shown: 199,990 messages");
    let html = diagram.html();
    assert!(html.contains("Not shown above: 199,981 messages") && html.contains("Still not shown: 199,851 messages"));
}

#[test]
fn the_text_of_a_service_stays_text() {
    let attack = "</text><script>alert(1)</script>\u{1b}[2J\"";
    let diagram = diagram(&panic(), &traffic(vec![message(100, attack, "n2", attack, attack)]));
    let html = diagram.html();
    assert!(html.contains("alert(1)") && !html.contains("<script") && !html.contains('\u{1b}'), "{html}");
    assert!(!html.contains("style="), "the page's policy forbids style attributes");
    assert!(!diagram.lines().concat().contains('\u{1b}'));
}

/// Replaces all numbers, and all texts that are not names of variants.
pub fn damage(value: &mut Json, number: u64, text: &str) {
    match value {
        Json::Number(_) => *value = json!(number),
        Json::String(_) => *value = json!(text),
        Json::Array(values) => values.iter_mut().for_each(|value| damage(value, number, text)),
        Json::Object(fields) => {
            let free = fields
                .iter_mut()
                .filter(|(name, _)| !["kind", "delivery", "condition", "verdict"].contains(&name.as_str()));
            free.for_each(|(_, value)| damage(value, number, text));
        }
        Json::Null | Json::Bool(_) => {}
    }
}

#[test]
fn an_edited_file_is_drawn_safely() {
    let traffic = traffic(vec![message(700, "n1", "n2", "Ping", ""), lost(message(710, "n2", "n1", "Pong", ""))]);
    let original = diagram(&fixtures::panicked(), &traffic);
    let stored = serde_json::to_value(&original).unwrap();
    assert_eq!(serde_json::from_value::<Diagram>(stored.clone()).unwrap(), original);
    for (number, text, has_lanes) in [(0, "", true), (u64::MAX, "<img>\n\u{1b}", true), (7, "<img>", false)] {
        let mut edited = stored.clone();
        damage(&mut edited, number, &text.repeat(200));
        if !has_lanes {
            edited["lanes"] = json!([]);
        }
        let edited: Diagram = serde_json::from_value(edited).unwrap();
        assert!(!edited.html().contains("<img") && !edited.html().contains('\u{1b}'));
        let is_plain = |line: &String| line.chars().count() <= 78 && !line.contains(char::is_control);
        assert!(edited.lines().len() <= 5 * 12 && edited.lines().iter().all(is_plain));
    }
}
