//! Entry points for reading a history from a file or stream. They recognise the format and call its reader.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use shakedown_history::{History, Limit, Place, ReadError};

use super::look::Look;
use super::merge::LONGEST;
use super::turns;
use crate::assembly::{Assembly, FormatRules};
use crate::formats::accesses::{Bracketed, Numbered, Ruled};
use crate::formats::debug_output::notation_of;
use crate::formats::edn::Edn;
use crate::formats::json::{JsonLines, JsonObjects};
use crate::formats::layout::{self, EXPECTED, Format, Layout, WholeText};
use crate::formats::lines::LogLines;
use crate::formats::table::EventRows;
use crate::formats::{sessions, table};
use crate::origin::{Converted, Origin, ReadOptions, Whole};
use crate::renaming::Renaming;
use crate::source::compression::decompressed;
use crate::source::deadline_reader::DeadlineReader;
use crate::source::encoding::Rewritten;
use crate::source::pieces::{Pieces, remove_incomplete_line};

/// Reads the history in a file. `-` is standard input; for the directory of a run, reads the history in it. See
/// [`read`].
///
/// # Errors
/// The same as [`read`]; also if the file cannot be opened.
pub fn read_file(path: &Path) -> Result<History, ReadError> {
    read_file_with(path, &ReadOptions::default())
}

/// Like [`read_file`], but within limits.
///
/// # Errors
/// The same as [`read_file`], and [`ReadError::OverBudget`] if a limit is exceeded.
pub fn read_file_with(path: &Path, options: &ReadOptions) -> Result<History, ReadError> {
    Renaming::default().read_file(path, options)
}

impl Renaming {
    /// Like [`read_file_with`], with new names for columns, fields and functions.
    ///
    /// # Errors
    /// The same as [`read_file_with`].
    pub fn read_file(&self, path: &Path, options: &ReadOptions) -> Result<History, ReadError> {
        let name = path.display().to_string();
        let origin = Origin { file: &name, renaming: self };
        if path == Path::new("-") {
            return read_in_pieces(origin, DeadlineReader::new(io::stdin(), options.deadline), options, PIECE, None);
        }
        if path.is_dir() {
            let found = history_in(path);
            return match sessions::cobra_folder(path, &Whole { origin, options }) {
                Ok(Some(events)) if found.is_err() => read_with(&name, &*events?, options),
                _ => self.read_file(&found?, options),
            };
        }
        let file = File::open(path).map_err(|source| ReadError::Io { file: name.clone(), source })?;
        read_in_pieces(origin, file, options, PIECE, None)
    }
}

/// File names of histories in the run directories of Shakedown and Jepsen.
const NAMES: [&str; 4] = ["history.jsonl", "history.edn", "history.json", "history.txt"];

/// Finds the history in the directory of a run.
pub(crate) fn history_in(folder: &Path) -> Result<PathBuf, ReadError> {
    let found = NAMES.into_iter().map(|name| folder.join(name)).find(|path| path.is_file());
    found.ok_or_else(|| {
        let problem = format!(
            "this is not the directory of a run, which contains one of {}: pass the files individually",
            NAMES.join(", ")
        );
        ReadError::Io { file: folder.display().to_string(), source: io::Error::new(io::ErrorKind::NotFound, problem) }
    })
}

/// Reads a history in any [`Format`], uncompressed or compressed with gzip or zstd. The first bytes show the format and
/// the compression. `name` identifies the source in errors.
///
/// The text is read as a stream by all processors. Memory holds the history, and one piece of text per processor. The
/// result and the error do not depend on the number of threads.
///
/// # Errors
/// - [`ReadError::Io`] if the source cannot be read at all.
/// - [`ReadError::BrokenOff`] if reading or decompressing fails later.
/// - [`ReadError::Malformed`], with its place, for an unknown format, a syntax error, invalid UTF-8, a line or event of
///   more than 32 MiB, values nested more than 100 levels deep, and events that violate a rule: see
///   [`BrokenRule`](shakedown_history::BrokenRule). The first error in the text is reported.
///
/// Unknown fields must be well-formed, but are otherwise ignored.
///
/// # Accepted peculiarities of Jepsen
/// Equal or decreasing timestamps; an `ok` whose value differs from that of its invocation; a process that continues
/// after an `info` (its previous operation stays open forever); an invocation without a completion.
pub fn read(name: &str, source: impl Read + Send) -> Result<History, ReadError> {
    read_with(name, source, &ReadOptions::default())
}

