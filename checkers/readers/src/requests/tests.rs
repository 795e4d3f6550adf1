//! Lines as each tool writes them.

use shakedown_history::requests::AttemptOutcome::{self, Failed, Ok, Refused, TimedOut};

use super::*;

/// Returns start and end in milliseconds after the first start, and the outcome, of each attempt.
fn read_as(text: &str) -> Vec<(u64, Option<u64>, AttemptOutcome)> {
    let log = read_log("log", text.as_bytes(), &LogOptions::default()).unwrap();
    let after = |time: u64| (time - log.beginning()) / 1_000_000;
    log.attempts.iter().map(|one| (after(one.start), one.end.map(after), one.outcome)).collect()
}

fn problem(text: &str) -> String {
    read_log("log", text.as_bytes(), &LogOptions::default()).unwrap_err().to_string()
}

#[test]
fn json_lines_name_their_fields_in_many_ways() {
    let expected = [(0, Some(12), Ok), (20, Some(50), Refused), (40, Some(140), TimedOut)];
    for text in [
        r#"{"start":0,"end":12000000,"outcome":"ok"}
           {"start":20000000,"end":50000000,"outcome":"refused"}
           {"start":40000000,"end":140000000,"outcome":"timed-out"}"#,
        r#"{"startTime":1796730000.5,"latencyMs":12,"statusCode":200}
           {"startTime":1796730000.52,"latencyMs":30,"statusCode":503}
           {"startTime":1796730000.54,"latencyMs":100,"statusCode":504}"#,
        r#"{"timestamp":"2026-12-20T14:00:00Z","duration":"12ms","status":200,"level":"info"}
           {"level":"info","msg":"listening"}
           {"timestamp":"2026-12-20T14:00:00.020Z","duration":"0.03s","status":"503"}
           {"timestamp":"2026-12-20T14:00:00.040Z","duration":"100ms","status":0,"error":"i/o timeout"}"#,
        r#"[{"ts":1796730000000,"elapsed_ms":12,"success":true},
            {"ts":1796730000020,"elapsed_ms":30,"outcome":429},
            {"ts":1796730000040,"elapsed_ms":100,"outcome":"timeout"}]"#,
        "start_ms;end_ms;status\n0;12;200\n20;50;503\n40;140;499\n",
    ] {
        assert_eq!(read_as(text), expected, "{text}");
    }
}

#[test]
fn tiers_attempts_and_the_trigger_are_read() {
    let text = r#"{"start_ns":0,"end_ns":5,"outcome":"failed","request_id":"a","attempt":0,"caller":"gateway","class":"bulk"}
                  {"start_ns":10,"end_ns":15,"outcome":"ok","request_id":"a","attempt":1,"deadline_ms":1,"queued":"2ns"}
                  {"time_ns":7,"trigger":"start"}
                  {"time_ns":9,"trigger":"end"}"#;
    let renamed = vec![("bulk".to_owned(), "batch".to_owned())];
    let log = read_log("log", text.as_bytes(), &LogOptions { renamed, max_bytes: None }).unwrap();
    let [first, second] = &log.attempts[..] else { panic!("{log:?}") };
    assert_eq!((first.request, first.number, &*first.caller, &*first.class), (second.request, 1, "gateway", "batch"));
    assert_eq!((second.number, second.deadline, second.work_began), (2, Some(1_000_010), Some(12)));
    assert_eq!(log.trigger, Some(Trigger { start: 7, end: Some(9) }));
    assert!(log.has(Field::Class) && !log.has(Field::Deadline));
}

