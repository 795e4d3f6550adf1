//! The outcomes that words, HTTP statuses and gRPC codes stand for.

use shakedown_history::requests::AttemptOutcome;

/// Returns the outcome that a word stands for.
pub(super) fn of_word(word: &str) -> Option<AttemptOutcome> {
    let plain: String = word.chars().filter(|char| char.is_alphanumeric()).flat_map(char::to_lowercase).collect();
    Some(match &*plain {
        "ok" | "success" | "succeeded" | "successful" | "true" | "passed" => AttemptOutcome::Ok,
        "failed" | "fail" | "failure" | "error" | "false" => AttemptOutcome::Failed,
        "timedout" | "timeout" | "info" | "cancelled" | "canceled" | "deadlineexceeded" => AttemptOutcome::TimedOut,
        "refused" | "rejected" | "shed" | "dropped" | "open" | "unavailable" | "resourceexhausted" => {
            AttemptOutcome::Refused
        }
        // The other codes of gRPC.
        "unknown" | "invalidargument" | "notfound" | "alreadyexists" | "permissiondenied" | "failedprecondition"
        | "aborted" | "outofrange" | "unimplemented" | "internal" | "dataloss" | "unauthenticated" => {
            AttemptOutcome::Failed
        }
        _ => return None,
    })
}

/// Returns the number that a text begins with, as in `503 Service Unavailable`.
pub(super) fn code_in(text: &str) -> Option<u32> {
    let number: f64 = text.split_whitespace().next()?.parse().ok()?;
    (number >= 0.0 && number.fract() == 0.0).then_some(number as u32)
}

/// Returns the outcome that an HTTP status stands for.
pub(super) fn of_http_status(status: u32) -> AttemptOutcome {
    match status {
        100..400 => AttemptOutcome::Ok,
        // nginx writes 499 if the client gave up.
        408 | 499 | 504 | 524 => AttemptOutcome::TimedOut,
        429 | 503 => AttemptOutcome::Refused,
        _ => AttemptOutcome::Failed,
    }
}

/// Returns the outcome that a code of gRPC stands for.
pub(super) fn of_grpc_code(code: u32) -> AttemptOutcome {
    match code {
        0 => AttemptOutcome::Ok,
        // Cancelled, and deadline exceeded.
        1 | 4 => AttemptOutcome::TimedOut,
        // Resource exhausted, and unavailable.
        8 | 14 => AttemptOutcome::Refused,
        _ => AttemptOutcome::Failed,
    }
}
