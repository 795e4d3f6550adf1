//! The headline of a page: the claim and the verdict.

use shakedown_checkers::Rule;
use shakedown_checkers::requests::RECOVERS;

use crate::record::{AnomalyRecord, ONLY_MODE, RunRecord, VerdictWord};
use crate::text::{anomaly_words, clipped, visible};

/// The claim of a system file with `[tests]`.
pub const TESTS_PASS: Rule =
    Rule { name: "tests-pass", summary: "each test succeeds, unless it may fail under faults" };

/// The claims of the probes.
pub const DURABLE_WRITES: Rule = Rule { name: "answered-writes-last", summary: "a stop takes back no answered write" };
pub const ATOMIC_WRITES: Rule =
    Rule { name: "writes-are-atomic", summary: "a stop leaves the state before a request, or that after it" };
pub const SERIAL_WRITES: Rule = Rule {
    name: "writes-are-linearizable",
    summary: "two overlapping requests have the answers and the effect of one serial order",
};

/// Returns the anomaly that made the run fail, which is the first that violates a claim. For an example, it is the
/// anomaly that the mode allows.
pub(crate) fn failing(record: &RunRecord) -> Option<&AnomalyRecord> {
    match record.verdict {
        _ if let Some(example) = record.example() => Some(example),
        VerdictWord::Invalid => record.anomalies.iter().find(|anomaly| anomaly.claimed).or(record.anomalies.first()),
        VerdictWord::Valid | VerdictWord::Unknown => None,
    }
}

/// Returns the verdict and the rest of the headline: `raft-kv in mode leader-local claims linearizable; it is not
/// (stale read)`.
pub(crate) fn line(record: &RunRecord) -> (&'static str, String) {
    let subject = subject(record);
    let rest = match record.verdict {
        _ if let Some(example) = record.example() => allowed(record, example, &subject),
        VerdictWord::Invalid => broken(record, &subject) + &record.exclusion(),
        VerdictWord::Valid => held(record, &subject),
        VerdictWord::Unknown => undecided(record, &subject),
    };
    (record.heading(), rest)
}

/// The rest of the page calls the anomaly a failure, so this says by which guarantee it is one.
pub(crate) fn allowed(record: &RunRecord, example: &AnomalyRecord, subject: &str) -> String {
    let guarantee = visible(&example.breaks);
    match record.verdict {
        VerdictWord::Invalid => {
            format!("{subject} promises nothing under these faults, and this run breaks {guarantee}")
        }
        _ => format!("{subject} does not promise {guarantee}, and this run breaks it"),
    }
}

/// Returns true if the anomaly broke an invariant that protects its claim, and no client has seen the claim broken.
pub(crate) fn is_precaution(record: &RunRecord, anomaly: &AnomalyRecord) -> bool {
    let is_harm = |other: &AnomalyRecord| {
        other.claimed && other.breaks == anomaly.breaks && (!other.operations.is_empty() || other.name == other.breaks)
    };
    let is_invariant = ![RECOVERS.name, TESTS_PASS.name, "determinism"].contains(&&*anomaly.breaks);
    is_invariant && !record.marks.is_probe && anomaly.operations.is_empty() && !record.anomalies.iter().any(is_harm)
}

/// Example: `raft-kv in mode log`. The mode is omitted in systems with a single one.
pub(crate) fn subject(record: &RunRecord) -> String {
    match record.mode.as_str() {
        ONLY_MODE => clipped(&record.system, 80),
        mode => format!("{} in mode {}", clipped(&record.system, 40), clipped(mode, 40)),
    }
}

/// A system claims its guarantees; a history file was only checked for them.
fn promises(record: &RunRecord) -> &'static str {
    if record.nodes.is_empty() { "was checked for" } else { "promises" }
}

pub(crate) fn no_recovery(record: &RunRecord) -> &'static str {
    match record.applied_faults.iter().any(|fault| fault.began.is_some()) {
        true => "did not recover after the faults had ended",
        false => "was unavailable without any fault",
    }
}

