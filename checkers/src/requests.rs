//! **Requests under overload**: five rules for retries, circuit breakers, bulkheads, deadlines and load shedding.
//!
//! ```text
//!   client ──attempt──► gateway ──attempt──► service ──attempt──► database
//!          ◄── failed ──
//!          ──attempt 2─►                       all with the same request number
//! ```
//!
//! Each rule is a pure function of the [`Attempt`]s of a log, in order of their start. It returns a [`Judgement`]: the
//! verdict, a sentence with the numbers that decided it, and figures for reports. An [`OperationId`] in a proof is the
//! index of an attempt in the log.
//!
//! | rule | function | needs |
//! | --- | --- | --- |
//! | [`RECOVERS`] | [`recovers()`] | what clients saw, and the time of the trigger |
//! | [`RETRIES_BOUNDED`] | [`retries_bounded()`] | request numbers |
//! | [`BREAKER_OPENS`] | [`breaker_opens()`] | refused attempts, as the caller saw them |
//! | [`ISOLATED`] | [`isolated()`] | classes |
//! | [`DEADLINE_KEPT`] | [`deadline_kept()`] | deadlines, and the times at which work began |

mod breaker_opens;
mod deadline_kept;
mod isolated;
mod latency;
mod recovers;
mod retries_bounded;
#[cfg(test)]
mod testing;
mod user_requests;

use std::time::Duration;

use crate::history::OperationId;
use crate::{Anomaly, Rule, Undecided, Verdict};

pub use breaker_opens::{BreakerOptions, breaker_opens};
pub use deadline_kept::deadline_kept;
pub use isolated::{IsolationOptions, isolated};
pub use latency::{lasting_latency, time_out};
pub use recovers::{RecoveryOptions, outage, recovers};
pub use retries_bounded::{RetryOptions, retries_bounded};
#[doc(inline)]
pub use shakedown_history::requests::{Attempt, AttemptOutcome, Trigger};
#[cfg(feature = "read")]
#[doc(inline)]
pub use shakedown_readers::requests as log;

/// Goodput returns after a trigger.
pub const RECOVERS: Rule =
    Rule { name: "recovers", summary: "goodput is back soon after the trigger ended, at unchanged load" };
/// Retries stay within their budget.
pub const RETRIES_BOUNDED: Rule =
    Rule { name: "retries-bounded", summary: "no tier sends more attempts per request than its retry budget allows" };
/// A circuit breaker stops calls to a failing callee.
pub const BREAKER_OPENS: Rule = Rule {
    name: "breaker-opens",
    summary: "a circuit breaker opens after repeated failures, probes sparingly, and closes after recovery",
};
/// Overload in one class does not affect another.
pub const ISOLATED: Rule =
    Rule { name: "isolated", summary: "critical requests still succeed while batch requests are saturated" };
/// No work is done for callers that have given up.
pub const DEADLINE_KEPT: Rule =
    Rule { name: "deadline-kept", summary: "no work begins after its deadline, and no deadline exceeds its caller's" };

/// The five rules.
pub const RULES: [Rule; 5] = [RECOVERS, RETRIES_BOUNDED, BREAKER_OPENS, ISOLATED, DEADLINE_KEPT];

/// The result of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// The verdict. The proof of an anomaly holds indices of attempts.
    pub verdict: Verdict,
    /// The numbers that decided the verdict, in one sentence.
    pub sentence: String,
    /// Measurements by name. A name ending in `-ns` is a duration.
    pub figures: Vec<(&'static str, u64)>,
}

impl Judgement {
    pub(crate) fn valid(sentence: String) -> Judgement {
        Judgement { verdict: Verdict::Valid, sentence, figures: Vec::new() }
    }

    pub(crate) fn unknown(reason: impl Into<String>) -> Judgement {
        let reason = reason.into();
        let verdict = Verdict::Unknown(Undecided { reason: reason.clone() });
        Judgement { verdict, sentence: reason, figures: Vec::new() }
    }

    /// A violation, proved by the attempts at these indices.
    pub(crate) fn invalid(name: &'static str, proof: impl IntoIterator<Item = usize>, sentence: String) -> Judgement {
        let proof: Vec<OperationId> = proof.into_iter().map(|index| OperationId(index as u32)).collect();
        let anomaly = Anomaly { name, proof, sentence: sentence.clone(), ..Anomaly::default() };
        Judgement { verdict: Verdict::Invalid(vec![anomaly]), sentence, figures: Vec::new() }
    }

    fn with_figures(self, figures: Vec<(&'static str, u64)>) -> Judgement {
        Judgement { figures, ..self }
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Formats nanoseconds: `6.2 s`, or `40 ms` below a second.
fn seconds(time: u64) -> String {
    match time {
        0..1_000_000_000 => format!("{} ms", time / 1_000_000),
        _ => format!("{:.1} s", time as f64 / 1e9),
    }
}
