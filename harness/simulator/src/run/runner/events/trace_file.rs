//! Writes the trace of a long run while it grows, so that only its newest events are in memory.
//!
//! The file has the format of `trace.jsonl`. The caller of the run decides where it lies.

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Seek, Write};
use std::sync::{Mutex, PoisonError};

use shakedown_record::trace::TraceLine;

use super::trace_line::Line;
use crate::run::runner::TraceEvent;

/// Events are moved to the file once this many are in memory.
pub(crate) const BATCH: usize = 1 << 16;

/// The size of the buffer through which a batch is written.
const BUFFER_BYTES: usize = 256 << 10;

/// Provides the file for the trace of one run, once that is needed.
pub trait TraceStore: Send + Sync {
    /// Creates an empty file.
    fn create(&self) -> io::Result<Box<dyn TraceStorage>>;
}

/// A file to which a trace is appended.
pub trait TraceStorage: Write + Debug + Send {
    /// The open file, for reading.
    fn file(&self) -> &File;
}

impl TraceStorage for File {
    fn file(&self) -> &File {
        self
    }
}

/// The beginning of a trace.
#[derive(Debug)]
pub(crate) struct TraceFile {
    /// The file is read through this handle, so deleting its path does no harm.
    file: Mutex<Box<dyn TraceStorage>>,
    /// The number of events in the file.
    events: usize,
    /// True after a write error, when a partial batch may follow the events.
    has_failed: bool,
    /// Copies of the `role`, `stopped` and `installed` events in the file, so that judging need not read the file.
    pub(crate) landmarks: Vec<TraceEvent>,
}

impl TraceFile {
    pub(crate) fn new(storage: Box<dyn TraceStorage>) -> TraceFile {
        TraceFile { file: Mutex::new(storage), events: 0, has_failed: false, landmarks: Vec::new() }
    }

    /// Moves events to the file. After an error, the events remain in `events`.
    pub(crate) fn append(&mut self, events: &mut Vec<TraceEvent>, nodes: &[String]) -> io::Result<()> {
        assert!(!self.has_failed, "nothing is appended after a write error");
        self.has_failed = true;

        let file = self.file.get_mut().unwrap_or_else(PoisonError::into_inner);
        let mut out = BufWriter::with_capacity(BUFFER_BYTES, file);
        for event in events.iter() {
            serde_json::to_writer(&mut out, &Line { event, nodes })?;
            out.write_all(b"\n")?;
        }
        out.flush()?;

        // Only now is the whole batch in the file, so that the events may leave the memory.
        self.has_failed = false;
        self.events += events.len();
        self.landmarks.extend(events.drain(..).filter(is_landmark));
        Ok(())
    }

    /// Reads the events back.
    ///
    /// # Errors
    /// If the disk fails, or somebody has changed the file.
    pub(crate) fn lines(&self) -> io::Result<Vec<TraceLine>> {
        self.read_lines().map_err(|error| {
            io::Error::other(format!("its trace cannot be read back from the temporary file: {error}"))
        })
    }

    fn read_lines(&self) -> io::Result<Vec<TraceLine>> {
        let storage = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let mut file = storage.file();
        file.rewind()?;

        // The count decides where the trace ends, because a failed write may have left a partial batch after it.
        let mut texts = BufReader::new(file).lines();
        let mut lines = Vec::new();
        for _ in 0..self.events {
            let Some(text) = texts.next() else { return Err(ErrorKind::UnexpectedEof.into()) };
            lines.push(serde_json::from_str(&text?)?);
        }
        Ok(lines)
    }
}

fn is_landmark(event: &TraceEvent) -> bool {
    matches!(event.event, "role" | "stopped" | "installed")
}

#[cfg(test)]
mod tests {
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
    fn events_are_read_back_or_else_stay_in_memory() {
        let nodes = ["n1".to_owned()];
        let named = tempfile::NamedTempFile::new().unwrap();
        let mut file = TraceFile::new(Box::new(named.reopen().unwrap()));
        for _ in 0..2 {
            let mut batch = events();
            file.append(&mut batch, &nodes).unwrap();
            assert!(batch.is_empty());
        }

        let both = [events(), events()].concat();
        let expected: Vec<TraceLine> = both.iter().map(|event| Line { event, nodes: &nodes }.into()).collect();
        assert_eq!(file.lines().unwrap(), expected);
        assert_eq!(file.lines().unwrap(), expected, "the second reading starts at the beginning");
        assert_eq!(file.landmarks, [both[0].clone(), both[3].clone()]);

        let read_only = File::open(named.path()).unwrap();
        file.file = Mutex::new(Box::new(read_only));
        let mut batch = events();
        assert!(file.append(&mut batch, &nodes).is_err());
        assert_eq!(batch, events());
        assert_eq!(file.lines().unwrap(), expected);
    }
}
