//! Recognises the layout of a text by its first bytes.
//!
//! ```text
//!   { or [      the fields of the first object distinguish events, operations and sessions
//!   a header    a table
//!   a line      a log, which may contain events anywhere
//! ```

use shakedown_history::ReadError;

use super::first_object::FirstObject;
use super::table::Table;
use super::{calls, export, log, sessions, table};
use crate::origin::{Converted, Whole};
use crate::renaming::Renaming;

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
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Layout {
    /// Events that are read piece by piece.
    Events(Format),
    /// A table with one event per row.
    EventRows(Table),
    /// A text that must be converted to events as a whole.
    Whole(WholeText),
}

/// A layout that can only be read as a whole.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WholeText {
    Calls,
    /// Transactions with start and commit timestamps.
    Timestamped,
    OperationRows(Table),
    Sessions,
    Bincode,
    Cobra,
    /// Entries of a log service.
    LogExport,
}

impl WholeText {
    /// Converts the text to events in JSON Lines.
    pub fn events(&self, text: &[u8], whole: &Whole<'_>) -> Result<Converted, ReadError> {
        let lines = match self {
            WholeText::Calls | WholeText::Timestamped => return calls::events(text, whole),
            WholeText::OperationRows(table) => return calls::events_of_rows(text, table, whole),
            WholeText::Sessions => sessions::json_events(text, whole),
            WholeText::Bincode => sessions::bincode_events(text, whole),
            WholeText::Cobra => sessions::cobra_events(text, whole),
            WholeText::LogExport => export::entries(text, whole),
        };
        Ok(Converted { lines: lines?, time: None })
    }
}

/// The offset of an array of events that is a field of an object, as in `{"test":"a","history":[{"process":0, …`.
pub(crate) fn events_in_field(head: &[u8], renaming: &Renaming) -> Option<usize> {
    let text = std::str::from_utf8(head).or_else(|error| std::str::from_utf8(&head[..error.valid_up_to()])).ok()?;
    if text.trim_start().starts_with("{:") {
        return events_in_map(text);
    }
    let object = FirstObject::of(text.trim_start(), renaming)?;
    let array = object.array.filter(|_| object.arrays == 0 && !object.is_event() && object.whole_text().is_none())?;
    let first = FirstObject::of(array, renaming)?;
    (first.is_event() || first.whole_text() == Some(WholeText::Calls)).then(|| text.len() - array.len())
}

/// The offset of the events in a test that Jepsen printed as a map: `{:name "a", :history [{:process 0, …`.
fn events_in_map(text: &str) -> Option<usize> {
    let (before, history) = text.split_once(":history")?;
    let is_field = before.ends_with(['{', ',', ' ', '\n']);
    let is_event = before.contains(":process ") || before.contains(":type ");
    let events = history.trim_start();
    (is_field && !is_event && events.starts_with(['[', '('])).then(|| text.len() - events.len())
}

impl Layout {
    /// Recognises the layout of a text. Returns `None` if it is binary or empty, or a table that lacks a column.
    pub fn of(head: &[u8], renaming: &Renaming) -> Option<Layout> {
        if sessions::are_cobra(head) {
            return Some(Layout::Whole(WholeText::Cobra));
        }
        if sessions::are_bincode(head) {
            return Some(Layout::Whole(WholeText::Bincode));
        }
        // The last character may be incomplete.
        let text = match std::str::from_utf8(head) {
            Ok(text) => text,
            Err(error) => std::str::from_utf8(&head[..error.valid_up_to()]).unwrap_or_default(),
        };
        let (all, text) = (text, text.trim_start());
        if text.is_empty() || text.contains('\0') && !text.starts_with(['{', '[', 'I']) {
            return None;
        }
        if let Some(object) = FirstObject::of(text, renaming) {
            return Some(object.layout());
        }
        if let Some(format) = format_of(text) {
            return Some(Layout::Events(format));
        }
        // The columns of the first line may be aligned with those below.
        match Table::of(all, renaming) {
            Some(table) if table.has_events() => Some(Layout::EventRows(table)),
            Some(table) => Some(Layout::Whole(WholeText::OperationRows(table))),
            None => line_format(text, renaming).map(Layout::Events),
        }
    }

    /// True if the first object is incomplete, so that more text may show a different layout.
    pub fn is_undecided(head: &[u8], renaming: &Renaming) -> bool {
        let text = std::str::from_utf8(head).or_else(|error| std::str::from_utf8(&head[..error.valid_up_to()]));
        let first = text.ok().and_then(|text| FirstObject::of(text.trim_start(), renaming));
        first.is_some_and(|object| object.is_undecided(renaming))
    }
}

