//! Reads lines of any text log with a regular expression, whose named groups are the fields.

use regex::Regex;

use super::cell::Cell;
use super::record::Named;
use crate::problem::Problem;

/// A regular expression whose named groups are the fields of a record: `(?<time>\S+) (?<holder>\w+) (?<event>\w+)`.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    /// The words that stand in the expression outside of groups and classes.
    words: Vec<String>,
}

impl Pattern {
    /// Compiles an expression in the syntax of the crate `regex`.
    ///
    /// # Errors
    /// If the expression is invalid, or has no named group.
    pub fn new(expression: &str) -> Result<Pattern, String> {
        let regex = Regex::new(expression).map_err(|error| error.to_string())?;
        if regex.capture_names().flatten().next().is_none() {
            return Err("expected a named group for each field, such as (?<time>\\S+)".to_owned());
        }
        let (mut depth, mut is_escaped) = (0, false);
        let is_other = |char: char| {
            let was_escaped = std::mem::replace(&mut is_escaped, false);
            is_escaped = char == '\\' && !was_escaped;
            depth += if was_escaped { 0 } else { i32::from("([{".contains(char)) - i32::from(")]}".contains(char)) };
            was_escaped || depth > 0 || !char.is_alphabetic()
        };
        let words = expression.split(is_other).filter(|word| word.len() > 2).map(str::to_owned).collect();
        Ok(Pattern { regex, words })
    }

    pub(super) fn from_preset(expression: &str) -> Pattern {
        // Unicode's letters and digits take a millisecond to compile, and no preset needs them.
        let ascii = expression.replace(r"\d", "[0-9]").replace(r"\w", "[[:word:]]").replace(r"\b", r"(?-u:\b)");
        Pattern { regex: Regex::new(&ascii).expect("the expressions of presets are valid"), words: Vec::new() }
    }

    pub(super) fn matches(&self, line: &str) -> bool {
        self.regex.is_match(line)
    }

    /// The fields of each match in a line, and the text outside of the matches.
    pub(super) fn records<'a>(&'a self, line: &'a str) -> (Vec<Vec<Named<'a>>>, String) {
        let (mut records, mut rest, mut end) = (Vec::new(), String::new(), 0);
        for groups in self.regex.captures_iter(line) {
            let Some(whole) = groups.get(0).filter(|whole| !whole.is_empty()) else { continue };
            rest.push_str(&line[end..whole.start()]);
            end = whole.end();
            let field = |(name, group): (Option<&'a str>, Option<regex::Match<'a>>)| {
                Some(Named::new(name?, Cell::bare(group.map_or("", |group| group.as_str()))))
            };
            records.push(self.regex.capture_names().zip(groups.iter()).filter_map(field).collect());
        }
        (records, rest + &line[end..])
    }

    /// Returns a problem if a text that does not match has at least half of the expression's words. Without such words,
    /// any line with a digit may be a record. `is_beside` is true for the text around a match.
    pub(super) fn nearly_matches(&self, text: &str, is_beside: bool) -> Option<Problem> {
        let found = self.words.iter().filter(|word| text.contains(&**word)).count();
        let is_near = match self.words.len() {
            0 => !is_beside && text.contains(|char: char| char.is_ascii_digit()),
            words => found >= if is_beside { words } else { words.div_ceil(2) },
        };
        is_near.then(|| Problem::new(0, "found a line that resembles the pattern, but does not match it"))
    }
}
