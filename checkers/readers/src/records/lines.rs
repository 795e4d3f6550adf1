//! Finds records in a text that is no table: JSON objects in lines, in arrays or over several lines, behind prefixes and
//! inside other objects, and lines of `name=value` or of a pattern.
//!
//! ```text
//!   2026-08-01T10:00:00.1Z stdout F {"process":0,"type":"ok","f":"read","value":1}      a container's log
//!   {"log":"{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}\n","stream":"stdout"}    Docker's
//!   ts=2026-08-01T10:00:00.1Z process=0 type=ok f=read value=1                          logfmt
//! ```
//!
//! Each function returns the first problem with what it did not understand. The tally shows whether it used a record.

use std::hash::BuildHasher;
use std::ops::Range;

use chrono::DateTime;
use memchr::{memchr, memrchr};
use rustc_hash::FxBuildHasher;
use serde_json::value::RawValue;

use super::cell::Cell;
use super::first_object::{FirstObject, SEVERAL_ARRAYS};
use super::json_error;
use super::pattern::Pattern;
use super::presets::Preset;
use super::record::{Named, Record, object_at};
use super::scan::{Rejection, Scan, Scanner, State};
use crate::problem::Problem;
use crate::source::colours::without_colours;
use crate::source::literals::{Literals, begins_with_literal};

/// The number of braces in a line that may turn out to begin no object.
const FALSE_STARTS: usize = 8;
/// The number of objects and texts that may enclose a record.
const DEPTH: usize = 6;
/// The name for the time that a logger put around an event. It is ignored, unless it shows another order.
const STAMP: &str = "logged_at";
/// The beginning of the names that the fields beside a list have in its records.
pub(crate) const OUTER: &str = "outer.";
/// The same if the first list was taken for the only one, so that its records lack such fields.
pub(crate) const OF_LATER_LISTS: &str = "later.";
/// Only this many fields beside a list are kept, since each of the list's records gets a copy of them.
const MAX_OUTER: usize = 16;

/// The ways to get JSON from a line, in the order in which they are tried.
const TO_JSON: [fn(&str) -> Option<String>; 3] = [|line| Some(line.to_owned()), literal_in, cell_in];

