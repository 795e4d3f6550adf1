//! Finds events in log lines, which may contain other text or no event at all.
//!
//! ```text
//!   2026-08-01T10:00:00.1Z stdout F {"process":0,"type":"ok","f":"read","value":1}      a container's log
//!   {"log":"{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}\n","stream":"stdout"}    Docker's
//!   connection reset, retrying                                                         no event
//! ```
//!
//! Readers call [`search`] for lines that they cannot parse. It returns the event found in the line, reports an error
//! if the line looks like a damaged event, and otherwise skips and counts the line, so that the user gets a note.

use std::borrow::Cow;

use super::batch::{Batch, BatchedEvent};
use super::column::Column;
use super::edn::{self, Forms};
use super::json::{self, json_of};
use super::log;
use super::notation::{Notation, Problem, Progress, each_line};
use crate::source::literals::{Literals, begins_with_literal};

/// One event per log line. Blank lines are ignored.
pub(crate) struct LogLines;

impl Notation for LogLines {
    type State = ();

    const UNIT: &'static str = "a line";

    fn beginning(&self) {}

    fn read(&self, text: &str, (): (), more: bool, batch: &mut Batch) -> Progress<()> {
        each_line(text, more, |line, at| {
            let event = match log::event_on(line, at, batch) {
                Some(event) => Some(event?),
                None => search(line, at, Problem::new(0, log::NO_EVENT), batch)?,
            };
            batch.events.extend(event);
            Ok(())
        })
    }
}

/// Searches a line that a reader refused for an event. Returns `None` if it contains none.
///
/// # Errors
/// The error of the reader, if the line is a damaged event.
#[cold]
pub(crate) fn search(
    line: &str,
    line_at: usize,
    refused: Problem,
    batch: &mut Batch,
) -> Result<Option<BatchedEvent>, Problem> {
    let line = without_colours(line);
    match event_in(&line, line_at, batch)
        .or_else(|| event_in_object(&line, line_at, batch))
        .or_else(|| event_in(&literal_in(&line)?, line_at, batch))
        .or_else(|| event_in_cell(&line, line_at, batch))
        .or_else(|| event_in_pairs(&line, line_at, batch))
    {
        Some(event) => Ok(Some(event)),
        None if log::is_damaged_event(&line) => Err(Problem::new(0, log::NO_EVENT)),
        None if is_damaged_event(&line) || literal_in(&line).is_some_and(|json| known_fields(&json) >= 2) => {
            Err(refused)
        }
        None => {
            batch.other_lines.add(line.trim(), refused.shifted(line_at));
            Ok(None)
        }
    }
}

/// The maximum number of objects to try before the event.
const OBJECTS: usize = 8;

/// Finds an event in any format, after any prefix.
fn event_in(line: &str, line_at: usize, batch: &mut Batch) -> Option<BatchedEvent> {
    if let Some(Ok(event)) = log::event_on(line, line_at, batch) {
        return Some(event);
    }
    for (begin, _) in line.match_indices('{').take(OBJECTS) {
        let known = batch.lists.bytes.len();
        let found = json::event_at(line, begin, batch).ok().or_else(|| edn::event_at(line, begin, batch));
        match found {
            Some((event, end)) if closes(&line[end..]) => return Some(BatchedEvent { at: line_at as u32, ..event }),
            Some(_) => {
                // The rest of the line may hold another event, which would be lost if the first were accepted.
                batch.lists.bytes.truncate(known);
                return None;
            }
            None => batch.lists.bytes.truncate(known),
        }
    }
    None
}

/// True if only closing brackets, quotes or a comma follow the event.
fn closes(rest: &str) -> bool {
    rest.chars().all(|char| char.is_whitespace() || "}])\"',".contains(char))
}

/// Finds the events inside a JSON object, as Docker, structured loggers and exports of log services have them: as objects
/// or as text. Adds all but the last one to the batch.
fn event_in_object(line: &str, line_at: usize, batch: &mut Batch) -> Option<BatchedEvent> {
    let object = |begin| {
        let mut objects = serde_json::Deserializer::from_str(&line[begin..]).into_iter::<serde_json::Value>();
        let object = objects.next()?.ok()?;
        Some((object, begin + objects.byte_offset()))
    };
    let (object, end) = line.match_indices('{').take(OBJECTS).find_map(|(begin, _)| object(begin))?;
    let mut events = Vec::new();
    if closes(&line[end..]) {
        add_events(&object, line_at, batch, &mut events);
    }
    let last = events.pop();
    batch.events.extend(events);
    last
}

