//! The moments of a failure, in the terminal and on the first screen.

use serde_json::json;
use shakedown_results::explain::diagram::{Diagram, Listing};
use shakedown_results::explain::explanation::Explanation;
use shakedown_results::record::traffic::{FileChange, Message, Part, SessionStep, Traffic};
use shakedown_results::terminal::{self, Depth};

use crate::diagram::{MS, damage, diagram, lost, message, panic, traffic};
use crate::fixtures::{self, Fixture, line};

fn finding(fixture: &Fixture, diagram: Option<Diagram>, depth: Depth) -> String {
    let Fixture { record, history, trace, .. } = fixture;
    let explanation = Explanation { diagram, ..Explanation::for_run(record, history, trace).unwrap() };
    let text = terminal::finding(record, Some((history, trace)), Some(&explanation), depth, "shakedown");
    anstream::adapter::strip_str(&text).to_string()
}

/// The sentences of the moments, as they are stored.
fn moments(diagram: &Diagram) -> Vec<String> {
    let all = json!(diagram)["outline"]["moments"].take();
    all.as_array().unwrap().iter().map(|moment| moment["text"].as_str().unwrap().to_owned()).collect()
}

fn log(at: u64, node: &str, text: &str) -> shakedown_results::TraceLine {
    line(at, node, "log", json!({"message": text}))
}

fn write(at: u64, words: &str) -> FileChange {
    FileChange { node: "n2".to_owned(), at: at * MS, action: "wrote", words: words.to_owned(), ..Default::default() }
}

#[test]
fn a_run_that_was_stored_without_moments_gets_those_of_its_files() {
    let fixture = fixtures::invalid();
    let mut stored = json!(diagram(&fixture, &Traffic::default()));
    stored.as_object_mut().unwrap().remove("outline").unwrap();

    for diagram in [None, Some(serde_json::from_value(stored).unwrap())] {
        let text = finding(&fixture, diagram, Depth::Moments);
        assert!(text.contains("a partition cut off n1 from n2 n3, until 1.400 s"), "{text}");
        assert!(text.contains("n1 answered client 103: key 7 is 4"), "{text}");
    }
    assert!(fixture.html().contains("<bdi>n2 became leader of term 3</bdi>"));
}

#[test]
fn only_a_verbose_text_has_the_steps() {
    let fixture = panic();
    let diagram = diagram(&fixture, &traffic(vec![message(700, "n1", "n2", "Ping", "")]));
    for (depth, has_steps) in [(Depth::Moments, false), (Depth::Steps, true)] {
        assert_eq!(finding(&fixture, Some(diagram.clone()), depth).contains("n1 -> n2"), has_steps);
    }
}

#[test]
fn a_lost_message_is_a_moment_only_if_its_value_never_arrived() {
    let mut fixture = fixtures::invalid();
    let proof = &fixture.record.anomalies[0].operations;
    fixture.history = fixture.history.restricted_to(|id| proof.contains(&fixture.history.operation(id).index()));

    let attempt = lost(message(873, "n2", "n1", "Copy", "value=5"));
    let retry = message(973, "n2", "n1", "Copy", "value=5");
    let missed = "n1 never got this message of n2: Copy value=5".to_owned();
    assert!(moments(&diagram(&fixture, &traffic(vec![attempt.clone()]))).contains(&missed));
    assert!(!moments(&diagram(&fixture, &traffic(vec![attempt, retry]))).contains(&missed));
}

#[test]
fn a_rare_log_line_is_a_moment_and_a_frequent_one_is_not() {
    let mut fixture = panic();
    fixture.trace = Vec::from_iter((1..9).map(|nth| log(100 * nth, "n1", &format!("served {nth} requests"))));
    fixture.trace.push(log(950, "n1", "leader in term 1"));

    let moments = moments(&diagram(&fixture, &Traffic::default()));
    assert_eq!(moments[..moments.len() - 1], ["n1 logged: leader in term 1"]);
}

#[test]
fn a_traceback_is_printed_once() {
    let traceback = ["Traceback (most recent call last):", "  File node.py, line 7", "KeyError: seat"];
    let mut fixture = panic();
    fixture.trace = traceback.map(|text| log(2_106, "n2", text)).into();

    let mut diagram = diagram(&fixture, &Traffic::default());
    let listing = Listing {
        title: "Last lines".to_owned(),
        lines: traceback.map(str::to_owned).into(),
        chosen: vec![0, 1, 2],
        is_stack: false,
    };
    diagram.add_listings(vec![listing.clone(), listing]);

    for depth in [Depth::Moments, Depth::Steps] {
        let text = finding(&fixture, Some(diagram.clone()), depth);
        assert!(traceback.iter().all(|line| text.matches(line.trim()).count() == 1), "{text}");
    }
}

