//! `shakedown check --model locks`: judges recorded logs of locks by the rules for leases and fencing tokens.

mod history;

use std::path::Path;

use serde_json::json;
use shakedown_checkers::history::{Account, ReadError, ReadOptions, Reader};
use shakedown_checkers::locks::log::LockLog;
use shakedown_checkers::locks::{LockEvent, ONE_HOLDER, RULES, WRITES_UNDER_LOCK};
use shakedown_checkers::requests::Judgement;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Anomaly, Rule};
use shakedown_results::plural;

use super::CheckArguments;
use super::rules::{DrawnLog, RuleResults, Rules, asked_rule, judge_files, refuse_options, refuse_undecidable};
use crate::output::{CliError, Status};
use history::LockHistory;

/// The name of the model.
pub(super) const MODEL: &str = "locks";

/// Judges the files if they are logs of locks. Otherwise returns `None`.
pub(super) fn check(arguments: &CheckArguments, json: bool) -> Result<Option<Status>, CliError> {
    if arguments.model.as_deref() != Some(MODEL) {
        return Ok(None);
    }
    refuse_options(arguments, MODEL)?;
    let rules = [&RULES[..], &[WRITES_UNDER_LOCK]].concat();
    let asked = asked_rule(arguments, &rules, MODEL)?;
    let locks = Locks { rules: asked.map_or(rules, |only| vec![only]), asked, draws: arguments.report.is_some() };
    judge_files(arguments, json, &locks).map(Some)
}

struct Locks {
    rules: Vec<Rule>,
    asked: Option<Rule>,
    draws: bool,
}

impl Rules for Locks {
    type Log = LockLog;

    const MODEL: &'static str = MODEL;

    fn read(&self, reader: &Reader, file: &Path, options: &ReadOptions) -> Result<(LockLog, Account), ReadError> {
        LockLog::read(reader, file, options)
    }

    fn judge(&self, log: &LockLog) -> Result<RuleResults, CliError> {
        let judge_rule = |rule: Rule| match rule == ONE_HOLDER && self.asked.is_none() {
            true if log.accesses() > 0 => {
                Err("tokens protect the resource from a second holder; --consistency one-holder judges it")
            }
            true if log.has_terms() => {
                Err("an old leader may learn late of a new term; --consistency one-holder judges it")
            }
            _ => log.judge(rule),
        };
        let judged: Vec<(Rule, Result<Judgement, String>)> =
            self.rules.iter().map(|rule| (*rule, judge_rule(*rule).map_err(str::to_owned))).collect();
        refuse_undecidable(self.asked, &judged)?;

        let judgements = judged.iter().filter_map(|(_, judgement)| judgement.as_ref().ok());
        let anomalies = Vec::from_iter(judgements.flat_map(|judgement| judgement.verdict.anomalies()));
        let beginning = log.entries.iter().map(|entry| entry.at).min().unwrap_or(0);

        let mut notes = Vec::new();
        if log.plain_reads() > 0 {
            notes.push(format!("no rule judges the {} without a token", plural(log.plain_reads(), "read")));
        }
        let locks = log.locks().count();
        if locks > 1 {
            notes.push(format!("the log has {locks} locks, each judged alone"));
        }

        Ok(RuleResults {
            model: MODEL,
            asked: self.asked,
            must_decide: self.rules.clone(),
            operations: log.entries.len(),
            successes: log.entries.len(),
            notes,
            proofs: anomalies.iter().map(|anomaly| proof(log, anomaly, beginning)).collect(),
            drawn: self.draws.then(|| drawn(log, &anomalies)),
            judged,
            ..RuleResults::default()
        })
    }

    fn records(log: &LockLog) -> impl Iterator<Item = serde_json::Value> {
        log.locks().flat_map(|(lock, rows)| rows.map(move |row| (lock, row))).map(|(lock, row)| {
            let (event, holder, token) = match &log.entries[row].event {
                LockEvent::Granted { holder } => ("granted", holder, None),
                LockEvent::Acquired { holder, token, .. } => ("acquired", holder, Some(token).filter(|token| **token > 0)),
                LockEvent::Lost { holder } => ("released", holder, None),
                LockEvent::Fenced { holder } => ("fenced", holder, None),
                LockEvent::Began { holder, .. } => (if log.is_plain_write(row) { "write" } else { "began" }, holder, None),
                LockEvent::Accepted { holder, token } => ("accessed", holder, Some(token)),
            };
            let (line, time, mode) = (log.lines[row], log.entries[row].at, log.is_shared(row).then_some("shared"));
            json!({"line": line, "time_ns": time, "lock": lock, "event": event, "holder": &**holder, "token": token, "mode": mode})
        })
    }
}

fn drawn(log: &LockLog, anomalies: &[&Anomaly]) -> DrawnLog {
    let locks = LockHistory::new(log);
    let numbers = if locks.has_line_numbers { "; # is the line" } else { "" };

    DrawnLog {
        anomalies: anomalies.iter().map(|anomaly| locks.anomaly(anomaly)).collect(),
        notes: vec![format!(
            "a hold lasts until its release or the end of its lease, and its value is the token{numbers}"
        )],
        history: locks.history,
    }
}

/// Describes the events of a proof, each with its line.
fn proof(log: &LockLog, anomaly: &Anomaly, beginning: u64) -> Vec<(u32, String)> {
    let mut steps = Vec::new();
    for row in anomaly.proof.iter().map(|id| id.row()) {
        let entry = &log.entries[row];
        let holder = history::holder(&entry.event);
        // Without its renewal, the lease may have expired earlier.
        if let Some(renewal) = log.renewal_before(row) {
            steps.push((renewal.at, renewal.line, format!("{holder} renewed its lease")));
        }
        steps.push((entry.at, log.lines[row], format!("{holder} {}", action(log, row))));
    }

    steps.shared_sort_by_key(|(at, ..)| *at);
    let timed =
        |(at, line, step): (u64, u32, String)| (line, format!("{:.3} s  {step}", (at - beginning) as f64 / 1e9));
    steps.into_iter().map(timed).collect()
}

fn action(log: &LockLog, row: usize) -> String {
    match &log.entries[row].event {
        LockEvent::Granted { .. } => "was given the lock".to_owned(),
        LockEvent::Acquired { token: 0, .. } => "got the lock".to_owned(),
        LockEvent::Acquired { token, .. } => format!("got the lock with token {token}"),
        LockEvent::Lost { .. } => "gave up the lock, or its lease expired".to_owned(),
        LockEvent::Fenced { .. } => "was cut off from the resource".to_owned(),
        LockEvent::Began { .. } if log.is_plain_write(row) => "wrote without a token".to_owned(),
        LockEvent::Began { .. } => "began to work".to_owned(),
        LockEvent::Accepted { token, .. } => format!("used the resource with token {token}"),
    }
}
