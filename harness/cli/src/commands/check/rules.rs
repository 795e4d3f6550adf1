//! Judges logs that are not histories of operations, such as logs of requests. Each kind of log has its own rules.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::json;
use shakedown_checkers::requests::Judgement;
use shakedown_checkers::requests::log::LogOptions;
use shakedown_checkers::{Rule, Verdict};
use shakedown_results::{terminal, visible};

use super::{Limits, graver};
use crate::commands::check::CheckArguments;
use crate::commands::{CliError, Status, inert, print, unknown};

/// Judges each file and prints the results. Returns the worst status.
pub(super) fn judge_files(
    arguments: &CheckArguments,
    json: bool,
    judge: impl Fn(&Path, &LogOptions) -> Result<RuleResults, CliError>,
) -> Result<Status, CliError> {
    let limits = Limits::of(arguments)?;
    let options = LogOptions { renamed: arguments.rename.clone(), max_bytes: Some(limits.memory) };
    let mut worst = Status::Held;
    for file in &arguments.files {
        let begun = Instant::now();
        let status = match judge(file, &options) {
            Ok(results) => {
                print(if json { results.json(file, begun.elapsed()) } else { results.text(file) });
                results.status()
            }
            Err(CliError(trouble)) => {
                if json {
                    print(json!({"schema": "shakedown/verdict/1", "file": file, "error": trouble}));
                }
                anstream::eprintln!("error: {}", inert(&trouble));
                Status::Bad
            }
        };
        worst = graver(worst, status);
    }
    Ok(worst)
}

/// Refuses options that apply only to histories of operations.
pub(super) fn refuse_options(arguments: &CheckArguments, model: &str) -> Result<(), CliError> {
    let misfits = [
        ("--follow", arguments.follow),
        ("--join", arguments.join),
        ("--report", arguments.report.is_some()),
        ("--initial", arguments.initial.is_some()),
        ("--max-lost", arguments.invariants.max_lost.is_some()),
        ("--all", arguments.output.all),
        ("--reduce", arguments.output.reduce.is_some()),
        ("--as", arguments.output.format.is_some()),
        ("--order-by", arguments.output.order_by.is_some()),
    ];
    match misfits.into_iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => Err(CliError(format!("{option} does not apply to {model}"))),
        None => Ok(()),
    }
}

/// Returns the rule that `--consistency` names. Without one, all rules are judged.
pub(super) fn asked_rule(arguments: &CheckArguments, rules: &[Rule], model: &str) -> Result<Option<Rule>, CliError> {
    let Some(name) = arguments.consistency.as_deref().filter(|name| *name != "invariant") else { return Ok(None) };
    let names: Vec<&str> = rules.iter().map(|rule| rule.name).collect();
    let known = rules.iter().find(|rule| rule.name == name).copied();
    known.map(Some).ok_or_else(|| unknown(&format!("rule for {model}"), name, &names))
}

/// Returns an error if the only requested rule cannot be judged.
pub(super) fn refuse_undecidable(
    asked: Option<Rule>,
    judged: &[(Rule, Result<Judgement, String>)],
) -> Result<(), CliError> {
    match (asked, judged) {
        (Some(rule), [(_, Err(reason))]) => Err(CliError(format!("cannot judge {}: {reason}", rule.name))),
        _ => Ok(()),
    }
}

/// The result for one file.
pub(super) struct RuleResults {
    pub model: &'static str,
    /// The rule that the user asked for.
    pub asked: Option<Rule>,
    /// The rules that must hold for a valid verdict, unless they could not be judged at all.
    pub must_decide: Vec<Rule>,
    /// The number of requests or events.
    pub operations: usize,
    pub notes: Vec<String>,
    /// Each rule with its judgement, or the reason why it was not judged.
    pub judged: Vec<(Rule, Result<Judgement, String>)>,
    /// For each anomaly the line of each step in its proof, with a description.
    pub proofs: Vec<Vec<(u32, String)>>,
}

impl RuleResults {
    fn judgements(&self) -> impl Iterator<Item = (&Rule, &Judgement)> {
        self.judged.iter().filter_map(|(rule, judgement)| Some((rule, judgement.as_ref().ok()?)))
    }

    fn status(&self) -> Status {
        let is = |word: &str| self.judgements().any(|(_, judgement)| judgement.verdict.word() == word);
        let is_open = |(rule, judgement): (&Rule, &Judgement)| {
            self.must_decide.contains(rule) && matches!(judgement.verdict, Verdict::Unknown(_))
        };
        match (is("invalid"), is("valid") && !self.judgements().any(is_open)) {
            (true, _) => Status::Broken,
            (_, true) => Status::Held,
            _ => Status::Undecided,
        }
    }

    fn word(&self) -> &'static str {
        match self.status() {
            Status::Held => "valid",
            Status::Broken => "invalid",
            _ => "unknown",
        }
    }

    pub fn text(&self, file: &Path) -> String {
        let mut lines = vec![format!("{}: {}", visible(&file.display().to_string()), self.word())];
        lines.extend(self.notes.iter().map(|note| terminal::wrapped(&format!("note: {note}"))));
        let mut proofs = self.proofs.iter();
        for (rule, judgement) in &self.judged {
            match judgement {
                Ok(judgement) => {
                    lines.push(format!("  {:<17} {}", rule.name, judgement.verdict.word()));
                    lines.push(terminal::wrapped(&judgement.sentence));
                    for _ in judgement.verdict.anomalies() {
                        let steps = proofs.next().into_iter().flatten();
                        lines.extend(steps.map(|(line, step)| format!("      line {line:<6} {step}")));
                    }
                }
                Err(reason) => lines.push(format!("  {:<17} not judged: {reason}", rule.name)),
            }
        }
        lines.join("\n")
    }

    fn json(&self, file: &Path, took: Duration) -> String {
        let anomalies = self.judgements().flat_map(|(_, judgement)| judgement.verdict.anomalies());
        let anomalies = anomalies.zip(&self.proofs).map(|(anomaly, proof)| {
            let lines: Vec<u32> = proof.iter().map(|(line, _)| *line).collect();
            json!({"name": anomaly.name, "sentence": anomaly.sentence, "lines": lines})
        });
        let rules = self.judged.iter().map(|(rule, judgement)| match judgement {
            Ok(judgement) => {
                let figures = judgement.figures.iter().map(|(name, count)| ((*name).to_owned(), json!(count)));
                let figures: serde_json::Map<_, _> = figures.collect();
                let (verdict, sentence) = (judgement.verdict.word(), &judgement.sentence);
                json!({"rule": rule.name, "verdict": verdict, "sentence": sentence, "figures": figures})
            }
            Err(reason) => json!({"rule": rule.name, "verdict": null, "not_judged": reason}),
        });
        let line = json!({
            "schema": "shakedown/verdict/1",
            "file": file,
            "model": self.model,
            "consistency": self.asked.map_or("invariant", |rule| rule.name),
            "verdict": self.word(),
            "operations": self.operations,
            "seconds": took.as_secs_f64(),
            "anomalies": anomalies.collect::<Vec<_>>(),
            "rules": rules.collect::<Vec<_>>(),
            "notes": self.notes,
        });
        line.to_string()
    }
}
