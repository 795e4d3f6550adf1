//! The directory of a run: `plan.json history.jsonl trace.jsonl messages.jsonl.gz spans.jsonl.gz verdict.json
//! report.html`.
//!
//! It's written atomically: the files are created in a temporary directory, which is then renamed. A directory
//! with changed or added files is never replaced.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shakedown_checkers::History;
#[cfg(feature = "exports")]
use shakedown_checkers::history::read_file;
use shakedown_checkers::history::write_json_lines;
use thiserror::Error;

use crate::explain::explanation::Explanation;
use crate::page::{self, RunPage};
use crate::record::RunRecord;
use crate::record::spans::SpanLine;
use crate::record::trace::{MessageLine, TraceLine};
use crate::store::owned::{self, Folder, Origin};

pub(crate) mod links;
mod places;

pub use links::{link_campaign, link_comparison, link_reduction, reduction_of};
pub use places::{LATEST, newest, written_at};
pub use places::{copy, copy_as, find, place};

/// A file that couldn't be written.
#[derive(Debug, Error)]
#[error("{path}: {source}")]
pub struct WriteError {
    /// The file or directory.
    pub path: PathBuf,
    /// The error of the operating system.
    pub source: io::Error,
}

impl WriteError {
    /// Returns a function that adds a path to an error.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> WriteError + Copy {
        move |source| WriteError { path: path.to_owned(), source }
    }
}

/// A file that couldn't be read.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct ReadError(pub(crate) String);

/// Everything to store about a run.
pub struct Run<'a> {
    /// The results.
    pub record: &'a RunRecord,
    /// The operations of the clients.
    pub history: &'a History,
    /// The events of nodes and clients.
    pub trace: &'a [TraceLine],
    /// The messages on the network, in the order in which they were sent.
    pub messages: &'a [MessageLine],
    /// The plan as JSON text.
    pub plan: &'a str,
}

/// A directory in which runs are being written. While it exists, no other process removes their temporary files.
#[derive(Debug)]
pub struct Root {
    _lock: File,
}

/// Creates the directory for runs if necessary, and checks that it's writable. Temporary files of a killed campaign are
/// removed, unless another campaign is running there.
///
/// # Errors
/// If the directory isn't writable.
pub fn prepare(root: &Path) -> Result<Root, WriteError> {
    let failed = WriteError::at(root);
    fs::create_dir_all(root).map_err(failed)?;
    let lock = File::options().create(true).truncate(false).write(true).open(root.join(".lock")).map_err(failed)?;
    if lock.try_lock().is_ok() {
        Folder::lock(root)?.clear(GROWING_TRACE)?;
        lock.unlock().map_err(failed)?;
    }
    lock.lock_shared().map_err(failed)?;
    owned::new_file(root).map_err(failed)?;
    Ok(Root { _lock: lock })
}

pub(crate) const MESSAGES: &str = "messages.jsonl.gz";
const EXPLANATION: &str = "explanation.json";
const PASSING: &str = "passing.json";
const REPORT: &str = "report.html";
pub(crate) const SPANS: &str = "spans.jsonl.gz";
const VERDICT: &str = "verdict.json";
/// The end of the name of a file with the trace of a run that has not ended.
pub const GROWING_TRACE: &str = ".trace.part";

/// Writes a run into its [`place`] below `root`, and returns that directory. An untouched run there is replaced.
///
/// # Errors
/// If it can't be written. No partial directory is left behind.
pub fn write(
    root: &Path,
    run: &Run<'_>,
    spans: &[SpanLine],
    explanation: Option<&Explanation>,
    server_files: Option<&Path>,
) -> Result<PathBuf, WriteError> {
    let target = place(root, &run.record.run);
    let part = owned::new_folder(root).map_err(WriteError::at(root))?;
    let file = |name: &str, fill: Fill<'_>| {
        fill_file(&part.path().join(name), fill).map_err(WriteError::at(&target.join(name)))
    };

    file("plan.json", &|out| out.write_all(run.plan.as_bytes()))?;
    file("history.jsonl", &|out| write_json_lines(run.history, out))?;
    file("trace.jsonl", &|out| write_lines(run.trace, out))?;
    file(MESSAGES, &|out| write_packed(run.messages, out))?;
    file(SPANS, &|out| write_packed(spans, out))?;
    file(VERDICT, &|out| out.write_all(json_text(run.record).as_bytes()))?;

    if let Some(explanation) = explanation {
        file(EXPLANATION, &|out| out.write_all(json_text(explanation).as_bytes()))?;
        if let Some(plan) = explanation.nearest.as_ref().and_then(|nearest| nearest.plan.as_ref()) {
            file(PASSING, &|out| out.write_all(plan.as_bytes()))?;
        }
    }

    if let Some(folder) = server_files {
        copy_files(folder, &part.path().join("servers")).map_err(WriteError::at(&target))?;
    }

    let plan = serde_json::from_slice(run.plan.as_bytes()).unwrap_or_default();
    let Run { record, history, trace, messages, .. } = *run;
    let page = page::render(&RunPage { record, history, trace, messages, plan: &plan }, explanation);
    file(REPORT, &|out| out.write_all(page.as_bytes()))?;

    owned::adopt(part.path()).map_err(WriteError::at(&target))?;
    Folder::lock(root)?.replace_folder(part, &target)?;
    Ok(target)
}

fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

type Fill<'a> = &'a dyn Fn(&mut BufWriter<File>) -> io::Result<()>;

