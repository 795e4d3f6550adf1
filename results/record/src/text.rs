//! Formatting of times, numbers and untrusted text.

pub mod nouns;

use std::fmt::Write as _;

use serde_json::{Map, Value as Json};
use shakedown_checkers::measure::{Measure, Unit};
use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_history::internal::{printable, store_words};
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};
use unicode_segmentation::GraphemeCursor;

/// Formats simulated nanoseconds as seconds, with millisecond precision.
pub fn seconds(nanoseconds: u64) -> String {
    // The checkers round their times too.
    let milliseconds = nanoseconds.saturating_add(500_000) / 1_000_000;
    format!("{}.{:03}", milliseconds / 1_000, milliseconds % 1_000)
}

/// Example: `12,345`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (n, digit) in digits.chars().enumerate() {
        if n > 0 && (digits.len() - n).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Like `counted`, but without commas, for lines that scripts search: `1 run`, `6000 runs`.
pub fn plural(number: usize, one: &str) -> String {
    format!("{number} {one}{}", if number == 1 { "" } else { "s" })
}

/// Examples: `1 fault`, `2,000 faults`.
pub fn counted(number: u64, one: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {one}{plural}", grouped(number))
}

/// Makes invisible characters of untrusted text visible. Control characters become their Unicode pictures. Characters
/// that change the text direction become their code point, because they could falsify what the page says.
pub fn visible(text: &str) -> String {
    printable(text).into_owned()
}

/// Returns the start of the character that a reader sees at a byte offset. It may have several code points, as a flag has.
pub fn grapheme_start(text: &str, offset: usize) -> usize {
    let offset = text.floor_char_boundary(offset);
    let mut cursor = GraphemeCursor::new(offset, text.len(), true);

    match cursor.is_boundary(text, 0) {
        Ok(false) => cursor.prev_boundary(text, 0).ok().flatten().unwrap_or(0),
        _ => offset,
    }
}

/// Returns at most the first `limit` code points of a text, without splitting a character.
pub fn prefix(text: &str, limit: usize) -> &str {
    text.char_indices().nth(limit).map_or(text, |(end, _)| &text[..grapheme_start(text, end)])
}

/// Returns the first `limit` characters of [`visible`] text and its total length, unless that would be longer than the
/// whole text.
pub fn shortened(text: &str, limit: usize) -> String {
    let total = text.chars().count();
    let note = format!("… ({} characters in all)", grouped(total as u64));

    if total <= limit.saturating_add(note.len()) { visible(text) } else { visible(prefix(text, limit)) + &note }
}

/// Returns [`visible`] text of at most `limit` characters, with an ellipsis if it's longer.
pub fn clipped(text: &str, limit: usize) -> String {
    if text.chars().count() <= limit {
        return visible(text);
    }
    visible(prefix(text, limit.saturating_sub(1))) + "…"
}

/// Formats the name of an anomaly: `stale-read` becomes `stale read`, but names such as `G-single` are kept.
pub fn anomaly_words(name: &str) -> String {
    if name.starts_with(|first: char| first.is_ascii_uppercase()) {
        visible(name)
    } else {
        visible(&name.replace('-', " "))
    }
}

/// The functions whose completion repeats the argument by convention. Other functions show their result even if it
/// equals the argument: `reserve 1 → 1` sold a seat, and `reserve 1 → 0` did not.
pub const ECHOING: [&str; 21] = [
    "write",
    "put",
    "cas",
    "add",
    "broadcast",
    "remove",
    "append",
    "enqueue",
    "push",
    "insert",
    "transfer",
    "open",
    "txn",
    "read",
    "send",
    "publish",
    "assign",
    "subscribe",
    "acquire",
    "release",
    "increment",
];

/// Formats an operation: `write 7=5`, `read 7=4`, `cas 7=[1 2]`, `lock`, `reserve 3=2 → 0`.
///
/// The result of a transaction replaces its argument, which it repeats. `payload.js` must format operations in the same
/// way.
pub fn operation_words(operation: Operation<'_>) -> String {
    if let Some(words) = store_words(operation) {
        return words;
    }

    let ok = operation.outcome() == Outcome::Ok;
    let (argument, result) = (operation.argument(), operation.result());
    let mut words = operation.function().to_owned();
    if let Some(key) = operation.key() {
        let _ = write!(words, " {key}");
    }
    let sign = if operation.key().is_some() { '=' } else { ' ' };
    let is_of_steps = matches!(argument, Value::List(steps) if matches!(steps.first(), Some(Value::List(_))));
    match (argument, result) {
        // Writing nil deletes the value.
        (Value::Nil, _) if operation.function() == "write" => {
            let _ = write!(words, "{sign}nil");
        }
        (Value::Nil, Value::Nil) if !ok || operation.function() != "read" => {}
        (Value::Nil, _) if !ok => {}
        (Value::Nil, result) => {
            let _ = write!(words, "{sign}{result}");
        }
        (_, Value::List(_)) if ok && is_of_steps => {
            let _ = write!(words, "{sign}{result}");
        }
        (argument, result) => {
            let _ = write!(words, "{sign}{argument}");
            // Under the user's own model, a flat record is both the input and the output.
            let is_record = operation.function() == "call" && matches!(argument, Value::Map(_));
            let is_echo = result == argument && (is_record || ECHOING.contains(&operation.function()));
            if ok && *result != Value::Nil && !is_echo {
                let _ = write!(words, " → {result}");
            }
        }
    }
    words
}

pub fn outcome_word(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Ok => "ok",
        Outcome::Fail => "fail",
        Outcome::Info => "info",
    }
}