pub(crate) const FAILED_COMMAND: &str = "did not complete a command of its operator";

fn broken(record: &RunRecord, subject: &str) -> String {
    let promises = promises(record);
    let Some(anomaly) = failing(record) else {
        return match record.claims.iter().find(|claim| claim.verdict == VerdictWord::Invalid) {
            Some(claim) => format!("{subject} {promises} {}; {}", visible(&claim.claim), negation(&claim.claim)),
            None if !record.recovered => format!("{subject} {}", no_recovery(record)),
            None => format!("{subject} failed, and no reason was recorded"),
        };
    };
    let words = anomaly_words(&anomaly.name);
    match anomaly.name.as_str() {
        "panic" => format!("{subject}: a node panicked"),
        "failure" => format!("{subject}: a node exited unexpectedly"),
        "no-recovery" => format!("{subject} {}", no_recovery(record)),
        crate::record::STUCK_ADMINISTRATION => format!("{subject} {FAILED_COMMAND}"),
        _ if record.claims.iter().any(|claim| claim.claim == anomaly.name) => {
            format!("{subject} {promises} {}; {}", visible(&anomaly.name), negation(&anomaly.name))
        }
        _ if anomaly.breaks == anomaly.name || is_precaution(record, anomaly) => {
            format!("{subject} violates its invariant “{words}”")
        }
        // The headline has plain words for the codes of the literature, such as `G-single-item`.
        code if code.starts_with(|first: char| first.is_ascii_uppercase()) => {
            format!("{subject} {promises} {}; {}", visible(&anomaly.breaks), negation(&anomaly.breaks))
        }
        _ => format!("{subject} {promises} {}; {} ({words})", visible(&anomaly.breaks), negation(&anomaly.breaks)),
    }
}

/// Returns the metastable failure of a run, if the mode allows it.
pub(crate) fn allowed_overload(record: &RunRecord) -> Option<&AnomalyRecord> {
    record.anomalies.iter().find(|anomaly| !anomaly.claimed && anomaly.name == "metastable-failure")
}

/// The verdict line of a valid run: the claims of `subject`, and whether they were exercised.
fn held(record: &RunRecord, subject: &str) -> String {
    let promises = promises(record);
    let claims: Vec<String> = record.claims.iter().map(|claim| visible(&claim.claim)).collect();

    if allowed_overload(record).is_some() {
        let claims = if claims.is_empty() { "nothing".to_owned() } else { format!("only {}", claims.join(", ")) };
        return format!(
            "{subject} stayed overloaded after the fault had ended, a metastable failure; it {promises} {claims}"
        );
    }

    let unexercised: Vec<String> = record.unexercised().map(visible).collect();
    match &claims[..] {
        claims if !unexercised.is_empty() => {
            format!("{subject} {promises} {}; none broke; not exercised: {}", claims.join(", "), unexercised.join(", "))
        }
        [] => format!("{subject} {promises} nothing; no errors were found"),
        [claim] => format!("{subject} {promises} {claim}; it held"),
        claims => format!("{subject} {promises} {}; they held", claims.join(", ")),
    }
}

fn undecided(record: &RunRecord, subject: &str) -> String {
    let promises = promises(record);
    let open: Vec<String> = record
        .claims
        .iter()
        .filter(|claim| claim.verdict == VerdictWord::Unknown)
        .map(|claim| visible(&claim.claim))
        .collect();
    match &open[..] {
        [] => format!("{subject} is undecided"),
        open => format!("{subject} {promises} {}; undecided", open.join(", ")),
    }
}

/// Names of guarantees are adjectives (`linearizable`) or nouns (`monotonic-reads`).
fn negation(guarantee: &str) -> &'static str {
    let adjective =
        guarantee.ends_with("serializable") || matches!(guarantee, "linearizable" | "sequential" | "causal");
    if adjective { "it is not" } else { "it does not hold" }
}
