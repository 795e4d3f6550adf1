//! The names that other tools than Jepsen give to the types of events.

use shakedown_history::EventType;

/// Looks up a type as other tools than Jepsen write it: `:ok`, `OK`, `return`.
pub(crate) fn spelled(name: &str) -> Option<EventType> {
    let exact = |name: &str| match name {
        "call" | "invocation" => Some(EventType::Invoke),
        "return" => Some(EventType::Ok),
        name => EventType::from_name(name),
    };
    exact(name).or_else(|| exact(&name.trim().trim_start_matches(':').to_ascii_lowercase()))
}

/// Looks up a phase of a request: its start, or its end.
pub(crate) fn of_phase(name: &str) -> Option<EventType> {
    match &*name.to_ascii_lowercase() {
        "request" | "start" | "begin" => Some(EventType::Invoke),
        _ => is_end(name).then_some(EventType::Ok),
    }
}

/// True for a type that names only the end of an operation. Other fields may say that it did not succeed.
pub(crate) fn is_end(name: &str) -> bool {
    if EventType::from_name(name).is_some() {
        return false;
    }

    let name = name.trim().trim_start_matches(':');
    ["return", "response", "end", "finish"].iter().any(|end| name.eq_ignore_ascii_case(end))
}
