//! `shakedown check --model locks`: judges recorded logs of locks by the rules for leases and fencing tokens.

use std::path::Path;

use shakedown_checkers::locks::log::{LockLog, read_lock_log_file};
use shakedown_checkers::locks::{LockEvent, ONE_HOLDER, RULES};
use shakedown_checkers::requests::Judgement;
use shakedown_checkers::requests::log::LogOptions;
use shakedown_checkers::{Anomaly, Rule};
use shakedown_results::visible;

use super::CheckArguments;
use super::rules::{RuleResults, asked_rule, judge_files, refuse_options, refuse_undecidable};
use crate::commands::{CliError, Status};

/// The name of the model.
pub(super) const MODEL: &str = "locks";

/// Judges the files if they are logs of locks. Otherwise returns `None`.
pub(super) fn check(arguments: &CheckArguments, json: bool) -> Result<Option<Status>, CliError> {
    if arguments.model.as_deref() != Some(MODEL) {
        return Ok(None);
    }
    refuse_options(arguments, MODEL)?;
    let asked = asked_rule(arguments, &RULES, MODEL)?;
    let judge = |file: &Path, options: &LogOptions| judge(&read_lock_log_file(file, options)?, asked);
    judge_files(arguments, json, judge).map(Some)
}

fn judge(log: &LockLog, asked: Option<Rule>) -> Result<RuleResults, CliError> {
    let judge_rule = |rule: Rule| {
        if rule == ONE_HOLDER && asked.is_none() && log.accesses() > 0 {
            return Err("tokens protect the resource from a second holder; --consistency one-holder judges it");
        }
        log.judge(rule)
    };
    let all = RULES.into_iter().filter(|rule| asked.is_none_or(|only| only == *rule));
    let judged: Vec<(Rule, Result<Judgement, String>)> =
        all.map(|rule| (rule, judge_rule(rule).map_err(str::to_owned))).collect();
    refuse_undecidable(asked, &judged)?;
    let judgements = judged.iter().filter_map(|(_, judgement)| judgement.as_ref().ok());
    let anomalies = judgements.flat_map(|judgement| judgement.verdict.anomalies());
    let proofs = anomalies.map(|anomaly| proof(log, anomaly)).collect();
    let skipped = (log.other_lines > 0).then(|| format!("{} lines were skipped: no events of a lock", log.other_lines));
    let notes = skipped.into_iter().collect();
    let must_decide = asked.into_iter().collect();
    Ok(RuleResults { model: MODEL, asked, must_decide, operations: log.entries.len(), notes, judged, proofs })
}

/// Describes the events of a proof, each with its line.
fn proof(log: &LockLog, anomaly: &Anomaly) -> Vec<(u32, String)> {
    let beginning = log.entries.iter().map(|entry| entry.at).min().unwrap_or(0);
    let describe = |row: usize| {
        let entry = &log.entries[row];
        let (who, what) = match &entry.event {
            LockEvent::Granted { holder } => (holder, "was given the lock".to_owned()),
            LockEvent::Acquired { holder, token: 0, .. } => (holder, "got the lock".to_owned()),
            LockEvent::Acquired { holder, token, .. } => (holder, format!("got the lock with token {token}")),
            LockEvent::Lost { holder } => (holder, "gave up the lock, or its lease expired".to_owned()),
            LockEvent::Fenced { holder } => (holder, "was cut off from the resource".to_owned()),
            LockEvent::Began { holder, .. } => (holder, "began to work".to_owned()),
            LockEvent::Accepted { holder, token } => (holder, format!("used the resource with token {token}")),
        };
        (log.lines[row], format!("{:.3} s  {} {what}", (entry.at - beginning) as f64 / 1e9, visible(who)))
    };
    anomaly.proof.iter().map(|id| describe(id.row())).collect()
}