impl Scan<'_> {
    pub(super) fn lines(&mut self, mut state: State, more: bool) -> (usize, State) {
        let (text, mut at) = (self.text, 0);
        loop {
            at = text.len() - text[at..].trim_start_matches([' ', '\t', '\r', '\n', '\u{feff}']).len();
            let rest = &text[at..];
            let length = match rest.as_bytes().first() {
                None => break,
                Some(b',') => Some(1),
                Some(b']') if state.arrays > 0 => Some(1).inspect(|_| state.arrays -= 1),
                Some(b'[') if begins_array(rest, more) => self.open_array(at, &mut state, more),
                _ if state.is_wrapped && state.arrays == 0 => {
                    self.rest_of_wrapper(at, more).inspect(|_| state.is_wrapped = false)
                }
                Some(b'{') if self.scanner.pattern.is_none() => self.top_object(at, more),
                _ => self.top_line(at, more),
            };
            let Some(length) = length else { return (at, state) };
            at += length;
        }
        if !more && state.arrays > 0 && !self.scanner.may_break_off {
            self.tally
                .add_unreadable(Problem::new(at, "found the end of the text: expected `]` after the last record"));
        }
        (at, state)
    }

    // The next four functions return the length of what they read, or `None` if it needs more text.

    fn open_array(&mut self, at: usize, state: &mut State, more: bool) -> Option<usize> {
        if more && inside_brackets(&self.text[at..]).len() < 2 {
            return None;
        }
        if state.arrays > 0 && !self.scanner.vocabulary.is_ordered_by_time {
            self.tally.add_unreadable(Problem::new(at, SEVERAL_ARRAYS));
        }
        state.arrays = state.arrays.saturating_add(1);
        Some(1)
    }

    /// Skips the fields that follow the array of records.
    fn rest_of_wrapper(&mut self, at: usize, more: bool) -> Option<usize> {
        let wrapper =
            format!("{{\"\":0{}{}", if self.text[at..].starts_with('}') { "" } else { "," }, &self.text[at..]);
        let (fields, length) = match object_at(&wrapper) {
            Ok((fields, length)) => (fields, length - (wrapper.len() - self.text[at..].len())),
            Err(error) if error.is_eof() && more => return None,
            Err(_) => return self.top_line(at, more),
        };
        let has_records = |field: &Named<'_>| {
            let first = field.cell.text();
            let first = FirstObject::new(&first, &self.scanner.reader.renaming);
            first.is_some_and(|first| first.arrays > 0 && (self.scanner.vocabulary.is_record)(&first.names))
        };
        if fields.iter().any(has_records) {
            self.tally.add_unreadable(Problem::new(at, SEVERAL_ARRAYS));
        }
        Some(length)
    }

    fn top_object(&mut self, at: usize, more: bool) -> Option<usize> {
        // The fast path, for records of the usual shape.
        let end = self.add_usual(self.text, at);
        if end > at {
            return Some(end - at);
        }

        let rest = &self.text[at..];
        let error = match object_at(rest) {
            Ok((fields, length)) => {
                let record = Record { source: &rest[..length], ..self.record(fields) };
                self.count(record.source, |scan| scan.object(record, 0));
                return Some(length);
            }
            Err(error) if error.is_eof() && more => return None,
            Err(error) => error,
        };

        // Unless it looks like JSON over several lines, the text is read as a line of a log.
        let is_open = rest.lines().next().is_some_and(|line| line.trim_end().ends_with(['{', ',']));
        if error.line() == 1 || !is_open || !rest[1..].trim_start().starts_with('"') {
            return self.top_line(at, more);
        }

        // An object over several lines. The line with the error may begin the next one.
        let problem = json_error::problem(&error, rest, "the end of the text");
        let length = memrchr(b'\n', &rest.as_bytes()[..problem.at]).map_or(rest.len(), |newline| newline + 1);
        self.tally.add_unreadable(problem.shifted(at));
        Some(length)
    }

    fn top_line(&mut self, at: usize, more: bool) -> Option<usize> {
        let rest = &self.text[at..];
        let length = memchr(b'\n', rest.as_bytes()).or((!more).then_some(rest.len()))?;
        self.other_line(at, &rest[..length]);
        Some(length)
    }

    /// Reads and counts the line at this offset, whose notation is not known yet.
    pub(crate) fn other_line(&mut self, at: usize, line: &str) {
        self.go_to(at);
        self.count(line, |scan| scan.whole_line(line));
    }

    /// Reads the current line, unless it is the last one and was cut off.
    pub(super) fn whole_line(&mut self, line: &str) -> Option<Problem> {
        let is_last = self.at + line.len() == self.text.len();
        is_last.then(|| self.cut_off(line)).flatten().or_else(|| self.line(line, 0))
    }

    /// Tries each notation on a line, until one yields a record.
    fn line(&mut self, line: &str, depth: usize) -> Option<Problem> {
        let line = without_colours(line);
        if let Some((pattern, preset)) = &self.scanner.pattern
            && !line.starts_with("{\"log\"")
        {
            return self.line_by_pattern(&line, pattern, *preset);
        }

        let used = self.tally.used;
        let mut problem = match self.model.add_text(&line, &self.record(Vec::new()), self.tally) {
            Ok(()) => {
                self.tally.used += 1;
                return None;
            }
            Err(Rejection::Wrong(problem)) => return Some(problem),
            Err(rejection) => rejection.problem(),
        };

        let mut rest = None;
        for json in TO_JSON.iter().filter_map(|to_json| to_json(&line)) {
            let (found, between) = self.objects(&json, depth);
            if self.tally.used > used {
                return found.or_else(|| self.remains(&between, true));
            }
            problem = problem.or(found);
            rest = rest.or(Some(between));
        }

        let pairs = pairs_in(&line);
        let found = if pairs.len() > 1 || line.contains("=\"") { self.object(self.record(pairs), depth) } else { None };
        if self.tally.used > used {
            return found;
        }
        problem.or(found).or_else(|| self.remains(&rest.unwrap_or_default(), false))
    }

    /// Reads each match in a line. `preset` is `None` for the user's pattern.
    fn line_by_pattern(&mut self, line: &str, pattern: &Pattern, preset: Option<&'static Preset>) -> Option<Problem> {
        let used = self.tally.used;
        let (records, rest) = pattern.records(line);
        let mut problem = None;
        for fields in records {
            let mut record = Record { preset, ..self.record(fields) };
            let added = self.add(&mut record, self.scanner);
            problem = problem.or(added.err().and_then(Rejection::problem));
        }

        let is_used = self.tally.used > used;
        if preset.is_none() && rest.len() > 1 {
            problem = problem.or_else(|| pattern.nearly_matches(&rest, is_used));
        }
        problem.or_else(|| self.remains(&rest, is_used))
    }

    /// Reads the JSON objects in a line. Returns the text between them, too.
    fn objects(&mut self, line: &str, depth: usize) -> (Option<Problem>, String) {
        let (mut problem, mut between, mut rest, mut false_starts) = (None, String::new(), line, 0);
        while let Some(begin) = rest.find('{').filter(|_| false_starts < FALSE_STARTS) {
            let (before, length) = match object_at(&rest[begin..]) {
                Ok((mut fields, length)) => {
                    let stamp =
                        rest[..begin].split_whitespace().find(|word| DateTime::parse_from_rfc3339(word).is_ok());
                    let stamp = stamp.filter(|_| !self.scanner.vocabulary.is_ordered_by_time);
                    fields.extend(stamp.map(|stamp| Named::new(STAMP, Cell::bare(stamp))));
                    problem = problem.or(self.object(self.record(fields), depth));
                    (begin, length)
                }
                Err(error) => {
                    false_starts += 1;
                    if rest[begin + 1..].trim_start().starts_with('"') && !rest[begin..].starts_with("{\"\"") {
                        let found = json_error::problem(&error, &rest[begin..], "the end of the line");
                        let offset = if depth == 0 { line.len() - rest.len() + begin + found.at } else { 0 };
                        return (problem.or(Some(Problem { at: offset, ..found })), between + rest);
                    }
                    (begin + 1, 0)
                }
            };
            between.push_str(&rest[..before]);
            rest = &rest[before + length..];
        }
        (problem, between + rest)
    }

    /// Reads an object. If it is no record itself, searches the objects and texts in it.
    fn object(&mut self, record: Record<'_>, depth: usize) -> Option<Problem> {
        // A new binding has a shorter lifetime, so it can take fields that live only as long as this call.
        let mut record = record;
        let scanner = self.scanner;
        let used_before = self.tally.used;
        let partial = match self.add(&mut record, scanner) {
            Ok(()) => return None,
            Err(Rejection::Wrong(problem)) => return Some(problem),
            Err(Rejection::Other) => return None,
            // A preset has said what the object is.
            Err(rejection) if record.preset.is_some() => return rejection.problem(),
            Err(_) if scanner.is_unlike_records(&record) => None,
            Err(rejection) => rejection.problem(),
        };

        // Loggers stamp the outer object.
        let vocabulary = scanner.vocabulary;
        let mapping = scanner.reader.mapping();
        let times =
            record.fields.iter().filter(|field| mapping.is_none() && (vocabulary.is_time)(&field.name)).cloned();
        let stamp = |time| if vocabulary.is_ordered_by_time { time } else { Named { name: STAMP.into(), ..time } };
        let times: Vec<Named<'_>> = times.map(stamp).collect();
        let with_outer = [&times[..], &self.outer_fields(&record)].concat();

        let mut problem = None;
        let first_nested = self.nested.len();
        let may_hold_records = |field: &&Named<'_>| match mapping {
            Some(mapping) => mapping.records.as_deref() == Some(&field.name),
            None => field.name != "ignored",
        };
        let fields = if depth < DEPTH { &record.fields[..] } else { &[] };
        for field in fields.iter().filter(may_hold_records) {
            let earlier = &(first_nested..self.nested.len());
            let added = if field.cell.is_list() { &with_outer } else { &times };
            problem = problem.or(self.inside(&field.cell, added, earlier, depth + 1));
            if self.tally.used > used_before && depth == 0 && self.tally.envelope.is_none() {
                self.tally.envelope = Some(field.written().to_owned());
            }
        }

        // An object with records inside is only their envelope, so its own problem does not count.
        if self.tally.used > used_before { problem } else { problem.or(partial).or_else(|| self.words_in(&record)) }
    }

    /// The fields that stand beside a list of records may tell its objects or its clients from those of other lists.
    /// Their new names mean nothing, so a proposal ignores them until it tries them. A mapping must ask for them.
    fn outer_fields<'r>(&self, wrapper: &Record<'r>) -> Vec<Named<'r>> {
        let Scanner { vocabulary, reader, .. } = self.scanner;
        if !vocabulary.takes_outer_fields || !wrapper.fields.iter().any(|field| field.cell.is_list()) {
            return Vec::new();
        }

        let prefix = if self.scanner.wrapper.is_some() { OF_LATER_LISTS } else { OUTER };
        let plain = wrapper.fields.iter().filter(|field| !field.cell.is_nested());
        let renamed = plain.map(|field| Named::new(format!("{prefix}{}", field.written()), field.cell.clone()));
        let is_wanted = |field: &Named<'_>| reader.mapping().is_none_or(|mapping| mapping.paths.contains(&*field.name));
        renamed.filter(is_wanted).take(MAX_OUTER).collect()
    }

    /// Searches a cell, whose records get the `added` fields. Loggers may repeat a record in another field, so a copy of
    /// the only `earlier` one is skipped.
    fn inside(
        &mut self,
        cell: &Cell<'_>,
        added: &[Named<'_>],
        earlier: &Range<usize>,
        depth: usize,
    ) -> Option<Problem> {
        let text = cell.text();
        let text = text.trim_end();
        if text.starts_with('[') && cell.is_nested() && depth < DEPTH {
            let items: Vec<&RawValue> = serde_json::from_str(text).unwrap_or_default();
            let problems = items.iter().map(|item| self.inside(&Cell::Json(item.get()), added, earlier, depth + 1));
            return problems.fold(None, Option::or);
        }

        // A text that is not one object may still be a line of a log, if it has several words or a brace.
        let whole = text.starts_with('{').then(|| object_at(text).ok()).flatten();
        let Some((mut fields, _)) = whole.filter(|(_, length)| *length == text.len()) else {
            return (!cell.is_nested() && text.contains([' ', '\t', '{'])).then(|| self.line(text, depth))?;
        };

        // A copy is recognised by its known fields, in any order.
        let known = fields.iter().filter(|field| (self.scanner.vocabulary.is_field)(&field.name));
        let hash = known.fold(0, |hash, field| hash ^ FxBuildHasher.hash_one((&field.name, field.cell.text())));
        if self.nested[earlier.clone()] == [hash] {
            return None;
        }

        let is_new = |outer: &&Named<'_>| fields.iter().all(|field| field.name != outer.name);
        fields.extend(added.iter().filter(is_new).cloned().collect::<Vec<_>>());
        let used_before = self.tally.used;
        let problem = self.object(self.record(fields), depth);
        self.nested.extend((self.tally.used > used_before && hash != 0).then_some(hash));
        problem
    }
}

