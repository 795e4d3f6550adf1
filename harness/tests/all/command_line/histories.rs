//! Tests of the example histories in the documentation: each contains the anomaly that its page names.

use std::path::Path;

use crate::command_line::ci_campaigns::{output, text};

#[test]
fn the_example_histories_contain_the_documented_anomalies() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/docs/histories");
    let wrong = [
        ("register", "stale-read"),
        ("queue", "fifo-violation"),
        ("transactions", "G2-item"),
        ("bank", "wrong-total"),
        ("set", "stale-read"),
        ("log", "lost-message"),
        ("locks", "the resource accepted token 33 of worker-1 after token 34"),
    ];
    for (name, anomaly) in wrong {
        let file = format!("{name}.jsonl");
        let model: &[&str] = if name == "locks" { &["--model", "locks"] } else { &[] };
        let checked = output(&folder, &[&["check", &*file], model].concat());
        let stdout = text(&checked.stdout);
        assert_eq!(checked.status.code(), Some(1), "{stdout}{}", text(&checked.stderr));
        assert!(stdout.contains(anomaly), "{stdout}");
    }
    let allowed = output(&folder, &["check", "--consistency", "snapshot-isolation", "transactions.jsonl"]);
    assert_eq!(allowed.status.code(), Some(0), "{}", text(&allowed.stdout));
    let files = std::fs::read_dir(&folder).unwrap().map(|file| file.unwrap().path());
    assert_eq!(files.filter(|file| file.extension().unwrap() != "md").count(), wrong.len(), "each has its row");
}

#[test]
fn a_cycle_with_two_names_is_printed_once() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("t.jsonl"), include_str!("../../docs/histories/transactions.jsonl")).unwrap();

    let checked = output(folder.path(), &["check", "t.jsonl"]);
    let stdout = text(&checked.stdout);
    assert!(stdout.contains("G2-item, G-update (write skew)"), "{stdout}");
    assert_eq!(stdout.matches("A before B").count(), 1, "{stdout}");
    assert!(stdout.contains("[append ann 1]]") && stdout.contains("[append bob 2]]"), "{stdout}");

    let checked = output(folder.path(), &["check", "--format", "json", "t.jsonl"]);
    let json: serde_json::Value = serde_json::from_slice(&checked.stdout).unwrap();
    let names = Vec::from_iter(json["anomalies"].as_array().unwrap().iter().map(|anomaly| &anomaly["name"]));
    assert_eq!(names, ["G2-item", "G-update"]);
}

#[test]
fn functions_can_be_renamed() {
    let folder = tempfile::tempdir().unwrap();
    let queue = include_str!("../../docs/histories/queue.jsonl");
    std::fs::write(folder.path().join("q.jsonl"), queue.replace("enqueue", "put").replace("dequeue", "take")).unwrap();
    assert_eq!(output(folder.path(), &["check", "q.jsonl"]).status.code(), Some(2));
    let known = output(folder.path(), &["check", "--rename", "put=enqueue,take=dequeue", "q.jsonl"]);
    assert!(text(&known.stdout).contains("fifo-violation"), "{}{}", text(&known.stdout), text(&known.stderr));
}

#[test]
fn the_output_says_how_an_initial_object_was_understood_and_what_nobody_read() {
    let folder = tempfile::tempdir().unwrap();
    let events = [("invoke", "read", "null"), ("ok", "read", "10"), ("invoke", "write", "11"), ("ok", "write", "11")];
    let line =
        |(kind, f, value)| format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":1,\"value\":{value}}}\n");
    std::fs::write(folder.path().join("h.jsonl"), events.map(line).concat()).unwrap();
    let checked = |initial: &str| {
        let checked = output(folder.path(), &["check", "--format", "json", "--initial", initial, "h.jsonl"]);
        serde_json::from_slice::<serde_json::Value>(&checked.stdout).unwrap()
    };
    let by_key = checked(r#"{"1":10}"#);
    assert_eq!((&by_key["verdict"], &by_key["unread_writes"]), (&"valid".into(), &1.into()));
    assert!(by_key["hints"].to_string().contains("key 1 begins as 10"), "{by_key}");
    let whole = checked(r#"{"2":10}"#);
    assert!(whole["verdict"] == "invalid" && whole["hints"].to_string().contains("taken as one value"), "{whole}");
}

/// A file whose writer was killed, and the directory of a run.
#[test]
fn partial_files_and_run_directories_can_be_checked() {
    let folder = tempfile::tempdir().unwrap();
    let whole = include_str!("../../docs/histories/register.jsonl");
    std::fs::create_dir(folder.path().join("run")).unwrap();
    std::fs::write(folder.path().join("run/history.jsonl"), &whole[..whole.len() - 20]).unwrap();
    let cut = output(folder.path(), &["check", "run"]);
    assert!(
        cut.status.code() == Some(1) && text(&cut.stdout).contains("1 line not understood"),
        "{}",
        text(&cut.stdout)
    );
    let partial = output(folder.path(), &["check", "--partial", "run"]);
    assert_eq!(partial.status.code(), Some(1), "{}", text(&partial.stderr));
    assert!(text(&partial.stdout).contains("note: a last line was ignored"), "{}", text(&partial.stdout));
    let begun: String = whole.lines().take(4).flat_map(|line| [line, "\n"]).collect();
    std::fs::write(folder.path().join("begun.jsonl"), &begun[..begun.len() - 20]).unwrap();
    // Without its only line, nothing of this file would be left.
    let array = format!("[{}", whole.trim().replace('\n', ","));
    std::fs::write(folder.path().join("array.json"), &array[..array.len() - 20]).unwrap();
    let advice = |file| text(&output(folder.path(), &["check", file]).stderr).contains("--partial");
    assert_eq!(["begun.jsonl", "array.json"].map(advice), [true, false]);
    let nothing = output(folder.path(), &["check", "."]);
    assert!(text(&nothing.stderr).contains("this is not the directory of a run, which contains one of history.jsonl"));
}
