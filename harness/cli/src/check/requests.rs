//! `shakedown check --model requests`: judges recorded logs of requests by the rules for retries and overload.

mod judgements;

use std::path::Path;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use shakedown_checkers::history::{Account, ReadError, ReadOptions, Reader};
use shakedown_checkers::requests::log::{RequestLog, date_of};
use shakedown_checkers::requests::{
    AttemptOutcome, BREAKER_OPENS, BreakerOptions, Judgement, RECOVERS, RULES, RetryOptions, Trigger, time_out,
};
use shakedown_checkers::{Anomaly, Rule};

use super::rules::{RuleResults, Rules, asked_rule, judge_files, refuse_options, refuse_undecidable};
use crate::check::CheckArguments;
use crate::options::durations::milliseconds;
use crate::output::{CliError, Status};

/// The name of the model.
pub(super) const MODEL: &str = "requests";

// Options of `--model requests`.
#[derive(Args)]
pub(crate) struct RequestArguments {
    /// For requests: when something was wrong, after the first request: 10s..25s; or two dates. The guarantee `recovers`
    /// needs it
    #[arg(long, value_name = "A..B")]
    trigger: Option<String>,
    /// For requests: the time in which goodput must be back after the trigger [default: 5s]
    #[arg(long, value_name = "D")]
    within: Option<String>,
    /// For requests: the time after which clients give up; later answers count as timeouts, even if a server logs 200
    #[arg(long, value_name = "D")]
    timeout: Option<String>,
    /// For requests: the number of retries allowed for 100 requests [default: 20]
    #[arg(long, value_name = "N")]
    retry_budget: Option<u32>,
    /// For requests: the circuit breakers: failures, the time in which they occur, and the time for which the breaker
    /// then stays open: 5/10s/5s. The guarantee `breaker-opens` needs it
    #[arg(long, value_name = "N/D/D")]
    breaker: Option<String>,
}

impl RequestArguments {
    /// Returns an option that was given, if any.
    fn given(&self) -> Option<&'static str> {
        let given = [
            ("--trigger", self.trigger.is_some()),
            ("--within", self.within.is_some()),
            ("--timeout", self.timeout.is_some()),
            ("--retry-budget", self.retry_budget.is_some()),
            ("--breaker", self.breaker.is_some()),
        ];
        given.into_iter().find_map(|(name, is_given)| is_given.then_some(name))
    }
}

/// Judges the files if they are logs of requests. Otherwise returns `None`.
pub(super) fn check(arguments: &CheckArguments, json: bool) -> Result<Option<Status>, CliError> {
    if arguments.model.as_deref() != Some(MODEL) {
        return match arguments.requests.given() {
            Some(option) => Err(CliError(format!("{option} applies only to --model {MODEL}"))),
            None => Ok(None),
        };
    }
    judge_files(arguments, json, &Request::new(arguments)?).map(Some)
}

/// The rules to judge, with their settings from the command line.
struct Request {
    /// The only rule to judge.
    rule: Option<Rule>,
    trigger: Option<When>,
    within: Duration,
    timeout: Option<Duration>,
    retries: RetryOptions,
    breaker: Option<BreakerOptions>,
}

/// The time of the trigger.
enum When {
    /// After the first request.
    After([Duration; 2]),
    /// Dates, in nanoseconds since 1970.
    Dates([u64; 2]),
}

impl Request {
    fn new(arguments: &CheckArguments) -> Result<Request, CliError> {
        refuse_options(arguments, MODEL)?;
        let given = &arguments.requests;
        Ok(Request {
            rule: asked_rule(arguments, &RULES, MODEL)?,
            trigger: given.trigger.as_deref().map(when).transpose()?,
            within: given.within.as_deref().map_or(Ok(Duration::from_secs(5)), |text| time("--within", text))?,
            timeout: given.timeout.as_deref().map(|text| time("--timeout", text)).transpose()?,
            retries: RetryOptions { percent: given.retry_budget.unwrap_or(20), ..RetryOptions::default() },
            breaker: given.breaker.as_deref().map(breaker).transpose()?,
        })
    }
}

impl Rules for Request {
    type Log = RequestLog;

    const MODEL: &'static str = MODEL;

    fn read(&self, reader: &Reader, file: &Path, options: &ReadOptions) -> Result<(RequestLog, Account), ReadError> {
        let (mut log, account) = reader.requests(file, options)?;
        self.timeout.into_iter().for_each(|timeout| time_out(&mut log.attempts, timeout));
        Ok((log, account))
    }

    fn records(log: &RequestLog) -> impl Iterator<Item = serde_json::Value> {
        log.attempts.iter().zip(&log.lines).map(|(one, line)| {
            json!({
                "line": line, "start_ns": one.start, "end_ns": one.end, "outcome": word(one.outcome).replace(' ', "-"),
                "request_id": one.request.to_string(), "attempt": one.number, "class": &*one.class, "caller": &*one.caller,
                "callee": &*one.callee, "timeout_ns": one.deadline.map(|time| time.saturating_sub(one.start)),
                "queue_ns": one.work_began.map(|time| time.saturating_sub(one.start)),
            })
        })
    }