/// Like [`read`], but within limits.
///
/// # Errors
/// The same as [`read`], and [`ReadError::OverBudget`] if a limit is exceeded.
pub fn read_with(name: &str, source: impl Read + Send, options: &ReadOptions) -> Result<History, ReadError> {
    read_in_pieces(Origin::new(name), source, options, PIECE, None)
}

/// The size of the pieces that threads parse, in bytes. One thread alone parses the first piece.
pub(crate) const PIECE: usize = 256 << 10;

pub(crate) fn read_in_pieces(
    origin: Origin<'_>,
    mut source: impl Read + Send,
    options: &ReadOptions,
    size: usize,
    look: Option<&mut Look<'_>>,
) -> Result<History, ReadError> {
    let assembly = assemble(origin, &mut source, options, size, look, None)?;
    assembly.finish().map_err(|(place, problem)| origin.malformed(place, problem))
}

const START: Place = Place { line: 1, column: 1 };

/// Reads the events of a source. If `known` is set, adds them to those of other sources.
///
/// This function is not generic, so that the readers are compiled once, and not in every crate that calls them.
pub(crate) fn assemble(
    origin: Origin<'_>,
    source: &mut (dyn Read + Send),
    options: &ReadOptions,
    size: usize,
    look: Option<&mut Look<'_>>,
    known: Option<Assembly>,
) -> Result<Assembly, ReadError> {
    let Origin { file: name, renaming } = origin;
    let (mut head, text) = read_until_recognised(source, renaming).map_err(|error| match error.kind() {
        io::ErrorKind::TimedOut => origin.over_budget(Limit::Time, 0, 0, START),
        _ => origin.io(error),
    })?;
    let in_field = layout::events_in_field(&head, renaming);
    // Overwrites the text before the events with blanks, so that errors still report the right places.
    head[..in_field.unwrap_or(0)].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
    let is_growing = look.is_some();
    let pieces = |head, text| Pieces::new(head, text, size).of_whole_lines(options.whole_lines);
    let assembly = |rules| Assembly::new(rules).in_order_of_lines(is_growing);
    match Layout::of(&head, renaming).ok_or_else(|| unknown_format(origin, &head))? {
        Layout::Events(format) => {
            let rules = rules_of(format);
            if known.is_some() && rules != FormatRules::KeysInPairs {
                let problem =
                    "found accesses without times: files can be joined only if their events have an index or a time";
                return Err(origin.malformed(START, problem));
            }
            let assembly = known.unwrap_or_else(|| assembly(rules));
            let notation = notation_of_first_line(&head);
            read_events(format, in_field.is_some(), origin, pieces(head, text), assembly, options, look)
                .map_err(|error| with_notation(error, notation, origin))
        }
        Layout::EventRows(table) => {
            let assembly = known.unwrap_or_else(|| assembly(FormatRules::KeysInPairs));
            turns::read(&EventRows(table), origin, pieces(head, text), assembly, options, look)
        }
        Layout::Whole(_) if is_growing => {
            let problem = "found complete operations or sessions, which cannot be followed: expected single events (without --follow, \
                 the whole file is checked)";
            Err(origin.malformed(START, problem))
        }
        Layout::Whole(layout) => {
            let whole = Whole { origin, options };
            let mut text = whole_text(head, text, &whole)?;
            let ignored_line = options.whole_lines && text.starts_with(b"{") && remove_incomplete_line(&mut text);
            let Converted { lines, time } = layout.events(&text, &whole)?;
            drop(text);
            let max_bytes = options.max_bytes.map(|allowed| allowed.saturating_sub(lines.len() as u64));
            let left = ReadOptions { max_bytes, ..options.clone() };
            // Events from a log export still need renaming. The other layouts were renamed during their conversion.
            let origin = if layout == WholeText::LogExport { origin } else { Origin::new(name) };
            let mut assembly = assemble(origin, &mut &*lines, &left, size, None, known)?.with_times_like(time);
            assembly.incomplete_lines += usize::from(ignored_line);
            Ok(if layout == WholeText::Timestamped { assembly.in_order_of_commits() } else { assembly })
        }
    }
}

