//! Logs whose meaning is easy to mistake, each with the options and a part of the output.

use std::time::Instant;

use clap::Parser;
use shakedown_checkers::file::internal::Reading;

use super::*;
use crate::check::{reading, result_of, suspects};

#[derive(Parser)]
struct CommandLine {
    #[command(flatten)]
    arguments: CheckArguments,
}

/// Checks a log, and returns the output or the error on one line.
fn output(options: &str, log: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("log");
    std::fs::write(&file, log).unwrap();
    let words = ["check", file.to_str().unwrap()].into_iter().chain(options.split_whitespace());
    let CommandLine { arguments } = CommandLine::parse_from(words);
    let check = || -> Result<String, CliError> {
        if arguments.model.is_none() {
            return Ok(result_of(&arguments, &arguments.options()?, &file)?.text());
        }
        let (request, reader) = (Request::new(&arguments)?, reading::reader(&arguments)?);
        let options = ReadOptions { whole_lines: arguments.partial, ..arguments.limits().reading(Instant::now()) };
        let (log, account) = request.read(&reader, &file, &options)?;
        let results = RuleResults { reading: Reading::new(account), ..request.judge(&log)? };
        Ok(suspects::settled(results, &file, &reader, None)?.text(&file))
    };
    let text = check().unwrap_or_else(|CliError(trouble)| trouble);
    text.split_whitespace().collect::<Vec<&str>>().join(" ")
}

/// Repeats lines. `NTH` becomes the number of the repetition, and `NEXT` the one after it.
fn repeated(count: u32, lines: &str) -> String {
    let line = |nth: u32| lines.replace("NTH", &nth.to_string()).replace("NEXT", &(nth + 1).to_string()) + "\n";
    (0..count).map(line).collect()
}

/// Twenty seconds of traces through a gateway and a cart. From 6 s on, only the cart answers.
fn traces_without_gateway() -> String {
    let trace = |nth: u32| {
        let (at, status) = (nth * 100, if nth < 60 { 200 } else { 504 });
        format!(
            "{{\"time_ms\":{at},\"service\":\"gateway\",\"trace_id\":{nth},\"status\":{status},\"duration_ms\":12}}\n\
             {{\"time_ms\":{at},\"service\":\"cart\",\"trace_id\":{nth},\"status\":200,\"duration_ms\":5}}\n"
        )
    };
    (0..200).map(trace).collect()
}

