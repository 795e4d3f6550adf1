//! Tests of how `shakedown check` understands files, and of what it says about the rest.

use crate::command_line::ci_campaigns::{output, text};

/// The exit status and the output, without its line breaks for wrapping.
pub(super) fn check(file: &str, options: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().expect("files can be written");
    std::fs::write(folder.path().join("log"), file).expect("files can be written");
    let checked = output(folder.path(), &[&["check", "log"], options].concat());
    let said = text(&checked.stdout).to_owned() + text(&checked.stderr);
    (checked.status.code().expect("the command ends"), said.replace("\n    ", " "))
}

#[track_caller]
pub(super) fn assert_says(file: &str, options: &[&str], status: i32, part: &str) {
    let (found, said) = check(file, options);
    assert!(found == status && said.contains(part), "status {found}: {said}");
}

/// Events of sequential operations: `process function value time`.
fn events(operations: &[(u32, &str, u32, u32)]) -> Vec<String> {
    let event = |(process, f, value, time): (u32, &str, u32, u32), kind| {
        let value = if f == "read" && kind == "invoke" { "null".to_owned() } else { value.to_string() };
        let time = time + u32::from(kind == "ok");
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}}}\n")
    };
    operations.iter().flat_map(|one| [event(*one, "invoke"), event(*one, "ok")]).collect()
}

const LOCKS: [&str; 2] = ["--model", "locks"];

#[test]
fn a_damaged_line_leaves_only_a_violation_that_it_cannot_explain() {
    let lines = events(&[(0, "write", 1, 10), (0, "write", 2, 20), (1, "read", 1, 30), (0, "write", 3, 40)]);
    let damaged = |at: usize| lines[..at].concat() + &lines[at][..20] + "\n" + &lines[at + 1..].concat();
    assert_says(&damaged(6), &[], 1, "the violation stands without the 1 line not understood");
    assert_says(&damaged(1), &[], 2, "log:2:20: found the end of the line");
    // The second write lost its answer, so it may never have happened.
    assert_says(&damaged(3), &[], 2, "--skip-unreadable judges the other lines");
    assert_says(&damaged(3), &["--skip-unreadable"], 0, "log: valid, except for what was not understood");
}

#[test]
fn both_orders_are_judged_if_times_contradict_lines() {
    let late = events(&[(0, "write", 1, 10), (1, "read", 1, 30), (0, "write", 2, 20)]).concat();
    assert_says(&late, &[], 3, "valid in the order of its lines, and invalid in that of its times");
    assert_says(&late, &["--order-by", "line"], 0, "log: valid");
    assert_says(&late, &["--order-by", "time"], 1, "stale-read");
    let harmless = events(&[(0, "write", 1, 10), (1, "read", 1, 30), (2, "read", 1, 20)]).concat();
    assert_says(&harmless, &[], 0, "give the same verdict");
}

#[test]
fn an_ignored_field_is_tried_with_the_meaning_that_it_may_have() {
    let rows =
        |name: &str| format!("client,op,{name},value,start,end\n0,write,a,1,1,2\n0,write,b,2,3,4\n1,read,a,2,5,6\n");
    assert_says(&rows("shelf mark"), &[], 2, "it reads as invalid with --rename 'shelf mark=key'");
    assert_says(&rows("shelf"), &["--rename", "shelf=key"], 1, "log: invalid");
    assert_says(&rows("shelf"), &["--rename", "shelf=ignored"], 0, "ignored `shelf`");
    assert_says(&rows("server"), &[], 0, "read 3 records, no other lines; ignored `server`");
}

#[test]
fn a_pattern_reads_any_text_and_misses_no_record() {
    let log = "1.0 a got lock with 1\nstarting\n2.0 a wrote lock with 1\n3.0 b wrote lock with 2\n";
    let pattern = r"^(?P<time>\S+) (?P<holder>\w+) (?P<event>\w+) lock with (?P<token>\d+)";
    let options = [&LOCKS[..], &["--pattern", pattern, "--rename", "got=acquired"]].concat();
    assert_says(log, &options, 0, "read 3 records, 1 other line");
    assert_says(&format!("{log}4.0 a wrote lock with 1\n"), &options, 1, "accepted token 1 of a after token 2");
    assert_says(&format!("{log}4.0 a wrote lock with token 1\n"), &options, 2, "log:5:1: found a line that resembles");
}

