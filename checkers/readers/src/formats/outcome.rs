//! The words with which tools say whether an operation succeeded: `timeout`, `yes`, `409 Conflict`.
//!
//! A failure is certain only if its cause is known or nothing contradicts it. Otherwise the operation counts as `info`,
//! because a write that timed out may still take effect.

use std::borrow::Cow;

use shakedown_history::Value;

/// The outcome that a status names: `ok`, `fail` or `info`.
pub(crate) fn outcome_of(status: &str) -> Option<&'static str> {
    let status = status.to_ascii_lowercase();
    // `200 OK`
    let code = status.split(' ').next().filter(|code| code.len() == 3 && code.parse::<u16>().is_ok());
    Some(match code.unwrap_or(&status) {
        "ok" | "success" | "succeeded" | "done" | "true" => "ok",
        "fail" | "failed" | "failure" | "false" | "aborted" | "conflict" | "rejected" => "fail",
        // The key-value labs: a server that is not the leader does nothing.
        "errwrongleader" | "errwronggroup" => "fail",
        "info" | "unknown" | "timeout" | "pending" | "error" | "unavailable" | "canceled" | "cancelled" => "info",
        // Codes of HTTP. A server that answers 408 or 5xx may have done what it was asked.
        found if code == Some(found) => match found.as_bytes()[0] {
            b'2' => "ok",
            b'4' if !matches!(found, "408" | "499") => "fail",
            _ => "info",
        },
        _ => return None,
    })
}

/// Parses a truth value as programs, databases and data frames write it.
pub(crate) fn truth_of(word: &str) -> Option<bool> {
    match &*word.strip_suffix(".0").unwrap_or(word).to_ascii_lowercase() {
        "true" | "t" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// True if the content of a field such as `success` says that the operation succeeded.
pub(crate) fn is_success(word: &str) -> bool {
    truth_of(word).unwrap_or_else(|| outcome_of(word) == Some("ok"))
}

/// True if the content of a field `error` is an error, and not `false` or `none`.
pub(crate) fn is_error(word: &str) -> bool {
    let is_missing = || matches!(&*word.to_ascii_lowercase(), "" | "none" | "nil" | "null");
    truth_of(word).unwrap_or_else(|| !is_missing() && outcome_of(word) != Some("ok"))
}

/// True for a status that gives no cause, so that an error beside it determines the outcome. The documented `fail` is
/// certain.
pub(crate) fn is_plain_failure(status: &str) -> bool {
    matches!(&*status.to_ascii_lowercase(), "false" | "failed" | "failure")
}

/// The outcome of an operation that did not succeed.
pub(crate) fn outcome_of_failure(error: Option<&str>) -> &'static str {
    if error.is_none_or(|error| outcome_of(error) == Some("fail")) { "fail" } else { "info" }
}

/// The text of a value, without quotes.
pub(crate) fn word_of(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Text(text) => Cow::Borrowed(text),
        other => Cow::Owned(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn only_certain_failures_are_failures_and_only_successes_are_ok() {
        let rows = |header: &str, ends: &[&str]| {
            let row = |(n, end): (usize, &&str)| format!("0,write,{n},{n}1,{n}2,{end}\n");
            format!("client,op,value,start,end,{header}\n{}", ends.iter().enumerate().map(row).collect::<String>())
        };
        let events = |header: &str, pairs: &[[&str; 2]]| {
            let pair = |(n, [call, end]): (usize, &[&str; 2])| format!("0,write,{n},{call}\n0,write,{n},{end}\n");
            format!("process,op,value,{header}\n{}", pairs.iter().enumerate().map(pair).collect::<String>())
        };
        let objects = |ends: &[&str]| {
            let event = |fields: &str| format!("{{\"process\":0,\"f\":\"write\",\"value\":1,{fields}}}\n");
            ends.iter().map(|end| event("\"type\":\"call\"") + &event(end)).collect::<String>()
        };
        let cases = [
            // An error beside a failure.
            (
                rows("success,error", &["true,", "false,timeout", "false,", "false,conflict", "false,ErrWrongLeader"]),
                "Ok Info Fail Fail Fail",
            ),
            (rows("success,error", &["true,false", "false,false", "true,timeout", "0,true"]), "Ok Fail Info Info"),
            (rows("status,error", &["failed,timeout", "fail,timeout", "400,no such table"]), "Info Fail Fail"),
            // Words in place of a truth value.
            (rows("success", &["yes", "timeout", "1.0", "0.0", "503", "Failed", "OK"]), "Ok Info Ok Fail Info Fail Ok"),
            // The outcome beside a phase, in either order.
            (events("status,phase", &[[",request", "fail,response"], [",request", "ok,response"]]), "Fail Ok"),
            (events("phase,status", &[["request,", "response,info"], ["request,ok", "response,ok"]]), "Info Ok"),
            (
                events(
                    "type,success",
                    &[["call,", "return,false"], ["call,", "return,timeout"], ["call,", "return,yes"]],
                ),
                "Info Info Ok",
            ),
            (
                objects(&[
                    r#""type":"return","ok":false"#,
                    r#""type":"return","success":0"#,
                    r#""type":"return","error":"timeout""#,
                    r#""type":"return","ok":true,"error":null"#,
                    r#""type":"return","status":0"#,
                ]),
                "Info Info Info Ok Ok",
            ),
            // An error that is none.
            (
                events("phase,error", &[["request,false", "response,false"], ["request,", "response,timeout"]]),
                "Ok Info",
            ),
        ];
        for (text, expected) in cases {
            let history = read("h", text.as_bytes()).unwrap_or_else(|error| panic!("{error}\n{text}"));
            let outcomes: Vec<_> = history.operations().map(|one| format!("{:?}", one.outcome())).collect();
            assert_eq!(outcomes.join(" "), expected, "{text}");
        }
    }
}
