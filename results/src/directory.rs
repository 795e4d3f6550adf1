//! The directory of a run: `plan.json history.jsonl trace.jsonl messages.jsonl.gz spans.jsonl.gz verdict.json
//! report.html`.
//!
//! It's written atomically: the files are created in a temporary directory, which is then renamed.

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
use tempfile::TempDir;
use thiserror::Error;

use crate::page::{self, RunPage};
use crate::record::RunRecord;
use crate::spans::SpanLine;
use crate::trace::{MessageLine, TraceLine};

#[cfg(feature = "exports")]
mod drawing;

#[cfg(feature = "exports")]
pub use drawing::{Drawing, draw, trace_of};

/// A file that couldn't be written.
#[derive(Debug, Error)]
#[error("{path}: {source}")]
pub struct WriteError {
    /// The file or directory.
    pub path: PathBuf,
    /// The error of the operating system.
    pub source: io::Error,
}

/// A file that couldn't be read.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct ReadError(String);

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
    let failed = |source| WriteError { path: root.to_owned(), source };
    fs::create_dir_all(root).map_err(failed)?;
    tempfile::Builder::new().prefix(PROBE).tempfile_in(root).map_err(failed)?;
    let lock = File::options().create(true).truncate(false).write(true).open(root.join(".lock")).map_err(failed)?;
    if lock.try_lock().is_ok() {
        clear(root).map_err(failed)?;
        lock.unlock().map_err(failed)?;
    }
    lock.lock_shared().map_err(failed)?;
    Ok(Root { _lock: lock })
}

const MESSAGES: &str = "messages.jsonl.gz";
const SPANS: &str = "spans.jsonl.gz";
const PROBE: &str = ".probe";
const FILE: &str = ".file";
const PART: &str = ".part";
/// The end of the name of a file with the trace of a run that has not ended.
pub const GROWING_TRACE: &str = ".trace.part";

/// Removes temporary files. A run that was moved aside for a replacement is restored if the replacement never arrived.
fn clear(root: &Path) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with(".old") && name.ends_with(PART) {
            for run in fs::read_dir(&path)? {
                let run = run?;
                let place = root.join(run.file_name());
                if !place.exists() {
                    fs::rename(run.path(), place)?;
                }
            }
            fs::remove_dir_all(&path)?;
        } else if name.starts_with(".run") && name.ends_with(PART) {
            fs::remove_dir_all(&path)?;
        } else if name.starts_with(PROBE)
            || name.ends_with(GROWING_TRACE)
            || name.starts_with(FILE) && name.ends_with(PART)
        {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

/// Writes a run into its directory below `root`, replacing an earlier run of the same name. Returns the directory.
///
/// # Errors
/// If it can't be written. No partial directory is left behind.
pub fn write(root: &Path, run: &Run<'_>) -> Result<PathBuf, WriteError> {
    write_with_spans(root, run, &[])
}

/// Writes the directory of a run with its spans.
///
/// # Errors
/// If it can't be written. No partial directory is left behind.
pub fn write_with_spans(root: &Path, run: &Run<'_>, spans: &[SpanLine]) -> Result<PathBuf, WriteError> {
    let target = root.join(&run.record.run);
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| WriteError { path, source }
    };
    let part = tempfile::Builder::new().prefix(".run").suffix(PART).tempdir_in(root).map_err(failed(root))?;
    let file = |name: &str, fill: &dyn Fn(&mut BufWriter<File>) -> io::Result<()>| {
        let path = part.path().join(name);
        let write = || {
            let mut out = BufWriter::new(File::create(&path)?);
            fill(&mut out)?;
            out.flush()
        };
        write().map_err(failed(&target.join(name)))
    };
    file("plan.json", &|out| out.write_all(run.plan.as_bytes()))?;
    file("history.jsonl", &|out| write_json_lines(run.history, out))?;
    file("trace.jsonl", &|out| write_lines(run.trace, out))?;
    file(MESSAGES, &|out| write_packed(run.messages, out))?;
    file(SPANS, &|out| write_packed(spans, out))?;
    file("verdict.json", &|out| out.write_all(record_text(run.record).as_bytes()))?;
    let plan = serde_json::from_slice(run.plan.as_bytes()).unwrap_or_default();
    let Run { record, history, trace, messages, .. } = *run;
    let page = page::render(&RunPage { record, history, trace, messages, plan: &plan });
    file("report.html", &|out| out.write_all(page.as_bytes()))?;
    replace(part, &target, root)?;
    Ok(target)
}

/// Reads the results of a run.
///
/// # Errors
/// If `verdict.json` can't be read or parsed.
pub fn read_record(folder: &Path) -> Result<RunRecord, ReadError> {
    read_json(&folder.join("verdict.json"))
}

