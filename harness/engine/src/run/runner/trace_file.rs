//! Writes the trace of a long run while it grows, so that only its newest events are in memory.
//!
//! The file has the format of `trace.jsonl`. It is deleted when the run is dropped, but remains if the process ends
//! early.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Seek, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use shakedown_results::TraceLine;
use shakedown_results::store::directory::GROWING_TRACE;
use shakedown_results::store::owned::{Folder, GrowingFile};

use super::TraceEvent;
use super::trace_line::Line;

/// Events are moved to the file once this many are in memory.
pub(super) const BATCH: usize = 1 << 16;

/// The beginning of a trace.
#[derive(Debug)]
pub struct TraceFile {
    /// The file is read through this handle, so deleting its path does no harm.
    file: Mutex<Storage>,
    /// The number of events in the file. After a write error, a partial batch may follow them.
    events: usize,
    /// Copies of the `role`, `stopped` and `installed` events in the file, so that judging need not read the file.
    pub(super) landmarks: Vec<TraceEvent>,
}

#[derive(Debug)]
enum Storage {
    Named(GrowingFile),
    /// Nothing would delete a leftover in the temporary directory, so the file has no name there.
    Nameless(File),
}

impl TraceFile {
    /// Creates an empty file for a run. Its name has a number, because a plan may be running twice.
    pub(super) fn create(directory: &Path, run: &str) -> io::Result<TraceFile> {
        let storage = if directory == std::env::temp_dir() {
            Storage::Nameless(tempfile::tempfile()?)
        } else {
            let mut folder = Folder::lock(directory).map_err(io::Error::other)?;
            let mut names = (1_u64..).map(|number| format!("{run}.{number}{GROWING_TRACE}"));
            let name =
                names.find(|name| directory.join(name).symlink_metadata().is_err()).expect("the numbers do not end");
            Storage::Named(GrowingFile::create(&mut folder, &name, &[]).map_err(io::Error::other)?)
        };
        Ok(TraceFile { file: Mutex::new(storage), events: 0, landmarks: Vec::new() })
    }

    /// Moves events to the file. After an error, the events remain in `events`, and the caller must not append again.
    pub(super) fn append(&mut self, events: &mut Vec<TraceEvent>, nodes: &[String]) -> io::Result<()> {
        let file: &mut dyn Write = match self.file.get_mut().unwrap_or_else(PoisonError::into_inner) {
            Storage::Named(file) => file,
            Storage::Nameless(file) => file,
        };
        let mut out = BufWriter::with_capacity(256 << 10, file);
        for event in events.iter() {
            serde_json::to_writer(&mut out, &Line { event, nodes })?;
            out.write_all(b"\n")?;
        }
        out.flush()?;
        self.events += events.len();
        self.landmarks.extend(events.drain(..).filter(|event| matches!(event.event, "role" | "stopped" | "installed")));
        Ok(())
    }

    /// Reads the events back.
    ///
    /// # Errors
    /// If the disk fails, or somebody has changed the file.
    pub fn lines(&self) -> io::Result<Vec<TraceLine>> {
        let read = || {
            let storage = self.file.lock().unwrap_or_else(PoisonError::into_inner);
            let mut file = match &*storage {
                Storage::Named(file) => file.file(),
                Storage::Nameless(file) => file,
            };
            file.rewind()?;
            let mut lines = BufReader::new(file).lines();
            let mut next = || Ok(serde_json::from_str(&lines.next().ok_or(ErrorKind::UnexpectedEof)??)?);
            (0..self.events).map(|_| next()).collect::<io::Result<_>>()
        };
        read().map_err(|error| {
            io::Error::other(format!("its trace cannot be read back from the temporary file: {error}"))
        })
    }
}

impl Drop for Storage {
    fn drop(&mut self) {
        if let Storage::Named(file) = self {
            _ = file.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use shakedown_results::store::owned::LIST;

    use super::*;
    use crate::simulation::host::host_context::FieldValue;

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
        assert!(std::fs::read_dir(directory.path()).unwrap().all(|file| file.unwrap().file_name() == LIST));
    }

    #[test]
    fn events_that_cannot_be_written_stay_in_memory() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = TraceFile::create(directory.path(), "run").unwrap();
        file.append(&mut events(), &[]).unwrap();
        let read_only = File::open(directory.path().join("run.1.trace.part")).unwrap();
        file.file = Mutex::new(Storage::Nameless(read_only));
        let mut batch = events();
        assert!(file.append(&mut batch, &[]).is_err());
        assert_eq!((batch, file.lines().unwrap().len()), (events(), 3));
    }
}