fn inside_brackets(text: &str) -> &str {
    (0..DEPTH).fold(text, |text, _| text.strip_prefix('[').unwrap_or(text).trim_start())
}

/// True if a bracket opens an array of objects, and is no prefix such as `[main]`.
fn begins_array(text: &str, more: bool) -> bool {
    match inside_brackets(text).strip_prefix('{').map(str::trim_start) {
        Some(fields) => fields.starts_with(['"', '}']) || fields.is_empty(),
        None => inside_brackets(text).starts_with(']') || more && inside_brackets(text).is_empty(),
    }
}

/// Converts what Python or JavaScript printed on a line, `{'process': 0, 'type': 'ok'}`, to JSON.
fn literal_in(line: &str) -> Option<String> {
    let begin = line.match_indices('{').find(|(at, _)| begins_with_literal(&line.as_bytes()[*at..]))?.0;
    let mut json = Vec::new();
    Literals::default().rewrite(&line.as_bytes()[begin..], &mut json);
    String::from_utf8(json).ok().filter(|json| json.trim_end().ends_with(['}', ']', ',']) && json.contains('}'))
}

/// Converts an object in a cell of a table, where quotes are doubled, to JSON.
fn cell_in(line: &str) -> Option<String> {
    line.contains("{\"\"").then(|| line.replace("\"\"", "\""))
}