fn add_events(value: &serde_json::Value, line_at: usize, batch: &mut Batch, events: &mut Vec<BatchedEvent>) {
    match value {
        serde_json::Value::String(text) => match event_in(&without_colours(text), line_at, batch) {
            Some(event) => events.push(event),
            // A container's log of a structured logger.
            None if text.starts_with('{') => {
                let inner = serde_json::from_str(text.trim_end()).unwrap_or_default();
                add_events(&inner, line_at, batch, events);
            }
            None => {}
        },
        serde_json::Value::Array(items) => items.iter().for_each(|item| add_events(item, line_at, batch, events)),
        serde_json::Value::Object(fields) => {
            let known = batch.lists.bytes.len();
            let has_type = fields.keys().any(|name| Column::named(batch.renaming.of(name)) == Some(Column::Type));
            match has_type.then(|| json::event_at(&value.to_string(), 0, batch)) {
                Some(Ok((event, _))) => events.push(BatchedEvent { at: line_at as u32, ..event }),
                _ => {
                    batch.lists.bytes.truncate(known);
                    // Loggers may repeat an event in another field.
                    let before = events.len();
                    for field in fields.values() {
                        let mut found = Vec::new();
                        add_events(field, line_at, batch, &mut found);
                        let name = |event: &BatchedEvent| (event.process, event.event_type, event.function);
                        if !found.iter().map(name).eq(events[before..].iter().map(name)) {
                            events.extend(found);
                        }
                    }
                }
            }
        }
        _ => {}
    }
}

/// Finds an event in a cell of a table, where quotes are doubled: `7,"{""process"":0}"`.
fn event_in_cell(line: &str, line_at: usize, batch: &mut Batch) -> Option<BatchedEvent> {
    line.contains("{\"\"").then(|| event_in(&line.replace("\"\"", "\""), line_at, batch))?
}

/// Converts what Python or JavaScript printed on a line, `{'process': 0, 'type': 'ok'}`, to JSON.
fn literal_in(line: &str) -> Option<String> {
    let begin = line.match_indices('{').find(|(at, _)| begins_with_literal(&line.as_bytes()[*at..]))?.0;
    let mut json = Vec::new();
    Literals::default().rewrite(&line.as_bytes()[begin..], &mut json);
    String::from_utf8(json).ok()
}

/// Finds an event in the `name=value` pairs of a line, or in the text of one of them.
fn event_in_pairs(line: &str, line_at: usize, batch: &mut Batch) -> Option<BatchedEvent> {
    let mut fields = serde_json::Map::new();
    let mut rest = line;
    while let Some((before, behind)) = rest.split_once('=') {
        let name = before.rsplit(char::is_whitespace).next().unwrap_or_default();
        if behind.starts_with('"') {
            let mut texts = serde_json::Deserializer::from_str(behind).into_iter::<String>();
            let text = texts.next()?.ok()?;
            if let Some(event) = event_in(&text, line_at, batch) {
                return Some(event);
            }
            rest = &behind[texts.byte_offset()..];
            fields.insert(name.to_owned(), text.into());
        } else {
            // A list may contain blanks: `value=[1, 2]`.
            let mut depth = 0;
            let is_end = |char: char| {
                depth += i32::from("[({".contains(char)) - i32::from("])}".contains(char));
                depth <= 0 && char.is_whitespace()
            };
            let end = behind.find(is_end).unwrap_or(behind.len());
            fields.insert(name.to_owned(), json_of(&value_of(&behind[..end])));
            rest = &behind[end..];
        }
    }
    // Both names are required, because a line that is no event may have one of them.
    let has = |column| fields.keys().any(|name| Column::named(batch.renaming.of(name)) == Some(column));
    let is_event = has(Column::Type) && has(Column::Function);
    is_event.then(|| event_in(&serde_json::Value::from(fields).to_string(), line_at, batch)).flatten()
}

/// Removes the escape sequences for terminal colours.
fn without_colours(line: &str) -> Cow<'_, str> {
    if !line.contains('\u{1b}') {
        return Cow::Borrowed(line);
    }
    let mut parts = line.split('\u{1b}');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let behind = part.strip_prefix('[').map(|part| part.trim_start_matches(|char| (' '..='?').contains(&char)));
        plain.extend(behind.unwrap_or(part).chars().skip(1));
    }
    Cow::Owned(plain)
}

/// The number of fields of an event that a line names.
fn known_fields(line: &str) -> usize {
    let fields = [["\"process\"", ":process "], ["\"type\"", ":type "], ["\"f\"", ":f "]];
    fields.iter().filter(|names| names.iter().any(|name| line.contains(name))).count()
}

/// True if a line has at least two fields of an event, or is a fragment of an object.
fn is_damaged_event(line: &str) -> bool {
    let known = known_fields(line);
    if known >= 2 {
        return true;
    }
    let is_json = || serde_json::from_str::<serde::de::IgnoredAny>(line.trim()).is_ok();
    let has_fields = line.contains("\":") || known > 0;
    let balance = line.bytes().fold(0, |open, byte| open + i32::from(byte == b'{') - i32::from(byte == b'}'));
    has_fields && (balance != 0 || line.trim_start().starts_with('{')) && !is_json()
}

