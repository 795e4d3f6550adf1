//! Writes the trace of a long run while it grows, so that only its newest events are in memory.
//!
//! The file has the format of `trace.jsonl`. It is deleted when the run is dropped, but remains if the process ends
//! early.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use shakedown_results::TraceLine;
use shakedown_results::directory::GROWING_TRACE;

use super::TraceEvent;
use super::trace_line::Line;

/// Events are moved to the file once this many are in memory.
pub(super) const BATCH: usize = 1 << 16;

/// The beginning of a trace.
#[derive(Debug)]
pub struct TraceFile {
    /// `None` if the file has no name.
    path: Option<PathBuf>,
    /// The file is read through this handle, so deleting its path does no harm.
    file: Mutex<File>,
    /// The number of events in the file. After a write error, a partial batch may follow them.
    events: usize,
    /// Copies of the `role` and `installed` events in the file, so that judging need not read the file.
    pub(super) landmarks: Vec<TraceEvent>,
}

impl TraceFile {
    /// Creates an empty file for a run. Its name has a number, because a plan may be running twice.
    pub(super) fn create(directory: &Path, run: &str) -> io::Result<TraceFile> {
        let mut number = 1;
        loop {
            let path = directory.join(format!("{run}.{number}{GROWING_TRACE}"));
            match File::create_new(&path) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                file => {
                    let file = Mutex::new(file?);
                    // Nothing would delete a leftover in the temporary directory, so the open file is unlinked at once.
                    let is_removed = directory == std::env::temp_dir() && fs::remove_file(&path).is_ok();
                    return Ok(TraceFile {
                        file,
                        path: (!is_removed).then_some(path),
                        events: 0,
                        landmarks: Vec::new(),
                    });
                }
            }
        }
    }

    /// Moves events to the file. After an error, the events remain in `events`, and the caller must not append again.
    pub(super) fn append(&mut self, events: &mut Vec<TraceEvent>, nodes: &[String]) -> io::Result<()> {
        let file = self.file.get_mut().unwrap_or_else(PoisonError::into_inner);
        let mut out = BufWriter::with_capacity(64 << 10, file);
        for event in events.iter() {
            serde_json::to_writer(&mut out, &Line { event, nodes })?;
            out.write_all(b"\n")?;
        }
        out.flush()?;
        self.events += events.len();
        self.landmarks.extend(events.drain(..).filter(|event| matches!(event.event, "role" | "installed")));
        Ok(())
    }

    /// Reads the events back.
    ///
    /// # Errors
    /// If the disk fails, or somebody has changed the file.
    pub fn lines(&self) -> io::Result<Vec<TraceLine>> {
        let read = || {
            let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
            file.rewind()?;
            let mut lines = BufReader::new(&*file).lines();
            let mut next = || Ok(serde_json::from_str(&lines.next().ok_or(ErrorKind::UnexpectedEof)??)?);
            (0..self.events).map(|_| next()).collect::<io::Result<_>>()
        };
        read().map_err(|error| {
            io::Error::other(format!("its trace cannot be read back from the temporary file: {error}"))
        })
    }
}

impl Drop for TraceFile {
    fn drop(&mut self) {
        _ = self.path.as_ref().map(fs::remove_file);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::host_context::FieldValue;

    fn events() -> Vec<TraceEvent> {
        let text = |text: &str| FieldValue::Text(text.to_owned());
        let event = |host, event, fields| TraceEvent { time: 7, host, event, fields };
        vec![
            event(0, "role", vec![("role", text("a \"line\"\nbreak")), ("term", FieldValue::Number(u64::MAX))]),
            event(1, "answered", vec![("node", text("n1")), ("by", FieldValue::Negative(-3))]),
            event(0, "log", vec![("time", text("now")), ("node", FieldValue::Truth(true)), ("event", text("e"))]),
        ]
    }

    #[test]
    fn written_events_are_read_as_the_lines_of_events_in_memory() {
        let (directory, nodes) = (tempfile::tempdir().unwrap(), ["n1".to_owned()]);
        let mut file = TraceFile::create(directory.path(), "run").unwrap();
        let twin = TraceFile::create(directory.path(), "run").unwrap();
        for _ in 0..2 {
            let mut batch = events();
            file.append(&mut batch, &nodes).unwrap();
            assert!(batch.is_empty());
        }
        let both = [events(), events()].concat();
        let expected: Vec<TraceLine> = both.iter().map(|event| Line { event, nodes: &nodes }.into()).collect();
        assert_eq!(
            (file.lines().unwrap(), file.lines().unwrap(), twin.lines().unwrap()),
            (expected.clone(), expected, Vec::new())
        );
        assert_eq!(file.landmarks, [both[0].clone(), both[3].clone()]);
        drop((file, twin));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn events_that_cannot_be_written_stay_in_memory() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = TraceFile::create(directory.path(), "run").unwrap();
        file.append(&mut events(), &[]).unwrap();
        file.file = Mutex::new(File::open(file.path.as_ref().unwrap()).unwrap());
        let mut batch = events();
        assert!(file.append(&mut batch, &[]).is_err());
        assert_eq!((batch, file.lines().unwrap().len()), (events(), 3));
    }
}
