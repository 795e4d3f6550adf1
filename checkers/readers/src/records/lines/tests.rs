//! Events behind prefixes and between other lines.

use shakedown_history::History;

use crate::read;

fn history(text: &str) -> History {
    read("h", text.as_bytes()).unwrap_or_else(|error| panic!("{error}"))
}

const INVOKE: &str = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;
const OK: &str = r#"{"process":0,"type":"ok","f":"read","value":[1,{"a":"}"}]}"#;

#[test]
fn events_are_found_after_log_prefixes() {
    let wrapped = |event: &str| serde_json::json!({"log": format!("{event}\n"), "stream": "stdout"}).to_string();
    let wraps: [&dyn Fn(&str) -> String; 8] = [
        &|event| format!("2026-08-01T10:00:00.123456789Z {event}"),
        &|event| format!("2026-08-01T10:00:00.123456789Z stdout F {event}"),
        &|event| format!("client-1  | {event}"),
        &|event| format!("[client] INFO {{main}} - event={event}"),
        &|event| format!("\u{1b}[32mINFO\u{1b}[0m {event}\u{1b}[0m"),
        &|event| format!("  {event},"),
        &|event| format!(r#"{{"level":"info","fields":{event}}}"#),
        &wrapped,
    ];
    let plain = history(&format!("{INVOKE}\n{OK}\n"));
    for wrap in wraps {
        let text = format!("{}\n{}\n", wrap(INVOKE), wrap(OK));
        let read = history(&text);
        assert_eq!((read.len(), read.event_count()), (1, 2), "{text}");
        let result = |history: &History| history.operations().next().map(|one| one.result().clone());
        assert_eq!(result(&read), result(&plain), "{text}");
        assert!(read.notes().is_empty(), "{text}");
    }
}

#[test]
fn a_value_in_single_quotes_keeps_its_blanks() {
    for value in ["'a b'", r"'it\'s f=x'", "'a", "'a'b"] {
        let read = history(&format!("process=0 value={value} type=invoke f=write\n"));
        let argument = read.operations().next().map(|one| one.argument().clone());
        assert_eq!(argument, Some(shakedown_history::Value::text(value)));
    }
}

#[test]
fn other_lines_are_skipped_and_counted() {
    for others in ["starting\n", "", "{\"level\":\"warn\",\"msg\":\"slow\"}\n", "# who: {me}\n"] {
        let read = history(&format!("{others}{INVOKE}\nconnection reset, retrying\n\tat main()\n{OK}\n"));
        assert_eq!(read.len(), 1);
        let skipped = 2 + u32::from(!others.is_empty());
        let first = if others.is_empty() { "line 2: `connection reset" } else { "line 1: `" };
        let note = &read.notes()[0];
        assert!(note.starts_with(&format!("{skipped} lines")) && note.contains(first), "{note}");
    }
    let edn = "starting\n{:process 0 :type :invoke :f :read}\nit's \"open\n{:process 0, :type :ok\n :f :read}\n";
    assert_eq!(history(edn).event_count(), 2);
}

#[test]
fn damaged_events_are_errors() {
    for damaged in [
        r#"{"process":0,"type":"#,
        r#"ess":0,"type":"ok","f":"read"}"#,
        r#"INFO {"process":0,"type":"done","f":"read"}"#,
        r#"{"process":0,"f":"read"}"#,
        "{:process 0 :f :read}",
        "INFO jepsen.util - 0\t:done\t:read\tnil",
    ] {
        let error = read("h", format!("{INVOKE}\n{damaged}\n{OK}\n").as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("h:2:"), "{damaged} gave {error}");
    }
}

#[test]
fn a_text_without_events_is_rejected() {
    for text in ["2031-03-04 05:06:07,000 INFO listening\n2031-03-04 05:06:08,000 WARN slow\n", "{\"name\":\"x\"}\n"] {
        let error = read("h", text.as_bytes()).unwrap_err().to_string();
        let first = text.lines().next().unwrap_or_default();
        assert!(error.starts_with("h:1:") && error.contains("no line is an event") && error.contains(first), "{error}");
    }
}
