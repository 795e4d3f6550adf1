//! Judges each rule for a log, or says what the log or the command lacks.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_checkers::requests::log::{Field, RequestLog, RetriesShown};
use shakedown_checkers::requests::{
    AttemptOutcome, BREAKER_OPENS, ISOLATED, IsolationOptions, Judgement, RECOVERS, RETRIES_BOUNDED, RecoveryOptions,
    RetryOptions, Trigger, breaker_opens, deadline_kept, isolated, lasting_latency, outage, recovers, retries_bounded,
};
use shakedown_checkers::{Rule, Undecided, Verdict};

use super::Request;

impl Request {
    /// Judges a rule, or says what is missing for it.
    pub(super) fn judge_rule(
        &self,
        rule: Rule,
        log: &RequestLog,
        trigger: Option<Trigger>,
    ) -> Result<Judgement, String> {
        let attempts = &log.attempts;
        if rule == RECOVERS {
            return self.judge_recovery(log, trigger);
        }

        if rule == RETRIES_BOUNDED {
            return match log.retries {
                RetriesShown::No if log.has(Field::Request) => {
                    Err("no `request_id` occurs twice and no request has an `attempt`, so retries are not known"
                        .to_owned())
                }
                RetriesShown::No => Err("no request has an `attempt` or a `request_id`".to_owned()),
                _ => {
                    // Each service without known callers is a tier.
                    let options = RetryOptions { per_caller: log.callers_by_service, ..self.retries };
                    Ok(retries_bounded(attempts, &options))
                }
            };
        }

        if rule == BREAKER_OPENS {
            let breaker = self.breaker.ok_or("--breaker 5/10s/5s says when the circuit breakers open")?;
            if log.retries == RetriesShown::ByCount {
                return Ok(unknown_because(
                    "each line holds all attempts of a request, and a breaker decides on each".to_owned(),
                ));
            }
            let judgement = breaker_opens(attempts, &breaker);
            let may_be_failures = attempts.iter().any(|attempt| attempt.outcome == AttemptOutcome::Refused);
            let hint = "--rename STATUS=failed counts a refusal such as 503 as a failure";
            return Ok(if may_be_failures { with_hint(judgement, hint) } else { judgement });
        }

        if rule == ISOLATED {
            return self.judge_isolation(log, trigger);
        }

        match log.has(Field::Deadline) || log.has(Field::Timeout) {
            true => Ok(deadline_kept(attempts)),
            false => Err("no request has a `deadline`".to_owned()),
        }
    }

    fn judge_recovery(&self, log: &RequestLog, trigger: Option<Trigger>) -> Result<Judgement, String> {
        let Some(trigger) = trigger else { return without_trigger(log) };
        let options = RecoveryOptions { within: self.within, ..RecoveryOptions::after(trigger) };
        let options = RecoveryOptions { omits_unanswered: log.omits_unanswered, ..options };
        let judgement = recovers(&log.attempts, &options);

        let may_be_late = judgement.verdict == Verdict::Valid && self.timeout.is_none();
        if may_be_late && let Some(latencies) = lasting_latency(&log.attempts, &options) {
            let [before, after] = latencies.map(|latency| latency / 1_000_000);
            let reason = format!(
                "requests succeed again, but many take about {after} ms instead of {before} ms. A server logs a success even \
                 if its client has left: --timeout D says how long clients wait"
            );
            return Ok(Judgement { figures: judgement.figures, ..unknown_because(reason) });
        }

        // The log may end too early for the allowed time, but decide a shorter one.
        Ok(match decidable_within(log, &options) {
            Some(time)
                if matches!(judgement.verdict, Verdict::Unknown(_)) && is_decided_within(log, &options, time) =>
            {
                with_hint(judgement, &format!("--within {time}s asks for less time"))
            }
            _ => judgement,
        })
    }

    fn judge_isolation(&self, log: &RequestLog, trigger: Option<Trigger>) -> Result<Judgement, String> {
        if !log.has(Field::Class) {
            return Err("no request has a `class`".to_owned());
        }

        let classes: BTreeSet<&str> = log.attempts.iter().map(|attempt| &*attempt.class).collect();
        let expected = ["critical", "batch"];
        let missing: Vec<&str> = expected.into_iter().filter(|class| !classes.contains(class)).collect();
        if !missing.is_empty() {
            let found: Vec<&str> = classes.iter().copied().take(5).collect();
            return Err(format!(
                "found the classes {}, expected `critical` and `batch`: --rename OLD=NEW translates classes",
                found.join(", ")
            ));
        }

        let judgement = isolated(&log.attempts, &IsolationOptions::outside(trigger, self.within));
        let hint = "the trigger and the time to recover were left out; if the trigger was a burst of batch requests, judge \
                    without --trigger";
        Ok(if self.trigger.is_some() { with_hint(judgement, hint) } else { judgement })
    }
}

/// If the log ends too early for the allowed recovery time, returns a shorter time that it can decide, in seconds.
fn decidable_within(log: &RequestLog, options: &RecoveryOptions) -> Option<u64> {
    let second = 1_000_000_000;
    let after = log.attempts.last()?.start.checked_sub(options.trigger.end?)?;
    let shown = after.checked_sub(options.window.as_nanos() as u64)? / second;
    (shown > 0 && u128::from(shown * second) < options.within.as_nanos()).then_some(shown)
}

/// True if the rule `recovers` has a verdict when this many seconds are allowed.
fn is_decided_within(log: &RequestLog, options: &RecoveryOptions, seconds: u64) -> bool {
    let options = RecoveryOptions { within: Duration::from_secs(seconds), ..*options };
    !matches!(recovers(&log.attempts, &options).verdict, Verdict::Unknown(_))
}

/// Judges the rule `recovers` for a log without a trigger. If requests failed for a while, the verdict is unknown.
fn without_trigger(log: &RequestLog) -> Result<Judgement, String> {
    let Some(times) = outage(&log.attempts) else {
        return Err("--trigger 10s..25s says when something was wrong".to_owned());
    };
    let [from, to] = times.map(|time| time.saturating_sub(log.beginning()) / 100_000_000);
    let [from, to] = [from, to].map(|tenths| format!("{}.{}", tenths / 10, tenths % 10));
    Ok(unknown_because(format!(
        "many requests failed between {from} and {to} s after the first one. Whether the service recovered in time depends on \
         when the cause ended: --trigger {from}s..END"
    )))
}

fn unknown_because(reason: String) -> Judgement {
    Judgement { verdict: Verdict::Unknown(Undecided { reason: reason.clone() }), sentence: reason, figures: Vec::new() }
}

/// Adds a hint on how to resolve an unknown verdict.
fn with_hint(judgement: Judgement, hint: &str) -> Judgement {
    match judgement.verdict {
        Verdict::Unknown(_) => {
            Judgement { figures: judgement.figures, ..unknown_because(format!("{}; {hint}", judgement.sentence)) }
        }
        _ => judgement,
    }
}
