//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use super::causes;

const EVENTS: &[(&str, &str)] = &[
    ("attempt", "tried to call {callee}[, attempt {number}]"),
    ("attempt-ended", "ended its request: {outcome}"),
    ("work-began", "began to work on a request"),
    ("restarted-by-health-check", "was restarted, because it did not answer a health check, and lost {lost|request}"),
    ("breaker-opened", "stopped sending requests for a while (its breaker opened)"),
    ("cache-miss", "had no valid value for the key in its cache"),
    ("charged", "charged account {object}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new("retries-spread", "Retries all at once", "the service gets the same burst of requests again"),
    Meaning::new("retries-bounded", "Too many retries", "the repeated requests keep an overloaded service overloaded"),
    Meaning::new(
        "breaker-opens",
        "Circuit breaker let too much through",
        "a service that is about to recover is overloaded again",
    ),
    Meaning::new(
        "canary-withdrawn",
        "Bad release kept in use",
        "clients get errors from a version that was already known to fail",
    ),
    Meaning::new(
        "deadline-kept",
        "Work after its deadline",
        "the work is useless, because nobody waits for it any more",
    ),
    Meaning::new("charged-once", "Charged twice", "the client pays more than once"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).invariants(INVARIANTS).causes(causes::RULES)
}