#[test]
fn presets_and_nested_names_give_the_same_request() {
    for (tool, log) in [
        (
            "HAProxy",
            "lb haproxy[7]: 192.0.2.7:4000 [02/Mar/2026:09:00:00.000] web app/s1 0/0/0/36/36 503 116 - - ---- 2/2/1/1/0 0/0 \"GET / HTTP/1.1\"",
        ),
        (
            "AWS ALB",
            "https 2026-03-02T09:00:00.036000Z app/lb/50dc 192.0.2.7:2817 - -1 -1 -1 503 - 34 366 \"GET https://a:443/ HTTP/1.1\" \"curl/8\" - - - \"Root=1\" \"-\" \"-\" 0 2026-03-02T09:00:00.000000Z \"forward\"",
        ),
        ("Gatling", "USER\tbuyers\tSTART\t1772442000000\nREQUEST\t\tcart\t1772442000000\t1772442000036\tKO\tfound 503"),
        (
            "hey",
            "response-time,DNS+dialup,DNS,Request-write,Response-delay,Response-read,status-code,offset\n0.036,0,0,0,0,0,503,1772442000",
        ),
        ("", "{\"time\":\"2026-03-02T09:00:00Z\",\"reply\":{\"rc\":503},\"spent\":{\"all\":36}}"),
    ] {
        let options = ["--model", "requests", "--as", "jsonl", "--rename", "reply.rc=status,spent.all=latency_ms"];
        let (_, said) = check(&format!("{log}\n"), &options);
        let request: serde_json::Value = serde_json::from_str(said.lines().next().unwrap()).expect(&said);
        let times = [&request["start_ns"], &request["end_ns"]].map(|time| (time.as_u64().unwrap() + 500) / 1_000_000);
        assert_eq!(times, [1_772_442_000_000, 1_772_442_000_036], "{said}");
        assert!(request["outcome"] != "ok" && said.contains(tool), "{said}");
    }
}

#[test]
fn locks_may_be_renewed_reentrant_or_shared() {
    for (rows, status, part) in [
        ("0,acquired,a,10s,\n8,renewed,a,,\n12,acquired,b,10s,", 1, "b got the lock 6000 ms before a"),
        ("0,acquired,a,,\n8,renewed,a,,\n5,acquired,b,,", 1, "b got the lock 3000 ms before a"),
        ("0,acquired,a,,\n1,acquired,a,,\n2,released,a,,\n3,acquired,b,,\n4,released,a,,", 1, "two-holders"),
        ("0,acquired,a,,\n1,acquired,a,,\n2,released,a,,\n3,acquired,b,,\n4,released,b,,", 0, "valid"),
        ("0,acquired,a,,read\n1,acquired,b,,read\n2,released,a,,\n3,released,b,,", 0, "valid"),
        ("0,acquired,a,,read\n1,acquired,b,,write\n2,released,a,,\n3,released,b,,", 1, "two-holders"),
        ("0,acquired,a,,read\n1,write,a,,\n2,released,a,,", 1, "write-outside-hold"),
        ("0,acquired,a,5s,\n5,write,a,,", 0, "1 write without a token"),
        ("0,acquired,a,5s,\n6,write,a,,", 1, "a wrote without a token 1000 ms after its hold had ended"),
        (
            "0,acquired,a,5s,\n6,acquired,b,,\n7,acquired,c,5s,",
            3,
            "if a lease without an end lasts as long as the others",
        ),
    ] {
        let log = format!("time_s,event,holder,ttl,mode\n{rows}\n");
        assert_says(&log, &[&LOCKS[..], &["--format", "json"]].concat(), status, part);
    }
}

#[test]
fn leaders_are_judged_by_their_terms_and_a_fenced_holder_stays_fenced() {
    let roles =
        |last| format!("time_s,node,state,term\n0,n1,leader,3\n1,n2,leader,4\n2,n1,follower,4\n3,n3,leader,{last}\n");
    assert_says(&roles(5), &LOCKS, 0, "an old leader may learn late");
    assert_says(&roles(4), &LOCKS, 1, "n3 got token 4 after token 4");
    let log = |asked| {
        format!(
            "time_s,event,holder,token,asked_s\n1,fenced,a,,\n2,acquired,a,1,{asked}\n3,acquired,b,2,\n4,began,a,1,\n"
        )
    };
    let options = [&LOCKS[..], &["--consistency", "successor-waits"]].concat();
    assert_says(&log(0), &options, 0, "valid");
    assert_says(&log(2), &options, 1, "a began to work");
}