/// Formats the fields of a trace event: `role=leader term=3`.
pub fn fields(fields: &Map<String, Json>) -> String {
    let mut words = String::new();
    for (name, value) in fields {
        if !words.is_empty() {
            words.push(' ');
        }
        match value {
            Json::String(text) => {
                let _ = write!(words, "{name}={text}");
            }
            value => {
                let _ = write!(words, "{name}={value}");
            }
        }
    }
    words
}

/// Formats an effect of a fault: `1 process stopped`, `paused for 813 ms`.
fn effect(name: &str, count: u64) -> String {
    // This key of the records also counts commands that timed out, which may have taken effect.
    let name = if name == "commands refused" { "commands unconfirmed" } else { name };
    let stored = visible(&name.replace('_', " "));
    let Measure { name, unit, .. } = Measure::from_effect(&stored);
    let number = grouped(count);

    if unit == Unit::Milliseconds {
        return match name {
            "standing still" => format!("paused for {number} ms"),
            _ => format!("{number} ms of {name}"),
        };
    }

    match name.split_once(' ') {
        None => format!("{name} {number}"),
        Some((things, rest)) if count == 1 => {
            let thing = things.strip_suffix("es").filter(|thing| thing.ends_with("ss")).or(things.strip_suffix('s'));
            format!("1 {} {rest}", thing.unwrap_or(things))
        }
        Some(_) => format!("{number} {name}"),
    }
}

/// Formats the effects of a fault, without those that never occurred: `34 messages lost, 1 process stopped`.
pub fn effects<'a>(effects: impl IntoIterator<Item = (&'a String, &'a u64)>) -> String {
    let felt: Vec<String> =
        effects.into_iter().filter(|(_, count)| **count > 0).map(|(name, count)| effect(name, *count)).collect();
    felt.join(", ")
}

/// Example: `n1, n2 and n3`.
pub fn listed<S: AsRef<str>>(names: &[S]) -> String {
    match names {
        [] => String::new(),
        [one] => one.as_ref().to_owned(),
        [first @ .., last] => {
            let first: Vec<&str> = first.iter().map(AsRef::as_ref).collect();
            format!("{} and {}", first.join(", "), last.as_ref())
        }
    }
}

/// Joins words into lines of up to `columns`. The first line begins at the column `start`, and the others at `indent`.
pub fn wrap_words(words: &[String], start: usize, indent: usize, columns: usize) -> String {
    let [start, indent] = [start, indent].map(|width| " ".repeat(width));
    let options = Options::new(columns).initial_indent(&start).subsequent_indent(&indent);
    let options = options.break_words(false).word_splitter(WordSplitter::NoHyphenation);
    // The defaults of these two change with features, which another crate in a user's build may switch on.
    let options = options.word_separator(WordSeparator::AsciiSpace).wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::fill(&words.join(" "), options).strip_prefix(&start).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_numbers_are_formatted() {
        assert_eq!(seconds(1_204_000_000), "1.204");
        assert_eq!(seconds(0), "0.000");
        assert_eq!(grouped(1_234_567), "1,234,567");
        assert_eq!(grouped(12), "12");
        assert_eq!(counted(1, "fault"), "1 fault");
    }

    #[test]
    fn invisible_characters_are_made_visible() {
        assert_eq!(visible("a\u{0}b\u{202e}c\n"), "a␀b\u{200e}<202E>\u{200e}c␊");
        assert_eq!(shortened(&"x".repeat(10_000), 3), "xxx… (10,000 characters in all)");
    }

    #[test]
    fn cut_text_is_shorter_and_has_whole_characters() {
        assert_eq!(shortened(&"x".repeat(309), 300), "x".repeat(309));
        assert_eq!([clipped("🇩🇪🇩🇰🇫🇷", 4), clipped("a👍🏽b👍🏽", 3)], ["🇩🇪…", "a…"]);
        assert!(shortened(&"e\u{301}".repeat(99), 3).starts_with("e\u{301}…"));
    }

    #[test]
    fn operations_show_their_results() {
        let words = |function: &str, argument: &str, result: &str| {
            let line =
                |kind, value| format!(r#"{{"process":0,"type":"{kind}","f":"{function}","key":7,"value":{value}}}"#);
            let lines = [line("invoke", argument), line("ok", result)].join("\n");
            let history = shakedown_checkers::history::read("test", lines.as_bytes()).expect("a history");
            history.operations().map(operation_words).collect::<String>()
        };
        assert_eq!([words("reserve", "1", "1"), words("reserve", "1", "0")], ["reserve 7=1 → 1", "reserve 7=1 → 0"]);
        assert_eq!(words("reserve", "[1,2]", "[0,0]"), "reserve 7=[1 2] → [0 0]");
        assert_eq!([words("write", "1", "1"), words("cas", "[1,2]", "false")], ["write 7=1", "cas 7=[1 2] → false"]);
        assert_eq!(words("txn", r#"[["r",1,null]]"#, r#"[["r",1,5]]"#), "txn 7=[[r 1 5]]");
    }

    #[test]
    fn effects_are_phrases() {
        let effects = |name: &str, count| effects([(&name.to_owned(), &count)]);
        assert_eq!(effects("milliseconds of standing still", 813), "paused for 813 ms");
        assert_eq!(effects("milliseconds of skew", 1_200), "1,200 ms of skew");
        assert_eq!(effects("processes stopped", 1), "1 process stopped");
        assert_eq!(effects("commands done", 1), "1 command done");
        assert_eq!(effects("messages cut off", 44), "44 messages cut off");
        assert_eq!(effects("dropped", 812), "dropped 812");
    }

    #[test]
    fn anomaly_names_from_the_literature_keep_their_hyphens() {
        assert_eq!(anomaly_words("stale-read"), "stale read");
        assert_eq!(anomaly_words("G-single"), "G-single");
    }
}
