//! Judges logs that are not histories of operations, such as logs of requests. Each kind of log has its own rules.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::json;
use shakedown_checkers::file::internal::{Reading, VerdictKind, is_repeatable, unreadable};
use shakedown_checkers::history::{Account, ReadError, ReadOptions, Reader};
use shakedown_checkers::locks::FENCED;
use shakedown_checkers::requests::{self, DEADLINE_KEPT, Judgement};
use shakedown_checkers::{Anomaly, History, Limits, Rule, Verdict};
use shakedown_results::{terminal, visible};

use super::output::Format;
use super::{graver, locks, page, reading, suspects};
use crate::check::CheckArguments;
use crate::options::list::unknown;
use crate::output::{CliError, Status, print, warn};

/// A kind of log, with the rules that the user asked for.
pub(super) trait Rules {
    type Log;

    const MODEL: &'static str;

    fn read(&self, reader: &Reader, file: &Path, options: &ReadOptions) -> Result<(Self::Log, Account), ReadError>;

    fn judge(&self, log: &Self::Log) -> Result<RuleResults, CliError>;

    /// The records as they were understood.
    fn records(log: &Self::Log) -> impl Iterator<Item = serde_json::Value>;
}

/// Judges each file and prints the results. Returns the worst status.
pub(super) fn judge_files(arguments: &CheckArguments, json: bool, rules: &impl Rules) -> Result<Status, CliError> {
    // The files are judged one after another.
    let limits = arguments.limits();
    let reader = reading::reader(arguments)?;
    if reader.mapping().is_some() || arguments.reading.propose {
        return Err(CliError(
            "mappings in TOML are for histories: logs of locks and requests take OLD=NEW pairs".to_owned(),
        ));
    }

    let judge = FileJudge { arguments, json, rules, reader, limits };
    let mut worst = Status::Held;
    for file in &arguments.files {
        let status = judge.judge_and_print(file).unwrap_or_else(|CliError(trouble)| {
            if json {
                print(json!({"schema": "shakedown/verdict/1", "file": file.to_string_lossy(), "error": trouble}));
            }
            warn(format_args!("error: {trouble}"));
            Status::Bad
        });
        worst = graver(worst, status);
    }
    Ok(worst)
}

/// The settings that all files share.
struct FileJudge<'a, R> {
    arguments: &'a CheckArguments,
    json: bool,
    rules: &'a R,
    reader: Reader,
    limits: Limits,
}

impl<R: Rules> FileJudge<'_, R> {
    fn judge_and_print(&self, file: &Path) -> Result<Status, CliError> {
        let FileJudge { arguments, json, rules, ref reader, ref limits } = *self;
        let begun = Instant::now();
        let options = ReadOptions { whole_lines: arguments.partial, ..limits.reading(begun) };
        let converts = arguments.output.format.is_some() && !json;

        let results = judge_file(rules, reader, file, &options, converts)?.at_least(arguments.at_least.unwrap_or(0));
        if arguments.reading.strict {
            results.reading.refuse_unused(file, reader)?;
        }

        let again = |reader: &Reader| judge_file(rules, reader, file, &options, false);
        let results = suspects::settled(results, file, reader, is_repeatable(file).then_some(&again as _))?;

        let page = results.write_page(file, arguments)?;
        if json {
            print(results.json(file, begun.elapsed()));
        } else if converts {
            // Standard output has the converted records.
            (results.text(file) + &page).lines().for_each(warn);
        } else {
            print(results.text(file) + &page);
        }
        Ok(Status::for_file(results.verdict()))
    }
}

/// Judges a file as a reader understands it. If `prints` is true, prints its records first.
fn judge_file<R: Rules>(
    rules: &R,
    reader: &Reader,
    file: &Path,
    options: &ReadOptions,
    prints: bool,
) -> Result<RuleResults, CliError> {
    let (log, account) = match rules.read(reader, file, options) {
        Ok(read) => read,
        Err(over @ ReadError::OverBudget { .. }) => {
            return Ok(RuleResults { model: R::MODEL, undecided: Some(over.to_string()), ..RuleResults::default() });
        }
        Err(error) => return Err(error.into()),
    };
    if prints {
        R::records(&log).for_each(print);
    }
    let is_cause = account.unreadable > 0 && !reader.skips_unreadable;
    let mut results =
        rules.judge(&log).map_err(|error| if is_cause { unreadable(&account, None).into() } else { error })?;
    results.notes.extend(
        (account.incomplete_lines > 0)
            .then(|| "a last line was ignored: it has no line ending and may be incomplete".to_owned()),
    );
    Ok(RuleResults { reading: Reading::new(account), ..results })
}

