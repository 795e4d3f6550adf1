//! Options for reading files, and the summary of each file that is printed with its verdict.

use clap::Args;
use serde_json::json;
use shakedown_checkers::file::internal::Reading;
use shakedown_checkers::history::{Account, EventOrder, Pattern, Reader};
use shakedown_results::terminal;

use super::CheckArguments;
use super::mapping::MappingFile;
use super::output::Order;
use crate::output::CliError;

#[derive(Args)]
pub(crate) struct ReadingArguments {
    /// Obey this TOML file, which says what the fields of records mean, and guess nothing. Also accepts pairs for
    /// --rename, one OLD=NEW in each line
    #[arg(long, value_name = "FILE", value_parser = MappingFile::read)]
    mapping: Option<MappingFile>,
    /// Print a mapping for the file, with the undecided entries marked, and judge nothing
    #[arg(long, conflicts_with_all = ["follow", "join", "report"])]
    pub(super) propose: bool,
    /// Read a text log with a regular expression, whose named groups are the fields: '(?P<time>\S+) (?P<event>\w+)'
    #[arg(long, value_name = "REGEX", value_parser = Pattern::new, allow_hyphen_values = true)]
    #[allow(rustdoc::invalid_html_tags, reason = "clap shows this text")]
    pattern: Option<Pattern>,
    /// Judge the rest if lines or fields are not understood, although they may hide a violation
    #[arg(long)]
    skip_unreadable: bool,
    /// Refuse a file with overlapping calls of a client, or with an unused field that is not renamed to `ignored`
    #[arg(long, conflicts_with = "skip_unreadable")]
    pub(super) strict: bool,
}

/// The reader that the options describe.
pub(super) fn reader(arguments: &CheckArguments) -> Result<Reader, CliError> {
    let mut reader = match &arguments.reading.mapping {
        None => Reader::new(&arguments.rename),
        Some(MappingFile::Pairs(pairs)) => Reader::new(pairs).renaming(&arguments.rename),
        Some(MappingFile::Typed(_)) if !arguments.rename.is_empty() || arguments.reading.propose => {
            return Err(CliError(
                "--mapping: a TOML file says everything, so expected no --rename or --propose".to_owned(),
            ));
        }
        Some(MappingFile::Typed(mapping)) => Reader::default().with_mapping((**mapping).clone()),
    };

    reader.pattern.clone_from(&arguments.reading.pattern);
    reader.skips_unreadable = arguments.reading.skip_unreadable;
    reader.order = match arguments.output.order_by {
        Some(Order::Line) => Some(EventOrder::Lines),
        Some(Order::Time) => Some(EventOrder::Times),
        Some(Order::Commit) | None => reader.order,
    };
    Ok(reader)
}

/// The first line of an answer.
pub(super) fn headline(reading: &Reading, file: &str, verdict: &str) -> String {
    let limit = if reading.has_skipped { ", except for what was not understood (--skip-unreadable)" } else { "" };
    format!("{}: {verdict}{limit}", shakedown_results::visible(file))
}

/// The sentences, wrapped for a terminal.
pub(super) fn lines(reading: &Reading) -> impl Iterator<Item = String> {
    sentences(reading).map(|line| terminal::wrapped(&line))
}

pub(super) fn sentences(reading: &Reading) -> impl Iterator<Item = String> {
    let notes = reading.notes.iter().map(|note| format!("note: {note}"));
    reading.account.iter().map(Account::to_string).chain(notes)
}

pub(super) fn json(reading: &Reading) -> serde_json::Value {
    reading.account.as_ref().map_or(serde_json::Value::Null, |account| {
        json!({
            "records": account.records,
            "noise": account.noise,
            "unreadable": account.unreadable,
            "ignored": account.ignored().collect::<Vec<_>>(),
            "unit": account.unit,
            "tool": account.tool,
            "skipped": reading.has_skipped,
        })
    })
}
