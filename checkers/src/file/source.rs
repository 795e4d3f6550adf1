//! Reads the history to judge from a file, a pipe or several files.

use std::path::{Path, PathBuf};
use std::time::Instant;

use super::accounted::{Again, Check, Read};
use super::{CheckError, CheckOptions, Checked, ErrorKind, Request, proposal};
use crate::history::{Pipe, ReadError, ReadOptions, Reader};
use crate::locks::LockEvent;
use crate::locks::log::LockLog;
use crate::requests::log::is_request_log;
use crate::{History, Value};

/// True if a file can be read a second time, unlike a pipe.
pub fn is_repeatable(file: &Path) -> bool {
    file != Path::new("-") && (file.is_file() || file.is_dir())
}

/// Judges several files as one history with this name.
pub fn check_joined(files: &[PathBuf], name: &Path, options: &CheckOptions) -> Result<Checked, CheckError> {
    let request = Request::new(options)?;
    let begun = Instant::now();

    let read = |reader: &Reader| reader.joined(files, &request.reading(begun));
    let again = files.iter().all(|file| is_repeatable(file)).then_some(&read as _);
    Check::new(&request, name, begun).settled(read(request.reader()), again)
}

/// Judges a file or a pipe.
pub(super) fn check(request: &Request, file: &Path) -> Result<Checked, CheckError> {
    let begun = Instant::now();
    let options = request.reading(begun);
    let from_file = |reader: &Reader| reader.history(file, &options);

    let judgement = Check::new(request, file, begun);
    if !is_repeatable(file) {
        let mut pipe = Pipe::open(file, &options);
        let (read, from_copy) = match pipe {
            Ok(ref mut pipe) => (pipe.history(request.reader(), &options), pipe.again(&options)),
            Err(error) => (Err(error), None),
        };
        return with_advice(judgement, read, from_copy.as_ref().map(|read| read as _));
    }

    let read = from_file(request.reader());
    if matches!(read, Err(ReadError::Malformed { .. }))
        && let Some(result) =
            paired_by_ids(request, file, &request.reading(Instant::now()), &|request| check(&request, file))
    {
        return result;
    }
    if is_broken(&read) && !request.options.renames && !request.has_mapping() && is_request_log(file) {
        let problem = "this is a log of requests and no history: use --model requests";
        return Err(CheckError::new(ErrorKind::Read, problem).in_file(file));
    }
    with_advice(judgement, read, Some(&from_file))
}

/// Judges a file again with the ids of its operations as processes. Returns `None` if no such ids pair its events.
pub(super) fn paired_by_ids(
    request: &Request,
    file: &Path,
    options: &ReadOptions,
    judge: &dyn Fn(Request) -> Result<Checked, CheckError>,
) -> Option<Result<Checked, CheckError>> {
    if !request.needs_no_processes() || request.has_mapping() {
        return None;
    }

    let id = request.reader().id_of_operations(file, options)?;
    let mut result = judge(request.renaming(&[(id.clone(), "process".to_owned())]));
    if let Ok(checked) = &mut result {
        let note = format!("the calls of a client overlap, so `{id}` pairs the events and names their clients");
        checked.reading.notes.push(note);
    }
    Some(result)
}

/// Judges what was read. An error names the option that may help.
fn with_advice(check: Check<'_>, read: Read, again: Again<'_>) -> Result<Checked, CheckError> {
    let may_be_incomplete = is_broken(&read) && !check.request.options.partial && is_repeatable(check.file);
    // Runs with the workload `requests` record a history, too, but no model of an object explains it.
    let are_requests = matches!(&read, Ok((history, _)) if has_requests(history));

    let has_unknown_names = !check.request.has_mapping() && has_no_record(&read);

    check.settled(read, again).map_err(|error| {
        if may_be_incomplete && has_whole_lines(check) {
            error.with_advice("its last line is incomplete: --partial ignores it")
        } else if are_requests {
            error.with_advice("for retries and overload: --model requests")
        } else if is_lock_log(check) {
            match has_unknown_names {
                true => CheckError::new(ErrorKind::Read, "this is a log of locks and no history: use --model locks")
                    .in_file(check.file),
                false => error.with_advice("for a log of locks: --model locks"),
            }
        } else if has_unknown_names && is_repeatable(check.file) && proposal::of(check.request, check.file).is_ok() {
            error.with_advice("--propose prints a mapping to begin with")
        } else {
            error
        }
    })
}

fn is_broken(read: &Read) -> bool {
    match read {
        Ok((_, account)) => account.unreadable > 0,
        Err(error) => matches!(error, ReadError::Malformed { .. } | ReadError::BrokenOff { .. }),
    }
}

fn has_no_record(read: &Read) -> bool {
    is_broken(read) && read.as_ref().map_or(true, |(history, _)| history.is_empty())
}

/// True if all lines that have an ending are understood.
fn has_whole_lines(Check { request, file, begun, .. }: Check<'_>) -> bool {
    let read = request.reader().history(file, &ReadOptions { whole_lines: true, ..request.reading(begun) });
    read.is_ok_and(|(history, account)| !history.is_empty() && account.unreadable == 0)
}

/// True if `--model locks` understands every record, and finds a grant or a token. Without those, any records with a
/// client, a start and an end would pass for leases.
fn is_lock_log(Check { request, file, begun, .. }: Check<'_>) -> bool {
    if !is_repeatable(file) || request.has_mapping() {
        return false;
    }
    let Ok((log, account)) = LockLog::read(request.reader(), file, &request.reading(begun)) else { return false };

    let mut events = log.entries.iter().map(|entry| &entry.event);
    account.unreadable == 0
        && events.any(|event| matches!(event, LockEvent::Acquired { token: 1.., .. } | LockEvent::Granted { .. }))
}

fn has_requests(history: &History) -> bool {
    let request = history.id_of(&Value::text("request"));
    request.is_some_and(|request| history.operations().any(|operation| operation.function_id() == request))
}
