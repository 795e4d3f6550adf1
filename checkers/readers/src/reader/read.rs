//! Entry points for reading a history from a file or stream. They recognise the format and call its reader.

use std::collections::HashSet;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use shakedown_history::{History, Place, ReadError};

use super::etcd_report::EtcdReport;
use super::look::Look;
use super::turns;
use crate::account::{Account, whole};
use crate::assembly::{Assembly, FormatRules};
use crate::formats::accesses::{Bracketed, Numbered, Ruled};
use crate::formats::debug_output::notation_of;
use crate::formats::decoder::Decoder;
use crate::formats::edn::Edn;
use crate::formats::layout::{Format, Layout, events_in_map};
use crate::formats::log::LogLines;
use crate::formats::vocabulary::{DECLARED, VOCABULARY};
use crate::formats::{export, sessions};
use crate::origin::{Origin, ReadOptions, START, Whole};
use crate::proposal::{may_be_id, skeleton, text_of};
use crate::question::OpenQuestion;
use crate::records::{FirstObject, Scanner};
use crate::renaming::Renaming;
use crate::settings::{EventOrder, Reader};
use crate::source::pieces::{PIECE, Pieces};
use crate::source::progress::{EXPANSION, LONGEST, place_after};
use crate::source::text::{HEAD, Text, decode, open, valid_start};

/// Reads the history in a file. `-` is standard input; for the directory of a run, reads the history in it. See
/// [`read`].
///
/// # Errors
/// The same as [`read`]; also if the file cannot be opened.
pub fn read_file(path: &Path) -> Result<History, ReadError> {
    Renaming::default().read_file(path, &ReadOptions::default())
}

impl Renaming {
    /// Like [`read_file`], with new names for columns, fields and functions.
    ///
    /// # Errors
    /// The same as [`read_file`].
    pub fn read_file(&self, path: &Path, options: &ReadOptions) -> Result<History, ReadError> {
        whole(Reader::from(self).history(path, options)?)
    }
}

impl Reader {
    /// Like [`read_file`], but accounts for lines that it does not understand.
    ///
    /// # Errors
    /// The same as [`read_file`], except for those lines.
    pub fn history(&self, path: &Path, options: &ReadOptions) -> Result<(History, Account), ReadError> {
        let name = path.display().to_string();
        let origin = Origin::with_reader(&name, self);
        if path.is_dir() {
            let found = history_in(path);
            if let (Err(_), Some(report)) = (&found, EtcdReport::in_folder(path)) {
                let (mut history, account) = read_in_pieces(origin, &mut report.operations()?, options, PIECE, None)?;
                history.columns_mut().notes.extend(report.note());
                return Ok((history, account));
            }
            return match sessions::cobra_folder(path, &Whole { origin, options }) {
                Ok(Some(events)) if found.is_err() => {
                    read_in_pieces(Origin::new(&name), &mut &*events?, options, PIECE, None)
                }
                _ => self.history(&found?, options),
            };
        }

        let origin = Origin { path: (path != Path::new("-") && path.is_file()).then_some(path), ..origin };
        read_in_pieces(origin, &mut *open(path, options.deadline)?, options, PIECE, None)
    }
}

#[doc(hidden)]
impl Reader {
    /// The text of a mapping for a file, as its names and words suggest it. Entries that need the user's decision are marked, and
    /// [`Mapping::parse`](crate::Mapping::parse) refuses them. `judged` gets the history, and returns what it settles or adds.
    pub fn propose(
        &self,
        path: &Path,
        options: &ReadOptions,
        judged: &dyn Fn(History, &mut Account) -> Vec<OpenQuestion>,
    ) -> Result<String, ReadError> {
        let mut reader = self.clone();
        reader.renaming.is_proposing = true;
        let options = ReadOptions { threads: 1, ..options.clone() };

        let error = match reader.history(path, &options) {
            Ok((history, mut account)) => {
                let mut questions = judged(history, &mut account);
                if !self.skips_unreadable {
                    questions.extend(account.error().map(OpenQuestion::for_line));
                }
                return Ok(text_of(&account.proposal(), &questions));
            }
            Err(error) => error,
        };

        let ReadError::Malformed { place, problem, .. } = &error else { return Err(error) };
        let mut source = open(path, options.deadline)?;
        let head = Text::new(&mut *source).map(|text| text.sample()).unwrap_or_default();
        skeleton(valid_start(&head), self, &format!("line {}: {problem}", place.line)).ok_or(error)
    }