#[test]
fn periodic_writes_share_a_row_and_uneven_ones_do_not() {
    let rows = |times: [u64; 6]| {
        let files = times.map(|at| write(at, "wrote journal.meta")).into();
        let rows = json!(diagram(&panic(), &Traffic { files, ..Traffic::default() }))["rows"].take();
        let writes = rows.as_array().unwrap().iter().filter(|row| row["kind"] == "file");
        Vec::from_iter(writes.map(|row| row["count"].as_u64().unwrap()))
    };
    assert_eq!(rows([100, 400, 700, 1_001, 1_300, 1_600]), [6]);
    assert!(rows([100, 170, 700, 1_001, 1_100, 1_900]).iter().all(|count| *count == 1));
}

#[test]
fn a_change_of_a_file_is_a_moment_only_if_a_fault_concerns_files() {
    let is_told = |kind: &str, began: u64| {
        let mut fixture = fixtures::invalid();
        let proof = &fixture.record.anomalies[0].operations;
        fixture.history = fixture.history.restricted_to(|id| proof.contains(&fixture.history.operation(id).index()));
        fixture.trace.clear();
        fixture.record.applied_faults = vec![fixtures::fault(0, kind, "n2", &["n2"], Some((began, began + 10)), &[])];

        let files = vec![FileChange { bytes: b"5".to_vec(), ..write(880, "renamed new to state") }];
        let moments = moments(&diagram(&fixture, &Traffic { files, ..Traffic::default() }));
        moments.contains(&"n2 renamed new to state".to_owned())
    };

    assert!(!is_told("partition", 882) && !is_told("kill", 950));
    assert!(is_told("kill", 882) && is_told("rot", 950));
}

#[test]
fn two_connections_that_act_on_the_same_answer_are_a_race() {
    let exchange = |at: u64, connection: u32, statement: usize, kind: &str| {
        let session = |part| Some(SessionStep { connection, backend: None, statement, part });
        let table = if kind == "COMMIT" { "" } else { "seats" };
        let request = Message { session: session(Part::Request), ..message(at, "n1", "n2", kind, table) };
        let answer = session(Part::Response { in_transaction: true });
        [request, Message { session: answer, ..message(at + 2, "n2", "n1", "1 row", "free=1") }]
    };
    let statements = |second_begins: u64| {
        let script = ["SELECT", "UPDATE", "COMMIT"].into_iter().enumerate();
        let both = script.flat_map(|(nth, kind)| {
            [(100, 1), (second_begins, 2)]
                .map(|(begins, connection)| exchange(begins + 20 * nth as u64, connection, nth, kind))
        });
        let moments = moments(&diagram(&panic(), &traffic(both.flatten().collect())));
        moments.iter().filter(|moment| moment.contains("on connection")).count()
    };
    assert_eq!([statements(110), statements(300)], [5, 0]);
}

#[test]
fn neither_an_assertion_nor_a_name_is_cut() {
    let node = "a-node-with-a-name-that-is-longer-than-a-column";
    let mut fixture = panic();
    fixture.record.anomalies[0].sentence = format!("assertion failed: {}\n left: 9\nright: 8", "seats ".repeat(100));

    let diagram = diagram(&fixture, &traffic(vec![message(700, node, "n2", "Ping", "")]));
    let text = finding(&fixture, Some(diagram), Depth::Steps);
    assert_eq!(text.matches("seats").count(), 100);
    assert!(text.contains("right: 8") && text.contains(node) && !text.contains('…'), "{text}");
}

#[test]
fn edited_moments_stay_text() {
    let fixture = fixtures::invalid();
    for (number, text) in [(0, ""), (u64::MAX, "<img>\n\u{1b}[2J")] {
        let mut edited = json!(diagram(&fixture, &Traffic::default()));
        damage(&mut edited, number, &text.repeat(50));

        let Fixture { record, history, trace, .. } = &fixture;
        let diagram = serde_json::from_value(edited).unwrap();
        let explanation = Explanation { diagram, ..Explanation::for_run(record, history, trace).unwrap() };
        let text = terminal::finding(record, None, Some(&explanation), Depth::Moments, "shakedown");
        assert!(!text.contains("\u{1b}[2J"), "{text}");
    }
}
