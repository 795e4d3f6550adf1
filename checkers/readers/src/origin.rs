//! The source of a history, and the limits on reading it.

use std::fmt;
use std::io::{self, Read};
use std::path::Path;
use std::sync::OnceLock;
use std::time::Instant;

use shakedown_history::internal::quoted;
use shakedown_history::{Limit, Place, ReadError};

use crate::problem::Problem;
use crate::settings::{Reader, USUAL};
use crate::source::text::Text;

/// Limits for reading a history. By default, all processors are used, without limits on memory and time.
#[derive(Clone, Debug)]
pub struct ReadOptions {
    /// The number of threads. 1 uses only the calling thread, which is sufficient for texts under 256 KiB.
    pub threads: usize,
    /// The maximum memory for the history in bytes, estimated from its columns and values. Reading also needs a few MiB
    /// per thread, and space for the longest event.
    pub max_bytes: Option<u64>,
    /// The deadline, checked after each piece of the text.
    pub deadline: Option<Instant>,
    /// Ignores an incomplete last line, as in a file that is still being written or whose writer was killed.
    pub whole_lines: bool,
}

impl Default for ReadOptions {
    fn default() -> ReadOptions {
        ReadOptions { threads: cores(), max_bytes: None, deadline: None, whole_lines: false }
    }
}

/// The origin and the limits of a text that must be read as a whole before conversion to events.
#[derive(Clone, Copy)]
pub(super) struct Whole<'a> {
    pub origin: Origin<'a>,
    pub options: &'a ReadOptions,
}

impl Whole<'_> {
    /// Reads a whole text, within the memory limit.
    pub(crate) fn bytes_of(&self, Text { mut head, rest }: Text<'_>) -> Result<Vec<u8>, ReadError> {
        // Reading one extra byte shows that the limit is exceeded.
        let allowed = self.options.max_bytes.map_or(u64::MAX, |allowed| allowed.saturating_sub(head.len() as u64));
        if let Err(error) = io::Read::read_to_end(&mut io::Read::take(rest, allowed.saturating_add(1)), &mut head) {
            let place = Place { line: bytecount::count(&head, b'\n') + 1, column: 1 };
            return Err(self.origin.broken_off(place, head.len() as u64, error));
        }

        self.fits(head.len())?;
        Ok(head)
    }

    /// An error at a byte offset of the text.
    pub(crate) fn malformed(&self, text: &[u8], at: usize, problem: impl fmt::Display) -> ReadError {
        let before = &text[..at.min(text.len())];
        let column = before.iter().rev().take_while(|byte| **byte != b'\n').count() + 1;
        let line = bytecount::count(before, b'\n') + 1;
        self.origin.malformed(Place { line, column }, problem)
    }

    /// Checks that the memory limit allows this many bytes.
    pub(crate) fn fits(&self, bytes: usize) -> Result<(), ReadError> {
        let allowed = self.options.max_bytes.filter(|&allowed| bytes as u64 > allowed);
        let over = allowed.map(|allowed| Limit::Memory { allowed });
        match over {
            None => Ok(()),
            Some(what) => Err(self.origin.over_budget(what, 0, bytes as u64, START)),
        }
    }
}

/// Reads a text, and returns its first error.
pub(super) type Trial = fn(Origin<'_>, Text<'_>) -> Result<(), ReadError>;

/// The source of a text, for error messages, and the way to read it.
#[derive(Clone, Copy)]
pub(super) struct Origin<'a> {
    pub(super) file: &'a str,
    pub(super) reader: &'a Reader,
    /// Set if the text is a file that can be read a second time.
    pub(super) path: Option<&'a Path>,
    /// The beginning of the text, and the function that tries advice on it. A trial has no text to try.
    pub(super) trial: Option<(&'a [u8], Trial)>,
}

pub(super) const START: Place = Place { line: 1, column: 1 };

impl<'a> Origin<'a> {
    pub(super) fn new(file: &'a str) -> Self {
        Origin::with_reader(file, &USUAL)
    }

    pub(super) fn with_reader(file: &'a str, reader: &'a Reader) -> Self {
        Origin { file, reader, path: None, trial: None }
    }

    /// Tries advice on this text with this function, unless this reading is itself a trial.
    pub(super) fn trying(self, head: &'a [u8], read: Trial) -> Self {
        Origin { trial: self.trial.or(Some((head, read))), ..self }
    }

    /// Decompresses and decodes a source.
    pub(super) fn text(self, source: &mut (dyn Read + Send)) -> Result<Text<'_>, ReadError> {
        Text::new(source).map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => self.over_budget(Limit::Time, 0, 0, START),
            _ => self.io(error),
        })
    }

    /// The sentence of a problem, with each advice after which the beginning of the text no longer has that problem.
    pub(super) fn with_advice(self, problem: &Problem) -> String {
        let Some((head, read)) = self.trial.filter(|(head, _)| !head.is_empty() && self.reader.mapping().is_none())
        else {
            return problem.sentence.clone();
        };
        let helps = |names: &&Vec<(String, String)>| {
            let reader = self.reader.renaming(names);
            let text = Text { head: head.to_vec(), rest: Box::new(io::empty()) };
            let result = read(Origin { trial: Some((&[], read)), ..Origin::with_reader(self.file, &reader) }, text);
            let is_same =
                matches!(result, Err(ReadError::Malformed { problem: again, .. }) if again == problem.sentence);
            !is_same && names.iter().all(|(old, _)| !old.contains([',', '=']))
        };
        let option = |names: &Vec<(String, String)>| {
            let names: Vec<String> = names.iter().map(|(old, new)| format!("{old}={new}")).collect();
            format!("--rename {}", quoted(&names.join(",")))
        };
        match problem.advice.iter().filter(helps).map(option).collect::<Vec<_>>().join(" or ") {
            options if options.is_empty() => problem.sentence.clone(),
            options => format!("{}; try {options}", problem.sentence),
        }
    }

    /// An error about the whole text.
    pub(super) fn refused(self, problem: &Problem) -> ReadError {
        self.malformed(START, self.with_advice(problem))
    }

    pub(super) fn malformed(self, place: Place, problem: impl fmt::Display) -> ReadError {
        ReadError::Malformed { file: self.file.to_owned(), place, problem: problem.to_string() }
    }

    pub(super) fn broken_off(self, place: Place, bytes: u64, source: io::Error) -> ReadError {
        match bytes {
            0 => self.io(source),
            _ => ReadError::BrokenOff { file: self.file.to_owned(), place, bytes, source },
        }
    }

    pub(super) fn over_budget(self, what: Limit, events: u64, bytes: u64, place: Place) -> ReadError {
        ReadError::OverBudget { file: self.file.to_owned(), what, events, bytes, place }
    }

    pub(super) fn io(self, source: io::Error) -> ReadError {
        ReadError::Io { file: self.file.to_owned(), source }
    }
}

fn cores() -> usize {
    // The system reads several files to count its cores, which takes longer than reading a small history.
    static CORES: OnceLock<usize> = OnceLock::new();
    *CORES.get_or_init(|| std::thread::available_parallelism().map_or(1, usize::from))
}
