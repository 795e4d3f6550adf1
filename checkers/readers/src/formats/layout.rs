//! Recognises the layout of a text by its first bytes.
//!
//! ```text
//!   { or [      the fields of the first object distinguish events, operations and sessions
//!   a header    a table
//!   a line      a log, which may contain events anywhere
//! ```

use super::column::has_operations;
use super::vocabulary::VOCABULARY;
use super::{log, missing_columns, sessions};
use crate::mapping::{Mapping, Tool};
use crate::problem::Problem;
use crate::records::FirstObject;
use crate::records::{Model, Record, Rejection, Scanner, Tally};
use crate::settings::Reader;
use crate::source::text::{HEAD, other_file, valid_start};

/// The second half of the error for a text that is not a history.
pub(crate) const EXPECTED: &str = "expected a history: JSON Lines (`{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}`), a JSON \
     array of such objects, EDN maps (`{:process 0, :type :invoke, :f :read}`), log lines \
     (`INFO  jepsen.util - 0 :invoke :read nil`), a table with a header (`time,process,type,f,key,value`) or accesses of \
     transactions (`w(KEY,VALUE,SESSION,TRANSACTION)`)";

/// The format of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Format {
    /// One JSON object per line, each an event, as written by Shakedown; or each a whole operation.
    JsonLines,
    /// A JSON array of such objects.
    JsonArray,
    /// Jepsen's EDN: a vector or list of maps, or a sequence of maps.
    Edn,
    /// A sequence of JSON objects that may span lines.
    JsonObjects,
    /// Lines logged by Jepsen: `INFO  jepsen.util - 0 :invoke :read nil`.
    LogLines,
    /// The full log of a Jepsen test, with a date on each line: `2021-02-20 15:30:27,700{GMT}  INFO  [jepsen worker 0]
    /// jepsen.util: 0  :invoke  :read  nil`.
    WholeLog,
    /// One access per line with session and transaction, as written by Plume, AWDIT and PolySI: `w(7,1,0,0)`.
    NumberedAccesses,
    /// AWDIT's `test` format: `w 7 1`, with a line of `-` between transactions and of `=` between sessions.
    RuledAccesses,
    /// dbcop's text format: `[x:=1 y==2]`, with a line of `-` between sessions.
    BracketedAccesses,
}

/// The structure of a text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Layout {
    /// Records, each of them an event.
    Events,
    /// Records, each of them a whole operation.
    Operations,
    /// Events in a notation with a parser of its own.
    Notation(Format),
    // These can only be read as a whole.
    Sessions,
    Bincode,
    Cobra,
    /// Entries of a log service.
    LogExport,
}

/// The offset of the events in a test that Jepsen printed as a map: `{:name "a", :history [{:process 0, …`.
pub(crate) fn events_in_map(text: &str) -> Option<usize> {
    let (before, history) = text.split_once(":history").filter(|_| text.trim_start().starts_with("{:"))?;
    let is_field = before.ends_with(['{', ',', ' ', '\n']);
    let is_event = before.contains(":process ") || before.contains(":type ");
    let events = history.trim_start();
    (is_field && !is_event && events.starts_with(['[', '('])).then(|| text.len() - events.len())
}

impl Layout {
    /// Recognises the layout of a text. `text` is the part of its `head` for which the scanner was made.
    pub(crate) fn new(head: &[u8], text: &str, scanner: &Scanner<'_>, reader: &Reader) -> Result<Layout, Problem> {
        if sessions::are_cobra(head) {
            return Ok(Layout::Cobra);
        }
        if sessions::are_bincode(head) {
            return Ok(Layout::Bincode);
        }
        let start = text.trim_start();
        if is_no_text(head, start) {
            return Err(no_text(head));
        }

        let renaming = &reader.renaming;
        let object = FirstObject::new(start, renaming);
        let is_plain = object.is_none() && reader.pattern.is_none() && scanner.table.is_none();
        if let Some(mapping) = reader.mapping() {
            return Ok(Layout::for_mapping(mapping, text, is_plain));
        }

        if let Some(layout) = object.as_ref().and_then(FirstObject::layout) {
            return Ok(layout);
        }
        if let Some(table) = &scanner.table {
            let names: Vec<&str> = table.names.iter().map(|name| renaming.of(name)).collect();
            let layout = if has_operations(&names) { Layout::Operations } else { Layout::Events };
            return missing_columns::one_time(table, renaming).map_or(Ok(layout), Err);
        }
        if is_plain && let Some(format) = format_of(start).or_else(|| format_of_lines(text)) {
            return Ok(Layout::Notation(format));
        }
        if let Some(layout) = Layout::from_first_record(text, scanner) {
            return Ok(layout);
        }

        if is_plain && let Some(problem) = missing_columns::missing(text, renaming) {
            return Err(problem);
        }
        Ok(Layout::Events)
    }