/// Recognises a format by its first characters, if the text does not start with a JSON object.
pub(crate) fn format_of(text: &str) -> Option<Format> {
    let mut significant = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    let mut next = || significant.next().unwrap_or(b' ');
    let first_line = text.lines().find(|line| !line.trim().is_empty() && !line.trim_start().starts_with("//"));
    let first_line = first_line.unwrap_or_default();
    match [next(), next(), next()] {
        [b'{', b'"' | b'}', _] => Some(Format::JsonLines),
        [b'[', b']', _] | [b'[', b'{', b'"' | b'}'] => Some(Format::JsonArray),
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

/// The format of the events in a log, or `None` for a table that lacks a column. All line readers find events of any
/// format, but are fastest with their own.
fn line_format(text: &str, renaming: &Renaming) -> Option<Format> {
    for line in text.lines().take(LINES) {
        if line.starts_with("{:") {
            return Some(Format::Edn);
        }
        if log::has_columns(line) {
            return Some(Format::LogLines);
        }
    }
    table::missing(text, renaming).is_none().then_some(Format::JsonLines)
}

impl FirstObject<'_> {
    fn whole_text(&self) -> Option<WholeText> {
        if self.is_event() {
            None
        } else if self.names.contains(&"insertId") {
            Some(WholeText::LogExport)
        } else if self.has("sts") && self.has("cts") && self.has("ops") {
            Some(WholeText::Timestamped)
        } else if self.is_operation() {
            Some(WholeText::Calls)
        } else {
            let is_session =
                self.has("data") && (self.has("params") || self.has("info")) || self.arrays == 2 && self.has("events");
            is_session.then_some(WholeText::Sessions)
        }
    }

    fn is_undecided(&self, renaming: &Renaming) -> bool {
        let holds_events = |object: FirstObject<'_>| object.is_event() || object.whole_text().is_some();
        let has_events = || self.array.and_then(|array| FirstObject::of(array, renaming)).is_some_and(holds_events);
        !self.is_whole && !self.is_event() && self.whole_text().is_none() && !has_events()
    }

    fn layout(&self) -> Layout {
        match self.whole_text() {
            Some(whole) => Layout::Whole(whole),
            None if self.arrays > 0 => Layout::Events(Format::JsonArray),
            None if self.spans_lines => Layout::Events(Format::JsonObjects),
            None => Layout::Events(Format::JsonLines),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::renaming::NO_RENAMING;

    #[test]
    fn the_history_of_a_test_is_found_in_its_map() {
        let (event, test) = ("{:process 0 :type :invoke :f :read}", "{:name \"a\", :nodes [\"n1\"]\n :history [");
        let history = crate::read("h", format!("{test}{event}], :results {{:valid? true}}}}").as_bytes());
        assert_eq!(history.unwrap().len(), 1);
        assert_eq!(events_in_map(&format!("{event}\n{{:process 0 :type :ok :f :read :history [1]}}")), None);
    }

    #[test]
    fn layouts_are_recognised_by_their_first_bytes() {
        let events = |format| Some(Layout::Events(format));
        for (head, layout) in [
            ("{\"index\":0}", events(Format::JsonLines)),
            ("\n { \"index\":0}", events(Format::JsonLines)),
            ("{\n  \"index\":0\n}", events(Format::JsonObjects)),
            ("{\"process\":0,\"ty\n{\"process\":0}", events(Format::JsonLines)),
            ("[{\"index\":0}]", events(Format::JsonArray)),
            ("[\n\n  {\n \"index\":0}]", events(Format::JsonArray)),
            ("[]", events(Format::JsonArray)),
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
            ("[main] INFO {\"process\":0}", events(Format::JsonLines)),
            ("w(7,1,0,0)", events(Format::NumberedAccesses)),
            ("r 7 1", events(Format::RuledAccesses)),
            ("// one\n[x:=1 y==2]\n", events(Format::BracketedAccesses)),
            ("{\"Input\":{\"type\":1},\"Call\":1}", Some(Layout::Whole(WholeText::Calls))),
            ("[{\"Kind\":false,\"Value\":{},\"Id\":0}]", Some(Layout::Whole(WholeText::Calls))),
            ("{\"client\":0,\"op\":\"read\",\"start\":1,\"end\":2}", Some(Layout::Whole(WholeText::Calls))),
            ("[{\"tid\":1,\"sts\":1,\"cts\":2,\"ops\":[]}]", Some(Layout::Whole(WholeText::Timestamped))),
            ("{\"params\":{},\"info\":\"\",\"data\":[]}", Some(Layout::Whole(WholeText::Sessions))),
            ("[[{\"events\":[]}]]", Some(Layout::Whole(WholeText::Sessions))),
            ("", None),
            ("\u{1}\0\u{2}", None),
        ] {
            assert_eq!(Layout::of(head.as_bytes(), &NO_RENAMING), layout, "{head}");
        }
        assert!(
            Layout::is_undecided(b"[{\"Input\":{\"x\":\"long", &NO_RENAMING)
                && !Layout::is_undecided(b"{\"process\":0,\"type\":\"ok\"", &NO_RENAMING)
        );
    }
}