/// The `name=value` pairs of a line.
fn pairs_in(line: &str) -> Vec<Named<'_>> {
    let (mut fields, mut rest) = (Vec::new(), line);
    while let Some((before, behind)) = rest.split_once('=') {
        let mut texts = serde_json::Deserializer::from_str(behind).into_iter::<&RawValue>();
        let quoted = behind.starts_with('"').then(|| texts.next()?.ok()).flatten();
        // A list may contain blanks: `value=[1, 2]`.
        let mut depth = 0;
        let is_end = |char: char| {
            depth += i32::from("[({".contains(char)) - i32::from("])}".contains(char));
            depth <= 0 && char.is_whitespace()
        };
        let end = match quoted {
            Some(text) => text.get().len(),
            None => in_single_quotes(behind).or_else(|| behind.find(is_end)).unwrap_or(behind.len()),
        };
        let cell = quoted.map_or_else(|| Cell::bare(&behind[..end]), |text| Cell::Json(text.get()));
        fields.push(Named::new(before.rsplit(char::is_whitespace).next().unwrap_or_default(), cell));
        rest = &behind[end..];
    }
    fields
}

/// The length of a text at the start, as Python prints it: `'a b'`.
fn in_single_quotes(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    let is_end = |char: char| {
        let is_end = char == '\'' && !is_escaped;
        is_escaped = char == '\\' && !is_escaped;
        is_end
    };
    let length = text.strip_prefix('\'')?.find(is_end)? + 2;
    text[length..].chars().next().is_none_or(char::is_whitespace).then_some(length)
}

#[cfg(test)]
mod tests;