#[test]
fn logs_are_not_mistaken() {
    const REQUESTS: &str = "--model requests";
    const SUCCEEDED: &str = "no attempt failed";
    let trace = r#"{"time_ms":NTH,"service":"gateway","trace_id":"tNTH","status":200,"duration_ms":12}
        {"time_ms":NTH,"service":"cart","trace_id":"tNTH","status":200,"duration_ms":5}"#;
    let failure = "{\"time_ms\":99,\"service\":\"cart\",\"trace_id\":\"x\",\"status\":500,\"duration_ms\":5}\n";
    let begin = r#"{"time_ms":0,"msg":"begin","request_id":"a"}
        {"time_ms":0,"latency_ms":5,"status":500,"request_id":"a"}"#;
    let success = r#"{"time_ms":NTH,"latency_ms":5,"status":200,"request_id":"bNTH","attempt":1}"#;
    let unnumbered = success.replace(",\"attempt\":1", "");
    let listening = "{\"time_ms\":1,\"msg\":\"listening\",\"error\":null}\n";
    let history = "client,action,value,start,end,status\n1,write,1,0,5,ok\n1,write,2,6,8,ok,9\n1,write,3,9,10,ok\n";
    let chain = r#"{"start_ms":0,"latency_ms":1,"status":500,"request_id":"a","caller":"jNTH","callee":"jNEXT"}"#;
    let retried = r#"{"start_ms":NTH,"latency_ms":5,"status":500,"retries":999},"#;
    let classes = r#"{"start_ms":NTH,"latency_ms":5,"status":200,"class":"batch"}
        {"start_ms":NTH,"latency_ms":5,"status":200,"class":"web"}"#;
    let isolated = r#"{"start_ms":NTH,"latency_ms":5,"status":500,"class":"batch","attempt":1}
        {"start_ms":NTH,"latency_ms":5,"status":200,"class":"critical","attempt":1}"#;
    let mut wrong = Vec::new();
    for (options, log, expected) in [
        // A trace through two services.
        (REQUESTS, repeated(13, trace) + failure, "retries-bounded valid"),
        ("--model requests --trigger 6s..10s", traces_without_gateway(), "recovers invalid"),
        // Messages with the identifier of a request.
        (REQUESTS, begin.to_owned() + "\n" + &repeated(99, &unnumbered), "no `request_id` occurs twice"),
        // Outcomes that are numbers or truth values.
        (REQUESTS, "start_ms,latency_ms,success,attempt\n".to_owned() + &repeated(9, "NTH,5,1,1"), SUCCEEDED),
        (REQUESTS, repeated(9, r#"{"start_ms":NTH,"end_ms":12,"code":0,"attempt":1}"#), SUCCEEDED),
        (REQUESTS, repeated(9, r#"{"time_ms":NTH,"latency_ms":12,"error":false,"attempt":1}"#), SUCCEEDED),
        (REQUESTS, repeated(9, r#"{"time_ms":NTH,"latency_ms":12,"error":null,"attempt":1}"#), SUCCEEDED),
        (
            REQUESTS,
            repeated(9, r#"{"time_ms":NTH,"latency_ms":12,"error":{"code":7},"attempt":1}"#),
            "0 retries in all",
        ),
        (REQUESTS, repeated(9, success) + listening, SUCCEEDED),
        // Identifiers that no floating-point number can hold.
        (
            REQUESTS,
            "start_ms,latency_ms,status,request_id\n".to_owned() + &repeated(9, "NTH,5,500,2026122014000000000NTH"),
            "no `request_id` occurs twice",
        ),
        (
            REQUESTS,
            repeated(9, r#"{"start_ms":NTH,"latency_ms":5,"status":500,"request_id":-202612201400000000NTH}"#),
            "no `request_id` occurs twice",
        ),
        (
            REQUESTS,
            repeated(9, r#"{"start_ms":NTH,"latency_ms":5,"status":500,"request_id":2026122014000000000NTH}"#),
            "no `request_id` occurs twice",
        ),
        // Few lines that stand for many attempts.
        (
            "--model requests --max-memory 1MiB",
            format!("[{}{{}}]", repeated(1_000, retried)),
            "the memory limit of 1048576 bytes was reached",
        ),
        (
            "--model requests --rename when=start",
            "when,latency_ms,status,attempt\n".to_owned() + &repeated(9, "2026-12-20T14:00:0NTHZ,5,200,1"),
            SUCCEEDED,
        ),
        // Each caller is a tier.
        (REQUESTS, repeated(100_000, chain), "retries-bounded valid"),
        // A malformed history must not be read as a log of requests.
        ("", history.to_owned(), "found 7 cells in a table of 6 columns"),
        ("--rename verb=f", history.replace("action", "verb"), "found 7 cells in a table of 6 columns"),
        (REQUESTS, repeated(9, classes), "--rename OLD=NEW translates classes"),
        // One valid rule makes the log valid, although another rule is unknown.
        (REQUESTS, repeated(9, isolated), "log: valid"),
    ] {
        // Guards against quadratic work. Unlike wall-clock time, CPU time does not grow on a busy machine.
        let begun = cpu_time::ThreadTime::now();
        let found = output(options, &log);
        let head: String = log.chars().take(300).collect();
        wrong.extend(
            (!found.contains(expected)).then(|| format!("{options}: expected {expected:?}, found {found}\n{head}")),
        );
        assert!(begun.elapsed() < Duration::from_secs(20), "{options}: too slow\n{head}");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}
