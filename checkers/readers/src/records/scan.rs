//! Passes the records of a text to a model, piece by piece, and counts each line.

use std::collections::BTreeSet;

use super::date_order::DateOrder;
use super::first_object::{FirstObject, array_named, name_before};
use super::lines::OUTER;
use super::pattern::Pattern;
use super::presets::Preset;
use super::record::{Named, Record, object_at};
use super::remains::{pairs, shape};
use super::table::Table;
use super::tally::Tally;
use crate::problem::Problem;
use crate::renaming::Target;
use crate::settings::Reader;
use crate::source::progress::Progress;

/// A kind of log. It maps records to its events.
pub(crate) trait Model {
    fn add(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection>;

    /// Adds a line in a notation that only this kind of log has. `place` has no fields.
    fn add_text(&mut self, _line: &str, _place: &Record<'_>, _tally: &mut Tally) -> Result<(), Rejection> {
        Err(Rejection::Noise)
    }

    /// A fast path: adds the objects or the rows from `place` on that have a usual shape. Returns the offset after them.
    fn add_usual(&mut self, _text: &str, place: &Record<'_>, _tally: &mut Tally) -> usize {
        place.at
    }

    /// The memory used so far, in bytes.
    fn bytes(&self) -> usize {
        0
    }
}

/// The reason why a model does not use a record.
pub(crate) enum Rejection {
    /// It has none of the fields of a record.
    Noise,
    /// It is known to be a record of another kind, which counts as noise.
    Other,
    /// It has only some of them, and may hold records inside.
    Partial(Problem),
    /// It is a record, but was not understood.
    Wrong(Problem),
}

impl From<Problem> for Rejection {
    fn from(problem: Problem) -> Rejection {
        Rejection::Wrong(problem)
    }
}

/// The words by which a model's records are recognised, even in damaged lines.
pub(crate) struct Vocabulary {
    /// True for the name of a field.
    pub is_field: fn(&str) -> bool,
    /// True for the name of a time or a duration.
    pub is_time: fn(&str) -> bool,
    /// True for the name of an event, a function or an outcome.
    pub is_word: fn(&str) -> bool,
    /// True for the names of a table of records.
    pub is_header: fn(&[&str]) -> bool,
    /// True for the names of an object that is a record.
    pub is_record: fn(&[&str]) -> bool,
    pub presets: &'static [Preset],
    /// True if records are sorted by their times, so that the order of lines means nothing.
    pub is_ordered_by_time: bool,
    /// True if the records in a list get the fields beside that list.
    pub takes_outer_fields: bool,
}

/// The parser state between two records.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct State {
    /// The number of open arrays.
    pub(super) arrays: u8,
    /// True inside an object that has the array of records as a field.
    pub(super) is_wrapped: bool,
    /// True once the header of a table was read.
    pub(super) has_header: bool,
}

/// The layout of a text, detected from its first lines.
pub(crate) struct Scanner<'a> {
    pub(super) vocabulary: &'static Vocabulary,
    pub(super) reader: &'a Reader,
    pub table: Option<Table>,
    /// The order that the user has given, or that the first lines show.
    pub date_order: Option<DateOrder>,
    /// True if `v` is no value, but the version of a logger's format.
    pub has_logger_version: bool,
    /// The field that holds the array of records, if one object encloses them.
    pub wrapper: Option<String>,
    /// The pattern of the lines, from the user or from a preset.
    pub(super) pattern: Option<(Pattern, Option<&'static Preset>)>,
    /// The signs of the text formats that have a preset.
    pub(super) signs: Vec<Pattern>,
    /// The shape of the first record, to recognise one that was cut off.
    pub(super) sample: String,
    /// The least number of `name=value` pairs in the first records.
    pub(super) least_pairs: usize,
    /// The known names that the first records all have.
    shared_names: Vec<String>,
    /// True if the text may end inside an array, because its writer was killed.
    pub(super) may_break_off: bool,
    beginning: State,
}