    fn judge(&self, log: &RequestLog) -> Result<RuleResults, CliError> {
        let begin = log.beginning();
        let nanoseconds = |time: Duration| time.as_nanos() as u64;
        // `--trigger` overrides the trigger that the log states.
        let trigger = match &self.trigger {
            Some(When::After(times)) => {
                let [start, end] = times.map(|time| begin.saturating_add(nanoseconds(time)));
                Some(Trigger { start, end: Some(end) })
            }
            Some(When::Dates([start, end])) => Some(Trigger { start: *start, end: Some(*end) }),
            None => log.trigger,
        };

        let rules = RULES.into_iter().filter(|rule| self.rule.is_none_or(|only| only == *rule));
        let judged: Vec<(Rule, Result<Judgement, String>)> =
            rules.map(|rule| (rule, self.judge_rule(rule, log, trigger))).collect();
        refuse_undecidable(self.rule, &judged)?;

        let judgements = judged.iter().filter_map(|(_, judgement)| judgement.as_ref().ok());
        let anomalies = judgements.flat_map(|judgement| judgement.verdict.anomalies());
        let proofs = anomalies.map(|anomaly| proof(log, anomaly)).collect();

        let must_decide = |rule: &Rule| {
            self.rule == Some(*rule) || *rule == RECOVERS || *rule == BREAKER_OPENS && self.breaker.is_some()
        };
        Ok(RuleResults {
            model: MODEL,
            asked: self.rule.or(trigger.map(|_| RECOVERS)),
            // If requests failed and no trigger is given, it is unknown whether the service recovered.
            must_decide: RULES.into_iter().filter(must_decide).collect(),
            operations: log.attempts.len(),
            successes: log.attempts.iter().filter(|attempt| attempt.succeeded()).count(),
            notes: log.notes.clone(),
            judged,
            proofs,
            ..RuleResults::default()
        })
    }
}

fn word(outcome: AttemptOutcome) -> &'static str {
    match outcome {
        AttemptOutcome::Ok => "ok",
        AttemptOutcome::Failed => "failed",
        AttemptOutcome::TimedOut => "timed out",
        AttemptOutcome::Refused => "refused",
    }
}

/// Describes the attempts of a proof, each with its line.
fn proof(log: &RequestLog, anomaly: &Anomaly) -> Vec<(u32, String)> {
    let seconds = |time: u64| time.saturating_sub(log.beginning()) as f64 / 1e9;
    let describe = |row: usize| {
        let one = &log.attempts[row];
        let end = one.end.map(|end| format!("{:.3}", seconds(end))).unwrap_or_default();
        let (caller, callee, class, outcome) = (&one.caller, &one.callee, &one.class, word(one.outcome));
        let times = format!("{:.3}..{end} s", seconds(one.start));
        (log.lines[row], format!("{caller} to {callee}  {class}  attempt {}  {times}  {outcome}", one.number))
    };
    anomaly.proof.iter().map(|id| describe(id.row())).collect()
}

/// Parses the time of the trigger.
fn when(text: &str) -> Result<When, CliError> {
    let invalid = |problem: &str| CliError(format!("--trigger {text}: {problem}"));
    let (start, end) = text.split_once("..").ok_or_else(|| invalid("expected a beginning and an end: 10s..25s"))?;
    if end.trim().is_empty() {
        return Err(invalid("the trigger never ends, so nothing can recover from it: expected an end, as in 10s..25s"));
    }

    // Only dates contain `-` or `:`. Anything else is a duration, such as `10s`.
    let dates = [start, end].map(|date| {
        let is_date = date.contains(['-', ':']);
        if is_date { date_of(date.trim()) } else { None }
    });

    let (when, is_ordered) = match dates {
        [Some(start), Some(end)] => (When::Dates([start, end]), start < end),
        [None, None] => {
            let start = time("--trigger", start)?;
            let end = time("--trigger", end)?;
            (When::After([start, end]), start < end)
        }
        _ => return Err(invalid("expected two times after the first request, or two dates")),
    };
    if is_ordered { Ok(when) } else { Err(invalid("it ends before it begins")) }
}

/// Parses the settings of circuit breakers: `5/10s/5s`.
fn breaker(text: &str) -> Result<BreakerOptions, CliError> {
    let trouble = || CliError(format!("--breaker {text}: expected failures, their window and the open time: 5/10s/5s"));
    let parts: Vec<&str> = text.split('/').collect();
    let [failures, window, open] = parts[..] else { return Err(trouble()) };
    let failures = failures.parse().ok().filter(|failures| *failures > 0).ok_or_else(trouble)?;
    let (window, open) = (time("--breaker", window)?, time("--breaker", open)?);
    Ok(BreakerOptions { failures, window, open, ..BreakerOptions::default() })
}

/// Parses the value of an option as a time with its unit.
fn time(option: &str, text: &str) -> Result<Duration, CliError> {
    const WEEK: f64 = 7.0 * 24.0 * 3_600_000.0;
    let time = milliseconds(text.trim(), WEEK).map(Duration::from_millis);
    time.ok_or_else(|| CliError(format!("{option}: found {text:?}, expected a time with its unit: 10s, 1500ms, 2m")))
}

#[cfg(test)]
mod tests;
