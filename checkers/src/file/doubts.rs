//! The rule for every kind of file: what was not understood rules out `valid`.
//!
//! A line that was not understood leaves only violations that it cannot explain. In a log of locks or requests, a
//! field that may have another meaning is tested: the file is judged again with that meaning, and the verdict stands if
//! it is the same. Histories have [questions](super::questions) for that.

use std::path::Path;

use shakedown_checkers::history::{Account, Reader, Suspect};
use shakedown_history::internal::quoted;
use shakedown_results::plural;

use super::reading::Reading;
use crate::output::{CliError, Status};

/// The result for a file.
pub(super) trait Judged {
    fn status(&self) -> Status;

    fn reading(&mut self) -> &mut Reading;

    /// True if a violation stands whatever the lines hold that were not understood.
    fn is_proven(&self, account: &Account) -> bool;
}

/// Judges the same file with another reader.
pub(super) type Again<'a, R> = &'a dyn Fn(&Reader) -> Result<R, CliError>;

/// The number of suspicious fields to test.
const TESTED: usize = 6;

/// True if a file can be read a second time, unlike a pipe.
pub(super) fn is_repeatable(file: &Path) -> bool {
    file != Path::new("-") && (file.is_file() || file.is_dir())
}

/// The renamings that would dismiss the remaining unused fields.
pub(super) fn unused(account: Option<&Account>, reader: &Reader) -> Vec<(String, String)> {
    let unused = account.into_iter().flat_map(Account::ignored).filter(|field| !reader.dismisses(field));
    unused.map(|field| (field.to_owned(), "ignored".to_owned())).collect()
}

/// With `--strict`, refuses the unused fields that the user has not dismissed.
pub(super) fn refuse_unused(account: Option<&Account>, file: &Path, reader: &Reader) -> Result<(), CliError> {
    let names = unused(account, reader);
    if names.is_empty() {
        return Ok(());
    }

    let option = shakedown_results::visible(&super::questions::option(&names));
    let fields = plural(names.len(), "unused field");
    Err(CliError(format!("{}: --strict refuses {fields}: rename each, or confirm with {option}", file.display())))
}

/// Returns the result if its verdict does not depend on a line that was not understood.
pub(super) fn with_lines_settled<R: Judged>(mut result: R, file: &Path, reader: &Reader) -> Result<R, CliError> {
    let Some(account) = result.reading().account.clone() else { return Ok(result) };
    let status = result.status();
    if let Some(error) = account.error() {
        let lines = plural(account.unreadable as usize, "line");
        let note = match (reader.skips_unreadable, status) {
            (_, Status::Broken) if result.is_proven(&account) => {
                format!("the violation stands without the {lines} not understood")
            }
            (true, _) => format!("skipped {lines} that may change the verdict"),
            (false, _) => return Err(unreadable(&account, Some(status))),
        };
        result.reading().has_skipped = !(status == Status::Broken && result.is_proven(&account));
        result.reading().notes.push(format!("{note}; the first: {error}"));
    }
    if let Some(doubt) = &account.doubt {
        if status == Status::Held && !reader.skips_unreadable {
            return Err(CliError(format!("{}: {doubt}; --skip-unreadable judges the file as it is", file.display())));
        }
        result.reading().has_skipped |= status == Status::Held;
        result.reading().notes.push(doubt.clone());
    }
    Ok(result)
}

/// Returns the result for a log if its verdict depends neither on such a line nor on a field.
pub(super) fn settled<R: Judged>(
    result: R,
    file: &Path,
    reader: &Reader,
    again: Option<Again<'_, R>>,
) -> Result<R, CliError> {
    let mut result = with_lines_settled(result, file, reader)?;
    let Some(account) = result.reading().account.clone() else { return Ok(result) };
    let status = result.status();

    let suspects = account.suspects().into_iter().enumerate().filter(|(rank, one)| *rank < TESTED || one.is_likely);
    for (rank, suspect) in suspects.filter(|_| status != Status::Undecided) {
        let Some((doubt, is_decisive)) = doubt(&suspect, status, reader, again.filter(|_| rank < TESTED)) else {
            continue;
        };
        if is_decisive && !reader.skips_unreadable {
            return Err(CliError(format!("{}:{}:1: {doubt}", file.display(), suspect.line)));
        }
        result.reading().has_skipped |= is_decisive;
        result.reading().notes.push(doubt);
    }
    Ok(result)
}

/// The error for lines that were not understood. `rest` is the status of the other lines, if they could be judged.
pub(super) fn unreadable(account: &Account, rest: Option<Status>) -> CliError {
    let first = account.error().map(|error| error.to_string()).unwrap_or_default();
    let others = match account.unreadable - 1 {
        0 => String::new(),
        others => format!(" (and {} not understood)", plural(others as usize, "more line")),
    };
    let way_on = match rest {
        Some(Status::Broken) => "; the other lines have a violation that it may explain: --skip-unreadable shows it",
        Some(_) => "; --skip-unreadable judges the other lines",
        None => "",
    };
    CliError(format!("{first}{others}{way_on}"))
}

/// Describes how a field could change the verdict, if it can. The flag is true if the verdict cannot stand then.
fn doubt<R: Judged>(
    suspect: &Suspect,
    status: Status,
    reader: &Reader,
    again: Option<Again<'_, R>>,
) -> Option<(String, bool)> {
    let Suspect { field, meaning, understood, is_likely, .. } = suspect;
    let option = |new: &str| format!("--rename {}", quoted(&format!("{field}={new}")));
    let (is_valid, confirm) = (status == Status::Held, option(understood));
    let meaning = meaning.as_ref()?;
    let found = match *understood {
        "ignored" => format!("the field `{field}` was ignored"),
        _ => format!(
            "the field `{field}` was read as the name of the {understood}, which splits the log into several {understood}s"
        ),
    };
    let other = again.and_then(|again| again(&reader.renaming(&[(field.clone(), meaning.clone())])).ok());
    let other = other.and_then(|mut other| {
        let is_whole =
            other.reading().account.as_ref().is_some_and(|account| account.unreadable == 0 || reader.skips_unreadable);
        is_whole.then(|| other.status())
    });
    let (verdict, is_decisive) = match other {
        Some(Status::Broken) if is_valid => ("invalid", true),
        Some(Status::Undecided)
            if is_valid && (*is_likely || ["time", "duration"].iter().any(|name| meaning.starts_with(name))) =>
        {
            ("unknown", true)
        }
        Some(Status::Held) if !is_valid => ("valid", *is_likely),
        // The field could not be tested.
        None if is_valid && (*is_likely || again.is_none()) => {
            return Some((
                format!("{found}, but may mean `{meaning}`: rename it, or confirm with {confirm}"),
                *is_likely,
            ));
        }
        _ => return None,
    };
    Some((
        format!("{found}; the verdict is {verdict} with {} (if it was read correctly: {confirm})", option(meaning)),
        is_decisive,
    ))
}