impl<'a> Scanner<'a> {
    /// Recognises the layout. If the records are in a field of a larger object, overwrites the text before them with
    /// blanks, so that places stay the same.
    pub(crate) fn new(
        head: &mut String,
        vocabulary: &'static Vocabulary,
        reader: &'a Reader,
        may_break_off: bool,
    ) -> Self {
        let wrapped = wrapped_records(head, vocabulary, reader);
        let wrapper = wrapped.and_then(|at| name_before(&head[..at]));
        if let Some(at) = wrapped {
            let blanks: String = head[..at].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
            head.replace_range(..at, &blanks);
        }

        let pattern = match &reader.pattern {
            Some(pattern) => Some((pattern.clone(), None)),
            None => pattern_of_preset(head, vocabulary).map(|(pattern, preset)| (pattern, Some(preset))),
        };
        let table = if pattern.is_none() { Table::new(head, vocabulary, &reader.renaming) } else { None };
        let first_record = first_lines(head).find(|line| match (&pattern, &table) {
            (Some((pattern, _)), _) => pattern.matches(line),
            (_, Some(table)) => table.begins_with(line),
            _ => ["{\"", "{:", "] \""].iter().any(|sign| line.contains(sign)) || pairs(line) > 2,
        });

        let records = first_records(first_lines(head), vocabulary, reader);
        let text_formats = vocabulary.presets.iter().filter_map(|preset| preset.text);
        Scanner {
            shared_names: shared_names(&records, vocabulary),
            has_logger_version: has_logger_version(first_lines(head), &records, reader),
            sample: first_record.map(shape).unwrap_or_default(),
            least_pairs: least_pairs(head).unwrap_or(0),
            signs: text_formats.map(|(_, sign)| Pattern::from_preset(sign)).collect(),
            beginning: State { is_wrapped: wrapped.is_some(), ..State::default() },
            date_order: DateOrder::declared(&reader.renaming).or_else(|| DateOrder::shown_in(head)),
            wrapper,
            vocabulary,
            reader,
            table,
            pattern,
            may_break_off,
        }
    }

    pub(crate) fn beginning(&self) -> State {
        self.beginning
    }

    /// True for an object that lacks half of the names of the records, and has none of their words.
    pub(super) fn is_unlike_records(&self, object: &Record<'_>) -> bool {
        let shared = self.shared_names.iter().filter(|name| object.fields.iter().any(|field| field.name == **name));
        let names: Vec<&str> = object.fields.iter().map(|field| &*field.name).collect();
        self.shared_names.len() > 2
            && 2 * shared.count() <= self.shared_names.len()
            && !(self.vocabulary.is_record)(&names)
            && !object.fields.iter().any(|field| (self.vocabulary.is_word)(&field.cell.text()))
    }

    /// Starts on a piece of text that follows this many lines.
    pub(crate) fn scan<'s>(
        &'s self,
        text: &'s str,
        lines: usize,
        model: &'s mut dyn Model,
        tally: &'s mut Tally,
    ) -> Scan<'s> {
        Scan { scanner: self, text, model, tally, at: 0, line: lines + 1, nested: Vec::new() }
    }
}

fn first_lines(head: &str) -> impl Iterator<Item = &str> {
    head.lines().filter(|line| !line.trim().is_empty()).take(SAMPLE)
}

/// The offset of an array of records in a larger object, unless the rest of that object may matter.
fn wrapped_records(head: &str, vocabulary: &Vocabulary, reader: &Reader) -> Option<usize> {
    let at = match reader.renaming.mapping().and_then(|mapping| mapping.records.as_deref()) {
        Some(name) => array_named(head, name)?,
        None => FirstObject::records_in_field(head, &reader.renaming, vocabulary.is_record)?,
    };
    let needs_wrapper = vocabulary.takes_outer_fields && has_outer_fields(head, reader);
    (!needs_wrapper).then_some(at)
}

/// The first text format that matches one of the first lines.
fn pattern_of_preset(head: &str, vocabulary: &Vocabulary) -> Option<(Pattern, &'static Preset)> {
    vocabulary.presets.iter().find_map(|preset| {
        let (expression, _) = preset.text?;
        let pattern = Pattern::from_preset(expression);
        first_lines(head).any(|line| pattern.matches(line)).then_some((pattern, preset))
    })
}

fn least_pairs(head: &str) -> Option<usize> {
    // The last line may be incomplete.
    let (whole_lines, _) = head.rsplit_once('\n')?;
    whole_lines.lines().take(SAMPLE).map(pairs).filter(|pairs| *pairs > 2).min()
}

/// True if the fields beside a list of records may matter: if a mapping asks for them, or if a second object follows.
fn has_outer_fields(head: &str, reader: &Reader) -> bool {
    match reader.mapping() {
        Some(mapping) => mapping.paths.iter().any(|path| path.starts_with(OUTER)),
        None => object_at(head).is_ok_and(|(_, length)| head[length..].trim_start().starts_with('{')),
    }
}

