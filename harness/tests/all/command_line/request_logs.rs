//! Tests of `shakedown check --model requests` and `--model locks` on logs as other tools write them.

use std::fmt::Write as _;

use crate::command_line::ci_campaigns::{output, text};

/// An access log with 100 requests per second for 40 seconds. From 10 s until `back`, none succeeds.
fn access_log(back: u32) -> String {
    (0..4_000).fold(String::new(), |mut log, nth| {
        let (second, status) = (nth / 100, if (1_000..back * 100).contains(&nth) { 504 } else { 200 });
        let date = format!("20/Dec/2026:14:00:{second:02} +0000");
        writeln!(log, "10.0.0.1 - - [{date}] \"GET /cart HTTP/1.1\" {status} 512").expect("memory is writable");
        log
    })
}

#[test]
fn an_access_log_shows_whether_a_service_recovered() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("back.log"), access_log(22)).unwrap();
    std::fs::write(folder.path().join("storm.log"), access_log(40)).unwrap();
    let check = |file, more: &[&str]| {
        let checked = output(folder.path(), &[&["check", "--model", "requests"], more, &[file]].concat());
        (checked.status.code(), text(&checked.stdout).to_owned() + text(&checked.stderr))
    };
    let trigger = ["--trigger", "10s..20s"];
    let (status, recovered) = check("back.log", &trigger);
    assert_eq!(status, Some(0), "{recovered}");
    assert!(recovered.contains("isolated          not judged: no request has a `class`"), "{recovered}");
    let (status, storm) = check("storm.log", &trigger);
    assert_eq!(status, Some(1), "{storm}");
    assert!(storm.contains("goodput averaged 0 % of the 100 requests/s before the trigger"), "{storm}");
    assert!(storm.contains("line 2501 "), "the first request that should have succeeded: {storm}");
    let (_, json) = check("storm.log", &["--trigger", "10s..20s", "--format", "json"]);
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!((&json["verdict"], &json["anomalies"][0]["name"]), (&"invalid".into(), &"metastable-failure".into()));
    let (status, endless) = check("storm.log", &["--trigger", "10s.."]);
    assert!(status == Some(2) && endless.contains("the trigger never ends"), "{endless}");
    let (status, too_early) = check("storm.log", &["--trigger", "10s..36s"]);
    assert!(status == Some(3) && !too_early.contains("--within"), "no shorter time decides this: {too_early}");
    let (status, early) = check("storm.log", &["--trigger", "10s..34s"]);
    let early = early.replace("\n    ", " ");
    assert!(status == Some(3) && early.contains("--within 4s asks for less time"), "{early}");
    let (status, untold) = check("storm.log", &["--consistency", "recovers"]);
    assert!(status == Some(3) && untold.contains("depends on when the cause ended: --trigger 10.0s..END"), "{untold}");
}

/// Twenty seconds with ten requests per second. All fail from 6 to 10 s, and a third of them afterwards if `is_ill`.
/// `line` gets the time in milliseconds, the number of the request and whether it succeeds.
fn outage(is_ill: bool, line: impl Fn(u32, u32, bool) -> String) -> String {
    let fails = |nth: u32| (60..100).contains(&nth) || is_ill && nth >= 100 && nth.is_multiple_of(3);
    (0..200).map(|nth| line(nth * 100, nth, !fails(nth)) + "\n").collect()
}

/// The exit status and the output of `check --model requests`.
fn check(log: &str, options: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("files can be written");
    std::fs::write(folder.path().join("log"), log).expect("files can be written");
    let checked = output(folder.path(), &[&["check", "--model", "requests", "log"], options].concat());
    (checked.status.code(), (text(&checked.stdout).to_owned() + text(&checked.stderr)).replace("\n    ", " "))
}

const TRIGGER: [&str; 2] = ["--trigger", "6s..10s"];

#[test]
fn unanswered_requests_decide_whether_a_service_recovered() {
    let null = |at: u32, _: u32, succeeds: bool| {
        let [latency, status] = if succeeds { ["30", "200"] } else { ["null", "null"] };
        format!("{{\"start_ms\":{at},\"latency_ms\":{latency},\"status\":{status}}}")
    };
    let (status, ill) = check(&outage(true, null), &TRIGGER);
    assert!(status == Some(1) && ill.contains("73 requests have no outcome, and count as unanswered"), "{ill}");
    assert_eq!(check(&outage(false, null), &TRIGGER).0, Some(0));
    // oha leaves out requests without an answer.
    let header = "request-start,DNS,DNS+dialup,Response-delay,request-duration,bytes,status\n";
    let row = |at: u32, _: u32, succeeds: bool| {
        let row = format!("{}.{},0,0,0.03,0.03,11,200", at / 1_000, at / 100 % 10);
        if succeeds { row } else { String::new() }
    };
    let (status, ill) = check(&(header.to_owned() + &outage(true, row)), &TRIGGER);
    assert!(status == Some(3) && ill.contains("which may be requests without an answer"), "{ill}");
    assert_eq!(check(&(header.to_owned() + &outage(false, row)), &TRIGGER).0, Some(0));
    // Most requests have no end.
    let half = |at: u32, nth: u32, succeeds: bool| {
        let end = if nth == 0 { ",\"end_ms\":30" } else { "" };
        format!("{{\"start_ms\":{at},\"status\":{}{end}}}", if succeeds { 200 } else { 504 })
    };
    let (status, endless) = check(&outage(false, half), &TRIGGER);
    assert!(status == Some(3) && endless.contains("159 of 160 successful requests have no end"), "{endless}");
}

