//! Reads a history that is still being written, so that it can be checked while a test runs.
//!
//! ```text
//!   file ──► events ──► SoFar ──► Look: checks it, and returns the operations that are no longer needed
//!              ▲                    │
//!              └───── removed ◄─────┘
//! ```
//!
//! Events are in the order of their lines; indices are ignored.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind, Read, Seek};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use shakedown_history::{History, ReadError};

use super::look::Look;
use super::read::{history_in, read_in_pieces};
use crate::account::{Account, whole};
use crate::origin::{Origin, ReadOptions};
use crate::settings::Reader;
use crate::source::deadline_reader::DeadlineReader;

/// The number of bytes after which the callback sees the history again, if the source does not pause earlier.
const BETWEEN_LOOKS: usize = 1 << 20;

/// Reads a history like [`read_with`](super::read_with), but from a source that returns [`ErrorKind::WouldBlock`] while
/// it has no more data. Uses only the current thread. Returns the remaining history at the end.
///
/// # Errors
/// The same as [`read_with`](super::read_with).
pub fn read_growing(
    name: &str,
    mut source: impl Read + Send,
    options: &ReadOptions,
    look: &mut Look<'_>,
) -> Result<History, ReadError> {
    read_in_pieces(Origin::new(name), &mut source, options, BETWEEN_LOOKS, Some(look)).and_then(whole)
}

impl Reader {
    /// Follows a file while it grows, and then the file that replaces it. For the directory of a run, follows the history in it. `-` is standard input, which
    /// ends when it is closed, as pipes do. `is_over` receives the time since the last write and returns true to stop.
    ///
    /// # Errors
    /// The same as [`read_growing`]; also if the file cannot be opened, or is truncated.
    pub fn follow(
        &self,
        path: &Path,
        options: &ReadOptions,
        is_over: &(dyn Fn(Duration) -> bool + Sync),
        look: &mut Look<'_>,
    ) -> Result<(History, Account), ReadError> {
        if path.is_dir() {
            return self.follow(&history_in(path)?, options, is_over, look);
        }

        let name = path.display().to_string();
        let source = match path {
            _ if path == Path::new("-") => Source::Pipe(DeadlineReader::new(io::stdin(), None)),
            // A named pipe or a device
            _ if path.exists() && !path.is_file() => {
                Source::Pipe(DeadlineReader::new(NamedPipe(path.to_owned(), None), None))
            }
            _ => match File::open(path) {
                Ok(file) => Source::File { file, path, was_rotated: false, tail: Vec::new() },
                Err(source) => return Err(ReadError::Io { file: name, source }),
            },
        };

        let now = Instant::now();
        let mut growing = Growing { source, bytes_read: 0, last: now, last_pause: now, is_over };
        let origin = Origin::with_reader(&name, self);
        let (history, mut account) = read_in_pieces(origin, &mut growing, options, BETWEEN_LOOKS, Some(look))?;
        account.was_rotated = matches!(growing.source, Source::File { was_rotated: true, .. });
        Ok((history, account))
    }
}

/// The interval between checks for new data.
const TICK: Duration = Duration::from_millis(20);

/// The minimum interval between two `WouldBlock` errors.
const PAUSE: Duration = Duration::from_millis(200);

/// The number of bytes that are read again to notice a file that was truncated and has grown since.
const TAIL: usize = 4096;

enum Source<'a> {
    /// `tail` holds the last bytes that were read.
    File {
        file: File,
        path: &'a Path,
        was_rotated: bool,
        tail: Vec<u8>,
    },
    Pipe(DeadlineReader),
}

/// A named pipe. Opening it blocks until a process opens it for writing, so it is opened on the first read.
struct NamedPipe(PathBuf, Option<File>);

impl Read for NamedPipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let file = match &mut self.1 {
            Some(file) => file,
            None => self.1.insert(File::open(&self.0)?),
        };
        file.read(buffer)
    }
}

/// A source that is still being written.
struct Growing<'a> {
    source: Source<'a>,
    bytes_read: u64,
    /// The time of the last successful read.
    last: Instant,
    /// The time of the last `WouldBlock` error.
    last_pause: Instant,
    is_over: &'a (dyn Fn(Duration) -> bool + Sync),
}

impl Source<'_> {
    /// Reads the available data. Returns `None` if there is none for now.
    fn now(&mut self, buffer: &mut [u8]) -> io::Result<Option<usize>> {
        match self {
            Source::File { file, path, was_rotated, tail } => {
                expect_tail(file, tail)?;
                // Looks for a successor first, so that nothing is written to the old file between the two steps.
                let own = file.metadata()?;
                let is_replaced = path.metadata().is_ok_and(|named| named.len() > 0 && !is_same_file(&named, &own));
                let mut read = file.read(buffer)?;
                if read == 0 && is_replaced {
                    (*file, *was_rotated) = (File::open(path)?, true);
                    tail.clear();
                    read = file.read(buffer)?;
                }
                tail.extend_from_slice(&buffer[read.saturating_sub(TAIL)..read]);
                tail.drain(..tail.len().saturating_sub(TAIL));
                Ok(Some(read).filter(|read| *read > 0))
            }
            Source::Pipe(pipe) => match pipe.read_until(Instant::now() + TICK, buffer) {
                Err(error) if error.kind() == ErrorKind::TimedOut => Ok(None),
                read => read.map(Some),
            },
        }
    }
}

/// Fails unless the bytes before the current position are still `tail`.
fn expect_tail(file: &mut File, tail: &[u8]) -> io::Result<()> {
    let mut found = Vec::with_capacity(tail.len());
    file.seek_relative(-(tail.len() as i64))?;
    file.take(tail.len() as u64).read_to_end(&mut found)?;
    if found == tail {
        return Ok(());
    }
    let problem = "the file was truncated while it was followed, so lines may be lost: rotate it by renaming";
    Err(io::Error::new(ErrorKind::InvalidData, problem))
}

#[cfg(unix)]
fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    use std::os::unix::fs::MetadataExt;
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

#[cfg(not(unix))]
fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    one.created().ok() == other.created().ok()
}

/// The number of bytes needed to recognise the compression.
const MAGIC: u64 = 4;

impl Read for Growing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if let Some(read) = self.source.now(buffer)? {
                (self.bytes_read, self.last) = (self.bytes_read + read as u64, Instant::now());
                return Ok(read);
            }
            if (self.is_over)(self.last.elapsed()) {
                return Ok(0);
            }
            if self.bytes_read >= MAGIC && self.last_pause.elapsed() >= PAUSE {
                self.last_pause = Instant::now();
                return Err(ErrorKind::WouldBlock.into());
            }
            if let Source::File { .. } = self.source {
                std::thread::sleep(TICK);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_file_is_noticed_whatever_its_new_length() {
        let folder = tempfile::tempdir().expect("files can be written");
        let path = &folder.path().join("log");
        for (new, is_truncated) in [("", true), ("two\n", true), ("two\nthree\n", true), ("one\ntwo\n", false)] {
            std::fs::write(path, "one\n").expect("files can be written");
            let file = File::open(path).expect("the file exists");
            let mut source = Source::File { file, path, was_rotated: false, tail: Vec::new() };
            assert_eq!(source.now(&mut [0; 64]).ok(), Some(Some(4)));
            std::fs::write(path, new).expect("files can be written");
            assert_eq!(source.now(&mut [0; 64]).is_err(), is_truncated, "{new}");
        }
    }
}
