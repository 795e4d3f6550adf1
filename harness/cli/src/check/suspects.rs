//! Tests the fields of a log of locks or requests that may have another meaning. The file is judged again with that
//! meaning, and the verdict stands if it is the same.

use std::path::Path;

use shakedown_checkers::file::internal::VerdictKind::{self, Invalid, Unknown, Valid};
use shakedown_checkers::history::{Reader, Suspect};
use shakedown_history::internal::quoted;

use super::rules::RuleResults;
use crate::output::CliError;

/// Judges the same file with another reader.
pub(super) type Again<'a> = &'a dyn Fn(&Reader) -> Result<RuleResults, CliError>;

/// The number of suspicious fields to test.
const TESTED: usize = 6;

/// Returns the results if their verdict depends neither on a line that was not understood nor on such a field.
pub(super) fn settled(
    mut results: RuleResults,
    file: &Path,
    reader: &Reader,
    again: Option<Again<'_>>,
) -> Result<RuleResults, CliError> {
    let verdict = results.verdict();
    results.reading.settle_lines(verdict, results.is_proven(), file, reader)?;
    let suspects = match &results.reading.account {
        Some(account) if verdict != Unknown => account.suspects(),
        _ => return Ok(results),
    };

    for (rank, suspect) in suspects.into_iter().enumerate().filter(|(rank, one)| *rank < TESTED || one.is_likely) {
        let again = if rank < TESTED { again } else { None };
        let Some((doubt, is_decisive)) = doubt(&suspect, verdict, reader, again) else {
            continue;
        };
        if is_decisive && !reader.skips_unreadable {
            return Err(CliError(format!("{}:{}:1: {doubt}", file.display(), suspect.line)));
        }
        results.reading.has_skipped |= is_decisive;
        results.reading.notes.push(doubt);
    }
    Ok(results)
}

/// Describes how a field could change the verdict, if it can. The flag is true if the verdict cannot stand then.
fn doubt(suspect: &Suspect, verdict: VerdictKind, reader: &Reader, again: Option<Again<'_>>) -> Option<(String, bool)> {
    let Suspect { field, meaning, understood, is_likely, .. } = suspect;
    let option = |new: &str| format!("--rename {}", quoted(&format!("{field}={new}")));
    let (is_valid, confirm) = (verdict == Valid, option(understood));
    let meaning = meaning.as_ref()?;
    let found = match *understood {
        "ignored" => format!("the field `{field}` was ignored"),
        "day-first" | "month-first" => {
            format!("day and month could be swapped, and the dates were read as {understood}")
        }
        _ => format!(
            "the field `{field}` was read as the name of the {understood}, which splits the log into several {understood}s"
        ),
    };

    let other = again.and_then(|again| again(&reader.renaming(&[(field.clone(), meaning.clone())])).ok());
    let other = other.and_then(|other| {
        let is_whole =
            other.reading.account.as_ref().is_some_and(|account| account.unreadable == 0 || reader.skips_unreadable);
        is_whole.then(|| other.verdict())
    });

    let (word, is_decisive) = match other {
        Some(Invalid) if is_valid => ("invalid", true),
        Some(Unknown)
            if is_valid && (*is_likely || ["time", "duration"].iter().any(|name| meaning.starts_with(name))) =>
        {
            ("unknown", true)
        }
        Some(Valid) if !is_valid => ("valid", *is_likely),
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
        format!("{found}; the verdict is {word} with {} (if it was read correctly: {confirm})", option(meaning)),
        is_decisive,
    ))
}