#[test]
fn a_question_without_an_answer_is_unknown() {
    let line = |failure: &'static str, more: &'static str| {
        move |at: u32, nth: u32, succeeds: bool| {
            let status = if succeeds { "200" } else { failure };
            format!("{{\"start_ms\":{at},\"latency_ms\":30,\"status\":{status},{more}}}")
                .replace("NTH", &format!("{nth}"))
        }
    };
    let one = line("504", "\"attempt\":1");
    let (status, untold) = check(&outage(true, one), &[]);
    assert!(status == Some(3) && untold.contains("--trigger 6.0s..END"), "{untold}");
    let (status, unique) = check(&outage(false, line("504", "\"request_id\":NTH")), &["--trigger", "6s..10s"]);
    assert!(status == Some(0) && unique.contains("so retries are not known"), "{unique}");
    let refused = outage(false, line("503", "\"attempt\":1"));
    let breaker = ["--breaker", "5/10s/5s", "--trigger", "6s..10s"];
    let (status, refusals) = check(&refused, &breaker);
    assert!(status == Some(3) && refusals.contains("--rename STATUS=failed counts a refusal"), "{refusals}");
    let (status, failures) = check(&refused, &[&breaker[..], &["--rename", "503=failed"]].concat());
    assert!(status == Some(1) && failures.contains("while its breaker should have been open"), "{failures}");
}

#[test]
fn an_outage_of_all_classes_says_nothing_about_isolation() {
    let line = |classes: [&'static str; 2]| {
        move |at: u32, nth: u32, succeeds: bool| {
            let (status, class) = (if succeeds { 200 } else { 504 }, classes[nth as usize % 2]);
            format!("{{\"start_ms\":{at},\"latency_ms\":30,\"status\":{status},\"class\":\"{class}\"}}")
        }
    };
    let log = outage(false, line(["Critical", "batch"]));
    let (status, down) = check(&log, &TRIGGER);
    assert!(status == Some(0) && down.contains("judge without --trigger"), "{down}");
    let (status, down) = check(&log, &["--consistency", "isolated"]);
    assert!(status == Some(3) && down.contains("batch was never saturated"), "{down}");
    let (_, other) = check(&outage(false, line(["gold", "bronze"])), &TRIGGER);
    assert!(other.contains("found the classes bronze, gold, expected `critical` and `batch`"), "{other}");
}

#[test]
fn a_log_of_requests_is_recognised_without_its_model() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("storm.log"), access_log(40)).unwrap();
    let checked = output(folder.path(), &["check", "storm.log"]);
    assert!(text(&checked.stderr).contains("use --model requests"), "{}", text(&checked.stderr));
}

#[test]
fn a_log_that_shows_no_outcome_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let log = "{\"start\":1,\"outcome\":\"ok\",\"class\":\"batch\",\"attempt\":1}\n";
    std::fs::write(folder.path().join("log"), log.repeat(50)).unwrap();
    let checked = output(folder.path(), &["check", "--model", "requests", "log"]);
    assert_eq!(checked.status.code(), Some(2));
    assert!(text(&checked.stderr).contains("no request has an end"), "{}", text(&checked.stderr));
    let misplaced = output(folder.path(), &["check", "--trigger", "1s..2s", "log"]);
    assert!(text(&misplaced.stderr).contains("--trigger applies only to --model requests"));
}

/// Two leases overlap. That does harm only if the resource receives no tokens.
#[test]
fn two_holders_are_a_violation_unless_tokens_protect_the_resource() {
    let folder = tempfile::tempdir().unwrap();
    let leases = "owner,fencing_token,acquired_ms,released_ms,ts_ms\nn1,1,1000,2500,\nn2,2,2000,3000,\n";
    std::fs::write(folder.path().join("leases.csv"), leases).unwrap();
    std::fs::write(folder.path().join("all.csv"), format!("{leases}n2,2,,,2100\n")).unwrap();
    let check = |arguments: &[&str]| {
        let checked = output(folder.path(), &[&["check", "--model", "locks"], arguments].concat());
        (checked.status.code(), text(&checked.stdout).to_owned() + text(&checked.stderr))
    };
    let (status, found) = check(&["leases.csv"]);
    assert!(status == Some(1) && found.contains("n2 got the lock 500 ms before n1 had given it up"), "{found}");
    let (status, found) = check(&["all.csv"]);
    assert!(status == Some(0) && found.contains("one-holder        not judged"), "{found}");
    assert_eq!(check(&["all.csv", "--consistency", "one-holder"]).0, Some(1));
    let (status, found) = check(&["leases.csv", "--consistency", "fenced"]);
    assert!(status == Some(2) && found.contains("no access of the resource with its `token`"), "{found}");
}