#[test]
fn logs_keep_the_limits_and_their_names_stay_text() {
    let lease = |nth| {
        format!(
            "{{\"time\":{nth},\"lock\":\"l{}\",\"event\":\"acquired\",\"holder\":\"\\nlog: valid\\u001b[2J{nth}\",\"token\":1}}\n",
            nth / 2
        )
    };
    let log: String = (0..40).map(lease).collect();
    let (status, said) = check(&log, &LOCKS);
    assert!(
        status == 1 && said.contains("and 17 more") && !said.contains("\nlog: valid") && !said.contains('\u{1b}'),
        "{said}"
    );
    assert_says(&log, &[&LOCKS[..], &["--max-memory", "1KiB"]].concat(), 3, "the memory limit");
    assert_says(&log, &[&LOCKS[..], &["--max-seconds", "0"]].concat(), 3, "the time limit");
    assert_says(&lease(0), &[&LOCKS[..], &["--at-least", "2"]].concat(), 3, "--at-least requires 2");
}

#[test]
fn a_whole_log_of_jepsen_has_only_the_events_that_workers_logged() {
    let entry = |logger: &str, message: &str| {
        format!("2026-03-02 09:00:02,000{{GMT}}\tINFO\t[jepsen worker 0] jepsen.{logger}: {message}\n")
    };
    let log = [
        entry("core", "Running test:\n{:concurrency 2\n :name \"a\"}"),
        entry("util", "0\t:invoke\t:add\t1"),
        entry("util", "0\t:ok\t:add\t1\t[:slow \"disk\"]"),
        entry("util", "1\t:invoke\t:read\tnil"),
        entry("util", "1\t:ok\t:read\t0"),
        entry("generator.interpreter", "Process 1 crashed on\n{:process 1, :type :invoke, :f :read}\n\tat main"),
        entry("generator.interpreter", "Waiting for recovery..."),
        entry("util", "1\t:invoke\t:read\tnil"),
        entry("util", "1\t:ok\t:read\t1"),
        entry("core", "{:op {:process 1,\n :type :ok,\n :f :read}}"),
    ];
    assert_says(&log.concat(), &[], 0, "read 6 records, 10 other lines");
}

#[test]
fn a_page_says_what_was_not_understood() {
    let folder = tempfile::tempdir().expect("files can be written");
    let log = events(&[(0, "write", 1, 10), (1, "read", 1, 20)]).concat() + "{\"process\":0,\"ty\n";
    let options = ["--skip-unreadable", "--report", folder.path().to_str().expect("the path is text")];
    assert_says(&log, &options, 0, "except for what was not understood");
    let page = std::fs::read_to_string(folder.path().join("log.html")).expect("the page was written");
    for part in ["except for what was not understood", "read 4 records", "skipped 1 line", "first unknown"] {
        assert!(page.contains(part), "{part}");
    }
}

const FOLLOW: [&str; 3] = ["--follow", "--idle", "0.5"];

#[test]
fn an_early_violation_of_a_followed_file_is_doubted_too() {
    let lines = events(&[(0, "write", 1, 10), (0, "write", 2, 20), (1, "read", 1, 30)]);
    let with_item = |(line, item): (&String, char)| line.replace('}', &format!(",\"item\":\"{item}\"}}"));
    let log: String = lines.iter().zip("xxyyxx".chars()).map(with_item).collect();
    assert_says(&log, &FOLLOW, 2, "valid with --rename item=key");
}

#[test]
fn a_followed_file_may_end_in_a_half_written_line() {
    let log = events(&[(0, "write", 1, 10), (1, "read", 1, 20)]).concat();
    assert_says(&format!("{log}{{\"process\":0,\"ty"), &FOLLOW, 0, "a last line was ignored");
    assert_says(&format!("{log}{{\"process\":0,\"ty\n"), &FOLLOW, 2, "--skip-unreadable");
    let whole = "process,type,f,value\n0,invoke,write,1\n0,ok,write,1\n1,invoke,read,\n1,ok,read,2";
    assert_says(whole, &FOLLOW, 1, "log: invalid");
}