#[test]
fn a_request_without_an_outcome_was_not_answered() {
    let expected = [(0, Some(12), Ok), (20, None, TimedOut)];
    let answered = r#"{"start_ms":0,"latency_ms":12,"status":200}"#;
    for unanswered in [
        r#"{"start_ms":20,"latency_ms":null,"status":null}"#,
        r#"{"start_ms":20,"attempt":1}"#,
        r#"{"start_ms":20,"status":"timeout"}"#,
        r#"{"start_ms":20,"status":"DEADLINE_EXCEEDED"}"#,
    ] {
        assert_eq!(read_as(&format!("{answered}\n{unanswered}\n")), expected, "{unanswered}");
    }
    assert_eq!(read_as("start_ms,end_ms,status\n0,12,200\n20,,\n"), expected);
    let message = r#"{"time":"2026-12-20T14:00:00Z","level":"error","error":"timeout of the cache"}"#;
    assert_eq!(read_as(&format!("{answered}\n{message}\n")), expected[..1]);
    // Only an error shows the outcome.
    let text = "{\"start_ms\":0,\"end_ms\":12}\n{\"start_ms\":20,\"end_ms\":30,\"error\":\"reset\"}\n";
    assert_eq!(read_as(text), [(0, Some(12), Ok), (20, Some(30), Failed)]);
    let grpc = "{\"start_ms\":0,\"end_ms\":12,\"code\":0}\n{\"start_ms\":20,\"end_ms\":30,\"code\":14}\n";
    assert_eq!(read_as(grpc), [(0, Some(12), Ok), (20, Some(30), Refused)]);
}