/// Reads as much of a source as is needed to recognise its format. Returns this text and the rest, both decompressed and
/// in UTF-8.
fn read_until_recognised<'s>(
    source: impl Read + Send + 's,
    renaming: &Renaming,
) -> io::Result<(Vec<u8>, Box<dyn Read + Send + 's>)> {
    let mut text = decompressed(source)?;
    let mut head = Vec::new();
    loop {
        if let Err(error) = read_head(&mut text, &mut head) {
            if head.is_empty() || error.kind() == io::ErrorKind::TimedOut {
                return Err(error);
            }
            text = Box::new(Broken(Some(error)));
        }
        match Rewritten::if_needed(&head, text) {
            Ok(rewritten) => text = Box::new(rewritten),
            Err(untouched) => {
                text = untouched;
                break;
            }
        }
        head.clear();
    }
    if head.starts_with(BYTE_ORDER_MARK) {
        head.drain(..BYTE_ORDER_MARK.len());
    }
    while head.len() < LONGEST && Layout::is_undecided(&head, renaming) {
        let known = head.len();
        match text.by_ref().take(known as u64).read_to_end(&mut head) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => text = Box::new(Broken(Some(error))),
            _ => {}
        }
        if head.len() == known {
            break;
        }
    }
    Ok((head, text))
}

fn rules_of(format: Format) -> FormatRules {
    match format {
        Format::NumberedAccesses | Format::BracketedAccesses => FormatRules::KeysStartAtZero,
        Format::RuledAccesses => FormatRules::None,
        Format::JsonLines | Format::JsonArray | Format::JsonObjects => FormatRules::KeysInPairs,
        Format::Edn | Format::LogLines | Format::WholeLog => FormatRules::KeysInPairs,
    }
}

/// Calls the reader of a format. `in_field` is true if the events are in a field of a larger value.
fn read_events(
    format: Format,
    in_field: bool,
    origin: Origin<'_>,
    pieces: Pieces<impl Read + Send>,
    assembly: Assembly,
    options: &ReadOptions,
    look: Option<&mut Look<'_>>,
) -> Result<Assembly, ReadError> {
    match format {
        Format::JsonLines => turns::read(&JsonLines, origin, pieces, assembly, options, look),
        Format::JsonArray => {
            let notation = JsonObjects { in_array: true, in_field, may_break_off: options.whole_lines };
            turns::read(&notation, origin, pieces, assembly, options, look)
        }
        Format::JsonObjects => {
            let notation = JsonObjects { in_array: false, in_field: false, may_break_off: false };
            turns::read(&notation, origin, pieces, assembly, options, look)
        }
        Format::Edn => turns::read(&Edn { in_field }, origin, pieces, assembly, options, look),
        Format::LogLines | Format::WholeLog => turns::read(&LogLines, origin, pieces, assembly, options, look),
        Format::NumberedAccesses => turns::read(&Numbered, origin, pieces, assembly, options, look),
        Format::BracketedAccesses => turns::read(&Bracketed, origin, pieces, assembly, options, look),
        Format::RuledAccesses => turns::read(&Ruled, origin, pieces, assembly, options, look),
    }
}

/// Returns the advice for the debug output of a programming language, if the first line looks like that.
fn notation_of_first_line(head: &[u8]) -> Option<&'static str> {
    let first_line = head.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let is_data = [&b"{\""[..], b"{:"].iter().any(|start| first_line.trim_ascii_start().starts_with(start));
    notation_of(&String::from_utf8_lossy(&first_line[..first_line.len().min(200)])).filter(|_| !is_data)
}