/// Refuses options that apply only to histories of operations.
pub(super) fn refuse_options(arguments: &CheckArguments, model: &str) -> Result<(), CliError> {
    let misfits = [
        ("--follow", arguments.follow),
        ("--join", arguments.join),
        ("--report", arguments.report.is_some() && model != locks::MODEL),
        ("--initial", arguments.initial.is_some()),
        ("--missing", arguments.missing.is_some()),
        ("--max-lost", arguments.invariants.max_lost.is_some()),
        ("--all", arguments.output.all),
        ("--reduce", arguments.output.reduce.is_some()),
        ("--as edn", arguments.output.format == Some(Format::Edn)),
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

/// The number of anomalies of a rule to show as text.
const SHOWN: usize = 3;

/// The result for one file.
#[derive(Default)]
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
    /// The number of requests that succeeded, or of events.
    pub successes: usize,
    /// The reason why the verdict cannot be valid, whatever the rules say.
    pub undecided: Option<String>,
    pub reading: Reading,
    /// With `--report`.
    pub drawn: Option<DrawnLog>,
}

/// A log as the operations that its page draws.
#[derive(Default)]
pub(super) struct DrawnLog {
    pub history: History,
    /// Those of the judgements, in order, with the operations of `history` as their proofs.
    pub anomalies: Vec<Anomaly>,
    /// The meaning of the operations.
    pub notes: Vec<String>,
}

impl RuleResults {
    pub(crate) fn verdict(&self) -> VerdictKind {
        let is = |word: &str| self.judgements().any(|(_, judgement)| judgement.verdict.word() == word);
        let is_open = |(rule, judgement): (&Rule, &Judgement)| {
            self.must_decide.contains(rule) && matches!(judgement.verdict, Verdict::Unknown(_))
        };
        match (is("invalid"), is("valid") && self.undecided.is_none() && !self.judgements().any(is_open)) {
            (true, _) => VerdictKind::Invalid,
            (_, true) => VerdictKind::Valid,
            _ => VerdictKind::Unknown,
        }
    }

    /// True if a violation stands whatever the lines hold that were not understood.
    ///
    /// No further record undoes a token that was accepted, or work that began. A rate hardly changes by one request in a
    /// hundred. Any line, however, may have a request for a lock or the end of a hold, since locks are sorted by time.
    pub(crate) fn is_proven(&self) -> bool {
        let Some(account) = &self.reading.account else { return false };
        let mut broken = self.judgements().filter(|(_, judgement)| !judgement.verdict.anomalies().is_empty());
        broken.any(|(rule, _)| {
            [FENCED, DEADLINE_KEPT].contains(rule)
                || requests::RULES.contains(rule) && account.unreadable * 100 <= account.records
        })
    }

    pub(crate) fn judgements(&self) -> impl Iterator<Item = (&Rule, &Judgement)> {
        self.judged.iter().filter_map(|(rule, judgement)| Some((rule, judgement.as_ref().ok()?)))
    }

    /// Applies `--at-least`.
    fn at_least(self, least: usize) -> RuleResults {
        let (found, all) = (self.successes, self.operations);
        let too_few = (found < least)
            .then(|| format!("only {found} of {all} operations succeeded, and --at-least requires {least}"));
        RuleResults { undecided: self.undecided.or(too_few), ..self }
    }

    /// Writes the page that `--report` asks for, and returns the line that names it.
    fn write_page(&self, file: &Path, arguments: &CheckArguments) -> Result<String, CliError> {
        let Some(out) = &arguments.report else { return Ok(String::new()) };

        // A file beyond the limits has no operations, but its page says why.
        let empty = DrawnLog::default();
        let path = page::write_log(self, self.drawn.as_ref().unwrap_or(&empty), &file.display().to_string(), out)?;
        Ok(format!("\n  report   {}", path.display()))
    }

    pub(crate) fn text(&self, file: &Path) -> String {
        let mut lines = vec![reading::headline(&self.reading, &file.display().to_string(), self.verdict().word())];
        lines
            .extend(reading::lines(&self.reading).chain(self.undecided.iter().map(|reason| terminal::wrapped(reason))));
        lines.extend(self.notes.iter().map(|note| terminal::wrapped(&format!("note: {note}"))));
        let mut proofs = self.proofs.iter();
        for (rule, judgement) in &self.judged {
            match judgement {
                Ok(judgement) => {
                    lines.push(format!("  {:<17} {}", rule.name, judgement.verdict.word()));
                    lines.push(terminal::wrapped(&judgement.sentence));
                    let anomalies = judgement.verdict.anomalies();
                    for (nth, (anomaly, steps)) in
                        anomalies.iter().zip(proofs.by_ref()).enumerate().filter(|(nth, _)| *nth < SHOWN)
                    {
                        lines.extend((nth > 0).then(|| terminal::wrapped(&anomaly.sentence)));
                        lines
                            .extend(steps.iter().map(|(line, step)| format!("      line {line:<6} {}", visible(step))));
                    }
                    if anomalies.len() > SHOWN {
                        lines.push(format!("  and {} more: --format json lists them", anomalies.len() - SHOWN));
                    }
                }
                Err(reason) => lines.push(format!("  {:<17} not judged: {}", rule.name, visible(reason))),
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
            "verdict": self.verdict().word(),
            "operations": self.operations,
            "seconds": took.as_secs_f64(),
            "anomalies": anomalies.collect::<Vec<_>>(),
            "rules": rules.collect::<Vec<_>>(),
            "notes": self.notes.iter().chain(&self.reading.notes).collect::<Vec<_>>(),
            "undecided": self.undecided,
            "read": reading::json(&self.reading),
        });
        line.to_string()
    }
}