#[test]
fn the_unit_of_plain_numbers_is_guessed_and_named() {
    for (text, unit) in [
        (r#"{"start":0.25,"end":30.25,"status":200}"#, "milliseconds"),
        (r#"{"start":0,"end":30,"status":200}"#, "milliseconds"),
        (r#"{"start":0,"end":0.03,"status":200}"#, "seconds"),
        (r#"{"start":0,"end":30000,"status":200}"#, "microseconds"),
        (r#"{"start":0,"end":30000000,"status":200}"#, "nanoseconds"),
    ] {
        assert_eq!(read_as(text), [(0, Some(30), Ok)], "{text}");
        let log = read_log("log", text.as_bytes(), &LogOptions::default()).unwrap();
        assert!(log.notes[0].contains(&format!("no unit, and {unit} were assumed")), "{:?}", log.notes);
    }
    assert!(problem(r#"{"start":7,"latency_ms":5,"status":200}"#).contains("--rename start=start_ms"));
    let relative = r#"{"start":"2026-12-20T14:00:00Z","latency_ms":5,"status":200,"deadline":500}"#;
    assert!(problem(relative).contains("--rename deadline=deadline_ms"));
    let log = read_log("log", relative.replace("500", "\"500ms\"").as_bytes(), &LogOptions::default()).unwrap();
    assert_eq!(log.attempts[0].deadline, Some(log.beginning() + 500_000_000));
}

#[test]
fn logs_show_retries_in_three_ways() {
    let shown = |lines: [&str; 2]| {
        let text = lines.map(|fields| format!("{{\"start_ms\":1,\"end_ms\":2,\"status\":504,{fields}}}\n")).concat();
        let log = read_log("log", text.as_bytes(), &LogOptions::default()).unwrap();
        (log.retries, log.attempts.iter().map(|attempt| attempt.number).collect::<Vec<_>>())
    };
    let total = [r#""retries":2"#, r#""retries":0"#];
    assert_eq!(shown(total), (RetriesShown::ByCount, vec![1, 2, 3, 1]));
    assert_eq!(shown([r#""attempts":3"#, r#""attempts":1"#]), (RetriesShown::ByCount, vec![1, 2, 3, 1]));
    assert_eq!(shown([r#""id":1,"attempt":1"#, r#""id":1,"attempt":2"#]), (RetriesShown::ByLine, vec![1, 2]));
    let same = [r#""request_id":7,"retries":0"#, r#""request_id":7,"retries":1"#];
    assert_eq!(shown(same), (RetriesShown::ByLine, vec![1, 2]));
    assert_eq!(shown([r#""request_id":7"#, r#""request_id":8"#]).0, RetriesShown::No);
    // nginx's `$request` is no identifier.
    assert_eq!(shown([r#""request":"GET /a HTTP/1.1""#; 2]).0, RetriesShown::No);
    assert!(problem(r#"{"start_ms":1,"end_ms":2,"status":504,"retries":4000000}"#).contains("at most 1000 attempts"));
    let numbered = problem(r#"{"start_ms":1,"end_ms":2,"status":504,"attempt":4000000000}"#);
    assert!(numbered.contains("at most 2147483648 attempts"), "{numbered}");
}

#[test]
fn access_logs_are_read() {
    let line = |second: u32, rest: &str| {
        format!("127.0.0.1 - ann [20/Dec/2026:14:00:{second:02} +0100] \"GET /a \\\"b\\\" HTTP/1.1\" {rest}\n")
    };
    let common = line(1, "200 2326") + &line(2, "499 0") + &line(3, "500 -");
    assert_eq!(read_as(&common), [(0, Some(0), Ok), (1_000, Some(1_000), TimedOut), (2_000, Some(2_000), Failed)]);
    let timed = line(1, "200 5 \"-\" \"curl/8.5\" rt=0.250") + &line(2, "200 5 \"-\" \"curl/8.5\" 0.500");
    assert_eq!(read_as(&timed), [(0, Some(250), Ok), (750, Some(1_250), Ok)]);
    let json = r#"{"time_local":"20/Dec/2026:14:00:01 +0000","request":"GET /a HTTP/1.1","status":"200","request_time":"0.250"}
                  {"time":"2026-12-20T14:00:02+00:00","request":"GET /a HTTP/1.1","status":"504","request_time":1}"#;
    assert_eq!(read_as(json), [(0, Some(250), Ok), (250, Some(1_250), TimedOut)]);
    let envoy = r#"[2026-12-20T14:00:00.100Z] "GET /a HTTP/1.1" 200 - 0 11 34 33 "-" "curl/8.5" "5f1c" "shop" "10.0.1.2:80"
        [2026-12-20T14:00:00.200Z] "GET /a HTTP/1.1" 503 UO via_upstream - "-" 0 11 35 4 "-" "curl/8.5" "5f1d" "shop" "-""#;
    assert_eq!(read_as(envoy), [(0, Some(34), Ok), (100, Some(135), Refused)]);
    let json = r#"{"start_time":"2026-12-20T14:00:00.100Z","response_code":200,"response_flags":"-","duration":34}"#;
    assert_eq!(read_as(json), [(0, Some(34), Ok)]);
}

#[test]
fn exports_of_k6_are_read() {
    let point = |metric: &str, time: &str, value: f64, tags: &str| {
        format!(
            r#"{{"metric":"{metric}","type":"Point","data":{{"time":"{time}","value":{value},"tags":{{{tags}}}}}}}"#
        ) + "\n"
    };
    let json = r#"{"type":"Metric","data":{"name":"http_reqs","type":"counter"},"metric":"http_reqs"}"#.to_owned()
        + "\n"
        + &point("http_reqs", "2026-12-20T14:00:00.1+01:00", 1.0, r#""status":"200""#)
        + &point("http_req_duration", "2026-12-20T14:00:00.1+01:00", 100.0, r#""status":"200","name":"https://a/""#)
        + &point("http_req_duration", "2026-12-20T14:00:01+01:00", 500.0, r#""status":"0","error_code":"1050""#);
    assert_eq!(read_as(&json), [(0, Some(100), Ok), (500, Some(1_000), TimedOut)]);
    let csv = "metric_name,timestamp,metric_value,check,error,error_code,expected_response,group,method,name,proto,\
               scenario,service,status,subproto,tls_version,url,extra_tags,metadata\n\
               http_reqs,1796730001,1.000000,,,,true,,GET,https://a/,HTTP/1.1,default,,200,,,https://a/,,\n\
               http_req_duration,1796730001,100.000000,,,,true,,GET,https://a/,HTTP/1.1,default,,200,,,https://a/,,\n\
               http_req_duration,1796730002,100.000000,,,1503,false,,GET,https://a/,HTTP/1.1,default,,503,,,https://a/,\
               class=batch&attempt=2,\n";
    assert_eq!(read_as(csv), [(0, Some(100), Ok), (1_000, Some(1_100), Refused)]);
    let log = read_log("log", csv.as_bytes(), &LogOptions::default()).unwrap();
    assert_eq!((&*log.attempts[1].class, log.attempts[1].number), ("batch", 2));
    assert!(log.notes[0].contains("K6_CSV_TIME_FORMAT"));
}

#[test]
fn exports_of_vegeta_and_oha_are_read() {
    let expected = [(0, Some(12), Ok), (20, Some(5_020), TimedOut)];
    let json = r#"{"attack":"","seq":0,"code":200,"timestamp":"2026-12-20T14:00:00.5+01:00","latency":12000000,"bytes_out":0,"bytes_in":1,"error":"","body":"eA==","method":"GET","url":"http://a/","headers":{"Date":["x"]}}
{"attack":"","seq":1,"code":0,"timestamp":"2026-12-20T14:00:00.52+01:00","latency":5000000000,"bytes_out":0,"bytes_in":0,"error":"Get \"http://a/\": context deadline exceeded","body":null,"method":"GET","url":"http://a/","headers":null}"#;
    assert_eq!(read_as(json), expected);
    let csv = "1796730000500000000,200,12000000,0,1,,eA==,,0,GET,http://a/,\n\
               1796730000520000000,0,5000000000,0,0,\"Get \"\"http://a/\"\": context deadline exceeded\",,,1,GET,http://a/,\n";
    assert_eq!(read_as(csv), expected);
    let oha = "request-start,DNS,DNS+dialup,Response-delay,request-duration,bytes,status\n\
               0.0005,0.000374078,0.001148565,0.01,0.012,11,200\n0.5005,0,0,0.01,0.012,11,500\n";
    assert_eq!(read_as(oha), [(0, Some(12), Ok), (500, Some(512), Failed)]);
}

#[test]
fn errors_say_what_is_missing() {
    assert!(problem("").contains("log:1:1: found no request: the log is empty; expected JSON or"));
    assert!(problem("hello\nworld\n").contains("the first line is `hello`"));
    assert!(problem("{\n  \"summary\": {}\n}").contains("that lists each request"));
    assert!(problem("{\"start\":1,\"outcome\":\"ok\",\"class\":\"batch\"}").contains("no request has an end"));
    assert!(problem("{\"start\":1,\"latency\":5,\"status\":200}").contains("--rename latency=latency_ms"));
    assert!(problem("{\"start\":1,\"end\":5,\"outcome\":\"weird\"}").contains("expected ok, failed, timed-out"));
    assert!(problem("{\"start\":5,\"end\":1,\"status\":200}").contains("line 1 ends before it starts"));
    assert!(problem("{\"start\":5,\"end\":\"soon\",\"status\":200}").contains("expected a time"));
}

#[test]
fn histories_of_own_runs_are_read() {
    let text = r#"{"index":0,"time":1000000,"process":4,"type":"invoke","f":"request","value":{"class":"batch","deadline_ms":1600,"key":7,"writes":false}}
        {"index":1,"time":2000000,"process":5,"type":"invoke","f":"request","value":{"class":"critical","deadline_ms":400,"key":7,"writes":true}}
        {"index":2,"time":3000000,"process":"nemesis","type":"info","f":"start-pause","value":"n2"}
        {"index":3,"time":9000000,"process":5,"type":"ok","f":"request","value":{"attempts":1,"class":"critical","deadline_ms":400,"key":7,"writes":true}}
        {"index":4,"time":11000000,"process":"nemesis","type":"info","f":"stop-pause","value":"n2"}
        {"index":5,"time":12000000,"process":"nemesis","type":"info","f":"heal","value":null}
        {"index":6,"time":13000000,"process":9,"type":"invoke","f":"request","value":{"class":"critical","deadline_ms":400,"key":1,"writes":true}}
        {"index":7,"time":14000000,"process":9,"type":"ok","f":"request","value":null}
        {"index":8,"time":15000000,"process":9,"type":"invoke","f":"balance","key":7,"value":null}"#;
    assert_eq!(read_as(text), [(0, None, TimedOut), (1, Some(8), Ok)]);
    let log = read_log("log", text.as_bytes(), &LogOptions::default()).unwrap();
    assert!(log.notes.is_empty(), "{:?}", log.notes);
    assert_eq!(log.trigger, Some(Trigger { start: 3_000_000, end: Some(11_000_000) }));
    assert_eq!((&*log.attempts[1].class, log.attempts[1].deadline, log.lines[1]), ("critical", Some(402_000_000), 2));
    let other = r#"{"index":0,"time":7000000,"process":2,"type":"invoke","f":"read","key":0,"value":null}"#;
    assert!(problem(other).contains("`read` is an operation of another workload"));
}

/// Forty requests, one every 10 ms. Each takes 1,200 ms, as in an overloaded service.
fn slow(line: impl Fn(u64) -> String) -> String {
    (0..40).map(|nth| line(nth * 10) + "\n").collect()
}

#[test]
fn whole_milliseconds_of_a_slow_service_are_no_microseconds() {
    let expected: Vec<_> = (0..40).map(|nth| (nth * 10, Some(nth * 10 + 1_200), Ok)).collect();
    let text = slow(|start| format!("{{\"start\":{start},\"end\":{},\"status\":200}}", start + 1_200));
    assert_eq!(read_as(&text), expected);
    let seconds = |time: u64| format!("{}.{:03}", time / 1_000, time % 1_000);
    let text =
        slow(|start| format!("{{\"start\":{},\"end\":{},\"status\":200}}", seconds(start), seconds(start + 1_200)));
    assert_eq!(read_as(&text), expected);
    // The rate alone shows the unit.
    let text = slow(|start| format!("{{\"start\":{start},\"latency_ms\":1200,\"status\":200}}"));
    assert_eq!(read_as(&text), expected);
    // A duration with a unit shows that of start and end, however unusual.
    let text =
        slow(|start| format!("{{\"start\":{start},\"end\":{},\"latency_s\":1200,\"status\":200}}", start + 1_200));
    assert_eq!(read_as(&text)[1], (10_000, Some(1_210_000), Ok));
    let unclear = problem("{\"start\":0,\"end\":1000,\"status\":200}");
    assert!(
        unclear.contains("could be milliseconds or microseconds; try --rename end=end_ms,start=start_ms or"),
        "{unclear}"
    );
}

#[test]
fn a_status_that_contradicts_the_outcome_is_named() {
    let read = |fields: &str| {
        let text = format!("{{\"start_ms\":1,\"end_ms\":2,{fields}}}\n");
        let log = read_log("log", text.as_bytes(), &LogOptions::default()).unwrap();
        (log.attempts[0].outcome, log.notes.join(" "))
    };
    let (outcome, note) = read(r#""status":200,"success":false"#);
    assert_eq!(outcome, Failed);
    assert_eq!(
        note,
        "1 request has a `status` that contradicts `success`, as in line 1; `success` counts. To judge by `status`: \
         --rename success=ignored"
    );
    let (outcome, note) = read(r#""code":200,"error":"unexpected EOF""#);
    assert!(outcome == Failed && note.contains("`code` that contradicts `error`"), "{note}");
    assert_eq!(read(r#""status":404,"success":true"#).0, Ok);
    assert_eq!(read(r#""status":503,"success":true"#).0, Refused);
    // The status says more than that it failed.
    assert_eq!(read(r#""status":503,"success":false,"error":"busy""#), (Refused, String::new()));
}

#[test]
fn files_that_list_no_requests_name_the_command_that_does() {
    let gob = "\u{7f}\u{fffd}\u{1}\u{1}\u{6}Result\u{1}\u{fffd}\u{0}\u{1}\u{c}\u{1}\u{6}Attack\u{1}\u{c}\u{0}";
    assert!(problem(gob).contains("vegeta encode"));
    assert!(problem("SQLite format 3\u{0}\u{10}\u{0}\u{1}\u{1}\u{0}@  ").contains("sqlite3 -header -csv"));
    assert!(problem("\u{1}\u{2}\u{3}\u{4}abc\n").contains("binary data"));
    assert!(problem(r#"{"latencies":{"total":1},"requests":5,"duration":4}"#).contains("summary of a load test"));
    let rows = "url,start,start_latency_correction,end,duration,status,len_bytes\nhttp://a/,0.5,,2.5,2.0,200,11\n";
    assert_eq!(read_as(rows), [(0, Some(2_000), Ok)]);
}

#[test]
fn an_end_of_zero_means_no_answer() {
    let answered = "{\"start\":1796730000000,\"end\":1796730000012,\"status\":200}\n";
    for end in ["0", "0.0", "-1"] {
        let text = format!("{answered}{{\"start\":1796730000020,\"end\":{end},\"status\":504}}\n");
        assert_eq!(read_as(&text), [(0, Some(12), Ok), (20, None, TimedOut)]);
    }
}

#[test]
fn results_of_jmeter_are_read() {
    let text = "timeStamp,elapsed,label,responseCode,responseMessage,success,Latency,Connect\n\
                1796730000000,12,GET /,200,OK,true,3,1\n\
                1796730000020,100,GET /,504,Gateway Timeout,false,0,1\n\
                1796730000040,30,GET /,Non HTTP response code: java.net.ConnectException,refused,false,0,1\n";
    assert_eq!(read_as(text), [(0, Some(12), Ok), (20, Some(120), TimedOut), (40, Some(70), Failed)]);
}

#[test]
fn access_logs_of_several_servers_have_durations() {
    let line = |rest: &str| format!("10.0.0.1 - - [20/Dec/2026:14:00:01 +0000] \"GET /a HTTP/1.1\" {rest}\n");
    let took = |rest: &str| {
        let log = read_log("log", line(rest).as_bytes(), &LogOptions::default()).unwrap();
        let whole = |time: u64| time.is_multiple_of(1_000_000_000);
        (log.attempts[0].end.unwrap() - log.attempts[0].start, whole(log.attempts[0].start))
    };
    const MS: u64 = 1_000_000;
    assert_eq!(took(r#"200 5 "-" "Mozilla/5.0 (X11) 537.36" 250000"#), (250 * MS, true));
    assert_eq!(took(r#"200 5 "-" "curl/8.5" 0/250000"#), (250 * MS, true));
    assert_eq!(took(r#"200 5 "-" "curl/8.5" 31 "web@docker" "http://10.0.0.2:80" 250ms"#), (250 * MS, true));
    assert_eq!(took(r#"200 5 "-" "curl/8.5" "-" rt=0.250 uct="0.001" urt="0.100""#), (250 * MS, false));
    assert_eq!(took(r#"200 5 "-" "curl/8.5" 463 0.250 [shop-80] [] 10.0.0.5:80 11 0.100 200 5f1c"#), (250 * MS, false));
}

#[test]
fn the_last_number_of_an_access_log_is_a_duration_only_if_it_looks_like_one() {
    let ends = |numbers: &[(u32, &str)], renamed: &[(&str, &str)]| {
        let line = |(status, last): &(u32, &str)| {
            format!(
                "10.0.0.1 - - [20/Dec/2026:14:00:01 +0000] \"GET /a HTTP/1.1\" {status} 5 \"-\" \"curl/8.5\" {last}\n"
            )
        };
        let renamed = renamed.iter().map(|(old, new)| ((*old).to_owned(), (*new).to_owned())).collect();
        let options = LogOptions { renamed, ..LogOptions::default() };
        let log = read_log("log", numbers.iter().map(line).collect::<String>().as_bytes(), &options).unwrap();
        log.attempts.iter().map(|one| (one.end.unwrap() - one.start) / 1_000).collect::<Vec<_>>()
    };
    // `%D`, `%T`, `$upstream_status`, and a port.
    assert_eq!(ends(&[(200, "350"), (200, "1200"), (500, "90000")], &[]), [350, 1_200, 90_000]);
    assert_eq!(ends(&[(200, "0"), (200, "0"), (504, "30")], &[]), [0, 0, 30_000_000]);
    assert_eq!(ends(&[(200, "200"), (404, "404"), (502, "500")], &[]), [0, 0, 0]);
    assert_eq!(ends(&[(200, "8443"), (200, "8443"), (200, "8443")], &[]), [0, 0, 0]);
    assert_eq!(ends(&[(200, "12"), (200, "90")], &[("duration", "duration_ms")]), [12_000, 90_000]);
}
