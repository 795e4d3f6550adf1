//! Options for reading files, and the summary of each file that is printed with its verdict.

use clap::Args;
use serde_json::json;
use shakedown_checkers::history::{Account, EventOrder, Pattern, Reader};
use shakedown_results::terminal;

use super::CheckArguments;
use super::mapping::Mapping;
use super::output::Order;

#[derive(Args)]
pub(crate) struct ReadingArguments {
    /// Read pairs for --rename from a file, one OLD=NEW in each line
    #[arg(long, value_name = "FILE", value_parser = Mapping::read)]
    mapping: Option<Mapping>,
    /// Read a text log with a regular expression, whose named groups are the fields: '(?P<time>\S+) (?P<event>\w+)'
    #[arg(long, value_name = "REGEX", value_parser = Pattern::new, allow_hyphen_values = true)]
    #[allow(rustdoc::invalid_html_tags, reason = "clap shows this text")]
    pattern: Option<Pattern>,
    /// Judge the rest if lines or fields are not understood, although they may hide a violation
    #[arg(long)]
    skip_unreadable: bool,
    /// Refuse a file with any unused field, unless it is renamed to `ignored`
    #[arg(long, conflicts_with = "skip_unreadable")]
    pub(super) strict: bool,
}

/// The reader that the options describe.
pub(super) fn reader(arguments: &CheckArguments) -> Reader {
    let mut reader =
        Reader::new(arguments.reading.mapping.as_ref().map_or(&[], |file| &file.0)).renaming(&arguments.rename);
    reader.pattern.clone_from(&arguments.reading.pattern);
    reader.skips_unreadable = arguments.reading.skip_unreadable;
    reader.order = match arguments.output.order_by {
        Some(Order::Line) => Some(EventOrder::Lines),
        Some(Order::Time) => Some(EventOrder::Times),
        Some(Order::Commit) | None => None,
    };
    reader
}

/// The line counts and notes that are printed with the verdict of a file.
#[derive(Default)]
pub(super) struct Reading {
    /// `None` if reading exceeded a limit.
    pub account: Option<Account>,
    /// Notes on lines and fields that were left out of the verdict.
    pub notes: Vec<String>,
    /// True if the verdict ignores a line or a field that was not understood, as `--skip-unreadable` allows.
    pub has_skipped: bool,
}

impl Reading {
    pub fn of(account: Account) -> Reading {
        Reading { account: Some(account), ..Reading::default() }
    }

    /// The first line of an answer.
    pub fn headline(&self, file: &str, verdict: &str) -> String {
        let limit = if self.has_skipped { ", except for what was not understood (--skip-unreadable)" } else { "" };
        format!("{}: {verdict}{limit}", shakedown_results::visible(file))
    }

    /// The sentences, wrapped for a terminal.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.sentences().map(|line| terminal::wrapped(&line))
    }

    pub fn sentences(&self) -> impl Iterator<Item = String> {
        let notes = self.notes.iter().map(|note| format!("note: {note}"));
        self.account.iter().map(Account::to_string).chain(notes)
    }

    pub fn json(&self) -> serde_json::Value {
        self.account.as_ref().map_or(serde_json::Value::Null, |account| {
            json!({
                "records": account.records,
                "noise": account.noise,
                "unreadable": account.unreadable,
                "ignored": account.ignored().collect::<Vec<_>>(),
                "unit": account.unit,
                "tool": account.tool,
                "skipped": self.has_skipped,
            })
        })
    }
}