    /// Finds a field of the first event that has another value for each operation. Taken as the process, it pairs the
    /// events of clients that give up on a call without saying so.
    pub fn id_of_operations(&self, path: &Path, options: &ReadOptions) -> Option<String> {
        const TRIED: usize = 6;
        if self.mapping().is_some() {
            return None;
        }

        let mut source = open(path, options.deadline).ok()?;
        let mut head = valid_start(&Text::new(&mut *source).ok()?.head).to_owned();
        let table = Scanner::new(&mut head, &VOCABULARY, self, true).table;
        let names: Vec<&str> = match &table {
            Some(table) => table.names.iter().map(|name| &**name).collect(),
            None => FirstObject::new(&head[head.find('{')?..], &self.renaming)?.names,
        };

        let pairs_events = |name: &String| {
            let read = self.renaming(&[(name.clone(), "process".to_owned())]).history(path, options).and_then(whole);
            let mut seen = HashSet::new();
            read.is_ok_and(|history| {
                history.has_real_time() && history.operations().all(|one| seen.insert(one.process()))
            })
        };
        let is_free = |name: &&str| {
            !(VOCABULARY.is_field)(name) && may_be_id(name) && self.renaming.new_name(name) != Some("process")
        };
        names.into_iter().filter(is_free).take(TRIED).map(str::to_owned).find(pairs_events)
    }
}

/// File names of histories in the run directories of Shakedown and Jepsen.
const NAMES: [&str; 5] = ["history.jsonl", "history.edn", "history.json", "history.txt", "jepsen.log"];