/// The distinct lists of names among the lines that are records in JSON.
fn first_records<'t>(
    lines: impl Iterator<Item = &'t str>,
    vocabulary: &Vocabulary,
    reader: &'t Reader,
) -> Vec<Vec<&'t str>> {
    let objects = lines.filter_map(|line| FirstObject::new(&line[line.find('{')?..], &reader.renaming));
    let shapes: BTreeSet<_> = objects.filter(|object| object.is_whole).map(|object| object.names).collect();
    shapes.into_iter().filter(|names| (vocabulary.is_record)(names)).collect()
}

/// Such a version is the same in all lines, also beside a value.
fn has_logger_version<'t>(lines: impl Iterator<Item = &'t str>, records: &[Vec<&str>], reader: &Reader) -> bool {
    if reader.renaming.target == Target::Raw || !records.iter().any(|names| names.contains(&"v")) {
        return false;
    }

    let mut versions = BTreeSet::new();
    let mut is_beside_value = false;
    for (fields, _) in lines.filter_map(|line| object_at(&line[line.find('{')?..]).ok()) {
        let Some(version) = fields.iter().find(|field| field.name == "v") else { continue };
        versions.insert(version.cell.text().into_owned());
        is_beside_value |=
            fields.iter().any(|field| field.name.eq_ignore_ascii_case("value") && !field.cell.is_empty());
    }
    is_beside_value && versions.len() == 1
}

fn shared_names(records: &[Vec<&str>], vocabulary: &Vocabulary) -> Vec<String> {
    let is_shared = |name: &&&str| (vocabulary.is_field)(name) && records.iter().all(|names| names.contains(name));
    records.first().into_iter().flatten().filter(is_shared).map(|name| (*name).to_owned()).collect()
}

/// The number of lines that show the layout.
const SAMPLE: usize = 100;

/// The work on one piece of text.
pub(crate) struct Scan<'s> {
    pub(super) scanner: &'s Scanner<'s>,
    pub(super) text: &'s str,
    pub(super) model: &'s mut dyn Model,
    pub(super) tally: &'s mut Tally,
    /// The offset and the line of the current record.
    pub(super) at: usize,
    line: usize,
    /// Hashes of the records that were found inside the current object.
    pub(super) nested: Vec<u64>,
}

impl Scan<'_> {
    /// Reads the complete records at the start of the text. `more` is true if further text follows.
    pub(crate) fn read(mut self, state: State, more: bool) -> Progress<State> {
        let (consumed, state) = match &self.scanner.table {
            Some(table) => self.rows(table, state, more),
            None => self.lines(state, more),
        };
        Progress { consumed, state, stopped: None }
    }

    /// Starts at this offset instead. Lines count from there.
    pub(crate) fn from(self, at: usize) -> Self {
        Scan { at, ..self }
    }

    /// Moves on to the record at this offset.
    pub(super) fn go_to(&mut self, at: usize) {
        self.line += bytecount::count(&self.text.as_bytes()[self.at..at], b'\n');
        self.at = at;
    }

    pub(super) fn record<'r>(&self, fields: Vec<Named<'r>>) -> Record<'r> {
        Record { fields, source: "", preset: None, at: self.at, line: self.line as u32 }
    }

    /// Lets the model read the usual records from this offset of a text on. Returns the offset after them.
    pub(super) fn add_usual(&mut self, text: &str, at: usize) -> usize {
        self.go_to(at);
        self.model.add_usual(text, &self.record(Vec::new()), self.tally)
    }

    /// Translates a record and passes it to the model.
    pub(super) fn add<'r>(&mut self, record: &mut Record<'r>, scanner: &'r Scanner<'r>) -> Result<(), Rejection> {
        if scanner.reader.renaming.mapping().is_none() {
            record.translate(scanner.vocabulary.presets, &scanner.reader.renaming);
        }
        self.model.add(record, self.tally).inspect(|()| self.tally.used += 1)
    }

    /// Counts the current line. `read` passes its records to the model, and returns what it did not understand.
    pub(super) fn count(&mut self, line: &str, read: impl FnOnce(&mut Self) -> Option<Problem>) {
        let used = self.tally.used;
        self.nested.clear();
        match read(self) {
            // The offset may be one in a converted text.
            Some(problem) => self.tally.add_unreadable(Problem { at: self.at + problem.at.min(line.len()), ..problem }),
            None if self.tally.used == used => self.tally.add_noise(self.at, line),
            None => {}
        }
    }
}

impl Rejection {
    pub(super) fn problem(self) -> Option<Problem> {
        match self {
            Rejection::Noise | Rejection::Other => None,
            Rejection::Partial(problem) | Rejection::Wrong(problem) => Some(problem),
        }
    }
}