    /// `is_plain` is true if the text begins with no JSON object, is no table, and the user gave no pattern.
    fn for_mapping(mapping: &Mapping, text: &str, is_plain: bool) -> Layout {
        if mapping.has_operations() {
            Layout::Operations
        } else if is_plain && format_of(text.trim_start()) == Some(Format::Edn) {
            Layout::Notation(Format::Edn)
        } else if is_plain && mapping.tool == Some(Tool::Jepsen) && text.lines().take(LINES).any(log::is_of_jepsen) {
            Layout::Notation(Format::LogLines)
        } else {
            Layout::Events
        }
    }

    /// `None` if the first lines hold no record.
    fn from_first_record(text: &str, scanner: &Scanner<'_>) -> Option<Layout> {
        let last_line = text.lines().take(LINES).last();
        let end = last_line.map_or(0, |line| line.as_ptr() as usize - text.as_ptr() as usize + line.len());

        let mut first = FirstRecord(None);
        scanner.scan(&text[..end], 0, &mut first, &mut Tally::default()).read(scanner.beginning(), false);
        first.0
    }

    /// True if the first object is incomplete, so that more text may show a different layout.
    pub(crate) fn is_undecided(head: &[u8], reader: &Reader) -> bool {
        let text = valid_start(head);
        if let Some(mapping) = reader.mapping() {
            return mapping.records.as_ref().is_some_and(|name| !text.contains(&format!("\"{name}\"")));
        }

        let renaming = &reader.renaming;
        let is_open = |object: FirstObject<'_>| !object.is_whole && object.layout().is_none();
        FirstObject::new(text.trim_start(), renaming).is_some_and(is_open)
            && FirstObject::records_in_field(text, renaming, VOCABULARY.is_record).is_none()
    }
}

/// Finds out whether the first record is an event or an operation.
struct FirstRecord(Option<Layout>);

impl Model for FirstRecord {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let names: Vec<&str> = record.fields.iter().map(|field| &*field.name).collect();
        if !(VOCABULARY.is_record)(&names) {
            return Err(Rejection::Noise);
        }
        let is_operation = FirstObject { names, ..FirstObject::default() }.is_operation();
        self.0.get_or_insert(if is_operation { Layout::Operations } else { Layout::Events });
        Ok(())
    }

    fn add_usual(&mut self, text: &str, place: &Record<'_>, _: &mut Tally) -> usize {
        if self.0.is_some() { text.len() } else { place.at }
    }
}

/// True for a source that is empty or binary. `start` is its text without leading blanks.
fn is_no_text(head: &[u8], start: &str) -> bool {
    let Some(first_line) = start.lines().next() else { return true };
    valid_start(head).is_empty() && head.contains(&0)
        || first_line.contains('\0') && !start.starts_with(['{', '[', 'I'])
        || other_file(head).is_some()
}

/// The problem of a source that is empty or binary.
fn no_text(head: &[u8]) -> Problem {
    let Some(at) = head.iter().position(|byte| !byte.is_ascii_whitespace()) else {
        let found = if head.len() < HEAD { "nothing" } else { "nothing but 64 KiB of blank space" };
        return Problem::new(0, format_args!("found {found}: {EXPECTED}"));
    };
    let word = head[at..].split(u8::is_ascii_whitespace).next().unwrap_or_default();
    match other_file(head) {
        Some(problem) => Problem::new(0, problem),
        None => Problem::new(at, format_args!("found `{}`: {EXPECTED}", word[..word.len().min(20)].escape_ascii())),
    }
}

/// Recognises a format by its first characters, if the text does not start with a JSON object.
fn format_of(text: &str) -> Option<Format> {
    let mut significant = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    let mut next = || significant.next().unwrap_or(b' ');
    let first_line = text.lines().find(|line| !line.trim().is_empty() && !line.trim_start().starts_with("//"));
    let first_line = first_line.unwrap_or_default();
    match [next(), next(), next()] {
        [b'{', b'"' | b'}', _] | [b'[', b']', _] | [b'[', b'{', b'"' | b'}'] => None,
        [b'[' | b'/', ..] if is_bracketed_transaction(first_line) => Some(Format::BracketedAccesses),
        // Go prints a struct as `{Process:0 Type:ok}`.
        [b'{', b'A'..=b'Z', _] => None,
        [b'{' | b'(' | b';' | b'^', ..] => Some(Format::Edn),
        [b'[', b'{' | b'[' | b'(' | b'#' | b';' | b'^' | b':', _] => Some(Format::Edn),
        [b'#', b'_' | b'{' | b'^' | b'a'..=b'z' | b'A'..=b'Z', _] if !text[1..].starts_with(' ') => Some(Format::Edn),
        [b'r' | b'w', b'(', _] => Some(Format::NumberedAccesses),
        [b'r' | b'w', b'0'..=b'9', b'0'..=b'9'] => Some(Format::RuledAccesses),
        _ => None,
    }
}

