//! Keeps a copy of a short pipe, so that its history can be read again with other meanings, like that of a file.

use std::io::{self, Read};
use std::path::Path;

use shakedown_history::{History, ReadError};

use super::read::read_in_pieces;
use crate::account::Account;
use crate::origin::{Origin, ReadOptions};
use crate::settings::Reader;
use crate::source::pieces::PIECE;
use crate::source::text::open;

/// The number of bytes up to which a pipe is copied.
const LONGEST_COPY: usize = 4 << 20;

/// A source that can be read only once, such as standard input.
pub struct Pipe {
    name: String,
    source: Box<dyn Read + Send>,
    /// `None` once the source is too long, or has failed.
    copy: Option<Vec<u8>>,
    has_ended: bool,
}

type Accounted = Result<(History, Account), ReadError>;

impl Pipe {
    /// Opens a pipe; `-` is standard input.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn open(path: &Path, options: &ReadOptions) -> Result<Pipe, ReadError> {
        let source = open(path, options.deadline)?;
        Ok(Pipe {
            name: path.display().to_string(),
            source,
            copy: Some(Vec::with_capacity(LONGEST_COPY)),
            has_ended: false,
        })
    }

    /// Reads the history.
    ///
    /// # Errors
    /// The same as [`Reader::history`].
    pub fn history(&mut self, reader: &Reader, options: &ReadOptions) -> Accounted {
        let name = self.name.clone();
        read_in_pieces(Origin::with_reader(&name, reader), self, options, PIECE, None)
    }

    /// A function that reads the history again, if the copy is whole.
    pub fn again(&self, options: &ReadOptions) -> Option<impl Fn(&Reader) -> Accounted> {
        let copy = self.copy.as_ref()?;
        self.has_ended.then_some(move |reader: &Reader| {
            read_in_pieces(Origin::with_reader(&self.name, reader), &mut &copy[..], options, PIECE, None)
        })
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer).inspect_err(|_| self.copy = None)?;
        self.has_ended |= length == 0 && !buffer.is_empty();
        match &mut self.copy {
            Some(copy) if copy.len() + length <= LONGEST_COPY => copy.extend_from_slice(&buffer[..length]),
            _ => self.copy = None,
        }
        Ok(length)
    }
}