/// Replaces a syntax error in the first line by the advice for its notation.
fn with_notation(error: ReadError, notation: Option<&'static str>, origin: Origin<'_>) -> ReadError {
    match (error, notation) {
        (ReadError::Malformed { place: place @ Place { line: 1, .. }, .. }, Some(notation)) => {
            origin.malformed(place, notation)
        }
        (error, _) => error,
    }
}

/// Reads the rest of a text that starts with `head`, within the memory limit.
fn whole_text(mut head: Vec<u8>, rest: impl Read, whole: &Whole<'_>) -> Result<Vec<u8>, ReadError> {
    // Reading one extra byte shows that the limit is exceeded.
    let allowed = whole.options.max_bytes.map_or(u64::MAX, |allowed| allowed.saturating_sub(head.len() as u64));
    rest.take(allowed.saturating_add(1)).read_to_end(&mut head).map_err(|error| whole.origin.io(error))?;
    whole.fits(head.len())?;
    Ok(head)
}

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The maximum number of blank bytes before a history.
const BLANK_HEAD: usize = 64 << 10;

/// Reads enough to recognise the format: the first three non-blank bytes, or six because of a possible byte order mark.
fn read_head(text: &mut impl Read, head: &mut Vec<u8>) -> io::Result<()> {
    let mut significant = 0;
    while significant < 6 && head.len() < BLANK_HEAD {
        let known = head.len();
        // Without spare capacity, `read_to_end` starts with reads of 32 bytes.
        head.reserve(4096);
        match text.by_ref().take(4096).read_to_end(head) {
            Ok(0) => break,
            // The source is still being written.
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            _ => {}
        }
        significant += head[known..].iter().filter(|byte| !byte.is_ascii_whitespace()).count();
    }
    Ok(())
}

/// A source that failed while its head was read.
struct Broken(Option<io::Error>);

impl Read for Broken {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(self.0.take().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()))
    }
}

/// The error for a source without text, or for a table that lacks a column.
fn unknown_format(origin: Origin<'_>, head: &[u8]) -> ReadError {
    if let Some(problem) = std::str::from_utf8(head).ok().and_then(|head| table::missing(head, origin.renaming)) {
        return origin.malformed(START, problem);
    }
    let Some(at) = head.iter().position(|byte| !byte.is_ascii_whitespace()) else {
        let found = if head.len() < BLANK_HEAD { "nothing" } else { "nothing but 64 KiB of blank space" };
        return origin.malformed(START, format_args!("found {found}: {EXPECTED}"));
    };
    if let Some(problem) = other_file(head) {
        return origin.malformed(START, problem);
    }
    let line_start = head[..at].iter().rposition(|&byte| byte == b'\n').map_or(0, |newline| newline + 1);
    let line = 1 + head[..at].iter().filter(|&&byte| byte == b'\n').count();
    let end = head[at..].iter().position(u8::is_ascii_whitespace).map_or(head.len(), |length| at + length);
    let found = &head[at..end.min(at + 20)];
    let found = format_args!("found `{}`: {EXPECTED}", found.escape_ascii()).to_string();
    origin.malformed(Place { line, column: 1 + at - line_start }, found)
}

/// Describes a file that is no text, and how to get the text that it holds.
fn other_file(head: &[u8]) -> Option<&'static str> {
    Some(match head {
        [b'P', b'K', 3 | 5, ..] => "found a workbook or a ZIP archive: save the sheet as CSV, or unpack the archive",
        _ if head.starts_with(b"SQLite format 3") => {
            "found an SQLite database: export the table with `sqlite3 -header -csv FILE 'SELECT * FROM TABLE'`"
        }
        _ if head.get(257..262) == Some(b"ustar") => {
            "found a tar archive: unpack it and pass the file with the history"
        }
        _ if head.starts_with(b"PAR1") => "found a Parquet file: export it as CSV or as JSON Lines",
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