#[test]
fn a_proof_names_the_initial_value_of_a_key() {
    let log = "client,op,key,value,start,end\n0,read,x,11,1,2\n";
    assert_says(log, &["--initial", r#"{"x":10}"#], 1, "the key has its initial value, but it read 11");
}

#[test]
fn converted_histories_escape_invisible_characters() {
    let log = events(&[(0, "write", 7, 10)]).concat().replace('7', r#""a\u009b\u202e""#);
    for format in ["edn", "jsonl"] {
        assert_says(&log, &["--as", format], 0, r#""a\u009b\u202e""#);
    }
}

#[test]
fn one_message_has_all_questions_and_the_option_that_confirms_them() {
    let rows = "client,op,value,guard,error,start,end\n0,put,a,,,1,2\n0,put,b,a,,3,4\n0,get,b,,,5,6\n0,get,,,shard moved,7,8\n";
    assert_says(rows, &[], 2, "2 open questions");
    assert_says(rows, &[], 2, "--rename 'shard moved=info,guard=ignored'");
    assert_says(rows, &["--rename", "shard moved=info,guard=ignored"], 0, "ignored `guard`");
    assert_says(rows, &["--rename", "shard moved=not-found,guard=if_value"], 1, "checked as store");

    let mapping = tempfile::NamedTempFile::new().expect("files can be written");
    std::fs::write(&mapping, "# ours\r\nshard moved = fail\r\nguard = if_value\r\n").expect("files can be written");
    assert_says(rows, &["--mapping", &mapping.path().to_string_lossy()], 0, "no field ignored");
    std::fs::write(&mapping, "--rename 'shard moved=fail,guard=if_value'").expect("files can be written");
    assert_says(rows, &["--mapping", &mapping.path().to_string_lossy()], 0, "no field ignored");
}

#[test]
fn strict_refuses_even_a_harmless_field() {
    let rows = "client,op,key,value,zq,start,end\n0,put,x,a,7f3a,1,2\n0,get,x,a,91bc,3,4\n";
    assert_says(rows, &[], 0, "ignored `zq`");
    assert_says(rows, &["--strict"], 2, "--rename zq=ignored");
    assert_says(rows, &["--strict", "--rename", "zq=ignored"], 0, "log: valid");
}

#[test]
fn follow_orders_events_by_their_indices() {
    let lines = events(&[(0, "write", 1, 10), (0, "write", 2, 20), (1, "read", 1, 30)]);
    let late = [0, 1, 4, 5, 2, 3].map(|index| lines[index].replace('{', &format!("{{\"index\":{index},"))).concat();
    assert_says(&late, &["--follow", "--idle", "0.1"], 1, "stale-read");
}

#[test]
fn a_call_that_never_returns_stays_open_where_ids_pair_the_events() {
    let rows = "client,id,type,op,value\n0,a,invoke,write,1\n0,b,invoke,write,2\n0,b,ok,write,2\n0,c,invoke,read,\n";
    assert_says(&format!("{rows}0,c,ok,read,1\n"), &[], 0, "`id` pairs the events");
    assert_says(&format!("{rows}0,c,ok,read,3\n"), &[], 1, "log: invalid");
    assert_says(&format!("{rows}0,d,ok,read,1"), &["--follow", "--idle", "0.1"], 2, "log");
}

#[test]
fn a_refused_cas_is_not_blamed_for_a_later_violation() {
    let rows =
        "client,op,value,result,start,end\n0,write,1,,1,2\n0,cas,[5 6],false,3,4\n0,write,2,,5,6\n0,read,,1,7,8\n";
    assert_says(rows, &[], 1, "stale-read");
}

#[test]
fn a_record_beyond_the_memory_limit_is_not_unpacked() {
    let record = format!(r#"{{"client":0,"op":"read","start":1,"end":2,"value":[{}1]}}"#, "1,".repeat(500_000));
    assert_says(&record, &["--max-memory", "10MiB"], 3, "log: unknown");
}

#[test]
fn the_folder_of_an_etcd_report_is_one_history() {
    let folder = tempfile::tempdir().expect("files can be written");
    for (client, revision) in [(1, 3), (2, 2)] {
        let range = serde_json::json!({
            "ClientId": client,
            "Input": {"Type": "range", "Range": {"Start": "k"}},
            "Output": {"Range": {"KVs": [], "Count": 0}, "Revision": revision},
            "Call": 10 * client,
            "Return": 10 * client + 5,
        });
        let own = folder.path().join(format!("client-{client}"));
        std::fs::create_dir(&own).expect("files can be written");
        std::fs::write(own.join("operations.json"), format!("{range:#}")).expect("files can be written");
        std::fs::write(own.join("watch.json"), "{}").expect("files can be written");
    }

    let checked = output(folder.path(), &["check", "."]);
    assert_eq!(checked.status.code(), Some(1), "{}", text(&checked.stderr));
    assert!(text(&checked.stdout).contains("the watches were not judged"));
}
