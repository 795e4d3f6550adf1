//! Decides whether text that yielded no record is noise, or the remains of a record.

use super::record::Record;
use super::scan::Scan;
use crate::problem::Problem;

const SEPARATORS: [char; 4] = [',', '\t', ';', '|'];

impl Scan<'_> {
    /// Returns a problem if the text has a sign of a record. `is_beside` is true for the text around one that was used.
    pub(super) fn remains(&self, text: &str, is_beside: bool) -> Option<Problem> {
        let text = text.trim();
        let found = if text.contains(|char: char| char.is_control() && !"\t\r\n\u{1b}\u{7}\u{8}\u{c}".contains(char)) {
            "zero bytes or binary data, as after a crash, or from a file in another encoding"
        } else if is_fragment(text, is_beside) {
            "a part of a JSON object"
        } else if self.scanner.signs.iter().any(|sign| sign.matches(text)) {
            "a damaged entry of a log, or one in another format"
        } else if is_beside {
            return None;
        } else if self.is_rest_of_pairs(text) {
            "the rest of a line of `name=value`"
        } else if self.has_names(text) {
            "the fields of a record in an unknown notation"
        } else if self.is_header(text) || self.is_row(text) {
            "a line of another table"
        } else {
            return None;
        };
        Some(Problem::new(0, format_args!("found {found}: expected a whole record")))
    }

    /// True for the second half of a line of pairs that was broken.
    fn is_rest_of_pairs(&self, text: &str) -> bool {
        let sample = &self.scanner.sample;
        let is_rest = || {
            text.split(' ').skip(1).all(|word| word.contains('='))
                && text.contains(|char: char| char == '=' || char.is_ascii_digit())
        };
        pairs(sample) > 2 && shape(text).split('=').next() != sample.split('=').next() && is_rest()
    }

    /// True if a text names fields as EDN, Python or YAML do (`:process 0`, `'process': 0`, `f: read`), or is a struct
    /// as Go prints it.
    fn has_names(&self, text: &str) -> bool {
        let words = || text.split(|char: char| char.is_whitespace() || "{},".contains(char));
        let count =
            |name: fn(&str) -> Option<&str>| words().filter_map(name).filter(|name| self.is_field(name)).count();
        let is_word = self.scanner.vocabulary.is_word;
        let pair = text.trim_start_matches("- ").split_once(": ").filter(|_| !self.scanner.sample.is_empty());
        count(|word| word.strip_prefix(':').or_else(|| word.strip_prefix('\'')?.strip_suffix("':"))) >= 2
            || count(|word| word.strip_suffix(':')) >= 3
            || pair.is_some_and(|(name, word)| !name.contains(' ') && self.is_field(name) && is_word(word))
            || text.starts_with('{') && text.ends_with('}') && !text.contains('"') && words().any(is_word)
    }

    /// True for a line that consists mostly of the names of fields.
    pub(crate) fn is_header(&self, text: &str) -> bool {
        let is_header = |names: &[&str]| {
            (3..64).contains(&names.len())
                && names.iter().filter(|name| self.is_field(name)).count() >= 3.max(names.len() / 2 + 1)
        };
        !text.contains(':') && (is_header(&cells(text)) || is_header(&text.split_whitespace().collect::<Vec<_>>()))
    }

    /// True for a row that has a word of the model in a cell of its own.
    fn is_row(&self, text: &str) -> bool {
        let cells = cells(text);
        cells.len() >= 4 && cells.iter().any(|cell| (self.scanner.vocabulary.is_word)(cell))
    }

    fn is_field(&self, name: &str) -> bool {
        (self.scanner.vocabulary.is_field)(self.scanner.reader.renaming.of(name))
    }

    /// Returns a problem if an object has the contents of a record under unknown names.
    pub(super) fn words_in(&self, record: &Record<'_>) -> Option<Problem> {
        let unknown = record.fields.iter().filter(|field| field.name != "ignored" && !field.cell.is_nested());
        let words = unknown.filter(|field| (self.scanner.vocabulary.is_word)(&field.cell.text()));
        let names: Vec<&str> = words.map(|field| field.written()).collect();
        (names.len() >= 2).then(|| {
            let names = crate::problem::quoted(names.into_iter());
            format!("found the words of a record in {names}: expected known names, which --rename gives").into()
        })
    }

    /// Returns a problem if the last line, which has no line ending, looks like the beginning of a record.
    pub(super) fn cut_off(&self, line: &str) -> Option<Problem> {
        let (shape, sample) = (shape(line), &self.scanner.sample);
        let is_beginning = sample.len() > shape.len() && sample.starts_with(&shape) && !line.contains('{');
        let ends_in_name = line.ends_with('=')
            || !line.contains('"') && line.rsplit(' ').next().is_some_and(|word| !word.contains(['=', ']']));
        let lacks_pairs =
            pairs(sample) > 2 && pairs(line) > 0 && (pairs(line) < self.scanner.least_pairs || ends_in_name);
        (is_beginning || lacks_pairs).then(|| Problem::new(0, CUT_OFF))
    }
}

/// The number of `name=value` pairs in a line that is no JSON.
pub(super) fn pairs(line: &str) -> usize {
    if line.contains("{\"") || line.contains("] \"") { 0 } else { line.matches('=').count() }
}

pub(crate) const CUT_OFF: &str = "found a last line without a line ending that seems to be cut off";

fn cells(line: &str) -> Vec<&str> {
    let separator = SEPARATORS.into_iter().max_by_key(|separator| line.matches(*separator).count());
    line.split(separator.unwrap_or(',')).map(|cell| cell.trim_matches([' ', '"'])).collect()
}

/// A line with a 0 for each number.
pub(super) fn shape(line: &str) -> String {
    let mut shape: Vec<char> = line.trim().chars().map(|char| if char.is_ascii_digit() { '0' } else { char }).collect();
    shape.dedup_by(|one, other| *one == '0' && *other == '0');
    shape.into_iter().collect()
}

/// True for the beginning, the middle or the end of a JSON object.
fn is_fragment(text: &str, is_beside: bool) -> bool {
    let has_field = text.match_indices("\":").any(|(at, _)| {
        let value = text[at + 2..].trim_start();
        let is_json = value.starts_with(['"', '{', '[']) || !text[at + 2..].starts_with(' ');
        is_json || text.starts_with('"') && !text[1..at.max(1)].contains(' ') || text.ends_with('}')
    });
    let is_end = !is_beside && text.len() > 1 && text.ends_with('}') && !text.contains(['{', ' ']);
    has_field || is_end || text == "{" || is_beside && text.ends_with('{')
}