/// Parses a single value as JSON or EDN, and otherwise returns it as text.
pub(crate) fn value_of(text: &str) -> shakedown_history::Value {
    let text = text.trim();
    if text.is_empty() {
        return shakedown_history::Value::Nil;
    }
    if let Some(value) = json::value_in(text) {
        return value;
    }
    let is_form = text.starts_with(['[', '{', '(', '#', ':']) || text == "nil";
    let form = || {
        let mut forms = Forms::new(text);
        let (value, _) = forms.value_or_keyword().ok()?;
        text[forms.at()..].trim().is_empty().then_some(value)
    };
    is_form.then(form).flatten().unwrap_or_else(|| shakedown_history::Value::text(text))
}

#[cfg(test)]
mod tests {
    use shakedown_history::History;

    use super::*;
    use crate::read;

    fn history(text: &str) -> History {
        read("h", text.as_bytes()).unwrap_or_else(|error| panic!("{error}"))
    }

    const INVOKE: &str = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;
    const OK: &str = r#"{"process":0,"type":"ok","f":"read","value":[1,{"a":"}"}]}"#;

    #[test]
    fn events_are_found_after_log_prefixes() {
        let wrapped = |event: &str| serde_json::json!({"log": format!("{event}\n"), "stream": "stdout"}).to_string();
        let wraps: [&dyn Fn(&str) -> String; 8] = [
            &|event| format!("2026-08-01T10:00:00.123456789Z {event}"),
            &|event| format!("2026-08-01T10:00:00.123456789Z stdout F {event}"),
            &|event| format!("client-1  | {event}"),
            &|event| format!("[client] INFO {{main}} - event={event}"),
            &|event| format!("\u{1b}[32mINFO\u{1b}[0m {event}\u{1b}[0m"),
            &|event| format!("  {event},"),
            &|event| format!(r#"{{"level":"info","fields":{event}}}"#),
            &wrapped,
        ];
        let plain = history(&format!("{INVOKE}\n{OK}\n"));
        for wrap in wraps {
            let text = format!("{}\n{}\n", wrap(INVOKE), wrap(OK));
            let read = history(&text);
            assert_eq!((read.len(), read.event_count()), (1, 2), "{text}");
            let result = |history: &History| history.operations().next().map(|one| one.result().clone());
            assert_eq!(result(&read), result(&plain), "{text}");
            assert!(read.notes().is_empty(), "{text}");
        }
    }

    #[test]
    fn other_lines_are_skipped_and_counted() {
        for others in ["starting\n", "", "{\"level\":\"warn\",\"msg\":\"slow\"}\n", "# who: {me}\n"] {
            let read = history(&format!("{others}{INVOKE}\nconnection reset, retrying\n\tat main()\n{OK}\n"));
            assert_eq!(read.len(), 1);
            let skipped = 2 + u32::from(!others.is_empty());
            let first = if others.is_empty() { "line 2: `connection reset" } else { "line 1: `" };
            let note = &read.notes()[0];
            assert!(note.starts_with(&format!("{skipped} lines")) && note.contains(first), "{note}");
        }
        let edn = "starting\n{:process 0 :type :invoke :f :read}\nit's \"open\n{:process 0, :type :ok\n :f :read}\n";
        assert_eq!(history(edn).event_count(), 2);
    }

    #[test]
    fn damaged_events_are_errors() {
        for damaged in [
            r#"{"process":0,"type":"#,
            r#"ess":0,"type":"ok","f":"read"}"#,
            r#"INFO {"process":0,"type":"done","f":"read"}"#,
            r#"{"process":0,"f":"read"}"#,
            "{:process 0 :f :read}",
            "INFO jepsen.util - 0\t:done\t:read\tnil",
        ] {
            let error = read("h", format!("{INVOKE}\n{damaged}\n{OK}\n").as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with("h:2:"), "{damaged} gave {error}");
        }
    }

    #[test]
    fn a_text_without_events_is_rejected() {
        for text in
            ["2031-03-04 05:06:07,000 INFO listening\n2031-03-04 05:06:08,000 WARN slow\n", "{\"name\":\"x\"}\n"]
        {
            let error = read("h", text.as_bytes()).unwrap_err().to_string();
            let first = text.lines().next().unwrap_or_default();
            assert!(
                error.starts_with("h:1:") && error.contains("no line is an event") && error.contains(first),
                "{error}"
            );
        }
    }

    #[test]
    fn cells_are_parsed_as_values() {
        use shakedown_history::Value;
        let told = ["", " 7 ", "7.50", "abc", "[1, 2]", "[1 2]", ":x", "nil", "null", "\"7\"", "1,5"];
        let told = told.map(|text| value_of(text).to_string());
        assert_eq!(told, ["nil", "7", "7.5", "abc", "[1 2]", "[1 2]", "x", "nil", "nil", "\"7\"", "1,5"]);
        assert_eq!(value_of("\"7\""), Value::text("7"));
    }
}