/// Recognises the format of a log, in which other lines may precede the first event.
fn format_of_lines(text: &str) -> Option<Format> {
    let event = text.lines().take(LINES).find(|line| line.starts_with("{:") || log::is_of_jepsen(line))?;
    Some(if event.starts_with("{:") { Format::Edn } else { Format::LogLines })
}

/// True for `[x:=1 y==2]`, but not for EDN that contains such text.
fn is_bracketed_transaction(line: &str) -> bool {
    let first = line.strip_prefix('[').map(str::trim_start);
    first.is_some_and(|first| {
        first.starts_with(|char: char| char.is_alphanumeric() || char == '_')
            && (first.contains(":=") || first.contains("=="))
    })
}

/// The number of lines to search for the first event of a log.
const LINES: usize = 100;

impl FirstObject<'_> {
    fn layout(&self) -> Option<Layout> {
        let is_session =
            self.has("data") && (self.has("params") || self.has("info")) || self.arrays == 2 && self.has("events");
        Some(match self {
            _ if self.is_event() => Layout::Events,
            _ if self.names.contains(&"insertId") => Layout::LogExport,
            _ if self.is_operation() => Layout::Operations,
            _ if is_session => Layout::Sessions,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::USUAL;

    #[test]
    fn the_history_of_a_test_is_found_in_its_map() {
        let (event, test) = ("{:process 0 :type :invoke :f :read}", "{:name \"a\", :nodes [\"n1\"]\n :history [");
        let history = crate::read("h", format!("{test}{event}], :results {{:valid? true}}}}").as_bytes());
        assert_eq!(history.unwrap().len(), 1);
        assert_eq!(events_in_map(&format!("{event}\n{{:process 0 :type :ok :f :read :history [1]}}")), None);
    }

    #[test]
    fn layouts_are_recognised_by_their_first_bytes() {
        let events = |format| Some(Layout::Notation(format));
        for (head, layout) in [
            ("{\"index\":0}", Some(Layout::Events)),
            ("\n { \"index\":0}", Some(Layout::Events)),
            ("{\n  \"index\":0\n}", Some(Layout::Events)),
            ("{\"process\":0,\"ty\n{\"process\":0}", Some(Layout::Events)),
            ("[{\"index\":0}]", Some(Layout::Events)),
            ("[\n\n  {\n \"index\":0}]", Some(Layout::Events)),
            ("[]", Some(Layout::Events)),
            ("{:index 0}", events(Format::Edn)),
            ("[{:index 0}]", events(Format::Edn)),
            ("[{:value [[\":=\"]]}]", events(Format::Edn)),
            ("({:index 0})", events(Format::Edn)),
            ("[[:x]]", events(Format::Edn)),
            ("; recorded\n{:index 0}", events(Format::Edn)),
            ("[;first\n {:index 0}]", events(Format::Edn)),
            ("#jepsen.history.Op{:index 0}", events(Format::Edn)),
            ("starting\n{:index 0}", events(Format::Edn)),
            ("INFO  jepsen.util - 0 :invoke :read nil", events(Format::LogLines)),
            ("2031-03-04 05:06:07 up\n0\t:invoke\t:read\tnil", events(Format::LogLines)),
            ("[main] INFO {\"process\":0}", Some(Layout::Events)),
            ("w(7,1,0,0)", events(Format::NumberedAccesses)),
            ("r 7 1", events(Format::RuledAccesses)),
            ("// one\n[x:=1 y==2]\n", events(Format::BracketedAccesses)),
            ("{\"Input\":{\"type\":1},\"Call\":1}", Some(Layout::Operations)),
            ("[{\"Kind\":false,\"Value\":{},\"Id\":0}]", Some(Layout::Operations)),
            ("{\"client\":0,\"op\":\"read\",\"start\":1,\"end\":2}", Some(Layout::Operations)),
            ("[{\"tid\":1,\"sts\":1,\"cts\":2,\"ops\":[]}]", Some(Layout::Operations)),
            ("{\"params\":{},\"info\":\"\",\"data\":[]}", Some(Layout::Sessions)),
            ("[[{\"events\":[]}]]", Some(Layout::Sessions)),
            ("", None),
            ("\u{1}\0\u{2}", None),
        ] {
            let scanner = Scanner::new(&mut head.to_owned(), &VOCABULARY, &USUAL, false);
            assert_eq!(Layout::new(head.as_bytes(), head, &scanner, &USUAL).ok(), layout, "{head}");
        }
        assert!(
            Layout::is_undecided(b"[{\"Input\":{\"x\":\"long", &USUAL)
                && !Layout::is_undecided(b"{\"process\":0,\"type\":\"ok\"", &USUAL)
        );
    }
}
