//! The words with which tools say whether an operation succeeded: `timeout`, `yes`, `409 Conflict`.
//!
//! A failure is certain only if its cause is known or nothing contradicts it. Otherwise the outcome is unknown, because
//! a write that timed out may still take effect.

use shakedown_history::EventType;

use super::cell::Cell;
use super::fields::plain;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Ok,
    /// A read that found nothing has succeeded: it observed that the value is missing.
    NotFound,
    Failed,
    Unknown,
}

pub(crate) const EXPECTED: &str = "an outcome: ok, fail or info, to which --rename translates other words";

impl Answer {
    /// The outcome that a status names.
    pub fn named(status: &str) -> Option<Answer> {
        // `200 OK`
        let code =
            status.split([' ', '.']).next().filter(|code| code.len() == 3).and_then(|code| code.parse::<u16>().ok());
        Some(match (code, &*plain(status)) {
            (Some(200..300), _) => Answer::Ok,
            (Some(404), _) | (_, "notfound" | "keynotfound" | "nosuchkey" | "errnokey" | "missing" | "miss") => {
                Answer::NotFound
            }
            // The clients of Redis, ZooKeeper and etcd, Python, and Go's `database/sql`.
            (_, "redisnil" | "nonode" | "enoent" | "keyerror") => Answer::NotFound,
            (None, text) if ["keynotfound", "keydoesnotexist", "norows"].iter().any(|part| text.contains(part)) => {
                Answer::NotFound
            }
            // A server that answers 408 or 5xx may have done what it was asked.
            (Some(408 | 499 | 100..200 | 300..400 | 500..600), _) => Answer::Unknown,
            (Some(400..500), _) => Answer::Failed,
            (_, "ok" | "success" | "succeeded" | "successful" | "done" | "true" | "0") => Answer::Ok,
            (_, "commit" | "committed" | "applied" | "acked" | "acknowledged" | "accepted") => Answer::Ok,
            (
                _,
                "fail" | "failed" | "failure" | "false" | "aborted" | "rollback" | "rolledback" | "conflict"
                | "rejected",
            ) => Answer::Failed,
            // The key-value labs: a server that is not the leader does nothing.
            (_, "errwrongleader" | "errwronggroup") => Answer::Failed,
            (_, "info" | "unknown" | "pending" | "error" | "unavailable" | "canceled" | "cancelled") => Answer::Unknown,
            (_, "timeout" | "timedout" | "deadlineexceeded") => Answer::Unknown,
            _ => return None,
        })
    }

    /// The outcome of an operation with this status and error. `is_truth` is true for a field such as `success`, where 0
    /// is a failure. Returns `None` for an unknown status.
    pub fn of(status: Option<&str>, is_truth: bool, error: Option<&str>, has_result: bool) -> Option<Answer> {
        let truth = status.filter(|_| is_truth).and_then(truth_of);
        let status = truth.map(|truth| if truth { "true" } else { "false" }).or(status);
        let by_error = error.map(|error| Answer::named(error).filter(|answer| *answer != Answer::Ok));
        // These words give no cause, so an error beside them decides. The documented `fail` is certain.
        let is_plain =
            |status: &str| ["false", "failed", "failure"].iter().any(|word| status.eq_ignore_ascii_case(word));
        let answer = match (status, by_error) {
            (None, None) => Answer::Ok,
            (None, Some(Some(Answer::NotFound))) if has_result => Answer::NotFound,
            (None, Some(_)) => Answer::Unknown,
            (Some("true"), Some(_)) => Answer::Unknown,
            (Some(status), Some(cause)) if is_plain(status) => cause.unwrap_or(Answer::Unknown),
            (Some(status), _) => Answer::named(status)?,
        };
        Some(if answer == Answer::NotFound && !has_result { Answer::Failed } else { answer })
    }

    pub fn event_type(self) -> EventType {
        match self {
            Answer::Ok | Answer::NotFound => EventType::Ok,
            Answer::Failed => EventType::Fail,
            Answer::Unknown => EventType::Info,
        }
    }
}

/// Parses a truth value as programs, databases and data frames write it.
pub(crate) fn truth_of(word: &str) -> Option<bool> {
    match &*word.strip_suffix(".0").unwrap_or(word).to_ascii_lowercase() {
        "true" | "t" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// True if the content of a field `error` is an error, and no placeholder such as `false`, `<nil>` or `-`.
pub(crate) fn is_error(word: &str) -> bool {
    let is_missing = || {
        matches!(
            &*plain(word),
            "" | "none" | "nil" | "null" | "na" | "nan" | "undefined" | "noerror" | "errnone" | "snil"
        )
    };
    // Go writes `{}` for an error, and gRPC `{"code":0,"message":""}` for none.
    if let Some(fields) = Cell::Json(word).fields() {
        return fields.is_empty()
            || fields.iter().any(|field| {
                field.cell.is_nested() && field.cell.text().len() > 2
                    || !field.cell.is_nested() && is_error(&field.cell.text())
            });
    }
    truth_of(word).unwrap_or_else(|| !is_missing() && Answer::named(word) != Some(Answer::Ok))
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
                "Fail Info Ok",
            ),
            (
                objects(&[
                    r#""type":"return","ok":false"#,
                    r#""type":"return","success":0"#,
                    r#""type":"return","error":"timeout""#,
                    r#""type":"return","ok":true,"error":null"#,
                    r#""type":"return","status":0"#,
                ]),
                "Fail Fail Info Ok Ok",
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
