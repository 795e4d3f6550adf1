//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use super::causes;

const EVENTS: &[(&str, &str)] = &[
    // Also a call that the node refused itself, and never sent.
    ("attempt", "wanted to call {callee}[, attempt {number}]"),
    ("attempt-ended", "ended its request: {outcome}"),
    ("work-began", "began to work on a request"),
    ("restarted-by-health-check", "was restarted, because it did not answer a health check, and lost {lost|request}"),
    ("breaker-opened", "stopped sending requests for a while (its breaker opened)"),
    ("cache-miss", "had no valid value for the key in its cache"),
    ("charged", "charged account {object}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled("retries-spread", "the service can get the same burst of requests again"),
    Meaning::untitled("retries-bounded", "the repeated requests can keep an overloaded service overloaded"),
    Meaning::untitled("breaker-opens", "a failing service can get too many requests, or a recovered one none")
        .with_rule(
            "a breaker must open after repeated failures, and let a limited number of probes through after a pause",
        ),
    Meaning::untitled("canary-withdrawn", "a bad release can fail more requests than necessary").with_rule(
        "while old nodes serve, a new version may get only a few of the requests, and none after ten failures",
    ),
    Meaning::untitled("deadline-kept", "nodes can spend time on work that nobody waits for any more"),
    Meaning::untitled("charged-once", "a client can pay more or less than it owes"),
];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("charges", "", "charged object {key}: {value}"),
    ("breaker", "open", "opened its breaker for {key}"),
    ("queued", "", ""),
    ("working", "", ""),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().headlines(HEADLINES).events(EVENTS).invariants(INVARIANTS).causes(causes::RULES)
}