/// Reads the history and the trace of a run.
///
/// # Errors
/// If one of the files is missing or damaged.
#[cfg(feature = "exports")]
pub fn read_events(folder: &Path) -> Result<(History, Vec<TraceLine>), ReadError> {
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
/// If they can't be written.
pub fn amend(folder: &Path, record: &RunRecord) -> Result<(), WriteError> {
    write_file(folder, "verdict.json", &record_text(record)).map(|_| ())
}

fn record_text(record: &RunRecord) -> String {
    let text = serde_json::to_string_pretty(record).expect("a record can be serialized");
    text + "\n"
}

/// Reads the messages or spans of a run. Runs of older versions have none.
fn read_packed<L: DeserializeOwned>(path: &Path) -> Result<Vec<L>, ReadError> {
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

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, ReadError> {
    let bytes = fs::read(path).map_err(|error| unreadable(path, &error))?;
    serde_json::from_slice(&bytes).map_err(|error| unreadable(path, &error))
}

fn unreadable(path: &Path, why: &dyn std::fmt::Display) -> ReadError {
    ReadError(format!("{}: {why}", path.display()))
}

/// Copies the directory of a run from another place.
///
/// # Errors
/// If it can't be read, or can't be written here.
pub fn copy(folder: &Path, root: &Path) -> Result<(), WriteError> {
    let name = folder.file_name().unwrap_or_default();
    let failed = |source| WriteError { path: folder.to_owned(), source };
    let part = tempfile::Builder::new().prefix(".run").suffix(PART).tempdir_in(root).map_err(failed)?;
    copy_files(folder, part.path()).map_err(failed)?;
    let target = root.join(name);
    let real = |path: &Path| fs::canonicalize(path).ok();
    if real(&target).is_some_and(|there| Some(there) == real(folder)) {
        return Ok(());
    }
    replace(part, &target, root)
}

/// Copies all files, and those in subdirectories: exported runs have some.
fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    for file in fs::read_dir(from)? {
        let file = file?;
        let target = to.join(file.file_name());
        let kind = file.file_type()?;
        if kind.is_dir() {
            fs::create_dir(&target)?;
            copy_files(&file.path(), &target)?;
        } else if kind.is_symlink() {
            #[cfg(unix)]
            std::os::unix::fs::symlink(fs::read_link(file.path())?, target)?;
        } else {
            fs::copy(file.path(), target)?;
        }
    }
    Ok(())
}

/// Moves a finished directory to its place. The old one is moved aside first, and restored by [`clear`] after a crash.
fn replace(part: TempDir, target: &Path, root: &Path) -> Result<(), WriteError> {
    let failed = |source| WriteError { path: target.to_owned(), source };
    let aside = tempfile::Builder::new().prefix(".old").suffix(PART).tempdir_in(root).map_err(failed)?;
    if target.exists() {
        fs::rename(target, aside.path().join(target.file_name().unwrap_or_default())).map_err(failed)?;
    }
    fs::rename(part.path(), target).map_err(failed)?;
    // The temporary directory has been renamed, so there is nothing left to delete.
    let _ = part.keep();
    Ok(())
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
/// If it can't be written.
pub fn write_file(root: &Path, name: &str, content: &str) -> Result<PathBuf, WriteError> {
    let target = root.join(name);
    let write = || {
        let mut part = readable_by_all(tempfile::Builder::new().prefix(FILE).suffix(PART)).tempfile_in(root)?;
        part.write_all(content.as_bytes())?;
        part.persist(&target).map_err(|error| error.error)
    };
    match write() {
        Ok(_) => Ok(target),
        Err(source) => Err(WriteError { path: target, source }),
    }
}

/// Makes the file readable for all users. Temporary files are private by default.
fn readable_by_all<'b, 'p, 's>(file: &'b mut tempfile::Builder<'p, 's>) -> &'b mut tempfile::Builder<'p, 's> {
    #[cfg(unix)]
    file.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o644));
    file
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(unix)]
    fn campaign_files_are_readable_by_all_users() {
        use std::os::unix::fs::PermissionsExt;
        let root = tempfile::tempdir().expect("files can be written");
        let file = write_file(root.path(), "index.html", "runs").expect("it can be written");
        let mode = fs::metadata(file).expect("it exists").permissions().mode();
        assert_eq!(mode & 0o044, 0o044, "{mode:o}");
    }

    #[test]
    fn temporary_files_are_removed_and_moved_runs_restored() {
        let root = tempfile::tempdir().expect("files can be written");
        let path = |name: &str| root.path().join(name);
        for folder in [".runAb.part", ".oldCd.part/kept", ".oldEf.part/again", "again", "other"] {
            fs::create_dir_all(path(folder)).expect("it can be created");
        }
        for file in [".probeX", ".fileY.part", "index.html"] {
            fs::write(path(file), "").expect("it can be written");
        }
        let busy = prepare(root.path()).expect("it can be written to");
        let mut left: Vec<String> = fs::read_dir(root.path())
            .expect("it exists")
            .map(|entry| entry.expect("it can be read").file_name().to_string_lossy().into_owned())
            .collect();
        left.sort_unstable();
        assert_eq!(left, [".lock", "again", "index.html", "kept", "other"]);
        // While one campaign is running, another one leaves its files alone.
        fs::create_dir(path(".runGh.part")).expect("it can be created");
        let another = prepare(root.path()).expect("it can be written to");
        assert!(path(".runGh.part").exists());
        drop((busy, another));
        prepare(root.path()).expect("it can be written to");
        assert!(!path(".runGh.part").exists());
    }

    #[test]
    fn a_copy_contains_exported_directories() {
        let root = tempfile::tempdir().expect("there is room for a folder");
        let (run, merged) = (root.path().join("part/run"), root.path().join("merged"));
        fs::create_dir_all(run.join("store/run")).expect("a folder can be made");
        fs::create_dir(&merged).expect("a folder can be made");
        fs::write(run.join("store/run/history.edn"), "{}").expect("a file can be written");
        #[cfg(unix)]
        std::os::unix::fs::symlink("run", run.join("store/latest")).expect("a link can be made");
        copy(&run, &merged).expect("it can be copied");
        assert_eq!(fs::read_to_string(merged.join("run/store/run/history.edn")).expect("it is there"), "{}");
        #[cfg(unix)]
        assert_eq!(fs::read_to_string(merged.join("run/store/latest/history.edn")).expect("it is there"), "{}");
    }
}
