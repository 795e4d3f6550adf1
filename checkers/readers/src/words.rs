//! Words whose meaning does not depend on a format: outcomes such as `timeout`, `yes` and `409 Conflict`, and the names
//! of loggers' fields.

use shakedown_history::{EventType, Value};

/// Of several answers in one record, the last in this order counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Answer {
    Ok,
    Failed,
    /// The condition of a write did not hold, which says something about its key.
    NotApplied,
    /// A read that found nothing has succeeded: it observed that the value is missing.
    NotFound,
    Unknown,
}

impl Answer {
    /// The outcome that a status names.
    pub(crate) fn named(status: &str) -> Option<Answer> {
        if status == "ok" {
            return Some(Answer::Ok);
        }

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
            (None, text)
                if ["keynotfound", "keydoesnotexist", "norows", "codenotfound"]
                    .iter()
                    .any(|part| text.contains(part)) =>
            {
                Answer::NotFound
            }
            (Some(412), _) | (_, "notapplied" | "preconditionfailed" | "errversion") => Answer::NotApplied,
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

    pub(crate) fn event_type(self) -> EventType {
        match self {
            Answer::Ok | Answer::NotFound | Answer::NotApplied => EventType::Ok,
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

/// True for the `OK` of Redis, which some clients turn into `true`.
pub(crate) fn says_ok(result: &Value) -> bool {
    match result {
        Value::Text(word) => word.eq_ignore_ascii_case("ok") || word.eq_ignore_ascii_case("true"),
        other => *other == Value::Bool(true),
    }
}

/// Compares two short texts. Two overlapping words, or a loop, are faster than a call of `memcmp`.
#[inline(always)]
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    are_same_bytes(one.as_bytes(), other.as_bytes())
}

#[inline(always)]
pub(crate) fn are_same_bytes(one: &[u8], other: &[u8]) -> bool {
    match one.len() {
        length if length != other.len() => false,
        0..4 => one.iter().zip(other).all(|(one, other)| one == other),
        4..=8 => one.last_chunk::<4>() == other.last_chunk() && one.first_chunk::<4>() == other.first_chunk(),
        9..=16 => one.last_chunk::<8>() == other.last_chunk() && one.first_chunk::<8>() == other.first_chunk(),
        17..=32 => one.last_chunk::<16>() == other.last_chunk() && one.first_chunk::<16>() == other.first_chunk(),
        _ => one == other,
    }
}

/// A name or a word in lower case, without separators.
pub(crate) fn plain(name: &str) -> String {
    name.chars().filter(|char| char.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// The name that the model `store` has for one of its counters. The argument must be [`plain`].
pub(crate) fn counter_of_store(name: &str) -> Option<&'static str> {
    match name {
        "version" => Some("version"),
        "modrevision" => Some("mod_revision"),
        "revision" | "rev" => Some("revision"),
        _ => None,
    }
}

/// True for an error that is known to be a timeout or a broken connection.
pub(crate) fn is_no_answer(error: &str) -> bool {
    const SIGNS: &str = "timeout timedout etimedout deadlineexceeded deadlinehaselapsed connectionreset connectionrefused \
        connectionclosed connectionlost connectionabort connectionerror closednetwork econn brokenpipe epipe hangup \
        disconnect unreachable serviceunavailable codeunavailable contextcancel unexpectedeof errmaybe indeterminate";
    error.ends_with("EOF") || has_word_beginning(error, SIGNS)
}

/// True for an error that may be about a missing key. `ENOTFOUND` is about a host.
pub(crate) fn mentions_absence(error: &str) -> bool {
    has_word_beginning(error, "notfound nosuchkey notexist") && !error.contains("ENOTFOUND")
}

/// Like [`is_no_answer`], but false for a refusal that only mentions a timeout. A key in a URL or in quotes may be any
/// word.
pub(crate) fn is_only_no_answer(error: &str) -> bool {
    const REFUSALS: &str = "invalidargument denied forbidden unauthorized mustbe quotaexceeded retryafter";
    is_no_answer(error) && !has_word_beginning(error.split(['"', '/']).next().unwrap_or(error), REFUSALS)
}

/// True if the text goes on with one of these beginnings at the start of a word. Separators and case do not matter.
fn has_word_beginning(text: &str, beginnings: &str) -> bool {
    let before = std::iter::once(' ').chain(text.chars());
    let is_start = |char: char, before: char| char.is_uppercase() || char.is_alphabetic() && !before.is_alphabetic();

    text.char_indices().zip(before).filter(|((_, char), before)| is_start(*char, *before)).any(|((at, _), _)| {
        let letters = text[at..].bytes().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
        beginnings.split(' ').any(|known| letters.clone().take(known.len()).eq(known.bytes()))
    })
}

/// True for the names with which loggers and tests say where and how a request ran: `trace_id`, `hostName`.
pub(crate) fn is_descriptive(path: &str) -> bool {
    const BEGINNINGS: &str = "level severity logger msg message comment note caller source stream region zone service \
        latency duration elapsed bytes term test seed run consistency sampled";
    path == "v" || names_route(path) || has_word_beginning(path.rsplit('.').next().unwrap_or(path), BEGINNINGS)
}

/// True for the descriptive names that say who sent a request, to which server, and how often.
pub(crate) fn names_route(path: &str) -> bool {
    const BEGINNINGS: &str = "pid thread trace span node host server replica leader peer addr endpoint url port pod container attempt retr seq";
    has_word_beginning(path.rsplit('.').next().unwrap_or(path), BEGINNINGS)
}

/// True for the name of what a request cost, which may be nothing for some functions: `retries`, `latency_ms`.
pub(crate) fn names_cost(path: &str) -> bool {
    const COSTS: &str = "retries retry attempt latency duration elapsed wait bytes";
    const BEFORE: [&str; 5] = ["", "n", "num", "total", "retry"];
    const AFTER: [&str; 9] = ["", "s", "ms", "us", "ns", "count", "no", "num", "number"];

    let name = plain(path.rsplit('.').next().unwrap_or(path));
    let mut around = COSTS.split(' ').filter_map(|cost| name.split_once(cost));
    around.any(|(before, after)| BEFORE.contains(&before) && AFTER.contains(&after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_differ_in_any_byte_are_not_the_same() {
        for length in 0..20 {
            let text = "a".repeat(length);
            assert!(is_same(&text, &text) && !is_same(&text, &"a".repeat(length + 1)));
            for at in 0..length {
                assert!(!is_same(&text, &format!("{}b{}", &text[..at], &text[at + 1..])), "{at} of {length}");
            }
        }
    }
}
