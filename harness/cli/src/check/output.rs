//! Additional output of `shakedown check`: the operations that prove a violation, and histories in another format.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use shakedown_checkers::check::{Question, check};
use shakedown_checkers::history::{write_edn, write_json_lines};
use shakedown_checkers::{Budget, Checked, History};
use shakedown_history::internal::TieOrder;
use shakedown_history::internal::with_unicode_escapes;
use shakedown_results::store::owned::write_named;

use super::reduction;
use crate::output::{CliError, warn};

#[derive(Args)]
pub(crate) struct OutputArguments {
    /// The order of events [default: by index; without one, the lines and the times must give the same verdict]
    #[arg(long, value_name = "ORDER")]
    pub order_by: Option<Order>,
    /// List every wrong operation in the order of time, not only the first
    #[arg(long)]
    pub all: bool,
    /// Write the operations that prove the first violation to this file, as a small history
    #[arg(long, value_name = "OUT")]
    pub reduce: Option<PathBuf>,
    /// The format of --reduce; without --reduce, print the whole file as it was understood
    #[arg(id = "as", long = "as", value_name = "FORMAT")]
    pub format: Option<Format>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Order {
    /// Transactions committed in the order in which they ended, each with the snapshot taken at its start
    Commit,
    /// Events happened in the order of their times, which come from one clock
    Time,
    /// Events happened in the order of their lines
    Line,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// JSON Lines
    #[default]
    Jsonl,
    /// EDN, as Jepsen writes it
    Edn,
}

impl OutputArguments {
    /// The requested format, or the one that the file name implies.
    fn format_of(&self, file: &Path) -> Format {
        let by_name = if file.extension().is_some_and(|end| end == "edn") { Format::Edn } else { Format::Jsonl };
        self.format.unwrap_or(by_name)
    }

    /// Fails if `--reduce` names one of the files to check.
    pub(crate) fn spare(&self, inputs: &[PathBuf]) -> Result<(), CliError> {
        let Some(out) = self.reduce.as_ref().and_then(|out| out.canonicalize().ok()) else { return Ok(()) };
        match inputs.iter().find(|input| input.canonicalize().is_ok_and(|input| input == out)) {
            Some(input) => {
                Err(CliError(format!("--reduce {}: this file is being checked; name another", input.display())))
            }
            None => Ok(()),
        }
    }

    /// Converts the whole history, if requested.
    pub(crate) fn converted(&self, history: &History, question: &Question) -> Result<Option<String>, CliError> {
        let Some(format) = self.format.filter(|_| self.reduce.is_none()) else { return Ok(None) };
        if history.has_ties() {
            warn(
                "warning: several clients end one call and begin the next in the same tick, which events cannot \
                 express. They continue as new processes, so the converted history may get another verdict",
            );
        }
        Ok(Some(written(history, question, format)?.trim_end().to_owned()))
    }

    /// Writes the operations that prove the first violation, if requested. Returns a sentence that names the file.
    pub(crate) fn reduce(&self, checked: &Checked, question: &Question) -> Result<Option<String>, CliError> {
        let Some(out) = &self.reduce else { return Ok(None) };
        let mut anomalies = checked.verdict().anomalies().iter();
        let Some(anomaly) = anomalies.find(|anomaly| !anomaly.proof.is_empty()) else {
            return Ok(Some("there is no violation: --reduce wrote no history".to_owned()));
        };

        let anomalies_of = |part: &History| match check(part, question, &checked.budget) {
            Ok(again) => again.verdict().anomalies().to_vec(),
            Err(_) => Vec::new(),
        };
        let mut part = reduction::proving(&checked.history, anomaly, anomalies_of);
        if part.has_ties() {
            // Events need one order in each tick. Every order that keeps all ties has the violation.
            (part, _) = part.without_ties(TieOrder::Interleaved(&|_| 0));
        }

        let text = match written(&part, question, self.format_of(out)) {
            Ok(text) => text,
            Err(CliError(problem)) => return Ok(Some(format!("--reduce wrote no history. {problem}"))),
        };
        write_named(out, text.as_bytes()).map_err(|error| CliError(format!("--reduce {error}")))?;
        Ok(Some(format!("the {} operations that prove the violation are in {}", part.len(), out.display())))
    }
}

/// True if the checks would skip some reads of this history if it came from Jepsen.
fn has_judged_reads_of_nil(history: &History, question: &Question) -> bool {
    if !history.has_all_answers() || question.initial.is_none() {
        return false;
    }

    let mut as_jepsens = history.clone();
    as_jepsens.set_has_all_answers(false);
    check(&as_jepsens, question, &Budget::of_configurations(1)).is_ok_and(|answer| answer.unrecorded_reads() > 0)
}

/// The history as text. Invisible characters occur only in strings, where both formats escape them alike.
fn written(history: &History, question: &Question, format: Format) -> Result<String, CliError> {
    if format == Format::Edn && has_judged_reads_of_nil(history, question) {
        let problem = "EDN cannot express this history: under --initial, its nil means that a read was not recorded";
        return Err(CliError(format!("{problem}. Use --as jsonl")));
    }

    // The keys under the user's own model are its partitions, which it names again in each check.
    let history = match question.external {
        Some(_) => &history.clone().with_keys(vec![None; history.len()]),
        None => history,
    };

    let mut bytes = Vec::new();
    match format {
        Format::Jsonl => write_json_lines(history, &mut bytes)?,
        Format::Edn => write_edn(history, &mut bytes)?,
    }
    Ok(with_unicode_escapes(&String::from_utf8_lossy(&bytes)))
}
