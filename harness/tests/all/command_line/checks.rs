//! Tests of `shakedown check`.

use std::fs;
use std::process::Command;

use super::{folder, shakedown, text, trouble};

#[test]
fn the_exit_status_of_a_check_matches_its_verdict() {
    let folder = folder();
    let write = |name: &str, lines: &[&str]| fs::write(folder.path().join(name), lines.join("\n")).unwrap();
    let written = r#"{"process":0,"type":"invoke","f":"write","value":1}"#;
    let done = r#"{"process":0,"type":"ok","f":"write","value":1}"#;
    let asked = r#"{"process":1,"type":"invoke","f":"read","value":null}"#;
    write("good", &[written, done, asked, r#"{"process":1,"type":"ok","f":"read","value":1}"#]);
    write("bad", &[written, done, asked, r#"{"process":1,"type":"ok","f":"read","value":null}"#]);
    write("broken", &[written, done, asked, r#"{"process":1,"type":"ok","f":"write","value":1}"#]);
    write("odd", &[r#"{"process":1,"type":"invoke","f":"fly","value":1}"#]);

    let output = shakedown(folder.path(), &["check", "good", "bad"]);
    assert_eq!(output.status.code(), Some(1));
    let stdout = text(&output.stdout);
    assert!(stdout.starts_with("good: valid\n") && stdout.contains("\nbad: invalid\n"), "{stdout}");
    assert!(stdout.contains("client 1 read nil from the object at event 3, although client 0 had written 1"));

    let output = shakedown(folder.path(), &["check", "--format", "json", "bad"]);
    let line: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&line["schema"], &line["verdict"]), (&"shakedown/verdict/1".into(), &"invalid".into()));
    assert_eq!(line["anomalies"][0]["operations"], serde_json::json!([0, 2]));

    let refused = trouble(folder.path(), &["check", "broken"]);
    assert!(refused.starts_with("error: broken:4:") && refused.contains("read"), "{refused}");
    let refused = trouble(folder.path(), &["check", "odd"]);
    assert!(
        refused.contains("odd: no model supports the function `fly`") && refused.contains("nearest: "),
        "{refused}"
    );
    assert!(trouble(folder.path(), &["check", "nowhere"]).contains("nowhere"));
}

/// Returns the history of a register. Each write completes and is then read by another process. If `stale` is set, the
/// last read returns the previous value.
fn writes_and_reads(operations: usize, stale: bool) -> String {
    let mut lines = Vec::new();
    let mut event = |process: usize, event_type: &str, f: &str, value: Option<usize>| {
        lines.push(serde_json::json!({"process": process, "type": event_type, "f": f, "value": value}).to_string());
    };
    for n in 1..=operations {
        event(0, "invoke", "write", Some(n));
        event(0, "ok", "write", Some(n));
        event(1, "invoke", "read", None);
        event(1, "ok", "read", Some(if stale && n == operations { n - 1 } else { n }));
    }
    lines.join("\n")
}

#[test]
fn several_files_are_checked_in_parallel_and_reported_in_order() {
    let folder = folder();
    let names: Vec<String> = (0..12).map(|n| format!("h{n}.jsonl")).collect();
    for (n, name) in names.iter().enumerate() {
        // The first files take longest.
        fs::write(folder.path().join(name), writes_and_reads(20_000 / (n + 1), n % 3 == 1)).unwrap();
    }
    let mut arguments = vec!["check"];
    arguments.extend(names.iter().map(String::as_str));
    let output = shakedown(folder.path(), &arguments);
    assert_eq!(output.status.code(), Some(1));
    let verdicts: Vec<&str> = text(&output.stdout).lines().filter(|line| line.starts_with('h')).collect();
    let expected: Vec<String> =
        (0..12).map(|n| format!("h{n}.jsonl: {}", if n % 3 == 1 { "invalid" } else { "valid" })).collect();
    assert_eq!(verdicts, expected);
}

#[test]
fn only_guessed_settings_are_printed() {
    let folder = folder();
    fs::write(folder.path().join("h"), writes_and_reads(2, false)).unwrap();
    let stdout = |arguments: &[&str]| text(&shakedown(folder.path(), arguments).stdout).to_owned();
    let tested = "    read 8 records, no other lines, no field ignored\n    read 2 of 2 ok, write 2 of 2 ok\n";
    let guessed = stdout(&["check", "h"]);
    assert_eq!(
        guessed,
        format!("h: valid\n  checked as register, linearizable (guessed from the operations)\n{tested}")
    );
    let half = stdout(&["check", "--model", "kv", "h"]);
    assert_eq!(half, format!("h: valid\n  checked as kv, linearizable (the consistency is guessed)\n{tested}"));
    let asked = stdout(&["check", "--model", "kv", "--consistency", "linearizable", "h"]);
    assert_eq!(asked, format!("h: valid\n{tested}"));
}

#[test]
fn a_pass_that_tested_too_little_is_undecided_and_an_initial_value_is_suggested() {
    let folder = folder();
    let check = |lines: &[&str], more: &[&str]| {
        let line = |event: &&str| format!("{{\"process\":0,{event}}}\n");
        fs::write(folder.path().join("h"), lines.iter().map(line).collect::<String>()).unwrap();
        let output = shakedown(folder.path(), &[&["check", "h"], more].concat());
        (output.status.code(), text(&output.stdout).to_owned())
    };
    let write = [r#""type":"invoke","f":"write","value":3"#, r#""type":"ok","f":"write","value":3"#];
    let read = |ended: &'static str| [r#""type":"invoke","f":"read","value":null"#, ended];
    let failed = check(&[write, read(r#""type":"fail","f":"read","value":null"#)].concat(), &[]);
    assert_eq!(failed.0, Some(3), "{}", failed.1);
    assert!(failed.1.contains("no read succeeded"), "{}", failed.1);
    let named = ["--model", "register", "--consistency", "linearizable", "--at-least", "0"];
    let nothing = check(&read(r#""type":"info","f":"read","value":null"#), &named);
    assert_eq!(nothing.0, Some(3), "{}", nothing.1);
    let failed = check(&read(r#""type":"fail","f":"read","value":null"#), &named[..4]);
    assert_eq!(failed.0, Some(3), "nothing succeeded: {}", failed.1);
    let both = [write, read(r#""type":"ok","f":"read","value":3"#)].concat();
    assert_eq!(check(&both, &[]).0, Some(0));
    let few = check(&both, &["--at-least", "9"]);
    assert!(
        few.0 == Some(3) && few.1.contains("only 2 of 2 operations succeeded, and --at-least requires 9"),
        "{}",
        few.1
    );
    let strange = check(&[read(r#""type":"ok","f":"read","value":0"#), write].concat(), &[]);
    assert_eq!(strange.0, Some(2), "{}", strange.1);
    let early = check(&[read(r#""type":"ok","f":"read","value":3"#), write].concat(), &[]);
    assert!(early.1.contains("the history is valid if the initial value is 3: --initial 3"), "{}", early.1);
}

#[test]
fn a_proof_never_replaces_the_history() {
    let folder = folder();
    let history = writes_and_reads(2, true);
    fs::write(folder.path().join("h"), &history).unwrap();
    let output = shakedown(folder.path(), &["check", "--reduce", "./h", "h"]);
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(fs::read_to_string(folder.path().join("h")).unwrap(), history);
}

#[test]
fn an_unreadable_file_still_gets_a_json_line() {
    let folder = folder();
    fs::write(folder.path().join("good"), writes_and_reads(2, false)).unwrap();
    fs::write(folder.path().join("bad"), "what is this?").unwrap();
    let output = shakedown(folder.path(), &["check", "--format", "json", "bad", "good", "gone"]);
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!((output.status.code(), lines.len()), (Some(2), 3));
    assert!(lines[0].contains(r#""file":"bad","error":"bad:1:1: no line is an event"#), "{}", lines[0]);
    assert!(lines[1].contains(r#""functions":{"read":{"ok":2,"fail":0,"info":0}"#), "{}", lines[1]);
    assert!(lines[2].contains(r#""file":"gone","error":"#), "{}", lines[2]);
}

#[test]
fn the_invariant_is_guessed_for_snapshot_reads() {
    let folder = folder();
    for (file, value, expected) in [
        ("bank", r#"{"a":1,"b":2}"#, "checked as bank, invariant"),
        ("fork", r#"[["r",0,1],["r",1,null]]"#, "checked as long-fork, invariant"),
        ("lists", "[1,2]", "checked as register, linearizable"),
    ] {
        let line = |kind: &str| format!(r#"{{"process":0,"type":"{kind}","f":"read","value":{value}}}"#);
        fs::write(folder.path().join(file), [line("invoke"), line("ok")].join("\n")).unwrap();
        let output = shakedown(folder.path(), &["check", "--missing", "null", file]);
        assert!(text(&output.stdout).contains(expected), "{}", text(&output.stdout));
    }
}

#[test]
#[ignore = "long"]
fn a_check_without_enough_time_or_memory_is_undecided_and_suggests_an_option() {
    let folder = folder();
    fs::write(folder.path().join("h"), writes_and_reads(50_000, false)).unwrap();
    for (limit, value, said) in [
        ("--max-memory", "64KiB", "the memory limit of 65536 bytes was reached after"),
        ("--max-seconds", "0", "the time limit was reached after"),
    ] {
        let output = shakedown(folder.path(), &["check", limit, value, "h"]);
        assert_eq!(output.status.code(), Some(3), "{}", text(&output.stderr));
        let stdout = text(&output.stdout).replace("\n   ", "");
        assert!(stdout.starts_with("h: unknown") && stdout.contains(said) && stdout.contains("allow more"), "{stdout}");
    }
    // Deciding which of forty additions make up a sum requires an exhaustive search.
    let amount = |process: u64| 2 * (3_u64.pow(process as u32 % 20) % 1_000_003 + process);
    let event = |process: u64, event_type: &str, f: &str, value: Option<u64>| {
        serde_json::json!({"process": process, "type": event_type, "f": f, "value": value}).to_string()
    };
    let mut lines: Vec<String> =
        (0..40).map(|process| event(process, "invoke", "add", Some(amount(process)))).collect();
    lines.push(event(99, "invoke", "read", None));
    lines.push(event(99, "ok", "read", Some(2_000_001)));
    lines.extend((0..40).map(|process| event(process, "ok", "add", Some(amount(process)))));
    fs::write(folder.path().join("hard"), lines.join("\n")).unwrap();
    for (limit, value, said) in [
        ("--max-seconds", "0.5", "stopped when its time ran out"),
        ("--max-memory", "20MiB", " MiB of memory in addition to the history"),
    ] {
        let output = shakedown(folder.path(), &["check", "--model", "counter", limit, value, "hard"]);
        let stdout = text(&output.stdout).replace("\n   ", "");
        assert_eq!(output.status.code(), Some(3), "{stdout}");
        assert!(stdout.contains(said) && stdout.contains("To decide the rest, allow more "), "{stdout}");
    }
}

#[test]
fn an_explanation_contains_zones_and_orders_as_data_and_as_text() {
    let folder = folder();
    let lines = [
        r#"{"process":0,"type":"invoke","f":"write","value":4}"#,
        r#"{"process":1,"type":"invoke","f":"read","value":null}"#,
        r#"{"process":1,"type":"ok","f":"read","value":4}"#,
        r#"{"process":2,"type":"invoke","f":"write","value":5}"#,
        r#"{"process":2,"type":"ok","f":"write","value":5}"#,
        r#"{"process":3,"type":"invoke","f":"read","value":null}"#,
        r#"{"process":3,"type":"ok","f":"read","value":4}"#,
        r#"{"process":0,"type":"ok","f":"write","value":4}"#,
    ];
    fs::write(folder.path().join("h"), lines.join("\n")).unwrap();
    let output = shakedown(folder.path(), &["check", "--format", "json", "h"]);
    let line: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let anomaly = &line["anomalies"][0];
    assert_eq!((&anomaly["name"], &anomaly["sources"]), (&"stale-read".into(), &serde_json::json!([0])));
    assert_eq!(anomaly["zones"].as_array().unwrap().len(), 2);
    assert_eq!(anomaly["orders"][0]["refused"][0]["operation"], 5);
    let output = shakedown(folder.path(), &["check", "h"]);
    let stdout = text(&output.stdout);
    assert!(stdout.contains("4 must have been present from event 2 (#1 had ended) to event 5 (#5 began)"), "{stdout}");
    assert!(stdout.contains("    after A B C, D is not legal: the value is 5, but it read 4"), "{stdout}");
    assert!(stdout.lines().count() < 20 && stdout.lines().all(|line| line.chars().count() <= 110), "{stdout}");
}

#[test]
fn weaker_guarantees_are_checked_and_explained_with_edges() {
    let folder = folder();
    let event = |process: u32, event_type: &str, f: &str, value: serde_json::Value| {
        serde_json::json!({"process": process, "type": event_type, "f": f, "value": value}).to_string()
    };
    let done = |process, f: &str, value: serde_json::Value| {
        [event(process, "invoke", f, value.clone()), event(process, "ok", f, value)]
    };
    let transactions = [
        done(0, "txn", serde_json::json!([["append", "x", 1], ["append", "y", 1]])),
        done(1, "txn", serde_json::json!([["append", "x", 2], ["append", "y", 2]])),
        done(2, "txn", serde_json::json!([["r", "x", [1, 2]], ["r", "y", [2, 1]]])),
    ];
    fs::write(folder.path().join("g0"), transactions.concat().join("\n")).unwrap();
    let ids = [done(0, "generate", 7.into()), done(1, "generate", 7.into())];
    fs::write(folder.path().join("ids"), ids.concat().join("\n")).unwrap();
    let register = |process, f: &str, value: serde_json::Value| {
        done(process, f, value).map(|line| line.replacen('{', "{\"key\":0,", 1))
    };
    let seen = [
        register(0, "write", 1.into()),
        register(1, "read", 1.into()),
        register(1, "write", 2.into()),
        register(2, "read", 2.into()),
        register(2, "read", 1.into()),
    ];
    fs::write(folder.path().join("causal"), seen.concat().join("\n")).unwrap();
    for (model, consistency, file, name, has_edges) in [
        ("list-append", "read-uncommitted", "g0", "G0", true),
        ("unique-ids", "invariant", "ids", "duplicate-id", false),
        ("kv", "causal", "causal", "WriteCORead", true),
    ] {
        let asked = ["check", "--model", model, "--consistency", consistency, file];
        let output = shakedown(folder.path(), &asked);
        let stdout = text(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{stdout}{}", text(&output.stderr));
        assert!(stdout.starts_with(&format!("{file}: invalid\n")) && stdout.contains(name), "{stdout}");
        assert!(!stdout.contains("fewer operations may be enough"), "{stdout}");
        let output = shakedown(folder.path(), &[&asked[..], &["--format", "json"]].concat());
        let line: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let anomaly = &line["anomalies"][0];
        assert_eq!((&line["consistency"], &anomaly["unreduced"]), (&consistency.into(), &false.into()), "{line}");
        assert_eq!(!anomaly["edges"].as_array().unwrap().is_empty(), has_edges, "{line}");
    }
}

#[test]
fn a_fingerprint_shows_the_strongest_guarantees_and_the_anomaly_above_them() {
    let folder = folder();
    let done = |process: u32, f: &str, value: &str| {
        ["invoke", "ok"].map(|kind| format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#))
    };
    let late = [done(0, "write", "1"), done(0, "write", "2"), done(1, "read", "1")].concat().join("\n");
    fs::write(folder.path().join("late"), late).unwrap();
    let skew = [
        r#"{"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["w","y",1]]}"#,
        r#"{"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["w","x",1]]}"#,
        r#"{"process":0,"type":"ok","f":"txn","value":[["r","x",null],["w","y",1]]}"#,
        r#"{"process":1,"type":"ok","f":"txn","value":[["r","y",null],["w","x",1]]}"#,
    ];
    fs::write(folder.path().join("skew"), skew.join("\n")).unwrap();
    let output = shakedown(folder.path(), &["check", "--consistency", "fingerprint", "late"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    let stdout = text(&output.stdout);
    assert!(stdout.starts_with("late: invalid\n") && stdout.contains("strongest that held: sequential\n"), "{stdout}");
    assert!(stdout.contains("broken just above: linearizable (stale-read)"), "{stdout}");
    let output = shakedown(folder.path(), &["check", "--consistency", "fingerprint", "--format", "json", "skew"]);
    let line: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let strongest = line["strongest"].as_array().unwrap();
    assert!(strongest.contains(&"strong-snapshot-isolation".into()), "{line}");
    let above = &line["ruled_out_by"][0];
    assert_eq!((&above["level"], &above["anomaly"]), (&"repeatable-read".into(), &"G2-item".into()), "{line}");
    assert_eq!(above["operations"], line["anomalies"][0]["operations"]);
    assert!(line["ruled_out"].as_array().unwrap().contains(&"serializable".into()), "{line}");
}

#[test]
fn an_unsupported_consistency_is_rejected_with_the_supported_ones() {
    let folder = folder();
    for (model, consistency, expected) in [
        ("kv", "serializable", "cannot check serializable for kv: expected --consistency linearizable, sequential"),
        (
            "stack",
            "causal",
            "cannot check causal for stack: expected --consistency linearizable, eventual or fingerprint",
        ),
        ("bank", "causal", "cannot check causal for bank: expected --consistency invariant"),
        ("list-append", "eventual", "cannot check eventual for list-append: expected --consistency a transactional"),
        ("kv", "strong", "there is no consistency \"strong\"; did you mean strong-"),
    ] {
        let refused = trouble(folder.path(), &["check", "--model", model, "--consistency", consistency, "h"]);
        assert!(refused.contains(expected) && refused.lines().count() == 1, "{refused}");
    }
}

#[test]
fn real_time_order_needs_invocations() {
    let folder = folder();
    fs::write(folder.path().join("h"), r#"{"process":0,"type":"ok","f":"txn","value":[["r","x",1]]}"#).unwrap();
    let refused = trouble(folder.path(), &["check", "--model", "multi-register", "h"]);
    assert!(refused.contains("completions without invocations"), "{refused}");
}

#[test]
fn reads_without_a_recorded_value_are_reported() {
    let folder = folder();
    let lines = ["{:process 1, :type :invoke, :f :read, :value nil}", "{:process 1, :type :ok, :f :read, :value nil}"];
    fs::write(folder.path().join("nil"), lines.join("\n")).unwrap();
    let output = shakedown(folder.path(), &["check", "--model", "register", "--initial", "0", "nil"]);
    assert!(text(&output.stdout).contains("1 read returned nil"), "{}", text(&output.stdout));
}

/// True if a process has read some file up to this offset. Only Linux reports offsets.
fn has_read(process: u32, offset: usize) -> bool {
    let Ok(files) = fs::read_dir(format!("/proc/{process}/fdinfo")) else { return true };
    let position = format!("pos:\t{offset}\n");
    files.flatten().any(|file| fs::read_to_string(file.path()).is_ok_and(|info| info.contains(&position)))
}

/// Follows a file that grows after its beginning was read. Returns the exit status and the result.
fn follow_growing(file: &std::path::Path, beginning: &str, rest: &str) -> (i32, serde_json::Value) {
    follow_growing_with(&[], file, beginning, rest)
}

fn follow_growing_with(
    flags: &[&str],
    file: &std::path::Path,
    beginning: &str,
    rest: &str,
) -> (i32, serde_json::Value) {
    for idle in [1, 4, 16, 64] {
        fs::write(file, beginning).unwrap();
        let begun = std::time::Instant::now();
        let mut follower = Command::new(env!("CARGO_BIN_EXE_shakedown"))
            .args(["check", "--follow", "--idle", &idle.to_string(), "--format", "json"])
            .args(flags)
            .arg(file)
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        while !has_read(follower.id(), beginning.len()) && follower.try_wait().unwrap().is_none() {
            std::thread::sleep(std::time::Duration::from_millis(2));
        }

        let mut writer = fs::OpenOptions::new().append(true).open(file).unwrap();
        std::io::Write::write_all(&mut writer, rest.as_bytes()).unwrap();
        // A follower may rightly give up on a later writer, so such an attempt does not count.
        let is_in_time = begun.elapsed().as_secs() < idle;

        let output = follower.wait_with_output().unwrap();
        if is_in_time {
            return (output.status.code().unwrap(), serde_json::from_slice(&output.stdout).unwrap());
        }
    }
    panic!("the follower does not read the beginning");
}

#[test]
fn following_continues_after_a_call_that_never_returns() {
    let folder = tempfile::tempdir().unwrap();
    let beginning = "client,id,type,op,value\n0,a,invoke,write,1\n0,b,invoke,write,2\n0,b,ok,write,2\n";

    let (_, result) = follow_growing(&folder.path().join("log"), beginning, "");
    assert!(result["seconds"].as_f64() >= Some(1.0), "it must wait for --idle: {result}");
    let (status, result) = follow_growing(&folder.path().join("log"), beginning, "0,c,invoke,read,\n0,c,ok,read,3\n");
    assert_eq!(status, 1, "{result}");
}

#[test]
fn a_followed_call_may_touch_one_that_is_written_later() {
    let folder = tempfile::tempdir().unwrap();
    let status = |beginning: &str, rest: &str| {
        let beginning = format!("client,type,op,value,time\n{beginning}\n").replace(' ', "\n");
        let rest = format!("{rest}\n").replace(' ', "\n");
        follow_growing_with(&["--order-by", "time"], &folder.path().join("log"), &beginning, &rest).0
    };

    assert_eq!(status("0,invoke,read,,1 0,ok,read,1,5", "1,invoke,write,1,5 1,ok,write,1,6"), 0);
    let seen = "0,invoke,write,1,1 1,invoke,read,,2 2,invoke,read,,3 0,ok,write,1,5 1,ok,read,1,5 2,ok,read,1,5";
    assert_eq!(status(seen, "1,invoke,read,,5 1,ok,read,,6"), 1);
}

#[test]
fn a_followed_file_of_whole_operations_is_judged_at_its_end() {
    let folder = tempfile::tempdir().unwrap();
    let beginning = "client,op,value,start,end\n0,write,1,1,2\n";

    for (rest, expected) in [("0,read,1,3,4\n", 0), ("0,read,9,3,4\n", 1)] {
        let (status, result) = follow_growing(&folder.path().join("log"), beginning, rest);
        assert_eq!((status, result["operations"].as_u64()), (expected, Some(2)), "{result}");
    }
}

#[test]
fn a_growing_history_is_checked_with_follow() {
    let folder = folder();
    let file = folder.path().join("history.jsonl");
    for (stale, expected) in [(false, 0), (true, 1)] {
        let history = writes_and_reads(20_000, stale);
        let (beginning, rest) = history.split_at(history.len() / 3);
        let (status, stdout) = follow_growing(&file, beginning, rest);
        assert_eq!((status, stdout["operations"].as_u64()), (expected, Some(40_000)));
        assert_eq!(stdout["anomalies"].as_array().map(Vec::len), Some(expected as usize));
    }
    // An invalid history ends the command at once, even if the file might still grow.
    fs::write(&file, writes_and_reads(3, true) + "\n").unwrap();
    let output = shakedown(folder.path(), &["check", "--follow", "history.jsonl"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("stale-read"));
    let trouble = trouble(folder.path(), &["check", "--idle", "1", "history.jsonl"]);
    assert!(trouble.contains("--follow"), "{trouble}");
}

/// Asynchronous replication may lose some writes at a failover, so the question is how many.
#[test]
fn a_history_may_lose_as_many_elements_as_the_user_allows() {
    let folder = folder();
    let event = |process: usize, event_type: &str, f: &str, value: serde_json::Value| {
        serde_json::json!({"process": process, "type": event_type, "f": f, "value": value}).to_string()
    };
    let adds = (1..=5).flat_map(|n| [event(0, "invoke", "add", n.into()), event(0, "ok", "add", n.into())]);
    let read = [event(1, "invoke", "read", ().into()), event(1, "ok", "read", vec![1, 2, 5].into())];
    fs::write(folder.path().join("failover"), adds.chain(read).collect::<Vec<_>>().join("\n")).unwrap();
    for (most, status) in [("1", 1), ("2", 0)] {
        let output = shakedown(folder.path(), &["check", "--model", "set", "--max-lost", most, "failover"]);
        let stdout = text(&output.stdout);
        assert_eq!(output.status.code(), Some(status), "{stdout}");
        assert!(stdout.contains("lost 2"), "{stdout}");
    }
    // Of another set, nothing is known.
    let keyed = |key: u32, f: &str, value: serde_json::Value| {
        let line = |event_type: &str| serde_json::json!({"process": key, "type": event_type, "f": f, "key": key, "value": value});
        format!("{}\n{}\n", line("invoke"), line("ok"))
    };
    let of_two = [keyed(1, "add", 1.into()), keyed(1, "add", 2.into()), keyed(1, "read", vec![1].into())];
    fs::write(folder.path().join("two"), of_two.concat() + &keyed(2, "add", 1.into())).unwrap();
    for (most, status) in [("0", 1), ("1", 3)] {
        let output = shakedown(folder.path(), &["check", "--model", "set", "--max-lost", most, "two"]);
        assert_eq!(output.status.code(), Some(status), "{}", text(&output.stdout));
    }
    let refused = trouble(folder.path(), &["check", "--model", "queue", "--max-lost", "1", "failover"]);
    assert!(refused.contains("expected --model set or set-full"), "{refused}");
}

#[test]
fn a_write_of_nil_that_took_no_effect_changes_no_verdict() {
    let status = |write: &str, swapped_in: &str| {
        let history = format!(
            "{{:process 0, :type :invoke, :f :write, :value nil}}
{{:process 0, :type :{write}, :f :write, :value nil}}
{{:process 0, :type :invoke, :f :write, :value 1}}
{{:process 0, :type :ok, :f :write, :value 1}}
{{:process 0, :type :invoke, :f :cas, :value [5 {swapped_in}]}}
{{:process 0, :type :ok, :f :cas, :value false}}
{{:process 0, :type :invoke, :f :read, :value nil}}
{{:process 0, :type :ok, :f :read, :value nil}}
"
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, history).unwrap();

        let mut check = std::process::Command::new(env!("CARGO_BIN_EXE_shakedown"));
        check
            .args(["check", "--model", "cas-register", "--initial", "0"])
            .arg(file.path())
            .output()
            .unwrap()
            .status
            .code()
    };

    // A read of nil is a result only if the register can hold nil. Otherwise, its result was not recorded.
    assert_eq!(status("ok", "6"), Some(1));
    assert_ne!(status("fail", "6"), Some(1));
    assert_eq!(status("fail", "nil"), status("fail", "6"));
}