fn fill_file(path: &Path, fill: Fill<'_>) -> io::Result<()> {
    let mut out = BufWriter::new(File::create(path)?);
    fill(&mut out)?;
    out.flush()
}

/// Reads the results of a run.
///
/// # Errors
/// If `verdict.json` can't be read or parsed.
pub fn read_record(folder: &Path) -> Result<RunRecord, ReadError> {
    read_json(&folder.join(VERDICT))
}

/// Reads the explanation of a failure. Passing runs have none, nor have those of earlier releases.
///
/// # Errors
/// If `explanation.json` is damaged.
pub fn read_explanation(folder: &Path) -> Result<Option<Explanation>, ReadError> {
    let path = folder.join(EXPLANATION);
    path.exists().then(|| read_json(&path)).transpose()
}

/// Returns the text that the terminal shows for a failing run, with the details from its directory if that was kept.
/// `program` is the command that calls Shakedown.
#[cfg(feature = "exports")]
pub fn finding(record: &RunRecord, program: &str) -> String {
    let folder = record.directory.as_deref().map(Path::new);
    let events = folder.and_then(|folder| read_events(folder).ok());
    let explanation = folder.and_then(|folder| read_explanation(folder).ok().flatten());
    let events = events.as_ref().map(|(history, trace)| (history, &trace[..]));
    crate::terminal::finding(record, events, explanation.as_ref(), crate::terminal::Depth::Moments, program)
}

/// Reads the history and the trace of a run.
///
/// # Errors
/// If one of the files is missing or damaged.
#[cfg(feature = "exports")]
pub(crate) fn read_events(folder: &Path) -> Result<(History, Vec<TraceLine>), ReadError> {
    let history = read_file(&folder.join("history.jsonl")).map_err(|error| ReadError(error.to_string()))?;
    let path = folder.join("trace.jsonl");
    let text = fs::read_to_string(&path).map_err(|error| unreadable(&path, &error))?;
    let line = |(text, nth): (&str, usize)| {
        serde_json::from_slice(text.as_bytes()).map_err(|error| ReadError(format!("{}:{nth}: {error}", path.display())))
    };
    Ok((history, text.lines().zip(1..).map(line).collect::<Result<_, _>>()?))
}

/// Replaces the results of a run, for example after shrinking.
///
/// # Errors
/// If they can't be written, or were edited.
pub fn amend(folder: &Path, record: &RunRecord) -> Result<(), WriteError> {
    release_record(folder)?;
    write_file(folder, VERDICT, &json_text(record)).map(drop)
}

/// Prepares for [`amend`]: renames results that an earlier release wrote, and returns their new path.
///
/// # Errors
/// If they can't be renamed, or were edited.
pub fn release_record(folder: &Path) -> Result<Option<PathBuf>, WriteError> {
    let mut locked = Folder::lock(folder)?;
    match locked.origin(VERDICT) {
        Origin::Unknown if read_record(folder).is_ok() => locked.set_aside(VERDICT, "old").map(Some),
        _ => locked.check(VERDICT).map(|()| None),
    }
}

fn json_text(record: &impl Serialize) -> String {
    let text = serde_json::to_string_pretty(record).expect("a record can be serialized");
    text + "\n"
}

/// Reads the messages or spans of a run. Runs of older versions have none.
pub(crate) fn read_packed<L: DeserializeOwned>(path: &Path) -> Result<Vec<L>, ReadError> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        file => file.map_err(|error| unreadable(path, &error))?,
    };
    let lines = BufReader::new(GzDecoder::new(file)).lines();
    lines
        .map(|line| {
            let line = line.map_err(|error| unreadable(path, &error))?;
            serde_json::from_slice(line.as_bytes()).map_err(|error| unreadable(path, &error))
        })
        .collect()
}

pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, ReadError> {
    let bytes = fs::read(path).map_err(|error| unreadable(path, &error))?;
    serde_json::from_slice(&bytes).map_err(|error| unreadable(path, &error))
}

pub(crate) fn unreadable(path: &Path, why: &dyn std::fmt::Display) -> ReadError {
    ReadError(format!("{}: {why}", path.display()))
}

/// Writes trace events or messages as JSON lines.
///
/// # Errors
/// If `out` fails.
pub fn write_lines(lines: &[impl Serialize], out: &mut impl Write) -> io::Result<()> {
    for line in lines {
        serde_json::to_writer(&mut *out, line)?;
        out.write_all(b"\n")?;
    }
    Ok(())
}

fn write_packed(lines: &[impl Serialize], out: &mut impl Write) -> io::Result<()> {
    // Every write to the encoder takes time, however short it is.
    let mut packed = BufWriter::new(GzEncoder::new(out, crate::COMPRESSION));
    write_lines(lines, &mut packed)?;
    packed.into_inner()?.finish().map(|_| ())
}

/// Writes a file below a directory atomically.
///
/// # Errors
/// If it can't be written, or would replace a file that Shakedown did not write or that was changed since.
pub fn write_file(root: &Path, name: &str, content: &str) -> Result<PathBuf, WriteError> {
    Folder::lock(root)?.write(name, content.as_bytes())
}

/// Like [`write_file`], but if `page.html` must be kept, writes `page.2.html`. Returns the path.
///
/// # Errors
/// If it can't be written.
pub fn write_beside(root: &Path, name: &str, content: &str) -> Result<PathBuf, WriteError> {
    Folder::lock(root)?.write_beside(name, content.as_bytes())
}