/// Finds the history in the directory of a run.
pub(crate) fn history_in(folder: &Path) -> Result<PathBuf, ReadError> {
    let names = NAMES.into_iter().flat_map(|name| ["", ".gz", ".zst"].map(|ending| format!("{name}{ending}")));
    let found = names.map(|name| folder.join(name)).find(|path| path.is_file());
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
/// - [`ReadError::Malformed`], with its place, for an unknown format, a line that is not understood, a line or event of
///   more than 32 MiB, values nested more than 100 levels deep, and events that violate a rule: see
///   [`BrokenRule`](shakedown_history::BrokenRule). The first error in the text is reported.
///
/// Unknown fields must be well-formed, but are otherwise ignored. The history has no conditions and no parts of answers,
/// which only the model `store` judges. If the source has those, or fields that may be such, no check of this history ends
/// as valid: use `check_file`.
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
pub fn read_with(name: &str, mut source: impl Read + Send, options: &ReadOptions) -> Result<History, ReadError> {
    whole(read_in_pieces(Origin::new(name), &mut source, options, PIECE, None)?)
}

/// Not generic, so that the readers are compiled once, and not in every crate that calls them.
pub(crate) fn read_in_pieces(
    origin: Origin<'_>,
    source: &mut (dyn Read + Send),
    options: &ReadOptions,
    size: usize,
    look: Option<&mut Look<'_>>,
) -> Result<(History, Account), ReadError> {
    assemble(origin, origin.text(source)?, options, size, look, None)?.finish(origin)
}

/// Reads the beginning of a text, to try advice on it.
fn trial(origin: Origin<'_>, text: Text<'_>) -> Result<(), ReadError> {
    let options = ReadOptions { threads: 1, ..ReadOptions::default() };
    assemble(origin, text, &options, PIECE, None, None)?.finish(origin).and_then(whole).map(drop)
}

/// Reads the events of a text. If `known` is set, adds them to those of other sources.
pub(crate) fn assemble(
    origin: Origin<'_>,
    mut text: Text<'_>,
    options: &ReadOptions,
    size: usize,
    look: Option<&mut Look<'_>>,
    known: Option<Assembly>,
) -> Result<Assembly, ReadError> {
    let reader = origin.reader;
    while text.head.len() < LONGEST && Layout::is_undecided(&text.head, reader) {
        Whole { origin, options }.fits(EXPANSION * text.head.len())?;
        if !text.extend(text.head.len()) {
            break;
        }
    }

    let sample = text.sample();
    let origin = origin.trying(&sample, trial);
    let mut undecoded = text.head.clone();
    let mut start = decode(&mut undecoded, true);
    let vocabulary = if reader.mapping().is_some() { &DECLARED } else { &VOCABULARY };
    let scanner = Scanner::new(&mut start, vocabulary, reader, options.whole_lines);
    let layout = Layout::new(&text.head, &start, &scanner, reader).map_err(|problem| {
        origin.malformed(place_after((0, 0), start.as_bytes(), problem.at), origin.with_advice(&problem))
    })?;
    let mut decoder = Decoder::new(&reader.renaming, layout == Layout::Operations);
    if scanner.has_logger_version {
        decoder.proposer.dismiss_version();
    }

    let format = match layout {
        Layout::Events => Format::JsonLines,
        Layout::Notation(format) => format,
        // Any later record may be the earliest, so these layouts are judged only when their source has ended.
        Layout::Operations => {
            let mut assembly = known.unwrap_or_else(|| Assembly::new(FormatRules::KeysInPairs, &reader.renaming));
            assembly.account.inferred.records.clone_from(&scanner.wrapper);
            assembly.has_all_answers = true;
            return assembly.add_operations(text.blocking(), decoder, &Whole { origin, options }).map(|()| assembly);
        }
        _ => return assemble_converted(layout, text.blocking(), &Whole { origin, options }, size, known),
    };
    let rules = match format {
        Format::NumberedAccesses | Format::BracketedAccesses => FormatRules::KeysStartAtZero,
        Format::RuledAccesses => FormatRules::None,
        _ => FormatRules::KeysInPairs,
    };
    if known.is_some() && rules != FormatRules::KeysInPairs {
        let problem = "found accesses without times: files can be joined only if their events have an index or a time";
        return Err(origin.malformed(START, problem));
    }
    let keeps_lines = reader.order == Some(EventOrder::Lines);
    let mut assembly = known.unwrap_or_else(|| Assembly::new(rules, &reader.renaming).in_order_of_lines(keeps_lines));
    assembly.account.inferred.records.clone_from(&scanner.wrapper);
    if layout == Layout::Events {
        assembly.has_all_answers = true;
        assembly.account.inferred.dates = scanner.date_order;
        let survey = decoder.settle_by_first_events(&scanner, &start, text.head.len() < HEAD);
        assembly.account.survey.merge(survey, &|line| line);
    }
    assembly.decoder = decoder;

    // Overwrites the text before the events with blanks, so that errors still report the right places.
    let in_map = events_in_map(&start);
    text.head = [start.into_bytes(), undecoded].concat();
    text.head[..in_map.unwrap_or(0)].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
    let notation = notation_of_first_line(&text.head);
    let pieces = Pieces::new(text.head, text.rest, size).of_whole_lines(options.whole_lines);
    let scanner = &scanner;
    let read = match format {
        Format::JsonLines | Format::JsonArray | Format::JsonObjects => {
            turns::read(scanner, origin, pieces, assembly, options, look)
        }
        Format::Edn => {
            turns::read(&Edn { scanner, in_field: in_map.is_some() }, origin, pieces, assembly, options, look)
        }
        Format::LogLines | Format::WholeLog => turns::read(&LogLines(scanner), origin, pieces, assembly, options, look),
        Format::NumberedAccesses => turns::read(&Numbered, origin, pieces, assembly, options, look),
        Format::BracketedAccesses => turns::read(&Bracketed, origin, pieces, assembly, options, look),
        Format::RuledAccesses => turns::read(&Ruled, origin, pieces, assembly, options, look),
    };
    let error =
        |assembly: Assembly| assembly.account.error().filter(|_| assembly.events() == 0).map_or(Ok(assembly), Err);
    read.and_then(error).map_err(|error| with_notation(error, notation, origin))
}

/// Reads a text that must be known as a whole before it becomes events.
fn assemble_converted(
    layout: Layout,
    text: Text<'_>,
    whole: &Whole<'_>,
    size: usize,
    known: Option<Assembly>,
) -> Result<Assembly, ReadError> {
    let lines = match layout {
        Layout::Sessions => sessions::json_events(&whole.bytes_of(text)?, whole)?,
        Layout::Bincode => sessions::bincode_events(&whole.bytes_of(text)?, whole)?,
        Layout::Cobra => sessions::cobra_events(&whole.bytes_of(text)?, whole)?,
        _ => export::entries(&whole.bytes_of(text)?, whole)?,
    };

    let max_bytes = whole.options.max_bytes.map(|allowed| allowed.saturating_sub(lines.len() as u64));
    let left = ReadOptions { max_bytes, ..whole.options.clone() };
    // Events from a log export still need renaming. The other layouts were renamed during their conversion.
    let origin = if layout == Layout::LogExport {
        Origin { path: None, ..whole.origin }
    } else {
        Origin::new(whole.origin.file)
    };
    let mut assembly = assemble(origin, origin.text(&mut &*lines)?, &left, size, None, known)?;
    // In sessions, nil is the value before the first write.
    assembly.has_all_answers = layout == Layout::LogExport;
    Ok(assembly)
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

#[cfg(test)]
mod survey_tests;
#[cfg(test)]
mod tests;
