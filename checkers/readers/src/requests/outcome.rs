//! The outcomes that words, HTTP statuses and gRPC codes stand for.

use shakedown_history::requests::AttemptOutcome;

use crate::records::outcome::is_error;
use crate::records::plain;

/// Returns the outcome that a word stands for.
pub(super) fn of_word(word: &str) -> Option<AttemptOutcome> {
    Some(match &*plain(word) {
        "ok" | "success" | "succeeded" | "successful" | "true" | "passed" => AttemptOutcome::Ok,
        "failed" | "fail" | "failure" | "error" | "false" | "ko" => AttemptOutcome::Failed,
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
        // nginx writes 499 if the client gave up, and the load balancer of AWS 460.
        408 | 460 | 499 | 504 | 524 => AttemptOutcome::TimedOut,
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

/// Returns the outcome that the text of an error shows.
pub(super) fn of_error(text: &str) -> AttemptOutcome {
    let error = text.to_ascii_lowercase();
    match ["timeout", "timed out", "deadline exceeded"].iter().any(|part| error.contains(part)) {
        true => AttemptOutcome::TimedOut,
        false if is_error(text) => AttemptOutcome::Failed,
        false => AttemptOutcome::Ok,
    }
}
