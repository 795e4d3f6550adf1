//! The rule for every kind of file: what was not understood rules out `valid`.
//!
//! A line that was not understood leaves only violations that it cannot explain. The fields of histories have
//! [questions](super::questions).

use std::path::Path;

use shakedown_history::internal::printable;

use super::checked::VerdictKind;
use super::{CheckError, ErrorKind, questions};
use crate::history::{Account, Reader};
use crate::words::counted;

/// The line counts and notes that accompany the verdict on a file.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// `None` if reading exceeded a limit.
    pub account: Option<Account>,
    /// Notes on lines and fields that were left out of the verdict.
    pub notes: Vec<String>,
    /// True if the verdict ignores a line or a field that was not understood, as `--skip-unreadable` allows.
    pub has_skipped: bool,
}

impl Reading {
    /// A reading without notes.
    pub fn new(account: Account) -> Reading {
        Reading { account: Some(account), ..Reading::default() }
    }

    /// The renamings that would dismiss the remaining unused fields.
    pub(super) fn unused(&self, reader: &Reader) -> Vec<(String, String)> {
        let unused = self.account.iter().flat_map(Account::ignored).filter(|field| !reader.dismisses(field));
        unused.map(|field| (field.to_owned(), "ignored".to_owned())).collect()
    }

    /// For `--strict`: refuses the unused fields that the user has not dismissed.
    pub fn refuse_unused(&self, file: &Path, reader: &Reader) -> Result<(), CheckError> {
        let names = self.unused(reader);
        if names.is_empty() {
            return Ok(());
        }

        let option = questions::option(&names);
        let fields = counted(names.len(), "unused field");
        let problem = format!("--strict refuses {fields}: rename each, or confirm with {}", printable(&option));
        Err(CheckError::new(ErrorKind::NotUnderstood, problem).in_file(file))
    }

    /// Fails if the verdict depends on a line that was not understood, and otherwise notes such lines. `is_proven`
    /// says that a violation stands whatever those lines hold.
    pub fn settle_lines(
        &mut self,
        verdict: VerdictKind,
        is_proven: bool,
        file: &Path,
        reader: &Reader,
    ) -> Result<(), CheckError> {
        let Some(account) = &self.account else { return Ok(()) };

        if let Some(error) = account.error() {
            let lines = counted(account.unreadable, "line");
            let note = if is_proven {
                format!("the violation stands without the {lines} not understood")
            } else if reader.skips_unreadable {
                format!("skipped {lines} that may change the verdict")
            } else {
                return Err(unreadable(account, Some(verdict)));
            };
            self.has_skipped = !is_proven;
            self.notes.push(format!("{note}; the first: {error}"));
        }

        if let Some(doubt) = &account.doubt {
            if verdict == VerdictKind::Valid && !reader.skips_unreadable {
                let error = CheckError::new(ErrorKind::NotUnderstood, doubt).in_file(file);
                return Err(error.with_advice("--skip-unreadable judges the file as it is"));
            }
            self.has_skipped |= verdict == VerdictKind::Valid;
            self.notes.push(doubt.clone());
        }
        Ok(())
    }
}

/// The error for lines that were not understood. `rest` is the verdict on the other lines, if they could be judged.
pub fn unreadable(account: &Account, rest: Option<VerdictKind>) -> CheckError {
    let first = account.error().map(|error| error.to_string()).unwrap_or_default();
    let others = match account.unreadable - 1 {
        0 => String::new(),
        others => format!(" (and {} not understood)", counted(others, "more line")),
    };
    let way_on = match rest {
        Some(VerdictKind::Invalid) => {
            "; the other lines have a violation that it may explain: --skip-unreadable shows it"
        }
        Some(_) => "; --skip-unreadable judges the other lines",
        None => "",
    };
    CheckError::new(ErrorKind::NotUnderstood, format!("{first}{others}{way_on}"))
}
