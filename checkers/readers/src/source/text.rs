//! The text of a source: decompressed, decoded, and with its beginning at hand to recognise the format.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Instant;

use shakedown_history::ReadError;
use shakedown_history::internal::escaped_byte;

use super::compression::decompressed;
use super::deadline_reader::DeadlineReader;
use super::encoding::Rewritten;

/// Opens a file; `-` is standard input, which is given up at the deadline.
pub(crate) fn open(path: &Path, deadline: Option<Instant>) -> Result<Box<dyn Read + Send>, ReadError> {
    if path == Path::new("-") {
        return Ok(Box::new(DeadlineReader::new(io::stdin(), deadline)));
    }
    let file = File::open(path).map_err(|source| ReadError::Io { file: path.display().to_string(), source })?;
    Ok(Box::new(file))
}

pub(crate) struct Text<'s> {
    pub head: Vec<u8>,
    pub rest: Box<dyn Read + Send + 's>,
}

/// The usual length of the head in bytes, and so the maximum of blank space before the first record.
pub(crate) const HEAD: usize = 64 << 10;

const UTF_8_MARK: &[u8] = "\u{feff}".as_bytes();

impl<'s> Text<'s> {
    pub(crate) fn new(source: &'s mut (dyn Read + Send)) -> io::Result<Text<'s>> {
        let mut text = Text::begun(decompressed(source)?)?;
        if text.head.starts_with(UTF_8_MARK) {
            text.head.drain(..UTF_8_MARK.len());
        }

        loop {
            match Rewritten::if_needed(&text.head, text.rest) {
                Ok(rewritten) => text = Text::begun(Box::new(rewritten))?,
                Err(untouched) => {
                    text.rest = untouched;
                    break;
                }
            }
        }
        text.extend(HEAD.saturating_sub(text.head.len()));
        Ok(text)
    }

    /// Reads the first bytes. An error after some of them is kept for the reader of the rest.
    fn begun(rest: Box<dyn Read + Send + 's>) -> io::Result<Text<'s>> {
        let mut text = Text { head: Vec::new(), rest };
        match text.read_beginning() {
            Ok(()) => {}
            Err(error) if text.head.is_empty() || error.kind() == io::ErrorKind::TimedOut => return Err(error),
            Err(error) => text.rest = Box::new(Broken(Some(error))),
        }
        Ok(text)
    }

    /// The whole lines of the head, on which advice can be tried.
    pub(crate) fn sample(&self) -> Vec<u8> {
        let end = memchr::memrchr(b'\n', &self.head).filter(|_| self.head.len() >= HEAD);
        self.head[..end.map_or(self.head.len(), |end| end + 1)].to_vec()
    }

    /// Reads up to this many more bytes into the head. Returns false if there are none for now.
    pub(crate) fn extend(&mut self, bytes: usize) -> bool {
        let known = self.head.len();
        match self.rest.by_ref().take(bytes as u64).read_to_end(&mut self.head) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => self.rest = Box::new(Broken(Some(error))),
            _ => {}
        }
        self.head.len() > known
    }

    /// The same text, whose reads wait while its source has no data for now.
    pub(crate) fn blocking(self) -> Text<'s> {
        let mut text = Text { head: self.head, rest: Box::new(Blocking(self.rest)) };
        text.extend(HEAD.saturating_sub(text.head.len()));
        text
    }

    /// Reads enough to recognise the notation: six bytes that are not blank.
    fn read_beginning(&mut self) -> io::Result<()> {
        let mut significant = 0;
        while significant < 6 && self.head.len() < HEAD {
            let known = self.head.len();
            // Without spare capacity, `read_to_end` starts with reads of 32 bytes.
            self.head.reserve(4096);
            match self.rest.by_ref().take(4096).read_to_end(&mut self.head) {
                Ok(0) => break,
                // The source is still being written.
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
            significant += self.head[known..].iter().filter(|byte| !byte.is_ascii_whitespace()).count();
        }
        Ok(())
    }
}

/// The valid UTF-8 at the start of some bytes.
pub(crate) fn valid_start(bytes: &[u8]) -> &str {
    bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid())
}

/// Replaces each byte that is no UTF-8 by a character of its own, and returns the text. If `more` bytes follow, an
/// incomplete last character stays in `bytes`.
pub(crate) fn decode(bytes: &mut Vec<u8>, more: bool) -> String {
    let mut text = String::with_capacity(bytes.len());
    let mut incomplete = Vec::new();

    let mut chunks = bytes.utf8_chunks().peekable();
    while let Some(chunk) = chunks.next() {
        text.push_str(chunk.valid());
        if more && chunks.peek().is_none() {
            incomplete.extend_from_slice(chunk.invalid());
        } else {
            text.extend(chunk.invalid().iter().copied().map(escaped_byte));
        }
    }
    *bytes = incomplete;
    text
}

/// Retries the reads of a growing source, which itself pauses between them.
struct Blocking<R>(R);

impl<R: Read> Read for Blocking<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                read => return read,
            }
        }
    }
}

/// A source that failed while its head was read.
struct Broken(Option<io::Error>);

impl Read for Broken {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(self.0.take().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()))
    }
}

/// Describes a file that is no text, and how to get the text that it holds.
pub(crate) fn other_file(head: &[u8]) -> Option<&'static str> {
    let begins = String::from_utf8_lossy(&head[..head.len().min(32)]);
    let is_binary = begins.contains(|char: char| char.is_control() && !"\t\r\n\u{1b}".contains(char));
    Some(match head {
        [b'P', b'K', 3 | 5, ..] => "found a workbook or a ZIP archive: save the sheet as CSV, or unpack the archive",
        _ if head.starts_with(b"SQLite format 3") => {
            "found an SQLite database: export the table with `sqlite3 -header -csv FILE 'SELECT * FROM TABLE'`"
        }
        _ if head.get(257..262) == Some(b"ustar") => {
            "found a tar archive: unpack it and pass the file with the records"
        }
        _ if head.starts_with(b"PAR1") => "found a Parquet file: export it as CSV or as JSON Lines",
        [b' '..=b'~', 0, b' '..=b'~', 0, ..] | [0, b' '..=b'~', 0, b' '..=b'~', ..] => {
            "found UTF-16 without a byte order mark: save the file as UTF-8"
        }
        // Go describes the type of a value before the value.
        _ if is_binary && begins.contains("Result") => {
            "found the binary results of vegeta: vegeta encode FILE > requests.jsonl converts them"
        }
        _ => return None,
    })
}
