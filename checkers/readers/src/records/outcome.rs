//! Tells an error from the placeholders that programs write for none.

use super::cell::Cell;
use crate::words::{Answer, plain, truth_of};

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
